//! Under a stated guarantee, an external program's bug fails and its fix passes.

use super::Project;

const RUN: &str = "exec --scenario design.toml --seeds 2 --no-shrink";

fn project(keys: &[&str]) -> Project {
    let project = Project::new();
    let scenario = format!("format = 1\nname = 'design'\nnodes = 2\n{}\n", keys.join("\n"));
    std::fs::write(project.path("design.toml"), scenario).unwrap();
    std::fs::write(project.path("cache.py"), include_str!("cache.py")).unwrap();
    project
}

#[test]
#[ignore = "needs strace and python3"]
fn a_window_is_sized_for_its_link() {
    let project = project(&[
        "links = { ordered_per_mille = 0, jitter_us = 50_000 }",
        "load = { bursts = 1, after_quiesce_bursts = 0, messages = 300, every_us = 100 }",
        "guarantee.max_refused_percent = 1",
    ]);
    project.expect(
        &format!("{RUN} --set exec.parameter=129 -- python3 cache.py"),
        1,
        "program/refusal-bound",
    );
    project.expect(&format!("{RUN} --set exec.parameter=512 -- python3 cache.py"), 0, "PASSED");
    project.expect(
        "size design.toml --vary exec.parameter=129..512 --precision 25 --confirm-seeds 0 -- python3 cache.py",
        0,
        "The lowest exec.parameter that meets refused-new<=1%",
    );
}

#[test]
#[ignore = "needs strace and python3"]
fn a_duplicate_must_renew_its_entry() {
    let project =
        project(&["load.messages = 1", "guarantee = { horizon_ms = 60_000, horizon_from = 'last-seen' }"]);
    project.expect(&format!("{RUN} -- python3 cache.py expires"), 1, "that a duplicate renewed");
    project.expect(&format!("{RUN} -- python3 cache.py expires renews"), 0, "PASSED");
}

#[test]
#[ignore = "needs strace and python3"]
fn a_window_that_is_lost_at_reboot_needs_a_challenge() {
    let project =
        project(&["load.messages = 2", "crashes.at_time = 3", "guarantee.new_packets = 'challenge'"]);
    project.expect(&format!("{RUN} -- python3 cache.py"), 1, "program/acted-once");
    project.expect(&format!("{RUN} -- python3 cache.py challenges"), 0, "PASSED");
}
