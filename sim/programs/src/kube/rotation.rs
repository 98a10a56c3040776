//! The rotation of a database's password. The other values of its Secrets stay, such as its user and the rest of a URL.

use super::operator::rotated;
use crate::known_products::{Config, Instance, Login, Product, encoded};
use sim::stack::Deployment;

/// That of the database `role`.
pub(super) fn login(deployment: &Deployment, role: &str) -> Option<Login> {
    let key = |key: &str| deployment.program(role, key).unwrap_or_default();
    let login = Instance { product: Product::of_role(key)?, config: Config::of_role(key) }.login();
    login.filter(|login| !login.password.is_empty())
}

/// The `text` of the variable or file `name`, with the new password.
pub(super) fn apply(Login { user, password, database }: &Login, name: &str, text: &str) -> String {
    if text.trim_end() == password {
        // In a test, all three may be `postgres`.
        let is_other = [user, database].contains(&password) && sim::secrets::is_harmless(name, "0");
        return if is_other { text.to_owned() } else { rotated(text) };
    }
    let encoded = encoded(password);
    // Those of URLs and of `.pgpass`.
    let places = [
        (":".to_owned(), &encoded, "@"),
        (":".to_owned(), password, "@"),
        (format!(":{user}:"), password, "\n"),
    ]
    .into_iter();
    let keys = ["assword=", "ASSWORD=", "assword: ", "assword = ", "ASSWORD = ", "assword\": ", "assword\":"]
        .into_iter();
    let fields = keys.flat_map(|key| ["", "\"", "'"].map(|quote| (format!("{key}{quote}"), password, "")));
    places.chain(fields).fold(text.to_owned(), |text, (start, old, end)| {
        text.replace(&format!("{start}{old}{end}"), &format!("{start}{}{end}", rotated(old)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_password_changes() {
        let login = Login { user: "app".to_owned(), password: "app".to_owned(), database: "app".to_owned() };
        for (name, old, new) in [
            ("DB_PASSWORD", "app", "newapp"),
            ("a.yaml", "password: 'app'", "password: 'newapp'"),
            (".pgpass", "db:5432:app:app:app\n", "db:5432:app:app:newapp\n"),
            ("DB_USER", "app", "app"),
            ("URL", "postgres://app:app@db/app", "postgres://app:newapp@db/app"),
            ("DSN", "user=app password=app", "user=app password=newapp"),
        ] {
            assert_eq!(apply(&login, name, old), new);
        }
    }
}
