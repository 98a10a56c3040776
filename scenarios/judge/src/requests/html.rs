//! The elements of a page, and the part of XPath that picks a field or a link.

mod forms;

use invariants::outcomes::Fields;
use std::collections::BTreeMap;
use std::ops::Range;

/// The number of enclosing elements that tell where a text stands.
const DEPTH: usize = 4;
/// Elements without an end tag.
const VOID: [&str; 10] = ["area", "base", "br", "col", "hr", "img", "input", "link", "meta", "source"];

#[derive(Debug, Default)]
pub(crate) struct Element {
    pub(crate) name: String,
    attributes: Vec<(String, String)>,
    parent: usize,
    /// Its part of the page's text.
    text: Range<usize>,
    /// The index after the last element within it.
    end: usize,
}

/// The first element stands for the whole page.
pub(crate) struct Page {
    pub(crate) elements: Vec<Element>,
    text: String,
}

impl Element {
    pub(crate) fn attribute(&self, name: &str) -> Option<&str> {
        self.attributes.iter().find(|(own, _)| own == name).map(|(_, value)| value.as_str())
    }
}

/// `text` without its character references.
pub(crate) fn unescaped(text: &str) -> String {
    let mut pieces = text.split('&');
    let mut plain = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let known = piece.split_once(';').and_then(|(name, rest)| {
            let named =
                [("amp", '&'), ("lt", '<'), ("gt", '>'), ("quot", '"'), ("apos", '\''), ("nbsp", '\u{a0}')];
            let number = match name.strip_prefix("#x").or(name.strip_prefix("#X")) {
                Some(digits) => u32::from_str_radix(digits, 16).ok(),
                None => name.strip_prefix('#').and_then(|digits| digits.parse().ok()),
            };
            Some((
                named
                    .iter()
                    .find(|(own, _)| *own == name)
                    .map(|(_, letter)| *letter)
                    .or(char::from_u32(number.unwrap_or(u32::MAX)))?,
                rest,
            ))
        });
        let (letter, rest) = known.unwrap_or(('&', piece));
        plain.extend([letter].into_iter().chain(rest.chars()));
    }
    plain
}

/// Takes the attributes of a tag, and its end.
fn attributes(rest: &mut &str) -> Vec<(String, String)> {
    let mut all = Vec::new();
    loop {
        *rest = rest.trim_start_matches(|letter: char| letter.is_whitespace() || "/=".contains(letter));
        let (name, after) = rest.split_at(
            rest.find(|letter: char| letter.is_whitespace() || "=>/".contains(letter)).unwrap_or(rest.len()),
        );
        if name.is_empty() {
            *rest = after.get(1..).unwrap_or_default();
            return all;
        }
        let (value, after) = match after.trim_start().strip_prefix('=').map(str::trim_start) {
            Some(value) if value.starts_with(['"', '\'']) => {
                value[1..].split_once(&value[..1]).unwrap_or((value, ""))
            }
            Some(value) => value.split_at(
                value.find(|letter: char| letter.is_whitespace() || letter == '>').unwrap_or(value.len()),
            ),
            None => ("", after),
        };
        all.push((name.to_lowercase(), unescaped(value)));
        *rest = after;
    }
}

impl Page {
    pub(crate) fn of(mut rest: &str) -> Self {
        let (mut page, mut open) =
            (Self { elements: vec![Element::default()], text: String::new() }, vec![0]);
        while let Some((text, tag)) = rest.split_once('<') {
            page.text += &unescaped(text);
            let (is_end, tag) = tag.strip_prefix('/').map_or((false, tag), |tag| (true, tag));
            let (name, after) = tag.split_at(
                tag.find(|letter: char| !letter.is_alphanumeric() && !"-:_".contains(letter))
                    .unwrap_or(tag.len()),
            );
            let name = name.to_lowercase();
            rest = after;
            if name.is_empty() {
                let end = if after.starts_with("!--") {
                    "-->"
                } else if after.starts_with(['!', '?']) {
                    ">"
                } else {
                    ""
                };
                rest = after.split_once(end).unwrap_or_default().1;
            } else if is_end {
                attributes(&mut rest);
                let depth = open.iter().rposition(|index| page.elements[*index].name == name);
                open.split_off(depth.unwrap_or(open.len())).into_iter().for_each(|index| page.close(index));
            } else {
                let (attributes, index, at) = (attributes(&mut rest), page.elements.len(), page.text.len());
                let parent = open.last().copied().unwrap_or(0);
                open.extend((!VOID.contains(&&*name)).then_some(index));
                if ["script", "style"].contains(&&*name) {
                    let (code, after) = rest.split_at(rest.find(&format!("</{name}")).unwrap_or(rest.len()));
                    (page.text, rest) = (page.text + code, after);
                }
                page.elements.push(Element { name, attributes, parent, text: at..at, end: index + 1 });
            }
        }
        page.text += &unescaped(rest);
        open.into_iter().for_each(|index| page.close(index));
        page
    }

    fn close(&mut self, index: usize) {
        (self.elements[index].text.end, self.elements[index].end) = (self.text.len(), self.elements.len());
    }

