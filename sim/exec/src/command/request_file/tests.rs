use super::placeholders::sample_packet as packet;
use super::*;
use crate::protocol::HttpFields;
use groundhog_core::program::attacks::forgeries::SignatureDefect;

const LOG: &str = "acted = { log = 'charged {id}' }";
const SIGNED: &str =
    "signature = { hmac = 'sha256', key = 'hunter2', of = '{stamp_s}.{body}', encoding = 'hex' }";

fn parse(lines: &[&str]) -> Result<RequestFile, String> {
    RequestFile::parse(&format!("request = 'POST /{{id}}'\n{}", lines.join("\n")))
}

fn render(lines: &[&str], packet: &Header) -> String {
    parse(lines).unwrap().render(packet, 80)
}

fn ids(pattern: &str, line: &str) -> Vec<String> {
    let Acted::Log(pattern) = parse(&[&format!("acted.log = '{pattern}'")]).unwrap().acted else { panic!() };
    pattern.ids_in(line).map(str::to_owned).collect()
}

#[test]
fn only_a_whole_id_in_its_pattern_matches() {
    assert_eq!(ids("charged {id}", "INFO charged 1-23, not charged twice"), ["1-23"]);
    assert_eq!(ids("evt_{id} done", "evt_1-2 begun, evt_1-3 done"), ["1-3"]);
    assert_eq!(ids("{id}", "2026-01-01 é 11-2 x1-2 1-2x"), ["11-2"]);
}

#[test]
fn a_uuid_has_version_4_and_depends_on_the_id() {
    let uuid = uuid_for("1-17");
    assert_eq!(uuid.split('-').map(str::len).collect::<Vec<_>>(), [8, 4, 4, 4, 12]);
    assert_eq!((&uuid[14..15], &uuid[19..20]), ("4", "8"));
    assert_ne!(uuid, uuid_for("1-18"));
}

#[test]
fn signatures_match_the_test_vectors_of_rfc_2202_and_4231() {
    for (hmac, key, encoding, start) in [
        ("sha1", "key = 'Jefe'", "hex", "effcdf6ae5eb2fa2d27416d5f184df9c259a7c79\r\n"),
        (
            "SHA-256",
            "key_base64 = 'whsec_SmVmZQ=='",
            "base64",
            "W9zBRr9gdU5qBCQmCJV1x1oAPwidJzmDnexYuWTsOEM=\r\n",
        ),
        ("sha512", "key_base64 = 'SmVmZQ'", "hex", "164b7a7bfcf819e2e395fbe73b56e0a387bd6422"),
    ] {
        let signature = format!(
            "signature = {{ hmac = '{hmac}', {key}, of = 'what {{body}}', encoding = '{encoding}' }}"
        );
        let lines =
            [LOG, &signature, "body = 'do ya want for nothing?'", "[headers]", "signature = '{signature}'"];
        let request = render(&lines, &packet());
        assert!(request.contains(&format!("signature: {start}")), "{request}");
    }
}

#[test]
fn only_a_retry_and_a_forgery_change_the_signature() {
    let lines = [LOG, SIGNED, "headers = { A = '{stamp_s}.{unsigned}', B = '{signature}' }"];
    let original = render(&lines, &packet());
    assert_eq!(render(&lines, &Header { unsigned: 1, ..packet() }), original.replace("A: 5.0", "A: 5.1"));
    assert_ne!(render(&lines, &Header { stamp_ms: 6000, ..packet() }), original.replace("A: 5.0", "A: 6.0"));
    let forge = |defect| {
        let http = HttpFields { signature_defect: Some(defect), ..packet().http };
        render(&lines, &Header { http, ..packet() })
    };
    let start = &original[..original.find("B: ").unwrap()];
    assert_eq!(forge(SignatureDefect::Absent), format!("{start}\r\n"));
    assert_eq!(forge(SignatureDefect::Empty), format!("{start}B: \r\n\r\n"));
    assert_eq!(forge(SignatureDefect::Truncated), format!("{}\r\n\r\n", &original[..start.len() + 15]));
    let forgery = forge(SignatureDefect::Wrong);
    assert!(forgery != original && forgery.len() == original.len(), "{forgery}");
    let file = parse(&lines).unwrap();
    assert_eq!(file.unsigned_field().unwrap(), "the header A");
    assert_eq!(format!("{:?}", file.signature), "Some(Signature { .. })");
}

