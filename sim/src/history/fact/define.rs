//! Makes [`Fact`](super::Fact) from its table, with its text and its encoding.

macro_rules! facts {
    ($($(#[doc = $doc:literal])+ $name:ident = $code:literal $word:literal { $($(#[doc = $field_doc:literal])+ $field:ident: $type:ty),* $(,)? })+) => {
        /// A fact: something that happened.
        #[derive(Clone, Debug, PartialEq, Eq)]
        pub enum Fact {
            $($(#[doc = $doc])+ $name { $($(#[doc = $field_doc])+ $field: $type),* },)+
        }

        impl Fact {
            /// The names of all facts.
            pub const WORDS: &'static [&'static str] = &[$($word),+];

            /// Its name, as in reports and JSON lines.
            pub fn word(&self) -> &'static str {
                match self { $(Self::$name { .. } => $word,)+ }
            }

            /// The field names of the fact with this word; `None` if there is no such fact.
            pub fn fields_of(word: &str) -> Option<&'static [&'static str]> {
                match word {
                    $($word => Some(&[$(stringify!($field)),*]),)+
                    _ => None,
                }
            }

            /// Parses a fact from the output of [`Fact::word`] and [`Fact::fields`]; `None` if the fact or a
            /// field is unknown, missing or invalid.
            pub fn from_fields(word: &str, fields: &[(String, String)]) -> Option<Self> {
                let field = |name: &str| {
                    let mut values = fields.iter().filter(|(field, _)| field == name).map(|(_, value)| value.as_str());
                    values.next().filter(|_| values.next().is_none())
                };
                let fact = match word {
                    $($word => Self::$name { $($field: <$type as Show>::read(field(stringify!($field))?)?),* },)+
                    _ => return None,
                };
                (Self::fields_of(word)?.len() == fields.len()).then_some(fact)
            }

            /// Names and values of its fields.
            pub fn fields(&self) -> Vec<(&'static str, String)> {
                match self { $(Self::$name { $($field),* } => vec![$((stringify!($field), $field.show())),*],)+ }
            }

            /// Calls `change` with the name and the value of each field that is a text.
            pub(crate) fn change_texts(&mut self, change: &mut dyn FnMut(&str, &mut String)) {
                let mut visit = |name: &str, field: &mut dyn std::any::Any| field.downcast_mut().map(|text| change(name, text));
                match self { $(Self::$name { $($field),* } => { $(visit(stringify!($field), $field);)* })+ }
            }

            pub(super) fn put_fields(&self, bytes: &mut Vec<u8>) {
                match self { $(Self::$name { $($field),* } => { bytes.push($code); $($field.put(bytes);)* })+ }
            }

            pub(super) fn take_fields(bytes: &mut &[u8]) -> Result<Self, Malformed> {
                match u8::take(bytes)? {
                    $($code => Ok(Self::$name { $($field: <$type as Wire>::take(bytes)?),* }),)+
                    other => Err(Malformed::Kind(other)),
                }
            }
        }
    };
}

pub(super) use facts;
