//! A random value of any key is in the plan as written, or is refused, or keeps requirements from being met.

use super::{NOT_APPLIED, list, scenario};
use crate::common::folder::Folder;
use crate::common::{exit, groundhog_in, single_spaced, stderr, stdout, stdout_json};
use groundhog_core::plan::notation::Notation;
use groundhog_sim::plan::Key;
use groundhog_sim::protections;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::Value;
use std::collections::BTreeSet;
use std::process::Output;

const BASE: &str = "nodes = 12\ntime.chaos_ms = '40s'\nlinks.hubs = 2\nlinks.chords = 40\nload.bursts = 12\n";

/// A key can need other keys, and also steady traffic or hubs.
const MAX_REMEDIES: usize = 4;

/// A chance may not come up in one plan.
const MAX_SEEDS: u64 = 8;

/// The keys that set a chance or a bound of random values, or choose between ways to generate them. A plan holds only
/// the results, so it must differ from the plan for another value.
const NOT_STORED: [&str; 10] = [
    "config.successors",
    "links.chords",
    "links.neighbours",
    "load.waves",
    "load.rotate_every_ms",
    "load.wave_spread_us",
    "adversaries.party_factor",
    "adversaries.flood_episodes",
    "adversaries.flood_wave_ms",
    "adversaries.signals",
];

/// How a plan shows the value of a key.
#[derive(Clone, Copy, PartialEq)]
enum Trace {
    /// As a number, or as the length of a fault.
    Number,
    /// As at least that many more actions and faults.
    Items,
    /// Only by its effect.
    Difference,
}

impl Trace {
    fn of(key: &Key) -> Self {
        let is_choice = key.notation != Notation::Integer || *key.range.end() <= 2;
        let is_ratio = key.path.ends_with("_per_mille") || key.path.ends_with(".period_ms");
        let is_burst_count = key.sends || key.path.ends_with("_bursts") || key.path.contains(".hostile_");
        let is_fault_count = key.kind.is_some() && !key.path.ends_with("_every");
        let counts_items = key.range == (0..=1_000_000) && (is_burst_count || is_fault_count);
        if is_choice || is_ratio || NOT_STORED.contains(&key.path) {
            Self::Difference
        } else if counts_items {
            Self::Items
        } else {
            Self::Number
        }
    }
}

fn sample_value(key: &Key) -> i64 {
    // Each key has its own seed, so that a new key does not change the values of the others.
    let mut random = ChaCha8Rng::seed_from_u64(key.path.bytes().map(u64::from).sum());
    let (lowest, highest) = match Trace::of(key) {
        Trace::Items => (1, 5),
        _ if key.path.ends_with("_per_mille") && key.default < 500 => (900, 1_000),
        _ if key.path.ends_with("_per_mille") => (1, 100),
        _ if key.notation == Notation::Decimal => (2 * Notation::ONE, 20 * Notation::ONE),
        _ => (0, 100 * key.default.max(1_000)),
    };
    loop {
        let value = random.random_range(lowest.max(*key.range.start())..=highest.min(*key.range.end()));
        if value != key.default {
            return value;
        }
    }
}

fn collect_numbers(value: &Value, numbers: &mut BTreeSet<i64>) {
    match value {
        Value::Number(number) => numbers.extend(number.as_i64()),
        Value::Array(items) => items.iter().for_each(|item| collect_numbers(item, numbers)),
        Value::Object(fields) => {
            if let (Some(from), Some(until)) = (value["at"]["time_us"].as_i64(), value["until_us"].as_i64()) {
                numbers.insert(until - from);
            }
            let is_content = |name: &str| !["id", "groundhog_adjusted"].contains(&name);
            for (_, field) in fields.iter().filter(|(name, _)| is_content(name)) {
                collect_numbers(field, numbers);
            }
        }
        _ => {}
    }
}

/// `other` is the plan for another value, which is 0 for a count.
fn shows(plan: &Value, other: &Value, key: &Key, value: i64) -> bool {
    let mut fields = plan.as_object().unwrap().keys().chain(other.as_object().unwrap().keys());
    if fields.all(|name| name == "groundhog_adjusted" || plan[name] == other[name]) {
        return false;
    }
    match Trace::of(key) {
        Trace::Number => {
            let mut numbers = BTreeSet::new();
            collect_numbers(plan, &mut numbers);
            numbers.insert(plan["end_us"].as_i64().unwrap() - plan["quiesce_us"].as_i64().unwrap());
            // A plan may store a time in the next smaller unit.
            numbers.contains(&value) || numbers.contains(&(value * 1_000))
        }
        Trace::Items => {
            let items = |plan| (list(plan, "actions").len() + list(plan, "faults").len()) as i64;
            items(plan) >= items(other) + value
        }
        Trace::Difference => true,
    }
}

fn run(folder: &Folder, command: &str, settings: &[String]) -> Output {
    let mut arguments = Vec::from_iter(command.split(' '));
    arguments.extend(settings.iter().flat_map(|setting| ["--set", setting]));
    groundhog_in(folder.path(), &arguments)
}

fn is_set(key: &Value, settings: &[String]) -> bool {
    settings.iter().any(|setting| setting.split('=').next() == key.as_str())
}

