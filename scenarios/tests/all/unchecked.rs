//! What a baseline, a comparison or `size` has not checked does not pass.

use crate::common::exit::{INCOMPLETE, METRIC_MISSED, SUCCESS};
use crate::common::folder::Folder;
use crate::size_advice::{LOG, log};
use serde_json::Value;

const CONTROL: &str = "{ from = 'spokes', to = 'hubs', class = 'control', sender_rate_per_s = 4 }";
const STORAGE: &str = "{ from = 'hubs', to = 'spokes', class = 'storage', rate_per_s = 8 }";

const SEARCH: &str =
    "size steady-registry --set registry.valid_for_s=2 --require p99<50ms --long-run 0 --jobs 1";

fn network(top: &str, flows: &[&str]) -> String {
    let flows = flows.join(", ");
    format!(
        "format = 1\nname = 'net'\nnodes = 4\ncrypto = 'keyed-hash'\nseeds_per_thousand = 200\nlinks.hubs = 1\n{top}\n\
         traffic = {{ warmup_ms = '1s', duration_ms = '4s', flows = [{flows}] }}"
    )
}

#[test]
fn a_baseline_that_lacks_a_metric_is_incomplete_until_it_is_updated() {
    let update = "baseline update --scenario net.toml --baselines base --reason test";
    let check = "baseline check net.toml --baselines base";
    let crash = "script = [{ at_us = '0.5s', do = 'process-crash', node = 1, down_us = '10ms' }]";
    let folder =
        Folder::with("net.toml", network("may_rise_percent = { flushes = 99, writes = 99 }", &[CONTROL]));
    folder.run(update, SUCCESS);
    let lenient =
        "may_rise_percent = { p50 = 99, flushes = 99, writes = 99, bytes_written = 99, digests = 99 }";
    for (top, lacking) in [
        (lenient.to_owned(), "the latency of storage"),
        (format!("{lenient}\n{crash}"), "the time until ready"),
    ] {
        folder.write("net.toml", network(&top, &[CONTROL, STORAGE]));
        let text = folder.assert_prints(check, INCOMPLETE, &format!("its baseline lacks {lacking},"));
        assert!(text.contains("baseline update --scenario net.toml"), "{text}");
        folder.run("nightly net.toml --baselines base --from 0 --seeds 1 --random-runs 0", INCOMPLETE);
        folder.run(update, SUCCESS);
        folder.run(check, SUCCESS);
    }
}

/// Rewrites a summary as releases up to 0.1.14 wrote it: one row `traffic` stands for every class.
fn store_with_one_row(folder: &Folder, path: &str) {
    let mut summary: Value = folder.read(path).parse().unwrap();
    let rows = &mut summary["figures"]["steady-latency"]["latency"];
    *rows = serde_json::json!({ "traffic": rows["control"].take() });
    folder.write(path, summary.to_string());
}

#[test]
fn a_stored_row_of_all_traffic_is_compared_with_the_rows_of_its_classes() {
    for (flows, row) in
        [(&[CONTROL][..], "steady-latency control p50"), (&[CONTROL, STORAGE], "net latency control p50")]
    {
        let folder = Folder::with("net.toml", network("", flows));
        folder.run("run net.toml --out old", SUCCESS);
        store_with_one_row(&folder, "old/summary.json");
        folder.run("run old/plan.json --out same", SUCCESS);
        folder.run("compare old same", SUCCESS);
        folder.run("run net.toml --set links.latency_us=9ms --out slow", SUCCESS);
        folder.assert_prints("compare old slow", METRIC_MISSED, row);
    }
}

