//! Lets requests race for the last of an account's credit or quota, or of a thing's balance.

use crate::accounts::TOP_UPS;
use crate::aim::Aim;
use crate::race::EQUALS;
use crate::round::Users;
use crate::script::{Script, USUAL};
use crate::things;
use users::{Numbers, Text};

/// The most top-ups that pay for one request, and the most requests that use up a credit.
const STEPS_MAX: usize = 12;
/// The largest amount that is tried. Each further one is half of the last, so at most two requests fit.
const AMOUNT_MAX: u32 = 1 << 20;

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

    /// Equal requests for a large amount. Small ones never use up what a thing has from the start, such as a welcome credit.
    pub(crate) async fn large(&self, aim: &Aim) -> Result<bool, String> {
        let Users { app, learned, .. } = self.users;
        let (parents, mut amount) = (self.parents(aim.index, USUAL.1).await?, AMOUNT_MAX);
        while let Err(why) =
            things::send(app, learned, aim.index, parents.clone(), Numbers::Near(amount)).await
        {
            amount = Some(amount / 2).filter(|half| *half > 0).ok_or(why)?;
        }
        things::settle(app, learned, aim.index).await;
        let requests = async || {
            let (parents, mut all) = (self.parents(aim.index, USUAL.1).await?, Vec::new());
            for _ in 0..EQUALS {
                let values = (Text::Plain, Numbers::Near(amount));
                all.push(self.request(aim.index, parents.clone(), app.new_mark(), values).await?);
            }
            Ok(all)
        };
        self.race(aim, requests).await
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
