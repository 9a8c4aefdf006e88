//! Servers that a node starts itself, initial files and shared memory.

use super::Project;
use super::gate::project;
use std::os::unix::net::UnixListener;
use std::path::Path;

const RUN: &str = "exec --seed 0 --no-shrink";

#[test]
#[ignore = "needs strace and python3"]
fn a_server_inside_a_node_crashes_with_it() {
    let project = project();
    for address in ["{port}", "server.sock"] {
        project.expect(&format!("{RUN} -- python3 id_client.py {address} starts-server"), 0, "PASSED");
    }
}

#[test]
#[ignore = "needs strace and python3"]
fn an_outside_server_is_incomplete_unless_allowed_and_then_gets_a_warning() {
    let script =
        "import socket, sys\nsocket.socket(socket.AF_UNIX, socket.SOCK_STREAM).connect(sys.argv.pop())\n";
    let project = Project::new().with("connects.py", &format!("{script}{}", include_str!("journal.py")));
    let socket = project.path("outside.sock");
    let _server = UnixListener::bind(&socket).unwrap();
    let program = format!("-- python3 connects.py dsync {}", socket.display());
    project.expect(&format!("{RUN} {program}"), 3, "the program uses a socket");
    let text =
        project.expect(&format!("{RUN} --allow outside.sock {program}"), 0, "behind an allowed socket");
    assert!(text.contains("warning: the program uses the server at"), "{text}");
}

#[test]
#[ignore = "needs strace"]
fn an_image_is_durable_from_the_first_boot() {
    let script = format!("[ \"$(cat nested/key)\" = secret ] || exit 1\n{}", include_str!("markers.sh"));
    let project = Project::new().with("keyed.sh", &script);
    std::fs::create_dir_all(project.path("image/nested")).unwrap();
    let project = project.with("image/nested/key", "secret");
    project.expect(&format!("{RUN} --set disk=strict --image image -- sh keyed.sh sync"), 0, "PASSED");
    project.expect(&format!("{RUN} -- sh keyed.sh sync"), 3, "exited before its first answer");
}

#[test]
#[ignore = "needs strace and /dev/shm"]
fn shared_memory_is_private_and_is_cleared_by_a_crash() {
    let name = format!("/dev/shm/groundhog-test-{}", std::process::id());
    let script = format!("cd \"$(mkdir -p \"$1\" && echo \"$1\")\"\nshift\n{}", include_str!("markers.sh"));
    let project = Project::new().with("shared.sh", &script);
    // Each node has its own parent directory, and so its own name.
    let project = project
        .with("private.sh", &format!("exec sh \"$1\" {name}-$(basename \"$(dirname \"$PWD\")\") nosync"));
    project.expect(&format!("{RUN} -- sh private.sh shared.sh"), 1, "program/acted-once");
    project.expect(&format!("{RUN} -- sh shared.sh {name} nosync"), 3, "shared memory of another node");
    let mut left = Path::new("/dev/shm").read_dir().unwrap().flatten().map(|entry| entry.path());
    assert_eq!(left.find(|path| path.to_string_lossy().starts_with(&name)), None);
}
