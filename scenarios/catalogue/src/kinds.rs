//! The table of all kinds of question.
//!
//! A row has the kind's name, the form of its IDs, its families, the release that added it, and its summary. Then come the
//! other columns of its [`Spec`], where they differ from what is usual for its mode.

use crate::family::Family;
use crate::spec::Compared::{EvenIfRare, Never, UnderLoad};
use crate::spec::Effect::{DropsPackets, EndsProcesses, LosesDisk};
use crate::spec::Isolation::{Alone, Lasting};
use crate::spec::{Mode, Spec};
use invariants::release::Release;

macro_rules! kinds {
    ($($mode:ident {
        $($kind:ident $form:literal [$($family:ident),+] $since:ident $summary:literal $(, $column:ident: $value:expr)*;)+
    })+) => {
        /// A kind of question. Kinds are ordered as in the table.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Kind { $($(#[doc = $summary] $kind,)+)+ }

        impl Kind {
            /// All kinds, in their order.
            pub const ALL: &[Self] = &[$($(Self::$kind,)+)+];
        }

        static SPECS: &[Spec] = &[$($(Spec {
            form: $form,
            families: &[$(Family::$family),+],
            since: Release::$since,
            summary: $summary,
            $($column: $value,)*
            ..Spec::usual(Mode::$mode)
        },)+)+];
    };
}

