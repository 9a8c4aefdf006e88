use super::*;

fn read(text: &str, columns: &str) -> Result<(Log, String), String> {
    parse(text, &Columns::parse(columns)?)
}

/// Each has a message in its first second, and one of another sender 61 seconds later.
const SAMPLES: [(&str, &str); 13] = [
    ("time,sender\n0,a\n61,b", ""),
    ("Export\r\n\r\nClient IP;Time (ms)\r\n\"b\r\nb\";61000\r\na;0\r\nTotal;\r\n", ""),
    ("ts\tuser\n1769860800\ta\nts\tuser\n1769860861000\tb", ""),
    ("TIMESTAMP,peer\n2026-01-31 23:59:00.000,a\n2026-02-01T00:00:01,b", ""),
    ("at,from\n2026-01-31T12:00:00Z,a\n2026-01-31 13:01:01 +01:00,b", ""),
    ("date,time,ip\n31.01.2026,23:59,a\n01.02.2026,0:00:01,b", ""),
    ("time,ip\n1/31/2026 11:59 AM,a\n1/31/2026 12:00:01 PM,b", ""),
    ("time,seen,who\n7,0s,a\n7,1m 1s,b", "time=seen,sender=who"),
    (
        "{\"@timestamp\":0,\"user\":{\"id\":1}}\nINFO {\"user\":{\"id\":2},\"@timestamp\":61}",
        "sender=user.id",
    ),
    ("[\n{\"t\":0,\"src\":1},\n{\"t\":61,\"src\":2}]", ""),
    ("ts=0 client=a\nrestarted\nts=61 client=\"b c\"", ""),
    (
        "::1 - - [31/Jan/2026:12:00:00 +0000] \"GET /?t=5\" 200 5\n::2 - x y [31/Jan/2026:12:01:01 +0000] \"-\" 400 0",
        "",
    ),
    (
        "site:80 ::1 - - [31/Jan/2026:12:00:00 +0000] \"GET /\"\nsite:80 ::2 - - [31/Jan/2026:12:01:01 +0000] \"GET /\"",
        "",
    ),
];

#[test]
fn every_format_gives_the_same_arrivals() {
    for (text, columns) in SAMPLES {
        let (log, summary) = read(text, columns).expect(text);
        let rows = Vec::from_iter(log.rows.iter().map(|row| (row.at_us, row.spread_us, row.bytes)));
        assert_eq!(rows, [(0, 1_000_000, None), (61_000_000, 1_000_000, None)], "{text}");
        assert_eq!(log.senders, Some(2), "{text}");
        assert!(summary.contains("spread over its second"), "{summary}");
    }
}

#[test]
fn the_summary_has_the_rates_and_everything_that_was_left_out_or_changed() {
    let (_, summary) = read("time_s,count,size,note\n0,10,0\n10,,\n20,50,1k\nTotal,60", "").unwrap();
    assert_eq!(
        summary,
        "3 rows, 1 skipped (no time in line 5). 60 messages from the scenario's senders in 30.0 seconds, at a mean of 2/s and a \
         peak of 5/s. Took the time from `time_s`, the size from `size`, the count from `count`, and ignored `note`. \
         Each count is spread at random until the next row. Took 1 missing count as 0. \
         Changed 1 size to fit 1 to 60,000 bytes."
    );
}

#[test]
fn an_ambiguous_or_oversized_log_is_refused_with_its_line_and_cause() {
    let many_senders = String::from_iter((0..10_001).map(|sender| format!("t=1 ip={sender}\n")));
    for (text, expected) in [
        ("time\n01/02/2026 12:00", "line 2: the time `01/02/2026 12:00` is invalid: either number"),
        ("time\n1.76986E+09", "line 2: the time `1.76986E+09` is invalid: it has lost digits"),
        ("23:59:58\n00:00:01", "line 2: the time `00:00:01` is invalid: it may be on the next day"),
        ("1769860800\n5", "line 2: the time `5` is invalid: it is a number without a unit"),
        ("46053.5\n46053.6", "line 2: the times could be seconds, or the days"),
        ("1769860800\n1779860800", "line 2: it is "),
        ("{\"t\":NaN}\n{\"t\":1}", "line 1: it is not one valid JSON object"),
        ("time,ts\n1,2", "line 1: both `time` and `ts`"),
        ("time,value\n1,2", "line 1: `value` could be a count or a rate"),
        ("0,5\n60,7", "line 1: found no time"),
        ("time,ip\n1,5,a", "line 2: the header has 2 columns"),
        ("time,ip\n1,\"a\n2,b", "line 2: a quoted cell has no end"),
        ("time,count\n0,1.000", "line 2: the count `1.000`"),
        ("time,count\n0,5", "line 2: a count lasts until the next time"),
        ("time,class\n0,gold", "line 2: the class `gold`"),
        ("time,count\n0,10000001", "line 2: a log may have 10,000,000 messages"),
        (&many_senders, "line 10001: a log may have 10,000 senders"),
    ] {
        let error = read(text, "").unwrap_err();
        assert!(error.starts_with(expected), "{error}");
    }
    assert_eq!(read("time\n1", "sender=who").unwrap_err(), "it has no column `who`, only `time`");
}

#[test]
fn fuzz_traffic_logs() {
    crate::support::fuzz::check_text(&SAMPLES.map(|(text, _)| text), |text| {
        let Ok((log, _)) = read(text, "") else { return false };
        assert!(
            log.rows.iter().all(|row| row.count == 0 || row.at_us + row.spread_us.max(1) <= log.length_us)
        );
        true
    });
}
