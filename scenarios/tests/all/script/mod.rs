//! Scenarios with a `[[script]]`.

mod blame;
mod clock_steps;
mod edited_plans;
mod excuses;
mod guard_records;
mod lanes;
mod large;
mod mail;
mod measured;
mod node_state;
mod random;
mod recovery;
mod repetitions;
mod requirements;
mod rest;
mod scopes;
mod stages;

use crate::common::{assert_exit, exit, groundhog_in, single_spaced, stdout_json};
use groundhog_core::plan::fault::{FaultKind, When};
use groundhog_sim::plan::Plan;
use groundhog_sim::run::{RunOptions, run};
use std::process::Output;
use tempfile::TempDir;

const SEND: &str = "do = 'send', at_us = '100ms', node = 0, to = 2, count = 10, every_us = '10ms'";

/// A folder with the scenario `test.toml`.
struct Scripted(TempDir);

impl Scripted {
    /// A scenario of four nodes. Entry N is on line 6 + N.
    fn new(keys: &str, entries: &[&str]) -> Self {
        let lines = Vec::from_iter(entries.iter().map(|entry| format!("{{ {entry} }},\n"))).concat();
        Self::with_text(&format!(
            "format = 1\nname = 'test'\nnodes = 4\ncrypto = 'keyed-hash'\nscript = [\n{lines}]\n{keys}\n"
        ))
    }

    fn with_text(text: &str) -> Self {
        let scenario = Self(TempDir::new().unwrap());
        scenario.write("test.toml", text);
        scenario
    }

    fn write(&self, name: &str, text: &str) {
        std::fs::write(self.0.path().join(name), text).unwrap();
    }

    fn read(&self, name: &str) -> String {
        std::fs::read_to_string(self.0.path().join(name)).unwrap()
    }

    fn command(&self, line: &str) -> Output {
        groundhog_in(self.0.path(), &Vec::from_iter(line.split_whitespace()))
    }

    /// Asserts the exit code and a part of the output, and returns the output on one line.
    #[track_caller]
    fn assert(&self, line: &str, code: i32, expected: &str) -> String {
        let text = single_spaced(&assert_exit(&self.command(line), code, ""));
        assert!(text.contains(expected), "no `{expected}` in: {text}");
        text
    }

    fn plan(&self, options: &str) -> Plan {
        Plan::from_json(&self.assert(&format!("plan test.toml {options}"), exit::SUCCESS, "")).unwrap()
    }
}

#[test]
fn a_message_in_chunks_becomes_mail() {
    let crash = "do = 'process-crash', at_us = '50ms', node = 2, down_us = '2s'";
    let send = "do = 'send', at_us = '1s', node = 0, to = 2, bytes = 3000, copies = 2";
    Scripted::new(
        "peers.chunk_bytes = 1024\nmail = { lifetime_ms = 60000, drain_every_ms = 1000 }",
        &[crash, send],
    )
    .assert("run test.toml", exit::SUCCESS, "1 sent, 1 delivered");
}

#[test]
fn a_scenario_has_the_limits_of_the_engine_unless_it_changes_them() {
    let burst = "do = 'send', at_us = '1s', node = 0, to = 1, count = 40, every_us = 100";
    for protection in ["streams", "guard", "registry", "receipts"] {
        let scenario = Scripted::new(&format!("protection = '{protection}'"), &[burst]);
        let delivered = if protection == "streams" { "40 sent, 32 delivered" } else { "40 sent" };
        let text = scenario.assert("run test.toml -v", exit::SUCCESS, delivered);
        assert!(!text.contains("changed limits"), "{text}");
    }
    let unlimited = Scripted::new("config.quota_messages_per_s = 0", &[burst]);
    let text = unlimited.assert("run test.toml -v", exit::SUCCESS, "40 sent, 40 delivered");
    assert!(text.contains("changed limits"), "{text}");
}

