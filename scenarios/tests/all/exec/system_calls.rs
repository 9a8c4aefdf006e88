//! Real programs that store and flush their state with less common system calls.

use super::Project;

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
        project.expect(&format!("exec --seeds 2 --set disk=strict -- python3 calls.py {mode}"), 0, "PASSED");
    }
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
        project.expect(&format!("exec --seeds 2 --no-shrink -- python3 calls.py {mode}"), 1, cause);
    }
}
