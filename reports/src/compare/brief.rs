//! Renders a comparison on one screen: the changed settings and the largest changes.

use super::render::HEADING_INDENT;
use super::{Comparison, Pair, ScenarioPair};
use crate::format::counted;
use crate::text::{table, wrapped};
use serde_json::Value;
use std::cmp::Reverse;

const MAX_CHANGES: usize = 10;

/// At most this many of the changes are those behind the headline, so that other large ones have room.
const MAX_HEADLINE_ROWS: usize = 5;

/// A relative change is divided by the smaller value plus this number. Otherwise a count that goes from 1 to
/// 3 would lead the list.
const SMALL_COUNT: u128 = 100;

impl Comparison<'_> {
    /// Like [`text`](Self::text), but with only the changed settings and the ten largest changes.
    pub fn brief(&self, width: usize) -> String {
        let mut text = self.opening(width);
        let differing: Vec<_> = self.differing().collect();
        let Some(first) = differing.first() else { return text };
        text.push('\n');
        // The settings and the heading are taken from the first scenario that differs.
        let mut intro_lines = changed_settings(first.before_command, first.after_command);
        intro_lines.push(first.heading());
        for line in intro_lines {
            text += &format!("{}\n", wrapped(&line, width, HEADING_INDENT));
        }
        let (rows, omitted) = largest_changes(self.headline_rows(), &differing);
        if rows.is_empty() {
            return text + "  All metrics are identical.\n";
        }
        text += &table(&["", "before", "after", "change"], &rows, width);
        if omitted > 0 {
            text += &format!("  -v lists {}.\n", counted(omitted as u64, "other difference"));
        }
        text
    }

    pub(crate) fn largest_changes_of(&self, pair: &ScenarioPair<'_>) -> Vec<Vec<String>> {
        let mut headline_rows = self.headline_rows();
        headline_rows.retain(|(scenario, _)| *scenario == pair.scenario);
        largest_changes(headline_rows, &[pair]).0
    }
}

/// The rows of the most important changes in the `differing` scenarios, and the number of other changes. They start
/// with `headline_rows`, each of which comes with the name of its scenario.
fn largest_changes<'a>(
    mut headline_rows: Vec<(&'a str, Vec<String>)>,
    differing: &[&ScenarioPair<'a>],
) -> (Vec<Vec<String>>, usize) {
    let mut changes = Vec::new();
    for scenario in differing {
        changes.extend(scenario.differences().map(|pair| (scenario.scenario, pair)));
    }
    changes.sort_by_cached_key(|(_, pair)| Reverse(pair.rank()));
    headline_rows.truncate(MAX_HEADLINE_ROWS);
    let other_rows = changes.into_iter().map(|(scenario, pair)| (scenario, pair.row()));
    let other_rows = Vec::from_iter(other_rows.filter(|row| !headline_rows.contains(row)));
    let omitted = (headline_rows.len() + other_rows.len()).saturating_sub(MAX_CHANGES);
    let mut rows = Vec::new();
    for (scenario, mut row) in headline_rows.into_iter().chain(other_rows).take(MAX_CHANGES) {
        if differing.len() > 1 {
            // The first cell is the metric's label, which is ambiguous among several scenarios.
            row[0] = format!("{scenario} {}", row[0]);
        }
        rows.push(row);
    }
    (rows, omitted)
}

/// How important a changed metric is. The fields are compared in order, and a greater rank is listed first.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ChangeRank {
    is_bug_or_violation: bool,
    /// Whether baselines keep the metric, or it counts refusals or the cost of a fault.
    is_main_metric: bool,
    /// The change in millionths of its base, which is the smaller value plus [`SMALL_COUNT`].
    relative_change: u128,
}

impl Pair<'_> {
    fn rank(&self) -> ChangeRank {
        let key = self.key();
        let is_main_metric = key.is_in_baselines() || key.counts_harm();
        let as_integer = |value: &Value| match value {
            Value::Null if key.is_omitted_when_zero() || key.counts_harm() => Some(0),
            value => value.as_u64(),
        };
        let relative_change = match (as_integer(self.before), as_integer(self.after)) {
            (Some(before), Some(after)) => {
                let base = u128::from(before.min(after)) + SMALL_COUNT;
                u128::from(before.abs_diff(after)) * 1_000_000 / base
            }
            _ => 0,
        };
        ChangeRank { is_bug_or_violation: key.is_bug_or_violation(), is_main_metric, relative_change }
    }
}

/// A line for each side whose command has settings that the other's lacks.
fn changed_settings(before_command: &str, after_command: &str) -> Vec<String> {
    let before = parse_settings(before_command);
    let after = parse_settings(after_command);
    let mut lines = Vec::new();
    for (side, own, other) in [("before", &before, &after), ("after", &after, &before)] {
        let unique: Vec<&str> =
            own.iter().filter(|setting| !other.contains(setting)).map(String::as_str).collect();
        if !unique.is_empty() {
            lines.push(format!("Only {side}: {}", unique.join(" ")));
        }
    }
    lines
}

/// The options of a recorded shell command that change a scenario, with their original quoting.
fn parse_settings(command: &str) -> Vec<String> {
    // The words after `--` are the command line of an external program.
    let mut words = shell_words(command).take_while(|word| *word != "--");
    let mut settings = Vec::new();
    while let Some(word) = words.next() {
        let (option, attached_value) = match word.split_once('=') {
            Some((option, value)) => (option, Some(value)),
            None => (word, None),
        };
        if matches!(option, "--set" | "--profile" | "--bug") {
            let value = attached_value.or_else(|| words.next()).unwrap_or_default();
            settings.push(format!("{option} {value}"));
        } else if word == "--swarm" {
            settings.push(word.to_owned());
        }
    }
    settings
}

/// Splits a command at the spaces outside single quotes. Outside quotes, a backslash escapes the next quote.
fn shell_words(command: &str) -> impl Iterator<Item = &str> {
    let mut is_quoted = false;
    let mut is_escaped = false;
    command.split(move |letter: char| {
        if letter == '\'' && !is_escaped {
            is_quoted = !is_quoted;
        }
        is_escaped = letter == '\\' && !is_quoted;
        letter == ' ' && !is_quoted
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_settings_that_differ_are_named() {
        // The `--swarm` in `before` is part of a quoted path. The last `--set` in `after` belongs to the
        // external program. Neither is a setting.
        let before = r"groundhog run a --set nodes=4 --out 'it'\''s --swarm' --set 'x={ min = 1 }'";
        let after = "groundhog run a --set=nodes=4 --swarm --out b -- program --set y=1";
        assert_eq!(
            changed_settings(before, after),
            ["Only before: --set 'x={ min = 1 }'", "Only after: --swarm"]
        );
    }
}
