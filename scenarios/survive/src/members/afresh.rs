//! Starts the new version on empty disks, under the faults that `fuzz` gives it. Those are aimed at messages and leaders, which
//! the steps of a rollout aren't, and some settings count only at a first start.
//!
//! The books of these runs say which programs the load checks. No step could have noticed the change of another.

use super::amounts::exceeds;
use super::course::{Afresh, Harm, Kind, OF_REQUESTS};
use super::trial::Trial;
use crate::logs::short;
use anyhow::Result;
use invariants::Verdict;
use invariants::books::{Books, Standing, Subject};
use scenarios::runner::LawReport;
use sim::description::map::{Map, Traffic};
use sim::description::{System, Work};
use sim::plan::Plan;
use std::collections::BTreeMap;

/// This many neighbouring seeds have each fault of a pipeline once.
pub(super) const ROUND: usize = 3;

/// Starts a plan without faults, and gives its map, or else why it doesn't start.
pub type Mapping<'a> = &'a dyn Fn(&Plan) -> Result<Result<Map, String>>;

/// The seeds of two rounds, the first of which has `seed`. The second one only confirms a harm.
pub fn seeds(seed: u64) -> impl Iterator<Item = u64> {
    let round = ROUND as u64;
    (0..2 * round).map(move |later| (seed - seed % round).wrapping_add(later))
}

/// The runs of one version.
#[derive(Default)]
struct Runs {
    /// Each with the stored run that shows it.
    harms: Vec<(Harm, Option<String>)>,
    books: Vec<Books>,
    /// Why one of them has no verdict.
    obstacle: Option<String>,
}

impl Runs {
    /// The requests or messages that are hit by the harms of the kinds which are `alike`.
    fn amount(&self, alike: impl Fn(&Kind) -> bool) -> u64 {
        self.harms.iter().filter(|(harm, _)| alike(&harm.kind)).map(|(harm, _)| harm.amount).sum()
    }

    /// Those of its harms that chance can't make of the `old` version's.
    fn worse_than<'a>(&'a self, old: &'a Self) -> impl Iterator<Item = &'a (Harm, Option<String>)> {
        self.harms.iter().filter(|(harm, _)| {
            exceeds(self.amount(|own| *own == harm.kind), old.amount(|own| *own == harm.kind))
        })
    }
}

/// `harm` without the name of the effect that messages lack, which the versions may call differently.
fn without_effect(mut harm: Harm) -> Harm {
    if let Kind::Law(law, shape) = &mut harm.kind
        && *law == invariants::messages::LAW.name
    {
        *shape = Vec::from_iter(shape.split(": ").take(2)).join(": ");
    }
    harm
}

fn has_same_law(one: &Kind, other: &Kind) -> bool {
    matches!((one, other), (Kind::Law(one, _), Kind::Law(other, _)) if one == other)
}

