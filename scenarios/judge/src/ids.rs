//! IDs that don't look generated, such as `ihiwosafaz`. The recording shows them: a write stores one, and its answer tells it.

use std::cell::RefCell;
use std::collections::BTreeSet;

thread_local! {
    /// Each world has its own thread.
    static FORMS: RefCell<BTreeSet<Form>> = const { RefCell::new(BTreeSet::new()) };
    static SEEN: RefCell<BTreeSet<String>> = const { RefCell::new(BTreeSet::new()) };
    /// The patterns that were used before a form had them, such as the name of a queue. They stay, so that no table is renamed.
    static FIXED: RefCell<BTreeSet<String>> = const { RefCell::new(BTreeSet::new()) };
}

/// The fewest letters of an ID that is like a word.
const LETTERS_MIN: usize = 5;

/// The keys or paths that differ only in one ID.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Form {
    /// The patterns around it.
    before: String,
    after: String,
    length: usize,
    /// Whether it was like a word. If not, `login` in its place is no ID.
    is_plain: bool,
}

fn is_letter(letter: char) -> bool {
    letter.is_ascii_alphanumeric() || "-_".contains(letter)
}

/// Whether `word` has no digit, and no capital inside.
pub(crate) fn is_plain(word: &str) -> bool {
    word.bytes().skip(1).all(|letter| letter.is_ascii_lowercase() || b"-_".contains(&letter))
}

/// Takes note of the word in `text`, a key or a path, that `is_id`. One such as `order` in `order:17` is only a prefix.
pub(crate) fn learn(text: &str, is_id: impl Fn(&str) -> bool) {
    let mut words = text.split(|letter| !is_letter(letter));
    let may_be_id = |word: &str| {
        (word.len() >= LETTERS_MIN || !is_plain(word) && text.ends_with(word))
            && word.contains(char::is_alphabetic)
    };
    let Some(id) = words.rfind(|word| may_be_id(word) && is_id(word)) else { return };
    let Some((before, after)) = text.rsplit_once(id) else { return };
    if is_plain(id) && (!after.is_empty() || decode::pattern(before) != before) {
        return;
    }
    FIXED.with_borrow_mut(|all| all.remove(&decode::pattern(text)));
    let [before, after] = [before, after].map(decode::pattern);
    FORMS.with_borrow_mut(|all| all.insert(Form { before, after, length: id.len(), is_plain: is_plain(id) }));
    SEEN.with_borrow_mut(|all| all.insert(id.to_owned()));
}

/// Whether the recording has shown `word` to be one.
pub(crate) fn is_seen(word: &str) -> bool {
    SEEN.with_borrow(|all| all.contains(word))
}

/// [`decode::pattern`], with `*` for these IDs too.
pub(crate) fn pattern(text: &str) -> String {
    hidden(decode::pattern(text))
}

/// The pattern `text` with `*` for them.
pub(crate) fn hidden(text: String) -> String {
    if FIXED.with_borrow(|all| all.contains(&text)) {
        return text;
    }
    let general = |form @ Form { before, after, .. }: &Form| {
        let word = text.strip_prefix(before)?.strip_suffix(after)?;
        let fits =
            word.len() == form.length && word.chars().all(is_letter) && (form.is_plain || !is_plain(word));
        fits.then(|| format!("{before}*{after}"))
    };
    FORMS.with_borrow(|all| all.iter().find_map(general)).unwrap_or_else(|| {
        FIXED.with_borrow_mut(|all| all.insert(text.clone()));
        text
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_without_digits_is_known_by_an_earlier_one_in_its_place() {
        learn("paste:ihiwosafaz", |word| word == "ihiwosafaz");
        learn("/i4XWnXZr", |_| true);
        learn("/XA", |_| true);
        assert_eq!(["paste:itokecaken", "/qRstUvwx", "/MA"].map(pattern), ["paste:*", "/*", "/*"]);
        let others = ["paste:about", "notes:itokecaken", "/settings", "/en"];
        assert_eq!(others.map(pattern), others);
    }

    #[test]
    fn prefixes_pages_and_queues_keep_their_names() {
        pattern("celery");
        ["order:17", "/k3x9a", "/v1/doc", "ihiwos"].iter().for_each(|text| learn(text, |_| true));
        assert_eq!(["stock:18", "/login", "celery"].map(pattern), ["stock:*", "/login", "celery"]);
        assert!(!is_seen("v1"));
    }
}
