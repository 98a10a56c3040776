//! Matches fields to the things that they refer to, and operations to their parents.

use crate::http::segments;
use crate::operation::{Operation, Place};
use crate::shape::{Field, Reference, Shape};
use crate::text::Format;
use crate::{Api, vary, words};
use std::collections::{BTreeMap, BTreeSet};

/// The most requests that it may take to prepare the parents of one.
pub(crate) const MAX_ANCESTORS: usize = 24;
const PEOPLE: &[&str] =
    &["owner", "author", "assignee", "member", "creator", "sender", "recipient", "receiver"];

/// Says what each operation makes, and what its fields refer to. `answers` names the schema of each one's answer.
pub(crate) fn name_kinds(operations: &mut [Operation], answers: &[Option<String>]) {
    let ends_in_parameter = |path: &str| segments(path).next_back().is_some_and(words::is_parameter);
    for operation in operations.iter_mut().filter(|operation| !ends_in_parameter(&operation.path)) {
        let changes = words::has(
            segments(&operation.path).next_back().unwrap_or_default(),
            &["update", "edit", "delete", "remove"],
        );
        if matches!(operation.method.as_str(), "POST" | "GET") && !changes {
            operation.makes =
                if crate::login::is_signup(operation) { "user".into() } else { words::noun(&operation.path) };
        }
    }
    let created: BTreeSet<String> = operations
        .iter()
        .filter(|operation| operation.is_write)
        .map(|operation| operation.makes.clone())
        .collect();
    let mut claimed = BTreeSet::new();
    for operation in
        operations.iter_mut().filter(|operation| operation.is_write && operation.method != "DELETE")
    {
        let is_creator =
            ends_in_parameter(&operation.path) || operation.method == "PUT" && !operation.path.contains('{');
        if is_creator
            && !created.contains(&words::noun(&operation.path))
            && claimed.insert(operation.path.clone())
        {
            operation.makes = words::noun(&operation.path);
        }
    }
    let kinds: BTreeSet<String> =
        operations.iter().map(|operation| operation.makes.clone()).filter(|kind| !kind.is_empty()).collect();
    let mut parameters = BTreeMap::new();
    for operation in operations.iter_mut() {
        refer_in_path(operation, &kinds, &mut parameters);
    }
    let addressed =
        operations.iter().flat_map(Operation::references).map(|reference| reference.kind.clone()).collect();
    for operation in operations.iter_mut() {
        refer_in_fields(operation, &kinds, &addressed, &parameters);
    }
    name_actions(operations, answers);
}

/// `parameters` collects the kind that each name of a path parameter stands for.
fn refer_in_path(
    operation: &mut Operation,
    kinds: &BTreeSet<String>,
    parameters: &mut BTreeMap<String, String>,
) {
    let mut following = None;
    for (_, field) in operation.parts.iter_mut().rev().filter(|(place, _)| *place == Place::Path) {
        let Some((before, after)) = operation.path.split_once(&format!("{{{}}}", field.name)) else {
            continue;
        };
        if matches!(field.shape, Shape::Choice(_)) || field.reference.is_some() {
            continue;
        }
        let is_last = segments(after).next().is_none();
        if is_last && operation.is_write && operation.makes == words::noun(before) {
            vary::choose_id(field);
            continue;
        }
        let by_path = Some(words::noun(before)).filter(|noun| kinds.contains(noun));
        let name = if words::joined(&field.name) == "username" { "user" } else { &field.name };
        let by_name = kind_in(name, kinds).map(|(kind, _)| kind);
        let follows_parameter = before.trim_end_matches('/').ends_with('}');
        let kind = match () {
            // In `/{owner}/{name}`, both belong to one thing.
            () if after.starts_with("/{") => by_name.or(following).or(by_path),
            () if follows_parameter => by_name.or(by_path),
            () => by_path.or(by_name),
        };
        following = kind.clone();
        if let Some(kind) = &kind {
            parameters.entry(words::joined(&field.name)).or_insert(kind.clone());
        }
        field.reference = kind.map(|kind| Reference { kind, ..Reference::default() });
    }
}

