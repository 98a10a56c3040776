//! Reads the `.http` files of editors, without their scripts.

use super::{Content, Example, Variables, placeholder, replaced};

const METHODS: [&str; 7] = ["GET", "POST", "PUT", "PATCH", "DELETE", "HEAD", "OPTIONS"];

pub(super) fn examples(text: &str) -> Vec<Example> {
    let (mut variables, mut all) = (Variables::new(), Vec::new());
    for (name, value) in text.lines().filter_map(|line| line.trim().strip_prefix('@')?.split_once('=')) {
        variables.insert(name.trim().to_owned(), expanded(value.trim(), &variables));
    }
    let lines = Vec::from_iter((1..).zip(text.lines()));
    for block in lines.split(|(_, line)| line.starts_with("###")) {
        let lines =
            block.iter().filter(|(_, line)| !["#", "//", "@"].iter().any(|start| line.starts_with(start)));
        all.extend(example(lines.map(|(number, line)| (*number, expanded(line, &variables)))));
    }
    all
}

fn expanded(text: &str, variables: &Variables) -> String {
    replaced(text, ["{{", "}}"], |name| {
        // As in `$randomInt 1 5`.
        let least = name.split([' ', '(', ',']).find(|word| word.parse::<u64>().is_ok());
        Some(variables.get(name).cloned().or(least.map(str::to_owned)).unwrap_or_else(|| placeholder(name)))
    })
}

fn example(mut lines: impl Iterator<Item = (usize, String)>) -> Option<Example> {
    let mut example = lines.find_map(|(line, text)| {
        let text = text.trim();
        let (method, url) =
            text.split_once(' ').filter(|_| !text.starts_with("http")).unwrap_or(("GET", text));
        let url = url.split(" HTTP/").next()?.trim().to_owned();
        (METHODS.contains(&method) && (url.contains('/') || url.starts_with("{{"))).then(|| Example {
            line,
            method: method.to_owned(),
            url,
            ..Example::default()
        })
    })?;
    let mut lines = lines
        .map(|(_, line)| line)
        .take_while(|line| !["> ", ">>", "<> "].iter().any(|start| line.starts_with(start)));
    for line in lines.by_ref().take_while(|line| !line.trim().is_empty()) {
        let line = line.trim();
        let header = line.split_once(':').map(|(name, value)| (name.trim().to_lowercase(), value.trim()));
        match header {
            _ if line.starts_with(['?', '&', '/']) => example.url += line.split(" HTTP/").next()?,
            Some((name, value)) if name == "host" && example.url.starts_with('/') => {
                example.url.insert_str(0, value)
            }
            // Editors encode such a login themselves.
            Some((name, value))
                if name == "authorization"
                    && value.starts_with("Basic ")
                    && value[6..].contains([' ', ':']) =>
            {
                example.login = Some(value[6..].replacen(' ', ":", 1));
            }
            header => example.headers.extend(header.map(|(name, value)| (name, value.to_owned()))),
        }
    }
    let media =
        example.headers.iter().find(|(name, _)| name == "content-type").map_or("", |(_, value)| value);
    let body = Vec::from_iter(lines).join("\n");
    let content = match body.trim() {
        "" => return Some(example),
        body if body.starts_with("< ") || body.starts_with("<@") => {
            Content::File(body[2..].trim().to_owned())
        }
        body if media.starts_with("multipart/") => Content::Text(body.replace('\n', "\r\n") + "\r\n"),
        body if media.contains("urlencoded") => Content::Text(body.lines().map(str::trim).collect()),
        body => Content::Text(body.to_owned()),
    };
    example.data.push((None, content));
    Some(example)
}
