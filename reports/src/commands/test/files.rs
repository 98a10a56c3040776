//! Joins the files of several strategies, each of which writes to the paths of the command line.
#![expect(clippy::disallowed_methods, reason = "reports are files of the machine")]

use crate::cli::CampaignArgs;
use anyhow::{Context, Result};
use serde_json::Value;
use std::path::Path;

/// Joins the text of an earlier strategy and that of a later one.
type Join = fn(&str, &str) -> Option<String>;

/// A file, and what the strategies so far have written to it.
pub(super) struct File<'a> {
    path: &'a Path,
    join: Join,
    text: Option<String>,
}

impl<'a> File<'a> {
    pub(super) fn all(arguments: &'a CampaignArgs) -> Vec<Self> {
        let CampaignArgs { junit, sarif, code_quality, adopt, .. } = arguments;
        let all: [(_, Join); 4] = [
            (junit, render::junit::joined),
            (sarif, |one, other| {
                joined(one, other, &["/runs/0/results", "/runs/0/tool/driver/rules", "/runs/0/invocations"])
            }),
            (code_quality, |one, other| joined(one, other, &[""])),
            (adopt, |one, other| joined(one, other, &["/distinct"])),
        ];
        all.into_iter()
            .filter_map(|(path, join)| Some(Self { path: path.as_deref()?, join, text: None }))
            .collect()
    }

    /// Adds the earlier strategies to what one has just written.
    pub(super) fn join(&mut self) -> Result<()> {
        let Ok(last) = std::fs::read_to_string(self.path) else { return Ok(()) };
        let earlier = self.text.as_ref().filter(|earlier| **earlier != last);
        let all = earlier.and_then(|earlier| (self.join)(earlier, &last));
        if let Some(all) = &all {
            std::fs::write(self.path, all)
                .with_context(|| format!("`{}` cannot be written", self.path.display()))?;
        }
        self.text = all.or(Some(last));
        Ok(())
    }
}

/// The JSON of `earlier`, with the further items that `later` has in these `lists`.
fn joined(earlier: &str, later: &str, lists: &[&str]) -> Option<String> {
    let (mut all, later): (Value, Value) =
        (serde_json::from_str(earlier).ok()?, serde_json::from_str(later).ok()?);
    // Two strategies may show one finding by different runs.
    let identity = |item: &Value| {
        let keys = ["partialFingerprints", "fingerprint", "id"];
        keys.iter().find_map(|key| item.get(key)).unwrap_or(item).clone()
    };
    for list in lists {
        let items = all.pointer_mut(list)?.as_array_mut()?;
        let known = Vec::from_iter(items.iter().map(identity));
        items.extend(
            later.pointer(list)?.as_array()?.iter().filter(|item| !known.contains(&identity(item))).cloned(),
        );
    }
    Some(format!("{all:#}\n"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_finding_of_two_strategies_is_listed_once() {
        let file = |findings: &[(&str, u8)]| {
            let findings = findings.iter().map(|(cause, seed)| json!({"fingerprint": cause, "seed": seed}));
            json!({"distinct": Vec::from_iter(findings)})
        };
        let [seeds, sweep] =
            [file(&[("lost", 1)]), file(&[("lost", 7), ("stale", 8)])].map(|file| file.to_string());
        let all: Value = serde_json::from_str(&joined(&seeds, &sweep, &["/distinct"]).unwrap()).unwrap();
        assert_eq!(all, file(&[("lost", 1), ("stale", 8)]));
    }
}
