//! `groundhog size` as a process, with small settings: what it says, how it ends.

use crate::common::{err, groundhog, json, out};
use serde_json::Value;

const SLOT_FLOOR: &[&str] =
    &["size", "slot-floor", "--floor", "4", "--pool", "40", "--slots", "1,4", "--rotations", "0,1"];

const CUSTODY: &[&str] = &["size", "custody", "--lost", "63,64", "--lifetimes", "600"];

#[test]
fn a_flooder_takes_what_the_formula_says_and_the_table_fits_80_columns() {
    let output = groundhog(SLOT_FLOOR);
    let text = out(&output);
    assert_eq!(output.status.code(), Some(0), "{text}{}", err(&output));
    assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
    assert!(text.starts_with("A floor of 4 streams per slot held"), "{text}");
    assert_eq!(output.stderr, b"", "no progress without a terminal");
    let answer = json(&groundhog(&[SLOT_FLOOR, &["--json"]].concat()));
    let points = answer["points"].as_array().expect("points");
    // Floors of all slots that it had, and the pool.
    for (point, taken) in points.iter().zip([44, 56, 48, 72]) {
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
    let text = out(&output);
    assert_eq!(output.status.code(), Some(0), "{text}{}", err(&output));
    assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
    assert!(text.contains("holds 63 lost messages and stalls with 64"), "{text}");
    let page = std::fs::read_to_string(folder.path().join("report.html")).expect("a page");
    assert!(page.contains("<svg") && page.contains("stalls with 64"), "a plot and the answer");
    let written = std::fs::read(folder.path().join("summary.json")).expect("a summary");
    let answer: Value = serde_json::from_slice(&written).expect("JSON");
    let [holds, stalls] = &answer["points"].as_array().expect("points")[..] else { panic!("{answer}") };
    assert_eq!((&holds["deliveries_refused"], &holds["admits_again_after_ms"]), (&0.into(), &Value::Null));
    let formula = 604_800_000 + 600_000 + 6_000;
    assert_eq!(stalls["admits_again_after_ms_by_the_formula"], formula);
    let after = stalls["admits_again_after_ms"].as_u64().expect("a stall");
    assert!(after > formula && after <= formula + 61_000, "at the next drain pass: {after}");
    assert!(stalls["deliveries_refused"].as_u64() > Some(1_000), "{stalls}");
}

#[test]
fn the_same_question_has_the_same_answer() {
    let ask = || groundhog(&[SLOT_FLOOR, &["--seed", "5", "--json"]].concat());
    let first = ask();
    assert_eq!(first.status.code(), Some(0), "{}", err(&first));
    assert_eq!(json(&first)["points"].as_array().map(Vec::len), Some(4));
    assert_eq!(out(&first), out(&ask()));
}

#[test]
fn a_wrong_question_ends_with_2_and_says_what_is_possible() {
    for (arguments, expected) in [
        (vec!["size", "slot-flor"], "slot-floor"),
        (vec!["size", "slot-floor", "--rotations", "0,1,2,3,4"], "the chart supports at most 4"),
        (vec!["size", "slot-floor", "--slots", "0"], "1..=256"),
        (vec!["size", "custody", "--lost", "0"], "1..=1000"),
        (vec!["size", "custody", "--lifetimes", "6001"], "1..=6000"),
    ] {
        let output = groundhog(&arguments);
        assert_eq!(output.status.code(), Some(2), "{arguments:?}: {}", err(&output));
        assert!(err(&output).contains(expected), "{arguments:?}: {}", err(&output));
        assert_eq!(out(&output), "", "{arguments:?}");
    }
}
