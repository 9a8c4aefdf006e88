//! The verdict on a requirement claims only what the runs have shown, and says what it covers.

use super::{SEND, Scripted};
use crate::common::{exit, stderr, stdout_json};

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

/// The partition hits the messages only in some seeds.
fn with_random_partition(keys: &str) -> Scripted {
    let partition = "do = 'partition', at_us = { min = '100ms', max = '300ms' }, from = 0, lasts_us = '1s'";
    Scripted::new(&format!("protection = 'guard'\n{keys}"), &[SEND, partition])
}

#[test]
fn a_requirement_of_the_file_must_hold_in_every_seed() {
    let scenario = with_random_partition("require = ['undelivered{to=2}==0', 'offered{to=2}==10']");
    let text = scenario.assert("run test.toml --seeds 4", exit::METRIC_MISSED, "of 4 seeds");
    assert!(text.contains("met offered{to=2}==10: at worst 10 (10 messages) in 4 seeds"), "{text}");
    let (_, repeat) = text.split_once(" run test.toml --seed ").expect("a command");
    let seed = repeat.split(' ').next().unwrap();
    scenario.assert(
        &format!("run test.toml --seed {seed}"),
        exit::METRIC_MISSED,
        &format!("in seed {seed};"),
    );
    scenario.assert("run test.toml --seeds 4 --set require=[]", exit::SUCCESS, "");
    scenario.assert("run test.toml --set require=lateness<1s", exit::ERROR, "lateness");
}

#[test]
fn a_nightly_run_checks_requirements_in_its_shards_and_knows_the_misses_of_an_older_build() {
    let scenario = with_random_partition("require = ['offered{to=2}==11']\ncrashes.at_time = 1");
    let nightly = "nightly test.toml --from 0 --seeds 2";
    scenario.assert(&format!("{nightly} --shard 1/2 --out 1"), exit::METRIC_MISSED, "in seed 0");
    scenario.command(&format!("{nightly} --shard 2/2 --out 2"));
    let text = scenario.assert("merge 1 2 --history history", exit::METRIC_MISSED, "in seed 0");
    assert!(!text.contains("--swarm"), "{text}");
    assert!(scenario.read("out/merged/junit.xml").contains(r#"name="offered{to=2}==11""#));
    assert!(scenario.read("history").contains("offered{to=2}==11"));
    let with_older = format!("{nightly} --with {}", crate::nightly_known::THIS_BUILD);
    scenario.assert(&with_older, exit::SUCCESS, "KNOWN offered{to=2}==11");
}

#[test]
fn a_nightly_run_fails_if_only_a_seed_of_the_baseline_misses_a_requirement() {
    let scenario = with_random_partition("require = ['undelivered{to=2}==0']");
    scenario.assert(
        "baseline update --scenario test.toml --baselines base --reason first",
        exit::SUCCESS,
        "",
    );
    let passes = |seed: &u64| scenario.command(&format!("run test.toml --seed {seed}")).status.success();
    let seed = (100..200).find(passes).unwrap();
    let nightly = format!("nightly test.toml --from {seed} --seeds 1");
    scenario.assert(&nightly, exit::SUCCESS, "");
    let nightly = format!("{nightly} --baselines base");
    let text = scenario.assert(&nightly, exit::METRIC_MISSED, "of 11 seeds that ran as written");
    assert!(text.contains(" run test.toml --seed ") && !text.contains("--swarm"), "{text}");
    let with_older = format!("{nightly} --with {}", crate::nightly_known::THIS_BUILD);
    scenario.assert(&with_older, exit::SUCCESS, "KNOWN undelivered{to=2}==0");
}

#[test]
fn swarm_testing_waives_the_requirements_of_a_built_in_scenario() {
    let output = crate::common::groundhog(&["run", "custody-stall-reset", "--swarm", "--json"]);
    let notes = crate::common::stderr(&output);
    assert_eq!(output.status.code(), Some(exit::SUCCESS), "{notes}");
    assert!(notes.contains("mail-in-custody>=100% is not checked"), "{notes}");
}

#[test]
fn run_says_which_requirements_it_did_not_check() {
    let scenario = with_random_partition(
        "require = 'offered==0'\nquestion.require = 'delivered==0'\ncrashes.at_time = 1",
    );
    scenario.assert("run test.toml --swarm", exit::INCOMPLETE, "random settings changed every seed");
    let notes = crate::common::stderr(&scenario.command("run test.toml --swarm"));
    assert!(notes.contains("delivered==0 in [question]"), "{notes}");
}

#[test]
fn a_malformed_requirement_is_rejected_before_any_run() {
    for (keys, cause) in [
        ("require = ['p99<100']", "expected a time"),
        ("require = ['p(99)<1s']", "write `p99`"),
        ("links = { require = ['p99<1s'] }", "move it above the first [section]"),
    ] {
        let output = Scripted::new(keys, &[SEND]).command("plan test.toml");
        assert!(
            output.status.code() == Some(exit::ERROR) && stderr(&output).contains(cause),
            "{}",
            stderr(&output)
        );
    }
}

#[test]
#[ignore = "slow"]
fn the_crashes_of_a_custody_stall_are_not_those_of_the_script() {
    let crash = "do = 'process-crash', at_us = '165ms', node = 2, down_us = '100ms'";
    let scenario = Scripted::new("", &[SEND, crash, "do = 'custody-stall', at_us = '1s', node = 1"]);
    let line = "run test.toml --require effect-of-crash.recovery<1m --require effect-of-crash.struck==1";
    scenario.assert(line, exit::SUCCESS, "met effect-of-crash.struck==1");
}
