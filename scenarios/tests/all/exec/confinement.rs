//! A program harms nothing outside its run. `touches.py` lists its modes.

#![cfg(target_os = "linux")]

use super::Project;
use super::clocks::{self, ONE_PACKET};
use crate::common::{INTERRUPT, assert_exit, exit, send_signal, single_spaced};
use std::fs;
use std::io::Read;
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt, chown};
use std::os::unix::net::{SocketAddr, UnixListener};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::time::Duration;
use tempfile::TempDir;

pub(super) const NOBODY: u32 = 65_534;

fn project() -> Project {
    clocks::project().with_file("touches.py", include_str!("touches.py"))
}

fn touch(options: &str, mode: &str, target: impl std::fmt::Display) -> String {
    format!("{ONE_PACKET} {options} -- /usr/bin/python3 -S touches.py {mode} {target}")
}

/// A directory that has no overlay, because the project is both the home and the current directory.
pub(super) fn elsewhere() -> TempDir {
    let in_checkout = Path::new(env!("CARGO_TARGET_TMPDIR"));
    // These always have an overlay, and a checkout may be in one.
    if ["/tmp", "/var/tmp"].iter().any(|layered| in_checkout.starts_with(layered)) {
        return tempfile::tempdir_in(std::env::home_dir().unwrap()).unwrap();
    }
    tempfile::tempdir_in(in_checkout).unwrap()
}

fn run(project: &Project, line: &str) -> Output {
    project.command(line).env("HOME", project.path("")).output().unwrap()
}

fn assert_intact(file: &Path) {
    assert_eq!(fs::read_to_string(file).unwrap(), "data");
    assert_ne!(file.metadata().unwrap().mode() & 0o777, 0);
    assert!(!file.with_extension("new").exists());
}

#[test]
#[ignore = "needs strace and python3"]
fn a_file_outside_the_node_is_named_and_unchanged() {
    let project = project();
    let directory = elsewhere();
    for file in [project.path("real"), directory.path().join("real")] {
        fs::write(&file, "data").unwrap();
        for mode in ["overwrite", "truncate", "remove", "rename", "create"] {
            let output = run(&project, &touch("", mode, file.display()));
            assert_exit(&output, exit::INCOMPLETE, &file.display().to_string());
            assert_intact(&file);
        }
        for (options, mode) in [("", "chmod"), ("--no-trace", "remove")] {
            run(&project, &touch(options, mode, file.display()));
            assert_intact(&file);
        }
    }
}

#[test]
#[ignore = "needs python3"]
fn without_a_trace_a_changed_file_of_the_project_is_named() {
    let project = project().with_file("real", "data");
    project.assert_run(&touch("--no-trace", "overwrite", "real"), exit::INCOMPLETE, "/real, outside");
    assert_intact(&project.path("real"));
    project.assert_run(&touch("--no-trace --unconfined", "overwrite", "real"), exit::SUCCESS, "PASSED");
    assert_eq!(fs::read_to_string(project.path("real")).unwrap(), "lost");
}

#[test]
#[ignore = "needs strace and python3"]
fn an_allowed_path_is_written_whether_or_not_it_exists() {
    let project = project();
    let directory = elsewhere();
    fs::write(directory.path().join("old"), "data").unwrap();
    for file in [project.path("new"), directory.path().join("new"), directory.path().join("old")] {
        let line = touch(&format!("--allow {}", file.display()), "overwrite", file.display());
        assert_exit(&run(&project, &line), exit::SUCCESS, "PASSED");
        assert_eq!(fs::read_to_string(file).unwrap(), "lost");
    }
    project.assert_run(&touch("--allow /dev/no-such-log", "create", "a"), exit::ERROR, "create it first");
    project.assert_run(&touch("--allow localhost:6379", "create", "a"), exit::ERROR, "expected a path");
}

#[test]
#[ignore = "needs strace and python3"]
fn a_server_outside_the_run_is_named_and_gets_nothing() {
    let project = project();
    let tcp = TcpListener::bind("127.0.0.1:0").unwrap();
    let udp = UdpSocket::bind("127.0.0.1:0").unwrap();
    // The path of a socket must be short.
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("s");
    let unix = UnixListener::bind(&path).unwrap();
    let name = format!("groundhog-test-{}", std::process::id());
    let unnamed = UnixListener::bind_addr(&SocketAddr::from_abstract_name(&name).unwrap()).unwrap();
    for (mode, target) in [
        ("tcp", tcp.local_addr().unwrap().port().to_string()),
        ("udp", udp.local_addr().unwrap().port().to_string()),
        ("unix", path.display().to_string()),
        ("abstract", name),
    ] {
        project.assert_run(&touch("", mode, &target), exit::INCOMPLETE, &format!("{target});"));
        project.run(&touch("--no-trace", mode, &target));
    }
    tcp.set_nonblocking(true).and(udp.set_nonblocking(true)).and(unix.set_nonblocking(true)).unwrap();
    assert!(tcp.accept().is_err() && udp.recv(&mut [0]).is_err() && unix.accept().is_err());
    unnamed.set_nonblocking(true).unwrap();
    assert!(unnamed.accept().is_err());
}

