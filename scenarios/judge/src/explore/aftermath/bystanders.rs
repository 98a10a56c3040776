//! Entities that a lasting cause has nothing to do with. They are followed by their texts and IDs, through reads and stores.
//!
//! The judge compares the poisoned system with a *control*: a copy of the system from the same moment, which gets no poison.
//! In both, it creates two unrelated entities, the *bystanders*, one before the poison and one after it. Despite the poison,
//! reads must still show the bystanders, an ordinary read must give the same values, and timers must still do their work for
//! them. hogwash recognises each bystander by its text or its ID. If a proxy's cache answers the request, or a cache spares it
//! a query or a call, hogwash first lets that cache expire.

use super::Stop;
use super::ordinary::Ordinary;
use crate::explore::rivals::texts;
use crate::requests::vary::{self, Place};
use crate::requests::{self, Trace};
use crate::stores::{self, Snapshot};
use invariants::outcomes::Fields;
use std::cmp::Reverse;
use std::collections::BTreeSet;

/// The most reads that look for them, and the most texts that are tried as their name.
const READS_MAX: usize = 4;
const PLACES_MAX: usize = 3;
/// The fewest letters of such a text, and of an ID that no other kind of entity has too.
const TEXT_MIN: usize = 3;
const DISTINCT: usize = 8;

/// A request of the recording that makes a new entity each time.
pub(in crate::explore) struct Maker {
    pub(in crate::explore) exchange: usize,
    /// Where each gets a text of its own; empty if only their IDs differ.
    pub(in crate::explore) places: Vec<Place>,
    reads: Vec<usize>,
}

pub(in crate::explore) struct Bystander {
    text: Option<String>,
    ids: BTreeSet<String>,
    /// The table and key of each row that its request has added.
    rows: BTreeSet<(String, String)>,
    /// Leads the recorded reads to it.
    trace: Trace,
}

/// What a read has shown of one of them.
pub(in crate::explore) struct Sighting {
    /// The exchange of the read, and the index of the bystander.
    pub(in crate::explore) read: usize,
    pub(in crate::explore) bystander: usize,
    /// Whether the read names it by its ID. Otherwise it may be a list.
    pub(in crate::explore) is_own: bool,
    /// `None` if the read fails, or is refused.
    pub(in crate::explore) is_shown: Option<bool>,
}

impl Bystander {
    /// What stands for it in a text.
    fn marks(&self) -> impl Iterator<Item = &String> {
        self.text.iter().chain(self.ids.iter().filter(|id| self.text.is_none() && id.len() >= DISTINCT))
    }

    /// Whether a row or call has its text, or refers to it by its ID.
    pub(in crate::explore) fn is_in(&self, fields: &Fields) -> bool {
        fields.iter().any(|(path, value)| {
            let Some(value) = value else { return false };
            let is_reference = path.len() > 2 && path.to_lowercase().ends_with("id");
            self.marks().any(|mark| value.contains(mark))
                || self.ids.contains(value) && (is_reference || value.len() >= DISTINCT)
        })
    }

    /// The same for the row with this `key` in `table`, which may also be its own.
    pub(in crate::explore) fn has_row(
        &self,
        state: &Snapshot,
        row @ (table, key): &(String, String),
    ) -> bool {
        let stored = state.get(table).and_then(|table| table.rows.get(key));
        stored.is_some_and(|stored| self.rows.contains(row) || self.is_in(&stored.fields))
    }

    /// Whether any store has its text, or else one of its rows.
    pub(in crate::explore) fn is_stored(&self, state: &Snapshot) -> bool {
        if self.marks().next().is_none() {
            return self.rows.iter().any(|row| self.has_row(state, row));
        }
        let rows = state.values().flat_map(|table| table.rows.values());
        let mut values = rows.flat_map(|row| &row.fields).flat_map(|(_, value)| value);
        values.any(|value| self.marks().any(|mark| value.contains(mark)))
    }
}

