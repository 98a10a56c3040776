//! The changes that may keep a deadly request from spreading, or from lasting.

use crate::spread::bench::Bench;
use catalogue::spread::{Carrier, Trial};
use programs::known_products::FewerRetries;
use sim::plan::Plan;
use sim::secrets::Mask;
use sim::text::{escape_placeholders, quoted};

/// Those that fit the `worst` run, each with its plan.
pub(super) fn fitting(bench: &Bench<'_>, worst: &Trial) -> Vec<(String, Plan)> {
    retries(bench, worst).into_iter().chain(bench.with_restarts(worst)).collect()
}

/// Lets the proxy that has carried the request to further replicas give up sooner.
fn retries(bench: &Bench<'_>, worst: &Trial) -> Option<(String, Plan)> {
    let Some(Carrier::Proxy(node)) = &worst.falls.get(1)?.carrier else { return None };
    let proxy = bench.role_of(node)?;
    let change = FewerRetries::of(proxy.instance.as_ref()?, worst.fallen())?;
    let (mut plan, mask) = (bench.plan().clone(), Mask::of(&bench.plan().secrets));
    let texts = plan.settings.entry(proxy.key("texts")).or_default();
    for (path, text) in &change.files {
        // A later text covers an earlier one, and a volume's file.
        *texts =
            format!("{texts} {}", quoted(&format!("{path}={}", escape_placeholders(&mask.conceal(text)))));
    }
    let paths = Vec::from_iter(change.files.iter().map(|(path, _)| path.rsplit('/').next().unwrap_or(path)));
    Some((format!("write `{}` in {} of {}", change.line, paths.join(" and "), proxy.name), plan))
}