#[test]
fn an_event_is_named_by_the_words_around_its_id() {
    let file = parse(&[LOG, "body = 'a=Evt-{id}&b=x_{id}-{from}.json'"]).unwrap();
    let uuid = uuid_for("1-17");
    let mut expected = ["1-17", "evt-1-17", "1-17-1", &uuid, &uuid.replace('-', "")].map(str::to_owned);
    expected.sort();
    assert_eq!(file.names_of(&packet()), expected);
}

#[test]
fn values_are_read_as_people_type_them() {
    let text = "request = 'post  /{number}'\nacted.status = '200'\nexpected_refusals = 503\nheaders.V = 2\n\
        [body]\nrequest = { at = 2026-01-02, n = [1.5] }";
    let file = RequestFile::parse(text).unwrap();
    assert!(matches!(&file.acted, Acted::Status(statuses) if statuses == &[200]));
    assert_eq!(file.expected_refusals(), ["status-503"]);
    assert!(file.needs_shared_numbers());
    let request = file.render(&packet(), 80);
    assert!(request.starts_with("POST /17 HTTP/1.1\r\n"), "{request}");
    assert!(
        request.ends_with("json\r\nV: 2\r\n\r\n{\"request\":{\"at\":\"2026-01-02\",\"n\":[1.5]}}"),
        "{request}"
    );
    assert!(render(&[LOG, "body = 'id={id}&a[b]='"], &packet()).contains("x-www-form-urlencoded"));
    assert!(!render(&[LOG, "body = '<a id=\"{id}\"/>'"], &packet()).contains("Content-Type"));
}

#[test]
fn a_file_of_0_1_4_still_sends_a_placeholder_as_text() {
    let file = parse(&[LOG, "body = '{signature}'"]).unwrap();
    assert!(file.render(&packet(), 80).ends_with("{signature}"));
    assert!(file.warnings[0].contains("without the key `signature`"));
}

