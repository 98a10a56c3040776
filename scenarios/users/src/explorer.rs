//! Tries each operation on the running application, and keeps the variant that works.

use crate::explore::EXPLORE_REQUESTS;
use crate::http::{Request, Response, Transport};
use crate::{
    Account, Api, Error, Inputs, Numbers, Operation, Session, Text, Thing, complaint, link, login,
    prerequisite, text, vary,
};
use std::collections::{BTreeMap, VecDeque};

/// How many variants of one operation are sent: fewer if the limit would leave other operations untried.
const ATTEMPTS: std::ops::RangeInclusive<usize> = 4..=24;
/// How often in a row an error's hints are followed.
const MAX_REPAIRS: usize = 5;
/// After this many requests in a row without an answer, the application is taken to be down.
const MAX_UNANSWERED: usize = 8;
/// As how many requests a wait or a timeout counts, so that the limit also bounds the time.
const WAIT_COST: usize = 5;
/// How many further accounts are registered.
const MAX_RENEWALS: usize = 10;
const COMES_FIRST: &str = "must come first";

/// Why a request didn't succeed.
#[derive(Clone)]
pub(crate) enum Failure {
    Refused(Response),
    /// No other values would help.
    Final(String),
    /// This limit of requests was reached before its turn.
    Untried(usize),
}

impl Failure {
    pub(crate) fn reason(&self) -> String {
        match self {
            Self::Refused(response) => format!("it answered {}", response.summary()),
            Self::Final(reason) => reason.clone(),
            Self::Untried(limit) => {
                format!("it doesn't fit into the limit of {limit} requests for exploring")
            }
        }
    }

    /// Whether the request, or one that must come first, may have lacked credit.
    fn may_be_about_credit(&self) -> bool {
        match self {
            Self::Refused(response) => matches!(response.status, 400 | 402 | 409 | 422),
            Self::Final(reason) => reason.contains(COMES_FIRST),
            Self::Untried(_) => false,
        }
    }

    pub(crate) fn is_logged_out(&self) -> bool {
        matches!(self, Self::Refused(response) if response.is_logged_out())
    }
}

/// An operation that doesn't work so far.
struct Failed {
    operation: Operation,
    failure: Failure,
    /// The variant that got this failure.
    closest: Option<Operation>,
    /// How many operations worked when its variants were tried. A later one may make what it lacked.
    makers: usize,
    /// How many operations have been considered as the write before it.
    seen: usize,
    /// Whether credit has been added since its variants were tried.
    may_lack_credit: bool,
}

pub(crate) struct Explorer<'a, T> {
    transport: &'a T,
    account: Account,
    /// Whether a write that worked has been refused.
    is_used_up: bool,
    /// How often the account was replaced.
    pub(crate) renewals: usize,
    unix_seconds: u64,
    /// Holds the operations that work so far.
    pub(crate) api: Api,
    pub(crate) session: Session,
    marks: usize,
    /// The requests so far, with waits and timeouts.
    spent: usize,
    /// How many variants the current operation gets.
    attempts: usize,
    unanswered: usize,
    /// Whether no write has succeeded since the last wait for background work.
    is_settled: bool,
    /// Whether time has passed since the login.
    may_have_expired: bool,
    /// Things that no write has changed, by operation and position among the parents. Refused requests share them.
    spares: BTreeMap<(usize, usize), Thing>,
}

impl<'a, T: Transport> Explorer<'a, T> {
    pub(crate) fn new(
        transport: &'a T,
        account: &Account,
        unix_seconds: u64,
        api: Api,
        session: Session,
    ) -> Self {
        let (marks, spent, unanswered, is_settled, may_have_expired, spares) = Default::default();
        let attempts = *ATTEMPTS.end();
        Self {
            transport,
            account: account.clone(),
            is_used_up: false,
            renewals: 0,
            unix_seconds,
            api,
            session,
            marks,
            spent,
            attempts,
            unanswered,
            is_settled,
            may_have_expired,
            spares,
        }
    }

    fn limit(&self) -> usize {
        self.api.limit.unwrap_or(EXPLORE_REQUESTS)
    }

    fn left(&self) -> usize {
        self.limit().saturating_sub(self.spent)
    }

