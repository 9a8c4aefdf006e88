//! Nightly runs survive signals, lost shards, midnight and upgrades.

use crate::common::{
    TERMINATE, assert_exit, command, groundhog_in, history_verdicts, json, saved_verdict, send,
};
use std::fs;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

const NIGHTLY: &[&str] = &["nightly", "handler-rejects", "--jobs", "2"];

/// Starts a nightly run and waits for its first summary, which it writes after installing its signal handlers.
fn start(command: &mut Command, folder: &Path) -> Child {
    let mut process =
        command.current_dir(folder).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    while saved_verdict(&folder.join("out/nightly")).is_none() && process.try_wait().unwrap().is_none() {
        std::thread::sleep(Duration::from_millis(5));
    }
    process
}

#[test]
fn a_run_resumed_after_sigterm_has_the_results_of_an_uninterrupted_one() {
    let mut seeds = 20;
    let mut delay = Duration::from_millis(200);
    // Adapts to the machine until the signal arrives between the first seed and the last.
    loop {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path();
        let count = seeds.to_string();
        let counted = [NIGHTLY, &["--json", "--seeds", &count]].concat();
        let with_history = [&counted[..], &["--history", "history.jsonl"]].concat();
        let mut process = start(&mut command(&with_history), folder);
        std::thread::sleep(delay);
        if process.try_wait().unwrap().is_none() {
            send(&process, TERMINATE);
        }
        let interrupted = process.wait_with_output().unwrap();
        let partial = &json(&interrupted)["scenarios"][0];
        if partial["seeds"] == seeds {
            seeds *= 2;
            continue;
        }
        assert_exit(&interrupted, 3, "interrupted");
        if partial["seeds"] == 0 {
            delay *= 2;
            continue;
        }

        let resumed = groundhog_in(folder, &with_history);
        assert_exit(&resumed, 0, "resuming an interrupted");
        let resumed = json(&resumed);
        let first_seed = resumed["scenarios"][0]["fingerprints"].as_object().unwrap().keys().next().unwrap();
        let whole = json(&groundhog_in(folder, &[&counted[..], &["--from", first_seed]].concat()));
        assert_eq!(resumed["scenarios"], whole["scenarios"]);
        assert_eq!(resumed["parts"], whole["parts"]);
        assert_eq!(history_verdicts(folder), ["INCOMPLETE", "PASSED"]);
        assert_exit(&groundhog_in(folder, &["history", "history.jsonl"]), 0, "1 nightly run\n");
        break;
    }
}

fn run_shard(folder: &Path, number: u32, first_seed: u64) {
    let options = format!("--seeds 4 --from {first_seed} --shard {number}/2 --out {number}");
    let options: Vec<&str> = options.split(' ').collect();
    assert_exit(&groundhog_in(folder, &[NIGHTLY, &options].concat()), 0, "PASSED");
}

/// Overwrites the start of a field's value in a run's saved state, after MessagePack's one-byte type marker.
fn patch_state(run: &Path, field: &str, value: &[u8]) {
    let path = run.join("night.msgpack");
    let mut bytes = fs::read(&path).unwrap();
    const SHORT_STRING: u8 = 0xa0;
    let key = [&[SHORT_STRING | field.len() as u8], field.as_bytes()].concat();
    let start = bytes.windows(key.len()).position(|window| window == key).unwrap() + key.len() + 1;
    bytes[start..start + value.len()].copy_from_slice(value);
    fs::write(path, bytes).unwrap();
}

#[test]
fn an_absent_empty_or_damaged_shard_does_not_hide_the_others() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    run_shard(folder, 1, 5);
    let assert_merge_exits = |code| {
        let merged = groundhog_in(folder, &["merge", "1", "2", "--json", "--history", "history.jsonl"]);
        assert_exit(&merged, code, "shard 2 of 2 is missing");
        assert_eq!(json(&merged)["scenarios"][0]["seeds"], 2);
    };
    assert_merge_exits(3);
    fs::create_dir(folder.join("2")).unwrap();
    assert_merge_exits(3);
    assert_eq!(history_verdicts(folder), ["INCOMPLETE"], "the same merge is recorded once");
    fs::write(folder.join("2/night.msgpack"), "").unwrap();
    assert_merge_exits(2);
}

#[test]
fn shards_on_both_sides_of_midnight_merge_but_shards_a_day_apart_do_not() {
    const DAY: u32 = 20_000;
    const MIDNIGHT_S: u32 = DAY * 86_400;
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    run_shard(folder, 1, u64::from(DAY) * 100_000_000);
    run_shard(folder, 2, u64::from(DAY - 1) * 100_000_000);
    patch_state(&folder.join("1"), "started_s", &(MIDNIGHT_S + 60).to_be_bytes());
    for (before_midnight_s, code, message) in [(60, 0, "4 of 4 seeds"), (86_000, 2, "different nightly runs")]
    {
        patch_state(&folder.join("2"), "started_s", &(MIDNIGHT_S - before_midnight_s).to_be_bytes());
        assert_exit(&groundhog_in(folder, &["merge", "1", "2"]), code, message);
    }
}

#[test]
fn another_build_does_not_resume_a_run() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let process = start(&mut command(NIGHTLY), folder);
    send(&process, TERMINATE);
    assert_exit(&process.wait_with_output().unwrap(), 3, "interrupted");
    patch_state(&folder.join("out/nightly"), "build", b"old");
    // The memory limit only ends the run.
    let restarted = groundhog_in(folder, &[NIGHTLY, &["--max-memory", "1"]].concat());
    assert_exit(&restarted, 3, "it used a different build");
    assert!(folder.join("out/nightly/earlier").exists());
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn replacing_the_executable_does_not_disturb_the_determinism_check() {
    let folder = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).unwrap();
    let installed = folder.path().join("groundhog");
    fs::hard_link(env!("CARGO_BIN_EXE_groundhog"), &installed).unwrap();
    // The run waits for this lock before its first seed.
    let history = fs::File::create(folder.path().join("history.jsonl")).unwrap();
    history.lock().unwrap();
    let mut nightly = Command::new(&installed);
    nightly.args(NIGHTLY).args(["--from", "0", "--seeds", "2", "--history", "history.jsonl"]);
    let process = nightly.current_dir(folder.path()).stdout(Stdio::piped()).spawn().unwrap();
    fs::remove_file(&installed).unwrap();
    fs::write(&installed, "another version").unwrap();
    history.unlock().unwrap();
    assert_exit(&process.wait_with_output().unwrap(), 0, "2 of 2 seeds");
}
