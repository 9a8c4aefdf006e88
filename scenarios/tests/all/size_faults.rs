//! `groundhog size` with faults, bursts and random arrivals: its answers are on the safe side, or it gives
//! none. In JSON, metrics of time are in nanoseconds.

use crate::common::{exit, groundhog, single_spaced, stderr, stdout, stdout_json};
use serde_json::Value;

/// Ten evenly spaced messages a second from two senders, for six seconds.
const LOAD: &str = "traffic.arrivals=constant traffic.rate_per_s=10 traffic.senders=2 traffic.warmup_ms=0 traffic.duration_ms=6s";

/// Runs `command` with the settings of [`LOAD`] and the whitespace-separated `settings`, and asserts its exit
/// code.
#[track_caller]
fn run_with_load(command: &str, settings: &str, code: i32) -> std::process::Output {
    // A key that the command varies must not also be set.
    let is_not_varied = |setting: &&str| {
        let key_and_equals = setting.split_inclusive('=').next().unwrap_or_default();
        !command.contains(key_and_equals)
    };
    let settings = LOAD.split(' ').filter(is_not_varied).chain(settings.split_whitespace());
    let settings = settings.flat_map(|setting| ["--set", setting]);
    let output = groundhog(&Vec::from_iter(command.split_whitespace().chain(settings)));
    assert_eq!(output.status.code(), Some(code), "{command}: {}{}", stdout(&output), stderr(&output));
    output
}

/// Runs `size` without a long run, and returns the JSON result of its first search.
#[track_caller]
fn run_search(command: &str, settings: &str, code: i32) -> Value {
    stdout_json(&run_with_load(&format!("size {command} --long-run 0 --json"), settings, code))["searches"][0]
        .take()
}

fn plan(protection: &str, settings: &str) -> Value {
    stdout_json(&run_with_load(&format!("plan steady-{protection}"), settings, exit::SUCCESS))
}

fn list<'a>(value: &'a Value, field: &str) -> &'a [Value] {
    value[field].as_array().expect("a list")
}

fn number(value: &Value) -> f64 {
    value.as_f64().unwrap_or_else(|| panic!("{value} is not a number"))
}

#[test]
fn a_confirmation_keeps_the_rate_of_counted_and_of_periodic_crashes() {
    // Both settings give one crash per 3 s. Every message during the downtime is lost, so a loss of 20 %
    // allows a downtime of 600 ms.
    const CRASH_INTERVAL_US: f64 = 3e6;
    for crashes in ["crashes.at_time=2", "crashes.at_time=20 crashes.period_ms=1m"] {
        let result = run_search(
            "steady-guard --vary crashes.down_us=300ms..1s --require undelivered<=20% --precision 10",
            crashes,
            exit::SUCCESS,
        );
        let downtime_us = number(&result["last_good"]);
        assert!((500e3..=600e3).contains(&downtime_us), "{result}");
        for trial in list(&result, "trials") {
            let expected_percent = 100.0 * number(&trial["value"]) / CRASH_INTERVAL_US;
            // The tolerance is two of the 60 messages.
            assert!((number(&trial["metrics"]["undelivered%"]) - expected_percent).abs() < 3.4, "{trial}");
        }
    }
}

#[test]
#[ignore = "slow"]
fn every_kind_of_fault_and_burst_meets_the_traffic_as_a_count_and_as_a_rate() {
    let common = "crashes.at_time crashes.at_poll network.partitions network.losses network.duplicates network.delays \
                  network.narrow network.stalled_channels clocks.drifts clocks.freezes clocks.pauses load.bursts";
    let disks = "crashes.at_operation crashes.in_commit disks.errors disks.no_space disks.failed_flushes \
                 disks.failed_directory_flushes disks.read_only disks.slow disks.stuck disks.failing_batches";
    let streams = "handlers.stalls handlers.slow_processors peers.dropped_connections scenes.floods scenes.stalled_classes \
                   scenes.stalled_channels adversaries.parties adversaries.replays";
    let guard = format!("{common} {disks} load.replays");
    let streams = format!("{common} {disks} {streams}");
    for (protection, keys) in
        [("registry", common), ("receipts", common), ("guard", &guard), ("streams", &streams)]
    {
        for (index, key) in keys.split_whitespace().enumerate() {
            let (section, _) = key.split_once('.').expect("a section");
            // A period of 0 makes the key a count for the whole run, and any other period makes it a rate.
            let period = if index % 2 == 0 { "0" } else { "1s" };
            let settings =
                format!("traffic.rate_per_s=25 traffic.duration_ms=1s {key}=1 {section}.period_ms={period}");
            let summary = stdout_json(&run_with_load(
                &format!("run steady-{protection} --json --no-shrink"),
                &settings,
                exit::SUCCESS,
            ));
            // This metric counts how often each kind of fault touched the measured traffic.
            let met = summary["figures"]["groundhog-met-traffic"]["counts"].as_object().expect("counts");
            assert!(
                !met.is_empty() && met.values().all(|times| number(times) > 0.0),
                "{protection} {key}: {met:?}"
            );
        }
    }
}

