//! Recovery times are observed, or marked as lower bounds.

use super::Scripted;
use crate::common::exit;
use groundhog_core::ledger::observer::Line;
use groundhog_sim::ledger::event::Event;
use groundhog_sim::run::{RunOptions, run};
use groundhog_sim::units::NodeId;

const SMALL_SHARES: &str =
    "config = { slot_floor = 1, slot_pool = 2, transaction_lifetime_ms = '20s', quota_messages_per_s = 0 }";
const FLOOD: &str = "do = 'flood', at_us = '1s', node = 1, to = 0, via = 2, count = 5";
const RELAYED_SEND: &str = "do = 'send', at_us = '3s', node = 3, to = 0, via = 2";
const SEND: &str = "do = 'send', at_us = '3s', node = 3, to = 0";

/// A run that delivers nothing has no verdict.
const UNHARMED: &str = "do = 'send', at_us = '100ms', node = 1, to = 2";

const LOST_MAIL: [&str; 6] = [
    "do = 'mail-taking', at_us = '100ms', node = 0",
    "do = 'process-crash', at_us = '100ms', node = 0, down_us = '100ms'",
    "do = 'send', at_us = '150ms', node = 1, to = 0, count = 2",
    "do = 'lost-mail', at_us = '2s', node = 0",
    "do = 'process-crash', at_us = '2.1s', node = 0",
    "do = 'mail-taking', at_us = '2.5s', node = 0, after_us = '1ms'",
];

/// From the events of a run: when the first message arrived that node 3 sent at 3 s or later.
fn served_at_s(scenario: &Scripted) -> f64 {
    let (sender, receiver) = std::sync::mpsc::channel();
    let mut sent = Vec::new();
    let mut options = RunOptions::default();
    options.ledger.sink = Some(Box::new(move |line: &Line<'_>| {
        let at_s = line.at.0 as f64 / 1e9;
        match *line.event {
            Event::Intended { message, node: NodeId(3), .. } if at_s >= 3.0 => sent.push(message),
            _ if line.event.dispatched().is_some_and(|id| sent.contains(&id)) => sender.send(at_s).unwrap(),
            _ => {}
        }
    }));
    run(&scenario.plan(""), options).unwrap();
    receiver.try_recv().expect("the sender recovers")
}

#[track_caller]
fn assert_metric_is(scenario: &Scripted, metric: &str, expected_s: f64) {
    let [low, high] = [0.95, 1.05].map(|factor| factor * expected_s);
    let line = format!("run test.toml --require {metric}>{low:.3}s --require {metric}<{high:.3}s");
    scenario.assert(&line, exit::SUCCESS, "PASSED");
}

/// Compares the `metric` of a script in which `send` has one message with what continuous traffic meets.
#[track_caller]
fn assert_agrees(keys: &str, harm: &[&str], send: &str, metric: &str, harm_ends_s: f64) {
    let with_send = |send: &str| Scripted::new(keys, &[harm, &[UNHARMED, send]].concat());
    let continuous = with_send(&format!("{send}, count = 120, every_us = '200ms'"));
    let expected_s = served_at_s(&continuous) - harm_ends_s;
    assert!(expected_s > 15.0, "the harm lasts only {expected_s} s");
    assert_metric_is(&with_send(send), metric, expected_s);
}

#[test]
fn a_full_share() {
    assert_agrees(SMALL_SHARES, &[FLOOD], RELAYED_SEND, "effect-of-flood.recovery", 1.0);
}

#[test]
fn a_rotation_through_every_slot() {
    let keys = SMALL_SHARES.replace("slot_floor", "slots = 3, slot_floor");
    let rotation = [
        "do = 'flood', at_us = '1s', node = 1, to = 0, keys = 4",
        "do = 'reconnect', at_us = '1.2s', node = 1, peer = 0",
        "do = 'flood', at_us = '1.4s', node = 1, to = 0, keys = 5",
        "do = 'reconnect', at_us = '1.5s', node = 3, peer = 0, after_us = '1s'",
        "do = 'reconnect', at_us = '1.6s', node = 1, peer = 0",
        "do = 'flood', at_us = '1.8s', node = 1, to = 0, keys = 6",
    ];
    assert_agrees(&keys, &rotation, SEND, "effect-of-flood.recovery", 1.0);
}

