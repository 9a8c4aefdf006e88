//! `traffic.log`: what a run sends, and the limits that `size` derives from it, against independent arithmetic.

use crate::common::folder::Folder;
use crate::common::{exit, fingerprint, single_spaced, stderr, stdout};
use crate::size_limits::limit;
use serde_json::Value;
use std::collections::BTreeSet;
use std::io::Write;

const REGISTRY: &str = "steady-registry --set traffic.log=log.csv --set registry.tries=1";

/// The millisecond and the sender of each message.
type Arrivals = Vec<(u64, u64)>;

/// One message a second for 20 s, and two bursts of which the larger ends the log.
fn bursty() -> Arrivals {
    let burst = |start_ms: u64, count| (0..count).map(move |index| (start_ms + 20 * index, index / 2 % 4));
    (0..20).map(|second| (1_000 * second + 110, 0)).chain(burst(5_200, 15)).chain(burst(19_200, 30)).collect()
}

/// Sender N sends 1/N of the first one's messages. Those above 6 come only after a pause of three hours.
fn skewed() -> Arrivals {
    let messages_of = |sender: u64| {
        let start_ms = if sender > 6 { 10_800_100 } else { 100 };
        (0..24 / sender).map(move |index| (start_ms + 250 * index * sender + sender, sender))
    };
    (1..=10).flat_map(messages_of).collect()
}

fn folder_with(arrivals: &Arrivals) -> Folder {
    let rows = String::from_iter(arrivals.iter().map(|(ms, sender)| format!("{ms},customer-{sender}\n")));
    Folder::with("log.csv", format!("time_ms,sender\n{rows}"))
}

/// The refusals of a registry that holds each id through its last valid second.
fn refusals(arrivals: &Arrivals, valid_s: u64, entries: usize) -> usize {
    let mut seconds = Vec::from_iter(arrivals.iter().map(|(ms, _)| ms / 1_000));
    seconds.sort_unstable();
    let mut accepted: Vec<u64> = Vec::new();
    for now in seconds {
        if accepted.iter().filter(|sent| **sent + valid_s >= now).count() < entries {
            accepted.push(now);
        }
    }
    arrivals.len() - accepted.len()
}

fn needed_entries(arrivals: &Arrivals, valid_s: u64, allowed_refusals: usize) -> usize {
    (1..=arrivals.len()).find(|entries| refusals(arrivals, valid_s, *entries) <= allowed_refusals).unwrap()
}

fn most_senders_within(arrivals: &Arrivals, window_ms: u64) -> usize {
    let senders_from = |start_ms: u64| {
        let within = arrivals.iter().filter(|(ms, _)| (start_ms..start_ms + window_ms).contains(ms));
        BTreeSet::from_iter(within.map(|(_, sender)| sender)).len()
    };
    arrivals.iter().map(|(ms, _)| senders_from(*ms)).max().unwrap()
}

/// The peaks of a registry's ids, a guard's peers, and the streams of one of two relays.
fn peaks(folder: &Folder, valid_s: u64) -> [usize; 3] {
    [
        (format!("{REGISTRY} --set registry.valid_for_s={valid_s}"), "registry.max_entries"),
        ("steady-guard --set traffic.log=log.csv".to_owned(), "guard.max_peers"),
        ("steady-streams --set traffic.log=log.csv --set traffic.relays=2".to_owned(), "config.slot_floor"),
    ]
    .map(|(scenario, key)| {
        let result = folder.json(&format!("size {scenario} --seeds 1 --confirm-seeds 0 --long-run 0 --json"));
        limit(&result, key)["peak"].as_u64().unwrap() as usize
    })
}

#[test]
fn the_peaks_of_bursts_and_of_skewed_senders_match_arithmetic() {
    const HOUR_MS: u64 = 3_600_000;
    for arrivals in [bursty(), skewed()] {
        let ids = needed_entries(&arrivals, 2, 0);
        let peers = most_senders_within(&arrivals, HOUR_MS);
        let streams = most_senders_within(&arrivals, 7 * 24 * HOUR_MS).div_ceil(2);
        assert_eq!(peaks(&folder_with(&arrivals), 2), [ids, peers, streams]);
    }
}

#[test]
fn the_peaks_of_a_daily_curve_match_arithmetic() {
    // Each of six senders has a shift of four hours, so a guard remembers two at a time.
    let row = |hour: u64| format!("{hour}:00,{},shift-{}\n", if hour == 14 { 120 } else { 3 }, hour / 4);
    let folder =
        Folder::with("log.csv", format!("time,count,sender\n{}", String::from_iter((0..24).map(row))));
    let [ids, peers, streams] = peaks(&folder, 1_800);
    // One half of the busiest hour has at least 60 messages, with a standard deviation of 5.5.
    assert!((60..=82).contains(&ids), "{ids}");
    assert_eq!([peers, streams], [2, 3]);
}

