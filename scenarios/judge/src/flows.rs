//! Follows the team's own messages from their producers through any carrier to their effects.
//!
//! ```text
//! wire --decoders, or values alone--> messages --time without faults--> flows --faults--> hops and effects --> the law `messages`
//! ```
//!
//! Each run begins without faults, until its flows are learned. Runs share that time as their [boot](sim::boot). Then the steps of messages trigger the plan's faults, one after
//! the other. When those are over, the stores are read until nothing is due.
//!
//! A topic without an effect and with fewer than four messages is no flow only if it is a broadcast, or ends before the first
//! message of a flow is delivered. Otherwise it is not judged.

mod aims;
mod carried;
mod count;
mod filters;
mod flow;
mod heard;
mod learn;
mod lesson;
mod names;
mod numbering;
mod routes;
mod sender;
mod settle;
mod shelves;
mod tally;
mod totals;
mod trail;
mod upsets;
mod whereabouts;
mod words;

use crate::clock::now;
use crate::observe::Application;
use aims::Aims;
use carried::Route;
use flow::Flow;
use heard::{Door, Heard, What, Write};
use invariants::messages::{
    ACCEPT, Ledger, MANAGED, POISON, REFUSE_WRITES, SCALABLE, SECOND_CONSUMER, TAKE_TURNS, check_accepted,
};
use lesson::Lesson;
use numbering::{Numbering, Numbers};
use routes::Traffic;
use sender::{SAMPLE, SAMPLE_TO, Sample};
use shelves::{Shelf, Shelves, Writers};
use sim::history::Fact;
use sim::rng::Stream;
use sim::stack::{Client, Deployment, Task};
use sim::time::sleep;
use sim::{control, fault};
use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use trail::{Naming, Trail};

/// The longest wait for the first message, and then for the flows.
const LEARNING_MAX: Duration = Duration::from_secs(60);
/// The pause between two looks at the stores. It is no multiple of a usual period, so the looks meet a producer at all its moments.
const PAUSE: Duration = Duration::from_millis(1370);

const NO_MESSAGE: &str = "no message flows. Messages can come from a producer in the file that keeps running, from a `sample` \
    message in hogwash.toml, or from recorded requests in `hogwash survive`. To test a broker or store alone, name a `client`. \
    If a program fails at its start, `hogwash events latest --kind note` shows why";

/// The pause between two looks at the [`Phase`].
const POLL: Duration = Duration::from_millis(100);

/// How far the follower of this world has got.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    Unstarted,
    Learning,
    Learned,
    Done,
}

thread_local! {
    /// Each world has its own thread.
    static PHASE: Cell<Phase> = const { Cell::new(Phase::Unstarted) };
}

/// What the task at the network and the one that reads the stores share.
struct Follower {
    deployment: Arc<Deployment>,
    trail: Trail,
    writers: Writers,
    /// All that was heard, until the flows are learned.
    backlog: Option<Vec<Heard>>,
    aims: Aims,
    doors: Vec<Door>,
    /// The number of messages that hogwash has sent itself.
    own_sends: u64,
    /// The law's ledger, which has heard what the history has. It says whether to wait longer.
    ledger: Ledger,
    /// Whether values are looked for in mere bytes.
    wants_bytes: Rc<Cell<bool>>,
    /// The words that have passed the network without faults, if a flow is followed by its values.
    vocabulary: BTreeSet<Rc<str>>,
    /// The roles that claim entries of streams, and those that run scripts in Redis.
    claimants: BTreeSet<String>,
    scripters: BTreeSet<String>,
    /// The number of writes that have failed.
    errors: u64,
    numbers: Numbers,
    /// Whether no further work is to enter.
    is_resting: bool,
}

