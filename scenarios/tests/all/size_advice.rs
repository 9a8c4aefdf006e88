//! The table of limits gives advice that cannot harm, and says what it does not know.

use crate::common::exit::{ERROR, INCOMPLETE, METRIC_MISSED, SUCCESS};
use crate::common::folder::Folder;
use crate::common::stdout_json;
use crate::size_limits::{limit, scenario};
use serde_json::{Value, json};

pub const LOG: &str = "--set traffic.log=log.csv";

/// A log of `messages` that are `interval_ms` apart, from `senders` in turn.
pub fn log(messages: u64, interval_ms: u64, senders: u64) -> Folder {
    let row = |index| format!("{},s{}\n", 7 + index * interval_ms, index % senders);
    Folder::with("log.csv", format!("time_ms,sender\n{}", String::from_iter((0..messages).map(row))))
}

fn number(result: &Value, key: &str, field: &str) -> f64 {
    limit(result, key)[field].as_f64().expect(field)
}

#[test]
fn no_limit_is_lowered_and_an_unlimited_disk_holds_full_tables() {
    let result = log(20, 1_000, 4).json(&format!("size steady-guard {LOG} --json"));
    let peers = limit(&result, "guard.max_peers");
    assert_eq!([&peers["peak"], &peers["needed"], &peers["recommended"]], [4, 5, 4_096]);
    // The simulated disk charges each active and each dormant peer a block, and 1,024 bytes for its file.
    let full_bytes = f64::from((4_096 + 16_384) * (4_096 + 1_024));
    let disk_bytes = number(&result, "machines.disk_capacity_bytes", "recommended");
    assert!((full_bytes..1.05 * full_bytes).contains(&disk_bytes), "{disk_bytes}");
}

#[test]
fn the_recommended_values_always_get_a_run_of_their_own() {
    let folder = log(20, 1_000, 4);
    let size = format!("size steady-guard {LOG}");
    folder.assert_prints(&size, SUCCESS, "in 1 other seed of 20 messages");
    folder.assert_prints(&format!("{size} --confirm-seeds 0"), SUCCESS, "in 1 seed of 20 messages");
}

#[test]
fn crashes_do_not_hide_a_peak() {
    let size = format!(
        "size steady-registry {LOG} --set registry.valid_for_s=29 --set crashes.at_time=6 --set crashes.down_us=1s --json"
    );
    assert_eq!(limit(&log(60, 1_000, 2).json(&size), "registry.max_entries")["peak"], 30);
}

#[test]
fn a_rise_is_continued_for_the_lifetime() {
    // A new sender every 20 s is remembered for an hour, and removed within a minute.
    let folder = log(30, 20_000, 30);
    let size = format!("size steady-guard {LOG} --set guard.max_peers=100");
    let result = folder.json(&format!("{size} --json"));
    assert_eq!(limit(&result, "guard.max_peers")["basis"], "estimate");
    assert!((175.0..195.0).contains(&number(&result, "guard.max_peers", "peak")), "{result}");
    assert!((1_900.0..2_100.0).contains(&number(&result, "guard.max_peers", "exceeded_at_s")), "{result}");
    folder.assert_prints(&size, SUCCESS, "guard.max_peers 100 ~");

    let settled = log(45, 120_000, 45).json(&format!("{size} --json"));
    assert_eq!(limit(&settled, "guard.max_peers")["basis"], "measured");

    // The rate grows by a message per second in every 10 s, so another 20 s add 40 ids.
    let row =
        |second: u64| (0..second / 10).map(move |index| format!("{}\n", 1_000 * second + 50 * index + 1));
    folder.write("log.csv", format!("time_ms\n{}", String::from_iter((10..120).flat_map(row))));
    let growing = folder.json(&format!("size steady-registry {LOG} --set registry.valid_for_s=19 --json"));
    assert!((240.0..260.0).contains(&number(&growing, "registry.max_entries", "peak")), "{growing}");
}

#[test]
fn invented_senders_and_relays_give_no_number() {
    let folder = Folder::with("log.csv", "time_s,count\n0,40\n10,0");
    let size = format!("size steady-guard {LOG}");
    let text = folder.assert_prints(&size, SUCCESS, "guard.max_peers 4,096 unknown unknown unknown");
    assert!(text.contains("Without traffic.senders") && !text.contains("max_peers="), "{text}");
    folder.assert_prints(&format!("{size} --csv"), SUCCESS, "guard.max_peers,4096,,,4096,invented");
    folder.assert_prints(&format!("{size} --set traffic.senders=3 -v"), SUCCESS, "guard.max_peers 4,096 3 4");
    folder.assert_prints(
        &format!("{size} --set guard.max_peers=2"),
        METRIC_MISSED,
        "set traffic.senders to size it",
    );

    let few_slots = "--long-run 0 --set config.slots=6 --set config.slot_floor=4 --json";
    let result =
        stdout_json(&log(16, 100, 8).run(&format!("size steady-streams {LOG} {few_slots}"), INCOMPLETE));
    assert_eq!(limit(&result, "config.slot_floor")["missing_key"], "traffic.relays");
    assert_eq!(result["settings"], json!(["machines.disk_capacity_bytes=180000000"]));
}

#[test]
fn floors_and_shares_still_fit_into_the_table() {
    let size = format!("size steady-streams {LOG} --set traffic.relays=1 --long-run 0");
    let folder = log(80, 100, 40);
    let result = stdout_json(&folder.run(&format!("{size} --json"), INCOMPLETE));
    let floor = limit(&result, "config.slot_floor");
    assert_eq!([&floor["needed"], &floor["recommended"]], [50, 32]);
    assert!(result["failures"][0]["saw"].as_str().unwrap().ends_with("config.slot_floor=50"), "{result}");
    folder.assert_prints(&format!("{size} --set config.slots=100"), SUCCESS, "--set config.slot_floor=50");
    let no_room = "--set config.slots=512 --set config.slot_pool=0";
    folder.assert_prints(&format!("{size} {no_room}"), METRIC_MISSED, "still loses 20% of the messages");
}

