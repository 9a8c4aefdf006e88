//! `groundhog size` answers for the steady state and for the load that was asked for, or not at all.

use crate::common::{exit, groundhog, single_spaced, stderr, stdout, stdout_json};
use serde_json::Value;
use std::process::Output;

/// Runs `command` with each of the whitespace-separated `settings`, and asserts its exit code. Arrivals are even by
/// default, so that the expected answers are exact.
#[track_caller]
fn run(command: &str, settings: &str, code: i32) -> Output {
    // The questions about custody have no steady traffic.
    let arrivals =
        if command.starts_with("size custody-") { None } else { Some("traffic.arrivals=constant") };
    let settings = arrivals.into_iter().chain(settings.split_whitespace());
    let settings = settings.flat_map(|setting| ["--set", setting]);
    let output = groundhog(&Vec::from_iter(command.split_whitespace().chain(settings)));
    assert_eq!(output.status.code(), Some(code), "{command}: {}{}", stdout(&output), stderr(&output));
    output
}

/// Asks a question without a long run.
#[track_caller]
fn search(question: &str, settings: &str, code: i32) -> Value {
    prove(question, 0, settings, code)
}

/// Asks a question with a long run of this number of `messages`.
#[track_caller]
fn prove(question: &str, messages: u64, settings: &str, code: i32) -> Value {
    let command = format!("size {question} --long-run {messages} --json");
    stdout_json(&run(&command, settings, code))["searches"][0].take()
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
    guard | max<100ms | machines.disk_capacity_bytes=200k,70k | traffic.senders=1 traffic.rate_per_s=1 guard.store=journal \
        guard.journal_spare_bytes=32k machines.flush_directory_us=40ms guard.lease_length=1M
    guard | disk-space<100KiB | guard.journal_spare_bytes=32k,64k | traffic.senders=1 traffic.rate_per_s=1 guard.store=journal \
        machines.disk_capacity_bytes=1M
    streams | refused==0 | traffic.rate_per_s=8,9 | traffic.senders=1
    streams | refused==0 | config.stream_capacity=3,2 | traffic.senders=3 traffic.rate_per_s=0.1
    guard | refused==0 | guard.max_peers=3,2 | traffic.senders=3 traffic.rate_per_s=0.1
    registry | refused==0 | traffic.rate_per_s=0.05,0.06 | registry.max_entries=100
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
fn the_long_run_finds_cycles_that_the_trials_miss() {
    let journal = "guard.store=journal guard.journal_spare_bytes=64k traffic.senders=1 traffic.rate_per_s=1 \
                   traffic.warmup_ms=1s traffic.duration_ms=10s machines.flush_directory_us=40ms guard.lease_length=1M";
    let drift = "traffic.rate_per_s=2.01 traffic.start_ms=1400 traffic.duration_ms=5s registry.valid_for_s=4 registry.tries=1";
    // A compaction flushes the directory only once if two files of 68 KiB and the markers fit.
    // Five seconds hold 11 messages only once in 100 s.
    for (question, settings, needed) in [
        (
            "steady-guard --vary machines.disk_capacity_bytes=50k..1M --require max<100ms",
            journal,
            139_264..160_000,
        ),
        (
            "steady-guard --vary machines.disk_capacity_bytes=50k,100k,200k --require max<100ms",
            journal,
            204_800..204_801,
        ),
        ("steady-registry --vary registry.max_entries=5..100", drift, 11..12),
    ] {
        let result = prove(&format!("{question} --require undelivered==0"), 300, settings, exit::SUCCESS);
        assert!(result["last_good"].as_u64().is_some_and(|answer| needed.contains(&answer)), "{result}");
        assert_eq!(result["long_runs"][0]["passed"], false, "{result}");
        let proof = result["long_runs"].as_array().and_then(|runs| runs.last()).expect("a long run");
        assert!(proof["value"] == result["last_good"] && proof["messages"].as_u64() >= Some(300), "{result}");
    }
}

#[test]
#[ignore = "slow"]
fn the_traffic_of_a_long_run_continues_after_a_script() {
    let settings = "registry.valid_for_s=100 registry.tries=1 traffic.rate_per_s=1 traffic.warmup_ms=1s traffic.duration_ms=10s \
                    script.0.do=slow-processor script.0.node=receiver script.0.at_us=5s script.0.lasts_us=2s";
    for requirement in ["undelivered==0", "undelivered<=20%", "p90<1s"] {
        let question = format!(
            "steady-registry --vary registry.max_entries=5..400 --require {requirement} --precision 10 \
             --seeds 1 --confirm-seeds 4"
        );
        let result = prove(&question, 300, settings, exit::SUCCESS);
        // The ids of 100 s are valid at once, and most of them arrive after the script.
        assert!(result["last_good"].as_u64() >= Some(75), "{result}");
    }
}

#[test]
#[ignore = "slow"]
fn the_long_run_does_not_dilute_harm_that_outlasts_the_trial_of_a_script() {
    // A trial ends with 125 ids. No id expires in the first 20 s, which have 200 messages, and 10 of them may fail.
    let settings = "traffic.warmup_ms=0 traffic.duration_ms=5s registry.valid_for_s=19 registry.tries=1 \
                    script.0.do=send script.0.node=sender-0 script.0.to=receiver script.0.at_us=1s script.0.count=100";
    for requirement in ["undelivered<=5%", "p95<1s", "undelivered<=10"] {
        let question = format!(
            "steady-registry --vary registry.max_entries=50..400 --require {requirement} --seeds 1 --confirm-seeds 2"
        );
        let result = prove(&question, 1_000, settings, exit::SUCCESS);
        assert!(result["last_good"].as_u64().is_some_and(|ids| (190..=200).contains(&ids)), "{result}");
        assert_mentions(&result["warnings"][0]["message"], "before the expiry of ids has settled");
    }
}

#[test]
fn the_long_run_covers_a_stated_cycle_that_the_given_time_does_not() {
    let question = "steady-registry --vary registry.max_entries=10..600 --require refused==0";
    let settings = "traffic.duration_ms=1s traffic.warmup_ms=1s registry.valid_for_s=39 registry.tries=1";
    assert_eq!(prove(question, 1, settings, exit::SUCCESS)["last_good"], 5 * 40);
}

#[test]
fn the_long_run_repeats_counted_faults_at_their_rate() {
    // The crashes keep emptying the registry, so it needs no room for the ids of 30 minutes.
    let question = "steady-registry --vary registry.max_entries=100 --require refused==0 --seeds 1";
    let settings = "traffic.rate_per_s=0.5 traffic.duration_ms=200s crashes.at_time=2 crashes.down_us=2s";
    let result = prove(question, 1, settings, exit::SUCCESS);
    assert_mentions(&result["proved"], "crashes.period_ms=200000");
}

#[test]
fn the_long_run_goes_on_while_a_limit_fills() {
    // The table gains an entry with each message, so 150 messages do not reach the threshold.
    let question = "steady-receipts --vary traffic.rate_per_s=4 --require seen-table<200";
    let result = prove(question, 150, "traffic.warmup_ms=0 traffic.duration_ms=10s", exit::METRIC_MISSED);
    assert_eq!(
        Vec::from_iter([0, 1].map(|run| &result["long_runs"][run]["passed"])),
        [true, false],
        "{result}"
    );
}

#[test]
fn a_value_that_only_outlasts_the_long_run_is_no_answer() {
    let question =
        "steady-streams --vary config.delegation_lifetime_ms=1m..1d --require undelivered==0 --precision 20";
    for script in ["", "script.0.do=slow-disk script.0.node=receiver script.0.at_us=5s script.0.lasts_us=2s"]
    {
        let settings = format!("traffic.senders=1 traffic.rate_per_s=1 {script}");
        let result = prove(&format!("{question} --confirm-seeds 2"), 100, &settings, exit::INCOMPLETE);
        assert_mentions(&result["answer"], "each longer run needs a safer value");
    }
}

#[test]
fn losses_of_the_warm_up_count() {
    // The traffic starts while the nodes still open their stores.
    let settings = "traffic.start_ms=0 traffic.senders=1 traffic.rate_per_s=5 traffic.duration_ms=2s machines.flush_directory_us=50ms";
    for requirement in ["undelivered==0", "delivered>=99%", "p99<1h"] {
        run(&format!("run steady-guard --require {requirement}"), settings, exit::METRIC_MISSED);
    }
    run("run steady-guard --require undelivered<=50%", settings, exit::SUCCESS);
}

#[test]
fn a_reason_to_refuse_that_applies_to_every_value_is_given_before_any_trial() {
    for (question, settings, reason) in [
        (
            "steady-registry --vary registry.max_entries=100k..200k",
            "traffic.senders=1 traffic.rate_per_s=250 traffic.duration_ms=1 traffic.warmup_ms=0",
            "the expiry of ids takes 30.0 minutes; set traffic.warmup_ms=1801400",
        ),
        ("steady-guard --vary crashes.down_us=1s..2s", "traffic.rate_per_s=1", "set crashes.at_time"),
    ] {
        let result = prove(&format!("{question} --require refused==0"), 50_000, settings, exit::INCOMPLETE);
        assert_mentions(&result["answer"], reason);
        assert_eq!(result["trials"], serde_json::json!([]));
    }
}

#[test]
fn the_part_of_a_range_that_is_not_clamped_is_searched() {
    let result = search("guard-skew --vary clocks.offset_ms=1s..2h", "", exit::SUCCESS);
    assert_eq!(result["last_good"], 300_000, "{result}");
    assert_mentions(&result["notes"][0], "was searched, because the trials cannot apply 2 h");
}

#[test]
fn there_is_no_answer_if_every_value_up_to_the_clamp_passes() {
    for range in ["1s..2h", "-2h..2h"] {
        let question = format!("guard-skew --vary clocks.offset_ms={range}");
        let result = search(&question, "guard.clock_tolerance_ms=1m", exit::INCOMPLETE);
        assert_mentions(&result["answer"], "passes, and the trials cannot apply");
        assert_mentions(&result["answer"], "raise guard.clock_tolerance_ms");
    }
}

#[test]
fn a_range_that_is_clamped_throughout_is_refused_before_any_run() {
    // Any run would exceed the limit on polls.
    let question = "steady-streams --vary clocks.offset_ms=10m..20m --require refused==0 --max-polls 1";
    let result =
        search(question, "clocks.skewed_per_mille=500 config.clock_tolerance_ms=3s", exit::INCOMPLETE);
    assert_mentions(&result["answer"], "cannot apply 10 min");
    assert_mentions(&result["answer"], "raise config.clock_tolerance_ms");
}

#[test]
fn random_trials_are_lengthened_until_they_can_prove_a_share() {
    let question = "steady-guard --vary guard.max_peers=2 --require refused<=1% --seeds 2";
    let result =
        search(question, "traffic.senders=1 traffic.rate_per_s=1 traffic.arrivals=poisson", exit::SUCCESS);
    assert_mentions(&result["notes"][0], "traffic.duration_ms=500000");
}

#[test]
fn without_a_long_run_a_cycle_that_is_longer_than_the_given_time_gives_no_answer() {
    let question = "steady-registry --vary registry.max_entries=500,600 --require refused==0";
    let result = search(question, "traffic.duration_ms=1s traffic.warmup_ms=1s", exit::INCOMPLETE);
    assert_mentions(&result["answer"], "the expiry of ids takes 30.0 minutes; set traffic.warmup_ms=1801400");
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
fn run_does_not_judge_a_requirement_that_may_not_last() {
    let command = "run steady-registry --require refused==0";
    let short = single_spaced(&stdout(&run(
        command,
        "traffic.duration_ms=1s registry.max_entries=9000",
        exit::INCOMPLETE,
    )));
    assert!(short.contains("before the steady state"), "{short}");
    run(command, "traffic.duration_ms=1s registry.valid_for_s=2", exit::SUCCESS);
}

#[test]
fn mail_beyond_an_inbox_is_lost_and_the_limit_is_named() {
    let question = "custody-backlog --vary mail.carrier_bytes=10k..1M --require losses==0";
    let result = search(question, "config.custody_entries=256 mail.take_after_us=20ms", exit::METRIC_MISSED);
    assert_mentions(&result["answer"], "64 mails in an inbox");
}

#[test]
fn bursts_that_do_not_fit_into_the_measured_time_keep_their_rate() {
    // One burst of 10 starts every second, and each id is held for 10 to 11 s.
    let settings = "traffic.rate_per_s=0.25 traffic.duration_ms=20s registry.valid_for_s=10 registry.tries=1 \
                    load.bursts=20 load.messages=10 load.every_us=500ms";
    let question =
        "steady-registry --vary registry.max_entries=90..200 --require refused==0 --confirm-seeds 1";
    let result = search(question, settings, exit::SUCCESS);
    assert!(result["last_good"].as_u64().is_some_and(|ids| (110..120).contains(&ids)), "{result}");
    // `run` would spread the same bursts over a longer time, unless they have a period.
    let line = "run steady-registry --require held-ids>=110";
    run(line, settings, exit::INCOMPLETE);
    run(line, &format!("{settings} load.period_ms=20s"), exit::SUCCESS);
}

#[test]
fn a_disk_allocates_whole_blocks() {
    let used_bytes = |block_bytes: u64| {
        let settings = format!(
            "traffic.duration_ms=1s traffic.rate_per_s=10 machines.disk_capacity_bytes=1M machines.block_bytes={block_bytes}"
        );
        let summary = stdout_json(&run("run steady-guard --json", &settings, exit::SUCCESS));
        summary["figures"]["disk-space"]["limit"]["most"].as_u64().unwrap_or_else(|| panic!("{summary}"))
    };
    // Each of the 20 senders has a record of one block.
    assert!(used_bytes(4_096) - used_bytes(512) >= 20 * (4_096 - 512));
}

#[test]
fn a_journal_serves_on_a_disk_that_has_no_room_to_grow_for_large_batches() {
    // Batches of about 30 records would make a compaction leave three times the room.
    let settings = "guard.store=journal guard.journal_spare_bytes=32k machines.disk_capacity_bytes=100k machines.flush_us=50ms \
                    traffic.senders=40 traffic.rate_per_s=600 traffic.duration_ms=1s";
    run("run steady-guard --require undelivered{at=..8s}==0", settings, exit::SUCCESS);
}

#[test]
fn a_closed_loop_may_have_fewer_messages_in_flight_than_the_scenario_has_senders() {
    let question = "steady-guard --vary traffic.in_flight=1,2 --require peers<=1";
    let settings = "traffic.rate_per_s=0 traffic.warmup_ms=0 traffic.duration_ms=100";
    assert_eq!(prove(question, 200, settings, exit::SUCCESS)["last_good"], 1);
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
fn an_answer_states_the_retries_that_it_assumes() {
    for (protection, key) in [("registry", "tries"), ("receipts", "attempts"), ("guard", "copies")] {
        let assumptions = |times: u32| {
            let question = format!("steady-{protection} --vary traffic.rate_per_s=0.1 --require refused==0");
            let settings = format!("traffic.senders=1 {protection}.{key}={times}");
            search(&question, &settings, exit::SUCCESS)["assumes"].take()
        };
        let expected = format!("up to 2 times; for senders without retries, set {protection}.{key}=1");
        assert_mentions(&assumptions(2), &expected);
        assert!(!assumptions(1).to_string().contains("retries"));
    }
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