kinds! {
    // Those that most often show a defect come first, and a survey asks them in this order.
    Load {
        HostLost "host-lost:ROLE" [PowerLosses] V0_7
            "A host of a cluster is without power.",
            effect: EndsProcesses;
        Rollout "rollout:ROLE" [Rollouts] V0_7
            "A workload's pods are replaced.",
            effect: EndsProcesses, compared: UnderLoad { rank: 1 };
        SlowDependency "slow-dependency:ROLE:CALLEE" [Dependencies] V0_7
            "A dependency is slow while probes run.",
            compared: UnderLoad { rank: 2 };
        Drain "drain:ROLE" [Rollouts] V0_7
            "A workload's hosts are drained one by one.",
            effect: EndsProcesses;
        BadImage "bad-image:ROLE" [Rollouts] V0_7
            "A workload gets a version that never answers.",
            effect: EndsProcesses;
        ZoneLost "zone-lost:ROLE" [PowerLosses] V0_7
            "A zone of a cluster is without power.",
            effect: EndsProcesses;
        BadConfigMap "bad-configmap:ROLE:OBJECT" [Rollouts, Config] V0_7
            "A ConfigMap gets wrong values for a while.";
        LatentConfigMap "latent-configmap:ROLE:OBJECT" [Rollouts, Config] V0_8
            "A mounted ConfigMap gets wrong values, and its pods restart only later.",
            effect: EndsProcesses;
        RotatedPassword "rotated-password:ROLE" [Rollouts, Config] V0_8
            "A store's password changes, there and in the configuration of its clients.";
        RotatedSecret "rotated-secret:ROLE:OBJECT" [Rollouts, Config] V0_7
            "A Secret gets new values.",
            effect: EndsProcesses;
        ClusterRestart "cluster-restart" [PowerLosses, Startup] V0_7
            "All hosts of a cluster restart.",
            effect: EndsProcesses;
        HostCutOff "host-cut-off:ROLE" [Partitions] V0_7
            "A host of a cluster is cut off.",
            effect: DropsPackets;
        ZoneCutOff "zone-cut-off:ROLE" [Partitions] V0_7
            "A zone of a cluster is cut off.",
            effect: DropsPackets;
        Restart "restart:ROLE" [Rollouts] V0_7
            "A role is stopped and started again.",
            effect: EndsProcesses;
        Down "down:ROLE" [Dependencies] V0_7
            "A role is stopped for 30 s.",
            effect: EndsProcesses, compared: UnderLoad { rank: 3 };
        Unreachable "unreachable:ROLE:CALLEE" [Dependencies, Network, CutLinks] V0_7
            "A link is cut.",
            effect: DropsPackets;
        Hang "hang:ROLE" [Dependencies] V0_7
            "A role is paused.",
            compared: UnderLoad { rank: 10 };
        Crash "crash:ROLE" [Crashes] V0_7
            "A role is killed, and its restart policy decides what follows.",
            effect: EndsProcesses, compared: UnderLoad { rank: 8 };
        PowerLoss "power-loss:ROLE" [PowerLosses] V0_7
            "A role's hosts lose power.",
            effect: EndsProcesses, compared: UnderLoad { rank: 7 };
        Gone "gone:ROLE" [Failovers] V0_7
            "One of a role's replicas is without power.",
            effect: EndsProcesses, compared: UnderLoad { rank: 4 };
        Failover "failover:ROLE" [Failovers] V0_7
            "A node of a cluster is without power for long enough to be replaced.",
            effect: EndsProcesses;
        LeaderCutOff "leader-cut-off:ROLE" [Partitions] V0_7
            "A cluster's leader is cut off from its peers.",
            effect: DropsPackets;
        Rejoin "rejoin:ROLE" [Partitions] V0_7
            "A follower comes back after it was cut off.",
            effect: DropsPackets;
        MinorityCutOff "minority-cut-off:ROLE" [Partitions] V0_7
            "A cluster's leader is cut off with a minority.",
            effect: DropsPackets;
        FollowerCutOff "follower-cut-off:ROLE" [Partitions] V0_7
            "A follower is cut off from its peers.",
            effect: DropsPackets;
        Bridge "bridge:ROLE" [Partitions] V0_7
            "A cluster is split, and one node reaches both sides.",
            effect: DropsPackets;
        OneWayOut "one-way-out:ROLE" [Partitions] V0_7
            "A leader's packets to its peers are lost.",
            effect: DropsPackets;
        OneWayIn "one-way-in:ROLE" [Partitions] V0_7
            "Packets from its peers to a leader are lost.",
            effect: DropsPackets;
        Flapping "flapping:ROLE" [Partitions] V0_7
            "A leader's links go down and up.",
            effect: DropsPackets;
        RestartWithStaleDns "restart-with-stale-dns:ROLE" [Network] V0_7
            "A role restarts while names lead to old addresses.";
        Burst "burst" [Overload] V0_7
            "The load rises tenfold for a moment.",
            compared: UnderLoad { rank: 11 }, has_crowd: true;
        Poison "poison" [Poison] V0_7
            "Malformed requests reach all instances.";
        RollingRestart "rolling-restart:ROLE" [Rollouts] V0_7
            "A role's replicas restart one by one.",
            effect: EndsProcesses, compared: UnderLoad { rank: 5 };
        AllLosePower "all-lose-power" [PowerLosses] V0_7
            "All hosts lose power.",
            effect: EndsProcesses, compared: UnderLoad { rank: 6 };
        AllCrash "all-crash" [Crashes] V0_7
            "All processes are killed.",
            effect: EndsProcesses;
        DomainPowerLoss "domain-power-loss:DOMAIN" [PowerLosses] V0_7
            "The hosts of a domain lose power.",
            effect: EndsProcesses;
        DomainCrash "domain-crash:DOMAIN" [Crashes] V0_7
            "The processes of a release or configuration are killed.",
            effect: EndsProcesses;
        DomainCutOff "domain-cut-off:DOMAIN" [Partitions] V0_7
            "A domain is cut off from the others.",
            effect: DropsPackets;
        CrashWhileDown "crash-while-down:ROLE:CALLEE" [Startup] V0_7
            "A role must start while one that it uses is down.",
            effect: EndsProcesses;
        Upgrade "upgrade:ROLE" [Rollouts] V0_7
            "A role gets its next version.";
        Rollback "rollback:ROLE" [Rollouts] V0_7
            "A role gets its next version, and then the old one again.";
        BadConfig "bad-config:ROLE" [Rollouts, Config] V0_7
            "A role gets a bad configuration for a while.";
        ExpiredCertificate "expired-certificate" [Clocks] V0_7
            "A certificate has expired.";
        Capacity "capacity" [Overload] V0_7
            "The load rises until the system is saturated.";
        LoadedStall "loaded-stall" [Overload] V0_7
            "Under a high load, the busiest role stalls.";
        LoadedRestart "loaded-restart" [Overload] V0_7
            "Under a high load, the application and its caches restart.";
        LoadedLoss "loaded-replica-loss" [Overload] V0_7
            "Under a high load, a replica is gone.";
        Delay "delay:ROLE:CALLEE" [Dependencies, Network] V0_7
            "A link is slow.",
            compared: UnderLoad { rank: 9 };
        RestartWithoutDns "restart-without-dns:ROLE" [Network] V0_7
            "A role restarts while names can't be resolved.";
        LittleCpu "little-cpu" [Overload] V0_7
            "All programs get a tenth of their CPU.";
        LostDisk "lost-disk:ROLE" [Disks] V0_7
            "A node loses its disk.",
            effect: LosesDisk;
        FullDisk "full-disk:ROLE" [Disks] V0_7
            "A role's disks are full.";
        ClockBehind "clock-behind:ROLE" [Clocks] V0_7
            "A role's clocks step back.";
        ClockAhead "clock-ahead:ROLE" [Clocks] V0_7
            "A role's clocks step ahead.";
        OutOfMemory "out-of-memory:ROLE" [Overload] V0_7
            "A role is killed for lack of memory.",
            effect: EndsProcesses;
        StuckDisk "stuck-disk:ROLE" [Disks] V0_7
            "A role's disks don't answer.";
        SlowDisk "slow-disk:ROLE" [Disks] V0_7
            "A role's disks are slow.";
        FailingDisk "failing-disk:ROLE" [Disks] V0_7
            "A role's disks return errors.";
        PacketLoss "packet-loss:ROLE:CALLEE" [Network] V0_7
            "A link loses packets.",
            effect: DropsPackets;
        CrashWhileUnreachable "crash-while-unreachable:ROLE:CALLEE" [Startup, CutLinks] V0_7
            "A role must start while it can't reach one that it uses.",
            effect: DropsPackets;
        StaleDns "stale-dns:ROLE" [Network] V0_7
            "Names lead to old addresses, while the roles that they name restart.";
        LongUnreachable "long-unreachable:ROLE:CALLEE" [Network, CutLinks] V0_7
            "A link is cut for five minutes.",
            effect: DropsPackets;
    }
    Experiment {
        AtOnce "at-once" [Races] V0_7
            "Two equal requests overlap.";
        OtherValues "other-values" [Races] V0_7
            "Two requests overlap, with other values, other fields or swapped IDs.";
        AtOnceLater "at-once-later" [Races] V0_7
            "Two equal requests overlap, after an earlier one.";
        Scarce "scarce" [Races] V0_7
            "Two requests overlap, with stock or credit for only one, or at a threshold.";
        With "with:OPERATION" [Races] V0_7
            "The request overlaps with one of another operation.";
        During "during:OPERATION" [Races] V0_7
            "Another request comes while the job of the first one runs.";
        Early "early" [Races] V0_7
            "A callback comes before the request that causes it is over.";
        OvertakenBy "overtaken-by:OPERATION" [Races] V0_7
            "A callback comes after that later request.";
        Midway "midway" [Races] V0_7
            "A read overlaps the request, or its job.";
        Twice "twice" [Duplicates] V0_7
            "A DELETE, a callback, or a request with its own key or ID comes again.";
        Again "again" [Duplicates] V0_7
            "A second request must not reuse the idempotency key of the first one's call.";
        Plain "plain" [StaleReads] V0_7
            "The write is read back at another replica.",
            keeps_own_word: true;
        AfterReads "after-reads" [StaleReads] V0_7
            "The entities were read before the write, so caches have them.",
            keeps_own_word: true;
        Before "before:OPERATION" [StaleReads] V0_7
            "After an update, that operation must use the new values.",
            keeps_own_word: true;
        AfterRefusals "after-refusals" [Inputs] V0_7
            "The request comes right after refused ones.",
            keeps_own_word: true;
        OddText "odd-text:N" [Inputs] V0_7
            "The request's text isn't ASCII, has quotes, or is long.",
            keeps_own_word: true;
        PartlyRefused "partly-refused" [Inputs] V0_7
            "There isn't enough of the request's second item.",
            keeps_own_word: true;
        // The stages of a rehearsal check the rules.
        Rules "rules" [Inputs] V0_7
            "The request must have the effects in your rules file.",
            compared: Never, keeps_own_word: true;
        AfterRestart "after-restart:STORE" [Dependencies] V0_7
            "A store or broker has restarted while the system was idle.";
        LateStores "late-stores" [Dependencies, Startup] V0_7
            "The service has started while its store was down.";
        BrokenOften "broken-often:LINK" [Network] V0_7
            "Many requests lose their connection to the database.";
        WithoutCache "without-cache" [Dependencies] V0_7
            "A read can't reach its cache, in a store that also has jobs.";
        BurstOfRequests "burst" [Overload] V0_7
            "Many requests come at once.",
            has_crowd: true;
        CrashBefore "crash-before:STEP" [Crashes] V0_7
            "The caller crashes just before the step.";
        CrashAfter "crash-after:STEP" [Crashes] V0_7
            "The caller crashes just after the step.";
        UnreachableAtStep "unreachable:STEP" [Dependencies, Network, CutLinks] V0_7
            "The caller can't reach the callee.";
        UnreachableCrash "unreachable-crash:STEP" [Crashes] V0_7
            "The caller can't reach its queue, and then crashes.";
        AnswerLost "answer-lost:STEP" [Dependencies, Duplicates, Network] V0_7
            "The call takes effect, but its answer is lost.";
        Slow "slow:STEP" [Dependencies] V0_7
            "An HTTP call is answered late.";
        Silent "silent:STEP" [Dependencies] V0_7
            "An HTTP call is never answered.";
        Unavailable "unavailable:STEP" [Dependencies] V0_7
            "An HTTP call gets status 503.";
        Declined "declined:STEP" [Dependencies] V0_7
            "An HTTP call gets status 422.";
        Late "late:STEP" [Races] V0_7
            "The request's job runs before this step.";
        PowerLossAtStep "power-loss:STEP" [PowerLosses] V0_7
            "The database loses power just after a commit.",
            compared: EvenIfRare;
        Pause "pause:STEP" [Duplicates] V0_7
            "A worker is paused beyond its lease.";
        CalleeCrashes "callee-crashes:STEP" [Crashes] V0_7
            "The broker crashes while the message waits in it.";
        ClockAheadAtStep "clock-ahead:STEP" [Clocks] V0_7
            "A worker whose clock is ahead takes the job, and crashes.";
        Stop "stop:STEP" [Rollouts] V0_7
            "The caller gets SIGTERM, as in a deployment.",
            compared: EvenIfRare;
        PoisonedFields "poison" [Poison] V0_8
            "Each field of the request is damaged.",
            isolation: Lasting;
        PoisonedEncoding "poison:encoding" [Poison] V0_9
            "The encoding and the headers of the request are damaged.",
            isolation: Lasting, is_quick: true;
        Pile "pile:STEP" [Overload] V0_9
            "Requests pile up at a slow callee, and the system must recover afterwards.",
            isolation: Lasting, compared: EvenIfRare, is_quick: true;
        Leak "leak" [Overload] V0_9
            "The request is repeated, and no connection, lock, file or thread may leak.",
            isolation: Lasting, compared: EvenIfRare, is_quick: true;
        Lag "lag:STORE" [Failovers, StaleReads] V0_8
            "A store's replica lags during the request and its jobs.",
            isolation: Lasting;
        Demoted "demoted:STORE" [Failovers] V0_8
            "The database fails over, and its open connections become read-only.",
            isolation: Lasting;
        Backup "backup:STORE" [Failovers] V0_8
            "A database returns from a backup that lacks the request.",
            isolation: Lasting;
        // What this and the interrupted first starts find is always mild.
        Zeros "zeros:STORE" [Disks] V0_9
            "After a power loss, unsynced appends come back as zeros.",
            isolation: Lasting, compared: Never;
        Start "start" [Races, Startup] V0_7
            "All replicas start at the same time.",
            isolation: Alone;
        StartKilled "start-killed:ROLE" [Startup] V0_8
            "A program is killed after each write of its start.",
            isolation: Lasting;
        StartPowerCut "start-power-cut:ROLE" [PowerLosses, Startup] V0_8
            "A program and its stores lose power after each write of its start.",
            isolation: Lasting;
        FirstStartKilled "first-start-killed:ROLE" [Startup] V0_8
            "A program is killed during its first start, on empty stores.",
            isolation: Alone, compared: Never;
        FirstStartPowerCut "first-start-power-cut:ROLE" [PowerLosses, Startup] V0_8
            "A program and its stores lose power during its first start.",
            isolation: Alone, compared: Never;
    }
    Condition {
        Crowd "crowd" [Overload] V0_9
            "From 1 to 128 users come, while callees take up to 2 s.",
            has_crowd: true;
        Endurance "endurance" [Overload] V0_9
            "1 200 requests come within half a minute.",
            has_crowd: true;
        Idle "idle" [Network] V0_9
            "Requests come after 11 idle minutes, and an idle connection closes during one.";
        Sizes "sizes" [Overload] V0_9
            "Requests have large cookies, queries, bodies and uploads.";
        Eviction "eviction:STORE" [Overload] V0_9
            "Redis runs short of memory.";
        SlowStop "slow-stop:ROLE" [Rollouts] V0_9
            "A role is stopped during a slow call or a long job.";
        NewAddress "new-address" [Network] V0_9
            "Each service moves to another address.";
    }
    Comparison {
        Unsynced "power-losses" [PowerLosses] V0_9
            "The operation no longer syncs its commit or its files before it answers.";
        Slower "latency" [Overload] V0_9
            "The operation takes over three times as long, and over a second.",
            keeps_own_word: true;
        Uncached "caches" [Overload] V0_9
            "A repeated read now asks the database each time.",
            keeps_own_word: true;
    }
    Stage {
        // It is newer, but its failure stops the older questions, so no baseline may excuse it.
        Platform "platform" [Rollouts] V0_8
            "Docker or Kubernetes takes the new description, and keeps all routes and volumes.";
        Upgraded "rollout" [Rollouts] V0_8
            "The new version is rolled out, serves all requests, and restarts.";
        Install "install" [Rollouts] V0_8
            "The new version is installed on empty stores.";
        Push "push" [Rollouts] V0_8
            "The running programs get the new files, and then connect anew.";
        OldData "old-data" [Rollouts] V0_8
            "The new version takes over the old one's data.";
        OldSetup "old-setup" [Rollouts] V0_9
            "The new version serves what the old one has set up.";
        OldPassword "old-password" [Rollouts] V0_9
            "A user logs in with a password that the old version has stored.";
        VariedData "varied-data" [Rollouts] V0_8
            "The new version takes over rows that are repeated or incomplete.";
        QueuedJobs "queued-jobs" [Rollouts] V0_8
            "The new version takes over the jobs that the old one has queued.";
        Probes "probes" [Rollouts] V0_9
            "The new version runs until its liveness probes could have failed.";
        RollbackAfterWrites "rollback" [Rollouts] V0_8
            "The old version is deployed again after the new one's writes.";
        RollbackAtOnce "rollback-at-once" [Rollouts] V0_8
            "The old version is deployed again before any request.";
        RolloutMidway "midway" [Rollouts] V0_8
            "The rollout comes in the middle of the requests, and is rolled back.";
        PartialRollout "after:SERVICES" [Rollouts] V0_8
            "Requests come while only these services are new.";
        BothVersions "both:SERVICE" [Rollouts] V0_8
            "Both versions of a service serve by turns.";
        Warm "warm" [Rollouts] V0_8
            "Old processes keep their connections, and read the old data at each stage.";
        NewRequests "new-requests" [Rollouts] V0_8
            "The new version's own smoke test is sent during and after the rollout.";
        RolloutUnderLoad "under-load" [Rollouts] V0_9
            "Several clients send requests during the rollout.";
        MemberAway "away:WHEN" [Rollouts] V0_11
            "A member of a cluster is away during the rollout, or after it.";
        MemberBack "back:MEMBER" [Rollouts] V0_11
            "A member of a cluster gets its old version again.";
        VersionsRace "race:SERVICE" [Rollouts, Races] V0_9
            "An old and a new replica get the same write at once.";
        MigrationKilled "killed:SERVICE:COMMIT" [Rollouts, Crashes, Startup] V0_8
            "A migration is killed after a commit, and runs again.";
        MigrationsAtOnce "at-once:SERVICE" [Rollouts, Races, Startup] V0_8
            "Two replicas migrate at once.";
        MigrationScans "scans:SERVICE" [Rollouts] V0_8
            "A migration goes through large tables, and must not block requests.";
        MigrationWaits "waits:SERVICE" [Rollouts] V0_8
            "A migration runs behind an open transaction.";
        PooledLocks "pooled-locks" [Rollouts] V0_9
            "The new version takes its locks through a pooler.";
        Unrecorded "unrecorded:OPERATION" [Rollouts] V0_9
            "The new version gets a request that the smoke test lacks.";
        // The team's own requirement fails against any baseline.
        Reach "reach" [Rollouts] V0_8
            "The requests must run the share of the changed lines that `require` names.";
        // The others stand for what couldn't be asked. They are never judged.
        Recording "recording:VERSION" [Rollouts] V0_8
            "Not judged: requests of that version's recording couldn't be used.";
        Unmigrated "unmigrated" [Rollouts] V0_8
            "Not judged: the change adds migrations that aren't seen to run.";
        Unapplied "unapplied" [Rollouts] V0_8
            "Not judged: parts of the change couldn't be applied.";
        Rest "rest" [Rollouts] V0_8
            "Not judged: an earlier failure keeps the other stages from being asked.";
        Unfinished "unfinished" [Rollouts] V0_8
            "Not judged: the rehearsal has ended before its last question.";
    }
}

