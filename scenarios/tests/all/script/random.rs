//! The built-in protections are correct, so no random script may make them violate an invariant.

use super::Scripted;
use crate::common::{assert_exit, exit, groundhog, run_in_shell_at, stdout, stdout_json};

fn assert_no_false_alarm(runs: u64) {
    let output = groundhog(&["random-settings", "--scripts", "--runs", &runs.to_string(), "--json"]);
    assert_exit(&output, exit::SUCCESS, "");
    let tally = stdout_json(&output);
    assert!(tally["passed"].as_u64().unwrap() * 4 >= runs * 3, "{tally}");
    assert!(tally["caught_saboteurs"].as_u64().unwrap() > 0, "{tally}");
    let kinds = tally["reach"]["faults"].as_object().unwrap();
    let total = |field: &str| kinds.values().map(|strikes| strikes[field].as_u64().unwrap()).sum::<u64>();
    assert!(total("struck") * 100 >= total("entries") * 85 && total("struck") < total("entries"), "{tally}");
    assert!(tally["reach"]["faults_in_recoveries"].as_u64().unwrap() > 0, "{tally}");
    assert!(tally["reach"]["limits"]["registry"]["held-ids"].as_u64().unwrap() > 0, "{tally}");
}

#[test]
fn random_scripts_raise_no_false_alarm() {
    assert_no_false_alarm(32);
}

#[test]
#[ignore = "exhaustive: 2,000 runs"]
fn exhaustive_random_scripts_raise_no_false_alarm() {
    assert_no_false_alarm(2_000);
}

#[test]
fn a_failure_is_repeated_by_its_command_and_by_its_file() {
    let folder = Scripted::with_text("");
    let line = "random-settings registry --scripts --runs 8 --bug no-registry --no-shrink --json";
    let tally = stdout_json(&folder.command(line));
    let failure = tally["failed"]["registry/handled-once"].as_object().unwrap().values().next().unwrap();
    let file = failure["details"]["scenario_file"].as_str().unwrap();

    let repeated =
        run_in_shell_at(folder.0.path(), &format!("{} --no-shrink", failure["repeat"].as_str().unwrap()));
    let text = assert_exit(&repeated, exit::FAILED, "registry/handled-once");
    assert!(file.lines().all(|line| text.contains(line)), "{text}");

    folder.write("test.toml", file);
    let options = file.lines().next().unwrap().strip_prefix("# Run this file with ").unwrap();
    let run = folder.command(&format!("run test.toml {options} --no-shrink --json"));
    assert_eq!(stdout_json(&run)["failures"][0]["saw"], failure["saw"]);
}

#[test]
fn a_failure_is_shrunk_and_saved() {
    let folder = Scripted::with_text("");
    let tally =
        stdout_json(&folder.command("random-settings registry --scripts --runs 2 --bug no-registry --json"));
    let (seed, failure) =
        tally["failed"]["registry/handled-once"].as_object().unwrap().iter().next().unwrap();
    let path = format!("out/random-random-script-{seed}/handled-once.json");
    let case: serde_json::Value =
        serde_json::from_slice(&std::fs::read(folder.0.path().join(&path)).unwrap()).unwrap();
    assert!(case["nodes"].as_array().unwrap().len() <= 3, "{case}");
    let repeat = failure["repeat"].as_str().unwrap();
    assert!(repeat.ends_with(&path), "{repeat}");
    assert_exit(&run_in_shell_at(folder.0.path(), repeat), exit::FAILED, "registry/handled-once");
    // A wrapped command cannot be pasted.
    let text = stdout(&folder.command("random-settings registry --scripts --runs 2 --bug no-registry"));
    let original = text.lines().find_map(|line| line.strip_prefix("  original run")).unwrap();
    assert!(original.ends_with("--bug no-registry"), "{text}");
}
