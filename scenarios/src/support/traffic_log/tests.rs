use super::*;

fn read(text: &str, columns: &str) -> Result<(Arc<Log>, String), String> {
    let Reading { log, summary, doubts } = parse(text.as_bytes(), &Columns::parse(columns)?)?;
    Ok((log, summary + &doubts))
}

/// Each has a message in its first second, and one of another sender 61 seconds later.
const SAMPLES: [(&str, &str); 25] = [
    ("Requests by time\n# src dst time\n1 2 1780000000\n3   2 1780000061", ""),
    ("time ip\n2026-01-31 12:00:00 +0100 a\n2026-01-31 11:01:01 Z \"b c\"", ""),
    ("Time\n2026-01-31\ntime,ip\n0,a\n61,b", ""),
    ("time,ip\n2026-01-31T12:00:00+01:00[Europe/Paris],a\n2026-01-31 13:01:01 CEST,b", ""),
    ("time,user,ip\n0,,a\n61,-,b", ""),
    ("ts=0 ip=a path=/\nts=61 ip=b path=/{}", ""),
    (
        "#Version: 1.0\n#Fields: date time s-ip c-ip cs(User-Agent)\n2026-01-31\t12:00:00\t::9\t::1\t\"x\n\
         #Fields: c-ip date time\n::2 2026-01-31 12:01:01",
        "",
    ),
    (
        "Jan 31 12:00:09 lb haproxy[7]: 192.0.2.1:4000 [31/Jan/2026:12:00:00.000] in web/a 0/0/1/2/3 200 5 \"GET /\"\n\
         Proxy in started.\n::2:4001 [31/Jan/2026:12:01:01.000] in db/a 0/0/5 212 --",
        "",
    ),
    (
        "h2 2026-01-31T12:00:09Z app/a 192.0.2.1:4000 - -1 -1 -1 503 - 34 366 \"GET / HTTP/2.0\" \"a \\\" b\" - - - \"-\" \"-\" \
         \"-\" 0 2026-01-31T12:00:00Z \"forward\"\n\
         2026-01-31T12:01:01Z classic 192.0.2.2:4000 10.0.0.1:80 0.1 0.1 0.1 200 200 0 29 \"GET / HTTP/1.1\"",
        "size=",
    ),
    (
        r#"{"ts":1769860000,"msg":"serving"}
{"ts":1769860800,"request":{"method":"GET","remote_addr":"192.0.2.1:4000"},"user_id":"","size":2}
{"ts":1769860861,"request":{"method":"GET","remote_addr":"192.0.2.2:4000"},"user_id":"","size":2}"#,
        "",
    ),
    (
        r#"{"ClientHost":"a","RequestMethod":"GET","DownstreamStatus":200,"RequestCount":7,"StartUTC":"2026-01-31T12:00:00Z","time":"2026-01-31T12:00:09Z"}
{"ClientHost":"b","RequestMethod":"GET","DownstreamStatus":200,"RequestCount":8,"StartUTC":"2026-01-31T12:01:01Z","time":"2026-01-31T12:01:01Z"}"#,
        "",
    ),
    // Each client tries to change how the log is read.
    (
        r#"::1 - x [1] [31/Jan/2026:12:00:00 +0000] "GET /" 200 5 "-" "date=2026-01-31 ,time, {}"
::2 - [01/Jan/2026:00:00:00 +0000] \" [31/Jan/2026:12:01:01 +0000] "GET / [1/Jan/2026:00:00:00 +0000] " 200 5 "-" " t=1 ""#,
        "",
    ),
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
         Changed 1 size to fit 1 to 60,000 bytes. 1 of the log's 4 rows (25.0 %) were skipped, so the real load may be higher."
    );
}

fn lines(header: &str, row: impl Fn(u64) -> String) -> String {
    (0..100).fold(header.to_owned(), |text, index| text + "\n" + &row(index))
}

#[test]
fn stray_quotes_hide_no_rows() {
    for (delimiter, second) in [('\t', "\"odd"), ('\t', "odd\""), (',', "odd\""), (',', "none")] {
        let text = lines("time,ip,agent", |index| match index {
            10 => "10,a,\"odd".to_owned(),
            90 => format!("90,a,{second}"),
            _ => format!("{index},a,curl"),
        });
        let (log, summary) = read(&text.replace(',', &delimiter.to_string()), "").unwrap();
        assert_eq!(log.messages, 100, "{second}");
        assert!(summary.contains("Took an open quote as text in line 12"), "{summary}");
    }
    let (log, _) = read("time,agent\n0,\"a, b\"\n1,\"c\n2,d\n3,e\"", "").unwrap();
    assert_eq!(log.messages, 2);
}

#[test]
fn the_values_of_a_column_outweigh_its_name() {
    let rare_count = |index| format!("t={index}{}", if index == 50 { " count=9 value=1" } else { "" });
    for (text, messages, senders, remark) in [
        (
            lines("time,ip,request_count", |index| format!("{index},a,{}", index + 7)),
            100,
            Some(1),
            "numbers the rows",
        ),
        (lines("time,count", |index| format!("{index},{index}")), 4_950, None, "never fall"),
        (lines("", rare_count), 100, None, "ignored `count`"),
        (lines("time,user", |index| format!("{index},")), 100, None, "ignored `user`"),
        (lines("time,user\n0,a", |index| format!("{index},")), 101, Some(2), "100 rows without a sender"),
    ] {
        let (log, summary) = read(&text, "").unwrap();
        assert_eq!((log.messages, log.senders), (messages, senders), "{summary}");
        assert!(summary.contains(remark), "{summary}");
    }
}

#[test]
fn the_end_of_summer_time_is_noticed_unless_the_log_is_unsorted_or_has_zones() {
    let warns = |minute_of: fn(u64) -> u64, zone: &str| {
        let time = |minute| format!("2026-10-25 0{}:{:02}:00{zone}", 2 + minute / 60, minute % 60);
        read(&lines("time", |index| time(minute_of(index))), "").unwrap().1.contains("summer time")
    };
    assert!(warns(|index| index % 60, ""));
    assert!(warns(|index| (99 - index) % 60, ""));
    assert!(!warns(|index| index % 60, "Z"));
    assert!(!warns(|index| index * 37 % 100, ""));
}

#[test]
fn an_ambiguous_or_oversized_log_is_refused_with_its_line_and_cause() {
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
        ("time,count\n0,1.000", "line 2: the count `1.000`"),
        ("time,count\n0,5", "line 2: a count lasts until the next time"),
        ("time,class\n0,gold", "line 2: the class `gold`"),
        ("time,count\n0,10000001", "line 2: a log may have 10,000,000 messages"),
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
