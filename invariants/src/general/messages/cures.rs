//! What helps against each cause, in the words of the flow's framework, or else of its protocol.

use super::Framework;
use super::cause::{Cause, Doubler};
use super::ledger::{Effect, Flow};
use sim::history::Channel;

pub(super) const DOUBLED_TOTAL: &str =
    "give each message an ID, and store that under a unique key in the transaction that moves the total";
pub(super) const LOST_TOTAL: &str = "acknowledge a message only after its work is committed, and give it an ID that the consumer \
    stores, so that hogwash can show where it is lost";

pub(super) const STANDSTILL: &str =
    "give each of the producer's calls a timeout, and open a new connection after an error";

pub(super) fn cure(flow: &Flow, effect: &Effect, cause: &Cause) -> String {
    let Flow { channel, topic, broker, framework, is_acknowledged, .. } = flow;
    let accept = |word: &str| format!("; or accept it with `accept-messages = \"{word} {topic}\"`");
    let known = |of: fn(&Framework) -> Option<&'static str>| framework.and_then(of);
    match cause {
        Cause::Acknowledged(_) | Cause::Taken(_) | Cause::Dropped(_) => {
            known(|framework| framework.failed).unwrap_or(late_acknowledgement(*channel)).to_owned()
        }
        Cause::Interrupted(_) => known(|framework| framework.interrupted).unwrap_or(lease(*channel)).to_owned(),
        Cause::Handover(_) => {
            let general = "take a message and note that in one atomic step, such as BLMOVE or one script";
            format!("{}{}", known(|framework| framework.handover).unwrap_or(general), accept("handover"))
        }
        Cause::Aborted => "let the consumer read with `isolation.level=read_committed`".to_owned(),
        Cause::Unacknowledged(_) => format!(
            "acknowledge each message after its work, in the group that has read it, and {}",
            reclaim(*channel)
        ),
        Cause::Behind(..) => "reset the pause between attempts after a success, so that the consumer regains its speed".to_owned(),
        Cause::Rejected(_) => "requeue a message after an error that may pass, and send the others to a dead-letter queue".to_owned(),
        Cause::Store(_) => "let the store sync each commit before it confirms it".to_owned(),
        Cause::Broker(_) | Cause::Rewound(..) => format!(
            "{}{}; if a provider runs it for you, write `managed = \"{broker}\"`",
            durability(*channel),
            accept("broker-loss")
        ),
        Cause::Deduplicated(_) => {
            "let the producer give each message its own `Nats-Msg-Id`, and reuse one only to send the same message again".to_owned()
        }
        Cause::Unconfirmed(_) => format!("{}{}", confirmation(*channel), accept("unconfirmed")),
        Cause::Skipped if *is_acknowledged && *channel == Channel::Stream => {
            "trim only the entries that the group has acknowledged, which MAXLEN doesn't, and create the group only once".to_owned()
        }
        Cause::Skipped => position(*channel).to_owned(),
        Cause::Pending(_) => reclaim(*channel).to_owned(),
        Cause::Retried(..) => "open a new connection after an error, and set a message aside after a few attempts".to_owned(),
        Cause::GivenUp(..) => "wait longer between its attempts, so that they outlast a fault, and set it aside after the last one".to_owned(),
        Cause::Held(_) => "acknowledge or return each message, also after an error, since open ones use up the consumer's \
            limit; give each call a timeout, and subscribe again after a lost connection".to_owned(),
        Cause::Halted(None) => "give each call a timeout, subscribe again after a lost connection, and restart a consumer that ends".to_owned(),
        Cause::Halted(Some(_)) => format!(
            "catch the errors that a message itself causes, put it into a dead-letter queue or table, and acknowledge it{}",
            accept("halts")
        ),
        Cause::SetAside(_) => "after a fault, open a new connection before the next message, and set aside only the message that fails".to_owned(),
        Cause::Doubled(doubler) => {
            let key = match effect.name.starts_with("call") {
                true => "send the message's ID as an idempotency key",
                false => "make the work idempotent, such as by a unique key on the message's ID",
            };
            format!("{key}{}{}", fewer_repeats(*channel, doubler), accept("doubled"))
        }
    }
}

