//! The `[nodes]` of a scenario: each role's number of nodes, their hardware and their domains.

use super::programs;
use crate::diagnostics::Diagnostic;
use crate::limits::NODES_MAX;
use crate::section::{Section, unknown};
use crate::value::{self, Between, Wrong};
use sim::plan::{CLIENT_ROLE, NodePlan};
use sim::rng::Stream;
use sim::stack::{Role, Stack};
use std::collections::{BTreeMap, BTreeSet};
use toml::Spanned;
use toml::de::DeValue;

/// Maximum number of cores per node.
pub(crate) const CORES_MAX: u64 = 1024;
/// Maximum memory per node.
pub(crate) const MEMORY_MAX_BYTES: u64 = 1 << 50;
/// Maximum clock drift in parts per million; at -1 000 000 a clock would stand still.
pub(crate) const DRIFT_MAX: f64 = 999_999.0;
/// Defaults of a node.
pub(crate) const MEMORY_BYTES: u64 = 16 << 30;
const CLIENT_CORES: u32 = 8;
/// Maximum number of programs' roles among the choices for an unknown role.
const CHOICES_MAX: usize = 100;
/// Maximum length of the name of a role that runs a program.
const ROLE_LETTERS_MAX: usize = 40;

/// The nodes of one role.
#[derive(Clone, Debug, PartialEq)]
pub struct RoleNodes {
    /// The role.
    pub role: String,
    /// Number of nodes.
    pub count: u32,
    /// Cores per node.
    pub cores: u32,
    /// Memory per node in bytes.
    pub memory_bytes: u64,
    /// What they share, by kind of domain.
    pub domains: BTreeMap<String, Placement>,
    /// Offset of the wall clock from true time in nanoseconds; drawn per node.
    pub clock_offset_ns: Between<i64>,
    /// Drift of the clock; drawn per node.
    pub clock_drift_parts_per_million: Between<f64>,
}

/// How the nodes of a role are distributed over the domains of one kind.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Placement {
    /// All in the domain with this value.
    Same(String),
    /// Round robin over this many domains.
    Spread(u32),
    /// Each in its own domain.
    Own,
    /// Round robin over this many domains, beginning with the one that has this index.
    SpreadFrom(u32, u32),
}

/// What a file changes for the nodes of a role.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct RoleChange {
    count: Option<u32>,
    cores: Option<u32>,
    memory_bytes: Option<u64>,
    domains: BTreeMap<String, Placement>,
    pub(super) clock_offset_ns: Option<Between<i64>>,
    clock_drift_parts_per_million: Option<Between<f64>>,
}

impl RoleChange {
    /// The same with this `count` of nodes.
    #[must_use]
    pub fn with_count(self, count: u32) -> Self {
        Self { count: Some(count), ..self }
    }

    /// The same with this `placement` in the domains of a `kind`.
    #[must_use]
    pub fn with_domain(mut self, kind: &str, placement: Placement) -> Self {
        self.domains.insert(kind.to_owned(), placement);
        self
    }

    /// `role` with these changes.
    pub fn apply(&self, role: &RoleNodes) -> RoleNodes {
        let mut domains = role.domains.clone();
        domains.extend(self.domains.clone());
        let drift = self.clock_drift_parts_per_million;
        RoleNodes {
            role: role.role.clone(),
            count: self.count.unwrap_or(role.count),
            cores: self.cores.unwrap_or(role.cores),
            memory_bytes: self.memory_bytes.unwrap_or(role.memory_bytes),
            domains,
            clock_offset_ns: self.clock_offset_ns.unwrap_or(role.clock_offset_ns),
            clock_drift_parts_per_million: drift.unwrap_or(role.clock_drift_parts_per_million),
        }
    }
}

/// The table `nodes` of a scenario or a variant.
#[derive(Default)]
pub(super) struct Changes {
    /// By role.
    pub(super) roles: BTreeMap<String, RoleChange>,
    /// Settings of unedited programs.
    pub(super) settings: BTreeMap<String, String>,
}

