//! `groundhog judge` reads logs as real nodes and tools write them: JSON, CSV and logfmt, with prefixes,
//! colours and renamed fields.
//!
//! Most tests rewrite the same four-record [`LOG`] into another form, and expect the same verdicts or a
//! specific message.

use crate::common::{exit, groundhog, stderr, stdout};
use serde_json::{Value, json};
use std::process::Output;

/// A guard accepts sequence 41 from peer 7, loses power, rejects a replay of 41, and accepts 42.
pub const LOG: &str = r#"{"at_ms": 1000, "do": "receive", "from": "7", "sequence": 41, "stamp_ms": 1000}
{"at_ms": 2000, "do": "power-loss"}
{"at_ms": 9000, "do": "receive", "from": "7", "sequence": 41, "stamp_ms": 1000}
{"at_ms": 9000, "do": "receive", "from": "7", "sequence": 42, "stamp_ms": 9000}
"#;

/// The verdicts for the records of [`LOG`].
pub const VERDICTS: [&str; 4] = ["accept", "done", "reject", "accept"];

/// Runs `groundhog judge` on a file that contains `log`.
pub fn judge(arguments: &[&str], log: &str) -> Output {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, log).unwrap();
    groundhog(&[&["judge"], arguments, &[file.path().to_str().unwrap()]].concat())
}

/// The value of `field` in each answer.
pub fn answer_fields(output: &Output, field: &str) -> Vec<Value> {
    stdout(output).lines().map(|line| line.parse::<Value>().unwrap()[field].take()).collect()
}

/// [`LOG`] with the JSON text `field` added to every record.
fn log_with_field(field: &str) -> String {
    LOG.replace('}', &format!(", {field}}}"))
}

fn records() -> Vec<Value> {
    LOG.lines().map(|line| line.parse().unwrap()).collect()
}

/// Asserts the exit code, and that standard error contains `expected` exactly once.
#[track_caller]
pub fn assert_reports_once(output: &Output, code: i32, expected: &str) {
    assert_eq!(output.status.code(), Some(code), "{output:?}");
    assert_eq!(stderr(output).matches(expected).count(), 1, "{output:?}");
}

