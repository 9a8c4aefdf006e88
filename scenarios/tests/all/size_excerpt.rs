//! Of a large log, `size` simulates only what fills the limits most, and its advice holds for all of the log.

use crate::common::exit::{METRIC_MISSED, SUCCESS};
use crate::common::folder::Folder;
use crate::common::{groundhog_in, stdout, stdout_json};
use crate::size_advice::{LOG, log};
use crate::size_limits::limit;
use crate::unchecked::slot_settings;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::Value;
use std::ops::Range;

/// The fewest of which an excerpt is taken.
const MESSAGES: usize = 50_000;

const HOUR_MS: u64 = 3_600_000;

/// Each has limits that the logs exceed.
const SCENARIOS: [&str; 4] = [
    "steady-guard --set guard.max_peers=50",
    "steady-registry --set registry.max_entries=500 --set registry.tries=1",
    "steady-receipts --set receipts.attempts=1",
    "steady-streams --set traffic.relays=60 --set config.stream_capacity=100",
];

/// Twelve hours, some of them quiet, with new senders that stay for a while, bursts of one sender, and crowds.
fn generated_log(seed: u64) -> Folder {
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let mut arrivals = Vec::new();
    let mut busy_hours = Vec::from_iter((0..12).filter(|_| random.random_ratio(2, 3)));
    busy_hours.extend([0, 11, random.random_range(0..12)]);
    let busy_ms = |random: &mut ChaCha8Rng| {
        busy_hours[random.random_range(0..busy_hours.len())] * HOUR_MS + random.random_range(0..HOUR_MS)
    };
    let senders = random.random_range(100..400);
    for _ in 0..20 {
        let start_ms = busy_ms(&mut random);
        let interval_ms = random.random_range(2..80);
        let sender = random.random_range(0..senders);
        let is_crowd = random.random_bool(0.3);
        for index in 0..random.random_range(20..200) {
            arrivals.push((start_ms + index * interval_ms, if is_crowd { sender + index } else { sender }));
        }
    }
    while arrivals.len() < MESSAGES {
        let ms = busy_ms(&mut random);
        let newest = ms * senders / (12 * HOUR_MS);
        arrivals.push((ms, newest.saturating_sub(random.random_range(0..40))));
    }
    let rows = arrivals.iter().map(|(ms, sender)| format!("{ms},s{sender}\n"));
    Folder::with("log.csv", format!("time_ms,sender\n{}", String::from_iter(rows)))
}

fn size(folder: &Folder, options: &str) -> Value {
    folder.json(&format!("size {options} {LOG} --json --jobs 1"))
}

/// Like [`size`], whatever the exit code.
fn try_size(folder: &Folder, options: &str) -> Value {
    let line = format!("size {options} {LOG} --json --jobs 1");
    stdout_json(&groundhog_in(folder.path(), &Vec::from_iter(line.split_whitespace())))
}

fn assert_advice_holds(seed: u64) {
    let mut scenario = SCENARIOS[seed as usize % SCENARIOS.len()].to_owned();
    let folder = generated_log(seed);
    let mut table = try_size(&folder, &scenario);
    // The needed floor may fit only beside fewer slots. That is the user's choice, so the remedy must work.
    if let Some(reason) = table["failures"][0]["saw"].as_str().filter(|saw| saw.contains("would not fit")) {
        scenario = format!("{scenario} {}", slot_settings(reason));
        table = size(&folder, &scenario);
    }
    assert_eq!(table["exit_code"], SUCCESS, "seed {seed}: {table}");
    assert!(table["excerpt"].is_object(), "seed {seed}: {table}");
    assert!(
        table["answer"].as_str().unwrap().contains("the present limits lose messages"),
        "seed {seed}: {table}"
    );
    assert!(table["present_undelivered_percent"].is_null(), "seed {seed}: {table}");
    let settings = table["settings"].as_array().unwrap().iter();
    let advice = String::from_iter(settings.map(|setting| format!(" --set {}", setting.as_str().unwrap())));
    println!("seed {seed}: {} messages give{advice}", table["excerpt"]["messages"]);
    folder.run(&format!("run {scenario} {LOG}{advice} --seed {seed} --require undelivered==0"), SUCCESS);
}

/// Small messages all day, busiest in the afternoon, and three uploads of large ones at random times.
fn log_with_uploads(random: &mut ChaCha8Rng) -> Folder {
    let mut rows = Vec::new();
    for index in 0..MESSAGES {
        let hours = if index % 3 == 0 { 12..16 } else { 0..24 };
        let ms = random.random_range(hours.start * HOUR_MS..hours.end * HOUR_MS);
        rows.push((ms, random.random_range(0..30), random.random_range(80..400)));
    }
    for _ in 0..3 {
        let start_ms = random.random_range(0..23 * HOUR_MS);
        let interval_ms = [10, 250, 1_000][random.random_range(0..3)];
        let sender = random.random_range(0..30);
        let bytes = random.random_range(10_000..60_000);
        rows.extend(
            (0..random.random_range(30..600)).map(|index| (start_ms + index * interval_ms, sender, bytes)),
        );
    }
    let rows = rows.iter().map(|(ms, sender, bytes)| format!("{ms},s{sender},{bytes}\n"));
    Folder::with("log.csv", format!("time_ms,sender,bytes\n{}", String::from_iter(rows)))
}

