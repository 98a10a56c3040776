//! Two different updates of one thing. Neither may undo the other, and the later must win.

use crate::aim::Aim;
use crate::race::HOLD;
use crate::round::{Round, Sent};
use crate::script::{Script, USUAL};
use crate::state::{is_time, words};
use crate::things;
use crate::traffic::{Put, StepKind};
use crate::trap::Prey;
use crate::views;
use futures_util::future::join;
use invariants::effects::ONE;
use serde_json::{Map, Value};
use sim::history::{Fact, Limit, Manner};
use sim::time::sleep;
use std::collections::BTreeSet;
use std::time::Duration;

/// The count by which partial updates are judged.
const SHOWN: &str = "changes that reads show";
/// How long a call to another service is held: longer than a poll, and shorter than usual timeouts.
const LATE_CALL: Duration = Duration::from_millis(1600);

fn body(sent: &Sent) -> Map<String, Value> {
    serde_json::from_slice(&sent.draft.request.body).unwrap_or_default()
}

impl Script<'_> {
    /// An update whose job waits at step `at` until a later update of the same thing is done.
    pub(crate) async fn overtaken(&self, aim: &Aim, at: usize) -> Result<bool, String> {
        let (users, app) = (self.users, &self.users.app);
        let (behaviour, parents) =
            (&users.learned.behaviours[aim.index], self.parents(aim.index, USUAL.1).await?);
        let earlier = app.draft(&users.learned.api, aim.index, parents.clone(), app.new_mark(), USUAL);
        let mut all = [self.request(aim.index, parents, app.new_mark(), USUAL).await?];
        let before = self.begin(aim, Manner::Later, &all).await?;
        let step = &behaviour.path[at];
        let length = if step.kind == StepKind::HttpWrite {
            LATE_CALL
        } else {
            users.learned.quiet_after(aim.index) + HOLD
        };
        app.traffic.borrow_mut().notes.puts = Some(Vec::new());
        users.set_trap(Some(Prey::call(&behaviour.path, at)));
        let held = users.hold_first(users.reach(behaviour), length);
        if let (Ok(_), Some(node)) = join(app.submit(&users.learned.api, &earlier), held).await {
            users.tell(Fact::Strike {
                what: format!("{} of {} reaches {} late", step.words, app.name(node), step.to),
            });
        }
        join(self.send(&mut all[0], false), sleep(length)).await;
        things::settle(app, &users.learned, aim.index).await;
        let puts = app.traffic.borrow_mut().notes.puts.take().unwrap_or_default();
        // If it is refused, the earlier one stays.
        all[0].is_only_counted = all[0].thing.is_none();
        // What a receiver with a store of its own keeps is seen there.
        let is_keeper = behaviour.path.iter().any(|other| other.from == step.to);
        if all[0].thing.is_some() && !is_keeper && is_overwritten(&puts) {
            let effect =
                format!("the last {} that {} gets, which has no version either", step.words, step.to);
            users.tell(Fact::Trace { id: all[0].id, effect, found: false });
        }
        Ok(self
            .end(aim, Round { counts: Some(BTreeSet::new()), ..Round::thorough(before, all.into()) })
            .await)
    }

    /// Two updates that each have half of the fields. They come in turn, and then one is held before it writes, while the other runs.
    pub(crate) async fn halves(&self, aim: &Aim) -> Result<bool, String> {
        let (users, app) = (self.users, &self.users.app);
        users.tell(Fact::Rule {
            operation: aim.operation.clone(),
            effect: SHOWN.to_owned(),
            limit: Limit::AtLeast,
            amount: 0,
        });
        let mut all = self.two_halves(aim).await?;
        for position in 0..all.len() {
            let manner = if position == 0 { Manner::First } else { Manner::InTurn };
            let before = self.begin(aim, manner, &all[position..=position]).await?;
            self.send(&mut all[position], false).await;
            things::settle(app, &users.learned, aim.index).await;
            let amount = self.shown(&all[..=position]).await? - self.shown(&all[..position]).await?;
            let is_whole = self.shown(&all[..=position]).await? == ONE + ONE * i64::from(position > 0);
            users.tell(Fact::Effect { effect: SHOWN.to_owned(), amount });
            self.end(aim, Round::counting(before, vec![all[position].clone()], BTreeSet::new())).await;
            if !is_whole {
                return Err("reads don't show an update of only some fields".to_owned());
            }
        }
        for prey in Prey::before_writes(&users.learned.behaviours[aim.index]) {
            let mut all = self.two_halves(aim).await?;
            let before = self.begin(aim, Manner::AtOnce, &all).await?;
            let [held, other] = &mut all;
            users.set_trap(Some(prey));
            let between = async {
                users.hold_first(HOLD, HOLD).await;
                self.send(other, false).await;
            };
            join(self.send(held, false), between).await;
            things::settle(app, &users.learned, aim.index).await;
            users.tell(Fact::Effect { effect: SHOWN.to_owned(), amount: self.shown(&all).await? });
            if !self.end(aim, Round::counting(before, all.into(), BTreeSet::new())).await {
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn two_halves(&self, aim: &Aim) -> Result<[Sent; 2], String> {
        let (app, parents) = (&self.users.app, self.parents(aim.index, USUAL.1).await?);
        let half = async |half: usize| {
            let draft = app.draft(&self.users.learned.api, aim.index, parents.clone(), app.new_mark(), USUAL);
            let views = views::of_parents(&self.users.learned.api, &parents);
            let mut sent = Sent { id: self.next_id(), draft, views, thing: None, is_only_counted: true };
            let fields: Map<_, _> = body(&sent).into_iter().skip(half).step_by(2).collect();
            sent.draft.request.body = Value::Object(fields).to_string().into_bytes();
            sent
        };
        Ok([half(0).await, half(1).await])
    }

    /// The amount of `updates` whose fields a read shows.
    async fn shown(&self, updates: &[Sent]) -> Result<i64, String> {
        let (app, api, mut amount) = (&self.users.app, &self.users.learned.api, 0);
        for sent in updates {
            for view in sent.views.iter().filter(|view| !view.is_list) {
                let fields = view.read(app, api, None, "(no mark)").await?.unwrap_or_default();
                let is_shown = |(name, value): (&String, &Value)| {
                    let mut named = fields.iter().filter(|(path, _)| path.rsplit('.').next() == Some(name));
                    named.any(|(_, shown)| shown.trim_matches('"') == value.to_string().trim_matches('"'))
                };
                if body(sent).iter().all(is_shown) {
                    amount += ONE;
                    break;
                }
            }
        }
        Ok(amount)
    }
}

/// Whether the last of `puts` to arrive replaces one that was sent later, and its receiver can't tell which is newer.
fn is_overwritten(puts: &[Put]) -> bool {
    let Some((last, earlier)) = puts.split_last() else { return false };
    let mut headers = last.request.headers.iter();
    let has_version = headers.any(|(name, _)| is_version(name))
        || has_version(&serde_json::from_slice(&last.request.body).unwrap_or_default());
    let is_newer = |put: &Put| {
        put.sent_ns > last.sent_ns
            && put.request.target == last.request.target
            && put.request.body != last.request.body
    };
    !has_version && earlier.iter().any(is_newer)
}

fn is_version(name: &str) -> bool {
    const WORDS: [&str; 13] = [
        "version",
        "rowversion",
        "rev",
        "revision",
        "seq",
        "seqno",
        "sequence",
        "match",
        "generation",
        "fence",
        "fencing",
        "time",
        "timestamp",
    ];
    is_time(name) || words(name).iter().any(|word| WORDS.contains(&word.as_str()))
}

fn has_version(body: &Value) -> bool {
    body.as_object().into_iter().flatten().any(|(name, value)| is_version(name) || has_version(value))
}

#[cfg(test)]
mod tests {
    use super::has_version;
    use serde_json::json;

    #[test]
    fn a_version_is_a_whole_word_at_any_depth() {
        assert!(
            has_version(&json!({"doc": {"version": 3}})) && has_version(&json!({"data": {"updatedAt": 3}}))
        );
        for name in ["timestamp_ms", "event_time_utc", "seqno", "VERSION", "UPDATED_AT"] {
            assert!(has_version(&json!({name: 3})), "{name}");
        }
        assert!(!has_version(&json!({"review": "good", "runtime": 90})));
    }
}