/// Checks the settings about messages. Another workload would ignore them.
///
/// # Errors
/// The setting that can't be used, and why.
pub fn check(deployment: &Deployment) -> Result<(), String> {
    let are_followed = deployment.workload().work == sim::description::Work::Flows;
    let is_set = |name: &&str| !["", "false"].contains(&deployment.setting(name));
    let names =
        [ACCEPT, SAMPLE, SAMPLE_TO, POISON, REFUSE_WRITES, SECOND_CONSUMER, SCALABLE, TAKE_TURNS, MANAGED];
    if let Some(name) = names.into_iter().find(is_set).filter(|_| !are_followed) {
        return Err(format!("`{name}` needs `client = \"messages\"`"));
    }
    upsets::check(deployment)?;
    Sample::of(deployment)?;
    check_accepted(deployment.setting(ACCEPT))
}

/// Whether the flows are learned, and their messages are being followed.
pub fn has_flows() -> bool {
    PHASE.get() == Phase::Learned
}

/// Ends when the flows of the programs are learned, which serve once they are `ready`.
pub fn learn_flows(deployment: Arc<Deployment>, ready: Task) -> Task {
    Box::pin(until(Phase::Learned, deployment, ready))
}

/// Runs one client. The first follows the messages of the programs, which serve once they are `ready`.
pub fn follow(Client { index, deployment, .. }: Client, ready: Task) -> Task {
    Box::pin(async move {
        // After a restart, the connections couldn't be decoded from their first bytes.
        if index == 0 && control::current().and_then(control::process) == Some(1) {
            until(Phase::Done, deployment, ready).await;
        }
    })
}

/// Starts the follower, unless it runs, and waits for `phase`.
async fn until(phase: Phase, deployment: Arc<Deployment>, ready: Task) {
    if let Some(node) = control::current().filter(|_| PHASE.get() == Phase::Unstarted) {
        PHASE.set(Phase::Learning);
        // Its state belongs to this thread.
        control::spawn(node, async {
            run(deployment, ready).await;
            PHASE.set(Phase::Done);
        });
    }
    while PHASE.get() < phase {
        sleep(POLL).await;
    }
}

async fn run(deployment: Arc<Deployment>, ready: Task) {
    crate::stores::read_everything();
    let application = Application::new(deployment.clone());
    upsets::hold_back_seconds(&application);
    let sample = Sample::of(&deployment).ok().flatten();
    let follower = Rc::new(RefCell::new(Follower {
        trail: Trail::new(&deployment, BTreeMap::new(), Vec::new()),
        deployment: deployment.clone(),
        writers: Writers::default(),
        backlog: Some(Vec::new()),
        aims: Aims::default(),
        doors: Vec::new(),
        own_sends: 0,
        ledger: Ledger::default(),
        wants_bytes: Rc::new(Cell::new(true)),
        vocabulary: BTreeSet::new(),
        claimants: BTreeSet::new(),
        scripters: BTreeSet::new(),
        errors: 0,
        numbers: Numbers::default(),
        is_resting: false,
    }));
    let (listening, wants_bytes) = (follower.clone(), follower.borrow().wants_bytes.clone());
    heard::listen(&application.wire, wants_bytes, move |heard| listening.borrow_mut().hear(heard));
    ready.await;
    if let Some((sample, node)) = sample.zip(control::current()) {
        control::spawn(node, sample.send(follower.clone()));
    }
    let mut shelves = Shelves::new(application);
    let lesson = learn(&follower, &mut shelves).await;
    follower.borrow_mut().begin(&lesson);
    PHASE.set(Phase::Learned);
    let deployment = deployment.booted().await;
    follower.borrow_mut().deployment = deployment;
    let mut totals = totals::Best::default();
    if !lesson.flows.is_empty() {
        trouble(&follower, &mut shelves, &lesson.flows, &mut totals).await;
    }
    control::end_load();
    if !lesson.flows.is_empty() {
        settle::settle(&follower, &mut shelves, &lesson.flows, totals).await;
    }
}

