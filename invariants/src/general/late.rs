//! What the final reads got after its time. That isn't lost, and the laws `delivery` and `store` say so.

use crate::names::Names;
use crate::verdict::Violations;
use sim::duration_text::readable;
use sim::history::{Event, Fact};

pub(super) const SHAPE: &str = "late";

pub(super) fn report(event: &Event, names: &Names, violations: &mut Violations) {
    let Fact::Late { what, by_ns, allowed_ns, .. } = &event.fact else { return };
    let (by, allowed) = (readable(*by_ns), readable(*allowed_ns));
    let message = format!("{what}, but late by {by}; `workload.converge` allows {allowed}");
    violations.add(event.at_ns, SHAPE, None, message, names.line(event));
}
