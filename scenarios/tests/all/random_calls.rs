//! Random calls find injected bugs by their rules or by a model, and their plans are validated and compared like any other.

use crate::common::exit;
use crate::common::folder::Folder;
use serde_json::{Value, json};

/// A folder whose `plan.json` has these calls of node 0, a second apart, and a power failure after the second call.
fn folder_with(calls: &[Value]) -> Folder {
    let folder = Folder::with("plan.json", "");
    let mut plan = folder.json("plan random-calls --seed 0");
    let action = |(id, call): (usize, &Value)| {
        let mut action = json!({"id": id, "at_us": id * 1_000_000, "node": 0});
        action.as_object_mut().unwrap().extend(call.as_object().unwrap().clone());
        action
    };
    plan["actions"] = calls.iter().enumerate().map(action).collect();
    plan["faults"] = json!([
        {"id": 0, "at": {"time_us": 1_500_000}, "kind": "crash", "node": 0, "death": "power", "down_us": 0, "until_us": null}
    ]);
    plan["profile"]["disk_capacity_bytes"] = 0.into();
    plan["quiesce_us"] = 5_000_000.into();
    plan["end_us"] = 5_000_000.into();
    folder.write("plan.json", plan.to_string());
    folder
}

#[test]
fn a_message_or_a_sequence_that_a_restart_forgets_is_a_violation() {
    let send = json!({"do": "send", "with": {}});
    // A guard quarantines a new peer that shows a durable counter.
    for (open, with) in [("open-streams", json!({})), ("open-guard", json!({"shows_nothing": 1}))] {
        let mut receive = json!({"do": "receive", "name": "m", "with": with});
        receive["with"]["sequence"] = 1.into();
        let repeat = json!({"do": "repeat", "name": "m", "with": with});
        for (first, second) in [(&receive, &repeat), (&send, &send)] {
            let folder = folder_with(&[json!({"do": open, "with": {}}), first.clone(), second.clone()]);
            folder.run("run plan.json", exit::SUCCESS);
            let with_bug = "run plan.json --bug no-directory-flush --no-shrink";
            folder.assert_prints(with_bug, exit::FAILED, "calls/at-most-once");
        }
    }
}

#[test]
fn an_engine_in_memory_may_forget_a_message_only_at_a_restart() {
    let receive = json!({"do": "receive", "name": "m", "with": {"ahead_ms": 60_000}});
    let repeat = json!({"do": "repeat", "name": "m", "with": {}});
    let open = json!({"do": "open-registry", "with": {}});
    let across_restart = folder_with(&[open.clone(), receive.clone(), repeat.clone()]);
    across_restart.assert_prints("run plan.json", exit::SUCCESS, "1 duplicate");
    let other = json!({"do": "receive", "with": {}});
    let within_boot = folder_with(&[open, other, receive, repeat]);
    within_boot.run("run plan.json", exit::SUCCESS);
    let with_bug = "run plan.json --bug registry-per-connection --no-shrink";
    within_boot.assert_prints(with_bug, exit::FAILED, "calls/at-most-once");
}

#[test]
fn the_models_of_the_registry_and_of_receipts_check_the_calls() {
    let two_messages = json!({"do": "receive", "with": {"more": 1}});
    let late_receipt = json!({"do": "send", "with": {"at_window_end": 1}});
    for (open, call, bug, model) in [
        (
            json!({"do": "open-registry", "with": {"max_entries": 1}}),
            two_messages,
            "evicts-oldest",
            "registry",
        ),
        (
            json!({"do": "open-receipts", "with": {"ordinary_window_ms": 100}}),
            late_receipt,
            "late-receipt-counts",
            "receipts",
        ),
    ] {
        let folder = folder_with(&[open, call, json!({"do": "receive", "with": {}})]);
        folder.run("run plan.json", exit::SUCCESS);
        let with_bug = format!("run plan.json --bug {bug} --no-shrink");
        folder.assert_prints(&with_bug, exit::FAILED, &format!("{model}/matches-model"));
    }
}

#[test]
fn a_minimal_case_names_only_the_arguments_that_matter() {
    let receive = json!({"do": "receive", "name": "m", "with": {"sequence": 1, "bytes": 9}});
    let repeat = json!({"do": "repeat", "name": "m", "with": {"handler_ms": 3}});
    let folder = folder_with(&[json!({"do": "open-streams", "with": {}}), receive, repeat]);
    let line = "run plan.json --bug no-directory-flush";
    let text = folder.assert_prints(line, exit::FAILED, "node 0 receives a repeat of m");
    assert!(!text.contains("handler_ms"), "{text}");
}

#[test]
fn missed_faults_suggest_no_key_that_the_scenario_rejects() {
    let folder = Folder::with("empty", "");
    folder.assert_prints("run random-calls --seed 31 -v", exit::SUCCESS, "met no trigger or disk operation)");
}

#[test]
fn a_setting_is_zero_only_if_it_is_listed_as_such() {
    let receive = json!({"do": "receive", "with": {"sequence": 1, "shows_nothing": 1, "ahead_ms": 1_000}});
    let folder = |open| folder_with(&[open, receive.clone()]);
    // The minimal cases of 0.1.13 have a 0 for each setting that does not matter.
    let with_default = folder(json!({"do": "open-guard", "with": {"max_skew_ms": 0}}));
    with_default.assert_prints("run plan.json", exit::SUCCESS, "1 delivered");
    let at_zero = folder(json!({"do": "open-guard", "with": {}, "at_zero": ["max_skew_ms"]}));
    at_zero.assert_prints("run plan.json", exit::INCOMPLETE, "refused future 1");
    let invalid = folder_with(&[json!({"do": "open-guard", "with": {}, "at_zero": ["lease_length"]})]);
    invalid.assert_prints("run plan.json", exit::ERROR, "`lease_length` must be at least 1");
}

