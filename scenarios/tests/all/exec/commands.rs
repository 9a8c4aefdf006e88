//! External programs (`-- COMMAND`) with `shrink`, `replay`, `corpus`, `sweep`, `nightly`, `merge` and
//! `size`.

use super::Project;
use crate::common::{assert_exit, fingerprint, json, pasted_in};

const LOSS: &str = "its directory was not fsynced before the answer";

#[test]
#[ignore = "needs strace"]
fn a_failure_is_shrunk_replayed_and_kept() {
    let project = Project::new();
    let summary = json(&project.run("exec --seed 0 --json -- sh markers.sh nosync"));
    let failure = &summary["failures"][0];
    assert!(failure["details"]["lost"].as_str().unwrap().contains(LOSS), "{failure}");
    assert!(project.path(failure["details"]["after_crash"].as_str().unwrap()).is_dir());
    let paste = |field: &str| pasted_in(&project.path(""), failure[field].as_str().unwrap());
    assert_exit(&paste("repeat"), 1, "program/acted-once");
    assert_eq!(fingerprint(&paste("repeat")), fingerprint(&paste("repeat")));
    assert_exit(&paste("keep"), 0, "-- sh markers.sh nosync");
    project.expect("shrink out/exec-0/acted-once.json -- sh markers.sh nosync", 1, LOSS);
    project.expect("corpus run --corpus corpus -- sh markers.sh nosync", 1, "program/acted-once");
    project.expect("corpus --corpus corpus -- sh markers.sh sync", 0, "PASSED");
    project.expect("nightly --seeds 2 --from 0 --corpus corpus -- sh markers.sh sync", 0, "PASSED");
    project.expect("replay out/exec-0/acted-once.json -- true", 3, "INCOMPLETE");
}

#[test]
#[ignore = "needs strace"]
fn a_sweep_finds_a_missing_fsync() {
    let project = Project::new();
    project.expect("sweep exec-sweep --no-shrink -- sh markers.sh nosync", 1, LOSS);
    project.expect("sweep exec-sweep -- sh markers.sh sync", 0, "PASSED");
}

#[test]
#[ignore = "needs strace"]
fn a_sampled_sweep_passes_only_on_request() {
    let project = Project::new();
    let sweep = "sweep exec-sweep --most-images 1";
    project.expect(&format!("{sweep} -- sh markers.sh sync"), 3, "--allow-sampling");
    project.expect(&format!("{sweep} --allow-sampling -- sh markers.sh sync"), 0, "images sampled");
}

#[test]
#[ignore = "needs strace"]
fn merge_needs_the_command_of_its_shards() {
    let project = Project::new();
    project.expect("nightly exec-sweep --seeds 2 --shard 1/2 --out first -- sh markers.sh sync", 0, "PASSED");
    project.expect(
        "merge first -- sh markers.sh sync",
        3,
        "--shard 2/2 --answer-timeout=120000ms -- sh markers.sh sync",
    );
    for other in ["merge first", "merge first -- sh markers.sh nosync"] {
        project.expect(other, 2, "was run with `--answer-timeout=120000ms -- sh markers.sh sync`");
    }
}

#[test]
#[ignore = "needs strace"]
fn size_prints_options_before_the_command() {
    let size = "size exec-sweep --vary exec.parameter=1..2 --require undelivered<=0% --json";
    let text = Project::new().expect(&format!("{size} -- sh markers.sh sync"), 0, " --seeds ");
    assert!(!text.contains("sync --seed"), "{text}");
}

#[test]
#[ignore = "needs strace"]
fn a_group_guarantee_needs_packets_bound_to_their_receiver() {
    let project = Project::new();
    let scenario = "format = 1\nname = 'group'\nnodes = 3\n[load]\nbursts = 3\nmessages = 2\n[guarantee]\nscope = 'group'\n";
    std::fs::write(project.path("group.toml"), scenario).unwrap();
    project.expect(
        "exec --scenario group.toml --seeds 2 --no-shrink -- sh markers.sh sync",
        1,
        "program/acted-once",
    );
    project.expect("exec --scenario group.toml --seeds 2 -- sh markers.sh bind", 0, "PASSED");
    project.expect("nightly group.toml --seeds 1 --from 0 -- sh markers.sh bind", 0, "PASSED");
}
