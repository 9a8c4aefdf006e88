//! `groundhog judge` runs a node's log through each protection's engine, and answers every record.
//!
//! The tests compare answers in the compact form of [`answers`], such as `line:3,verdict:accept`.

use crate::common::{command, exit, stderr, stdout};
use std::io::Write;
use std::process::{Output, Stdio};

/// Runs `groundhog judge` with `log` on its standard input.
fn judge(arguments: &[&str], log: &str) -> Output {
    let mut judge = command(&["judge"]);
    judge.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut process = judge.spawn().expect("the command runs");
    // The write may fail, because `--strict` stops reading at the first malformed record.
    let _ = process.stdin.take().expect("stdin is piped").write_all(log.as_bytes());
    process.wait_with_output().expect("the process exits")
}

/// A log line that submits a message to the registry. `extra_fields` is empty, or JSON that starts with a
/// comma.
fn submit(at_ms: u64, id: &str, expires_at_s: u64, extra_fields: &str) -> String {
    format!(
        r#"{{"at_ms": {at_ms}, "do": "submit", "connection": 1, "id": "{id}", "expires_at": {expires_at_s}{extra_fields}}}"#
    ) + "\n"
}

/// A log line with any action. `action` is the quoted value of `do`, optionally followed by more fields.
fn record(at_ms: u64, action: &str) -> String {
    format!(r#"{{"at_ms": {at_ms}, "do": {action}}}"#) + "\n"
}

/// The answers, one per line of output, without their outer braces and without quotes.
fn answers(output: &Output) -> Vec<String> {
    stdout(output).lines().map(|line| line.trim_matches(['{', '}']).replace('"', "")).collect()
}

#[test]
fn answers_keep_the_order_of_the_log_although_one_handler_is_slow() {
    let steps = [
        (record(0, r#""config", "max_entries": 2, "when_rejected": "release", "name": "server""#), "done"),
        // This handler holds its id, and one of the two entries, until it rejects the message at 5 s.
        (submit(0, "slow", 60, r#", "handler": "reject", "handler_ms": 5000"#), "rejected"),
        (submit(1_000, "slow", 60, ""), "already-received"),
        (submit(2_000, "forged", 60, r#", "authentic": false"#), "invalid"),
        (submit(2_000, "old", 1, ""), "expired"),
        // One second beyond the longest lifetime, 1,800 s.
        (submit(2_000, "far", 1_803, ""), "too-far"),
        (submit(3_000, "new", 60, r#", "handler": "accept""#), "accept"),
        (submit(4_000, "newer", 60, ""), "full"),
        // The rejection has released the id, so it reaches a handler again.
        (submit(6_000, "slow", 60, r#", "handler": "panic""#), "rejected"),
        // A restart empties the registry.
        (record(7_000, r#""restart""#), "done"),
        (submit(8_000, "new", 60, ""), "accept"),
    ];
    let log: String = steps.iter().map(|(line, _)| line.as_str()).collect();
    let output = judge(&["registry"], &log);
    let expected = steps.iter().zip(1..).map(|((_, verdict), line)| format!("line:{line},verdict:{verdict}"));
    assert_eq!(answers(&output), expected.collect::<Vec<_>>());
    assert_eq!((output.status.code(), stderr(&output)), (Some(exit::SUCCESS), String::new()));
}

#[test]
fn a_clock_that_steps_back_is_reported_and_followed() {
    // The id `a` expires at 11 s and is retained at 12 s. Back at 10.5 s it is valid again, and known as a copy.
    let log =
        [submit(10_000, "a", 11, ""), submit(12_000, "b", 60, ""), submit(10_500, "a", 11, "")].concat();
    let output = judge(&["registry"], &log);
    assert_eq!(answers(&output)[2], "line:3,verdict:already-received,clock_stepped_back_ms:1500");
    assert_eq!(output.status.code(), Some(exit::SUCCESS));
}

#[test]
fn malformed_lines_get_an_answer_and_only_strict_mode_stops_at_them() {
    let log = [
        submit(0, "a", 60, "").replace("expires_at", "expires"),
        "{\"at_\n".to_owned(),
        "\n".to_owned(),
        r#"{"do": "restart"}"#.to_owned() + "\n",
        r#"{"at_ms": 0, "do": "resubmit"}"#.to_owned() + "\n",
        submit(0, "a", 60, ""),
        r#"{"at_ms": 0, "do": "config"}"#.to_owned(),
    ]
    .concat();
    let output = judge(&["registry"], &log);
    let answer_lines = answers(&output);
    // The blank third line gets no answer.
    for (index, prefix) in [
        (0, "line:1,verdict:malformed,error:missing field `expires_at`"),
        (1, "line:2,verdict:malformed,error:not a JSON object: "),
        (2, "line:4,verdict:malformed,error:missing field `at_ms`"),
        (3, "line:5,verdict:malformed,error:`do`: unknown action `resubmit`"),
        (4, "line:6,verdict:accept"),
        (5, "line:7,verdict:malformed,error:`config` must be the first record"),
    ] {
        assert!(answer_lines[index].starts_with(prefix), "{answer_lines:#?}");
    }
    assert_eq!((answer_lines.len(), output.status.code()), (6, Some(exit::ERROR)));
    assert!(
        stderr(&output).starts_with("error: 5 of 6 lines cannot be judged. The first is line 1: "),
        "{output:?}"
    );
    let strict = judge(&["registry", "--strict"], &log);
    assert_eq!((answers(&strict).len(), strict.status.code()), (1, Some(exit::ERROR)));
}

#[test]
fn judging_stops_if_a_malformed_first_line_may_be_the_config() {
    let second_line = submit(0, "a", 60, "");
    // One answer means that judging stopped, because later verdicts would use the wrong limits.
    for (first_line, answer_count) in [
        (r#"{"at_ms": 0, "do": "config", "max_entries": 1,}"#, 1),
        (r#"{"at_ms": 0, "do": "Config"}"#, 2),
        (r#"{"at_ms": 0, "do": "confgi"}"#, 1),
        (r#"{"at_ms": 0, "do": "config", "max_entries": "many"}"#, 1),
        ("\u{feff}{\"at_ms\": 0, \"do\": \"config\"}", 2),
        (r#"{"at_ms": 0, "at_ms": 1, "do": "restart"}"#, 2),
    ] {
        let output = judge(&["registry"], &format!("{first_line}\n{second_line}"));
        assert_eq!(answers(&output).len(), answer_count, "{first_line}: {}", stdout(&output));
    }
    let without_a_name = judge(&["registry", "--strict"], &submit(0, "a", 60, r#", "": 1"#));
    assert!(stdout(&without_a_name).contains("unknown field ``"), "{}", stdout(&without_a_name));
}

#[test]
fn a_node_restarts_at_the_time_of_the_restart_record_and_not_of_the_next_one() {
    let until_restart = r#"{"at_ms": 10000000, "do": "receive", "from": "b", "sequence": 5, "stamp_ms": 10000000}
{"at_ms": 10000000, "do": "restart"}
"#;
    let much_later = record(20_000_000, r#""receive", "from": "b", "sequence": 1, "stamp_ms": 20000000"#);
    // The last verdict must not depend on whether another record directly follows the restart.
    for after_restart in [String::new(), record(10_000_000, r#""cleanup""#)] {
        let log = format!("{until_restart}{after_restart}{much_later}");
        let last_answer = answers(&judge(&["guard"], &log)).pop().expect("an answer");
        let (_line_number, verdict) = last_answer.split_once(',').expect("two fields");
        assert_eq!(verdict, "verdict:accept");
    }
}

#[test]
fn a_peer_may_have_any_name_and_an_unknown_peer_has_no_record() {
    // `inbox` is also a keyword of the log, but as a peer's name it must behave like any other.
    let [named_inbox, named_bob] = ["inbox", "bob"].map(|name| {
        let admit = r#"{"at_ms": 0, "do": "admit", "origin": "bob", "destination": "me", "class": "control", "sequence": 0, "digest": "a", "stamp_ms": 0}
"#;
        let log = [r#"{"at_ms": 0, "do": "connect", "peer": "bob"}"#, "\n", admit, admit].concat();
        answers(&judge(&["streams"], &log.replace("bob", name)))
    });
    assert_eq!(named_inbox, named_bob);
    assert_eq!(named_inbox[2], "line:3,verdict:replay,dispatch:false");
    let ghost = judge(&["guard"], r#"{"at_ms": 0, "do": "corrupt", "from": "ghost"}"#);
    assert_eq!(answers(&ghost), ["line:1,verdict:refused,reason:no-record"]);
}

#[test]
fn a_restart_leaves_a_running_handler_unanswered() {
    let log = [
        submit(0, "a", 60, r#", "handler_ms": 5000"#),
        r#"{"at_ms": 1000, "do": "restart"}"#.to_owned() + "\n",
        submit(1_000, "b", 60, r#", "handler_ms": 5000"#),
    ]
    .concat();
    let expected = ["line:1,verdict:unanswered", "line:2,verdict:done", "line:3,verdict:accept"];
    assert_eq!(answers(&judge(&["registry"], &log)), expected);
}

#[test]
fn a_summary_counts_verdicts_by_connection_and_shortens_long_names() {
    let mut log: String = (0..3).map(|_| submit(0, "a", 60, "")).collect();
    let name = "ab".repeat(32);
    log += &submit(0, "a", 60, "").replace("\"connection\": 1", &format!("\"connection\": \"{name}\""));
    let output = stdout(&judge(&["registry", "--summary"], &log));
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
fn a_summary_counts_retries_and_timeouts_and_reports_when_there_are_no_verdicts() {
    let never_acknowledged = r#"{"at_ms": 0, "do": "send", "to": "bob", "message": "a"}
{"at_ms": 99000, "do": "tick"}
"#;
    let output = stdout(&judge(&["receipts", "--summary"], never_acknowledged));
    // Skip the three column headings. The message is sent three times and then times out.
    let words: Vec<&str> = output.split_whitespace().skip(3).collect();
    assert_eq!(words, ["-", "sent", "3", "timed-out", "1", "all", "sent", "3", "timed-out", "1"]);
    let output = judge(&["guard", "--summary"], r#"{"at_ms": 0, "do": "restart"}"#);
    assert_eq!(stdout(&output), "No record needs a verdict.\n");
    let output = judge(&["guard"], "");
    assert_eq!(
        (output.status.code(), &*stderr(&output)),
        (Some(exit::ERROR), "error: the log contains no JSON records, and no CSV, TSV or logfmt\n")
    );
}

#[test]
fn an_error_names_the_invalid_field_or_lists_the_valid_actions() {
    for (line, expected) in [
        (
            submit(0, "a", 1_767_225_600_000, ""),
            "`expires_at`: invalid value: integer `1767225600000`, expected u32",
        ),
        (record(0, r#""reboot""#), "expected one of `submit`, `config`, `restart`, `power-loss`"),
    ] {
        let output = judge(&["registry"], &line);
        assert!(stdout(&output).contains(expected), "{}", stdout(&output));
    }
}

/// A log line with a transaction from alice to this node. `extra_fields` is empty, or JSON that starts with a
/// comma.
fn admit(at_ms: u64, sequence: u64, digest: &str, extra_fields: &str) -> String {
    let stream = r#""origin": "alice", "destination": "me", "class": "e2e""#;
    format!(
        r#"{{"at_ms": {at_ms}, "do": "admit", {stream}, "sequence": {sequence}, "digest": "{digest}", "stamp_ms": 1000{extra_fields}}}"#
    ) + "\n"
}

#[test]
fn streams_admit_what_is_new_and_remember_it_through_a_power_loss() {
    let alice_stream = r#""origin": "alice", "destination": "me", "class": "e2e""#;
    let steps = [
        // A peer must connect first.
        (admit(1_000, 7, "a", ""), "refused,reason:not-connected"),
        (record(1_000, r#""connect", "peer": "alice""#), "done"),
        (admit(1_000, 7, "a", ""), "first,dispatch:true"),
        (admit(1_000, 9, "b", ""), "advance,dispatch:true"),
        (admit(1_000, 8, "c", ""), "late,dispatch:true"),
        // A known sequence is a replay with the same digest, and a fork with another.
        (admit(1_100, 9, "b", ""), "replay,dispatch:false"),
        (admit(1_100, 9, "other", ""), "fork,dispatch:false"),
        // Admissions are durable.
        (record(1_200, r#""power-loss""#), "done"),
        (record(1_200, r#""connect", "peer": "alice""#), "done"),
        (admit(1_200, 7, "a", ""), "replay,dispatch:false"),
        // A failed flush refuses the transaction without using up its sequence.
        (record(1_300, r#""fail-flush""#), "done"),
        (admit(1_300, 10, "d", ""), "refused,reason:persistence"),
        (admit(1_300, 10, "d", ""), "advance,dispatch:true"),
        // Mail from the inbox stays in custody, and is delivered again until it is taken.
        (admit(1_400, 11, "mail", r#", "via": "inbox""#), "advance,dispatch:true"),
        (admit(1_500, 11, "mail", r#", "via": "inbox""#), "redelivered,dispatch:true"),
        (record(1_600, &format!(r#""taken", {alice_stream}, "sequence": 11"#)), "taken"),
        (
            record(1_600, &format!(r#""taken", {alice_stream}, "sequence": 11"#)),
            "refused,reason:not-in-custody",
        ),
        (
            record(1_700, r#""reserve", "destination": "alice", "class": "control", "count": 3"#),
            "reserved,first:0,last:2",
        ),
        // A damaged record makes its stream unavailable until an operator clears it.
        (record(1_800, &format!(r#""corrupt", {alice_stream}"#)), "done"),
        (record(1_800, r#""restart""#), "done"),
        (record(1_800, r#""connect", "peer": "alice""#), "done"),
        (admit(1_900, 12, "e", ""), "refused,reason:stream-unavailable"),
        (record(1_900, &format!(r#""clear", {alice_stream}"#)), "done"),
        (record(1_900, r#""restart""#), "done"),
        (record(1_900, r#""connect", "peer": "alice""#), "done"),
        (admit(2_000, 12, "e", ""), "first,dispatch:true"),
        (admit(9_999_000, 13, "f", ""), "refused,reason:expired"),
    ];
    let log: String = steps.iter().map(|(line, _)| line.as_str()).collect();
    let output = judge(&["streams"], &log);
    let expected = steps.iter().zip(1..).map(|((_, verdict), line)| format!("line:{line},verdict:{verdict}"));
    assert_eq!(answers(&output), expected.collect::<Vec<_>>(), "{}", stderr(&output));
}

/// The resend at 12.1 s replaces the first attempt, so only a receipt for the second attempt counts.
#[test]
fn receipts_detect_a_duplicate_and_resend_an_unacknowledged_message() {
    let log = r#"{"at_ms": 0, "do": "receive", "from": "bob", "message": "hello", "attempt": 1}
{"at_ms": 40, "do": "receive", "from": "bob", "message": "hello", "attempt": 1}
{"at_ms": 100, "do": "send", "to": "bob", "message": "welcome"}
{"at_ms": 12100, "do": "tick"}
{"at_ms": 12160, "do": "receipt", "message": "welcome", "attempt": 1}
{"at_ms": 12180, "do": "receipt", "message": "welcome", "attempt": 2}
"#;
    let output = judge(&["receipts"], log);
    let expected = [
        "line:1,verdict:recorded",
        "line:2,verdict:duplicate",
        "line:3,verdict:sent",
        "line:4,verdict:sent,message:welcome,attempt:2",
        "line:5,verdict:refused,reason:nobody-waits",
        "line:6,verdict:acknowledged",
    ];
    assert_eq!(
        (answers(&output), output.status.code()),
        (expected.map(str::to_owned).to_vec(), Some(exit::SUCCESS))
    );
}

/// The node has room for one waiting send and one seen message. So `b` is refused, and eve's `c` evicts
/// bob's.
#[test]
fn timers_that_fired_between_two_records_are_reported_with_the_second() {
    let log = r#"{"at_ms": 0, "do": "config", "waits": 1, "seen_capacity": 1}
{"at_ms": 0, "do": "send", "to": "bob", "message": "a"}
{"at_ms": 0, "do": "send", "to": "bob", "message": "b"}
{"at_ms": 37000, "do": "receive", "from": "bob", "message": "c", "attempt": 1}
{"at_ms": 37000, "do": "tick"}
{"at_ms": 37000, "do": "receive", "from": "eve", "message": "c", "attempt": 1}
{"at_ms": 37000, "do": "receive", "from": "bob", "message": "c", "attempt": 1}
{"at_ms": 37000, "do": "restart"}
{"at_ms": 37000, "do": "receive", "from": "bob", "message": "c", "attempt": 1}
"#;
    // By 37 s, message `a` has been resent twice and has timed out.
    let timer_events = r"also:[{verdict:sent,message:a,attempt:2},{verdict:sent,message:a,attempt:3},{verdict:timed-out,message:a,attempts:3}]";
    let expected = [
        "line:1,verdict:done",
        "line:2,verdict:sent",
        "line:3,verdict:refused,reason:waits-full,limit:1",
        &format!("line:4,verdict:recorded,{timer_events}"),
        "line:5,verdict:done",
        "line:6,verdict:recorded",
        "line:7,verdict:recorded",
        "line:8,verdict:done",
        "line:9,verdict:recorded",
    ];
    assert_eq!(answers(&judge(&["receipts"], log)), expected);
}

/// No rejection here counts against the sender.
#[test]
fn a_guard_rejects_replays_across_restarts_and_blames_no_peer_for_its_own_disk() {
    const START_MS: u64 = 1_000_000;
    const RESTARTED_MS: u64 = START_MS + 1_000;
    // The limit on both a timestamp's age and its distance into the future.
    const FRESH_MS: u64 = 300_000;
    const QUARANTINE_END_MS: u64 = RESTARTED_MS + 2 * FRESH_MS;
    const AN_HOUR_LATER_MS: u64 = QUARANTINE_END_MS + 1 + 3_600_000;

    let receive_stamped = |at_ms: u64, sequence: u64, stamp_ms: u64| {
        record(
            at_ms,
            &format!(r#""receive", "from": "alice", "sequence": {sequence}, "stamp_ms": {stamp_ms}"#),
        )
    };
    let receive = |at_ms: u64, sequence: u64| receive_stamped(at_ms, sequence, at_ms);
    let steps = [
        (record(START_MS, r#""config", "max_age_ms": 300000, "name": "bob""#), "done"),
        (receive(START_MS, 41), "accept"),
        (receive(START_MS, 41), "reject,reason:replay,scored:false"),
        // After a restart, the highest stored sequence is a floor.
        (record(START_MS, r#""power-loss""#), "done"),
        (receive(RESTARTED_MS, 41), "reject,reason:floor,scored:false"),
        // A failed flush rejects the message without using up its sequence.
        (record(RESTARTED_MS, r#""fail-flush""#), "done"),
        (receive(RESTARTED_MS, 42), "reject,reason:not-durable,scored:false"),
        (receive(RESTARTED_MS, 42), "accept"),
        // A timestamp exactly at the limit is still fresh, and one beyond it is not.
        (receive_stamped(RESTARTED_MS, 40, RESTARTED_MS - FRESH_MS), "reject,reason:floor,scored:false"),
        (receive_stamped(RESTARTED_MS, 50, RESTARTED_MS - FRESH_MS - 1), "reject,reason:stale,scored:false"),
        (receive_stamped(RESTARTED_MS, 50, RESTARTED_MS + FRESH_MS + 1), "reject,reason:future,scored:false"),
        (receive(RESTARTED_MS, 1).replace("alice", "bob"), "reject,reason:own,scored:false"),
        // A restart skips the rest of the node's own lease of 1,000 sequences.
        (record(RESTARTED_MS, r#""send", "count": 3"#), "issued,first:1,last:3"),
        (record(RESTARTED_MS, r#""corrupt", "from": "alice""#), "done"),
        (record(RESTARTED_MS, r#""restart""#), "done"),
        (record(RESTARTED_MS, r#""send", "count": 1"#), "issued,first:1001,last:1001"),
        // The damaged record quarantines alice until all of her earlier messages are stale.
        (receive(QUARANTINE_END_MS, 43), "reject,reason:quarantined,scored:false"),
        (receive(QUARANTINE_END_MS + 1, 43), "accept"),
        // The cleanup forgets an idle peer, so her sequence is new again.
        (record(AN_HOUR_LATER_MS, r#""cleanup""#), "done"),
        (receive(AN_HOUR_LATER_MS, 43), "accept"),
        // A peer that changes to a durable counter is quarantined too.
        (
            receive(AN_HOUR_LATER_MS, 44).replace('}', r#", "regime": "durable"}"#),
            "reject,reason:quarantined,scored:false",
        ),
    ];
    let log: String = steps.iter().map(|(line, _)| line.as_str()).collect();
    let output = judge(&["guard"], log.trim_end());
    let expected = steps.iter().zip(1..).map(|((_, verdict), line)| format!("line:{line},verdict:{verdict}"));
    assert_eq!(answers(&output), expected.collect::<Vec<_>>());
    assert_eq!((output.status.code(), stderr(&output)), (Some(exit::SUCCESS), String::new()));
}

const CONNECT_ALICE: &str = r#"{"at_ms": 1000, "do": "connect", "peer": "alice"}"#;

/// A line that admits sequence 0 from alice.
fn admit_first_sequence(class: &str, fields: &str) -> String {
    let stream = format!(r#""origin": "alice", "destination": "me", "class": "{class}""#);
    format!(r#"{{"at_ms": 1000, "do": "admit", {stream}, "sequence": 0, {fields}}}"#)
}

fn stream_verdicts(lines: &[&str]) -> Vec<serde_json::Value> {
    let output = stdout(&judge(&["streams"], &lines.join("\n")));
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
