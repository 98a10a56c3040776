//! The wrong values that a system's settings can get, the likeliest first.

use crate::roles::{Link, Role};
use catalogue::spread::words;
use programs::cluster::Setup;
use programs::misconfig::{Flaw, Place, Setting, hosts};
use sim::plan::Plan;
use sim::secrets::{self, Mask};
use std::collections::{BTreeMap, BTreeSet};

/// What a team changes to give a setting another value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Source {
    /// The description of its containers, so that these are replaced.
    Container,
    /// A mounted file.
    File,
    /// The ConfigMap or Secret with this id.
    Object(String),
}

/// A wrong value of one setting.
#[derive(Clone, Debug)]
pub(super) struct Mistake {
    /// The roles whose nodes are replicas of each other.
    pub(super) roles: Vec<String>,
    /// The `bad-setting` of each role that gets it. Roles outside that set may use the same ConfigMap.
    pub(super) targets: BTreeMap<String, String>,
    pub(super) source: Source,
    /// Whether a number may become a thousand times larger.
    pub(super) is_scaled: bool,
    /// The setting, for people.
    pub(super) setting: String,
    /// What happens, as a clause.
    pub(super) event: String,
}

/// How a value is wrong, the likeliest to do harm first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Slip {
    Host,
    Password,
    NoUnit,
    Type,
    Name,
    Scale,
    Empty,
}

impl Slip {
    fn words(self) -> &'static str {
        match self {
            Self::Host => "gets a wrong host",
            Self::Password => "gets a wrong password",
            Self::NoUnit => "loses its unit",
            Self::Type => "gets a value of another type",
            Self::Name => "gets a misspelt name",
            Self::Scale => "gets a number in another unit",
            Self::Empty => "is left empty",
        }
    }
}

/// The settings of a system, and what tells which flaws suit them.
pub(super) struct Settings<'a> {
    roles: &'a [Role],
    links: &'a BTreeSet<Link>,
    setup: Option<Setup>,
    mask: Mask,
    by_role: BTreeMap<&'a str, Vec<Setting>>,
}

impl<'a> Settings<'a> {
    /// Those of `roles`, which connect as in `links`.
    pub(super) fn of(plan: &Plan, roles: &'a [Role], links: &'a BTreeSet<Link>) -> Self {
        let revealed = plan.revealed_settings();
        let by_role = roles.iter().map(|role| (role.name.as_str(), role.settings(&revealed))).collect();
        Self { roles, links, setup: Setup::of(plan), mask: Mask::of(&plan.secrets), by_role }
    }

    fn source(&self, role: &str, setting: &Setting) -> Source {
        let Some(setup) = &self.setup else {
            return if matches!(setting.place, Place::File(_)) { Source::File } else { Source::Container };
        };
        let containers = setup.objects.workloads.iter().flat_map(|workload| &workload.containers);
        let mut uses = containers.filter(|one| one.role == role).flat_map(|one| &one.uses);
        let used = uses.rfind(|used| match &setting.place {
            Place::Variable => used.variables.contains(&setting.name),
            Place::File(path) => used.files.contains(path) || used.fixed_files.contains(path),
            Place::Word(..) => false,
        });
        used.map_or(Source::Container, |used| Source::Object(used.config.clone()))
    }

    /// The host in `setting` that `role` connects to.
    fn host(&self, role: &str, setting: &Setting) -> Option<(Slip, Flaw)> {
        let used = self.roles.iter().filter(|other| self.links.contains(&Link::new(role, &other.name)));
        let host =
            used.filter_map(|other| other.host_in(&setting.value)).min_by_key(|host| !host.is_address)?;
        // A user or a database may be called like the host.
        let is_sure = host.is_address
            || self.by_role[role].iter().filter(|other| other.value.contains(host.name)).count() == 1;
        Some((if is_sure { Slip::Host } else { Slip::Name }, Flaw::Host(host.name.to_owned())))
    }

