//! Variants of an operation's values, for when the application refuses the usual ones.

use crate::link::Makers;
use crate::operation::{Operation, Place};
use crate::shape::{Field, Shape};
use crate::text::{Format, Wording};
use crate::{link, own, prerequisite, safety, schema, timers, words};
use serde_json::Value;

/// The usual number by the operation's depth: plenty in things that others draw on, and little in those that draw.
const AMOUNTS: [f64; 4] = [1000.0, 7.0, 3.0, 1.0];

/// Which optional fields are sent.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Selection {
    /// Those that can hold a mark or an amount, and references if the description requires nothing.
    Usual,
    Required,
    /// The required ones, and one that holds the mark if none of them does.
    Marked,
    All,
}

pub(crate) fn select(operation: &mut Operation, selection: Selection) {
    let is_creator = operation.method == "POST";
    let selection =
        if operation.is_write || selection == Selection::All { selection } else { Selection::Required };
    let has_body = operation.parts.iter().any(|(place, _)| matches!(place, Place::Body(_)));
    for (place, part) in &mut operation.parts {
        let is_useful =
            selection == Selection::Usual && !has_body && *place == Place::Query && is_usual(part, false);
        part.is_omitted = part.is_optional && selection != Selection::All && !is_useful;
        part.visit("", &mut |field, _| {
            let Shape::Object(fields) = &mut field.shape else { return };
            let takes_references = is_creator && fields.iter().all(|field| field.is_optional);
            for field in fields.iter_mut().filter(|field| field.is_optional) {
                field.is_omitted = match selection {
                    Selection::Usual => {
                        !(is_usual(field, takes_references) || !is_creator && is_coded(field))
                    }
                    Selection::Required | Selection::Marked => field.shape != Shape::Key,
                    Selection::All => false,
                };
            }
            let is_free = |field: &Field| {
                field.reference.is_none()
                    && matches!(&field.shape, Shape::Text(text) if text.format == Format::Free)
            };
            if selection == Selection::Marked
                && !fields.iter().any(|field| is_free(field) && !field.is_omitted)
            {
                let rank = |field: &&mut Field| {
                    !words::has(&field.name, &["name", "title", "text", "content", "description"])
                };
                fields
                    .iter_mut()
                    .filter(|field| is_free(field))
                    .min_by_key(rank)
                    .into_iter()
                    .for_each(|field| field.is_omitted = false);
            }
        });
    }
}

/// Whether a field is text of a fixed form, such as a phone number. An update of it may start other work than one of a name.
fn is_coded(field: &Field) -> bool {
    let is_own = field.reference.is_none() && !words::is_id(&field.name);
    is_own && matches!(&field.shape, Shape::Text(Wording { format: Format::Pattern(_) | Format::Phone, .. }))
}

fn is_usual(field: &Field, takes_references: bool) -> bool {
    let name = &field.name;
    match &field.shape {
        _ if field.reference.is_some() => takes_references,
        Shape::Key | Shape::File(_) => true,
        _ if words::is_id(name) => false,
        // These hold one of a few words, even if the description doesn't list them.
        Shape::Text(_)
            if words::ends_with(name, &["status", "state", "type", "kind", "mode", "role", "format"]) =>
        {
            false
        }
        Shape::Text(wording) => {
            matches!(wording.format, Format::Free | Format::Word | Format::Email | Format::Password)
                || takes_references && wording.format == Format::Url
        }
        Shape::Number(_) => {
            timers::unit(name).is_none()
                && !words::has(name, &["timeout", "version", "expire", "at", "parent"])
        }
        Shape::List(item, _) => takes_references && is_usual(item, true),
        Shape::Object(fields) => {
            (takes_references || name == "data") && fields.iter().any(|field| is_usual(field, false))
        }
        Shape::Choice(_) | Shape::Serial | Shape::Tuple(_) => false,
    }
}

/// Makes a field an ID that the client chooses.
pub(crate) fn choose_id(field: &mut Field) {
    match &mut field.shape {
        Shape::Number(_) => field.shape = Shape::Serial,
        Shape::Text(Wording { format: format @ Format::Free, .. }) => *format = Format::Word,
        _ => {}
    }
}

