//! Every key of a scenario.

mod faults;

use super::{Key, OWN_NAME, Shape};
use crate::expectation::{Expectation, OTHERS};
use crate::incident::SYMPTOMS;
use crate::scenario::{
    BYTE_SCALE_MAX, CLIENTS_MAX, CORES_MAX, DRIFT_MAX, MEMORY_MAX_BYTES, NODES_MAX, Part, RATE_MAX_PER_S,
    bounds,
};
use crate::setting::{self, ANY};
use faults::fault;
use sim::plan::{Arrivals, CLIENT_ROLE, DiskPlan, NetworkPlan};
use sim::stack::{Setting, SettingKind, Stack};

/// The keys of a scenario for `stack`.
pub fn keys(stack: &dyn Stack) -> Vec<Key> {
    let duration = Shape::Written("a duration such as `20s`");
    let settings = Shape::Table(settings(stack));
    vec![
        key("name", "name, as in `area/what-happens`", Shape::Text, "name = \"power/my-feed\"").needed(),
        key(
            "why",
            "what it shows, in a sentence",
            Shape::Text,
            "why = \"Three replicas on one feed are one replica.\"",
        ),
        key(
            "duration",
            "duration of load and faults; then all faults end, and the service must finish its work",
            duration.clone(),
            "duration = \"120s\"",
        )
        .needed(),
        key("drain", "time limit to finish all work afterwards", duration, "drain = \"60s\""),
        key(
            "start-date",
            "what all wall clocks show at the start, in UTC; by default 1 January 2026",
            Shape::Text,
            "start-date = \"2028-02-28T23:59:00\"",
        ),
        key(
            "nodes",
            "the nodes of each role, and what they share",
            nodes(stack),
            "nodes.queue = { count = 3, domains = { power = \"A\" } }",
        ),
        key(
            "workload",
            "what clients do",
            Shape::Table(workload(stack)),
            "workload = { clients = 40, rate = \"50/s\" }",
        )
        .needed_but_beside_programs(stack),
        draw(),
        key(
            "settings",
            "settings of the service that differ from their defaults; each seed draws from a range (`1s..5s`) or choices (`1 | 5`)",
            settings.clone(),
            "settings = { \"queue.lease\" = \"5s\" }",
        ),
        secrets(),
        network(),
        disk(),
        byte_scale(),
        key(
            "fault",
            "a fault",
            Shape::List(fault(stack)),
            "fault = [{ at = \"20s\", for = \"5s\", inject.crash = { role = \"queue\" } }]",
        ),
        key(
            "expect",
            "expected verdicts of laws, if not `held`",
            expect(),
            "expect = { delivery = \"held\" }",
        ),
        key(
            "objectives",
            "promises to users",
            Shape::Table(objectives()),
            "objectives = { availability = 0.99 }",
        ),
        variant(stack, settings),
        incident(),
    ]
}

fn incident() -> Key {
    let text = |name, why, example| key(name, why, Shape::Text, example);
    let symptoms = Shape::Choice(SYMPTOMS.iter().map(|symptom| symptom.word.to_owned()).collect());
    let keys = vec![
        key("symptom", "what its users see", symptoms, "symptom = \"no-recovery\"").needed(),
        text("program", "the program or library whose behaviour it shows", "program = \"nginx\"").needed(),
        text("log", "a part of the message that it leaves in a log", "log = \"no live upstreams\""),
        text(
            "shared-cause",
            "what the nodes that fail together have in common",
            "shared-cause = \"one DNS server\"",
        ),
        text("source", "the address of the report", "source = \"https://example.com/issues/1\"").needed(),
        key(
            "packages",
            "the Debian packages that it needs; `run` and `fuzz` name those that are missing",
            Shape::Texts,
            "packages = [\"nginx\"]",
        ),
    ];
    key(
        "incident",
        "the reported failure that it reproduces, as in the gallery",
        Shape::Table(keys),
        "incident = { symptom = \"no-start\", program = \"nginx\", source = \"https://example.com/issues/1\" }",
    )
}

