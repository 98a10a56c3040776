//! Built-in examples: public outages as patches of one small shop, each with the patch that fixes it.

use super::document::Source;
use std::path::Path;

/// An outage that a team has written about.
#[derive(Clone, Copy, Debug)]
pub struct Story {
    /// Its name, such as `kubernetes/ravelin`. With `-fixed`, it has its fix.
    pub name: &'static str,
    /// The ID of the question that shows it.
    pub question: &'static str,
    manifest: &'static str,
    fix: &'static str,
}

macro_rules! stories {
    ($($name:literal $question:literal,)+) => {
        /// All stories.
        pub const STORIES: &[Story] = &[$(Story {
            name: concat!("kubernetes/", $name),
            question: $question,
            manifest: include_str!(concat!("../../stories/", $name, ".yaml")),
            fix: include_str!(concat!("../../stories/", $name, ".fix.yaml")),
        }),+];
    };
}

stories! {
    "apl" "rotated-secret:backend:secret/backend",
    "doordash" "slow-dependency:api:backend",
    "flagsmith" "drain:api",
    "lost-statefulset" "host-lost:backend",
    "mdn" "slow-dependency:api:backend",
    "memex" "drain:api:worst",
    "moonlight" "host-lost:api:worst",
    "pusher" "bad-configmap:api:configmap/settings",
    "ravelin" "rollout:api",
    "stuck-rollback" "bad-image:backend",
}

impl Story {
    /// The story that `path` names, unless a file has that name, and whether it has its fix.
    pub fn at(path: &Path) -> Option<(&'static Self, bool)> {
        let name = path.to_str().filter(|_| !path.exists())?;
        let plain = name.strip_suffix("-fixed");
        Some((STORIES.iter().find(|story| story.name == plain.unwrap_or(name))?, plain.is_some()))
    }

    /// What happened, and who tells it.
    pub fn why(&self) -> String {
        Vec::from_iter(self.manifest.lines().map_while(|line| line.strip_prefix("# "))).join(" ")
    }

    /// Its manifests, and their patches.
    pub(super) fn sources(&self, is_fixed: bool) -> (Vec<Source>, Vec<Source>) {
        let source = |text: &str| Source { name: self.name.to_owned(), file: None, text: text.to_owned() };
        let patches = [self.manifest].into_iter().chain(is_fixed.then_some(self.fix));
        (vec![source(include_str!("../../stories/shop.yaml"))], patches.map(source).collect())
    }
}
