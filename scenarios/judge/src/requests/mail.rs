//! The mails that the application has sent, as the HTTP interfaces of Mailpit and MailHog show them.

use decode::{HttpRequest, HttpResponse};
use serde_json::{Value, json};

/// Where both listen.
pub(crate) const PORT: u16 = 8025;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Mail {
    pub(crate) to: Vec<String>,
    from: String,
    subject: String,
    pub(crate) text: String,
    pub(crate) html: String,
}

fn addresses(text: &str) -> impl Iterator<Item = String> {
    text.split([' ', ',', '<', '>', '"']).filter(|word| word.contains('@')).map(str::to_owned)
}

impl Mail {
    /// From the text of its call, which has the headers of each part before its body.
    pub(crate) fn of(call: &str) -> Self {
        let (head, body) = call.split_once("\n\n").unwrap_or((call, ""));
        let header = |wanted: &str| {
            let mut headers = head.lines().filter_map(|line| line.split_once(':'));
            headers.find(|(name, _)| name.eq_ignore_ascii_case(wanted)).map_or("", |(_, value)| value.trim())
        };
        let (from, subject) =
            (addresses(header("from")).next().unwrap_or_default(), header("subject").to_owned());
        let mut mail = Self { to: addresses(header("to")).collect(), from, subject, ..Self::default() };
        let (mut media, mut is_in_head) = (header("content-type").to_lowercase(), false);
        for line in body.lines() {
            match line.split_once(':').filter(|(name, _)| name.to_lowercase().starts_with("content-")) {
                Some((name, value)) if name.eq_ignore_ascii_case("content-type") => {
                    (media, is_in_head) = (value.trim().to_lowercase(), true)
                }
                Some(_) => is_in_head = true,
                None if is_in_head => is_in_head = !line.is_empty(),
                None if media.starts_with("text/html") => mail.html.extend([line, "\r\n"]),
                None if media.is_empty() || media.starts_with("text/") => mail.text.extend([line, "\r\n"]),
                None => {}
            }
        }
        mail
    }

    /// Whether it has all terms of a search, such as `to:ann@example.com subject:"Your code"`.
    fn matches(&self, query: &str) -> bool {
        let mut is_quoted = false;
        let mut terms = query.split(|letter| {
            is_quoted ^= letter == '"';
            letter == ' ' && !is_quoted
        });
        terms.all(|term| {
            let (text, wanted) = match term.split_once(':') {
                Some(("to", wanted)) => (self.to.join(" "), wanted),
                Some(("from", wanted)) => (self.from.clone(), wanted),
                Some(("subject", wanted)) => (self.subject.clone(), wanted),
                _ => ([&*self.to.join(" "), &self.subject, &self.text, &self.html].join(" "), term),
            };
            text.to_lowercase().contains(&wanted.trim_matches('"').to_lowercase())
        })
    }

    fn in_mailpit(&self, id: usize) -> Value {
        let person = |address: &String| json!({"Name": "", "Address": address});
        let to = Vec::from_iter(self.to.iter().map(person));
        let snippet = crate::fields::cut(&Vec::from_iter(self.text.split_whitespace()).join(" "), 200);
        json!({"ID": id.to_string(), "From": person(&self.from), "To": to, "Subject": self.subject, "Snippet": snippet, "Text": self.text, "HTML": self.html})
    }

    fn in_mailhog(&self, id: usize) -> Value {
        let headers = json!({"From": [self.from], "To": [self.to.join(", ")], "Subject": [self.subject]});
        json!({"ID": id.to_string(), "Content": {"Headers": headers, "Body": format!("{}{}", self.text, self.html)}})
    }
}

/// Whether `request` is for the mailbox.
pub(crate) fn is_asked(request: &HttpRequest) -> bool {
    request.header("host").is_some_and(|host| host.ends_with(&format!(":{PORT}")))
}

/// The answer of a mailbox with these `mails`, of which the latest is last.
pub(crate) fn answer(mails: &mut Vec<Mail>, request: &HttpRequest) -> HttpResponse {
    let query = form_urlencoded::parse(request.target.split_once('?').unwrap_or_default().1.as_bytes());
    let query = query.into_iter().find(|(name, _)| name == "query").unwrap_or_default().1;
    let found = || mails.iter().enumerate().rev().filter(|(_, mail)| mail.matches(&query));
    let one = |id: &str| found().find(|(index, _)| id == "latest" || id == index.to_string());
    let body = match Vec::from_iter(super::path(request).split('/'))[1..] {
        _ if request.method == "DELETE" => Some(String::new()),
        ["api", "v1", "messages" | "search"] => {
            let all = Vec::from_iter(found().map(|(id, mail)| mail.in_mailpit(id)));
            Some(json!({"total": mails.len(), "messages_count": all.len(), "count": all.len(), "messages": all}).to_string())
        }
        ["api", "v1", "message", id] => one(id).map(|(id, mail)| mail.in_mailpit(id).to_string()),
        ["api", "v2", "messages" | "search"] => {
            let all = Vec::from_iter(found().map(|(id, mail)| mail.in_mailhog(id)));
            Some(json!({"total": all.len(), "count": all.len(), "items": all}).to_string())
        }
        ["view", file] => file.split_once('.').and_then(|(id, kind)| {
            one(id).map(|(_, mail)| if kind == "txt" { &mail.text } else { &mail.html }.clone())
        }),
        _ => None,
    };
    if request.method == "DELETE" {
        mails.clear();
    }
    HttpResponse {
        status: if body.is_some() { 200 } else { 404 },
        headers: Vec::new(),
        body: body.unwrap_or("no such mail".to_owned()).into(),
    }
}
