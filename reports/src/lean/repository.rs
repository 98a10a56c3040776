//! `doctor` checks no repository.

pub(super) fn checks(_: &crate::program::Program) -> Vec<super::Check> {
    Vec::new()
}
