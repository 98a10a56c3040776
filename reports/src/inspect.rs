//! What `hogwash inspect` shows of a node while its run stands still.

pub(crate) mod debugger;
pub(crate) mod export;
pub(crate) mod files;
pub(crate) mod threads;

use serde_json::Value;
use sim::secrets::Mask;
use sim::text::harmless;

/// Prints lines for people or JSON lines, without secrets.
pub(crate) struct Printer {
    pub(crate) is_json: bool,
    pub(crate) mask: Mask,
}

impl Printer {
    /// Prints `text`, or `fields` as a JSON line of the type `kind`.
    pub(crate) fn line(&self, text: &str, kind: &str, mut fields: Value) {
        if !self.is_json {
            return self.text(text);
        }
        self.conceal(&mut fields);
        (fields["v"], fields["type"]) = (1.into(), kind.into());
        println!("{fields}");
    }

    /// Prints a line that only people get.
    pub(crate) fn text(&self, text: &str) {
        if !self.is_json {
            println!("{}", harmless(&self.mask.conceal(text)));
        }
    }

    fn conceal(&self, value: &mut Value) {
        match value {
            Value::String(text) => *text = self.mask.conceal(text).into_owned(),
            Value::Array(values) => values.iter_mut().for_each(|value| self.conceal(value)),
            Value::Object(fields) => fields.values_mut().for_each(|value| self.conceal(value)),
            _ => {}
        }
    }
}
