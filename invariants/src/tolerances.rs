//! All time tolerances of the laws, with their reasons. The safety laws `delivery`, `agreement` and `order` have none.

const MILLISECOND: u64 = 1_000_000;
const SECOND: u64 = 1_000 * MILLISECOND;

// Outage and recovery

/// A request without an answer after this time has failed, since most users have left by then.
pub const UNANSWERED_NS: u64 = 5 * SECOND;
/// All requests must succeed for this time to end an outage. A shorter pause may be luck, as with one dead server of several.
pub const CALM_NS: u64 = 4 * SECOND;
/// Requests may fail for this time after a fault, since programs restart.
pub const SERVED_WITHIN_NS: u64 = 10 * SECOND;
/// A system has this time to fail over from a redundant part. The defaults of health checks and elections need a few seconds.
pub const FAILOVER_NS: u64 = 10 * SECOND;
/// A request that was sent this shortly before the run's end is in flight, and hasn't failed.
pub const IN_FLIGHT_NS: u64 = SECOND;
/// Default length of a window of `[objectives]`: enough requests for a share, and short enough to show one fault.
pub const WINDOW_NS: u64 = 10 * SECOND;
/// A program that gives up waiting for its cluster has this time to end. Kafka's brokers wait a few seconds for their quorum to take note.
pub const SHUTS_DOWN_NS: u64 = 6 * SECOND;

// Outages for want of a part that users should do without

/// Requests may fail for this time when a cache goes away: those in flight, and those until a circuit breaker opens.
pub const CACHE_OUTAGE_NS: u64 = 5 * SECOND;
/// A balancer may take this long to eject a silent replica. HAProxy's three checks with their timeouts take 12 s by default.
pub const REPLICA_OUTAGE_NS: u64 = 20 * SECOND;
/// A failover may take this long. Patroni and Redis Sentinel wait 30 s by default before they begin.
pub const FAILOVER_OUTAGE_NS: u64 = 45 * SECOND;
/// A node that returns may force elections. NATS waits up to 9 s before one, and may need a second.
pub const RETURN_OUTAGE_NS: u64 = 20 * SECOND;
/// Kubernetes sends connections to the pods of a lost host for up to 55 s. No manifest shortens that, and requests time out after it.
pub const HOST_OUTAGE_NS: u64 = 70 * SECOND;
/// Such an outage counts if at least this share of its requests fail. Fewer are probes of whether the part is back.
pub const OUTAGE_FAILED_PERCENT: u64 = 10;

// Data

/// A replica may lag by this much without faults, and for this time after one.
pub const LAG_NS: u64 = SECOND;
/// A watch may lag behind its own replica by this much without faults. etcd lets slow watches catch up ten times a second.
pub const WATCH_LAG_NS: u64 = 5 * SECOND;

// Effects

/// Tries with a shorter average pause are a retry storm. A worker that polls may try a job again twice a second.
pub const STORM_PAUSE_NS: u64 = 250 * MILLISECOND;
/// The same while a user waits for the answer, where polling is no excuse.
pub const STORM_PAUSE_WHILE_WAITING_NS: u64 = SECOND;
/// Work that takes this long has waited for a lease or a retry, since no fault of a pipeline lasts as long.
pub const LATE_WORK_NS: u64 = 90 * SECOND;

// Leaks

/// A program has this time to release what a fault left behind, since usual idle timeouts are up to two minutes.
pub const RELEASED_WITHIN_NS: u64 = 130 * SECOND;

// Logs

/// Errors are expected for this time after a fault, while programs reconnect.
pub const ERRORS_SETTLED_NS: u64 = 5 * SECOND;
/// Errors within this time have one cause, such as the end of a connection on which many requests waited.
pub const ERRORS_BURST_NS: u64 = 100 * MILLISECOND;
/// What a program logged earlier than this isn't the reason for its end.
pub const LOG_RECENT_NS: u64 = 10 * SECOND;
/// An error within this time before the end counts more than earlier ones, which the program may have handled.
pub const LOG_LAST_NS: u64 = SECOND;
/// A signal ends a program at once, so only what it logged this shortly before can be the reason.
pub const LOG_SIGNAL_NS: u64 = 100 * MILLISECOND;

// The image service

/// An archive node may count an object's age from this much before it reports its copy, which is negligible in seven years.
pub const RETENTION_EARLY_NS: u64 = 60 * SECOND;
/// Time to roll a version back: nodes finish their requests and restart one after another.
pub const ROLLBACK_NS: u64 = 20 * SECOND;
/// A new account may wait this much longer than its bound while a link is cut or a process paused.
pub const ENROLMENT_DELAY_NS: u64 = SECOND;

// The image service's law `economy`

/// A cause has effects for this time after its end, while timeouts that began during it expire.
pub const SETTLE_NS: u64 = 3 * SECOND;
/// Two candidates of one election may both win, one after the other, within this time.
pub const ELECTION_NS: u64 = SECOND;
/// Requests may fail for this time after a connection broke, since it isn't opened again at once.
pub const AFTERMATH_NS: u64 = SECOND;
/// A consumer may have asked for an item this long before it is delivered.
pub const LONG_POLL_NS: u64 = 10 * SECOND;
/// A process may drain its requests for this time before it restarts.
pub const STOP_NS: u64 = 10 * SECOND;
/// The same at the end of a run, when it has no requests left.
pub const IDLE_STOP_NS: u64 = 100 * MILLISECOND;
/// A longer pause may cause a failover.
pub const SHORT_PAUSE_NS: u64 = SECOND;
/// A server may close a connection that is idle for longer, just when a request is on its way.
pub const IDLE_NS: u64 = 900 * MILLISECOND;
/// Such a request fails at once, and is sent again within this time.
pub const AT_ONCE_NS: u64 = 500 * MILLISECOND;