/// Free text refers only to the kinds that are `addressed` by a path, since many nouns also name ordinary text.
fn refer_in_fields(
    operation: &mut Operation,
    kinds: &BTreeSet<String>,
    addressed: &BTreeSet<String>,
    parameters: &BTreeMap<String, String>,
) {
    let makes = if operation.is_write { operation.makes.clone() } else { String::new() };
    let noun = words::noun(&operation.path);
    let subject = operation.references().last().map(|reference| reference.kind.clone());
    for (_, part) in operation.parts.iter_mut().filter(|(place, _)| *place != Place::Path) {
        part.visit("", &mut |field, holder| {
            let can_refer = match &field.shape {
                Shape::Text(wording) => !matches!(
                    wording.format,
                    Format::Email | Format::Password | Format::Date | Format::DateTime
                ),
                shape => matches!(shape, Shape::Number(_)),
            };
            if !can_refer || field.reference.is_some() {
                return;
            }
            let name = words::joined(&field.name);
            let is_bare = words::split(&field.name).len() == 1 && words::is_identifier(&name);
            let is_count = matches!(field.shape, Shape::Number(_))
                && field.name.ends_with('s')
                && !words::is_id(&field.name);
            let found = match () {
                () if is_bare && words::is_id(&name) && !holder.is_empty() => kind_in(holder, kinds),
                () if is_bare && words::is_id(&name) => {
                    let kind = subject.clone().or(kinds.get(&noun).cloned());
                    kind.filter(|_| makes.is_empty()).map(|kind| (kind, String::new()))
                }
                () if is_bare => {
                    let kind = parameters.get(&name).filter(|kind| **kind != makes && **kind != noun);
                    kind.map(|kind| (kind.clone(), String::new()))
                }
                () if is_count => None,
                () if matches!(&field.shape, Shape::Text(text) if text.format == Format::Free) => {
                    kind_in(&field.name, addressed)
                }
                () => kind_in(&field.name, kinds),
            };
            // A thing's own name or number isn't a reference, but its parent of the same kind is.
            match found.filter(|(kind, role)| *kind != makes || !role.is_empty() && words::is_id(&field.name))
            {
                Some((kind, role)) => {
                    field.reference = Some(Reference { kind, role, ..Reference::default() })
                }
                None if !makes.is_empty() && ["id".into(), format!("{makes}id")].contains(&name) => {
                    vary::choose_id(field)
                }
                None => {}
            }
        });
    }
}

/// Lets ID fields that an error has revealed refer to the things that `ready` makes.
pub(crate) fn refer_to_ready(operation: &mut Operation, ready: &[Operation]) {
    let kinds: BTreeSet<String> =
        ready.iter().map(|maker| maker.makes.clone()).filter(|kind| !kind.is_empty()).collect();
    let makes = operation.makes.clone();
    operation.visit(|field| {
        let is_open = field.reference.is_none() && matches!(field.shape, Shape::Text(_) | Shape::Number(_));
        if is_open && words::is_id(&field.name) && words::split(&field.name).len() > 1 {
            let found = kind_in(&field.name, &kinds).filter(|(kind, _)| *kind != makes);
            field.reference = found.map(|(kind, role)| Reference { kind, role, ..Reference::default() });
        }
    });
}

/// The kind that a name ends in, and the words before it: `account` and `from` for `from_account_id`.
fn kind_in(name: &str, kinds: &BTreeSet<String>) -> Option<(String, String)> {
    let mut words = words::split(name);
    let whole = words.concat();
    if kinds.contains(&whole) {
        return Some((whole, String::new()));
    }
    if words::is_identifier(name) || words::ends_with(name, &["url", "uri"]) {
        words.pop();
    } else if let Some(kind) = whole.strip_suffix("id").filter(|kind| kinds.contains(*kind)) {
        return Some((kind.into(), String::new()));
    }
    let starts = 0..words.len();
    let exact = starts
        .map(|start| (words[start..].concat(), words[..start].concat()))
        .find(|(kind, _)| kinds.contains(kind));
    let stem = words.concat();
    let is_person = PEOPLE.contains(&stem.as_str()) && words::is_id(name) && kinds.contains("user");
    let is_abbreviated =
        |kind: &&String| stem.len() > 2 && (kind.ends_with(&stem) || kind.starts_with(&stem));
    let longer = kinds.iter().find(is_abbreviated).filter(|_| words::is_id(name));
    exact
        .or(is_person.then(|| ("user".into(), stem.clone())))
        .or(longer.map(|kind| (kind.clone(), String::new())))
}