impl Kind {
    /// Its row.
    pub fn spec(self) -> &'static Spec {
        &SPECS[self as usize]
    }

    /// The kinds that are asked in this way.
    pub fn of_mode(mode: Mode) -> impl Iterator<Item = Self> {
        Self::ALL.iter().copied().filter(move |kind| kind.spec().mode == mode)
    }

    /// The first word of its form, such as `crash`. Kinds of different modes may share it.
    pub fn word(self) -> &'static str {
        let form = self.spec().form;
        form.split_once(':').map_or(form, |(word, _)| word)
    }

    /// Whether `family` has it.
    pub fn is_in(self, family: Family) -> bool {
        self.spec().families.contains(&family)
    }

    /// Whether its subject is a step of a request, such as `api>db:COMMIT`.
    pub fn is_at_step(self) -> bool {
        self.spec().form.ends_with(":STEP")
    }

    /// The family that its regressions count for; `None` if it keeps its own word.
    pub fn main_family(self) -> Option<Family> {
        self.spec().families.first().copied().filter(|_| !self.spec().keeps_own_word)
    }

    /// Its word in `accept worse` lines, and in the causes of regressions.
    pub fn accept_word(self) -> &'static str {
        self.main_family().map_or(self.word(), Family::name)
    }

    /// The release that added it; `None` if every baseline of its mode knows it.
    pub fn added_in(self) -> Option<Release> {
        let Spec { since, mode, .. } = self.spec();
        (*since > mode.first_baselines()).then_some(*since)
    }
}
