//! A command exits with 0 only for what it has proved.

use crate::common::exit::{INCOMPLETE, METRIC_MISSED, SUCCESS};
use crate::common::folder::Folder;

const STEADY: &str = "format = 1\nname = 'test'\nnodes = 6\ncrypto = 'keyed-hash'\n\
    load = { bursts = 0, after_quiesce_bursts = 0 }\nlinks = { hubs = 1, spokes = 1, chords = 0 }\n";

const FILLING: &str = "run steady-registry --set traffic.rate_per_s=20";

/// A partition loses a burst of 200 messages that begins at `at_ms`, beside 300 measured ones.
fn lost_burst(at_ms: u64) -> Folder {
    let script = format!(
        "traffic = {{ rate_per_s = 100, senders = 20, duration_ms = 3000 }}\nscript = [\n\
         {{ at_us = '{at_ms}ms', do = 'send', node = 3, to = 4, class = 'control', count = 200, every_us = '2ms' }},\n\
         {{ at_us = '{}ms', do = 'partition', from = 3, to = 4, lasts_us = '900ms' }}]",
        at_ms - 50
    );
    Folder::with("test.toml", format!("{STEADY}{script}"))
}

fn scripted(entries: &str) -> Folder {
    let send = "{ at_us = '1s', do = 'send', node = 1, to = 2, count = 30, every_us = '100ms' }";
    Folder::with("test.toml", format!("format = 1\nname = 'test'\nnodes = 4\nscript = [{send}, {entries}]"))
}

#[test]
#[ignore = "slow"]
fn a_bound_on_losses_holds_in_each_period() {
    for (at_ms, period) in [(100, "in the warm-up"), (4_500, "after the traffic")] {
        let folder = lost_burst(at_ms);
        let text = folder.assert_prints("run test.toml --require undelivered==0", METRIC_MISSED, "200 (");
        assert!(text.contains("Excludes 200 undelivered messages outside"), "{text}");
        for requirement in ["undelivered<50%", "delivered>50%"] {
            folder.assert_prints(&format!("run test.toml --require {requirement}"), METRIC_MISSED, period);
        }
        folder.assert_prints(
            "run test.toml --require p90<1s",
            METRIC_MISSED,
            &format!("infinite (200 messages {period}"),
        );
        folder.assert_prints("run test.toml --require goodput<1/s", METRIC_MISSED, "(300 messages");
    }
}

#[test]
#[ignore = "slow"]
fn a_slow_warm_up_is_no_slowdown_but_a_slow_measured_time_is() {
    let traffic = "protection = 'guard'\ntraffic = { rate_per_s = 200, senders = 20, warmup_ms = 5000, duration_ms = 6000 }";
    let slow = |at| {
        format!(
            "script = [{{ at_us = '{at}', do = 'slow-disk', node = 'receiver', lasts_us = '2s', factor = 100 }}]"
        )
    };
    let folder = Folder::with("plain.toml", format!("{STEADY}{traffic}"));
    folder.run("run plain.toml --out plain", SUCCESS);
    for (at, code, expected) in [("2s", SUCCESS, ""), ("7s", METRIC_MISSED, "steady-latency packet p90")] {
        folder.write("slow.toml", format!("{STEADY}{traffic}\n{}", slow(at)));
        folder.run("run slow.toml --out slow", SUCCESS);
        folder.assert_prints("compare plain slow", code, expected);
    }
}

#[test]
fn a_run_that_ends_before_the_steady_state_judges_only_its_own_period() {
    let folder = scripted("");
    folder.assert_prints(
        &format!("{FILLING} --require undelivered==0"),
        INCOMPLETE,
        "before the steady state",
    );
    folder.run(&format!("{FILLING} --require undelivered{{at=..60s}}==0"), SUCCESS);
    folder.run(&format!("{FILLING} --require undelivered{{at=..1h}}==0"), INCOMPLETE);
    folder.assert_prints(&format!("{FILLING} --set require=['undelivered==0']"), INCOMPLETE, "not judged");
}

#[test]
#[ignore = "slow"]
fn a_search_does_not_take_a_short_run_for_a_period_that_outlasts_it() {
    let search =
        "size steady-registry --set traffic.rate_per_s=20 --vary registry.max_entries=9000,9001 --long-run 0";
    let line = format!("{search} --require undelivered{{at=..1h}}==0");
    scripted("").assert_prints(&line, INCOMPLETE, "the expiry of ids takes");
}

#[test]
fn a_miss_outranks_a_requirement_that_is_not_judged() {
    let folder = scripted("");
    folder.run(&format!("{FILLING} --require undelivered==0 --require p50<1us --out out"), METRIC_MISSED);
    let summary: serde_json::Value = folder.read("out/summary.json").parse().unwrap();
    assert_eq!([0, 1].map(|index| &summary["requirements"][index]["result"]), ["not-judged", "missed"]);
    let junit = folder.read("out/junit.xml");
    assert!(junit.contains("<error ") && junit.contains("<failure "), "{junit}");
}

#[test]
fn invented_senders_prove_no_requirement_of_a_run() {
    let rows = String::from_iter((0..200).map(|row| format!("{}\n", row * 150)));
    let folder = Folder::with("log.csv", format!("time_ms\n{rows}"));
    let command = "run steady-guard --set traffic.log=log.csv --require undelivered==0";
    folder.assert_prints(command, INCOMPLETE, "the log names no senders");
    folder.run(&format!("{command} --set traffic.senders=3"), SUCCESS);
}

#[test]
fn a_count_holds_in_every_seed_and_a_share_in_all_together() {
    let folder =
        scripted("{ at_us = { min = '1s', max = '20s' }, do = 'process-crash', node = 2, down_us = '1s' }");
    folder.assert_prints(
        "run test.toml --seeds 10 --require undelivered<=5",
        METRIC_MISSED,
        "worst 10 in seed",
    );
    folder.run("run test.toml --seeds 10 --require undelivered<=20%", SUCCESS);
}

#[test]
fn a_flood_that_hits_nothing_is_listed_and_not_judged() {
    let flood = "{ at_us = '2s', do = 'flood', node = 3, to = 0, count = 20 }";
    scripted(flood).run("run test.toml", SUCCESS);
    let folder =
        scripted(&format!("{flood}, {{ at_us = '1s', do = 'process-crash', node = 3, down_us = '4s' }}"));
    let text = folder.assert_prints("run test.toml", INCOMPLETE, "script.1 (flood) struck in no seed");
    assert!(text.contains("never struck flood"), "{text}");
}

#[test]
fn size_does_not_vouch_for_values_at_which_messages_are_still_refused() {
    let rows = String::from_iter((0..400).map(|row| format!("{},u{}\n", row * 5_003, row % 50)));
    let folder = Folder::with("log.csv", format!("time_ms,sender\n{rows}"));
    let command = "size steady-guard --set guard.asks_for_counter=1 --set traffic.log=log.csv";
    folder.assert_prints(command, INCOMPLETE, "still refused, most often as quarantined");
    folder.run(&format!("{command} --require undelivered<80%"), SUCCESS);
}
