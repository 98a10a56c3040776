//! Secrets: values that programs get, and that stay out of plans and histories.
//!
//! A plan says where each value comes from, and its settings refer to it as `{secret:NAME}`. A [`Mask`] fills the values in for
//! a run, and puts the references back into everything that the run records. It also hides the texts of a [`Dump`].

mod dump;
mod rule;
mod words;

pub use dump::{Dump, DumpTexts};
pub use rule::{is_harmless, password_fields};

use crate::history::Fact;
use crate::text::{escape_placeholders, quoted};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;

/// How a reference begins.
const OPEN: &str = "{secret:";
/// How a reference ends whose value is several words of a command.
const SPLIT: &str = "|words";
/// Keys of a role whose values are words as a shell has them.
const WORDS: [&str; 6] = ["run", "entrypoint", "next", "env", "bad-env", "texts"];
/// A text that was cut short may end with the start of a value. From this length on, that is hidden too.
const START_BYTES_MIN: usize = 8;
/// Up to this number of needles, searching a text for each is faster than looking up each of its positions.
const FEW_NEEDLES: usize = 200;

/// The secrets of a plan, by name.
pub type Secrets = BTreeMap<String, Secret>;

/// Where a value comes from: a file, an env file, a manifest, or else the environment.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "kebab-case", deny_unknown_fields)]
pub struct Secret {
    /// The file that holds only this value.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub file: Option<String>,
    /// The env file with its variable. If that lacks it, the environment counts.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub env_file: Option<String>,
    /// The Kubernetes manifest with its Secret. Its variable is `SECRET/KEY` then.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub manifest: Option<String>,
    /// The database dump whose texts are hidden. Such a secret has no value.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dump: Option<String>,
    /// What that dump holds, if it has been found on this host.
    #[serde(skip)]
    pub contents: Option<Arc<Dump>>,
    /// Its variable, unless that has the secret's name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub variable: Option<String>,
    /// Whether the env file has neither quotation marks nor variables.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub raw: bool,
    /// Whether it is hidden even if it is plain, and its name isn't that of a password.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub password: bool,
    /// Variables from elsewhere that its line in the env file uses.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub with: BTreeMap<String, String>,
    /// The [check](Value::check) of the value with which the plan was made.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub check: Option<String>,
    /// The value, if it has been found on this host.
    #[serde(skip)]
    pub value: Option<Value>,
}

impl Secret {
    /// What must be there for the secret `name` to have a value.
    pub fn source(&self, name: &str) -> String {
        if let Some(dump) = &self.dump {
            return format!("the dump `{dump}`");
        }
        let variable = self.variable.as_deref().unwrap_or(name);
        match (&self.file, &self.env_file) {
            (Some(file), _) => format!("the file `{file}`"),
            (None, Some(file)) => format!("`{variable}` in `{file}` or the environment"),
            (None, None) => match &self.manifest {
                Some(file) => format!("the Secret `{variable}` in `{file}`"),
                None => format!("`{variable}` in the environment"),
            },
        }
    }
}

/// A secret's value. It can't be printed or serialized by accident.
#[derive(Clone, PartialEq, Eq)]
pub struct Value(String);

impl Value {
    /// Wraps `text`.
    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    /// Three digits of its hash: enough to notice a change. They narrow down only a value as short as a PIN.
    pub fn check(&self) -> String {
        blake3::hash(self.0.as_bytes()).to_hex()[..3].to_owned()
    }
}

impl fmt::Debug for Value {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("…")
    }
}

/// The reference to the secret `name`.
pub fn reference(name: &str) -> String {
    format!("{OPEN}{name}}}")
}

/// The references in `text`, each with the name of its secret.
pub fn references(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.match_indices(OPEN).filter_map(|(at, _)| {
        let whole = reference_at(&text[at..])?;
        Some((whole, whole[OPEN.len()..].split(['}', '|', '#']).next()?))
    })
}

/// The words of `value`, as a shell without comments has them.
fn split(value: &str) -> Vec<String> {
    let words = shell_words::split(&value.replace('#', "\0"));
    words.map_or_else(
        |_| vec![value.to_owned()],
        |all| all.iter().map(|word| word.replace('\0', "#")).collect(),
    )
}

