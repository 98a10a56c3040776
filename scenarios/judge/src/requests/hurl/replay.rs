//! The captures of a recording, made once more with the answers of a replay.

use super::template::{self, Variables};
use super::{Entry, Session};
use crate::requests::trace::DISTINCT;
use crate::requests::vary::{self, Place};
use decode::{HttpRequest, HttpResponse};
use std::collections::BTreeMap;
use std::rc::Rc;

/// Shows where a variable goes. It is valid in a path, a form and JSON.
const MARK: u64 = 907_856_341_209;

/// The values that a replay has captured so far.
#[derive(Clone, Default)]
pub(crate) struct Captured {
    variables: Variables,
    /// By exchange and variable, where a short value goes, and what it was in the recording and is now.
    short: BTreeMap<(usize, String), (Vec<Place>, [String; 2])>,
}

impl Captured {
    /// The `request` of the exchange `index` with this replay's short IDs. Their text alone wouldn't tell them from quantities.
    pub(crate) fn with_short_values(&self, index: usize, request: HttpRequest) -> HttpRequest {
        vary::mapped(request, |place, value| {
            self.short.iter().find_map(|((own, _), (places, [recorded, live]))| {
                (*own == index && places.contains(place) && value == recorded && value != live)
                    .then(|| live.clone())
            })
        })
    }
}

/// An entry that captures values, or asks the mailbox.
pub(crate) struct Capturing {
    /// The index of its exchange. A request to the mailbox has none, and so gets that of the next.
    pub(crate) position: usize,
    pub(crate) reads_mail: bool,
    entry: Rc<Entry>,
    /// That of the recording, after its answer.
    session: Session,
    /// By later exchange and variable, where its short values go.
    uses: BTreeMap<(usize, String), Vec<Place>>,
}

impl Capturing {
    /// `None` if a replay needn't repeat `entry`, which has led to `session`.
    pub(crate) fn new(
        entry: &Rc<Entry>,
        session: &Session,
        position: usize,
        reads_mail: bool,
    ) -> Option<Self> {
        (reads_mail || !entry.captures.is_empty()).then(|| Self {
            position,
            reads_mail,
            entry: entry.clone(),
            session: session.clone(),
            uses: BTreeMap::new(),
        })
    }

    /// Whether it takes a value. A request to the mailbox may only assert.
    pub(crate) fn has_captures(&self) -> bool {
        !self.entry.captures.is_empty()
    }

    /// Tells the `earlier` ones where `entry`, whose exchange gets this `position`, has their short values.
    pub(crate) fn note_uses(earlier: &mut [Self], entry: &Entry, session: &Session, position: usize) {
        let is_short = |name: &&String| {
            session.variables.get(*name).is_some_and(|value| template::text(value).len() < DISTINCT)
        };
        for name in entry.templates().into_iter().flat_map(template::Template::variables).filter(is_short) {
            let Some(source) =
                earlier.iter_mut().rfind(|one| one.entry.captures.iter().any(|own| own.name == *name))
            else {
                continue;
            };
            let mut marked = session.clone();
            marked.variables.insert(name.clone(), MARK.into());
            let values = vary::all_values(&template::on_trial(|| marked.request(entry)).unwrap_or_default());
            let places =
                values.into_iter().filter(|(_, value)| value.parse() == Ok(MARK)).map(|(place, _)| place);
            source.uses.insert((position, name.clone()), places.collect());
        }
    }

    fn session_with(&self, captured: &Captured) -> Session {
        let mut session = self.session.clone();
        session.variables.extend(captured.variables.clone());
        session
    }

    /// Its request in a replay that has `captured` these values.
    pub(crate) fn request(&self, captured: &Captured) -> Option<HttpRequest> {
        self.session_with(captured).request(&self.entry).ok()
    }

    /// Adds its values in the `live` answer to `captured`, and returns each after the recorded one.
    pub(crate) fn repeat(
        &self,
        captured: &mut Captured,
        request: &HttpRequest,
        live: &HttpResponse,
    ) -> Vec<[String; 2]> {
        let mut session = self.session_with(captured);
        drop(session.capture(&self.entry, request, live));
        let both = |name: &String| self.session.variables.get(name).zip(session.variables.get(name));
        let mut pairs = Vec::new();
        for name in self.entry.captures.iter().map(|capture| &capture.name) {
            let Some((recorded, live)) = both(name) else { continue };
            captured.variables.insert(name.clone(), live.clone());
            let pair = [recorded, live].map(template::text);
            let uses = self.uses.iter().filter(|((_, own), _)| own == name);
            captured.short.extend(uses.map(|(key, places)| (key.clone(), (places.clone(), pair.clone()))));
            pairs.push(pair);
        }
        pairs
    }
}
