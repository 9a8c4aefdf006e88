//! Entries with `repeat`.

use super::{SEND, Scripted};
use crate::common::{exit, stdout_json};
use groundhog_sim::run::{RunOptions, run};

const THRICE: &str = "at_us = 1000, repeat = 3, repeat_every_us = 10000";

#[test]
fn each_repetition_has_new_accounts_and_later_times() {
    for (entry, field, expected) in [
        ("do = 'flood', to = 0, keys = 5, first_key = 2", "first_key", [2, 7, 12]),
        ("do = 'signal-flood', keys = 5", "keys", [5, 6, 7]),
        ("do = 'signal-flood', keys = 5", "count", [5, 5, 5]),
        ("do = 'restored-backup', taken_us = 7", "taken_us", [7, 10_007, 20_007]),
    ] {
        let plan = Scripted::new("", &[SEND, &format!("{entry}, node = 1, {THRICE}")]).plan("");
        assert_eq!([0, 1, 2].map(|index| plan.actions[index].at_us), [1_000, 11_000, 21_000]);
        assert_eq!(
            [0, 1, 2].map(|index| plan.actions[index].act.fields()[field].as_u64().unwrap()),
            expected,
            "{entry}"
        );
    }
    let partition = format!("do = 'partition', from = 0, to = 2, until_us = 2000, {THRICE}");
    let faults = Scripted::new("", &[SEND, &partition]).plan("").faults;
    assert_eq!(Vec::from_iter(faults.iter().filter_map(|fault| fault.until_us)), [2_000, 12_000, 22_000]);
}

#[test]
fn each_repetition_of_a_crash_waits_for_its_own_step() {
    let hourly = "repeat = 3, repeat_every_us = '1h'";
    let crash = format!("do = 'crash', at_us = '120ms', node = [2, 3], step = 'renamed', {hourly}");
    let plan = Scripted::new("", &[&format!("{SEND}, {hourly}"), &crash]).plan("");
    let outcome = run(&plan, RunOptions::default()).unwrap();
    let hours = outcome.fault_spans.iter().map(|span| span.from.as_us() / 3_600_000_000);
    assert_eq!(Vec::from_iter(hours), [0, 0, 1, 1, 2, 2]);
    assert_eq!(plan.missed_entries(&outcome), []);
}

#[test]
fn size_varies_the_number_and_the_interval() {
    let scenario = Scripted::new(
        "protection = 'guard'\ntraffic = { rate_per_s = 20, duration_ms = '5s' }\n\
         load = { bursts = 0, after_quiesce_bursts = 0, replays = 0 }",
        &["do = 'partition', at_us = '2s', from = 'receiver', lasts_us = '500ms', repeat = 3"],
    );
    // Each partition loses a tenth of the messages, unless it overlaps the previous one.
    for (range, expected) in [("repeat=1..4", 2..=2), ("repeat_every_us=100ms..1s", 300_000..=400_000)] {
        let line = format!(
            "size test.toml --vary script.0.{range} --require undelivered<=25% --precision 10 --long-run 500 --json"
        );
        let answer = stdout_json(&scenario.command(&line));
        assert!(
            answer["searches"][0]["last_good"].as_u64().is_some_and(|found| expected.contains(&found)),
            "{answer}"
        );
    }
}

#[test]
#[ignore = "floods 14,000 accounts twice"]
fn a_rotation_shuts_out_a_newcomer_only_if_it_reaches_every_slot() {
    let folder = Scripted::with_text("");
    let run = "run slot-rotation --require undelivered<=0%";
    folder.assert(run, exit::METRIC_MISSED, "undelivered");
    folder.assert(&format!("{run} --set script.2.repeat=300"), exit::SUCCESS, "PASSED");
}
