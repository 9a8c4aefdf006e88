//! Runs the client and the server as separate processes, and kills the server with SIGKILL.
//!
//! A child process re-runs the test that started it, and `run_if_child(start)` turns it into the example. A
//! command without a protection, such as `serve`, uses streams.
//!
//! A client's `send` records its frames in the client's directory, replacing the previous recording, and
//! `replay` sends that recording again.

use super::nodes::tcp::MAX_CONNECTIONS;
use super::process::{ERRORS, Process, run_client, run_if_child, run_to_exit, start_server};
use super::start;
use std::fs;
use std::io::Read;
use std::net::{Shutdown, TcpStream};
use std::path::Path;
use tempfile::tempdir;

/// Runs a client that must exit with the code for a refused message, and returns its output.
fn run_refused(command: &str, directory: impl AsRef<Path>, port: &str, texts: &[&str]) -> Vec<String> {
    let (code, lines) = run_to_exit(command, directory, port, texts);
    assert_eq!(code, 1, "{lines:?}");
    lines
}

#[test]
fn a_client_fails_while_idle_connections_fill_the_server_and_succeeds_afterwards() {
    run_if_child(start);
    let client = tempdir().unwrap();
    let store = tempdir().unwrap();
    let (_server, port) = start_server("serve", &store);
    let connect = |_| TcpStream::connect(format!("127.0.0.1:{port}")).unwrap();
    let mut idle: Vec<_> = (0..MAX_CONNECTIONS).map(connect).collect();
    assert_eq!(run_to_exit("send", &client, &port, &["one"]), (2, Vec::new()));

    idle[0].shutdown(Shutdown::Write).unwrap();
    idle[0].read_to_end(&mut Vec::new()).unwrap();
    assert_eq!(run_client("send", &client, &port, &["two"]), ["dispatched: echo two"]);
}

#[test]
fn a_killed_server_does_not_dispatch_replayed_frames() {
    run_if_child(start);
    let client = tempdir().unwrap();
    let store = tempdir().unwrap();

    let (server, port) = start_server("serve", &store);
    let replies = run_client("send", &client, &port, &["one", "two"]);
    assert_eq!(replies, ["dispatched: echo one", "dispatched: echo two"]);
    assert_eq!(server.kill(), ["dispatched: one", "dispatched: two"]);

    let (server, port) = start_server("serve", &store);
    let refusals = run_refused("replay", &client, &port, &[]);
    assert_eq!(refusals, ["the server refused (replay): one", "the server refused (replay): two"]);
    assert_eq!(run_client("send", &client, &port, &["three"]), ["dispatched: echo three"]);
    assert_eq!(server.kill(), ["refused (replay): one", "refused (replay): two", "dispatched: three"]);

    // As a control: without its store, the server does dispatch a recording again. The latest recording holds
    // only "three".
    let empty_store = tempdir().unwrap();
    let (server, port) = start_server("serve", &empty_store);
    run_client("replay", &client, &port, &[]);
    assert_eq!(server.kill(), ["dispatched: three"]);
}

/// The assertions hold wherever in the burst the signal arrives.
#[test]
fn a_kill_during_a_burst_causes_no_second_dispatch() {
    run_if_child(start);
    let client = tempdir().unwrap();
    let store = tempdir().unwrap();
    let texts: Vec<&str> = "a b c d e f g h i j k l m n o p q r s t u v w x".split(' ').collect();

    let (mut server, port) = start_server("serve", &store);
    let sender = Process::start("send", client.path(), &port, &texts);
    assert_eq!(server.next_line(), "dispatched: a");
    // The line that was just read, plus those printed before the kill.
    let dispatched = 1 + server.kill().len();
    sender.kill();

    let (server, port) = start_server("serve", &store);
    run_refused("replay", &client, &port, &[]);
    let lines = server.kill();
    let refused = lines.iter().take_while(|line| line.starts_with("refused")).count();
    // A message that was admitted just before the kill is refused although it was never dispatched.
    assert!(refused >= dispatched, "{dispatched} dispatched before the kill, then {lines:?}");
    let fresh: Vec<String> = texts[refused..].iter().map(|text| format!("dispatched: {text}")).collect();
    assert_eq!(lines[refused..], fresh);
}

