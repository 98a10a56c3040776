//! Finds out what works on the running application, and says why the rest doesn't.

use crate::explorer::{Explorer, Failure};
use crate::http::Transport;
use crate::{Account, Api, Error, Operation, Session, login, own, timers, vary};

/// How many requests exploring may take by default. A wait for background work counts as five.
pub(crate) const EXPLORE_REQUESTS: usize = 2000;

/// What works on the running application.
#[derive(Clone, Debug)]
pub struct Explored {
    /// The operations that work, each with the values that were accepted.
    pub api: Api,
    /// The login that they worked with.
    pub session: Session,
    /// The name of each other operation, and why it is left out.
    pub left_out: Vec<(String, String)>,
    /// Variants of the operations with a short [timer](crate::Timer). They are untried, since their effects would come late.
    pub timed: Vec<Operation>,
}

impl Explored {
    /// A sentence for each reason to leave operations out, with their names.
    pub fn notes(&self) -> Vec<String> {
        let mut groups: Vec<(&str, Vec<&str>)> = Vec::new();
        for (name, reason) in &self.left_out {
            match groups.iter_mut().find(|(known, _)| known == reason) {
                Some((_, names)) => names.push(name),
                None => groups.push((reason, vec![name])),
            }
        }
        let note = |(reason, names): &(&str, Vec<&str>)| match &names[1..] {
            [] => format!("clients don't send {}: {reason}", names[0]),
            others => {
                format!("clients don't send {}: {reason}; the same for {}", names[0], others.join(", "))
            }
        };
        groups.iter().map(note).collect()
    }
}

impl Api {
    /// Sets how many requests [`Api::explore`] may take.
    pub fn limit_exploring(&mut self, requests: usize) {
        self.limit = Some(requests);
    }

    /// Logs in and tries every operation, with other values where the usual ones are refused. Its marks begin with `mx`.
    ///
    /// It begins no further operation once it has reached its [limit](Api::limit_exploring).
    ///
    /// # Errors
    /// If the account is refused, the application stops answering, or no write works.
    pub async fn explore(
        &self,
        transport: &impl Transport,
        account: &Account,
        unix_seconds: u64,
    ) -> Result<Explored, Error> {
        let rebased = self.rebased(transport).await;
        rebased.as_ref().unwrap_or(self).explore_here(transport, account, unix_seconds).await
    }

    async fn explore_here(
        &self,
        transport: &impl Transport,
        account: &Account,
        unix_seconds: u64,
    ) -> Result<Explored, Error> {
        let mut api = Self {
            login: self.login.clone(),
            gateway: self.gateway.clone(),
            limit: self.limit,
            ..Self::default()
        };
        let (session, login_error) = match api.log_in(transport, account).await {
            Ok(session) => (session, None),
            Err(error) if account.password.is_some() => return Err(error),
            Err(error) => {
                api.login = login::Login::default();
                (api.log_in(transport, account).await?, Some(error))
            }
        };
        let mut explorer = Explorer::new(transport, account, unix_seconds, api, session.clone());
        let failed = explorer.try_all(&self.operations).await?;
        let session = if explorer.renewals == 0 { explorer.session } else { session };
        let mut api = explorer.api;
        // To register is of no use if all else is locked.
        let locked = failed.iter().find(|(operation, failure)| operation.is_write && failure.is_logged_out());
        let counts = |write: &Operation| write.is_write && (locked.is_none() || !login::has_password(write));
        if !api.operations.iter().any(counts) {
            let first = locked.or(failed.iter().find(|(operation, _)| operation.is_write));
            return Err(login_error.unwrap_or_else(|| self.nothing_works(first)));
        }
        let mut timed = timers::variants(&api.operations);
        timed.iter_mut().for_each(vary::prune);
        api.trim();
        let mut left_out: Vec<_> =
            failed.into_iter().map(|(operation, failure)| (operation.name, reason(&failure))).collect();
        left_out.extend(self.left_out.iter().cloned());
        if let Some((step, error)) = self.login.logins.first().zip(login_error) {
            left_out.retain(|(name, _)| *name != step.name);
            left_out.insert(0, (step.name.clone(), error.0));
        }
        Ok(Explored { api, session, left_out, timed })
    }

    /// Drops what only served to explore.
    fn trim(&mut self) {
        self.operations.iter_mut().for_each(vary::prune);
        let fields: Vec<_> = self.operations.iter().flat_map(Operation::fields).collect();
        self.login.me.take_if(|_| !fields.iter().any(|field| own::is_own(field)));
        self.limit = None;
    }

    fn nothing_works(&self, first: Option<&(Operation, Failure)>) -> Error {
        let Some((operation, failure)) = first else {
            return Error(match self.left_out.first() {
                Some((name, reason)) => {
                    format!("there is no write to send, and {name} is left out because {reason}")
                }
                None => "there is no write to send: add a POST, PUT, PATCH or DELETE".into(),
            });
        };
        let advice = match failure {
            Failure::Refused(response) if response.is_logged_out() || response.status == 403 => {
                "give the user and password of an account that may write, or a header with an API key"
            }
            Failure::Refused(response) if matches!(response.status, 404 | 405) => {
                "check the port and the base path"
            }
            Failure::Refused(response) if response.status < 500 => {
                "add an example that works to the description, or record the request"
            }
            Failure::Untried(_) => RAISE,
            _ => "look at the application's log",
        };
        Error(format!(
            "no write works; the first is {}, and {}: {advice}",
            operation.name.replacen(' ', &format!(" {}", operation.base), 1),
            failure.reason()
        ))
    }
}

const RAISE: &str = "raise `explore-requests`";

fn reason(failure: &Failure) -> String {
    match failure {
        Failure::Untried(_) => format!("{} ({RAISE})", failure.reason()),
        _ if failure.is_logged_out() => {
            format!("{} (give a `user` and `password` that may send it)", failure.reason())
        }
        _ => failure.reason(),
    }
}
