//! A requirement on a delay or a recovery is met only if the run has measured that.

use super::Scripted;
use crate::common::exit;

const CRASH: &str = "do = 'process-crash', at_us = '1s', node = 2, down_us = '1s'";
const SEND: &str = "do = 'send', at_us = '900ms', node = 0, to = 2, count = 8, every_us = '200ms'";

impl Scripted {
    /// Asserts that the requirements in `met` hold, and that each of `missed` does not. Returns the first output.
    #[track_caller]
    fn assert_requirements(&self, met: &[&str], missed: &[&str]) -> String {
        for requirement in missed {
            self.assert(&format!("run test.toml --require {requirement}"), exit::METRIC_MISSED, "");
        }
        self.assert(
            &format!("run test.toml -v --out met --require {}", met.join(" --require ")),
            exit::SUCCESS,
            "",
        )
    }
}

#[test]
fn latency_includes_the_pause_of_a_sender() {
    let pause = "do = 'machine-paused', at_us = '1s', node = 0, lasts_us = '3s'";
    for protection in ["streams", "guard", "registry", "receipts"] {
        let scenario = Scripted::new(&format!("protection = '{protection}'"), &[SEND, pause]);
        scenario.assert_requirements(
            &["max>2.8s", "max<3s", "effect-of-machine-paused.delayed==7"],
            &["max<50ms"],
        );
        let table = scenario.read("met/messages.csv");
        let offers = table.lines().skip(1).map(|row| row.split(',').nth(4).unwrap().parse::<u64>().unwrap());
        assert!(offers.eq((0..8).map(|index| 900_000 + index * 200_000)), "{table}");
    }
}

#[test]
fn steady_traffic_is_due_while_its_sender_is_paused() {
    let keys = "protection = 'guard'\nload = { bursts = 0, after_quiesce_bursts = 0 }\n\
        traffic = { arrivals = 'constant', senders = 1, rate_per_s = 10, warmup_ms = 1000, duration_ms = '2s' }";
    // The traffic begins at 1 s, and has a node of its own.
    let pause = "do = 'machine-paused', at_us = '1.55s', node = 4, lasts_us = '1s'";
    let met = ["delivered==20", "backlog.at-start==4", "max>540ms", "max<600ms"];
    Scripted::new(keys, &[pause]).assert_requirements(&met, &[]);
}

#[test]
fn a_stall_is_not_hidden_by_an_earlier_one() {
    let send = "do = 'send', at_us = '1s', node = 0, to = 2, count = 25, every_us = '50ms'";
    let channel = "do = 'stalled-channel', at_us = '1.2s', from = 0, to = 2, channel = 3, lasts_us = '500ms'";
    let handler =
        "do = 'stalled-handler', at_us = '1.5s', node = 2, class = 'application', lasts_us = '500ms'";
    let scenario = Scripted::new("", &[send, channel, handler]);
    // The handler holds the ten messages of its own time, and five that the channel has held before.
    let text = scenario.assert_requirements(
        &["effect-of-stalled-handler.delayed<=15"],
        &["effect-of-stalled-handler.delayed<=14"],
    );
    assert!(text.contains("without the stalled handler, 15 messages arrive up to 29"), "{text}");
    scenario.assert("replay met/plan.json --message 0#16", exit::SUCCESS, "s (stalled handler");
    scenario.assert("replay met/plan.json --message 0#4", exit::SUCCESS, "s (stalled channel");
}

#[test]
fn a_recovery_between_two_messages_must_meet_a_limit_at_both() {
    // The quarantine ends 600 s after the restart at 5 s. The messages at 601 s and 611 s enclose that.
    let send = "do = 'send', at_us = '1s', node = 1, to = 0, count = 63, every_us = '10s'";
    let damage = "do = 'record-truncated', at_us = '5s', node = 0, peer = 1";
    let scenario = Scripted::new("protection = 'guard'", &[send, damage]);
    let metric = "effect-of-record-truncated.recovery";
    scenario.assert_requirements(&[&format!("{metric}>595s"), &format!("{metric}<607s")], &[]);
    for limit in ["<598s", ">602s"] {
        scenario.assert(
            &format!("run test.toml --require {metric}{limit}"),
            exit::METRIC_MISSED,
            "between 596 s and 606 s",
        );
    }
}

#[test]
fn a_probed_recovery_meets_a_lower_limit_only_by_its_last_failure() {
    let send = "do = 'send', at_us = '1s', node = 1, to = 0, count = 2, every_us = '10s'";
    let damage = "do = 'record-truncated', at_us = '5s', node = 0, peer = 1";
    let metric = "effect-of-record-truncated.recovery";
    let text = Scripted::new("protection = 'guard'", &[send, damage])
        .assert_requirements(&[&format!("{metric}>570s")], &[&format!("{metric}>600.5s")]);
    assert!(text.contains("a second run timed the recovery from the record truncated"), "{text}");
    assert!(text.contains("every node recovered"), "{text}");
}

#[test]
fn a_recovery_that_was_not_seen_is_not_claimed() {
    let step = "do = 'clock-step', at_us = '1s', node = 2, by_ms = '16d'";
    let text = Scripted::new("", &[SEND, step]).assert("run test.toml", exit::SUCCESS, "still not served");
    assert!(!text.contains("every node recovered"), "{text}");
}

#[test]
fn mail_that_is_not_taken_is_no_cost_of_a_crash() {
    let stop = "do = 'mail-taking', at_us = '500ms', node = 2";
    let resume = "do = 'mail-taking', at_us = '9s', node = 2, after_us = '1ms'";
    let slow = "do = 'mail-taking', at_us = '500ms', node = 2, after_us = '7s'";
    for (entries, cost) in [(&[stop][..], "waiting"), (&[stop, resume], "delayed"), (&[slow], "delayed")] {
        let scenario = Scripted::new(
            "mail.drain_every_ms = 200\ntime.settle_ms = '10s'",
            &[&[SEND, CRASH], entries].concat(),
        );
        scenario.assert_requirements(
            &["effect-of-crash.recovery<1s", &format!("effect-of-mail-taking.{cost}==5")],
            &[],
        );
    }
    Scripted::new("", &[SEND, CRASH, stop])
        .assert_requirements(&["delivered>0"], &["effect-of-mail-taking.recovery<1d"]);
}