/// The reference that `text` begins with.
fn reference_at(text: &str) -> Option<&str> {
    let is_end = |letter: char| !letter.is_alphanumeric() && !"_-.~#|".contains(letter);
    let end = OPEN.len() + text.strip_prefix(OPEN)?.find(is_end)?;
    text[end..].starts_with('}').then(|| &text[..=end])
}

/// The first [`START_BYTES_MIN`] of `bytes` as a number, if it has that many.
fn start(bytes: &[u8]) -> Option<u64> {
    bytes.first_chunk::<START_BYTES_MIN>().copied().map(u64::from_le_bytes)
}

/// Replaces values by references, and back.
#[derive(Clone, Default)]
pub struct Mask {
    /// What each reference stands for.
    texts: BTreeMap<String, String>,
    /// What is hidden. Of equal texts, the earlier one counts.
    needles: Vec<Needle>,
    /// The indexes of the needles, by their [`start`].
    by_start: BTreeMap<Option<u64>, Vec<usize>>,
    dumps: Vec<Arc<Dump>>,
    public: dump::Public,
}

#[derive(Clone)]
struct Needle {
    text: String,
    reference: String,
    /// Whether it is so plain that other words may contain it.
    is_word: bool,
    /// Whether it is only a part of a value.
    is_part: bool,
}

impl Mask {
    /// The mask for those of `secrets` that have a value.
    pub fn of(secrets: &Secrets) -> Self {
        let mut mask = Self::default();
        secrets.iter().for_each(|(name, secret)| mask.add_secret(name, secret));
        mask
    }

    /// It also hides the texts of the dumps among `secrets`. Those can't be revealed again.
    #[must_use]
    pub fn with_dumps(mut self, secrets: &Secrets) -> Self {
        self.dumps.extend(secrets.values().filter_map(|secret| secret.contents.clone()));
        self
    }

    /// The dumps whose texts it hides.
    pub fn dumps(&self) -> &[Arc<Dump>] {
        &self.dumps
    }

    /// Keeps the words of `text` visible, even if a dump has them too. Only for texts that come from no program.
    pub fn publish(&mut self, text: &str) {
        if !self.dumps.is_empty() {
            self.public.add(text);
        }
    }

    /// Adds `secret`, if it has a value.
    pub fn add_secret(&mut self, name: &str, secret: &Secret) {
        let variable = secret.variable.as_deref().unwrap_or(name);
        if let Some(Value(value)) = &secret.value {
            self.add(name, value, secret.password || secret.file.is_some() || rule::names_password(variable));
        }
    }

    /// Adds a value with its parts and encodings. Unless it `is_password`, a [harmless](is_harmless) one isn't hidden.
    pub fn add(&mut self, name: &str, value: &str, is_password: bool) {
        let parts =
            (1..).zip(rule::parts(value)).map(|(number, part)| (format!("{name}#{number}"), part, true));
        for (label, text, is_part) in [(name.to_owned(), value.to_owned(), false)].into_iter().chain(parts) {
            let is_word = rule::is_plain(&text);
            let is_hidden = !rule::is_given_away(name, &text) && (is_password || is_part || !is_word);
            for (form, text) in rule::forms(&text) {
                let reference = reference(&format!("{label}{form}"));
                let alike = self.by_start.get(&start(text.as_bytes())).into_iter().flatten().copied();
                let same = alike.filter(|index| self.needles[*index].text == text).min();
                if is_hidden && same.is_none_or(|same| self.needles[same].is_part && !is_part) {
                    let needle =
                        Needle { text: text.clone(), reference: reference.clone(), is_word, is_part };
                    self.insert(same.unwrap_or(self.needles.len()), needle);
                }
                self.texts.insert(reference, text);
            }
        }
    }

    fn insert(&mut self, at: usize, needle: Needle) {
        if at < self.needles.len() {
            for index in self.by_start.values_mut().flatten() {
                *index += usize::from(*index >= at);
            }
        }
        self.by_start.entry(start(needle.text.as_bytes())).or_default().push(at);
        self.needles.insert(at, needle);
    }

