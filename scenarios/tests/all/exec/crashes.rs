//! The default scenario of `groundhog exec` finds storage bugs that need a crash at a specific point, or the
//! loss of a specific write.
//!
//! `table.py` rewrites its table of packet ids for each new one. It never flushes (`unflushed`), empties the
//! file first (`truncate`), flushes the wrong file after a rename (`fsync-other`), or is correct (`rename`).

use super::Project;
use crate::common::exit;

#[test]
#[ignore = "needs strace and python3"]
fn unsafe_ways_to_rewrite_a_table_fail_and_the_safe_one_passes() {
    let project = Project::new();
    for mode in ["unflushed", "truncate", "fsync-other"] {
        project.assert_run(
            &format!("exec --seeds 6 --no-shrink -- python3 table.py {mode}"),
            exit::FAILED,
            "program/acted-once",
        );
    }
    project.assert_run("exec --seeds 4 -- python3 table.py rename", exit::SUCCESS, "PASSED");
}

#[test]
#[ignore = "needs strace and python3"]
fn a_script_strikes_an_external_program() {
    let scenario = "format = 1\nname = 'test'\nnodes = 2\nscript = [\n\
        { do = 'send', at_us = '10ms', node = 0, to = 1, count = 3 },\n\
        { do = 'power-failure', at_us = '50ms', node = 1 }]";
    let project = Project::new().with_file("test.toml", scenario);
    let search = "run test.toml --seeds 4 --no-shrink -- python3 table.py unflushed";
    project.assert_run(search, exit::FAILED, "program/acted-once");
    project.assert_run("run test.toml --out passed -v -- python3 table.py rename", exit::SUCCESS, "--set");
    // A plan takes no settings.
    let text = project.assert_run(
        "run passed/plan.json -v -- python3 table.py rename",
        exit::SUCCESS,
        "a scenario with",
    );
    assert!(!text.contains("--set"), "{text}");
}
