//! Parses `--vary` and `--by` of `groundhog size`: a scenario key, and the values to try for it.

use crate::input::scenario_file::Setting;
use crate::requirements::scope::reject_three_dots;

/// `KEY=LO..HI` or `KEY=a,b,c`. Values stay text until the scenario reader has checked them against the key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Axis {
    pub key: String,
    /// The listed values, or the two ends of the range.
    pub values: Vec<String>,
    pub is_range: bool,
}

impl Axis {
    /// Parses a range or a list.
    pub fn parse(text: &str) -> Result<Self, String> {
        reject_three_dots(text)?;
        let is_range = text.contains("..");
        match Self::split(text, is_range) {
            Some(axis) if !is_range || axis.values.len() == 2 => Ok(axis),
            _ => Err("expected KEY=LO..HI or KEY=a,b,c".to_owned()),
        }
    }

    /// Parses a list.
    pub fn parse_list(text: &str) -> Result<Self, String> {
        Self::split(text, false).ok_or_else(|| "expected KEY=a,b,c".to_owned())
    }

    /// Splits a text into its key and values. `None` if any of them is empty.
    fn split(text: &str, is_range: bool) -> Option<Self> {
        let (key, values) = text.split_once('=')?;
        let key = key.trim().to_owned();
        let separator = if is_range { ".." } else { "," };
        let values: Vec<String> = values.split(separator).map(|value| value.trim().to_owned()).collect();
        let is_complete = !key.is_empty() && values.iter().all(|value| !value.is_empty());
        is_complete.then_some(Self { key, values, is_range })
    }

    /// One setting for each value.
    pub fn settings(&self) -> impl Iterator<Item = Setting> {
        self.values.iter().map(|value| Setting { key: self.key.clone(), value: value.clone() })
    }
}
