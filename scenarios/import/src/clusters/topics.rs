//! The replication that the jobs of a compose file give its topics and streams. That of hogwash's clients gets the weakest.

use crate::Project;
use crate::service::Service;
use programs::known_products::Config;

/// The replicas of a topic, and those that must confirm a message. What a command doesn't name is left to the brokers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Topic {
    copies: Option<u32>,
    in_sync: Option<u32>,
}

/// The number after the first of `names` in the `words` of a command.
fn number(words: &[&str], names: &[&str]) -> Option<u32> {
    words.windows(2).find(|pair| names.contains(&pair[0]))?[1].parse().ok()
}

/// Those that the commands in `text` make for the built-in `client`.
fn made(text: &str, client: &str) -> Vec<Topic> {
    let text = text.replace("\\\n", " ");
    let of_command = |command: &str| {
        let is_apart = |sign: char| sign.is_whitespace() || "=\"'".contains(sign);
        let words = Vec::from_iter(command.split(is_apart).filter(|word| !word.is_empty()));
        let adds_stream =
            words.windows(2).any(|pair| matches!(pair, ["stream" | "str" | "s", "add" | "create"]));
        match (client, &words[..]) {
            // wurstmeister's image takes `NAME:PARTITIONS:REPLICAS`.
            ("kafka", ["KAFKA_CREATE_TOPICS", topics @ ..]) => {
                let all = topics.iter().flat_map(|list| list.split(','));
                Some(Topic {
                    copies: all.filter_map(|topic| topic.split(':').nth(2)?.parse().ok()).min(),
                    in_sync: None,
                })
            }
            ("kafka", _) if command.contains("kafka-topics") && words.contains(&"--create") => Some(Topic {
                copies: number(&words, &["--replication-factor"]),
                in_sync: number(&words, &["min.insync.replicas"]),
            }),
            ("nats", _) if command.contains("nats") && adds_stream => {
                let usual = (!words.contains(&"--replicas") && !words.contains(&"--config")).then_some(1);
                Some(Topic { copies: number(&words, &["--replicas"]).or(usual), in_sync: None })
            }
            _ => None,
        }
    };
    text.split(['\n', ';', '&']).filter_map(of_command).filter(|topic| *topic != Topic::default()).collect()
}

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

/// Adds to the keys of `workload` what `project` declares for the topic of the built-in `client`, and notes who has chosen that.
pub(super) fn follow(project: &mut Project, client: &str, workload: &mut Vec<(&'static str, String)>) {
    let services = project.services.iter().chain(&project.left_out).chain(&project.tools);
    let topics =
        services.flat_map(|one| made(&told(one), client).into_iter().map(|topic| (topic, &one.name)));
    let weakest = topics.min_by_key(|(topic, _)| (topic.copies.unwrap_or(u32::MAX), topic.in_sync));
    let is_given = |key: &str| project.workload.iter().any(|(own, _)| own == key);
    let note = match weakest {
        _ if ["copies", "in-sync", "storage"].into_iter().any(is_given) => None,
        Some((Topic { copies, in_sync }, service)) => {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_commands_of_jobs_say_how_their_topics_are_replicated() {
        let of = |text, client| Vec::from_iter(made(text, client).iter().map(|it| (it.copies, it.in_sync)));
        let script = "kafka-topics.sh --create --topic a --replication-factor 3 \\\n --config min.insync.replicas=2 && \
            kafka-topics --create --replication-factor=1; kafka-topics --describe --replication-factor 2";
        assert_eq!(of(script, "kafka"), [(Some(3), Some(2)), (Some(1), None)]);
        assert_eq!(of("KAFKA_CREATE_TOPICS=a:6:3,b:1:2:compact", "kafka"), [(Some(2), None)]);
        assert_eq!(
            of("nats -s n1 stream add A --defaults\nnats str add B --replicas=3", "nats"),
            [(Some(1), None), (Some(3), None)]
        );
        assert_eq!(of(script, "nats"), []);
    }
}
