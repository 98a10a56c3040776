//! The recipe of a dense run: the kinds of fault, the target, the triggers and the pace that it has drawn from its style.

use super::kind::Kind;
use super::style::{BURSTS, Kinds, Style, Target, Trigger};
use crate::fuzz::sweep::times::MILLISECOND;
use sim::duration_text::readable;
use sim::rng::Stream;
use std::collections::BTreeSet;

pub(super) struct Recipe {
    pub(super) style: &'static Style,
    /// One that is there twice is twice as likely.
    pub(super) kinds: Vec<Kind>,
    pub(super) target: Target,
    triggers: Vec<Trigger>,
    /// The unit of its times.
    pub(super) beat_ns: u64,
}

/// What a system and its earlier failures allow.
pub(super) struct Allowed<'a> {
    pub(super) kind: &'a dyn Fn(Kind) -> bool,
    pub(super) target: &'a dyn Fn(Target) -> bool,
    pub(super) trigger: &'a dyn Fn(Trigger) -> bool,
}

impl Recipe {
    /// Draws one for `style`, which has had `turn` runs before. A style whose kinds aren't allowed gets those of bursts.
    pub(super) fn draw(
        style: &'static Style,
        turn: usize,
        beat_ns: u64,
        allowed: &Allowed<'_>,
        rng: &mut Stream,
    ) -> Self {
        let kinds = kinds(style.kinds, turn, allowed.kind, rng);
        let kinds = kinds.or_else(|| self::kinds(BURSTS.kinds, turn, allowed.kind, rng)).unwrap_or_default();
        let targets =
            Vec::from_iter(style.targets.iter().copied().filter(|target| (allowed.target)(*target)));
        let target = rng.pick(&targets).copied().unwrap_or(Target::Any);
        let triggers = style.triggers.iter().filter(|(trigger, share)| {
            rng.chance(*share) && (allowed.trigger)(*trigger) && has_kind_for(*trigger, &kinds)
        });
        let triggers = triggers.map(|(trigger, _)| *trigger).collect();
        Self {
            style,
            kinds,
            target,
            triggers,
            beat_ns: (beat_ns * draw(&[2, 3, 4, 6], rng) / 4).next_multiple_of(MILLISECOND),
        }
    }

    pub(super) fn has(&self, trigger: Trigger) -> bool {
        self.triggers.contains(&trigger)
    }

    pub(super) fn kills(&self) -> Vec<Kind> {
        self.kinds.iter().copied().filter(|kind| kind.kills()).collect()
    }

    /// The recipe in one line. `rate_per_s` is the load of built-in clients.
    pub(super) fn words(&self, rate_per_s: Option<f64>) -> String {
        let mut parts = vec![format!("style {}", self.style.name)];
        if !self.kinds.is_empty() {
            let kinds =
                Vec::from_iter(BTreeSet::from_iter(self.kinds.iter().map(|kind| kind.word()))).join(", ");
            let target = match self.target {
                Target::Any => "any node",
                Target::Same => "mostly the same node",
                Target::Leader => "mostly the leader",
                Target::Several => "often several nodes",
            };
            parts.extend([
                format!("{kinds} on {target}"),
                format!("a time unit of {}", readable(self.beat_ns)),
            ]);
        }
        let moments = self.triggers.iter().map(|trigger| match trigger {
            Trigger::Calls => "system calls",
            Trigger::RareSteps => "rare file operations",
            Trigger::Operations => "operations",
            Trigger::Elections => "elections",
            Trigger::CatchUps => "catch-ups",
            Trigger::End => "the end",
        });
        let moments = Vec::from_iter(moments).join(", ");
        parts.extend((!moments.is_empty()).then(|| format!("aimed at {moments}")));
        parts.extend(rate_per_s.map(|rate_per_s| format!("a load of {rate_per_s}/s")));
        parts.join("; ")
    }
}

/// Whether one of these `kinds` can wait for `trigger`.
fn has_kind_for(trigger: Trigger, kinds: &[Kind]) -> bool {
    match trigger {
        Trigger::Calls | Trigger::RareSteps => kinds.iter().any(|kind| kind.kills()),
        Trigger::Elections => kinds.iter().any(|kind| !kind.hits_links()),
        Trigger::Operations | Trigger::CatchUps => !kinds.is_empty(),
        Trigger::End => true,
    }
}

/// A few kinds; `None` if each set has a restart that isn't allowed. With all kinds in each run, one would hide what another finds. So some runs
/// restart nothing, since a restart heals whatever is wrong in memory.
fn kinds(from: Kinds, turn: usize, is_allowed: &dyn Fn(Kind) -> bool, rng: &mut Stream) -> Option<Vec<Kind>> {
    let (restarts, mut others, counts) = match from {
        Kinds::Drawn { restarts, others, counts } => (rng.chance(restarts), others.to_vec(), counts),
        Kinds::InTurn(sets) => {
            let sets = sets.iter().filter(|set| set.iter().all(|kind| !kind.restarts() || is_allowed(*kind)));
            return sets
                .cycle()
                .nth(turn)
                .map(|set| set.iter().copied().filter(|kind| is_allowed(*kind)).collect());
        }
    };
    let (mut kills, mut stops) = (Kind::KILLS.to_vec(), vec![Kind::Stop]);
    for kinds in [&mut others, &mut kills, &mut stops] {
        kinds.retain(|kind| is_allowed(*kind) && (restarts || !kind.restarts()));
        rng.shuffle(kinds);
    }
    kills.truncate(draw(&[1, 2], rng));
    stops.truncate(rng.chance(0.7).into());
    others.truncate(draw(if kills.is_empty() { &[2, 3, 4] } else { counts }, rng));
    Some([kills, stops, others].concat())
}

pub(super) fn draw<T: Copy>(choices: &[T], rng: &mut Stream) -> T {
    *rng.pick(choices).expect("there are choices")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn recipes(is_allowed: &dyn Fn(Kind) -> bool) -> Vec<Recipe> {
        let allowed =
            Allowed { kind: is_allowed, target: &|_| true, trigger: &|trigger| trigger != Trigger::End };
        let rng = &mut Stream::named(0, "recipes");
        let all = Style::all().flat_map(|style| (0..40).map(move |turn| (style, turn)));
        all.map(|(style, turn)| Recipe::draw(style, turn, 1_000_000_000, &allowed, rng)).collect()
    }

    #[test]
    fn no_recipe_has_what_is_not_allowed() {
        for recipe in recipes(&|kind| !kind.kills() && !kind.hits_links()) {
            let has_one = recipe.kinds.iter().any(|kind| kind.kills() || kind.hits_links());
            assert!(!has_one && !recipe.has(Trigger::End), "{}", recipe.words(None));
        }
    }

    #[test]
    fn some_bursts_restart_nothing() {
        let bursts =
            Vec::from_iter(recipes(&|_| true).into_iter().filter(|recipe| recipe.style.name == "bursts"));
        let gentle = bursts.iter().filter(|recipe| !recipe.kinds.iter().any(|kind| kind.restarts())).count();
        assert!(
            (4..20).contains(&gentle) && bursts.iter().all(|recipe| !recipe.kinds.is_empty()),
            "{gentle}"
        );
    }
}