#[test]
fn an_incident_runs_as_it_is_written() {
    let plan = Scripted::with_text(include_str!("incident.toml")).plan("--set crypto=keyed-hash");
    let outcome = run(&plan, RunOptions::default()).unwrap();
    assert!(outcome.has_passed());
    assert_eq!(outcome.intended, 400);
    assert_eq!(outcome.losses["unverified"], 40);
    assert!((347..=350).contains(&outcome.dispatched), "{:?}", outcome.losses);
    // Node 4 is idle, and loses power when node 3 reaches the step.
    let outages = Vec::from_iter(outcome.fault_spans.iter().filter(|span| span.kind == "power-failure"));
    assert_eq!(outages[0].from, outages[1].from);
    assert_eq!(plan.missed_entries(&outcome), []);
}

#[test]
fn scripted_values_are_kept_beside_random_faults_and_under_swarm() {
    let scenario = Scripted::new(
        "time.chaos_ms = 200\ncrashes.at_time = 2\nclocks = { skewed_per_mille = 1000, offset_ms = 5 }",
        &[
            SEND,
            "do = 'power-failure', at_us = '1h', node = 1",
            "do = 'clock-offset', node = 3, offset_ms = '-1d'",
        ],
    );
    let plans =
        [0, 1, 2].map(|seed| scenario.plan(&format!("--swarm --seed {seed} --set script.1.down_us=2h")));
    for plan in &plans {
        let crash = plan.faults.iter().find(|fault| fault.at == When::Time { us: 3_600_000_000 }).unwrap();
        assert!(matches!(crash.kind, FaultKind::Crash { down_us: 7_200_000_000, .. }));
        assert!(plan.quiesce_us > 10_800_000_000);
        assert_eq!(plan.nodes[3].clock.offset_ms, -86_400_000);
    }
    assert!(plans.iter().any(|plan| plan.faults.len() > 1));
}

#[test]
fn a_partition_cuts_every_link_between_two_lists() {
    let partition = "do = 'partition', from = [0, 1], to = [2, 3], lasts_us = '1s'";
    let plan = Scripted::new("links = { hubs = 0, chords = 0 }", &[SEND, partition]).plan("");
    let ends =
        Vec::from_iter(plan.faults.iter().map(|fault| fault.kind.nodes()).map(|ends| (ends[0].0, ends[1].0)));
    assert_eq!(ends, [(0, 2), (0, 3), (1, 2)]);
}

#[test]
fn a_stall_holds_the_channel_of_a_default_send() {
    let stall = "do = 'stalled-channel', at_us = '50ms', from = 0, lasts_us = '1s'";
    for keys in ["", "links.channels = 2", "protection = 'guard'"] {
        Scripted::new(keys, &[SEND, stall]).assert(
            "run test.toml --require p50>500ms",
            exit::SUCCESS,
            "PASSED",
        );
    }
}

#[test]
#[ignore = "slow"]
fn a_custody_stall_needs_no_other_setting() {
    let plan = Scripted::new("", &["do = 'custody-stall', at_us = '5s', node = 2"]).plan("");
    assert_eq!(run(&plan, RunOptions::default()).unwrap().counted("mail", "custody stalls"), 1);
    assert_eq!(plan.adjustments(), []);
}

#[test]
#[ignore = "slow"]
fn a_missed_custody_stall_is_explained_by_what_happened_to_its_mail() {
    const STALL: &str = "do = 'custody-stall', at_us = '1s', node = 2";
    // A run must deliver something to pass.
    const OTHER_SEND: &str = "do = 'send', at_us = '100ms', node = 0, to = 3";
    for (entry, command, expected) in [
        (
            "do = 'clock-offset', node = 1, offset_ms = '10s'",
            "run test.toml",
            "was refused for its timestamps",
        ),
        ("do = 'clock-offset', node = [0, 1, 3], offset_ms = '1h'", "run test.toml", "holder was ahead"),
        (
            "do = 'send', at_us = '1.39s', node = 0, to = 2, count = 200, every_us = '200us'",
            // Only a pass that is this slow lets the messages overtake its mail.
            "run test.toml --bug drain-waits-for-each-mail",
            "displaced the mail",
        ),
    ] {
        Scripted::new("config.quota_messages_per_s = 0\nlinks.hubs = 4", &[OTHER_SEND, STALL, entry]).assert(
            command,
            exit::SUCCESS,
            expected,
        );
    }
}