#[test]
fn a_target_selects_the_nodes_and_links() {
    // The node in `field` of each planned fault, sorted. The senders are nodes 2 and 3.
    let targets = |settings: &str, field: &str| {
        let plan = plan("guard", settings);
        let receiver = plan["actions"][0]["to"].clone();
        let name = |fault: &Value| {
            if fault[field] == receiver { "receiver".to_owned() } else { fault[field].to_string() }
        };
        let mut names = Vec::from_iter(list(&plan, "faults").iter().map(name));
        names.sort();
        names.join(" ")
    };
    assert_eq!(targets("crashes.at_time=2", "node"), "receiver receiver");
    assert_eq!(targets("crashes.at_time=2 crashes.target=senders", "node"), "2 3");
    assert_eq!(targets("crashes.at_time=2 crashes.target=all-senders", "node"), "2 2 3 3");
    assert_eq!(targets("network.partitions=1", "from"), "2 3");
    assert_eq!(targets("network.partitions=1 network.target=senders", "to"), "receiver");
}

#[test]
fn each_sender_has_its_own_clock() {
    let plan = plan("guard", "traffic.senders=8 clocks.skewed_per_mille=250 clocks.offset_ms=100");
    // A quarter of the eight senders, which are nodes 2 to 9.
    let skewed = list(&plan, "nodes").iter().filter(|node| node["clock"]["offset_ms"] == 100);
    assert_eq!(Vec::from_iter(skewed.map(|node| number(&node["id"]))), [2.0, 6.0]);
}

#[test]
fn a_run_is_lengthened_to_fit_a_given_duration() {
    let steady = plan("guard", "crashes.at_time=2 crashes.down_us=6s");
    let bursty = stdout_json(&groundhog(&["plan", "restart-rejoin", "--set", "crashes.down_us=6s"]));
    for plan in [steady, bursty] {
        let crashes = Vec::from_iter(list(&plan, "faults").iter().filter(|fault| fault["kind"] == "crash"));
        assert!(!crashes.is_empty());
        for crash in crashes {
            assert_eq!(crash["down_us"], 6_000_000);
            // The node must be back before the period with faults ends.
            assert!(number(&crash["at"]["time_us"]) + 6e6 <= number(&plan["quiesce_us"]), "{crash}");
        }
    }
}

#[test]
fn a_rare_fault_lengthens_the_measured_time_to_its_interval() {
    // One crash a minute does not fit into the 6 s of traffic.
    let plan = plan("guard", "crashes.at_time=60 crashes.period_ms=1h");
    assert_eq!(list(&plan, "faults").len(), 1);
    assert_eq!(plan["actions"][0]["options"]["duration_us"], 60_000_000);
}

#[test]
fn an_unmodified_scenario_lists_its_adjustments_only_if_asked() {
    let has_line = |arguments: &[&str]| stdout(&groundhog(arguments)).contains("  adjusted");
    assert!(has_line(&["run", "short-leases", "-v"]));
    assert!(!has_line(&["run", "short-leases"]));
}

#[test]
fn trials_that_did_not_test_the_question_give_no_answer() {
    for (command, settings, cause) in [
        (
            "steady-guard --vary clocks.offset_ms=1s..15m",
            "clocks.skewed_per_mille=500 guard.clock_tolerance_ms=1s",
            "guard.clock_tolerance_ms",
        ),
        (
            "steady-guard --vary guard.max_peers=1..4",
            "clocks.skewed_per_mille=500 clocks.offset_ms=10m guard.clock_tolerance_ms=1s",
            "clocks.offset_ms",
        ),
        ("steady-guard --vary crashes.down_us=1s..2s", "", "set crashes.at_time"),
        (
            "steady-registry --vary disks.lasts_ms=1s..2s",
            "disks.no_space=1 registry.valid_for_s=1",
            "touched the measured traffic",
        ),
        (
            "steady-guard --vary clocks.offset_ms=100..200",
            "clocks.skewed_per_mille=1000 clocks.target=any",
            "no clock skew touched",
        ),
        ("steady-registry --vary registry.max_entries=10..200", "", "too short to reach steady state"),
    ] {
        let result = run_search(
            &format!("{command} --require refused==0 --confirm-seeds 2 --precision 10"),
            settings,
            exit::INCOMPLETE,
        );
        assert_eq!(
            (&result["status"], &result["last_good"]),
            (&"inconclusive".into(), &Value::Null),
            "{result}"
        );
        assert!(
            result["answer"].as_str().is_some_and(|answer| answer.contains(cause)),
            "{}",
            result["answer"]
        );
    }
}