fn secrets() -> Key {
    let text = |name, why, example| key(name, why, Shape::Text, example);
    let keys = vec![
        text("file", "the file that holds only this value", "file = \"password.txt\""),
        text(
            "env-file",
            "the env file with its variable; by default the environment has it",
            "env-file = \".env\"",
        ),
        text(
            "manifest",
            "the Kubernetes manifest with it; its variable is `SECRET/KEY` then",
            "manifest = \"secrets.yaml\"",
        ),
        text("dump", "a database dump, whose texts logs hide; it has no value", "dump = \"dump.sql\""),
        text("variable", "its variable, if that has another name", "variable = \"DB_PASSWORD\""),
        key(
            "raw",
            "whether the env file has neither quotation marks nor variables",
            Shape::Flag,
            "raw = true",
        ),
        key(
            "password",
            "whether logs hide it even if it is short or one word",
            Shape::Flag,
            "password = true",
        ),
        key(
            "with",
            "variables that its line in the env file uses",
            Shape::Map(Box::new(Shape::Text)),
            "with = { HOST = \"db\" }",
        ),
    ];
    let why = "values that other keys refer to as `{secret:NAME}`, and that stay out of plans and logs";
    key("secrets", why, Shape::Map(Box::new(Shape::Table(keys))), "secrets.TOKEN = { env-file = \".env\" }")
}

fn network() -> Key {
    let why = "properties of the healthy network";
    let keys = part::<NetworkPlan>(&[
        ("same-rack", "latency within a rack"),
        ("same-zone", "latency between racks of a zone"),
        ("same-region", "latency between zones of a region"),
        ("other-region", "latency between regions"),
        ("jitter", "mean random addition to each packet's latency, as a share of it"),
        ("slow-tail", "probability that a packet takes ten times as long"),
        ("bandwidth-bytes-per-s", "bandwidth of each network card per direction, in bytes per second"),
        ("buffer-bytes", "size of a connection's send buffer, and of its receive buffer"),
        ("connect-timeout", "time limit of a connection attempt"),
        (
            "syn-linear-timeouts",
            "connection attempts at intervals of 1 s, before these double: 4 since Linux 6.5, 0 before",
        ),
        ("retransmit-timeout", "time limit of retransmissions, after which a connection fails"),
        (
            "drain-after-retransmissions",
            "whether `drain` counts from when TCP has sent again what the faults have dropped",
        ),
    ]);
    key("network", why, keys, "network = { same-rack = \"50us\" }")
}

fn disk() -> Key {
    let keys = part::<DiskPlan>(&[
        ("latency", "mean latency of a read or write"),
        ("sync", "mean latency of a sync, in addition to writing"),
        ("bandwidth-bytes-per-s", "bandwidth of each disk, in bytes per second"),
        ("queue-depth", "maximum number of concurrent operations"),
        ("capacity-bytes", "capacity"),
        (
            "sector-bytes",
            "unit in which a power loss keeps or loses unsynced writes; the smaller, the more memory a run takes",
        ),
        ("warm", "a warm start: all that is written until this time becomes durable then; `0s`: never"),
    ]);
    key("disk", "properties of healthy disks", keys, "disk = { sync = \"2ms\" }")
}

fn byte_scale() -> Key {
    let why = "number of bytes that each byte stands for, which links, disks and memory count";
    key("byte-scale", why, Shape::Whole(1, BYTE_SCALE_MAX), "byte-scale = 128").or("1")
}

fn variant(stack: &dyn Stack, settings: Shape) -> Key {
    key(
        "variant",
        "the same scenario with a change, mostly a safeguard turned off",
        Shape::List(vec![
            key("name", "what it is called", Shape::Text, "name = \"no-fsync\"").needed(),
            key("why", "what it shows", Shape::Text, "why = \"Acknowledging from memory.\""),
            key("set", "changed settings", settings, "set = { \"queue.durability\" = \"memory\" }"),
            key("nodes", "changed nodes", nodes(stack), "nodes.queue = { count = 5 }"),
            key("expect", "changed expectations", expect(), "expect = { delivery = \"violated\" }"),
        ]),
        "variant = [{ name = \"no-fsync\", why = \"…\", set = { \"queue.durability\" = \"memory\" } }]",
    )
}

pub(super) fn key(name: &str, why: &str, shape: Shape, example: &str) -> Key {
    let (name, why, example) = (name.to_owned(), why.to_owned(), example.to_owned());
    Key { name, why, shape, needed: false, default: None, example }
}

fn written_or(words: &'static str, number: Shape) -> Shape {
    Shape::WrittenOr(words, Box::new(number))
}

impl Key {
    pub(super) fn needed(mut self) -> Self {
        self.needed = true;
        self
    }

    /// Required unless nodes run unedited programs. A schema can't express that, so editors only require it
    /// if no node can.
    fn needed_but_beside_programs(mut self, stack: &dyn Stack) -> Self {
        self.needed = stack.program_settings().is_empty();
        self
    }

    pub(super) fn or(mut self, default: impl Into<String>) -> Self {
        self.default = Some(default.into());
        self
    }
}

