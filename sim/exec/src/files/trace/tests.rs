//! Tests the parser and the recorder on fixed traces, and holds the helpers of the child modules.
//!
//! A trace here is the output of strace, in which each line starts with a thread id. Text in backticks is
//! converted to strace's hexadecimal escapes. The node's disk is `/d`, its standard output is `pipe:[1]`, and
//! the program may also write below `/logs`. `(INJECTED)` marks a call that strace skipped and reported as
//! successful.

use super::{AllowedPaths, Recorder};
use crate::files::directory::Directory;
use crate::files::operation::Operation;

mod generated;
mod models;
mod sockets;

/// The port that replaces `{port}` in the program's command line.
const RESERVED_PORT: u16 = 20_000;

fn recorder() -> Recorder {
    let root = "/d".into();
    let stdout = "pipe:[1]".into();
    let allowed = AllowedPaths { listed: vec!["/logs".into()], provided: Vec::new() };
    Recorder::new(root, Directory::default(), stdout, allowed, &[RESERVED_PORT])
}

fn hex(bytes: impl AsRef<[u8]>) -> String {
    bytes.as_ref().iter().map(|byte| format!("\\x{byte:02x}")).collect()
}

/// Encodes the text between backticks as strace does.
fn encoded(line: &str) -> String {
    let parts = line.trim().split('`').enumerate();
    // Every second part is between backticks.
    parts.map(|(index, part)| if index % 2 == 1 { hex(part) } else { part.to_owned() }).collect()
}

/// Creates the file `a` as descriptor 3.
const OPEN: &str = r#"1 openat(AT_FDCWD<`/d`>, "`a`", O_RDWR|O_CREAT, 0666) = 3<`/d/a`>"#;

/// The file operations in a trace that follows [`OPEN`], with `answer` for each write to standard output.
fn recorded(trace: &str) -> Result<Vec<String>, String> {
    let mut recorder = recorder();
    recorder.record(&encoded(OPEN))?;
    // Discard the creation of the file.
    recorder.take_operations()?;
    let mut steps = Vec::new();
    for line in trace.lines() {
        let stdout = recorder.record(&encoded(line))?;
        if !stdout.is_empty() {
            steps.extend(recorder.take_operations()?.operations.iter().map(Operation::to_string));
            steps.push("answer".to_owned());
        }
    }
    steps.extend(recorder.take_operations()?.operations.iter().map(Operation::to_string));
    // A turn ends with this check.
    recorder.check_outside_use_ended()?;
    Ok(steps)
}

/// A parent (thread 1) and its child (thread 2) move one file offset in several ways, and then rename and
/// remove the file. `dup2` makes descriptor 1 a duplicate of descriptor 3, and the child inherits both, so
/// all of these descriptors share that offset.
const DUP_AND_FORK_TRACE: &str = r#"1 write(3<`/d/a`>, "`abcd`", 4) = 4
    1 dup2(3<`/d/a`>, 1<`pipe:[1]`>) = 1<`/d/a`>
    1 lseek(1<`/d/a`>, 0, SEEK_SET) = 0
    1 read(0x3, 0x7f00, 0x1)    = 0x1
    1 vfork( <unfinished ...>
    2 close(0x3) = 0
    2 write(1<`/d/a`>, "`x`", 1) = 1
    1 <... vfork resumed>)      = 2
    1 pwritev2(3<`/d/a`>, [{iov_base="`y`", iov_len=1}], 1, -1, RWF_DSYNC) = 1
    1 fcntl(3<`/d/a`>, F_SETFL, O_RDONLY|O_APPEND) = 0
    1 pwrite64(3<`/d/a`>, "`z`", 1, 0) = 1
    2 mkdir("`sub/`", 0777) = 0
    2 chdir("`sub`") = 0
    2 rename("`../a`", "`./b`") = 0
    1 unlink("`a`") = -1 ENOENT (No such file or directory)
    1 unlink("`sub/b`") = 0
    1 write(3<`/d/sub/b`>(deleted), "`z`", 1) = 1"#;

