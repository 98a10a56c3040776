//! The secrets that a run comes across, such as the tokens in messages. Programs may have logged them before.

use super::{Mask, Value};
use crate::history::{Malformed, Wire};
use std::collections::BTreeSet;

/// What a run's [`Mask`] has learned. It is never stored.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Learned {
    pub(super) values: Vec<(String, Value)>,
    pub(super) fields: BTreeSet<String>,
}

impl Learned {
    /// The mask for what the run has recorded earlier; `None` if it has learned nothing.
    pub fn mask(&self) -> Option<Mask> {
        let mut mask = Mask::default();
        self.values.iter().for_each(|(name, Value(value))| mask.add(name, value, false));
        mask.needles.fields.clone_from(&self.fields);
        (!self.values.is_empty()).then_some(mask)
    }
}

/// A branch sends it to its trunk.
impl Wire for Learned {
    fn put(&self, bytes: &mut Vec<u8>) {
        (self.values.len() as u64).put(bytes);
        self.values.iter().flat_map(|(name, Value(value))| [name, value]).for_each(|text| text.put(bytes));
        (self.fields.len() as u64).put(bytes);
        self.fields.iter().for_each(|name| name.put(bytes));
    }

    fn take(bytes: &mut &[u8]) -> Result<Self, Malformed> {
        let mut learned = Self::default();
        for _ in 0..u64::take(bytes)? {
            learned.values.push((String::take(bytes)?, Value(String::take(bytes)?)));
        }
        for _ in 0..u64::take(bytes)? {
            learned.fields.insert(String::take(bytes)?);
        }
        Ok(learned)
    }
}

/// Whether a mask may have made `concealed` of `text`: all that stands around its references is there.
pub fn may_conceal(text: &str, concealed: &str) -> bool {
    let (mut rest, mut end) = (text, 0);
    for span in super::references(concealed).map(|(whole, _)| super::span_in(concealed, whole)) {
        let around = &concealed[end..span.start];
        let after = if end == 0 {
            rest.strip_prefix(around)
        } else {
            rest.split_once(around).map(|(_, after)| after)
        };
        let Some(after) = after else { return false };
        (rest, end) = (after, span.end);
    }
    if end == 0 { text == concealed } else { rest.ends_with(&concealed[end..]) }
}
