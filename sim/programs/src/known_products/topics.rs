//! The replication of the topics and streams that commands create.

use super::Product;

/// The replicas of a topic, and those that must confirm a message. What a command doesn't name is left to the brokers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Topic {
    /// Its replicas.
    pub copies: Option<u32>,
    /// Those that must confirm.
    pub in_sync: Option<u32>,
}

/// The number after `name` in the `words` of a command.
pub(super) fn number(words: &[&str], name: &str) -> Option<u32> {
    words.windows(2).find(|pair| pair[0] == name)?[1].parse().ok()
}

impl Product {
    /// Those of its topics that the commands in `text` create, and whose replication they decide.
    pub fn topics(&self, text: &str) -> Vec<Topic> {
        let of_command = |command: &str| {
            let is_apart = |sign: char| sign.is_whitespace() || "=\"'".contains(sign);
            (self.clustering?.topic)(&Vec::from_iter(command.split(is_apart).filter(|word| !word.is_empty())))
        };
        let text = text.replace("\\\n", " ");
        text.split(['\n', ';', '&'])
            .filter_map(of_command)
            .filter(|topic| *topic != Topic::default())
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_commands_of_jobs_say_how_their_topics_are_replicated() {
        let of = |text: &str, name: &str| {
            let product = Product::clustered().find(|product| product.name() == name).unwrap();
            Vec::from_iter(product.topics(text).iter().map(|it| (it.copies, it.in_sync)))
        };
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
