//! Finds passwords and tokens in HTTP, so that they are hidden in all calls, also where nobody has declared them.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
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
                "authorization" | "proxy-authorization" => {
                    self.0.extend(basic_password(value).map(|password| (password, true)));
                    value.rsplit(' ').take(1).collect()
                }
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
            let shapes = [value.to_owned(), without_percents(value), without_escapes(value)];
            self.0.extend(shapes.map(|value| (value, is_password)));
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

fn basic_password(header: &str) -> Option<String> {
    let (_, login) = header.split_once(' ').filter(|(scheme, _)| scheme.eq_ignore_ascii_case("basic"))?;
    let login = String::from_utf8(STANDARD.decode(login.trim()).ok()?).ok()?;
    Some(login.split_once(':')?.1.to_owned())
}

/// `text` without the secrets of `mask`, also where a form, JSON or SQL has escaped them in a way that the mask doesn't know.
pub(super) fn conceal(mask: &Mask, text: &str) -> String {
    let conceal_decoded = |text: String, decode: fn(&str) -> String| {
        let decoded = decode(&text);
        Some(mask.conceal(&decoded).into_owned()).filter(|concealed| *concealed != decoded).unwrap_or(text)
    };
    let decoders: [fn(&str) -> String; 2] = [without_percents, without_escapes];
    decoders.into_iter().fold(mask.conceal(text).into_owned(), conceal_decoded)
}

fn without_percents(text: &str) -> String {
    percent_encoding::percent_decode_str(&text.replace('+', " ")).decode_utf8_lossy().into_owned()
}

/// `text` without doubled quotation marks, backslashes, and JSON's numbers for letters.
fn without_escapes(text: &str) -> String {
    let text = text.replace("''", "'");
    let (mut units, mut rest) = (Vec::new(), text.as_str());
    while let Some((before, after)) = rest.split_once('\\') {
        units.extend(before.encode_utf16());
        let number =
            after.strip_prefix('u').and_then(|digits| u16::from_str_radix(digits.get(..4)?, 16).ok());
        let unit = number.or_else(|| after.starts_with('\\').then_some(u16::from(b'\\')));
        units.extend(unit);
        rest = &after[if number.is_some() { 5 } else { usize::from(unit.is_some()) }..];
    }
    String::from_utf16_lossy(&units) + rest
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_hidden_however_it_is_escaped() {
        let mut mask = Mask::default();
        mask.add("A", "it's caf\u{e9}/1", true);
        for escaped in ["it''s caf\u{e9}/1", "it%27s+caf%c3%a9%2f1", r"it\'s caf\u00e9\/1"] {
            assert_eq!(conceal(&mask, &format!("a {escaped} b")), "a {secret:A} b");
        }
        assert_eq!(
            conceal(&mask, r"1+1 %41 '' \u0041"),
            r"1+1 %41 '' \u0041",
            "other texts stay as they are"
        );
    }

    #[test]
    fn what_logs_in_is_hidden_wherever_it_turns_up() {
        let mut passwords = Passwords::default();
        let headers = [
            ("authorization", "Bearer eyJ1.eyJ2.c2ln"),
            ("authorization", "Basic YW5uOnB1bWE="),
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
        let text = "ann k1 null: 'tiger' 'p@ss word' p%40ss+word lion puma t0k3n eyJ1.eyJ2.c2ln session:s3ss10n-1d k-123456789";
        let hidden =
            passwords.added_to(Mask::default(), &[text]).conceal(text).replace("{secret:traffic}", "*");
        assert_eq!(hidden, "ann k1 null: '*' '*' * * * * * session:* *");
    }
}