impl Trial<'_> {
    /// See [the module](self).
    pub(super) fn afresh(&self, map: Mapping<'_>) -> Result<Afresh> {
        (self.tell)("starting the new version afresh, under faults …");
        let mut afresh = Afresh::default();
        let unstarted = |why: &str| {
            let why = short(&format!("the new version has no verdict if it starts on empty disks: {why}"));
            Afresh { gaps: [("first start".to_owned(), why)].into(), ..Afresh::default() }
        };
        let map = match map(&self.with_mount_points(self.members().plans[1].clone()))? {
            Ok(map) => map,
            Err(why) => return Ok(unstarted(&why)),
        };
        let [mut old, mut new] = [Runs::default(), Runs::default()];
        self.play(&mut new, 1, 0, &map)?;
        if let Some(why) = &new.obstacle {
            return Ok(unstarted(why));
        }
        afresh.has_faults = self.rehearsal.seeded[1].iter().take(ROUND).any(|plan| !plan.faults.is_empty());
        afresh.gaps = self.gaps(&new.books, &map);
        if !new.harms.is_empty() {
            (self.tell)("giving the old version the same faults …");
            self.play(&mut old, 0, 0, &map)?;
        }
        if new.worse_than(&old).next().is_none() {
            return Ok(afresh);
        }
        (self.tell)("repeating that with further seeds …");
        let first = new.harms.len();
        self.play(&mut new, 1, 1, &map)?;
        self.play(&mut old, 0, 1, &map)?;
        let mut doubt = None;
        for (harm, run) in new.worse_than(&old) {
            // If the old version violates the same law, chance decides in which shapes.
            let is_new_law = old.amount(|own| has_same_law(own, &harm.kind)) == 0;
            let is_alike = |(own, _): &&(Harm, _)| {
                own.kind == harm.kind || is_new_law && has_same_law(&own.kind, &harm.kind)
            };
            let rounds: [&[_]; 2] = new.harms.split_at(first).into();
            let is_repeated = rounds.iter().all(|round| round.iter().any(|one| is_alike(&one)));
            if is_repeated && old.obstacle.is_none() {
                return Ok(Afresh { harm: Some(harm.clone()), run: run.clone(), ..afresh });
            } else if is_new_law || is_repeated {
                let what = harm.evidence.first().unwrap_or(&harm.what);
                doubt.get_or_insert_with(|| {
                    format!("some seeds of the new version show this, which may be chance: {what}")
                });
            }
        }
        afresh.gaps.extend(doubt.map(|why| ("seeds".to_owned(), why)));
        Ok(afresh)
    }

    /// `plan` with the folders to which the change moves volumes. Docker makes those, and the host's package doesn't.
    fn with_mount_points(&self, mut plan: Plan) -> Plan {
        for role in &self.members().roles {
            let pairs = self.members().replacements.get(&format!("{role}.inherits"));
            for pair in pairs.and_then(|pairs| programs::words(pairs)).unwrap_or_default() {
                if let Some((_, to)) = pair.split_once(':').filter(|(from, to)| from != to) {
                    let folders = plan.settings.entry(format!("{role}.folders")).or_default();
                    folders.push(' ');
                    folders.push_str(&sim::text::quoted(to));
                }
            }
        }
        plan
    }

    /// Adds the runs of a `round` of the version with the index `version`.
    fn play(&self, runs: &mut Runs, version: usize, round: usize, map: &Map) -> Result<()> {
        for mut plan in self.rehearsal.seeded[version].iter().skip(round * ROUND).take(ROUND).cloned() {
            map.put(&mut plan.settings);
            // The keys `next` and `bad-env` make a new version of the same file.
            let own = &self.members().plans[1].settings;
            let keys = self
                .members()
                .roles
                .iter()
                .flat_map(|role| ["run", "env"].map(|key| format!("{role}.{key}")));
            let keys =
                keys.filter(|_| version == 1).filter_map(|key| Some((key.clone(), own.get(&key)?.clone())));
            plan.settings.extend(keys);
            let plan = if version == 1 { self.with_mount_points(plan) } else { plan };
            let (observed, report, cut) = self.observe(plan, version == 1)?;
            if let Some(why) = cut.map(|cut| cut.to_string()).or(report.nothing_served.clone()) {
                runs.obstacle = Some(why);
                break;
            }
            // Here no stage compares the failed requests, and a failover that never comes shows only as an outage.
            let counts = |law: &&LawReport| {
                !law.expected.allows(Verdict::Violated)
                    && (law.law.name == "outages" || !OF_REQUESTS.contains(&law.law.name))
            };
            let run = report.stored.as_ref().map(|stored| stored.name());
            let harms = observed.violations_of(report.laws.iter().filter(counts), [0, u64::MAX]);
            runs.harms.extend(harms.into_iter().map(|harm| (without_effect(harm), run.clone())));
            runs.books.push(report.books().clone());
        }
        Ok(())
    }

    /// The changed roles that the load doesn't check, and the other gaps of the `books`.
    fn gaps(&self, books: &[Books], map: &Map) -> BTreeMap<String, String> {
        let gaps = books.iter().flat_map(Books::gaps);
        let mut gaps = BTreeMap::from_iter(
            gaps.map(|(subject, why)| (subject.to_string(), format!("{subject} is not judged: {why}"))),
        );
        let system = System::of(&self.members().plans[1]);
        let is_judged = |role: &str| {
            let mut entries = books.iter().flat_map(Books::entries);
            entries.any(|one| {
                one.subject == Subject::Program(role.to_owned()) && one.standing == Standing::Judged
            })
        };
        let is_checked = |role: &str| {
            let is_product = system.role(role).is_some_and(|role| role.product.is_some());
            let is_called = map.links.iter().any(|link| link.to == role);
            let prepares = system.ends(role)
                && map.links_of(role).any(|link| link.traffic >= Traffic::Writes && is_judged(&link.to));
            // Nobody reads from a pipeline's spare replica.
            prepares || is_judged(role) && (is_called || !is_product || system.workload.work != Work::Flows)
        };
        let changed = self.members().roles.iter().filter(|role| map.programs.contains_key(*role));
        for role in changed.filter(|role| !is_checked(role)) {
            let why = format!(
                "no request or message checks the work of {role}, so no step could notice its change"
            );
            gaps.entry(role.clone()).or_insert(why);
        }
        gaps
    }
}
