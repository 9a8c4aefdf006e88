//! Compatibility with earlier releases. `docs/reference/compatibility.md` lists what is supported.

pub mod command_line;
mod older_outcome;
pub mod side_files;

use crate::process::print::text;
use groundhog_sim::metrics::stored::{RANGE_PREFIX, REMOVAL_PREFIX};
use groundhog_sim::plan::Plan;

/// The old and the new name of each renamed section of a scenario.
const RENAMED_SECTIONS: [(&str, &str); 2] = [("engines", "config"), ("limits", "deviations")];

/// Invariants that were removed, each with the one that checks the same code.
const REPLACED_INVARIANTS: [(&str, &str); 5] = [
    ("commit/order", "commit/release"),
    ("commit/fail-closed", "commit/undo-digest"),
    ("commit/undo", "commit/undo-digest"),
    ("streams/bad-records-told", "streams/bad-records"),
    ("streams/counters-told", "streams/counters"),
];

/// The term that explains a stored figure, or else its id.
pub fn topic_of_figure(id: &str) -> &str {
    let topics = [(REMOVAL_PREFIX, "experiment"), (RANGE_PREFIX, "recovery")];
    topics.into_iter().find(|(prefix, _)| id.starts_with(prefix)).map_or(id, |(_, topic)| topic)
}

/// The current spelling of a scenario key or section. A third-party protection may define a section with an
/// old name, so nothing in `known_sections` is renamed.
pub fn scenario_key<'a>(key: &str, mut known_sections: impl Iterator<Item = &'a str>) -> String {
    let (section, rest) = key.split_at(key.find('.').unwrap_or(key.len()));
    match RENAMED_SECTIONS.iter().find(|(old, _)| *old == section) {
        Some((_, new)) if !known_sections.any(|known| known == section) => format!("{new}{rest}"),
        _ => key.to_owned(),
    }
}

/// The current id of an invariant. Prints a note if it replaces a removed one. Only the built-in
/// protections had such invariants, so nothing is replaced if another protection is registered.
pub fn invariant(id: &str) -> &str {
    match REPLACED_INVARIANTS.iter().find(|(old, _)| *old == id) {
        Some((_, new)) if crate::process::registration::REGISTERED.get().is_none() => {
            text::err(format_args!("note: the invariant {id} was removed; using {new} instead\n"));
            new
        }
        _ => id,
    }
}

/// The closest plan for the build that has printed `version`, if that would reject `plan`.
pub fn plan_for_version(plan: &Plan, version: &str) -> Option<Plan> {
    const LAST_WITH_LATE_FIRST_PASS: u64 = 11;
    let patch: u64 = version.split_whitespace().find_map(|word| word.strip_prefix("0.1."))?.parse().ok()?;
    if patch <= LAST_WITH_LATE_FIRST_PASS { plan.with_late_first_pass() } else { None }
}

/// Adds the deprecated `goal` field to the rows of `bench world --json`, with the values that it was released
/// with.
#[cfg(feature = "builtin")]
pub fn with_bench_goals(mut rows: serde_json::Value) -> serde_json::Value {
    // One goal for each row but the last, in the order of the rows.
    const FIXED_GOALS: [u64; 7] = [2_500_000, 2_200_000, 1_800_000, 2_500, 220, 18, 100_000];
    // The last two rows are the admission rates of 10 and of 1,000 nodes. The goal of the latter is half of
    // what the former reached.
    let small_network_rate = rows[FIXED_GOALS.len() - 1]["reached"].as_u64();
    let last_goal = small_network_rate.map(|admissions| admissions / 2);
    let goals = FIXED_GOALS.into_iter().chain(last_goal);
    for (row, goal) in rows.as_array_mut().into_iter().flatten().zip(goals) {
        row["goal"] = goal.into();
    }
    rows
}

#[cfg(all(test, feature = "builtin"))]
mod tests {
    use serde_json::json;

    #[test]
    fn every_row_of_bench_world_keeps_its_goal() {
        let rows = super::with_bench_goals(json!(vec![json!({ "reached": 50 }); 8]));
        assert_eq!(rows[0], json!({ "reached": 50, "goal": 2_500_000 }));
        assert_eq!(rows[7], json!({ "reached": 50, "goal": 25 }));
    }
}
