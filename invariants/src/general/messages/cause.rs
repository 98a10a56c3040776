//! Who has dropped or doubled a message, as its hops, the faults and the exits show.

use super::accept::Harm;
use super::ledger::{Effect, Flow, Ledger, Message, Step};
use super::settings::{SCALABLE, first_of};
use crate::tolerances::{IN_FLIGHT_NS, SERVED_WITHIN_NS};
use sim::history::{Channel, Down, Event, Fact, Hop, NodeIndex, Upset};
use sim::plan::{CLIENT_ROLE, Plan};
use sim::stack::listed_roles;
use std::cell::OnceCell;
use std::collections::BTreeMap;

pub(super) const SENDS: &[Hop] = &[Hop::Sent, Hop::SentUnconfirmed, Hop::Poison];
const DELIVERIES: &[Hop] = &[Hop::Delivered, Hop::Taken];
/// The hops that show that a consumer has got as far as a message.
const PROGRESS: &[Hop] = &[Hop::Taken, Hop::Committed, Hop::Acknowledged];
/// With this many deliveries, a message is being retried.
const RETRIES_LEAST: usize = 3;

/// What the lack of an effect means.
pub(super) enum Loss {
    NotOwed,
    /// It is counted.
    Remark(&'static str),
    /// Its consumer is still working through older messages.
    Backlog,
    Failure(Cause),
}

/// Why a message lacks its effect, or has it too often. The texts are names of nodes, or of places.
pub(super) enum Cause {
    /// The consumer has acknowledged it.
    Acknowledged(String),
    /// The consumer has taken it, and the broker expects no acknowledgement.
    Taken(String),
    Rejected(String),
    /// The store has confirmed the write, and gone down.
    Store(String),
    /// The broker has confirmed the message, and gone down.
    Broker(String),
    /// The broker went down at this time, and then gave it the place of a message that the consumer had got.
    Rewound(String, u64),
    /// The broker took it for a repeat of the message with this name.
    Deduplicated(String),
    /// The producer has asked for no confirmation.
    Unconfirmed(String),
    /// The consumer has got later messages, and never this one.
    Skipped,
    /// The consumer has got it, and has neither acknowledged it nor got it again.
    Pending(String),
    /// The consumer has got it so often.
    Retried(String, usize),
    /// The consumer has got it so often, and then no more.
    GivenUp(String, usize),
    /// The consumer has got it, has not acknowledged it, and gets no further.
    Held(String),
    /// The consumer gets no further. Poison may be the reason.
    Halted(Option<Poison>),
    /// It has gone to this place, and no fault explains that.
    SetAside(String),
    Doubled(Doubler),
}

/// Poison that a consumer has got, and never settled.
pub(super) struct Poison {
    pub(super) name: String,
    /// When the consumer first got such poison.
    from_ns: u64,
    /// Whether the consumer has got such poison more than once.
    is_repeated: bool,
    /// Whether the consumer has ended by itself since it last got any.
    pub(super) ends_consumer: bool,
}

pub(super) enum Doubler {
    /// This producer has sent it again.
    Producer(String),
    /// The broker has delivered it again, before or after an acknowledgement.
    Redelivery { is_after_acknowledgement: bool },
    /// The consumer has repeated its own work.
    Consumer,
}

impl Cause {
    /// Equal for equal bugs.
    pub(super) fn word(&self) -> &'static str {
        match self {
            Self::Acknowledged(_) | Self::Taken(_) | Self::Rejected(_) => "lost by the consumer",
            Self::Store(_) => "lost by the store",
            Self::Broker(_) => "lost by the broker",
            Self::Rewound(..) => "skipped after a loss by the broker",
            Self::Deduplicated(_) => "dropped as a repeat",
            Self::Unconfirmed(_) => "lost without a confirmation",
            Self::Skipped => "never delivered",
            Self::Pending(_) => "stuck without an acknowledgement",
            Self::GivenUp(..) => "given up",
            Self::Retried(..) | Self::Held(_) | Self::Halted(None) => "stuck",
            Self::Halted(Some(_)) => "stuck behind poison",
            Self::SetAside(_) => "set aside without a fault",
            Self::Doubled(Doubler::Producer(_)) => "doubled by the producer",
            Self::Doubled(_) => "doubled by the consumer",
        }
    }

