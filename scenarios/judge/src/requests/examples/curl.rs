//! Finds the calls of `curl` in a document or a script. Nothing is run.
//!
//! People write more than a shell reads: prompts, `<placeholders>`, a lost backslash, and the continued lines of Windows.

use super::{Content, Example, VALUE_MAX, Variables, placeholder};

/// The most calls of one file.
const CALLS_MAX: usize = 300;
/// The options with a value that matter here, each short and long.
const OPTIONS: [(char, &str); 9] = [
    ('X', "request"),
    ('H', "header"),
    ('d', "data"),
    ('F', "form"),
    ('u', "user"),
    ('b', "cookie"),
    ('A', "user-agent"),
    ('e', "referer"),
    ('T', "upload-file"),
];
const LONG_OPTIONS: &str =
    "url json data-raw data-binary data-ascii data-urlencode form-string oauth2-bearer";
/// Those with a value that changes nothing in the request.
const IGNORED: (&str, &str) = (
    "owmcDxErKyYzC",
    "output write-out max-time connect-timeout retry retry-delay retry-max-time cookie-jar dump-header proxy noproxy cacert cert \
     key resolve connect-to range config limit-rate max-redirs trace trace-ascii interface",
);

pub(super) fn examples(text: &str) -> Vec<Example> {
    let (mut all, mut variables, mut start) = (Vec::new(), Variables::new(), 0);
    for (number, line) in (1..).zip(text.split_inclusive('\n')) {
        let is_call = |at: &usize| {
            !line[..*at].ends_with(|last: char| last.is_alphanumeric() || "-_.".contains(last))
                && line[at + "curl".len()..].trim_start_matches(".exe").starts_with([' ', '\t'])
        };
        for at in line.match_indices("curl").map(|(at, _)| at).filter(is_call).take(CALLS_MAX - all.len()) {
            let rest = text[start + at + "curl".len()..].trim_start_matches(".exe");
            let mut words = Words::new(rest, &variables);
            words.is_inline = line[..at].matches('`').count() % 2 == 1;
            words.input = piped(&line[..at], &variables);
            let list = Vec::from_iter(&mut words);
            all.extend(example(list, words.input).map(|example| Example { line: number, ..example }));
        }
        variables.extend(assignment(&text[start..], &variables));
        start += line.len();
    }
    all
}

/// The variable that the first line of `text` sets, as a shell or a Makefile does.
fn assignment(text: &str, variables: &Variables) -> Option<(String, String)> {
    let text = text.trim_start_matches([' ', '\t', '$', '>', '%']);
    let text = ["export ", "local ", "readonly ", "set "]
        .iter()
        .find_map(|word| text.strip_prefix(word))
        .unwrap_or(text);
    let (name, rest) = text.split_at(text.find(|letter| !is_in_name(letter))?);
    let value = rest.trim_start_matches([' ', '?', ':']).strip_prefix('=').filter(|_| !name.is_empty())?;
    let value = Words::new(value, variables).next()?;
    // As in `TOKEN=...`, which the reader is meant to fill.
    (value.contains(char::is_alphanumeric) && !value.starts_with('<')).then(|| (name.to_owned(), value))
}

/// What `echo` or `cat` passes to the call that follows `before`.
fn piped(before: &str, variables: &Variables) -> Option<Content> {
    let source = before.trim_end().strip_suffix('|')?;
    let argument = |command: &str| Words::new(source.split_once(command)?.1, variables).last();
    argument("echo ").map(Content::Text).or_else(|| argument("cat ").map(Content::File))
}

fn is_in_name(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || letter == '_'
}

/// The words of one command.
struct Words<'a> {
    rest: &'a str,
    variables: &'a Variables,
    /// Whether it stands between backticks.
    is_inline: bool,
    /// Its standard input.
    input: Option<Content>,
}

impl<'a> Words<'a> {
    fn new(text: &'a str, variables: &'a Variables) -> Self {
        Self { rest: &text[..text.floor_char_boundary(VALUE_MAX)], variables, is_inline: false, input: None }
    }

    fn take(&mut self, start: &str) -> bool {
        self.rest.strip_prefix(start).map(|rest| self.rest = rest).is_some()
    }

    fn letter(&mut self) -> Option<char> {
        let letter = self.rest.chars().next()?;
        self.rest = &self.rest[letter.len_utf8()..];
        Some(letter)
    }

    /// Skips the end of a line that the command goes on after, and the next line's prompt.
    fn continues(&mut self) -> bool {
        let marked =
            self.rest.strip_prefix(['\\', '^']).or(self.rest.strip_prefix('`').filter(|_| !self.is_inline));
        let Some(next) = marked.unwrap_or(self.rest).trim_start_matches([' ', '\t']).strip_prefix('\n')
        else {
            return false;
        };
        let next = next.trim_start_matches([' ', '\t', '>', '#']);
        let is_option =
            next.starts_with('-') && next.trim_start_matches('-').starts_with(char::is_alphabetic);
        if marked.is_some() || is_option {
            self.rest = next;
        }
        marked.is_some() || is_option
    }

