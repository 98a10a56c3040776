//! Searches the whole of earlier answers for a value that a browser sends: scripts, texts, links and the choices of forms.

use super::sources::{Source, Sources, quoted};
use crate::requests;
use crate::requests::html::Page;
use crate::requests::trace::DISTINCT;
use percent_encoding::percent_decode_str;
use regex_lite::{Regex, escape};

/// How many letters before a value a pattern has. The fewer, the more edits of the page it outlives.
const CONTEXTS: [usize; 3] = [12, 24, 60];
/// The most places of a value in one answer that are tried.
const PLACES_MAX: usize = 6;

fn is_in_word(letter: char) -> bool {
    letter.is_alphanumeric() || "_-".contains(letter)
}

fn is_number(value: &str) -> bool {
    !value.is_empty() && value.bytes().all(|byte| byte.is_ascii_digit())
}

/// The places at which `text` has `value`, and not a longer word.
fn places<'a>(text: &'a str, value: &'a str) -> impl Iterator<Item = usize> + 'a {
    let all = text.match_indices(value).map(|(at, _)| at);
    all.filter(|at| {
        !text[..*at].ends_with(char::is_alphanumeric) && !text[at + value.len()..].starts_with(is_in_word)
    })
}

/// The letters that another run's `value` may have, which stands `at` this place of `text`.
fn class(text: &str, at: usize, value: &str) -> String {
    let signs = std::collections::BTreeSet::from_iter(value.chars().filter(|letter| !is_in_word(*letter)));
    match (text[..at].chars().next_back(), text[at + value.len()..].chars().next()) {
        _ if is_number(value) && value.len() < 2 * DISTINCT => r"\d+".to_owned(),
        (Some('"' | '\'' | '>'), Some(end @ ('"' | '\'' | '<'))) => format!("[^{end}]+"),
        _ => format!(r"[\w{}-]+", escape(&String::from_iter(signs))),
    }
}

/// A pattern for about so many `letters` at the end of `before`, in which IDs and spaces may differ.
fn context(before: &str, letters: usize) -> String {
    let cut = before.trim_end().char_indices().rev().nth(letters).map_or(0, |(at, _)| at);
    // Half of an ID may not look like one.
    let start = before[..cut].trim_end_matches(is_in_word).len();
    let word = |word: &str| Vec::from_iter(decode::pattern(word).split('*').map(escape)).join(r"[\w%+@*-]+");
    let words = Vec::from_iter(before[start..].split_whitespace().map(word)).join(r"\s+");
    let end = if before.ends_with(char::is_whitespace) { r"\s+" } else { "" };
    format!("{}{words}{end}", if words.is_empty() { "^" } else { "" })
}

/// The query that finds `value` after `context`, and how many other values come first.
fn counted(text: &str, context: &str, class: &str, value: &str) -> Option<(usize, String)> {
    let pattern = format!("{context}({class})");
    let all = Vec::from_iter(Regex::new(&pattern).ok()?.captures_iter(text).map(|found| &found[1] == value));
    let earlier = all.iter().position(|is_it| *is_it)?;
    let pattern = match earlier {
        0 => pattern,
        // What was just added is often the last, however many there are.
        _ if all.ends_with(&[true]) => format!("(?s).*{pattern}"),
        _ => format!("(?s)(?:{context}{class}.*?){{{earlier}}}{pattern}"),
    };
    let works = earlier == 0 || &Regex::new(&pattern).ok()?.captures(text)?[1] == value;
    works.then(|| (earlier, format!("regex /{}/", pattern.replace('/', r"\/"))))
}

/// The query that finds `value` in `text`, at a place where what comes before it `fits`.
fn in_text(text: &str, value: &str, fits: impl Fn(&str) -> bool) -> Option<String> {
    let places = Vec::from_iter(places(text, value).filter(|at| fits(&text[..*at])).take(PLACES_MAX));
    let mut fallback = None;
    for (letters, at) in CONTEXTS.into_iter().flat_map(|letters| places.iter().map(move |at| (letters, *at)))
    {
        match counted(text, &context(&text[..at], letters), &class(text, at, value), value) {
            Some((0, query)) => return Some(query),
            other => fallback = fallback.or(other),
        }
    }
    fallback.map(|(_, query)| query)
}

