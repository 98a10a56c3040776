//! The users' accounts. Requests share their account's credit and quotas, so it is topped up, and replaced once it is used up.
//!
//! A request for a thing comes from the account that made it. Until it is signed, a header names that account.

use crate::app::{App, TIMEOUT};
use crate::learned::Learned;
use crate::quotas::says_used_up;
use crate::things;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use users::{Account, Numbers, Request, Response, Session, Text, Thing};

/// How often each supply is sent. With the largest amounts, this pays for some hundred requests.
pub(crate) const TOP_UPS: usize = 4;
/// Under a steady load: the number of requests that spare accounts have a quota for, and the most such accounts.
const SPARE_REQUESTS: usize = 150;
const SPARES_MAX: usize = 40;
/// The header with the index of a request's user.
pub(crate) const OWNER: &str = "x-hogwash-owner";

#[derive(Default)]
pub(crate) struct User {
    pub(crate) account: Account,
    pub(crate) session: Session,
    /// The number of its requests, by operation.
    sent: BTreeMap<usize, usize>,
    /// The kinds of request that it has sent with success.
    rights: BTreeSet<String>,
}

impl User {
    /// Whether it may send such a `request`, which has got `response`. A 403 after a success is about a quota.
    pub(crate) fn has_right(&mut self, request: &Request, response: &Response) -> bool {
        let path = request.target.split('?').next().unwrap_or_default();
        let fixed = path.split('/').filter(|part| !part.contains(|sign: char| sign.is_ascii_digit()));
        let kind = format!("{} {}", request.method, Vec::from_iter(fixed).join("/"));
        let is_forbidden = response.status == 403 && !says_used_up(response) && !self.rights.contains(&kind);
        self.rights.extend(response.is_success().then_some(kind));
        !is_forbidden
    }
}

pub(crate) struct Accounts {
    /// Never empty. The first may be an administrator.
    pub(crate) all: Vec<User>,
    /// The one that makes new things.
    pub(crate) current: usize,
    /// Whether that one stays, even if it is used up.
    is_pinned: bool,
    /// Those that are registered in advance, since a fault may keep users from registering.
    spares: VecDeque<usize>,
}

impl Accounts {
    pub(crate) fn new(account: Account) -> Self {
        Self {
            all: vec![User { account, ..User::default() }],
            current: 0,
            is_pinned: false,
            spares: VecDeque::new(),
        }
    }

    /// The user who sends `request`.
    pub(crate) fn of(&self, request: &Request) -> usize {
        owner(request).unwrap_or(self.current)
    }

    /// Gives a `request` of `operation` its user: the latest owner of the `things` that it needs, or else the current one.
    pub(crate) fn assign<'a>(
        &mut self,
        request: &mut Request,
        operation: usize,
        things: impl Iterator<Item = &'a Thing>,
    ) {
        let user = things.filter_map(|thing| owner(&thing.request)).max().unwrap_or(self.current);
        *self.all[user].sent.entry(operation).or_default() += 1;
        request.headers.push((OWNER.to_owned(), user.to_string()));
    }

    /// Whether the current user can't send `operation` this many `times`, after all that it needs, while a new one could send more.
    fn is_used_up(&self, learned: &Learned, operation: usize, times: usize) -> bool {
        let (mut needs, mut open) = (BTreeMap::from([(operation, times)]), vec![operation]);
        while let Some(next) = open.pop() {
            for parent in &learned.api.operations[next].parents {
                *needs.entry(*parent).or_default() += 1;
                open.push(*parent);
            }
        }
        let lacks = |(operation, more): (&usize, &usize)| {
            let sent = self.all[self.current].sent.get(operation);
            sent.zip(learned.quotas.get(operation)).is_some_and(|(sent, quota)| sent + more > *quota)
        };
        !self.is_pinned && needs.iter().any(lacks)
    }

    /// Whether the user of a `request` of `operation` has sent more of these than its quota.
    pub(crate) fn is_over_quota(&self, learned: &Learned, operation: usize, request: &Request) -> bool {
        let sent = self.all[self.of(request)].sent.get(&operation);
        sent.zip(learned.quotas.get(&operation)).is_some_and(|(sent, quota)| sent > quota)
    }

    /// Goes on with a spare account if the current one can't send `operation`.
    pub(crate) fn take_spare(&mut self, learned: &Learned, operation: usize) {
        if self.is_used_up(learned, operation, 1) {
            self.current = self.spares.pop_front().unwrap_or(self.current);
        }
    }
}