    /// The text between any two tags, and the value of each field.
    pub(crate) fn texts(&self) -> impl Iterator<Item = &str> {
        let mut ends = Vec::from_iter(self.elements.iter().flat_map(|one| [one.text.start, one.text.end]));
        ends.sort_unstable();
        let between = (1..ends.len()).map(move |at| &self.text[ends[at - 1]..ends[at]]);
        let values = self.elements.iter().filter_map(|element| element.attribute("value"));
        between.chain(values).map(str::trim).filter(|text| !text.is_empty())
    }

    /// Its texts in order, each with its place, such as `ul>li>a.title`. Also those of each element that is one of several alike, as a row is.
    pub(crate) fn placed_texts(&self) -> (Fields, Vec<Fields>) {
        let mut texts = Vec::new();
        let mut alike = BTreeMap::<_, usize>::new();
        for (index, element) in self.elements.iter().enumerate() {
            *alike.entry((element.parent, &element.name)).or_default() += 1;
            texts.extend(element.attribute("value").map(|value| (element.text.start, index, value)));
            let mut from = element.text.start;
            let mut next = index + 1;
            while let Some(child) = self.elements[..element.end].get(next) {
                texts.push((from, index, &self.text[from..child.text.start]));
                from = child.text.end;
                next = child.end;
            }
            texts.push((from, index, &self.text[from..element.text.end]));
        }
        texts.retain(|(_, _, text)| !text.trim().is_empty());
        texts.sort_unstable();
        let mut fields = Fields::new();
        let mut entities = BTreeMap::<usize, Fields>::new();
        for (_, index, text) in texts {
            let outer = std::iter::successors(Some(index), |at| Some(self.elements[*at].parent))
                .take_while(|at| *at > 0)
                .take(DEPTH);
            let mut names = Vec::from_iter(outer.clone().map(|at| self.elements[at].name.as_str()));
            names.reverse();
            let kind = ["name", "class"]
                .iter()
                .find_map(|name| self.elements[index].attribute(name)?.split_whitespace().next());
            let place =
                names.join(">") + &kind.map(|kind| format!(".{}", decode::pattern(kind))).unwrap_or_default();
            let field = (place, Some(crate::fields::short(text.trim())));
            for at in outer.filter(|at| alike[&(self.elements[*at].parent, &self.elements[*at].name)] > 1) {
                entities.entry(at).or_default().push(field.clone());
            }
            fields.push(field);
        }
        (fields, entities.into_values().filter(|entity| entity.len() > 1).collect())
    }

    /// What a person would read first: its messages about errors, or else its title, or else all.
    pub(crate) fn gist(&self) -> String {
        let is_message = |element: &&Element| {
            element.attribute("role") == Some("alert")
                || element.attribute("class").is_some_and(|class| class.contains("error"))
        };
        let text =
            |element: &Element| Some(self.text[element.text.clone()].trim()).filter(|text| !text.is_empty());
        let title = || self.elements.iter().filter(|element| element.name == "title").find_map(text);
        self.elements.iter().filter(is_message).find_map(text).or_else(title).unwrap_or(&self.text).to_owned()
    }

    /// The text of each node that `path` selects. `None` if it has more than names, positions, and tests of attributes and texts.
    pub(crate) fn select(&self, path: &str) -> Option<Vec<String>> {
        let (mut found, mut rest) = (vec![0], path.trim());
        if let Some(inner) = rest.strip_prefix('(') {
            let (inner, after) = inner.split_at(outside(inner, &[')'])?);
            let (all, left) = self.steps(found, inner)?;
            rest = &after[1..];
            found = self.tested(all, &mut rest).filter(|_| left.is_empty())?;
        }
        let (found, rest) = self.steps(found, rest)?;
        let operand = if rest.is_empty() { "." } else { rest.strip_prefix('/')? };
        self.operand(0, operand)?;
        Some(found.into_iter().filter_map(|index| self.operand(index, operand)?).collect())
    }

