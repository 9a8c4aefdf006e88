//! Each output takes its figures from the same measurements, so no two of them disagree.

use crate::common::exit::{METRIC_MISSED, SUCCESS};
use crate::common::folder::Folder;
use serde_json::{Value, json};

/// A registry that crashes once, in a run that probes its recovery.
const CRASH: &str = "run steady-registry --set traffic.warmup_ms=0 --set traffic.duration_ms=2s \
                     --set traffic.rate_per_s=50 --set crashes.at_time=1";

#[test]
fn a_footprint_is_the_peak_although_the_store_has_shrunk_since() {
    // Twenty senders come at once, and only one of them stays until the others are forgotten.
    let busy = (0..20).map(|sender| format!("{sender},s{sender}\n"));
    let quiet = (1..16).map(|step| format!("{},s0\n", step * 600));
    let folder = Folder::with("log.csv", format!("time,sender\n{}", String::from_iter(busy.chain(quiet))));
    let run = "run steady-guard --set traffic.log=log.csv";
    folder.assert_prints(&format!("{run} --require footprint.memory<=100000"), METRIC_MISSED, "737,280");
    let row = &folder.json(&format!("{run} --json"))["figures"]["footprint"]["table"]["rows"]["0"];
    let [records, _, blocks, inodes] = [0, 1, 2, 3].map(|column| row[column]["most"].as_u64().unwrap());
    assert!(records == 20 && blocks >= 20 && inodes >= 40, "{row}");
}

#[test]
#[ignore = "needs python3"]
fn a_reason_of_several_words_is_counted_in_a_scope() {
    let program = r#"
import json, sys
seen = set()
for request in map(json.loads, sys.stdin):
    if request["do"] == "open":
        answer = {"ready": True, "expected_refusals": ["queue: full"]}
    elif request["id"] in seen or request["number"] % 3 == 0:
        answer = {"verdict": "refuse", "reason": "replay" if request["id"] in seen else "queue: full"}
    else:
        seen.add(request["id"])
        answer = {"verdict": "accept"}
    print(json.dumps(answer), flush=True)
"#;
    let folder = Folder::with("refuses.py", program);
    let exec = "exec --seed 0 --no-trace --no-survey --set guarantee.restarts=forget";
    let requirements =
        "--require refused-messages.queue-full==0 --require refused-messages.queue-full{at=0..}==0";
    let line = format!("{exec} {requirements} -- python3 refuses.py");
    let text = folder.assert_prints(&line, METRIC_MISSED, "queue-full==0 ");
    let observed = |requirement: &str| text.split_once(requirement).unwrap().1.split(' ').next().unwrap();
    assert_eq!(observed("queue-full{at=0..}==0 "), observed("queue-full==0 "), "{text}");
}

#[test]
fn a_comparison_claims_only_the_change_that_lower_bounds_and_ranges_allow() {
    const RECOVERY: &str = "effect-of-crash.recovery";
    const S: u64 = 1_000_000_000;
    let folder = Folder::with("summary.json", "");
    folder.run(&format!("{CRASH} --out before"), SUCCESS);
    folder.run(&format!("{CRASH} --out after"), SUCCESS);
    let set_recovery = |side: &str, (least_s, most_s): (u64, Option<u64>)| {
        let file = format!("{side}/summary.json");
        let mut summary: Value = serde_json::from_str(&folder.read(&file)).unwrap();
        let figures = &mut summary["figures"];
        let [least, most] = [least_s, most_s.unwrap_or(least_s)].map(|seconds| json!({ "ns": seconds * S }));
        figures["effect-of-crash"]["table"]["rows"]["0"][12] = most.clone();
        figures[format!("groundhog-range-of-{RECOVERY}")] =
            json!({ "table": { "columns": ["at-least", "at-most"], "rows": { "0": [least, most] } } });
        figures["groundhog-lower-bounds"] = json!({ "counts": { RECOVERY: u64::from(most_s.is_none()) } });
        folder.write(&file, summary.to_string());
    };
    for (before, after, row) in [
        ((8, None), (1, None), "over 8.00 s over 1.00 s unknown"),
        ((8, Some(8)), (1, None), "8.00 s over 1.00 s unknown"),
        ((8, None), (2, Some(2)), "over 8.00 s 2.00 s -75.0 % or more"),
        ((1, Some(4)), (3, Some(3)), "1.00 s to 4.00 s 3.00 s unknown"),
        ((1, Some(2)), (3, Some(3)), "1.00 s to 2.00 s 3.00 s +50.0 % or more"),
        ((2, Some(2)), (3, Some(3)), "2.00 s 3.00 s +50.0 %"),
    ] {
        set_recovery("before", before);
        set_recovery("after", after);
        folder.assert_prints("compare before after", SUCCESS, &format!("effect-of-crash recovery {row}"));
    }
}

#[test]
#[ignore = "slow"]
fn the_chart_of_faults_has_the_recoveries_of_the_table() {
    let folder = Folder::with("unused", "");
    let terminal = folder.assert_prints("run tour --out run", SUCCESS, "recovery");
    let chart = folder.read("run/charts/faults.svg");
    // Only probes see the end of these two.
    for (kind, caption) in [("clock step", "Clock step: "), ("flood", "Flood: ")] {
        let bars = chart.split("<title>").filter(|bar| bar.starts_with(&format!("recovery from {kind}")));
        let (tooltip, _) =
            bars.last().expect(kind).split_once(" from ").unwrap().1.split_once(" from ").unwrap();
        let (_, length) = tooltip.rsplit_once(", ").unwrap();
        assert!(terminal.contains(&format!("- {length} ")), "{length}: {terminal}");
        let caption = chart.lines().find(|line| line.starts_with(caption)).unwrap();
        assert!(caption.ends_with(&format!("recovery {length}")), "{caption}");
    }
}
