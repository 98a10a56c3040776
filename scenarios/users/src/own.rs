//! Requests that name the user who sends them, as in `POST /users/{id}/posts`.
//!
//! An unsigned request has a placeholder there, since each run has an account of its own.

use crate::http::{Request, Response, encoded, plain};
use crate::operation::{Operation, Place};
use crate::shape::{Field, Shape};
use crate::{ids, login, words};
use base64::Engine;
use serde_json::Value;

pub(crate) const NAME: &str = "own-user-name";
pub(crate) const EMAIL: &str = "own-user-email";
pub(crate) const ID: &str = "own-user-id";
/// What APIs call the one who is logged in.
pub(crate) const USERS: &[&str] =
    &["user", "username", "owner", "author", "customer", "member", "creator", "buyer"];

/// What stands for each placeholder. The first entry counts.
#[derive(Clone, Default)]
pub(crate) struct Identity(Vec<(&'static str, Value)>);

impl Identity {
    pub(crate) fn add(&mut self, placeholder: &'static str, value: Value) {
        self.0.push((placeholder, value));
    }

    /// Takes the name and ID from an answer about the user, or else from the claims of its JSON Web Token.
    pub(crate) fn hear(&mut self, response: &Response) {
        let claims = login::token(response).and_then(|token| {
            let json = base64::engine::general_purpose::URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?);
            serde_json::from_slice(&json.ok()?).ok()
        });
        for document in [response.json(), claims.unwrap_or_default()] {
            for (placeholder, names) in
                [(NAME, &["username", "login"][..]), (ID, &["userid", "id", "pk", "sub"])]
            {
                let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
                let first = ids::named(&document, "user", &names).into_iter().next();
                self.0.extend(first.map(|value| (placeholder, value)));
            }
        }
    }

    pub(crate) fn fill(&self, request: &mut Request) {
        let is_json = request.header("content-type").is_some_and(|media| media.contains("json"));
        for (placeholder, value) in &self.0 {
            request.target = request.target.replace(placeholder, &encoded(&plain(value)));
            let (old, new) = match () {
                () if is_json => (format!("\"{placeholder}\""), value.to_string()),
                () if request.is_form() => ((*placeholder).to_owned(), encoded(&plain(value))),
                () => ((*placeholder).to_owned(), plain(value)),
            };
            let found =
                request.body.windows(old.len()).enumerate().filter(|(_, bytes)| *bytes == old.as_bytes());
            let starts: Vec<usize> = found.map(|(start, _)| start).collect();
            for start in starts.into_iter().rev() {
                request.body.splice(start..start + old.len(), new.bytes());
            }
        }
    }
}

pub(crate) fn field(name: &str, placeholder: &str) -> Field {
    Field::new(name, Shape::fixed(&placeholder.into()))
}

pub(crate) fn is_own(field: &Field) -> bool {
    [NAME, EMAIL, ID].iter().any(|placeholder| field.shape == Shape::fixed(&(*placeholder).into()))
}

/// Whether the operation writes to the account itself, and not to something that the account has.
pub(crate) fn is_endangered(operation: &Operation) -> bool {
    let names_account = operation.parts.iter().any(|(place, field)| *place == Place::Path && is_own(field));
    let (noun, is_item) = (words::noun(&operation.path), operation.path.trim_end_matches('/').ends_with('}'));
    let is_account =
        is_item && USERS.contains(&noun.as_str()) || ["account", "profile"].contains(&noun.as_str());
    let creates = operation.method == "POST"
        && operation.parts.iter().any(|(place, _)| matches!(place, Place::Body(_)))
        && !is_account
        && !words::mentions(
            &operation.path,
            &["ban", "block", "suspend", "disable", "deactivate", "delete", "rename"],
        );
    operation.is_write && names_account && !creates && operation.references().next().is_none()
}

/// The operation with the user in each field that names one: by what the field's name suggests, and by the other.
pub(crate) fn variants(usual: &Operation) -> Vec<Operation> {
    let names_user = |field: &Field| match &field.reference {
        Some(reference) => USERS.contains(&reference.kind.as_str()),
        None => {
            let mut stem = words::split(&field.name);
            if let Some((before, _)) = usual.path.split_once(&format!("{{{}}}", field.name))
                && USERS.contains(&words::noun(before).as_str())
            {
                stem = vec![words::noun(before)];
            }
            stem.pop_if(|last| words::is_id(last) || last == "name" || last == "email");
            matches!(field.shape, Shape::Text(_) | Shape::Number(_))
                && USERS.contains(&stem.concat().as_str())
        }
    };
    let variant = |is_swapped: bool| {
        let mut operation = usual.clone();
        operation.visit(|old| {
            if !old.is_omitted && names_user(old) {
                let is_id = words::is_id(&old.name) || matches!(old.shape, Shape::Number(_));
                let by_name = if words::is_email(&old.name) { EMAIL } else { NAME };
                *old = field(&old.name, if is_id == is_swapped { by_name } else { ID });
            }
        });
        operation
    };
    let is_usable = |variant: &Operation| variant != usual && !is_endangered(variant);
    [false, true].map(variant).into_iter().filter(is_usable).filter(|_| !login::has_password(usual)).collect()
}
