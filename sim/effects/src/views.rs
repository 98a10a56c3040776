//! What the application's own reads show of a request.

use crate::accounts::OWNER;
use crate::app::{Address, App, Failed, TIMEOUT};
use crate::learned::Learned;
use serde_json::Value;
use std::collections::BTreeMap;
use users::{Api, Request, Response, Thing};

/// The field for an answer's status.
pub(crate) const STATUS: &str = "(status)";
/// The field for an answer that isn't JSON, and for a list.
const CONTENT: &str = "(content)";
/// The value of a field that has the request's text.
pub(crate) const AS_SENT: &str = "(as sent)";
/// The value of a field that isn't there.
pub(crate) const ABSENT: &str = "(absent)";
/// A list with this many entries may be one page of more.
const PAGE_MIN: usize = 10;

/// The values of an answer as JSON, by their path.
pub(crate) type Fields = BTreeMap<String, String>;

/// A read that may show a request.
#[derive(Clone)]
pub(crate) struct View {
    /// Its operation.
    pub(crate) name: String,
    /// Its name in rules: a transfer has two views of the same operation.
    pub(crate) key: String,
    request: Request,
    pub(crate) is_list: bool,
    /// Whether it shows what the request made, and so nothing before.
    pub(crate) is_own: bool,
    pub(crate) before: Option<Fields>,
}

/// Adds the views of `thing` that `views` lacks.
pub(crate) fn add(views: &mut Vec<View>, api: &Api, thing: &Thing, is_own: bool) {
    for mut view in api.views(thing) {
        view.request.headers.extend(thing.request.headers.iter().find(|(name, _)| name == OWNER).cloned());
        if views.iter().all(|known| known.request.target != view.request.target) {
            let name = api.operations[view.operation].name.clone();
            let earlier = views.iter().filter(|known| known.name == name).count();
            let key = if earlier == 0 { name.clone() } else { format!("{name} ({})", earlier + 1) };
            views.push(View {
                name,
                key,
                request: view.request,
                is_list: view.is_list,
                is_own,
                before: None,
            });
        }
    }
}

/// The views of the things that a request needs.
pub(crate) fn of_parents(api: &Api, parents: &[Thing]) -> Vec<View> {
    let mut views = Vec::new();
    parents.iter().for_each(|parent| add(&mut views, api, parent, false));
    views
}

/// The nodes of `server`, a role with its port, or else of the front; `None` stands for the front if there is no choice.
pub(crate) fn replicas(app: &App, server: Option<&(String, u16)>) -> Vec<Option<Address>> {
    let own = |(role, port): &(String, u16)| {
        app.nodes(role).into_iter().map(|node| Some((app.name(node).to_owned(), *port))).collect()
    };
    let all: Vec<_> = server.map_or_else(|| app.settings.fronts.iter().cloned().map(Some).collect(), own);
    if all.len() > 1 { all } else { vec![None] }
}

/// What one of [`replicas`] is called in evidence.
pub(crate) fn replica_name(app: &App, replica: Option<Address>) -> String {
    replica.map_or_else(|| app.settings.front_roles.join(", "), |(node, _)| node)
}

impl View {
    /// The replicas that serve it; `None` stands for the front.
    pub(crate) fn replicas(&self, app: &App, learned: &Learned) -> Vec<Option<Address>> {
        replicas(app, learned.servers.get(&self.name))
    }

    /// Reads it through the front, and notes which role answers.
    pub(crate) async fn find_server(&self, app: &App, learned: &mut Learned) {
        if !learned.servers.contains_key(&self.name) {
            app.traffic.borrow_mut().notes.server = None;
            drop(app.ask(&learned.api, &self.request, TIMEOUT).await);
            learned.servers.extend(
                app.traffic.borrow_mut().notes.server.take().map(|server| (self.name.clone(), server)),
            );
        }
    }