/// Links an operation to its parents among `ready`, and sizes its numbers. The error says why it can't be sent.
pub(crate) fn prepare(
    operation: &mut Operation,
    ready: &[Operation],
    makers: Makers<'_>,
) -> Result<(), String> {
    relink_to(operation, ready, makers)?;
    let amount = AMOUNTS[link::depth(ready, &operation.parents).min(AMOUNTS.len() - 1)];
    // What no operation creates must last for all requests.
    let is_shared =
        !operation.parents.is_empty() && operation.parents.iter().all(|parent| !ready[*parent].is_write);
    let amount = if is_shared && !prerequisite::is_supply(operation) { 1.0 } else { amount };
    let is_write = operation.is_write;
    operation.visit(|field| {
        if let Shape::Number(range) = &mut field.shape {
            range.usual = if is_write && words::is_amount(&field.name) { amount } else { 1.0 };
        }
        if is_write {
            timers::lengthen(field);
        }
    });
    Ok(())
}

/// Links an operation. A field that refers to something that nothing makes is omitted, or gets a value of its own.
pub(crate) fn relink(operation: &mut Operation, ready: &[Operation]) -> Result<(), String> {
    relink_to(operation, ready, &link::search(ready))
}

fn relink_to(operation: &mut Operation, ready: &[Operation], makers: Makers<'_>) -> Result<(), String> {
    while let Err(kind) = link::link(operation, ready, makers) {
        let refers = |field: &Field| field.reference.as_ref().is_some_and(|reference| reference.kind == kind);
        let may_create = operation.method == "PUT" && operation.makes.is_empty();
        if let Some(field) = operation.last_parameter().filter(|field| may_create && refers(field)) {
            field.reference = None;
            choose_id(field);
            operation.makes = kind;
            continue;
        }
        if operation
            .parts
            .iter()
            .any(|(place, field)| *place == Place::Path && refers(field) && field.example.is_none())
        {
            if let Some(own) = own::variants(operation).into_iter().next().filter(|_| kind == "user") {
                *operation = own;
                continue;
            }
            return Err(format!(
                "it needs an existing {kind}, and no operation that works creates or lists one"
            ));
        }
        operation.visit(|field| {
            field.is_omitted |= field.is_optional && refers(field.item());
            if refers(field) {
                field.reference = None;
                use_example(field);
            }
        });
    }
    Ok(safety::check_parents(operation, ready)?)
}

pub(crate) fn use_example(field: &mut Field) {
    if let Some(example) = field.example.clone().filter(|_| field.is_leaf() && field.reference.is_none()) {
        field.shape = Shape::Choice(vec![example]);
    }
}

/// Hands the example of a whole body down to its fields.
fn spread_examples(field: &mut Field) {
    let Some(example) = field.example.as_ref().and_then(|example| example.parse::<Value>().ok()) else {
        return;
    };
    match &mut field.shape {
        Shape::List(item, _) => item.example = example.get(0).map(Value::to_string).or(item.example.take()),
        Shape::Object(fields) => {
            for field in fields.iter_mut() {
                field.example = example.get(&field.name).map(Value::to_string).or(field.example.take());
                field.is_omitted = field.is_optional && example.get(&field.name).is_none();
            }
            let is_new = |name: &str| fields.iter().all(|field| field.name != name);
            let new: Vec<Field> = openapi::entries(&example)
                .filter(|(name, _)| is_new(name))
                .map(|(name, value)| Field::new(name, Shape::fixed(value)))
                .collect();
            fields.extend(new);
        }
        _ => {}
    }
}

pub(crate) fn set_amount(field: &mut Field, amount: f64) {
    if let Shape::Number(range) = &mut field.shape
        && !range.is_timer
    {
        range.usual = amount;
    }
}

