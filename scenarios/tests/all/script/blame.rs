//! A run without a kind of fault confirms what that kind cost, and no intermediate step counts as an outcome.

use super::Scripted;
use crate::common::{exit, single_spaced, stdout};
use groundhog_core::plan::dice::Dice;
use groundhog_sim::plan::Plan;
use groundhog_sim::run::{RunOptions, run_recorded};
use groundhog_sim::units::MessageId;
use std::collections::{BTreeMap, BTreeSet};

const RECEIPTS: &str = "protection = 'receipts'";
const GUARD: &str = "protection = 'guard'";

const LOST_RECEIPTS: &str =
    "do = 'partition', at_us = '1s', from = 0, to = 1, one_way = true, lasts_us = '60s'";
const QUARANTINE: &str = "do = 'record-truncated', at_us = '5s', node = 0, peer = 1";

#[test]
fn a_dropped_receipt_belongs_to_its_message() {
    let send = "do = 'send', at_us = '2s', node = 1, to = 0, count = 2, every_us = '1s'";
    let scenario = Scripted::new(&format!("{RECEIPTS}\nreceipts.waits = 1"), &[LOST_RECEIPTS, send]);
    let costs = "--require effect-of-partition.duplicated==2 --require effect-of-partition.refused==1";
    let text = scenario.assert(&format!("run test.toml --out out {costs}"), exit::SUCCESS, "; 2 duplicates");
    assert!(!text.contains("experiment") && !text.contains("acted on twice"), "{text}");
    scenario.assert("replay out/plan.json --message 0#0", exit::SUCCESS, "answer to message 0#0 is lost");
}

#[test]
fn a_crash_is_not_blamed_for_the_retries_that_a_partition_causes() {
    let send = "do = 'send', at_us = '2s', node = 1, to = 0, count = 3";
    let crash = "do = 'process-crash', at_us = '5s', node = 0";
    let costs = "--require effect-of-partition.duplicated==6 --require effect-of-crash.duplicated==0";
    let settings = format!("{RECEIPTS}\ncrashes.recent_replays = 0");
    Scripted::new(&settings, &[LOST_RECEIPTS, send, crash]).assert(
        &format!("run test.toml {costs}"),
        exit::SUCCESS,
        "",
    );
}

#[test]
fn a_cost_that_only_the_experiment_finds_is_reported_and_limited() {
    let send = "do = 'send', at_us = '1s', node = 1, to = 0, count = 12, every_us = '100s'";
    let crash = "do = 'power-failure', at_us = '305s', node = 0";
    let scenario = Scripted::new(GUARD, &[send, QUARANTINE, crash]);
    let sentence = "without the crash, 3 fewer messages are refused, and the recovery from the record truncated is 281 s to 328 s";
    let text = scenario.assert("run test.toml", exit::SUCCESS, sentence);
    assert!(!text.contains("met no message"), "{text}");
    for limit in ["refused<=2", "recovery<100s"] {
        let line = format!("run test.toml --seeds 2 --require effect-of-crash.{limit}");
        scenario.assert(&line, exit::METRIC_MISSED, "by a run without that fault");
    }
    scenario.assert("run test.toml --require effect-of-crash.refused<=3", exit::SUCCESS, "");
    let text = scenario.assert("run test.toml --seeds 2", exit::SUCCESS, "no cost traced crash");
    assert!(!text.contains("experiment"), "{text}");
}

#[test]
fn a_recovery_that_another_fault_hides_is_a_lower_bound() {
    let send = "do = 'send', at_us = '1s', node = 1, to = 0, count = 2, every_us = '10s'";
    let partition = "do = 'partition', at_us = '20s', from = 0, lasts_us = '600s'";
    let line = "run test.toml --require effect-of-record-truncated.recovery<30s";
    Scripted::new(GUARD, &[send, QUARANTINE, partition]).assert(
        line,
        exit::METRIC_MISSED,
        "its end was not seen",
    );
}

#[test]
#[ignore = "slow"]
fn mail_that_the_application_never_takes_is_lost() {
    let scenario = Scripted::new("", &["do = 'custody-stall', at_us = '1s', node = 0"]);
    scenario.assert("run test.toml --require effect-of-lost-mail.lost==64", exit::SUCCESS, " 0 delivered");
}

