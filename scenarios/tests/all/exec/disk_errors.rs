//! Writes and flushes that fail. `full_disk.py` lists its modes.

use super::Project;
use crate::common::exit;

const SCENARIO: &str = "format = 1\nname = 'few'\nnodes = 2\ntime = { chaos_ms = 40, settle_ms = 100 }\n\
    links = { hubs = 1, spokes = 1, chords = 0 }\n\
    load = { bursts = 4, after_quiesce_bursts = 1, messages = 8, every_us = 2000 }\n";

#[test]
#[ignore = "needs strace and python3"]
fn a_program_may_refuse_or_exit_after_a_disk_error_but_not_accept() {
    let project = Project::new()
        .with_file("few.toml", SCENARIO)
        .with_file("full_disk.py", include_str!("full_disk.py"));
    let exec = |key: &str, mode: &str| {
        format!(
            "exec --scenario few.toml --seeds 2 --no-shrink --set disks.{key}=3 -- python3 full_disk.py {mode}"
        )
    };
    project.assert_run(&exec("errors", "accepts"), exit::FAILED, "fails with EIO");
    project.assert_run(&exec("no_space", "accepts"), exit::FAILED, "fails with ENOSPC");
    // The program gives this reason only after a failed call.
    project.assert_run(&exec("failed_flushes", "refuses"), exit::SUCCESS, "disk-error");
    let retries =
        exec("failed_flushes", "retries").replace("--seeds 2", "--set crashes.power_per_mille=1000");
    project.assert_run(&retries, exit::FAILED, "fails with EIO");
    project.assert_run(&exec("errors", "exits"), exit::SUCCESS, "exits");
}

#[test]
#[ignore = "needs strace and python3"]
fn pwritev2_fails_like_any_other_write() {
    let program = include_str!("full_disk.py").replace(
        r#"os.write(log, f"\n{key}\n".encode())"#,
        r#"os.pwritev(log, [f"\n{key}\n".encode()], -1, os.RWF_APPEND)"#,
    );
    assert!(program.contains("pwritev"));
    let project = Project::new().with_file("few.toml", SCENARIO).with_file("full_disk.py", &program);
    project.assert_run(
        "exec --scenario few.toml --seeds 2 --no-shrink --set disks.errors=3 -- python3 full_disk.py accepts",
        exit::FAILED,
        "fails with EIO",
    );
}

#[test]
#[ignore = "needs strace and python3"]
fn a_retry_is_a_duplicate_only_if_the_failed_write_can_have_landed() {
    let scenario = "format = 1\nname = 'one'\nnodes = 2\nload.bursts = 0\nguarantee.restarts = 'forget'\n\
        script = [{ at_us = '10ms', do = 'send', node = 0, to = 1, count = 6, every_us = '20ms' },\n\
        { at_us = '60ms', do = 'replay', node = 0, to = 1 },\n\
        { at_us = '25ms', do = 'FAULT', node = 1, count = 1, lasts_us = '20ms', repeat = 2, repeat_every_us = '40ms' }]";
    for (fault, mode, code, text) in [
        ("no-space", "keeps-id", exit::FAILED, "failed to store"),
        ("no-space", "forgets-id", exit::SUCCESS, "PASSED"),
        ("no-space", "stops", exit::SUCCESS, "awaits-restart"),
        ("failed-flush", "keeps-id", exit::SUCCESS, "PASSED"),
    ] {
        let project = Project::new()
            .with_file("one.toml", &scenario.replace("FAULT", fault))
            .with_file("logs_ids.py", include_str!("logs_ids.py"));
        let exec = format!("exec --scenario one.toml --seed 0 --no-shrink -- python3 logs_ids.py {mode}");
        project.assert_run(&exec, code, text);
    }
}