    fn flaws(&self, role: &str, setting: &Setting) -> Vec<(Slip, Flaw)> {
        let Setting { place, name, value, .. } = setting;
        let mut all = Vec::from_iter(self.host(role, setting));
        let is_secret = self.mask.conceal(value) != *value;
        // The rule by which hogwash hides a value, however plain it is.
        let label = if name.is_empty() { setting.id() } else { name.clone() };
        let is_place = value.starts_with('/') || hosts(value).any(|host| host.is_address);
        let is_password = Flaw::password_in(value).is_some()
            || !secrets::is_harmless(&label, "0") && !is_place
            || is_secret && all.is_empty() && !secrets::is_setting(value);
        all.extend(is_password.then_some((Slip::Password, Flaw::Password)));
        // A program could print the changed secret, which no mask knows.
        if !is_secret && !is_password {
            let has_unit = Flaw::Type.apply(value).is_none();
            let unit = if has_unit { Slip::NoUnit } else { Slip::Scale };
            // A single digit mostly counts something, such as workers.
            all.extend((value.len() > 1).then_some((unit, Flaw::Unit)));
            all.push((Slip::Type, Flaw::Type));
        }
        all.retain(|(_, flaw)| flaw.apply(value).is_some());
        // Other words may be a program, a subcommand or prose. An importer adds paths of the host.
        let is_value = match place {
            Place::Variable => !value.starts_with('/') || !value.contains(':') && !name.ends_with("PATH"),
            Place::Word(..) => name.starts_with("--"),
            Place::File(_) => !value.contains(' '),
        };
        all.extend(
            (!value.is_empty() && (is_value || !all.is_empty())).then_some((Slip::Empty, Flaw::Empty)),
        );
        all
    }

    /// The `bad-setting` of `other`, if the same edit changes its setting and `setting` of `role`.
    fn shared(
        &self,
        (role, setting): (&str, &Setting),
        other: &str,
        (slip, flaw): (Slip, &Flaw),
    ) -> Option<(String, String)> {
        let is_same = |one: &&Setting| {
            one.name == setting.name
                && std::mem::discriminant(&one.place) == std::mem::discriminant(&setting.place)
                && (one.value == setting.value || one.value.replace(other, role) == setting.value)
        };
        let all = &self.by_role[other];
        let own = all.iter().filter(is_same).min_by_key(|one| one.place != setting.place)?;
        let flaw = match own.value == setting.value {
            // A list of peers has the member's own name too, to which it doesn't connect.
            true => flaw.clone(),
            false => self.flaws(other, own).into_iter().find(|(own, _)| *own == slip)?.1,
        };
        // Kubernetes has filled the variable into these, if they have `$(NAME)`.
        let is_filled = |one: &&Setting| {
            matches!(one.place, Place::Word(..))
                && own.place == Place::Variable
                && one.value == own.value
                && matches!(self.source(other, own), Source::Object(_))
        };
        let words = all.iter().filter(is_filled).chain([own]).map(|one| one.with(&flaw));
        Some((own.id(), Vec::from_iter(words).join(" ")))
    }

    /// The mistakes of the replicas with these `roles`. Those in `taken`, by role and setting, are another's already.
    fn of_set(&self, roles: &[String], taken: &mut BTreeSet<(String, String, Slip)>) -> Vec<Mistake> {
        let (mut all, mut counts) = (Vec::new(), BTreeMap::<Slip, usize>::new());
        for (role, setting) in
            roles.iter().flat_map(|role| self.by_role[&**role].iter().map(move |one| (role, one)))
        {
            let source = self.source(role, setting);
            for (earlier, (slip, flaw)) in self.flaws(role, setting).into_iter().enumerate() {
                if taken.contains(&(role.clone(), setting.id(), slip)) {
                    continue;
                }
                let may_share = |other: &&str| match &source {
                    Source::Object(_) => {
                        self.by_role[other].iter().any(|one| self.source(other, one) == source)
                    }
                    Source::Container | Source::File => roles.iter().any(|own| own == other),
                };
                let mut targets = BTreeMap::new();
                for other in self.by_role.keys().copied().filter(may_share) {
                    if let Some((id, words)) = self.shared((role, setting), other, (slip, &flaw)) {
                        taken.insert((other.to_owned(), id, slip));
                        targets.insert(other.to_owned(), words);
                    }
                }
                let own = Vec::from_iter(roles.iter().filter(|role| targets.contains_key(*role)).cloned());
                // Kinds of flaw take turns, and so do settings. What only one member has comes last.
                let count = *counts.entry(slip).and_modify(|count| *count += 1).or_default();
                let rank = (own.len() < roles.len(), slip as usize + 2 * count + earlier);
                let setting = self.mask.conceal(&named(setting, &source)).into_owned();
                let event = format!("{setting} of {} {}", words::roles(&own), slip.words());
                let (roles, source, is_scaled) = (roles.to_vec(), source.clone(), slip == Slip::Scale);
                all.push((rank, Mistake { roles, targets, source, is_scaled, setting, event }));
            }
        }
        all.sort_by_key(|(rank, _)| *rank);
        all.into_iter().map(|(_, mistake)| mistake).collect()
    }

