//! Formats a figure.

use crate::answer::Figure;
use crate::figures::{CERTAIN, Unit};
use sim::text::counted;

/// Hours.
pub(crate) const TIME: Unit = Unit::Hours(1.0);

/// A plain figure without its origin.
pub fn brief(figure: &Figure) -> String {
    say(figure, Unit::Plain)
}

/// A plain figure with its origin.
pub fn figure(figure: &Figure) -> String {
    say_in_full(figure, Unit::Plain)
}

/// A figure in a unit, with the digits that are known. A bound is one-sided, and says so by "at most" or "at least".
pub(crate) fn say(figure: &Figure, unit: Unit) -> String {
    match figure {
        Figure::Computed { value } => unit.with(*value, 3),
        Figure::Estimated { value, interval, .. } => unit.estimate(*value, interval.low, interval.high),
        Figure::Below { below, seen: Some(seen), .. } => unit.estimate(*seen, 0.0, *below),
        Figure::Below { below, .. } if *below >= CERTAIN && matches!(unit, Unit::Percent | Unit::Rest) => {
            "an unknown share".to_owned()
        }
        Figure::Below { below, .. } if matches!(unit, Unit::Rest) => {
            format!("at least {}", unit.with(*below, 2))
        }
        Figure::Below { below, .. } => format!("at most {}", unit.with(*below, 2)),
        Figure::None { .. } => "unknown".to_owned(),
    }
}

/// The same with its origin.
pub(crate) fn say_in_full(figure: &Figure, unit: Unit) -> String {
    say(figure, unit) + &origin(figure)
}

/// What a figure comes from, as the end of a sentence.
pub(super) fn origin(figure: &Figure) -> String {
    match figure {
        Figure::Computed { .. } | Figure::Estimated { runs: 0, .. } => String::new(),
        Figure::Estimated { runs, .. } | Figure::Below { seen: Some(_), runs, .. } => {
            format!(", from {}", counted(*runs, "run"))
        }
        Figure::Below { runs: 0, reason, .. } => format!(" ({reason})"),
        Figure::Below { runs, .. } => format!(" (none in {})", counted(*runs, "run")),
        Figure::None { reason } => format!(": {reason}"),
    }
}
