//! Collects the keys of a scenario file and of `--set`, and adds locations to errors.

use crate::compat;
use groundhog_sim::protection;
use toml::Spanned;
use toml::de::{DeTable, DeValue};

/// One `--set key=value`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Setting {
    /// The key with its section, such as `links.channels`.
    pub key: String,
    /// The value as TOML; a bare word is a string.
    pub value: String,
}

/// An error in a scenario file or in `--set`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{place}: {what}")]
pub struct ScenarioError {
    /// The file and line, or `--set`, followed by the key if it is known.
    pub place: String,
    /// The cause, and a suggested correction if there is one.
    pub what: String,
}

/// A value of the file or of a setting.
pub type Value<'a> = Spanned<DeValue<'a>>;

type Result<T, E = ScenarioError> = std::result::Result<T, E>;

/// A converted value, or the byte offset and cause of an error.
pub type ValueResult<T> = Result<T, (usize, String)>;

/// A key and its value.
struct Assignment<'a> {
    key: String,
    /// The byte offset of the key.
    at: usize,
    value: Value<'a>,
    is_setting: bool,
}

/// All assignments. The last one to a key wins.
pub struct Reader<'a> {
    file: &'a str,
    text: &'a str,
    /// All valid keys.
    known: Vec<&'a str>,
    given: Vec<Assignment<'a>>,
}

impl<'a> Reader<'a> {
    /// Parses the TOML in `text`.
    pub fn new(file: &'a str, text: &'a str, known: Vec<&'a str>) -> Result<Self> {
        let mut reader = Self { file, text, known, given: Vec::new() };
        let table = DeTable::parse(text).map_err(|error| {
            let at = error.span().map_or(0, |span| span.start);
            ScenarioError { place: reader.line(at), what: error.message().to_owned() }
        })?;
        for (name, value) in table.into_inner() {
            let at = name.span().start;
            let name = compat::scenario_key(name.get_ref(), reader.sections());
            let is_section = reader.sections().any(|section| section == name);
            let given = |key, at, value| Assignment { key, at, value, is_setting: false };
            match (is_section, value.get_ref()) {
                (false, _) => reader.given.push(given(name, at, value)),
                (true, DeValue::Table(section)) => {
                    let keys = section.iter().map(|(key, value)| {
                        given(format!("{name}.{}", key.get_ref()), key.span().start, value.clone())
                    });
                    reader.given.extend(keys);
                }
                (true, other) => {
                    let what = format!("expected a table [{name}], found {}", other.type_str());
                    return Err(reader.error(&given(name, at, value.clone()), at, what));
                }
            }
        }
        reader.reject_repeated_keys()?;
        Ok(reader)
    }

    /// TOML forbids repeating a key, but a file can set one under both the old and the new name of its section.
    fn reject_repeated_keys(&self) -> Result<()> {
        let mut seen = std::collections::BTreeSet::new();
        let mut known = self.given.iter().filter(|given| self.known.contains(&given.key.as_str()));
        match known.find(|given| !seen.insert(given.key.clone())) {
            Some(given) => Err(self.error(given, given.at, "this key is set twice".to_owned())),
            None => Ok(()),
        }
    }

    /// Adds settings, which override the file.
    pub fn set(&mut self, settings: &'a [Setting]) {
        let sections: Vec<&str> = self.sections().collect();
        self.given.extend(settings.iter().map(|Setting { key, value: text }| {
            // Anything that is not a TOML value is a string, such as `strict` or `10ms`.
            let word = || Spanned::new(0..text.len(), DeValue::String(text.into()));
            let value = DeValue::parse(text).unwrap_or_else(|_| word());
            Assignment {
                key: compat::scenario_key(key, sections.iter().copied()),
                at: 0,
                value,
                is_setting: true,
            }
        }));
    }

