//! Steady traffic (the `traffic.*` keys), its metrics and the limit keys, checked against formulas.
//!
//! The tests change settings of the four `steady-*` scenarios. By default `steady-guard` and `steady-streams`
//! send 100 messages a second, and `steady-receipts` sends 5.

use crate::common::{exit, groundhog_in, single_spaced, stderr, stdout, stdout_json};
use serde_json::{Value, json};
use std::process::Output;

/// Runs `command` with whitespace-separated `settings`. Arrivals are even by default, so that counts are exact.
fn run_with_settings(command: &str, settings: &str) -> Output {
    let folder = tempfile::tempdir().expect("a folder");
    let settings = ["traffic.arrivals=constant"].into_iter().chain(settings.split_whitespace());
    let settings = settings.flat_map(|setting| ["--set", setting]);
    groundhog_in(folder.path(), &command.split(' ').chain(settings).collect::<Vec<_>>())
}

/// The metrics of a run that must pass. It lasts one second without a warm-up, unless `settings` differ.
fn run_metrics(protection: &str, settings: &str) -> Value {
    let settings = format!("traffic.warmup_ms=0 traffic.duration_ms=1000 {settings}");
    let output = run_with_settings(&format!("run steady-{protection} --json --no-shrink"), &settings);
    assert!(output.status.success(), "{}{}", stdout(&output), stderr(&output));
    stdout_json(&output)["figures"].take()
}

/// The counter `name` of a metric that consists of counters.
fn count(metrics: &Value, metric: &str, name: &str) -> u64 {
    metrics[metric]["counts"][name].as_u64().unwrap_or_else(|| panic!("no {name} in {}", metrics[metric]))
}

/// The terminal output without its line breaks.
fn terminal_text(command: &str, settings: &str) -> String {
    single_spaced(&stdout(&run_with_settings(command, settings)))
}

#[test]
fn every_protection_gets_a_fractional_rate_and_excludes_the_warm_up() {
    for protection in ["streams", "guard", "registry", "receipts"] {
        let settings =
            "traffic.rate_per_s=2.5 traffic.senders=3 traffic.warmup_ms=4000 traffic.duration_ms=10000";
        let metrics = run_metrics(protection, settings);
        // 2.5 messages a second, for the 10 s after the warm-up.
        let expected =
            json!({"offered": 25, "delivered": 25, "completed": 25, "refused": 0, "window-us": 10_000_000});
        assert_eq!(metrics["throughput"]["counts"], expected, "{protection}");
        let class = if protection == "streams" { "application" } else { "packet" };
        assert_eq!(metrics["steady-latency"]["latency"][class]["from_intended"]["samples"], 25);
    }
}

#[test]
fn a_plan_has_one_action_per_sender_and_reproduces_the_run() {
    // The scenario has 20 senders, however many messages they send.
    let large = stdout_json(&run_with_settings("plan steady-guard", "traffic.rate_per_s=50000"));
    assert_eq!(large["actions"].as_array().map(Vec::len), Some(20));

    let settings = "traffic.arrivals=poisson traffic.rate_per_s=5 config.lease_length=2 crashes.at_time=2";
    let plan = stdout(&run_with_settings("plan steady-streams", settings));
    let folder = tempfile::tempdir().expect("a folder");
    let run = |plan: &str| {
        std::fs::write(folder.path().join("plan.json"), plan).expect("the plan is written");
        groundhog_in(folder.path(), &["run", "plan.json", "--json"])
    };
    assert_eq!(
        stdout_json(&run(&plan))["fingerprints"],
        stdout_json(&run_with_settings("run steady-streams --json", settings))["fingerprints"]
    );
    // A misspelt field of an action or of the configuration is rejected.
    for field in ["phase_ns", "lease_length"] {
        let rejected = run(&plan.replace(field, "typo"));
        assert_eq!(rejected.status.code(), Some(exit::ERROR));
        assert!(stderr(&rejected).contains("`typo`"), "{}", stderr(&rejected));
    }
}