/// The user that a request names.
pub(crate) fn owner(request: &Request) -> Option<usize> {
    request.headers.iter().find(|(name, _)| name == OWNER)?.1.parse().ok()
}

impl App {
    /// Adds plenty to what all requests draw on, and waits for the jobs of this and of the registration.
    pub(crate) async fn top_up(&self, learned: &Learned) {
        self.supply(learned, Numbers::Plenty, TOP_UPS).await;
    }

    /// Sends each supply `count` times, and waits for its jobs.
    pub(crate) async fn supply(&self, learned: &Learned, numbers: Numbers, count: usize) {
        self.send_supplies(learned, numbers, count).await;
        let quiet = learned.api.supplies().into_iter().map(|supply| learned.quiet_after(supply)).max();
        if let Some(quiet) = quiet.or(learned.api.can_register().then(|| self.quiet.get())) {
            self.until_quiet(quiet).await;
        }
    }

    async fn send_supplies(&self, learned: &Learned, numbers: Numbers, count: usize) {
        for supply in learned.api.supplies() {
            let sets =
                self.pinned(Box::pin(things::parents(self, learned, supply, Numbers::Usual, count))).await;
            for parents in sets.unwrap_or_default() {
                let draft =
                    self.draft(&learned.api, supply, parents, self.new_mark(), (Text::Plain, numbers));
                // If it is refused, so will be the requests that need it, and they say why.
                drop(self.ask(&learned.api, &draft.request, TIMEOUT).await);
            }
        }
    }

    /// Whether users may go on with a new account. They stay with one that the team has named.
    pub(crate) fn can_renew(&self, learned: &Learned) -> bool {
        let Account { password, headers, .. } = &self.settings.account;
        learned.api.can_register() && password.is_none() && headers.is_empty()
    }

    /// Goes on as a new user. Returns the user so far.
    pub(crate) async fn renew_account(&self, learned: &Learned) -> Option<usize> {
        let earlier = self.user();
        if !self.can_renew(learned) || self.register(learned).await.is_err() {
            return None;
        }
        self.top_up(learned).await;
        Some(earlier)
    }

    /// Goes on as a new user if a quota keeps the current one from sending `operation` this many `times`.
    pub(crate) async fn make_room(&self, learned: &Learned, operation: usize, times: usize) {
        if self.accounts.borrow().is_used_up(learned, operation, times) {
            self.renew_account(learned).await;
        }
    }

    /// Runs `work` without a renewal of the account.
    pub(crate) async fn pinned<T>(&self, work: impl Future<Output = T>) -> T {
        let earlier = std::mem::replace(&mut self.accounts.borrow_mut().is_pinned, true);
        let result = work.await;
        self.accounts.borrow_mut().is_pinned = earlier;
        result
    }

    /// Registers the accounts that a steady load will need. Each run has as many, so that it is ready at the same time.
    pub(crate) async fn register_spares(&self, learned: &Learned) {
        let (first, least) = (self.user(), learned.quotas.values().min());
        for _ in 0..least.map_or(0, |quota| SPARE_REQUESTS.div_ceil(*quota).min(SPARES_MAX)) {
            if self.register(learned).await.is_ok() {
                self.send_supplies(learned, Numbers::Plenty, TOP_UPS).await;
                let spare = self.user();
                self.accounts.borrow_mut().spares.push_back(spare);
            }
        }
        self.return_to(first);
    }

    pub(crate) fn user(&self) -> usize {
        self.accounts.borrow().current
    }

    /// Goes on as an earlier user.
    pub(crate) fn return_to(&self, user: usize) {
        self.accounts.borrow_mut().current = user;
    }

    /// Another user.
    pub(crate) async fn other_user(&self, learned: &Learned) -> Result<usize, String> {
        let earlier = self.user();
        self.register(learned).await?;
        self.top_up(learned).await;
        let other = self.user();
        self.return_to(earlier);
        Ok(other)
    }

    /// Goes on as a new user, without credit.
    pub(crate) async fn register(&self, learned: &Learned) -> Result<(), String> {
        if !learned.api.can_register() {
            return Err("no operation registers an account".to_owned());
        }
        if !self.settings.account.headers.is_empty() {
            return Err(
                "`http-headers` may say who the user is, so users register no other account".to_owned()
            );
        }
        // Its name is no mark, which would then be found in all that it owns.
        let account = Account { user: self.new_mark().replace("mk", "user"), ..Account::default() };
        let session = self.session_of(&learned.api, &account).await?;
        let mut accounts = self.accounts.borrow_mut();
        accounts.current = accounts.all.len();
        accounts.all.push(User { account, session, ..User::default() });
        Ok(())
    }
}