/// Reads the table `nodes` of a scenario or a variant. `programs` are the roles that run unedited programs.
pub(super) fn changes(parent: &Section<'_>, stack: &dyn Stack, programs: &BTreeSet<String>) -> Changes {
    let mut changes = Changes::default();
    let Some(section) = parent.section("nodes", "the stack") else { return changes };
    for (role, value) in section.entries() {
        let name = *role.get_ref();
        let own = stack.roles().iter().map(|role| role.name).chain([CLIENT_ROLE]);
        if !programs.contains(name) && !own.clone().any(|role| role == name) {
            let known = own.chain(programs.iter().map(String::as_str).take(CHOICES_MAX));
            let of = format!("the stack `{}`", stack.name());
            let mut problem = unknown(role.span(), "role", name, &of, known);
            if !stack.program_settings().is_empty() {
                problem =
                    problem.help("a role of your own names the program that its nodes run: `run = \"…\"`");
            }
            parent.log.push(problem);
        } else if let Some(inner) = section.table_of(name, value, "a role") {
            let runs = programs.contains(name);
            if runs {
                check_program_role(&section, &role);
            }
            if runs || name != CLIENT_ROLE {
                changes.settings.extend(programs::read(&inner, name, stack, runs));
            }
            changes.roles.insert(name.to_owned(), change(&inner));
        }
    }
    changes
}

/// Rejects role names that aren't valid host names or that mean the workload's clients.
fn check_program_role(section: &Section<'_>, role: &Spanned<&str>) {
    let name = *role.get_ref();
    let plain =
        |letter: char| letter.is_ascii_lowercase() || letter.is_ascii_digit() || "-_".contains(letter);
    let (wrong, help) = if name == CLIENT_ROLE {
        ("the nodes of this role run the workload's clients", "call your own client `user`, for example")
    } else if name.is_empty() || name.len() > ROLE_LETTERS_MAX || !name.chars().all(plain) {
        (
            "a role is part of its nodes' host names",
            "call it by small letters, digits and `-`, such as `redis`",
        )
    } else {
        return;
    };
    let problem = Diagnostic::new(role.span(), format!("`{name}` cannot be a program's role"), wrong);
    section.log.push(problem.help(help));
}

fn change(section: &Section<'_>) -> RoleChange {
    let small = |number: Spanned<u64>| u32::try_from(number.into_inner()).expect("bounded when it was read");
    let change = RoleChange {
        count: section.get("count", value::whole(0, NODES_MAX)).map(small),
        cores: section.get("cores", value::whole(1, CORES_MAX)).map(small),
        memory_bytes: section.get("memory", value::bytes(1, MEMORY_MAX_BYTES)).map(Spanned::into_inner),
        domains: domains(section),
        clock_offset_ns: section.get("clock-offset", value::signed_durations).map(Spanned::into_inner),
        clock_drift_parts_per_million: section
            .get("clock-drift", value::numbers(-DRIFT_MAX, DRIFT_MAX))
            .map(Spanned::into_inner),
    };
    section.finish();
    change
}

pub(super) fn domains(section: &Section<'_>) -> BTreeMap<String, Placement> {
    let Some(inner) = section.section("domains", "the domains") else { return BTreeMap::new() };
    let entries: Vec<_> = inner.entries().collect();
    let placed = entries.into_iter().filter_map(|(kind, value)| {
        check_kind(&inner, &kind);
        match placement(value.get_ref()) {
            Ok(placement) => Some(((*kind.get_ref()).to_owned(), placement)),
            Err(wrong) => {
                inner.wrong(kind.get_ref(), value, wrong);
                None
            }
        }
    });
    placed.collect()
}

/// Rejects kinds of domains whose name would be read as another kind of target.
pub(crate) fn check_kind(section: &Section<'_>, kind: &Spanned<&str>) {
    let name = *kind.get_ref();
    let reserved = ["role", "node", "leader-of", "follower-of", "domain", "any"].contains(&name);
    if reserved || name.is_empty() || name.contains(['=', ' ']) {
        let title = format!("`{name}` cannot be a kind of domain");
        let label = if reserved { "the word means another target" } else { "not a plain word" };
        let problem = Diagnostic::new(kind.span(), title, label);
        section.log.push(problem.help("kinds in use: `power`, `rack`, `zone`, `config`, `release`, `clock`"));
    }
}

