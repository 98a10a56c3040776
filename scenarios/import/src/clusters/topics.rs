//! The replication that the jobs of a compose file give its topics and streams. That of hogwash's clients gets the weakest.

use crate::Project;
use crate::service::Service;
use programs::known_products::{Config, Product, Topic};

/// Its command, its variables and its scripts.
fn told(service: &Service) -> String {
    let config = Config {
        command: service.entrypoint.iter().flatten().chain(&service.command).cloned().collect(),
        environment: service.environment.clone(),
        volumes: service.mounts.clone(),
        texts: service.texts.iter().cloned().collect(),
        ..Config::default()
    };
    config.told()
}

/// Adds to the keys of `workload` what `project` declares for the clients' topic in `product`, and notes who has chosen that.
pub(super) fn follow(project: &mut Project, product: &Product, workload: &mut Vec<(&'static str, String)>) {
    let services = project.services.iter().chain(&project.left_out).chain(&project.tools);
    let topics =
        services.flat_map(|one| product.topics(&told(one)).into_iter().map(|topic| (topic, &one.name)));
    let weakest = topics.min_by_key(|(topic, _)| (topic.copies.unwrap_or(u32::MAX), topic.in_sync));
    let is_given = |key: &str| project.workload.iter().any(|(own, _)| own == key);
    let note = match weakest {
        _ if ["copies", "in-sync", "storage"].into_iter().any(is_given) => None,
        Some((Topic { copies, in_sync, .. }, service)) => {
            let keys = [("copies", copies), ("in-sync", in_sync)].into_iter();
            let keys = Vec::from_iter(keys.filter_map(|(key, count)| Some((key, count?.to_string()))));
            let words =
                Vec::from_iter(keys.iter().map(|(key, count)| format!("`{key}: {count}`"))).join(" and ");
            workload.extend(keys);
            Some(format!(
                "hogwash's clients ask for {words}, the least that {service} gives a topic or stream"
            ))
        }
        None => workload.iter().any(|(key, _)| *key == "storage").then(|| {
            "hogwash's clients ask for replicated messages, which isn't the broker's default; \
             if yours don't, say `storage: disk` in `x-hogwash`"
                .to_owned()
        }),
    };
    project.notes.extend(note);
}