fn nodes(stack: &dyn Stack) -> Shape {
    let domain = Shape::Written(
        "`A` for all of them, `spread:3` for three domains in turn, `own` for one domain each",
    );
    let of = |count: u32, cores: u32| {
        vec![
            key("count", "how many there are", Shape::Whole(0, NODES_MAX), "count = 3").or(count.to_string()),
            key("cores", "the cores of each", Shape::Whole(1, CORES_MAX), "cores = 32").or(cores.to_string()),
            key(
                "memory",
                "memory of each node; a process that uses more is killed",
                written_or("a size such as `16GiB`", Shape::Whole(1, MEMORY_MAX_BYTES)),
                "memory = \"16GiB\"",
            ),
            key(
                "domains",
                "what they share, by kind",
                Shape::Map(Box::new(domain.clone())),
                "domains = { power = \"spread:2\" }",
            ),
            key(
                "clock-offset",
                "initial error of their clocks",
                Shape::Written("a duration with a sign, or a range"),
                "clock-offset = \"-20ms..20ms\"",
            )
            .or("0s"),
            key(
                "clock-drift",
                "drift of their clocks, in parts per million",
                written_or("a number, or a range such as `-50..50`", Shape::Number(-DRIFT_MAX, DRIFT_MAX)),
                "clock-drift = \"-50..50\"",
            )
            .or("0"),
        ]
    };
    let programs: Vec<Key> = stack.program_settings().iter().map(of_program).collect();
    let mut keys = Vec::new();
    if !programs.is_empty() {
        let why = "your own role, whose nodes run an unmodified program";
        let options = programs.iter().cloned().chain(of(1, 1)).collect();
        let example = "redis = { run = \"redis-server --appendonly yes\" }";
        keys.push(key(OWN_NAME, why, Shape::Table(options), example));
    }
    let named = |name: &str, why: &str, keys| {
        key(name, why, Shape::Table(keys), &format!("{name} = {{ count = 3 }}"))
    };
    // Every role except the clients' can run a program instead of the stack's own process.
    keys.extend(stack.roles().iter().map(|role| {
        let own = of(role.count, role.cores).into_iter().chain(programs.iter().cloned());
        named(role.name, role.why, own.collect())
    }));
    keys.push(named(CLIENT_ROLE, "nodes on which clients run", of(1, 8)));
    Shape::Table(keys)
}

fn draw() -> Key {
    let values = || Shape::Setting(Box::new(Shape::Text));
    let words = key(
        crate::draws::SOME_OF,
        "words, of which each seed draws some",
        values(),
        "some-of = [\"put\", \"watch\"]",
    );
    key(
        "draw",
        "lists from which each seed draws a value for `{draw:NAME}` in a role's keys; the first is the plain one, to which shrinking returns",
        Shape::Map(Box::new(Shape::Either(vec![values(), Shape::Table(vec![words])]))),
        "draw.snapshots = [10000, 5, 30]",
    )
}

fn workload(stack: &dyn Stack) -> Vec<Key> {
    let own = stack.settings().iter().filter_map(|setting| {
        let name = setting.name.strip_prefix("workload.")?;
        Some(of_setting(&Setting { name, ..*setting }))
    });
    let rate = || written_or("a rate such as `50/s`", Shape::Number(0.0, RATE_MAX_PER_S));
    let mut keys = vec![
        key("clients", "number of clients", Shape::Whole(0, CLIENTS_MAX), "clients = 40")
            .needed_but_beside_programs(stack),
        key("rate", "total request rate", rate(), "rate = \"50/s\"").needed_but_beside_programs(stack),
        key(
            "arrivals",
            "random arrivals like people's (`poisson`), or evenly spaced ones like a load generator's (`even`)",
            Shape::Choice(Arrivals::NAMES.map(|(name, _)| name.to_owned()).to_vec()),
            "arrivals = \"even\"",
        ),
        key(
            "step",
            "later changes of the rate",
            Shape::List(vec![
                key("at", "when it begins", Shape::Written("a duration such as `20s`"), "at = \"30s\"")
                    .needed(),
                key("rate", "request rate from then on", rate(), "rate = \"80/s\"").needed(),
            ]),
            "step = [{ at = \"30s\", rate = \"80/s\" }]",
        ),
    ];
    keys.extend(own);
    keys
}

