//! `groundhog judge`: recorded traffic in, answers out.

use crate::common::{command, err, out};
use std::io::Write;
use std::process::{Output, Stdio};

/// What the command answers to a recording.
fn judge(arguments: &[&str], recording: &str) -> Output {
    let mut judge = command(&["judge"]);
    judge.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut judge = judge.spawn().expect("the command runs");
    // Who is strict does not read to the end.
    let _ = judge.stdin.take().expect("it is piped").write_all(recording.as_bytes());
    judge.wait_with_output().expect("it ends")
}

fn submit(at_ms: u64, id: &str, expires_at: u64, more: &str) -> String {
    format!(
        r#"{{"at_ms": {at_ms}, "do": "submit", "connection": 1, "id": "{id}", "expires_at": {expires_at}{more}}}"#
    ) + "\n"
}

/// The answers without their braces, one a line.
fn answers(output: &Output) -> Vec<String> {
    out(output).lines().map(|line| line.trim_matches(['{', '}']).replace('"', "")).collect()
}

#[test]
fn each_line_gets_its_answer_in_order_though_one_takes_longer() {
    let recording = [
        r#"{"at_ms": 0, "do": "config", "max_entries": 2, "when_rejected": "release", "name": "server"}"#,
        "\n",
        &submit(0, "slow", 60, r#", "handler": "reject", "handler_ms": 5000"#),
        &submit(1_000, "slow", 60, ""),
        &submit(2_000, "forged", 60, r#", "authentic": false"#),
        &submit(2_000, "old", 1, ""),
        &submit(2_000, "far", 1_803, ""),
        &submit(3_000, "new", 60, r#", "handler": "accept""#),
        &submit(4_000, "newer", 60, ""),
        &submit(6_000, "slow", 60, r#", "handler": "panic""#),
        r#"{"at_ms": 7000, "do": "restart"}"#,
        "\n",
        &submit(8_000, "new", 60, ""),
    ]
    .concat();
    let output = judge(&["registry"], &recording);
    let verdicts = [
        "done",
        "rejected",
        "already-received",
        "invalid",
        "expired",
        "too-far",
        "accept",
        "full",
        "rejected",
        "done",
        "accept",
    ];
    let expected = verdicts.iter().zip(1..).map(|(verdict, line)| format!("line:{line},verdict:{verdict}"));
    assert_eq!(answers(&output), expected.collect::<Vec<_>>());
    assert_eq!((output.status.code(), err(&output)), (Some(0), String::new()));
}

#[test]
fn a_clock_that_steps_back_is_noted_and_judged_as_it_is() {
    let recording =
        [submit(10_000, "a", 11, ""), submit(12_000, "b", 60, ""), submit(10_500, "a", 11, "")].concat();
    let output = judge(&["registry"], &recording);
    assert_eq!(answers(&output)[2], "line:3,verdict:accept,clock_stepped_back_ms:1500");
    assert_eq!(output.status.code(), Some(0));
}

#[test]
fn what_cannot_be_read_is_answered_and_the_rest_is_judged_unless_it_is_to_be_strict() {
    let recording = [
        submit(0, "a", 60, r#", "expires": 3"#),
        "not JSON\n".to_owned(),
        "\n".to_owned(),
        r#"{"do": "restart"}"#.to_owned() + "\n",
        r#"{"at_ms": 0, "do": "resubmit"}"#.to_owned() + "\n",
        submit(0, "a", 60, ""),
        r#"{"at_ms": 0, "do": "config"}"#.to_owned(),
    ]
    .concat();
    let output = judge(&["registry"], &recording);
    let told = answers(&output);
    for (place, part) in [
        (0, "line:1,verdict:malformed,error:unknown field `expires`; did you mean `expires_at`?"),
        (1, "line:2,verdict:malformed,error:not a JSON object: "),
        (2, "line:4,verdict:malformed,error:missing field `at_ms`"),
        (3, "line:5,verdict:malformed,error:`do`: unknown action `resubmit`"),
        (4, "line:6,verdict:accept"),
        (5, "line:7,verdict:malformed,error:`config` must be the first record"),
    ] {
        assert!(told[place].starts_with(part), "{told:#?}");
    }
    assert_eq!((told.len(), output.status.code()), (6, Some(2)));
    assert!(
        err(&output).starts_with("error: 5 of 6 lines cannot be judged. The first is line 1: "),
        "{output:?}"
    );
    let strict = judge(&["registry", "--strict"], &recording);
    assert_eq!((answers(&strict).len(), strict.status.code()), (1, Some(2)));
}

#[test]
fn without_the_limits_that_the_first_line_was_to_say_nothing_is_judged() {
    let more = submit(0, "a", 60, "");
    for (first, lines) in [
        (r#"{"at_ms": 0, "do": "config", "max_entries": 1,}"#, 1),
        (r#"{"at_ms": 0, "do": "Config"}"#, 2),
        (r#"{"at_ms": 0, "do": "confgi"}"#, 1),
        (r#"{"at_ms": 0, "do": "config", "max_entries": "many"}"#, 1),
        ("\u{feff}{\"at_ms\": 0, \"do\": \"config\"}", 2),
        (r#"{"at_ms": 0, "at_ms": 1, "do": "restart"}"#, 2),
    ] {
        let output = judge(&["registry"], &format!("{first}\n{more}"));
        assert_eq!(answers(&output).len(), lines, "{first}: {}", out(&output));
    }
    let without_a_name = judge(&["registry", "--strict"], &submit(0, "a", 60, r#", "": 1"#));
    assert!(out(&without_a_name).contains("unknown field ``"), "{}", out(&without_a_name));
}

#[test]
fn a_node_starts_again_when_the_recording_says_so_and_not_with_the_next_line() {
    let recording = r#"{"at_ms": 10000000, "do": "receive", "from": "b", "sequence": 5, "stamp_ms": 10000000}
{"at_ms": 10000000, "do": "restart"}
{"at_ms": 20000000, "do": "receive", "from": "b", "sequence": 1, "stamp_ms": 20000000}
"#;
    let between = r#"{"at_ms": 10000000, "do": "cleanup"}"#;
    let with_more = recording.replacen("\n{\"at_ms\": 2", &format!("\n{between}\n{{\"at_ms\": 2"), 1);
    let verdict =
        |recording: &str| answers(&judge(&["guard"], recording)).pop().expect("an answer")[7..].to_owned();
    assert_eq!(
        (verdict(recording), verdict(&with_more)),
        ("verdict:accept".to_owned(), "verdict:accept".to_owned())
    );
}

#[test]
fn a_peer_may_have_any_name_and_has_a_record_only_once_it_was_heard_of() {
    let streams = ["inbox", "bob"].map(|name| {
        let admit = r#"{"at_ms": 0, "do": "admit", "origin": "bob", "destination": "me", "class": "control", "sequence": 0, "digest": "a", "stamp_ms": 0}
"#;
        let recording = [r#"{"at_ms": 0, "do": "connect", "peer": "bob"}"#, "\n", admit, admit].concat();
        answers(&judge(&["streams"], &recording.replace("bob", name)))
    });
    assert_eq!(streams[0], streams[1]);
    assert_eq!(streams[0][2], "line:3,verdict:replay,dispatch:false");
    let ghost = judge(&["guard"], r#"{"at_ms": 0, "do": "corrupt", "from": "ghost"}"#);
    assert_eq!(answers(&ghost), ["line:1,verdict:refused,reason:no-record"]);
}

#[test]
fn a_process_that_ends_answers_nobody() {
    let recording = [
        submit(0, "a", 60, r#", "handler_ms": 5000"#),
        r#"{"at_ms": 1000, "do": "restart"}"#.to_owned() + "\n",
        submit(1_000, "b", 60, r#", "handler_ms": 5000"#),
    ]
    .concat();
    let expected = ["line:1,verdict:unanswered", "line:2,verdict:done", "line:3,verdict:accept"];
    assert_eq!(answers(&judge(&["registry"], &recording)), expected);
}

#[test]
fn a_summary_counts_every_verdict_by_connection_however_long_their_names_are() {
    let mut recording: String = (0..3).map(|_| submit(0, "a", 60, "")).collect();
    let name = "ab".repeat(32);
    recording += &submit(0, "a", 60, "").replace("\"connection\": 1", &format!("\"connection\": \"{name}\""));
    let output = out(&judge(&["registry", "--summary"], &recording));
    let cells: Vec<Vec<&str>> = output.lines().map(|line| line.split_whitespace().collect()).collect();
    let shortened = format!("{}...", &name[..45]);
    let expected = [
        vec!["connection", "verdict", "answers"],
        vec!["1", "accept", "1"],
        vec!["already-received", "2"],
        vec![&shortened, "already-received", "1"],
        vec!["all", "accept", "1"],
        vec!["already-received", "3"],
    ];
    assert_eq!(cells, expected);
}

#[test]
fn a_summary_counts_what_became_due_and_says_where_there_is_nothing_to_count() {
    let given_up = r#"{"at_ms": 0, "do": "send", "to": "bob", "message": "a"}
{"at_ms": 99000, "do": "tick"}
"#;
    let output = out(&judge(&["receipts", "--summary"], given_up));
    let words: Vec<&str> = output.split_whitespace().skip(3).collect();
    assert_eq!(words, ["-", "sent", "3", "timed-out", "1", "all", "sent", "3", "timed-out", "1"]);
    let output = judge(&["guard", "--summary"], r#"{"at_ms": 0, "do": "restart"}"#);
    assert_eq!(out(&output), "No record needs a verdict.\n");
    let output = judge(&["guard"], "");
    assert_eq!(
        (output.status.code(), &*err(&output)),
        (Some(2), "error: the log contains no JSON records\n")
    );
}

#[test]
fn an_error_names_the_field_and_whatever_a_line_may_say() {
    for (line, expected) in [
        (
            submit(0, "a", 1_767_225_600_000, ""),
            "`expires_at`: invalid value: integer `1767225600000`, expected u32",
        ),
        (act(0, r#""reboot""#), "expected one of `submit`, `config`, `restart`, `power-loss`"),
    ] {
        let output = judge(&["registry"], &line);
        assert!(out(&output).contains(expected), "{}", out(&output));
    }
}

/// A transaction from alice to this node over her connection.
fn admit(at_ms: u64, sequence: u64, digest: &str, more: &str) -> String {
    let stream = r#""origin": "alice", "destination": "me", "class": "e2e""#;
    format!(
        r#"{{"at_ms": {at_ms}, "do": "admit", {stream}, "sequence": {sequence}, "digest": "{digest}", "stamp_ms": 1000{more}}}"#
    ) + "\n"
}

fn act(at_ms: u64, act: &str) -> String {
    format!(r#"{{"at_ms": {at_ms}, "do": {act}}}"#) + "\n"
}

#[test]
fn streams_admit_what_is_new_and_remember_it_through_a_power_loss() {
    let of_alice = r#""origin": "alice", "destination": "me", "class": "e2e""#;
    let steps = [
        (admit(1_000, 7, "a", ""), "refused,reason:not-connected"),
        (act(1_000, r#""connect", "peer": "alice""#), "done"),
        (admit(1_000, 7, "a", ""), "first,dispatch:true"),
        (admit(1_000, 9, "b", ""), "advance,dispatch:true"),
        (admit(1_000, 8, "c", ""), "late,dispatch:true"),
        (admit(1_100, 9, "b", ""), "replay,dispatch:false"),
        (admit(1_100, 9, "other", ""), "fork,dispatch:false"),
        (act(1_200, r#""power-loss""#), "done"),
        (act(1_200, r#""connect", "peer": "alice""#), "done"),
        (admit(1_200, 7, "a", ""), "replay,dispatch:false"),
        (act(1_300, r#""fail-flush""#), "done"),
        (admit(1_300, 10, "d", ""), "refused,reason:persistence"),
        (admit(1_300, 10, "d", ""), "advance,dispatch:true"),
        (admit(1_400, 11, "mail", r#", "via": "inbox""#), "advance,dispatch:true"),
        (admit(1_500, 11, "mail", r#", "via": "inbox""#), "redelivered,dispatch:true"),
        (act(1_600, &format!(r#""taken", {of_alice}, "sequence": 11"#)), "taken"),
        (act(1_600, &format!(r#""taken", {of_alice}, "sequence": 11"#)), "refused,reason:not-in-custody"),
        (
            act(1_700, r#""reserve", "destination": "alice", "class": "control", "count": 3"#),
            "reserved,first:0,last:2",
        ),
        (act(1_800, &format!(r#""corrupt", {of_alice}"#)), "done"),
        (act(1_800, r#""restart""#), "done"),
        (act(1_800, r#""connect", "peer": "alice""#), "done"),
        (admit(1_900, 12, "e", ""), "refused,reason:stream-unavailable"),
        (act(1_900, &format!(r#""clear", {of_alice}"#)), "done"),
        (act(1_900, r#""restart""#), "done"),
        (act(1_900, r#""connect", "peer": "alice""#), "done"),
        (admit(2_000, 12, "e", ""), "first,dispatch:true"),
        (admit(9_999_000, 13, "f", ""), "refused,reason:expired"),
    ];
    let recording: String = steps.iter().map(|(line, _)| line.as_str()).collect();
    let output = judge(&["streams"], &recording);
    let expected = steps.iter().zip(1..).map(|((_, told), line)| format!("line:{line},verdict:{told}"));
    assert_eq!(answers(&output), expected.collect::<Vec<_>>(), "{}", err(&output));
}

/// What the documentation shows.
#[test]
fn a_device_answers_a_copy_again_and_sends_again_what_has_no_receipt() {
    let recording = r#"{"at_ms": 0, "do": "receive", "from": "bob", "message": "hello", "attempt": 1}
{"at_ms": 40, "do": "receive", "from": "bob", "message": "hello", "attempt": 1}
{"at_ms": 100, "do": "send", "to": "bob", "message": "welcome"}
{"at_ms": 12100, "do": "tick"}
{"at_ms": 12160, "do": "receipt", "message": "welcome", "attempt": 1}
{"at_ms": 12180, "do": "receipt", "message": "welcome", "attempt": 2}
"#;
    let output = judge(&["receipts"], recording);
    let expected = [
        "line:1,verdict:recorded",
        "line:2,verdict:duplicate",
        "line:3,verdict:sent",
        "line:4,verdict:sent,message:welcome,attempt:2",
        "line:5,verdict:refused,reason:nobody-waits",
        "line:6,verdict:acknowledged",
    ];
    assert_eq!((answers(&output), output.status.code()), (expected.map(str::to_owned).to_vec(), Some(0)));
}

#[test]
fn what_became_due_since_the_line_before_is_told_with_the_next() {
    let recording = r#"{"at_ms": 0, "do": "config", "waits": 1, "seen_capacity": 1}
{"at_ms": 0, "do": "send", "to": "bob", "message": "a"}
{"at_ms": 0, "do": "send", "to": "bob", "message": "b"}
{"at_ms": 37000, "do": "receive", "from": "bob", "message": "c", "attempt": 1}
{"at_ms": 37000, "do": "tick"}
{"at_ms": 37000, "do": "receive", "from": "eve", "message": "c", "attempt": 1}
{"at_ms": 37000, "do": "receive", "from": "bob", "message": "c", "attempt": 1}
{"at_ms": 37000, "do": "restart"}
{"at_ms": 37000, "do": "receive", "from": "bob", "message": "c", "attempt": 1}
"#;
    let also = r"also:[{verdict:sent,message:a,attempt:2},{verdict:sent,message:a,attempt:3},{verdict:timed-out,message:a,attempts:3}]";
    let expected = [
        "line:1,verdict:done",
        "line:2,verdict:sent",
        "line:3,verdict:refused,reason:waits-full,limit:1",
        &format!("line:4,verdict:recorded,{also}"),
        "line:5,verdict:done",
        "line:6,verdict:recorded",
        "line:7,verdict:recorded",
        "line:8,verdict:done",
        "line:9,verdict:recorded",
    ];
    assert_eq!(answers(&judge(&["receipts"], recording)), expected);
}

/// A receiver restarts between two messages, and hears the first one again; then its disk fails once, and a record is damaged.
#[test]
fn a_guard_refuses_copies_over_a_restart_and_blames_nobody_for_its_own_disk() {
    let receive = |at_ms: u64, sequence: u64| {
        format!(
            r#"{{"at_ms": {at_ms}, "do": "receive", "from": "alice", "sequence": {sequence}, "stamp_ms": {at_ms}}}"#
        )
    };
    let act = |at_ms: u64, act: &str| format!(r#"{{"at_ms": {at_ms}, "do": {act}}}"#);
    let recording = [
        act(1_000_000, r#""config", "max_age_ms": 300000, "name": "bob""#),
        receive(1_000_000, 41),
        receive(1_000_000, 41),
        act(1_000_000, r#""power-loss""#),
        receive(1_001_000, 41),
        act(1_001_000, r#""fail-flush""#),
        receive(1_001_000, 42),
        receive(1_001_000, 42),
        receive(1_001_000, 40).replace("1001000}", "701000}"),
        receive(1_001_000, 50).replace("1001000}", "700999}"),
        receive(1_001_000, 50).replace("1001000}", "1301001}"),
        receive(1_001_000, 1).replace("alice", "bob"),
        act(1_001_000, r#""send", "count": 3"#),
        act(1_001_000, r#""corrupt", "from": "alice""#),
        act(1_001_000, r#""restart""#),
        act(1_001_000, r#""send", "count": 1"#),
        receive(1_601_000, 43),
        receive(1_601_001, 43),
        act(5_201_001, r#""cleanup""#),
        receive(5_201_001, 43),
        receive(5_201_001, 44).replace("}", r#", "regime": "durable"}"#),
    ]
    .join("\n");
    let output = judge(&["guard"], &recording);
    let reject = |reason| format!("reject,reason:{reason},scored:false");
    let expected = [
        "done".to_owned(),
        "accept".to_owned(),
        reject("replay"),
        "done".to_owned(),
        reject("floor"),
        "done".to_owned(),
        reject("not-durable"),
        "accept".to_owned(),
        reject("floor"),
        reject("stale"),
        reject("future"),
        reject("own"),
        "issued,first:1,last:3".to_owned(),
        "done".to_owned(),
        "done".to_owned(),
        "issued,first:1001,last:1001".to_owned(),
        reject("quarantined"),
        "accept".to_owned(),
        "done".to_owned(),
        "accept".to_owned(),
        reject("quarantined"),
    ];
    let expected = expected.iter().zip(1..).map(|(verdict, line)| format!("line:{line},verdict:{verdict}"));
    assert_eq!(answers(&output), expected.collect::<Vec<_>>());
    assert_eq!((output.status.code(), err(&output)), (Some(0), String::new()));
}

const CONNECT_ALICE: &str = r#"{"at_ms": 1000, "do": "connect", "peer": "alice"}"#;

/// A line that admits sequence 0 from alice.
fn admit_first_sequence(class: &str, fields: &str) -> String {
    let stream = format!(r#""origin": "alice", "destination": "me", "class": "{class}""#);
    format!(r#"{{"at_ms": 1000, "do": "admit", {stream}, "sequence": 0, {fields}}}"#)
}

fn stream_verdicts(lines: &[&str]) -> Vec<serde_json::Value> {
    let output = out(&judge(&["streams"], &lines.join("\n")));
    let answers = output.lines().map(|line| line.parse::<serde_json::Value>().expect("an answer is JSON"));
    answers.map(|answer| answer["verdict"].clone()).collect()
}

#[test]
fn the_recorded_digest_alone_separates_replays_from_forks() {
    let first = admit_first_sequence("application", r#""digest": "a", "stamp_ms": 1000"#);
    for (fields, expected) in [
        (r#""digest": "a", "stamp_ms": 900"#, "replay"),
        (r#""digest": "a", "stamp_ms": 1000, "ttl_ms": 5000, "bytes": 70"#, "replay"),
        (r#""digest": "b", "stamp_ms": 1000"#, "fork"),
        (r#""digest": "a", "stamp_ms": 0, "ttl_ms": 1"#, "refused"),
    ] {
        let second = admit_first_sequence("application", fields);
        assert_eq!(
            stream_verdicts(&[CONNECT_ALICE, &first, &second]),
            ["done", "first", expected],
            "{fields}"
        );
    }
}

#[test]
fn link_local_traffic_outside_the_application_class_uses_the_durable_window() {
    let power_loss = r#"{"at_ms": 1000, "do": "power-loss"}"#;
    for (class, expected) in
        [("control", "replay"), ("storage", "replay"), ("e2e", "replay"), ("application", "first")]
    {
        let admit = admit_first_sequence(class, r#""digest": "a", "stamp_ms": 1000, "link_local": true"#);
        let verdicts = stream_verdicts(&[CONNECT_ALICE, &admit, power_loss, CONNECT_ALICE, &admit]);
        assert_eq!(verdicts, ["done", "first", "done", "done", expected], "{class}");
    }
}
