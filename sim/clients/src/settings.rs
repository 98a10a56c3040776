//! Settings of the clients.

mod table;

pub use table::SETTINGS;

use super::Protocol;
use super::restraint::Restraint;
use sim::description::Workload;
use sim::history::Isolation;
use sim::plan::NodePlan;
use sim::stack::{Deployment, RUN};
use std::collections::BTreeMap;
use std::time::Duration;

pub(super) const STAY: &str = "workload.stay";
pub(super) const BUCKET: &str = "workload.bucket";
pub(super) const STORAGE: &str = "workload.storage";
pub(super) const COPIES: &str = "workload.copies";
pub(super) const IN_SYNC: &str = "workload.in-sync";
pub(super) const ACKNOWLEDGE: &str = "workload.acknowledge";
pub(super) const CONSUMER_LAG: &str = "workload.consumer-lag";
pub(super) const ISOLATION: &str = "workload.isolation";
pub(super) const OPERATIONS: &str = "workload.operations";
pub(super) const OPTIONS: &str = "workload.options";
pub(super) const RETENTION: &str = "workload.retention";
pub(super) const WRITES_PER_KEY: &str = "workload.writes-per-key";
const REREAD: &str = "workload.reread";
pub(super) const MUST_KEEP: &str = "workload.must-keep";

/// The default write, which a service that gives its own ids doesn't have.
const WRITE: &str = "PUT /kv/{key}";

/// The settings of one run, read.
#[derive(Clone, Debug)]
pub(super) struct Settings {
    pub(super) protocol: Protocol,
    /// The name of a store beside the main one, which is part of its keys in histories.
    pub(super) store: String,
    /// Whether the service has data of its own in it.
    pub(super) is_beside: bool,
    /// The nodes that clients talk to.
    pub(super) targets: Vec<Endpoint>,
    /// The nodes that hold the data.
    pub(super) replicas: Vec<Endpoint>,
    /// Whether clients that know clusters read and write keys on several targets, and whether those may elect a leader.
    pub(super) is_spread: bool,
    pub(super) may_have_leader: bool,
    pub(super) keys: u64,
    /// 0 if keys are overwritten for ever.
    pub(super) writes_per_key: u64,
    /// The words of the [mix](super::mix).
    pub(super) operations: Vec<String>,
    pub(super) options: Vec<String>,
    /// Whether clients record positions and revisions, and read them again in the end.
    pub(super) rereads: bool,
    pub(super) reads_percent: u64,
    pub(super) read_anywhere: bool,
    /// Whether each key is read before it is written.
    pub(super) is_in_turn: bool,
    pub(super) timeout: Duration,
    pub(super) restraint: Restraint,
    pub(super) pool: usize,
    pub(super) value_bytes: usize,
    pub(super) converge: Duration,
    pub(super) http: Http,
    /// The path of an OpenAPI description.
    pub(super) openapi: String,
    /// The names of fields to try writes with.
    pub(super) fields: Vec<String>,
    /// The pages to try.
    pub(super) paths: Vec<String>,
    /// The paths to visit.
    pub(super) pages: Vec<String>,
    /// Whether some services don't run.
    pub(super) has_absent: bool,
    pub(super) login: Login,
    pub(super) bucket: String,
    pub(super) queue: Queue,
    /// If clients run transactions.
    pub(super) levels: Option<Levels>,
    /// The level of an adapter's transactions, if the scenario names one.
    pub(super) must_keep: Option<Isolation>,
    /// Whether the scenario expects that all reads are current.
    pub(super) is_linearizable: bool,
    /// Whether the adapter's trial replaces the workload.
    pub(super) is_trial: bool,
}

/// Where a program listens.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Endpoint {
    pub(super) node: String,
    pub(super) port: u16,
}

/// The end of a request for a list, of which clients read the entry with this id.
pub(super) const IN_LIST: &str = "#{id}";

/// The HTTP clients' requests.
#[derive(Clone, Debug, Default)]
pub(super) struct Http {
    pub(super) read: String,
    pub(super) write: String,
    /// Empty if it is the same as for writes.
    pub(super) create: String,
    /// Empty if clients don't delete.
    pub(super) delete: String,
    pub(super) body: String,
    /// If it differs from `body`.
    pub(super) create_body: Option<String>,
    pub(super) read_body: String,
    /// `name: value`, each.
    pub(super) headers: Vec<String>,
    /// Path of the id in the answer to `create`.
    pub(super) id: String,
    /// The login and its body.
    pub(super) login: (String, String),
    /// The registration and its body.
    pub(super) register: (String, String),
    /// Path of the token in the answer to the login.
    pub(super) token: String,
}

