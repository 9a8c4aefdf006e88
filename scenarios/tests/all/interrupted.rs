//! Signal handling. After Ctrl-C, a timeout or a hang-up, a command reports its results so far and how to
//! continue.

use crate::common::{
    HANG_UP, INTERRUPT, TERMINATE, command, exit, failure_block, labelled_value, run_in_shell_at,
    send_signal, single_spaced, stderr, stdout, stdout_json, wait_for_signal_handler,
};
use std::io::Read;
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};
use std::time::Duration;

/// Settings that make a run very short.
const SMALL: &[&str] = &["--set", "nodes=4", "--set", "load.bursts=12", "--set", "crypto=keyed-hash"];

fn spawn_piped(command: &mut Command) -> Child {
    command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("the command runs")
}

/// Runs the command and sends `signal` as soon as it has installed a handler.
fn run_and_signal(arguments: &[&str], folder: &Path, signal: u32) -> Output {
    // Under `nohup` the command would inherit an ignored SIGHUP.
    let mut command = Command::new("env");
    command.args(["--default-signal=HUP", env!("CARGO_BIN_EXE_groundhog")]).args(arguments);
    let mut process = spawn_piped(command.env_remove("CARGO_PKG_NAME").current_dir(folder));
    wait_for_signal_handler(&mut process, signal);
    send_signal(&process, signal);
    process.wait_with_output().expect("the process exits")
}

