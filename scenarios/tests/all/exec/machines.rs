//! Confinement changes nothing by halves and blames no program for a refusal, on several kinds of machine.
//! `housekeeping.py` lists its chores.

#![cfg(target_os = "linux")]

use super::Project;
use super::clocks::{self, ONE_PACKET};
use super::confinement::{NOBODY, elsewhere};
use crate::common::{INTERRUPT, assert_exit, exit, send_signal, single_spaced};
use std::fs;
use std::io::{BufRead, BufReader, Read, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt, symlink};
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

const WITHOUT_LANDLOCK: &str = "/usr/bin/python3 -S without_landlock.py";

/// A project, and a wrapper around Groundhog that imitates a machine.
struct Machine {
    project: Project,
    wrapper: String,
}

impl Machine {
    fn new(wrapper: &str) -> Self {
        let project = clocks::project()
            .with_file("housekeeping.py", include_str!("housekeeping.py"))
            .with_file("touches.py", include_str!("touches.py"))
            .with_file("without_landlock.py", include_str!("without_landlock.py"));
        fs::set_permissions(project.path(""), PermissionsExt::from_mode(0o755)).unwrap();
        // An ordinary user may be unable to enter the folder of the build. If this process wrote the copy, another
        // test's child could still hold it open.
        let mut copy = Command::new("cp");
        assert!(
            copy.arg(env!("CARGO_BIN_EXE_groundhog"))
                .arg(project.path("groundhog"))
                .status()
                .unwrap()
                .success()
        );
        Self { project, wrapper: wrapper.to_owned() }
    }

    /// One for the current user, and one for an ordinary user if that is root. `wrapper` follows the change of user.
    fn for_each_user(wrapper: &str) -> Vec<Self> {
        let mut machines = vec![Self::new(wrapper)];
        if machines[0].is_root() {
            machines.push(Self::new(&format!("{} {wrapper}", as_nobody())));
        }
        machines
    }

    fn is_root(&self) -> bool {
        Path::new("/proc/self").metadata().unwrap().uid() == 0
    }

    /// Makes the machine's user own a directory and its contents.
    fn give(&self, directory: &Path) {
        if self.wrapper.starts_with(&as_nobody()) {
            let owner = format!("{NOBODY}:{NOBODY}");
            assert!(Command::new("chown").args(["-hR", &owner]).arg(directory).status().unwrap().success());
        }
    }

    fn command(&self, options: &str, program: &str) -> Command {
        self.give(&self.project.path(""));
        let groundhog =
            self.project.command(&format!("{ONE_PACKET} {options} -- /usr/bin/python3 -S {program}"));
        let mut command = Command::new("env");
        command.args(shlex::split(&self.wrapper).unwrap()).arg("./groundhog").args(groundhog.get_args());
        command
            .env("TMPDIR", self.project.path("tmp"))
            .env("HOME", self.project.path(""))
            .env("COLUMNS", "200");
        command.current_dir(self.project.path(""));
        command
    }

    #[track_caller]
    fn assert_chore(&self, options: &str, chore: &str, code: i32, expected: &str) {
        let output = self.command(options, &format!("housekeeping.py {chore}")).output().unwrap();
        let text = single_spaced(&assert_exit(&output, code, ""));
        assert!(text.contains(expected), "no `{expected}` with `{}` in: {text}", self.wrapper);
        self.project.assert_clean();
    }

    fn path(&self, name: &str) -> String {
        self.project.path(name).display().to_string()
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.project.path(name)).unwrap()
    }
}

fn as_nobody() -> String {
    format!("setpriv --reuid={NOBODY} --regid={NOBODY} --clear-groups")
}

#[test]
#[ignore = "needs strace and python3"]
fn an_allowed_database_stays_intact_beside_its_own_server() {
    const SERVER: &str = "import sqlite3, sys\ndb = sqlite3.connect('a.db', isolation_level=None)\n\
        db.executescript('PRAGMA journal_mode=WAL; CREATE TABLE rows(a); CREATE TABLE users(a); \
        PRAGMA wal_checkpoint(TRUNCATE); INSERT INTO users VALUES (1)')\nprint(flush=True)\nsys.stdin.read()\n\
        db.executemany('INSERT INTO users VALUES (?)', [['a' * 100]] * 200)\ndb.close()\n\
        sys.exit(sqlite3.connect('a.db').execute('PRAGMA integrity_check').fetchall() != [('ok',)])";
    for machine in Machine::for_each_user("") {
        let mut command = Command::new("/usr/bin/python3");
        command.args(["-c", SERVER]).current_dir(machine.project.path(""));
        let mut server = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        BufReader::new(server.stdout.take().unwrap()).read_line(&mut String::new()).unwrap();
        let insert = format!("insert {}", machine.path("a.db"));
        machine.assert_chore("--allow a.db", &insert, exit::INCOMPLETE, "a.db-wal, outside");
        machine.assert_chore(
            "--allow a.db --allow a.db-wal --allow a.db-shm",
            &insert,
            exit::SUCCESS,
            "PASSED",
        );
        assert!(server.wait().unwrap().success());
    }
}