    pub(super) fn harm(&self) -> Harm {
        match self {
            Self::Doubled(_) => Harm::Doubled,
            Self::Broker(_) | Self::Rewound(..) => Harm::BrokerLoss,
            Self::Unconfirmed(_) => Harm::Unconfirmed,
            _ => Harm::Lost,
        }
    }
}

pub(super) struct Fault {
    /// Such as `crash of db-1`.
    pub(super) what: String,
    /// The nodes whose memory it takes.
    pressed: Vec<String>,
    pub(super) from_ns: u64,
    pub(super) to_ns: u64,
}

pub(super) struct Exit {
    pub(super) node: String,
    pub(super) cause: Down,
    pub(super) at_ns: u64,
}

/// By topic and role, the number and time of each hop that shows progress with a newer message than all before.
type Progress = BTreeMap<(String, String), Vec<(u64, u64)>>;

/// The faults and exits of a run.
pub(super) struct Troubles {
    /// The name and role of each node.
    nodes: Vec<(String, String)>,
    kinds: Vec<&'static str>,
    /// By their index in the plan, or else by their kind.
    pub(super) faults: BTreeMap<Result<u32, Upset>, Fault>,
    pub(super) exits: Vec<Exit>,
    progress: OnceCell<Progress>,
}

impl Troubles {
    pub(super) fn new(plan: &Plan) -> Self {
        let scalable = plan.settings.get(SCALABLE).map_or("", String::as_str);
        let nodes = plan
            .nodes
            .iter()
            .map(|node| (node.name.clone(), first_of(&node.role, scalable).to_owned()))
            .collect();
        let kinds = plan.faults.iter().map(|fault| fault.inject.kind().word).collect();
        Self { nodes, kinds, faults: BTreeMap::new(), exits: Vec::new(), progress: OnceCell::new() }
    }

    pub(super) fn observe(&mut self, event: &Event) {
        let name = |node: &NodeIndex| self.nodes.get(node.0 as usize).map(|(name, _)| name.clone());
        match &event.fact {
            Fact::FaultStart { fault, nodes } => {
                let kind = self.kinds.get(*fault as usize).copied().unwrap_or("fault");
                let nodes = Vec::from_iter(nodes.iter().filter_map(name));
                let what = format!("{kind} of {}", nodes.join(", "));
                let pressed = if kind == "memory-pressure" { nodes } else { Vec::new() };
                self.faults
                    .insert(Ok(*fault), Fault { what, pressed, from_ns: event.at_ns, to_ns: u64::MAX });
            }
            Fact::FaultEnd { fault } => {
                _ = self.faults.entry(Ok(*fault)).and_modify(|fault| fault.to_ns = event.at_ns)
            }
            Fact::Upset { trouble, party, is_over: false } => {
                let what = match trouble {
                    Upset::SecondConsumer => format!("{party} joins"),
                    _ => format!("stores and services refuse the writes of {party}"),
                };
                self.faults.insert(
                    Err(*trouble),
                    Fault { what, pressed: Vec::new(), from_ns: event.at_ns, to_ns: u64::MAX },
                );
            }
            Fact::Upset { trouble, .. } => {
                _ = self.faults.entry(Err(*trouble)).and_modify(|fault| fault.to_ns = event.at_ns)
            }
            Fact::Exit { cause } => {
                let exit = name(&event.node).map(|node| Exit { node, cause: *cause, at_ns: event.at_ns });
                self.exits.extend(exit);
            }
            _ => {}
        }
    }

    pub(super) fn has_faults(&self) -> bool {
        !self.faults.is_empty()
    }

    fn role(&self, node: &str) -> &str {
        self.nodes.iter().find(|(name, _)| name == node).map_or("", |(_, role)| role)
    }

    fn is_of(&self, roles: &str, node: &str) -> bool {
        listed_roles(roles).any(|role| role == self.role(node))
    }

    /// The first exit of one of `roles` between two times.
    fn exit(&self, roles: &str, from_ns: u64, to_ns: u64) -> Option<&Exit> {
        self.exits
            .iter()
            .find(|exit| (from_ns..=to_ns).contains(&exit.at_ns) && self.is_of(roles, &exit.node))
    }

    /// Whether a fault or an exit may have affected what happened between two times.
    fn explains(&self, from_ns: u64, to_ns: u64) -> bool {
        let faults = self.faults.values().map(|fault| (fault.from_ns, fault.to_ns));
        let mut all = faults.chain(self.exits.iter().map(|exit| (exit.at_ns, exit.at_ns)));
        all.any(|(begun_ns, ended_ns)| {
            begun_ns <= to_ns && from_ns <= ended_ns.saturating_add(SERVED_WITHIN_NS)
        })
    }

