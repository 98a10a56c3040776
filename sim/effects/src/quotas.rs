//! Finds out how many requests of an operation one account may send.

use crate::app::{App, TIMEOUT};
use crate::learned::Learned;
use crate::script::USUAL;
use crate::things;
use std::collections::BTreeMap;
use users::Response;

/// A larger quota isn't measured.
const QUOTA_MAX: usize = 60;

/// The quotas by operation.
pub(crate) async fn measure(app: &App, learned: &Learned) -> BTreeMap<usize, usize> {
    let (mut quotas, first) = (BTreeMap::new(), app.user());
    for (index, name, _) in learned.writes() {
        let may_have_one = name.starts_with("POST ") && !learned.api.operations[index].has_password();
        if may_have_one && app.renew_account(learned).await.is_some() {
            quotas.extend(app.pinned(of(app, learned, index)).await.map(|quota| (index, quota)));
            app.until_quiet(app.quiet.get()).await;
        }
    }
    app.return_to(first);
    quotas
}

/// The number of requests after which even one for new things is refused.
async fn of(app: &App, learned: &Learned, operation: usize) -> Option<usize> {
    let mut accepted = 0;
    loop {
        let (parents, before) =
            (things::parents(app, learned, operation, USUAL.1, 1).await.ok()?.pop()?, accepted);
        if learned.api.operations[operation].needs_settling {
            app.until_quiet(app.quiet.get()).await;
        }
        let refusal = loop {
            let draft = app.draft(&learned.api, operation, parents.clone(), app.new_mark(), USUAL);
            let response = app.ask(&learned.api, &draft.request, TIMEOUT).await.ok()?;
            if !learned.api.operations[operation].accepts(&response) {
                break response;
            }
            accepted += 1;
            if accepted > QUOTA_MAX {
                return None;
            }
        };
        if accepted == before {
            return Some(accepted).filter(|quota| *quota > 0 && may_be_quota(&refusal));
        }
    }
}

/// Whether a quota may be the reason for `refusal`. A rate limit ends by itself.
pub(crate) fn may_be_quota(refusal: &Response) -> bool {
    matches!(refusal.status, 400 | 402 | 403 | 409 | 422)
}

/// Whether `refusal` says that the account or a stock is used up.
pub(crate) fn says_used_up(refusal: &Response) -> bool {
    const WORDS: [&str; 8] =
        ["limit", "quota", "maximum", "upgrade", "insufficient", "not enough", "out of stock", "sold out"];
    let text = String::from_utf8_lossy(&refusal.body).to_lowercase().replace(['_', '-'], " ");
    refusal.status == 402 || (may_be_quota(refusal) && WORDS.iter().any(|word| text.contains(word)))
}