    /// The elements that the steps of `path` lead to, and its end if that is an attribute or a text.
    fn steps<'a>(&self, mut found: Vec<usize>, mut path: &'a str) -> Option<(Vec<usize>, &'a str)> {
        while !path.is_empty() && !path.starts_with("/@") && path != "/text()" {
            let (is_deep, step) = (path.starts_with("//"), path.strip_prefix('/')?.trim_start_matches('/'));
            let (name, tests) = step.split_at(step.find(['[', '/']).unwrap_or(step.len()));
            (name == "*" || name.chars().all(|letter| letter.is_alphanumeric() || "-_".contains(letter)))
                .then_some(())?;
            let mut siblings = std::collections::BTreeMap::<usize, Vec<usize>>::new();
            for index in std::collections::BTreeSet::from_iter(
                found.iter().flat_map(|above| above + 1..self.elements[*above].end),
            ) {
                let Element { name: own, parent, .. } = &self.elements[index];
                if (name == "*" || own.eq_ignore_ascii_case(name))
                    && (is_deep || found.binary_search(parent).is_ok())
                {
                    siblings.entry(*parent).or_default().push(index);
                }
            }
            path = tests;
            found = self.tested(vec![0], &mut path).map(|_| Vec::new())?;
            for group in siblings.into_values() {
                found.extend(self.tested(group, &mut { tests })?);
            }
            found.sort_unstable();
        }
        Some((found, path))
    }

    /// Takes the tests in brackets from `rest`, and returns the elements that pass them.
    fn tested(&self, mut found: Vec<usize>, rest: &mut &str) -> Option<Vec<usize>> {
        while let Some(inner) = rest.strip_prefix('[') {
            let (test, after) = inner.split_at(outside(inner, &[']'])?);
            *rest = &after[1..];
            found = match test.trim().parse::<usize>() {
                Ok(position) => Vec::from_iter(found.get(position.wrapping_sub(1)).copied()),
                Err(_) if test.trim() == "last()" => Vec::from_iter(found.last().copied()),
                Err(_) => {
                    let passes = |index| {
                        test.split(" and ")
                            .try_fold(true, |all, one| Some(self.passes(index, one.trim())? && all))
                    };
                    passes(0)?;
                    found.into_iter().filter(|index| passes(*index) == Some(true)).collect()
                }
            };
        }
        Some(found)
    }

    fn passes(&self, index: usize, test: &str) -> Option<bool> {
        let call = |name: &str| test.strip_prefix(name)?.strip_suffix(')')?.split_once(',');
        let (operands, holds): (_, fn(&str, &str) -> bool) = match (call("contains("), call("starts-with(")) {
            (Some(operands), _) => (operands, |own, wanted| own.contains(wanted)),
            (_, Some(operands)) => (operands, |own, wanted| own.starts_with(wanted)),
            _ if !test.contains('=') => return self.operand(index, test).map(|own| own.is_some()),
            _ => (test.split_once('=')?, |own, wanted| own == wanted),
        };
        let wanted = operands.1.trim().strip_prefix(['"', '\''])?.strip_suffix(['"', '\''])?;
        Some(self.operand(index, operands.0.trim())?.is_some_and(|own| holds(&own, wanted)))
    }

    /// The inner `None`: the element has no such attribute.
    fn operand(&self, index: usize, operand: &str) -> Option<Option<String>> {
        let element = &self.elements[index];
        let text = || &self.text[element.text.clone()];
        Some(match operand {
            "." | "text()" => Some(text().to_owned()),
            "normalize-space()" | "normalize-space(.)" => {
                Some(Vec::from_iter(text().split_whitespace()).join(" "))
            }
            _ => {
                let name =
                    operand.strip_prefix('@').filter(|name| !name.contains(['!', ' ', '/', '|', '(']))?;
                element.attribute(name).map(str::to_owned)
            }
        })
    }
}

/// The place of the first of `signs` in `text` that is in no quotes and no brackets.
fn outside(text: &str, signs: &[char]) -> Option<usize> {
    let (mut quote, mut depth) = (None, 0_usize);
    text.char_indices().find_map(|(at, letter)| {
        match letter {
            _ if quote.is_some() => quote = quote.filter(|quote| *quote != letter),
            _ if depth == 0 && signs.contains(&letter) => return Some(at),
            '"' | '\'' => quote = Some(letter),
            '(' | '[' => depth += 1,
            ')' | ']' => depth = depth.saturating_sub(1),
            _ => {}
        }
        None
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_text_and_field_of_a_page_is_a_value() {
        let page = Page::of("<p>Hello, <b>Ada</b>!</p> <input name=csrf value=x7><td>3 &lt; 4");
        assert_eq!(Vec::from_iter(page.texts()), ["Hello,", "Ada", "!", "3 < 4", "x7"]);
    }

    #[test]
    fn fields_and_links_are_found_however_the_page_is_written() {
        let page = Page::of(
            "<!DOCTYPE html><!-- <input name=t value=old> --><script>if (a<b) {}</script><FORM id='a'><p>\
             <input value=\"x&#43;y\" name=t></form><form id=b><input\nname='t' value='>z'/></form>\
             <ul><li><a href=/n/1>one</a></li><li><a href='/n/2?a=1&amp;b=2'> the  second</a></li></ul>",
        );
        for (path, expected) in [
            ("//input[@name='t']/@value", &["x+y", ">z"][..]),
            ("//form[@id=\"b\"]/input[@name='t' and @value]/@value", &[">z"]),
            ("(//a[starts-with(@href, '/n/')])[last()]/@href", &["/n/2?a=1&b=2"]),
            ("//ul/li[1]/a", &["one"]),
            ("//a[normalize-space()='the second']/text()", &[" the  second"]),
            ("//table//a", &[]),
        ] {
            assert_eq!(
                page.select(path).as_deref().map(|all| Vec::from_iter(all.iter().map(String::as_str))),
                Some(expected.to_vec()),
                "{path}"
            );
        }
        for path in ["//a/following-sibling::b", "//a[not(@href)]", "//a/..", "//a[", "a"] {
            assert_eq!(page.select(path), None, "{path}");
        }
    }
}