#[test]
fn an_absence_is_not_blamed_for_mail_that_another_sender_evicts() {
    let crash = "do = 'process-crash', at_us = '50ms', node = 2, down_us = '3s'";
    let first = "do = 'send', at_us = '1s', node = 0, to = 2";
    let keys = "mail = { lifetime_ms = 60000, drain_every_ms = 1000 }\nconfig.quota_messages_per_s = 0";
    for (sender, outcome) in [(1, "lost,evicted-by-other-sender,,"), (0, "lost,pushed-out,crash,")] {
        let later =
            format!("do = 'send', at_us = '2s', node = {sender}, to = 2, count = 64, every_us = '5ms'");
        let scenario = Scripted::new(keys, &[crash, first, &later]);
        let text = scenario.assert("run test.toml --out out", exit::SUCCESS, "65 sent, 64 delivered");
        assert_eq!(text.contains("evicted-by-other-sender"), sender == 1, "{text}");
        assert!(!text.contains("cost unknown"), "{text}");
        assert!(scenario.read("out/messages.csv").contains(outcome), "{outcome}");
    }
}

#[test]
fn a_message_stays_in_the_backlog_until_its_last_try() {
    let send = "do = 'send', at_us = '2s', node = 1, to = 0, count = 5, every_us = '50ms'";
    let partition = "do = 'partition', at_us = '1s', from = 0, to = 1, lasts_us = '3s'";
    let scenario = Scripted::new(RECEIPTS, &[partition, send]);
    scenario.assert("run test.toml -v", exit::SUCCESS, "backlog up to 5 messages, 0 at the end");
    let lasting = "run test.toml --set script.0.lasts_us=60s --out out -v";
    scenario.assert(lasting, exit::INCOMPLETE, "backlog up to 5 messages, 0 at the end");
    let line = "replay out/plan.json --message 0#0";
    scenario.assert(line, exit::INCOMPLETE, "was lost to partition and was given up after 27.");
}

#[test]
fn a_scripted_fault_that_meets_no_message_is_named() {
    let send = "do = 'send', at_us = '1s', node = 0, to = 2, count = 5, every_us = '10ms'";
    let stall = "do = 'stalled-channel', at_us = '1s', from = 0, to = 2, channel = 1, lasts_us = '500ms'";
    let scenario = Scripted::new("", &[send, stall]);
    let warning = "script.1: stalled-channel met no message; set channel = 3";
    scenario.assert("run test.toml", exit::SUCCESS, warning);
    let text = scenario.assert("run test.toml --set script.1.channel=3", exit::SUCCESS, "");
    assert!(!text.contains("met no message"), "{text}");
}

#[test]
fn following_a_message_on_a_ring_explains_absent_nodes_and_lookups() {
    let early = "do = 'send', at_us = '100ms', node = 1, to = 3, class = 'e2e'";
    let served = "do = 'send', at_us = '100ms', node = 1, to = 2";
    let scenario = Scripted::new("ring.successors = 1", &[early, served]);
    let mut plan: serde_json::Value =
        serde_json::from_str(&stdout(&scenario.command("plan test.toml"))).unwrap();
    plan["ring"]["outside"] = [3].into();
    scenario.write("plan.json", &plan.to_string());
    scenario.assert("replay plan.json --message 0#0", exit::SUCCESS, "node 3, which has not joined yet");

    let lookups = "do = 'send', at_us = '1s', node = 0, to = [1, 2, 3, 4, 5, 6, 7], route = 'search', class = 'control'";
    let scenario = Scripted::new("ring.successors = 1", &[lookups]);
    scenario.write("plan.json", &stdout(&scenario.command("plan test.toml --set nodes=12")));
    scenario.assert(
        "replay plan.json --list --all",
        exit::SUCCESS,
        "is a lookup, so it is signed for its first hop",
    );
}

