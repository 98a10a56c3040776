//! Who has dropped or doubled a message, as its hops, the faults and the exits show.

use super::accept::Harm;
use super::ledger::{Effect, Flow, Ledger, Message, Step};
use super::troubles::{Exit, Fault, Troubles};
use crate::tolerances::{IN_FLIGHT_NS, SERVED_WITHIN_NS};
use sim::history::{Channel, Down, Hop};
use sim::plan::CLIENT_ROLE;

pub(super) const SENDS: &[Hop] = &[Hop::Sent, Hop::SentUnconfirmed, Hop::Poison];
const DELIVERIES: &[Hop] = &[Hop::Delivered, Hop::Taken];
/// With this many deliveries, a message is being retried.
const RETRIES_LEAST: usize = 3;
/// The last time of a run, in which a backlog shows whether it shrinks.
const TREND_NS: u64 = 3 * SERVED_WITHIN_NS;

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
    /// The consumer has ended while it worked on it, and it never came back.
    Interrupted(String),
    /// The consumer has ended after its framework's first call for it, and before the second.
    Handover(String),
    /// The consumer has got it through a carrier that isn't decoded, has gone on without its effect, and it never came back.
    Dropped(String),
    /// It has its effect, although its producer has aborted it.
    Aborted,
    /// It has its effects, and the broker still waits for this consumer's acknowledgement.
    Unacknowledged(String),
    /// The number of messages that arrive at the end of the run, and the number that the consumer handles meanwhile.
    Behind(usize, usize),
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
            Self::Acknowledged(_) | Self::Taken(_) | Self::Rejected(_) | Self::Dropped(_) => {
                "lost by the consumer"
            }
            Self::Interrupted(_) => "lost when the consumer ended",
            Self::Handover(_) => "lost at the handover",
            Self::Aborted => "done although it was aborted",
            Self::Unacknowledged(_) => "never acknowledged",
            Self::Behind(..) => "stuck in a growing backlog",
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
            Self::Doubled(_) | Self::Aborted => Harm::Doubled,
            Self::Handover(_) => Harm::Handover,
            Self::Halted(Some(_)) => Harm::Halts,
            Self::Broker(_) | Self::Rewound(..) => Harm::BrokerLoss,
            Self::Unconfirmed(_) => Harm::Unconfirmed,
            _ => Harm::Lost,
        }
    }
}

impl Troubles {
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
        if flow.channel == Channel::Carried && !flow.may_owe(message) {
            return self.unanswered(ledger, message, sent);
        }
        let deliveries = Vec::from_iter(self.at_consumer(message, effect, DELIVERIES));
        // A dead letter may return for another attempt.
        let stays = |aside: &&Step| deliveries.last().is_none_or(|last| last.at_ns <= aside.at_ns);
        if let Some(aside) = message.last(&[Hop::SetAside]).filter(stays) {
            // A step may trigger the fault that then fails its work.
            let last_ns = message.times().max().unwrap_or(sent.at_ns) + IN_FLIGHT_NS;
            return match self.explains(sent.at_ns, last_ns) {
                true => Loss::Remark("messages that were set aside during faults"),
                false => Loss::Failure(Cause::SetAside(aside.place.clone())),
            };
        }
        if let Some(cause) = self.dropper(ledger, case, now_ns) {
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
        let broker = broker.filter(|_| flow.channel != Channel::Carried || !message.has(&[Hop::Left]));
        // A broker may deliver a message before it has stored and confirmed it.
        let is_gone = broker.is_some_and(|exit| deliveries.iter().all(|step| step.at_ns <= exit.at_ns));
        if is_gone && sent.hop == Hop::Sent && !message.has(&[Hop::Confirmed]) {
            return self.unanswered(ledger, message, sent);
        }
        if let Some(earlier) = self.original(ledger, flow, message).filter(|_| deliveries.is_empty()) {
            return Loss::Failure(Cause::Deduplicated(earlier.name.clone()));
        }
        let is_moving = progress_ns + SERVED_WITHIN_NS > now_ns;
        let may_block = |poison: &Poison| passed_ns.is_none_or(|passed_ns| passed_ns >= poison.from_ns);
        let mut poison =
            self.open_poison(ledger, effect, (!is_moving).then_some(progress_ns)).filter(may_block);
        // Other partitions may go on, and so may a consumer between two deliveries of the poison.
        if let Some(poison) = poison.take_if(|poison| poison.is_repeated || !is_moving) {
            return Loss::Failure(Cause::Halted(Some(poison)));
        }
        if passed_ns.is_none() && is_moving {
            return self.backlog(ledger, case, now_ns);
        }
        if let Some(exit) = self.rewinding(ledger, case).filter(|_| deliveries.is_empty()) {
            return Loss::Failure(Cause::Rewound(exit.node.clone(), exit.at_ns));
        }
        let cause = self.stranded(ledger, case, (passed_ns, broker), now_ns);
        let is_behind_poison = matches!(cause, Cause::Skipped) && flow.channel == Channel::Topic;
        Loss::Failure(poison.filter(|_| is_behind_poison).map_or(cause, |poison| Cause::Halted(Some(poison))))
    }