#[test]
#[ignore = "needs strace and python3"]
fn a_closed_port_outside_the_run_is_named_too() {
    let port = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap().port();
    project().assert_run(&touch("", "tcp", port), exit::INCOMPLETE, &format!("localhost:{port});"));
}

#[test]
#[ignore = "needs strace and python3"]
fn a_named_pipe_and_a_process_outside_the_run_are_out_of_reach() {
    const O_NONBLOCK: i32 = 0o4_000;
    let project = project();
    let directory = elsewhere();
    let path = directory.path().join("pipe");
    assert!(Command::new("mkfifo").arg(&path).status().unwrap().success());
    let mut pipe = fs::File::options().read(true).custom_flags(O_NONBLOCK).open(&path).unwrap();
    assert_exit(&run(&project, &touch("", "pipe", path.display())), exit::INCOMPLETE, "/pipe,");
    assert_eq!(pipe.read(&mut [0]).unwrap(), 0);

    let mut other = Command::new("cat").stdin(Stdio::piped()).spawn().unwrap();
    project.assert_run(&touch("", "kill", other.id()), exit::SUCCESS, "PASSED");
    assert!(other.wait().unwrap().success());
}

#[test]
#[ignore = "needs strace and python3"]
fn a_server_of_the_run_cannot_be_reached_from_outside() {
    let project = project();
    fs::create_dir(project.path("signals")).unwrap();
    let mut command = project.command(&touch("--allow signals", "listen", "./signals"));
    let mut groundhog = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    while !project.path("signals/port").exists() {
        assert_eq!(groundhog.try_wait().unwrap(), None);
        std::thread::sleep(Duration::from_millis(10));
    }
    let port: u16 = fs::read_to_string(project.path("signals/port")).unwrap().parse().unwrap();
    let connection = TcpStream::connect(("127.0.0.1", port));
    send_signal(&groundhog, INTERRUPT);
    groundhog.wait_with_output().unwrap();
    assert!(connection.is_err());
}

#[test]
#[ignore = "needs strace and python3"]
fn an_ordinary_user_and_the_user_of_a_server_are_confined_too() {
    let project = project().with_file("real", "data");
    let is_root = project.path("").metadata().unwrap().uid() == 0;
    fs::set_permissions(project.path(""), PermissionsExt::from_mode(0o755)).unwrap();
    // That user may be unable to enter the folder of the build.
    fs::copy(env!("CARGO_BIN_EXE_groundhog"), project.path("groundhog")).unwrap();
    let as_ordinary_user = |line: &str| {
        let mut command = Command::new("/bin/sh");
        // Another test's child may still hold the new executable open for writing, which a retry outlasts.
        command.args(["-c", r#"until ./groundhog --version; do sleep 1; done; exec ./groundhog "$@""#, "sh"]);
        command.args(project.command(line).get_args()).current_dir(project.path(""));
        if is_root {
            command.uid(NOBODY).gid(NOBODY);
        }
        command.env("TMPDIR", project.path("tmp")).output().unwrap()
    };
    if is_root {
        for path in ["", "tmp", "real"] {
            chown(project.path(path), Some(NOBODY), Some(NOBODY)).unwrap();
        }
    }
    assert_exit(&as_ordinary_user(&touch("", "overwrite", "real")), exit::INCOMPLETE, "/real,");
    assert_exit(&as_ordinary_user(&touch("--check", "create", "own")), exit::SUCCESS, "PASSED");
    let allowed = touch("--allow log", "overwrite", project.path("log").display());
    assert_exit(&as_ordinary_user(&allowed), exit::SUCCESS, "PASSED");
    assert!(project.path("log").exists());
    if is_root {
        // The user owns a directory below one of root's.
        fs::create_dir_all(project.path("foreign/own")).unwrap();
        chown(project.path("foreign/own"), Some(NOBODY), Some(NOBODY)).unwrap();
        let log = project.path("foreign/own/log");
        assert_exit(&as_ordinary_user(&touch("", "overwrite", log.display())), exit::INCOMPLETE, "own/log,");
        let allowed = touch("--allow foreign/own/log", "overwrite", log.display());
        assert_exit(&as_ordinary_user(&allowed), exit::SUCCESS, "PASSED");
        assert!(log.exists());
        project.assert_run(&touch("--user 65534", "overwrite", "real"), exit::INCOMPLETE, "/real,");
    }
    assert_intact(&project.path("real"));
}

#[test]
#[ignore = "needs unshare"]
fn a_system_without_namespaces_gets_an_error_that_names_the_way_out() {
    let project = project();
    let without_namespaces = |options: &str| {
        // The limit applies only inside the new user namespace.
        let script = r#"echo 0 >/proc/sys/user/max_net_namespaces && exec "$@""#;
        let groundhog = project.command(&format!("{ONE_PACKET} --no-trace {options} -- sh markers.sh sync"));
        let mut command = Command::new("unshare");
        command.args(["--map-root-user", "sh", "-c", script, "sh"]).arg(groundhog.get_program());
        command.args(groundhog.get_args()).current_dir(project.path("")).output().unwrap()
    };
    let text = assert_exit(&without_namespaces(""), exit::ERROR, "cannot confine the program");
    assert!(single_spaced(&text).contains("--unconfined runs the program"), "{text}");
    assert_exit(&without_namespaces("--unconfined"), exit::SUCCESS, "PASSED");
}