    fn sections(&self) -> impl Iterator<Item = &'a str> {
        self.known.iter().filter_map(|key| key.split_once('.')).map(|(section, _)| section)
    }

    /// Rejects unknown keys.
    pub fn only_known(&self) -> Result<()> {
        let Some(given) = self.given.iter().find(|given| !self.known.contains(&given.key.as_str())) else {
            return Ok(());
        };
        if protection::all().iter().any(|other| other.vocabulary().keys().any(|key| key.path == given.key)) {
            let what = "no such key for the protection of this scenario; another protection has it";
            return Err(self.error(given, given.at, what.to_owned()));
        }
        let (kind, near) = match given.key.strip_prefix("deviations.") {
            Some(id) => {
                let ids = self.known.iter().filter_map(|key| key.strip_prefix("deviations."));
                ("tolerated deviation", nearest(id, ids))
            }
            None => ("key", nearest(&given.key, self.known.iter().copied().chain(self.sections()))),
        };
        Err(self.error(given, given.at, format!("no such {kind}{}", suggestion(near))))
    }

    fn line(&self, at: usize) -> String {
        let above = self.text.as_bytes()[..at.min(self.text.len())].iter().filter(|byte| **byte == b'\n');
        format!("{}:{}", self.file, above.count() + 1)
    }

    fn error(&self, given: &Assignment<'_>, at: usize, what: String) -> ScenarioError {
        let place = if given.is_setting { "--set".to_owned() } else { self.line(at) };
        ScenarioError { place: format!("{place}: {}", given.key), what }
    }

    fn find(&self, key: &str) -> Option<&Assignment<'a>> {
        self.given.iter().rfind(|given| given.key == key)
    }

    /// An error located at the value of `key`, or `None` if the key is not set.
    pub fn error_at(&self, key: &str, what: String) -> Option<ScenarioError> {
        self.find(key).map(|given| self.error(given, given.value.span().start, what))
    }

    /// The value of a key, if it has one.
    pub fn read<T>(&self, key: &str, how: impl Fn(&Value<'_>) -> ValueResult<T>) -> Result<Option<T>> {
        let Some(given) = self.find(key) else { return Ok(None) };
        how(&given.value).map(Some).map_err(|(at, what)| self.error(given, at, what))
    }

    /// The value of a required key.
    pub fn needed<T>(&self, key: &str, how: impl Fn(&Value<'_>) -> ValueResult<T>) -> Result<T> {
        let place = format!("{}: {key}", self.file);
        let what = "this key is required".to_owned();
        self.read(key, how)?.ok_or(ScenarioError { place, what })
    }
}

pub fn suggestion(nearest: Option<&str>) -> String {
    nearest.map_or_else(String::new, |near| format!("; the nearest is `{near}`"))
}

/// The candidate that `name` was probably meant to be. A key without its section is near its full name.
pub fn nearest<'n>(name: &str, candidates: impl Iterator<Item = &'n str>) -> Option<&'n str> {
    let name = name.to_lowercase();
    let similarity = |candidate: &'n str| {
        let last = candidate.rsplit(['.', '/']).next().unwrap_or(candidate);
        let similarity = strsim::jaro_winkler(&name, candidate).max(strsim::jaro_winkler(&name, last));
        // The similarity only selects a suggestion. Truncating it to thousandths makes the first of
        // near-equal candidates win.
        ((similarity * 1_000.0) as u32, candidate)
    };
    let similar = candidates.map(similarity).filter(|(similarity, _)| *similarity > 700);
    similar.reduce(|best, next| if next.0 > best.0 { next } else { best }).map(|(_, candidate)| candidate)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nearest_name_is_found_with_and_without_its_section() {
        let names = ["nodes", "links.channels", "load.bursts", "crash-mid-batch"];
        for (typed, meant) in [
            ("node", Some("nodes")),
            ("links.chanels", Some("links.channels")),
            ("channels", Some("links.channels")),
            ("BURST", Some("load.bursts")),
            ("crash-midbatch", Some("crash-mid-batch")),
            ("zzz", None),
        ] {
            assert_eq!(nearest(typed, names.into_iter()), meant, "{typed}");
        }
    }
}
