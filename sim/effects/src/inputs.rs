//! Learns which updates change the answers of later requests, as a new price changes the total of an order.

use crate::app::{Address, App, TIMEOUT};
use crate::infer::is_reference;
use crate::learned::{Input, Learned};
use crate::state::amount;
use crate::things;
use crate::views::{self, Fields, STATUS};
use users::{Numbers, Text, Thing};

pub(crate) async fn learn(app: &App, learned: &mut Learned) {
    let operations = &learned.api.operations;
    let is_update =
        |index: &usize| ["PUT ", "PATCH "].iter().any(|start| operations[*index].name.starts_with(start));
    let mut pairs = Vec::new();
    for (index, _, behaviour) in learned.writes().filter(|(index, ..)| !is_update(index)) {
        let is_input = |update: &usize| matches!(operations[*update].parents[..], [parent] if operations[index].parents.contains(&parent));
        let updates = (0..operations.len()).filter(is_update).filter(is_input);
        pairs.extend(
            updates.filter(|_| !behaviour.is_once && !behaviour.is_exclusive).map(|update| (index, update)),
        );
    }
    for (operation, update) in pairs {
        let Some(before) = steady(app, learned, operation, None).await else { continue };
        let Some(after) = steady(app, learned, operation, Some(update)).await else { continue };
        let differs = |(field, old): (String, String)| {
            let new = after.get(&field).filter(|new| **new != old)?.clone();
            Some((field, (old, new)))
        };
        let input = Input { update, fields: before.into_iter().filter_map(differs).collect() };
        learned.behaviours[operation].inputs.extend((!input.fields.is_empty()).then_some(input));
    }
}

/// The amounts that `operation` answers twice in a row for new things, one of which has had `update`.
async fn steady(app: &App, learned: &Learned, operation: usize, update: Option<usize>) -> Option<Fields> {
    let parents = things::parents(app, learned, operation, Numbers::Usual, 1).await.ok()?.pop()?;
    if let Some(update) = update {
        things::make_among(app, learned, update, &mut parents.clone()).await.ok()?;
    }
    let mut first = answer(app, learned, operation, &parents, None).await?;
    let second = answer(app, learned, operation, &parents, None).await?;
    things::settle(app, learned, operation).await;
    first.retain(|field, value| {
        let is_amount = serde_json::from_str(value).ok().as_ref().and_then(amount).is_some();
        is_amount && field != STATUS && !is_reference(field) && second.get(field) == Some(value)
    });
    Some(first)
}

/// The answer of `replica`, or of the front, to a small request of `operation`; `None` if it isn't accepted.
pub(crate) async fn answer(
    app: &App,
    learned: &Learned,
    operation: usize,
    parents: &[Thing],
    replica: Option<&Address>,
) -> Option<Fields> {
    let draft =
        app.draft(&learned.api, operation, parents.to_vec(), app.new_mark(), (Text::Plain, Numbers::Scarce));
    let response = match replica {
        Some(address) => app.signed(address, &draft.request, TIMEOUT).await,
        None => app.ask(&learned.api, &draft.request, TIMEOUT).await,
    };
    let response = response.ok().filter(|response| learned.api.operations[operation].accepts(response))?;
    views::fields(&response, false, &draft.mark)
}
