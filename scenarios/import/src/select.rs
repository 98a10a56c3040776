//! Which services run here: those of the compose file that serve users, and the migrations that developers run by hand.

use super::build::tools;
use super::dockerfile::image_name;
use super::files::{matching, name, read_text};
use super::model::{Condition, Deployment, Keys, Restart, Rules};
use super::repository::ReleasePhase;
use super::service::Service;
use super::shell;
use anyhow::{Result, bail};
use programs::cluster::StandIn;
use std::collections::BTreeSet;
use std::path::Path;

/// Images of tools for people, which serve no users.
const TOOLS: &str = "adminer pgadmin pgadmin4 pgweb phpmyadmin portainer portainer-ce mongo-express flower \
    redis-commander redisinsight swagger-ui grafana prometheus kibana all-in-one playwright watchtower certbot";
/// Images of servers that catch mails in development.
const MAIL_CATCHERS: &str = "mailpit mailhog maildev mailcatcher inbucket smtp4dev mailcrab";
/// Images whose programs are those of any Linux, or of a language.
const BASES: &str = "python node golang rust ruby php openjdk eclipse-temurin alpine busybox debian ubuntu";
/// Development servers of pages for browsers, as scripts in `package.json` start them.
const FOR_BROWSERS: [&str; 6] = [
    "react-scripts start",
    "\"vite\"",
    "\"vite -",
    "ng serve",
    "vue-cli-service serve",
    "webpack-dev-server",
];
/// Programs with which a command starts such a server, or a script of `package.json`.
const OF_NODE: &str = "npm npx yarn pnpm bun vite ng react-scripts vue-cli-service";
/// Programs whose arguments are scripts of `package.json`.
const SCRIPT_RUNNERS: [&str; 7] = ["npm", "yarn", "pnpm", "bun", "npm-run-all", "run-s", "run-p"];
/// Words of commands that only build files for browsers.
const WATCHERS: [&str; 6] = ["build:js", "build:css", "watch:js", "watch:css", "tailwindcss", "webpack"];
/// Ports on which applications usually serve users.
const WEB_PORTS: [u16; 6] = [80, 443, 3000, 5000, 8000, 8080];
/// A file that shows a tool for migrations, and its command.
const MIGRATIONS: [(&str, &str); 6] = [
    ("alembic.ini", "alembic upgrade heads"),
    ("migrations/alembic.ini", "flask db upgrade"),
    ("prisma/migrations", "npx prisma migrate deploy"),
    ("knexfile.js", "npx knex migrate:latest"),
    (".sequelizerc", "npx sequelize-cli db:migrate"),
    ("manage.py", "python manage.py migrate --noinput"),
];
/// The further words in the name of a script that applies migrations, such as `migration:run`.
const APPLYING: [&str; 5] = ["run", "up", "latest", "deploy", "apply"];

/// The note for a project without an application.
pub(super) const ONLY_STORES: &str = "there are only stores: add your application, so that it is asked, too";

/// The host names of a service that doesn't run, and the reason.
type Absent = (Vec<String>, String);

/// The services that run, and the others. If none can, the reason is `advised`.
pub(super) fn select(
    all: Vec<Service>,
    profiles: &[String],
    crate::Selection { without, successor, change, .. }: &crate::Selection,
    release: Option<&ReleasePhase>,
    advised: &dyn Fn(String) -> String,
    notes: &mut Vec<String>,
) -> Result<(Vec<Service>, Vec<Absent>)> {
    // The old version of a change may lack it.
    if successor.is_none()
        && let Some(name) = without.iter().find(|name| all.iter().all(|service| service.name != **name))
    {
        let names: Vec<&str> = all.iter().map(|service| service.name.as_str()).collect();
        bail!("there is no service `{name}`, only {}", names.join(", "));
    }
    let (mut kept, mut absent) = (Vec::new(), Vec::new());
    for service in &all {
        match excluded(service, profiles, without, all.len()) {
            None => kept.push(service.clone()),
            Some(Excluded::Unwanted(why) | Excluded::CannotRun(why)) => {
                absent.push((service.aliases.clone(), format!("{} is left out: {why}", service.name)))
            }
        }
    }
    notes.extend(absent.iter().map(|(_, why)| why.clone()));
    if kept.is_empty() {
        bail!(advised(format!("no service can run here:\n  {}", notes.join("\n  "))));
    }
    add_migration(&mut kept, change.is_some(), release, notes);
    if absent.is_empty() && kept.iter().all(|service| !service.may_serve_http()) {
        notes.push(ONLY_STORES.to_owned());
    }
    Ok((kept, absent))
}

