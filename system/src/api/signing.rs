//! `POST /v1/signed-addresses`: signs an address that needs no credential.

use super::Server;
use super::asked::Asked;
use super::checks::{self, Options, bad_request};
use super::credentials::Caller;
use super::error::ApiError;
use crate::auth::Address;
use crate::resize::Request;
use axum::extract::State;
use axum::http::{StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use serde_json::json;
use sim::time::wall_now;
use std::sync::Arc;
use std::time::Duration;

/// Maximum length of a request body.
const BODY_BYTES_MAX: u64 = 4096;

/// The address to sign.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Wish {
    method: String,
    /// Path and query, such as `/v1/resize?w=320`.
    address: String,
    /// Validity in seconds.
    seconds: u64,
}

/// `POST /v1/signed-addresses`: signs an address on behalf of the authenticated account.
pub(super) async fn sign(State(server): State<Arc<Server>>, asked: Asked) -> Response {
    let Asked { door, headers, body, .. } = asked;
    let answer = server.answer(&door, &headers, async |deadline, key| {
        let caller = server.authenticate(&headers, key.as_deref(), deadline).await?;
        let (Caller::Account(account), Some(edge)) = (caller, &server.edge) else {
            let text = "nobody is asked here who they are, so that no address has to be signed";
            return Err(ApiError::new(StatusCode::NOT_FOUND, "not-found", text));
        };
        let body = checks::body(body, BODY_BYTES_MAX, &headers, deadline).await?;
        let example = r#"{"method": "POST", "address": "/v1/resize?w=320", "seconds": 600}"#;
        let wish: Wish = serde_json::from_slice(&body)
            .map_err(|error| bad_request(format!("the body is JSON such as `{example}`: {error}")))?;
        let longest_s = server.address_for.as_secs();
        if !(1..=longest_s).contains(&wish.seconds) {
            return Err(bad_request(format!("`seconds` is a whole number from 1 to {longest_s}")));
        }
        let (path, query) = canonical(&wish.method, &wish.address)?;
        let options: Options = query.iter().flat_map(|query| pairs_of(query)).collect();
        let Some(signing) = edge.address_key(None, account, deadline).await? else {
            let text = "there is no key to sign addresses with yet: try again";
            return Err(ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", text));
        };
        // A key is valid for two periods after the last news that it is the newest.
        if edge.keys_age() + Duration::from_secs(wish.seconds) > server.address_for * 2 {
            let text = "this server's key may end before the address does: try again";
            return Err(ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "unavailable", text));
        }
        let expires_s = wall_now().as_secs() + wish.seconds;
        let address = Address { method: &wish.method, path: &path, options: &options, account, expires_s };
        let signature = signing.sign(&address).to_hex();
        let query = query.map_or_else(String::new, |query| format!("{query}&"));
        let number = signing.number;
        let signed =
            format!("{path}?{query}account={account}&expires={expires_s}&key={number}&signature={signature}");
        // The body contains a secret.
        let headers = [(header::CACHE_CONTROL, "no-store")];
        let body = json!({ "method": wish.method, "address": signed, "expires": expires_s });
        Ok((StatusCode::CREATED, headers, axum::Json(body)).into_response())
    });
    answer.await
}

/// Path and query in canonical form, without escapes.
///
/// # Errors
/// 400 if the route doesn't accept signed addresses.
fn canonical(method: &str, address: &str) -> Result<(String, Option<String>), ApiError> {
    let no_door = || {
        let doors =
            "`POST /v1/resize`, `POST /v1/jobs` and `GET /v1/jobs/{id}` can be signed, with their options";
        bad_request(doors)
    };
    let uri: Uri = address.parse().map_err(|_| no_door())?;
    if uri.authority().is_some() {
        return Err(no_door());
    }
    let options = checks::options(&uri)?;
    let path = uri.path();
    match (method, path) {
        ("POST", "/v1/resize" | "/v1/jobs") => {
            Ok((path.to_owned(), Some(Request::parse(options)?.canonical())))
        }
        ("GET", _) => {
            let key = path.strip_prefix("/v1/jobs/").filter(|key| checks::is_key(key)).ok_or_else(no_door)?;
            let wait = checks::wait(&options)?.as_secs();
            Ok((format!("/v1/jobs/{key}"), (wait > 0).then(|| format!("wait={wait}"))))
        }
        _ => Err(no_door()),
    }
}

/// The options of a query without escapes.
fn pairs_of(query: &str) -> impl Iterator<Item = (String, String)> + '_ {
    query
        .split('&')
        .filter_map(|pair| pair.split_once('='))
        .map(|(name, value)| (name.to_owned(), value.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn what_can_be_signed_has_one_spelling() {
        let spelt = |method, address| canonical(method, address).map_err(drop);
        let resize = |query: &str| Ok(("/v1/resize".to_owned(), Some(query.to_owned())));
        assert_eq!(spelt("POST", "/v1/resize?width=020&q=80"), resize("w=20&fit=scale-down&fmt=same&q=80"));
        assert_eq!(spelt("POST", "/v1/resize"), resize("fit=scale-down&fmt=same&q=80"));
        assert_eq!(
            spelt("GET", "/v1/jobs/7.1?wait=3"),
            Ok(("/v1/jobs/7.1".to_owned(), Some("wait=3".to_owned())))
        );
        assert_eq!(spelt("GET", "/v1/jobs/7.1"), Ok(("/v1/jobs/7.1".to_owned(), None)));
        for (method, address) in [
            ("GET", "/v1/resize?w=1"),
            ("POST", "/v1/jobs/7.1"),
            ("DELETE", "/v1/jobs/7.1"),
            ("GET", "/v1/jobs/a%2Fb"),
            ("GET", "/v1/usage/7"),
            ("POST", "http://elsewhere/v1/resize?w=1"),
            ("POST", "/v1/resize?w=0"),
            ("POST", "/v1/resize?account=8"),
            ("POST", ""),
        ] {
            assert_eq!(spelt(method, address), Err(()), "{method} {address}");
        }
    }

    proptest! {
        #[test]
        fn no_address_makes_signing_panic(method in "GET|POST|.{0,3}", address in "(/v1/(jobs|resize)?)?.{0,30}") {
            if let Ok((path, query)) = canonical(&method, &address) {
                // A canonical address parses back to itself.
                let again = query.as_ref().map_or_else(|| path.clone(), |query| format!("{path}?{query}"));
                prop_assert_eq!(canonical(&method, &again).ok(), Some((path.clone(), query)), "{}", again);
                let uri: Uri = again.parse().unwrap();
                prop_assert_eq!(uri.path(), path);
            }
        }
    }
}