#[test]
fn poisson_arrivals_are_refused_as_erlang_b_predicts() {
    // About 1,000 messages each hold the only wait for a 200 ms round trip. That is a load of 1 erlang, at
    // which half of them are refused. Constant arrivals all fit.
    let settings = "traffic.rate_per_s=4.99 traffic.duration_ms=200000 receipts.waits=1 links.latency_us=100000 links.jitter_us=0";
    let poisson = run_metrics("receipts", &format!("{settings} traffic.arrivals=poisson"));
    assert!(
        (430..570).contains(&count(&poisson, "refused-messages", "waits-full")),
        "{}",
        poisson["throughput"]
    );
    assert_eq!(poisson["waits"]["limit"], json!({"most": 1, "limit": 1}));
    assert_eq!(count(&run_metrics("receipts", settings), "throughput", "refused"), 0);
}

#[test]
fn a_closed_loop_follows_littles_law_and_survives_crashes() {
    for protection in ["streams", "guard"] {
        let settings =
            "traffic.in_flight=5 traffic.senders=2 traffic.duration_ms=2000 links.latency_us=100000";
        // 5 messages are in flight and each takes 100 ms, so 20 rounds fit into 2 s.
        let healthy = run_metrics(protection, &format!("{settings} traffic.senders=5"));
        assert_eq!(count(&healthy, "throughput", "offered"), 5 * 20, "{protection}");
        let crashing = run_metrics(protection, &format!("{settings} crashes.at_time=6"));
        assert_eq!(crashing["peak-backlog"]["table"]["rows"]["0"][0]["most"], 5, "{protection}");
        assert!(count(&crashing, "throughput", "offered") >= 5 * 19, "{protection}");
    }
}

#[test]
fn serial_flushes_limit_the_guard_to_one_message_per_commit() {
    let disk = "machines.flush_us=10000 machines.flush_directory_us=10000 machines.disk_jitter_per_mille=0 \
                traffic.senders=2 traffic.warmup_ms=500";
    // A commit takes 20 ms, so 50 of the 100 messages a second complete and the rest join the backlog.
    let serial = run_metrics("guard", &format!("{disk} guard.serial_flush=1"));
    assert!((49..=50).contains(&count(&serial, "throughput", "completed")));
    let backlog_growth = count(&serial, "backlog", "at-end") - count(&serial, "backlog", "at-start");
    assert!((50..=51).contains(&backlog_growth));
    assert!(count(&run_metrics("guard", disk), "throughput", "completed") > 95);
}

#[test]
fn a_lease_of_length_l_costs_one_write_per_l_sequences() {
    for (protection, key) in [("streams", "config"), ("guard", "guard")] {
        let metrics = run_metrics(protection, &format!("traffic.senders=1 {key}.lease_length=7"));
        // 100 sequences need ceil(100 / 7) leases.
        assert_eq!(metrics["leases"]["counts"], json!({"sequences": 100, "writes": 15, "skipped": 0}));
    }
}

#[test]
fn the_summary_names_a_guards_store() {
    let printed = terminal_text("run steady-guard -v", "guard.store=journal traffic.duration_ms=200");
    assert!(printed.contains("guard.store journal (production files)"), "{printed}");
}

#[test]
fn a_full_guard_refuses_new_peers_and_the_summary_reports_it() {
    // There is room for 15 of the 20 senders, so a quarter of the messages is refused.
    let printed = terminal_text("run steady-guard -v", "guard.max_peers=15 traffic.duration_ms=1000");
    for expected in [
        "PASSED",
        "100/s offered, 75/s delivered",
        "refused full 50",
        "peers 15/15",
        "guard.max_peers 15 (production 4,096)",
        "Excludes 25 undelivered messages of 100.",
    ] {
        assert!(printed.contains(expected), "{expected}: {printed}");
    }
}

#[test]
fn a_slow_handler_times_out_only_if_the_receipt_waits_for_it() {
    let settings = "receipts.introduction_window_ms=2000 receipts.handler_ms=2100";
    assert_eq!(count(&run_metrics("receipts", settings), "sends", "acknowledged"), 5);
    let late = run_metrics("receipts", &format!("{settings} receipts.receipt_after_handler=1"));
    assert_eq!(count(&late, "sends", "timed-out"), 5);
}