    /// Why a message that nobody has finished got no further. Its consumers got past it at `passed_ns`, and the `broker` may have
    /// ended before that.
    fn stranded(
        &self,
        ledger: &Ledger,
        case @ (flow, effect, message): (&Flow, &Effect, &Message),
        (passed_ns, broker): (Option<u64>, Option<&Exit>),
        now_ns: u64,
    ) -> Cause {
        let deliveries = Vec::from_iter(self.at_consumer(message, effect, DELIVERIES));
        let sent_ns = message.last(SENDS).map_or(0, |sent| sent.at_ns);
        let is_carried = flow.channel == Channel::Carried;
        // These keep what they have delivered until the consumer asks for it again.
        let waits_for_claim = matches!(flow.channel, Channel::Stream | Channel::List);
        match (deliveries.last(), broker) {
            (Some(last), _) if deliveries.len() >= RETRIES_LEAST => {
                let is_over = passed_ns.is_some() && last.at_ns < sent_ns.midpoint(now_ns);
                (if is_over { Cause::GivenUp } else { Cause::Retried })(last.party.clone(), deliveries.len())
            }
            // A client of a log fetches ahead, and so a delivery there shows no work.
            (Some(last), _) if passed_ns.is_none() && flow.channel != Channel::Topic => {
                Cause::Held(last.party.clone())
            }
            _ if passed_ns.is_none() => Cause::Halted(None),
            (Some(last), None) if is_carried && self.is_interrupted(ledger, case, last) => {
                // A framework that had noted it would have brought it back, or set it aside.
                let has_gap = flow.framework.is_some_and(|framework| framework.handover.is_some());
                if has_gap && message.has(&[Hop::Left]) && !message.has(&[Hop::Written]) {
                    return Cause::Handover(last.party.clone());
                }
                Cause::Interrupted(last.party.clone())
            }
            (Some(last), None) if is_carried => Cause::Dropped(last.party.clone()),
            (Some(last), broker) if broker.is_none() || waits_for_claim => Cause::Pending(last.party.clone()),
            (_, Some(exit)) => Cause::Broker(exit.node.clone()),
            // A framework may take the ID of a job first, and its values with a second call.
            _ => match passed_ns.and_then(|passed_ns| self.exit(&effect.consumer, sent_ns, passed_ns)) {
                Some(exit) if is_carried && message.has(&[Hop::Left]) => Cause::Handover(exit.node.clone()),
                _ => Cause::Skipped,
            },
        }
    }

    /// What it means that a message still waits behind older ones.
    fn backlog(&self, ledger: &Ledger, (flow, effect, _): (&Flow, &Effect, &Message), now_ns: u64) -> Loss {
        let from_ns = now_ns.saturating_sub(TREND_NS);
        let is_recent = |one: &&Message| one.steps.first().is_some_and(|step| step.at_ns >= from_ns);
        let arrived =
            ledger.messages.values().rev().take_while(is_recent).filter(|one| one.topic == flow.topic);
        let (arrived, passed) = (arrived.count(), self.passed_since(&flow.topic, effect, from_ns));
        match 2 * passed < arrived && !self.explains(from_ns, now_ns) {
            true => Loss::Failure(Cause::Behind(arrived, passed)),
            false => Loss::Backlog,
        }
    }

    /// Whether the consumer of `delivery` ended before it finished a later message, and so likely while it worked on this one.
    fn is_interrupted(
        &self,
        ledger: &Ledger,
        (flow, effect, message): (&Flow, &Effect, &Message),
        delivery: &Step,
    ) -> bool {
        let Some(exit) = self.exits_after(delivery, u64::MAX).next() else { return false };
        // Where no acknowledgement shows, the next delivery tells that the consumer is done, unless a write is still open.
        let is_served_singly = flow.channel == Channel::Carried
            && message.count(&[Hop::Written]) <= message.count(&[Hop::Committed]);
        let is_next = |step: &&Step| match step.hop {
            Hop::Committed => effect.is_at(&step.place),
            hop => is_served_singly && hop == Hop::Delivered,
        };
        let mut later =
            ledger.messages.range(message.number + 1..).flat_map(|(_, one)| &one.steps).filter(is_next);
        match later.find(|step| step.party == delivery.party && step.at_ns > delivery.at_ns) {
            Some(next) => exit.at_ns <= next.at_ns,
            None => exit.at_ns <= delivery.at_ns + SERVED_WITHIN_NS,
        }
    }

