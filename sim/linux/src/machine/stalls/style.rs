//! How a seed stalls. No single way finds all races: some need one long stall at a rare site, some a short one at the right visit
//! of a hot site, and some several threads at certain places.

use super::choice::mix;

pub(super) struct Style {
    /// By [class](super::choice::Class), one of so many sites is chosen; 0 for none.
    pub(super) one_in: [u64; 4],
    /// On average, one of so many samples is a stall.
    pub(super) gap: u64,
    /// With 0, all samples are equally likely to be that one, and with 1 all sites. With 2, rare sites get most stalls.
    pub(super) rarity: u64,
    /// Whether a thread with few samples gets as many stalls as one with many.
    pub(super) is_fair: bool,
    /// The longest stall is halved so often: the least number, and how many numbers there are.
    pub(super) halvings: (u64, u64),
    /// Another thread may take a stall over, which is so many times rarer than a new stall; 0 for never. Computing takes no time,
    /// so without that, the others would finish all their work during the first stall.
    pub(super) relief: u64,
    /// Whether that needs a much rarer site. Otherwise a stall in a rare branch ends just when another thread takes that branch too.
    pub(super) is_firm: bool,
    /// An instruction is sampled at each of this many visits, before pauses begin.
    pub(super) eager: u32,
    /// What each further visit adds to the time until a trap returns.
    pub(super) backoff_ns: u64,
}

impl Style {
    pub(super) fn of(key: u64) -> Self {
        let draw = |purpose: u64, all: &[u64]| all[(mix(mix(key) ^ purpose) % all.len() as u64) as usize];
        let mixed = Self {
            one_in: [draw(2, &[1, 1, 2, 4]), draw(3, &[0, 0, 4, 16]), draw(4, &[0, 2, 4, 16]), 1],
            gap: draw(5, &[4, 8, 16, 32]),
            rarity: draw(6, &[1, 1, 2]),
            is_fair: draw(7, &[0, 1]) == 1,
            halvings: (0, 8),
            relief: draw(8, &[0, 4, 16]),
            is_firm: false,
            eager: draw(9, &[16, 64]) as u32,
            backoff_ns: 50_000 * draw(10, &[1, 2, 4, 8]),
        };
        let [_, runtime, calls, memory] = mixed.one_in;
        let all_code = [1, runtime, calls, memory];
        match mix(mix(key) ^ 1) % 12 {
            0 => mixed,
            // Threads take turns every few sites, as if they ran side by side.
            1..5 => Self { gap: draw(5, &[3, 6, 12, 24]), halvings: (2, 4), relief: 1, eager: 512, ..mixed },
            // A thread waits in a branch that is seldom taken, while others do many rounds.
            5..8 => Self {
                one_in: all_code,
                gap: 16,
                rarity: 2,
                halvings: (1, 2),
                relief: 1,
                is_firm: true,
                eager: 512,
                ..mixed
            },
            // Others have the time for slow work, such as a write to the disk.
            8..10 => Self { one_in: all_code, halvings: (0, 1), relief: 0, is_fair: true, ..mixed },
            // Others run on during each stall. So a site stalls at many of its visits only if few others do.
            _ => Self {
                one_in: [32, 0, 32, 1],
                gap: 2,
                rarity: 0,
                halvings: (4, 3),
                relief: 0,
                eager: 512,
                ..mixed
            },
        }
    }
}
