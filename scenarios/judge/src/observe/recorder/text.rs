//! Makes calls and requests short enough to read, with the values that matter, and without secrets.

use crate::timeline::{End, Event, Kind};
use decode::{Call, Protocol};
use sim::secrets::password_fields;
use std::collections::BTreeSet;

const LETTERS_MAX: usize = 130;
/// The most letters of a list of columns or of assignments.
const LIST_MAX: usize = 50;
/// Shorter secrets are hidden only beside their names.
const SECRET_MIN: usize = 4;

pub(super) fn of_call(call: &Call) -> String {
    match call.protocol {
        Protocol::Postgres | Protocol::Mysql => with_parameters(&call.text),
        Protocol::Redis => call.text.clone(),
        Protocol::Http
        | Protocol::Amqp
        | Protocol::Smtp
        | Protocol::Mongodb
        | Protocol::Nats
        | Protocol::Kafka => {
            format!("{} {}", call.action, call.text)
        }
    }
}

/// A statement with its values in place of `$1` or `?`, if it is clear which is which.
fn with_parameters(text: &str) -> String {
    let Some((statement, values)) = text.split_once(" -- ") else { return text.to_owned() };
    let values = Vec::from_iter(values.split(", ").map(|value| match value.parse::<f64>() {
        Err(_) if value != "NULL" => format!("'{value}'"),
        _ => value.to_owned(),
    }));
    let (mut parts, mut highest) = (statement.split(['$', '?']), 0);
    let mut filled = parts.next().unwrap_or_default().to_owned();
    for (position, part) in (1..).zip(parts) {
        let rest = part.trim_start_matches(|letter: char| letter.is_ascii_digit());
        let number: usize = part[..part.len() - rest.len()].parse().unwrap_or(position);
        highest = highest.max(number);
        filled.extend([values.get(number.wrapping_sub(1)).map_or("?", String::as_str), rest]);
    }
    // Values that can't be put beside their names might be secrets.
    if highest == values.len() { filled } else { statement.to_owned() }
}

/// `events` with short texts. The `wrong` columns are kept first.
pub(super) fn shortened(mut events: Vec<Event>, wrong: &[&str]) -> Vec<Event> {
    let secrets = |text: &str| {
        let fields = password_fields(text).filter(|(name, value)| {
            !name.eq_ignore_ascii_case("key") && !["", "null", "NULL", "true", "false"].contains(value)
        });
        Vec::from_iter(
            fields
                .map(|(_, value)| value.to_owned())
                .filter(|value| !value.starts_with(['$', '?', '{', '('])),
        )
    };
    let all = BTreeSet::from_iter(events.iter().flat_map(|event| secrets(&event.text)));
    let clean = |text: &str| {
        let known = all.iter().filter(|secret| secret.len() >= SECRET_MIN).cloned();
        let text = sim::node::with_mask(|mask| mask.conceal(text).into_owned());
        let own = secrets(&text);
        let text = known.fold(text, |text, secret| text.replace(&secret, "***"));
        let framed = |text: String, secret: &String| {
            let hide = |text: String, mark| text.replace(&format!("{mark}{secret}"), &format!("{mark}***"));
            ['"', '\'', '='].into_iter().fold(text, hide)
        };
        let text = own.iter().filter(|secret| secret.len() < SECRET_MIN).fold(text, framed);
        cut(&statement(&Vec::from_iter(text.split_whitespace()).join(" "), wrong))
    };
    // A fault names its step, and has no values.
    for event in events.iter_mut().filter(|event| event.kind != Kind::Fault) {
        event.text = clean(&event.text);
        if let Some(End::Failed(error)) = event.call.as_mut().map(|call| &mut call.end) {
            *error = clean(error);
        }
    }
    events
}

fn cut(text: &str) -> String {
    let letters = text.chars().map(|letter| if letter.is_control() { '\u{fffd}' } else { letter });
    letters.take(LETTERS_MAX).chain(text.chars().nth(LETTERS_MAX).map(|_| '…')).collect()
}

