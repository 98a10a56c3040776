//! Decides which containers get a stand-in. If the application can't run, its manifests can still be tested.

use super::Cluster;
use crate::dockerfile::image_name;
use crate::model::Deployment;
use crate::notes::some_of;
use crate::select::{self, Excluded};
use crate::service::Service;
use programs::cluster::StandIn;
use std::collections::BTreeMap;
use std::path::Path;

/// Images that have only a language.
const LANGUAGES: [&str; 8] =
    ["python", "node", "golang", "rust", "ruby", "php", "openjdk", "eclipse-temurin"];
/// The keys of a role with which a team gives it a program.
const OWN_KEYS: [&str; 4] = ["run", "image", "volumes", "files"];

/// When workloads that can't run get stand-ins, instead of being left out.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum StandIns {
    /// If none of the team's programs can run.
    #[default]
    WithoutPrograms,
    /// Also if none can that users reach. A review of the rest would be about another system.
    WithoutEntrances,
    /// In any case.
    Always,
}

/// Gives `services` their stand-ins, and drops what only the application would need. `without` are left out on request.
pub(crate) fn choose(
    cluster: &mut Cluster,
    services: &mut Vec<Service>,
    crate::Selection { without, stand_ins, .. }: &crate::Selection,
    notes: &mut Vec<String>,
) {
    let excluded = |service: &Service| select::excluded(service, &[], without, 1);
    let is_asked = |service: &&Service| {
        cluster.serves(&service.name) && service.deployment.replicas > 0 && !without.contains(&service.name)
    };
    let asked = || services.iter().filter(is_asked);
    let is_lacking = |service: &Service| {
        matches!(excluded(service), Some(Excluded::CannotRun(_))) || lacks_package(service)
    };
    let is_forced = match stand_ins {
        StandIns::WithoutPrograms => false,
        StandIns::WithoutEntrances => {
            let program = |role: &String| asked().find(|one| one.name == *role && one.known().is_none());
            let fronts = Vec::from_iter(cluster.ways().iter().filter_map(|way| way.iter().find_map(program)));
            !fronts.is_empty() && fronts.iter().all(|service| excluded(service).is_some())
        }
        StandIns::Always => true,
    };
    let has_application = !is_forced
        && asked().any(|service| excluded(service).is_none() && is_own(service))
        && select::missing_application(services, &[], without).is_none();
    // Without what joins them, its replicas would be blamed for lost writes.
    let is_disjointed = |service: &Service| {
        let is_lost =
            |role: &str| services.iter().any(|other| other.name == role && excluded(other).is_some());
        let store = service.instance().filter(|one| one.product.kind.holds_data() && !service.is_shipped());
        service.deployment.replicas > 1
            && store.is_some_and(|one| one.config.is_bitnami() || cluster.beside(&service.name).any(is_lost))
    };
    let is_unused = |service: &Service| lacks_login(service) || is_disjointed(service);
    let is_needed = !has_application
        && (is_forced
            || asked().any(is_lacking)
            || asked().all(|service| excluded(service).is_some() || is_unused(service)));
    let why = |service: &Service| match excluded(service) {
        Some(_) if service.deployment.needs_api && service.known().is_none() => {
            Some("programs with rights at the API server, which are left out")
        }
        Some(_) => Some("images that aren't on this host, and that `--pull` fetches"),
        None if service.is_shipped() => None,
        None if lacks_package(service) => Some("products whose images and packages aren't on this host"),
        None => is_unused(service).then_some("stores that hogwash can't set up or use without their images"),
    };
    let mut replaced = BTreeMap::<&str, Vec<String>>::new();
    for (service, why) in asked().filter(|_| is_needed).filter_map(|service| Some((service, why(service)?))) {
        replaced.entry(why).or_default().push(service.name.clone());
    }
    notes
        .extend(replaced.iter().map(|(why, names)| format!("stand-ins replace {why}: {}", names.join(", "))));
    let replaced: Vec<String> = replaced.into_values().flatten().collect();
    let is_chore = |service: &Service| {
        is_needed && cluster.is_job(&service.name) && (!is_own(service) || excluded(service).is_some())
    };
    let chores = Vec::from_iter(services.iter().filter(|one| is_chore(one)).map(|one| one.name.clone()));
    notes
        .extend((!chores.is_empty()).then(|| format!("left out with the application: {}", some_of(&chores))));
    let mut dropped = chores;
    replaced.iter().for_each(|role| dropped.extend(cluster.keep_only_main(role)));
    services.retain(|service| !dropped.contains(&service.name) || without.contains(&service.name));
    for service in services.iter_mut() {
        // A stand-in for what the application needs would only hide why it fails.
        let is_needed_by_application = has_application && cluster.serves(&service.name);
        if replaced.contains(&service.name) {
            *service = stand_in(service);
        } else if !service.is_shipped() && !is_own(service) && !is_needed_by_application {
            service.stand_in = StandIn::Fallback;
        }
    }
}

/// Whether it runs the team's own program, and not what this host has under the same name as in its image.
fn is_own(service: &Service) -> bool {
    let words = || service.command.iter().flat_map(|word| word.split_whitespace()).skip(1);
    let is_file = |word: &str| {
        let path = crate::files::within(&service.folder, word);
        service.texts.iter().any(|(text, _)| *text == path)
    };
    let has_code = || {
        let is_inline = |word: &str| word.starts_with('-') && word.ends_with(['c', 'e', 'm']);
        !service.texts.is_empty() || words().any(is_inline)
    };
    let is_script_of_host = |word: &str| {
        let path = Path::new(word);
        path.is_absolute() && path.extension().is_some() && path.is_file() && !path.starts_with("/etc")
    };
    service.known().is_none()
        && (service.is_shipped()
            || service.deployment.own.iter().any(|(key, _)| OWN_KEYS.contains(&key.as_str()))
            || LANGUAGES.contains(&image_name(&service.image)) && has_code()
            || service.command.first().is_some_and(|first| is_file(first))
            || words().any(|word| is_file(word) || is_script_of_host(word)))
}

fn lacks_package(service: &Service) -> bool {
    !service.is_shipped() && service.known().is_some_and(|product| !product.has_stand_in(&service.image))
}

/// Whether it keeps data, and hogwash's own clients can't use it.
fn lacks_login(service: &Service) -> bool {
    service.instance().is_some_and(|one| one.product.kind.holds_data() && one.login().is_none())
}

fn stand_in(service: &Service) -> Service {
    let Service { name, aliases, image, ports, is_published, deployment, .. } = service.clone();
    let own = deployment.own.into_iter().filter(|(key, _)| key == "start").collect();
    Service {
        name,
        aliases,
        image,
        ports,
        is_published,
        deployment: Deployment { replicas: deployment.replicas, own, ..Deployment::default() },
        stand_in: StandIn::Always,
        ..Service::default()
    }
}
