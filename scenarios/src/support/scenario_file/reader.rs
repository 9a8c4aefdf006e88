//! What a scenario file gives, with `--set` on top, and of every error where it is, what was expected and what was probably
//! meant.

use crate::compat;
use groundhog_sim::plan::{Draw, Key, Notation};
use groundhog_sim::protection;
use std::ops::RangeInclusive;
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

/// An error at one place of a scenario file or of the command line's `--set`.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{place}: {what}")]
pub struct ScenarioError {
    /// The file and the line, or `--set`; the key with its section, unless the text is no TOML at all.
    pub place: String,
    /// What was expected, what was found, what was probably meant.
    pub what: String,
}

/// A value of the file or of a setting.
pub type Value<'a> = Spanned<DeValue<'a>>;

/// What a file gives.
type Result<T, E = ScenarioError> = std::result::Result<T, E>;

/// What a value says, or where it is wrong, in bytes of its text, and why.
type Read<T> = Result<T, (usize, String)>;

/// A value that somebody gave to a key.
struct Given<'a> {
    key: String,
    /// Where the key stands.
    at: usize,
    value: Value<'a>,
    is_setting: bool,
}

/// Everything that was given; of several values for one key the last counts.
pub struct Reader<'a> {
    file: &'a str,
    text: &'a str,
    /// Every key that there is.
    known: Vec<&'a str>,
    given: Vec<Given<'a>>,
}

impl<'a> Reader<'a> {
    /// What the file gives, section by section.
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
            let given = |key, at, value| Given { key, at, value, is_setting: false };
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

    /// Puts settings on top.
    pub fn set(&mut self, settings: &'a [Setting]) {
        let sections: Vec<&str> = self.sections().collect();
        self.given.extend(settings.iter().map(|Setting { key, value: text }| {
            // What is no TOML value is a bare word.
            let word = || Spanned::new(0..text.len(), DeValue::String(text.into()));
            let value = DeValue::parse(text).unwrap_or_else(|_| word());
            Given { key: compat::scenario_key(key, sections.iter().copied()), at: 0, value, is_setting: true }
        }));
    }

    fn sections(&self) -> impl Iterator<Item = &'a str> {
        self.known.iter().filter_map(|key| key.split_once('.')).map(|(section, _)| section)
    }

    /// Refuses keys that there are not.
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
        Err(self.error(given, given.at, format!("no such {kind}{}", meant(near))))
    }

    fn line(&self, at: usize) -> String {
        let above = self.text.as_bytes()[..at.min(self.text.len())].iter().filter(|byte| **byte == b'\n');
        format!("{}:{}", self.file, above.count() + 1)
    }

    fn error(&self, given: &Given<'_>, at: usize, what: String) -> ScenarioError {
        let place = if given.is_setting { "--set".to_owned() } else { self.line(at) };
        ScenarioError { place: format!("{place}: {}", given.key), what }
    }

    fn find(&self, key: &str) -> Option<&Given<'a>> {
        self.given.iter().rfind(|given| given.key == key)
    }

    /// The error about the value of a key where somebody gave it one; `None` where it has its default.
    pub fn error_at(&self, key: &str, what: String) -> Option<ScenarioError> {
        self.find(key).map(|given| self.error(given, given.value.span().start, what))
    }

    /// The value of a key, if it has one.
    pub fn read<T>(&self, key: &str, how: impl Fn(&Value<'_>) -> Read<T>) -> Result<Option<T>> {
        let Some(given) = self.find(key) else { return Ok(None) };
        how(&given.value).map(Some).map_err(|(at, what)| self.error(given, at, what))
    }

    /// The value of a key that must have one.
    pub fn needed<T>(&self, key: &str, how: impl Fn(&Value<'_>) -> Read<T>) -> Result<T> {
        let (place, what) = (format!("{}: {key}", self.file), "it is missing".to_owned());
        self.read(key, how)?.ok_or(ScenarioError { place, what })
    }
}

/// That a value is not what was expected.
fn misread<T>(value: &Value<'_>, what: String) -> Read<T> {
    Err((value.span().start, what))
}

/// A text.
pub fn string(value: &Value<'_>) -> Read<String> {
    match value.get_ref() {
        DeValue::String(text) => Ok(text.clone().into_owned()),
        other => misread(value, format!("expected a string, found {}", other.type_str())),
    }
}

/// An integer within `range`; `or` says what else the value may be.
pub fn integer(value: &Value<'_>, range: &RangeInclusive<i64>, or: &str) -> Read<i64> {
    let expected = format!("expected an integer from {} to {}", range.start(), range.end());
    let DeValue::Integer(digits) = value.get_ref() else {
        return misread(value, format!("{expected}{or}, found {}", value.get_ref().type_str()));
    };
    let number = i64::from_str_radix(digits.as_str(), digits.radix()).ok();
    let number = number.filter(|number| range.contains(number));
    number.map_or_else(|| misread(value, format!("{expected}, found {digits}")), Ok)
}

/// Reads an integer within `range`.
pub fn whole(range: RangeInclusive<i64>) -> impl Fn(&Value<'_>) -> Read<i64> {
    move |value| integer(value, &range, "")
}

/// What one of `names` stands for.
pub fn one_name<T: Copy>(value: &Value<'_>, names: &[(&'static str, T)]) -> Read<T> {
    let ids = || names.iter().map(|(name, _)| *name);
    let expected = format!("expected one of {}", ids().collect::<Vec<_>>().join(", "));
    let Some(text) = value.get_ref().as_str() else {
        return misread(value, format!("{expected}, found {}", value.get_ref().type_str()));
    };
    let found = names.iter().find(|(name, _)| *name == text).map(|(_, one)| *one);
    let other = || misread(value, format!("{expected}, found \"{text}\"{}", meant(nearest(text, ids()))));
    found.map_or_else(other, Ok)
}