#[test]
fn a_stored_baseline_and_history_get_the_name_of_their_class() {
    let folder = Folder::with("net.toml", network("", &[CONTROL]));
    folder.run("baseline update --scenario net.toml --baselines base --reason test", SUCCESS);
    folder.run(
        "nightly net.toml --baselines base --history h.jsonl --from 0 --seeds 1 --random-runs 0",
        SUCCESS,
    );
    for path in ["base/net.json", "h.jsonl"] {
        let text = folder.read(path);
        assert!(text.contains("steady-latency control"), "{text}");
        folder.write(path, text.replace("steady-latency control", "steady-latency traffic"));
    }
    folder.assert_prints("history h.jsonl net", SUCCESS, "steady-latency control p50");
    folder.write("net.toml", network("links.latency_us = '9ms'", &[CONTROL]));
    folder.assert_prints(
        "baseline check net.toml --baselines base",
        METRIC_MISSED,
        "steady-latency control p50",
    );
}

#[test]
fn steady_traffic_of_two_protections_can_be_compared() {
    let flow = "{ from = 'spokes', to = 'hubs', sender_rate_per_s = 4 }";
    let folder = Folder::with("guard.toml", network("protection = 'guard'", &[flow]));
    folder.write("streams.toml", network("links.latency_us = '9ms'", &[flow]));
    folder.run("run guard.toml --out guard", SUCCESS);
    folder.run("run streams.toml --out streams", SUCCESS);
    folder.assert_prints("compare guard streams", METRIC_MISSED, "steady-latency application p50");
}

/// The options of the first remedy in `text` that sets the slots and the floor.
pub fn slot_settings(text: &str) -> String {
    let settings =
        text.split([' ', ',']).filter(|word| word.starts_with("config.slot") && word.contains('='));
    Vec::from_iter(settings.take(2).map(|setting| format!("--set {setting}"))).join(" ")
}

#[test]
fn size_does_not_pass_with_a_limit_that_is_unknown_or_below_its_need() {
    let folder = log(150, 100, 50);
    let size = format!("size steady-streams {LOG} --long-run 0");
    for (network, reason) in [("config.slots=20", "is unknown"), ("traffic.relays=1", "would not fit")] {
        let text = folder.assert_prints(&format!("{size} --set {network}"), INCOMPLETE, reason);
        folder.run(&format!("{size} --set {network} {}", slot_settings(&text)), SUCCESS);
    }
    let without_senders = format!("size steady-guard {LOG} --set traffic.columns=sender=");
    folder.assert_prints(&without_senders, INCOMPLETE, "the log names no senders");
    folder.run(&format!("{without_senders} --set traffic.senders=50"), SUCCESS);
}

#[test]
#[ignore = "slow"]
fn a_trial_without_messages_does_not_turn_a_search_around() {
    let folder = Folder::with("unused", "");
    let range = format!("{SEARCH} --vary traffic.rate_per_s=0..4 --precision 30");
    folder.assert_prints(&range, SUCCESS, "Every tested traffic.rate_per_s from");
    folder.assert_prints(&format!("{range} --set traffic.duration_ms=60s"), SUCCESS, "Every tested");
    folder.assert_prints(
        &format!("{SEARCH} --vary traffic.rate_per_s=0.000001,2,4"),
        SUCCESS,
        "(2/s, 4/s) meets",
    );
    let limited =
        format!("{SEARCH} --vary traffic.rate_per_s=0..40 --precision 30 --set registry.max_entries=30");
    folder.assert_prints(&limited, SUCCESS, "The highest traffic.rate_per_s");
}

#[test]
fn a_value_with_too_few_messages_is_no_boundary() {
    let line = format!(
        "{SEARCH} --vary traffic.rate_per_s=1..40 --precision 30 --set traffic.duration_ms=4s --confirm-seeds 8"
    );
    Folder::with("unused", "").assert_prints(&line, INCOMPLETE, "has too few messages to tell");
}

#[test]
fn the_first_sentence_says_that_a_message_was_acted_on_twice() {
    let script = "script = [{ at_us = '2s', do = 'store-removed', node = 0, stopped_us = '1s' },\n\
                  { at_us = '4s', do = 'replay', node = 1, to = 0, frame = { class = 'control', sequence = 0 } }]";
    let sentence = "A message was acted on twice, which is excused because an operator had removed a store";
    Folder::with("net.toml", network(script, &[CONTROL])).assert_prints("run net.toml", SUCCESS, sentence);
}