#[test]
#[ignore = "needs strace and python3"]
fn experiments_judge_a_lost_retry_whatever_the_files_and_reasons() {
    const UNJUDGED: &str = "the loss of 1 message whose retry was refused after a fault";
    let scenario = "format = 1\nname = 'one'\nnodes = 2\nload = { bursts = 0, after_quiesce_bursts = 0, replays = 0 }\n\
        script = [{ at_us = '20ms', do = 'send', node = 0, to = 1, count = 2, every_us = '20ms' },\n\
        { at_us = '35ms', do = 'FAULT', node = 1, count = 1, lasts_us = '20ms' }]";
    for (fault, mode, options, code, text) in [
        ("no-space", "keeps-id", "", exit::FAILED, "it accepts the retry if restarted"),
        ("no-space", "forgets-id", "", exit::SUCCESS, "2 delivered"),
        ("no-space", "pauses", "", exit::SUCCESS, "1 not delivered"),
        ("no-space", "stops-half", "", exit::SUCCESS, UNJUDGED),
        ("no-space", "leases", "", exit::SUCCESS, UNJUDGED),
        ("no-space", "backs-off acks", "", exit::SUCCESS, "1 not delivered"),
        ("no-space", "parks acks", "", exit::SUCCESS, UNJUDGED),
        // The write has landed.
        ("failed-flush", "keeps-id", "", exit::SUCCESS, UNJUDGED),
        ("failed-flush", "keeps-id", "--set guarantee.restarts=forget", exit::SUCCESS, UNJUDGED),
    ] {
        let project = Project::new()
            .with_file("one.toml", &scenario.replace("FAULT", fault))
            .with_file("logs_ids.py", include_str!("logs_ids.py"));
        let exec = format!(
            "exec --scenario one.toml --seed 0 --no-shrink {options} -- python3 logs_ids.py {mode} logs"
        );
        let output = project.assert_run(&exec, code, text);
        assert_eq!(output.contains("the loss of"), text == UNJUDGED, "{output}");
    }
}

#[test]
#[ignore = "needs strace and python3"]
fn a_reply_does_not_hide_a_mark_while_the_disk_keeps_failing() {
    let scenario = "format = 1\nname = 'one'\nnodes = 2\nload = { bursts = 0, after_quiesce_bursts = 0, replays = 0 }\n\
        script = [{ at_us = '20ms', do = 'send', node = 0, to = 1, count = 2, every_us = '20ms' },\n\
        { at_us = '35ms', do = 'no-space', node = 1, lasts_us = '100ms' }]";
    let project =
        Project::new().with_file("one.toml", scenario).with_file("logs_ids.py", include_str!("logs_ids.py"));
    let exec = |mode: &str| {
        format!("exec --scenario one.toml --seed 0 --no-shrink -- python3 logs_ids.py {mode} logs acks")
    };
    project.assert_run(&exec("keeps-id"), exit::FAILED, "like a duplicate");
    let output = project.assert_run(&exec("forgets-id"), exit::SUCCESS, "PASSED");
    assert!(!output.contains("the loss of 1"), "{output}");
}

#[test]
#[ignore = "needs strace and python3"]
fn a_disk_error_excuses_a_stop_only_if_it_has_caused_that() {
    let scenario = "format = 1\nname = 'one'\nnodes = 2\ntime = { chaos_ms = 200, settle_ms = 100 }\n\
        guarantee.new_packets = 'may-refuse'\nload = { bursts = 0, after_quiesce_bursts = 4, messages = 1 }\n\
        script = [{ at_us = '10ms', do = 'send', node = 0, to = 1, count = 5, every_us = '20ms' },\n\
        { at_us = '20ms', do = 'no-space', node = 1, lasts_us = '20ms' }]";
    let project = Project::new()
        .with_file("one.toml", scenario)
        .with_file("full_disk.py", include_str!("full_disk.py"));
    let exec =
        |mode: &str| format!("exec --scenario one.toml --seed 0 --no-shrink -- python3 full_disk.py {mode}");
    let output = project.assert_run(&exec("stops"), exit::SUCCESS, "node 1 (awaits-restart)");
    assert!(output.contains("refuses-after-disk-error"), "{output}");
    project.assert_run(&exec("tires"), exit::FAILED, "even without the disk errors");
    let shrunk = exec("tires").replace("--no-shrink", "--out shrunk");
    project.assert_run(&shrunk, exit::FAILED, "recovery/");
    assert!(!std::fs::read_to_string(project.path("shrunk/delivers.json")).unwrap().contains("no-space"));
}
