//! Whether the work of each operation is done exactly once, hop by hop. A *gap* is one fault at one hop.

use crate::answer::{Answer, Outcome};
use invariants::effects::Damage;
use judge::timeline::Late;
use judge::{Hop, Topic};
use serde::{Deserialize, Serialize};

/// A question about a gap.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Gap {
    pub(crate) id: String,
    pub(crate) topic: Topic,
}

/// The numbers of some gaps, by what became of the work.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Counts {
    /// It was done once. A request without success may have had no effect instead.
    pub once: usize,
    /// All or a part of it was never done.
    pub lost: usize,
    /// An effect came more than once.
    pub doubled: usize,
    /// It was done once, after a lease or a retry.
    pub late: usize,
    /// There is another finding, or a mild one.
    pub other: usize,
    /// The question has no answer, or not all could be seen.
    pub not_judged: usize,
}

/// The hops of one operation.
#[derive(Clone, Debug, Serialize)]
#[serde(rename_all = "kebab-case")]
pub struct Route<'a> {
    /// Its name.
    pub operation: &'a str,
    /// In their order.
    pub hops: Vec<(&'a Hop, Counts)>,
    /// Those of all hops.
    pub total: Counts,
    /// The longest time until late work was done.
    pub latest: Option<Late>,
}

impl Counts {
    /// The number of those with a verdict.
    pub fn judged(self) -> usize {
        self.once + self.lost + self.doubled + self.late + self.other
    }

    fn add(&mut self, answer: Option<&Answer>) {
        let broken = answer.into_iter().flat_map(|answer| &answer.broken).find(|one| one.severity().fails());
        let count = match (
            answer.map(|answer| (answer.outcome, answer.late)),
            broken.and_then(|one| one.damage.as_ref()),
        ) {
            (Some((Outcome::Failed, _)), Some((Damage::Lost | Damage::HalfDone, _))) => &mut self.lost,
            (Some((Outcome::Failed, _)), Some((Damage::DoneTwice, _))) => &mut self.doubled,
            (Some((Outcome::Failed, _)), _) => &mut self.other,
            (Some((Outcome::Survived, Some(_))), _) => &mut self.late,
            (Some((Outcome::Survived, None)), _) => &mut self.once,
            _ => &mut self.not_judged,
        };
        *count += 1;
    }
}

/// The operations of which `answers` judge a gap, those with a loss or a duplicate first. `usual` has the gaps of a whole survey.
pub fn routes<'a>(usual: &'a [Gap], answers: &'a [Answer]) -> Vec<Route<'a>> {
    let answered = answers.iter().filter_map(|answer| Some((answer.topic.as_ref()?, Some(answer))));
    let open = usual.iter().filter(|gap| answers.iter().all(|answer| answer.id != gap.id));
    let mut routes: Vec<Route<'_>> = Vec::new();
    for (Topic { operation, hop, .. }, answer) in answered.chain(open.map(|gap| (&gap.topic, None))) {
        let Some(hop) = hop else { continue };
        let at = routes.iter().position(|route| route.operation == operation).unwrap_or_else(|| {
            routes.push(Route { operation, hops: Vec::new(), total: Counts::default(), latest: None });
            routes.len() - 1
        });
        let Route { hops, total, latest, .. } = &mut routes[at];
        let at = hops.iter().position(|(own, _)| *own == hop).unwrap_or_else(|| {
            hops.push((hop, Counts::default()));
            hops.len() - 1
        });
        hops[at].1.add(answer);
        total.add(answer);
        let late = answer.filter(|answer| answer.outcome == Outcome::Survived).and_then(|answer| answer.late);
        *latest = latest.iter().copied().chain(late).max_by_key(|late| late.after);
    }
    routes.retain(|route| {
        answers
            .iter()
            .filter_map(|one| one.topic.as_ref())
            .any(|one| one.hop.is_some() && one.operation == route.operation)
    });
    routes.iter_mut().for_each(|route| route.hops.sort_by_key(|(hop, _)| hop.position));
    routes.sort_by_key(|route| route.total.lost + route.total.doubled == 0);
    routes
}