#[test]
fn a_lifetime_that_refuses_is_raised_or_fails_the_command() {
    let folder = log(8, 1_000, 4);
    let skew = format!("{LOG} --set clocks.skewed_per_mille=500 --set clocks.offset_ms");
    let registry = "size steady-registry --set registry.valid_for_s=4 --set registry.max_lifetime_s=4";
    let result = folder.json(&format!("{registry} {skew}=30s --json"));
    assert!((34.0..=43.0).contains(&number(&result, "registry.max_lifetime_s", "peak")), "{result}");
    assert_eq!(result["undelivered_percent"], 0.0);

    let result = folder.json(&format!("size steady-guard {skew}=-1h --json"));
    let fresh_ms = number(&result, "guard.max_age_ms", "recommended") + 300_000.0;
    assert!(number(&result, "guard.max_peer_age_ms", "recommended") > fresh_ms, "{result}");
    let text = folder.assert_prints(
        &format!("size steady-guard {skew}=3d"),
        METRIC_MISSED,
        "guard.max_skew_ms 300,000",
    );
    assert!(text.contains("50% of the simulated messages are undelivered"), "{text}");
}

#[test]
fn an_inbox_that_evicts_is_listed_and_fails_the_command() {
    let mail =
        "mail = { lifetime_ms = '1h', absences = 1, origins = 2, mails = 40 }\nconfig.custody_entries = 64";
    let result = stdout_json(&scenario("streams", mail).run("size s.toml --seeds 1 --json", METRIC_MISSED));
    assert_eq!(limit(&result, "relay-inbox-mails")["present"], 64);
    assert!(result["settings"].is_null());
}

#[test]
fn the_headline_has_the_latency_of_a_burst() {
    let folder = log(100, 0, 100);
    let result = folder.json(&format!("size steady-guard --profile nfs {LOG} --json"));
    // The disk takes 5 ms for each sender's file, one after the other.
    assert!(result["p99_ns"].as_u64() > Some(400_000_000), "{result}");
    assert!(result["answer"].as_str().unwrap().contains("ms at p99"), "{result}");
}

#[test]
fn the_report_shows_which_limit_is_hit_first_and_when() {
    // Four messages a second take the burst of 8 in 4 s. The tenth sender comes after 2.25 s.
    let folder = log(80, 250, 10);
    let rate =
        "--set receipts.introductions_per_s=2 --set receipts.introduction_burst=8 --set receipts.attempts=1";
    let result = folder.json(&format!("size steady-receipts {LOG} {rate} --json"));
    assert!(
        (3.0..4.5).contains(&number(&result, "receipts.introductions_per_s", "exceeded_at_s")),
        "{result}"
    );

    folder.run(&format!("size steady-guard {LOG} --set guard.max_peers=9 --out out"), SUCCESS);
    let page = folder.read("out/report.html");
    for expected in [
        "exceeds guard.max_peers",
        "about 2.3 seconds into the log",
        "80 messages from 10 senders",
        "Offered messages per second",
        "present limit: 9",
    ] {
        assert!(page.contains(expected), "{expected}");
    }
}

#[test]
fn a_search_narrows_a_range_that_the_simulator_cannot_run() {
    let folder = log(8, 100, 4);
    let size = format!("size steady-guard {LOG} --require refused==0 --vary");
    let text = folder.assert_prints(&format!("{size} guard.max_peers=0..5M"), SUCCESS, "is 4; 3 fails");
    assert!(text.contains("Only 1 to 1,000,000 was searched"), "{text}");
    // The age of a peer bounds that of its messages.
    let passing = format!("{size} guard.max_age_ms=1m..2h");
    folder.assert_prints(&passing, INCOMPLETE, "from 1 min to 54 min 59.999 s passes");
    folder.assert_prints(&format!("{size} guard.max_peers=2M..5M"), ERROR, "from 1 to 1000000");
}

#[test]
fn invented_senders_meet_no_requirement() {
    let folder = Folder::with("log.csv", "time_s,count\n0,40\n10,0");
    for search in ["", "--vary traffic.scale=1..2", "--vary guard.max_peers=2,30"] {
        let size = format!("size steady-guard {LOG} --require undelivered==0 {search}");
        let text = folder.assert_prints(&size, INCOMPLETE, "or set traffic.senders to their number");
        assert!(text.contains("INCOMPLETE") && !text.contains("is met"), "{text}");
        folder.run(&format!("{size} --set traffic.senders=3"), SUCCESS);
    }
    // The ids of a registry do not depend on who sends them, but its memory does.
    let registry = format!("size steady-registry {LOG} --set registry.valid_for_s=2 --require");
    folder.run(&format!("{registry} undelivered==0"), SUCCESS);
    folder.run(&format!("{registry} footprint.memory<=1G"), INCOMPLETE);
}

#[test]
fn the_changes_come_first_and_other_limits_need_verbose() {
    let folder = log(50, 10, 1);
    let size = format!("size steady-streams {LOG} --long-run 0");
    let text = folder.assert_prints(&size, SUCCESS, "at most. set to engine config.quota_message");
    assert!(text.contains("63 LaneQuota::messages_per_s") && !text.contains("config.slots"), "{text}");
    folder.assert_prints(&format!("{size} -v"), SUCCESS, "config.slots 328");
}