#[test]
fn a_search_is_exact_and_every_passing_trial_plays_the_whole_log_once() {
    let arrivals = bursty();
    let folder = folder_with(&arrivals);
    let size = format!("size {REGISTRY} --set registry.valid_for_s=2 --json");
    let result = folder.json(&format!("{size} --vary registry.max_entries=2..200 --require refused<=5%"));
    assert_eq!(result["last_good"], needed_entries(&arrivals, 2, arrivals.len() / 20));
    let trials = result["searches"][0]["trials"].as_array().unwrap();
    assert!(trials.iter().all(|trial| trial["passed"] == false || trial["messages"] == arrivals.len()));
    assert!(trials.len() <= 8, "{trials:?}");

    let entries = 3 * needed_entries(&arrivals, 2, 0);
    let result = folder.json(&format!(
        "{size} --set registry.max_entries={entries} --vary traffic.scale=1..4 --require refused==0 --precision 5"
    ));
    assert!((2.75..=3.05).contains(&result["last_good"].as_f64().unwrap()), "{}", result["answer"]);
}

#[test]
fn a_log_is_repeated_if_a_lifetime_outlasts_it() {
    let arrivals = bursty();
    let play = |index: u64| arrivals.iter().map(move |(ms, sender)| (ms + 20_000 * index, *sender));
    let repeated = (0..5).flat_map(play).collect();
    let folder = folder_with(&arrivals);
    let size = format!("size {REGISTRY} --set registry.valid_for_s=30");
    let result = folder.json(&format!("{size} --json"));
    assert_eq!(limit(&result, "registry.max_entries")["peak"], needed_entries(&repeated, 30, 0));
    assert!(result["assumes"].as_str().unwrap().contains("the log is played"));
    folder.assert_prints(
        &format!("{size} --set traffic.warmup_ms=0"),
        exit::INCOMPLETE,
        "the expiry of ids takes",
    );
}

#[test]
fn the_scale_multiplies_the_senders_and_the_messages_of_a_burst() {
    let folder = folder_with(&bursty());
    for (scale, senders, messages) in [("0.5", 2, 15), ("1.5", 6, 45), ("2", 8, 60)] {
        let plan = folder.json(&format!(
            "plan steady-guard --seed 0 --set traffic.log=log.csv --set traffic.scale={scale}"
        ));
        let flows = plan["groundhog_log"].as_array().unwrap();
        let times = flows.iter().flat_map(|flow| flow["times_us"].as_array().unwrap());
        assert_eq!(flows.len(), senders);
        assert_eq!(times.filter(|us| us.as_u64() >= Some(19_200_000)).count(), messages);
    }
}

#[test]
fn each_message_has_the_size_and_the_class_of_its_row() {
    let folder =
        Folder::with("log.csv", "time,user,bytes,class\n0.1,a,5000,storage\n0.2,a,100,storage\n0.3,a,7,e2e");
    let run = "run steady-streams --seed 0 --set traffic.log=log.csv --set config.quota_bytes_per_s=1";
    folder.run(&format!("{run} --require quota-bytes==5100 --require busiest-connection==2"), exit::SUCCESS);
}

#[test]
fn a_plan_with_faults_replays_without_the_file_and_names_no_sender() {
    let mut log = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    for index in 0..12 {
        writeln!(log, "192.0.2.{} - - [31/Jan/2026:12:00:{:02} +0000] \"GET /\" 200 5", index % 3, 5 * index)
            .unwrap();
    }
    let log = log.finish().unwrap();
    for protection in ["streams", "guard", "registry", "receipts"] {
        let folder = Folder::with("site/access.log.gz", &log);
        let scenario = format!(
            "format = 1\nname = 'site'\nprotection = '{protection}'\nnodes = 2\ncrypto = 'keyed-hash'\n\
             traffic.log = 'access.log.gz'\ncrashes.at_time = 1\nload = {{ bursts = 0, after_quiesce_bursts = 0 }}\n\
             script = [{{ do = 'power-failure', at_us = '9s', node = 'receiver', down_us = '6s' }}]"
        );
        folder.write("site/site.toml", scenario);
        let run = folder.run("run site/site.toml --seed 1", exit::SUCCESS);
        assert!(single_spaced(&stderr(&run)).contains("12 rows, 0 skipped. 12 messages from 3 senders"));
        let plan = stdout(&folder.run("plan site/site.toml --seed 1", exit::SUCCESS));
        assert!(!plan.contains("192.0.2") && !plan.contains("access.log"));
        let elsewhere = Folder::with("plan.json", &plan);
        assert_eq!(fingerprint(&elsewhere.run("run plan.json", exit::SUCCESS)), fingerprint(&run));

        let mut edited: Value = serde_json::from_str(&plan).unwrap();
        edited["groundhog_log"][0]["times_us"] = Value::Array(Vec::new());
        Folder::with("plan.json", edited.to_string()).assert_prints(
            "run plan.json",
            exit::ERROR,
            "`times_us` must hold",
        );
    }
}

