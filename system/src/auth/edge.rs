//! The edge: authentication in an API server.
//!
//! Signatures are verified once and then known by the credential's hash. Concurrent requests of one account
//! share one question to the data plane. Requests with a cached valid answer wait only briefly for a newer
//! one.

use super::address::{AddressKey, Secret};
use super::cache::{Access, Cache, Remembered, Rules};
use super::log::Standing;
use super::protocol::{Request, Response};
use super::token::{Credential, Public};
use super::{PORT, ROLE, TIMEOUT};
use crate::limits::QUESTIONS_MAX;
use crate::rpc::{self, Remote};
use bytes::Bytes;
use sim::history::{Fact, Id};
use sim::stack::Deployment;
use sim::task;
use sim::time::{Instant, timeout};
use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::Semaphore;

/// Timeout of the data plane.
const ANSWER_WAIT: Duration = Duration::from_secs(1);
/// Timeout for requests that a cached answer could admit.
const STALE_WAIT: Duration = Duration::from_millis(250);
/// After a timeout, such requests don't ask again for this long.
const SILENCE: Duration = Duration::from_secs(1);
/// Minimum interval between requests for an unknown key.
const KEYS_EVERY: Duration = Duration::from_secs(1);

/// Why a request is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Refusal {
    /// The credential is malformed or its signature is wrong.
    Forged,
    /// The account doesn't exist.
    Unknown,
    /// The account is revoked.
    Revoked,
    /// The data plane doesn't answer, or may not know a new key yet.
    Unclear,
}

/// Authentication for one API server.
pub(crate) struct Edge {
    rules: Rules,
    /// Signing an address fetches newer keys if the last answer is older than this.
    signs_for: Duration,
    data_plane: Vec<Remote<Request, Response>>,
    state: Mutex<State>,
}

struct State {
    cache: Cache,
    keys: Vec<Public>,
    /// Keys for signed addresses by number, newest last.
    address_keys: Vec<(u32, Secret)>,
    /// Version of the log that these keys are from.
    version: u64,
    /// When they were last asked for.
    keys_at: Option<Instant>,
    /// Open questions by account. Each semaphore has no permits and closes on the answer, which wakes all
    /// waiters in order of arrival; tokio's `watch` wakes them in random order.
    questions: BTreeMap<u32, Arc<Semaphore>>,
    /// Don't ask before this time.
    silent_until: Option<Instant>,
}

/// An answer of the data plane: log version, account status, credential keys, address keys.
type DataPlaneAnswer = (u64, Standing, Vec<Public>, Vec<(u32, Secret)>);

impl Edge {
    /// The edge of a server; `None` if authentication is off.
    pub(crate) fn new(deployment: &Deployment) -> Option<Arc<Self>> {
        let data_plane: Vec<_> =
            deployment.of_role(ROLE).map(|node| Remote::new(&node.name, PORT, TIMEOUT)).collect();
        if data_plane.is_empty() {
            return None;
        }
        let bounded = deployment.flag("auth.bounded");
        let rules = Rules {
            // An answer that arrives in time for a request is valid for it.
            keep: deployment.duration("auth.cache-for").max(ANSWER_WAIT),
            keep_refusals: deployment.duration("auth.cache-refusals-for").max(ANSWER_WAIT),
            serve_stale: deployment.flag("auth.serve-stale"),
            bound: bounded.then(|| deployment.duration("auth.revocation-bound")),
        };
        let state = State {
            cache: Cache::new(deployment.number("auth.cache-entries")),
            keys: Vec::new(),
            address_keys: Vec::new(),
            version: 0,
            keys_at: None,
            questions: BTreeMap::new(),
            silent_until: None,
        };
        let signs_for = (deployment.duration("auth.address-key-for") / 4).max(KEYS_EVERY);
        Some(Arc::new(Self { rules, signs_for, data_plane, state: Mutex::new(state) }))
    }

    /// Authenticates a credential and admits request `id`.
    ///
    /// # Errors
    /// If it is refused.
    pub(crate) async fn admit(
        self: &Arc<Self>,
        credential: &str,
        id: impl FnOnce(u32) -> Id,
        deadline: Instant,
    ) -> Result<u32, Refusal> {
        let hash = blake3::hash(credential.as_bytes());
        let credential = Credential::parse(credential).ok_or(Refusal::Forged)?;
        self.prove(&credential, hash, deadline).await?;
        let account = credential.account;
        self.let_in(account, Some(hash), id(account), deadline).await?;
        Ok(account)
    }

    /// What it keeps at rest.
    pub(crate) fn kept(&self) -> [crate::rest::Kept; 3] {
        let state = self.state();
        let keys = ("keys for signed addresses", state.address_keys.len(), super::address::KEYS_LIVE);
        [("questions to the data plane", state.questions.len(), 0), state.cache.kept(), keys]
    }

