//! Steady traffic, its metrics and the limit keys, checked against closed forms.

use crate::common::{err, groundhog_in, json, out};
use serde_json::{Value, json as value};
use std::process::Output;

/// Runs `command` with whitespace-separated `settings`.
fn call(command: &str, settings: &str) -> Output {
    let folder = tempfile::tempdir().expect("a folder");
    let settings = settings.split_whitespace().flat_map(|setting| ["--set", setting]);
    groundhog_in(folder.path(), &command.split(' ').chain(settings).collect::<Vec<_>>())
}

/// The figures of a run that must pass. It lasts one second without a warm-up, unless `settings` differ.
fn figures(protection: &str, settings: &str) -> Value {
    let settings = format!("traffic.warmup_ms=0 traffic.duration_ms=1000 {settings}");
    let output = call(&format!("run steady-{protection} --json --no-shrink"), &settings);
    assert!(output.status.success(), "{}{}", out(&output), err(&output));
    json(&output)["figures"].take()
}

fn count(figures: &Value, figure: &str, name: &str) -> u64 {
    figures[figure]["counts"][name].as_u64().unwrap_or_else(|| panic!("no {name} in {}", figures[figure]))
}

/// The terminal output without its line breaks.
fn text(command: &str, settings: &str) -> String {
    out(&call(command, settings)).split_whitespace().collect::<Vec<_>>().join(" ")
}

#[test]
fn every_protection_gets_a_fractional_rate_and_excludes_the_warm_up() {
    for protection in ["streams", "guard", "registry", "receipts"] {
        let settings =
            "traffic.rate_per_s=2.5 traffic.senders=3 traffic.warmup_ms=4000 traffic.duration_ms=10000";
        let figures = figures(protection, settings);
        let expected =
            value!({"offered": 25, "delivered": 25, "completed": 25, "refused": 0, "window-us": 10_000_000});
        assert_eq!(figures["throughput"]["counts"], expected, "{protection}");
        assert_eq!(figures["steady-latency"]["latency"]["traffic"]["from_intended"]["samples"], 25);
    }
}

#[test]
fn a_plan_has_one_action_per_sender_and_reproduces_the_run() {
    let large = json(&call("plan steady-guard", "traffic.rate_per_s=50000"));
    assert_eq!(large["actions"].as_array().map(Vec::len), Some(20));

    let settings = "traffic.arrivals=poisson traffic.rate_per_s=5 config.lease_length=2 crashes.at_time=2";
    let plan = out(&call("plan steady-streams", settings));
    let folder = tempfile::tempdir().expect("a folder");
    let run = |plan: &str| {
        std::fs::write(folder.path().join("plan.json"), plan).expect("the plan is written");
        groundhog_in(folder.path(), &["run", "plan.json", "--json"])
    };
    assert_eq!(
        json(&run(&plan))["fingerprints"],
        json(&call("run steady-streams --json", settings))["fingerprints"]
    );
    for field in ["phase_ns", "lease_length"] {
        let rejected = run(&plan.replace(field, "typo"));
        assert_eq!(rejected.status.code(), Some(2));
        assert!(err(&rejected).contains("`typo`"), "{}", err(&rejected));
    }
}

#[test]
fn poisson_arrivals_are_refused_as_erlang_b_predicts() {
    // One wait and an offered load of 1 erlang: half are refused. Constant arrivals would all fit.
    let settings = "traffic.rate_per_s=4.99 traffic.duration_ms=200000 receipts.waits=1 links.latency_us=100000 links.jitter_us=0";
    let poisson = figures("receipts", &format!("{settings} traffic.arrivals=poisson"));
    assert!(
        (430..570).contains(&count(&poisson, "refused-messages", "waits-full")),
        "{}",
        poisson["throughput"]
    );
    assert_eq!(poisson["waits"]["limit"], value!({"most": 1, "limit": 1}));
    assert_eq!(count(&figures("receipts", settings), "throughput", "refused"), 0);
}

#[test]
fn a_closed_loop_follows_littles_law_and_survives_crashes() {
    for protection in ["streams", "guard"] {
        let settings =
            "traffic.in_flight=5 traffic.senders=2 traffic.duration_ms=2000 links.latency_us=100000";
        let healthy = figures(protection, &format!("{settings} traffic.senders=5"));
        assert_eq!(count(&healthy, "throughput", "offered"), 5 * 20, "{protection}");
        let crashing = figures(protection, &format!("{settings} crashes.at_time=6"));
        assert_eq!(crashing["peak-backlog"]["table"]["rows"]["0"][0]["most"], 5, "{protection}");
        assert!(count(&crashing, "throughput", "offered") >= 5 * 19, "{protection}");
    }
}

