//! Replays that arrive after a node has forgotten their originals, and its clock has gone back.

use super::Scripted;
use crate::common::exit;
use groundhog_sim::outcome::Outcome;
use groundhog_sim::run::{RunOptions, run};

/// The second of these messages makes the removal of a forgotten record durable.
const TWO_MESSAGES: &str = "do = 'send', node = 2, to = 0, count = 2, every_us = '20ms'";

fn run_script(keys: &str, entries: &[&str], options: &str) -> Outcome {
    run(&Scripted::new(keys, entries).plan(options), RunOptions::default()).unwrap()
}

#[track_caller]
fn assert_acts_once(outcome: &Outcome) {
    assert!(outcome.has_passed(), "{:?}", outcome.violations);
    assert!(outcome.deviations.is_empty(), "{:?}", outcome.deviations);
    assert_eq!(outcome.dispatched, outcome.intended);
}

fn violates(outcome: &Outcome, invariant: &str) -> bool {
    outcome.violations.iter().any(|violation| violation.invariant == invariant)
}

#[test]
fn a_retired_stream_admits_no_replay_after_a_boot_with_a_clock_that_is_behind() {
    for (retired_at_s, behind_ms) in [(604, 5_000), (3_400, 3_300_000)] {
        let entries = [
            "do = 'send', at_us = '100ms', node = 1, to = 0, class = 'storage'",
            &format!("{TWO_MESSAGES}, class = 'storage', at_us = '{retired_at_s}s'"),
            &format!("do = 'clock-behind-at-boot', at_us = '{retired_at_s}s', node = 0, by_ms = {behind_ms}"),
            &format!("do = 'power-failure', at_us = '{retired_at_s}.2s', node = 0"),
            &format!("do = 'replay', at_us = '{retired_at_s}.8s', node = 1, to = 0, frame.class = 'storage'"),
        ];
        assert_acts_once(&run_script("", &entries, ""));
        let at_once = "config.retention_ms = 0";
        assert_acts_once(&run_script(at_once, &entries, ""));
        assert!(violates(
            &run_script(at_once, &entries, "--bug watermark-in-memory"),
            "streams/at-most-once"
        ));
    }
}

#[test]
fn a_guard_accepts_no_replay_of_a_removed_peer_after_a_boot_with_a_clock_that_is_behind() {
    let entries = [
        "do = 'send', at_us = '100ms', node = 1, to = 0",
        &format!("{TWO_MESSAGES}, at_us = '3700s'"),
        "do = 'clock-behind-at-boot', at_us = '3701s', node = 0, by_ms = 3600000",
        "do = 'power-failure', at_us = '3702s', node = 0",
        "do = 'replay', at_us = '3703s', node = 1, to = 0",
    ];
    for store in ["files", "journal"] {
        let keys = format!("protection = 'guard'\nguard.store = '{store}'");
        assert_acts_once(&run_script(&keys, &entries, ""));
        // This bug also keeps the watermark from rising.
        let broken = run_script(&keys, &entries, "--bug peer-age-unchecked");
        assert!(violates(&broken, "guard/acted-once"), "{store}");
    }
}

#[test]
fn a_registry_handles_no_replay_of_an_expired_id_after_a_clock_step() {
    let entries = [
        "do = 'send', at_us = '100ms', node = 1, to = 0",
        "do = 'send', at_us = '62s', node = 2, to = 0",
        "do = 'clock-step', at_us = '63s', node = 0, by_ms = -5000",
        "do = 'replay', at_us = '64s', node = 1, to = 0",
    ];
    assert_acts_once(&run_script("protection = 'registry'\nregistry.valid_for_s = 60", &entries, ""));
}

/// The receiver and node 1 are ahead until `until`. Node 2 is always right, and sends from then on.
fn ahead_together(by: &str, until: &str, during: &str) -> [String; 4] {
    [
        format!("do = 'clock-step', at_us = '1s', node = [0, 1], by_ms = '{by}'"),
        format!("do = 'send', at_us = '10s', node = 1, to = 0, {during}"),
        format!("do = 'clock-step', at_us = '{until}', node = [0, 1], by_ms = '-{by}'"),
        "do = 'send', at_us = '3h', node = 2, to = 0, count = 20, every_us = '300s'".to_owned(),
    ]
}

#[test]
fn a_guard_that_removes_a_peer_with_timestamps_ahead_violates_an_invariant() {
    let entries = ahead_together("1d", "61s", "count = 1");
    let entries = entries.each_ref().map(String::as_str);
    assert_acts_once(&run_script("protection = 'guard'", &entries, ""));
    assert!(violates(
        &run_script("protection = 'guard'", &entries, "--bug forgets-ahead"),
        "guard/true-refusal"
    ));
}

#[test]
fn the_headline_names_a_node_that_a_long_error_has_put_out_of_service() {
    let entries = ahead_together("365d", "170min", "count = 2, every_us = '90min'");
    let mut entries = Vec::from(entries.each_ref().map(String::as_str));
    // These messages make the guard read its wrong clock in every round.
    entries.push("do = 'clock-step', at_us = '1s', node = 3, by_ms = '365d'");
    entries.push("do = 'send', at_us = '20s', node = 3, to = 0, count = 25, every_us = '400s'");
    entries.push("do = 'clock-step', at_us = '170min', node = 3, by_ms = '-365d'");
    let folder = Scripted::new("protection = 'guard'", &entries);
    folder.assert("run test.toml --seeds 2", exit::SUCCESS, "node 0 was out of service");
    folder.assert("run test.toml --require refused==0", exit::METRIC_MISSED, "node 0 was out of service");
    let text = folder.assert("run test.toml", exit::SUCCESS, "PASSED");
    let text = Vec::from_iter(text.split_whitespace()).join(" ");
    assert!(text.contains("but node 0 was out of service for some senders until 36"), "{text}");
    assert!(text.contains("days after the clock step") && !text.contains("every node recovered"), "{text}");
}

#[test]
fn a_returning_node_loses_no_fetched_mail_to_a_direct_message() {
    let keys = "mail = { lifetime_ms = '7d', drain_every_ms = '5s' }\nmachines.flush_us = 9000";
    let entries = [
        "do = 'send', at_us = '2s', node = 2, to = 1, class = 'application', count = 80, every_us = '160ms'",
        "do = 'process-crash', at_us = '3s', node = 1, down_us = '10s'",
    ];
    let outcome = run_script(keys, &entries, "");
    assert!(outcome.has_passed() && outcome.dispatched + 1 >= outcome.intended, "{}", outcome.dispatched);
    assert!(violates(&run_script(keys, &entries, "--bug drain-waits-for-each-mail"), "streams/honest"));
}
