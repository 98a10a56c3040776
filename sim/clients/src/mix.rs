//! The mix of a workload: the operations that clients make beside their plain reads, writes or messages, and a product's options.

use super::pool::Pool;
use super::settings::{self, Settings};
use super::{About, Protocol, Trouble, revisions};
use sim::description::Workload;
use sim::history::{Fact, Id};
use sim::node::record;
use sim::rng::Stream;
use sim::stack::Choice;
use sim::time::{Instant, sleep, timeout};
use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// The word of `workload.operations` for all of them.
pub(super) const ALL: &str = "all";
/// The weight of a plain request among the operations.
const PLAIN_WEIGHT: u64 = 100;
/// The client of requests that are no user's, so their failures are no outage. The laws know this number.
pub(super) const TESTER: u32 = 2_000_000;
/// An operation may wait this long by itself, as a watch does.
pub(super) const WAITS_AT_MOST: Duration = Duration::from_secs(2);
/// The least time between two actions of an operator, so that the cluster serves in between.
const OPERATOR_PAUSE: Duration = Duration::from_secs(2);
/// Faults alone may explain fewer failures of an operation.
const FAILURES_LEAST: u32 = 5;
const RETRY_PAUSE: Duration = Duration::from_millis(250);

/// What clients can ask of a product.
pub(super) struct Repertoire {
    pub(super) operations: &'static [Operation],
    /// The options that keep the product's promise.
    pub(super) options: &'static [&'static str],
    /// Those that give it up, which no seed draws.
    pub(super) risky_options: &'static [&'static str],
}

impl Repertoire {
    pub(super) const PLAIN: Self = Self { operations: &[], options: &[], risky_options: &[] };
}

/// A kind of request.
#[derive(Debug)]
pub(super) struct Operation {
    pub(super) word: &'static str,
    /// How often it is made, against [`PLAIN_WEIGHT`].
    pub(super) weight: u64,
    pub(super) is_operators: bool,
}

/// Lists the operations of a product with their weights, and lets its connection make them. `first` makes what they need.
macro_rules! operations {
    (
        $(first $prepare:ident)?
        users { $($word:literal $weight:literal => $method:ident,)* }
        operators { $($operator_word:literal $operator_weight:literal => $operator_method:ident,)* }
    ) => {
        pub(super) const OPERATIONS: &[$crate::mix::Operation] = &[
            $($crate::mix::Operation { word: $word, weight: $weight, is_operators: false },)*
            $($crate::mix::Operation { word: $operator_word, weight: $operator_weight, is_operators: true },)*
        ];

        impl $crate::Operate for Connection {
            async fn get_ready(&mut self) -> Result<(), Trouble> {
                $(self.$prepare().await?;)?
                Ok(())
            }

            async fn operate(&mut self, word: &str, rng: &mut Stream) -> Result<(), Trouble> {
                match word {
                    $($word => self.$method(rng).await,)*
                    $($operator_word => self.$operator_method(rng).await,)*
                    _ => Err($crate::lacks(word)),
                }
            }
        }
    };
}
pub(super) use operations;

#[derive(Default)]
struct Shared {
    ids: u32,
    skipped: BTreeSet<String>,
    /// By operation, how often it has failed, and its latest error; `None` once it has succeeded.
    failures: BTreeMap<&'static str, Option<(u32, String)>>,
    operator_acted: Option<Instant>,
    is_prepared: bool,
    /// Until when an attempt to prepare is under way, the number of these, and their errors.
    preparing: Option<Instant>,
    attempts: usize,
    noted: BTreeSet<String>,
}

thread_local! {
    /// Each world has its own thread.
    static SHARED: RefCell<Shared> = RefCell::default();
}

/// A new id for a request of an operation.
pub(super) fn next_id() -> Id {
    SHARED.with_borrow_mut(|shared| {
        shared.ids += 1;
        Id::new(TESTER, shared.ids)
    })
}

/// Records once that `what` isn't tested.
pub(super) fn skip(what: &str, why: &str) {
    if SHARED.with_borrow_mut(|shared| shared.skipped.insert(what.to_owned())) {
        record(Fact::Skip { what: what.to_owned(), why: why.to_owned() });
    }
}