#[test]
fn sweep_and_replay_report_a_missed_entry() {
    let crash = "do = 'power-failure', at_us = '1s', node = 1, step = 'renamed'";
    let scenario = Scripted::new("", &["do = 'send', at_us = '100ms', node = 0, to = 2", crash]);
    scenario.write("plan.json", &scenario.plan("").to_json());
    let sweep = "sweep test.toml --node 2 --depth 0 --until 0.001";
    for command in [sweep, "replay plan.json", "replay plan.json --columns"] {
        scenario.assert(command, exit::SUCCESS, "adjusted script.1: power-failure missed its step");
    }
    for command in [sweep, "replay plan.json"] {
        scenario.assert(&format!("{command} --json"), exit::SUCCESS, "power-failure missed its step");
    }
}

#[test]
fn entries_that_did_not_happen_as_written_are_reported() {
    let entries = [
        (SEND, ""),
        ("do = 'replay', at_us = '1s', node = 0, to = 2", ""),
        ("do = 'replay', at_us = '1s', node = 0, to = 2, frame.sequence = 99", "replay never struck"),
        (
            "do = 'power-failure', at_us = '1s', node = 1, step = 'renamed'",
            "power-failure missed its step `renamed`",
        ),
        (
            "do = 'slow-disk', at_us = '100ms', lasts_us = '50ms', node = [2, 3]",
            "a part of slow-disk never struck",
        ),
        ("do = 'process-crash', at_us = '1s', node = 3", ""),
        ("do = 'process-crash', at_us = '1.01s', node = 3", "process-crash struck late"),
        ("do = 'send', at_us = '1.01s', node = 3, to = 2", "send never struck"),
        ("do = 'clock-behind-at-boot', at_us = 0, node = 0, by_ms = 5", "clock-behind-at-boot never struck"),
        ("do = 'record-removed', at_us = '2s', node = 2, of = { origin = 1 }", "record-removed never struck"),
        ("do = 'lost-mail', node = 0", "lost-mail never struck"),
    ];
    let scenario = Scripted::new("", &entries.map(|(entry, _)| entry));
    let text = scenario.assert("run test.toml --seeds 2", exit::INCOMPLETE, "(in 2 runs)");
    for (index, (_, miss)) in entries.iter().enumerate() {
        assert_eq!(text.contains(&format!("script.{index}: {miss}")), !miss.is_empty(), "{index}: {text}");
    }
}

#[test]
fn a_lowered_budget_cannot_exceed_the_configured_one() {
    let entries = [
        "do = 'budget-lowered', at_us = '10ms', until_us = '2s', node = 0, to_bytes = 9000",
        "do = 'send', at_us = '1s', node = [1, 2, 3], to = 0, count = 9",
    ];
    let scenario = Scripted::new("config.store_budget_bytes = 1024", &entries);
    scenario.assert("run test.toml", exit::SUCCESS, "script.0.to_bytes 9,000 -> 1,024");
}