    /// Returns the operations that don't work.
    pub(crate) async fn try_all(
        &mut self,
        operations: &[Operation],
    ) -> Result<Vec<(Operation, Failure)>, Error> {
        let (mut all, mut has_written) = (Vec::new(), false);
        for (index, operation) in operations.iter().enumerate() {
            self.attempts =
                (self.left() / (operations.len() - index)).clamp(*ATTEMPTS.start(), *ATTEMPTS.end());
            // The reads that come before all writes get only a quarter.
            has_written |= operation.is_write;
            let result = match self.left() == 0 || !has_written && self.spent > self.limit() / 4 {
                true => Err((Failure::Untried(self.limit()), None)),
                false => match self.try_variants(operation).await {
                    Err(_) if self.renew().await => self.try_variants(operation).await,
                    result => result,
                },
            };
            if let Err((failure, closest)) = result {
                self.check_alive(operation)?;
                let makers = self.api.operations.len();
                all.push(Failed {
                    operation: operation.clone(),
                    failure,
                    closest,
                    makers,
                    seen: 0,
                    may_lack_credit: false,
                });
            }
        }
        let mut is_topped_up = false;
        loop {
            let before = self.api.operations.len();
            for mut failed in std::mem::take(&mut all) {
                let seen = self.api.operations.len();
                if self.left() == 0 || !self.try_again(&mut failed).await {
                    self.check_alive(&failed.operation)?;
                    all.push(Failed { seen, ..failed });
                }
            }
            if self.api.operations.len() > before {
                continue;
            }
            self.try_options().await;
            all.iter_mut().for_each(|failed| failed.may_lack_credit = failed.failure.may_be_about_credit());
            let is_needed = !is_topped_up && all.iter().any(|failed| failed.may_lack_credit);
            is_topped_up = is_needed && self.top_up().await;
            if !is_topped_up {
                return Ok(all.into_iter().map(|failed| (failed.operation, failed.failure)).collect());
            }
        }
    }

    /// Adds plenty to what all requests draw on, since the things that an operation needs may have used it up. Returns whether it could.
    async fn top_up(&mut self) -> bool {
        let mut has_added = false;
        for index in self.api.supplies() {
            let usual = &self.api.operations[index];
            let supply = prerequisite::enlarged(usual).unwrap_or_else(|| usual.clone());
            if let Ok(parents) = self.new_parents(&supply.parents).await {
                has_added |= self.send(&supply, index, parents).await.is_ok();
            }
        }
        if has_added {
            self.settle().await;
        }
        has_added
    }

    /// Goes on with a new account if a write that worked has been refused since, as for a quota.
    async fn renew(&mut self) -> bool {
        let is_own = self.account.password.is_none() && self.account.headers.is_empty();
        if !(std::mem::take(&mut self.is_used_up)
            && is_own
            && self.api.can_register()
            && self.renewals < MAX_RENEWALS)
        {
            return false;
        }
        self.renewals += 1;
        let account = Account { user: format!("explorer{}", self.renewals), ..Account::default() };
        let Ok(session) = self.api.log_in(self.transport, &account).await else { return false };
        (self.account, self.session) = (account, session);
        self.spares.clear();
        true
    }

    /// Keeps the variants with an optional reference that work at once.
    async fn try_options(&mut self) {
        for mut variant in Vec::from_iter(self.api.operations.iter().flat_map(vary::with_options)) {
            let references = variant.references().count();
            let is_linked = vary::relink(&mut variant, &self.api.operations).is_ok()
                && variant.references().count() == references
                && variant.parents.iter().all(|parent| self.api.operations[*parent].is_write);
            let is_new = |other: &Operation| other.path != variant.path || other.parents != variant.parents;
            if is_linked && self.left() > 0 && self.api.operations.iter().all(is_new) {
                drop(self.attempt(&variant, true).await);
            }
        }
    }

    fn check_alive(&self, operation: &Operation) -> Result<(), Error> {
        if self.unanswered < MAX_UNANSWERED {
            return Ok(());
        }
        let name = &operation.name;
        Err(Error(format!(
            "the application answered none of {MAX_UNANSWERED} requests in a row, the last for {name}: check the port and the application's log"
        )))
    }

