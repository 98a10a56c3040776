//! Adds the stand-in for outside services, if the services name any.

use super::Project;
use super::write::quoted;

/// The key of `x-hogwash`: `true`, `false`, or the file with the answers.
pub(super) const KEY: &str = "outside";

/// The role's table, or nothing.
pub(super) fn table(project: &Project) -> String {
    let given =
        project.workload.iter().find(|(key, _)| key == KEY).map(|(_, value)| value.trim_matches(['"', '\'']));
    let own = project.services.iter().flat_map(|service| service.aliases.iter().chain([&service.name]));
    let own: Vec<_> = own.chain(project.absent.iter().flat_map(|(names, _)| names)).collect();
    let mut named = project.services.iter().flat_map(|service| {
        let variables = service.environment.iter().flat_map(|(name, value)| hosts(name, value));
        variables.chain(service.command.iter().flat_map(|word| hosts("", word)))
    });
    let is_named =
        named.any(|host| is_public(host) && own.iter().all(|name| !name.eq_ignore_ascii_case(host)));
    let answers = match given {
        None if !is_named && project.mail_hosts.is_empty() => return String::new(),
        Some("false") => return String::new(),
        None | Some("true") => String::new(),
        Some(file) => {
            let path = std::path::absolute(project.path.with_file_name(file)).unwrap_or_default();
            format!("answers = {}\n", quoted(&path.display().to_string()))
        }
    };
    let is_taken = project.services.iter().any(|service| service.role() == KEY);
    let role = if is_taken { "outside-services" } else { KEY };
    let aliases = (!project.mail_hosts.is_empty())
        .then(|| format!("aliases = {}\n", quoted(&project.mail_hosts.join(" "))));
    let aliases = aliases.unwrap_or_default();
    format!(
        "\n# Answers HTTP, HTTPS and SMTP for every host name outside the system.\n[nodes.{role}]\noutside = true\n{aliases}{answers}"
    )
}

/// The hosts of the web and mail URLs in `value`, and the value itself if the variable names a mail server.
fn hosts<'a>(variable: &str, value: &'a str) -> Vec<&'a str> {
    let has = |words: &[&str]| words.iter().any(|word| variable.to_uppercase().contains(word));
    let urls = value.match_indices("://").filter_map(|(at, _)| {
        let scheme = value[..at].rsplit(|c: char| !c.is_ascii_alphabetic() && c != '+').next()?;
        (scheme.starts_with("http") || scheme.starts_with("smtp")).then(|| &value[at + 3..])
    });
    let mail =
        (has(&["SMTP", "MAIL"]) && has(&["HOST", "SERVER", "RELAY", "SMTP_ADDR"]) && !value.contains('@'))
            .then_some(value);
    let host = |rest: &'a str| {
        let authority = rest.split(['/', '?', ' ', ',']).next()?.rsplit('@').next()?;
        authority.split(|c: char| !c.is_ascii_alphanumeric() && c != '-' && c != '.').next()
    };
    urls.chain(mail).filter_map(host).collect()
}

fn is_public(host: &str) -> bool {
    host.rsplit_once('.').is_some_and(|(_, top)| {
        top.starts_with(|c: char| c.is_ascii_alphabetic())
            && !["localhost", "local", "localdomain"].contains(&top)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_public_web_and_mail_hosts_count() {
        let public =
            |name, value| hosts(name, value).into_iter().filter(|host| is_public(host)).collect::<Vec<_>>();
        assert_eq!(public("", "--pay=https://key:x@api.pay.example:443/v1"), ["api.pay.example"]);
        assert_eq!(public("EMAIL_HOST", "smtp.mail.example:587"), ["smtp.mail.example"]);
        for (name, value) in [
            ("API", "http://api:80/a.b http://127.0.0.1 http://app.localhost"),
            ("DATABASE_URL", "postgres://db.example.com/x"),
            ("EMAIL_HOST_USER", "me@example.com"),
            ("FILE", "settings.py"),
        ] {
            assert_eq!(public(name, value), [""; 0]);
        }
    }
}
