//! Which requests are one operation, and what tells those of one path apart.

use super::{Operation, Operations};
use crate::observe::exchange::Exchange;
use crate::observe::step::{Kind, Step};
use crate::requests::{self, vary};
use decode::HttpRequest;
use std::collections::{BTreeMap, BTreeSet};

impl Operations {
    /// Sorts the requests into operations, and gives those of one path names that tell them apart.
    pub(super) fn group(&mut self) {
        let routes = self.routes();
        // A field that tells some actions apart also does so for those that write alike.
        let rough = self.grouped(&routes, &BTreeMap::new());
        let selector = |operation: &Operation| {
            let request = |index: usize| &self.exchanges[index].request;
            let siblings = Vec::from_iter(siblings(&rough, &operation.name).into_iter().map(request));
            let place = vary::telling_apart(&siblings, |word| self.is_stored(word))?;
            Some((operation.name.clone(), place))
        };
        let selectors = BTreeMap::from_iter(rough.iter().filter_map(selector));
        let mut all = self.grouped(&routes, &selectors);
        let name = |(at, Operation { name, .. }): (usize, &Operation)| {
            let siblings = siblings(&all, name);
            let earlier = all[..at].iter().filter(|other| other.name == *name).count();
            // A parameter that all of them send may be a secret.
            let is_telling = |part: &&String| siblings.iter().any(|other| !routes[*other].contains(part));
            let label = |index: &usize| match selectors.get(name) {
                Some(place) => {
                    vary::selection(&self.exchanges[*index].request, place).map(|words| format!(" {words}"))
                }
                None => {
                    let parts = Vec::from_iter(routes[*index].iter().filter(is_telling).map(String::as_str));
                    (!parts.is_empty()).then(|| format!("?{}", parts.join("&")))
                }
            };
            let labels = Vec::from_iter(siblings.iter().map(label));
            let own =
                labels[earlier].clone().filter(|_| labels.iter().any(|other| *other != labels[earlier]));
            let count = labels[..earlier].iter().filter(|other| **other == labels[earlier]).count();
            let number = (count > 0).then(|| format!(" ({})", count + 1));
            format!("{name}{}{}", own.unwrap_or_default(), number.unwrap_or_default())
        };
        let names = Vec::from_iter(all.iter().enumerate().map(name));
        for (operation, name) in all.iter_mut().zip(names) {
            operation.exchanges.iter().for_each(|index| self.names[*index].clone_from(&name));
            operation.name = name;
        }
        self.all = all;
    }

    /// The operations, each with the name of its path. `selectors` has the field that chooses the action, by such a name.
    fn grouped(&self, routes: &[Vec<String>], selectors: &BTreeMap<String, vary::Place>) -> Vec<Operation> {
        let is_active = |step: &Step| step.is_http() || step.is_lasting && !self.is_routine(step);
        let is_used = |exchange: &Exchange| {
            exchange.response.status < 400
                && !exchange.label.is_setup
                && (!exchange.entries.is_empty() || exchange.path.iter().any(is_active))
        };
        let mut all: Vec<Operation> = Vec::new();
        for (index, exchange) in self.exchanges.iter().enumerate().filter(|(_, exchange)| is_used(exchange)) {
            let name = &self.names[index];
            let action = |index: usize| {
                let request = &self.exchanges[index].request;
                let selection = selectors.get(name).and_then(|place| vary::selection(request, place));
                (&routes[index], selection, program(request))
            };
            let is_own = |operation: &&mut Operation| {
                let first = &self.exchanges[operation.exchanges[0]];
                operation.name == *name
                    && (exchange.label.name.is_some()
                        || action(operation.exchanges[0]) == action(index)
                            && self.is_same_action(first, exchange))
            };
            match all.iter_mut().find(is_own) {
                Some(operation) => {
                    operation.exchanges.push(index);
                    operation.is_write |= exchange.has_effect();
                }
                None => all.push(Operation {
                    name: name.clone(),
                    exchanges: vec![index],
                    is_write: exchange.has_effect(),
                }),
            }
        }
        all
    }

    /// The route of each exchange. A word that names a row is data, also if no request changes it.
    fn routes(&self) -> Vec<Vec<String>> {
        let rows = self.catalogue.values().flat_map(|table| &table.rows);
        let of_rows = rows.flat_map(|(key, row)| row.fields.iter().flat_map(|(_, value)| value).chain([key]));
        let stored = BTreeSet::from_iter(of_rows.map(String::as_str));
        let is_data = |word: &str| stored.contains(word) || self.is_stored(word);
        self.exchanges.iter().map(|exchange| vary::route(&exchange.request, is_data)).collect()
    }

    fn is_stored(&self, word: &str) -> bool {
        let entries = self.exchanges.iter().flat_map(|exchange| &exchange.entries);
        entries.flat_map(|entry| &entry.fields).any(|(_, value)| value.as_deref() == Some(word))
    }

    /// Whether two requests to one path are one action: they write alike, or they have the same fields and one only writes more.
    fn is_same_action(&self, one: &Exchange, other: &Exchange) -> bool {
        let writes = |exchange: &Exchange| -> BTreeSet<String> {
            let steps = exchange
                .path
                .iter()
                .filter(|step| step.is_write && !step.is_background && !self.is_routine(step));
            // Of SQLite, only the commits are seen.
            let seen = steps.filter(|step| !step.is_commit() || step.kind == Kind::Disk);
            seen.flat_map(|step| step.writes()).map(str::to_owned).collect()
        };
        let places = |exchange: &Exchange| {
            Vec::from_iter(vary::values(&exchange.request).into_iter().map(|(place, _)| place))
        };
        let (mine, theirs) = (writes(one), writes(other));
        one.entries.is_empty() == other.entries.is_empty()
            && (mine == theirs
                || places(one) == places(other) && (mine.is_subset(&theirs) || theirs.is_subset(&mine)))
    }
}

/// The first exchange of each operation with this `name`.
fn siblings(all: &[Operation], name: &str) -> Vec<usize> {
    all.iter().filter(|operation| operation.name == name).map(|operation| operation.exchanges[0]).collect()
}

/// The program of a command, whose name lacks its folder.
fn program(request: &HttpRequest) -> Option<&[u8]> {
    request.body.split(u8::is_ascii_whitespace).next().filter(|_| request.method == requests::RUN)
}