/// The settings that a plan suggests, if it has left the key of one of the `settings` unused.
fn enabling_settings(plan: &Value, settings: &[String]) -> Option<Vec<String>> {
    let mut unused = list(plan, "groundhog_adjusted").iter().filter(|adjusted| adjusted["applied"].is_null());
    unused.find_map(|adjusted| {
        let enablers = adjusted["remedy"].as_str()?.strip_prefix("set ")?.split(" and ");
        let is_plain = enablers.clone().all(|setting| !setting.contains(' ') && setting.contains('='));
        (is_plain && is_set(&adjusted["key"], settings)).then(|| enablers.map(str::to_owned).collect())
    })
}

/// The value whose plan shows what a key changes.
fn contrasting_value(key: &Key, value: i64) -> i64 {
    match Trace::of(key) {
        Trace::Items => 0,
        _ if key.path.ends_with("_per_mille") && value < 500 => 1_000,
        _ => key.default,
    }
}

/// Returns whether the value is in the plan. An error says why it is not accounted for.
fn check(folder: &Folder, key: &Key, value: i64) -> Result<bool, String> {
    let setting = |value| format!("{}={}", key.path, key.format(value));
    let mut settings = vec![setting(value)];
    if key.path.ends_with(".target") {
        // With one sender, several targets are the same.
        settings.push("traffic.senders=3".to_owned());
    }
    if key.path == "adversaries.party_factor" {
        // It is the ratio of two parties.
        settings.push("adversaries.parties=2".to_owned());
    }
    let plan = loop {
        let output = run(folder, "plan mine.toml", &settings);
        match output.status.code() {
            Some(exit::SUCCESS) => {}
            Some(exit::ERROR) => return Ok(false),
            _ => return Err(format!("{settings:?}: {}", stderr(&output))),
        }
        let plan = stdout_json(&output);
        match enabling_settings(&plan, &settings) {
            Some(enablers) if settings.len() <= MAX_REMEDIES => settings = [enablers, settings].concat(),
            _ => break plan,
        }
    };
    // A value can also keep its enabling key from being applied.
    let is_lightened = |adjusted: &Value| is_set(&adjusted["key"], &settings) && adjusted["harmless"] != true;
    if list(&plan, "groundhog_adjusted").iter().any(is_lightened) {
        let output = run(folder, "run mine.toml --require undelivered<=100%", &settings);
        let is_withheld = output.status.code() == Some(exit::INCOMPLETE)
            && single_spaced(&stdout(&output)).contains(NOT_APPLIED);
        return if is_withheld { Ok(false) } else { Err(format!("{settings:?}: {}", stdout(&output))) };
    }
    let contrast = [&settings[..], &[setting(contrasting_value(key, value))]].concat();
    let plan_of = |seed: u64, settings: &[String]| {
        stdout_json(&run(folder, &format!("plan mine.toml --seed {seed}"), settings))
    };
    let shows_in = |seed| shows(&plan_of(seed, &settings), &plan_of(seed, &contrast), key, value);
    let is_applied = shows(&plan, &plan_of(0, &contrast), key, value)
        || (Trace::of(key) == Trace::Difference && (1..MAX_SEEDS).any(shows_in));
    if is_applied { Ok(true) } else { Err(format!("{settings:?} is not in the plan")) }
}

#[test]
fn one_remedy_names_every_key_that_an_unused_one_needs() {
    let folder = scenario(super::STAR);
    for setting in [
        "mail.away_ms=800",
        "mail.overtaking=1",
        "mail.flood_mails=128",
        "clocks.corrected_after_us=400000",
        "adversaries.flood_wave_ms=10000",
        "load.copy_every_us=600000",
        "load.cancel_after_us=600",
    ] {
        let mut settings = vec![setting.to_owned()];
        let plan = |settings: &[String]| stdout_json(&run(&folder, "plan mine.toml", settings));
        settings.extend(enabling_settings(&plan(&settings), &settings).expect("the key is unused"));
        assert_eq!(enabling_settings(&plan(&settings), &settings), None, "{settings:?}");
    }
}

#[test]
#[ignore = "slow"]
fn every_value_is_applied_or_refused_or_not_judged() {
    let mut checked: Vec<&Key> = Vec::new();
    let mut applied = 0;
    let mut problems = Vec::new();
    for id in ["streams", "guard", "registry", "receipts"] {
        let protection = protections::all().iter().find(|protection| protection.id() == id).unwrap();
        let folder = scenario(&format!("protection = '{id}'\n{BASE}"));
        // Lists and logs have their own tests.
        for key in protection.vocabulary().keys().filter(|key| key.notation != Notation::Text) {
            if checked.iter().any(|shared| std::ptr::eq(*shared, key)) {
                continue;
            }
            checked.push(key);
            match check(&folder, key, sample_value(key)) {
                Ok(is_applied) => applied += usize::from(is_applied),
                Err(problem) => problems.push(format!("{id}: {problem}")),
            }
        }
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
    assert!(4 * applied > 3 * checked.len(), "only {applied} of {} values were applied", checked.len());
}
