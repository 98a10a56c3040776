//! What each operation does without faults, in a form that compares across versions.

use crate::observe::exchange::Exchange;
use crate::observe::operations::Operations;
use crate::observe::step::Kind;
use crate::requests;
use crate::stores::files;
use crate::study::{Footprint, Syncs};
use sim::fs::volume::Synced;
use sim::history::Digest;
use std::collections::{BTreeMap, BTreeSet};

/// `synced` are the kinds of request that have synced a commit.
pub(super) fn all(
    Operations { exchanges, names, .. }: &Operations,
    synced: &BTreeSet<String>,
) -> BTreeMap<String, Footprint> {
    let mut by_name = BTreeMap::<&String, Vec<&Exchange>>::new();
    for (name, exchange) in names.iter().zip(exchanges) {
        by_name.entry(name).or_default().push(exchange);
    }
    by_name.into_iter().map(|(name, own)| (name.clone(), footprint(&own, synced))).collect()
}

fn footprint(exchanges: &[&Exchange], synced: &BTreeSet<String>) -> Footprint {
    let steps = || exchanges.iter().flat_map(|exchange| &exchange.path);
    // The steps of a queue's library vary from run to run.
    let own = steps().filter(|step| !step.is_background || !matches!(step.kind, Kind::Message | Kind::Take));
    // The key of a step at a disk names its route, which may be renamed.
    let keys = BTreeSet::from_iter(
        own.map(|step| (if step.kind == Kind::Disk { &step.words } else { &step.key }, step.is_lasting)),
    );
    let has_query = |exchange: &Exchange| exchange.path.iter().any(|step| step.is_sql);
    let repeats = exchanges.windows(2).filter(|pair| {
        requests::is_read(&pair[0].request)
            && pair[0].request.target == pair[1].request.target
            && has_query(pair[0])
    });
    let served = || exchanges.iter().filter(|exchange| exchange.response.status < 400);
    let commits =
        steps().any(|step| step.kind == Kind::Disk && step.is_sql && step.is_lasting && !step.is_background);
    Footprint {
        steps: Digest::of(format!("{keys:?}").as_bytes()).to_string(),
        kinds: exchanges.iter().map(|exchange| requests::kind(&exchange.request)).collect(),
        callees: steps().map(|step| step.to.clone()).collect(),
        databases: steps().filter(|step| step.is_sql).map(|step| step.to.clone()).collect(),
        took_ns: served().map(|exchange| exchange.label.took_ns).min().unwrap_or(0),
        cost: served().map(|exchange| exchange.label.cost).min().unwrap_or(0),
        is_synced: commits
            .then(|| exchanges.iter().any(|one| synced.contains(&requests::kind(&one.request)))),
        is_cached: repeats.map(|pair| !has_query(pair[1])).max(),
        files: served().filter_map(|exchange| syncs(exchange, true)).collect(),
        other_files: served().filter_map(|exchange| syncs(exchange, false)).collect(),
        repeat: None,
    }
}

/// By folder, the files that it changes in steps that are `awaited` by its user, or else all others. `None` if there are none, or
/// the run doesn't record their syncs.
fn syncs(
    Exchange { path, before, after, label, .. }: &Exchange,
    awaited: bool,
) -> Option<BTreeMap<String, Syncs>> {
    let (synced, mut all) = (label.synced.as_ref()?, BTreeMap::<_, Syncs>::new());
    let writes = path.iter().filter(|step| step.to == files::ROLE && step.is_write && !step.is_background);
    let own = BTreeSet::from_iter(writes.flat_map(|step| &step.objects));
    let others = &BTreeSet::from_iter(synced.keys().map(|(folder, _)| folder)) - &own;
    for folder in if awaited { own } else { others } {
        let [before, after] = [before, after].map(|tables| tables.get(folder).map(|table| &table.rows));
        let is_changed = |name: &&String| {
            let [old, new] = [before, after].map(|rows| Some(&rows?.get(*name)?.fields));
            old != new
        };
        for name in
            BTreeSet::from_iter(before.into_iter().chain(after).flat_map(BTreeMap::keys).filter(is_changed))
        {
            let own = all.entry(folder.clone()).or_default();
            let part = synced.get(&(folder.clone(), name.clone()));
            *(if part == Some(&Synced::All) { &mut own.synced } else { &mut own.unsynced }) += 1;
            own.unnamed += usize::from(part == Some(&Synced::Content));
        }
    }
    Some(all).filter(|all| !all.is_empty())
}

/// By table, the columns of the rows that the recording has seen.
pub(super) fn columns(operations: &Operations) -> BTreeMap<String, BTreeSet<String>> {
    let mut all = BTreeMap::<String, BTreeSet<String>>::new();
    for (name, table) in operations.exchanges.iter().flat_map(|exchange| exchange.after.iter()) {
        let fields = table.rows.values().take(1).flat_map(|row| &row.fields);
        all.entry(name.clone()).or_default().extend(fields.map(|(column, _)| column.clone()));
    }
    all
}
