//! A record of a log, as the readers of all formats produce it.

use super::mapping::Pairs;
use super::spellings;
use jiff::Timestamp;
use serde::de::{MapAccess, Visitor};
use serde::{Deserialize, Deserializer};
use std::fmt;

/// Fields that have not been interpreted yet.
#[derive(Clone, Default)]
pub struct Record {
    pub pairs: Pairs,
    /// The values in `pairs` that may stand for null. Only formats without a null of their own have any.
    pub null_words: Vec<String>,
    /// The prefixes and the wrappers' timestamps around the record, innermost first.
    pub surroundings: Vec<String>,
    /// Whether it is a row of a table with fewer cells than the header.
    pub is_short_row: bool,
}

impl Record {
    pub fn new(pairs: Pairs) -> Self {
        Self { pairs, ..Self::default() }
    }

    /// Adds a cell of a table, or an unquoted value of logfmt.
    pub fn push_text(&mut self, name: &str, text: &str) {
        if spellings::is_null(text) {
            self.null_words.push(text.to_owned());
        }
        self.pairs.push((name.to_owned(), text.into()));
    }

    /// The time that the logger put before or around the record.
    pub fn logged_at(&self) -> Option<Timestamp> {
        self.surroundings.iter().find_map(|text| spellings::first_time(text))
    }
}

/// Unlike a map, this keeps a repeated key, so that it can be reported.
impl<'de> Deserialize<'de> for Record {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct ObjectVisitor;
        impl<'de> Visitor<'de> for ObjectVisitor {
            type Value = Record;

            fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                formatter.write_str("an object")
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Record, A::Error> {
                let mut pairs = Pairs::new();
                while let Some(pair) = map.next_entry()? {
                    pairs.push(pair);
                }
                Ok(Record::new(pairs))
            }
        }
        deserializer.deserialize_map(ObjectVisitor)
    }
}