/// Lets the plan's faults and the troubles of its settings happen, one after the other.
async fn trouble(
    follower: &RefCell<Follower>,
    shelves: &mut Shelves,
    flows: &[Flow],
    totals: &mut totals::Best,
) {
    let deployment = follower.borrow().deployment.clone();
    let second = match deployment.flag(SECOND_CONSUMER) {
        true => upsets::Second::join(follower, flows).await,
        false => None,
    };
    follower.borrow_mut().aims = Aims::new(&deployment, flows, stream(&deployment, "aims"));
    // The operator of a rollout ends the load.
    let is_rollout =
        deployment.plan().is_some_and(|plan| plan.faults.iter().any(|it| fault::turns::of(it).is_some()));
    while !fault::are_over() && (is_rollout || !follower.borrow_mut().aims.are_spent()) {
        sleep(PAUSE).await;
        shelves.tidy(&mut follower.borrow_mut().writers);
    }
    if let Some(second) = second {
        second.leave().await;
    }
    if deployment.flag(REFUSE_WRITES) && !fault::are_over() && flows.iter().any(|flow| flow.has_remote_effect)
    {
        upsets::refuse_writes(&shelves.application, flows, stream(&deployment, "refusal")).await;
    }
    if deployment.setting(POISON) != "false"
        && !fault::are_over()
        && sender::is_poison_due(follower, flows).await
    {
        match read_totals(follower, shelves, flows, totals).await {
            true => sender::poison(follower, flows, stream(&deployment, "poison")).await,
            false => control::note("no poison is sent, since a total is still short".to_owned()),
        }
    }
}

/// Reads the totals before poison can move them by any amount. Returns whether none is short.
async fn read_totals(
    follower: &RefCell<Follower>,
    shelves: &mut Shelves,
    flows: &[Flow],
    totals: &mut totals::Best,
) -> bool {
    let (end, mut is_short) = (now() + LEARNING_MAX, flows.iter().any(|flow| !flow.totals.is_empty()));
    while is_short && now() < end && !fault::are_over() {
        sleep(PAUSE).await;
        if let Ok(look) = shelves.look(follower).await {
            let follower = follower.borrow();
            is_short = totals.add(&follower, flows, &look).iter().any(|fact| follower.ledger.waits_for(fact));
        }
    }
    !is_short
}

/// Random numbers that differ from seed to seed, also if those share a boot.
fn stream(deployment: &Deployment, name: &str) -> Stream {
    Stream::named(deployment.plan().map_or(0, sim::plan::Plan::workload_seed), &format!("flows/{name}"))
}

/// Watches the system until two looks show the same flows, or a fault begins.
async fn learn(follower: &RefCell<Follower>, shelves: &mut Shelves) -> Lesson {
    let (begun, mut lesson, mut looks) = (now(), Lesson::default(), Vec::new());
    let (mut numbering, mut first) = (Numbering::default(), None);
    loop {
        numbering.tend(follower, shelves).await;
        sleep(PAUSE).await;
        first = first.or_else(|| follower.borrow().first_send());
        let is_late = now() >= first.unwrap_or(begun) + LEARNING_MAX || fault::are_over();
        if first.is_some() {
            linux::stacks::want_dumps();
        }
        let look = if first.is_some() { Some(shelves.look(follower).await) } else { None };
        if fault::have_begun() {
            break;
        }
        match look {
            Some(Ok(look)) => {
                looks.push(totals::Reading::of(&look));
                let follower = &mut *follower.borrow_mut();
                let earlier = std::mem::replace(&mut lesson, Lesson::of(follower, &look, &looks));
                let routes = Traffic::of(follower).routes(&look, &lesson.flows);
                if routes != follower.trail.carriers.routes && !is_late {
                    follower.retrace(BTreeMap::new(), routes);
                    lesson = Lesson::default();
                } else if lesson.confirms(&earlier) {
                    return lesson;
                }
            }
            Some(Err(why)) => lesson = Lesson::without_flows(why),
            None => {}
        }
        if is_late {
            break;
        }
    }
    if lesson.flows.is_empty() && lesson.unfollowed.is_empty() {
        let unread =
            shelves.unread_links().map(|links| format!(". These connections can't be read: {links}"));
        lesson = Lesson::without_flows(match fault::have_begun() {
            true => "a fault began before the flows were learned: begin it later, or `after` a `message`"
                .to_owned(),
            false => format!("{NO_MESSAGE}{}", unread.unwrap_or_default()),
        });
    }
    lesson
}

