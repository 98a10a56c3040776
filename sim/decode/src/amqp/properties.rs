//! The properties of a message, and the table of its headers.

use crate::input::Fields;
use crate::text::lossy;
use crate::{MALFORMED, MAX_HEADERS, Step};

/// In the order of their flags.
pub(super) const NAMES: [&str; 13] = [
    "content_type",
    "content_encoding",
    "headers",
    "delivery_mode",
    "priority",
    "correlation_id",
    "reply_to",
    "expiration",
    "message_id",
    "timestamp",
    "type",
    "user_id",
    "app_id",
];
const MAX_DEPTH: usize = 8;

type Headers = Vec<(String, Vec<u8>)>;

#[derive(Default)]
pub(super) struct Properties {
    pub(super) id: Option<String>,
    /// Job queues put a task's name and ID in the headers. These are their readable runs.
    pub(super) text: String,
    /// The properties that are text, and the headers with nested ones as `outer.inner`.
    pub(super) headers: Headers,
}

impl Properties {
    /// A frame that was cut gives its first properties.
    pub(super) fn of(fields: Fields<'_>, with_headers: bool) -> Self {
        let mut properties = Self::default();
        let _ = properties.read(fields, with_headers);
        properties
    }

    fn read(&mut self, mut fields: Fields<'_>, with_headers: bool) -> Step {
        let flags = fields.big_endian(2)?;
        for (_, name) in (0..).zip(NAMES).filter(|(index, _)| flags >> (15 - index) & 1 == 1) {
            match name {
                "headers" => {
                    let bytes = fields.counted(4)?;
                    let runs = bytes[..bytes.len().min(crate::text::MAX_TEXT)].split(u8::is_ascii_control);
                    self.text = runs
                        .filter(|run| run.len() > 1)
                        .fold(String::new(), |text, run| text + " " + &lossy(run));
                    if with_headers {
                        let _ = table(Fields(bytes), "", 0, &mut self.headers);
                    }
                }
                "delivery_mode" | "priority" => drop(fields.byte()?),
                "timestamp" => drop(fields.bytes(8)?),
                _ => {
                    let value = fields.counted(1)?;
                    self.id = self.id.take().or_else(|| (name == "message_id").then(|| lossy(value)));
                    self.headers.extend(with_headers.then(|| (name.to_owned(), value.to_vec())));
                }
            }
        }
        Ok(())
    }
}

/// The arguments of a method, each with its text.
pub(super) fn arguments(fields: Fields<'_>) -> Headers {
    let mut all = Headers::new();
    let _ = table(fields, "", 0, &mut all);
    all
}

/// The number that `headers` have under `name`.
pub(super) fn number(headers: &Headers, name: &str) -> Option<u64> {
    lossy(&headers.iter().find(|(own, _)| own == name)?.1).parse().ok()
}

fn table(mut fields: Fields<'_>, prefix: &str, depth: usize, all: &mut Headers) -> Step {
    while !fields.0.is_empty() {
        let name = format!("{prefix}{}", lossy(fields.counted(1)?));
        value(&mut fields, &name, depth, all)?;
    }
    Ok(())
}

/// The types are RabbitMQ's: <https://www.rabbitmq.com/amqp-0-9-1-errata#section_3>.
fn value(fields: &mut Fields<'_>, name: &str, depth: usize, all: &mut Headers) -> Step {
    if depth > MAX_DEPTH || all.len() >= MAX_HEADERS {
        return Err(MALFORMED);
    }
    let text = match fields.byte()? {
        b'b' => fields.signed(1)?.to_string(),
        b's' | b'U' => fields.signed(2)?.to_string(),
        b'I' => fields.signed(4)?.to_string(),
        b'l' | b'L' | b'T' => fields.signed(8)?.to_string(),
        b'B' => fields.big_endian(1)?.to_string(),
        b'u' => fields.big_endian(2)?.to_string(),
        b'i' => fields.big_endian(4)?.to_string(),
        b't' => (fields.byte()? != 0).to_string(),
        b'f' => f32::from_bits(fields.big_endian(4)? as u32).to_string(),
        b'd' => f64::from_bits(fields.big_endian(8)?).to_string(),
        b'D' => return fields.bytes(5).map(drop),
        b'V' => return Ok(()),
        b'S' | b'x' => return fields.counted(4).map(|bytes| all.push((name.to_owned(), bytes.to_vec()))),
        b'F' => return table(Fields(fields.counted(4)?), &format!("{name}."), depth + 1, all),
        b'A' => {
            let mut items = Fields(fields.counted(4)?);
            while !items.0.is_empty() {
                value(&mut items, name, depth + 1, all)?;
            }
            return Ok(());
        }
        _ => return Err(MALFORMED),
    };
    all.push((name.to_owned(), text.into_bytes()));
    Ok(())
}
