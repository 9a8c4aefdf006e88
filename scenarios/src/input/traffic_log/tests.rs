use super::*;

fn read(text: &str, columns: &str) -> Result<(Arc<Log>, String), String> {
    read_period(text, columns, "")
}

fn read_period(text: &str, columns: &str, period: &str) -> Result<(Arc<Log>, String), String> {
    let Reading { log, summary, doubts, .. } =
        parse(text.as_bytes(), &Columns::parse(columns)?, &Period::parse(period)?)?;
    Ok((log, summary + &doubts))
}

/// Each has a message in its first second, and one of another sender 61 seconds later.
const SAMPLES: [(&str, &str); 43] = [
    ("2026-01-31_12:00:00 from 10.0.0.1\n2026-01-31_12:01:01 from 10.0.0.2", ""),
    ("I0131 23:59:00.000000 1 a.go:4] from 10.0.0.1\nW0201 00:00:01.000000 1 a.go:4] from 10.0.0.2", ""),
    ("time,UserName\n0,a\n61,b", ""),
    ("time,username,ip\n0,x,a\n61,x,b", ""),
    // Lines of no known format.
    (
        "[2026-01-31T12:00:00Z] \"GET /?ip=10.9.9.9\" \"Chrome/1.0.0.0\" \"10.0.0.1\" \"10.1.0.1:80\"\n\
         [2026-01-31T12:01:01Z] \"GET /?ip=10.9.9.9\" \"Chrome/1.0.0.0\" \"10.0.0.2\" \"10.1.0.1:80\"",
        "",
    ),
    ("#fields\tts\thost\n#types\ttime\taddr\n1769860800.000\t::1\n1769860861.000\t::2\n#close", ""),
    ("Dec 31 23:59:00 host sshd[7]: from 10.0.0.1 port 22\nJan  1 00:00:01 host smtpd: from a[10.0.0.2]", ""),
    ("2026-01-31 12:00:00,000 INFO src=/10.0.0.1:5\n  took 0:05\n2026-01-31 12:01:01,000 INFO [::2]:5", ""),
    ("[Sat Jan 31 12:00:00 2026] [client 10.0.0.1:5]\n[Sat Jan 31 12:01:01 2026] [client 10.0.0.2:5]", ""),
    (
        "me box [31/Jan/2026:12:00:00 +0000] 10.0.0.1 GET\nme box [31/Jan/2026:13:01:01 +0100] 10.0.0.2 GET",
        "",
    ),
    ("10.0.0.1 2026/01/31 - 12:00:00 GET\n10.0.0.2 2026/01/31 - 12:01:01 GET", ""),
    ("2026-01-31T12:00:00Z host app: from 10.0.0.1\n2026-01-31T12:01:01Z host app: from 10.0.0.2", ""),
    ("\x1b[2m2026-01-31T12:00:00Z\x1b[0m peer\x1b[0m=::1\n2026-01-31T12:01:01Z peer=::2", ""),
    // Only the values identify the fields.
    (
        r#"{"Began":1769860800000000000,"net":{"far":"10.0.0.1"},"id":7}
{"Began":1769860861000000000,"net":{"far":"10.0.0.2"},"id":8}"#,
        "",
    ),
    ("sender,time\na,0\nb,61\n\"Grand Total\",61\nExported today", ""),
    ("\"Client\nIP\",\"Time\n(ms)\"\na,0\nb,61000", ""),
    ("ip,body,time\na,\"x\nt=1\nt=2\nt=3\ny\",0\nb,,61", ""),
    ("time,ip,body\n0,a,\"\n1\n2\n3\n4\n\"\n61,b,", ""),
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
fn a_number_is_the_position_of_a_column_unless_it_is_a_name() {
    for (text, columns) in [
        ("2026-01-31T12:00:00Z,1,2\n2026-01-31T12:01:01Z,7,2", "time=1,sender=2"),
        (",0\n2026-01-31 12:00:00,a\n2026-01-31 12:01:01,b", "time=1,sender=2"),
        ("a;0\nb;61", "time=2,sender=1"),
        ("2026-01-31 12:00:00 a\n2026-01-31 12:01:01 b", "time=1,sender=2"),
        ("1,2,0\na,x,0\nb,x,61", "time=0,sender=1"),
    ] {
        let (log, summary) = read(text, columns).expect(text);
        assert_eq!((log.messages, log.senders, log.length_us), (2, Some(2), 62_000_000), "{summary}");
    }
}

fn read_stated(text: &str, pattern: &str, time_format: &str) -> Result<Reading, String> {
    let mut columns = Columns::default();
    columns.set_pattern(pattern.to_owned())?;
    columns.time_format = TimeFormat::parse(time_format)?;
    parse(text.as_bytes(), &columns, &Period::default())
}

#[test]
fn a_time_format_applies_to_every_kind_of_log() {
    for (format, first, second) in [
        ("ms", "0", "61000"),
        ("%d/%m/%Y %H:%M:%S", "01/02/2026 23:59:00", "02/02/2026 00:00:01"),
        ("%m-%d %T%.f", "02-28 23:59:00.000", "02-29 00:00:01"),
        ("%y%m%d-%H%M%S%z", "260131-120000+0000", "260131-130101+0100"),
        ("%Hh%Mm%S", "12h00m00", "12h01m01"),
    ] {
        for (header, row, pattern) in [
            ("time,ip\n", "TIME,IP", ""),
            ("time ip\n", "TIME IP", ""),
            ("", r#"{"ts":"TIME","ip":"IP"}"#, ""),
            ("", r#"ts="TIME" ip=IP"#, ""),
            ("", "INFO [TIME] from IP", ""),
            ("noise\n", "IP 7 <TIME>", r"^(?<sender>\S+) 7 <(?<time>.*)>"),
        ] {
            let row = |time, address| row.replace("TIME", time).replace("IP", address);
            let text = format!("{header}{}\n{}", row(first, "10.0.0.1"), row(second, "10.0.0.2"));
            let log = read_stated(&text, pattern, format).expect(&text).log;
            let times = Vec::from_iter(log.rows.iter().map(|row| row.at_us));
            assert_eq!((times, log.senders), (vec![0, 61_000_000], Some(2)), "{text}");
        }
    }
}

#[test]
fn a_time_format_covers_a_separate_date() {
    let text = "date,time\n01/02/2026,23:59:00\n02/02/2026,00:00:01";
    assert_eq!(read_stated(text, "", "%d/%m/%Y %T").unwrap().log.rows[1].at_us, 61_000_000);
}

#[test]
fn a_unix_time_keeps_its_fraction() {
    assert_eq!(read_stated("time\n1769860800.25", "", "%s%.f").unwrap().log.rows[0].at_us, 250_000);
}

#[test]
fn a_pattern_reads_each_group_and_counts_the_other_lines() {
    let pattern = r"(?<time>\d+): (?<count>\d+) (?<class>\w+) of (?<size>\d+)";
    let reading = read_stated("0: 5 storage of 70\nrestart\n9: 2 e2e of 8", pattern, "").unwrap();
    let rows =
        Vec::from_iter(reading.log.rows.iter().map(|row| (row.count, row.bytes, row.class.unwrap().id())));
    assert_eq!(rows, [(5, Some(70), "storage"), (2, Some(8), "e2e")]);
    assert!(reading.summary.starts_with("2 rows, 1 skipped (no match with a time in line 2)"));
    assert_eq!(reading.doubts, "");

    let hardly_any = format!("0: 5 storage of 70\n{}9: 2 e2e of 8", "restart\n".repeat(300));
    assert!(read_stated(&hardly_any, pattern, "").unwrap().doubts.contains("(99.3 %) were skipped"));
}

#[test]
fn a_stated_format_that_does_not_fit_is_refused() {
    for (pattern, time_format, expected) in [
        ("(?<time>", "", "invalid regular expression"),
        (&format!("(?<time>.){}", "(a)?".repeat(100)), "", "it may have 100 groups"),
        (&format!("(?<time>.){}", "(a)?".repeat(20_000)), "", "exceeded size limit"),
        ("(?<sender>a)", "", "it needs a group for the time"),
        ("(?<time>.)(?<user>.)", "", "the group `user` is not time"),
        ("(?<time>never)", "", "check traffic.columns, traffic.pattern"),
        ("", "HH:mm", "expected ns, us, ms"),
        ("", "ms", "line 2: the time `12:00:00` is invalid: expected a number"),
        ("", "%F", "line 2: the time `12:00:00` is invalid"),
    ] {
        let error = read_stated("time\n12:00:00", pattern, time_format).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn a_guess_is_shown_and_its_warning_has_a_pattern_that_works() {
    let text = lines("", |index| match index % 2 {
        0 => format!("Jan  5 08:00:{:02} query from 10.0.0.{}", index / 2, index % 4),
        _ => format!("Jan  5 08:00:{:02} reply is 10.1.0.{index}", index / 2),
    });
    let Reading { example, doubts, .. } = read_stated(&text, "", "").unwrap();
    let shown = "  line      2\n  time      `Jan  5 08:00:00`, read as Jan 05 08:00:00\n  \
                 sender    `10.0.0.0`\n  busiest   `10.0.0.0` with 25, `10.0.0.2` with 25, `10.1.0.1` with 1\n  \
                 pattern   '";
    assert!(example.starts_with(shown) && example.contains("matches 50 lines"), "{example}");
    assert!(doubts.contains("lines of different shapes"), "{doubts}");
    let pattern = example.split('\'').nth(1).expect(&example);
    let log = read_stated(&text, pattern, "").unwrap().log;
    assert_eq!((log.messages, log.senders), (50, Some(2)));
    assert_eq!(read_stated(&text.replace(" is ", " from "), "", "").unwrap().doubts, "");
}

#[test]
fn a_pattern_is_suggested_only_if_it_reads_the_log() {
    // The label of a single line at the start would select only that line.
    let rare_label =
        lines("12:00:00.0 listening on 127.0.0.1", |index| format!("12:00:01.{index} app@10.0.0.1:5"));
    // The pattern would take the port for a part of the address.
    let dotted_port =
        lines("", |index| format!("12:00:01.{index} {} 10.0.0.1.80", ["from", "to"][index as usize % 2]));
    for text in [rare_label, dotted_port] {
        let Reading { example, doubts, .. } = read_stated(&text, "", "").unwrap();
        assert!(doubts.contains("different shapes"), "{doubts}");
        assert!(!(example + &doubts).contains("(?<"), "{text}");
    }
}

#[test]
fn only_what_was_taken_from_a_line_is_shown() {
    let reading = read_stated("2026-01-31T12:00:00Z 10.0.0.1 GET /?key=secret", "", "").unwrap();
    assert!(!format!("{reading:?}").contains("secret"), "{reading:?}");
    assert!(!read("GET /?key=secret", "").unwrap_err().contains("secret"));
}

#[test]
fn the_senders_are_unknown_if_more_than_a_few_messages_have_none() {
    let missing = |rows: u64| {
        lines("time,ip", |index| {
            format!("{index},{}", if index < rows { "-".to_owned() } else { index.to_string() })
        })
    };
    let joined_addresses = lines("2026-03-02 09:00:00 UTC::@:[70]:LOG: listening on \"0.0.0.0\"", |index| {
        format!("2026-03-02 09:00:01 UTC:10.0.0.{index}(4000):app@shop:[71]:LOG: statement: END;")
    });
    for text in [missing(6), joined_addresses, "time,ip,count\n0,a,9\n1,b,9\n2,,9\n3,,0".to_owned()] {
        let (log, summary) = read(&text, "").unwrap();
        assert!(summary.contains("so the senders are unknown"), "{summary}");
        assert_eq!(log, read(&text, "sender=").unwrap().0);
    }
    assert_eq!(read(&missing(5), "").unwrap().0.senders, Some(96));
}

#[test]
fn an_event_with_the_name_of_a_column_is_no_header() {
    let events = ["Closing block b1 after a long wait on the disk", "Received 6710 bytes from /10.0.0.1"];
    let text = lines("", |index| format!("260302 09{:02}15 INFO {}", index / 2, events[index as usize % 2]));
    assert!(read(&text, "").unwrap_err().starts_with("line 2: found no time"));
    assert_eq!(read_stated(&text, "", "%y%m%d %H%M%S").unwrap().log.messages, 100);
}

/// Yields one byte per read, as a slow pipe may.
struct Trickle<'t>(&'t [u8]);

impl std::io::Read for Trickle<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> std::io::Result<usize> {
        self.0.read(&mut buffer[..1])
    }
}

#[test]
fn senders_that_differ_only_in_their_port_are_doubtful_unless_their_column_is_named() {
    let is_doubtful = |other: &str, columns| {
        let (_, remarks) = read(&format!("time,client\n0,10.0.0.1:4000\n1,{other}\n"), columns).unwrap();
        remarks.contains("Each port of 10.0.0.1")
    };
    assert!(is_doubtful("10.0.0.1:4001", ""));
    assert!(!is_doubtful("10.0.0.1:4001", "sender=client"));
    assert!(!is_doubtful("10.0.0.2:4001", ""));
}

#[test]
fn the_size_of_a_read_does_not_matter() {
    let others = [("[{\"t\":-1.5e0,\"a\":{}} , {\"t\":2}]", ""), ("time\r1\r2\r", "")];
    for (text, columns) in SAMPLES.into_iter().chain(others) {
        let trickled = parse(Trickle(text.as_bytes()), &Columns::parse(columns).unwrap(), &Period::default());
        let Reading { log, summary, doubts, .. } = trickled.expect(text);
        assert_eq!((log, summary + &doubts), read(text, columns).unwrap());
    }
}

#[test]
fn a_missed_date_or_unit_is_doubted() {
    let days =
        lines("", |index| format!("01-0{} 1{}:00:{:02} up", 1 + index / 50, index % 50 / 10, index % 50));
    let elapsed = lines("time", |index| (index * 3_001).to_string());
    for (text, doubt, time_format) in
        [(days, "go back by half an hour or more in line 52", "%m-%d %T"), (elapsed, "have no unit", "ms")]
    {
        assert!(read_stated(&text, "", "").unwrap().doubts.contains(doubt), "{doubt}");
        assert_eq!(read_stated(&text, "", time_format).unwrap().doubts, "");
    }
}

#[test]
fn a_given_number_of_senders_outweighs_a_username() {
    let mut columns = Columns::default();
    columns.has_given_senders = true;
    let reading = parse("time,username\n0,a".as_bytes(), &columns, &Period::default()).unwrap();
    assert_eq!(reading.log.senders, None);
}

#[test]
fn the_summary_has_the_rates_and_everything_that_was_left_out_or_changed() {
    let (_, summary) = read("time_s,count,size,note\n0,10,0\n10,,\n20,50,1k\nlost,60", "").unwrap();
    assert_eq!(
        summary,
        "3 rows, 1 skipped (no time in line 5). 60 messages from the scenario's senders in 30.0 seconds, at a mean of 2/s and a \
         peak of 5/s. Took the time from `time_s`, the size from `size`, the count from `count`, and ignored `note`. \
         Each count is spread at random until the next row. Took 1 missing count as 0. \
         Took 1 size of 0 as 1 byte. 1 of the log's 4 rows (25.0 %) were skipped, so the real load may be higher. \
         If they hold no messages, remove them, or select the others with traffic.pattern."
    );
}

#[test]
fn the_summary_counts_the_rows_without_a_size() {
    let (_, summary) = read("time_s,size\n0,10\n1,\n2,NaN\n3,40", "").unwrap();
    assert!(summary.contains("Took 2 missing sizes as traffic.bytes."), "{summary}");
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
        (lines("time_ms", |index| format!("1.{index:03}")), 100, None, "separate thousands"),
        (lines("", |index| format!(r#"{{"t":{index},"a":{{"b":"::1"}}}}"#)), 100, None, "addresses in `a.b`"),
        (lines("", rare_count), 100, None, "ignored `count`"),
        (lines("time,user", |index| format!("{index},")), 100, None, "ignored `user`"),
        (lines("time,user\n0,", |index| format!("{index},a")), 101, Some(2), "1 message without a sender"),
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
fn a_count_lasts_one_interval_if_an_export_has_left_out_the_empty_ones() {
    let dated = |rows: &[(&str, u32)]| {
        let rows = rows.iter().map(|(time, count)| format!("\n2026-01-31 {time},{count}"));
        format!("time,count{}", String::from_iter(rows))
    };
    let with_gap = lines("minute,count", |index| format!("{},600", index + index / 50 * 60));
    let late = [("12:00:00", 6), ("12:01:01", 6), ("12:02:00", 6), ("12:03:00", 600), ("13:00:02", 6)];
    for (text, spread_s, remark) in [
        (dated(&[("12:00", 6), ("12:02", 600), ("12:05", 6), ("13:00", 6)]), 60, "taken as empty"),
        (dated(&late), 61, "taken as empty"),
        (with_gap.clone(), 60, "a gap follows line 51. The missing"),
        (with_gap + "\n160,0", 3_660, "the real peak is higher"),
        ("hour,count\n0,5\n9,50\n10,5".to_owned(), 32_400, "the real peak is higher"),
    ] {
        let (log, summary) = read(&text, "").unwrap();
        assert_eq!(log.rows.iter().map(|row| row.spread_us).max(), Some(spread_s * 1_000_000), "{text}");
        assert!(summary.contains(remark), "{summary}");
    }
}

#[test]
fn a_rounded_time_is_spread_over_its_step() {
    let check = |row: fn(u64) -> String, spread_s: u64, remark: &str| {
        let (log, summary) = read(&lines("time,ip", row), "").unwrap();
        assert_eq!(log.rows[0].spread_us, spread_s * 1_000_000, "{summary}");
        assert!(summary.contains(remark), "{summary}");
    };
    check(|index| format!("2026-01-31 12:0{},{index}", index / 20), 60, "in steps of 1.0 minutes");
    check(|index| format!("2026-01-1{},a", index / 20), 86_400, "in steps of 1.0 days");
    check(|index| format!("2026-01-31T12:{:02}:00Z,a", index / 20 * 5), 300, "seem to be rounded");
    check(|index| format!("2026-01-31T12:0{}:00Z,{}", index / 20, index % 20), 1, "share a timer");
    check(|index| format!("{},a", index / 20 * 60), 1, "whole seconds");
}

#[test]
fn a_total_is_no_message_but_a_sender_may_have_its_name() {
    let (log, summary) = read("time,count\n0,5\n1,5\nTotal:,10", "").unwrap();
    assert_eq!(log.messages, 10);
    assert!(summary.ends_with("Left out the total in line 4."), "{summary}");
    let (log, summary) = read("user,time\ntotal,0\na,1\ntotal,2", "").unwrap();
    assert_eq!(log.messages, 3);
    assert!(summary.contains("Line 2, 4 of the log was read as traffic"), "{summary}");
}

#[test]
fn a_period_leaves_out_stray_dates() {
    let text = lines("time,ip\n2026-01-29T12:00:00Z,x", |index| format!("{},a", 1_769_860_800 + index));
    let advised = "2026-01-31T12:00:00Z..2026-01-31T12:01:40Z";
    assert!(read(&text, "").unwrap().1.contains(advised));
    assert!(read(&text.replace("2026", "2025"), "").unwrap_err().contains(advised));
    for (period, messages) in
        [(advised, 100), ("2026-01-31..", 100), ("2026-01-30..2026-01-31T13:01+01:00", 60)]
    {
        let (log, _) = read_period(&text, "", period).unwrap();
        assert_eq!((log.messages, log.senders), (messages, Some(1)), "{period}");
    }
    for (period, expected) in [
        ("2026-01-31", "expected FROM..TO"),
        ("12:00..", "it is a time of day, but the log has a Unix time"),
        ("..2026-01-01", "no messages in traffic.period; its times are `2026-01-29T12:00:00Z.."),
    ] {
        let error = read_period(&text, "", period).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
    let (log, _) = read_period("time,count\n0,5\n10,7\n100,0", "", "10..1m").unwrap();
    assert_eq!((log.messages, log.length_us), (7, 90_000_000));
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
        ("minute,count\n46053.5,1\n46053.6,1", "line 3: the times could be minutes, or the days"),
        ("01/02/2026 12:00:00 GET 10.0.0.1", "line 1: the time `01/02/2026 12:00:00` is invalid: either"),
        ("bucket,host,n\n2026-01-31T12:00:00Z,10.0.0.1,5", "line 1: found no time"),
        ("2026-01-31 12:00:00 5\n2026-01-31 12:01:00 7", "line 1: found no time"),
        (
            r#"{"a":1769860800,"b":{"c":1769860801},"d":1}"#,
            "it is not clear which field is the time; choose it with traffic.columns=time=NAME,sender=NAME. The fields \
             are `a`, `b.c`, `d`, with timestamps in `a`, `b.c`",
        ),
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
        assert!(error.starts_with(expected) && error.contains("traffic."), "{error}");
    }
    assert!(read("time\n1", "sender=who").unwrap_err().starts_with("it has no column `who`, only `time`;"));
}

#[test]
fn a_log_beyond_a_limit_is_refused() {
    let wide_row = format!("1,{}\n", "a".repeat(1 << 20));
    for (text, expected) in [
        (format!("time,ip\n{wide_row}"), "line 2: the line length exceeds the limit of 1 MiB"),
        (format!("time,ip\n{}{wide_row}", "0,a\n".repeat(3_000)), "line 3002: the line length"),
        (format!("time\n1\n{}", "        \n".repeat(1 << 17)), "more than 1 MiB of blank lines"),
        (
            format!("[{}]", "{\"t\":1,\"a\":[{},{},{},{}]},".repeat(7_000_000)),
            "512 MiB and 30,000,000 objects",
        ),
        (("a ".repeat(40_000) + "\n").repeat(2), "found no time"),
        ("[{\"t\":1},\n{\"t\":2},".to_owned(), "line 2: the JSON array has no closing `]`"),
    ] {
        let error = read(&text, "").unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn ten_million_messages_leave_room_for_other_lines() {
    let allows = |last_line: usize, bytes_read: u64| {
        let mut input = std::io::empty();
        let mut lines = crate::input::logs::lines::Lines::new(&mut input);
        lines.number = last_line + 1;
        lines.bytes_read = bytes_read;
        limits::check_progress(&lines).is_ok()
    };
    assert!(allows(20_000_000, 16 << 30));
    assert!(!allows(20_000_001, 0));
    assert!(!allows(1, 17 << 30));
}

#[test]
fn fuzz_traffic_logs() {
    crate::input::fuzz::check_text(&SAMPLES.map(|(text, _)| text), |text| {
        let Ok((log, _)) = read(text, "") else { return false };
        assert!(
            log.rows.iter().all(|row| row.count == 0 || row.at_us + row.spread_us.max(1) <= log.length_us)
        );
        true
    });
}