/// Each kind as the report names it, and the fields of an entry of that kind.
const FAULTS: [(&str, &str); 9] = [
    ("crash", "do = 'power-failure', node = 0, down_us = '1s'"),
    ("crash", "do = 'process-crash', node = 1, down_us = '300ms'"),
    ("partition", "do = 'partition', from = 0, to = 1, one_way = true, lasts_us = '12s'"),
    ("partition", "do = 'partition', from = 2, to = 0, lasts_us = '2s'"),
    ("link loss", "do = 'link-loss', from = 0, per_mille = 300, lasts_us = '3s'"),
    ("stalled channel", "do = 'stalled-channel', from = 0, lasts_us = '11s'"),
    ("clock step", "do = 'clock-step', node = 1, by_ms = 400_000"),
    ("disk error", "do = 'disk-error', node = 0, lasts_us = '2s'"),
    ("slow processor", "do = 'slow-processor', node = 0, factor = 50, lasts_us = '3s'"),
];

/// The messages by outcome, and the duplicates, from the record of each message.
fn outcomes(plan: &Plan) -> BTreeMap<&'static str, u64> {
    let (_, _, log) = run_recorded(plan, RunOptions::default()).unwrap();
    let mut counts =
        BTreeMap::from(["refused", "lost", "unsent", "waiting", "duplicated"].map(|name| (name, 0)));
    for record in log.records() {
        match &record.failure {
            Some(failure) => *counts.entry(failure.kind.id()).or_default() += 1,
            None => *counts.entry("duplicated").or_default() += record.times_acted - 1,
        }
    }
    counts
}

fn line_of_harmless_kinds(report: &str) -> String {
    let mut lines = report.lines().skip_while(|line| !line.starts_with("  no cost "));
    let first = lines.next().unwrap_or_default();
    let continued = lines.take_while(|line| line.starts_with("   "));
    single_spaced(&continued.fold(first.to_owned(), |text, line| text + line))
}

/// Deletes each kind that a report calls harmless from its file. Returns how many there were.
fn check_harmless_kinds(seed: u64) -> usize {
    let dice = &mut Dice::new(seed, "overlapping faults", 0);
    let protection = ["streams", "guard", "registry", "receipts"][seed as usize % 4];
    let keys = format!("protection = '{protection}'\ntime.chaos_ms = '20s'\ncrashes.recent_replays = 0");
    let faults = Vec::from_iter((0..4).map(|_| {
        let (kind, fields) = *dice.pick(&FAULTS).unwrap();
        (kind, format!("{fields}, at_us = {}", dice.between(1_000_000, 5_000_000)))
    }));
    let without = |deleted: &str| {
        let mut entries =
            vec!["do = 'send', at_us = '500ms', node = [1, 2], to = 0, count = 12, every_us = '600ms'"];
        entries.extend(faults.iter().filter(|(kind, _)| *kind != deleted).map(|(_, entry)| entry.as_str()));
        Scripted::new(&keys, &entries)
    };
    let scenario = without("");
    let report = stdout(&scenario.command("run test.toml"));
    assert!(!report.contains("FAILED") && !report.contains("no cost traced"), "{report}");
    let listed = line_of_harmless_kinds(&report);

    let mut plan = scenario.plan("");
    let original = outcomes(&plan);
    let mut orders = vec![original.clone()];
    for schedule_seed in 1..8 {
        plan.schedule_seed = schedule_seed;
        orders.push(outcomes(&plan));
    }
    let harmless = Vec::from_iter(faults.iter().map(|(kind, _)| *kind).filter(|kind| listed.contains(kind)));
    for kind in &harmless {
        for (outcome, count) in outcomes(&without(kind).plan("")) {
            let counts = || orders.iter().map(|order| order[outcome]);
            let noise = counts().max().unwrap() - counts().min().unwrap();
            assert!(
                count.abs_diff(original[outcome]) <= noise,
                "seed {seed}, {kind}: {count} {outcome}\n{report}"
            );
        }
    }
    harmless.len()
}

#[test]
fn deleting_a_harmless_kind_changes_no_outcome() {
    assert!((0..4).map(check_harmless_kinds).sum::<usize>() > 0);
}

#[test]
#[ignore = "exhaustive: 100 scripts"]
fn exhaustive_deleting_a_harmless_kind_changes_no_outcome() {
    let kinds: usize = (100..200).map(check_harmless_kinds).sum();
    println!("{kinds} kinds were called harmless");
    assert!(kinds >= 25);
}

