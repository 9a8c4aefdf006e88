//! Sockets within a node are permitted, and all others end the run.

use super::{encoded, recorded, recorder};

fn tcp(port: u16) -> String {
    format!(r#"{{sa_family=AF_INET, sin_port=htons({port}), sin_addr=inet_addr("`127.0.0.1`")}}"#)
}

fn connect(address: &str, result: &str) -> String {
    format!("1 connect(5<`socket:[5]`>, {address}, 16) = {result}\n")
}

fn bind(address: &str) -> String {
    format!("2 bind(4<`socket:[4]`>, {address}, 16) = 0\n")
}

const IN_PROGRESS: &str = "-1 EINPROGRESS (Operation now in progress)";

#[test]
fn a_port_is_permitted_only_if_the_node_has_bound_it() {
    let chosen = format!("{}2 getsockname(4<`socket:[4]`>, {}, [16]) = 0\n", bind(&tcp(0)), tcp(7));
    for trace in [
        bind(&tcp(7)) + &connect(&tcp(7), "0"),
        chosen + &connect(&tcp(7), "0"),
        connect(&tcp(7), IN_PROGRESS) + &bind(&tcp(7)),
        connect(&tcp(7), "-1 ECONNREFUSED (Connection refused)"),
        connect(&tcp(20_000), "0"),
    ] {
        assert_eq!(recorded(&trace), Ok(Vec::new()), "{trace}");
    }
    for result in ["0", IN_PROGRESS] {
        let error = recorded(&(bind(&tcp(8)) + &connect(&tcp(7), result))).unwrap_err();
        assert!(error.contains("connect localhost:7"), "{error}");
    }
    let remote = tcp(7).replace("127.0.0.1", "192.0.2.1");
    assert!(recorded(&(bind(&tcp(7)) + &connect(&remote, "0"))).unwrap_err().contains("192.0.2.1"));
}

#[test]
fn a_socket_file_is_not_part_of_the_disk_and_must_be_private() {
    let unix = |path: &str| format!(r#"{{sa_family=AF_UNIX, sun_path="`{path}`"}}"#);
    let trace = bind(&unix("s")) + &connect(&unix("/d/s"), "0") + r#"2 unlink("`s`") = 0"#;
    assert_eq!(recorded(&trace), Ok(Vec::new()));
    assert!(recorded(&bind(&unix("/run/s"))).unwrap_err().contains("outside its working directory"));

    let mut recorder = recorder();
    recorder.record(&encoded(&connect(&unix("/logs/s"), "0"))).unwrap();
    assert_eq!(recorder.take_operations().unwrap().outside_server.as_deref(), Some("/logs/s"));
}

#[test]
fn a_reply_has_its_place_among_the_file_operations() {
    let trace = format!(
        r#"1 creat("`log`", 0666) = 3<`/d/log`>
        1 accept4(4<`socket:[4]`>, {}, [128 => 16], SOCK_CLOEXEC) = 6<`socket:[6]`>
        1 write(3<`/d/log`>, "`x`", 1) = 1
        1 sendto(6<`socket:[6]`>, "`OK`", 2, 0, NULL, 0) = 2
        1 fsync(3<`/d/log`>) = 0"#,
        tcp(40_000)
    );
    let mut recorder = recorder();
    for line in trace.lines() {
        recorder.record(&encoded(line)).unwrap();
    }
    let batch = recorder.take_operations().unwrap();
    assert_eq!((batch.replies[&40_000], batch.operations.len()), (2, 3));
}