#[test]
fn a_quarantine() {
    // Node 3 upgrades to a durable counter when it restarts.
    let keys = "protection = 'guard'\n\
        guard = { earlier_lives = 1, asks_for_counter = 1, max_age_ms = '10s', max_skew_ms = '10s' }";
    let upgrade = "do = 'process-crash', at_us = '1s', node = 3, down_us = '1s'";
    assert_agrees(keys, &[upgrade], SEND, "effect-of-crash.recovery", 2.0);
}

#[test]
fn a_cleared_or_restored_sender() {
    let used_numbers = "do = 'send', at_us = '1s', node = 3, to = 0, class = 'e2e', count = 120";
    let cleared = "do = 'stream-cleared', at_us = '2s', node = 3, \
        of = { origin = 3, destination = 0, class = 'e2e', table = 'sender' }";
    let restored = "do = 'restored-backup', at_us = '2s', node = 3, taken_us = '500ms'";
    let send = format!("{SEND}, class = 'e2e'");
    for (harm, kind) in [(cleared, "stream-cleared"), (restored, "restored-backup")] {
        assert_agrees(SMALL_SHARES, &[used_numbers, harm], &send, &format!("effect-of-{kind}.recovery"), 2.0);
    }
}

#[test]
fn a_store_that_is_over_its_budget() {
    let keys = "config = { store_budget_bytes = 2000, transaction_lifetime_ms = '20s' }";
    let flood = "do = 'flood', at_us = '1s', node = 1, to = 0, count = 10, every_us = '20ms'";
    let line = "run test.toml --require lockout.longest>15s";
    Scripted::new(keys, &[UNHARMED, flood, SEND]).assert(line, exit::SUCCESS, "over-budget");
}

#[test]
fn a_later_fault_does_not_end_a_lockout() {
    let keys = "protection = 'registry'\nregistry = { max_entries = 2, valid_for_s = 20 }";
    let filling = "do = 'send', at_us = '1s', node = 1, to = 0, count = 2";
    let partition = "do = 'partition', at_us = '4s', from = 3, to = 0, lasts_us = '2s'";
    let line = "run test.toml --require lockout.longest>15s";
    Scripted::new(keys, &[filling, partition, SEND]).assert(line, exit::SUCCESS, "PASSED");
}

#[test]
fn a_full_registry() {
    let keys = "protection = 'registry'\nregistry = { max_entries = 2, valid_for_s = 20 }";
    assert_agrees(
        keys,
        &["do = 'send', at_us = '1s', node = 1, to = 0, count = 2"],
        SEND,
        "lockout.longest",
        3.0,
    );
}

#[test]
#[ignore = "slow"]
fn a_custody_stall() {
    // A message becomes mail only while its receiver is down.
    let with_mails = |count: u64| {
        let times_s = (0..count).map(|index| 3 + index * 86_400);
        let mails = Vec::from_iter(times_s.flat_map(|at_s| {
            [
                format!("do = 'process-crash', at_us = '{at_s}s', node = 0, down_us = '1s'"),
                format!("do = 'send', at_us = '{at_s}.5s', node = 3, to = 0"),
            ]
        }));
        let entries = Vec::from_iter(LOST_MAIL.into_iter().chain(mails.iter().map(String::as_str)));
        Scripted::new("config.custody_entries = 2", &entries)
    };
    let expected_s = served_at_s(&with_mails(9)) - 2.0;
    let single = with_mails(1);
    assert_metric_is(&single, "effect-of-lost-mail.recovery", expected_s);
    single.assert("run test.toml -v", exit::SUCCESS, "custody was full for up to 7.");
    single.assert(
        "run test.toml --require custody-stalls.longest<1d",
        exit::METRIC_MISSED,
        "longest<1d over",
    );
}

