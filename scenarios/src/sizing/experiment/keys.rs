//! Reads the keys of a scenario, and formats the values of the varied key.
//!
//! Scenarios store every value as an integer, including decimals and keywords.

use crate::input::scenario_file::Setting;
use groundhog_core::plan::notation::Notation;
use groundhog_core::plan::traffic::{FLOW_KEYS, Flow};
use groundhog_core::quantity::Unit;
use groundhog_core::words::count;
use groundhog_sim::plan::{Draw, Key, Scenario};

/// The only numeric key outside any section.
const NODES: &str = "nodes";

const SECOND_NS: u128 = 1_000_000_000;

/// The key that `--vary` names.
#[derive(Clone, Copy)]
pub enum VariedKey {
    /// The number of nodes.
    Nodes,
    /// A key of a section, such as `traffic.senders`.
    Section(&'static Key),
}

impl VariedKey {
    pub fn path(self) -> &'static str {
        match self {
            Self::Nodes => NODES,
            Self::Section(key) => key.path,
        }
    }

    /// Formats a stored value the way `--set` accepts it.
    pub fn format(self, value: i64) -> String {
        match self {
            Self::Nodes => value.to_string(),
            Self::Section(key) => key.format(value),
        }
    }

    /// A stored value with its unit, such as `1.285 s`. It is exact, because rounding could make an answer
    /// unsafe.
    pub fn readable(self, value: i64) -> String {
        let is_decimal = matches!(self, Self::Section(key) if key.notation == Notation::Decimal);
        let sign = if value < 0 { "-" } else { "" };
        let number =
            if is_decimal { self.format(value) } else { format!("{sign}{}", count(value.unsigned_abs())) };
        match Unit::of(self.path()) {
            Unit::CountPerSecond => format!("{number}/s"),
            Unit::BytesPerSecond => format!("{number} B/s"),
            // The argument is the size of the key's unit, so this excludes a key in MiB.
            Unit::Bytes(1) => format!("{number} B"),
            Unit::Time(unit_ns) if !is_decimal => {
                format!("{sign}{}", exact_time(u128::from(value.unsigned_abs()) * unit_ns.unsigned_abs()))
            }
            Unit::PER_MILLE if !is_decimal => format!("{}%", value as f64 / 10.0),
            _ => number,
        }
    }

    /// A stored value as a JSON number.
    pub fn number(self, value: i64) -> serde_json::Number {
        self.format(value).parse().expect("only numeric keys are varied")
    }

    pub fn setting(self, value: i64) -> Setting {
        Setting { key: self.path().to_owned(), value: self.format(value) }
    }

    /// The key with this path, if the scenario has it and it is numeric.
    pub(super) fn find(scenario: &Scenario, path: &str) -> Option<Self> {
        if path == NODES {
            return Some(Self::Nodes);
        }
        let key = key_of(scenario, path)?;
        matches!(key.notation, Notation::Integer | Notation::Decimal).then_some(Self::Section(key))
    }

    /// The key and its value in a scenario, if that is a single number.
    pub(super) fn read(scenario: &Scenario, path: &str) -> Option<(Self, i64)> {
        let varied = Self::find(scenario, path)?;
        let Self::Section(key) = varied else { return Some((varied, scenario.nodes.into())) };
        let Draw::Fixed(value) = scenario.distribution(key) else { return None };
        Some((varied, value))
    }
}

/// The largest value that a key can have on any node or link, or 0 if the protection has no such key.
pub fn max_value(scenario: &Scenario, path: &str) -> i64 {
    key_of(scenario, path).map_or(0, |key| scenario.highest_anywhere(key))
}

/// The value of a key that takes one of several words.
pub fn keyword_value(scenario: &Scenario, path: &str) -> Option<String> {
    Some(key_of(scenario, path)?.format(max_value(scenario, path)))
}

/// The definition of a key, if the scenario's protection, script, groups, links or flows have it.
pub fn key_of(scenario: &Scenario, path: &str) -> Option<&'static Key> {
    let declared = scenario.protection.vocabulary().keys().find(|key| key.path == path);
    declared
        .or_else(|| scenario.script.key(path))
        .or_else(|| key_of_flow(scenario, path))
        .or_else(|| scenario.network.keys().find(|key| key.path == path))
}

/// The path may give the flow's name or its index.
fn key_of_flow(scenario: &Scenario, path: &str) -> Option<&'static Key> {
    let (name, field) = path.strip_prefix("traffic.flows.")?.split_once('.')?;
    let mut flows = scenario.flows.iter().enumerate();
    let (index, _) = flows.find(|(index, flow)| flow.name == name || index.to_string() == name)?;
    let shared = FLOW_KEYS.into_iter().find(|key| key.path.strip_prefix("traffic.") == Some(field))?;
    Some(Flow::key(index, shared))
}

/// A duration without rounding, such as `1.285 s` or `3 d 10 h 30 min`.
pub fn exact_time(ns: u128) -> String {
    // A few minutes are still easy to read as seconds.
    let has_long_units = ns >= 600 * SECOND_NS || ns.is_multiple_of(60 * SECOND_NS);
    let mut parts = Vec::new();
    let mut rest_ns = ns;
    for (unit_ns, unit) in [(86_400 * SECOND_NS, "d"), (3_600 * SECOND_NS, "h"), (60 * SECOND_NS, "min")] {
        if has_long_units && rest_ns >= unit_ns {
            parts.push(format!("{} {unit}", rest_ns / unit_ns));
            rest_ns %= unit_ns;
        }
    }
    if rest_ns > 0 || parts.is_empty() {
        parts.push(exact_short_time(rest_ns));
    }
    parts.join(" ")
}

fn exact_short_time(ns: u128) -> String {
    let units = [(SECOND_NS, "s"), (1_000_000, "ms"), (1_000, "us"), (1, "ns")];
    let (unit_ns, unit) = units.into_iter().find(|(unit_ns, _)| ns >= *unit_ns).unwrap_or(units[0]);
    let decimals = unit_ns.ilog10() as usize;
    let number = format!("{}.{:0decimals$}", ns / unit_ns, ns % unit_ns);
    format!("{} {unit}", number.trim_end_matches('0').trim_end_matches('.'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_readable_and_exact() {
        let durations_ns = [0, 7, 500_000, 10_000_000, 1_285_000_000, 90_000_000_000, 300_000_000_000];
        let texts = durations_ns.map(exact_time);
        assert_eq!(texts, ["0 s", "7 ns", "500 us", "10 ms", "1.285 s", "90 s", "5 min"]);
        assert_eq!(exact_time(292_000_000_000_000), "3 d 9 h 6 min 40 s");
    }
}