    /// The error is that of the usual values or of their last repair, with that variant.
    #[expect(clippy::result_large_err, reason = "each call waits for a request")]
    async fn try_variants(&mut self, operation: &Operation) -> Result<(), (Failure, Option<Operation>)> {
        let mut usual = operation.clone();
        vary::relink(&mut usual, &self.api.operations).map_err(|reason| (Failure::Final(reason), None))?;
        vary::adopt_ranks(&mut usual, &self.api.operations);
        vary::adopt_body(&mut usual, &self.api.operations);
        let mut queue: VecDeque<(Operation, usize)> = VecDeque::from([(usual.clone(), 0)]);
        let (mut tried, mut reported) = (Vec::<Request>::new(), None);
        let mut is_usual = true;
        while let Some((mut variant, repairs)) = queue.pop_front().filter(|_| tried.len() < self.attempts) {
            if vary::relink(&mut variant, &self.api.operations).is_err() {
                continue;
            }
            let parents = match self.spare_parents(&variant).await {
                Ok(parents) => parents,
                Err(_) if reported.is_some() => continue,
                Err(failure) => return Err((failure, Some(variant))),
            };
            let sample = variant
                .request(&self.api.operations, &Self::inputs(self.unix_seconds, "mx000000", "", &parents));
            if tried.contains(&sample) {
                continue;
            }
            tried.push(sample);
            let response = match self.attempt(&variant, tried.len() == 1).await {
                Ok(()) => return Ok(()),
                Err(Failure::Refused(response))
                    if !response.is_logged_out() && !matches!(response.status, 405 | 501) =>
                {
                    response
                }
                Err(failure) => return Err(reported.unwrap_or((failure, Some(variant)))),
            };
            // A 403 or 404 may only say that the IDs were the wrong ones.
            let is_about_ids = |response: &Response| matches!(response.status, 403 | 404);
            let had_wrong_ids = !is_about_ids(&response)
                && matches!(&reported, Some((Failure::Refused(earlier), _)) if is_about_ids(earlier));
            if tried.len() == 1 {
                let (mut values, ids) =
                    (vary::variants(&usual), vary::other_ids(&usual, &self.api.operations));
                values.truncate(if response.status == 403 { 1 } else { values.len() });
                let ordered = if is_about_ids(&response) { [ids, values] } else { [values, ids] };
                queue.extend(ordered.into_iter().flatten().map(|variant| (variant, 0)));
            } else if had_wrong_ids {
                vary::variants(&variant).into_iter().rev().for_each(|variant| queue.push_front((variant, 0)));
            }
            is_usual = had_wrong_ids || is_usual && (tried.len() == 1 || repairs > 0);
            if let Some(mut repaired) =
                complaint::repaired(&variant, &response).filter(|_| repairs < MAX_REPAIRS)
            {
                link::refer_to_ready(&mut repaired, &self.api.operations);
                // A 404 names the thing that it lacks, and says nothing against other fields.
                let position = if response.status == 404 { queue.len().min(2) } else { 0 };
                queue.insert(position, (repaired, repairs + 1));
            }
            if is_usual {
                reported = Some((Failure::Refused(response), Some(variant)));
            }
        }
        Err(reported.unwrap_or_else(|| (Failure::Final("no request could be made".into()), None)))
    }

    /// Tries an operation with the makers and other writes that it hasn't seen yet.
    async fn try_again(&mut self, failed: &mut Failed) -> bool {
        let mut relinked = failed.operation.clone();
        if failed.failure.is_logged_out() || vary::relink(&mut relinked, &self.api.operations).is_err() {
            return false;
        }
        let has_new_maker = relinked.parents.iter().any(|parent| *parent >= failed.makers);
        if std::mem::take(&mut failed.may_lack_credit) || has_new_maker {
            let Err((failure, closest)) = self.try_variants(&failed.operation).await else { return true };
            (failed.failure, failed.closest, failed.seen) = (failure, closest, 0);
            failed.makers = self.api.operations.len();
        }
        let (Failure::Refused(response), Some(closest)) = (&failed.failure, &failed.closest) else {
            return false;
        };
        if matches!(response.status, 405 | 501) {
            return false;
        }
        let complaint = complaint::text(response);
        let variants = prerequisite::variants(closest, &self.api.operations, failed.seen, &complaint);
        for variant in variants {
            if self.left() > 0 && self.attempt_after(variant).await {
                return true;
            }
        }
        false
    }