impl Http {
    fn of(deployment: &Deployment, login: &Login) -> Self {
        let text = |name: &str| deployment.setting(name).to_owned();
        let http = |name: &str| {
            let text = deployment.setting(&format!("workload.http-{name}"));
            text.replace("{user}", &login.user).replace("{password}", &login.password)
        };
        Self {
            read: text("workload.http-read"),
            write: Some(text("workload.http-write"))
                .filter(|write| write != WRITE || !text("workload.http-read").contains("{id}"))
                .unwrap_or_default(),
            create: text("workload.http-create"),
            body: text("workload.http-body"),
            create_body: Some(text("workload.http-create-body")).filter(|body| !body.is_empty()),
            delete: text("workload.http-delete"),
            read_body: text("workload.http-read-body"),
            headers: headers(deployment.setting("workload.http-headers")),
            id: text("workload.http-id"),
            login: (http("login"), http("login-body")),
            register: (http("register"), or(http("register-body"), http("login-body"))),
            token: text("workload.http-token"),
        }
    }

    /// Whether the service gives ids to what it keeps.
    pub(super) fn gives_ids(&self) -> bool {
        [&self.read, &self.write].iter().any(|request| request.contains("{id}"))
    }

    /// Whether things are read in the list of all, since they have no URL of their own.
    pub(super) fn reads_list(&self) -> bool {
        self.read.ends_with(IN_LIST)
    }

    /// Whether the scenario sets `header` itself.
    pub(super) fn names(&self, header: &str) -> bool {
        let mut names = self.headers.iter().filter_map(|line| line.split_once(':'));
        names.any(|(name, _)| name.trim().eq_ignore_ascii_case(header))
    }
}

/// How clients use a broker.
#[derive(Clone, Copy, Debug)]
pub(super) struct Queue {
    pub(super) storage: Storage,
    /// The replicas of a topic or stream, and those that must confirm, if the scenario declares them.
    pub(super) copies: Option<usize>,
    pub(super) in_sync: Option<usize>,
    pub(super) retention: Retention,
    pub(super) acknowledges_on_receipt: bool,
    pub(super) lag: Duration,
}

/// Where a broker is asked to keep messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Storage {
    Disk,
    Replicated,
    Memory,
}

/// When a stream removes a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Retention {
    Limits,
    Interest,
    Workqueue,
}

impl Retention {
    pub(super) fn word(self) -> &'static str {
        match self {
            Self::Limits => "limits",
            Self::Interest => "interest",
            Self::Workqueue => "workqueue",
        }
    }
}

impl Queue {
    fn of(deployment: &Deployment) -> Self {
        let storage = match deployment.setting(STORAGE) {
            "replicated" => Storage::Replicated,
            "memory" => Storage::Memory,
            _ => Storage::Disk,
        };
        let acknowledges_on_receipt = deployment.setting(ACKNOWLEDGE) == "on-receipt";
        let removing = [Retention::Interest, Retention::Workqueue];
        let retention = removing.into_iter().find(|it| it.word() == deployment.setting(RETENTION));
        let declared = |name| usize::try_from(deployment.number(name)).ok().filter(|count| *count > 0);
        Self {
            storage,
            copies: declared(COPIES),
            in_sync: declared(IN_SYNC),
            retention: retention.unwrap_or(Retention::Limits),
            acknowledges_on_receipt,
            lag: deployment.duration(CONSUMER_LAG),
        }
    }
}

/// The isolation of transactions.
#[derive(Clone, Debug)]
pub(super) struct Levels {
    /// What clients ask for, in SQL.
    pub(super) asked: String,
    pub(super) must_keep: Isolation,
}

impl Levels {
    fn of(deployment: &Deployment, protocol: Protocol) -> Option<Self> {
        let asked = deployment.setting(ISOLATION);
        let promised = match asked {
            "repeatable-read" if protocol == Protocol::Postgres => Isolation::Snapshot,
            // InnoDB's writes ignore the snapshot, and later reads see what they were based on.
            "repeatable-read" => Isolation::ReadCommitted,
            _ => Isolation::named(asked)?,
        };
        let must_keep = Isolation::named(deployment.setting(MUST_KEEP)).unwrap_or(promised);
        Some(Self { asked: asked.replace('-', " "), must_keep })
    }
}

/// The database clients' login.
#[derive(Clone, Debug)]
pub(super) struct Login {
    pub(super) user: String,
    pub(super) password: String,
    pub(super) database: String,
}

