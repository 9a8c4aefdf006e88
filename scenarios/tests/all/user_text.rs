//! Unusual scenario names are data: they overwrite no file and issue no command.

use crate::common::{err, groundhog_in, json, out};
use std::fs;
use std::path::Path;

fn write_scenario(folder: &Path, file: &str, name: &str) {
    let name = serde_json::Value::from(name);
    let text = format!("format = 1\nname = {name}\nnodes = 2\ncrypto = \"keyed-hash\"\n[load]\nbursts = 2\n");
    fs::write(folder.join(file), text).unwrap();
}

fn succeed(folder: &Path, arguments: &[&str]) -> String {
    let output = groundhog_in(folder, arguments);
    assert!(output.status.success(), "{arguments:?}: {}{}", out(&output), err(&output));
    out(&output)
}

#[test]
fn names_with_the_same_file_stem_keep_their_own_baselines() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let update =
        |run| succeed(folder, &["baseline", "update", run, "--reason", "new", "--baselines", "kept"]);
    let names = ["шторм", "отказ"];
    for name in names {
        write_scenario(folder, "named.toml", name);
        succeed(folder, &["run", "named.toml", "--seeds", "2", "--out", name]);
        update(name);
    }
    assert!(folder.join("kept/-----.json").is_file(), "the name that earlier releases use");
    for name in names {
        succeed(folder, &["compare", "kept", name]);
        assert!(update(name).contains("wrote 0 baselines"));
    }
    assert_eq!(fs::read_dir(folder.join("kept")).unwrap().count(), 2);
}

#[test]
fn a_name_cannot_command_a_terminal_or_a_ci_runner() {
    let folder = tempfile::tempdir().unwrap();
    let name = "::error::zq\x1b[2J\u{9b}\r\n::warning::##[error]";
    write_scenario(folder.path(), "named.toml", name);
    let calls = [
        &["run", "named.toml", "--seeds", "2"][..],
        &["run", "named.toml", "--seed", "1", "--out", "one"],
        &["run", name],
    ];
    for arguments in calls {
        let output = groundhog_in(folder.path(), arguments);
        let text = out(&output) + &err(&output);
        assert!(text.contains("zq"), "{text}");
        for line in text.lines() {
            assert!(!line.trim_start().starts_with("::"), "{line:?}");
            assert!(!line.contains("##[") && !line.contains(char::is_control), "{line:?}");
        }
    }
    let summary = json(&groundhog_in(folder.path(), &["run", "named.toml", "--seed", "1", "--json"]));
    assert_eq!(summary["scenario"], name);
}