/// The query that finds `value` in `text` right after `start`, as in a link.
fn after(text: &str, start: &str, value: &str) -> Option<String> {
    let at = places(text, value).find(|at| text[..*at].ends_with(start))?;
    // Beside an ID, a link may have a word such as `new`.
    let class = match is_number(value) || !value.chars().all(is_in_word) {
        true => class(text, at, value),
        false => format!(r"[\w-]{{{},}}", value.chars().count().min(2 * DISTINCT)),
    };
    counted(text, &context(start, start.len()), &class, value).map(|(_, query)| query)
}

/// The query for the field `name` of a form in `page`, if that offers `value`.
fn in_form(page: &Page, name: &str, value: &str) -> Option<String> {
    let (options, inputs) =
        (format!("//select[@name='{name}']//option"), format!("//*[@name='{name}'][@value]"));
    let values = |path: &str| page.select(&format!("{path}/@value")).unwrap_or_default();
    let by_label = || {
        let label = page.select(&format!("{options}[@value='{value}']"))?.into_iter().next()?;
        let label = Vec::from_iter(label.split_whitespace()).join(" ");
        // A label with a date or a sum is another one next time.
        (!label.contains(|sign: char| sign.is_ascii_digit() || "'{".contains(sign)))
            .then(|| format!("{options}[normalize-space()='{label}']"))
    };
    let by_position =
        |path: &String| Some(format!("({path})[{}]", 1 + values(path).iter().position(|own| own == value)?));
    let paths = [by_label(), by_position(&format!("{options}[@value]")), by_position(&inputs)];
    let path =
        paths.into_iter().flatten().find(|path| values(path).first().is_some_and(|first| first == value))?;
    Some(format!("xpath {}", quoted(&format!("string({path}/@value)"))))
}

/// Whether `before` ends in a name such as `data-id="` or `noteId: `.
fn names_id(before: &str) -> bool {
    let name = before.trim_end_matches(['"', '\'', ' ']).strip_suffix([':', '=']).unwrap_or_default();
    is_id_name(name.trim_end_matches(['"', '\'', ' ']))
}

fn is_id_name(name: &str) -> bool {
    let name = name.trim_end_matches(['s', '[', ']']);
    name.ends_with("Id")
        || name
            .rsplit(|letter: char| !letter.is_alphabetic())
            .next()
            .is_some_and(|last| ["id", "ID", "pk"].contains(&last))
}