impl Ordinary<'_> {
    /// The operation, or else the request that has made what it changes. `None` if neither makes entities that can be told apart.
    pub(in crate::explore) async fn maker(&self) -> Result<Option<Maker>, Stop> {
        let lab = self.lab;
        let earlier = lab.makers(&[self.exchange]).pop().filter(|_| !self.accumulates);
        let exchange = earlier.unwrap_or(self.exchange);
        let recorded = lab.exchange(exchange);
        if !["POST", "PUT"].contains(&recorded.request.method.as_str())
            || requests::is_read(&recorded.request)
            || lab.has_password(exchange)
        {
            return Ok(None);
        }
        // A name is most likely the longest plain text. Any other may have to name something.
        let free = texts(recorded);
        let mut values = vary::values(&recorded.request);
        values.retain(|(place, text)| free.contains(place) && text.len() >= TEXT_MIN && vary::is_plain(text));
        values.sort_by_key(|(_, text)| Reverse(text.len()));
        let named = values.into_iter().take(PLACES_MAX).map(|(place, _)| vec![place]);
        for places in named.chain([Vec::new()]) {
            let maker = Maker { exchange, places, reads: self.reads_of(exchange) };
            self.begin().await?;
            let Some(first) = self.bystander(&maker).await? else { continue };
            let Some(second) = self.bystander(&maker).await? else { continue };
            let is_new = first.text.is_some() || first.ids != second.ids;
            // The second may have taken its place.
            let is_kept = first.is_stored(&self.snapshot().await?)
                || self.sightings(&maker, &[first]).await?.iter().any(|one| one.is_shown == Some(true));
            if is_new && is_kept {
                return Ok(Some(maker));
            }
        }
        Ok(None)
    }

    /// The reads that may show what `maker` makes, the nearest first.
    fn reads_of(&self, maker: usize) -> Vec<usize> {
        let (lab, accesses, mut names) = (self.lab, &self.lab.operations.accesses, BTreeSet::new());
        let may_show = |index: &usize| {
            let read = lab.exchange(*index);
            read.is_read()
                && (lab.sources(*index).contains(&maker)
                    || !accesses[*index].reads.is_disjoint(&accesses[maker].writes)
                    || read.path.iter().all(|step| !step.is_sql) && lab.reads_after(maker).contains(index))
        };
        let all = (maker + 1..accesses.len()).chain((0..maker).rev()).filter(may_show);
        all.filter(|index| names.insert(&lab.operations.names[*index])).take(READS_MAX).collect()
    }

    /// Makes one. `None` if that is refused.
    pub(in crate::explore) async fn bystander(&self, maker: &Maker) -> Result<Option<Bystander>, Stop> {
        let (recorded, before) = (self.lab.exchange(maker.exchange), self.snapshot().await?);
        let request = self.varied(maker.exchange, &maker.places);
        let sent = self.perform(maker.exchange, &request).await?;
        let Some(live) = sent.response.as_ref().filter(|_| self.is_served(maker.exchange, &sent)) else {
            return Ok(None);
        };
        let mut rows = stores::touched(&before, &self.snapshot().await?);
        rows.retain(|(table, key)| before.get(table).is_none_or(|table| !table.rows.contains_key(key)));
        let mut ids = BTreeSet::from_iter(requests::new_ids(&request, &recorded.response, live));
        ids.extend(requests::given(live).into_iter().filter(|id| rows.iter().any(|(_, key)| key == id)));
        let text = vary::values(&request).into_iter().find(|(place, _)| maker.places.contains(place));
        let mut trace = Trace::default();
        trace.learn(&recorded.request, &recorded.response, live);
        Ok(Some(Bystander { text: text.map(|(_, text)| text), ids, rows, trace }))
    }

    /// Looks for each of `all` with each read.
    pub(in crate::explore) async fn sightings(
        &self,
        maker: &Maker,
        all: &[Bystander],
    ) -> Result<Vec<Sighting>, Stop> {
        let mut sightings = Vec::new();
        for read in maker.reads.iter().copied() {
            let (recorded, mut list) = (&self.lab.exchange(read).request, None);
            for (index, bystander) in all.iter().enumerate() {
                let request = bystander.trace.apply(recorded);
                let is_own =
                    request.target != recorded.target || self.lab.sources(read).contains(&maker.exchange);
                let answer = match list.take() {
                    Some(answer) if !is_own => answer,
                    _ => self.perform(read, &request).await?.response,
                };
                let is_shown = answer.as_ref().and_then(|answer| match answer.status {
                    200..300 if bystander.marks().next().is_none() => is_own.then_some(true),
                    200..300 => Some(bystander.marks().any(|mark| requests::shows(answer, mark))),
                    404 | 410 if is_own => Some(false),
                    _ => None,
                });
                sightings.push(Sighting { read, bystander: index, is_own, is_shown });
                list = (!is_own).then_some(answer);
            }
        }
        Ok(sightings)
    }
}
