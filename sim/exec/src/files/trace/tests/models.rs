//! Tests how the recorder models links, copies, mappings and flushes.

use super::{OPEN, encoded, recorded, recorder};
use crate::files::operation::Operation;

#[test]
fn an_msync_flushes_the_pages_that_it_names_wherever_they_have_moved() {
    let trace = "1 ftruncate(3<`/d/a`>, 20000) = 0
        1 mmap(NULL, 8192, PROT_READ, MAP_SHARED, 3<`/d/a`>, 0x1000) = 0x10000
        1 msync(0x11000, 1, MS_SYNC) = 0
        1 mremap(0x10000, 8192, 16384, MREMAP_MAYMOVE) = 0x50000
        1 msync(0x53000, 4096, MS_SYNC) = 0
        1 mmap(0x50000, 4096, PROT_READ, MAP_PRIVATE|MAP_FIXED|MAP_ANONYMOUS, -1, 0) = 0x50000
        1 msync(0x50000, 8192, MS_SYNC) = 0
        1 fork() = 2
        2 mmap(NULL, 20000, PROT_READ, MAP_SHARED, 3<`/d/a`>, 0) = 0x50000
        2 msync(0x50000, 20000, MS_SYNC) = 0
        1 msync(0x50000, 4096, MS_SYNC) = 0";
    let expected = [
        "resize a to 20000 B",
        // The second page of a mapping that starts at offset 4096.
        "msync a (4096 B at 8192)",
        // The fourth page of the moved mapping, cut off at the end of the file.
        "msync a (3616 B at 16384)",
        // Anonymous memory has replaced the first page, so only the second is flushed.
        "msync a (4096 B at 8192)",
        // The child flushes the whole file. The parent's first page is still anonymous, and flushes nothing.
        "fdatasync a",
    ];
    assert_eq!(recorded(trace).unwrap(), expected);
}

#[test]
fn calls_that_only_look_like_flushes_make_nothing_durable() {
    let trace = r#"1 sync_file_range(3<`/d/a`>, 0, 0, SYNC_FILE_RANGE_WRITE) = 0 (INJECTED)
        1 openat(AT_FDCWD<`/d`>, "`.`", O_RDONLY|O_PATH) = 4<`/d`>
        1 fsync(4<`/d`>) = 0 (INJECTED)
        1 syncfs(4<`/d`>) = 0 (INJECTED)
        1 mmap(NULL, 1, PROT_READ, MAP_SHARED, 3<`/d/a`>, 0) = 0x1000
        1 msync(0x1000, 1, MS_ASYNC) = 0
        1 mmap(NULL, 1, PROT_READ, MAP_PRIVATE, 3<`/d/a`>, 0) = 0x2000
        1 msync(0x2000, 1, MS_SYNC) = 0
        1 openat(AT_FDCWD<`/d`>, "`a`", O_RDONLY) = 5<`/d/a`>
        1 mmap(NULL, 1, PROT_READ, MAP_SHARED, 5<`/d/a`>, 0) = 0x3000
        1 msync(0x3000, 1, MS_SYNC) = 0"#;
    let steps = recorded(trace).unwrap();
    // The six are `sync_file_range`, two flushes of an `O_PATH` descriptor, and three msyncs: an asynchronous
    // one, one of a private mapping and one of a read-only file.
    assert_eq!(steps.len(), 6);
    assert!(steps.iter().all(|step| step.ends_with("is not flushed")), "{steps:?}");
}

#[test]
fn syncfs_flushes_everything_through_any_descriptor_of_the_file_system() {
    assert_eq!(recorded("1 syncfs(4<`/`>) = 0").unwrap(), ["fsync a", "fsync ./"]);
    assert!(recorded("1 syncfs(4<`pipe:[9]`>) = 0").unwrap().is_empty());
}

#[test]
fn a_descriptor_follows_its_file_to_another_link() {
    let trace = r#"1 link("`a`", "`b`") = 0
        1 rename("`a`", "`b`") = 0
        1 unlink("`a`") = 0
        1 write(3<`/d/a`>(deleted), "`x`", 1) = 1
        1 fsync(3<`/d/a`>(deleted)) = 0"#;
    // The rename does nothing, because both names refer to the same file.
    assert_eq!(recorded(trace).unwrap(), ["link a to b", "unlink a", "write b (1 B at 0)", "fsync b"]);
}

#[test]
fn an_unnamed_file_is_kept_only_if_it_is_linked() {
    let trace = r#"1 openat(AT_FDCWD<`/d`>, "`.`", O_RDWR|O_TMPFILE, 0600) = 4<`/d/#7`>(deleted)
        1 write(4<`/d/#7`>(deleted), "`x`", 1) = 1
        1 linkat(AT_FDCWD<`/d`>, "`/proc/self/fd/4`", AT_FDCWD<`/d`>, "`b`", AT_SYMLINK_FOLLOW) = 0
        1 fsync(4<`/d/#7`>(deleted)) = 0
        1 close(0x4) = 0
        1 openat(AT_FDCWD<`/d`>, "`.`", O_RDWR|O_TMPFILE, 0600) = 4<`/d/#8`>(deleted)
        1 close(0x4) = 0"#;
    let expected = [
        "create /unnamed-1",
        "write /unnamed-1 (1 B at 0)",
        "rename /unnamed-1 to b",
        "fsync b",
        "create /unnamed-2",
        "unlink /unnamed-2",
    ];
    assert_eq!(recorded(trace).unwrap(), expected);
}