    /// All mistakes of these `sets` of replicas, which take turns.
    pub(super) fn mistakes(&self, sets: &[Vec<String>]) -> Vec<Mistake> {
        let (mut all, mut taken) = (Vec::new(), BTreeSet::new());
        for roles in sets {
            let replicas: usize =
                self.roles.iter().filter(|role| roles.contains(&role.name)).map(|role| role.replicas).sum();
            // Only replicas can show how far a value spreads, so they get two turns for each of the others.
            let step = if replicas > 1 { 1 } else { 2 };
            all.extend((1..).map(|turn| turn * step).zip(self.of_set(roles, &mut taken)));
        }
        all.sort_by_key(|(turn, _)| *turn);
        all.into_iter().map(|(_, mistake)| mistake).collect()
    }
}

/// `setting` for people, such as `worker_connections in nginx.conf`.
fn named(setting: &Setting, source: &Source) -> String {
    match (&setting.place, source) {
        (Place::File(path), _) => {
            let file = path.rsplit('/').next().unwrap_or(path);
            if setting.name.is_empty() { file.to_owned() } else { format!("{} in {file}", setting.name) }
        }
        (_, Source::Object(id)) => format!("{} in {id}", setting.name),
        _ => setting.name.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mistakes(nodes: &str, sets: &[&[&str]], links: &[(&str, &str)]) -> Vec<Mistake> {
        let plan = crate::plan_of(nodes);
        let (roles, links) = (crate::roles::all(&plan), links.iter().map(|(a, b)| Link::new(a, b)).collect());
        let sets =
            Vec::from_iter(sets.iter().map(|set| Vec::from_iter(set.iter().map(|&role| role.to_owned()))));
        Settings::of(&plan, &roles, &links).mistakes(&sets)
    }

    #[test]
    fn the_likeliest_go_first_and_roles_take_turns() {
        let nodes = "nodes.api = { count = 2, run = 'api --wait 5s', env = 'A=pg://u:p@db/x B=http://mail MODE=x' }\n\
                     nodes.db.run = 'db --size 4'\nnodes.mail.run = 'mail'";
        let all = mistakes(nodes, &[&["api"], &["db"], &["mail"]], &[("api", "db")]);
        let events = Vec::from_iter(all.iter().map(|one| one.event.as_str()));
        let first = [
            "A of api gets a wrong host",
            "A of api gets a wrong password",
            "--size of db gets a value of another type",
            "--wait of api loses its unit",
        ];
        assert_eq!(events[..4], first);
        assert!(!events.contains(&"B of api gets a wrong host"), "api never connects to mail");
    }

    #[test]
    fn a_wrong_peer_reaches_the_member_that_it_names() {
        let nodes = "nodes.a1.run = 'a --seed a1:7'\nnodes.a2.run = 'a --seed a1:7'";
        let all = mistakes(nodes, &[&["a1", "a2"]], &[("a2", "a1")]);
        assert_eq!(all[0].event, "--seed of a1 and a2 gets a wrong host");
    }

    #[test]
    fn members_get_the_settings_that_they_share() {
        let nodes = "nodes.a1.run = 'a --beat 100 --id 1'\nnodes.a2.run = 'a --beat 100 --id 2'";
        let all = mistakes(nodes, &[&["a1", "a2"]], &[]);
        let counts = Vec::from_iter(all.iter().map(|one| (one.setting.as_str(), one.targets.len())));
        assert_eq!(counts[..4], [("--beat", 2), ("--beat", 2), ("--beat", 2), ("--id", 1)]);
    }
}