#[test]
fn lost_mail_fills_custody_up_to_its_limit_and_a_stream_up_to_its_record() {
    let settings = "traffic.rate_per_s=0 mail.lifetime_ms=604800000 mail.drain_every_ms=600000 mail.lost_per_day=80 \
                    mail.lost_for_days=1";
    // 80 mails are lost. One stream holds at most 64, and two nodes have only one stream.
    for (nodes, limit, held) in [(3, 10, 10), (3, 70, 70), (2, 70, 64)] {
        let metrics =
            run_metrics("streams", &format!("{settings} nodes={nodes} config.custody_entries={limit}"));
        assert_eq!(metrics["mail-in-custody"]["limit"], json!({"most": held, "limit": limit}));
        assert_eq!(count(&metrics, "refused-messages", "relay-custody-full"), 80 - held);
    }
}

#[test]
fn senders_beyond_the_connection_slots_use_relays_and_each_stream_has_two_files() {
    let metrics = run_metrics("streams", "config.slots=8 traffic.senders=30 traffic.sender_rate_per_s=1");
    assert_eq!(count(&metrics, "throughput", "delivered"), 30);
    let footprint = &metrics["footprint"]["table"]["rows"]["0"];
    let records = &footprint[0];
    let inodes = &footprint[3];
    assert_eq!(records["most"], 30);
    assert_eq!(inodes["most"], 61, "the note takes one");
}

#[test]
fn a_custody_stall_is_in_the_summary_and_mail_has_latency() {
    let printed = terminal_text("run custody-stall -v", "");
    let (lead, rest) = printed.split_once(" simulated ").expect("a summary");
    assert!(lead.contains("about 64 untaken mails"), "{printed}");
    assert!(rest.contains("custody was full for up to 7.01 days"), "{printed}");
    assert!(rest.contains(" mail 12 ") && rest.contains("64 not delivered"), "{printed}");
}

#[test]
fn a_limit_that_varies_between_seeds_is_reported_as_a_range() {
    let printed = terminal_text(
        "run steady-receipts --seeds 12 -v",
        "traffic.rate_per_s=0.01 receipts.waits={min=1,max=3}",
    );
    assert!(printed.contains("receipts.waits 1 to 3 (production 256)"), "{printed}");
}

#[test]
fn impossible_settings_are_rejected() {
    for (scenario, settings, expected) in [
        ("guard", "traffic.rate_per_s=0.0000001", "decimal"),
        ("guard", "traffic.rate_per_s=nan", "decimal"),
        ("guard", "traffic.rate_per_s=-1", "decimal"),
        ("guard", "traffic.rate_per_s=1000000", "10,000,000"),
        ("guard", "traffic.arrivals=poison", "`poisson`"),
        ("guard", "traffic.rate_per_s=1 traffic.in_flight=1", "combined"),
        ("guard", "traffic.in_flight=1 traffic.jitter_us=1", "traffic.jitter_us"),
        ("guard", "guard.max_age_ms=3600000", "guard.max_peer_age_ms"),
        ("streams", "mail.lost_per_day=1", "mail.lifetime_ms"),
    ] {
        let output = run_with_settings(&format!("run steady-{scenario}"), settings);
        assert_eq!(output.status.code(), Some(exit::ERROR), "{settings}");
        assert!(stderr(&output).contains(expected), "{}", stderr(&output));
    }
}

#[test]
fn traffic_settings_that_cannot_apply_are_reported() {
    let idle =
        terminal_text("run steady-guard", "traffic.in_flight=3 traffic.warmup_ms=0 traffic.duration_ms=10");
    assert!(idle.contains("traffic.senders 20 -> 3"), "{idle}");
    let without_rate = terminal_text("run expiry-second", "traffic.senders=7");
    assert!(without_rate.contains("set traffic.rate_per_s"), "{without_rate}");
}
