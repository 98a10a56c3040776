//! Brings [`News`] into the history, also from branches, whose own events reach none.

use super::agenda::Item;
use super::{Answer, Change, News};
use crate::secrets;
use linux::branch::{Side, fork};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use sim::history::{Digest, Fact};
use std::cell::RefCell;

thread_local! {
    /// What is being collected, the innermost last. Each world has its own thread.
    static COLLECTED: RefCell<Vec<Vec<News>>> = const { RefCell::new(Vec::new()) };
}

/// All that one question of the [`Agenda`](super::Agenda) has shown.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub struct Probed {
    /// A digest of its ID. The history would mask a name that is also a password.
    key: u64,
    /// Whether a rollout can pass through its stages.
    pub is_safe: bool,
    /// Whether any of its findings fails.
    pub fails: bool,
    /// Its answers and warnings.
    pub news: Vec<News>,
}

impl Probed {
    /// Whether it is about the question `id`.
    pub fn answers(&self, id: &str) -> bool {
        self.key == key(id)
    }
}

fn key(id: &str) -> u64 {
    u64::from_str_radix(&Digest::of(id.as_bytes()).to_string()[..12], 16).expect("a digest is hexadecimal")
}

pub(super) fn tell(news: &News) {
    if COLLECTED.with_borrow_mut(|all| all.last_mut().map(|own| own.push(news.clone()))).is_none() {
        secrets::record_as::<News>(Fact::Lesson {
            json: serde_json::to_string(news).expect("its keys are texts"),
        });
    }
}

/// Does `work`, and keeps back what it tells.
pub(super) fn collect<T>(work: impl Future<Output = T>) -> impl Future<Output = (T, Vec<News>)> {
    // An `async fn` would hold several copies of `work`, and nested ones fill the stack.
    let work = Box::pin(work);
    async move {
        COLLECTED.with_borrow_mut(|all| all.push(Vec::new()));
        let output = work.await;
        (output, COLLECTED.with_borrow_mut(Vec::pop).expect("collections nest"))
    }
}

/// Tells the `news` of the question `id` as one reply. If it `is_stuck`, its new replicas wait for a step that it leaves out.
pub(super) fn reply(change: &Change, id: &str, is_stuck: bool, news: Vec<News>) {
    let fails = |news: &News| matches!(news, News::Answer(answer) if answer.findings.iter().any(|one| one.fails(change)));
    let fails = news.iter().any(fails);
    tell(&News::Probed(Probed { key: key(id), is_safe: !fails && !is_stuck, fails, news }));
}

impl Item {
    /// Replies that it isn't judged.
    pub(super) fn skip(&self, why: &str) {
        let answer =
            Answer { question: self.question.clone(), unjudged: Some(why.to_owned()), ..Answer::default() };
        let news = vec![News::Answer(answer.into())];
        tell(&News::Probed(Probed { key: key(&self.question.id), is_safe: true, fails: false, news }));
    }
}

/// Does `work` in a copy of the running system, and passes its news on. `None` if there can be no copy, or it is lost.
pub(super) fn in_branch<T: Serialize + DeserializeOwned>(
    work: impl Future<Output = T>,
) -> impl Future<Output = Option<T>> {
    let work = Box::pin(work);
    async move {
        let side = fork().await.inspect_err(|why| tracing::info!(%why, "a stage can't be branched"));
        match side.ok()? {
            Side::Branch(branch) => {
                let (output, news) = collect(work).await;
                // Only this branch knows the secrets that it has learned.
                let result = (output, secrets::masked(&news));
                branch.end(&serde_json::to_vec(&result).expect("its keys are texts"))
            }
            Side::Trunk(result) => {
                let bytes = result.inspect_err(|why| tracing::info!(%why, "a stage starts anew")).ok()?;
                let (output, news): (T, Vec<News>) =
                    serde_json::from_slice(&bytes).expect("the branch has written it");
                news.iter().for_each(tell);
                Some(output)
            }
        }
    }
}
