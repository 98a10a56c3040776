//! Secrets: values that programs get, and that stay out of plans and histories.
//!
//! A plan says where each value comes from, and its settings refer to it as `{secret:NAME}`. A [`Mask`] fills the values in for
//! a run, and puts the references back into everything that the run records. It also hides the texts of a [`Dump`].
//! A value that is part of a name, such as that of a test or a topic, is no secret.

mod dump;
mod learned;
mod needles;
mod rule;
mod words;

pub use dump::{Dump, DumpTexts};
pub use learned::{Learned, may_conceal};
pub use rule::{is_harmless, is_setting, password_fields};

use crate::history::Fact;
use crate::text::{escape_placeholders, quoted};
use needles::{Extent, Needle, Needles};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

/// How a reference begins.
const OPEN: &str = "{secret:";
/// How a reference ends whose value is several words of a command.
const SPLIT: &str = "|words";
/// Keys of a role whose values are words as a shell has them.
const WORDS: [&str; 6] = ["run", "entrypoint", "next", "env", "bad-env", "texts"];
/// The fields of facts with free text of programs. Others, such as keys, must stay distinct.
const OUTPUTS: [&str; 9] =
    ["text", "message", "detail", "output", "failure", "line", "reason", "why", "error"];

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
    /// Whether the secret `name` is hidden even if its value is a plain word.
    fn is_password(&self, name: &str) -> bool {
        self.password || self.file.is_some() || rule::names_password(self.variable.as_deref().unwrap_or(name))
    }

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

/// Where `part`, a slice of `text`, is in it.
fn span_in(text: &str, part: &str) -> Range<usize> {
    let start = part.as_ptr().addr() - text.as_ptr().addr();
    start..start + part.len()
}

