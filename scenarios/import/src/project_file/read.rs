//! Reads `hogwash.toml`, and reports all its errors at once.

use super::{OPEN, PATH_KEYS, PROJECT_FILE, ProjectFile, ServiceKeys, lines};
use crate::files::read_text;
use crate::own_images::ImageBuild;
use crate::variables::Variables;
use scenarios::ScenarioError;
use scenarios::diagnostics::{Diagnostic, nearest};
use scenarios::scenario::Scenario;
use scenarios::section::{self, Log, Section};
use scenarios::value::{self, Wrong};
use sim::stack::Stack;
use std::ops::Range;
use std::path::{Path, PathBuf};
use toml::de::DeValue;
use toml::{Spanned, Table, Value};

/// Keys at the top of scenarios, plans and reviews. Such a file may have had this name first.
const OF_OTHER_FILES: &str = "duration nodes node claim initiating-event event dependency needs entrances stand-ins \
    causes components production past-outage quorums safeguards";
/// Keys that none of those has.
const OWN: [&str; 5] = ["system", "images", "services", "variables", "build"];
/// The keys of a service that no role of a scenario has.
const OF_SERVICES: [&str; 2] = ["environment", "migrate"];

impl ProjectFile {
    /// Whether `path` is such a file, even one with errors.
    pub fn is_at(path: &Path) -> bool {
        path.ends_with(PROJECT_FILE) && path.is_file() && {
            let source = read_text(path).unwrap_or_default();
            let table = section::parse(&source, &Log::default()).into_inner();
            OWN.iter().any(|key| table.contains_key(*key))
                || !OF_OTHER_FILES.split_whitespace().any(|key| table.contains_key(key))
        }
    }

    /// Reads the file at `path`. `stack` knows the keys of workloads and roles.
    pub fn read(path: &Path, stack: &dyn Stack) -> Result<Self, ScenarioError> {
        let path = path.strip_prefix(".").unwrap_or(path);
        let source = sim::encoding::lines(&scenarios::library::read_file(path)?);
        let log = Log::of_file(&path.display().to_string());
        let table = section::parse(&source, &log);
        let mut file = Self { path: path.to_owned(), source: source.clone(), ..Self::default() };
        match source.parse::<Table>() {
            Ok(values) => file.fill(&Section::root(table.get_ref(), PROJECT_FILE, &log), &values, stack),
            Err(error) if log.is_empty() => {
                log.push(Diagnostic::new(
                    error.span().unwrap_or_default(),
                    "this is not TOML",
                    error.message(),
                ));
            }
            Err(_) => {}
        }
        file.refuse(log.into_problems()).map(|()| file)
    }

    fn fill(&mut self, root: &Section<'_>, values: &Table, stack: &dyn Stack) {
        if let Some(paths) = root.get("system", one_or_more) {
            paths.get_ref().iter().for_each(|path| check_path(root.log, path, paths.span()));
            self.system = paths.get_ref().iter().map(|path| root.log.path_of(path).into()).collect();
        }
        if let Some(paths) = root.get("empty", one_or_more) {
            self.empty =
                paths.get_ref().iter().map(|path| Spanned::new(paths.span(), path.clone())).collect();
        }
        [self.profiles, self.without] = ["profiles", "without"]
            .map(|key| root.get(key, one_or_more).map(Spanned::into_inner).unwrap_or_default());
        [self.hosts, self.zones] = ["hosts", "zones"]
            .map(|key| root.get(key, value::whole(1, u32::MAX.into()))?.into_inner().try_into().ok());
        self.images = tables(root, "images", "an image", |_, section| image(section));
        let builds_image = self.images.iter().any(|(_, build)| build.is_some());
        self.build = root.get("build", value::flag).map_or(builds_image, Spanned::into_inner);
        self.variables = variables(root, "variables");
        self.services = tables(root, "services", "a service", |name, section| {
            service(section, &values["services"][name], stack)
        });
        if let Some(section) = root.section("workload", "the workload") {
            self.workload = workload(&section, &values["workload"], stack);
        }
        root.finish();
    }
}

fn one_or_more(value: &DeValue<'_>) -> Result<Vec<String>, Wrong> {
    if value.is_array() { value::texts(value) } else { value::text(value).map(|text| vec![text]) }
}

fn open_choice(span: Range<usize>) -> Diagnostic {
    Diagnostic::new(span, "a choice is still open", "`hogwash init` couldn't know this")
        .help(format!("replace `{OPEN}`, as the comment above it says"))
}

fn check_path(log: &Log, path: &str, span: Range<usize>) {
    if path == OPEN {
        log.push(open_choice(span));
    } else if !judge::matching(Path::new(&log.path_of(path))).iter().any(|found| found.exists()) {
        let problem = Diagnostic::new(span, format!("`{path}` doesn't exist"), "no such file or folder");
        log.push(problem.help(format!("paths start from the folder of {PROJECT_FILE}")));
    }
}