/// Like [`FAULTS`], for faults that hold messages from node 1 to node 0. Only streams has the last.
const HOLDS: [(&str, &str); 8] = [
    ("stalled channel", "do = 'stalled-channel', from = 1, to = 0"),
    ("stalled receiver", "do = 'stalled-receiver', from = 1, to = 0"),
    ("delay", "do = 'delay', from = 1, to = 0, us = '100ms'"),
    ("machine paused", "do = 'machine-paused', node = 0"),
    ("machine paused", "do = 'machine-paused', node = 1"),
    ("stuck disk", "do = 'stuck-disk', node = 0"),
    ("slow processor", "do = 'slow-processor', node = 0, factor = 500"),
    ("stalled handler", "do = 'stalled-handler', node = 0, class = 'application'"),
];

fn latencies_ns(plan: &Plan) -> BTreeMap<MessageId, u64> {
    let (_, _, log) = run_recorded(plan, RunOptions::default()).unwrap();
    let delivered = log.records().filter(|record| record.failure.is_none());
    delivered.map(|record| (record.message, record.ended_at.0 - record.offered_at.0)).collect()
}

/// Like [`check_harmless_kinds`], for latencies. Their noise is the longest latency without faults, and the largest
/// change in another task order.
fn check_delays_of_harmless_kinds(seed: u64) -> usize {
    let dice = &mut Dice::new(seed, "overlapping holds", 0);
    let (protection, holds) = match seed % 6 {
        0 => ("guard", &HOLDS[..7]),
        1 => ("registry", &HOLDS[..7]),
        2 => ("receipts", &HOLDS[..7]),
        _ => ("streams", &HOLDS[..]),
    };
    let faults = Vec::from_iter((0..3).map(|_| {
        let (kind, fields) = *dice.pick(holds).unwrap();
        let at_us = dice.between(300_000, 600_000);
        (kind, format!("{fields}, at_us = {at_us}, lasts_us = {}", dice.between(300_000, 600_000)))
    }));
    let keeping = |is_kept: &dyn Fn(&str) -> bool| {
        let mut entries =
            vec!["do = 'send', at_us = '100ms', node = 1, to = 0, count = 8, every_us = '100ms'"];
        entries.extend(faults.iter().filter(|(kind, _)| is_kept(kind)).map(|(_, entry)| entry.as_str()));
        Scripted::new(&format!("protection = '{protection}'\ntime.chaos_ms = '2s'"), &entries)
    };
    let scenario = keeping(&|_| true);
    let report = stdout(&scenario.command("run test.toml"));
    assert!(!report.contains("FAILED") && !report.contains("no cost traced"), "{report}");
    let listed = line_of_harmless_kinds(&report);
    let harmless =
        BTreeSet::from_iter(faults.iter().map(|(kind, _)| *kind).filter(|kind| listed.contains(kind)));
    if harmless.is_empty() {
        return 0;
    }
    let plan = scenario.plan("");
    let original = latencies_ns(&plan);
    let largest_change_ns = |other: &Plan| {
        let changes =
            latencies_ns(other).into_iter().filter_map(|(id, ns)| Some(original.get(&id)?.abs_diff(ns)));
        changes.max().unwrap()
    };
    let by_order = (1..4).map(|schedule_seed| largest_change_ns(&Plan { schedule_seed, ..plan.clone() }));
    let noise_ns = by_order.chain(latencies_ns(&keeping(&|_| false).plan("")).into_values()).max().unwrap();
    for kind in &harmless {
        let change_ns = largest_change_ns(&keeping(&|other| other != *kind).plan(""));
        assert!(change_ns <= noise_ns, "seed {seed}, {kind}: {change_ns} ns, noise {noise_ns} ns\n{report}");
    }
    harmless.len()
}

#[test]
#[ignore = "slow"]
fn deleting_a_harmless_kind_changes_no_delay() {
    let kinds: usize = (0..100).map(check_delays_of_harmless_kinds).sum();
    println!("{kinds} kinds were called harmless");
    assert!(kinds >= 25);
}