    /// The consumer whose acknowledgement the broker still awaits, although `message` has its effects.
    pub(super) fn unacknowledged(&self, flow: &Flow, message: &Message) -> Option<Cause> {
        // A consumer of Kafka may keep its offsets in its own database, and a list has no rule for acknowledgements.
        let is_expected = matches!(flow.channel, Channel::Stream | Channel::Queue | Channel::StoredSubject);
        let last = message.last(&[Hop::Delivered]).filter(|_| is_expected && message.has(&[Hop::Left]))?;
        let is_open = message.count(&[Hop::Acknowledged, Hop::Rejected, Hop::SetAside])
            <= message.count(&[Hop::Ignored]);
        (is_open && self.exit(&flow.broker, last.at_ns, u64::MAX).is_none())
            .then(|| Cause::Unacknowledged(last.party.clone()))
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

    /// The last poison that the consumers of `effect` have got and never settled, from any topic. One that needs no
    /// acknowledgement counts only if they have stopped for good at about that time.
    fn open_poison(&self, ledger: &Ledger, effect: &Effect, stopped_ns: Option<u64>) -> Option<Poison> {
        let all = ledger.poison.iter().filter_map(|number| ledger.messages.get(number));
        let settles = [Hop::Acknowledged, Hop::Rejected, Hop::SetAside];
        let open = all.filter(|one| self.at_consumer(one, effect, &settles).next().is_none());
        let is_open = |step: &&Step| {
            step.hop == Hop::Delivered
                || stopped_ns.is_some_and(|at_ns| at_ns <= step.at_ns + SERVED_WITHIN_NS)
        };
        let open =
            open.map(|one| (one, Vec::from_iter(self.at_consumer(one, effect, DELIVERIES).filter(is_open))));
        let open = Vec::from_iter(open.filter(|(_, deliveries)| !deliveries.is_empty()));
        Some(Poison {
            name: open.last()?.0.name.clone(),
            from_ns: open.iter().map(|(_, deliveries)| deliveries[0].at_ns).min()?,
            is_repeated: open.iter().any(|(_, deliveries)| deliveries.len() > 1),
        })
    }

    /// The consumer that has finished with `message`, or the store that has lost its write.
    fn dropper(&self, ledger: &Ledger, case: (&Flow, &Effect, &Message), now_ns: u64) -> Option<Cause> {
        let (flow, effect, message) = case;
        let committed = message.steps(&[Hop::Committed]).rfind(|step| effect.is_at(&step.place));
        let store = committed.and_then(|step| self.exit(step.place.split('.').next()?, step.at_ns, now_ns));
        if let Some(exit) = store {
            return Some(Cause::Store(exit.node.clone()));
        }
        let hops = [Hop::Delivered, Hop::Taken, Hop::Acknowledged, Hop::Ignored, Hop::Rejected];
        let last = self.at_consumer(message, effect, &hops).next_back()?;
        let got_ns = self.at_consumer(message, effect, DELIVERIES).next_back().map_or(0, |step| step.at_ns);
        let is_put_back = |sent: &Step| {
            sent.at_ns > got_ns
                && message.last(&[Hop::Confirmed]).is_some_and(|step| step.at_ns >= sent.at_ns)
        };
        match last.hop {
            _ if message.last(SENDS).is_some_and(is_put_back) => None,
            Hop::Taken if message.has(&[Hop::Left]) => None,
            // A framework decides when it acknowledges, so there its own loss differs from one by the team's handler.
            Hop::Acknowledged if flow.framework.is_some() && self.is_interrupted(ledger, case, last) => {
                Some(Cause::Interrupted(last.party.clone()))
            }
            Hop::Acknowledged => Some(Cause::Acknowledged(last.party.clone())),
            Hop::Taken
                if flow.is_noted
                    && !message.steps(&[Hop::Committed]).any(|step| flow.is_note(&step.place)) =>
            {
                Some(Cause::Handover(last.party.clone()))
            }
            Hop::Taken if flow.is_noted && self.is_interrupted(ledger, case, last) => {
                Some(Cause::Interrupted(last.party.clone()))
            }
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
                (fault.from_ns..=fault.to_ns).contains(&exit.at_ns)
                    && fault.is_pressure
                    && fault.nodes.contains(&exit.node)
            };
            self.faults.values().any(presses)
        };
        let is_killed = exits.next().is_some_and(|exit| match exit.cause {
            Down::OutOfMemory => is_pressed(exit),
            cause => matches!(cause, Down::Crash | Down::PowerLoss | Down::Stop | Down::Mark),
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
