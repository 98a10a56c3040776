//! What a product's servers do by themselves, as their logs show it.

/// Something that a server does now and then, such as an election or a snapshot. Its texts are parts of log lines.
#[derive(Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Activity {
    /// Its name, in the plural.
    pub name: &'static str,
    /// A node begins it. Without such a line, nothing can fall inside it.
    pub begins: &'static [&'static str],
    /// It is done. One node logs one such line each time, unless it is echoed.
    pub done: &'static [&'static str],
    /// A node that has begun it takes no further part.
    pub left: &'static [&'static str],
    /// Whether its peer may log the same line when it is done.
    pub is_echoed: bool,
}

/// What a line says of an [`Activity`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Phase {
    /// See [`Activity::begins`].
    Begins,
    /// See [`Activity::done`].
    Done,
    /// See [`Activity::left`].
    Left,
}

impl Activity {
    /// One of which the log has only the end.
    pub(super) const fn new(name: &'static str, done: &'static [&'static str]) -> Self {
        Self { name, begins: &[], done, left: &[], is_echoed: false }
    }

    pub(super) const fn after(self, begins: &'static [&'static str]) -> Self {
        Self { begins, ..self }
    }

    pub(super) const fn unless(self, left: &'static [&'static str]) -> Self {
        Self { left, ..self }
    }

    pub(super) const fn echoed(self) -> Self {
        Self { is_echoed: true, ..self }
    }

    /// What `line` says of it.
    pub fn phase(&self, line: &str) -> Option<Phase> {
        let phases = [(self.done, Phase::Done), (self.begins, Phase::Begins), (self.left, Phase::Left)];
        phases
            .into_iter()
            .find_map(|(texts, phase)| texts.iter().any(|text| line.contains(text)).then_some(phase))
    }
}