impl Sources<'_> {
    /// Like [`Self::find`], for requests that no person has written.
    pub(super) fn search(&self, index: usize, name: &str, value: &str, is_in_path: bool) -> Option<Source> {
        let is_generated = decode::pattern(value) != value || is_in_path && requests::trace::is_mixed(value);
        if value.contains(char::is_whitespace) || !is_generated && !requests::is_credential(name) {
            return None;
        } else if value.len() < DISTINCT {
            return is_generated.then(|| self.short(index, name, value, is_in_path)).flatten();
        }
        let search = || {
            self.long(index, is_in_path.then_some(name), value)
                .filter(|source| !self.was_sent(source.index, value))
        };
        self.searched.borrow_mut().entry(value.to_owned()).or_insert_with(search).clone()
    }

    /// The body of the answer `index`, unless that is JSON, whose values are named.
    fn text(&self, index: usize) -> &str {
        let is_json = self.named[index].iter().any(|(_, source)| source.query.starts_with("jsonpath"));
        if is_json { "" } else { std::str::from_utf8(&self.seen[index].response.body).unwrap_or_default() }
    }

    /// Where the answer `index` has a text in which `find` finds something.
    fn within(&self, index: usize, field: &str, find: impl Fn(&str) -> Option<String>) -> Option<Source> {
        let named = self.named[index]
            .iter()
            .find_map(|(own, source)| Some(format!("{} {}", source.query, find(own)?)));
        let query = named.or_else(|| find(self.text(index)))?;
        Some(Source { index, mail_to: None, query, field: field.to_owned() })
    }

    /// The first answer that has `value`, in any encoding. In a path, it follows `folder`.
    fn long(&self, index: usize, folder: Option<&str>, value: &str) -> Option<Source> {
        let in_url = form_urlencoded::byte_serialize(value.as_bytes()).collect();
        let escaped = [(in_url, "urlDecode"), (value.replace('/', r"\/"), r#"replace "\\/" "/""#)];
        // No encoding changes this part, and most answers lack it.
        let plain =
            value.split(|letter: char| !letter.is_ascii_alphanumeric()).max_by_key(|part| part.len())?;
        let may_have = |index: &usize| {
            !self.seen[*index].mails.is_empty() || requests::gives(self.seen[*index].response, plain)
        };
        (0..index).filter(may_have).find_map(|index| {
            let named = self.named[index].iter().find_map(|(own, source)| match own == value {
                true => Some(source.clone()),
                false => (own.contains('%') && percent_decode_str(own).decode_utf8_lossy() == value)
                    .then(|| Source { query: format!("{} urlDecode", source.query), ..source.clone() }),
            });
            let linked = || {
                folder.and_then(|folder| {
                    self.within(index, "id", |text| after(text, &format!("/{folder}/"), value))
                })
            };
            let anywhere = |text: &str| {
                // A route may be named like a function of its page, as in `showHelpDialog()`.
                (folder.is_none() || !text.contains(&format!("{value}("))).then_some(())?;
                let mut others = escaped.iter().filter(|(form, _)| form != value);
                in_text(text, value, |_| true).or_else(|| {
                    others.find_map(|(form, filter)| {
                        Some(format!("{} {filter}", in_text(text, form, |_| true)?))
                    })
                })
            };
            // The pattern that `find` has for a redirect takes the signs of this one ID for those of all.
            let named = named.filter(|source| !source.query.contains(" regex "));
            named
                .or_else(linked)
                .or_else(|| self.within(index, "", anywhere))
                .or_else(|| self.in_mails(index, value))
        })
    }

    /// A short value stands in many places by chance, so one counts only if it has the same name as in the request.
    fn short(&self, index: usize, name: &str, value: &str, is_in_path: bool) -> Option<Source> {
        // The first answer with an ID has it as the newest of its kind.
        let first = |find: &dyn Fn(&str) -> Option<String>| {
            (0..index).find_map(|index| self.within(index, "id", find))
        };
        let is_id = is_number(value) && value != "0";
        let marked = || is_id.then(|| first(&|text| in_text(text, value, names_id))).flatten();
        let named = || self.find(index, name, value, is_in_path);
        if is_in_path {
            let path = requests::path(self.seen[index].request);
            let before = places(path, value)
                .map(|at| &path[..at])
                .find(|before| before.ends_with(&format!("/{name}/")));
            let starts = [before.unwrap_or_default().to_owned(), format!("/{name}/")];
            let linked = starts
                .iter()
                .filter(|start| start.len() > 2)
                .find_map(|start| first(&|text| after(text, start, value)));
            // A name such as `oauth2` is there before anything is written.
            let is_made = |source: &Source| {
                is_id || self.seen[..=source.index].iter().any(|one| !requests::is_read(one.request))
            };
            return linked.filter(is_made).or_else(named).or_else(marked);
        }
        let attributes = ["\"", "'", ""].map(|quote| format!("name={quote}{name}{quote}"));
        let offered = |index: usize| {
            let text = Some(self.text(index))
                .filter(|text| is_id && attributes.iter().any(|own| text.contains(own)))?;
            Some(Source {
                index,
                mail_to: None,
                query: in_form(&Page::of(text), name, value)?,
                field: name.to_owned(),
            })
        };
        let linked = || {
            ["?", "&", "&amp;"]
                .iter()
                .find_map(|sign| first(&|text| after(text, &format!("{sign}{name}="), value)))
        };
        let by_name = || (is_id && is_id_name(name)).then(|| linked().or_else(marked)).flatten();
        (0..index).rev().find_map(offered).or_else(named).or_else(by_name)
    }
}
