//! A log whose load is unclear leads to a question, and each answer to it works.

use super::{Columns, Period, Reading, TimeFormat, parse};

fn read_with(text: &str, columns: &str, pattern: &str) -> Result<Reading, String> {
    let mut columns = Columns::parse(columns)?;
    columns.set_pattern(pattern.to_owned())?;
    parse(text.as_bytes(), &columns, &Period::default())
}

fn read(text: &str, columns: &str) -> Result<Reading, String> {
    read_with(text, columns, "")
}

fn table(header: &str, rows: u64, row: impl Fn(u64) -> String) -> String {
    (0..rows).fold(header.to_owned(), |text, index| text + "\n" + &row(index))
}

#[test]
fn an_array_of_rows_inside_an_object_is_asked_about() {
    let rows = r#"[{"ip":"::1","at":"2026-01-31T12:00:00Z"},{"ip":"::2","at":"2026-01-31T12:00:09Z"}]"#;
    for (field, filter) in [
        (format!(r#""page":{rows}"#), "'.page[]'"),
        (format!(r#""a b":{{"hits":{rows}}}"#), r#"'."a b".hits[]'"#),
        (r#""series":[{"points":[[1769860800,"7"]]}]"#.to_owned(), "'.series[].points[] | @csv'"),
        (r#""records":[{"ip":"::1"},{"ip":"::2"}]"#.to_owned(), "'.records[]'"),
        (r#""seen":[1769860800,1769860809]"#.to_owned(), "'.seen[]'"),
    ] {
        for start in ["{", "{\n"] {
            let text = format!(r#"{start}{field},"oldest":"2026-01-31T12:00:00Z"}}"#);
            let error = read(&text, "").unwrap_err();
            assert!(error.contains(&format!("`jq -rc {filter}`")), "{error}");
            assert_eq!(read(&text, "time=oldest,count=").unwrap().log.messages, 1);
        }
    }
    let with_comment = format!("// Exported\n{{\"data\":{rows}}}");
    assert!(read(&with_comment, "").unwrap_err().contains("`data` holds rows"));
    let details = r#"{"t":1,"answers":[{"ttl":60},{"ttl":30}],"tags":["a","b"]}"#;
    assert_eq!(read(details, "").unwrap().log.messages, 1);
}

#[test]
fn a_number_in_evenly_spaced_rows_is_asked_about() {
    let rates = table("time,name,Req/s", 10, |row| {
        format!("{},all,{}", 10 * row, ["20.5", "1.25"][row as usize % 2])
    });
    let by_client = table("time,ip,n", 30, |row| format!("{},c{},{}", row / 3 * 60, row % 3, 2 + row % 2));
    let json = table("", 10, |row| format!(r#"{{"t":{row},"served":7}}"#));
    for (text, column, answer, messages) in [
        (&rates, "`Req/s`", "rate=Req/s", 1_088),
        (&rates, "`Req/s`", "count=Req/s", 109),
        (&rates, "`Req/s`", "count=", 10),
        (&by_client, "`n`", "count=n", 75),
        (&json, "`served`", "rate=served", 70),
    ] {
        let error = read(text, "").unwrap_err();
        assert!(error.contains(&format!("{column} may hold the load")), "{error}");
        let Reading { log, doubts, .. } = read(text, answer).unwrap();
        assert_eq!((log.messages, doubts.as_str()), (messages, ""), "{answer}");
        assert_eq!(log.rows.iter().map(|row| u64::from(row.count)).sum::<u64>(), messages);
    }
    assert!(read(&rates, "count=name,rate=Req/s").unwrap_err().contains("either the count or the rate"));
    assert!(read(&rates.replace("Req/s", "requests"), "").unwrap_err().contains("may be a rate"));
}

#[test]
fn the_details_of_single_messages_are_not_asked_about() {
    for text in [
        table("time,StatusCode,latency_ms,line", 30, |row| format!("{row},200,{},{row}", 5 + row % 7)),
        table("time,ip,n", 30, |row| format!("{},a,7", row * row)),
        // Each second of a busy log has another number of rows.
        table("time,ip,n", 30, |row| format!("{},a,7", (2 * row).isqrt() * 2 + row % 3 / 2)),
    ] {
        assert_eq!(read(&text, "").expect(&text).log.messages, 30);
    }
}

#[test]
fn the_groups_of_a_pattern_can_be_on_different_lines() {
    let text = table("", 6, |row| format!("from u{}\nother\nat {}", row % 2, 7 * row));
    let reversed = table("", 6, |row| format!("at {}\nfrom u{}", 7 * row, row % 2));
    for text in [text, reversed] {
        let log = read_with(&text, "", r"^from (?<sender>\w+)|^at (?<time>\d+)").unwrap().log;
        let rows = Vec::from_iter(log.rows.iter().map(|row| (row.at_us / 7_000_000, row.sender_number())));
        assert_eq!(rows, [(0, 0), (1, 1), (2, 0), (3, 1), (4, 0), (5, 1)]);
    }
}

#[test]
fn a_slow_query_log_is_recognised() {
    let query = |row| {
        let time = 1_769_860_800 + 7 * row;
        format!(
            "# User@Host: shop[shop] @  [10.0.0.{}]  Id: 7\n# Query_time: 3\nSET timestamp={time};\nselect 1;",
            row % 2
        )
    };
    let Reading { log, doubts, .. } = read(&table("Time Id Command Argument", 6, query), "").unwrap();
    assert_eq!((log.messages, log.senders, log.length_us, doubts.as_str()), (6, Some(2), 36_000_000, ""));
}

#[test]
fn following_a_warning_ends_it() {
    let ramp = table("time,count", 30, |row| format!("{row},{row}"));
    let minute = |row: u64| format!("2026-01-31T12:{row:02}:00Z");
    let with_gap = table("time,count", 20, |row| format!("{},5", minute(row + row / 10 * 9)));
    let timer = |time: &dyn Fn(u64) -> String| {
        table("time,ip", 60, |row| format!("{},c{}", time(row / 20), row % 20))
    };
    for (before, advice, after, columns) in [
        (&ramp, "traffic.columns=count=NAME", ramp.clone(), "count=count"),
        (&with_gap, "Start each idle gap with a count of 0", format!("{with_gap}\n{},0", minute(10)), ""),
        (&timer(&minute), "such as `60s`", timer(&|row| format!("{}s", 60 * row)), ""),
    ] {
        let doubts = read(before, "").unwrap().doubts;
        assert!(doubts.contains(advice), "{doubts}");
        assert_eq!(read(&after, columns).unwrap().doubts, "");
    }
    let short = table("time_ms", 9, |row| format!("1.25{row}"));
    assert!(read(&short, "").unwrap().doubts.contains("traffic.time_format"));
    let mut columns = Columns::default();
    columns.time_format = TimeFormat::parse("ms").unwrap();
    assert_eq!(parse(short.as_bytes(), &columns, &Period::default()).unwrap().doubts, "");
}

#[test]
fn a_column_that_is_named_like_a_size_is_asked_about_and_read_in_its_unit() {
    let log = |name| table(&format!("time,user,{name}"), 9, |row| format!("{},a,250", row * row));
    let first_size = |name, columns: &str| read(&log(name), columns).unwrap().log.rows[0].bytes;
    for (name, bytes) in [
        ("message_size", 250),
        ("bytesIn", 250),
        ("size_kb", 250_000),
        ("Size (KiB)", 256_000),
        ("bodyKB", 250_000),
    ] {
        let error = read(&log(name), "").unwrap_err();
        assert!(error.contains(&format!("traffic.columns=size={name}")), "{error}");
        assert_eq!(first_size(name, &format!("size={name}")), Some(bytes), "{name}");
        assert_eq!(first_size(name, "size="), None);
    }
    for name in ["body_bytes_sent", "responseSize", "silence"] {
        assert_eq!(first_size(name, ""), None, "{name}");
    }
}
