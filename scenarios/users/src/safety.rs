//! Operations that would end the session, lock the account or destroy data that isn't hogwash's.

use crate::login::Login;
use crate::operation::Operation;
use crate::words;

/// The error is the reason to leave the operation out. Omits optional fields that would change the login.
pub(crate) fn check(operation: &mut Operation, login: &Login) -> Result<(), &'static str> {
    let path = operation.path.clone();
    let mentions = |wanted: &[&str]| words::mentions(&path, wanted);
    if mentions(&["logout", "signout", "logoff"]) {
        return Err("it would end the session");
    }
    if !operation.is_write {
        return if words::is_login(&path) && words::ends_with(&path, &["login", "in", "signin", "new"]) {
            Err("it is the login page")
        } else {
            Ok(())
        };
    }
    let has_subject = operation.references().next().is_some();
    if login.is_step(operation) || words::is_login(&path) || !has_subject && mentions(&["refresh", "revoke"])
    {
        return Err("it would replace the session");
    }
    if mentions(&["password", "passwd", "2fa", "mfa", "totp", "otp"]) {
        return Err("it could lock the account");
    }
    if crate::own::is_endangered(operation) {
        return Err("it would change the account itself");
    }
    let is_global = !path.contains('{');
    let wipes = [
        "reset",
        "purge",
        "wipe",
        "flush",
        "truncate",
        "drop",
        "destroy",
        "clear",
        "restore",
        "shutdown",
        "restart",
        "deactivate",
    ];
    if is_global
        && (mentions(&wipes) || !has_subject && (operation.method == "DELETE" || mentions(&["delete"])))
    {
        return Err("it could destroy the account or all data");
    }
    if is_global && mentions(&["setting", "config", "configuration", "maintenance"]) {
        return Err("it would change how the application treats other requests");
    }
    let is_own = mentions(&["me", "self", "current", "profile"])
        || operation.method != "POST" && mentions(&["user", "account"]);
    if is_global && is_own {
        let mut is_required = false;
        operation.visit(|field| {
            if let crate::shape::Shape::Object(fields) = &mut field.shape {
                let is_credential =
                    |name: &str| words::is_user(name) || words::is_email(name) || words::is_password(name);
                is_required |= fields
                    .iter()
                    .any(|field| field.is_leaf() && is_credential(&field.name) && !field.is_optional);
                fields.retain(|field| !field.is_leaf() || !is_credential(&field.name));
            }
        });
        if is_required {
            return Err("it would change the account's login");
        }
    }
    Ok(())
}

/// Refuses to delete or overwrite what all requests share, such as the first entry of a list.
pub(crate) fn check_parents(operation: &Operation, ready: &[Operation]) -> Result<(), &'static str> {
    let chooses_id = !operation.makes.is_empty() && (operation.path.contains('{') || names_id(operation));
    let has_own_thing = chooses_id || operation.parents.iter().any(|parent| ready[*parent].is_write);
    if matches!(operation.method.as_str(), "PUT" | "PATCH") && !has_own_thing {
        return Err("each request would overwrite the previous one");
    }
    let in_path = operation.parts.iter().take_while(|(place, _)| *place == crate::operation::Place::Path);
    let subject =
        in_path.filter_map(|(_, field)| field.reference.as_ref()).last().or(operation.references().next());
    let Some(list) = subject.and_then(|subject| ready.get(*operation.parents.get(subject.parent)?)) else {
        return Ok(());
    };
    let removes = operation.method == "DELETE" || words::mentions(&operation.path, &["delete", "remove"]);
    let is_account = ["user", "member", "session", "token", "role", "admin"].contains(&list.makes.as_str());
    if operation.is_write && !list.is_write && (removes || is_account && operation.path.contains('{')) {
        return Err("it would delete or change something that no operation creates");
    }
    Ok(())
}

/// Whether the body names the thing, as in a PUT on a collection.
fn names_id(operation: &Operation) -> bool {
    operation.fields().iter().any(|field| words::is_identifier(&field.name))
}
