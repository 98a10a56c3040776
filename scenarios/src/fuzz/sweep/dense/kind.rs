//! The kinds of fault that dense runs draw.

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    Crash,
    PowerLoss,
    Stop,
    Pause,
    Clock,
    StuckDisk,
    SlowDisk,
    FullDisk,
    Isolate,
    CutOneLink,
    Clog,
    Delay,
}

impl Kind {
    pub(super) const KILLS: [Self; 2] = [Self::Crash, Self::PowerLoss];

    /// The word of its faults in a plan.
    pub(super) fn word(self) -> &'static str {
        match self {
            Self::Crash => "crash",
            Self::PowerLoss => "power-loss",
            Self::Stop => "graceful-stop",
            Self::Pause => "pause",
            Self::Clock => "clock-step",
            Self::StuckDisk => "stuck-disk",
            Self::SlowDisk => "slow-disk",
            Self::FullDisk => "full-disk",
            Self::Isolate | Self::CutOneLink => "cut",
            Self::Clog => "clog",
            Self::Delay => "delay",
        }
    }

    pub(super) fn kills(self) -> bool {
        Self::KILLS.contains(&self)
    }

    /// Whether a node starts anew after it. A program may need that after a failed write, so a full disk ends with a crash.
    pub(super) fn restarts(self) -> bool {
        self.kills() || matches!(self, Self::Stop | Self::FullDisk)
    }

    pub(super) fn hits_links(self) -> bool {
        matches!(self, Self::Isolate | Self::CutOneLink | Self::Clog | Self::Delay)
    }

    pub(super) fn hits_disks(self) -> bool {
        matches!(self, Self::StuckDisk | Self::SlowDisk | Self::FullDisk)
    }
}