/// A number with up to six decimal places, in millionths.
fn decimal(value: &Value<'_>, key: &Key) -> Read<i64> {
    let (number, found) = match value.get_ref() {
        DeValue::Float(float) => (float.as_str().parse::<f64>().ok(), float.to_string()),
        DeValue::Integer(digits) => {
            let number = i32::from_str_radix(digits.as_str(), digits.radix());
            (number.ok().map(f64::from), digits.to_string())
        }
        other => (None, other.type_str().to_owned()),
    };
    if let Some(number) = number {
        let millionths = (number * Notation::ONE as f64).round() as i64;
        // Parsing and division both round to the nearest float, so they agree unless a digit was dropped.
        let is_exact = (millionths as f64 / Notation::ONE as f64).total_cmp(&number).is_eq();
        if is_exact && key.range.contains(&millionths) {
            return Ok(millionths);
        }
    }
    let [min, max] = [key.range.start(), key.range.end()].map(|end| key.format(*end));
    misread(
        value,
        format!("expected a number from {min} to {max} with at most 6 decimal places, found {found}"),
    )
}

/// A single value in the key's notation. `or` says what else an integer may be.
fn scalar(value: &Value<'_>, key: &Key, or: &str) -> Read<i64> {
    match key.notation() {
        Notation::Decimal => decimal(value, key),
        Notation::Words(words) => one_name(value, &words.iter().copied().zip(0..).collect::<Vec<_>>()),
        _ => integer(value, &key.range, or),
    }
}

/// A value of a key, or a distribution of them.
pub fn distribution(value: &Value<'_>, key: &Key) -> Read<Draw> {
    let whole = |value: &Value<'_>| scalar(value, key, "");
    let DeValue::Table(table) = value.get_ref() else {
        return scalar(value, key, " or a distribution of them").map(Draw::Fixed);
    };
    if !table.contains_key("min") && !table.contains_key("max") {
        return choice(value, whole).map(Draw::OneOf);
    }
    only(table, &["min", "max"])?;
    let end = |name: &str| match table.get(name) {
        Some(value) => whole(value),
        None => misread(value, format!("expected both min and max: {name} is missing")),
    };
    let (min, max) = (end("min")?, end("max")?);
    if min > max {
        return misread(value, format!("min {} is greater than max {}", key.format(min), key.format(max)));
    }
    Ok(Draw::Between(min, max))
}

/// One value, or a choice among several by weight.
pub fn choice<T>(value: &Value<'_>, read: impl Fn(&Value<'_>) -> Read<T>) -> Read<Vec<(T, u32)>> {
    let DeValue::Table(table) = value.get_ref() else { return Ok(vec![(read(value)?, 1)]) };
    only(table, &["min", "max", "choices", "weights"])?;
    let list = |name: &str| match table.get(name).map(|list| (list, list.get_ref().as_array())) {
        Some((list, None)) => misread(list, format!("expected a list under {name}")),
        list => Ok(list.and_then(|(_, items)| items)),
    };
    let Some(items) = list("choices")?.filter(|items| !items.is_empty()) else {
        let expected = "expected { min, max } or { choices = [..], weights = [..] } with at least one choice";
        return misread(value, expected.to_owned());
    };
    let weight = |weight| integer(weight, &(0..=1_000_000), "").map(|weight| weight as u32);
    let weights = list("weights")?.map(|weights| weights.iter().map(weight).collect::<Result<Vec<_>, _>>());
    let weights = weights.transpose()?.unwrap_or_else(|| vec![1; items.len()]);
    if weights.len() != items.len() {
        return misread(value, format!("{} choices and {} weights", items.len(), weights.len()));
    }
    if weights.iter().all(|weight| *weight == 0) {
        return misread(value, "every weight is 0".to_owned());
    }
    items.iter().zip(weights).map(|(item, weight)| Ok((read(item)?, weight))).collect()
}

fn only(table: &DeTable<'_>, names: &[&str]) -> Read<()> {
    let Some(other) = table.keys().find(|key| !names.contains(&key.get_ref().as_ref())) else {
        return Ok(());
    };
    let (text, expected) = (other.get_ref(), names.join(", "));
    let near = meant(nearest(text, names.iter().copied()));
    Err((other.span().start, format!("no `{text}` in a distribution, expected {expected}{near}")))
}

fn meant(nearest: Option<&str>) -> String {
    nearest.map_or_else(String::new, |near| format!("; the nearest is `{near}`"))
}

/// The candidate that `name` was probably meant to be. A key without its section is near its full name.
pub fn nearest<'n>(name: &str, candidates: impl Iterator<Item = &'n str>) -> Option<&'n str> {
    let name = name.to_lowercase();
    let likeness = |candidate: &'n str| {
        let last = candidate.rsplit(['.', '/']).next().unwrap_or(candidate);
        let likeness = strsim::jaro_winkler(&name, candidate).max(strsim::jaro_winkler(&name, last));
        // Likeness only picks a word for a message; in thousandths, so that equal ones keep their order.
        ((likeness * 1_000.0) as u32, candidate)
    };
    let like = candidates.map(likeness).filter(|(likeness, _)| *likeness > 700);
    like.reduce(|best, next| if next.0 > best.0 { next } else { best }).map(|(_, candidate)| candidate)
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
