//! Which variables of an image reach the server when the host's package stands in for it.

use super::{Instance, Launch, Seat};

/// The first words of the variables that all of Bitnami's scripts read.
const OF_BITNAMI: [&str; 2] = ["allow", "bitnami"];

impl Instance {
    /// Whether the host's package shows what difference it makes to the image if the variable `name` has the `other` value.
    pub fn applies(&self, name: &str, other: Option<&String>) -> bool {
        let mut changed = self.clone();
        match other {
            Some(value) => changed.config.environment.insert(name.to_owned(), value.clone()),
            None => changed.config.environment.remove(name),
        };
        let mut words = self.product.entrypoint.split(|sign: char| !sign.is_alphanumeric() && sign != '_');
        !self.is_for_scripts(name) || words.any(|word| word == name) || self.start() != changed.start()
    }

    /// Whether its start on the host's package gives the setting `name` a value that wins over the configured one.
    pub fn overrides(&self, name: &str) -> bool {
        let ends = self.product.entrypoint.lines().filter_map(|line| Some(line.rsplit_once("\"$@\" ")?.1));
        let mut values = ends.filter_map(|end| Some(end.split_once(&format!("--{name} "))?.1));
        values.any(|value| value.starts_with(char::is_alphanumeric))
    }

    /// Whether the variable `name` is for scripts of its image that hogwash imitates only in part. Those name their variables
    /// after their product.
    fn is_for_scripts(&self, name: &str) -> bool {
        let Self { product, config } = self;
        let first = name.split('_').next().unwrap_or_default().to_ascii_lowercase();
        let is_own = |image: &&str| first.len() > 2 && image.starts_with(&first) || first.starts_with(image);
        let has_scripts = config.is_bitnami() || product.clustering.is_some_and(|own| own.jars.is_some());
        has_scripts
            && !(product.reads_variable)(name)
            && (product.row.images.iter().any(is_own) || config.is_bitnami() && OF_BITNAMI.contains(&&*first))
    }

    /// All that hogwash makes of its configuration for the host's server.
    fn start(&self) -> Vec<String> {
        let Self { product, config } = self;
        let Launch { words, environment, texts, .. } =
            self.launch(&Seat::alone("localhost")).unwrap_or_default();
        let command = (product.completed)(config, config.command.clone());
        let settings = environment.into_iter().chain(texts).map(|(name, value)| format!("{name}={value}"));
        command.into_iter().chain(words).chain(settings).collect()
    }
}