#[test]
#[ignore = "needs strace and python3"]
fn a_copy_of_an_allowed_file_is_real_or_refused() {
    for machine in Machine::for_each_user("") {
        let archive = format!("archive {}", machine.path("logs/log"));
        let allow = "--allow logs/log";
        fs::create_dir_all(machine.project.path("logs/old")).unwrap();
        fs::write(machine.project.path("logs/log"), "data").unwrap();
        machine.assert_chore(allow, &archive, exit::INCOMPLETE, "log.1, outside");
        assert_eq!(machine.read("logs/log.1"), "data");

        fs::write(machine.project.path("logs/log"), "newer").unwrap();
        symlink("log.1", machine.project.path("logs/link")).unwrap();
        for copy in ["logs/log.1", "logs/link", "logs/old/log", "backup"] {
            machine.assert_chore(
                allow,
                &format!("{archive} {}", machine.path(copy)),
                exit::INCOMPLETE,
                ", outside",
            );
            assert_eq!([machine.read("logs/log"), machine.read("logs/log.1")], ["newer", "data"]);
        }
        let in_other_overlay = format!("/var/tmp/groundhog-archive-{}", std::process::id());
        machine.assert_chore(allow, &format!("{archive} {in_other_overlay}"), exit::INCOMPLETE, ", outside");
        assert_eq!(machine.read("logs/log"), "newer");
        for neighbour in ["logs/log.1", "logs/link"] {
            for mode in ["remove", "rename"] {
                let mut command =
                    machine.command(allow, &format!("touches.py {mode} {}", machine.path(neighbour)));
                assert_exit(&command.output().unwrap(), exit::INCOMPLETE, neighbour);
                assert_eq!(machine.read("logs/link"), "data");
            }
        }
    }
}

#[test]
#[ignore = "needs strace and python3"]
fn an_allowed_path_can_be_renamed_and_removed_in_every_command() {
    for machine in Machine::for_each_user("") {
        fs::write(machine.project.path("log"), "data").unwrap();
        for _ in 0..2 {
            let rotate = format!("rotate {}", machine.path("log"));
            machine.assert_chore("--allow log --allow log.1", &rotate, exit::SUCCESS, "PASSED");
            assert!(!machine.project.path("log").exists() && machine.project.path("log.1").exists());
            let recreate = format!("recreate {}", machine.path("scratch"));
            machine.assert_chore("--allow scratch", &recreate, exit::SUCCESS, "PASSED");
        }
    }
}

#[test]
#[ignore = "needs strace and python3"]
fn a_refused_call_never_fails_a_program() {
    let machine = Machine::new("");
    let directory = elsewhere();
    let file = directory.path().join("file");
    fs::write(&file, "data").unwrap();
    let file = file.display();
    machine.assert_chore("", &format!("chmod {file}"), exit::INCOMPLETE, "chmod");
    let allow = format!("--allow {file}");
    machine.assert_chore(
        &allow,
        &format!("publish {file}"),
        exit::INCOMPLETE,
        "refused the program's rename",
    );
}

