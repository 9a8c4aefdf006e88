//! The table and the search judge exactly the settings that they print, at the levels where the gauges settle.

use crate::common::exit::{METRIC_MISSED, SUCCESS};
use crate::common::folder::Folder;
use crate::common::stdout_json;
use crate::size_advice::{LOG, log};
use crate::size_limits::limit;
use serde_json::{Value, json};

/// A new sender every 20 s for ten minutes. A guard will remember 184 of them.
fn new_senders() -> Folder {
    log(30, 20_000, 30)
}

fn missed(folder: &Folder, size: &str) -> Value {
    stdout_json(&folder.run(&format!("{size} {LOG} --json"), METRIC_MISSED))
}

fn assert_contains(text: &Value, expected: &str) {
    assert!(text.as_str().is_some_and(|text| text.contains(expected)), "{text}");
}

#[test]
fn a_search_fails_a_value_whose_table_will_be_full() {
    let size = "size steady-guard --require undelivered==0 --vary";
    let result = missed(&new_senders(), &format!("{size} traffic.scale=1..2 --set guard.max_peers=100"));
    assert_contains(&result["answer"], "at 1, guard.max_peers will be exceeded after about 32.2 minutes");
    let result = new_senders().json(&format!("{size} guard.max_peers=10..400 {LOG} --json"));
    assert!((175..195).contains(&result["last_good"].as_u64().unwrap()), "{}", result["answer"]);
}

#[test]
fn a_share_of_a_limit_is_that_of_the_recommended_value() {
    let registry = "size steady-registry --set registry.valid_for_s=8 --set registry.max_entries=12";
    let result =
        missed(&log(20, 1_000, 4), &format!("{registry} --set registry.tries=1 --require held-ids<=50%"));
    assert_contains(&result["answer"], "not confirmed: held-ids<=50% is missed");
    assert_contains(&result["failures"][0]["repeat"], "--require 'held-ids<=50%'");
}

#[test]
fn the_required_memory_is_the_printed_one() {
    let result = missed(&new_senders(), "size steady-guard --require footprint.memory<=2000000");
    let bytes = result["memory_bytes"].as_u64().unwrap();
    assert!((175..195).contains(&(bytes / (36 * 1_024))), "{bytes}");
    assert_contains(
        &result["answer"],
        &format!("footprint.memory is {}", groundhog_core::words::count(bytes)),
    );
}

#[test]
fn a_limit_that_will_be_exceeded_fails_the_table() {
    let result = missed(&new_senders(), "size steady-streams --set traffic.relays=2 --long-run 0");
    assert_contains(&result["answer"], "not confirmed: config.slot_pool will be exceeded");
    assert!(result["undelivered_percent"].as_f64() > Some(50.0) && result["settings"].is_null(), "{result}");
}

#[test]
fn a_lower_floor_is_offered_and_relays_need_no_slots() {
    let folder = log(40, 100, 20);
    let relayed = "size steady-streams --set traffic.relays=1 --set config.slot_floor=8 --long-run 0";
    let result = missed(&folder, &format!("{relayed} --set config.slots=1824 --set config.slot_pool=0"));
    let alternative = &result["alternatives"][0];
    assert_eq!(alternative["settings"][0], "config.slot_floor=7");
    assert_eq!(alternative["settings"][1], "config.slot_pool=1824");
    assert_contains(&alternative["trade"], "sure of 7 streams instead of 8");
    folder.assert_prints(
        &format!("{relayed} {LOG} --set config.slots=4"),
        SUCCESS,
        "--set config.slot_floor=25",
    );
}

#[test]
fn a_batch_has_its_present_loss_a_higher_rate_and_a_backlog() {
    let receipts = "size steady-receipts --set receipts.attempts=1 --set receipts.handler_ms=500";
    let folder = log(100, 50, 1);
    folder.write("log.csv", folder.read("log.csv") + "20007,s0");
    let result = folder.json(&format!("{receipts} {LOG} --json"));
    assert!(result["present_undelivered_percent"].as_f64() > Some(20.0), "{result}");
    assert_eq!(result["undelivered_percent"], 0.0);
    assert_eq!(result["alternatives"][0]["settings"], json!(["receipts.introductions_per_s=25"]));
    assert_eq!(limit(&result, "receipts.waits")["field"], "ReceiptsConfig::waits");
    // Each of 20 messages a second stays for half a second.
    assert!((10..=11).contains(&limit(&result, "max_backlog")["peak"].as_u64().unwrap()), "{result}");
}

#[test]
fn a_search_of_uneven_arrivals_keeps_the_headroom_of_the_table() {
    let row = |index: u64| format!("{},s{}\n", 1_000 * index + index * index * 37 % 900, index % 8);
    let folder = Folder::with("log.csv", format!("time_ms,sender\n{}", String::from_iter((0..32).map(row))));
    let size = format!("size steady-guard {LOG} --vary guard.max_peers=2..40 --require undelivered==0");
    folder.assert_prints(&size, SUCCESS, "is 10; 9 may fail");
    folder.assert_prints(&format!("{size} --confirm-seeds 0"), SUCCESS, "is 8; 7 fails");
}

#[test]
fn the_table_requires_the_headroom_of_a_search() {
    let row = |index: u64| format!("{},s{}\n", 1_000 * index + index * index * 37 % 900, index % 8);
    let folder = Folder::with("log.csv", format!("time_ms,sender\n{}", String::from_iter((0..32).map(row))));
    // Eight peers take 294,912 bytes.
    let size = "size steady-guard --require footprint.memory<=300000";
    assert_contains(&missed(&folder, size)["answer"], "footprint.memory<=300000 has no headroom");
    folder.assert_prints(&format!("{size} {LOG} --confirm-seeds 0"), SUCCESS, "That is the worst case");
    let raised = format!("size steady-guard {LOG} --set guard.max_peers=2 --require peers<=90%");
    folder.assert_prints(&raised, SUCCESS, "peers<=90% is met");
}

#[test]
fn the_slots_of_new_senders_run_out() {
    // With a new sender every 100 s, the 328 slots last for nine hours.
    let result = missed(&log(36, 100_000, 36), "size steady-streams --long-run 0");
    assert_contains(&result["answer"], "config.slots will be exceeded");
    assert_contains(&result["answer"], "set traffic.relays");
    let exceeded_at_s = limit(&result, "config.slots")["exceeded_at_s"].as_f64().unwrap();
    assert!((31_000.0..34_000.0).contains(&exceeded_at_s), "{result}");

    let settled = log(36, 1_000, 4).json(&format!("size steady-streams {LOG} --long-run 0 --json"));
    assert!(limit(&settled, "config.slots")["peak_at_s"].is_null(), "{settled}");
}