#[test]
fn a_stall_counts_from_the_mail_that_fills_custody_and_its_idle_time_is_skipped() {
    let late_mail = [
        "do = 'process-crash', at_us = '6d', node = 0, down_us = '2s'",
        "do = 'send', at_us = '6d 1s', node = 3, to = 0",
    ];
    let keys = "config.custody_entries = 2\ntime.settle_ms = '8d'";
    let scenario = Scripted::new(keys, &[&LOST_MAIL[..], &late_mail].concat());
    // A pass in each second would take five million polls.
    let line = "run test.toml -v --max-polls 50000 --require effect-of-lost-mail.delayed==1";
    scenario.assert(line, exit::SUCCESS, "custody was full for up to 7.01 days");
}

#[test]
fn a_much_later_message_does_not_hide_a_recovery() {
    let sends = format!("{RELAYED_SEND}, count = 2, every_us = '1h'");
    assert_metric_is(&Scripted::new(SMALL_SHARES, &[FLOOD, &sends]), "effect-of-flood.recovery", 23.0);
}

#[test]
fn the_time_of_a_later_fault_is_no_recovery() {
    let first = "do = 'partition', at_us = '2s', from = 3, to = 0, lasts_us = '2s'";
    let second = "do = 'partition', at_us = '3.9s', from = 3, to = 0, lasts_us = '50s'";
    let line = "run test.toml --require effect-of-partition.recovery<5ms";
    Scripted::new("", &[UNHARMED, first, second, SEND]).assert(line, exit::SUCCESS, "PASSED");
}

#[test]
fn a_wide_range_is_printed_as_one_and_blames_no_other_fault() {
    // A probe of the flood fails during the crash, and the next one follows long after the restart.
    let crash = "do = 'process-crash', at_us = '20s', node = 0, down_us = '5s'";
    let send = "do = 'send', at_us = '24.9s', node = 1, to = 0, count = 20, every_us = '10ms'";
    let scenario = Scripted::new(SMALL_SHARES, &[FLOOD, RELAYED_SEND, crash, send]);
    let text =
        scenario.assert("run test.toml --require effect-of-crash.recovery<9s", exit::SUCCESS, "<9s: between");
    assert!(text.contains(" ms to ") && !text.contains("shorter"), "{text}");
}

#[test]
fn without_probes_a_recovery_is_a_lower_bound_and_nothing_else_differs() {
    let scenario = Scripted::new(SMALL_SHARES, &[FLOOD, RELAYED_SEND, UNHARMED]);
    let mut plan = scenario.plan("");
    let probed = run(&plan, RunOptions::default()).unwrap();
    plan.set_probes_recovery(false);
    let plain = run(&plan, RunOptions::default()).unwrap();
    assert_eq!((probed.fingerprint, probed.intended), (plain.fingerprint, 2));
    scenario.write("plan.json", &plan.to_json());
    scenario.assert("run plan.json", exit::SUCCESS, " over 2");
    scenario.assert(
        "run plan.json --require effect-of-flood.recovery<25s",
        exit::SUCCESS,
        "recovery<25s: 23",
    );
}

#[test]
fn a_sender_that_never_recovers_meets_no_upper_limit() {
    let earlier = "do = 'send', at_us = '1s', node = 3, to = 0";
    let damage = "do = 'record-removed', at_us = '2s', node = 0, of = { origin = 3, destination = 0 }";
    let line = "run test.toml --require effect-of-record-removed.recovery<100d";
    Scripted::new("", &[earlier, damage, SEND]).assert(line, exit::METRIC_MISSED, "recovery<100d over 2");
}

#[test]
fn a_run_waits_for_every_retry_and_handler() {
    let keys = "protection = 'receipts'\nreceipts = { handler_ms = '20s', receipt_after_handler = 1 }";
    let outcome = run(&Scripted::new(keys, &[SEND]).plan(""), RunOptions::default()).unwrap();
    assert_eq!(outcome.arrived, 3);
    // The third handler starts 27 s after the send.
    assert!(outcome.covered.as_us() > 50_000_000, "{}", outcome.covered);
}