/// One of `items`, which aren't empty.
pub(super) fn one_of<T: Copy>(rng: &mut Stream, items: &[T]) -> T {
    *rng.pick(items).expect("there is a choice")
}

/// The operation of a request; `None` for a plain one.
///
/// All operations race, and the first that is enabled wins. So taking one out of the mix leaves the other requests as they were.
pub(super) fn pick(settings: &Settings, rng: &mut Stream) -> Option<&'static Operation> {
    // The operations of an adapter are all users' requests, which it draws itself.
    if settings.operations.is_empty() || settings.protocol == Protocol::Adapter {
        return None;
    }
    let mut arrival = |weight: u64| rng.exponential_ns(1_000_000_000 / weight);
    let plain = arrival(PLAIN_WEIGHT);
    let all = Vec::from_iter(
        settings.protocol.about().repertoire.operations.iter().map(|it| (arrival(it.weight), it)),
    );
    let enabled = all.into_iter().filter(|(at, it)| *at < plain && settings.makes(it.word));
    enabled.min_by_key(|(at, _)| *at).map(|(_, operation)| operation)
}

/// Awaits the `answer` to an operator's `request`, and records both.
pub(super) async fn recorded<T>(
    replica: String,
    request: String,
    answer: impl Future<Output = Result<T, Trouble>>,
) -> Result<T, Trouble> {
    let id = next_id();
    record(Fact::Invoke { id, replica, request });
    revisions::noting(id, answer.await).inspect(|_| revisions::done(id))
}

/// Makes `operation` once as request `id`, at any target. Its facts say what came of it.
pub(super) async fn make(id: Id, operation: &Operation, settings: &Settings, pool: &Pool, mut rng: Stream) {
    let name = format!("`{}`", operation.word);
    let is_due = SHARED.with_borrow_mut(|shared| {
        let rests =
            operation.is_operators && shared.operator_acted.is_some_and(|at| at.elapsed() < OPERATOR_PAUSE);
        let is_due = !rests && !shared.skipped.contains(&name);
        if is_due && operation.is_operators {
            shared.operator_acted = Some(Instant::now());
        }
        is_due
    });
    let Some(endpoint) = rng.pick(&settings.targets).filter(|_| is_due) else { return };
    // The clients of stores record each request of an operation themselves.
    let id = settings.protocol.is_broker().then_some(id);
    id.into_iter().for_each(|id| record(revisions::invocation(id, endpoint, operation.word)));
    let made = timeout(settings.timeout + WAITS_AT_MOST, async {
        let mut connection = pool.take(settings, endpoint).await?;
        // A sweep's faults may wait for this.
        sim::coverage::reach(operation.word);
        connection.operate(operation.word, &mut rng).await?;
        pool.give_back(endpoint, connection);
        Ok::<_, Trouble>(())
    });
    let made = made.await.unwrap_or_else(|_| Err(Trouble::unknown("no answer in time")));
    let error = || made.as_ref().err().map(|trouble| trouble.why().to_owned()).unwrap_or_default();
    id.into_iter().for_each(|id| record(Fact::Return { id, error: error() }));
    if let Err(trouble @ Trouble::Refused { .. }) = &made {
        skip(&name, trouble.why());
    }
    SHARED.with_borrow_mut(|shared| {
        let failures = shared.failures.entry(operation.word).or_insert(Some((0, String::new())));
        *failures =
            failures.take().zip(made.err()).map(|((count, _), last)| (count + 1, last.why().to_owned()));
    });
}

/// Records which operations aren't tested, since they have only ever failed.
pub(super) fn skip_failing() {
    for (word, failures) in SHARED.with_borrow_mut(|shared| std::mem::take(&mut shared.failures)) {
        if let Some((count @ FAILURES_LEAST.., last)) = failures {
            skip(
                &format!("`{word}`"),
                &format!("all its {count} attempts have failed, the last with: {last}"),
            );
        }
    }
}