/// A write that answers with another operation's schema makes, or returns, that operation's kind.
fn name_actions(operations: &mut [Operation], answers: &[Option<String>]) {
    let wanted: BTreeSet<String> =
        operations.iter().flat_map(Operation::references).map(|reference| reference.kind.clone()).collect();
    let mut kinds: BTreeMap<&String, BTreeSet<String>> = BTreeMap::new();
    for (operation, answer) in operations.iter().zip(answers) {
        let is_item = segments(&operation.path).next_back().is_some_and(words::is_parameter);
        let noun = words::noun(&operation.path);
        if let Some(answer) =
            answer.as_ref().filter(|_| !operation.is_write && is_item && wanted.contains(&noun))
        {
            kinds.entry(answer).or_default().insert(noun);
        }
    }
    for (operation, answer) in operations.iter_mut().zip(answers) {
        let kind = answer.as_ref().and_then(|answer| kinds.get(answer)).filter(|kinds| kinds.len() == 1);
        if let Some(kind) = kind.and_then(BTreeSet::first)
            && operation.method == "POST"
            && !wanted.contains(&operation.makes)
        {
            operation.makes = kind.clone();
            operation.is_action = true;
        }
    }
}

/// The operations in the order in which to link them: next is one whose makers aren't waiting, or else the one that misses fewest.
fn in_order(operations: Vec<Operation>) -> Vec<Operation> {
    let is_maker =
        |operation: &Operation| !operation.is_action && (operation.is_write || !operation.path.contains('{'));
    // For each kind, how many of its makers wait, and the operation of each reference to it.
    let mut awaited: BTreeMap<&str, (usize, Vec<usize>)> = BTreeMap::new();
    for operation in operations.iter().filter(|operation| is_maker(operation)) {
        awaited.entry(&operation.makes).or_default().0 += 1;
    }
    let mut missing = vec![0; operations.len()];
    for (index, operation) in operations.iter().enumerate() {
        for reference in operation.references() {
            if let Some((_, dependents)) = awaited.get_mut(reference.kind.as_str()) {
                dependents.push(index);
                missing[index] += 1;
            }
        }
    }
    let rank = |index: usize, missing: usize| {
        let operation = &operations[index];
        let method =
            ["POST", "PUT", "PATCH", "GET", "DELETE"].iter().position(|method| *method == operation.method);
        // Top-level lists come first, to show what exists from the start.
        let is_later = operation.is_write || !operation.parts.is_empty();
        let is_leaf = operation.makes.is_empty() || operation.is_action;
        (is_later, missing > 0, missing > 0 && is_leaf, missing, method, index)
    };
    let mut waiting: BTreeSet<_> =
        missing.iter().enumerate().map(|(index, count)| rank(index, *count)).collect();
    let mut order = Vec::new();
    while let Some((.., index)) = waiting.pop_first() {
        order.push(index);
        let operation = &operations[index];
        let made = awaited.get_mut(operation.makes.as_str()).filter(|_| is_maker(operation));
        let Some((makers, dependents)) = made else { continue };
        *makers -= 1;
        if *makers > 0 {
            continue;
        }
        for &other in dependents.iter() {
            if waiting.remove(&rank(other, missing[other])) {
                missing[other] -= 1;
                waiting.insert(rank(other, missing[other]));
            }
        }
    }
    let mut operations: Vec<_> = operations.into_iter().map(Some).collect();
    order.into_iter().filter_map(|index| operations[index].take()).collect()
}

/// The indices of the operations that make a kind.
pub(crate) type Makers<'a> = &'a dyn Fn(&str) -> Vec<usize>;

/// Finds makers by a search of `ready`.
pub(crate) fn search(ready: &[Operation]) -> impl Fn(&str) -> Vec<usize> {
    move |kind| (0..ready.len()).filter(|index| ready[*index].makes == kind).collect()
}

