//! Templates for the values of a request.

use crate::text::Wording;
use crate::{Numbers, is_default};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Enough for a few things at the usual price.
pub(crate) const PLENTY: f64 = 100_000.0;

/// A parameter, a body, or a value inside one.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Field {
    /// The item of a list has the list's name.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) name: String,
    pub(crate) shape: Shape,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) is_optional: bool,
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) is_omitted: bool,
    /// The description's example or default, as JSON.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) example: Option<String>,
    /// If set, the value is another thing's ID, and the shape only gives its type.
    #[serde(default, skip_serializing_if = "is_default")]
    pub(crate) reference: Option<Reference>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Shape {
    /// Constants as JSON. The first is sent, the others are alternatives.
    Choice(Vec<String>),
    Text(Wording),
    Number(Range),
    /// An integer ID that the client chooses.
    Serial,
    /// The idempotency key.
    Key,
    /// An upload with this extension.
    File(String),
    List(Box<Field>, usize),
    /// A recorded list, whose items may differ. Only plans of older versions have it.
    Tuple(Vec<Field>),
    Object(Vec<Field>),
}

/// The valid values of a number.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Range {
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) min: Option<f64>,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) max: Option<f64>,
    /// Values are multiples of this; of 1 if there is none.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) step: Option<f64>,
    pub(crate) usual: f64,
    /// Sent as a string, as decimals often are.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) is_quoted: bool,
    /// Whether it is a [timer](crate::timers), and so stays as it is when amounts change.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) is_timer: bool,
}

/// Says which thing a field identifies.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Reference {
    /// What the thing's operation makes.
    pub(crate) kind: String,
    /// Tells two things of one kind apart, such as `from` and `to`.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) role: String,
    /// The parent that is the thing, or descends from it.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) parent: usize,
    /// Where the ID is. If unknown, it is found by its name.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) source: Option<Source>,
    /// How many of the likeliest IDs to skip.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) rank: usize,
}

/// A place in an exchange.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Source {
    /// A JSON pointer into the answer.
    Answer(String),
    /// A segment of the answer's `location`.
    Location(usize),
    /// A segment of the request's path.
    Path(usize),
    /// A JSON pointer into the request's body.
    Sent(String),
}

impl Field {
    pub(crate) fn new(name: &str, shape: Shape) -> Self {
        Self {
            name: name.into(),
            shape,
            is_optional: false,
            is_omitted: false,
            example: None,
            reference: None,
        }
    }

    pub(crate) fn is_leaf(&self) -> bool {
        !matches!(self.shape, Shape::List(..) | Shape::Tuple(_) | Shape::Object(_))
    }

    /// The field itself, or the item of a list.
    pub(crate) fn item(&self) -> &Self {
        if let Shape::List(item, _) = &self.shape { item.item() } else { self }
    }

    /// Collects this field and those inside it, as far as they are sent.
    pub(crate) fn collect<'a>(&'a self, found: &mut Vec<&'a Self>) {
        if self.is_omitted {
            return;
        }
        found.push(self);
        match &self.shape {
            Shape::List(item, _) => item.collect(found),
            Shape::Tuple(fields) | Shape::Object(fields) => {
                fields.iter().for_each(|field| field.collect(found))
            }
            _ => {}
        }
    }

    /// Visits this field and all inside it, each with the name of the object that holds it.
    pub(crate) fn visit(&mut self, holder: &str, visitor: &mut impl FnMut(&mut Self, &str)) {
        visitor(self, holder);
        match &mut self.shape {
            Shape::List(item, _) => item.visit(holder, visitor),
            Shape::Tuple(items) => items.iter_mut().for_each(|item| item.visit(holder, visitor)),
            Shape::Object(fields) => fields.iter_mut().for_each(|field| field.visit(&self.name, visitor)),
            _ => {}
        }
    }
}

impl Shape {
    pub(crate) fn fixed(value: &Value) -> Self {
        Self::Choice(vec![value.to_string()])
    }
}

impl Range {
    /// The valid value that is closest to the wanted one.
    pub(crate) fn value(&self, numbers: Numbers) -> Value {
        const SLACK: f64 = 1e-9;
        let step = self.step.unwrap_or(1.0);
        let (min, max) = (self.min.unwrap_or(f64::MIN), self.max.unwrap_or(f64::MAX));
        let (least, most) = ((min / step - SLACK).ceil(), (max / step + SLACK).floor());
        let wanted = match numbers {
            _ if self.is_timer => self.usual,
            Numbers::Plenty if self.usual > 1.0 => self.usual.max(PLENTY),
            Numbers::Usual | Numbers::Plenty => self.usual,
            Numbers::Scarce => 1.0,
        };
        let number = if least > most {
            min.midpoint(max)
        } else {
            ((wanted / step - SLACK).ceil().clamp(least, most) * step / SLACK).round() / 1e9
        };
        let is_whole = (number - number.round()).abs() < SLACK * number.abs().max(1.0) && number.abs() < 9e18;
        let value = if is_whole { Value::from(number.round() as i64) } else { Value::from(number) };
        if self.is_quoted { value.to_string().into() } else { value }
    }
}
