//! Judges the pages that users found in the run without faults.

use super::{Start, health};
use crate::logs::short;
use crate::seen::Watching;
use programs::clients::{FAILING_PAGES, HOME_ANSWER, LANDING_PAGE, LOOPING_PAGES};
use std::collections::BTreeMap;

/// What clients have found wrong.
pub(super) struct Pages {
    failing: Vec<String>,
    looping: Vec<String>,
    /// The page at which all visits end.
    landing: Option<String>,
    /// If no page answers with success: the status of `/`, and where it redirects to.
    home: Option<(u32, String)>,
}

impl Pages {
    /// Takes them out of what clients have `found`, so that only settings are left.
    pub(super) fn take(found: &mut BTreeMap<String, String>) -> Self {
        let mut paths =
            |key| found.remove(key).unwrap_or_default().split_whitespace().map(str::to_owned).collect();
        let (failing, looping) = (paths(FAILING_PAGES), paths(LOOPING_PAGES));
        let home = found.remove(HOME_ANSWER).and_then(|text| {
            let (status, location) = text.split_once(' ')?;
            Some((status.parse().ok()?, short(location)))
        });
        Self { failing, looping, landing: found.remove(LANDING_PAGE), home }
    }

    /// Adds warnings and findings to `start`. Or says why a survey would mislead: users only visit pages, of which `working` is
    /// the number, and the home page or most others fail.
    pub(super) fn judge(
        self,
        working: usize,
        watching: &Watching,
        start: &mut Start,
    ) -> Result<(), Vec<String>> {
        let Self { failing, looping, landing, home } = self;
        let named = |paths: &[String], what| {
            (!paths.is_empty()).then(|| format!("these pages {what}: {}", paths.join(", ")))
        };
        let mut defects: Vec<String> = named(&failing, "give status 500 or above")
            .into_iter()
            .chain(named(&looping, "redirect in a loop"))
            .collect();
        // Other statuses may be right for a visitor without a login, or for an API without a page at `/`.
        let refusal =
            home.as_ref().map(|(status, _)| *status).filter(|status| matches!(status, 400 | 421 | 426));
        defects.extend(refusal.map(|status| {
            format!("`/` gives status {status}, and no page works: `--set workload.http-headers=…` sends another `host`")
        }));
        let is_home_broken = refusal.is_some() || failing.iter().chain(&looping).any(|path| path == "/");
        let errors = watching
            .logs
            .last_errors()
            .into_iter()
            .map(|(node, line)| format!("{node} says: {}", short(&line)));
        if working > 0 && (is_home_broken || failing.len() + looping.len() > working) {
            let hint = "to ask only the pages that work, name them: `--set workload.pages=PATH`".to_owned();
            return Err(defects.into_iter().chain(errors).chain([hint]).collect());
        }
        if is_home_broken {
            start.broken.push(health::broken_home(defects.iter().cloned().chain(errors.take(2)).collect()));
        }
        start.warnings.extend(defects);
        start.warnings.extend(landing.map(|page| {
            format!("all pages redirect to {page}, so clients test only that one: does the application wait for a setup or login? `traffic` and `prepare` can get past it")
        }));
        start.warnings.extend(home.map(|(status, location)| match &*location {
            "" => format!(
                "no page was found, and `/` gives status {status}: clients test only that the server answers"
            ),
            _ => format!(
                "`/` redirects to {location}, where clients can't follow: they test only that redirection"
            ),
        }));
        Ok(())
    }
}