    /// Caches an account that was just created, so its first request needs no question.
    pub(crate) fn made(&self, account: u32, credential: &str, asked_at: Instant) {
        let proven = Some(blake3::hash(credential.as_bytes()));
        let mut state = self.state();
        // The response may have been delayed.
        if state.cache.get(account).is_none_or(|remembered| remembered.asked_at <= asked_at) {
            state.cache.put(account, Remembered { standing: Standing::Good, asked_at, proven });
        }
    }

    /// Key number `number` for signed addresses, or the newest; `None` if it doesn't exist or is no longer
    /// valid. `account` is looked up with the same question.
    ///
    /// # Errors
    /// [`Refusal::Unclear`] if the data plane doesn't answer, or may not know the key yet.
    pub(crate) async fn address_key(
        self: &Arc<Self>,
        number: Option<u32>,
        account: u32,
        deadline: Instant,
    ) -> Result<Option<AddressKey>, Refusal> {
        let known = |state: &State| {
            let mut newest_first = state.address_keys.iter().rev();
            let key = newest_first.find(|(known, _)| number.is_none_or(|number| *known == number));
            key.map(|(number, secret)| AddressKey { number: *number, secret: *secret })
        };
        // A majority may lack a key that was just made.
        let may_be_new = |state: &State| {
            let newest = state.address_keys.last().map(|(newest, _)| *newest);
            number.is_some_and(|number| newest.is_none_or(|newest| number == newest.wrapping_add(1)))
        };
        let (key, age, silent) = {
            let state = self.state();
            let silent = state.silent_until.is_some_and(|until| Instant::now() < until);
            (known(&state), state.keys_at.map(|keys_at| keys_at.elapsed()), silent)
        };
        let asked_within = |most| age.is_some_and(|age| age < most);
        if key.is_some() && (number.is_some() || silent || asked_within(self.signs_for)) {
            return Ok(key);
        }
        let answered = asked_within(KEYS_EVERY) || {
            let wait = if key.is_some() { STALE_WAIT } else { ANSWER_WAIT };
            Box::pin(self.ask(account, wait, deadline)).await
        };
        let state = self.state();
        match known(&state) {
            None if !answered || may_be_new(&state) => Err(Refusal::Unclear),
            key => Ok(key),
        }
    }

    /// The time since the data plane last told its keys.
    pub(crate) fn keys_age(&self) -> Duration {
        self.state().keys_at.map_or(Duration::ZERO, |keys_at| keys_at.elapsed())
    }

    /// Admits request `id` of an account that was authenticated by a credential with this hash, or by a
    /// signed address.
    ///
    /// # Errors
    /// If the account isn't valid, or the data plane doesn't answer.
    pub(crate) async fn let_in(
        self: &Arc<Self>,
        account: u32,
        credential: Option<blake3::Hash>,
        id: Id,
        deadline: Instant,
    ) -> Result<(), Refusal> {
        match self.judge(account, credential, deadline).await {
            Access::Admit { age } => {
                let age_ns = u64::try_from(age.as_nanos()).unwrap_or(u64::MAX);
                sim::node::record(Fact::Admit { account, id, age_ns });
                Ok(())
            }
            Access::Deny { revoked } => {
                sim::node::record(Fact::Deny { account, id });
                sim::sometimes!(!revoked, "an account is so new that the data plane does not know it");
                Err(if revoked { Refusal::Revoked } else { Refusal::Unknown })
            }
            Access::Unclear => Err(Refusal::Unclear),
        }
    }

    /// Verifies a credential's signature.
    async fn prove(
        self: &Arc<Self>,
        credential: &Credential,
        hash: blake3::Hash,
        deadline: Instant,
    ) -> Result<(), Refusal> {
        let index = usize::try_from(credential.key).unwrap_or(usize::MAX);
        let (mut key, asked) = {
            let mut state = self.state();
            let remembered = state.cache.get(credential.account);
            if remembered.is_some_and(|remembered| remembered.proven == Some(hash)) {
                return Ok(());
            }
            let asked = state.keys_at.is_some_and(|keys_at| keys_at.elapsed() < KEYS_EVERY);
            (state.keys.get(index).copied(), asked)
        };
        if key.is_none() {
            // Without the interval, any caller could make us look up keys that don't exist.
            let answered = asked || Box::pin(self.ask(credential.account, ANSWER_WAIT, deadline)).await;
            let state = self.state();
            key = state.keys.get(index).copied();
            // A majority may lack a key that was just made.
            if key.is_none() && (!answered || index == state.keys.len()) {
                return Err(Refusal::Unclear);
            }
        }
        let signed = key.is_some_and(|key| credential.is_signed_by(&key));
        if signed { Ok(()) } else { Err(Refusal::Forged) }
    }