/// Asserts that the command is incomplete, and that `text` ends with an "interrupted" block whose repeat
/// command contains `expected_in_repeat`.
fn assert_interrupted(output: &Output, text: &str, expected_in_repeat: &str) {
    assert_eq!(output.status.code(), Some(exit::INCOMPLETE), "{}{}", stdout(output), stderr(output));
    let block = failure_block(text);
    let headline = block.iter().rfind(|line| !line.starts_with(' '));
    assert!(headline.is_some_and(|line| line.starts_with("INCOMPLETE   interrupted   ")), "{text}");
    let repeat = labelled_value(&block, "repeat");
    assert!(repeat.contains(expected_in_repeat), "{repeat}");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn an_interrupted_campaign_reports_its_completed_runs() {
    let folder = tempfile::tempdir().expect("a folder");
    let campaign = [&["run", "lane-interleaving", "--seeds", "1000000", "--jobs", "1"], SMALL].concat();
    for signal in [TERMINATE, HANG_UP] {
        let output = run_and_signal(&campaign, folder.path(), signal);
        let text = stdout(&output);
        assert_interrupted(&output, &text, "run lane-interleaving --seeds 1000000 ");
        assert!(text.contains(" run"), "{text}");
        assert!(text.contains("\nfingerprint "), "completed runs must be reported: {text}");
    }
    let as_json = run_and_signal(&[&campaign[..], &["--json"]].concat(), folder.path(), TERMINATE);
    assert_interrupted(&as_json, &stderr(&as_json), "run lane-interleaving");
    let summary = stdout_json(&as_json);
    assert!(summary["scenarios"][0]["seeds"].is_u64(), "{summary}");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn an_interrupted_nightly_run_reports_what_it_skipped() {
    let folder = tempfile::tempdir().expect("a folder");
    let nightly = ["nightly", "--for", "1h", "--from", "5", "--jobs", "1"];
    let output = run_and_signal(&nightly, folder.path(), TERMINATE);
    let text = stdout(&output);
    assert_interrupted(&output, &text, &nightly.join(" "));
    assert_eq!(text.matches("INCOMPLETE").count(), 1, "{text}");
    assert!(text.contains("\n  left ") && text.contains("self-test"), "{text}");
}

/// Interrupts a self-test after it has printed its first result.
#[test]
fn an_interrupted_self_test_keeps_its_results_and_counts_the_untested_bugs() {
    // The second injected bug takes a long time to detect.
    let arguments = ["self-test", "early-release", "missed-frame-held", "--no-shrink", "--jobs", "1"];
    let mut process = spawn_piped(&mut command(&arguments));
    let mut pipe = process.stdout.take().expect("stdout is piped");
    let mut printed = Vec::new();
    while !printed.contains(&b'\n') {
        let mut bytes = [0; 64];
        let byte_count = pipe.read(&mut bytes).expect("stdout is readable");
        assert!(byte_count > 0, "the process exited before printing a result");
        printed.extend_from_slice(&bytes[..byte_count]);
    }
    send_signal(&process, TERMINATE);
    pipe.read_to_end(&mut printed).expect("stdout is readable");
    let text = String::from_utf8(printed).expect("text");
    let exited = process.wait_with_output().expect("the process exits");
    assert!(text.starts_with("detected  early-release"), "{text}");
    assert_interrupted(&exited, &text, "self-test early-release missed-frame-held");
    assert!(text.contains("1 injected bugs were not tested"), "{text}");
}

/// A sweep records its completed work in a journal file. The test interrupts it once that file has two lines.
#[test]
#[ignore = "slow"]
fn an_interrupted_sweep_resumes_from_its_journal() {
    let folder = tempfile::tempdir().expect("a folder");
    let early_points = ["sweep", "custody-take", "--node", "1", "--until", "0.002", "--out", "swept"];
    let sweep = [&early_points[..], &["--depth", "1", "--jobs", "1"]].concat();
    let mut process = spawn_piped(command(&sweep).current_dir(folder.path()));
    let journal_path = || {
        let files = std::fs::read_dir(folder.path().join("swept")).into_iter().flatten().flatten();
        files.map(|file| file.path()).find(|file| file.extension().is_some_and(|kind| kind == "journal"))
    };
    let journal_lines = || {
        journal_path()
            .and_then(|file| std::fs::read_to_string(file).ok())
            .map_or(0, |text| text.lines().count())
    };
    while journal_lines() < 2 {
        assert!(
            process.try_wait().expect("the process status is available").is_none(),
            "the sweep exited before it journalled a part"
        );
        std::thread::sleep(Duration::from_millis(5));
    }
    send_signal(&process, TERMINATE);
    let output = process.wait_with_output().expect("the process exits");
    let text = stdout(&output);
    assert_interrupted(&output, &text, "sweep custody-take");
    assert!(text.contains(" points; repeat the command"), "{text}");
    // A different sweep in the same folder must not consume the journal.
    let other = [&early_points[..], &["--depth", "0"]].concat();
    let other = command(&other).current_dir(folder.path()).output().expect("the command runs");
    assert_eq!(other.status.code(), Some(exit::SUCCESS), "{}", stdout(&other));

    // The repeat command resumes the first sweep, and removes its journal at the end.
    let again = run_in_shell_at(folder.path(), labelled_value(&failure_block(&text), "repeat"));
    let text = single_spaced(&stdout(&again));
    assert_eq!(again.status.code(), Some(exit::SUCCESS), "{text}");
    assert!(text.contains("points resumed from the journal") && journal_path().is_none(), "{text}");
}

/// `timeout` sends its signal twice: to the process and to its process group.
#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn two_signals_in_quick_succession_cause_one_orderly_shutdown() {
    let folder = tempfile::tempdir().expect("a folder");
    let campaign = [&["run", "lane-interleaving", "--seeds", "1000000", "--check"], SMALL].concat();
    let mut process = spawn_piped(command(&campaign).current_dir(folder.path()));
    wait_for_signal_handler(&mut process, TERMINATE);
    send_signal(&process, TERMINATE);
    send_signal(&process, TERMINATE);
    let output = process.wait_with_output().expect("the process exits");
    let text = stdout(&output);
    assert_interrupted(&output, &text, "--check");
    assert_eq!(text.matches("INCOMPLETE   interrupted").count(), 1, "{text}");
    assert!(text.contains("\nfingerprint "), "the shutdown must be orderly: {text}");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn an_inherited_ignored_sighup_stays_ignored() {
    let campaign = [&["run", "lane-interleaving", "--seeds", "1000000", "--jobs", "1"], SMALL].concat();
    let groundhog = env!("CARGO_BIN_EXE_groundhog");
    // The shell ignores SIGHUP, as `nohup` does, and then becomes the command.
    let mut shell = Command::new("sh");
    shell.args(["-c", "trap '' HUP; exec \"$0\" \"$@\"", groundhog]).args(&campaign);
    let mut process = spawn_piped(&mut shell);
    wait_for_signal_handler(&mut process, TERMINATE);
    send_signal(&process, HANG_UP);
    std::thread::sleep(Duration::from_millis(300));
    assert!(
        process.try_wait().expect("the process status is available").is_none(),
        "the process must survive SIGHUP"
    );
    send_signal(&process, TERMINATE);
    let output = process.wait_with_output().expect("the process exits");
    assert_interrupted(&output, &stdout(&output), "run lane-interleaving");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn a_command_without_partial_results_reports_only_the_interruption() {
    let folder = tempfile::tempdir().expect("a folder");
    let search = ["size", "custody", "--lost", "64", "--seed", "5"];
    let output = run_and_signal(&search, folder.path(), TERMINATE);
    assert_interrupted(&output, &stdout(&output), "size custody --lost 64 --seed 5");
    let as_json = run_and_signal(&[&search[..], &["--json"]].concat(), folder.path(), TERMINATE);
    assert_interrupted(&as_json, &stderr(&as_json), "--json");
    assert_eq!(stdout(&as_json), "");
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn interrupted_sizing_and_benchmarks_are_incomplete() {
    let folder = tempfile::tempdir().expect("a folder");
    for arguments in
        [&["size", "slot-floor"][..], &["size", "custody"], &["bench", "world", "--repeat", "100"]]
    {
        let output = run_and_signal(arguments, folder.path(), INTERRUPT);
        assert_interrupted(&output, &stdout(&output), &arguments[..2].join(" "));
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn an_interrupted_corpus_run_or_self_test_neither_passes_nor_fails() {
    for (arguments, expected) in [
        (&["corpus"][..], "INCOMPLETE   "),
        (&["self-test", "--no-shrink"], "INCOMPLETE   0 of 0 tested injected bugs"),
    ] {
        let output = run_and_signal(arguments, Path::new(env!("CARGO_MANIFEST_DIR")), INTERRUPT);
        let text = stdout(&output);
        assert_eq!(output.status.code(), Some(exit::INCOMPLETE), "{arguments:?}: {text}");
        assert!(
            text.contains(expected) && !text.contains("FAILED") && !text.contains("PASSED"),
            "{arguments:?}: {text}"
        );
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn an_interrupted_campaign_names_the_seed_that_was_running() {
    let campaign =
        [&["run", "lane-interleaving", "--seeds", "1000000", "--jobs", "1", "--json"], SMALL].concat();
    // On a busy machine, the signal can come before the first seed.
    let running = [100, 400, 1_600, 6_400].into_iter().find_map(|delay_ms| {
        let mut process = spawn_piped(&mut command(&campaign));
        wait_for_signal_handler(&mut process, TERMINATE);
        std::thread::sleep(Duration::from_millis(delay_ms));
        send_signal(&process, TERMINATE);
        let summary = stdout_json(&process.wait_with_output().expect("the process exits"));
        summary["failures"][0]["details"]["was_running"].as_str().map(str::to_owned)
    });
    let (seed, repeat) = running.as_deref().and_then(|line| line.split_once(": ")).expect("a seed is named");
    assert!(repeat.contains(&format!(" run lane-interleaving --{seed} ")), "{repeat}");
}