    /// Tries a variant on new parents, and once more with a larger supply.
    async fn attempt_after(
        &mut self,
        prerequisite::Variant { operation, before }: prerequisite::Variant,
    ) -> bool {
        self.spares.retain(|(maker, _), _| *maker != before);
        if self.attempt(&operation, true).await.is_ok() {
            return true;
        }
        let Some(larger) = prerequisite::enlarged(&self.api.operations[before]) else { return false };
        let usual = std::mem::replace(&mut self.api.operations[before], larger);
        self.spares.retain(|(maker, _), _| *maker != before);
        let works = self.attempt(&operation, true).await.is_ok();
        if !works {
            self.api.operations[before] = usual;
        }
        works
    }

    async fn settle(&mut self) {
        self.transport.settle().await;
        self.spent += WAIT_COST;
        self.may_have_expired = true;
    }

    async fn log_in(&mut self) {
        self.spent += WAIT_COST;
        self.may_have_expired = false;
        if let Ok(session) = self.api.log_in(self.transport, &self.account).await {
            self.session = session;
        }
    }

    /// Keeps a variant if it works. A write must work twice, the second time on new parents.
    async fn attempt(&mut self, variant: &Operation, may_settle: bool) -> Result<(), Failure> {
        let mut variant = variant.clone();
        let (parents, calls) = (self.spare_parents(&variant).await?, self.transport.calls());
        let first = self.send_patiently(&mut variant, parents, may_settle).await?;
        if variant.is_write {
            let is_bare = variant.parts.is_empty() && variant.parents.is_empty();
            let may_switch = is_bare && calls.is_some() && calls == self.transport.calls();
            for (position, parent) in variant.parents.iter().enumerate() {
                self.spares.remove(&(*parent, position));
            }
            self.check_session(&variant, &first).await?;
            let parents = self.new_parents(&variant.parents).await?;
            let second = self.send_patiently(&mut variant, parents, true).await;
            let said = |Thing { response, .. }: &Thing| {
                (response.header("location").map(str::to_owned), response.body.clone())
            };
            // One that makes or counts something answers differently each time.
            if may_switch && second.as_ref().ok().is_none_or(|second| said(second) == said(&first)) {
                return Err(self.switch_back().await);
            }
            let second = second?;
            self.spares.insert((second.operation, 0), second);
        } else {
            variant.is_empty_list = crate::ids::is_empty(&variant, &first);
        }
        self.api.operations.push(variant);
        Ok(())
    }

    /// Takes back a write that can only have flipped a switch in memory. That may refuse all later requests.
    async fn switch_back(&mut self) -> Failure {
        self.transport.restart().await;
        self.spares.clear();
        self.log_in().await;
        Failure::Final(
            "it has no input and reaches no store, so it can only switch how the program behaves".into(),
        )
    }

    /// Sends a variant, and again after the background work of its parents if it is refused.
    async fn send_patiently(
        &mut self,
        variant: &mut Operation,
        parents: Vec<Thing>,
        may_settle: bool,
    ) -> Result<Thing, Failure> {
        let index = self.api.operations.len();
        match self.send(variant, index, parents.clone()).await {
            Err(Failure::Refused(response))
                if may_settle && !self.is_settled && !parents.is_empty() && !response.is_logged_out() =>
            {
                self.settle().await;
                self.is_settled = true;
                variant.needs_settling = true;
                self.send(variant, index, parents).await
            }
            result => result,
        }
    }

    /// Refuses a write that changed or ended the session, and logs in again.
    async fn check_session(&mut self, variant: &Operation, thing: &Thing) -> Result<(), Failure> {
        let is_replaced = login::has_password(variant) && thing.response.header("set-cookie").is_some();
        let mut is_ended = false;
        if let Some(target) = &self.api.login.probe {
            let mut request = Request::get(target);
            self.session.sign(&mut request);
            self.spent += 1;
            is_ended = self.transport.send(&request).await.is_ok_and(|response| response.is_logged_out());
        }
        if !is_replaced && !is_ended {
            return Ok(());
        }
        self.log_in().await;
        Err(Failure::Final("it ends the session".into()))
    }