    /// What it shows now of the request with `mark`; `None` if that can't be told.
    pub(crate) async fn read(
        &self,
        app: &App,
        api: &Api,
        replica: Option<&Address>,
        mark: &str,
    ) -> Result<Option<Fields>, Failed> {
        let response = match replica {
            Some(address) => app.signed(address, &self.request, TIMEOUT).await,
            None => app.ask(api, &self.request, TIMEOUT).await,
        };
        let at = replica.map(|(node, _)| format!(" at {node}")).unwrap_or_default();
        let named = |failed: Failed| Failed {
            detail: format!("{}{at} fails: {}", self.name, failed.detail),
            ..failed
        };
        match response {
            Err(error) => Err(named((&error).into())),
            Ok(response) if response.status >= 500 => Err(named((&response).into())),
            // A session may be known to one replica only, or only be valid through the proxy.
            Ok(response) if response.is_logged_out() || matches!(response.status, 403 | 429) => Ok(None),
            Ok(response) => Ok(fields(&response, self.is_list, mark)),
        }
    }
}

/// The fields of `response`; `None` if it is a page of a list that may have the request's entry elsewhere.
pub(crate) fn fields(response: &Response, is_list: bool, mark: &str) -> Option<Fields> {
    let mut fields = Fields::from([(STATUS.to_owned(), response.status.to_string())]);
    if !(200..300).contains(&response.status) {
        return Some(fields);
    }
    let has_mark = String::from_utf8_lossy(&response.body).to_lowercase().contains(mark);
    match serde_json::from_slice::<Value>(&response.body) {
        Ok(value) if !is_list => flatten(&value, "", mark, &mut fields),
        Ok(value) if !has_mark && longest_array(&value) >= PAGE_MIN => return None,
        Err(_) if !has_mark && is_list => return None,
        _ => fields.extend(has_mark.then(|| (CONTENT.to_owned(), AS_SENT.to_owned()))),
    }
    Some(fields)
}

fn longest_array(value: &Value) -> usize {
    match value {
        Value::Array(items) => items.len(),
        Value::Object(fields) => fields.values().map(longest_array).max().unwrap_or(0),
        _ => 0,
    }
}

fn flatten(value: &Value, path: &str, mark: &str, fields: &mut Fields) {
    let below = |name: &str| if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") };
    let text = match value {
        Value::Object(all) => {
            return all.iter().for_each(|(name, value)| flatten(value, &below(name), mark, fields));
        }
        Value::Array(items) => {
            fields.insert(below("(length)"), items.len().to_string());
            // The order of several may depend on timing.
            if let [item] = &items[..] {
                flatten(item, &below("0"), mark, fields);
            }
            return;
        }
        Value::String(text) if text.to_lowercase().contains(mark) => AS_SENT.to_owned(),
        other => other.to_string(),
    };
    fields.insert(if path.is_empty() { CONTENT.to_owned() } else { path.to_owned() }, text);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(status: u16, body: &str, is_list: bool) -> Option<Vec<String>> {
        let fields =
            fields(&Response { status, headers: Vec::new(), body: body.into() }, is_list, "mk000001")?;
        Some(fields.iter().map(|(name, value)| format!("{name}={value}")).collect())
    }

    #[test]
    fn an_answer_has_a_field_for_each_value() {
        let body = r#"{"a": {"b": "MK000001 é"}, "c": [{"d": 1}], "e": [1, 2]}"#;
        assert_eq!(
            of(200, body, false).unwrap(),
            ["(status)=200", "a.b=(as sent)", "c.(length)=1", "c.0.d=1", "e.(length)=2"]
        );
        assert_eq!(of(404, r#"{"error": "mk000001"}"#, false).unwrap(), ["(status)=404"]);
    }

    #[test]
    fn a_full_page_says_nothing_about_an_entry_that_it_lacks() {
        assert_eq!(of(200, r#"{"items": [0, 1, 2, 3, 4, 5, 6, 7, 8, 9]}"#, true), None);
        assert_eq!(of(200, "[1]", true).unwrap(), ["(status)=200"]);
        assert_eq!(of(200, r#"["mk000001"]"#, true).unwrap(), ["(content)=(as sent)", "(status)=200"]);
    }
}
