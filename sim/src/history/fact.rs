//! The vocabulary of histories, which is all that laws know.
//!
//! It uses common terms (enqueue, deliver, lead, choose …), not those of one service, so laws work for any
//! service and share no code with it.

mod define;

use super::effects::{Limit, Manner};
use super::fields::{Down, Show, Stage};
use super::flows::{Channel, Hop, Upset};
use super::logs::{Ground, Lag};
use super::replicas::{Entry, Risk, Version};
use super::revisions::{Condition, Refusal};
use super::transactions::{Isolation, ListStep};
use super::wire::{Malformed, Wire};
use super::{Digest, FailureKind, Id, NodeIndex, Then};
use define::facts;

facts! {
    /// A process started on the node.
    Boot = 1 "boot" {
        /// Number of the process on this node, from 1.
        incarnation: u32
    }
    /// The node's process ended.
    Exit = 2 "exit" {
        /// The reason.
        cause: Down
    }
    /// A task panicked, which ends the process.
    Panic = 3 "panic" {
        /// Message and location of the panic.
        message: String
    }
    /// A fault began.
    FaultStart = 4 "fault-start" {
        /// Its index in the plan.
        fault: u32,
        /// The affected nodes.
        nodes: Vec<NodeIndex>
    }
    /// A fault ended.
    FaultEnd = 5 "fault-end" {
        /// Its index in the plan.
        fault: u32
    }
    /// The node lost unsynced data, or its whole disk.
    DiskLoss = 6 "disk-loss" {
        /// Unsynced bytes that were lost or torn.
        unsynced_bytes: u64,
        /// Whether synced data was lost too.
        synced: bool
    }
    /// How far back the `disk-loss` that follows may reach. Recorded only after a caveat about unsynced data.
    Unsynced = 17 "unsynced" {
        /// When the oldest unsynced data was written, in nanoseconds of true time.
        since_ns: u64
    }
    /// All faults have ended, and clients start no new requests.
    Healed = 7 "healed" {}
    /// The service reports that it has nothing left to do.
    Drained = 8 "drained" {}
    /// The run ended. The counters reveal nondeterminism.
    End = 9 "end" {
        /// Messages sent over the network.
        messages: u64,
        /// Events processed by the simulator.
        steps: u64
    }
    /// A message for people, such as a change of state.
    Note = 10 "note" {
        /// The text.
        text: String
    }

    /// An event triggered a fault, which begins after its delay, unless its time is over by then.
    SetOff = 11 "set-off" {
        /// Its index in the plan.
        fault: u32,
        /// Index of the triggering event in this history. High load isn't an event; then it is the one
        /// before.
        event: u64,
        /// The trigger in words.
        cause: String
    }
    /// What a fault affected, recorded when it ends.
    FaultEffect = 12 "fault-effect" {
        /// Its index in the plan.
        fault: u32,
        /// How often it had an effect.
        times: u64,
        /// The effect in words, such as `refused 14 writes`; empty if it had none.
        effect: String
    }
    /// The node's process is killed, since it hasn't ended within its grace period.
    Overstay = 201 "overstay" {
        /// The time since its stop signal, in nanoseconds.
        grace_ns: u64
    }
    /// The node's process is stopped, since its liveness or startup probe has failed too often.
    Unhealthy = 231 "unhealthy" {
        /// Why the last probe failed.
        why: String
    }
    /// A cluster's control plane counts another number of ready pods for a workload.
    Replicas = 232 "replicas" {
        /// The workload's role.
        role: String,
        /// The pods that get new connections.
        ready: u32
    }
    /// A pod is bound to a host.
    Place = 233 "place" {
        /// The pod's name.
        pod: String,
        /// Its workload's role.
        role: String,
        /// The host's name.
        host: String
    }
    /// All drains and rollouts that operators have begun are complete.
    Operated = 235 "operated" {}
    /// A pod, a drain or a rollout has waited for long.
    Blocked = 234 "blocked" {
        /// The workload's role.
        role: String,
        /// What waits, and for what.
        why: String
    }
    /// A node waits until the program of another node answers on a port.
    Await = 13 "await" {
        /// The other node's name.
        program: String,
        /// The port.
        port: u32
    }
    /// That program answers now.
    Ready = 14 "ready" {
        /// The other node's name.
        program: String,
        /// The port.
        port: u32
    }
    /// A signal ended a process of a node's program, but not the program itself.
    Killed = 16 "killed" {
        /// Its process id.
        process: u32,
        /// The signal's name.
        signal: String
    }
    /// A thread of a node's program loses its core, while the others run on.
    Stall = 246 "stall" {
        /// The fault's index in the plan.
        fault: u32,
        /// The id of the thread's process.
        process: u32,
        /// The thread's id.
        thread: u32,
        /// The thread's name.
        name: String,
        /// With `visit`, it identifies the stall: see [`Pick`](crate::fault::stalls::Pick).
        site: u32,
        /// The number of this visit of the site.
        visit: u32,
        /// Its length in nanoseconds.
        length_ns: u64,
        /// The moment, for people, such as `before munmap`.
        moment: String,
        /// The thread's calls: see [`Frame`](crate::fault::stalls::Frame).
        stack: String
    }
    /// A stalled thread runs again.
    Resume = 247 "resume" {
        /// The thread's id.
        thread: u32,
        /// The ids of the node's threads that ran meanwhile, with spaces between them.
        ran: String,
        /// What they did, for people, with `; ` between threads.
        others: String
    }
    /// The text of a value that a program names, since other facts have only its digest.
    Value = 15 "value" {
        /// The value's digest.
        value: Digest,
        /// Its text, shortened if it is long.
        text: String
    }

    /// A client sent a request, or a retry if `attempt` is above 1.
    Submit = 20 "submit" {
        /// The request.
        id: Id,
        /// Number of the attempt, from 1.
        attempt: u32
    }
    /// The right answer to a request, known independently of the service.
    Expect = 21 "expect" {
        /// The request.
        id: Id,
        /// Digest of the right output; `None` if the request must be refused.
        output: Option<Digest>
    }
    /// A client received the acknowledgement of its request.
    Acknowledge = 22 "acknowledge" {
        /// The request.
        id: Id
    }
    /// A client got a final refusal.
    Refuse = 23 "refuse" {
        /// The request.
        id: Id,
        /// The HTTP status or another protocol's code.
        status: u32
    }
    /// A client received its result.
    Receive = 24 "receive" {
        /// The request.
        id: Id,
        /// Digest of the result.
        output: Digest
    }
    /// A client gave up without knowing its request's outcome.
    GiveUp = 25 "give-up" {
        /// The request.
        id: Id
    }

    /// A client asks for its request's status.
    Look = 26 "look" {
        /// The request.
        id: Id,
        /// Number of the question about this request.
        question: u32
    }
    /// A client got the status. Questions without this had no answer.
    See = 27 "see" {
        /// The request.
        id: Id,
        /// Number of the question.
        question: u32,
        /// The status.
        stage: Stage
    }

    /// The queue accepted an item durably.
    Enqueue = 30 "enqueue" {
        /// The item.
        id: Id,
        /// Its position in the queue.
        position: u64
    }
    /// An item to be enqueued belongs to a group, whose items are delivered one after another.
    Join = 34 "join" {
        /// The item.
        id: Id,
        /// The group.
        group: u32
    }
    /// A consumer received an item.
    Deliver = 31 "deliver" {
        /// The item.
        id: Id,
        /// Number of the delivery, from 1.
        delivery: u32,
        /// The delivery's token, greater than all earlier ones of the queue.
        token: u64
    }
    /// An item was finished: its result is durable.
    Finish = 32 "finish" {
        /// The item.
        id: Id,
        /// Position of the finishing command in the queue's log, equal on all replicas.
        position: u64,
        /// Digest of the result; `None` if the input was refused.
        output: Option<Digest>
    }
    /// An item was quarantined as poison.
    Quarantine = 33 "quarantine" {
        /// The item.
        id: Id,
        /// Position of the command in the queue's log.
        position: u64,
        /// The reason.
        reason: String
    }

    /// A quarantined item was redriven: moved to the end of the queue.
    Redrive = 35 "redrive" {
        /// The item.
        id: Id,
        /// Its new position, which is that of the command.
        position: u64,
        /// The latest token before; deliveries are counted anew after it.
        token: u64
    }

    /// A replica became leader.
    Lead = 40 "lead" {
        /// The replica group.
        group: u32,
        /// Its ballot.
        ballot: u64
    }
    /// A replica doesn't lead, or no longer does.
    Follow = 150 "follow" {}
    /// A replica promised durably to ignore lower ballots.
    Promise = 41 "promise" {
        /// The replica group.
        group: u32,
        /// The ballot.
        ballot: u64
    }
    /// A replica accepted a value.
    Accept = 42 "accept" {
        /// The replica group.
        group: u32,
        /// The slot.
        slot: u64,
        /// The ballot.
        ballot: u64,
        /// Digest of the value.
        value: Digest
    }
    /// A replica learnt that a value is chosen.
    Choose = 43 "choose" {
        /// The replica group.
        group: u32,
        /// The slot.
        slot: u64,
        /// Digest of the value.
        value: Digest
    }

    /// A replica learnt the voting members, or starts with these. Without this fact all nodes of its role
    /// vote.
    Members = 44 "members" {
        /// The replica group.
        group: u32,
        /// They vote on slots above this one, which holds the membership change.
        since: u64,
        /// The voters.
        replicas: Vec<NodeIndex>
    }

    /// A resource was used that must appear in a customer's account. Repetitions are identical.
    Use = 50 "use" {
        /// The account's ledger and unit, such as `cpu-ns` or `bytes`.
        ledger: String,
        /// The customer.
        account: u32,
        /// The job; one use per job.
        id: Id,
        /// The amount.
        amount: u64
    }
    /// A use was recorded durably in a ledger.
    Count = 51 "count" {
        /// The ledger.
        ledger: String,
        /// The customer.
        account: u32,
        /// The job.
        id: Id,
        /// The amount.
        amount: u64,
        /// Position in the ledger, equal on all replicas.
        position: u64
    }
    /// A client asks for an account's total.
    AskTotal = 52 "ask-total" {
        /// The ledger.
        ledger: String,
        /// The customer.
        account: u32,
        /// Number of the question in this ledger.
        question: u64
    }
    /// The answer.
    Total = 53 "total" {
        /// The ledger.
        ledger: String,
        /// The customer.
        account: u32,
        /// Number of the question.
        question: u64,
        /// The total.
        amount: u64
    }

    /// An archive node stored a copy durably. Repetitions are identical.
    Archive = 54 "archive" {
        /// The object's name.
        object: String,
        /// Digest of its content.
        content: Digest
    }
    /// A client received the confirmation that an object is archived: on a majority of the nodes, unchanged until its
    /// retention ends.
    Archived = 55 "archived" {
        /// The object's name.
        object: String,
        /// Digest of its content.
        content: Digest
    }
    /// A client asks for an archived object.
    Recall = 56 "recall" {
        /// The object's name.
        object: String,
        /// Number of the question on this node.
        question: u64
    }
    /// The answer. Questions without this had none.
    Restore = 57 "restore" {
        /// The object's name.
        object: String,
        /// Number of the question.
        question: u64,
        /// Digest of the content; empty if the object doesn't exist, or no longer.
        content: Vec<Digest>
    }
    /// An archive node's copy of an object, read after all faults. Not recorded if it has a receipt instead.
    Inventory = 58 "inventory" {
        /// The object's name.
        object: String,
        /// Digest of the copy; empty if it has no intact one.
        content: Vec<Digest>
    }
    /// An archive node replaced an object by a receipt, after its retention or because another node had.
    /// Repetitions are identical.
    Discard = 59 "discard" {
        /// The object's name.
        object: String,
        /// Digest of the former content.
        content: Digest,
        /// The retention in nanoseconds.
        after_ns: u64
    }

    /// A client writes to a store. Repetitions are identical.
    Write = 60 "write" {
        /// The operation.
        id: Id,
        /// The key.
        key: String,
        /// Digest of the value, unique to this write.
        value: Digest,
        /// The values it replaces: those that the client had read, or [`Digest::ANY`].
        over: Vec<Digest>
    }
    /// A client deletes the values it had read.
    Delete = 65 "delete" {
        /// The operation.
        id: Id,
        /// The key.
        key: String,
        /// The values to delete, or [`Digest::ANY`].
        over: Vec<Digest>
    }
    /// A client received the confirmation that its write or deletion is durable.
    Written = 61 "written" {
        /// The operation.
        id: Id
    }
    /// A client reads a key.
    Read = 62 "read" {
        /// The operation.
        id: Id,
        /// The key.
        key: String,
        /// Whether the store guarantees session order: read your writes, and monotonic reads.
        session: bool
    }
    /// A client got a key's values: none, one, or several concurrent ones.
    Found = 63 "found" {
        /// The operation.
        id: Id,
        /// The values.
        values: Vec<Digest>
    }
    /// A replica's values of a key that it owns, after all faults. A replica that records one key records
    /// all.
    Hold = 64 "hold" {
        /// The key.
        key: String,
        /// The values.
        values: Vec<Digest>
    }

    /// A producer sends a message to a broker. After a repetition the queue may have it twice.
    Publish = 170 "publish" {
        /// The message.
        id: Id,
        /// The queue or stream.
        queue: String
    }
    /// A producer received the broker's confirmation of a message.
    Confirm = 171 "confirm" {
        /// The message.
        id: Id
    }
    /// A consumer received a message from a broker.
    Consume = 172 "consume" {
        /// The message.
        id: Id,
        /// The queue or stream.
        queue: String,
        /// Whether the broker says that it may have delivered it before.
        redelivered: bool,
        /// Whether the consumer does its work. If not, the broker must deliver it again.
        handled: bool
    }
    /// The final drain: a consumer found that a queue has no message left, and none that waits for its redelivery.
    Empty = 173 "empty" {
        /// The queue or stream.
        queue: String
    }

    /// With its confirmation, a broker has said where a message is in its log.
    Append = 210 "append" {
        /// The message.
        id: Id,
        /// Its offset or sequence number.
        position: u64,
        /// The replica that said so.
        replica: String
    }
    /// A reader got consecutive entries of a log.
    Fetch = 211 "fetch" {
        /// The log.
        queue: String,
        /// The replica that answered.
        replica: String,
        /// The entries, in the order of the answer.
        entries: Vec<Entry>
    }
    /// All that a replica of a log has after the faults.
    Contents = 212 "contents" {
        /// The log.
        queue: String,
        /// The replica.
        replica: String,
        /// Its entries.
        entries: Vec<Entry>,
        /// Whether it is a copy, which has its own positions and may keep removed messages.
        copy: bool
    }
    /// From now on, a log may lack a message: a client deletes it, or a limit may evict it.
    Remove = 213 "remove" {
        /// The message.
        id: Id
    }
    /// A broker has confirmed that a message is deleted.
    Removed = 214 "removed" {
        /// The message.
        id: Id
    }
    /// A broker has refused the only request that could have removed a message.
    Retain = 190 "retain" {
        /// The message.
        id: Id
    }
    /// A message that was just published may be stored only if the last message of its subject is at a position.
    PublishIf = 191 "publish-if" {
        /// The message.
        id: Id,
        /// Its subject. All messages of that must have a condition.
        subject: String,
        /// The position; 0 if the subject must have no message.
        last: u64
    }
    /// A broker has refused a message, since the last one of its subject isn't where it was expected.
    Mismatch = 192 "mismatch" {
        /// The message.
        id: Id,
        /// Where the broker says that the last one is; 0 if there is none.
        last: u64,
        /// How outdated that may be.
        lag: Lag
    }
    /// A broker has refused the latest attempt to publish a message, so that attempt adds no copy.
    Reject = 193 "reject" {
        /// The message.
        id: Id,
        /// The reason that it gave.
        ground: Ground
    }
    /// A message that was just published is the next one of an atomic batch.
    Batch = 194 "batch" {
        /// The message.
        id: Id,
        /// The batch's first message.
        first: Id
    }
    /// A reader got what a replica says are all entries of a log within some positions.
    Scan = 195 "scan" {
        /// The log.
        queue: String,
        /// The replica that was asked.
        replica: String,
        /// The first position.
        from: u64,
        /// The last position.
        to: u64,
        /// The entries, in the order of the answer.
        entries: Vec<Entry>,
        /// How long ago it was asked, in nanoseconds.
        took_ns: u64,
        /// How outdated the answer may be.
        lag: Lag
    }
    /// A replica has named its high watermark: the log is committed before this position, and not from there on.
    Watermark = 196 "watermark" {
        /// The log.
        queue: String,
        /// The replica.
        replica: String,
        /// The position.
        position: u64,
        /// How long ago it was asked, in nanoseconds.
        took_ns: u64
    }
    /// An operator asks for another leader of a log, or for other replicas.
    Handover = 197 "handover" {}
    /// A message that comes next looks new, but its broker had delivered it to a request whose answer never arrived.
    Retake = 198 "retake" {
        /// The message.
        id: Id
    }
    /// What the final reads waited for has happened, but later than it should.
    Late = 199 "late" {
        /// What has happened, such as `the replicas agreed`.
        what: String,
        /// Whether it is about the keys of a store, and not about messages.
        keys: bool,
        /// The time that it took, in nanoseconds.
        by_ns: u64,
        /// The time that it may take.
        allowed_ns: u64
    }
    /// The settings of a log give up a part of its promise.
    Caveat = 215 "caveat" {
        /// The log.
        queue: String,
        /// When it may lose confirmed messages.
        risk: Risk,
        /// What the product's manual says, with the setting that cures it.
        text: String
    }
    /// A client leaves something out, such as an operation that this version lacks, or a replica that can't be asked.
    Skip = 216 "skip" {
        /// What it leaves out.
        what: String,
        /// Why.
        why: String
    }

    /// A client sends a request to a store with revisions, which must answer from its newest one. A retry is recorded again.
    Propose = 217 "propose" {
        /// The request.
        id: Id,
        /// The keys that it sets together to its own value, separated by spaces.
        puts: String,
        /// The keys that it may delete, separated by spaces. `k*` stands for all that begin with `k`.
        deletes: String,
        /// The lease or session with which its keys end; 0 for none.
        lease: u64
    }
    /// A store has confirmed that a request made a revision.
    Apply = 218 "apply" {
        /// The request.
        id: Id,
        /// The replica that said so.
        replica: String,
        /// The revision.
        revision: u64,
        /// What it has changed.
        versions: Vec<Version>
    }
    /// A read got some keys as of a revision. Unless the read was proposed, that may be an old one.
    View = 219 "view" {
        /// The read.
        id: Id,
        /// The replica that answered.
        replica: String,
        /// A key, or a prefix followed by `*`.
        keys: String,
        /// The revision.
        revision: u64,
        /// Those of the keys that exist.
        versions: Vec<Version>
    }
    /// A watch has reported all changes of some keys within some revisions.
    Watch = 220 "watch" {
        /// The watch.
        id: Id,
        /// The replica that serves it.
        replica: String,
        /// A key, or a prefix followed by `*`.
        keys: String,
        /// The first revision that was due.
        from: u64,
        /// The revision that it has reached.
        to: u64,
        /// The changes, in the order of the report.
        versions: Vec<Version>
    }
    /// A client asks for a lease or session that lasts for at least this time, or with 0 for its end.
    Lease = 221 "lease" {
        /// The lease.
        lease: u64,
        /// The time from now, in nanoseconds.
        lasts_ns: u64
    }
    /// A store has confirmed that a lease or session has ended.
    Expire = 222 "expire" {
        /// The lease.
        lease: u64,
        /// A revision by which its keys are gone.
        revision: u64
    }
    /// A client starts a request or a watch. If neither an answer nor a `return` follows, it has timed out.
    Invoke = 223 "invoke" {
        /// The request.
        id: Id,
        /// The replica that gets it.
        replica: String,
        /// The operation and its arguments, for people.
        request: String
    }
    /// A request has failed, or has ended without another fact for its answer. A watch ends with this.
    Return = 224 "return" {
        /// The request.
        id: Id,
        /// The error, for people; empty if there was none.
        error: String
    }
    /// The latest attempt of a request may only succeed if a condition holds. It then makes all its puts and deletions.
    Require = 225 "require" {
        /// The request.
        id: Id,
        /// The kind of condition.
        condition: Condition,
        /// Its key, if it has one.
        key: String,
        /// Its revision, version or lease, if it has one.
        number: u64
    }
    /// A store has refused the latest attempt of a request, and says why.
    Decline = 226 "decline" {
        /// The request.
        id: Id,
        /// The replica that said so.
        replica: String,
        /// The reason.
        reason: Refusal,
        /// The revision at which a conflict was found; 0 if that is unknown.
        revision: u64
    }
    /// A replica confirms a compaction, or cancels a watch because of one.
    Compact = 227 "compact" {
        /// The request or the watch.
        id: Id,
        /// The replica.
        replica: String,
        /// The oldest revision that is left.
        revision: u64
    }
    /// An answer says how often a key had been overwritten since its creation.
    Stat = 228 "stat" {
        /// The request.
        id: Id,
        /// The key.
        key: String,
        /// The revision of its value.
        revision: u64,
        /// The count, which is 0 for a new key.
        version: u64
    }
    /// A watch that fires once, as ZooKeeper's do, reports that a key has changed.
    Notify = 229 "notify" {
        /// The watch.
        id: Id,
        /// The replica that serves it.
        replica: String,
        /// The key.
        key: String,
        /// A revision by which that had happened.
        revision: u64
    }
    /// A client has waited long enough for a lease or session to expire, so later reads must not find its keys.
    Lapse = 230 "lapse" {
        /// The lease.
        lease: u64,
        /// How long it has waited after the faults, in nanoseconds.
        waited_ns: u64
    }

    /// A client begins a transaction. A retry is another transaction, with other elements.
    Transact = 174 "transact" {
        /// The request.
        id: Id,
        /// The level that the database must keep.
        level: Isolation,
        /// What it is going to do.
        steps: Vec<ListStep>
    }
    /// A client received the confirmation that the request's latest transaction is committed.
    Commit = 175 "commit" {
        /// The request.
        id: Id,
        /// Its steps, with what the reads found.
        steps: Vec<ListStep>
    }
    /// A client knows that the request's latest transaction, message or proposal has no effect, and never will have.
    Abort = 176 "abort" {
        /// The request.
        id: Id,
        /// Whether the cause is an error, and not a conflict or the client's own rollback.
        failed: bool
    }

    /// A node starts to act as the holder of a lock.
    Acquire = 70 "acquire" {
        /// The lock.
        lease: String,
        /// Its fencing token, greater than all earlier ones.
        token: u64
    }
    /// A node stops acting as the holder.
    Release = 71 "release" {
        /// The lock.
        lease: String,
        /// The fencing token.
        token: u64
    }
    /// A protected resource accepted a command from a lock holder.
    Guard = 72 "guard" {
        /// The lock.
        lease: String,
        /// The holder's fencing token.
        token: u64,
        /// Position of the command at the resource, equal on all replicas.
        position: u64
    }

    /// An account was created; every edge must know it within this time.
    Enrol = 80 "enrol" {
        /// The account.
        account: u32,
        /// The time, in nanoseconds.
        within_ns: u64
    }
    /// An account was revoked; every edge must refuse it after this time.
    Revoke = 81 "revoke" {
        /// The account.
        account: u32,
        /// The time, in nanoseconds.
        within_ns: u64
    }
    /// An edge admitted a request.
    Admit = 82 "admit" {
        /// The account.
        account: u32,
        /// The request.
        id: Id,
        /// Age of the information it used, on this node's clock.
        age_ns: u64
    }
    /// An edge refused a request because the account is unknown or revoked.
    Deny = 83 "deny" {
        /// The claimed account.
        account: u32,
        /// The request.
        id: Id
    }

    /// A rollout allows a version on this share of a role's nodes.
    Stage = 90 "stage" {
        /// The version.
        version: u64,
        /// The role.
        role: String,
        /// The share, in percent.
        percent: u32
    }
    /// A node started to run a version.
    Adopt = 91 "adopt" {
        /// The version.
        version: u64
    }
    /// An invalid version is about to be pushed, which validation must refuse. Recorded before any node can
    /// get it, and independent of validation.
    Invalid = 93 "invalid" {
        /// The version.
        version: u64
    }
    /// A version was found bad and is rolled back.
    Condemn = 92 "condemn" {
        /// The version.
        version: u64
    }

    /// What one request of an application's operation does to a count, such as the rows in a table.
    Rule = 140 "rule" {
        /// The operation, such as `POST /orders`; empty for the start of the system.
        operation: String,
        /// The count.
        effect: String,
        /// How strictly it is judged.
        limit: Limit,
        /// Its change, in thousandths.
        amount: i64
    }
    /// A round begins: requests whose effects are judged together. The system is quiet.
    Round = 141 "round" {
        /// How its requests are sent.
        manner: Manner,
        /// The ID of what is tried in it; empty under a steady load.
        aim: String
    }
    /// A request belongs to the round.
    Perform = 142 "perform" {
        /// The request.
        id: Id,
        /// Its operation.
        operation: String
    }
    /// A fault that is aimed at the round's requests has hit.
    Strike = 143 "strike" {
        /// What happened, such as `api-1 crashes before its COMMIT to db`.
        what: String
    }
    /// A service tries the call at which the round's fault is aimed.
    Try = 144 "try" {
        /// The call.
        call: String,
        /// When, in nanoseconds of true time.
        at_ns: u64
    }
    /// The change of a count during the round.
    Effect = 145 "effect" {
        /// The count.
        effect: String,
        /// Its change, in thousandths.
        amount: i64
    }
    /// Whether a request's text is where its operation puts it, at the end of the round.
    Trace = 146 "trace" {
        /// The request.
        id: Id,
        /// The place, such as a table.
        effect: String,
        /// Whether the text is there.
        found: bool
    }
    /// What a read shows of a request, at the end of the round.
    Shown = 147 "shown" {
        /// The request.
        id: Id,
        /// The read and the field of its answer.
        view: String,
        /// The node that answered.
        replica: String,
        /// The field's value.
        found: String,
        /// Its value without faults.
        learned: String,
        /// Its value before the request.
        before: String
    }
    /// The round ends: the system is quiet, or had its time.
    Quiet = 148 "quiet" {
        /// Why the round can't be judged; empty if it can.
        obstacle: String
    }
    /// What a run without faults has taught about an application.
    Lesson = 149 "lesson" {
        /// The value for the setting `workload.learned`, or why nothing was learned, as JSON.
        json: String
    }
    /// An experiment with recorded requests has its result.
    Compare = 180 "compare" {
        /// The experiment's ID.
        experiment: String,
        /// What was observed, and the references, as JSON.
        json: String
    }
    /// An experiment with recorded requests has tested nothing.
    Untested = 181 "untested" {
        /// The experiment's ID.
        experiment: String,
        /// Why.
        reason: String,
        /// Whether there is nothing to test, as for two requests that never work in the same state.
        is_void: bool
    }

    /// The time without faults has shown a flow of the team's own messages.
    Flow = 160 "flow" {
        /// Its topic, queue, subject, stream or list.
        topic: String,
        /// What kind of thing that is.
        channel: Channel,
        /// The roles that send its messages, separated by commas.
        producer: String,
        /// Those of its brokers.
        broker: String,
        /// The field that tells its messages apart; empty if only totals show their effects.
        id: String
    }
    /// What a message of a flow leads to without faults.
    FlowEffect = 161 "flow-effect" {
        /// The flow's topic.
        topic: String,
        /// The effect, such as `row in db.orders`.
        effect: String,
        /// The roles that consume the message for that, separated by commas.
        consumer: String,
        /// How strictly its number is judged.
        limit: Limit,
        /// That number; 0 if the effect is a total.
        times: u64
    }
    /// A message of a flow is seen for the first time.
    Message = 162 "message" {
        /// Its number in this run, in the order of sending.
        message: u64,
        /// The flow's topic.
        topic: String,
        /// The team's own ID of it, or what is wrong with it if it is poison.
        name: String
    }
    /// A step of such a message. Those before its flow was learned are recorded late.
    Hop = 163 "hop" {
        /// The message.
        message: u64,
        /// The step.
        step: Hop,
        /// The name of the producer's or consumer's node.
        party: String,
        /// The place in the broker, the table, or the broker's error; it may be empty.
        place: String,
        /// When, in nanoseconds of true time.
        at_ns: u64
    }
    /// How often a message has had one of its effects in the end.
    Tally = 164 "tally" {
        /// The message.
        message: u64,
        /// The effect.
        effect: String,
        /// How often.
        times: u64
    }
    /// How far the messages of a flow have moved a total in the end. Amounts are thousandths.
    FlowTotal = 165 "flow-total" {
        /// The flow's topic.
        topic: String,
        /// The total.
        effect: String,
        /// How far it has moved.
        found: i64,
        /// What the confirmed messages account for.
        least: i64,
        /// What all sent messages account for.
        most: i64
    }
    /// Some of the team's messages can't be followed.
    Unfollowed = 166 "unfollowed" {
        /// Their topic; empty if it is unknown.
        topic: String,
        /// Why, and what helps.
        reason: String
    }
    /// The last look at the effects of the team's messages is over.
    Tallied = 167 "tallied" {
        /// Whether missing effects had all of `workload.effects-within` to appear.
        is_final: bool
    }
    /// A topic is no flow, so that its messages owe nothing.
    NoFlow = 168 "no-flow" {
        /// The topic.
        topic: String,
        /// Why, such as that no program consumes it.
        reason: String
    }
    /// The consumers of a flow have a place in which they could set a message aside. Only stored runs have this.
    SparePlace = 169 "spare-place" {
        /// The flow's topic.
        topic: String,
        /// A table that no healthy message reaches, or a dead-letter exchange.
        place: String
    }
    /// The IDs of a flow's messages are looked for in this column of an effect.
    FlowColumn = 156 "flow-column" {
        /// The flow's topic.
        topic: String,
        /// The effect.
        effect: String,
        /// The column.
        column: String
    }
    /// The messages of a flow have the marks of a framework. That only chooses the words of a cure.
    Framework = 157 "framework" {
        /// The flow's topic.
        topic: String,
        /// Its name, such as `Celery`.
        name: String
    }
    /// No new message of a flow has reached its carrier for far longer than without faults, although its producer runs.
    Standstill = 158 "standstill" {
        /// The flow's topic.
        topic: String,
        /// When the last one did, in nanoseconds of true time.
        since_ns: u64,
        /// The longest pause between two of its messages without faults.
        pause_ns: u64
    }
    /// hogwash begins or ends a trouble that it aims at the consumers of a flow.
    Upset = 159 "upset" {
        /// The trouble.
        trouble: Upset,
        /// The name of the second consumer's node, or the roles whose writes are refused.
        party: String,
        /// Whether it ends.
        is_over: bool
    }

    /// Something failed that a retry or another node makes up for, so that users may never notice.
    Setback = 110 "setback" {
        /// What failed, without names and numbers, such as `a connection breaks`.
        what: String,
        /// The other end: a node or a role. Empty if a fault anywhere can be the cause.
        peer: String,
        /// How long ago the cause may lie, such as the age of the connection.
        age_ns: u64
    }
    /// What a node keeps after all work is done, and has been for a while.
    Keep = 111 "keep" {
        /// The things, in the plural, such as `images`.
        what: String,
        /// Their number.
        kept: u64,
        /// The most that it has a use for.
        needed: u64
    }
    /// What a node holds at this moment. Recorded every 20 s.
    Gauge = 112 "gauge" {
        /// The things, in the plural: the name of a [`Gauge`](super::Gauge), or a service's own.
        what: String,
        /// Their number.
        amount: u64
    }

    /// Why an attempt of a request failed. It comes before the request's `refuse` or `give-up`.
    Failure = 113 "failure" {
        /// The request.
        id: Id,
        /// How it failed.
        kind: FailureKind,
        /// What the client does next.
        then: Then,
        /// The error, for people.
        detail: String
    }
    /// What built-in clients send, once they have looked at a web service.
    Uses = 114 "uses" {
        /// The requests, for people.
        requests: String
    }
    /// The settings with which built-in clients would send the same without a search.
    Discover = 115 "discover" {
        /// Keys of `[workload]` with their values, as a JSON object.
        settings: String
    }
    /// The service no longer knew a client's session, so the client logged in again.
    LoggedOut = 116 "logged-out" {}
    /// A client sends a poisonous request.
    Poison = 151 "poison" {
        /// Its method, path and body, shortened.
        request: String
    }
    /// The node's process reads the mark of a fault `deadly`, for the first time from this source.
    Mark = 248 "mark" {
        /// The fault's index in the plan.
        fault: u32,
        /// The node that has sent it; none for a file.
        from: Vec<NodeIndex>,
        /// The file that has it; empty for a socket.
        file: String,
        /// Whether the process dies of it.
        kills: bool
    }
    /// A poisonous request got no answer.
    Unanswered = 117 "unanswered" {
        /// Its method, path and body, shortened.
        request: String
    }
    /// A program with `once` exited with code 0.
    Complete = 118 "complete" {}
    /// A program printed a fact that is invalid.
    InvalidFact = 119 "invalid-fact" {
        /// What is wrong with it.
        why: String,
        /// The line.
        line: String
    }
    /// A program made a system call that isn't modelled.
    Unsupported = 120 "unsupported" {
        /// The node's name.
        caller: String,
        /// The call's name.
        call: String,
        /// The program's name.
        program: String,
        /// What happened instead.
        effect: String
    }
    /// A limit of hogwash or a defect of the host stopped a program, so the run says nothing about the system.
    RunError = 121 "run-error" {
        /// The limit or defect.
        reason: String
    }

    /// A test of a program's suite begins or ends.
    Test = 239 "test" {
        /// Its name, as its runner has it.
        name: String,
        /// The word of a [`Step`](crate::suite::Step), such as `begin`, `pass` or `fail`.
        step: String,
        /// Why it failed or was skipped. The first line says the most.
        detail: String
    }
    /// A thread or goroutine waits while a test hangs, or was left behind by it. The test's end follows.
    Waiter = 238 "waiter" {
        /// Such as `goroutine 7`.
        thread: String,
        /// What it does, such as `receives from a channel`.
        wait: String,
        /// Its calls: see [`Frame`](crate::fault::stalls::Frame).
        stack: String
    }
    /// A client checked a condition of its own.
    Check = 122 "check" {
        /// The condition, without ids and numbers, such as `each order is charged once`.
        name: String,
        /// Whether it holds.
        ok: bool,
        /// What the client found.
        detail: String
    }
    /// A program has evaluated an assertion of Antithesis's SDKs, or has declared that it has one.
    Assertion = 130 "assertion" {
        /// Its message, which identifies it.
        name: String,
        /// Its file and line, if the program says.
        place: String,
        /// Whether it only marks a moment, as "sometimes" and "reachable" do, and so can't fail in one run.
        is_mark: bool,
        /// Whether some run should find it true.
        is_due: bool,
        /// Whether it was evaluated.
        hit: bool,
        /// Whether it was true. A line that must be unreachable is never true.
        ok: bool,
        /// The details of a failure, as JSON.
        detail: String
    }
    /// A harness is set up, and its first command has ended. Its drivers and the faults may begin.
    Drive = 131 "drive" {
        /// The test template of this run; empty if it has none.
        template: String
    }
    /// A command of a test template starts.
    Command = 132 "command" {
        /// Its number in this run.
        number: u32,
        /// Its template and file, such as `main/first_setup.sh`.
        name: String,
        /// Whether it is one of those that check the system after the faults.
        is_last: bool
    }
    /// Such a command has ended by itself. One that a fault or another command kills has no such fact.
    CommandEnd = 133 "command-end" {
        /// Its number.
        number: u32,
        /// How it has failed, such as `exit code 1`; empty if it hasn't.
        failure: String,
        /// Its last lines, if it has failed.
        output: String
    }
    /// All messages take longer from now on, since drivers that never wait would make the run costly.
    Throttle = 134 "throttle" {
        /// The added latency in nanoseconds.
        by_ns: u64
    }
    /// A client knows that its write, deletion, addition or compare-and-set had no effect, and never will.
    NotWritten = 123 "not-written" {
        /// The operation.
        id: Id
    }
    /// A client adds to a counter. `written` confirms it.
    Add = 124 "add" {
        /// The operation.
        id: Id,
        /// The counter.
        key: String,
        /// The amount; negative to subtract.
        amount: i64
    }
    /// The answer to a `read` of a counter.
    Sum = 125 "sum" {
        /// The read.
        id: Id,
        /// The counter's value.
        amount: i64
    }
    /// A client writes a value only if the key has the expected one. `written` confirms it.
    CompareAndSet = 126 "compare-and-set" {
        /// The operation.
        id: Id,
        /// The key.
        key: String,
        /// Digest of the expected value; empty if the key must have none.
        expected: Vec<Digest>,
        /// Digest of the new value.
        value: Digest
    }
    /// A worker or a client saw that an acknowledged job is done.
    Done = 127 "done" {
        /// The job's request.
        id: Id
    }
}