    async fn spare_parents(&mut self, variant: &Operation) -> Result<Vec<Thing>, Failure> {
        let mut parents = Vec::new();
        for (position, parent) in variant.parents.iter().enumerate() {
            if !self.spares.contains_key(&(*parent, position)) {
                let made = self.new_parents(&[*parent]).await?;
                self.spares.extend(made.into_iter().map(|thing| ((*parent, position), thing)));
            }
            parents.extend(self.spares.get(&(*parent, position)).cloned());
        }
        let has_id = |field: &&crate::shape::Field| {
            crate::ids::resolve(&self.api.operations, &parents, field).is_some()
        };
        let unresolved = variant.fields().into_iter().filter(|field| !has_id(field)).find_map(|field| {
            field.reference.as_ref().filter(|reference| {
                reference.rank == 0 && variant.path.contains(&format!("{{{}}}", field.name))
            })
        });
        match unresolved.and_then(|reference| {
            Some((reference, &self.api.operations[*variant.parents.get(reference.parent)?]))
        }) {
            Some((reference, maker)) => Err(Failure::Final(format!(
                "the answer of {} has no ID of any {}",
                maker.name, reference.kind
            ))),
            None => Ok(parents),
        }
    }

    async fn new_parents(&mut self, makers: &[usize]) -> Result<Vec<Thing>, Failure> {
        let mut things = Vec::new();
        for index in makers {
            let maker = self.api.operations[*index].clone();
            let parents = Box::pin(self.new_parents(&maker.parents)).await?;
            if maker.needs_settling {
                self.settle().await;
            }
            let thing = self.send(&maker, *index, parents).await;
            self.is_used_up |= matches!(&thing, Err(Failure::Refused(response)) if response.status < 500);
            things.push(thing.map_err(|failure| {
                Failure::Final(format!("{} {COMES_FIRST}, and {}", maker.name, failure.reason()))
            })?);
        }
        Ok(things)
    }

    fn inputs<'b>(unix_seconds: u64, mark: &'b str, key: &'b str, parents: &'b [Thing]) -> Inputs<'b> {
        Inputs { mark, text: Text::Plain, numbers: Numbers::Usual, parents, key, unix_seconds }
    }

    /// A busy application gets a second chance, so that its answer isn't taken for a verdict on the values. So does an old token.
    async fn send(
        &mut self,
        operation: &Operation,
        index: usize,
        parents: Vec<Thing>,
    ) -> Result<Thing, Failure> {
        match self.send_once(operation, index, parents.clone()).await {
            Err(Failure::Refused(response)) if matches!(response.status, 429 | 502 | 503) => {
                self.settle().await;
                self.send_once(operation, index, parents).await
            }
            Err(failure)
                if failure.is_logged_out() && self.may_have_expired && !self.api.login.logins.is_empty() =>
            {
                self.log_in().await;
                self.send_once(operation, index, parents).await
            }
            result => result,
        }
    }

    async fn send_once(
        &mut self,
        operation: &Operation,
        index: usize,
        parents: Vec<Thing>,
    ) -> Result<Thing, Failure> {
        self.marks += 1;
        self.spent += 1;
        let mark = format!("mx{:06}", self.marks);
        let key = text::uuid(&mark, "key");
        let request =
            operation.request(&self.api.operations, &Self::inputs(self.unix_seconds, &mark, &key, &parents));
        let mut signed = request.clone();
        self.session.sign(&mut signed);
        let response = self.transport.send(&signed).await.map_err(|error| {
            self.unanswered += 1;
            self.spent += WAIT_COST;
            Failure::Final(format!("it got no answer ({error})"))
        })?;
        self.unanswered = 0;
        self.is_settled &= !(operation.is_write && response.is_success());
        if !login::has_password(operation) {
            self.session.hear(&response);
        }
        if operation.accepts(&response) {
            Ok(Thing { operation: index, request, response, parents })
        } else {
            Err(Failure::Refused(response))
        }
    }
}
