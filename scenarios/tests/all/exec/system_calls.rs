//! `groundhog exec` models the durability of less common system calls.
//!
//! Each mode of `calls.py` stores packet ids with other calls. A mode that makes them durable must pass, and
//! any other must fail with a cause that names the mistake.

use super::Project;
use crate::common::exit;

fn project() -> Project {
    let project = Project::new();
    std::fs::write(project.path("calls.py"), include_str!("calls.py")).unwrap();
    project
}

#[test]
#[ignore = "needs strace and python3"]
fn safe_uses_pass() {
    let project = project();
    for mode in ["syncfs", "msync", "link", "unnamed", "copy"] {
        project.assert_run(
            &format!("exec --seeds 2 --set disk=strict -- python3 calls.py {mode}"),
            exit::SUCCESS,
            "PASSED",
        );
    }
}

#[test]
#[ignore = "needs strace and python3"]
fn a_buffer_may_change_while_it_is_written() {
    let project = Project::new().with_file("changing_buffer.py", include_str!("changing_buffer.py"));
    project.assert_run("exec --seed 0 --no-shrink -- python3 changing_buffer.py", exit::SUCCESS, "PASSED");
}

#[test]
#[ignore = "needs strace and python3"]
fn unsafe_uses_fail_and_name_the_call() {
    let project = project();
    for (mode, cause) in [
        ("sync-file-range", "and sync_file_range does not make it durable"),
        ("msync-elsewhere", "and msync of another range does not make it durable"),
        ("o-path", "rename of new to ids: its directory was not fsynced before the answer"),
        ("link-unflushed", "rename of link to ids: its directory was not fsynced before the answer"),
        ("copy-unflushed", "write to ids was not fsynced before the answer"),
    ] {
        project.assert_run(
            &format!("exec --seeds 2 --no-shrink -- python3 calls.py {mode}"),
            exit::FAILED,
            cause,
        );
    }
}
