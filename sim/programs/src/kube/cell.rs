//! What a kubelet and the process of one container's node tell each other.

use sim::control;
use sim::history::NodeIndex;
use std::task::Waker;
use std::time::Duration;

/// The node of one container in one slot.
#[derive(Default)]
pub(super) struct Cell {
    /// Whether the container should run.
    pub(super) is_wanted: bool,
    /// When it is killed, once it has been told to stop.
    pub(super) deadline: Option<Duration>,
    /// Whether its stop signal waits for other containers.
    pub(super) is_held: bool,
    /// Whether its disk is that of an earlier pod.
    pub(super) is_stale: bool,
    /// How far the container is, and the number of the process that says so.
    phase: (Phase, u32),
    /// The failures that the control plane hasn't heard of.
    pub(super) failures: u32,
    pub(super) waker: Option<Waker>,
}

/// How far a container is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Phase {
    /// It doesn't run: not yet, or it waits for its restart.
    #[default]
    Waiting,
    /// It runs, and its startup probe hasn't passed.
    Starting,
    Started,
    Ready,
    /// It has ended for good, and perhaps well.
    Ended(bool),
}

impl Cell {
    /// How far the container on `node` is.
    pub(super) fn phase(&self, node: NodeIndex) -> Phase {
        match self.phase {
            (phase @ Phase::Ended(_), _) => phase,
            (phase, process) if control::process(node) == Some(process) => phase,
            _ => Phase::Waiting,
        }
    }

    pub(super) fn set_phase(&mut self, node: NodeIndex, phase: Phase) {
        self.phase = (phase, control::process(node).unwrap_or(0));
    }

    /// The cell without a container. If its disk `is_given_up`, the next one gets an empty disk.
    pub(super) fn renewed(&self, is_given_up: bool) -> Self {
        Self { is_stale: self.is_stale || is_given_up, ..Self::default() }
    }

    pub(super) fn wake(&mut self) {
        self.waker.take().into_iter().for_each(Waker::wake);
    }

    /// Whether no program runs on `node`.
    pub(super) fn is_quiet(&self, node: NodeIndex) -> bool {
        matches!(self.phase(node), Phase::Waiting | Phase::Ended(_))
    }
}