impl Settings {
    /// The settings of all stores that clients use, the main one first; empty without a built-in client.
    pub(super) fn all(deployment: &Deployment) -> Vec<Self> {
        let Some(protocol) = Protocol::of(deployment.workload().name) else { return Vec::new() };
        let mut main = Self::as_of(deployment, protocol);
        let has_keys = !protocol.is_broker() && protocol != Protocol::Web && main.levels.is_none();
        main.is_spread = has_keys && main.targets.len() > 1;
        let is_led = |node: &NodePlan| {
            deployment.program(&node.role, "leader").is_some()
                && main.targets.iter().any(|one| one.node == node.name)
        };
        let may_be_led = main.targets.len() > 2 || deployment.nodes.iter().any(is_led);
        main.may_have_leader =
            main.is_spread && (protocol == Protocol::Http && may_be_led || protocol == Protocol::Adapter);
        let beside = main.all_beside(deployment);
        std::iter::once(main).chain(beside).filter(|settings| !settings.targets.is_empty()).collect()
    }

    /// The settings for the stores beside this one.
    pub(super) fn all_beside(&self, deployment: &Deployment) -> Vec<Self> {
        self.all_in(deployment, "workload.beside")
    }

    /// The settings for each URL in `setting`.
    pub(super) fn all_in(&self, deployment: &Deployment, setting: &str) -> Vec<Self> {
        deployment
            .setting(setting)
            .split_whitespace()
            .filter_map(|url| self.beside(deployment, url))
            .collect()
    }

    /// The settings for the store at `url`, such as `postgres://user:password@db:5432/shop`.
    fn beside(&self, deployment: &Deployment, url: &str) -> Option<Self> {
        let (scheme, rest) = url.split_once("://")?;
        let protocol = Protocol::of_store(scheme)?;
        let (login, rest) = rest.rsplit_once('@').unwrap_or(("", rest));
        let (host, database) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
        let database = database.trim_start_matches('/');
        let (user, password) = login.split_once(':').unwrap_or((login, ""));
        let user = or(decoded(user), "postgres".to_owned());
        let role = host.split(':').next().unwrap_or_default();
        let targets = endpoints(deployment, host, |_| protocol.about().port);
        Some(Self {
            protocol,
            store: format!("{role}/"),
            is_beside: true,
            writes_per_key: 0,
            operations: Vec::new(),
            rereads: false,
            is_spread: false,
            may_have_leader: false,
            restraint: self.restraint.without_limits(),
            replicas: targets.clone(),
            targets,
            read_anywhere: false,
            login: Login {
                password: decoded(password),
                database: or(database.to_owned(), user.clone()),
                user,
            },
            ..self.clone()
        })
    }

    /// The settings of the main store, if it speaks `protocol`.
    pub(super) fn as_of(deployment: &Deployment, protocol: Protocol) -> Self {
        let text = |name: &str| deployment.setting(name).to_owned();
        let words = |name: &str| deployment.setting(name).split_whitespace().map(str::to_owned).collect();
        let whole = |name: &str| deployment.number(name);
        let runs_a_program = |node: &&NodePlan| deployment.program(&node.role, RUN).is_some();
        let is_outside = |node: &NodePlan| deployment.program(&node.role, "outside") == Some("true");
        let adapter = deployment.workload().adapter(deployment.setting(Workload::ADAPTER_KEY));
        let mut nodes = deployment
            .nodes
            .iter()
            .filter(|node| !node.is_client() && !is_outside(node) && Some(&*node.role) != adapter);
        let first = nodes.clone().find(runs_a_program).or_else(|| nodes.next()).map(|node| node.role.clone());
        let given = u16::try_from(whole("workload.port")).ok().filter(|port| *port > 0);
        // With other protocols, `ready` may be the port of a health check.
        let is_served = matches!(protocol, Protocol::Web | Protocol::Adapter);
        let ready = |role: &str| {
            deployment.program(role, "ready")?.parse().ok().filter(|port| is_served && *port > 0)
        };
        let port = |role: &str| {
            given.or_else(|| ready(role)).unwrap_or_else(|| usual_port(deployment, protocol, role))
        };
        let targets = or(text("workload.target"), first.unwrap_or_default());
        let replicas = or(text("workload.replicas"), targets.clone());
        let levels = Levels::of(deployment, protocol);
        let has_copied_lists = levels.is_some() && endpoints(deployment, &targets, port).len() > 1;
        let login = Login {
            user: text("workload.user"),
            password: text("workload.password"),
            database: text("workload.database"),
        };
        Self {
            protocol,
            store: String::new(),
            is_beside: false,
            is_spread: false,
            may_have_leader: false,
            is_in_turn: deployment.setting("workload.order") == "in-turn",
            openapi: text("workload.openapi"),
            fields: words("workload.fields"),
            paths: words("workload.paths"),
            pages: words("workload.pages"),
            has_absent: !deployment.setting("workload.absent").is_empty(),
            targets: endpoints(deployment, &targets, port),
            replicas: endpoints(deployment, &replicas, port),
            keys: whole("workload.keys"),
            writes_per_key: whole(WRITES_PER_KEY).max(protocol.about().writes_once.into()),
            operations: words(OPERATIONS),
            options: words(OPTIONS),
            rereads: deployment.flag(REREAD) && (protocol.workload().rereads || has_copied_lists),
            reads_percent: whole("workload.reads"),
            read_anywhere: deployment.setting("workload.read-from") == "any",
            timeout: deployment.duration("workload.timeout"),
            restraint: Restraint::of(deployment),
            pool: usize::try_from(whole("workload.pool")).unwrap_or(usize::MAX),
            value_bytes: usize::try_from(whole("workload.value-bytes")).unwrap_or(usize::MAX),
            converge: deployment.duration("workload.converge"),
            http: Http::of(deployment, &login),
            login,
            bucket: text(BUCKET),
            queue: Queue::of(deployment),
            levels,
            must_keep: Isolation::named(deployment.setting(MUST_KEEP)),
            is_linearizable: deployment
                .plan()
                .and_then(|plan| plan.expect.get("linearizable"))
                .is_some_and(|verdict| verdict == "held"),
            is_trial: deployment.flag(TRIAL),
        }
    }