/// The tables within that at `key`, by their names.
fn tables<T>(
    root: &Section<'_>,
    key: &str,
    what: &str,
    read: impl Fn(&str, &Section<'_>) -> T,
) -> Vec<(Spanned<String>, T)> {
    let Some(all) = root.section(key, key) else { return Vec::new() };
    let tables = all.entries().filter_map(|(name, value)| {
        let content = read(name.get_ref(), &all.table_of(name.get_ref(), value, what)?);
        Some((Spanned::new(name.span(), name.into_inner().to_owned()), content))
    });
    tables.collect()
}

fn variables(parent: &Section<'_>, key: &str) -> Variables {
    let Some(section) = parent.section(key, key) else { return Variables::new() };
    let text = |value: &DeValue<'_>| match value {
        DeValue::String(text) => Ok(text.to_string()),
        DeValue::Integer(number) => Ok(number.to_string()),
        DeValue::Boolean(flag) => Ok(flag.to_string()),
        _ => Err(Wrong::expected("a text")),
    };
    let all = section.entries().filter_map(|(name, _)| {
        let value = section.get(name.get_ref(), text)?;
        if value.get_ref() == OPEN {
            section.log.push(open_choice(value.span()));
        }
        Some((name.into_inner().to_owned(), value.into_inner()))
    });
    all.collect()
}

fn image(section: &Section<'_>) -> Option<ImageBuild> {
    let [dockerfile, context] = ["dockerfile", "context"].map(|key| {
        let path = section.get(key, value::text)?;
        check_path(section.log, path.get_ref(), path.span());
        Some(PathBuf::from(path.into_inner()))
    });
    let target = section.get("target", value::text).map(Spanned::into_inner);
    let arguments = variables(section, "args");
    let is_built = section.get("build", value::flag).is_none_or(Spanned::into_inner);
    if is_built && section.raw("dockerfile").is_none() {
        section.missing("dockerfile", "dockerfile = \"Dockerfile\"");
    }
    section.finish();
    Some(ImageBuild { dockerfile: dockerfile.filter(|_| is_built)?, context, target, arguments })
}

fn service(section: &Section<'_>, values: &Value, stack: &dyn Stack) -> ServiceKeys {
    let migration = section.get("migrate", |value| match value.as_bool() {
        Some(false) => Ok(String::new()),
        _ => value::text(value).map_err(|_| Wrong::expected("a command, or `false`")),
    });
    let mut own = Table::new();
    for (key, written) in section.entries().filter(|(key, _)| !OF_SERVICES.contains(key.get_ref())) {
        let (name, value) = (*key.get_ref(), &values[*key.get_ref()]);
        let head = if name == "run" { "[nodes.service]" } else { "[nodes.service]\nrun = \"true\"" };
        for mut problem in as_in_scenario(head, &key, Spanned::new(written.span(), value), stack) {
            if let Some(near) = nearest(name, OF_SERVICES).filter(|_| problem.span == Some(key.span())) {
                problem.help = vec![format!("did you mean `{near}`?")];
            }
            section.log.push(problem);
        }
        for text in lines(value) {
            if name == "files" || name == "image" && sim::stack::is_image_path(&text) {
                check_path(section.log, &text, written.span());
            } else if let Some((source, _)) = text.split_once(':').filter(|_| name == "volumes") {
                check_path(section.log, source, written.span());
            }
        }
        own.insert(name.to_owned(), value.clone());
    }
    ServiceKeys {
        environment: variables(section, "environment"),
        migration: migration.map(Spanned::into_inner),
        own,
    }
}

fn workload(section: &Section<'_>, values: &Value, stack: &dyn Stack) -> Table {
    let mut all = Table::new();
    for (key, written) in section.entries() {
        let (name, value) = (*key.get_ref(), &values[*key.get_ref()]);
        let is_outside = name == crate::outside::KEY;
        if PATH_KEYS.contains(&name) && !(is_outside && value.is_bool()) {
            lines(value).iter().for_each(|path| check_path(section.log, path, written.span()));
        }
        if !is_outside {
            let table = if crate::workload::OF_SCENARIO.contains(&name) { "" } else { "\n[workload]" };
            let head = format!("nodes.service.run = \"true\"{table}");
            let problems = as_in_scenario(&head, &key, Spanned::new(written.span(), value), stack);
            problems.into_iter().for_each(|problem| section.log.push(problem));
        }
        all.insert(name.to_owned(), value.clone());
    }
    all
}

/// The errors that `key` and `value` would have in a scenario, below `head`.
fn as_in_scenario(
    head: &str,
    key: &Spanned<&str>,
    value: Spanned<&Value>,
    stack: &dyn Stack,
) -> Vec<Diagnostic> {
    let duration =
        if *key.get_ref() == "duration" && !head.contains('[') { "" } else { "duration = \"30s\"\n" };
    let start = format!("name = \"check\"\n{duration}{head}\n");
    let text = format!("{start}{} = {}\n", Value::from(*key.get_ref()), value.get_ref());
    let Err(ScenarioError::Invalid(found)) = Scenario::parse(text.as_bytes(), PROJECT_FILE, stack) else {
        return Vec::new();
    };
    // Only the system knows which roles there are.
    let names_roles = ["target", "replicas", "after", "caches"].contains(key.get_ref());
    let moved = |problem: Diagnostic| match problem.span.as_ref()?.start.checked_sub(start.len())? {
        0 => Some(Diagnostic { span: Some(key.span()), ..problem }),
        _ if names_roles => None,
        _ => Some(Diagnostic { span: Some(value.span()), ..problem }),
    };
    found.list.into_iter().filter_map(moved).collect()
}