#[test]
fn a_share_that_the_warm_up_would_dilute_is_rejected() {
    let output = run_with_load(
        "size steady-guard --vary crashes.at_time=1,2 --require losses<=5%",
        "traffic.warmup_ms=5s",
        exit::ERROR,
    );
    assert!(stderr(&output).contains("covers the whole run"), "{}", stderr(&output));
}

#[test]
fn random_trials_get_more_seeds_and_the_safe_end_of_an_interval() {
    let command = "steady-guard --vary links.loss_per_mille=50..200 --require undelivered<=10% --precision 5";
    let result = run_search(command, "traffic.duration_ms=3s", exit::SUCCESS);
    // The true limit is 100 per mille. The answer must be below it, and a clear failure above it.
    assert!((70.0..100.0).contains(&number(&result["last_good"])), "{result}");
    assert!(number(&result["clearly_bad"]) > 100.0, "{result}");
    assert!(list(&result, "trials").iter().any(|trial| trial["seeds"] == 32));
}

#[test]
fn a_sharp_limit_leaves_room_for_a_message_that_a_crash_catches_in_flight() {
    let crash =
        "traffic.senders=1 traffic.rate_per_s=4 traffic.duration_ms=30s crashes.at_time=1 crashes.down_us=8s";
    let result =
        run_search("steady-receipts --vary receipts.waits=30..40 --require refused==0", crash, exit::SUCCESS);
    // 4 messages a second wait during the 8 s of downtime. The answer adds room for those already in flight.
    assert_eq!(result["first_bad"], 4 * 8);
    assert_eq!(result["last_good"], 4 * 8 + 2);
}

#[test]
fn a_violation_in_few_seeds_is_not_taken_for_a_limit() {
    let command = "steady-guard --bug uncertain-replay-scored --vary crashes.at_time=0,1 --require undelivered<=50% --seeds 16";
    let result =
        run_search(command, "crashes.target=any crashes.recent_replays={choices=[0,0,0,2]}", exit::FAILED);
    assert_eq!(result["status"], "inconclusive", "{result}");
    assert!(
        result["answer"].as_str().is_some_and(|answer| answer.contains("may violate it too")),
        "{result}"
    );
}

#[test]
fn handlers_that_get_their_turns_at_one_instant_may_start_in_any_order() {
    let run = "run steady-receipts --seed 2 --set traffic.arrivals=poisson --set receipts.handlers=3 \
               --set receipts.handler_ms=380";
    let output = groundhog(&Vec::from_iter(run.split_whitespace()));
    assert_eq!(output.status.code(), Some(exit::SUCCESS), "{}", stdout(&output));
}

#[test]
fn a_growing_backlog_fails_and_the_disk_is_named() {
    let disk = "guard.serial_flush=1 machines.flush_us=10ms machines.flush_directory_us=10ms machines.disk_jitter_per_mille=0";
    let result = run_search(
        "steady-guard --vary traffic.rate_per_s=25,55 --require max<1m --show disk-utilisation",
        disk,
        exit::SUCCESS,
    );
    assert_eq!(result["last_good"], 25);
    // Each message takes 20 ms and a few short operations.
    assert_eq!(result["trials"][0]["metrics"]["disk-utilisation"], 51.0);
    let limit = result["binding_limit"].as_str().expect("a text");
    assert!(limit.contains("backlog keeps growing") && limit.contains("Bottleneck: the disk"), "{limit}");
    assert!(result["assumes"].as_str().is_some_and(|text| text.contains("perfectly staggered")));
}

#[test]
fn of_two_busy_resources_the_one_whose_relief_helps_is_the_bottleneck() {
    let load = "traffic.senders=4 traffic.duration_ms=2s machines.cores=1 machines.handler_ns=15ms config.quota_messages_per_s=0";
    for (flush, rates, latency, bottleneck) in
        [("10ms", "40,70", "100ms", "processor"), ("50ms", "10,35", "160ms", "disk")]
    {
        let command =
            format!("steady-streams --vary traffic.rate_per_s={rates} --require max<{latency} --seeds 1");
        let result = run_search(&command, &format!("{load} machines.flush_us={flush}"), exit::SUCCESS);
        let limit = result["binding_limit"].as_str().expect("a text");
        assert!(
            limit.contains(&format!("Bottleneck: the {bottleneck}")) && limit.contains("helps most"),
            "{limit}"
        );
    }
}

