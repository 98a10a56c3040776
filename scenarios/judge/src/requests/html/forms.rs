//! Fills in the forms of a page, as a visitor would.

use super::{Element, Page};
use crate::requests::examples::{Content, Example, made_up};
use std::collections::BTreeSet;

impl Page {
    /// Those that post, each with its `action` as its URL.
    pub(crate) fn forms(&self) -> Vec<Example> {
        let is = |element: &Element, name, value: &str| {
            element.attribute(name).is_some_and(|own| own.eq_ignore_ascii_case(value))
        };
        let forms = self
            .elements
            .iter()
            .enumerate()
            .filter(|(_, one)| one.name == "form" && is(one, "method", "post"));
        let form = |(index, form): (usize, &Element)| {
            let mut chosen = BTreeSet::new();
            let field = |at: usize| {
                let element = &self.elements[at];
                let name = element.attribute("name").filter(|_| element.attribute("disabled").is_none())?;
                let kind = match element.name.as_str() {
                    "input" => element.attribute("type").unwrap_or("text"),
                    "button" => element.attribute("type").unwrap_or("submit"),
                    other @ ("select" | "textarea") => other,
                    _ => return None,
                };
                // A visitor presses one button, and ticks one of a group.
                let is_first = match kind {
                    "submit" => chosen.insert(""),
                    "radio" | "checkbox" => chosen.insert(name),
                    _ => !["button", "reset", "image"].contains(&kind),
                };
                is_first.then(|| (Some(name.to_owned()), self.content(at, name, kind)))
            };
            Example {
                method: "POST".to_owned(),
                url: form.attribute("action").unwrap_or_default().to_owned(),
                data: (index + 1..form.end).filter_map(field).collect(),
                is_multipart: is(form, "enctype", "multipart/form-data"),
                ..Example::default()
            }
        };
        forms.map(form).collect()
    }

    /// What a visitor leaves in the field with the index `at`, or types into it.
    fn content(&self, at: usize, name: &str, kind: &str) -> Content {
        let element = &self.elements[at];
        let option = |option: &Element| {
            let value = option.attribute("value").unwrap_or_else(|| self.text[option.text.clone()].trim());
            (option.name == "option" && !value.is_empty()).then(|| value.to_owned())
        };
        let text = match (kind, element.attribute("value").filter(|value| !value.is_empty())) {
            ("file", _) => {
                let is_picture = element.attribute("accept").is_some_and(|media| media.contains("image"));
                return Content::File(if is_picture { "example.png" } else { "example.txt" }.to_owned());
            }
            ("select", _) => {
                return Content::Text(
                    self.elements[at..element.end].iter().find_map(option).unwrap_or_default(),
                );
            }
            (_, Some(value)) => value,
            ("hidden" | "submit", None) => "",
            ("radio" | "checkbox", None) => "on",
            ("number" | "range", None) => {
                element.attribute("min").filter(|least| *least != "0").unwrap_or("1")
            }
            ("date", None) => "2030-01-15",
            ("time", None) => "12:00",
            ("datetime-local", None) => "2030-01-15T12:00",
            ("tel", None) => "2025550123",
            _ => made_up(kind).or(made_up(name)).unwrap_or("example"),
        };
        Content::Text(text.to_owned())
    }
}
