//! What a drain pass does with mail that must wait.

use super::Scripted;
use crate::common::exit;

const MAIL: &str = "mail = { lifetime_ms = '1h', drain_every_ms = 1000 }\ntime.settle_ms = 60000";
const ABSENCE: &str = "do = 'process-crash', at_us = '1s', node = 1, down_us = '12s'";

/// The holder's clock is ahead for the first two mails and the last two. The origin's restart puts more than a
/// window between the first two and the `due` ones.
fn between_mail_that_is_ahead(due: u32) -> Scripted {
    let send = |at, count| format!("do = 'send', at_us = '{at}s', node = 0, to = 1, count = {count}");
    let step = |at, by| format!("do = 'clock-step', at_us = '{at}s', node = [2, 3], by_ms = '{by}s'");
    let restart = "do = 'process-crash', at_us = '4s', node = 0";
    let entries = [
        ABSENCE,
        &step(2, 30),
        &send(3, 2),
        restart,
        &step(6, -30),
        &send(7, due),
        &step(8, 30),
        &send(9, 2),
    ];
    Scripted::new(MAIL, &entries)
}

#[test]
fn mail_that_is_held_ahead_is_given_up_only_for_more_mail_that_is_due() {
    between_mail_that_is_ahead(2).assert("run test.toml", exit::SUCCESS, "6 sent, 6 delivered");
    let outnumbered = between_mail_that_is_ahead(3);
    outnumbered.assert("run test.toml", exit::SUCCESS, "7 sent, 5 delivered");
    outnumbered.assert("run test.toml --json", exit::SUCCESS, "\"outnumbered\": 2");
}

#[test]
fn a_quota_that_refills_during_a_pass_admits_mail_before_direct_messages_overtake_it() {
    let mail = "do = 'send', at_us = '2s', node = 0, to = 1, count = 40, every_us = '150ms'";
    let direct = "do = 'send', at_us = '20s', node = 0, to = 1, count = 35, every_us = '200ms'";
    let settings = "mail = { lifetime_ms = '1h', drain_every_ms = 30000 }\ntime.settle_ms = 70000\n\
        config = { quota_messages_per_s = 200, quota_message_burst = 2 }";
    let scenario = Scripted::new(settings, &[ABSENCE, mail, direct]);
    scenario.assert("run test.toml --require refusals<=1", exit::SUCCESS, "75 sent, 75 delivered");
}

#[test]
fn the_quota_refuses_waiting_mail_once_in_each_pass() {
    let send = "do = 'send', at_us = '2s', node = 0, to = 1, count = 48, every_us = '150ms'";
    let scenario = Scripted::new(&format!("{MAIL}\nconfig.quota_messages_per_s = 8"), &[ABSENCE, send]);
    scenario.assert("run test.toml --require refusals<=2", exit::SUCCESS, "48 sent, 48 delivered");
}
