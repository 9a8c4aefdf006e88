//! Each setting that `not tested` suggests removes its own entry. These are the topics that need a disk, a
//! server or a real process; `guarantees/abilities.rs` has the others.

use super::Project;
use crate::common::stdout_json;
use serde_json::Value;

const QUIET: &str = "format = 1\nname = 'quiet'\nnodes = 2\ntime = { chaos_ms = 100, settle_ms = 100 }\n\
    load = { bursts = 4, after_quiesce_bursts = 1, messages = 4, every_us = 5_000, replays = 4 }\n";

/// Asserts that each topic is listed, but no longer with the settings of its remedy. The fault that those add
/// may fail the program.
fn assert_remedies_work(project: Project, program: &str, ids: &[&str]) {
    let project = project.with_file("quiet.toml", QUIET);
    let untested = |settings: &str| {
        let line = format!("exec --scenario quiet.toml --seeds 2 --no-shrink --json {settings} {program}");
        stdout_json(&project.run(&line))["scenarios"][0]["not_tested"].as_array().unwrap().clone()
    };
    let topics = untested("");
    for id in ids {
        let has_id = |topic: &&Value| topic["id"] == *id;
        let topic = topics.iter().find(has_id).unwrap_or_else(|| panic!("{id} was tried"));
        let remedy = topic["remedy"].as_str().unwrap();
        let settings = &remedy[remedy.find("--set").unwrap()..];
        assert_eq!(untested(settings).iter().find(has_id), None);
    }
}

#[test]
#[ignore = "needs strace and python3"]
fn the_remedies_for_a_program_with_files_work() {
    let ids = ["durability", "crashes", "other-receivers", "strict-disk", "backups", "cpu-time"];
    assert_remedies_work(Project::new(), "-- sh markers.sh bind", &ids);
    // The files of `markers.sh` are empty, so they have no bit to flip.
    assert_remedies_work(Project::new(), "-- python3 nonces.py", &["corruption"]);
}

#[test]
#[ignore = "needs strace and python3"]
fn the_remedies_for_replicas_work() {
    let program = "--server 'python3 -S id_server.py {port}' -- python3 id_client.py {port}";
    let ids = ["races", "outages", "lost-replies", "long-outages"];
    assert_remedies_work(super::shared_server::project(), program, &ids);
}
