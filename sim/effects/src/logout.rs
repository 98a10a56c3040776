//! After a logout, replicas must agree on whether the session is over.

use crate::aim::Aim;
use crate::app::{TIMEOUT, brief, persist};
use crate::round::{Round, Users};
use crate::script::Script;
use crate::views;
use sim::history::{Fact, Manner};
use std::collections::BTreeSet;
use std::time::Duration;

const OVER: &str = "over";

impl Script<'_> {
    pub(crate) async fn logout(&self, aim: &Aim) -> Result<bool, String> {
        let earlier = self.users.app.user();
        self.users.app.register(&self.users.learned).await?;
        let result = self.log_out(aim).await;
        self.users.app.return_to(earlier);
        result
    }

    async fn log_out(&self, aim: &Aim) -> Result<bool, String> {
        let users @ Users { app, learned, .. } = self.users;
        let (name, logout, probe) = learned.api.logout().ok_or("no operation logs out")?;
        // The answer to the logout may clear a cookie, but a copy of it must be of no use either.
        let session = app.accounts.borrow().all[app.user()].session.clone();
        let states = async || {
            let mut states = Vec::new();
            for replica in views::replicas(app, learned.servers.values().next()).into_iter().flatten() {
                let mut probe = probe.clone();
                session.sign(&mut probe);
                let response =
                    app.exchange(&replica, &probe, TIMEOUT).await.map_err(|error| error.to_string())?;
                states.push((replica.0, if response.is_success() { "valid" } else { OVER }));
            }
            Ok::<_, String>(states)
        };
        if states().await?.iter().any(|(_, state)| *state == OVER) {
            return Err("a session isn't valid at each replica".to_owned());
        }
        let response = app.signed(&app.front(), &logout, TIMEOUT).await.map_err(|error| error.to_string())?;
        if !response.is_success() {
            return Err(format!("{name} gets {}", brief(&response)));
        }
        let mut last = Vec::new();
        let agree = async || {
            last = states().await?;
            last.iter().all(|(_, state)| *state == last[0].1).then_some(()).ok_or_else(String::new)
        };
        drop(persist(app.settings.within, agree).await);
        if last.iter().all(|(_, state)| *state != OVER) {
            return Err("a logout doesn't end the session".to_owned());
        }
        let (before, id) = (self.begin(aim, Manner::Later, &[]).await?, self.next_id());
        users.tell(Fact::Perform { id, operation: name });
        users.tell(Fact::Submit { id, attempt: 1 });
        users.tell(Fact::Acknowledge { id });
        users.served(id);
        for (replica, state) in last {
            let [view, found, learned, before] = ["the session", state, OVER, "valid"].map(str::to_owned);
            users.tell(Fact::Shown { id, view, replica, found, learned, before });
        }
        let round = Round::counting(before, Vec::new(), BTreeSet::new());
        Ok(users.end(&round, Duration::ZERO, true).await.is_some_and(|(_, is_right)| is_right))
    }
}
