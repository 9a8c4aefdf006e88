//! The scenarios with tight limits reach the refusals that `streams/tables` checks.

use crate::common::{groundhog, single_spaced, stdout, stdout_json};

/// Asserts that ten seeds of a scenario pass and refuse messages for each of `reasons`, and that the
/// invariant `streams/tables` checked every case that it met.
fn assert_refusals(scenario: &str, reasons: &[&str]) {
    let summary = stdout_json(&groundhog(&["run", scenario, "--seeds", "10", "--no-shrink", "--json"]));
    assert_eq!(summary["verdict"], "PASSED");
    let metrics = &summary["scenarios"][0]["figures"];
    let count = |metric: &str, name: &str| metrics[metric]["counts"][name].as_u64();
    for reason in reasons {
        assert!(count("refusals", reason) > Some(0), "{scenario} never refuses with {reason}");
    }
    assert!(count("cases-checked", "streams/tables") > Some(0));
    assert_eq!(count("cases-skipped", "streams/tables"), Some(0));
}

#[test]
fn tight_tables_exhaust_their_capacity_and_every_quota() {
    assert_refusals(
        "tight-tables",
        &[
            "stream-capacity-exceeded",
            "message-rate-exhausted",
            "byte-rate-exhausted",
            "quota-table-capacity-exhausted",
            "persistence",
        ],
    );
}

#[test]
fn tight_custody_fills_custody_and_the_inbox_share() {
    assert_refusals("tight-custody", &["relay-custody-full", "stream-capacity-exceeded", "persistence"]);
}

#[test]
fn rewritten_records_make_streams_unavailable_or_exhausted() {
    assert_refusals("malformed-records", &["stream-unavailable", "sequence-exhausted"]);
}

#[test]
fn the_default_seed_fills_the_table_that_its_scenario_is_named_after() {
    for (scenario, refusal) in [("registry-flood", "refused full"), ("wait-table-full", "refused waits-full")]
    {
        let text = single_spaced(&stdout(&groundhog(&["run", scenario, "-v"])));
        assert!(text.contains(refusal), "{text}");
    }
}
