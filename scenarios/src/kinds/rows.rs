//! [`fault::KINDS`] with the types of scenario files. All of it is derived, so a new kind or field needs nothing here.

use super::{Field, FieldKind, FieldValue, Group, Hits, Kind};
use crate::value::Between;
use crate::value::DURATION_MAX_NS;
use sim::fault;

const COUNT: usize = fault::KINDS.len();
const FIELDS_MAX: usize = {
    let (mut most, mut kind) = (0, 0);
    while kind < COUNT {
        let fields = fault::KINDS[kind].fields.len();
        most = if fields > most { fields } else { most };
        kind += 1;
    }
    most
};
const NO_FIELD: Field = Field {
    name: "",
    why: "",
    kind: FieldKind::Flag,
    default: None,
    example: "",
    open: FieldValue::Flag(false),
};

const NO_FIELDS: [Field; FIELDS_MAX] = [NO_FIELD; FIELDS_MAX];

static FIELDS: [[Field; FIELDS_MAX]; COUNT] = {
    let mut all = [NO_FIELDS; COUNT];
    let mut kind = 0;
    while kind < COUNT {
        let fields = fault::KINDS[kind].fields;
        let mut number = 0;
        while number < fields.len() {
            all[kind][number] = field(&fields[number]);
            number += 1;
        }
        kind += 1;
    }
    all
};

static ALL: [Kind; COUNT] = {
    const NONE: Kind = Kind { word: "", why: "", group: Group::Power, hits: Hits::Nodes, fields: &[] };
    let mut all = [NONE; COUNT];
    let mut number = 0;
    while number < COUNT {
        let kind = &fault::KINDS[number];
        all[number] = Kind {
            word: kind.word,
            why: kind.why,
            group: kind.group,
            hits: kind.hits,
            fields: FIELDS[number].split_at(kind.fields.len()).0,
        };
        number += 1;
    }
    all
};

/// All kinds of faults.
pub const KINDS: &[Kind] = &ALL;

const fn field(field: &fault::Field) -> Field {
    let kind = match field.range {
        fault::Range::Duration(..) => FieldKind::Duration,
        fault::Range::SignedDuration(..) => FieldKind::SignedDuration,
        fault::Range::Number(least, most) => FieldKind::Number(least, most),
        fault::Range::Flag(_) => FieldKind::Flag,
        fault::Range::Text(text) => FieldKind::Text(text),
    };
    let default = match field.default {
        Some(default) => Some(value(default)),
        None => None,
    };
    Field { name: field.name, why: field.why, kind, default, example: field.example, open: value(field.open) }
}

const fn value(range: fault::Range) -> FieldValue {
    match range {
        fault::Range::Duration(least, most) => {
            let most = if most > DURATION_MAX_NS { DURATION_MAX_NS } else { most };
            FieldValue::Duration(Between { least, most })
        }
        fault::Range::SignedDuration(least, most) => FieldValue::SignedDuration(Between { least, most }),
        fault::Range::Number(least, most) => FieldValue::Number(Between { least, most }),
        fault::Range::Flag(flag) => FieldValue::Flag(flag),
        fault::Range::Text(_) => FieldValue::Text,
    }
}
