//! Tests the parser and the recorder on fixed and on generated traces.
//!
//! A trace here is the output of strace, in which each line starts with a thread id. Text in backticks is
//! converted to strace's hexadecimal escapes. The node's disk is `/d`, its standard output is `pipe:[1]`, and
//! the program may also write below `/logs`. `(INJECTED)` marks a call that strace skipped and reported as
//! successful.

use super::{AllowedPaths, Recorder};
use crate::external::directory::Directory;
use crate::external::operation::Operation;
use crate::external::pipe::Lines;
use crate::external::protocol::{Answer, Decision, Verdict};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::RngSeed;

mod models;
mod sockets;

/// The port that replaces `{port}` in the program's command line.
const RESERVED_PORT: u16 = 20_000;

fn recorder() -> Recorder {
    let root = "/d".into();
    let stdout = "pipe:[1]".into();
    let allowed = AllowedPaths { listed: vec!["/logs".into()] };
    Recorder::new(root, Directory::default(), stdout, allowed, Some(RESERVED_PORT))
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
        // `record` returns the bytes that this line wrote to standard output.
        let stdout = recorder.record(&encoded(line))?;
        if !stdout.is_empty() {
            steps.extend(recorder.take_operations()?.operations.iter().map(Operation::to_string));
            steps.push("answer".to_owned());
        }
    }
    steps.extend(recorder.take_operations()?.operations.iter().map(Operation::to_string));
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
fn calls_that_cannot_be_simulated_are_named() {
    for (line, cause) in [
        (r#"1 symlink("`a`", "`b`") = 0"#, "uses symlink (b)"),
        (r#"1 rename("`/logs/x`", "`a`") = 0"#, "a rename into"),
        // `/logs2` starts with the text of the allowed path `/logs`, but is not below it.
        (r#"1 creat("`/logs2`", 0666) = 4<`/logs2`>"#, "writes to /logs2"),
        (r#"1 write(3<`/d/a`>, "`x`"..., 20000000) = 20000000"#, "the limit is 16 MiB"),
        ("1 ftruncate(3<`/d/a`>, 99999999999) = 0", "at most 64 MiB"),
        ("1 fallocate(3<`/d/a`>, FALLOC_FL_KEEP_SIZE|FALLOC_FL_PUNCH_HOLE, 0, 1) = 0", "PUNCH_HOLE"),
        (
            r#"1 connect(4, {sin_addr=inet_addr("`192.0.2.1`")}, 16) = -1 EINPROGRESS (In progress)"#,
            "192.0.2.1",
        ),
    ] {
        let error = recorded(line).unwrap_err();
        assert!(error.contains(cause), "{error}");
    }
    assert_eq!(recorded(r#"1 creat("`/logs/x`", 0666) = 4<`/logs/x`>"#), Ok(Vec::new()));
}

/// Replaces some bytes of `text` with other bytes of it, which tends to keep it almost valid.
fn mutated(text: &str, edits: &[(Index, Index)]) -> String {
    let mut bytes = text.as_bytes().to_vec();
    for (target, source) in edits {
        *target.get_mut(&mut bytes) = *source.get(text.as_bytes());
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    /// Three threads call `pwritev`. An interrupted call resumes just before its thread's next one, or never.
    #[test]
    fn writes_are_recovered_from_any_interleaving_and_chunking(
        name in "f[ -.0-~é\n]{0,12}",
        // Each write is (thread, buffers, offset, whether it is interrupted).
        writes in vec((0..3_usize, vec(vec(any::<u8>(), 1..20), 1..4), 0..5_000_u64, any::<bool>()), 1..20),
        chunk_bytes in 1..400_usize,
    ) {
        // Build the trace and the expected operations together. A write counts when it ends.
        let file = format!("3<{}>", hex(format!("/d/{name}")));
        let mut trace = format!("9     creat(\"{}\", 0666) = {file}\n", hex(&name));
        let name = crate::external::file_name::encode(name.as_ref());
        let mut expected = vec![Operation::Create(name.clone())];
        // The length and the operation of the interrupted call of each thread.
        let mut unfinished: [Option<(usize, Operation)>; 3] = Default::default();
        for (thread, parts, offset, is_interrupted) in writes {
            if let Some((length, write)) = unfinished[thread].take() {
                trace += &format!("{thread} <... pwritev resumed>)    = {length}\n");
                expected.push(write);
            }
            let vector: Vec<_> = parts.iter().map(|part| format!("{{iov_base=\"{}\", iov_len={}}}", hex(part), part.len())).collect();
            trace += &format!("{thread} pwritev({file}, [{}], {}, {offset}", vector.join(", "), parts.len());
            let bytes = bytes::Bytes::from(parts.concat());
            let length = bytes.len();
            let write = Operation::Write { path: name.clone(), offset, bytes, is_synchronous: false, is_mapped: false };
            if is_interrupted {
                trace += " <unfinished ...>\n";
                unfinished[thread] = Some((length, write));
            } else {
                trace += &format!(") = {length}\n");
                expected.push(write);
            }
        }
        let mut recorder = recorder();
        // Feed the trace in chunks that ignore line boundaries, as a pipe does.
        let mut lines = Lines::default();
        for chunk in trace.as_bytes().chunks(chunk_bytes) {
            lines.extend(chunk);
            while let Some(line) = lines.next_line() {
                prop_assert_eq!(recorder.record(str::from_utf8(line).unwrap()), Ok(Vec::new()));
            }
        }
        prop_assert_eq!(recorder.take_operations().unwrap().operations, expected);
    }

    /// A damaged trace never causes a panic, and an error message is neither almost empty nor a long dump.
    #[test]
    fn fuzz_exec_trace(edits in vec(any::<(Index, Index)>(), 1..6)) {
        if let Err(error) = recorded(&mutated(DUP_AND_FORK_TRACE, &edits)) {
            prop_assert!((10..400).contains(&error.len()), "{}", error);
        }
    }

    /// A program writes each answer as a line of JSON, here one with the verdict `challenge`. A damaged
    /// answer either still has that verdict or is reported as malformed.
    #[test]
    fn fuzz_exec_protocol(edits in vec(any::<(Index, Index)>(), 1..6)) {
        let line = mutated(r#"{"verdict":"challenge","token":9007199254740991,"reason":["é\u0000",-1e9]}"#, &edits);
        match Decision::parse(line.as_bytes()) {
            // A token must be exact as a double, which has 53 bits of precision.
            Ok(decision) => prop_assert!(matches!(decision.verdict, Verdict::Challenge { token } if token.0 < 1 << 53), "{}", line),
            Err(error) => prop_assert!(error.starts_with("malformed answer")),
        }
    }
}