/// Runs 10,001 senders, the fewest that share nodes. The first and the last send a second message.
fn run_on_shared_nodes(scenario: &str, requirements: &str, code: i32) -> String {
    let mut arrivals = Vec::from_iter((0..10_001).map(|sender| (100 + 2 * sender, sender)));
    arrivals.extend([(21_100, 0), (21_200, 10_000)]);
    let run = format!("run {scenario} --seed 0 --set traffic.log=log.csv --set traffic.warmup_ms=0");
    single_spaced(&stdout(&folder_with(&arrivals).run(&format!("{run} {requirements}"), code)))
}

#[test]
#[ignore = "slow"]
fn a_guard_keeps_a_peer_for_each_sender_of_a_shared_node_but_its_latency_is_unknown() {
    let guard = "steady-guard --set guard.max_peers=10001";
    let text = run_on_shared_nodes(guard, "--require peers==10001 --require p50<1s", exit::METRIC_MISSED);
    assert!(text.contains("met peers==10001") && text.contains("senders share nodes"), "{text}");
}

#[test]
#[ignore = "slow"]
fn each_sender_of_a_shared_node_has_its_own_stream() {
    run_on_shared_nodes(
        "steady-streams",
        "--require undelivered==0 --require fullest-table==10001",
        exit::SUCCESS,
    );
}

#[test]
#[ignore = "slow"]
fn a_registry_and_receipts_serve_the_senders_of_shared_nodes() {
    for scenario in [
        "steady-registry --set registry.max_entries=20000 --set registry.certificate_messages=3",
        "steady-receipts --set receipts.introductions_per_s=1000",
    ] {
        run_on_shared_nodes(scenario, "--require undelivered{at=..25s}==0", exit::SUCCESS);
    }
}

#[test]
fn the_answer_says_that_rows_were_skipped() {
    let folder = Folder::with("log.csv", "time\n0.5\n1.5\nlost\n4.5");
    for question in ["", "--vary registry.max_entries=1..4 --require refused==0"] {
        let size = format!("size {REGISTRY} --set registry.valid_for_s=1 --json {question}");
        let result = crate::common::stdout_json(&folder.run(&size, exit::INCOMPLETE));
        let answer = result["answer"].as_str().unwrap();
        assert!(answer.contains("1 of the log's 4 rows (25.0 %) were skipped"), "{answer}");
    }
}

#[test]
fn a_number_of_senders_outweighs_the_addresses_in_lines_of_no_known_format() {
    let line = |second| format!("2026-01-31T12:00:{second:02}.5Z from 10.0.0.{}\n", second % 2);
    let folder = Folder::with("log.txt", String::from_iter((0..20).map(line)));
    let run = "run steady-guard --seed 0 --set traffic.log=log.txt";
    folder.run(&format!("{run} --require peers==2"), exit::SUCCESS);
    folder.run(&format!("{run} --require peers==3 --set traffic.senders=3"), exit::SUCCESS);
}

#[test]
fn a_setting_that_a_log_cannot_honour_is_refused() {
    let folder = folder_with(&bursty());
    for (setting, expected) in [
        ("rate_per_s=5", "traffic.log replaces this key; use traffic.scale"),
        ("senders=5", "traffic.log replaces this key"),
        ("scale=2000", "play it once with traffic.warmup_ms=0"),
        ("columns=who=sender", "expected FIELD=COLUMN"),
        ("pattern=(?<sender>.)", "traffic.pattern: it needs a group for the time"),
        ("time_format=fortnights", "traffic.time_format: expected ns"),
        ("period=2026-01-31", "expected FROM..TO"),
        ("period=1m..2m", "it has no messages in traffic.period; its times are `0s..20s`"),
    ] {
        folder.assert_prints(&format!("run {REGISTRY} --set traffic.{setting}"), exit::ERROR, expected);
    }
}