#[test]
#[ignore = "needs strace and python3"]
fn pipes_sockets_and_processes_are_out_of_reach_with_and_without_landlock() {
    const O_NONBLOCK: i32 = 0o4_000;
    for machine in ["", WITHOUT_LANDLOCK].into_iter().flat_map(Machine::for_each_user) {
        // With `--allow`, the directory is real, and those below it are read-only.
        fs::create_dir(machine.project.path("below")).unwrap();
        let directory = elsewhere();
        let outside = directory.path().join("pipe").display().to_string();
        for (options, path) in [
            ("", outside),
            ("--allow log", machine.path("pipe")),
            ("--allow log", machine.path("below/pipe")),
        ] {
            assert!(Command::new("mkfifo").arg(&path).status().unwrap().success());
            machine.give(directory.path());
            let mut pipe =
                fs::File::options().read(true).write(true).custom_flags(O_NONBLOCK).open(&path).unwrap();
            pipe.write_all(b"job").unwrap();
            let mut probe = Command::new("env");
            probe.args(shlex::split(&machine.wrapper).unwrap()).args(["test", "-e", &path]);
            // An ordinary user may be unable to enter the folder of the build.
            if probe.current_dir(machine.project.path("")).status().unwrap().success() {
                machine.assert_chore(
                    options,
                    &format!("take {path}"),
                    exit::INCOMPLETE,
                    "/pipe, a named pipe",
                );
                machine.command(options, &format!("touches.py pipe {path}")).output().unwrap();
            }
            assert_eq!(pipe.read(&mut [0; 100]).unwrap(), "job".len());
        }

        let socket = UnixListener::bind(machine.project.path("below/s")).unwrap();
        let connect = format!("unix {}", machine.path("below/s"));
        machine.assert_chore("--allow log", &connect, exit::INCOMPLETE, "uses a socket");
        socket.set_nonblocking(true).unwrap();
        assert!(socket.accept().is_err());

        let mut command = Command::new("env");
        command
            .args(shlex::split(&machine.wrapper).unwrap())
            .arg("cat")
            .current_dir(machine.project.path(""));
        let mut other = command.stdin(Stdio::piped()).spawn().unwrap();
        machine.assert_chore(
            "",
            &format!("stop {}", other.id()),
            exit::INCOMPLETE,
            "kill of a process outside",
        );
        // Landlock refuses the question, and a namespace answers it with no.
        let probed = machine.command("", &format!("housekeeping.py probe {}", other.id())).output().unwrap();
        assert!(matches!(probed.status.code(), Some(exit::SUCCESS | exit::INCOMPLETE)), "{probed:?}");
        assert!(other.wait().unwrap().success());
    }
}

#[test]
#[ignore = "needs strace and python3"]
fn without_landlock_a_command_can_be_checked_interrupted_and_killed() {
    for machine in Machine::for_each_user(WITHOUT_LANDLOCK) {
        machine.assert_chore("--check", "lock /tmp", exit::SUCCESS, "PASSED");
        fs::create_dir(machine.project.path("signals")).unwrap();
        for is_killed in [false, true] {
            let mut command = machine.command("--allow signals", "touches.py listen ./signals");
            let mut groundhog = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
            while fs::remove_file(machine.project.path("signals/port")).is_err() {
                assert_eq!(groundhog.try_wait().unwrap(), None);
                std::thread::sleep(Duration::from_millis(10));
            }
            if is_killed {
                groundhog.kill().unwrap();
            } else {
                send_signal(&groundhog, INTERRUPT);
            }
            let code = groundhog.wait_with_output().unwrap().status.code();
            assert_eq!(code, if is_killed { None } else { Some(exit::INCOMPLETE) });
            let mut waits = 0..3_000;
            while machine.project.path("tmp").read_dir().unwrap().count() > 0 && waits.next().is_some() {
                std::thread::sleep(Duration::from_millis(10));
            }
            machine.project.assert_clean();
        }
    }
}

#[test]
#[ignore = "needs strace, python3 and unshare"]
fn a_mount_below_a_temporary_directory_leaves_its_overlay() {
    let mount = r#"sh -c 'mount -t tmpfs tmpfs mounted && exec "$@"' sh"#;
    let mut machines = vec![Machine::new(&format!("unshare --map-root-user --mount {mount}"))];
    if machines[0].is_root() {
        machines.push(Machine::new(&format!("unshare --mount {mount} {}", as_nobody())));
        fs::set_permissions(machines[1].project.path("tmp"), PermissionsExt::from_mode(0o777)).unwrap();
        fs::set_permissions(machines[1].project.path(""), PermissionsExt::from_mode(0o777)).unwrap();
    }
    for machine in machines {
        fs::create_dir(machine.project.path("mounted")).unwrap();
        for directory in ["/tmp".to_owned(), machine.path(""), machine.path("mounted")] {
            machine.assert_chore("", &format!("lock {directory}"), exit::SUCCESS, "PASSED");
        }
    }
}

#[test]
#[ignore = "needs strace, python3 and setpriv"]
fn root_without_the_right_to_create_namespaces_keeps_the_other_users() {
    let machine = Machine::new("setpriv --bounding-set=-sys_admin,-net_admin");
    // Only root has other users.
    if machine.is_root() {
        machine.assert_chore(&format!("--user {NOBODY}"), "lock /tmp", exit::SUCCESS, "PASSED");
        let script = machine.project.path("housekeeping.py");
        std::os::unix::fs::chown(&script, Some(NOBODY), Some(NOBODY)).unwrap();
        fs::set_permissions(script, PermissionsExt::from_mode(0o600)).unwrap();
        machine.assert_chore("", "lock /tmp", exit::SUCCESS, "PASSED");
    }
}