/// Waits until the product has made what clients use, such as their topic, or until `end`. Returns whether it has.
/// One client asks at a time.
pub(super) async fn prepare(settings: &Settings, end: Instant) -> bool {
    while SHARED.with_borrow(|shared| !shared.is_prepared) && Instant::now() < end {
        let turn = SHARED.with_borrow_mut(|shared| {
            let is_free = shared.preparing.is_none_or(|until| until <= Instant::now());
            is_free.then(|| {
                shared.preparing = Some(Instant::now() + settings.timeout + WAITS_AT_MOST + RETRY_PAUSE);
                shared.attempts += 1;
                shared.attempts
            })
        });
        let Some(turn) = turn else {
            sleep(RETRY_PAUSE / 5).await;
            continue;
        };
        let endpoint = &settings.targets[turn % settings.targets.len()];
        let prepared = async { super::Connection::open(settings, endpoint).await?.prepare().await };
        let answer = timeout(settings.timeout + WAITS_AT_MOST, prepared).await;
        let news = SHARED.with_borrow_mut(|shared| {
            // After a refusal, the requests of users fail for the same reason.
            shared.is_prepared = matches!(answer, Ok(Ok(()) | Err(Trouble::Refused { .. })));
            shared.preparing = Some(Instant::now() + RETRY_PAUSE);
            answer.ok()?.err().filter(|trouble| shared.noted.insert(trouble.why().to_owned()))
        });
        if let Some(trouble) = news {
            record(Fact::Note { text: format!("clients wait for the cluster: {}", trouble.why()) });
        }
    }
    SHARED.with_borrow(|shared| shared.is_prepared)
}

/// Repeats `undo` in the background after `pause`, at one target after the other, until it succeeds. An operator's change
/// must not outlast its test, whatever faults meet it.
pub(super) fn undo_later<F>(
    settings: &Settings,
    pause: Duration,
    undo: impl Fn(Settings, settings::Endpoint) -> F + Send + 'static,
) where
    F: Future<Output = Result<(), Trouble>> + Send,
{
    let settings = settings.clone();
    sim::task::spawn(async move {
        sleep(pause).await;
        for endpoint in settings.targets.iter().cycle() {
            let undoing = undo(settings.clone(), endpoint.clone());
            if timeout(settings.timeout + WAITS_AT_MOST, undoing).await == Ok(Ok(())) {
                return;
            }
            sleep(RETRY_PAUSE).await;
        }
    });
}

/// What a seed may draw for the clients of a system with these `settings`.
pub fn choices(settings: &BTreeMap<String, String>) -> Vec<Choice> {
    let Some(protocol) = Protocol::of(Workload::of(settings).name) else { return Vec::new() };
    let About { repertoire, choices, .. } = protocol.about();
    let operations = Vec::from_iter(repertoire.operations.iter().map(|operation| operation.word));
    let subsets = [(settings::OPERATIONS, &operations[..]), (settings::OPTIONS, repertoire.options)];
    let subsets = subsets
        .into_iter()
        .filter(|(_, words)| !words.is_empty())
        .map(|(setting, words)| Choice::SomeOf { setting: setting.to_owned(), words: texts(words) });
    subsets.chain(choices(&|name| settings.get(name).cloned().unwrap_or_default())).collect()
}

fn texts(words: &[&str]) -> Vec<String> {
    words.iter().map(|word| (*word).to_owned()).collect()
}

/// One of `values` for `setting`.
pub(super) fn choice(setting: &str, values: &[&str]) -> Choice {
    Choice::OneOf { setting: setting.to_owned(), values: texts(values) }
}

fn sizes() -> Choice {
    choice("workload.value-bytes", &["32", "300", "4000"])
}

/// The choices for clients of a broker.
pub(super) fn of_messages(_: &dyn Fn(&str) -> String) -> Vec<Choice> {
    vec![sizes(), choice(settings::CONSUMER_LAG, &["2s", "0s", "8s"])]
}

/// The sizes of values, and the number of keys.
pub(super) fn of_values() -> Vec<Choice> {
    vec![sizes(), choice("workload.keys", &["40", "8", "2"])]
}

/// The choices for clients of a store in which a write hides that the last one was lost.
pub(super) fn of_keys(setting: &dyn Fn(&str) -> String) -> Vec<Choice> {
    let lifetime = choice(settings::WRITES_PER_KEY, &["1", "2", "20"]);
    of_values().into_iter().chain((setting("workload.order") != "in-turn").then_some(lifetime)).collect()
}
