//! Rollouts: processes that start at certain times get another version, or a bad configuration.

use crate::misconfig;
use sim::duration_text::parse;
use sim::history::Fact;
use sim::stack::{CannotRun, Deployment, RUN, Stack, Task};
use sim::text::fill_placeholders;
use sim::time::sleep;
use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

/// A role with the wrong values of its `bad-setting`.
pub(crate) struct Misconfigured {
    pub(crate) deployment: Arc<Deployment>,
    /// The right and the wrong text of each file that differs.
    files: BTreeMap<String, [String; 2]>,
    /// When it has them. In a cluster, an operator's action may decide that instead.
    span_ns: Option<Range<u64>>,
}

impl Misconfigured {
    /// That of `role`, if it has the key.
    pub(crate) fn of(
        deployment: &Deployment,
        stack: &dyn Stack,
        role: &str,
    ) -> Result<Option<Self>, CannotRun> {
        let key = |key: &str| deployment.program(role, key).unwrap_or_default();
        if key(misconfig::KEY).trim().is_empty() {
            return Ok(None);
        }
        let cannot = |why: String| CannotRun {
            program: role.to_owned(),
            reason: format!("in its `{}`, {why}", misconfig::KEY),
        };
        let misconfig::Changed { keys, files } = misconfig::apply(key).map_err(cannot)?;
        let keys = keys.into_iter().map(|(key, value)| (format!("{role}.{key}"), value)).collect();
        let changed = deployment.clone().changed(stack, &keys).map_err(|error| cannot(error.to_string()))?;
        Ok(Some(Self { deployment: changed.into(), files, span_ns: span_ns(deployment, role, "bad-during") }))
    }

    /// Whether a process that starts now gets them.
    pub(crate) fn is_due(&self) -> bool {
        self.span_ns.as_ref().is_some_and(is_now)
    }

    /// The task `life` of `process`, whose mounted files change on time, also while it runs. Its program has `texts`, some of
    /// which hogwash writes from variables, as an image's entrypoint does.
    pub(crate) fn beside(self, life: Task, texts: BTreeMap<String, String>) -> Task {
        let is_due = self.is_due();
        let Self { files, span_ns: Some(span_ns), .. } = self else { return life };
        let mount = move |is_wrong: bool| {
            let text =
                |both: &[String; 2]| fill_placeholders(&both[usize::from(is_wrong)], &sim::node::name());
            linux::inside::replace_texts(
                &files.iter().map(|(path, both)| (path.clone(), text(both))).collect(),
            );
        };
        Box::pin(async move {
            mount(is_due);
            if is_due {
                linux::inside::replace_texts(&texts);
                note_start();
            }
            let _mounting = sim::task::spawn(async move {
                for (at_ns, is_wrong) in [(span_ns.start, true), (span_ns.end, false)] {
                    if is_now(&(0..at_ns)) {
                        sleep(Duration::from_nanos(at_ns).saturating_sub(sim::control::now())).await;
                        mount(is_wrong);
                    }
                }
            });
            life.await;
        })
    }
}

/// Records that the current process starts with a wrong value. Its health is checked anew.
pub(crate) fn note_start() {
    crate::health::forget(&sim::node::name());
    sim::node::record(Fact::Note { text: misconfig::STARTED.to_owned() });
}

/// The command of a process of `role` that starts now; `None` if the role runs no program.
pub(crate) fn command<'a>(deployment: &'a Deployment, role: &str) -> Option<&'a str> {
    let run = deployment.program(role, RUN)?;
    Some(now(deployment, role, "next", "next-during").unwrap_or(run))
}

/// The environment of a process of `role` that starts now.
pub(crate) fn environment(deployment: &Deployment, role: &str) -> String {
    let usual = deployment.program(role, "env").unwrap_or_default();
    format!("{usual} {}", now(deployment, role, "bad-env", "bad-during").unwrap_or_default())
}

/// When rollouts begin.
pub(crate) fn starts_ns(deployment: &Deployment) -> impl Iterator<Item = u64> {
    let spans = |role| ["next-during", "bad-during"].map(|during| deployment.program(role, during));
    let spans = deployment.nodes.iter().flat_map(move |node| spans(&node.role)).flatten();
    spans.filter_map(|span| parse(span.split_once("..")?.0.trim()).ok())
}

/// The value of `key`, if the span in the key `during` includes this moment.
fn now<'a>(deployment: &'a Deployment, role: &str, key: &str, during: &str) -> Option<&'a str> {
    span_ns(deployment, role, during).filter(is_now).and(deployment.program(role, key))
}

fn span_ns(deployment: &Deployment, role: &str, during: &str) -> Option<Range<u64>> {
    let (from, to) = deployment.program(role, during)?.split_once("..")?;
    Some(parse(from.trim()).ok()?..parse(to.trim()).ok()?)
}

fn is_now(span_ns: &Range<u64>) -> bool {
    sim::node::stamp().is_some_and(|(now_ns, _)| span_ns.contains(&now_ns))
}