#[test]
fn random_settings_of_the_calls_are_consistent() {
    let folder = Folder::with("empty", "");
    let text = folder.assert_prints("random-settings random-calls --runs 12 -v", exit::SUCCESS, "12 runs");
    assert!(!text.contains("refused as contradictory:"), "{text}");
    folder.assert_prints("random-settings random-calls --scripts", exit::ERROR, "cannot have a script");
}

#[test]
fn a_wrong_call_is_rejected() {
    for (call, expected) in [
        (json!({"do": "repeat", "name": "m", "with": {}}), "needs the name of an earlier `receive`"),
        (json!({"do": "tend", "with": {"bytes": 1}}), "`bytes` is no argument of this call; use"),
        (json!({"do": "send", "with": {"account": 8}}), "`account` can be at most 7"),
        (json!({"do": "send", "with": {"more": -1}}), "`more` must be at least 0"),
        (json!({"do": "send", "with": {}, "at_zero": ["mroe"]}), "`mroe` is no argument of this call"),
        (json!({"do": "send", "with": {"more": 1}, "at_zero": ["more"]}), "cannot be in `at_zero`"),
        (json!({"do": "open-guard", "with": {}}), "in its first action, and in no other"),
    ] {
        let folder = folder_with(&[json!({"do": "open-guard", "with": {}}), call]);
        folder.assert_prints("run plan.json", exit::ERROR, expected);
    }
}

#[test]
#[cfg(unix)]
fn a_slower_restart_than_in_the_older_build_is_a_finding() {
    use std::os::unix::fs::PermissionsExt;
    let receive = json!({"do": "receive", "with": {}});
    let folder = folder_with(&[json!({"do": "open-streams", "with": {}}), receive]);
    let mut plan: Value = serde_json::from_str(&folder.read("plan.json")).unwrap();
    plan["profile"]["disk_latency"]["flush_directory_ns"] = 4_000_000.into();
    folder.write("plan.json", plan.to_string());
    let build = env!("CARGO_BIN_EXE_groundhog");
    // The older build gets a faster disk.
    let older = tempfile::NamedTempFile::new().unwrap().into_temp_path();
    let edit = r#"s/"flush_directory_ns":4000000/"flush_directory_ns":1/"#;
    std::fs::write(&older, format!("#!/bin/sh\nsed -u '{edit}' | '{build}' \"$@\"\n")).unwrap();
    std::fs::set_permissions(&older, PermissionsExt::from_mode(0o755)).unwrap();
    folder.run(&format!("compare plan.json --with {build}"), exit::SUCCESS);
    let line = format!("compare plan.json --with {}", older.display());
    folder.assert_prints(&line, exit::METRIC_MISSED, "has a time until ready of");
}

#[test]
fn a_refusal_needs_a_reason_in_the_history() {
    let receive = |sequence| json!({"do": "receive", "with": {"sequence": sequence, "shows_nothing": 1}});
    let folder = folder_with(&[json!({"do": "open-guard", "with": {}}), receive(1), receive(2)]);
    folder.run("run plan.json", exit::SUCCESS);
    let with_bug = "run plan.json --bug restart-gap --no-shrink";
    folder.assert_prints(with_bug, exit::FAILED, "as floor, which its history does not confirm");
}

/// The files that declare the traits which an embedder implements, and the names of those.
const TRAITS: [(&str, &str); 4] = [
    ("host/mod.rs", "Machine"),
    ("streams/node/transport.rs", "Transport"),
    ("streams/node/application.rs", "Application"),
    ("receipts/device.rs", "Device"),
];

/// The documented methods of a trait that return something, in kebab case.
fn answering_methods(file: &str, name: &str) -> Vec<String> {
    let source =
        std::fs::read_to_string(format!("{}/../engine/src/{file}", env!("CARGO_MANIFEST_DIR"))).unwrap();
    let body = source.split_once(&format!("pub trait {name}")).unwrap().1.split_once("\n}\n").unwrap().0;
    let items = Vec::from_iter(body.split("\n    fn "));
    let is_answering = |[before, method]: &&[&str; 2]| {
        !before.ends_with("#[doc(hidden)]") && method.split(['{', ';']).next().unwrap().contains("->")
    };
    let name_of = |[_, method]: &[&str; 2]| method.split(['(', '<']).next().unwrap().replace('_', "-");
    items.array_windows().filter(is_answering).map(name_of).collect()
}

#[test]
#[ignore = "slow"]
fn each_method_of_an_embedder_gives_several_answers() {
    let summary = Folder::with("empty", "").json("run random-calls --seeds 200 --json");
    let reached = summary["scenarios"][0]["coverage"].as_object().unwrap();
    let methods = Vec::from_iter(TRAITS.into_iter().flat_map(|(file, name)| answering_methods(file, name)));
    assert!(methods.len() >= 20, "{methods:?}");
    for method in methods {
        let answers = reached.keys().filter(|point| point.starts_with(&format!("answer/{method}/")));
        assert!(answers.count() >= 2, "{method} has given fewer than two answers: {reached:?}");
    }
}