#[test]
fn the_starter_registry_accepts_all_of_a_large_burst() {
    // Authentication reorders the messages, so a change of certificate would invalidate some.
    let burst = "load.bursts=1 load.messages=1500 load.every_us=100 registry.authentication_ms=5 traffic.duration_ms=1s";
    run_with_load("run steady-registry --require refused{at=..7s}==0", burst, exit::SUCCESS);
}

#[test]
fn cpu_utilisation_is_the_work_per_core() {
    let command = "steady-streams --vary machines.cores=1,2 --show cpu-utilisation";
    let result = run_search(command, "traffic.duration_ms=1s machines.handler_ns=39ms", exit::SUCCESS);
    // 10 messages a second take about 40 ms each, which is 40 % of one core.
    let measured = list(&result, "trials").iter().map(|trial| number(&trial["metrics"]["cpu-utilisation"]));
    assert_eq!(Vec::from_iter(measured), [40.0, 20.0]);
}

#[test]
fn every_protection_has_a_recovery_time() {
    for (protection, has_store) in
        [("streams", true), ("guard", true), ("registry", false), ("receipts", false)]
    {
        let command = format!("steady-{protection} --vary crashes.at_time=1 --show recovery --seeds 1");
        let result =
            run_search(&command, "traffic.duration_ms=1s machines.flush_directory_us=10ms", exit::SUCCESS);
        // Opening a store flushes its directory, which takes 10 ms here.
        assert_eq!(number(&result["trials"][0]["metrics"]["recovery"]) >= 10e6, has_store, "{result}");
    }
}

#[test]
fn a_lane_admits_its_window_per_round_trip() {
    let settings = "traffic.senders=1 traffic.in_flight=64 traffic.rate_per_s=0 traffic.warmup_ms=1s traffic.duration_ms=2s \
                    config.quota_messages_per_s=0 links.latency_us=100ms links.jitter_us=0";
    let result = run_search("steady-streams --vary config.lane_window=1,4,16", settings, exit::SUCCESS);
    for trial in list(&result, "trials") {
        let round_trip_s = 0.2;
        let expected = number(&trial["value"]) / round_trip_s;
        assert!((number(&trial["metrics"]["goodput"]) - expected).abs() <= expected / 10.0, "{trial}");
    }
}

#[test]
fn a_batch_takes_one_round_of_flushes_for_each_group_of_concurrent_files() {
    let settings = "traffic.senders=9 traffic.in_flight=9 traffic.rate_per_s=0 traffic.warmup_ms=1s traffic.duration_ms=1s \
                    machines.flush_us=20ms machines.flush_directory_us=1 machines.disk_jitter_per_mille=0";
    let result = run_search("steady-guard --vary machines.concurrent_files=1,32", settings, exit::SUCCESS);
    let flush_ns = 20e6;
    let median_in_flushes = |trial: &Value| number(&trial["metrics"]["p50"]) / flush_ns;
    let medians = Vec::from_iter(list(&result, "trials").iter().map(median_in_flushes));
    // With one file at a time, a message waits for all nine records. With 32, it waits for at most two
    // batches.
    assert!((8.5..9.5).contains(&medians[0]) && medians[1] < 2.1, "{medians:?}");
}

#[test]
fn two_keys_give_every_combination_and_answers_have_units() {
    let command = "size steady-guard --vary links.latency_us=10ms,1500ms --require max<1s --by traffic.bytes=1,2 \
                   --by machines.cores=1,2 --long-run 0";
    let summary =
        stdout_json(&run_with_load(&format!("{command} --json"), "traffic.duration_ms=1s", exit::SUCCESS));
    assert_eq!(summary["by"], "traffic.bytes,machines.cores");
    assert_eq!(
        Vec::from_iter(list(&summary, "searches").iter().map(|search| &search["by"])),
        ["1,1", "1,2", "2,1", "2,2"]
    );
    assert!(
        summary["answer"].as_str().is_some_and(|answer| answer.ends_with("is 10 ms; 1.5 s fails.")),
        "{summary}"
    );
}

#[test]
fn the_list_of_metrics_describes_them_and_omits_case_counters() {
    let text = stdout(&run_with_load("size steady-guard --metrics", "", exit::SUCCESS));
    let text = single_spaced(&text);
    assert!(
        text.contains("goodput 10/s. Messages delivered per second.") && text.contains("guard.max_peers"),
        "{text}"
    );
    assert!(!text.contains("cases-checked.guard"), "{text}");
    for description in [
        ". Reservations that had to extend their lease on disk.",
        ". Writes to files.",
        ". The p99 latency of the class `packet`.",
        ". The most sequence numbers that one restart skipped.",
    ] {
        assert!(text.contains(description), "no `{description}` in {text}");
    }
}
