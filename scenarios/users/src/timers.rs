//! Values by which a request says when something happens by itself: a delay, a lifetime or a deadline.
//!
//! They are usually long, so that nothing changes in the middle of another request. A variant with a short one shows what happens then.

use crate::shape::{Field, Shape};
use crate::text::{Format, Wording};
use crate::{Numbers, Operation, http, words};
use serde::{Deserialize, Serialize};

/// The seconds of a short timer. The request's own jobs are mostly over by then.
pub(crate) const SOON: u64 = 4;
/// The seconds of a timer that is still worth the wait, if it can't be shorter.
const SHORT_MAX: f64 = 60.0;
/// The seconds of a usual timer.
const LONG: f64 = 86_400.0;
/// Words in the names of moments at which something happens by itself.
const DEADLINES: &[&str] = &[
    "expire",
    "expiry",
    "expiration",
    "deadline",
    "due",
    "until",
    "end",
    "close",
    "run",
    "execute",
    "send",
    "deliver",
    "publish",
    "remind",
    "schedule",
    "scheduled",
];
/// The most operations that get a variant.
const VARIANTS_MAX: usize = 4;

/// What makes an operation a variant with a short timer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timer {
    /// The index of the usual operation.
    pub usual: usize,
    /// From the request until the timer ends. A deadline may end up to a second earlier.
    pub seconds: u64,
}

/// The seconds that one unit of a field with this name lasts; `None` if it is no timer.
pub(crate) fn unit(name: &str) -> Option<f64> {
    let units: [(&[&str], f64); 5] = [
        (&["ms", "milli", "millisecond"], 0.001),
        (&["second", "sec"], 1.0),
        (&["minute", "min"], 60.0),
        (&["hour"], 3600.0),
        (&["day"], 86_400.0),
    ];
    let unit = units.iter().find(|(endings, _)| words::ends_with(name, endings)).map(|(_, unit)| *unit);
    let has = |wanted: &[&str]| words::has(name, wanted);
    match unit {
        // These are dates, as on a card.
        _ if has(&["at", "date", "timestamp", "month", "year"]) => None,
        _ if has(&["delay", "ttl", "expire", "expiry", "expiration", "lifetime", "countdown"]) => {
            unit.or(Some(1.0))
        }
        // One in minutes is rather the length of a meeting.
        Some(unit) if has(&["duration"]) => (unit <= 1.0).then_some(unit),
        _ if has(&["in"]) => unit.filter(|_| has(DEADLINES)),
        _ => unit.filter(|_| has(&["hold", "valid", "after"])),
    }
}

/// Makes `field` long, if it is a timer.
pub(crate) fn lengthen(field: &mut Field) {
    if let (Some(unit), Shape::Number(range)) = (unit(&field.name), &mut field.shape) {
        (range.is_timer, range.usual) = (true, range.usual.max(LONG / unit));
    }
}

/// A variant of each POST among `working` whose first timer is short.
pub(crate) fn variants(working: &[Operation]) -> Vec<Operation> {
    let variant = |(usual, operation): (usize, &Operation)| {
        let (mut variant, mut shortened) = (operation.clone(), None);
        variant.visit(|field| {
            if shortened.is_none() {
                shortened = shorten(field).map(|seconds| (field.name.clone(), seconds));
            }
        });
        // It may be inside an object that isn't sent.
        let (name, seconds) =
            shortened.filter(|(name, _)| variant.fields().iter().any(|field| field.name == *name))?;
        let name = format!("{} with {name} due soon", operation.name);
        Some(Operation { name, timer: Some(Timer { usual, seconds }), ..variant })
    };
    let posts = working.iter().enumerate().filter(|(_, post)| post.is_write && post.method == "POST");
    posts.filter_map(variant).take(VARIANTS_MAX).collect()
}

/// Makes `field` short if it is a timer, and returns its seconds.
fn shorten(field: &mut Field) -> Option<u64> {
    let seconds = match &mut field.shape {
        Shape::Number(range) if field.reference.is_none() => {
            let (unit, mut short) = (unit(&field.name)?, range.clone());
            (short.is_timer, short.usual) = (true, SOON as f64 / unit);
            let seconds = http::plain(&short.value(Numbers::Usual)).parse::<f64>().ok()? * unit;
            *range = (seconds <= SHORT_MAX).then_some(short)?;
            seconds.ceil() as u64
        }
        Shape::Text(Wording { format: Format::DateTime | Format::LocalDateTime, is_soon, .. })
            if words::has(&field.name, DEADLINES) =>
        {
            *is_soon = true;
            SOON
        }
        _ => return None,
    };
    field.is_omitted = false;
    Some(seconds)
}

#[cfg(test)]
mod tests {
    use super::unit;

    #[test]
    fn timers_are_told_from_other_numbers() {
        for (name, seconds) in [
            ("ttl", 1.0),
            ("run_in_secs", 1.0),
            ("delayMs", 0.001),
            ("expires_in", 1.0),
            ("hold_minutes", 60.0),
            ("valid_days", 86_400.0),
        ] {
            assert_eq!(unit(name), Some(seconds), "{name}");
        }
        for name in ["expiry_month", "expires_at", "duration_minutes", "seconds", "time_in_minutes", "holds"]
        {
            assert_eq!(unit(name), None, "{name}");
        }
    }
}
