//! Unusual scenario names are treated as data: they overwrite no file, and inject no command into a terminal
//! or a CI log.

use crate::common::{groundhog_in, stderr, stdout, stdout_json};
use std::fs;
use std::path::Path;

fn write_scenario(folder: &Path, file: &str, name: &str) {
    // A JSON string, with its escapes, is also a valid TOML string.
    let name = serde_json::Value::from(name);
    let text = format!("format = 1\nname = {name}\nnodes = 2\ncrypto = \"keyed-hash\"\n[load]\nbursts = 2\n");
    fs::write(folder.join(file), text).unwrap();
}

fn run_successfully(folder: &Path, arguments: &[&str]) -> String {
    let output = groundhog_in(folder, arguments);
    assert!(output.status.success(), "{arguments:?}: {}{}", stdout(&output), stderr(&output));
    stdout(&output)
}

#[test]
fn names_with_the_same_file_stem_keep_their_own_baselines() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let update = |run| {
        run_successfully(folder, &["baseline", "update", run, "--reason", "new", "--baselines", "kept"])
    };
    // Each non-ASCII letter becomes `-` in a file name, so both names give the stem `-----`.
    let names = ["шторм", "отказ"];
    for name in names {
        write_scenario(folder, "named.toml", name);
        run_successfully(folder, &["run", "named.toml", "--seeds", "2", "--out", name]);
        update(name);
    }
    assert!(folder.join("kept/-----.json").is_file(), "the name that earlier releases use");
    for name in names {
        run_successfully(folder, &["compare", "kept", name]);
        assert!(update(name).contains("wrote 0 baselines"));
    }
    assert_eq!(fs::read_dir(folder.join("kept")).unwrap().count(), 2);
}

#[test]
fn a_name_cannot_command_a_terminal_or_a_ci_runner() {
    let folder = tempfile::tempdir().unwrap();
    // `::error::` and `##[error]` are commands of CI runners, and the escapes control a terminal. `zq` is a
    // marker which shows that the name was printed.
    let name = "::error::zq\x1b[2J\u{9b}\r\n::warning::##[error]";
    write_scenario(folder.path(), "named.toml", name);
    let calls = [
        &["run", "named.toml", "--seeds", "2"][..],
        &["run", "named.toml", "--seed", "1", "--out", "one"],
        &["run", name],
    ];
    for arguments in calls {
        let output = groundhog_in(folder.path(), arguments);
        let text = stdout(&output) + &stderr(&output);
        assert!(text.contains("zq"), "{text}");
        for line in text.lines() {
            assert!(!line.trim_start().starts_with("::"), "{line:?}");
            assert!(!line.contains("##[") && !line.contains(char::is_control), "{line:?}");
        }
    }
    let summary = stdout_json(&groundhog_in(folder.path(), &["run", "named.toml", "--seed", "1", "--json"]));
    assert_eq!(summary["scenario"], name);
}

#[test]
fn a_name_cannot_start_a_line() {
    let folder = tempfile::tempdir().unwrap();
    let scenario =
        "format = 1\nname = \"x\\nPASSED forged\"\nnodes = 2\ncrypto = 'keyed-hash'\nload.bursts = 1";
    std::fs::write(folder.path().join("s.toml"), scenario).unwrap();
    for options in [&["--seed=0"], &["--seeds=2"]] {
        let arguments = [["run", "s.toml", "-v", "--require", "delivered==0"].as_slice(), options].concat();
        let text = stdout(&groundhog_in(folder.path(), &arguments));
        assert!(text.contains("x\\nPASSED forged") && !text.contains("\nPASSED"), "{text}");
    }
}
