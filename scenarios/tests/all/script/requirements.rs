//! The verdict on a requirement claims only what the runs have shown, and says what it covers.

use super::{SEND, Scripted};
use crate::common::{exit, stdout_json};

/// Node 2 loses three control messages. Node 3 gets all ten application messages.
fn two_classes() -> Scripted {
    let control = format!("{SEND}, class = 'control'");
    let crash = "do = 'process-crash', at_us = '165ms', node = 2, down_us = '100ms'";
    Scripted::new("", &[&control, &SEND.replace("to = 2", "to = 3"), crash])
}

#[test]
fn held_mail_stays_in_its_class() {
    let crash = "do = 'process-crash', at_us = '145ms', node = 2, down_us = '200ms'";
    let loss = "do = 'lost-mail', at_us = '300ms', node = 2";
    let scenario =
        Scripted::new("mail = { lifetime_ms = '1h', drain_every_ms = '1s' }", &[SEND, crash, loss]);
    let line = "run test.toml --require delivered{class=application}==100% --require offered{class=mail}==5 \
                --require latency.application.max<1s --require latency.mail.max<1s";
    let text = scenario.assert(line, exit::METRIC_MISSED, "==100% 50% (10 messages)");
    for expected in ["==5: 5 (5 messages)", "application.max<1s infinite (10", "mail.max<1s infinite (5"] {
        assert!(text.contains(expected), "{expected}: {text}");
    }
}

#[test]
fn a_loss_is_late_only_in_its_own_class() {
    let line =
        "run test.toml --seeds 2 --require latency.application.max<50ms --require latency.control.max<50ms";
    let text = two_classes().assert(line, exit::METRIC_MISSED, "met latency.application.max<50ms");
    assert!(text.contains("FAILED latency.control.max<50ms infinite (2 seeds, 20 messages;"), "{text}");
}

#[test]
fn a_mean_says_so_and_names_the_worst_seed() {
    let partition = "do = 'partition', at_us = { min = '100ms', max = '300ms' }, from = 0, lasts_us = '1s'";
    let scenario = Scripted::new("protection = 'guard'", &[SEND, partition]);
    let delivered = Vec::from_iter((0..4).map(|seed| {
        let plan = scenario.plan(&format!("--seed {seed}"));
        super::run(&plan, super::RunOptions::default()).unwrap().dispatched
    }));
    let (seed, fewest) = delivered.iter().enumerate().min_by_key(|(_, messages)| **messages).unwrap();
    let line = "run test.toml --seeds 4 --require undelivered{to=2}<10 --require delivered>0 --require offered{to=2}==10";
    let text = scenario.assert(line, exit::SUCCESS, "met undelivered{to=2}<10: mean ");
    for worst in [10 - fewest, *fewest] {
        assert!(text.contains(&format!("(4 seeds, 40 messages), worst {worst} in seed {seed}")), "{text}");
    }
    assert!(text.trim_end().ends_with("==10: mean 10 (4 seeds, 40 messages)"), "{text}");
}

#[test]
fn a_rate_gains_nothing_from_time_that_was_not_simulated() {
    let line = "run test.toml --require delivered{to=3,at=0..1h}>=0.1/s --require undelivered{at=0..1h}<=0.1/s \
                --require undelivered{to=3,at=0..1h}==0";
    let text = two_classes().assert(line, exit::METRIC_MISSED, "the period outlasts the run");
    for expected in [">=0.1/s between 0.00278/s and", "<=0.1/s between", "==0: 0 (10 messages)"] {
        assert!(text.contains(expected), "{expected}: {text}");
    }
    assert_eq!(text.matches("FAILED delivered").count() + text.matches("FAILED undelivered").count(), 2);
}

#[test]
fn a_range_has_two_dots() {
    let scenario = two_classes();
    scenario.assert("run test.toml --require undelivered{at=0s...5s}==0", exit::ERROR, "two dots");
    scenario.assert(
        "size test.toml --vary links.latency_us=1ms...5s --require lost==0",
        exit::ERROR,
        "two dots",
    );
}

#[test]
fn other_spellings_are_accepted() {
    let requirements = [
        "offered{to=2,at=120..150ms}==3",
        "lost{to=2}==3",
        "lost==3",
        "waiting{to=2}==0",
        "Undelivered==3",
        "P50{To=N3,CLASS=Application,AT=0..1S}<50MS",
        "LOSSES.Partition{to=2}==0",
        "Effect-Of-Crash.Lost==3",
    ];
    let line = format!("run test.toml --require {}", requirements.join(" --require "));
    two_classes().assert(
        &line,
        exit::SUCCESS,
        "met waiting{to=2}==0: 0 (10 messages; 3 undelivered in other ways)",
    );
}

#[test]
fn missed_requirements_share_one_repeat_command() {
    let scenario = two_classes();
    let line = "run test.toml --require undelivered==0 --require max<1s";
    let text = scenario.assert(line, exit::METRIC_MISSED, "FAILED undelivered==0 3 (20 messages)");
    assert_eq!(text.matches(" repeat ").count(), 1, "{text}");
    let summary = stdout_json(&scenario.command(&format!("{line} --json")));
    assert!(summary["failures"].as_array().unwrap().iter().all(|failure| failure["repeat"].is_string()));
}
