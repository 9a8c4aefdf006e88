//! Generated crashes really happen, mostly at the points that they wait for, and are followed by replays.
//!
//! A planned crash may wait for a trigger, such as a step of a commit. It strikes when the trigger occurs, or
//! otherwise at its deadline, `until_us`.

use crate::common::{groundhog, groundhog_in, stdout, stdout_json};
use groundhog_core::plan::fault::FaultKind;
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::Plan;
use groundhog_sim::run::{RunOptions, run};
use serde_json::{Value, json};
use std::path::Path;

fn plan(scenario: &str, seed: u64) -> Plan {
    let text = stdout(&groundhog(&["plan", scenario, "--seed", &seed.to_string()]));
    Plan::from_json(&text).expect("the plan loads")
}

fn outcome(plan: &Plan) -> Outcome {
    run(plan, RunOptions::default()).expect("the plan runs")
}

#[derive(Debug, Default)]
struct CrashCounts {
    planned: u32,
    struck: u32,
    /// Those that struck before their deadline, or have none.
    before_deadline: u32,
}

impl CrashCounts {
    /// Runs the first `seeds` seeds of a scenario, and counts their crashes.
    fn measure(scenario: &str, seeds: u64) -> Self {
        let mut crashes = Self::default();
        for plan in (0..seeds).map(|seed| plan(scenario, seed)) {
            // Each fault that struck has a span of time.
            let spans = outcome(&plan).fault_spans;
            for crash in plan.faults.iter().filter(|fault| matches!(fault.kind, FaultKind::Crash { .. })) {
                crashes.planned += 1;
                if let Some(span) = spans.iter().find(|span| span.fault == crash.id) {
                    crashes.struck += 1;
                    if crash.until_us.is_none_or(|deadline_us| span.from.as_us() < deadline_us) {
                        crashes.before_deadline += 1;
                    }
                }
            }
        }
        crashes
    }

    /// Whether at least nine of ten planned crashes struck.
    const fn mostly_strike(&self) -> bool {
        self.struck * 10 >= self.planned * 9
    }
}

#[test]
fn nine_of_ten_crashes_strike_and_few_need_their_deadline() {
    for scenario in ["crash-mid-batch", "lossy-flush", "retirement"] {
        let crashes = CrashCounts::measure(scenario, 5);
        assert!(crashes.planned >= 20 && crashes.mostly_strike(), "{scenario}: {crashes:?}");
        // At least three quarters.
        assert!(crashes.before_deadline * 4 >= crashes.planned * 3, "{scenario}: {crashes:?}");
    }
}

#[test]
#[ignore = "exhaustive: runs every scenario"]
fn exhaustive_nine_of_ten_crashes_strike_in_every_scenario() {
    let catalogue = Path::new(env!("CARGO_MANIFEST_DIR")).join("catalogue");
    let mut missed = Vec::new();
    for file in catalogue.read_dir().expect("the catalogue exists") {
        let path = file.expect("a directory entry").path();
        let scenario = path.file_stem().expect("a name").display().to_string();
        let is_long = ["all-faults", "week-of-churn", "full-batch"].contains(&scenario.as_str());
        let crashes = CrashCounts::measure(&scenario, if is_long { 1 } else { 5 });
        println!("{scenario}: {crashes:?}");
        if !crashes.mostly_strike() {
            missed.push(scenario);
        }
    }
    assert!(missed.is_empty(), "{missed:?}");
}

#[test]
fn a_restart_is_followed_by_replays_unless_the_scenario_turns_them_off() {
    // Each of these bugs forgets messages in a crash, and the scenarios have no other replays.
    for (scenario, invariant) in [
        (
            "steady-streams --bug memory-store-after-restart --set adversaries.replays=0",
            "streams/at-most-once",
        ),
        ("steady-guard --bug accepted-from-buffer --set load.replays=0", "guard/acted-once"),
    ] {
        let folder = tempfile::tempdir().expect("a temporary directory");
        for (setting, is_replayed) in [("", true), ("--set crashes.recent_replays=0", false)] {
            let short_with_crashes = "--set traffic.warmup_ms=0 --set traffic.senders=4 --set traffic.duration_ms=1000 --set crashes.at_time=6";
            let line = format!("run {scenario} --seeds 3 --no-shrink --json {short_with_crashes} {setting}");
            let summary =
                stdout_json(&groundhog_in(folder.path(), &line.split_whitespace().collect::<Vec<_>>()));
            let violated = summary["scenarios"][0]["invariants_broken"].to_string();
            assert_eq!(violated.contains(invariant), is_replayed, "{line}: {violated}");
        }
    }
}

#[test]
fn a_timed_crash_ignores_the_trigger_of_the_fault_whose_id_it_reuses() {
    // Replace all faults by one crash at a fixed time, but leave the old trigger for its id in the plan.
    const CRASH_AT_US: u64 = 1_234;
    let mut edited = stdout_json(&groundhog(&["plan", "crash-mid-batch"]));
    let id = edited["groundhog_crashes"]["triggers"][0]["fault"].as_u64().expect("a trigger");
    edited["faults"] = json!([{
        "id": id, "at": {"time_us": CRASH_AT_US}, "kind": "crash", "node": 0,
        "death": "power", "down_us": 5, "until_us": null
    }]);
    let plan = Plan::from_json(&edited.to_string()).expect("the plan loads");
    assert_eq!(outcome(&plan).fault_spans[0].from.as_us(), CRASH_AT_US);
}

#[test]
fn invalid_crash_rules_are_rejected() {
    // A trigger for fault 0 that waits for `count` polls, optionally after the fault with the id `after`.
    let trigger =
        |count: u32, after: Value| json!({"fault": 0, "on": "poll", "count": count, "after": after});
    for (rules, expected) in [
        (json!({"triggers": [trigger(0, Value::Null)]}), "`count` must be at least 1"),
        (json!({"triggers": [trigger(1, json!(0))]}), "`after` must name another fault"),
        (json!({"triggers": [trigger(1, Value::Null), trigger(2, Value::Null)]}), "only one trigger"),
        (json!({"recent_replays": 1_001}), "recent_replays"),
        (json!({"replays": 1}), "unknown field `replays`"),
    ] {
        let mut edited = stdout_json(&groundhog(&["plan", "short-leases"]));
        edited["groundhog_crashes"] = rules;
        let error = Plan::from_json(&edited.to_string()).expect_err(expected).to_string();
        assert!(error.contains(expected), "{error}");
    }
}