fn placement(value: &DeValue<'_>) -> Result<Placement, Wrong> {
    let wrong = || Wrong::expected("a value such as `\"A\"`, `\"spread:3\"` or `\"own\"`");
    let text = value::text(value).map_err(|_| wrong())?;
    match text.strip_prefix("spread:") {
        Some(count) => {
            let count = count.parse().ok().filter(|count| (1..=NODES_MAX).contains(&u64::from(*count)));
            count.map(Placement::Spread).ok_or_else(|| {
                wrong().help(format!(
                    "`spread:N` places the nodes in turn over N domains, N from 1 to {NODES_MAX}"
                ))
            })
        }
        None if text == "own" => Ok(Placement::Own),
        None => Ok(Placement::Same(text)),
    }
}

/// The nodes of every role: the service's, then `programs`, then clients, with `changes` to the defaults.
/// With programs, the service's own roles are present only if the file names them.
pub(super) fn of_stack(
    stack: &dyn Stack,
    changes: &BTreeMap<String, RoleChange>,
    programs: &BTreeSet<String>,
) -> Vec<RoleNodes> {
    let default = |role: &str, count, cores| RoleNodes {
        role: role.to_owned(),
        count,
        cores,
        memory_bytes: MEMORY_BYTES,
        domains: BTreeMap::new(),
        clock_offset_ns: Between::exactly(0),
        clock_drift_parts_per_million: Between::exactly(0.0),
    };
    let named = |role: &&Role| {
        !programs.contains(role.name) && (programs.is_empty() || changes.contains_key(role.name))
    };
    let roles = stack.roles().iter().filter(named).map(|role| default(role.name, role.count, role.cores));
    roles
        .chain(programs.iter().map(|role| default(role, 1, 1)))
        .chain([default(CLIENT_ROLE, 1, CLIENT_CORES)])
        .map(|role| match changes.get(&role.role) {
            Some(change) => change.apply(&role),
            None => role,
        })
        .collect()
}

/// The nodes of `roles` for `seed`.
pub(crate) fn expand(roles: &[RoleNodes], seed: u64) -> Vec<NodePlan> {
    roles.iter().flat_map(|role| (0..role.count).map(move |index| node(role, index, seed))).collect()
}

fn node(role: &RoleNodes, index: u32, seed: u64) -> NodePlan {
    let name = format!("{}-{}", role.role, index + 1);
    let domains = role.domains.iter().map(|(kind, placement)| {
        let value = match placement {
            Placement::Same(value) => value.clone(),
            Placement::Spread(count) => domain_name(kind, index % count),
            Placement::SpreadFrom(count, first) => domain_name(kind, (first + index) % count),
            Placement::Own => name.clone(),
        };
        (kind.clone(), value)
    });
    let offset = &role.clock_offset_ns;
    let offset_stream = &mut Stream::named(seed, &format!("nodes/{name}/clock-offset"));
    let drift_stream = &mut Stream::named(seed, &format!("nodes/{name}/clock-drift"));
    NodePlan {
        role: role.role.clone(),
        cores: role.cores,
        memory_bytes: role.memory_bytes,
        domains: domains.collect(),
        clock_offset_ns: crate::target::draw_signed(offset, offset_stream),
        clock_drift_parts_per_million: crate::target::draw_number(
            &role.clock_drift_parts_per_million,
            drift_stream,
        ),
        name,
    }
}

/// The name of domain number `index`: A, B, C for power feeds, otherwise the kind's first letter and a
/// number.
fn domain_name(kind: &str, index: u32) -> String {
    let letter = u8::try_from(index).ok().filter(|index| kind == "power" && *index < 26);
    match (letter, kind.chars().next()) {
        (Some(index), _) => char::from(b'A' + index).to_string(),
        (None, initial) => format!("{}{}", initial.unwrap_or('d'), index + 1),
    }
}
