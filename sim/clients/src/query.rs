//! Queries of the application's own stores, for users who judge what its requests lead to.

use super::settings::Settings;
use super::{Connection, Protocol, Trouble};
use sim::stack::Deployment;
use sim::time::timeout;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(5);

/// The language in which a store is asked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Language {
    /// PostgreSQL's SQL.
    Postgres,
    /// MariaDB's SQL.
    Mysql,
    /// A script of Redis.
    Lua,
}

/// Why a query has no answer.
#[derive(Clone, Debug)]
pub struct Error {
    /// In words.
    pub why: String,
    /// Whether the store refuses it, so that waiting doesn't help.
    pub is_for_good: bool,
}

/// A store of `workload.beside`.
#[derive(Debug)]
pub struct Store {
    settings: Settings,
    language: Language,
    connection: Option<Connection>,
}

/// The nodes and ports of `workload.target`.
pub fn targets(deployment: &Deployment) -> Vec<(String, u16)> {
    let targets = Settings::as_of(deployment, Protocol::Web).targets;
    targets.into_iter().map(|endpoint| (endpoint.node, endpoint.port)).collect()
}

impl Store {
    /// Those that can be queried.
    pub fn all(deployment: &Deployment) -> Vec<Self> {
        Self::all_in(deployment, "workload.beside")
    }

    /// The same for the URLs of another `setting`.
    pub fn all_in(deployment: &Deployment, setting: &str) -> Vec<Self> {
        let store = |settings: Settings| {
            let language = match settings.protocol {
                Protocol::Postgres => Language::Postgres,
                Protocol::Mysql => Language::Mysql,
                Protocol::Redis => Language::Lua,
                _ => return None,
            };
            (!settings.targets.is_empty()).then_some(Self { settings, language, connection: None })
        };
        Settings::as_of(deployment, Protocol::Web)
            .all_in(deployment, setting)
            .into_iter()
            .filter_map(store)
            .collect()
    }

    /// Its role.
    pub fn role(&self) -> &str {
        self.settings.store.trim_end_matches('/')
    }

    /// Its language.
    pub fn language(&self) -> Language {
        self.language
    }

    /// The database of its login.
    pub fn database(&self) -> &str {
        &self.settings.login.database
    }

    /// The same server, with a login to another database.
    pub fn in_database(&self, name: &str) -> Self {
        let mut settings = self.settings.clone();
        name.clone_into(&mut settings.login.database);
        Self { settings, language: self.language, connection: None }
    }

    /// The same server, with another login.
    pub fn with_login(&self, user: &str, password: &str) -> Self {
        let mut other = self.in_database(self.database());
        (other.settings.login.user, other.settings.login.password) = (user.to_owned(), password.to_owned());
        other
    }

    /// Spares PostgreSQL the hashing of its own password at each login, if no client could tell. An application without a pool
    /// else spends much of a survey there.
    pub async fn speed_up_logins(&mut self) {
        const IS_UNSEEN: &str = "select bool_and(auth_method in ('trust', 'password')) and current_setting('log_statement') = 'none' \
            and current_setting('log_min_duration_statement') = '-1' and current_setting('transaction_read_only') = 'off' from pg_hba_file_rules";
        // PostgreSQL normalises other passwords.
        let password = Some(&self.settings.login.password).filter(|own| !own.is_empty() && own.is_ascii());
        if self.language == Language::Postgres
            && let Some(verifier) = password.map(|own| crate::passwords::quick_verifier(own))
            && self.ask(IS_UNSEEN).await.is_ok_and(|answer| answer.as_deref() == Some("t"))
        {
            drop(self.ask(&format!("alter role current_user password '{verifier}'")).await);
        }
    }

    /// The one value that `query` gives at the store's first node.
    ///
    /// # Errors
    /// If the store can't be reached, or refuses.
    pub async fn ask(&mut self, query: &str) -> Result<Option<String>, Error> {
        self.ask_within(query, TIMEOUT).await
    }

    /// The same for a query that may take as long as `limit`.
    ///
    /// # Errors
    /// If the store can't be reached, or refuses.
    pub async fn ask_within(&mut self, query: &str, limit: Duration) -> Result<Option<String>, Error> {
        self.with_connection(limit, async |connection| match connection {
            Connection::Postgres(connection) => connection.value(query).await,
            Connection::Mysql(connection) => connection.value(query).await,
            Connection::Redis(connection) => connection.follow(&["EVAL", query, "0"]).await,
            _ => Ok(None),
        })
        .await
    }

    /// The first value that Redis gives for a command, which no script may send.
    ///
    /// # Errors
    /// If the store can't be reached, or refuses.
    pub async fn command(&mut self, words: &[&str]) -> Result<Option<String>, Error> {
        self.with_connection(TIMEOUT, async |connection| match connection {
            Connection::Redis(connection) => connection.follow(words).await,
            _ => Ok(None),
        })
        .await
    }

    async fn with_connection(
        &mut self,
        limit: Duration,
        ask: impl AsyncFnOnce(&mut Connection) -> Result<Option<String>, Trouble>,
    ) -> Result<Option<String>, Error> {
        let kept =
            self.connection.take().and_then(|mut connection| connection.is_idle().then_some(connection));
        let asked = async {
            let mut connection = match kept {
                Some(connection) => connection,
                None => Connection::open(&self.settings, &self.settings.targets[0]).await?,
            };
            let value = ask(&mut connection).await?;
            Ok::<_, Trouble>((connection, value))
        };
        let late = |_| Error { why: "it doesn't answer in time".to_owned(), is_for_good: false };
        let error = |trouble: Trouble| Error {
            why: trouble.why().to_owned(),
            is_for_good: matches!(trouble, Trouble::Refused { .. }),
        };
        let (connection, value) = timeout(limit, asked).await.map_err(late)?.map_err(error)?;
        self.connection = Some(connection);
        Ok(value)
    }
}
