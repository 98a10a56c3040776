//! Finds passwords and tokens in HTTP, so that they are hidden in all calls, also where nobody has declared them.

use decode::{HttpRequest, HttpResponse};
use sim::secrets::{Mask, is_harmless, password_fields};
use std::collections::BTreeSet;

/// Values, each with whether it is hidden even if it is a plain word.
#[derive(Default)]
pub(super) struct Passwords(BTreeSet<(String, bool)>);

impl Passwords {
    pub(super) fn read_request(&mut self, request: &HttpRequest) {
        self.read_fields(&request.target);
        self.read(&request.headers, &request.body);
    }

    pub(super) fn read_response(&mut self, response: &HttpResponse) {
        self.read(&response.headers, &response.body);
    }

    fn read(&mut self, headers: &[(String, String)], body: &[u8]) {
        for (name, value) in headers {
            let values: Vec<&str> = match name.as_str() {
                "authorization" | "proxy-authorization" => value.rsplit(' ').take(1).collect(),
                "cookie" | "set-cookie" => {
                    let cookies = value.split(';').take(if name == "cookie" { usize::MAX } else { 1 });
                    cookies.filter_map(|cookie| Some(cookie.split_once('=')?.1)).collect()
                }
                _ if name.contains("idempotency") || is_harmless(name, "0") => Vec::new(),
                _ => vec![value],
            };
            self.0.extend(values.into_iter().map(|value| (value.to_owned(), false)));
        }
        // A part of a form becomes a field.
        self.read_fields(&String::from_utf8_lossy(body).replace("\"\r\n\r\n", "=").replace('\r', ""));
    }

    fn read_fields(&mut self, text: &str) {
        for (name, value) in
            password_fields(text).filter(|(_, value)| !["", "null", "true", "false"].contains(value))
        {
            // A field `key` is more often that of a store.
            let is_password = !name.eq_ignore_ascii_case("key");
            let decoded =
                form_urlencoded::parse(value.as_bytes()).next().map(|(decoded, _)| decoded.into_owned());
            self.0.extend(decoded.into_iter().chain([value.to_owned()]).map(|value| (value, is_password)));
        }
    }

    /// `mask` with those that may be in `texts`. A run may have thousands.
    pub(super) fn added_to(&self, mut mask: Mask, texts: &[&str]) -> Mask {
        for (value, is_password) in &self.0 {
            // No encoding but Base64 changes letters and digits.
            let words = value.split(|letter: char| !letter.is_ascii_alphanumeric());
            let longest = words.max_by_key(|word| word.len()).unwrap_or_default();
            if texts.iter().any(|text| text.contains(longest)) {
                mask.add("traffic", value, *is_password);
            }
        }
        mask
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_logs_in_is_hidden_wherever_it_turns_up() {
        let mut passwords = Passwords::default();
        let headers = [
            ("authorization", "Bearer eyJ1.eyJ2.c2ln"),
            ("cookie", "a=b; sid=s3ss10n-1d"),
            ("x-api-key", "k-123456789"),
        ];
        for (target, body) in [
            (
                "/login?access_token=t0k3n",
                r#"{"user": "ann", "password": "tiger", "key": "k1", "token": null}"#,
            ),
            ("/login", "user=bob&pass=p%40ss+word"),
            ("/login", "--b\r\nContent-Disposition: form-data; name=\"password\"\r\n\r\nlion\r\n--b--"),
        ] {
            let headers = headers.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
            passwords.read_request(&HttpRequest {
                target: target.to_owned(),
                headers,
                body: body.into(),
                ..HttpRequest::default()
            });
        }
        let text = "ann k1 null: 'tiger' 'p@ss word' p%40ss+word lion t0k3n eyJ1.eyJ2.c2ln session:s3ss10n-1d k-123456789";
        let hidden =
            passwords.added_to(Mask::default(), &[text]).conceal(text).replace("{secret:traffic}", "*");
        assert_eq!(hidden, "ann k1 null: '*' '*' * * * * session:* *");
    }
}