#[test]
fn serial_flushes_limit_the_guard_to_one_message_per_commit() {
    let disk = "machines.flush_us=10000 machines.flush_directory_us=10000 machines.disk_jitter_per_mille=0 \
                traffic.senders=2 traffic.warmup_ms=500";
    let serial = figures("guard", &format!("{disk} guard.serial_flush=1"));
    assert!((49..=50).contains(&count(&serial, "throughput", "completed")));
    assert!(
        (50..=51).contains(&(count(&serial, "backlog", "at-end") - count(&serial, "backlog", "at-start")))
    );
    assert!(count(&figures("guard", disk), "throughput", "completed") > 95);
}

#[test]
fn a_lease_of_length_l_costs_one_write_per_l_sequences() {
    for (protection, key) in [("streams", "config"), ("guard", "guard")] {
        let figures = figures(protection, &format!("traffic.senders=1 {key}.lease_length=7"));
        assert_eq!(figures["leases"]["counts"], value!({"sequences": 100, "writes": 15, "skipped": 0}));
    }
}

#[test]
fn a_full_guard_refuses_new_peers_and_the_summary_says_so() {
    let printed = text("run steady-guard", "guard.max_peers=15 traffic.duration_ms=1000");
    for expected in [
        "PASSED",
        "100/s offered, 75/s delivered",
        "refused full 25",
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
    assert_eq!(count(&figures("receipts", settings), "sends", "acknowledged"), 5);
    let late = figures("receipts", &format!("{settings} receipts.receipt_after_handler=1"));
    assert_eq!(count(&late, "sends", "timed-out"), 5);
}

#[test]
fn lost_mail_fills_custody_up_to_its_limit_and_a_stream_up_to_its_record() {
    let settings = "traffic.rate_per_s=0 mail.lifetime_ms=604800000 mail.drain_every_ms=600000 mail.lost_per_day=80 \
                    mail.lost_for_days=1";
    for (nodes, limit, held) in [(3, 10, 10), (3, 70, 70), (2, 70, 64)] {
        let figures = figures("streams", &format!("{settings} nodes={nodes} config.custody_entries={limit}"));
        assert_eq!(figures["mail-in-custody"]["limit"], value!({"most": held, "limit": limit}));
        assert_eq!(count(&figures, "refused-messages", "relay-custody-full"), 80 - held);
    }
}

#[test]
fn senders_beyond_the_connection_slots_use_relays_and_each_stream_has_two_files() {
    let figures = figures("streams", "config.slots=8 traffic.senders=30 traffic.sender_rate_per_s=1");
    assert_eq!(count(&figures, "throughput", "delivered"), 30);
    let footprint = &figures["footprint"]["table"]["rows"]["0"];
    assert_eq!(footprint[0]["most"], 30);
    assert_eq!(footprint[3]["most"], 60);
}

#[test]
fn a_custody_stall_leads_the_summary_and_mail_has_latency() {
    let printed = text("run custody-stall", "");
    let (lead, rest) = printed.split_once(" simulated ").expect("a summary");
    assert!(lead.contains("about 64 untaken mails") && lead.contains("lasting up to 6.96 days"), "{printed}");
    assert!(rest.contains(" mail 79 "), "{printed}");
}

#[test]
fn a_limit_that_varies_between_seeds_is_reported_as_a_range() {
    let printed =
        text("run steady-receipts --seeds 12", "traffic.rate_per_s=0.01 receipts.waits={min=1,max=3}");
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
        let output = call(&format!("run steady-{scenario}"), settings);
        assert_eq!(output.status.code(), Some(2), "{settings}");
        assert!(err(&output).contains(expected), "{}", err(&output));
    }
}

#[test]
fn traffic_settings_that_cannot_apply_are_reported() {
    let idle = text("run steady-guard", "traffic.in_flight=3 traffic.warmup_ms=0 traffic.duration_ms=10");
    assert!(idle.contains("traffic.senders 20 -> 3"), "{idle}");
    let without_rate = text("run expiry-second", "traffic.senders=7");
    assert!(without_rate.contains("set traffic.rate_per_s"), "{without_rate}");
}