    /// The decision for an authenticated account.
    async fn judge(
        self: &Arc<Self>,
        account: u32,
        credential: Option<blake3::Hash>,
        deadline: Instant,
    ) -> Access {
        let (fresh, stale, silent) = self.remembered(account, credential);
        if fresh != Access::Unclear {
            return fresh;
        }
        let can_wait = stale == Access::Unclear;
        if can_wait || !silent {
            let wait = if can_wait { ANSWER_WAIT } else { STALE_WAIT };
            Box::pin(self.ask(account, wait, deadline)).await;
        }
        let (fresh, stale, _) = self.remembered(account, credential);
        if fresh != Access::Unclear {
            return fresh;
        }
        let admits = matches!(stale, Access::Admit { .. });
        sim::sometimes!(admits, "an account is let in by what is remembered since the data plane is silent");
        sim::sometimes!(!admits && !can_wait, "what is remembered of an account gets too old to let it in");
        stale
    }

    /// The cache's decision, its decision if the data plane is silent, and whether it is.
    fn remembered(&self, account: u32, credential: Option<blake3::Hash>) -> (Access, Access, bool) {
        let (mut state, now) = (self.state(), Instant::now());
        let silent = state.silent_until.is_some_and(|until| now < until);
        let Some(remembered) = state.cache.get(account) else {
            return (Access::Unclear, Access::Unclear, silent);
        };
        remembered.proven = credential.or(remembered.proven);
        (self.rules.fresh(remembered, now), self.rules.stale(remembered, now), silent)
    }

    /// Asks the data plane about an account, or joins an open question, and waits for the answer; returns
    /// whether it arrived. Box it: most requests don't ask.
    async fn ask(self: &Arc<Self>, account: u32, wait: Duration, deadline: Instant) -> bool {
        let begun = Instant::now();
        let question = {
            let mut state = self.state();
            if let Some(question) = state.questions.get(&account) {
                sim::sometimes!("a request waits for what another has asked of the data plane");
                question.clone()
            } else if QUESTIONS_MAX.is_reached_by(state.questions.len()) {
                return false;
            } else {
                let question = Arc::new(Semaphore::new(0));
                state.questions.insert(account, question.clone());
                let (edge, answered) = (self.clone(), question.clone());
                // In a task of its own, because the caller may hang up while others wait.
                task::spawn(async move {
                    edge.fetch(account).await;
                    edge.state().questions.remove(&account);
                    answered.close();
                });
                question
            }
        };
        let _ = timeout(wait.min(deadline - begun), pin!(question.acquire())).await;
        let state = self.state();
        state.keys_at.is_some_and(|keys_at| keys_at >= begun)
    }

    /// Asks all data-plane nodes and caches the newest answer of a majority.
    async fn fetch(&self, account: u32) {
        let asked_at = Instant::now();
        let mut is_unready = false;
        let answer = self.majority(account, asked_at + ANSWER_WAIT, &mut is_unready).await;
        let mut state = self.state();
        match answer {
            Some((version, standing, keys, address_keys)) => {
                let proven = state.cache.get(account).and_then(|remembered| remembered.proven);
                state.cache.put(account, Remembered { standing, asked_at, proven });
                // Answers may arrive out of order.
                if version >= state.version {
                    (state.version, state.keys, state.address_keys) = (version, keys, address_keys);
                    state.keys_at = state.keys_at.max(Some(asked_at));
                }
                state.silent_until = None;
            }
            None => {
                // A node that isn't ready waits for the control plane, so the cause may be there.
                crate::setback("a question gets no answer", if is_unready { "" } else { ROLE }, asked_at);
                state.silent_until = Some(Instant::now() + SILENCE);
            }
        }
    }

    /// The newest answer of a majority. Sets `is_unready` if a node says that it isn't ready.
    async fn majority(
        &self,
        account: u32,
        deadline: Instant,
        is_unready: &mut bool,
    ) -> Option<DataPlaneAnswer> {
        let call = |node: &Remote<_, _>| Some(node.call(Request::Look { account }, Bytes::new(), deadline));
        let mut calls: Vec<_> = self.data_plane.iter().map(call).collect();
        let mut answers = Vec::new();
        while answers.len() <= self.data_plane.len() / 2 {
            let (_, answer) =
                timeout(deadline - Instant::now(), rpc::next_answer(&mut calls)).await.ok()??;
            *is_unready |= matches!(answer, Ok((Response::NotReady, _)));
            if let Ok((Response::Stands { version, standing, keys, address_keys }, _)) = answer {
                answers.push((version, standing, keys, address_keys));
            }
        }
        answers.into_iter().max_by_key(|(version, ..)| *version)
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