    /// The name of `key` in histories.
    pub(super) fn name(&self, key: &str) -> String {
        format!("{}{key}", self.store)
    }

    /// Whether clients make the operation with this `word`.
    pub(super) fn makes(&self, word: &str) -> bool {
        self.operations.iter().any(|own| own == word || own == super::mix::ALL)
    }

    pub(super) fn has_option(&self, word: &str) -> bool {
        self.options.iter().any(|own| own == word)
    }

    /// Whether the workload has more than its plain requests.
    pub(super) fn is_mixed(&self) -> bool {
        !self.operations.is_empty() || !self.options.is_empty() || self.queue.retention != Retention::Limits
    }

    /// All keys, including the one that is written after the faults.
    pub(super) fn all_keys(&self) -> impl Iterator<Item = String> {
        let later = super::generations::later_keys(self);
        (0..self.keys).map(key).chain(later).chain(super::staying::keys(self)).chain([LAST_KEY.to_owned()])
    }
}

/// The port of `protocol`. An adapter has that of the product which `role` runs.
fn usual_port(deployment: &Deployment, protocol: Protocol, role: &str) -> u16 {
    let image = deployment.program(role, "image").filter(|_| protocol == Protocol::Adapter);
    let own =
        image.and_then(sim::description::Product::of_image).and_then(|product| product.workloads.first());
    own.and_then(|workload| Protocol::of(workload.name)).unwrap_or(protocol).about().port
}

/// The setting that replaces the workload with the trial of its adapter.
pub const TRIAL: &str = "workload.adapter-trial";
/// The setting that replaces the workload with a scout, and has its orders.
#[cfg_attr(live, expect(unreachable_pub, reason = "the live world has no scout"))]
pub const SCOUT: &str = "workload.scout";
/// The key that is written after the faults.
pub(super) const LAST_KEY: &str = "healed";

/// The key with this number.
pub(super) fn key(number: u64) -> String {
    format!("k{number}")
}

fn or(text: String, default: String) -> String {
    if text.trim().is_empty() { default } else { text }
}

/// `text` without the percent signs of a URL.
pub(super) fn decoded(text: &str) -> String {
    let mut parts = text.split('%');
    let mut bytes = parts.next().unwrap_or_default().as_bytes().to_vec();
    for part in parts {
        match part.get(..2).and_then(|digits| u8::from_str_radix(digits, 16).ok()) {
            Some(byte) => {
                bytes.push(byte);
                bytes.extend(&part.as_bytes()[2..]);
            }
            None => {
                bytes.push(b'%');
                bytes.extend(part.as_bytes());
            }
        }
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

fn headers(text: &str) -> Vec<String> {
    text.lines().map(|line| line.trim().to_owned()).filter(|line| !line.is_empty()).collect()
}

/// The nodes of `roles`, in the plan's order; those that name no port listen at their `port`.
fn endpoints(deployment: &Deployment, roles: &str, port: impl Fn(&str) -> u16) -> Vec<Endpoint> {
    let role = |text: &str| {
        let (role, own) = text.split_once(':').unwrap_or((text, ""));
        (role.trim().to_owned(), own.trim().parse().unwrap_or_else(|_| port(role.trim())))
    };
    let roles: BTreeMap<String, u16> = roles.split(',').map(role).collect();
    let endpoint =
        |node: &NodePlan| Some(Endpoint { node: node.name.clone(), port: *roles.get(&node.role)? });
    deployment.nodes.iter().filter_map(endpoint).collect()
}