/// Variants that need no hint from the application, the most useful first.
pub(crate) fn variants(usual: &Operation) -> Vec<Operation> {
    let changed = |selection: Selection, change: &dyn Fn(&mut Field)| {
        let mut operation = usual.clone();
        select(&mut operation, selection);
        operation.visit(change);
        operation
    };
    let small = |field: &mut Field| set_amount(field, 1.0);
    let examples = |keeps_names: bool| {
        move |field: &mut Field| {
            spread_examples(field);
            let holds_mark = matches!(&field.shape, Shape::Text(text) if matches!(text.format, Format::Email | Format::Word))
                || words::ends_with(&field.name, &["name", "title", "description"]);
            small(field);
            if !(keeps_names && holds_mark
                || matches!(field.shape, Shape::Key | Shape::Serial | Shape::File(_)))
            {
                use_example(field);
            }
        }
    };
    let unlinked = |field: &mut Field| {
        let is_in_path = usual.path.contains(&format!("{{{}}}", field.name));
        field.reference.take_if(|_| !is_in_path && !words::is_id(&field.name));
    };
    // A number that names the thing, as of a room, may have to be unique.
    let serial = |field: &mut Field| {
        if field.reference.is_none() && words::is_identifier(&field.name) {
            choose_id(field);
        }
    };
    // A timer may have a limit that the description doesn't give.
    let shorter = |field: &mut Field| {
        if let Shape::Number(range) = &mut field.shape {
            range.usual = if range.is_timer { (range.usual / 96.0).ceil() } else { 1.0 };
        }
    };
    let text = |name: &str| Field { is_optional: true, ..Field::new(name, Shape::Text(Wording::default())) };
    let texts = ["name", "title", "description", "body", "text", "content"].map(text);
    let mut variants = vec![
        changed(Selection::Marked, &|_| {}),
        changed(Selection::Usual, &small),
        changed(Selection::Marked, &small),
        changed(Selection::Marked, &examples(true)),
        changed(Selection::All, &small),
        changed(Selection::Marked, &unlinked),
        changed(Selection::All, &examples(true)),
        changed(Selection::Required, &examples(false)),
        changed(Selection::Usual, &serial),
        changed(Selection::Marked, &shorter),
    ];
    if lacks_body(usual) {
        variants.extend(with_bodies(usual, &words::noun(&usual.path), &texts));
    }
    variants
}

/// A variant of a working POST for each optional reference that it omits, such as to a coupon. Each is an operation of its own.
pub(crate) fn with_options(working: &Operation) -> Vec<Operation> {
    const OPTIONS_MAX: usize = 2;
    let (mut names, mut all) = (Vec::new(), working.clone());
    all.visit(|field| {
        let is_other = field.reference.as_ref().is_some_and(|reference| reference.kind != working.makes);
        names.extend((field.is_omitted && is_other && working.method == "POST").then(|| field.name.clone()));
    });
    let with = |name: String| {
        let mut operation = Operation { name: format!("{} with {name}", working.name), ..working.clone() };
        operation.visit(|field| field.is_omitted &= field.name != name);
        operation
    };
    names.into_iter().take(OPTIONS_MAX).map(with).collect()
}

/// Whether the description says nothing of a body that the operation may well need.
pub(crate) fn lacks_body(operation: &Operation) -> bool {
    let is_open = |field: &Field| matches!(&field.shape, Shape::Object(fields) if fields.iter().all(|field| field.name == schema::ANY_FIELD));
    ["POST", "PUT", "PATCH"].contains(&operation.method.as_str())
        && operation.parts.iter().all(|(place, field)| !matches!(place, Place::Body(_)) || is_open(field))
}

/// Gives an update whose body isn't described the texts with which its thing is created.
pub(crate) fn adopt_body(update: &mut Operation, ready: &[Operation]) {
    let is_item = |maker: &&Operation| {
        update.path.strip_prefix(maker.path.trim_end_matches('/')).is_some_and(|rest| {
            rest.trim_matches('/').starts_with('{') && !rest.trim_matches('/').contains('/')
        })
    };
    let maker = update.parents.iter().map(|parent| &ready[*parent]).find(is_item);
    let body = maker.and_then(|maker| maker.parts.iter().find(|(place, _)| matches!(place, Place::Body(_))));
    let Some((place, mut body)) = body.filter(|_| update.method != "POST" && lacks_body(update)).cloned()
    else {
        return;
    };
    body.visit("", &mut |field, _| {
        field.is_omitted |= field.item().reference.is_some() || words::is_identifier(&field.name)
    });
    update.parts.retain(|(place, _)| !matches!(place, Place::Body(_)));
    update.parts.push((place, body));
}

