//! Nightly runs survive signals, lost shards, midnight and upgrades.

use crate::common::{
    TERMINATE, TINY_SCENARIO, assert_exit, command, exit, groundhog_in, history_verdicts, saved_verdict,
    send_signal, stdout_json,
};
use serde_json::{Value, json};
use std::fs;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

const NIGHTLY: &[&str] = &["nightly", "handler-rejects", "--jobs", "2"];

/// Starts a nightly run and waits for its first summary, which it writes after installing its signal
/// handlers.
fn start_nightly(command: &mut Command, folder: &Path) -> Child {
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
        let seed_count = seeds.to_string();
        let without_history = [NIGHTLY, &["--json", "--seeds", &seed_count]].concat();
        let with_history = [&without_history[..], &["--history", "history.jsonl"]].concat();
        let mut process = start_nightly(&mut command(&with_history), folder);
        std::thread::sleep(delay);
        if process.try_wait().unwrap().is_none() {
            send_signal(&process, TERMINATE);
        }
        let interrupted = process.wait_with_output().unwrap();
        let partial = &stdout_json(&interrupted)["scenarios"][0];
        if partial["seeds"] == seeds {
            // The run finished before the signal.
            seeds *= 2;
            continue;
        }
        assert_exit(&interrupted, exit::INCOMPLETE, "interrupted");
        if partial["seeds"] == 0 {
            // The signal came before any seed had finished.
            delay *= 2;
            continue;
        }

        let resumed = groundhog_in(folder, &with_history);
        assert_exit(&resumed, exit::SUCCESS, "resuming an interrupted");
        let resumed = stdout_json(&resumed);
        let first_seed = resumed["scenarios"][0]["fingerprints"].as_object().unwrap().keys().next().unwrap();
        let uninterrupted =
            stdout_json(&groundhog_in(folder, &[&without_history[..], &["--from", first_seed]].concat()));
        assert_eq!(resumed["scenarios"], uninterrupted["scenarios"]);
        assert_eq!(resumed["parts"], uninterrupted["parts"]);
        assert_eq!(history_verdicts(folder), ["INCOMPLETE", "PASSED"]);
        assert_exit(&groundhog_in(folder, &["history", "history.jsonl"]), exit::SUCCESS, "1 nightly run\n");
        break;
    }
}

/// Runs shard `number` of 2, with the output folder named after that number.
fn run_shard(folder: &Path, number: u32, first_seed: u64) {
    let options = format!("--seeds 4 --from {first_seed} --shard {number}/2 --out {number}");
    let options: Vec<&str> = options.split(' ').collect();
    let nightly = [&["nightly", TINY_SCENARIO], &options[..]].concat();
    assert_exit(&groundhog_in(folder, &nightly), exit::SUCCESS, "PASSED");
}

/// Overwrites the start of a field's value in a run's saved state, after MessagePack's one-byte type marker.
fn patch_state(out_folder: &Path, field: &str, value: &[u8]) {
    let path = out_folder.join("night.msgpack");
    let mut bytes = fs::read(&path).unwrap();
    // MessagePack starts a short string, such as a field's name, with this marker plus its length.
    const SHORT_STRING: u8 = 0xa0;
    let key = [&[SHORT_STRING | field.len() as u8], field.as_bytes()].concat();
    let key_start = bytes.windows(key.len()).position(|window| window == key).unwrap();
    let value_start = key_start + key.len() + 1;
    bytes[value_start..value_start + value.len()].copy_from_slice(value);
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
        assert_eq!(stdout_json(&merged)["scenarios"][0]["seeds"], 2);
    };
    // Shard 2 first has no folder, then an empty folder, and then an empty state file.
    assert_merge_exits(exit::INCOMPLETE);
    fs::create_dir(folder.join("2")).unwrap();
    assert_merge_exits(exit::INCOMPLETE);
    assert_eq!(history_verdicts(folder), ["INCOMPLETE"], "the same merge is recorded once");
    fs::write(folder.join("2/night.msgpack"), "").unwrap();
    assert_merge_exits(exit::ERROR);
}

#[test]
fn shards_on_both_sides_of_midnight_merge_but_shards_a_day_apart_do_not() {
    // A nightly run derives its first seed from the day on which it starts, counted from the Unix epoch.
    const SEEDS_PER_DAY: u64 = 100_000_000;
    const DAY: u32 = 20_000;
    const MIDNIGHT_S: u32 = DAY * 86_400;
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    // Shard 1 starts a minute after midnight, and shard 2 on the previous day.
    run_shard(folder, 1, u64::from(DAY) * SEEDS_PER_DAY);
    run_shard(folder, 2, u64::from(DAY - 1) * SEEDS_PER_DAY);
    patch_state(&folder.join("1"), "started_s", &(MIDNIGHT_S + 60).to_be_bytes());
    for (before_midnight_s, code, message) in
        [(60, exit::SUCCESS, "4 of 4 seeds"), (86_000, exit::ERROR, "different nightly runs")]
    {
        patch_state(&folder.join("2"), "started_s", &(MIDNIGHT_S - before_midnight_s).to_be_bytes());
        assert_exit(&groundhog_in(folder, &["merge", "1", "2"]), code, message);
    }
}

#[test]
fn another_build_does_not_resume_a_run() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let process = start_nightly(&mut command(NIGHTLY), folder);
    send_signal(&process, TERMINATE);
    assert_exit(&process.wait_with_output().unwrap(), exit::INCOMPLETE, "interrupted");
    patch_state(&folder.join("out/nightly"), "build", b"old");
    // The memory limit only ends the run.
    let restarted = groundhog_in(folder, &[NIGHTLY, &["--max-memory", "1"]].concat());
    assert_exit(&restarted, exit::INCOMPLETE, "it used a different build");
    assert!(folder.join("out/nightly/earlier").exists());
}

/// The determinism check starts the executable a second time, which must work after an upgrade has replaced
/// it.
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
    assert_exit(&process.wait_with_output().unwrap(), exit::SUCCESS, "2 of 2 seeds");
}

#[test]
fn a_skipped_injected_bug_is_checked_before_any_regression_case_is_repeated() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let history = folder.join("history.jsonl");
    let previous = json!({
        "at": "2026-01-01T00:00:00Z", "verdict": "INCOMPLETE", "next_seed": 0, "real_ms": 1, "detected_after": {},
        "scenarios": {}, "coverage": {}, "failures": [], "backlog": { "self-test": ["panic-keeps-id"] },
    });
    fs::write(&history, previous.to_string()).unwrap();
    let nightly = [NIGHTLY, &["--history", "history.jsonl", "--from", "0"]].concat();
    let mut process = start_nightly(&mut command(&nightly), folder);
    // The regression cases are the first row of the report.
    let summary = folder.join("out/nightly/summary.json");
    while !fs::read_to_string(&summary).unwrap().contains("regression cases") {
        assert!(process.try_wait().unwrap().is_none());
        std::thread::sleep(Duration::from_millis(1));
    }
    send_signal(&process, TERMINATE);
    assert_exit(&process.wait_with_output().unwrap(), exit::INCOMPLETE, "interrupted");
    let history = fs::read_to_string(history).unwrap();
    let entry: Value = serde_json::from_str(history.lines().last().unwrap()).unwrap();
    assert!(entry["detected_after"]["panic-keeps-id"].is_u64(), "{entry}");
}
