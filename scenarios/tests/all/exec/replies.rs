//! Replies that are lost before a sender retries. `acks.py` lists its modes.

use super::Project;
use crate::common::{exit, single_spaced};

const SCENARIO: &str = "format = 1\nname = 'one'\nnodes = 2\nguarantee.restarts = 'forget'\nexec.lost_replies = 1\n\
    load = { bursts = 0, after_quiesce_bursts = 0, replays = 0 }\ncrashes = { at_time = 1, power_per_mille = 0 }\n\
    script = [{ at_us = '10ms', do = 'send', node = 0, to = 1, count = 30, every_us = '10ms' }]";
const UNTESTED: &str = r#"declare "lossy_replies":true"#;

fn assert_run(options: &str, modes: &str, code: i32, expected: &str) -> String {
    let project =
        Project::new().with_file("one.toml", SCENARIO).with_file("acks.py", include_str!("acks.py"));
    let line = format!(
        "exec --scenario one.toml --seed 0 -v --no-trace --no-shrink {options} -- python3 acks.py {modes}"
    );
    single_spaced(&project.assert_run(&line, code, expected))
}

#[test]
#[ignore = "needs python3"]
fn a_lost_acknowledgement_must_not_double_a_message() {
    for mode in ["renumbers", "restarts"] {
        let output = assert_run("", mode, exit::FAILED, "the second packet had `number`");
        assert!(output.contains("a reply was lost"), "{output}");
    }
    let output = assert_run("", "repeats", exit::SUCCESS, "PASSED");
    assert!(!output.contains(UNTESTED), "{output}");
    assert_run("--set exec.lost_replies=0", "renumbers", exit::SUCCESS, UNTESTED);
}

#[test]
#[ignore = "needs python3"]
fn a_sender_may_rely_on_replies_unless_it_declares_that_they_are_lossy() {
    for (mode, code, expected) in [
        ("echoes", exit::FAILED, "program/acted-once"),
        ("exits", exit::FAILED, "exec/no-exit"),
        ("babbles", exit::INCOMPLETE, "malformed answer"),
    ] {
        assert_run("", mode, exit::SUCCESS, UNTESTED);
        assert_run("", &format!("{mode} declares"), code, expected);
    }
    // Without crashes, a program need not survive an exit.
    assert_run("--set crashes.at_time=0", "renumbers", exit::SUCCESS, UNTESTED);
}

#[test]
#[ignore = "needs python3"]
fn a_sender_that_retries_must_get_its_reply_once_the_faults_have_ended() {
    let options = "--set crashes.at_time=0";
    assert_run(options, "silent declares", exit::FAILED, "exec/acknowledged");
    assert_run(options, "thrifty declares", exit::SUCCESS, "PASSED");
}

#[test]
#[ignore = "needs python3"]
fn a_reply_that_the_sender_does_not_wait_for_acknowledges_nothing() {
    let options = "--set crashes.at_time=0";
    assert_run(options, "stale declares", exit::FAILED, "still resends it after 8 more replies");
    assert_run(options, "fresh declares", exit::SUCCESS, "PASSED");
}