#[test]
fn a_killed_guard_refuses_a_replay_and_accepts_the_next_message() {
    run_if_child(start);
    let client = tempdir().unwrap();
    let store = tempdir().unwrap();

    let (server, port) = start_server("guard serve", &store);
    assert_eq!(run_client("guard send", &client, &port, &["one", "two"]), ["accept: one", "accept: two"]);
    assert_eq!(run_refused("guard replay", &client, &port, &[]), ["replay: one", "replay: two"]);
    server.kill();

    let (_server, port) = start_server("guard serve", &store);
    // After a restart, the durable counter refuses old sequences with the verdict `floor`.
    assert_eq!(run_refused("guard replay", &client, &port, &[]), ["floor: one", "floor: two"]);
    assert_eq!(run_client("guard send", &client, &port, &["three"]), ["accept: three"]);
}

#[test]
fn a_damaged_store_is_logged_with_the_name_of_its_file() {
    run_if_child(start);
    for (protection, folder, topic) in [("guard", "guard", "bad-journal"), ("streams", "store", "bad-record")]
    {
        let client = tempdir().unwrap();
        let store = tempdir().unwrap();
        let (server, port) = start_server(&format!("{protection} serve"), &store);
        run_client(&format!("{protection} send"), &client, &port, &["one"]);
        server.kill();

        // Damage the journal or the only record. Records are the files without a dot in their names.
        let is_data = |name: &String| name.ends_with(".journal") || !name.contains('.');
        let files = fs::read_dir(store.path().join(folder)).unwrap().map(|file| file.unwrap().file_name());
        let record = files.map(|name| name.into_string().unwrap()).find(is_data).unwrap();
        let path = store.path().join(folder).join(&record);
        let mut bytes = fs::read(&path).unwrap();
        bytes[0] ^= 1;
        fs::write(path, bytes).unwrap();
        let (restarted_server, _) = start_server(&format!("{protection} serve"), &store);
        restarted_server.kill();
        let log = fs::read_to_string(store.path().join(ERRORS)).unwrap();
        assert!(log.lines().count() == 1 && log.contains(topic) && log.contains(&record), "{log}");
    }
}

#[test]
fn a_fork_and_an_unavailable_stream_are_logged_in_plain_words() {
    run_if_child(start);
    let store = tempdir().unwrap();
    let log = || fs::read_to_string(store.path().join(ERRORS)).unwrap();
    // Each new client has the same key and an empty store, so it signs sequence 0.
    let (server, port) = start_server("serve", &store);
    run_client("send", tempdir().unwrap(), &port, &["one"]);
    assert_eq!(run_refused("send", tempdir().unwrap(), &port, &["two"]), ["the server refused (fork): two"]);
    server.kill();
    assert!(log().contains("two different transactions with sequence 0 topic=\"fork\""), "{}", log());

    // Damage the record (the file without a dot in its name), which makes the stream unavailable.
    for file in fs::read_dir(store.path().join("store")).unwrap().map(|file| file.unwrap()) {
        if !file.file_name().to_str().unwrap().contains('.') {
            fs::write(file.path(), "damaged").unwrap();
        }
    }
    let (server, port) = start_server("serve", &store);
    let texts = ["three"; 30];
    run_refused("send", tempdir().unwrap(), &port, &texts);
    server.kill();
    // The log allows 10 events per topic and minute, so some of the refusals are suppressed.
    let logged_refusals = log().matches("topic=\"stream-unavailable\" record=").count();
    assert!((10..texts.len()).contains(&logged_refusals), "{}", log());
}

#[test]
fn a_registry_handles_simultaneous_submissions_once() {
    run_if_child(start);
    let client = tempdir().unwrap();
    let directory = tempdir().unwrap();
    let (server, port) = start_server("registry serve", &directory);
    // The client submits each message on four connections at once.
    let duplicate = "already-received: one";
    assert_eq!(
        run_client("registry send", &client, &port, &["one"]),
        ["accept: one", duplicate, duplicate, duplicate]
    );
    assert_eq!(run_refused("registry replay", &client, &port, &[]), [duplicate; 4]);
    assert_eq!(server.kill(), ["handled: one"]);
}

#[test]
fn the_receipt_of_the_first_attempt_arrives_while_a_slow_handler_runs() {
    run_if_child(start);
    let client = tempdir().unwrap();
    let directory = tempdir().unwrap();
    let (mut server, port) = start_server("receipts serve", &directory);
    let lines = run_client("receipts send", &client, &port, &["one"]);
    assert_eq!(lines, ["introduced to the server", "acknowledged on attempt 1: one"]);
    assert_eq!(server.next_line(), "handling: one");
    assert!(server.kill().is_empty(), "the handler has not ended");
}