/// The services that don't run: tools, and those that belong to a deployment.
pub(super) fn left_out(
    all: &[Service],
    profiles: &[String],
    without: &[String],
) -> (Vec<Service>, Vec<Service>) {
    let absent = all.iter().filter(|service| excluded(service, profiles, without, all.len()).is_some());
    absent.cloned().partition(|service| is_tool(service, profiles))
}

/// Refuses a `target` in `workload` that doesn't run.
pub(super) fn check_target(workload: &Keys, services: &[Service], absent: &[Absent]) -> Result<()> {
    let target = crate::workload::target(workload).map(|(role, _)| role);
    let is_lacking = services.iter().all(|service| Some(&*service.role()) != target);
    let is_target = |names: &[String]| names.iter().any(|name| Some(&**name) == target);
    if let Some((_, why)) = absent.iter().find(|(names, _)| is_lacking && is_target(names)) {
        bail!("the `target` can't get requests, since {why}");
    }
    Ok(())
}

/// Why the application can't run, if what is left of it serves no users.
pub(super) fn missing_application(
    all: &[Service],
    profiles: &[String],
    without: &[String],
) -> Option<String> {
    let why = |service: &Service| excluded(service, profiles, without, all.len());
    let sites: Vec<String> = all.iter().flat_map(super::workload::configurations).collect();
    let is_upstream = |name: &String| {
        sites.iter().any(|text| {
            [format!("//{name}:"), format!("//{name};"), format!(" {name}:")]
                .iter()
                .any(|form| text.contains(form))
        })
    };
    // Unknown stores need no others, and have ports of their own.
    let is_application = |service: &&Service| {
        service.recipe.is_some()
            || !service.deployment.after.is_empty()
            || service.ports.iter().any(|port| WEB_PORTS.contains(port))
            || service.aliases.iter().any(is_upstream)
    };
    let has_substitute = |missing: &Service| {
        let mut own = all.iter().filter(|service| service.known().is_none() && why(service).is_none());
        own.any(|service| !service.ports.is_empty() || !missing.is_published)
    };
    all.iter().filter(is_application).filter(|service| !has_substitute(service)).find_map(
        |service| match why(service)? {
            Excluded::CannotRun(why) => Some(format!("{} is left out: {why}", service.name)),
            Excluded::Unwanted(_) => None,
        },
    )
}

/// Whether `service`, one of `count`, is to run if it can.
pub(super) fn is_wanted(service: &Service, profiles: &[String], without: &[String], count: usize) -> bool {
    !matches!(excluded(service, profiles, without, count), Some(Excluded::Unwanted(_)))
}

pub(super) enum Excluded {
    Unwanted(String),
    CannotRun(String),
}