/// An SQL statement without what an ORM adds. Other texts stay as they are.
fn statement(text: &str, wrong: &[&str]) -> String {
    let verb = text.split(' ').next().unwrap_or_default().to_ascii_lowercase();
    // Those of HTTP and MongoDB begin alike.
    let is_other = text[verb.len()..].trim_start().starts_with(['/', '{']);
    if !["select", "insert", "update", "delete"].contains(&verb.as_str()) || is_other {
        return text.to_owned();
    }
    let lower = text.to_ascii_lowercase();
    let has_join = lower.contains(" join ")
        || lower.contains("excluded.")
        || lower.matches(" from ").count() > usize::from(verb != "update");
    let outside_values = |(index, part): (usize, &str)| match index % 2 {
        0 => plain_names(part, has_join),
        _ => part.to_owned(),
    };
    let text = Vec::from_iter(text.split('\'').enumerate().map(outside_values)).join("'");
    let lower = text.to_ascii_lowercase();
    let between = |start: &str, end: &str| {
        let from = lower.find(start)? + start.len();
        Some(from..from + lower[from..].find(end)?).filter(|list| list.len() > LIST_MAX)
    };
    let (list, short) = match verb.as_str() {
        "select" => (between("select ", " from "), "…".to_owned()),
        "insert" => (between(" (", ") values"), "…".to_owned()),
        _ => {
            let list = between(" set ", " where ");
            let all = list.clone().map_or("", |list| &text[list]);
            (list, assignments(all, wrong))
        }
    };
    list.map_or(text.clone(), |list| [&text[..list.start], &short, &text[list.end..]].concat())
}

/// Without quotation marks and casts, and without the table of each column unless the statement `has_join`.
fn plain_names(text: &str, has_join: bool) -> String {
    let text = text.replace(['"', '`'], "");
    let is_name = |letter: char| letter.is_alphanumeric() || letter == '_';
    let mut plain = String::new();
    for part in text.split_inclusive('.') {
        let before = part.strip_suffix('.').map(|rest| rest.trim_end_matches(is_name));
        let is_table = |before: &&str| !has_join && part[before.len()..].starts_with(char::is_alphabetic);
        plain.push_str(before.filter(is_table).unwrap_or(part));
    }
    let mut casts = plain.split("::");
    casts.next().into_iter().chain(casts.map(|cast| cast.trim_start_matches(is_name))).collect()
}

/// Those of `all` whose column is `wrong`, or else the first.
fn assignments(all: &str, wrong: &[&str]) -> String {
    let (mut depth, mut is_quoted) = (0, false);
    let is_end = |letter| {
        is_quoted ^= letter == '\'';
        depth += if is_quoted { 0 } else { i32::from(letter == '(') - i32::from(letter == ')') };
        letter == ',' && depth == 0 && !is_quoted
    };
    let all = Vec::from_iter(all.split(is_end).map(str::trim));
    let is_named = |one: &&str| one.split_once('=').is_some_and(|(name, _)| wrong.contains(&name.trim()));
    let mut kept = Vec::from_iter(all.iter().copied().filter(is_named));
    kept.extend(all.first().filter(|_| kept.is_empty()));
    kept.extend((kept.len() < all.len()).then_some("…"));
    kept.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_statement_keeps_its_condition_and_the_column_that_is_wrong() {
        let short = |text: &str| statement(&with_parameters(text), &["stock"]);
        let columns = r#""t"."id", "t"."title", "t"."stock", "t"."created_at", "t"."updated_at", "t"."owner_id", "t"."price""#;
        assert_eq!(
            short(&format!(r#"SELECT {columns} FROM "t" WHERE "t"."id" = $1 AND a = $2::text -- 7, x."y""#)),
            r#"SELECT … FROM t WHERE id = 7 AND a = 'x."y"'"#
        );
        assert_eq!(
            short("UPDATE t SET title = 'a very long title of a thing', price = 1.5, stock = 1 WHERE id = 7"),
            "UPDATE t SET stock = 1, … WHERE id = 7"
        );
        assert_eq!(short("INSERT INTO t VALUES (?, ?) -- a, b, c"), "INSERT INTO t VALUES (?, ?)");
        for whole in [
            "DELETE /a.json",
            r#"insert {"to": "ann@example.com"}"#,
            "UPDATE a SET n = 1 FROM b WHERE a.id = b.id",
            "INSERT INTO t VALUES (1) ON CONFLICT DO UPDATE SET n = t.n + EXCLUDED.n",
        ] {
            assert_eq!(short(whole), whole);
        }
    }

    #[test]
    fn a_password_of_a_request_is_hidden_in_its_calls_too() {
        let texts = sim::world::block_on(0, async {
            let event = |text: &str| Event { text: text.to_owned(), ..Event::default() };
            let events =
                [r#"POST /users {"password": "tiger"}"#, "INSERT INTO users VALUES ('ann', 'tiger')"];
            Vec::from_iter(shortened(events.map(event).into(), &[]).into_iter().map(|event| event.text))
        });
        assert_eq!(texts, [r#"POST /users {"password": "***"}"#, "INSERT INTO users VALUES ('ann', '***')"]);
    }
}