/// Sizes a log with uploads for a slow machine, and plays all of it with the advice and with each alternative.
fn assert_advice_holds_on_a_slow_machine(seed: u64) {
    // A guard has no handler.
    let (scenario, slow_handler) = [
        ("steady-guard", "machines.admission_ns=5ms"),
        ("steady-registry --set registry.valid_for_s=60", "registry.handler_ms=30"),
        ("steady-receipts", "receipts.handler_ms=30"),
        (
            "steady-streams --set config.quota_bytes_per_s=100000 --set config.quota_byte_burst=1000000",
            "machines.handler_ns=30ms",
        ),
    ][seed as usize % 4];
    let slowness = [
        "links.bandwidth_bytes_per_s=40kB",
        "links.bandwidth_bytes_per_s=20MB",
        "machines.flush_us=20ms",
        slow_handler,
        "machines.hash_kib_ns=500us",
    ][seed as usize % 5];
    let options = format!("{scenario} --set {slowness}");
    let folder = log_with_uploads(&mut ChaCha8Rng::seed_from_u64(seed));
    let table = try_size(&folder, &options);
    let alternatives = table["alternatives"].as_array().unwrap().iter().map(|other| &other["settings"]);
    println!("seed {seed}: {}, excerpt of {}", table["verdict"], table["excerpt"]["messages"]);
    // A load that no limit can carry gets no advice.
    for settings in alternatives.chain([&table["settings"]]).filter_map(Value::as_array) {
        let advice =
            String::from_iter(settings.iter().map(|setting| format!(" --set {}", setting.as_str().unwrap())));
        if table["verdict"] == "PASSED" {
            folder
                .run(&format!("run {options} {LOG}{advice} --seed {seed} --require undelivered==0"), SUCCESS);
        }
    }
}

#[test]
#[ignore = "exhaustive: sizes and runs 40 logs of 50,000 messages"]
fn exhaustive_the_advice_holds_for_40_logs_with_uploads() {
    (0..40).for_each(assert_advice_holds_on_a_slow_machine);
}

/// A message every second, of which those in one quiet period have `bytes`.
fn log_with_large_period(seconds: Range<usize>, bytes: u32) -> Folder {
    let row = |second| format!("{second}001,u1,{}\n", if seconds.contains(&second) { bytes } else { 100 });
    Folder::with("log.csv", format!("time_ms,sender,size\n{}", String::from_iter((0..MESSAGES).map(row))))
}

#[test]
fn an_excerpt_has_the_period_with_the_most_bytes_and_names_the_command_that_confirms_it() {
    let options = "steady-registry --set links.bandwidth_bytes_per_s=200kB --set registry.valid_for_s=60";
    let table = size(&log_with_large_period(30_000..30_010, 60_000), options);
    assert!(table["max_ns"].as_u64() > Some(300_000_000), "{table}");
    assert!(table["whole_log"].as_str().unwrap().ends_with("--require undelivered==0"), "{table}");
}

#[test]
#[ignore = "slow"]
fn a_short_pause_for_the_records_that_expire_in_a_gap_is_no_overload() {
    let rows = (0..MESSAGES).map(|index| format!("{},s{}\n", index * 60, index % 3_000));
    let late_rows = (0..10_000).map(|second| format!("{},s0\n", 2 * HOUR_MS + second * 1_000));
    let folder =
        Folder::with("log.csv", format!("time_ms,sender\n{}", String::from_iter(rows.chain(late_rows))));
    let table = size(&folder, "steady-guard --set guard.max_dormant_peers=0 --set machines.metadata_us=250");
    assert!(table["excerpt"].is_object() && table["max_ns"].as_u64() > Some(500_000_000), "{table}");
}

#[test]
#[ignore = "slow"]
fn a_log_that_overloads_a_link_with_large_messages_is_played_whole() {
    let options = "steady-registry --set links.bandwidth_bytes_per_s=40kB --set registry.valid_for_s=60";
    let table = size(&log_with_large_period(30_000..30_200, 60_000), options);
    assert!(
        table["excerpt"].is_null() && table["present_undelivered_percent"].as_f64() > Some(0.0),
        "{table}"
    );
}