#[test]
fn offsets_and_directories_follow_dup_and_fork() {
    let expected = [
        // The parent writes "abcd".
        "write a (4 B at 0)",
        // The parent seeks to 0 through descriptor 1, and reads one byte through descriptor 3. The child
        // therefore writes "x" at 1.
        "write a (1 B at 1)",
        // The position -1 makes `pwritev2` write "y" at the shared offset, which the child has moved to 2.
        "write a (1 B at 2, O_DSYNC)",
        // `pwrite64` asks for position 0, but with `O_APPEND` Linux writes "z" at the end of the file.
        "write a (1 B at 4)",
        "mkdir sub",
        // The child has entered `sub`, so its paths are relative to that directory.
        "rename a to sub/b",
        // The parent is still in `/d`. Its failed `unlink` and its write to the deleted file are ignored.
        "unlink sub/b",
    ];
    assert_eq!(recorded(DUP_AND_FORK_TRACE).unwrap(), expected);
}

#[test]
fn an_answer_that_begins_during_an_fsync_precedes_it() {
    // The fsync ends before the write to standard output does. But the answer may be visible as soon as that
    // write begins, and the data is not yet known to be durable then.
    let trace = r#"2 fsync(3<`/d/a`> <unfinished ...>
        1 write(1<`pipe:[1]`>, "`ok`", 2 <unfinished ...>
        2 <... fsync resumed>) = 0 (INJECTED)
        1 <... write resumed>) = 2"#;
    assert_eq!(recorded(trace).unwrap(), ["answer", "fsync a"]);
}

#[test]
fn an_fsync_does_not_cover_a_write_that_ends_after_it_began() {
    let trace = r#"1 write(3<`/d/a`>, "`x`", 1) = 1
        1 write(3<`/d/a`>, "`y`", 1 <unfinished ...>
        2 fdatasync(3<`/d/a`> <unfinished ...>
        1 <... write resumed>) = 1
        2 <... fdatasync resumed>) = 0 (INJECTED)"#;
    assert_eq!(recorded(trace).unwrap(), ["write a (1 B at 0)", "fdatasync a", "write a (1 B at 1)"]);
}

#[test]
fn a_working_directory_moves_with_a_rename() {
    let trace = r#"1 mkdir("`old`", 0777) = 0
        1 chdir("`old`") = 0
        1 rename("`../a`", "`a`") = 0
        1 rename("`/d/old`", "`/d/new`") = 0
        1 unlink("`a`") = 0"#;
    assert_eq!(
        recorded(trace).unwrap(),
        ["mkdir old", "rename a to old/a", "rename old to new", "unlink new/a"]
    );
}

#[test]
fn punching_a_hole_overwrites_only_the_pages_with_data() {
    let trace = r#"1 fallocate(3<`/d/a`>, 0, 0, 1000000000) = 0
        1 pwrite64(3<`/d/a`>, "`x`", 1, 8192) = 1
        1 fallocate(3<`/d/a`>, FALLOC_FL_KEEP_SIZE|FALLOC_FL_PUNCH_HOLE, 0, 2000000000) = 0"#;
    let expected = ["resize a to 1000000000 B", "write a (1 B at 8192)", "write a (4096 B at 8192)"];
    assert_eq!(recorded(trace).unwrap(), expected);
}

#[test]
fn calls_that_cannot_be_simulated_are_named() {
    for (line, cause) in [
        (r#"1 symlink("`a`", "`b`") = 0"#, "uses symlink (b)"),
        (r#"1 rename("`/logs/x`", "`a`") = 0"#, "a rename into"),
        // `/logs2` starts with the text of the allowed path `/logs`, but is not below it.
        (r#"1 creat("`/logs2`", 0666) = 4<`/logs2`>"#, "writes to /logs2"),
        (r#"1 write(3<`/d/a`>, "`x`"..., 20000000) = 20000000"#, "the limit is 16 MiB"),
        ("1 ftruncate(3<`/d/a`>, 9999999999999) = 0", "at most 1 TiB"),
        ("1 fallocate(3<`/d/a`>, FALLOC_FL_COLLAPSE_RANGE, 0, 4096) = 0", "COLLAPSE_RANGE"),
        (
            r#"1 connect(4, {sa_family=AF_INET, sin_addr=inet_addr("`192.0.2.1`")}, 16) = -1 EINPROGRESS (In progress)"#,
            "192.0.2.1",
        ),
    ] {
        let error = recorded(line).unwrap_err();
        assert!(error.contains(cause), "{error}");
    }
    assert_eq!(recorded(r#"1 creat("`/logs/x`", 0666) = 4<`/logs/x`>"#), Ok(Vec::new()));
}
