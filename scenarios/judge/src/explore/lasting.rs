//! Lists the experiments whose cause stays, and hands each to the module of its subject: poison, overload, startup, failovers or conditions.

use super::aftermath::{Kind, Listed, Report};
use super::startup::Interruption;
use super::{Lab, Skip};
use crate::requests::damage::{self, Poison};
use crate::study::Experiment;

impl Lab {
    /// The requests of the same operation before `exchange`.
    fn earlier_like(&self, exchange: usize) -> impl Iterator<Item = usize> {
        let names = &self.operations.names;
        (0..exchange).filter(move |other| names[*other] == names[exchange] && self.is_fit(*other))
    }

    /// The damaged forms of `exchange` by field: all of an example, and else those of the fields that no earlier request has.
    fn new_damage(&self, exchange: usize) -> Vec<Vec<Poison>> {
        let of = |index: usize| damage::all(&self.exchange(index).request, &self.operations.names[index]);
        let mut own = of(exchange);
        let (recorded, name) = (self.exchange(exchange), &self.operations.names[exchange]);
        let unusual = damage::of_values(&recorded.request, name);
        own.iter_mut().zip(unusual).for_each(|(field, more)| field.extend(more));
        let related = super::rivals::related(recorded).filter(|_| !recorded.is_read());
        let relation =
            related.map(|[one, other]| damage::of_relation(&recorded.request, name, [&one, &other]));
        own.extend(relation.filter(|all| !all.is_empty()));
        if !self.examples().contains(&exchange) {
            for earlier in self.earlier_like(exchange).map(|index| of(index).concat()) {
                own.retain(|field| {
                    field.iter().any(|one| earlier.iter().all(|other| other.field != one.field))
                });
            }
        }
        own
    }

    /// The first read stands for the others in what a framework parses. A file may have a server of its own.
    fn encoding_damage(&self, exchange: usize) -> Vec<Vec<Poison>> {
        let recorded = self.exchange(exchange);
        let mut fields = damage::of_encoding(&recorded.request, &self.operations.names[exchange]);
        let first = self.examples().into_iter().find(|index| self.exchange(*index).request.method == "GET");
        if first == Some(exchange)
            || recorded.path.is_empty()
            || recorded.response.header("accept-ranges").is_some()
        {
            fields.push(damage::of_browsers(&recorded.request));
        }
        fields.push(damage::of_protocol(&recorded.request));
        fields
    }

    fn with_requests(&self) -> Vec<Listed> {
        let examples = self.examples();
        let later =
            (0..self.operations.exchanges.len()).filter(|one| self.is_fit(*one) && !examples.contains(one));
        let poison = |(index, number): (usize, Option<usize>)| {
            (!self.new_damage(index).is_empty()).then(|| self.listed(index, Kind::Poison(number), false))
        };
        let first = examples.iter().map(|index| (*index, None)).filter_map(poison);
        let later = later.map(|index| (index, Some(self.earlier_like(index).count() + 1))).filter_map(poison);
        let mut all = Vec::from_iter(first.chain(self.rewinds(&examples)).chain(later));
        let cost = self.lasting_cost();
        all.iter_mut().for_each(|listed| listed.experiment.cost = cost);
        self.add_brief(&mut all, examples);
        all
    }

    /// Adds those that restart no application. They follow the first poison, and their sorts take turns.
    fn add_brief(&self, all: &mut Vec<Listed>, mut examples: Vec<usize>) {
        examples.retain(|index| {
            let recorded = self.exchange(*index);
            recorded.request.method != crate::requests::RUN && recorded.label.timer.is_zero()
        });
        let (rare, piles): (Vec<_>, Vec<_>) =
            self.listed_piles(&examples).into_iter().partition(|pile| pile.experiment.is_rare);
        let leaks = examples.iter().map(|index| self.brief(*index, Kind::Leak, self.has_password(*index)));
        let mut encoded = examples.clone();
        // A cache passes the answer to one client on to all.
        encoded.sort_by_key(|index| !self.exchange(*index).may_be_cached());
        let encodings = encoded.iter().map(|index| self.brief(*index, Kind::Encoding, false));
        let zeros = Vec::from_iter(self.listed_zeros(&examples));
        let sorts = [piles, leaks.collect(), encodings.collect(), zeros, all.split_off(all.len().min(1))];
        let mut turns = Vec::from_iter(sorts.into_iter().flat_map(|sort| sort.into_iter().enumerate()));
        turns.sort_by_key(|(turn, _)| *turn);
        all.extend(turns.into_iter().map(|(_, listed)| listed).chain(rare));
    }

    /// All, but for those with an operation that isn't `repeatable`.
    pub(super) fn lasting_experiments(&self, repeatable: impl Fn(usize) -> bool) -> Vec<Experiment> {
        let mut all = self.with_requests();
        all.retain(|listed| self.operation_of(listed.exchange).is_none_or(&repeatable));
        let cost = self.lasting_cost();
        let starts =
            self.interruptions().into_iter().map(|one| Experiment { cost: cost.max(one.cost), ..one });
        all.into_iter()
            .map(|listed| listed.experiment)
            .chain(starts)
            .chain(self.condition_experiments())
            .collect()
    }

    async fn with_request(&self, Listed { experiment, exchange, kind }: &Listed) -> Result<Report, Skip> {
        let (id, exchange) = (&experiment.id, *exchange);
        match kind {
            Kind::Poison(_) => self.with_poison(id, exchange, self.new_damage(exchange), false).await,
            Kind::Encoding => self.with_poison(id, exchange, self.encoding_damage(exchange), true).await,
            Kind::Pile(at) => self.with_pile(exchange, *at).await,
            Kind::Leak => self.with_repeats(exchange).await,
            Kind::Zeros(store) => self.with_zeros(exchange, store).await,
            Kind::Failover(store) => self.after_failover(exchange, store).await,
            Kind::Backup(store) => self.after_backup(exchange, store).await,
            Kind::Lag(_) => unreachable!("a lag has a comparison, and no report"),
        }
    }

    /// Makes the experiment `id`, and returns the JSON of its comparison.
    pub(super) async fn make_lasting(&self, id: &str) -> Result<String, Skip> {
        self.application.front.pinned.take();
        self.application.wire.borrow_mut().recorder.rest();
        let listed = self.with_requests().into_iter().find(|listed| listed.experiment.id == id);
        self.check_operations(listed.iter().filter_map(|listed| self.operation_of(listed.exchange))).await?;
        let report = match (listed, Interruption::of(id)) {
            (Some(Listed { exchange, kind: Kind::Lag(store), .. }), _) => {
                return Ok(self.json(&self.with_lag(exchange, store).await?));
            }
            (Some(listed), _) => match self.with_request(&listed).await {
                Err(Skip::NeedsFreshRun(_)) if self.regains_read(listed.exchange).await => {
                    self.with_request(&listed).await
                }
                report => report,
            },
            (None, Some(interruption)) => self.with_interrupted_start(&interruption).await,
            (None, None) => match self.condition(id) {
                Some(condition) => self.under(&condition).await,
                None => {
                    Err(Skip::NotApplicable("this run's recording has no such step or operation".to_owned()))
                }
            },
        };
        self.application.wire.borrow_mut().probe = None;
        crate::programs::judge_loops(false);
        if matches!(
            report,
            Ok(Report { trail: Some(_), .. }) | Err(Skip::NeedsFreshRun(_) | Skip::RateLimited)
        ) {
            self.is_harmed.set(true);
        }
        Ok(report?.json())
    }
}