#[test]
fn the_answer_begins_with_a_limit_that_loses_messages_at_the_present_values() {
    // The longer lifetime that the slow link needs exceeds the longest that the registry accepts.
    let lifetimes = "--set registry.valid_for_s=60 --set registry.max_lifetime_s=60";
    let command = format!("size steady-registry {LOG} --set links.bandwidth_bytes_per_s=1kB {lifetimes}");
    let rows = String::from_iter((0..30).map(|second| format!("{},a,10000\n", second * 1_000)));
    let later_rows = String::from_iter((1..120).map(|minute| format!("{},a,10\n", minute * 60_000)));
    let quiet_later = Folder::with("log.csv", format!("time_ms,sender,size\n{rows}{later_rows}"));
    let text = stdout(&quiet_later.run(&command, SUCCESS));
    assert!(text.starts_with("The load exceeds registry.valid_for_s"), "{text}");
    assert!(text.contains("registry.max_lifetime_s"), "{text}");

    // A short log is repeated, so its backlog never drains, and no lifetime is long enough.
    let text =
        stdout(&Folder::with("log.csv", format!("time_ms,sender,size\n{rows}")).run(&command, METRIC_MISSED));
    assert!(text.starts_with("The recommended values are not confirmed"), "{text}");
}

#[test]
fn the_disk_for_full_tables_holds_them() {
    let guard = "steady-guard --set guard.max_peers=300 --set guard.max_dormant_peers=1";
    let table = size(&log(200, 5_000, 5), guard);
    let disk = &limit(&table, "machines.disk_capacity_bytes")["recommended"];
    let run = format!("run {guard} {LOG} --set machines.disk_capacity_bytes={disk} --require undelivered==0");
    log(299, 1_000, 299).run(&run, SUCCESS);
}

#[test]
#[ignore = "slow"]
fn the_advice_from_an_excerpt_holds_for_the_whole_log() {
    assert_advice_holds(1);
}

#[test]
#[ignore = "exhaustive: sizes and runs 40 logs of 50,000 messages"]
fn exhaustive_the_advice_from_an_excerpt_holds_for_40_logs() {
    (0..40).for_each(assert_advice_holds);
}

/// A message every second from one of ten senders. Later, 150 others come in a crowd, and one sends a burst of 100.
fn late_peaks() -> Folder {
    let folder = log(MESSAGES as u64, 1_000, 10);
    let crowd = (0..150).map(|index| format!("{},new{index}\n", 30_000_000 + 100 * index));
    let burst = (0..100).map(|index| format!("{},s3\n", 40_000_300 + index));
    folder.write("log.csv", folder.read("log.csv") + &String::from_iter(crowd.chain(burst)));
    folder
}

#[test]
#[ignore = "slow"]
fn an_excerpt_has_the_peaks_of_the_log_at_their_times() {
    let folder = late_peaks();
    let guard = size(&folder, "steady-guard --set guard.max_peers=100");
    let peers = limit(&guard, "guard.max_peers");
    assert_eq!(peers["peak"], 160);
    assert!((29_800.0..30_200.0).contains(&peers["exceeded_at_s"].as_f64().unwrap()), "{peers}");
    assert!(guard["excerpt"]["messages"].as_u64() < Some(1_000), "{guard}");
    assert_eq!(limit(&guard, "machines.disk_capacity_bytes")["basis"], "lower-bound");

    let expected = "11:06:39-11:06:42; and the first message of each sender";
    let text = folder.assert_prints(&format!("size steady-streams {LOG}"), SUCCESS, expected);
    assert!(text.contains("config.quota_message_burst 32 100"), "{text}");
}

#[test]
fn a_peak_at_the_end_of_an_excerpt_is_no_rise() {
    let folder = log(MESSAGES as u64, 200, 10);
    folder.write("log.csv", folder.read("log.csv") + "9999900,s0\n9999950,s1\n");
    let ids = size(&folder, "steady-registry");
    assert!(ids["excerpt"].is_object(), "{ids}");
    assert_eq!(limit(&ids, "registry.max_entries")["basis"], "measured");
}

#[test]
#[ignore = "slow"]
fn the_whole_log_is_played_on_request_or_if_the_excerpt_does_not_settle_the_answer() {
    let folder = late_peaks();
    for options in [
        "steady-registry --set traffic.warmup_ms=0",
        // Such a latency could be the start of an overload.
        "steady-registry --set registry.valid_for_s=60 --set registry.authentication_ms=600",
        "steady-receipts --set receipts.waits=2 --set receipts.ordinary_per_mille=1000",
    ] {
        let result = size(&folder, options);
        assert!(result["excerpt"].is_null(), "{result}");
        assert!(result["confirmed"].as_str().unwrap().contains("50,250 messages"), "{result}");
    }
}

#[test]
#[ignore = "slow"]
fn streams_that_expire_sooner_than_others_are_all_counted() {
    // Fifty control streams open one after another and expire, but later they all return within five minutes.
    let regular = (0..MESSAGES).map(|index| format!("{index},s{},application\n", index % 10));
    let times_s = |index: u64| [600 * index, 40_000 + 6 * index].map(|s| format!("{s},c{index},control\n"));
    let rows = String::from_iter(regular.chain((0..50).flat_map(times_s)));
    let folder = Folder::with("log.csv", format!("time_s,sender,class\n{rows}"));
    let result = size(&folder, "steady-streams --confirm-seeds 0");
    assert_eq!(limit(&result, "config.stream_capacity")["peak"], 60);
}
