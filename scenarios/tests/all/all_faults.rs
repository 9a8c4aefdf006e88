//! The five kinds of fault in `all-faults` overlap with traffic and with each other.
//!
//! The kinds are clock skew, stalled lanes, crashes, floods and custody stalls. The scenario runs too few
//! seeds for coverage targets to apply, so these tests check its coverage points directly.

use crate::common::{groundhog_in, stderr, stdout, stdout_json};
use std::collections::BTreeSet;

/// The scenario with 60 nodes and one small flood.
const SMALL: &str = "nodes=60 adversaries.parties=1 adversaries.flood_keys=300 \
                     adversaries.flood_episodes=6";

/// The `combined/` coverage points that seed 0 reaches, without their prefix.
fn combinations_reached(settings: &str) -> BTreeSet<String> {
    let folder = tempfile::tempdir().expect("a folder");
    let mut arguments = vec!["run", "all-faults", "--seed", "0", "--json", "--no-shrink"];
    arguments.extend(settings.split_whitespace().flat_map(|setting| ["--set", setting]));
    let output = groundhog_in(folder.path(), &arguments);
    assert!(output.status.success(), "{}{}", stdout(&output), stderr(&output));
    let summary = stdout_json(&output);
    let points = summary["coverage"].as_object().expect("coverage points").keys();
    points.filter_map(|point| point.strip_prefix("combined/")).map(str::to_owned).collect()
}

/// Five kinds, their ten pairs, all five at once, and refused mail.
const COMBINATION_COUNT: usize = 17;

#[test]
#[ignore = "exhaustive: simulates 1,000 nodes for a week"]
fn exhaustive_the_scenario_reaches_every_combination() {
    let reached = combinations_reached("");
    assert_eq!(reached.len(), COMBINATION_COUNT, "{reached:?}");
}

#[test]
fn flood_episodes_make_all_five_kinds_overlap() {
    let together = combinations_reached(SMALL);
    assert_eq!(together.len(), COMBINATION_COUNT, "{together:?}");
    // An episode aims traffic, a stall and a crash at a flood's victim. Without any, they do not all meet.
    let independent = combinations_reached(&format!("{SMALL} adversaries.flood_episodes=0"));
    assert!(independent.contains("skew") && !independent.contains("crash-and-flood"), "{independent:?}");
}

#[test]
fn a_kind_that_did_not_occur_is_in_no_combination() {
    // Skew and custody stalls are off, which leaves three kinds and their pairs.
    let reached = combinations_reached(&format!("{SMALL} clocks.skewed_per_mille=0 mail.stalls=0"));
    let expected = ["crash", "crash-and-flood", "flood", "lanes", "lanes-and-crash", "lanes-and-flood"];
    assert_eq!(Vec::from_iter(reached), expected);
}