/// Why a service doesn't run, among `count` services.
pub(super) fn excluded(
    service: &Service,
    profiles: &[String],
    without: &[String],
    count: usize,
) -> Option<Excluded> {
    let image = image_name(&service.image);
    let is = |names: &str| names.split_whitespace().any(|name| name == image);
    // A shell mostly runs programs of its image, as one that sets up a store does. A server may have its own in a volume.
    let brings_programs = || {
        let mut words = service.command.iter().skip(1).flat_map(|word| word.split_whitespace());
        service.image.is_empty()
            || !service.ports.is_empty() && words.any(|word| service.find(word).is_some())
    };
    let is_on_own_path = |program: &String| {
        let mut folders = service.environment.get("PATH").into_iter().flat_map(|path| path.split(':'));
        folders.any(|folder| service.find(&format!("{folder}/{program}")).is_some())
    };
    let can_start = |program: &String| {
        service.recipe.is_some()
            || is(BASES)
            || service.find(program).is_some()
            || is_on_own_path(program)
            || (tools::is_installed(program) && (!program.ends_with("sh") || brings_programs()))
    };
    Some(match () {
        () if without.contains(&service.name) => Excluded::Unwanted("`--without` names it".to_owned()),
        () if !is_in_profile(service, profiles) => {
            Excluded::Unwanted(format!("`--profile {}` adds it", service.deployment.profiles[0]))
        }
        () if service.deployment.replicas == 0 => Excluded::Unwanted("it has no replicas".to_owned()),
        () if service.stand_in == StandIn::Always => return None,
        () if service.deployment.needs_api && service.known().is_none() => {
            let why = "it has rights at the API server, which isn't modelled; the annotation `hogwash/uses-api: 'false'` runs it";
            if service.is_published {
                Excluded::CannotRun(why.to_owned())
            } else {
                Excluded::Unwanted(why.to_owned())
            }
        }
        () if catches_mail(service) => {
            Excluded::Unwanted("the stand-in for outside services takes its mails".to_owned())
        }
        () if service.is_shipped() => return None,
        () if is_for_developers(service) => Excluded::Unwanted("it is a tool for developers".to_owned()),
        () if service.broken.is_some() => Excluded::CannotRun(service.broken.clone()?),
        () if service.known().is_some() => return None,
        () if count > 1 && is_for_browsers(service) => {
            Excluded::Unwanted("it is a development server of pages for browsers".to_owned())
        }
        () if service.command.first().is_some_and(can_start) => return None,
        () if service.recipe.is_some() => Excluded::CannotRun(format!(
            "neither it nor its Dockerfile has a command: with Docker or Podman, `--build --pull` runs that of `{image}`"
        )),
        () if service.image.is_empty() && !service.command.is_empty() => Excluded::CannotRun(format!(
            "it has no image, and its program `{}` is neither on this host nor in its volumes",
            service.command[0]
        )),
        () => Excluded::CannotRun(format!(
            "its image {:?} isn't on this host: `--pull` fetches it; to run the host's programs, give it a `command` and no `image`",
            service.image
        )),
    })
}

fn is_for_developers(service: &Service) -> bool {
    TOOLS
        .split_whitespace()
        .any(|tool| tool == image_name(&service.image) || service.recipe.is_none() && tool == service.name)
        || ["test", "tests", "e2e"].contains(&service.name.as_str()) && !service.deployment.is_in_harness
        || service.command.iter().any(|word| word == "flower")
}

/// Whether `service`, which is left out, is no part of a deployment. Teams also keep migrations behind a profile.
fn is_tool(service: &Service, profiles: &[String]) -> bool {
    let is_migration = migrates(service) || format!("{} {}", service.name, service.image).contains("migrat");
    is_for_developers(service)
        || catches_mail(service)
        || is_for_browsers(service)
        || !is_in_profile(service, profiles) && !is_migration
}

fn is_in_profile(service: &Service, profiles: &[String]) -> bool {
    let own = &service.deployment.profiles;
    own.is_empty() || profiles.iter().any(|named| named == "*" || own.contains(named))
}

/// Whether its image has only a language, or a known product.
pub(super) fn has_stock_image(service: &Service) -> bool {
    service.image.is_empty()
        || service.known().is_some()
        || BASES.split_whitespace().any(|base| base == image_name(&service.image))
}

/// The host names of the mail servers for developers.
pub(super) fn mail_hosts(all: &[Service], without: &[String]) -> Vec<String> {
    let catchers = all.iter().filter(|service| catches_mail(service) && !without.contains(&service.name));
    catchers.flat_map(|service| service.aliases.clone()).collect()
}

