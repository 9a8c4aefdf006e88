//! Fuzz targets for the logs of `groundhog judge`.

use super::{guard, receipts, registry, streams};
use crate::input::fuzz;
use crate::judge::{Judge, Options, recording};
use groundhog_reports::Exit;
use serde_json::Value;

/// Fuzzes a log of JSON `lines` in three forms: after a title and a comment, as an array, and as indented
/// objects.
fn fuzz_log<J: Judge>(lines: &str) {
    let records: Vec<Value> = lines.lines().map(|line| line.parse().expect(line)).collect();
    let indented: String = records.iter().map(|record| format!("{record:#}\n")).collect();
    let samples = [format!("Node 3\n# comment\n{lines}"), Value::from(records).to_string(), indented];
    fuzz_samples::<J>(&samples);
}

/// Judges mutations of `samples`. Every record must get one JSON answer, in order, and a malformed record or
/// a disagreement with an observed verdict must prevent a pass.
fn fuzz_samples<J: Judge>(samples: &[String]) {
    fuzz::check(samples, |mut log| {
        let mut output = String::new();
        let diagnostics = recording::judge::<J>(&mut log, Options::default(), &mut |text| output += text);
        let answers: Vec<Value> = output.lines().map(|line| line.parse().expect(line)).collect();
        assert_eq!(answers.len() as u64, diagnostics.records);
        assert!(answers.is_sorted_by(|answer, next| answer["line"].as_u64() < next["line"].as_u64()));
        // `observed` must be able to name whatever the engine answers.
        for word in answers
            .iter()
            .flat_map(|answer| [&answer["verdict"], &answer["reason"]])
            .filter_map(Value::as_str)
        {
            let shared = ["accept", "reject", "rejected", "refused", "done", "malformed", "unanswered"];
            assert!(shared.contains(&word) || J::VERDICTS.contains(&word), "{word}");
        }
        let passed = diagnostics.exit() == Exit::Passed;
        let is_problem = |line: &str| line.starts_with("error: ") || line.starts_with("warning: ");
        assert_eq!(passed, !diagnostics.report().lines().any(is_problem));
        if passed {
            assert!(
                answers.iter().all(|answer| answer["verdict"] != "malformed" && answer["agrees"] != false)
            );
        }
        passed
    });
}

#[test]
fn fuzz_guard_log() {
    fuzz_log::<guard::judge::Guard>(
        r#"{"at_ms":0,"do":"config","max_peers":2,"max_age_ms":"5m","max_skew_ms":9,"max_peer_age_ms":900000}
        {"at_ms":1.5,"do":"receive","from":7,"sequence":"41","stamp_ms":1,"observed":true,"pid":1}
        {"at_ms":2,"do":"send","count":3}
        {"at_ms":3,"do":"corrupt","from":7}
        {"at_ms":"1970-01-01T00:00:01Z","do":"Restart"}
        {"at_ms":5,"do":"receive","from":"b","sequence":2,"stamp_ms":5,"regime":"durable"}
        {"at_ms":6,"do":"cleanup"}"#,
    );
}

/// The samples are in CSV, in logfmt, and in Docker's `json-file` format.
#[test]
fn fuzz_text_log() {
    let samples = [
        "Node 3\nAT_MS;do;id;expires_at;note\n1;submit;a;60;\"two\nlines\"\n2;restart;;;\n",
        "at_ms=1 do=submit id=\"a \\\"b\" expires_at=60\n1970-01-01T00:00:01Z INFO do=restart\n",
        r#"{"log":"[1970-01-01 00:00:01Z] {\"do\":\"restart\"}\n","stream":"stdout"}"#,
    ];
    fuzz_samples::<registry::judge::Registry>(&samples.map(str::to_owned));
}

#[test]
fn fuzz_registry_log() {
    fuzz_log::<registry::judge::Registry>(
        r#"{"at_ms":0,"do":"config","max_entries":2,"max_lifetime_s":99,"when_rejected":"release"}
        {"at_ms":1,"do":"submit","connection":1,"id":"a","expires_at":60,"handler":"reject","handler_ms":5}
        {"at_ms":2,"do":"submit","connection":2,"id":"a","expires_at":60,"authentic":null,"observed":"reject"}
        {"at_ms":9,"do":"power-loss"}"#,
    );
}

#[test]
fn fuzz_receipts_log() {
    fuzz_log::<receipts::judge::Receipts>(concat!(
        r#"{"at_ms":0,"do":"config","seen_capacity":2,"waits":2,"introduction_window_ms":9,"handlers":1,"#,
        r#""introductions_per_s":8,"introduction_burst":2,"deferred_capacity":1,"reads_receipts":true}
        {"at_ms":1,"do":"receive","from":"b","message":"a","attempt":1}
        {"at_ms":2,"do":"send","to":"b","message":5}
        {"at_ms":3000,"do":"tick"}
        {"at_ms":3001,"do":"receipt","message":5,"attempt":2}"#,
    ));
}

#[test]
fn fuzz_streams_log() {
    fuzz_log::<streams::judge::Streams>(concat!(
        r#"{"at_ms":0,"do":"config","stream_capacity":4096,"store_budget_bytes":"40M","quota_messages_per_s":8,"#,
        r#""quota_message_burst":9,"quota_bytes_per_s":999,"quota_records":9,"successors":3,"slots":4,"#,
        r#""slot_floor":2,"slot_pool":8,"inbox_share":4,"self_share":4}
        {"at_ms":1,"do":"connect","peer":"a"}
        {"at_ms":2,"do":"admit","origin":"a","destination":"me","class":"e2e","sequence":1,"digest":1,"#,
        r#""stamp_ms":2,"ttl_ms":900,"bytes":9,"via":"inbox","link_local":false}
        {"at_ms":3,"do":"taken","origin":"a","destination":"me","class":"e2e","sequence":1}
        {"at_ms":4,"do":"reserve","destination":"a","class":"control","count":3}
        {"at_ms":5,"do":"restart"}"#,
    ));
}