impl Follower {
    fn hear(&mut self, heard: Heard) {
        if let What::Door(door) = &heard.what {
            // A later one has more of the login.
            let way = |door: &Door| (door.client, door.node, door.port);
            self.doors.retain(|known| way(known) != way(door));
            self.doors.push(door.clone());
        }
        match &heard.what {
            What::Error => self.errors += 1,
            What::Claim => _ = self.claimants.insert(self.trail.role(heard.client).to_owned()),
            What::Write(write) if write.is_script => {
                self.scripters.insert(self.trail.role(heard.client).to_owned());
            }
            _ => {}
        }
        self.writers.hear(&self.trail, &heard);
        let steps = self.trail.hear(&heard);
        let facts = self.trail.take_facts();
        match &mut self.backlog {
            Some(backlog) => backlog.push(heard),
            None => {
                facts.into_iter().for_each(|fact| self.tell(fact));
                let own = steps.is_empty().then_some(&heard);
                own.into_iter().chain(&steps).for_each(|step| self.aims.hear(&self.trail, step));
            }
        }
    }

    /// When the first message was sent, or the first value that has gone on to another program.
    fn first_send(&self) -> Option<Duration> {
        self.trail
            .messages
            .first()
            .map(|first| first.sent_ns)
            .or_else(|| Traffic::of(self).first_ns())
            .map(Duration::from_nanos)
    }

    /// The writes to `shelf` before the flows are learned, by the roles that are `such`.
    fn writes<'a>(&'a self, shelf: &Shelf, such: impl Fn(&str) -> bool) -> impl Iterator<Item = &'a Write> {
        self.backlog.iter().flatten().filter_map(move |heard| match &heard.what {
            What::Write(write)
                if Some(&write.object) == shelf.object.as_ref() && such(self.trail.role(heard.client)) =>
            {
                Some(&**write)
            }
            _ => None,
        })
    }

    /// Follows all that was heard once more, now that more is known.
    fn retrace(&mut self, flows: BTreeMap<String, Naming>, routes: Vec<Route>) {
        self.trail = Trail::new(&self.deployment, flows, routes);
        self.backlog.iter().flatten().for_each(|heard| drop(self.trail.hear(heard)));
    }

    /// The doors that are `such`, of the team's programs. Brokers have ports and logins of their own for each other.
    fn doors(&self, such: impl Fn(&Door) -> bool) -> Vec<Door> {
        let is_of_broker = |door: &Door| self.doors.iter().any(|other| other.node == door.client);
        Vec::from_iter(self.doors.iter().filter(|door| such(door) && !is_of_broker(door)).cloned())
    }

    /// Records the flows, and the messages so far under their own IDs.
    fn begin(&mut self, lesson: &Lesson) {
        lesson.facts().into_iter().for_each(|fact| self.tell(fact));
        let ids = lesson.flows.iter().map(|flow| (flow.topic.clone(), flow.naming.clone()));
        self.retrace(ids.collect(), self.trail.carriers.routes.clone());
        self.wants_bytes.set(!self.trail.carriers.routes.is_empty());
        let backlog = self.backlog.take().filter(|_| self.wants_bytes.get());
        let passages = backlog.iter().flatten().filter_map(Heard::passage);
        self.vocabulary = passages.flat_map(|passage| &passage.words().labels).cloned().collect();
        self.trail.take_facts().into_iter().for_each(|fact| self.tell(fact));
    }

    fn tell(&mut self, fact: Fact) {
        self.ledger.hear(&fact);
        sim::node::record(fact);
    }
}