/// Sets the parents of `operation` from among `ready`. The error is a kind that none of them makes.
pub(crate) fn link(operation: &mut Operation, ready: &[Operation], makers: Makers<'_>) -> Result<(), String> {
    let mut things: Vec<(String, String, usize)> = Vec::new();
    for Reference { kind, role, .. } in operation.references() {
        if !things.iter().any(|thing| (&thing.0, &thing.1) == (kind, role)) {
            things.push((kind.clone(), role.clone(), maker(operation, makers(kind), ready).ok_or(kind)?));
        }
    }
    // A thing that another one descends from comes with that one.
    let descendant = |index: usize| {
        let (kind, role, _) = &things[index];
        let is_below = |other: &usize| things[*other].0 != *kind && descends(ready, things[*other].2, kind);
        (0..things.len()).rev().find(is_below).filter(|_| role.is_empty())
    };
    let leaf = |index: usize| {
        std::iter::successors(Some(index), |index| descendant(*index)).take(things.len()).last()
    };
    let leaves: Vec<usize> =
        (0..things.len()).filter_map(leaf).collect::<BTreeSet<_>>().into_iter().collect();
    operation.parents = leaves.iter().map(|index| things[*index].2).collect();
    if let Some(index) = leaves.first().filter(|_| ancestors(ready, &operation.parents) > MAX_ANCESTORS) {
        return Err(things[*index].0.clone());
    }
    operation.visit(|field: &mut Field| {
        if let Some(reference) = &mut field.reference {
            let thing =
                things.iter().position(|thing| (&thing.0, &thing.1) == (&reference.kind, &reference.role));
            let position = |leaf: usize| leaves.iter().position(|other| *other == leaf);
            reference.parent = thing.and_then(leaf).and_then(position).unwrap_or_default();
        }
    });
    operation.takes_key = operation.fields().iter().any(|field| field.shape == Shape::Key);
    Ok(())
}

/// The best of `makers`: a creator before an action before a list, then the closest path.
fn maker(operation: &Operation, makers: Vec<usize>, ready: &[Operation]) -> Option<usize> {
    let rank = |index: &usize| {
        let maker = &ready[*index];
        let same = |(ours, theirs): &(&str, &str)| {
            ours == theirs || words::is_parameter(ours) && words::is_parameter(theirs)
        };
        let shared = segments(&operation.path).zip(segments(&maker.path)).take_while(same).count();
        let unshared = segments(&maker.path).count() - shared;
        (!maker.is_write, maker.is_action, unshared > 0, std::cmp::Reverse(shared), unshared)
    };
    makers.into_iter().filter(|index| !ready[*index].is_empty_list).min_by_key(rank)
}

/// Whether the operation or one of its ancestors makes this kind.
pub(crate) fn descends(operations: &[Operation], index: usize, kind: &str) -> bool {
    let operation = &operations[index];
    operation.makes == kind || operation.parents.iter().any(|parent| descends(operations, *parent, kind))
}

/// How many requests it takes to make these parents.
pub(crate) fn ancestors(operations: &[Operation], parents: &[usize]) -> usize {
    parents.iter().map(|parent| 1 + ancestors(operations, &operations[*parent].parents)).sum()
}

/// How many steps down from a thing without parents an operation with these parents is.
pub(crate) fn depth(operations: &[Operation], parents: &[usize]) -> usize {
    parents.iter().map(|parent| 1 + depth(operations, &operations[*parent].parents)).max().unwrap_or(0)
}

impl Api {
    /// Adds operations in an order in which parents come first.
    pub(crate) fn add_linked(&mut self, operations: Vec<Operation>) {
        let mut by_kind: BTreeMap<String, Vec<usize>> = BTreeMap::new();
        for mut operation in in_order(operations) {
            let makers = |kind: &str| by_kind.get(kind).cloned().unwrap_or_default();
            match vary::prepare(&mut operation, &self.operations, &makers) {
                Ok(()) => {
                    by_kind.entry(operation.makes.clone()).or_default().push(self.operations.len());
                    self.operations.push(operation);
                }
                Err(reason) => self.left_out.push((operation.name, reason)),
            }
        }
    }
}
