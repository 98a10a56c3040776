//! Finds the [IDs](crate::ids) that a request of the recording has made.

use super::Application;
use super::exchange::Exchange;
use crate::{ids, requests};
use decode::{HttpRequest, HttpResponse};
use invariants::outcomes::Change;

fn is_sent(request: &HttpRequest, word: &str) -> bool {
    let sent = format!("{} {}", request.target, String::from_utf8_lossy(&request.body));
    let (sent, word) = (sent.to_lowercase(), word.to_lowercase());
    // A short one may be part of a token by chance.
    let is_whole = |(at, _): (usize, &str)| {
        let (before, after) = (&sent[..at], &sent[at + word.len()..]);
        let is_apart = !before.ends_with(char::is_alphanumeric) || before.bytes().nth_back(2) == Some(b'%');
        is_apart && !after.starts_with(char::is_alphanumeric)
    };
    sent.match_indices(&word).any(is_whole)
}

impl Application {
    /// Those in the keys that `request` has set. They must be known before a snapshot sorts keys into tables.
    pub(super) fn learn_keys(&self, request: &HttpRequest, response: &HttpResponse) {
        let mut wire = self.wire.borrow_mut();
        let keys = std::mem::take(&mut wire.set_keys);
        if keys.is_empty() || self.usual.is_some() || requests::is_read(request) {
            return;
        }
        let mut told = requests::given(response);
        told.extend(requests::location(response).map(str::to_owned));
        let is_told = |word: &str| told.iter().any(|value| value.rsplit('/').next() == Some(word));
        keys.iter().for_each(|key| ids::learn(key, |word| is_told(word) && !is_sent(request, word)));
        wire.steps.iter_mut().for_each(super::Step::hide_ids);
    }
}

/// That in the address to which `exchange` sends its user. A plain word, such as `admin`, may be stored by chance.
pub(super) fn learn_location(Exchange { request, response, entries, .. }: &Exchange) {
    let added =
        || entries.iter().filter(|entry| entry.change == Change::Added).flat_map(|entry| &entry.fields);
    let is_new = |word: &str| {
        !ids::is_plain(word)
            && !is_sent(request, word)
            && added()
                .flat_map(|(_, value)| value)
                .any(|value| value.split(['/', '.']).any(|own| own == word))
    };
    requests::location(response).into_iter().for_each(|url| ids::learn(url, is_new));
}
