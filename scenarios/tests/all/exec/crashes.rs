//! The default scenario finds storage bugs that need a crash at a specific point, or the loss of a specific
//! write.

use super::Project;

#[test]
#[ignore = "needs strace and python3"]
fn unsafe_ways_to_rewrite_a_table_fail_and_the_safe_one_passes() {
    let project = Project::new();
    for mode in ["unflushed", "truncate", "fsync-other"] {
        project.expect(
            &format!("exec --seeds 6 --no-shrink -- python3 table.py {mode}"),
            1,
            "program/acted-once",
        );
    }
    project.expect("exec --seeds 4 -- python3 table.py rename", 0, "PASSED");
}