    /// The short needles and those whose start is in `text`, in their order. No other can occur in it, whole or cut.
    fn candidates(&self, text: &str) -> Vec<&Needle> {
        let starts = text.as_bytes().windows(START_BYTES_MIN).map(start).chain([None]);
        let known: BTreeSet<Option<u64>> = starts.filter(|key| self.by_start.contains_key(key)).collect();
        let mut indexes: Vec<usize> = known.iter().flat_map(|key| &self.by_start[key]).copied().collect();
        indexes.sort_unstable();
        indexes.into_iter().map(|index| &self.needles[index]).collect()
    }

    /// Whether `reference` stands for a value.
    pub fn knows(&self, reference: &str) -> bool {
        self.texts.contains_key(reference)
    }

    /// `text` with references in place of values.
    pub fn conceal<'a>(&self, text: &'a str) -> Cow<'a, str> {
        self.replace(text, true)
    }

    /// The same for words with spaces between them. A value that spans several is split again when it is revealed.
    pub fn conceal_words(&self, line: &str) -> String {
        let concealed = self.conceal(line);
        let spanning = references(&concealed)
            .filter(|(reference, _)| !reference.contains('|') && self.reveal(reference).contains(' '));
        spanning.fold(concealed.to_string(), |text, (reference, _)| {
            text.replace(reference, &reference.replace('}', &format!("{SPLIT}}}")))
        })
    }

    /// The words of a command, with one reference for each run of them that a value was split into.
    pub fn conceal_runs(&self, mut words: Vec<String>) -> Vec<String> {
        for Needle { text, reference, .. } in self.needles.iter().filter(|one| !one.reference.contains('|')) {
            let own = split(text);
            while let Some(at) = words.windows(own.len().max(2)).position(|run| run == own) {
                words.splice(at..at + own.len(), [reference.replace('}', &format!("{SPLIT}}}"))]);
            }
        }
        words
    }

    fn replace<'a>(&self, text: &'a str, hides_words: bool) -> Cow<'a, str> {
        let dumps = self.dumps.iter().filter(|_| hides_words);
        dumps.fold(self.replace_values(text, hides_words), |text, dump| {
            dump.conceal(&text, &self.public).map_or(text, Cow::Owned)
        })
    }

    fn replace_values<'a>(&self, text: &'a str, hides_words: bool) -> Cow<'a, str> {
        let is_cut = text.contains('…');
        let may_occur =
            |needle: &&Needle| (hides_words || !needle.is_word) && (is_cut || text.contains(&needle.text));
        // A pipeline may add a token for each of its messages.
        let needles: Vec<&Needle> = if self.needles.len() <= FEW_NEEDLES {
            self.needles.iter().filter(may_occur).collect()
        } else {
            self.candidates(text).into_iter().filter(may_occur).collect()
        };
        if needles.is_empty() {
            return Cow::Borrowed(text);
        }
        let (mut result, mut at) = (String::new(), 0);
        while let Some(letter) = text[at..].chars().next() {
            let found = needles
                .iter()
                .rev()
                .filter_map(|needle| Some((needle.length_at(text, at)?, &*needle.reference)));
            let kept = reference_at(&text[at..]).map(|reference| (reference.len(), reference));
            let (length, new) = kept
                .or_else(|| found.max_by_key(|(length, _)| *length))
                .unwrap_or((letter.len_utf8(), &text[at..at + letter.len_utf8()]));
            result.push_str(new);
            at += length;
        }
        Cow::Owned(result)
    }

    /// Like [`Self::conceal`], but the text stays JSON of the same shape: only strings change, and keys keep plain words.
    fn conceal_json(&self, json: &str) -> String {
        let (mut result, mut rest) = (String::new(), json);
        while let Some((before, inner)) = rest.split_once('"') {
            let mut is_escaped = false;
            let is_end = |letter: char| {
                let was_escaped = is_escaped;
                is_escaped = letter == '\\' && !was_escaped;
                letter == '"' && !was_escaped
            };
            let Some(end) = inner.find(is_end) else { break };
            rest = &inner[end + 1..];
            result.extend([before, "\"", &self.replace(&inner[..end], !rest.starts_with(':')), "\""]);
        }
        result + &self.conceal(rest)
    }

    /// Conceals all texts of `fact`.
    pub fn conceal_fact(&self, fact: &mut Fact) {
        match fact {
            _ if self.needles.is_empty() && self.dumps.is_empty() => {}
            Fact::Lesson { json } | Fact::Compare { json, .. } | Fact::Discover { settings: json } => {
                *json = self.conceal_json(json);
            }
            _ => fact.change_texts(&mut |text| {
                if let Cow::Owned(concealed) = self.conceal(text) {
                    *text = concealed;
                }
            }),
        }
    }

    /// `text` with values in place of references. Unknown ones stay.
    pub fn reveal(&self, text: &str) -> String {
        self.fill(text, |_, _, value| value.to_owned())
    }

    /// Like [`Self::reveal`], for the setting `name`. In a command or an environment, a value stays within its word.
    pub fn reveal_setting(&self, name: &str, text: &str) -> String {
        if !name.rsplit_once('.').is_some_and(|(role, key)| role != "workload" && WORDS.contains(&key)) {
            return self.reveal(text);
        }
        self.reveal_command(text)
    }

    /// Like [`Self::reveal`], for words as a shell has them.
    pub(crate) fn reveal_command(&self, text: &str) -> String {
        self.fill(text, |before, reference, value| {
            let is_split = reference.trim_end_matches('}').ends_with(SPLIT);
            let words = if is_split { split(value) } else { vec![value.to_owned()] };
            let words = Vec::from_iter(words.iter().map(|word| quoted(&escape_placeholders(word))));
            let quote = open_quote(before).map(String::from).unwrap_or_default();
            format!("{quote}{}{quote}", words.join(" "))
        })
    }

    /// Replaces each known reference by what `written` makes of the text before it, itself and its value.
    fn fill(&self, text: &str, written: impl Fn(&str, &str, &str) -> String) -> String {
        let (mut result, mut end) = (String::new(), 0);
        for (at, _) in text.match_indices(OPEN) {
            if let Some((reference, value)) =
                reference_at(&text[at..]).and_then(|one| self.texts.get_key_value(one))
            {
                result.extend([&text[end..at], &written(&text[..at], reference, value)]);
                end = at + reference.len();
            }
        }
        result + &text[end..]
    }
}