/// Whether it is a mail server for developers.
pub(super) fn catches_mail(service: &Service) -> bool {
    let names = [image_name(&service.image), &service.name];
    service.recipe.is_none() && MAIL_CATCHERS.split(' ').any(|catcher| names.contains(&catcher))
}

/// Whether its command only serves or builds pages for browsers. Servers in any language have a `package.json` for their pages.
fn is_for_browsers(service: &Service) -> bool {
    let line = shell::line(&service.command);
    // A server may build such files before it starts.
    let last = shell::commands(&line).last().map_or("", |(command, _)| command);
    let runs = |programs: &str| {
        last.split_whitespace().any(|word| programs.split_whitespace().any(|program| program == name(word)))
    };
    // An entrypoint of the project's own may start either.
    let may_run_scripts = runs(OF_NODE) || image_name(&service.image) == "node" && !runs("node");
    let manifest = service.find("package.json").and_then(|path| read_text(&path).ok()).unwrap_or_default();
    let scripts =
        manifest.split_once("\"scripts\"").and_then(|(_, rest)| rest.split('}').next()).unwrap_or_default();
    let has_server = FOR_BROWSERS.iter().any(|server| scripts.contains(server));
    (may_run_scripts && has_server && !manifest.contains("\"express\""))
        || WATCHERS.iter().any(|word| last.contains(word))
}

/// The index of the service that has the code of the `release` phase, and its command.
fn of_release(services: &[Service], release: &ReleasePhase) -> Option<(usize, String)> {
    let folder = release.file.parent()?;
    let has_code = |service: &Service| {
        service.known().is_none() && service.sources().iter().any(|source| source.starts_with(folder))
    };
    let own = services.iter().enumerate().filter(|(_, service)| has_code(service));
    let (index, _) = own.min_by_key(|(_, service)| !service.is_published)?;
    let command = release.command().filter(|command| !runs(services, command))?;
    Some((index, command.to_owned()))
}

/// Whether one of `services` runs `command` at its start.
pub(super) fn runs(services: &[Service], command: &str) -> bool {
    let mut lines =
        services.iter().flat_map(|service| start_lines(service).into_iter().chain(service.setup.clone()));
    lines.any(|line| line.contains(command))
}

/// Adds a service that migrates the database, if a service has migrations and none runs them.
fn add_migration(
    services: &mut Vec<Service>,
    is_change: bool,
    release: Option<&ReleasePhase>,
    notes: &mut Vec<String>,
) {
    let declared = Vec::from_iter(
        (0..).zip(&*services).filter_map(|(index, one)| Some((index, one.deployment.migration.clone()?))),
    );
    if !declared.is_empty() {
        for (index, command) in declared.into_iter().filter(|(_, command)| !command.is_empty()) {
            migrate_before(services, index, command, is_change);
        }
        return;
    }
    // The scripts in a database's image speak of its own upgrades.
    if services.iter().any(|service| !(is_change && service.runs_server()) && migrates(service)) {
        return;
    }
    let guess = |(index, service)| Some((index, guessed_migration(service, is_change)?));
    let found = services.iter().enumerate().find_map(guess).or_else(|| of_release(services, release?));
    let Some((index, command)) = found else { return };
    let service = &services[index];
    notes.push(format!(
        "no command is known to run the migrations of {}, so `{command}` runs before it",
        service.name
    ));
    notes.extend(is_change.then(|| {
        "that command is a guess, and counts only if it works with the old version on an empty database; `migrate` in hogwash.toml names your own, or turns it off".to_owned()
    }));
    migrate_before(services, index, format!("{command}{}", judge::change::AFTER_GUESS), is_change);
    services[index].deployment.migration = Some(command);
}