#[test]
fn an_invalid_entry_is_an_error_with_its_line() {
    for (entry, expected) in [
        ("do = 'clock-step'", "missing `node` (a node or a list of nodes) and `by_ms`"),
        ("node = 1", "missing `do` (one of send, "),
        ("do = 'power-loss'", "the nearest is `power-failure`"),
        ("do = 'power-failure', step = 'rename'", "expected one of gathering, "),
        ("do = 'power-failure', step = 'rename'", "missing `node`"),
        ("do = 'power-failure', node = 1, down_ms = 1", "the nearest is `down_us`"),
        ("do = 'power-failure', node = 1, until_us = '1s'", "needs a `step`"),
        ("do = 'power-failure', node = { min = 0, max = 4 }", "there is no node 4"),
        ("do = 'power-failure', node = 'receiver'", "only [traffic]"),
        ("do = 'partition', from = 1, at_us = { min = 1, max = 9 }, until_us = 5", "must be after the start"),
        ("do = 'crash', node = 1, count = 3", "the number of crashes is `repeat`"),
        ("do = 'crash', node = 1, every_us = 1", "the nearest is `repeat_every_us`"),
        ("do = 'crash', node = 1, lasts_us = 1", "the nearest is `down_us`"),
        ("do = 'partition', from = 1, down_us = 1", "the nearest is `lasts_us`"),
        ("do = 'crash', node = 1, repeat_every_us = 1", "needs `repeat`"),
        ("do = 'crash', node = 1, repeat = 50, repeat_every_us = '1d'", "within 40 days"),
        ("do = 'redirect'", "of another protection (guard, registry, receipts, exec)"),
        ("do = 'send', node = 1, to = 2, route = { choices = ['links', 'ring', 'out-of-band'] }", "no ring"),
        ("do = 'send', node = 1, to = 1", "another node"),
        ("do = 'send', node = 1, to = 2, bytes = { min = 1, max = 59000001 }", "in chunks holds at most"),
    ] {
        let text = Scripted::new("", &[SEND, entry]).assert("run test.toml", exit::ERROR, expected);
        assert!(text.contains("test.toml:7: script.1"), "{text}");
    }
    Scripted::new("", &[SEND]).assert("run test.toml --set script.1.count=1", exit::ERROR, "is below 1");
    Scripted::new("[[scripts]]", &[]).assert("run test.toml", exit::ERROR, "the nearest is `[[script]]`");
}

#[test]
fn a_node_that_only_some_seeds_lack_is_refused_in_all() {
    for (node, expected) in [
        ("{ choices = ['sender-0', 'server', 1], weights = [99, 1, 99] }", "there is no server"),
        ("'sender-1'", "there is no sender-1"),
    ] {
        let traffic = "traffic = { rate_per_s = 5, senders = { min = 1, max = 50 } }";
        let scenario = Scripted::new(traffic, &[&format!("do = 'process-crash', node = {node}")]);
        scenario.assert("plan test.toml", exit::ERROR, expected);
    }
}

#[test]
fn the_seed_chooses_the_kind_of_a_crash() {
    let scenario = Scripted::new("", &[SEND, "do = 'crash', node = 2"]);
    let plans = (0..8).map(|seed| scenario.plan(&format!("--seed {seed}")));
    let kinds = Vec::from_iter(plans.map(|plan| plan.describe_fault(&plan.faults[0]).kind));
    assert!(kinds.contains(&"process-crash") && kinds.contains(&"power-failure"), "{kinds:?}");
}

#[test]
fn links_are_those_of_production_unless_a_key_changes_them() {
    for (keys, channels) in [("", 4), ("links.latency_us = 5", 4), ("links.channels = 2", 2)] {
        let links = Scripted::new(keys, &[SEND]).plan("").links;
        assert!(links.iter().all(|link| link.ordered && link.channels == channels), "{links:?}");
    }
}

#[test]
fn size_finds_the_longest_outage_of_two_named_senders() {
    let scenario = Scripted::new(
        "protection = 'guard'\ntraffic = { senders = 4, rate_per_s = 40, duration_ms = '4s' }\n\
         load = { bursts = 0, after_quiesce_bursts = 0, replays = 0 }",
        &["do = 'power-failure', at_us = '2s', node = ['sender-0', 'sender-3']"],
    );
    let search = "size test.toml --vary script.0.down_us=100ms..2s --require undelivered<=10% --precision 10 --long-run 2000 --json";
    let answer = stdout_json(&scenario.command(search));
    // Half of the senders may be down for a fifth of the time.
    let longest_us = answer["searches"][0]["last_good"].as_u64().unwrap_or_else(|| panic!("{answer}"));
    assert!((600_000..=850_000).contains(&longest_us), "{answer}");
}

#[test]
fn explain_knows_entries_and_their_fields() {
    let folder = Scripted::with_text("");
    for (word, expected) in
        [("power-failure", "down_us"), ("script.4.down_us", "clock-step"), ("admitted", "as new")]
    {
        folder.assert(&format!("explain {word}"), exit::SUCCESS, expected);
    }
}