    /// The text up to the `close` that matches the last `open`.
    fn enclosed(&mut self, [open, close]: [char; 2]) -> &'a str {
        let mut depth = 1;
        let end = self.rest.find(|letter| {
            depth += i32::from(letter == open) - i32::from(letter == close);
            depth == 0
        });
        let (inner, rest) = self.rest.split_at(end.unwrap_or(self.rest.len()));
        self.rest = rest.get(1..).unwrap_or_default();
        inner
    }

    /// What follows a `$` stands for.
    fn expansion(&mut self) -> String {
        let variables = self.variables;
        let value = |name: &str| variables.get(name).cloned();
        // A Makefile doubles it.
        self.take("$");
        if self.take("(") {
            let command = self.enclosed(['(', ')']).trim();
            let file = command
                .strip_prefix("cat ")
                .or(command.strip_prefix('<'))
                .map(|path| format!("@{}", path.trim()));
            return file.or_else(|| value(command)).unwrap_or_else(|| placeholder(command));
        }
        if self.take("{") {
            let inner = self.enclosed(['{', '}']);
            let (name, rest) =
                inner.split_at(inner.find(|letter| !is_in_name(letter)).unwrap_or(inner.len()));
            let default =
                rest.trim_start_matches(':').strip_prefix(['-', '=']).filter(|text| text.len() < 500);
            let default = || Some(Vec::from_iter(Words::new(default?, variables)).join(" "));
            return value(name).or_else(default).unwrap_or_else(|| placeholder(name));
        }
        let (name, rest) =
            self.rest.split_at(self.rest.find(|letter| !is_in_name(letter)).unwrap_or(self.rest.len()));
        self.rest = rest;
        if name.is_empty() { "$".to_owned() } else { value(name).unwrap_or_else(|| placeholder(name)) }
    }

    /// The text up to `end`, in which variables count. `None` for an open quotation, as an apostrophe in prose is.
    fn expanded(&mut self, end: Option<char>) -> Option<String> {
        let mut text = String::new();
        while text.len() < VALUE_MAX {
            match self.letter() {
                letter if letter == end => return Some(text),
                Some('\\') if self.take("\n") => {}
                Some('\\') if self.rest.starts_with(['"', '\\', '$', '`']) => text.extend(self.letter()),
                Some('$') => text += &self.expansion(),
                letter => text.push(letter?),
            }
        }
        None
    }

    /// Takes what follows a `<`: a here-document, or the name of a file.
    fn redirect(&mut self) -> Option<()> {
        let is_text = self.take("<<");
        if is_text || !self.take("<") {
            let word = self.word()?;
            self.input = Some(if is_text { Content::Text(word) } else { Content::File(word) });
            return Some(());
        }
        self.take("-");
        let end = self.word()?;
        let lines = self.rest.lines().skip(1).take_while(|line| line.trim() != end);
        let text = Vec::from_iter(lines).join("\n");
        self.input = Words::new(&text, self.variables).expanded(None).map(Content::Text);
        Some(())
    }

    fn word(&mut self) -> Option<String> {
        while self.take(" ") || self.take("\t") || self.continues() {}
        let (mut word, length) = (String::new(), self.rest.len());
        while let Some(next) = self.rest.chars().next().filter(|_| word.len() < VALUE_MAX) {
            let is_named = || {
                self.rest[1..].starts_with(char::is_alphabetic)
                    && self.rest.lines().next().is_some_and(|line| line.contains('>'))
            };
            let ends_line = || self.rest[1..].trim_start_matches(' ').starts_with('\n');
            match next {
                '<' if is_named() => word += &format!("{}>", self.enclosed(['\0', '>'])),
                // A query is often written without quotes.
                '&' if !word.is_empty() && self.rest[1..].starts_with(char::is_alphanumeric) => {
                    word.extend(self.letter())
                }
                '#' if self.rest.len() == length => break,
                '\\' | '^' if ends_line() => break,
                ' ' | '\t' | '\n' | '|' | ';' | '&' | '<' | '>' | ')' | '`' => break,
                _ if self.take("$'") => word += &self.enclosed(['\0', '\'']).replace("\\n", "\n"),
                _ if self.take("'") => {
                    let (text, rest) = self.rest.split_once('\'')?;
                    (word, self.rest) = (word + &text.replace("\\\n", ""), rest);
                }
                _ if self.take("\"") => word += &self.expanded(Some('"'))?,
                _ if self.take("$") => word += &self.expansion(),
                _ => {
                    self.take("\\");
                    word.extend(self.letter());
                }
            }
        }
        (self.rest.len() < length).then_some(word)
    }
}

impl Iterator for Words<'_> {
    type Item = String;

    fn next(&mut self) -> Option<String> {
        loop {
            match self.word() {
                None if self.take("<") => self.redirect()?,
                None if self.take(">") => drop((self.take(">") || self.take("&"), self.word()?)),
                word => return word,
            }
        }
    }
}

fn is_url(word: &str) -> bool {
    let site = word.split(['/', '?']).next().unwrap_or_default();
    match word.split_once("://").filter(|(scheme, _)| !scheme.contains('/')) {
        Some((scheme, _)) => ["http", "https"].contains(&scheme) || scheme.starts_with('{'),
        None => {
            site.starts_with(['{', '<'])
                || site == "localhost"
                || site.trim_end_matches(['.', ':']).contains([':', '.'])
        }
    }
}