/// Lets `script` run before the service with this `index`, with its files and variables.
fn migrate_before(services: &mut Vec<Service>, index: usize, script: String, is_change: bool) {
    let is_database = |service: &&Service| service.known().is_some_and(|product| product.protocol.is_sql());
    let databases: Vec<(String, Condition)> = services
        .iter()
        .filter(is_database)
        .map(|service| (service.name.clone(), Condition::Started))
        .collect();
    let service = &mut services[index];
    if databases.is_empty() || uses_sqlite(service) {
        // The database is a file on its own disk.
        // Its command may name another copy of the sources than its folder.
        let own = service.command.iter().find(|word| word.ends_with("/manage.py") && !word.contains(' '));
        let own = own.filter(|_| service.deployment.migration.is_none());
        service.setup.push(own.map_or(script.clone(), |own| script.replace("manage.py", own)));
        return;
    }
    let words = |words: &[&str]| words.iter().map(|word| (*word).to_owned()).collect();
    let migration = Service {
        name: format!("{}-migrate", service.name),
        aliases: Vec::new(),
        entrypoint: service.pin.as_ref().map(|_| words(&["sh"])),
        command: words(&["sh", "-c", &script][usize::from(service.pin.is_some())..]),
        health: None,
        ports: Vec::new(),
        is_published: false,
        deployment: Deployment {
            after: databases,
            rules: Rules { restart: Restart::Never, ..service.deployment.rules.clone() },
            ignored: Vec::new(),
            replicas: 1,
            own: Vec::new(),
            migration: None,
            ..service.deployment.clone()
        },
        left_out: Vec::new(),
        named_volumes: Vec::new(),
        ..service.clone()
    };
    for (at, other) in services.iter_mut().enumerate() {
        // A release migrates before any of its code starts.
        let has_same_code = other.known().is_none() && other.sources() == migration.sources();
        if at == index || is_change && has_same_code && !migration.sources().is_empty() {
            other.deployment.after.push((migration.name.clone(), Condition::Completed));
        }
    }
    services.push(migration);
}

/// The command that the files of `service` hint at.
fn guessed_migration(service: &Service, is_change: bool) -> Option<String> {
    // A published image migrates in its own way.
    (service.known().is_none() && (service.pin.is_none() || service.recipe.is_some())).then_some(())?;
    // Flask's applications may have a `manage.py`, too.
    let is_django = |path: &Path| read_text(path).is_ok_and(|text| text.contains("django"));
    let has = |file: &str| service.find(file).is_some_and(|path| file != "manage.py" || is_django(&path));
    // The team's script has the options that its tool needs.
    let script =
        || migration_script(service).or_else(|| flask_script(service)).or_else(|| alembic_with_path(service));
    let usual = || Some(MIGRATIONS.iter().find(|(file, _)| has(file))?.1.to_owned());
    is_change.then(script).flatten().or_else(usual)
}

/// The command for the script in the `package.json` of `service` that applies its migrations, and does nothing else.
fn migration_script(service: &Service) -> Option<String> {
    let manifest: serde_json::Value =
        serde_json::from_str(&read_text(&service.find("package.json")?).ok()?).ok()?;
    let applies = |(name, command): &(&String, &serde_json::Value)| {
        let words = Vec::from_iter(name.split([':', '-', '_']));
        let is_plain =
            words.iter().all(|word| word.starts_with("migrat") || *word == "db" || APPLYING.contains(word));
        // `migration` alone mostly makes one, as `prisma migrate dev` does.
        let is_action = words.contains(&"migrate")
            || name.contains("migrat") && words.iter().any(|word| APPLYING.contains(word));
        is_plain
            && is_action
            && !self::words(command.as_str().unwrap_or_default())
                .any(|word| word == "dev" || word.starts_with("docker"))
    };
    // A longer name is a variant, which may apply only one.
    let (name, _) =
        manifest["scripts"].as_object()?.iter().filter(applies).min_by_key(|(name, _)| name.len())?;
    Some(format!("npm run {name}"))
}

/// The command for a Flask project that has its own `manage.py`, and no application where `flask` looks for one.
fn flask_script(service: &Service) -> Option<String> {
    let has = |file: &str| service.find(file).is_some();
    let has_application = service.environment.contains_key("FLASK_APP")
        || [".flaskenv", "wsgi.py", "app.py", "app/__init__.py"].into_iter().any(has);
    (has("migrations/alembic.ini") && has("manage.py") && !has_application)
        .then(|| "python manage.py db upgrade".to_owned())
}

