//! No survey has left a page or a finding.

pub(crate) mod kept {
    use std::path::{Path, PathBuf};

    pub(crate) fn latest(_: &Path) -> Option<PathBuf> {
        None
    }
}

pub(crate) mod experiments {
    pub(crate) fn html(_: &crate::past::PastRun, _: &str) -> Option<String> {
        None
    }
}

pub(crate) mod diagram {
    pub(crate) const STYLE: &str = "";

    pub(crate) struct Story {
        pub(crate) headline: String,
    }

    pub(crate) fn stored(_: &crate::past::PastRun) -> Vec<Story> {
        Vec::new()
    }

    pub(crate) fn section(_: &mut render::markup::Markup, _: &Story, _: bool) {}
}