/// Its options by their long names, each with its value. A URL is the option `url`.
fn options(words: Vec<String>) -> Vec<(String, String)> {
    let (mut all, mut words) = (Vec::new(), words.into_iter());
    while let Some(word) = words.next() {
        if let Some(long) = word.strip_prefix("--") {
            let (name, value) =
                long.split_once('=').map_or((long, None), |(name, value)| (name, Some(value.to_owned())));
            let mut known =
                LONG_OPTIONS.split(' ').chain(IGNORED.1.split(' ')).chain(OPTIONS.map(|(_, long)| long));
            let value = value.or_else(|| known.any(|own| own == name).then(|| words.next())?);
            all.push((name.to_owned(), value.unwrap_or_default()));
        } else if let Some(letters) = word.strip_prefix('-') {
            for (at, letter) in letters.char_indices() {
                let long = OPTIONS.iter().find(|(short, _)| *short == letter).map(|(_, long)| *long);
                if long.is_some() || IGNORED.0.contains(letter) {
                    let value = Some(letters[at + 1..].to_owned()).filter(|value| !value.is_empty());
                    all.push((
                        long.unwrap_or_default().to_owned(),
                        value.or_else(|| words.next()).unwrap_or_default(),
                    ));
                    break;
                }
                all.push((letter.to_string(), String::new()));
            }
        } else if is_url(&word) {
            all.push(("url".to_owned(), word));
        }
    }
    all
}

/// The request of a call with these `words`, and this standard `input`.
fn example(words: Vec<String>, input: Option<Content>) -> Option<Example> {
    // In prose, other words follow `curl`.
    words.first().filter(|first| first.starts_with('-') || is_url(first))?;
    let (mut example, mut implied, mut is_query) = (Example::default(), Vec::new(), false);
    let content = |value: &str| match value.strip_prefix('@') {
        Some("-") => input.clone().unwrap_or(Content::File("-".to_owned())),
        Some(path) => Content::File(path.split(';').next().unwrap_or_default().to_owned()),
        None => Content::Text(value.to_owned()),
    };
    let mut method = "GET";
    for (name, value) in options(words) {
        let field = value.split_once('=').map(|(name, text)| (Some(name.to_owned()), text));
        example.is_multipart |= name.starts_with("form");
        match (name.as_str(), field) {
            ("url", _) if example.url.is_empty() => example.url = value,
            ("request", _) => example.method = value.to_uppercase(),
            ("header", _) => {
                let header = value
                    .split_once(':')
                    .map(|(name, text)| (name.trim().to_lowercase(), text.trim().to_owned()));
                example.headers.extend(
                    header.filter(|(name, text)| !text.is_empty() && !name.contains(char::is_whitespace)),
                );
            }
            ("user", _) => example.login = Some(value),
            ("cookie", Some(_)) | ("user-agent" | "referer", _) => implied.push((name, value)),
            ("oauth2-bearer", _) => implied.push(("authorization".to_owned(), format!("Bearer {value}"))),
            ("data" | "data-binary" | "data-ascii" | "json" | "data-urlencode", _)
                if name != "data-urlencode" || !value.contains('=') =>
            {
                let names = ["content-type", "accept"].into_iter().filter(|_| name == "json");
                implied.extend(names.map(|name| (name.to_owned(), "application/json".to_owned())));
                example.data.push((None, content(&value)));
            }
            ("data-raw", _) => example.data.push((None, Content::Text(value))),
            ("data-urlencode" | "form-string", Some((field, text))) => {
                example.data.push((field, Content::Text(text.to_owned())))
            }
            // Postman writes a value in quotes, which curl takes off.
            ("form", Some((field, text))) => example
                .data
                .push((field, content(text.split(";type=").next()?.replace("@\"", "@").trim_matches('"')))),
            ("upload-file", _) => (method, example.data) = ("PUT", vec![(None, Content::File(value))]),
            ("G" | "get", _) => is_query = true,
            ("I" | "head", _) => method = "HEAD",
            ("unix-socket", _) => return None,
            _ => {}
        }
    }
    implied.retain(|(name, _)| example.headers.iter().all(|(own, _)| own != name));
    example.headers.extend(implied);
    if is_query {
        move_data_to_query(&mut example);
    }
    if example.method.is_empty() {
        example.method = if method == "GET" && !example.data.is_empty() { "POST" } else { method }.to_owned();
    }
    (!example.url.is_empty() && example.method.bytes().all(|byte| byte.is_ascii_uppercase()))
        .then_some(example)
}

fn move_data_to_query(example: &mut Example) {
    for (name, content) in std::mem::take(&mut example.data) {
        let Content::Text(text) = content else { continue };
        let sign = if example.url.contains('?') { '&' } else { '?' };
        let field = name.map(|name| format!("{name}={}", text.replace('&', "%26")));
        example.url += &format!("{sign}{}", field.unwrap_or(text));
    }
}
