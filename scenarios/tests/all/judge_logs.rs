//! `groundhog judge` on logs as real nodes and tools write them.

use crate::common::{err, groundhog, out};
use serde_json::Value;
use std::process::Output;

const LOG: &str = r#"{"at_ms": 1000, "do": "receive", "from": "7", "sequence": 41, "stamp_ms": 1000}
{"at_ms": 2000, "do": "power-loss"}
{"at_ms": 9000, "do": "receive", "from": "7", "sequence": 41, "stamp_ms": 1000}
{"at_ms": 9000, "do": "receive", "from": "7", "sequence": 42, "stamp_ms": 9000}
"#;

const VERDICTS: [&str; 4] = ["accept", "done", "reject", "accept"];

fn judge(arguments: &[&str], log: &str) -> Output {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, log).unwrap();
    groundhog(&[&["judge"], arguments, &[file.path().to_str().unwrap()]].concat())
}

fn column(output: &Output, field: &str) -> Vec<Value> {
    out(output).lines().map(|line| line.parse::<Value>().unwrap()[field].take()).collect()
}

fn with_field(field: &str) -> String {
    LOG.replace('}', &format!(", {field}}}"))
}

fn records() -> Vec<Value> {
    LOG.lines().map(|line| line.parse().unwrap()).collect()
}

#[track_caller]
fn assert_reports(output: &Output, code: i32, expected: &str) {
    assert_eq!(output.status.code(), Some(code), "{output:?}");
    assert_eq!(err(output).matches(expected).count(), 1, "{output:?}");
}

#[test]
fn equivalent_forms_give_the_same_verdicts() {
    for log in [
        Value::from(records()).to_string(),
        format!("Export of node 3\n{:#}\n", Value::from(records())),
        records().iter().map(|record| format!("{record:#}\n")).collect(),
        format!("[node 3] traffic\n# comment\n{LOG}// end").replace('\n', "\r\n"),
        LOG.replace("000", "000.0"),
        LOG.replace("9000", "9000.25"),
        LOG.replacen("41", "\"41\"", 1),
        LOG.replacen("\"7\"", "7", 1),
        LOG.replacen("9000", "\"1970-01-01T02:00:09.0004+02:00\"", 2),
        LOG.to_uppercase().replace("POWER-LOSS", "powerLoss"),
        with_field(r#""regime": null, "observed": null"#),
    ] {
        let output = judge(&["guard"], &log);
        assert_eq!(column(&output, "verdict"), VERDICTS, "{log}: {output:?}");
        assert!(output.status.success() && !err(&output).contains("warning"), "{output:?}");
    }
}

#[test]
fn conversions_follow_the_unit_and_type_of_each_field() {
    let log = r#"{"at_ms": 0, "do": "CONFIG", "max_lifetime_s": "1m", "when_rejected": "Release", "name": null}
{"at_ms": 0, "do": "submit", "connection": 1, "id": 1, "expires_at": "1970-01-01T00:01:01Z", "pid": 9}
{"at_ms": 0, "do": "submit", "connection": 1, "id": 1, "expires_at": "1970-01-01T00:01:00Z", "handler": "REJECT"}
{"at_ms": 0, "do": "submit", "connection": 1, "id": 1, "expires_at": 60, "authentic": "False"}
{"at_ms": 0, "do": "submit", "connection": 1, "id": 1, "expires_at": 60, "authentic": null}"#;
    let verdicts = column(&judge(&["registry"], log), "verdict");
    assert_eq!(verdicts, ["done", "too-far", "rejected", "invalid", "accept"]);
}

#[test]
fn extra_fields_get_one_note_unless_strict() {
    let log = with_field(r#""level": "info", "region": {"id": 1}, "to": "me""#);
    let output = judge(&["guard"], &log);
    assert_eq!(column(&output, "verdict"), VERDICTS);
    assert_reports(&output, 0, "ignored extra fields: `level`, `region`, `to`");
    assert_reports(&judge(&["guard", "--strict"], &log), 2, "line 1: unknown field `level`");
}

#[test]
fn ambiguous_or_damaged_input_is_an_error() {
    let array = Value::from(records()).to_string();
    let long = "x".repeat(1 << 20);
    for (log, cause) in [
        (with_field(r#""regmie": "durable""#), "did you mean `regime`?"),
        (with_field(r#""obsreved": "accept""#), "did you mean `observed`?"),
        (with_field(r#""FROM": "8""#), "duplicate field `from`"),
        (LOG.replace("stamp_ms", "stamp_seconds"), "did you mean `stamp_ms`?"),
        (LOG.replace("42", "42.5"), "line 4: `sequence`: invalid value 42.5"),
        (LOG.replace("42", "null"), "missing field `sequence`"),
        (LOG.replace("\"7\"", "123456789012345678901234567890"), "may have lost digits"),
        (LOG.replace("2000", "\"1970-01-01T00:00:02\""), "with an offset"),
        (LOG.replacen('{', "", 1), "line 1: not a JSON object"),
        (array.replace(']', ""), "no closing `]`"),
        (array.repeat(2), "text after the JSON array"),
        (array.replace("power", &long), "record 2: the record length exceeds the limit of 1 MiB"),
        (LOG.replace("power", &long), "line 2: the line length exceeds the limit of 1 MiB"),
    ] {
        assert_reports(&judge(&["guard"], &log), 2, cause);
    }
    assert_reports(&groundhog(&["judge", "guard", "/dev/zero"]), 2, "line length");
}

#[test]
fn suspicious_times_get_one_warning_even_in_a_summary() {
    for (log, warning) in [
        (LOG.repeat(3), "time runs backwards at 2 lines, first at line 5 by 8,000 ms"),
        (LOG.replace("9000", "1766620000"), "line 3: `at_ms` looks like Unix time in seconds"),
        (LOG.replace("1000}", "1766620000000000}"), "`stamp_ms` looks like Unix time in microseconds"),
    ] {
        assert_reports(&judge(&["guard"], &log), 0, warning);
        assert_reports(&judge(&["guard", "--summary"], &log), 0, warning);
    }
    assert_eq!(err(&judge(&["guard"], &LOG.replace("9000", "1766620000000"))), "");
}

#[test]
fn observed_verdicts_are_compared() {
    let accepts_replay = with_field(r#""observed": "ACCEPT""#);
    assert_eq!(column(&judge(&["guard"], &accepts_replay), "agrees"), [true, true, false, true]);
    let summary = judge(&["guard", "--summary"], &accepts_replay);
    assert_reports(&summary, 1, "line 3: observed `ACCEPT`, expected `reject` (floor)");
    for (observed, code) in [
        ("\"reject\"", 0),
        ("\"REJECTED\"", 0),
        ("\"accepted\"", 1),
        ("\"floor\"", 0),
        ("false", 0),
        ("\"stale\"", 1),
        ("true", 1),
    ] {
        let log = LOG.replacen("9000", &format!(r#"9000, "observed": {observed}"#), 1);
        assert_reports(&judge(&["guard"], &log), code, "1 observed verdict");
    }
}
