//! Lets requests race for the last of an account's credit or quota.

use crate::accounts::TOP_UPS;
use crate::aim::Aim;
use crate::race::EQUALS;
use crate::round::Users;
use crate::script::{Script, USUAL};
use crate::things;
use users::Numbers;

/// The most top-ups that pay for one request, and the most requests that use up a credit.
const STEPS_MAX: usize = 12;

/// How a new account gets to have enough credit for one request.
#[derive(Clone, Copy)]
struct Recipe {
    numbers: Numbers,
    top_ups: usize,
    /// The requests that it sends after these.
    spent: usize,
}

impl Script<'_> {
    pub(crate) async fn last_credit(&self, aim: &Aim) -> Result<bool, String> {
        let Users { app, learned, .. } = self.users;
        let earlier = app.user();
        let race = async {
            let Recipe { numbers, top_ups, spent } = self.recipe(aim.index).await?;
            let requests = async || {
                app.register(learned).await?;
                app.supply(learned, numbers, top_ups).await;
                self.spend(aim.index, spent).await?;
                let mut all = Vec::new();
                for _ in 0..EQUALS {
                    all.push(self.fresh(aim.index, USUAL).await?);
                }
                Ok(all)
            };
            self.race(aim, requests).await
        };
        let result = app.pinned(race).await;
        app.return_to(earlier);
        result
    }

    /// Sends `count` requests, for as few things as it can, since these may have a quota too.
    async fn spend(&self, operation: usize, count: usize) -> Result<(), String> {
        let Users { app, learned, .. } = self.users;
        if learned.behaviours[operation].is_once || !learned.quotas.contains_key(&operation) {
            return things::make(app, learned, operation, USUAL.1, count).await.map(drop);
        }
        let parents = self.parents(operation, USUAL.1).await?;
        for _ in 0..count {
            things::send(app, learned, operation, parents.clone(), USUAL.1).await?;
        }
        things::settle(app, learned, operation).await;
        Ok(())
    }

    async fn recipe(&self, operation: usize) -> Result<Recipe, String> {
        let Users { app, learned, .. } = self.users;
        if let Some(quota) = learned.quotas.get(&operation) {
            return Ok(Recipe { numbers: Numbers::Plenty, top_ups: TOP_UPS, spent: quota - 1 });
        }
        for numbers in [Numbers::Usual, Numbers::Scarce] {
            app.register(learned).await?;
            for top_ups in 0..=STEPS_MAX {
                app.supply(learned, numbers, top_ups.min(1)).await;
                let mut accepted = 0;
                while accepted <= STEPS_MAX && things::make(app, learned, operation, USUAL.1, 1).await.is_ok()
                {
                    accepted += 1;
                }
                match accepted {
                    0 => {}
                    1..=STEPS_MAX => return Ok(Recipe { numbers, top_ups, spent: accepted - 1 }),
                    _ => break,
                }
            }
        }
        Err("no new account gets just enough credit for one request".to_owned())
    }
}