/// Replaces values by references, and back.
#[derive(Clone, Default)]
pub struct Mask {
    /// What each reference stands for.
    texts: BTreeMap<String, String>,
    /// What is hidden.
    needles: Needles,
    /// The values that no plan has declared, with their names.
    learned: Vec<(String, Value)>,
    dumps: Vec<Arc<Dump>>,
    public: dump::Public,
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
        if let Some(Value(value)) = &secret.value {
            self.add(name, value, secret.is_password(name));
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
                if is_hidden {
                    let (reference, is_password) = (reference.clone(), is_password || is_part);
                    self.needles.insert(name, &text, Needle { reference, is_word, is_part, is_password });
                }
                self.texts.insert(reference, text);
            }
        }
    }

    /// Like [`Self::add`], for a value that turns up during a run. It is [also hidden](Learned) in the run's earlier lines.
    pub fn learn(&mut self, name: &str, value: &str, is_password: bool) {
        let is_new = !self.needles.has(value);
        self.add(name, value, is_password);
        // Earlier lines have a plain word by chance.
        if is_new && !rule::is_plain(value) {
            self.learned.push((name.to_owned(), Value::new(value)));
        }
    }

    /// Hides the tokens that output has in a field of this `name`, even if they turn up nowhere else.
    pub fn learn_field(&mut self, name: &str) {
        self.needles.fields.insert(name.to_ascii_lowercase());
    }

    /// What it has learned, and still hides.
    #[cfg(not(live))]
    pub(crate) fn into_learned(self) -> Learned {
        let Self { mut learned, needles, .. } = self;
        learned.retain(|(_, Value(value))| needles.has(value));
        Learned { values: learned, fields: needles.fields }
    }

    /// Stops hiding the values that are words of the `name` of a test, a topic or a service. References would rename that, and
    /// give the values away. A token within a name stays hidden.
    pub fn spare(&mut self, name: &str) {
        self.needles.remove_in(name, |text, needle| match needle.is_password {
            true => rule::is_name(text) && !rule::has_number(text),
            false => rule::is_name(text) || text == name,
        });
    }

    /// [Spares](Self::spare) the names that `fact` introduces.
    pub fn spare_names(&mut self, fact: &Fact) {
        match fact {
            Fact::Test { name, .. } => {
                // Its parameters are values, and a password among them may consist of words.
                self.spare(name.split(['[', '(']).next().unwrap_or_default());
                self.needles.remove_in(name, |text, needle| !needle.is_password && is_setting(text));
            }
            Fact::Flow { topic, id: name, .. }
            | Fact::FlowEffect { topic, effect: name, .. }
            | Fact::FlowTotal { topic, effect: name, .. }
            | Fact::FlowColumn { topic, column: name, .. }
            | Fact::SparePlace { topic, place: name } => {
                self.spare(topic);
                self.spare(name);
            }
            Fact::Unfollowed { topic: name, .. }
            | Fact::NoFlow { topic: name, .. }
            | Fact::Assertion { name, .. }
            | Fact::Command { name, .. } => self.spare(name),
            _ => {}
        }
    }

    /// Whether the secret `name` must not be shown: it is hidden, and no mere [setting](is_setting).
    pub fn guards(&self, name: &str, secret: &Secret) -> bool {
        secret.dump.is_some()
            || secret.value.as_ref().is_some_and(|Value(value)| {
                self.conceal(value) != value.as_str() && (secret.is_password(name) || !is_setting(value))
            })
    }

    /// Whether `reference` stands for a value.
    pub fn knows(&self, reference: &str) -> bool {
        self.texts.contains_key(reference)
    }

    /// `text` with references in place of values.
    pub fn conceal<'a>(&self, text: &'a str) -> Cow<'a, str> {
        self.replace(text, Extent::Values)
    }

    /// The same for what a program has printed, which may have only a piece of a value. Pieces can't be revealed again.
    pub fn conceal_output<'a>(&self, text: &'a str) -> Cow<'a, str> {
        self.replace(text, Extent::Output)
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
        let mut plain = Vec::from_iter(self.needles.iter().filter(|(_, one)| !one.reference.contains('|')));
        plain.sort_by_key(|(text, _)| std::cmp::Reverse(text.len()));
        for (text, Needle { reference, .. }) in plain {
            let own = split(text);
            while let Some(at) = words.windows(own.len().max(2)).position(|run| run == own) {
                words.splice(at..at + own.len(), [reference.replace('}', &format!("{SPLIT}}}"))]);
            }
        }
        words
    }

    fn replace<'a>(&self, text: &'a str, extent: Extent) -> Cow<'a, str> {
        let dumps = self.dumps.iter().filter(|_| extent > Extent::Keys);
        dumps.fold(self.needles.replace(text, extent), |text, dump| {
            dump.conceal(&text, &self.public).map_or(text, Cow::Owned)
        })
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
            let extent = if rest.starts_with(':') { Extent::Keys } else { Extent::Values };
            result.extend([before, "\"", &self.replace(&inner[..end], extent), "\""]);
        }
        result + &self.conceal(rest)
    }

    /// Conceals all texts of `fact`, after it has [spared its names](Self::spare_names).
    pub fn conceal_fact(&mut self, fact: &mut Fact) {
        if self.needles.is_empty() && self.dumps.is_empty() {
            return;
        }
        self.spare_names(fact);
        match fact {
            Fact::Lesson { json } | Fact::Compare { json, .. } | Fact::Discover { settings: json } => {
                *json = self.conceal_json(json);
            }
            _ => fact.change_texts(&mut |field, text| {
                let extent = if OUTPUTS.contains(&field) { Extent::Output } else { Extent::Values };
                if let Cow::Owned(concealed) = self.replace(text, extent) {
                    *text = concealed;
                }
            }),
        }
    }

    /// Conceals only the free texts of a `fact` that was recorded before this mask was [learned](Learned).
    pub fn conceal_earlier(&self, fact: &mut Fact) {
        fact.change_texts(&mut |field, text| {
            if OUTPUTS.contains(&field)
                && let Cow::Owned(concealed) = self.conceal_output(text)
            {
                *text = concealed;
            }
        });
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
        assert_eq!(mask.conceal("got first lin…"), "got {secret:PEM|piece}…");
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
    fn the_longest_value_counts_among_many_that_begin_alike() {
        let mut mask = mask(&[("A", "eyJhbGci-é"), ("B", "eyJhbGci-è-1"), ("PIN", "eyJ")]);
        (0..300).for_each(|number| mask.add(&format!("T{number}"), &format!("eyJhbGci-é{number}"), true));
        let text = "eyJhbGci-é27 eyJhbGci-é2999 eyJhbGci-é. eyJhbGci-è-1 eyJ eyJh";
        assert_eq!(
            mask.conceal(text),
            "{secret:T27} {secret:T299}9 {secret:A}. {secret:B} {secret:PIN} eyJh"
        );
    }

    #[test]
    fn pieces_of_a_value_are_hidden_in_output_and_ordinary_words_stay() {
        let mask = mask(&[
            ("TOKEN", "ghp_4f9Kq2ZxW7m1Lp8Rt5Yv3Bn6Cd0Hs2Je"),
            ("DB_PASSWORD", "correct-horse-battery-staple"),
            ("URL", "postgres://app@database:15432/production"),
        ]);
        for (text, hidden) in [
            ("assert 'ghp_4f9Kq2Zx...3Bn6Cd0Hs2Je' == 'x'", "assert '*...*' == 'x'"),
            ("'ghp_4f9Kq2[14 chars]Cd0Hs2Je' != ''", "'*[14 chars]*' != ''"),
            ("expected:<ghp_4f9Kq2ZxW7m1[L]p8Rt5Yv3Bn6>", "expected:<*[L]*>"),
            ("'correct-hors...attery-staple'", "'*...*'"),
            ("begins with correct-horse-bat.", "begins with *."),
        ] {
            let concealed = mask.conceal_output(text);
            assert_eq!(
                references(&concealed).fold(concealed.to_string(), |all, (one, _)| all.replace(one, "*")),
                hidden
            );
            assert_eq!(mask.conceal(text), text, "a plan must come back as it was");
        }
        let harmless = "waiting for postgres... an incorrect-horse at database:15432 in production...";
        assert_eq!(mask.conceal_output(harmless), harmless);
    }

    #[test]
    fn names_stay_but_tokens_and_parameters_in_them_do_not() {
        let mut mask = mask(&[
            ("AWS_KEY", "test"),
            ("TZ", "Europe/Berlin"),
            ("ROUTING_KEY", "orders.created.v2"),
            ("TOPIC", "orders-7f3a9c2e"),
            ("PASSWORD", "correct-horse-7"),
            ("PASSPHRASE", "battery-staple"),
            ("TOKEN", "4f9Kq2ZxW7m1"),
        ]);
        assert_eq!(mask.conceal("key=test"), "key={secret:AWS_KEY}");
        let test =
            |name: &str| Fact::Test { name: name.to_owned(), step: String::new(), detail: String::new() };
        let topic = |name: &str| Fact::NoFlow { topic: name.to_owned(), reason: format!("{name} is idle") };
        for (mut fact, wanted) in [
            (test("test_up.Up.test_small"), test("test_up.Up.test_small")),
            (test("test_login[battery-staple]"), test("test_login[{secret:PASSPHRASE}]")),
            (test("test_date[Europe/Berlin]"), test("test_date[Europe/Berlin]")),
            (test("TestLogin/correct-horse-7"), test("TestLogin/{secret:PASSWORD}")),
            (topic("shop/orders.created.v2"), topic("shop/orders.created.v2")),
            (topic("orders-7f3a9c2e"), topic("orders-7f3a9c2e")),
            (topic("user.4f9Kq2ZxW7m1"), topic("user.{secret:TOKEN}")),
        ] {
            mask.conceal_fact(&mut fact);
            assert_eq!(fact, wanted);
        }
    }

    #[test]
    #[cfg(not(live))]
    fn what_a_run_learns_is_hidden_in_its_earlier_lines() {
        use crate::history::Wire;
        let (mut mask, mut bytes) = (Mask::default(), Vec::new());
        assert!(mask.clone().into_learned().mask().is_none());
        mask.learn("message-1", "4f9Kq2ZxW7m1", false);
        mask.learn_field("token");
        mask.into_learned().put(&mut bytes);
        let late = Learned::take(&mut &bytes[..]).unwrap().mask().unwrap();
        let line = "sends 4f9Kq2ZxW7m1, then {'id': 'a1b2c3d4e5', 'token': 'z9y8x7w6v5'}";
        let concealed = late.conceal_output(line);
        assert_eq!(
            concealed,
            "sends {secret:message-1}, then {'id': 'a1b2c3d4e5', 'token': '{secret:token}'}"
        );
        assert!(may_conceal(line, &concealed) && !may_conceal(&line.replace("then", "or"), &concealed));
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
