//! Renders a comparison on one screen: the changed settings and the largest changes.

use super::{Comparison, Pair, ScenarioPair};
use crate::format::counted;
use crate::text::{table, wrapped};
use serde_json::Value;
use std::cmp::Reverse;

const MAX_CHANGES: usize = 10;

/// Added to the base of a relative change, so that a count that goes from 1 to 3 does not lead the list.
const SMALL_COUNT: u128 = 100;

impl Comparison<'_> {
    /// Like [`text`](Self::text), but with only the changed settings and the ten largest changes.
    pub fn brief(&self, width: usize) -> String {
        let mut text = format!("{}\n", wrapped(&self.headline(), width, 0));
        let differing: Vec<_> = self.scenarios.iter().filter(|pair| !pair.is_unchanged()).collect();
        let Some(first) = differing.first() else { return text };
        text.push('\n');
        for line in changed_settings(first.commands).into_iter().chain([first.heading()]) {
            text += &format!("{}\n", wrapped(&line, width, 2));
        }
        let mut changes = Vec::new();
        for scenario in &differing {
            changes.extend(scenario.differences().map(|pair| (*scenario, pair)));
        }
        changes.sort_by_cached_key(|(scenario, pair)| Reverse(scenario.rank(pair)));
        let mut rows = Vec::new();
        for (scenario, pair) in changes.iter().take(MAX_CHANGES) {
            let mut row = pair.row();
            if differing.len() > 1 {
                row[0] = format!("{} {}", scenario.scenario, row[0]);
            }
            rows.push(row);
        }
        if rows.is_empty() {
            return text + "  All metrics are identical.\n";
        }
        text += &table(&["", "before", "after", "change"], &rows, width);
        if changes.len() > rows.len() {
            let more = counted((changes.len() - rows.len()) as u64, "other difference");
            text += &format!("  -v lists {more}.\n");
        }
        text
    }
}

impl ScenarioPair<'_> {
    /// Bugs and violations come first, then the metrics that baselines keep, then the rest; each by relative change.
    fn rank(&self, pair: &Pair<'_>) -> (bool, bool, u128) {
        let key = pair.key();
        // Sums and maxima over different seeds are not comparable.
        let is_main = key.is_in_baselines()
            && (self.other_seeds.is_none() || self.percentile(pair).is_some_and(|label| label != "max"));
        let number = |value: &Value| match value {
            Value::Null if key.is_omitted_when_zero() => Some(0),
            value => value.as_u64(),
        };
        let change = number(pair.before).zip(number(pair.after)).map_or(0, |(before, after)| {
            u128::from(before.abs_diff(after)) * 1_000_000 / (u128::from(before.min(after)) + SMALL_COUNT)
        });
        (key.is_finding(), is_main, change)
    }
}

/// A line for each side whose command has settings that the other's lacks.
fn changed_settings([before, after]: [&str; 2]) -> Vec<String> {
    let before = settings(before);
    let after = settings(after);
    let mut lines = Vec::new();
    for (side, own, other) in [("before", &before, &after), ("after", &after, &before)] {
        let only: Vec<&str> = own.iter().filter(|one| !other.contains(one)).map(String::as_str).collect();
        if !only.is_empty() {
            lines.push(format!("Only {side}: {}", only.join(" ")));
        }
    }
    lines
}

/// The options of a recorded shell command that change a scenario, with their original quoting.
fn settings(command: &str) -> Vec<String> {
    let mut is_quoted = false;
    let mut is_escaped = false;
    let words = command.split(|letter| {
        is_quoted ^= letter == '\'' && !is_escaped;
        is_escaped = letter == '\\' && !is_quoted;
        letter == ' ' && !is_quoted
    });
    let mut words = words.take_while(|word| *word != "--");
    let mut settings = Vec::new();
    while let Some(word) = words.next() {
        match word.split_once('=').map_or((word, None), |(option, value)| (option, Some(value))) {
            (option @ ("--set" | "--profile" | "--bug"), value) => {
                settings.push(format!("{option} {}", value.or_else(|| words.next()).unwrap_or_default()));
            }
            ("--swarm", None) => settings.push(word.to_owned()),
            _ => {}
        }
    }
    settings
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_settings_that_differ_are_named() {
        let before = r"groundhog run a --set nodes=4 --out 'it'\''s --swarm' --set 'x={ min = 1 }'";
        let after = "groundhog run a --set=nodes=4 --swarm --out b -- program --set y=1";
        assert_eq!(
            changed_settings([before, after]),
            ["Only before: --set 'x={ min = 1 }'", "Only after: --swarm"]
        );
    }
}