#[test]
fn a_body_that_only_looks_like_json_gets_a_warning() {
    let warnings = |body| parse(&[LOG, body]).unwrap().warnings;
    assert!(warnings(r#"body = '{"id": {id}}'"#)[0].contains("the body is not JSON"));
    assert!(warnings(r#"body = '{"id": {number}}'"#).is_empty());
}

#[test]
fn an_error_names_its_cause_and_never_the_key() {
    let sent = "headers.S = '{signature}'";
    let cases: &[(&[&str], &str)] = &[
        (&[r#"headers = { A = "{id}\r\nB: 1" }"#, LOG], "line 2: a header must not contain a line break"),
        (&["headers = { content-length = '{id}' }", LOG], "line 2: expected the name of a header"),
        (&["expected_refusals = ['busy']", LOG], "line 2: expected a reason"),
        (&["bdy = '{id}'", LOG], "line 2: unknown field"),
        (&[LOG, "[headers]", "body = '{id}'"], "line 4: `body` is below [headers]"),
        (&[LOG, "[headers]", SIGNED], "line 4: `signature` is below [headers]"),
        (&[LOG, "[body.data]", "acknowledged = [200]"], "line 4: `acknowledged` is below [body]"),
        (&["acted.status = 200", "acknowledged = 200"], "use `acted.command` or `acted.log`"),
        (&[LOG, "acknowledged = 200", "expected_refusals = 503"], "every other answer is retried"),
        (&["acted.command = 'cat \"a'"], "unclosed quote"),
        (&["acted.command = 'grep {id} {port}'"], "{id} is not replaced in `acted.command`"),
        (&["acted.log = '{id} of {from}'"], "{from} is not replaced in `acted.log`"),
        (&[LOG, "acknowledged = 200", "body = '{listen}'"], "{listen} is not replaced in the body"),
        (&[LOG, SIGNED], "would not be sent"),
        (&[LOG, SIGNED, sent, "body = '{unsigned}'"], "covers it"),
        (&[LOG, SIGNED, "body = '{signature}'"], "cannot be part of"),
        (&[LOG, "signature = 'hunter2'"], "line 3: `signature` must be a table"),
        (&[LOG, &SIGNED.replace("sha256", "hunter2")], "`hmac` must be"),
        (&[LOG, &SIGNED.replace("key = '", "key_base64 = '!")], "not base64"),
        (&[LOG, &SIGNED.replace("'hunter2'", "hunter2")], "line 3: "),
    ];
    for (lines, cause) in cases {
        let error = parse(lines).unwrap_err();
        assert!(error.contains(cause) && !error.contains("hunter2"), "{error}");
    }
}

#[test]
fn the_times_of_a_sender_need_a_unit_and_an_acknowledgement() {
    let file = parse(&[LOG, "acknowledged = 200", "timeout = '1.5s'", "retries_for = '3d'"]).unwrap();
    assert_eq!(
        (file.timeout().unwrap().as_millis(), file.retries_for().unwrap().as_secs()),
        (1_500, 259_200)
    );
    for (lines, cause) in [
        ("timeout = '3s'", "add `acknowledged`"),
        ("acknowledged = 200\ntimeout = 3", "line 4: expected a time"),
        ("acknowledged = 200\ntimeout = '0s'", "from 1ms to 5m"),
        ("acknowledged = 200\nretries_for = '-1h'", "expected a time"),
        ("acknowledged = 200\ntimeout = '3,000ms'", "a comma in a number is ambiguous"),
        ("acknowledged = 200\nretries_for = '30.5d'", "at most 30d"),
        ("acknowledged = 200\nretries_for = '31d'", "at most 30d"),
    ] {
        let error = parse(&[LOG, lines]).unwrap_err();
        assert!(error.contains(cause), "{error}");
    }
}

#[test]
fn a_timeout_below_a_section_gets_a_warning_unless_the_sender_has_its_own() {
    let warnings =
        |own| parse(&[LOG, "acknowledged = 200", own, "[headers]", "timeout = '3s'"]).unwrap().warnings;
    assert!(warnings("")[0].contains("`timeout` is part of `headers`"));
    assert!(warnings("timeout = '5s'").is_empty());
}

#[test]
fn only_a_word_of_its_own_is_shared_between_events() {
    for (body, expected) in
        [("T{from}x{number}", (false, false)), ("key-{number}", (true, false)), ("T_{from}", (false, true))]
    {
        let sharing = parse(&[LOG, &format!("body = '{body}'")]).unwrap().sharing;
        assert_eq!((sharing.has_keys, sharing.has_objects), expected, "{body}");
    }
}

#[test]
fn every_second_attempt_repeats_a_header_line() {
    let lines = [LOG, "headers.Key = '{id}'", "repeated_headers = 'key'", "acknowledged = '2xx'"];
    for (attempt, expected) in [(0, 1), (1, 2), (2, 1)] {
        let retry = Header { http: HttpFields { attempt, ..packet().http }, ..packet() };
        assert_eq!(render(&lines, &retry).matches("Key: 1-17\r\n").count(), expected);
    }
    assert_eq!(parse(&lines).unwrap().acknowledged, Some(Vec::from_iter(200..300)));
    assert!(parse(&lines[..3]).unwrap_err().contains("needs `acknowledged`"));
    assert!(parse(&[LOG, lines[2], lines[3]]).unwrap_err().contains("must be in `headers`"));
}
