//! An addition that asks for nothing new changes neither the links nor the measurements of a random scenario.

use super::scenario;
use groundhog_core::plan::notation::Notation;
use groundhog_sim::protections;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

const SCENARIOS: u64 = 16;

const FLOWS: &str = "traffic.duration_ms = '4s'\ntraffic.flows = [\
    { from = 'spokes', to = 'hubs', sender_rate_per_s = 2 }, { from = 'hubs', to = 'spokes', rate_per_s = 5 }]";
const RATE: &str = "traffic.duration_ms = '4s'\ntraffic.rate_per_s = 6\ntraffic.senders = 3";
const BURSTS: &str = "load.bursts = 6\nload.messages = 5";
const SENDS: &str =
    "script = [{ at_us = '1s', do = 'send', node = 1, to = 0, count = 9, every_us = '200ms' }]";

/// A scenario with flows is refused if it has one of these.
const REPLACED_BY_FLOWS: [&str; 6] =
    ["rate_per_s", "sender_rate_per_s", "in_flight", "senders", "relays", "newcomers"];

const FAULTS: [&str; 7] = [
    "crashes.at_time = 2",
    "network.partitions = 1",
    "network.delays = 2",
    "network.losses = 1",
    "disks.slow = 1",
    "clocks.skewed_per_mille = 500\nclocks.offset_ms = 400",
    "links.jitter_us = '30ms'",
];

/// Entries for the time after the traffic.
const LATE_ENTRIES: [&str; 3] = [
    "do = 'process-crash', node = 0, down_us = '1s'",
    "do = 'clock-step', node = 1, by_ms = 100",
    "do = 'partition', from = 0, lasts_us = '1s'",
];

fn random_scenario(protection: &str, load: &str, random: &mut ChaCha8Rng) -> String {
    let nodes = random.random_range(4..=9);
    let hubs = random.random_range(1..=2);
    let faults = Vec::from_iter(FAULTS.sample(random, 3).copied()).join("\n");
    format!("protection = '{protection}'\nnodes = {nodes}\nlinks.hubs = {hubs}\n{faults}\n{load}\n")
}

/// Every default that `keys` leaves out, and that the reference gives as a plain value.
fn written_defaults(protection: &str, keys: &str) -> String {
    let protection = protections::all().iter().find(|known| known.id() == protection).unwrap();
    let mut text = String::new();
    for key in protection.vocabulary().keys() {
        let is_replaced = keys.contains(FLOWS)
            && key.path.strip_prefix("traffic.").is_some_and(|name| REPLACED_BY_FLOWS.contains(&name));
        let is_set = keys.contains(&format!("{} = ", key.path));
        if key.has_fixed_default() && key.notation != Notation::Text && !is_set && !is_replaced {
            text += &format!("{} = '{}'\n", key.path, key.format(key.default));
        }
    }
    text
}

/// The links of a seed, and the summary of its run.
fn simulate(keys: &str, seed: u64) -> (Value, Value) {
    let folder = scenario(keys);
    let links = folder.json(&format!("plan mine.toml --seed {seed}"))["links"].take();
    (links, folder.json(&format!("run mine.toml --seed {seed} --json")))
}

fn measurements(summary: &Value) -> Value {
    let figures = &summary["figures"];
    assert!(figures["throughput"].is_object() && figures["steady-latency"].is_object(), "{figures}");
    json!([summary["intended"], summary["dispatched"], figures["throughput"], figures["steady-latency"]])
}

#[test]
#[ignore = "slow"]
fn defaults_that_are_written_out_and_entries_after_the_traffic_change_nothing() {
    for seed in 0..SCENARIOS {
        let mut random = ChaCha8Rng::seed_from_u64(seed);
        let load = [FLOWS, RATE, FLOWS, BURSTS, FLOWS, SENDS][seed as usize % 6];
        let protection =
            *["streams", "streams", "guard", "registry", "receipts"].choose(&mut random).unwrap();
        let keys = random_scenario(protection, load, &mut random);
        let (links, summary) = simulate(&keys, seed);

        let (explicit_links, explicit) =
            simulate(&format!("{keys}{}", written_defaults(protection, &keys)), seed);
        assert_eq!(explicit_links, links, "seed {seed} with its defaults:\n{keys}");
        assert_eq!(explicit["fingerprint"], summary["fingerprint"], "seed {seed} with its defaults:\n{keys}");
        assert_eq!(explicit["figures"], summary["figures"], "seed {seed} with its defaults:\n{keys}");

        if load == FLOWS || load == RATE {
            let entry = LATE_ENTRIES.choose(&mut random).unwrap();
            let scripted = format!("{keys}script = [{{ at_us = '90s', {entry} }}]\n");
            let (scripted_links, later) = simulate(&scripted, seed);
            assert_eq!(scripted_links, links, "seed {seed}:\n{scripted}");
            assert_eq!(measurements(&later), measurements(&summary), "seed {seed}:\n{scripted}");
        }
    }
}