/// The command for an `alembic.ini` that doesn't let `env.py` import the project, unlike Alembic's template.
fn alembic_with_path(service: &Service) -> Option<String> {
    let has_path = read_text(&service.find("alembic.ini")?)
        .ok()?
        .lines()
        .any(|line| line.starts_with("prepend_sys_path"));
    // Such a package would hide Alembic itself.
    let is_hidden = service.find("alembic/__init__.py").is_some();
    (!has_path && !is_hidden).then(|| "PYTHONPATH=$PYTHONPATH:. alembic upgrade heads".to_owned())
}

/// Whether Django's settings name no other database than SQLite.
fn uses_sqlite(service: &Service) -> bool {
    let folder = service.find("manage.py").and_then(|path| Some(path.parent()?.to_owned()));
    let files = folder.iter().flat_map(|folder| matching(folder, "*/settings.py"));
    let text: String = files.filter_map(|file| read_text(&file).ok()).collect();
    let lines = text.lines().filter(|line| !line.trim_start().starts_with('#'));
    let mut engines = lines
        .filter(|line| {
            line.contains("ENGINE") || line.contains("DATABASE_URL") || line.contains("database_url")
        })
        .peekable();
    engines.peek().is_some() && engines.all(|line| line.contains("backends.sqlite3") && !line.contains("env"))
}

/// Whether the command of `service`, or a script that it names, runs migrations.
fn migrates(service: &Service) -> bool {
    start_lines(service)
        .iter()
        .any(|line| ["migrat", "upgrade", "db push"].iter().any(|word| line.contains(word)))
}

/// The command of `service`, and the lines of the scripts that it names, also through `package.json`.
pub(super) fn start_lines(service: &Service) -> Vec<String> {
    // An earlier stage of its build may bring that file.
    let manifest =
        service.find("package.json").or_else(|| Some(service.recipe.as_ref()?.context.join("package.json")));
    let manifest = manifest.and_then(|path| read_text(&path).ok()).unwrap_or_default();
    let manifest: serde_json::Value = serde_json::from_str(&manifest).unwrap_or_default();
    let mut open = vec![service.whole_command().join(" ")];
    let mut lines = Vec::new();
    let mut seen = BTreeSet::new();
    while let Some(line) = open.pop() {
        let runs_scripts = words(&line).any(|word| SCRIPT_RUNNERS.contains(&name(word)));
        let is_command = lines.is_empty();
        for word in words(&line).filter(|word| seen.insert(((*word).to_owned(), runs_scripts))) {
            let scripts =
                ["pre", "", "post"].map(|when| manifest["scripts"][format!("{when}{word}")].as_str());
            open.extend(scripts.into_iter().flatten().filter(|_| runs_scripts).map(str::to_owned));
            let file = service.find(word).or_else(|| service.find(&format!("/usr/local/bin/{}", name(word))));
            let Some(file) = file else { continue };
            let text = read_text(&file).unwrap_or_default();
            let own = text.lines().filter(|line| !line.trim_start().starts_with('#')).map(str::to_owned);
            let interpreter = text.lines().next().filter(|first| first.starts_with("#!")).unwrap_or_default();
            if word.ends_with(".sh") || words(interpreter).any(|word| word.ends_with("sh")) {
                open.extend(own);
            } else if is_command && file.extension().is_none() {
                lines.extend(own);
            } else {
                // Of a program, only the commands that it runs count.
                let known = MIGRATIONS.map(|(_, command)| command.trim_start_matches("npx "));
                lines.extend(own.filter(|line| known.iter().any(|command| line.contains(command))));
            }
        }
        lines.push(line);
    }
    lines
}

/// The words of a `line` for a shell, without quotes and operators.
pub(super) fn words(line: &str) -> impl Iterator<Item = &str> {
    line.split(|letter: char| letter.is_whitespace() || ";&|()'\"".contains(letter))
        .filter(|word| !word.is_empty())
}
