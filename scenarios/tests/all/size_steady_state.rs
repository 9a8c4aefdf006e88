//! `groundhog size` answers for the steady state and for the load that was asked for, or not at all.

use crate::common::{exit, groundhog, single_spaced, stderr, stdout, stdout_json};
use serde_json::Value;
use std::process::Output;

/// Runs `command` with each of the whitespace-separated `settings`, and asserts its exit code.
#[track_caller]
fn run(command: &str, settings: &str, code: i32) -> Output {
    let settings = settings.split_whitespace().flat_map(|setting| ["--set", setting]);
    let output = groundhog(&Vec::from_iter(command.split_whitespace().chain(settings)));
    assert_eq!(output.status.code(), Some(code), "{command}: {}{}", stdout(&output), stderr(&output));
    output
}

#[track_caller]
fn search(question: &str, settings: &str, code: i32) -> Value {
    stdout_json(&run(&format!("size {question} --json"), settings, code))["searches"][0].take()
}

#[track_caller]
fn assert_mentions(text: &Value, expected: &str) {
    assert!(text.as_str().is_some_and(|text| text.contains(expected)), "no `{expected}` in {text}");
}

/// Each line has a protection, a requirement, two values of which only the first meets it in the long run, and
/// settings. Both values pass on a fresh node in the scenario's own time.
const CYCLES: &str = "
    streams | p99<50ms | machines.flush_us=10ms,28ms | traffic.senders=2 traffic.rate_per_s=2
    guard | max<50ms | machines.flush_us=10ms,28ms | traffic.senders=1 traffic.rate_per_s=1 guard.lease_length=50
    guard | max<50ms | machines.flush_directory_us=1ms,60ms | traffic.senders=1 traffic.rate_per_s=1 guard.store=journal \
        guard.journal_spare_bytes=32k guard.lease_length=1M
    streams | refused==0 | traffic.rate_per_s=8,9 | traffic.senders=1
    streams | refused==0 | config.stream_capacity=3,2 | traffic.senders=3 traffic.rate_per_s=0.1
    guard | refused==0 | guard.max_peers=3,2 | traffic.senders=3 traffic.rate_per_s=0.1
    registry | refused==0 | traffic.rate_per_s=0.05,0.06 | registry.max_entries=100
    registry | refused==0 | registry.max_entries=3,2 | registry.valid_for_s=20 traffic.rate_per_s=0.10001
    receipts | undelivered==0 | traffic.rate_per_s=1,1.1 | receipts.introductions_per_s=1";

#[test]
fn trials_cover_the_cycles_of_every_protection() {
    for case in CYCLES.trim().lines() {
        let [protection, requirement, vary, settings] = Vec::from_iter(case.split('|').map(str::trim))[..]
        else {
            panic!("{case} does not have four fields");
        };
        let result = search(
            &format!("steady-{protection} --vary {vary} --require {requirement}"),
            settings,
            exit::SUCCESS,
        );
        assert_eq!(result["status"], "bracketed", "{case}: {result}");
        assert_eq!(result["last_good"], result["trials"][0]["value"], "{case}: {result}");
    }
}

#[test]
fn senders_start_within_their_leases_so_that_a_short_run_has_its_share_of_renewals() {
    for (protection, key) in [("streams", "config"), ("guard", "guard")] {
        // Each of 8 senders has 1 message in the warm-up and 5 after it, so none would reach its 20th.
        let settings =
            format!("traffic.senders=8 traffic.rate_per_s=8 traffic.duration_ms=5s {key}.lease_length=20");
        let summary = stdout_json(&run(&format!("run steady-{protection} --json"), &settings, exit::SUCCESS));
        let writes = summary["figures"]["leases"]["counts"]["writes"].as_u64();
        // Each sender takes a first lease, and one in 20 of the 40 measured messages renews it.
        assert_eq!(writes, Some(8 + 2), "{protection}");
    }
}

