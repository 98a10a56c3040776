//! Gives the requests of a HAR file the values that only a search of its earlier answers finds.

use super::capture::Capture;
use super::sources::{Seen, Sources};
use super::template::{self, Variables};
use crate::requests::trace::DISTINCT;
use crate::requests::vary::{self, Place};
use decode::{HttpRequest, HttpResponse};
use std::collections::BTreeMap;

/// Headers that only describe the browser and its connection.
const OF_BROWSER: [&str; 7] = ["host", "origin", "referer", "user-agent", "accept", "content-", "sec-"];

pub(crate) struct Follower<'a> {
    sources: Sources<'a>,
    /// This run's answers, by the index of their request.
    pub(crate) live: BTreeMap<usize, HttpResponse>,
}

impl<'a> Follower<'a> {
    pub(crate) fn new(seen: &'a [Seen<'a>]) -> Self {
        Self { sources: Sources::new(seen), live: BTreeMap::new() }
    }

    /// What stands in this run where the file has `value`, if that differs.
    fn value(&self, index: usize, name: &str, value: &str, is_in_path: bool) -> Option<String> {
        let source = self.sources.search(index, name, value, is_in_path)?;
        let capture = Capture::parse(&format!("value: {}", source.query)).ok()?;
        let live = capture.value(
            self.sources.seen[source.index].request,
            self.live.get(&source.index)?,
            &Variables::new(),
        )?;
        Some(template::text(&live)).filter(|live| live != value)
    }

    /// Replaces those values of the request with this `index` that are still as the file has them.
    pub(crate) fn apply(&self, index: usize, request: HttpRequest) -> HttpRequest {
        let recorded = self.sources.seen[index].request;
        let (before, segments) =
            (vary::all_values(recorded), Vec::from_iter(crate::requests::path(recorded).split('/')));
        let mut request = vary::mapped(request, |place, value| {
            before.iter().find(|(own, old)| own == place && old == value)?;
            let name = match place {
                Place::Segment(at) => segments[at - 1],
                Place::Query(name) => name,
                Place::Body(pointer) => {
                    pointer.rsplit('/').find(|name| name.parse::<usize>().is_err()).unwrap_or_default()
                }
            };
            self.value(index, name, value, matches!(place, Place::Segment(_)))
        });
        for (name, value) in request
            .headers
            .iter_mut()
            .filter(|(name, _)| !OF_BROWSER.iter().any(|start| name.starts_with(start)))
        {
            let whole = recorded.header(name).unwrap_or_default();
            for word in whole
                .split(' ')
                .chain(whole.split([' ', ',', ';', '=', '"']))
                .filter(|word| word.len() >= DISTINCT)
            {
                if let Some(live) =
                    value.contains(word).then(|| self.value(index, name, word, false)).flatten()
                {
                    *value = value.replace(word, &live);
                }
            }
        }
        request
    }
}