    /// The steps of `message` at the consumers of `effect`.
    fn at_consumer<'a>(
        &'a self,
        message: &'a Message,
        effect: &'a Effect,
        hops: &'a [Hop],
    ) -> impl DoubleEndedIterator<Item = &'a Step> {
        message.steps(hops).filter(|step| self.is_of(&effect.consumer, &step.party))
    }

    /// When the consumers of `effect` got past `message`, which the broker has at this `rank`, and when they last got further at all.
    fn progress(
        &self,
        ledger: &Ledger,
        (message, rank): (&Message, u64),
        effect: &Effect,
    ) -> (Option<u64>, u64) {
        let all = self.progress.get_or_init(|| {
            let mut all = Progress::new();
            for one in ledger.messages.values() {
                for step in one.steps(PROGRESS) {
                    let own = all.entry((one.topic.clone(), self.role(&step.party).to_owned())).or_default();
                    own.extend(
                        own.last()
                            .is_none_or(|(last, _)| *last < one.number)
                            .then_some((one.number, step.at_ns)),
                    );
                }
            }
            all
        });
        let own = || {
            listed_roles(&effect.consumer)
                .filter_map(|role| all.get(&(message.topic.clone(), role.to_owned())))
        };
        let next =
            |own: &Vec<(u64, u64)>| Some(own.get(own.partition_point(|(number, _)| *number <= rank))?.1);
        (own().filter_map(next).min(), own().filter_map(|own| Some(own.last()?.1)).max().unwrap_or(0))
    }

    pub(super) fn doubler(&self, message: &Message, effect: &Effect) -> Doubler {
        let deliveries = Vec::from_iter(self.at_consumer(message, effect, DELIVERIES));
        let sends = Vec::from_iter(message.steps(SENDS));
        let (first, last) = match deliveries[..] {
            [first, .., last] => (first, last),
            _ => return Doubler::Consumer,
        };
        match sends[..] {
            // The same place in a log shows a redelivery, however often it was sent.
            [_, .., again] if first.place.is_empty() || first.place != last.place => {
                Doubler::Producer(again.party.clone())
            }
            _ => {
                let mut acknowledgements = self.at_consumer(message, effect, &[Hop::Acknowledged]);
                Doubler::Redelivery {
                    is_after_acknowledgement: acknowledgements.any(|step| step.at_ns < last.at_ns),
                }
            }
        }
    }

    /// What it means that `message` lacks `effect` at `now_ns`.
    pub(super) fn loss(&self, ledger: &Ledger, case: (&Flow, &Effect, &Message), now_ns: u64) -> Loss {
        let (flow, effect, message) = case;
        let Some(sent) = message.last(SENDS).filter(|_| !message.has(&[Hop::Poison])) else {
            return Loss::NotOwed;
        };
        let deliveries = Vec::from_iter(self.at_consumer(message, effect, DELIVERIES));
        // A dead letter may return for another attempt.
        let stays = |aside: &&Step| deliveries.last().is_none_or(|last| last.at_ns <= aside.at_ns);
        if let Some(aside) = message.last(&[Hop::SetAside]).filter(stays) {
            let last_ns =
                message.steps.iter().filter(|step| step.hop != Hop::SetAside).map(|step| step.at_ns).max();
            return match self.explains(sent.at_ns, last_ns.unwrap_or(sent.at_ns)) {
                true => Loss::Remark("messages that were set aside during faults"),
                false => Loss::Failure(Cause::SetAside(aside.place.clone())),
            };
        }
        if let Some(cause) = self.dropper(effect, message, now_ns) {
            return Loss::Failure(cause);
        }
        let kept_ns = message.last(&[Hop::Confirmed]).unwrap_or(sent).at_ns;
        // A fault may have held it back, so that later messages reached the broker first.
        let is_earlier = |one: &&Message| one.steps.first().is_some_and(|step| step.at_ns <= kept_ns);
        let overtaking = ledger.messages.range(message.number..).map(|(_, one)| one).take_while(is_earlier);
        let rank = overtaking.last().map_or(message.number, |one| one.number);
        let (passed_ns, progress_ns) = self.progress(ledger, (message, rank), effect);
        if !message.has(&[Hop::Confirmed]) && deliveries.is_empty() {
            match self.unconfirmed(ledger, message, sent) {
                // Like a confirmed one, it may be waiting in the broker.
                Some(Loss::Failure(_)) if passed_ns.is_none() && flow.channel != Channel::Broadcast => {}
                Some(loss) => return loss,
                None => {}
            }
        }
        let broker = passed_ns.and_then(|passed_ns| self.exit(&flow.broker, kept_ns, passed_ns));
        // A broker may deliver a message before it has stored and confirmed it.
        let is_gone = broker.is_some_and(|exit| deliveries.iter().all(|step| step.at_ns <= exit.at_ns));
        if is_gone && sent.hop == Hop::Sent && !message.has(&[Hop::Confirmed]) {
            return self.unanswered(ledger, message, sent);
        }
        if let Some(earlier) = self.original(ledger, flow, message).filter(|_| deliveries.is_empty()) {
            return Loss::Failure(Cause::Deduplicated(earlier.name.clone()));
        }
        // These keep what they have delivered until the consumer asks for it again.
        let waits_for_claim = matches!(flow.channel, Channel::Stream | Channel::List);
        let is_moving = progress_ns + SERVED_WITHIN_NS > now_ns;
        let may_block = |poison: &Poison| passed_ns.is_none_or(|passed_ns| passed_ns >= poison.from_ns);
        let mut poison = self.open_poison(ledger, effect).filter(may_block);
        // Other partitions may go on, and so may a consumer between two deliveries of the poison.
        if let Some(poison) = poison.take_if(|poison| poison.is_repeated || !is_moving) {
            return Loss::Failure(Cause::Halted(Some(poison)));
        }
        if passed_ns.is_none() && is_moving {
            return Loss::Backlog;
        }
        if let Some(exit) = self.rewinding(ledger, case).filter(|_| deliveries.is_empty()) {
            return Loss::Failure(Cause::Rewound(exit.node.clone(), exit.at_ns));
        }
        Loss::Failure(match (deliveries.last(), broker) {
            (Some(last), _) if deliveries.len() >= RETRIES_LEAST => {
                let is_over = passed_ns.is_some() && last.at_ns < sent.at_ns.midpoint(now_ns);
                (if is_over { Cause::GivenUp } else { Cause::Retried })(last.party.clone(), deliveries.len())
            }
            // A client of a log fetches ahead, and so a delivery there shows no work.
            (Some(last), _) if passed_ns.is_none() && flow.channel != Channel::Topic => {
                Cause::Held(last.party.clone())
            }
            _ if passed_ns.is_none() => Cause::Halted(None),
            (Some(last), broker) if broker.is_none() || waits_for_claim => Cause::Pending(last.party.clone()),
            (_, Some(exit)) => Cause::Broker(exit.node.clone()),
            _ if poison.is_some() && flow.channel == Channel::Topic => Cause::Halted(poison),
            _ => Cause::Skipped,
        })
    }

    /// The message whose place JetStream has confirmed for `message`, although it hasn't gone down since.
    fn original<'a>(&self, ledger: &'a Ledger, flow: &Flow, message: &Message) -> Option<&'a Message> {
        let confirmed = message.last(&[Hop::Confirmed]).filter(|_| flow.channel == Channel::StoredSubject)?;
        let number = ledger.places.get(&confirmed.place).filter(|number| **number != message.number)?;
        let earlier = ledger.messages.get(number)?;
        let first = earlier.steps(&[Hop::Confirmed]).next()?;
        self.exit(&flow.broker, first.at_ns, confirmed.at_ns).is_none().then_some(earlier)
    }

    /// The exit of the broker after which it gave `message` the place of one that the consumers of `effect` had got.
    fn rewinding(
        &self,
        ledger: &Ledger,
        (flow, effect, message): (&Flow, &Effect, &Message),
    ) -> Option<&Exit> {
        let confirmed = message.last(&[Hop::Confirmed])?;
        let earlier = ledger.places.get(&confirmed.place).filter(|number| **number != message.number)?;
        let delivery = self.at_consumer(ledger.messages.get(earlier)?, effect, DELIVERIES).next()?;
        self.exit(&flow.broker, delivery.at_ns, confirmed.at_ns)
    }

    /// The last poison that the consumers of `effect` have got and never settled, from any topic.
    fn open_poison(&self, ledger: &Ledger, effect: &Effect) -> Option<Poison> {
        let all = ledger.poison.iter().filter_map(|number| ledger.messages.get(number));
        let settles = [Hop::Acknowledged, Hop::Rejected, Hop::SetAside];
        let open = all.filter(|one| self.at_consumer(one, effect, &settles).next().is_none());
        let open = open.map(|one| (one, Vec::from_iter(self.at_consumer(one, effect, &[Hop::Delivered]))));
        let open = Vec::from_iter(open.filter(|(_, deliveries)| !deliveries.is_empty()));
        let ends = |step: &&Step| {
            let mut exits = self.exits.iter().filter(|exit| exit.cause == Down::Returned);
            exits.any(|exit| exit.node == step.party && exit.at_ns >= step.at_ns)
        };
        // The run may end just after the last delivery.
        let latest = open.iter().flat_map(|(_, deliveries)| deliveries.iter().rev().take(2));
        Some(Poison {
            name: open.last()?.0.name.clone(),
            from_ns: open.iter().map(|(_, deliveries)| deliveries[0].at_ns).min()?,
            is_repeated: open.iter().any(|(_, deliveries)| deliveries.len() > 1),
            ends_consumer: latest.clone().any(ends),
        })
    }

    /// The consumer that has finished with `message`, or the store that has lost its write.
    fn dropper(&self, effect: &Effect, message: &Message, now_ns: u64) -> Option<Cause> {
        let committed = message.steps(&[Hop::Committed]).rfind(|step| effect.name.ends_with(&step.place));
        let store = committed.and_then(|step| self.exit(step.place.split('.').next()?, step.at_ns, now_ns));
        if let Some(exit) = store {
            return Some(Cause::Store(exit.node.clone()));
        }
        let hops = [Hop::Delivered, Hop::Taken, Hop::Acknowledged, Hop::Rejected];
        let last = self.at_consumer(message, effect, &hops).next_back()?;
        match last.hop {
            Hop::Acknowledged => Some(Cause::Acknowledged(last.party.clone())),
            Hop::Taken => Some(Cause::Taken(last.party.clone())),
            Hop::Rejected => Some(Cause::Rejected(last.party.clone())),
            _ => None,
        }
    }

    /// What it means that `message`, which was last `sent` so, has no confirmation. `None` if the broker had it all the same.
    fn unconfirmed(&self, ledger: &Ledger, message: &Message, sent: &Step) -> Option<Loss> {
        let mut exits = self.exits_after(sent, sent.at_ns + IN_FLIGHT_NS);
        let is_pressed = |exit: &Exit| {
            let presses = |fault: &Fault| {
                (fault.from_ns..=fault.to_ns).contains(&exit.at_ns) && fault.pressed.contains(&exit.node)
            };
            self.faults.values().any(presses)
        };
        let is_killed = exits.next().is_some_and(|exit| match exit.cause {
            Down::OutOfMemory => is_pressed(exit),
            cause => matches!(cause, Down::Crash | Down::PowerLoss | Down::Stop),
        });
        match sent.hop {
            Hop::SentUnconfirmed if is_killed => Some(Loss::NotOwed),
            Hop::SentUnconfirmed => Some(Loss::Failure(Cause::Unconfirmed(sent.party.clone()))),
            _ => (!message.has(DELIVERIES)).then(|| self.unanswered(ledger, message, sent)),
        }
    }

    /// The exits of the party of `step`, from then until `to_ns`.
    fn exits_after<'a>(&'a self, step: &'a Step, to_ns: u64) -> impl Iterator<Item = &'a Exit> {
        self.exits
            .iter()
            .filter(move |exit| exit.node == step.party && (step.at_ns..=to_ns).contains(&exit.at_ns))
    }

    /// What it means that the broker has neither confirmed nor kept `message`, which was last `sent` so.
    fn unanswered(&self, ledger: &Ledger, message: &Message, sent: &Step) -> Loss {
        let mut later =
            ledger.messages.range(message.number + 1..).flat_map(|(_, later)| later.steps(&[Hop::Confirmed]));
        let went_on = later.find(|step| step.party == sent.party && step.at_ns > sent.at_ns);
        match went_on {
            Some(step)
                if self.exits_after(sent, step.at_ns).next().is_none()
                    && self.role(&sent.party) != CLIENT_ROLE =>
            {
                Loss::Remark(
                    "warning: messages that were refused or unanswered, and that their producer never sent again",
                )
            }
            _ => Loss::NotOwed,
        }
    }
}
