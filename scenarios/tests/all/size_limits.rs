//! `groundhog size SCENARIO` without `--vary`, and searches whose requirements alone would mislead.

use crate::common::exit::{ERROR, METRIC_MISSED, SUCCESS};
use crate::common::folder::Folder;
use serde_json::{Value, json};

const REGISTRY: &str = "traffic = { arrivals = 'constant', rate_per_s = 10, duration_ms = 4000 }\nregistry = { valid_for_s = 2, tries = 1 }";

pub fn limit<'r>(result: &'r Value, key: &str) -> &'r Value {
    result["limits"].as_array().unwrap().iter().find(|limit| limit["key"] == key).expect(key)
}

/// A folder with the scenario `s.toml`, whose only load is that of `keys`.
pub fn scenario(protection: &str, keys: &str) -> Folder {
    let replays = if protection == "streams" { "" } else { ", replays = 0" };
    let text = format!(
        "format = 1\nname = 's'\nprotection = '{protection}'\nnodes = 3\ncrypto = 'keyed-hash'\n\
         links = {{ hubs = 1, spokes = 1, chords = 0, ordered_per_mille = 1000 }}\n\
         load = {{ bursts = 0, after_quiesce_bursts = 0{replays} }}\n{keys}"
    );
    Folder::with("s.toml", text)
}

#[test]
fn a_peak_is_measured_beyond_its_limit_and_every_format_has_it() {
    let folder = scenario("registry", REGISTRY);
    let size = "size s.toml --long-run 100 --set registry.max_entries=5";
    let text = folder.assert_prints(&format!("{size} --out out"), SUCCESS, "registry.max_entries 5 30 38 38");
    for expected in
        ["settings --set registry.max_entries=38", "other seed", "bursts need more: set traffic.log"]
    {
        assert!(text.contains(expected), "{text}");
    }
    assert!(folder.read("out/limits.csv").contains("registry.max_entries,5,30,38,38"));
    assert!(folder.read("out/report.html").contains("--set registry.max_entries=38"));
    let summary: Value = serde_json::from_str(&folder.read("out/summary.json")).unwrap();
    assert_eq!(summary["settings"], json!(["registry.max_entries=38"]));
    assert!(summary["memory_bytes"].as_u64() > Some(0));

    let missed = folder.assert_prints(&format!("{size} --require p50<1us"), METRIC_MISSED, "not confirmed");
    assert!(!missed.contains("settings --set"), "{missed}");
    folder.assert_prints(&format!("{size} --by registry.tries=1,2"), ERROR, "add --vary");
}

#[test]
fn short_limits_are_raised_together_and_no_defence_is_lowered() {
    let folder = scenario(
        "streams",
        "traffic = { arrivals = 'constant', sender_rate_per_s = 8, senders = 3, duration_ms = 4000 }\nmachines.disk_capacity_bytes = '1MiB'\n\
         config = { quota_messages_per_s = 2, stream_capacity = 2, quota_records = 1 }",
    );
    let result = folder.json("size s.toml --long-run 0 --json");
    assert_eq!(result["limits"][0]["key"], "config.quota_messages_per_s");
    assert_eq!(
        result["settings"],
        json!([
            "config.stream_capacity=15616",
            "config.quota_messages_per_s=10",
            "config.quota_records=4",
            "machines.disk_capacity_bytes=170000000"
        ])
    );
    assert_eq!(limit(&result, "config.slot_floor")["recommended"], 32);
    // The table must also hold the floors and shares, and the disk the table.
    assert_eq!(limit(&result, "config.stream_capacity")["needed"], 4);
}

#[test]
fn a_numbered_attacker_is_never_the_receiver_and_its_flood_is_given_no_room() {
    let folder = scenario(
        "streams",
        "traffic = { arrivals = 'constant', sender_rate_per_s = 20, senders = 3, relays = 1, start_ms = 2000, duration_ms = 2000 }\n\
         config = { slot_floor = 2, slot_pool = 5, quota_messages_per_s = 0 }\n\
         script = [{ do = 'flood', at_us = '1s', node = 1, to = 'receiver', count = 20 }]",
    );
    for seed in 0..8 {
        let plan = folder.json(&format!("plan s.toml --seed {seed}"));
        assert!(matches!(plan["actions"][0]["to"].as_u64(), Some(0 | 2)));
    }
    let result = folder.json("size s.toml --long-run 0 --seeds 1 --json");
    assert_eq!(result["settings"], json!(["config.slot_floor=4", "machines.disk_capacity_bytes=180000000"]));
    // The honest streams, and the attacker's floor and pool.
    assert_eq!(limit(&result, "config.stream_capacity")["peak"], 3 + 4 + 5);
}

#[test]
fn group_commit_is_not_a_full_limit() {
    let folder = scenario(
        "streams",
        "traffic = { arrivals = 'constant', rate_per_s = 5000, senders = 4, warmup_ms = 30, duration_ms = 10 }",
    );
    let text = folder.assert_prints("run s.toml --seed 0 --require busiest-store==2", SUCCESS, "PASSED");
    assert!(!text.contains("busiest-store 2/2"), "{text}");
}

#[test]
fn a_full_disk_refuses() {
    let folder = scenario(
        "streams",
        "traffic = { arrivals = 'constant', rate_per_s = 10, senders = 10, duration_ms = 2000 }",
    );
    let full = "--set machines.block_bytes=4096 --set machines.disk_capacity_bytes=16KiB";
    folder.assert_prints(
        &format!("run s.toml --seed 0 {full} --require refused<=0.1%"),
        METRIC_MISSED,
        "refused<=0.1% 90%",
    );
}

#[test]
fn an_answer_delivers_something_and_says_if_that_is_less() {
    let size =
        "size s.toml --long-run 0 --seeds 1 --vary links.loss_per_mille=0,500,1000 --require refused==0";
    let text = scenario("registry", REGISTRY).assert_prints(size, SUCCESS, "is 50%; 100% fails");
    assert!(text.contains("nothing is delivered") && text.contains("warning 50% delivers fewer"), "{text}");
}

#[test]
fn a_scripted_peak_is_not_called_poisson() {
    let script = "script = [{ do = 'send', at_us = '2s', node = 'sender-0', to = 'receiver', count = 5 }]";
    let size = "size s.toml --long-run 0 --seeds 1 --set traffic.arrivals=poisson";
    let text = scenario("registry", &format!("{REGISTRY}\n{script}")).assert_prints(
        size,
        SUCCESS,
        "send are evenly spaced",
    );
    assert!(!text.contains("Poisson arrivals"), "{text}");
}

#[test]
fn a_trial_lasts_until_its_mail_has_drained() {
    let folder = scenario(
        "streams",
        "script = [{ do = 'process-crash', at_us = '2s', node = 0, down_us = '2s' },\n\
         { do = 'mail-taking', at_us = '1s', node = 0, after_us = '10s' },\n\
         { do = 'send', at_us = '3s', node = 1, to = 0, count = 8 }]",
    );
    // Two entries need four rounds, of which the last begins after about 35 s.
    let result =
        folder.json("size s.toml --seeds 1 --vary config.custody_entries=1,2,8 --require max<=45s --json");
    assert_eq!(result["last_good"], 2);
}

#[test]
fn a_known_counter_that_never_rose_is_zero() {
    let folder = scenario("registry", REGISTRY);
    folder.assert_prints(
        "run s.toml --seed 0 --require exits<10 --require drained.backlog==0",
        SUCCESS,
        "exits<10: 0",
    );
    folder.assert_prints("run s.toml --seed 0 --require exitz<10", ERROR, "the nearest is `exits`");
}
