//! The names by which the readers recognise a record.

use super::{Judge, lines};
use crate::input::logs::keywords;
use crate::input::logs::mapping::{self, Mapping, Pairs};

/// Sets of fields that other lines of a log are unlikely to have. A line with one of them but without `do`
/// is a malformed record, and must not be skipped.
const SIGNATURES: [&[&str]; 5] =
    [&["observed"], &["stamp_ms"], &["from", "sequence"], &["origin", "sequence"], &["id", "expires_at"]];

/// A line with `at_ms` and this many known fields in all is a record too.
const MIN_KNOWN_FIELDS: usize = 3;

/// The actions and fields of a protection, and the names that `--field` gives them.
pub struct Schema<'a> {
    mappings: &'a [Mapping],
    actions: Vec<&'static str>,
    fields: Vec<&'static str>,
}

impl<'a> Schema<'a> {
    pub fn new<J: Judge>(mappings: &'a [Mapping]) -> Self {
        Self { mappings, actions: lines::action_names::<J>(), fields: lines::field_names::<J>() }
    }

    pub fn is_action(&self, word: &str) -> bool {
        keywords::find(word, &self.actions).is_some()
    }

    /// Whether a column or key called `name` holds `field`.
    pub fn holds(&self, name: &str, field: &str) -> bool {
        keywords::is_same(name, field) || self.path(field).is_some_and(|path| keywords::is_same(path, name))
    }

    /// Whether a column or key called `name` holds any field of the protection.
    pub fn is_field(&self, name: &str) -> bool {
        self.fields.iter().any(|field| self.holds(name, field))
    }

    /// Whether `pairs` has the field `do`, which makes it a record.
    pub fn has_action(&self, pairs: &Pairs) -> bool {
        has_name(pairs, "do") || self.has_path(pairs, "do")
    }

    /// Whether `pairs` is probably a record although it lacks `do`.
    pub fn resembles_record(&self, pairs: &Pairs) -> bool {
        let has = |field: &&str| has_name(pairs, field) || self.has_path(pairs, field);
        if SIGNATURES.iter().any(|signature| signature.iter().all(has)) {
            return true;
        }
        // `at_ms` alone is no evidence, because a logger may add it to every line.
        let names_action =
            || pairs.iter().filter_map(|(_, value)| value.as_str()).any(|word| self.is_action(word));
        let known_fields = || pairs.iter().filter(|(name, _)| self.is_field(name)).count();
        has_name(pairs, "at_ms") && (names_action() || known_fields() >= MIN_KNOWN_FIELDS)
    }

    /// Whether text that cannot be parsed has the key of a record, as in `"do":` or `at_ms=`.
    pub fn has_record_key(&self, text: &str) -> bool {
        text.match_indices([':', '=']).any(|(end, separator)| {
            let key = text[..end].trim_end();
            let unquoted = key.trim_end_matches(['"', '\'', '\\']);
            let name = unquoted.rsplit(|c: char| !c.is_alphanumeric() && c != '_').next().unwrap_or_default();
            // Without quotes, these are ordinary words.
            let is_quoted = unquoted.len() < key.len();
            keywords::is_same(name, "at_ms")
                || (separator == "=" && keywords::is_same(name, "do"))
                || (is_quoted && ["do", "observed", "stamp_ms"].iter().any(|field| self.holds(name, field)))
        })
    }

    fn path(&self, field: &str) -> Option<&str> {
        let mapping = self.mappings.iter().find(|mapping| keywords::is_same(&mapping.name, field))?;
        Some(&mapping.path)
    }

    fn has_path(&self, pairs: &Pairs, field: &str) -> bool {
        self.path(field).is_some_and(|path| mapping::exists(path, pairs))
    }
}

pub fn has_name(pairs: &Pairs, field: &str) -> bool {
    pairs.iter().any(|(name, _)| keywords::is_same(name, field))
}