#[test]
fn a_cycle_that_is_too_costly_or_longer_than_the_given_time_gives_no_answer() {
    let short = "traffic.duration_ms=1s traffic.warmup_ms=1s";
    for (values, settings) in [
        ("500..600", short),
        ("1..600", short),
        ("500,600", short),
        ("1M,2M", "traffic.rate_per_s=250 traffic.duration_ms=1"),
    ] {
        let question = format!("steady-registry --vary registry.max_entries={values} --require refused==0");
        let result = search(&question, settings, exit::INCOMPLETE);
        assert_mentions(
            &result["answer"],
            "the expiry of ids takes 30.0 minutes; set traffic.warmup_ms=1801400",
        );
    }
    let question = "custody-entries --vary config.custody_entries=64 --seeds 1";
    let result = search(question, "mail.lost_per_day=10 mail.lost_for_days=1", exit::INCOMPLETE);
    assert_mentions(&result["answer"], "set mail.lost_for_days=8");
}

#[test]
fn a_gauge_that_still_rises_gives_no_answer() {
    let settings = "traffic.warmup_ms=0 traffic.duration_ms=40s";
    let question = "steady-receipts --vary traffic.rate_per_s=4 --require seen-table<1000 --seeds 1";
    assert_mentions(&search(question, settings, exit::INCOMPLETE)["answer"], "seen-table is still rising");
}

#[test]
fn run_warns_only_if_a_requirement_may_not_last() {
    let warning = |settings| {
        single_spaced(&stderr(&run("run steady-registry --require refused==0", settings, exit::SUCCESS)))
    };
    assert!(warning("traffic.duration_ms=1s").contains("may not hold in the steady state"));
    assert!(!warning("traffic.duration_ms=1s registry.valid_for_s=2").contains("warning"));
}

#[test]
fn mail_beyond_an_inbox_is_lost_and_the_limit_is_named() {
    let question = "custody-backlog --vary mail.carrier_bytes=10k..1M --require losses==0";
    let result = search(question, "config.custody_entries=256 mail.take_after_us=20ms", exit::METRIC_MISSED);
    assert_mentions(&result["answer"], "64 mails in an inbox");
}

#[test]
fn faults_that_are_spread_over_more_time_give_no_answer() {
    let settings = "traffic.senders=1 traffic.rate_per_s=5 traffic.duration_ms=2s crashes.at_time=3 crashes.down_us=100ms \
                    network.delays=1 network.lasts_ms=20s";
    let question = "steady-guard --vary guard.max_peers=1 --require undelivered<=10% --seeds 1";
    assert_mentions(&search(question, settings, exit::INCOMPLETE)["answer"], "traffic.duration_ms 2,000 ->");
}

#[test]
fn a_small_lane_window_is_the_bottleneck() {
    let question =
        "steady-streams --profile laptop-ssd --vary traffic.rate_per_s=40,70 --require p90<100ms --seeds 1";
    let settings =
        "traffic.senders=1 traffic.duration_ms=2s config.quota_messages_per_s=0 config.lane_window=1";
    assert_mentions(
        &search(question, settings, exit::SUCCESS)["binding_limit"],
        "Bottleneck: config.lane_window",
    );
}

#[test]
fn an_answer_under_a_flood_states_that_the_streams_were_open_and_advice_names_the_right_option() {
    let question = "steady-streams --vary config.slot_floor=1..2 --require refused==0 --confirm-seeds 1";
    let settings = "traffic.senders=2 traffic.rate_per_s=4 traffic.duration_ms=1s adversaries.parties=1 adversaries.flood_keys=4";
    let result = search(question, settings, exit::SUCCESS);
    assert_mentions(&result["assumes"], "honest-floor");
    assert_mentions(&result["warnings"][0]["message"], "Raise --confirm-seeds");
}

#[test]
fn a_large_run_that_fails_grossly_ends_early() {
    let question =
        "steady-receipts --vary traffic.rate_per_s=0.001..100 --require undelivered==0 --precision 100";
    let result =
        search(question, "traffic.warmup_ms=0 traffic.duration_ms=160s receipts.attempts=1", exit::SUCCESS);
    let mut trials = result["trials"].as_array().expect("trials").iter();
    let highest = trials.find(|trial| trial["value"] == 100).expect("the end of the range is tested");
    assert_mentions(&highest["repeat"], "traffic.duration_ms=20000");
}
