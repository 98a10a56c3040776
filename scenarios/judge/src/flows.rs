//! Follows the team's own messages from their producers through the broker to their effects.
//!
//! ```text
//! wire --decode--> messages --time without faults--> flows --faults--> each message's hops and effects --> the law `messages`
//! ```
//!
//! Each run begins without faults, until its flows are learned. Runs share that time as their [boot](sim::boot). Then the steps of messages trigger the plan's faults, one after
//! the other. When those are over, the stores are read until each message has its effects, or has had its time.

mod aims;
mod flow;
mod heard;
mod learn;
mod names;
mod sender;
mod shelves;
mod tally;
mod totals;
mod trail;
mod upsets;

use crate::clock::{now, now_ns};
use crate::observe::Application;
use aims::Aims;
use flow::Flow;
use heard::{Door, Heard, What};
use invariants::messages::{
    ACCEPT, Ledger, POISON, REFUSE_WRITES, SCALABLE, SECOND_CONSUMER, TAKE_TURNS, check_accepted,
};
use learn::Lesson;
use sender::{SAMPLE, SAMPLE_TO, Sample};
use shelves::{Shelves, Writers};
use sim::history::Fact;
use sim::rng::Stream;
use sim::stack::{Client, Deployment, Task};
use sim::time::sleep;
use sim::{control, fault};
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use trail::Trail;

/// The longest wait for the first message, and then for the flows.
const LEARNING_MAX: Duration = Duration::from_secs(60);
/// The pause between two looks at the stores. It is no multiple of a usual period, so the looks meet a producer at all its moments.
const PAUSE: Duration = Duration::from_millis(1370);
const PAUSE_MAX: Duration = Duration::from_secs(10);
/// The messages of this time after the last fault are owed too, since a fault may have left a program broken.
const AFTERMATH: Duration = Duration::from_secs(3);
/// The end of the plan's drain that is left for the last look.
const LAST_LOOK: Duration = Duration::from_secs(10);

const NO_MESSAGE: &str = "no message flows. Messages can come from a producer in the file that keeps running, from a `sample` \
    message in hogwash.toml, or from recorded requests in `hogwash survive`. To test a broker or store alone, name a `client`. \
    If a program fails at its start, `hogwash events latest --kind note` shows why";
const SCRIPTS: &str = "Your programs run scripts in Redis. If those keep the queue, only `survive` can judge it, by the requests \
    that queue jobs";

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
}

/// Checks the settings about messages. Another workload would ignore them.
///
/// # Errors
/// The setting that can't be used, and why.
pub fn check(deployment: &Deployment) -> Result<(), String> {
    let are_followed = deployment.workload().work == sim::description::Work::Flows;
    let is_set = |name: &&str| !["", "false"].contains(&deployment.setting(name));
    let names = [ACCEPT, SAMPLE, SAMPLE_TO, POISON, REFUSE_WRITES, SECOND_CONSUMER, SCALABLE, TAKE_TURNS];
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
        trail: Trail::new(&deployment, BTreeMap::new()),
        deployment: deployment.clone(),
        writers: Writers::default(),
        backlog: Some(Vec::new()),
        aims: Aims::default(),
        doors: Vec::new(),
        own_sends: 0,
        ledger: Ledger::default(),
    }));
    let listening = follower.clone();
    heard::listen(&application.wire, move |heard| listening.borrow_mut().hear(heard));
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
        settle(&follower, &mut shelves, &lesson.flows, totals).await;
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
    loop {
        sleep(PAUSE).await;
        let first = follower.borrow().trail.messages.first().map(|first| Duration::from_nanos(first.sent_ns));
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
                let follower = follower.borrow();
                let earlier = std::mem::replace(&mut lesson, Lesson::of(&follower, &look, &looks));
                if lesson.confirms(&earlier) {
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
        let runs_script = |heard: &Heard| matches!(&heard.what, What::Write(write) if write.is_script);
        lesson = Lesson::without_flows(match fault::have_begun() {
            true => "a fault began before the flows were learned: begin it later, or `after` a `message`"
                .to_owned(),
            false if follower.borrow().backlog.iter().flatten().any(runs_script) => {
                format!("{NO_MESSAGE}. {SCRIPTS}")
            }
            false => format!("{NO_MESSAGE}{}", unread.unwrap_or_default()),
        });
    }
    lesson
}

/// Reads the stores until no owed effect is missing or the time is up, and records what is there.
async fn settle(
    follower: &RefCell<Follower>,
    shelves: &mut Shelves,
    flows: &[Flow],
    mut totals: totals::Best,
) {
    let deployment = follower.borrow().deployment.clone();
    let drain = Duration::from_nanos(deployment.plan().map_or(0, |plan| plan.drain_ns));
    let (whole, mut pause) = (AFTERMATH + crate::settings::within(&deployment), PAUSE);
    let (end, limit) = (now() + whole, now() + whole.min(drain.saturating_sub(LAST_LOOK)));
    sleep(AFTERMATH.min(limit - now())).await;
    let owed_ns = now_ns();
    loop {
        sleep(pause.min(limit.saturating_sub(now()))).await;
        pause = (pause * 3 / 2).min(PAUSE_MAX);
        let look = shelves.look(follower).await;
        let follower = &mut *follower.borrow_mut();
        let facts = match look {
            Ok(look) => {
                let mut facts = tally::all(&follower.trail, flows, &look, owed_ns);
                facts.extend(totals.add(follower, flows, &look));
                if now() < limit && facts.iter().any(|fact| follower.ledger.waits_for(fact)) {
                    continue;
                }
                facts
            }
            Err(_) if now() < limit => continue,
            Err(reason) => vec![Fact::Unfollowed { topic: String::new(), reason }],
        };
        follower.trail.stop();
        return facts
            .into_iter()
            .chain([Fact::Tallied { is_final: now() >= end }])
            .for_each(sim::node::record);
    }
}

impl Follower {
    fn hear(&mut self, heard: Heard) {
        if let What::Door(door) = &heard.what {
            // A later one has more of the login.
            let way = |door: &Door| (door.client, door.node, door.port);
            self.doors.retain(|known| way(known) != way(door));
            self.doors.push(door.clone());
        }
        self.writers.hear(&self.trail, &heard);
        self.trail.hear(&heard);
        let facts = self.trail.take_facts();
        match &mut self.backlog {
            Some(backlog) => backlog.push(heard),
            None => {
                facts.into_iter().for_each(|fact| self.tell(fact));
                self.aims.hear(self.trail.role(heard.client), &heard);
            }
        }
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
        self.trail = Trail::new(&self.deployment, ids.collect());
        self.backlog.take().into_iter().flatten().for_each(|heard| self.trail.hear(&heard));
        self.trail.take_facts().into_iter().for_each(|fact| self.tell(fact));
    }

    fn tell(&mut self, fact: Fact) {
        self.ledger.hear(&fact);
        sim::node::record(fact);
    }
}