fn late_acknowledgement(channel: Channel) -> &'static str {
    match channel {
        Channel::Topic => {
            "commit an offset only after the work is committed, also after an error; turn off `enable.auto.commit` or `enable.auto.offset.store`"
        }
        Channel::Queue => "consume without `auto_ack`, and call `basic_ack` only after the work is committed",
        Channel::StoredSubject => {
            "use the ack policy `explicit`, and call `ack` only after the work is committed"
        }
        Channel::Stream => {
            "read with XREADGROUP and without NOACK, and send XACK only after the work is committed"
        }
        Channel::List => {
            "take a message with BLMOVE into a list of work in progress, and LREM it after the work is committed"
        }
        Channel::Carried => {
            "remove a message or mark it as done only after its work is committed, and try it again after an error"
        }
        _ => {
            "publish and subscribe keeps nothing: use JetStream or a stream of Redis, and acknowledge after the work is committed"
        }
    }
}

fn lease(channel: Channel) -> &'static str {
    match channel {
        Channel::Carried => {
            "take a message with a lease or a lock that ends with its worker, and remove it only after the work is committed"
        }
        _ => late_acknowledgement(channel),
    }
}

fn durability(channel: Channel) -> &'static str {
    match channel {
        Channel::Topic => {
            "by default, the broker confirms before it syncs: set `flush.messages=1`, or use `acks=all` with replicas that share no power"
        }
        Channel::Queue => {
            "a classic queue may confirm before it syncs: declare a durable quorum queue, and send with `delivery_mode=2`"
        }
        Channel::StoredSubject => {
            "by default, JetStream syncs every two minutes: use file storage with `sync_interval: always`"
        }
        Channel::Stream | Channel::List => {
            "by default, Redis confirms before it syncs: set `appendonly yes` and `appendfsync always`"
        }
        Channel::Carried => {
            "let it sync each message to disk before it confirms it, as Redis does with `appendfsync always`"
        }
        _ => "publish and subscribe keeps nothing: use JetStream or a stream of Redis",
    }
}

fn confirmation(channel: Channel) -> &'static str {
    match channel {
        Channel::Topic => "send with `acks=all`, and send again after an error",
        Channel::Queue => "turn on publisher confirms, and send again after an error",
        Channel::Carried => "ask for a confirmation, and send again after an error",
        _ => "publish through JetStream, wait for its acknowledgement, and send again after an error",
    }
}

fn position(channel: Channel) -> &'static str {
    match channel {
        Channel::Topic => {
            "give the consumer a fixed `group.id` and `auto.offset.reset=earliest`, and don't seek to the end"
        }
        Channel::Queue => "consume from a durable queue that is neither exclusive nor deleted automatically",
        Channel::StoredSubject => {
            "use a durable consumer with a fixed name, which keeps its position, and limits that outlast its absence"
        }
        Channel::Stream | Channel::List => {
            "read with a consumer group, which keeps its position, and not from `$`"
        }
        Channel::Carried => {
            "let a message wait until a consumer is done with it: a cursor may pass over one, and a subscription may end with its connection"
        }
        _ => {
            "publish and subscribe reaches only those who listen at that moment: use JetStream or a stream of Redis"
        }
    }
}

fn reclaim(channel: Channel) -> &'static str {
    match channel {
        Channel::Stream => {
            "read pending entries again: XREADGROUP from the ID 0 after each start and error, or XAUTOCLAIM"
        }
        Channel::List => "at each start and after each error, move the list of work in progress back",
        Channel::Queue => {
            "call `basic_nack` with `requeue` after an error, since an open channel keeps the message"
        }
        Channel::StoredSubject => {
            "use a durable consumer with a fixed name, raise `max_deliver` or handle its advisory, and keep `ack_wait` below `effects-within`"
        }
        _ => "after an error, try the record again or seek back to it, before later ones are handled",
    }
}

fn fewer_repeats(channel: Channel, doubler: &Doubler) -> &'static str {
    match (channel, doubler) {
        (Channel::Topic, Doubler::Producer(_)) => "; `enable.idempotence` drops the client's own retries",
        (Channel::StoredSubject, Doubler::Producer(_)) => {
            "; a message ID in its header lets JetStream drop a repeat"
        }
        (Channel::StoredSubject, Doubler::Redelivery { is_after_acknowledgement: false }) => {
            "; JetStream delivers again after `ack_wait`, or after the first `backoff` if there is one"
        }
        _ => "",
    }
}
