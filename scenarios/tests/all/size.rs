//! The two built-in experiments of `groundhog size`, with small settings: their answers and exit codes.

use crate::common::{exit, groundhog, stderr, stdout, stdout_json};
use serde_json::Value;

const SLOT_FLOOR: &[&str] =
    &["size", "slot-floor", "--floor", "4", "--pool", "40", "--slots", "1,4", "--rotations", "0,1"];

const CUSTODY: &[&str] = &["size", "custody", "--lost", "63,64", "--lifetimes", "600"];

#[test]
fn a_flood_takes_the_streams_that_the_formula_predicts_and_the_table_fits_80_columns() {
    let output = groundhog(SLOT_FLOOR);
    let text = stdout(&output);
    assert_eq!(output.status.code(), Some(exit::SUCCESS), "{text}{}", stderr(&output));
    assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
    assert!(text.starts_with("A floor of 4 streams per slot held"), "{text}");
    assert_eq!(crate::common::stderr(&output), "", "no bar without a terminal");
    let answer = stdout_json(&groundhog(&[SLOT_FLOOR, &["--json"]].concat()));
    let points = answer["points"].as_array().expect("points");
    // The attacker gets the pool of 40 and a floor of 4 in each slot that it has used. It holds 1 or 4 slots,
    // and reconnecting once (a rotation) doubles them.
    for (point, taken) in points.iter().zip([1, 4, 2, 8].map(|slots_used| 40 + 4 * slots_used)) {
        assert_eq!(point["streams_taken"], taken, "{point}");
        assert_eq!(point["streams_taken_by_the_formula"], taken, "{point}");
        assert_eq!(point["honest_refused_below_floor"], 0, "{point}");
    }
    assert_eq!(points.len(), 4);
}

#[test]
fn custody_stalls_with_64_lost_mails_until_they_are_spent() {
    let folder = tempfile::tempdir().expect("a folder");
    let out_option = ["--out", folder.path().to_str().expect("a name")];
    let output = groundhog(&[CUSTODY, &out_option].concat());
    let text = stdout(&output);
    assert_eq!(output.status.code(), Some(exit::SUCCESS), "{text}{}", stderr(&output));
    assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
    assert!(text.contains("holds 63 lost messages and stalls with 64"), "{text}");
    let html = std::fs::read_to_string(folder.path().join("report.html")).expect("a page");
    assert!(html.contains("<svg") && html.contains("stalls with 64"), "a plot and the answer");
    let summary = std::fs::read(folder.path().join("summary.json")).expect("a summary");
    let answer: Value = serde_json::from_slice(&summary).expect("JSON");
    let [with_63_lost, with_64_lost] = &answer["points"].as_array().expect("points")[..] else {
        panic!("{answer}")
    };
    assert_eq!(
        (&with_63_lost["deliveries_refused"], &with_63_lost["admits_again_after_ms"]),
        (&0.into(), &Value::Null)
    );
    // A lost mail stays in custody until no copy can be valid: for its lifetime, the seven days that it may
    // spend in an inbox, and twice the clock tolerance.
    let lifetime_ms: u64 = 600_000;
    let inbox_max_ms: u64 = 604_800_000;
    let clock_tolerance_ms: u64 = 3_000;
    let predicted_ms = lifetime_ms + inbox_max_ms + 2 * clock_tolerance_ms;
    assert_eq!(with_64_lost["admits_again_after_ms_by_the_formula"], predicted_ms);
    let stall_ms = with_64_lost["admits_again_after_ms"].as_u64().expect("a stall");
    // The stall ends at the next pass that drains the mail, up to a minute later.
    assert!(stall_ms > predicted_ms && stall_ms <= predicted_ms + 61_000, "{stall_ms}");
    assert!(with_64_lost["deliveries_refused"].as_u64() > Some(1_000), "{with_64_lost}");
}

#[test]
fn the_same_question_has_the_same_answer() {
    let ask = || groundhog(&[SLOT_FLOOR, &["--seed", "5", "--json"]].concat());
    let first = ask();
    assert_eq!(first.status.code(), Some(exit::SUCCESS), "{}", stderr(&first));
    assert_eq!(stdout_json(&first)["points"].as_array().map(Vec::len), Some(4));
    assert_eq!(stdout(&first), stdout(&ask()));
}

#[test]
fn invalid_arguments_exit_with_2_and_name_the_valid_values() {
    for (arguments, expected) in [
        (vec!["size", "slot-flor"], "slot-floor"),
        (vec!["size", "slot-floor", "--rotations", "0,1,2,3,4"], "the chart supports at most 4"),
        (vec!["size", "slot-floor", "--slots", "0"], "1..=256"),
        (vec!["size", "custody", "--lost", "0"], "1..=1000"),
        (vec!["size", "custody", "--lifetimes", "6001"], "1..=6000"),
    ] {
        let output = groundhog(&arguments);
        assert_eq!(output.status.code(), Some(exit::ERROR), "{arguments:?}: {}", stderr(&output));
        assert!(stderr(&output).contains(expected), "{arguments:?}: {}", stderr(&output));
        assert_eq!(stdout(&output), "", "{arguments:?}");
    }
}
