//! Tests that sockets within a node are permitted, and that all others end the run.

use super::{RESERVED_PORT, encoded, recorded, recorder};

const PORT: u16 = 7;
const OTHER_PORT: u16 = 8;
/// Lets the kernel choose.
const ANY_PORT: u16 = 0;
const CLIENT_PORT: u16 = 40_000;

/// A loopback address as strace prints it.
fn tcp(port: u16) -> String {
    format!(r#"{{sa_family=AF_INET, sin_port=htons({port}), sin_addr=inet_addr("`127.0.0.1`")}}"#)
}

/// The address of a socket file as strace prints it.
fn unix(path: &str) -> String {
    format!(r#"{{sa_family=AF_UNIX, sun_path="`{path}`"}}"#)
}

fn connect(address: &str, result: &str) -> String {
    format!("1 connect(5<`socket:[5]`>, {address}, 16) = {result}\n")
}

fn bind(address: &str) -> String {
    format!("2 bind(4<`socket:[4]`>, {address}, 16) = 0\n")
}

const IN_PROGRESS: &str = "-1 EINPROGRESS (Operation now in progress)";
const REFUSED: &str = "-1 ECONNREFUSED (Connection refused)";

#[test]
fn a_connection_that_stays_within_the_node_is_permitted() {
    let chosen = format!("{}2 getsockname(4<`socket:[4]`>, {}, [16]) = 0\n", bind(&tcp(ANY_PORT)), tcp(PORT));
    for trace in [
        bind(&tcp(PORT)) + &connect(&tcp(PORT), "0"),
        // The kernel chose the port, and `getsockname` revealed it.
        chosen + &connect(&tcp(PORT), "0"),
        // The node's own server was about to start.
        connect(&tcp(PORT), IN_PROGRESS) + &bind(&tcp(PORT)),
        connect(&tcp(PORT), REFUSED) + &bind(&tcp(PORT)),
        // The port that replaces `{port}` in the program's command line is always permitted.
        connect(&tcp(RESERVED_PORT), "0"),
    ] {
        assert_eq!(recorded(&trace), Ok(Vec::new()), "{trace}");
    }
}

#[test]
fn a_port_that_the_node_has_not_bound_ends_the_run() {
    for result in ["0", IN_PROGRESS, REFUSED] {
        let error = recorded(&(bind(&tcp(OTHER_PORT)) + &connect(&tcp(PORT), result))).unwrap_err();
        assert!(error.contains("connect localhost:7"), "{error}");
    }
}

#[test]
fn another_host_ends_the_run_even_on_a_port_that_the_node_has_bound() {
    let remote = tcp(PORT).replace("127.0.0.1", "192.0.2.1");
    assert!(recorded(&(bind(&tcp(PORT)) + &connect(&remote, "0"))).unwrap_err().contains("192.0.2.1"));
}

#[test]
fn a_socket_file_is_not_part_of_the_disk_and_must_be_private() {
    // The relative path `s` is `/d/s`. Creating, using and removing this socket records no file operation.
    let trace = bind(&unix("s")) + &connect(&unix("/d/s"), "0") + r#"2 unlink("`s`") = 0"#;
    assert_eq!(recorded(&trace), Ok(Vec::new()));
    assert!(recorded(&bind(&unix("/run/s"))).unwrap_err().contains("outside its working directory"));
}

#[test]
fn a_socket_on_an_allowed_path_is_reported_as_an_outside_server() {
    let mut recorder = recorder();
    recorder.record(&encoded(&connect(&unix("/logs/s"), "0"))).unwrap();
    assert_eq!(recorder.take_operations().unwrap().outside_server.as_deref(), Some("/logs/s"));
}

#[test]
fn a_reply_is_ordered_among_the_file_operations() {
    let trace = format!(
        r#"1 creat("`log`", 0666) = 3<`/d/log`>
        1 accept4(4<`socket:[4]`>, {}, [128 => 16], SOCK_CLOEXEC) = 6<`socket:[6]`>
        1 write(3<`/d/log`>, "`x`", 1) = 1
        1 sendto(6<`socket:[6]`>, "`OK`", 2, 0, NULL, 0) = 2
        1 fsync(3<`/d/log`>) = 0"#,
        tcp(CLIENT_PORT)
    );
    let mut recorder = recorder();
    for line in trace.lines() {
        recorder.record(&encoded(line)).unwrap();
    }
    let batch = recorder.take_operations().unwrap();
    // The reply follows the creation and the write, and precedes the fsync.
    assert_eq!(batch.reply_positions[&CLIENT_PORT], 2);
    assert_eq!(batch.operations.len(), 3);
}
