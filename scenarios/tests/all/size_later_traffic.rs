//! Sizes random logs on their first quarter, and then runs all of each log with that advice.

use crate::common::exit::SUCCESS;
use crate::common::folder::Folder;
use crate::common::{groundhog_in, stdout_json};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeSet;
use std::ops::Range;

const REGULAR_SENDERS: u64 = 4;
const BURSTS: u64 = 12;

struct Protection {
    scenario: &'static str,
    /// How long it remembers a message or a sender.
    lifetime_ms: u64,
    /// The key, the gauge and the range of the present value of some limits.
    limits: &'static [(&'static str, &'static str, Range<u64>)],
}

const PROTECTIONS: [Protection; 4] = [
    Protection {
        scenario: "steady-guard",
        lifetime_ms: 3_600_000,
        limits: &[("guard.max_peers", "peers", 10..200)],
    },
    Protection {
        scenario: "steady-registry --set registry.valid_for_s=1700",
        lifetime_ms: 1_700_000,
        limits: &[("registry.max_entries", "held-ids", 20..400)],
    },
    Protection {
        scenario: "steady-receipts",
        lifetime_ms: 600_000,
        limits: &[("receipts.introduction_burst", "introduction-burst", 4..32)],
    },
    Protection {
        scenario: "steady-streams --set traffic.relays=8",
        lifetime_ms: 604_800_000,
        limits: &[
            ("config.stream_capacity", "fullest-table", 10..200),
            ("config.quota_message_burst", "quota-messages", 4..32),
        ],
    },
];

const FAULTS: [&str; 4] = [
    "",
    "--set crashes.at_time=3",
    "--set network.partitions=3 --set network.lasts_ms=2s",
    "--set clocks.skewed_per_mille=500 --set clocks.offset_ms=1s",
];

/// The millisecond and the sender of each message: from regular senders, from new ones, and in bursts.
fn arrivals(random: &mut ChaCha8Rng, length_ms: u64) -> Vec<(u64, u64)> {
    let mut arrivals = Vec::new();
    for index in 0..random.random_range(80..160) {
        arrivals.push((random.random_range(0..length_ms), index % REGULAR_SENDERS));
    }
    for sender in REGULAR_SENDERS..random.random_range(160..320) {
        arrivals.push((random.random_range(0..length_ms), sender));
    }
    let period_ms = length_ms / BURSTS;
    for burst in 0..BURSTS {
        let start_ms = burst * period_ms + random.random_range(0..period_ms);
        let sender = random.random_range(0..REGULAR_SENDERS);
        arrivals.extend((0..random.random_range(10..14)).map(|index| (start_ms + 10 * index, sender)));
    }
    arrivals
}

fn csv(arrivals: &[(u64, u64)], until_ms: u64) -> String {
    let rows = arrivals.iter().filter(|(ms, _)| *ms < until_ms);
    format!("time_ms,sender\n{}", String::from_iter(rows.map(|(ms, sender)| format!("{ms},s{sender}\n"))))
}

fn delivered_messages(folder: &Folder, run: &str, out: &str) -> BTreeSet<String> {
    folder.run(&format!("{run} --out {out}"), SUCCESS);
    let messages = folder.read(&format!("{out}/messages.csv"));
    let delivered = messages.lines().filter(|row| row.contains(",delivered,"));
    delivered.map(|row| row.split(',').next().unwrap().to_owned()).collect()
}

/// Asserts that the advice for one log does no harm. Returns whether its needed values suffice.
fn needed_values_suffice(seed: u64) -> bool {
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let Protection { scenario, lifetime_ms, limits } = &PROTECTIONS[seed as usize % PROTECTIONS.len()];
    // A log may last 30 days.
    let length_ms = random.random_range(3 * lifetime_ms / 2..(8 * lifetime_ms).min(29 * 86_400_000));
    let arrivals = arrivals(&mut random, length_ms);
    let folder = Folder::with("all.csv", csv(&arrivals, u64::MAX));
    folder.write("quarter.csv", csv(&arrivals, length_ms / 4));
    let faults = FAULTS[random.random_range(0..FAULTS.len())];
    let set = |(key, _, range): &(&str, &str, Range<u64>)| {
        format!(" --set {key}={}", random.random_range(range.clone()))
    };
    let present = format!("{faults}{}", String::from_iter(limits.iter().map(set)));

    let size = format!("size {scenario} {present} --set traffic.log=quarter.csv --json --jobs 1");
    let table = stdout_json(&groundhog_in(folder.path(), &Vec::from_iter(size.split_whitespace())));
    // A fault can miss the few messages of a quarter, or a floor not fit, and the advice must hold all the same.
    for failure in table["failures"].as_array().unwrap() {
        let reason = failure["saw"].as_str().unwrap();
        assert!(
            reason.ends_with("touched the measured traffic") || reason.contains("would not fit"),
            "{failure}"
        );
    }
    let settings = table["settings"].as_array().unwrap().iter();
    let advice = String::from_iter(settings.map(|setting| format!(" --set {}", setting.as_str().unwrap())));
    let run = format!("run {scenario} --seed {seed} --set traffic.log=all.csv");
    let before = delivered_messages(&folder, &format!("{run} {present}"), "present");
    let after = delivered_messages(&folder, &format!("{run} {present}{advice}"), "advised");
    assert!(!before.is_empty() && before.is_subset(&after), "seed {seed}: {present}{advice}");

    let lifted = String::from_iter(limits.iter().map(|(key, ..)| format!(" --set {key}=10000")));
    let unlimited = folder.json(&format!("{run}{lifted} --json"));
    let mut suffice = true;
    for (key, gauge, _) in *limits {
        let needed = crate::size_limits::limit(&table, key)["needed"].as_u64().unwrap();
        let peak = unlimited["figures"][gauge]["limit"]["most"].as_u64().expect(gauge);
        println!("seed {seed}: {key} needs {needed} for a peak of {peak}");
        assert!(needed <= 2 * peak, "seed {seed}: {key} needs {needed} for a peak of {peak}");
        suffice &= needed >= peak;
    }
    suffice
}

#[test]
#[ignore = "slow"]
fn the_advice_from_a_quarter_of_a_log_holds_for_the_rest() {
    assert!((0..PROTECTIONS.len() as u64).all(needed_values_suffice));
}

#[test]
#[ignore = "exhaustive: sizes and runs 100 logs"]
fn exhaustive_the_advice_holds_for_95_of_100_logs() {
    let sufficient = (0..100).filter(|seed| needed_values_suffice(*seed)).count();
    assert!(sufficient >= 95, "{sufficient}");
}