/// The operation with a JSON body of `fields`: at the top, and inside an object called `wrapper`.
pub(crate) fn with_bodies(operation: &Operation, wrapper: &str, fields: &[Field]) -> Vec<Operation> {
    let with = |fields: Vec<Field>| {
        let mut operation = operation.clone();
        operation.parts.retain(|(place, _)| !matches!(place, Place::Body(_)));
        operation.parts.push((Place::Body("application/json".into()), Field::new("", Shape::Object(fields))));
        operation
    };
    vec![with(fields.to_vec()), with(vec![Field::new(wrapper, Shape::Object(fields.to_vec()))])]
}

/// Variants that identify the parents in another way, or guess what an ID refers to.
pub(crate) fn other_ids(usual: &Operation, ready: &[Operation]) -> Vec<Operation> {
    let mut found = own::variants(usual);
    // What looked like the creation of a thing may be the update of one that is listed, or a link to a user.
    let mut update = usual.clone();
    let kind = std::mem::take(&mut update.makes);
    if let Some(field) = update.last_parameter().filter(|field| field.reference.is_none() && !kind.is_empty())
    {
        let is_person =
            ["follow", "following", "follower", "friend", "member", "collaborator"].contains(&kind.as_str());
        let subject = if is_person { "user".into() } else { kind.clone() };
        field.reference = Some(crate::shape::Reference { kind: subject, ..Default::default() });
        update.makes = if is_person { kind } else { String::new() };
        found.push(update);
    }
    let is_open = |field: &Field| {
        let is_party =
            ["from", "to", "source", "target", "destination"].contains(&words::joined(&field.name).as_str());
        field.is_leaf()
            && field.reference.is_none()
            && !field.is_optional
            && (words::is_id(&field.name) || is_party)
            && matches!(field.shape, Shape::Text(_) | Shape::Number(_))
    };
    // A wrong guess may be the ID of something else, which must not be deleted.
    if usual.method != "DELETE" && usual.fields().into_iter().any(is_open) {
        let mut makers: Vec<&Operation> = ready
            .iter()
            .filter(|maker| maker.is_write && !maker.is_action && !maker.makes.is_empty())
            .collect();
        makers.sort_by_key(|maker| maker.parents.len());
        for maker in makers.into_iter().take(6) {
            let mut operation = usual.clone();
            operation.visit(|field| {
                if is_open(field) {
                    let (kind, role) = (maker.makes.clone(), field.name.clone());
                    field.reference = Some(crate::shape::Reference { kind, role, ..Default::default() });
                }
            });
            found.extend(prepare(&mut operation, ready, &link::search(ready)).is_ok().then_some(operation));
        }
    }
    let names: Vec<&String> = usual
        .fields()
        .into_iter()
        .filter(|field| field.reference.is_some())
        .map(|field| &field.name)
        .collect();
    for rank in 0..3 {
        for name in names.iter().take(3).map(Some).chain((names.len() > 1).then_some(None)) {
            let mut operation = usual.clone();
            operation.visit(|field| {
                if let Some(reference) =
                    field.reference.as_mut().filter(|_| name.is_none_or(|name| **name == field.name))
                {
                    reference.rank = rank;
                }
            });
            found.push(operation);
        }
    }
    found
}

/// Identifies parents in the way that worked for other operations.
pub(crate) fn adopt_ranks(operation: &mut Operation, ready: &[Operation]) {
    let known: Vec<&Field> =
        ready.iter().flat_map(Operation::fields).filter(|field| field.reference.is_some()).collect();
    operation.visit(|field| {
        let Some(reference) = &mut field.reference else { return };
        let mut same = known
            .iter()
            .filter(|other| other.name == field.name)
            .filter_map(|other| other.reference.as_ref());
        reference.rank = same.find(|other| other.kind == reference.kind).map_or(0, |other| other.rank);
    });
}

/// Drops what only served to find a variant.
pub(crate) fn prune(operation: &mut Operation) {
    operation.parts.retain(|(_, field)| !field.is_omitted);
    operation.visit(|field| {
        (field.example, field.is_optional) = (None, false);
        match &mut field.shape {
            Shape::Object(fields) => fields.retain(|field| !field.is_omitted),
            Shape::Choice(values) => values.truncate(1),
            _ => {}
        }
    });
}