#[test]
fn equivalent_forms_give_the_same_verdicts() {
    for log in [
        // An array, an indented array after a title, indented objects, and comments with CRLF.
        Value::from(records()).to_string(),
        format!("Export of node 3\n{:#}\n", Value::from(records())),
        records().iter().map(|record| format!("{record:#}\n")).collect(),
        format!("[node 3] traffic\n# comment\n{LOG}// end").replace('\n', "\r\n"),
        // Other spellings of numbers, names and times.
        LOG.replace("000", "000.0"),
        LOG.replace("9000", "9000.25"),
        LOG.replacen("41", "\"41\"", 1),
        LOG.replacen("\"7\"", "7", 1),
        LOG.replacen("9000", "\"1970-01-01T02:00:09.0004+02:00\"", 2),
        // Other letter cases, and null for optional fields.
        LOG.to_uppercase().replace("POWER-LOSS", "powerLoss"),
        log_with_field(r#""regime": null, "observed": null"#),
    ] {
        let output = judge(&["guard"], &log);
        assert_eq!(answer_fields(&output, "verdict"), VERDICTS, "{log}: {output:?}");
        assert!(output.status.success() && !stderr(&output).contains("warning"), "{output:?}");
    }
}

#[test]
fn conversions_follow_the_unit_and_type_of_each_field() {
    let log = r#"{"at_ms": 0, "do": "CONFIG", "max_lifetime_s": "1m", "when_rejected": "Release", "name": null}
{"at_ms": 0, "do": "submit", "connection": 1, "id": 1, "expires_at": "1970-01-01T00:01:01Z", "pid": 9}
{"at_ms": 0, "do": "submit", "connection": 1, "id": 1, "expires_at": "1970-01-01T00:01:00Z", "handler": "REJECT"}
{"at_ms": 0, "do": "submit", "connection": 1, "id": 1, "expires_at": 60, "authentic": "False"}
{"at_ms": 0, "do": "submit", "connection": 1, "id": 1, "expires_at": 60, "authentic": null}"#;
    let verdicts = answer_fields(&judge(&["registry"], log), "verdict");
    assert_eq!(verdicts, ["done", "too-far", "rejected", "invalid", "accept"]);
}

#[test]
fn extra_fields_get_one_note_unless_strict() {
    let log = log_with_field(r#""level": "info", "region": {"id": 1}, "to": "me""#);
    let output = judge(&["guard"], &log);
    assert_eq!(answer_fields(&output, "verdict"), VERDICTS);
    assert_reports_once(&output, exit::SUCCESS, "ignored extra fields: `level`, `region`, `to`");
    assert_reports_once(&judge(&["guard", "--strict"], &log), exit::ERROR, "line 1: unknown field `level`");
}

#[test]
fn an_extra_field_that_may_be_misspelled_is_a_warning() {
    let misspelled = judge(&["guard"], &log_with_field(r#""obsreved": "accept""#));
    assert_eq!(answer_fields(&misspelled, "verdict"), VERDICTS);
    assert_reports_once(
        &misspelled,
        exit::INCOMPLETE,
        "line 1: ignored `obsreved`; did you mean `observed`?",
    );
    // One record has both fields, so they are different ones.
    let log = log_with_field(r#""observer": "a""#).replace("42", r#"42, "observed": true"#);
    let output = judge(&["guard"], &log);
    assert!(output.status.success() && !stderr(&output).contains("warning"), "{output:?}");
}

#[test]
fn ambiguous_or_damaged_input_is_an_error() {
    let array = Value::from(records()).to_string();
    let one_mib_of_text = "x".repeat(1 << 20);
    for (log, cause) in [
        (log_with_field(r#""FROM": "8""#), "duplicate field `from`"),
        (LOG.replace("stamp_ms", "stamp_seconds"), "did you mean `stamp_ms`?"),
        (LOG.replace("42", "42.5"), "line 4: `sequence`: invalid value 42.5"),
        (LOG.replace("42", "null"), "missing field `sequence`"),
        (LOG.replace("\"7\"", "123456789012345678901234567890"), "may have lost digits"),
        (LOG.replace("2000", "\"1970-01-01T00:00:02\""), "with an offset"),
        (LOG.replacen('{', "", 1), "line 1: not a JSON object"),
        (array.replace(']', ""), "no closing `]`"),
        ("\n".repeat(2 << 20), "more than 1 MiB of blank lines"),
        (array.repeat(2), "text after the JSON array"),
        (array.replace("power", &one_mib_of_text), "record 2: the record length exceeds the limit of 1 MiB"),
        (LOG.replace("power", &one_mib_of_text), "line 2: the line length exceeds the limit of 1 MiB"),
    ] {
        assert_reports_once(&judge(&["guard"], &log), exit::ERROR, cause);
    }
    assert_reports_once(&groundhog(&["judge", "guard", "/dev/zero"]), exit::ERROR, "4 GiB of NUL bytes");
    assert_reports_once(&judge(&["guard"], &"x".repeat(2 << 20)), exit::ERROR, "line length");
}

#[test]
fn suspicious_times_get_one_warning_even_in_a_summary() {
    for (log, warning) in [
        (LOG.repeat(3), "time runs backwards at 2 lines, first at line 5 by 8,000 ms"),
        // The times become 1766620000 and 2766620000, which are plausible dates in seconds.
        (
            format!(
                "{{\"at_ms\": 0, \"do\": \"config\"}}\n{}",
                LOG.replace("000", "766620000").replace(": 9", ": 2")
            ),
            "line 2: `at_ms` looks like Unix time in seconds",
        ),
        (LOG.replace("1000}", "1766620000}"), "`stamp_ms` looks like Unix time in seconds"),
        (LOG.replace("1000}", "1766620000000000}"), "`stamp_ms` looks like Unix time in microseconds"),
    ] {
        // A clock that steps back is judged as such.
        let code = if warning.contains("runs backwards") { exit::SUCCESS } else { exit::INCOMPLETE };
        assert_reports_once(&judge(&["guard"], &log), code, warning);
        assert_reports_once(&judge(&["guard", "--summary"], &log), code, warning);
    }
    // Neither Unix milliseconds nor a clock that has counted from the start of the log for 30 days is
    // suspicious.
    for later_ms in ["1766620000000", "2592000000"] {
        assert_eq!(stderr(&judge(&["guard"], &LOG.replace("9000", later_ms))), "");
    }
}

#[test]
fn observed_verdicts_are_compared() {
    let accepts_replay = log_with_field(r#""observed": "ACCEPT""#);
    assert_eq!(answer_fields(&judge(&["guard"], &accepts_replay), "agrees"), [true, true, false, true]);
    let summary = judge(&["guard", "--summary"], &accepts_replay);
    assert_reports_once(&summary, exit::FAILED, "line 3: observed `ACCEPT`, expected `reject` (floor)");
    // The replay on line 3 is rejected with the reason `floor`. Its outcome or that reason agrees.
    for (observed, code) in [
        ("\"reject\"", exit::SUCCESS),
        ("\"REJECTED\"", exit::SUCCESS),
        ("\"accepted\"", exit::FAILED),
        ("\"floor\"", exit::SUCCESS),
        ("false", exit::SUCCESS),
        ("\"stale\"", exit::FAILED),
        ("true", exit::FAILED),
        ("\"OK\"", exit::FAILED),
        ("\"denied\"", exit::SUCCESS),
        // Only other protections have this verdict.
        ("\"duplicate\"", exit::ERROR),
    ] {
        let log = LOG.replacen("9000", &format!(r#"9000, "observed": {observed}"#), 1);
        assert_reports_once(&judge(&["guard"], &log), code, "1 observed verdict");
    }
}

#[test]
fn an_unknown_verdict_is_malformed_but_the_engine_sees_its_message() {
    let log = CSV.replace("true", "handled").replace("accept", "ok");
    let output = judge(&["guard"], &log);
    assert_eq!(answer_fields(&output, "verdict"), ["malformed", "done", "reject", "accept"]);
    assert_reports_once(&output, exit::ERROR, "line 2: `observed`: unknown verdict `handled`");
    assert_reports_once(&judge(&["guard", "--strict"], &log), exit::ERROR, "stopped at line 2");
}

/// [`LOG`] as a table, with the node's own verdicts.
pub const CSV: &str = "at_ms,do,from,sequence,stamp_ms,observed
1000,receive,7,41,1000,true
2000,power-loss,,,,
9000,receive,7,41,1000,FALSE
9000,receive,7,42,9000,accept
";

/// [`LOG`] as `key=value` pairs.
pub fn logfmt() -> String {
    r#"at_ms=1000 do="receive" from="7" sequence=41 stamp_ms=1000
at_ms=2000 do="power-loss"
at_ms=9000 do="receive" from="7" sequence=41 stamp_ms=1000
at_ms=9000 do="receive" from="7" sequence=42 stamp_ms=9000
"#
    .to_owned()
}

pub fn map_lines(log: &str, change: impl Fn(&str) -> String) -> String {
    log.lines().map(|line| change(line) + "\n").collect()
}

/// [`LOG`] as `tracing-subscriber` prints it by default, with colour codes and inside two spans. The spans
/// have fields named `from` and `sequence`, which must not be taken for the record's.
fn tracing_log() -> String {
    let prefix = "\x1b[2m2026-01-31T12:00:00.000001Z\x1b[0m \x1b[32m INFO\x1b[0m \
                  \x1b[1mserve\x1b[0m{port=1 from=other}:lane{sequence=3}: \x1b[2mnode\x1b[0m\x1b[2m:\x1b[0m judged";
    map_lines(&logfmt(), |line| {
        let coloured = line.replace(' ', " \x1b[3m").replace('=', "\x1b[0m\x1b[2m=\x1b[0m");
        format!("{prefix} \x1b[3m{coloured}")
    })
}

/// Wraps each line as Docker's `json-file` log does.
fn in_docker(log: &str) -> String {
    let time = "2026-01-31T12:00:00.123456789Z";
    map_lines(log, |line| json!({"log": format!("{line}\n"), "stream": "stdout", "time": time}).to_string())
}

#[test]
fn tables_logfmt_and_wrapped_lines_give_the_same_verdicts() {
    for log in [
        // Tables: with tabs, as a spreadsheet exports them, with a repeated header, and with a quoted cell.
        CSV.to_owned(),
        CSV.replace(',', "\t"),
        format!("sep=;\nExport, node 3;;;\n{}", CSV.to_uppercase().replace(',', ";")).replace('\n', "\r\n"),
        CSV.replacen("9000", &format!("{}\n# comment\n9000", CSV.lines().next().unwrap()), 1),
        CSV.replace(",7,", ",\"a,\n\n\"\"b\"\"\","),
        // A header in a comment, also repeated or after a label, and comments that are no header.
        format!("#{}", CSV.replacen("9000", &format!("#{}\n9000", CSV.lines().next().unwrap()), 1)),
        format!("# columns: {}", CSV.replace(",7,", ",\"a\nb\",")),
        format!("#fields,{CSV}").replace(',', "\t"),
        format!(
            "#{}",
            map_lines(CSV, |row| format!("{},{row}", if row.starts_with("at") { "" } else { "1" }))
        ),
        CSV.replacen("at_ms", "\"# at_ms\"", 1),
        format!("# do,at_ms\n{CSV}"),
        format!("# at_ms, do\n2026-01-31 12:00:00,123 starting\n{LOG}"),
        // Rows without their empty last cells.
        CSV.replace(",,,,", "\n#2500,restart").replace(",true", ""),
        CSV.replace(",7,", ",\"a\nb\",").replace(",true", ""),
        "# from,at_ms,do,sequence,stamp_ms,observed\n#7,1000,receive,41,1000\n,2000,power-loss\n\
         #7,9000,receive,41,1000\n#7,9000,receive,42,9000\n"
            .to_owned(),
        // NUL bytes that are longer than a line may be, and in concatenated files.
        "\0".repeat(2 << 20) + CSV,
        format!("\0\0{}", CSV.replacen("9000", "\x00\x009000", 1)),
        // Lines with prefixes and wrappers.
        logfmt(),
        map_lines(&logfmt(), |line| format!(r#"2026-01-31T12:00:00Z INFO msg="a \"{{b}}\"" {line} empty="#)),
        map_lines(LOG, |line| format!("[2026-01-31 12:00:00] node[3]: {line}")),
        in_docker(&format!("starting\n{LOG}")),
        in_docker(&logfmt()),
        // Carriage returns as line ends, and as white space inside a line.
        logfmt().replace('\n', "\r"),
        CSV.replace('\n', "\r"),
        LOG.replace('\n', "\r"),
        LOG.replace(", ", ",\r"),
        // Colour codes.
        tracing_log(),
        in_docker(&tracing_log()),
        map_lines(LOG, |line| format!("\x1b[32mINFO\x1b[0m {line}")),
    ] {
        let output = judge(&["guard"], &log);
        assert_eq!(answer_fields(&output, "verdict"), VERDICTS, "{log}: {output:?}");
        assert!(output.status.success() && !stderr(&output).contains("warning"), "{output:?}");
    }
    let null_cells = judge(&["guard", "--strict"], &CSV.replace(",,,,", ",-,-,NULL,-"));
    assert_eq!(answer_fields(&null_cells, "verdict"), VERDICTS, "{null_cells:?}");
    // An answer has the number of the line on which its row starts.
    let two_line_cells = judge(&["guard"], &CSV.replace(",7,", ",\"a\nb\","));
    assert_eq!(answer_fields(&two_line_cells, "line"), [2, 4, 5, 7]);
}

#[test]
fn the_fields_of_spans_are_not_ignored_silently() {
    let has_note =
        |log: &str| stderr(&judge(&["guard"], log)).contains("ignored the fields of `tracing` spans");
    assert!(has_note(&tracing_log()));
    assert!(!has_note(&logfmt()));
}

#[test]
fn a_crlf_is_one_line_end_wherever_a_read_splits_it() {
    // Reads have an even size, so one of the two paddings splits a CRLF of the blank lines.
    for padding in ["", " "] {
        let log = format!("{padding}{}{}", "\r\n".repeat(40_000), logfmt());
        assert_eq!(answer_fields(&judge(&["guard"], &log), "line"), [40_001, 40_002, 40_003, 40_004]);
    }
}

#[test]
fn a_record_without_a_time_takes_that_of_its_line() {
    let record = r#"{"do": "submit", "id": "a", "expires_at": "2026-01-31T11:59:59Z"}"#;
    for log in [format!("2026-01-31T12:00:00Z stdout F {record}"), in_docker(record)] {
        let output = judge(&["registry"], &log);
        assert_eq!(answer_fields(&output, "verdict"), ["expired"]);
        assert_reports_once(&output, exit::SUCCESS, "from the timestamp of its line");
    }
}

#[test]
fn fields_can_be_renamed_or_nested() {
    let nested = map_lines(LOG, |line| format!(r#"{{"do": "other", "event": {{"data": [{line}]}}}}"#));
    let paths = ["at_ms", "do", "from", "sequence", "stamp_ms"]
        .map(|name| format!("--field={name}=event.data.0.{name}"));
    let arguments: Vec<&str> = paths.iter().map(String::as_str).chain(["guard"]).collect();
    assert_eq!(answer_fields(&judge(&arguments, &nested), "verdict"), VERDICTS);

    let renamed = ["guard", "--strict", "--field", "at_ms=log.time", "--field", "do=EVENT"];
    for log in [
        CSV.replace("at_ms,do", "log.time,Event"),
        logfmt().replace("at_ms", "log.time").replace("do=", "event="),
    ] {
        assert_eq!(answer_fields(&judge(&renamed, &log), "verdict"), VERDICTS);
        assert_reports_once(&judge(&["guard"], &log), exit::ERROR, "found `log.time`, `");
        assert_reports_once(&judge(&["guard"], &log.repeat(4)), exit::ERROR, "found `log.time`, `");
    }

    // A mapping that matches nothing, or is invalid, is reported.
    assert_reports_once(
        &judge(&["guard", "--field", "observed=result"], LOG),
        exit::ERROR,
        "nothing was compared",
    );
    assert_reports_once(
        &judge(&["guard", "--field", "regime=shown"], LOG),
        exit::INCOMPLETE,
        "no record has `shown`",
    );
    assert_reports_once(
        &judge(&["guard", "--field", "Max-Peers=limit"], LOG),
        exit::INCOMPLETE,
        "no record has `limit`",
    );
    for (mapping, advice) in [
        ("seq=sequence", "no field `seq`; did you mean `--field sequence=seq`?"),
        ("sequnce=seq", "did you mean `sequence`?"),
        ("digest=hash", "expected one of `do`, `at_ms`, `observed`, `from`"),
    ] {
        assert_reports_once(&judge(&["guard", "--field", mapping], LOG), exit::ERROR, advice);
    }
    assert_reports_once(&judge(&["guard", "--field", "do"], LOG), exit::ERROR, "expected NAME=PATH");
    assert_reports_once(&judge(&["guard", "--field", "do=a", "--field", "DO=b"], LOG), exit::ERROR, "twice");
}

#[test]
fn a_missing_field_or_a_damaged_row_is_explained() {
    for (log, cause) in [
        (logfmt() + "note=\"a at_ms=9000 do=\"restart\" observed=true", "a quoted value has no end"),
        (LOG.replace(r#""sequence": 42"#, r#""message": {"number": 42}"#), "`stamp_ms`, `message.number`"),
        (LOG.replace(r#""sequence": 42"#, r#""parts": [{"seq": 42}, 7]"#), "`parts.0.seq`, `parts.1`"),
        (CSV.lines().next().unwrap().to_owned(), "a header but no rows"),
        (CSV.replace("42,", ""), "fewer cells than the header, so they may be in the wrong columns"),
        (CSV.replace("42,", "42,,"), "line 5: the header has 6 columns, but this row has 7"),
        (
            CSV.replace("00,accept\n", ""),
            "line 5: the last row has fewer cells than the header and no line ending",
        ),
        (
            CSV.replace(",,,,", "").replace(",1000,true", ",\"1000").replace(",FALSE", "\""),
            "line 2: a quoted cell has no end",
        ),
        (CSV.replace("accept", "\"accept"), "a quoted cell has no end"),
        (logfmt() + "at_ms=9000 do=restart observed=\"acc", "a quoted value has no end"),
        (logfmt() + "at_ms=9000 do=receive from='node a' sequence=1 stamp_ms=1", "is in single quotes"),
        (format!("time=1 event=receive from=b sequence=1\n{}", logfmt()), "line 1: missing field `do`"),
    ] {
        assert_reports_once(&judge(&["guard"], &log), exit::ERROR, cause);
    }
}

#[test]
fn an_error_about_the_whole_log_names_no_line() {
    for (options, log, expected) in [
        (&[][..], CSV.replace("at_ms,do", "when,what"), "error: missing fields `do` and `at_ms`"),
        (&[], CSV.lines().next().unwrap().to_owned(), "error: the table has a header but no rows"),
        (&[], CSV.split_once('\n').unwrap().1.to_owned(), "error: the table has no header"),
        (&[], r#"{"config": 1, "time": 2}"#.to_owned(), "error: missing fields `do` and `at_ms`"),
        (&["--field", "observed=result"], LOG.to_owned(), "error: no record has the path"),
    ] {
        let output = judge(&[&["guard"], options].concat(), &log);
        assert_reports_once(&output, exit::ERROR, expected);
        assert!(!stderr(&output).contains("line"), "{output:?}");
    }
}

#[test]
fn an_unclosed_quote_is_named_and_no_mapping_is_blamed() {
    let log = CSV.replace("sequence", "counter").replace("true", "\"true").replace("FALSE", "\"true\"");
    let output = judge(&["guard", "--field", "sequence=counter"], &log);
    assert_reports_once(&output, exit::ERROR, "check its closing quote");
    assert!(!stderr(&output).contains("no record has"), "{output:?}");
}

#[test]
fn an_empty_cell_is_named_as_the_log_names_it() {
    let log = CSV.replace("sequence", "counter").replace(",42,", ",,");
    let output = judge(&["guard", "--field", "sequence=counter"], &log);
    assert_reports_once(&output, exit::ERROR, "the record has no value for `counter`");
}

#[test]
fn verdicts_that_follow_a_malformed_record_get_a_warning() {
    let warning = "its later verdicts may be wrong";
    // Without the first sequence, the engine accepts the replay that the node has correctly refused.
    assert_reports_once(&judge(&["guard"], &CSV.replacen(",41,", ",,", 1)), exit::ERROR, warning);
    let last_is_malformed = judge(&["guard"], &CSV.replace(",42,", ",,"));
    assert!(!stderr(&last_is_malformed).contains(warning), "{last_is_malformed:?}");
}