impl Needle {
    /// How much of `text` it covers from `at` on, if it is there.
    fn length_at(&self, text: &str, at: usize) -> Option<usize> {
        let rest = &text[at..];
        let Some(after) = rest.strip_prefix(&self.text) else {
            let same = rest.bytes().zip(self.text.bytes()).take_while(|(one, other)| one == other).count();
            return (same >= START_BYTES_MIN && rest.get(same..)?.starts_with('…')).then_some(same);
        };
        let is_inside =
            text[..at].ends_with(char::is_alphanumeric) || after.starts_with(char::is_alphanumeric);
        (!self.is_word || !is_inside).then_some(self.text.len())
    }
}

/// The quotation mark that is open at the end of a shell's `line`.
fn open_quote(line: &str) -> Option<char> {
    let (mut open, mut letters) = (None, line.chars());
    while let Some(letter) = letters.next() {
        match (open, letter) {
            (None | Some('"'), '\\') => drop(letters.next()),
            (None, '\'' | '"') => open = Some(letter),
            (Some(quote), _) if quote == letter => open = None,
            _ => {}
        }
    }
    open
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mask(values: &[(&str, &str)]) -> Mask {
        let secret = |value: &str| Secret { value: Some(Value::new(value)), ..Secret::default() };
        Mask::of(&values.iter().map(|(name, value)| ((*name).to_owned(), secret(value))).collect())
    }

    #[test]
    fn values_their_parts_and_encodings_are_hidden_and_come_back() {
        let mask = mask(&[
            ("A", "it's \"a\"/b@c"),
            ("URL", "amqp://u:p%40ss@mq/x"),
            ("PEM", "first line 1\nsecond line 2"),
        ]);
        for (text, hidden) in [
            ("xit's \"a\"/b@cx", "x{secret:A}x"),
            ("db://u:it%27s%20%22a%22%2Fb%40c@db", "db://u:{secret:A|url}@db"),
            (r#"{"a": "it's \"a\"/b@c"}"#, r#"{"a": "{secret:A|json}"}"#),
            ("aXQncyAiYSIvYkBj", "{secret:A|base64}"),
            ("amqp://u:p%40ss@mq/x fails with p@ss", "{secret:URL} fails with {secret:URL#2}"),
            ("second line 2", "{secret:PEM#2}"),
        ] {
            assert_eq!(mask.conceal(text), hidden);
            assert_eq!(mask.conceal(hidden), hidden);
            assert_eq!(mask.reveal(hidden), text);
        }
        assert_eq!(mask.conceal("got first lin…"), "got {secret:PEM}…");
    }

    #[test]
    fn harmless_values_stay_and_plain_passwords_are_hidden_as_words() {
        let values = [("PORT", "8000"), ("DEBUG", "true"), ("MODE", "production"), ("BASE", "/api/v1/shop")];
        let mask =
            mask(&[&values[..], &[("DB_PASSWORD", "cat"), ("POSTGRES_PASSWORD", "postgres")]].concat());
        let line = "postgres in production on 8000: true, /api/v1/shop/catalog";
        assert_eq!(mask.conceal(&format!("{line} cat")), format!("{line} {{secret:DB_PASSWORD}}"));
        assert_eq!(mask.reveal("{secret:PORT} {secret:OTHER}"), "8000 {secret:OTHER}");
    }

    #[test]
    fn many_other_values_change_nothing() {
        let (mut few, mut many) = (Mask::default(), Mask::default());
        for (name, value) in [("URL", "amqp://u:first-password@mq"), ("PIN", "1234"), ("B", "first-password")]
        {
            few.add(name, value, true);
            many.add(name, value, true);
            for number in 0..FEW_NEEDLES {
                many.add(&format!("{name}-{number}"), &format!("{number:08}-{name}"), true);
            }
        }
        for text in
            ["1234", "12345", "is first-password", "first-pa…", "first-p…", "amqp://u:first-password@mq", ""]
        {
            assert_eq!(many.conceal(text), few.conceal(text), "{text}");
        }
        assert_eq!(many.conceal("first-password 00000007-PIN"), "{secret:B} {secret:PIN-7}");
    }

    #[test]
    fn json_keeps_its_shape() {
        let mut fact = Fact::Lesson { json: r#"{"cat":1234,"a\"":"cat 1234"}"#.to_owned() };
        mask(&[("PIN", "1234"), ("A_KEY", "cat")]).conceal_fact(&mut fact);
        assert_eq!(
            fact,
            Fact::Lesson { json: r#"{"cat":1234,"a\"":"{secret:A_KEY} {secret:PIN}"}"#.to_owned() }
        );
    }

    #[test]
    fn a_value_that_spans_words_is_split_again() {
        let mask = mask(&[("FLAGS", "--port 80")]);
        assert_eq!(mask.conceal_words("serve --port 80"), "serve {secret:FLAGS|words}");
        assert_eq!(mask.reveal_setting("web.run", "serve {secret:FLAGS|words}"), "serve --port 80");
    }

    #[test]
    fn a_value_with_quotes_is_found_among_words_and_split_as_a_shell_does() {
        let mask = mask(&[("FLAGS", r#"--save  "" --pass s3cr3t!pw"#)]);
        let words = ["serve", "--save", "", "--pass", "s3cr3t!pw"];
        assert_eq!(mask.conceal_runs(words.map(str::to_owned).into()), ["serve", "{secret:FLAGS|words}"]);
        assert_eq!(split(&mask.reveal_setting("web.run", "serve '{secret:FLAGS|words}'")), words);
    }

    #[test]
    fn a_value_stays_within_its_word() {
        let (mask, run) = (mask(&[("A", "a 'b")]), r#"x {secret:A} '-{secret:A}' "{secret:A}""#);
        assert_eq!(mask.reveal_setting("db.run", run), r#"x 'a '\''b' '-''a '\''b''' ""'a '\''b'"""#);
        assert_eq!(mask.reveal_setting("workload.password", "{secret:A}"), "a 'b");
    }
}