#[test]
fn copies_take_their_bytes_from_the_source_and_move_only_implicit_offsets() {
    let trace = r#"1 pwrite64(3<`/d/a`>, "`abcdef`", 6, 0) = 6
        1 creat("`b`", 0666) = 4<`/d/b`>
        1 preadv2(0x3, 0x7f00, 0x1, 0xffffffffffffffff, 0, 0) = 0x1
        1 copy_file_range(3<`/d/a`>, NULL, 4<`/d/b`>, [7], 2, 0) = 2
        1 sendfile(4<`/d/b`>, 3<`/d/a`>, [0] => [1], 1) = 1
        1 sendfile(4<`/d/b`>, 3<`/d/a`>, NULL, 99) = 3"#;
    let mut recorder = recorder();
    for line in [OPEN].into_iter().chain(trace.lines()) {
        recorder.record(&encoded(line)).unwrap();
    }
    let operations = recorder.take_operations().unwrap().operations;
    let writes = operations.iter().filter_map(|operation| match operation {
        Operation::Write { path, offset, bytes, .. } if path == "b" => Some((*offset, &bytes[..])),
        _ => None,
    });
    // Each pair is an offset in `b` and the bytes written there. Before the copies, `preadv2` reads one byte
    // of `a` at position -1, which means the current offset, and so moves that offset to 1.
    let expected = [
        // This copy moves the offset of `a` to 3. It names position 7 of `b`, whose offset stays at 0.
        (7, &b"bc"[..]),
        // This copy names position 0 of `a`, whose offset stays at 3. It moves the offset of `b` to 1.
        (0, b"a"),
        // This copy uses the offsets of both files.
        (1, b"def"),
    ];
    assert_eq!(Vec::from_iter(writes), expected);
}

#[test]
fn output_that_is_written_again_after_a_failure_counts_once() {
    let trace = r#"1 pwritev2(1<`pipe:[1]`>, [{iov_base="`a`", iov_len=1}], 1, -1, RWF_NOWAIT) = -1 EAGAIN (Try again)
        1 pwritev2(1<`pipe:[1]`>, [{iov_base="`abc`", iov_len=3}], 1, -1, RWF_NOWAIT <unfinished ...>
        1 <... pwritev2 resumed>) = 1
        1 write(1<`pipe:[1]`>, "`bcd`", 3) = 3"#;
    let mut recorder = recorder();
    let output: Vec<u8> = trace.lines().flat_map(|line| recorder.record(&encoded(line)).unwrap()).collect();
    // The first write fails, the second writes only "a", and the third repeats "bc".
    assert_eq!(output, b"abcd");
}

#[test]
fn state_that_the_simulation_cannot_follow_ends_the_run() {
    for (line, cause) in [
        ("1 shmget(0x2a, 4096, IPC_CREAT|0600) = 5", "uses shmget"),
        (r#"1 mq_open("`q`", O_RDWR) = 4"#, "uses mq_open"),
        ("1 syscall_0x1cf(0x3, 0, 0, 0, 0, 0) = 0", "uses setxattrat"),
        (r#"1 sendto(4, "`x`", 1, 0, {sa_family=AF_UNIX, sun_path="`/s`"}, 5) = 1"#, "sendto /s"),
        (r#"1 link("`a`", "`/logs/a`") = 0"#, "a link out of"),
        ("1 splice(5<`pipe:[2]`>, NULL, 3<`/d/a`>, NULL, 9, 0) = 9", "splice from a pipe"),
    ] {
        let error = recorded(line).unwrap_err();
        assert!(error.contains(cause), "{error}");
    }
}

#[test]
fn a_full_real_disk_ends_the_run_with_advice_to_set_tmpdir() {
    let failed_write = r#"1 write(3<`/d/a`>, "`xy`", 2) = -1 ENOSPC (No space left on device)"#;
    let short_write = r#"1 write(3<`/d/a`>, "`xy`", 2) = 1"#;
    for line in [failed_write, short_write] {
        let error = recorded(line).unwrap_err();
        assert!(error.contains("TMPDIR"), "{error}");
    }
}

#[test]
fn a_private_object_a_connected_socket_and_netlink_are_permitted() {
    for line in [
        "1 shmget(IPC_PRIVATE, 4096, IPC_CREAT|0600) = 5",
        r#"1 sendto(4, "`x`", 1, 0, NULL, 0) = 1"#,
        r#"1 sendto(4, "`x`", 1, 0, {sa_family=AF_NETLINK, nl_pid=0, nl_groups=00000000}, 12) = 1"#,
    ] {
        assert_eq!(recorded(line), Ok(Vec::new()));
    }
}