fn settings(stack: &dyn Stack) -> Vec<Key> {
    let open = |setting| {
        let key = of_setting(setting);
        Key { shape: Shape::Open(Box::new(key.shape)), ..key }
    };
    let mut keys: Vec<Key> = stack.settings().iter().map(open).collect();
    if !stack.open_settings().is_empty() {
        let why = "draws the other settings from the ranges that the service allows";
        let any = Shape::Choice(vec![ANY.to_owned()]);
        keys.push(key(setting::OTHERS, why, any, "others = \"any\""));
    }
    if !stack.program_settings().is_empty() {
        let why = "properties of your own role's program, as `ROLE.KEY`";
        keys.push(key(
            OWN_NAME,
            why,
            Shape::Setting(Box::new(Shape::Text)),
            "\"redis.run\" = \"redis-server --appendonly yes\"",
        ));
    }
    keys
}

/// Text that lists assignments can also be a table.
fn of_program(setting: &Setting) -> Key {
    let mut key = of_setting(setting);
    if setting.name == "env" {
        let assignments = Shape::Map(Box::new(Shape::Text));
        key.shape = Shape::Setting(Box::new(Shape::Either(vec![assignments, Shape::Text])));
        "env = { PORT = 8080 }".clone_into(&mut key.example);
    }
    key
}

fn of_setting(setting: &Setting) -> Key {
    let shape = match setting.kind {
        SettingKind::Flag => Shape::Flag,
        SettingKind::Choice(words) => Shape::Choice(words.iter().map(|word| (*word).to_owned()).collect()),
        SettingKind::Duration => Shape::Written("a duration such as `1.5s`"),
        SettingKind::Number { least, most } => Shape::Whole(least, most),
        SettingKind::Text => Shape::Text,
    };
    let quoted = !matches!(setting.kind, SettingKind::Flag | SettingKind::Number { .. });
    let value =
        if quoted { toml::Value::from(setting.default).to_string() } else { setting.default.to_owned() };
    let name =
        if setting.name.contains('.') { format!("\"{}\"", setting.name) } else { setting.name.to_owned() };
    key(setting.name, setting.why, Shape::Setting(Box::new(shape)), &format!("{name} = {value}"))
        .or(setting.default)
}

/// The keys of a struct with defaults.
fn part<T: Part>(whys: &[(&str, &str)]) -> Shape {
    let defaults = T::defaults();
    let field = |(name, default): (String, toml::Value)| {
        let (least, most) = bounds(&name);
        #[expect(clippy::cast_precision_loss, reason = "small bounds")]
        let shape = match &default {
            toml::Value::String(_) => Shape::Written("a duration such as `1ms`"),
            toml::Value::Boolean(_) => Shape::Flag,
            toml::Value::Float(_) => Shape::Number(least as f64, most as f64),
            _ if name.contains("bytes") => written_or("a size such as `1MiB`", Shape::Whole(least, most)),
            _ => Shape::Whole(least, most),
        };
        let example = format!("{name} = {default}");
        let why = whys.iter().find(|(of, _)| *of == name).expect("each field is explained").1;
        let default = default.as_str().map_or_else(|| default.to_string(), str::to_owned);
        key(&name, why, shape, &example).or(default)
    };
    Shape::Table(defaults.into_iter().map(field).collect())
}

fn expect() -> Shape {
    let law = |law: &str| {
        let verdict = Shape::Written("a verdict, or several such as `held | violated`");
        key(law, "expected verdict of this law", verdict, &format!("{law} = \"violated\"")).or("held")
    };
    let others = Shape::Written("a verdict, several, or `any`");
    let others = key(OTHERS, "expected verdict of all other laws", others, "others = \"any\"").or("held");
    Shape::Table(Expectation::laws().map(law).chain([others]).collect())
}

fn objectives() -> Vec<Key> {
    let duration = || Shape::Written("a duration");
    let share = || written_or("a share such as `0.99` or `99 %`", Shape::Number(0.0, 1.0));
    vec![
        key("window", "length of the time windows below", duration(), "window = \"10s\"").or("10s"),
        key(
            "availability",
            "minimum share of successful requests in each window",
            share(),
            "availability = 0.99",
        ),
        key("latency", "maximum p99 latency in each window", duration(), "latency = \"2s\""),
        key(
            "error-budget",
            "maximum share of failed requests over the whole run",
            share(),
            "error-budget = 0.01",
        ),
        key(
            "recovery",
            "maximum time after a fault until all requests succeed again",
            duration(),
            "recovery = \"10s\"",
        ),
        key("errors-for", "maximum length of an outage", duration(), "errors-for = \"5s\""),
        key(
            "blast-radius",
            "maximum share of customers that one cause may affect",
            share(),
            "blast-radius = 0.2",
        ),
        key(
            "fairness",
            "minimum success rate of each customer, relative to that of all",
            share(),
            "fairness = 0.5",
        ),
    ]
}
