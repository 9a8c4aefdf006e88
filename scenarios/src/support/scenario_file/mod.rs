//! Parses a scenario file and the `--set` overrides into a [`Scenario`].
//!
//! [`reader`] collects the keys, and [`values`] converts their values. This file decides which keys exist,
//! which depends on the scenario's protection, and checks the rules that span several keys. An error names
//! the file, line and key, the expected value, and the nearest valid name.

pub mod profile;
pub mod question;
mod reader;
#[cfg(test)]
mod tests;
mod values;

pub use reader::{ScenarioError, Setting, nearest};

use super::quantity::Unit;
use groundhog_reports::threshold_names;
use groundhog_sim::plan::{Crypto, DiskProfile, Key, MAX_NODES, Scenario, series};
use groundhog_sim::protection::Protected;
use groundhog_sim::{protection, traffic};
use reader::{Reader, Value, ValueError};
use std::ops::RangeInclusive;
use values::{choice, distribution, integer_in, keyword, quantity, string};

/// The format of scenario files that this build reads.
const FORMAT: i64 = 1;

/// How many nodes a scenario may have.
const NODES: RangeInclusive<i64> = 2..=MAX_NODES as i64;

/// How many of 1,000 seeds a scenario may get.
const SEEDS_PER_THOUSAND: RangeInclusive<i64> = 1..=1_000;

/// Signature schemes. The first is the default.
const CRYPTO: [(&str, Crypto); 2] = [("ed25519", Crypto::Ed25519), ("keyed-hash", Crypto::KeyedHash)];

/// Crash models of the disk. The first is the default.
const DISK: [(&str, DiskProfile); 2] = [("strict", DiskProfile::Strict), ("ordered", DiskProfile::Ordered)];

/// The name, description and legal values of each top-level key.
pub fn top_level_keys() -> [(&'static str, &'static str, String); 10] {
    let range = |range: RangeInclusive<i64>| format!("{} to {}", range.start(), range.end());
    let one_of = |ids: &[&str]| format!("{}; default {}", ids.join(", "), ids.first().unwrap_or(&"none"));
    let protections: Vec<&str> = protection::all().iter().map(|protection| protection.id()).collect();
    [
        ("format", "The version of the file format.", FORMAT.to_string()),
        ("name", "The scenario's name in results.", "text".to_owned()),
        ("about", "A one-sentence description.", "text, optional".to_owned()),
        (
            "detects",
            "Injected bugs for which the self-test uses this scenario.",
            "a list of injected bugs, optional".to_owned(),
        ),
        ("protection", "The replay protection that the nodes run.", one_of(&protections)),
        (
            "nodes",
            "Number of nodes. Changing it with --set scales all counts in proportion, also those given with --set.",
            range(NODES),
        ),
        (
            "crypto",
            "Whether signatures are real. A keyed hash is faster, and gives the same verdicts.",
            one_of(&CRYPTO.map(|(id, _)| id)),
        ),
        (
            "disk",
            "Which unflushed changes can survive a power failure: any subset (strict), or those that ext4 with data=ordered permits.",
            one_of(&DISK.map(|(id, _)| id)),
        ),
        (
            profile::KEY,
            "A machine profile, which supplies the keys of [machines] that the scenario does not set.",
            format!("{}, or a path relative to the scenario file", profile::shipped_names()),
        ),
        (
            "seeds_per_thousand",
            "The scenario's share of the seeds, per 1,000, if several scenarios run together.",
            range(SEEDS_PER_THOUSAND) + ", default 1000",
        ),
    ]
}

/// Keys that make a scenario send something. A *scene* is a stall or a long burst that comes with its own
/// messages.
const SENDING_KEYS: [&str; 7] = [
    "mail.lost_per_day",
    "load.bursts",
    "load.after_quiesce_bursts",
    "scenes.stalled_classes",
    "scenes.stalled_channels",
    "scenes.stalled_receivers",
    "scenes.floods",
];

/// Parses the scenario in `text` and applies `settings`. `file` names it in errors.
///
/// # Errors
/// The first error, with its location.
pub fn read(file: &str, text: &str, settings: &[Setting]) -> Result<Scenario, ScenarioError> {
    read_among(protection::all(), file, text, settings)
}

/// Like [`read`], for a scenario that uses one of the `available` protections. The first is the default.
pub fn read_among(
    available: &[Protected],
    file: &str,
    text: &str,
    settings: &[Setting],
) -> Result<Scenario, ScenarioError> {
    // The protection determines which keys exist, so a first pass reads only that.
    let by_id: Vec<_> = available.iter().map(|protection| (protection.id(), *protection)).collect();
    let read_protection = |reader: &Reader<'_>| reader.read("protection", |value| keyword(value, &by_id));
    let protection = read_protection(&Reader::new(file, text, Vec::new())?)?.unwrap_or(available[0]);

    // List the valid keys. A *ceiling* limits how often a tolerated deviation may occur in a run, and a
    // *threshold* limits how much a metric may rise above its baseline.
    let keys: Vec<_> = protection.vocabulary().keys().collect();
    let deviations = &protection.vocabulary().deviations;
    let ceiling_keys: Vec<String> =
        deviations.iter().map(|deviation| format!("deviations.{}", deviation.id)).collect();
    let threshold_keys: Vec<String> =
        threshold_names().map(|label| format!("may_rise_percent.{label}")).collect();
    let mut known: Vec<&str> = keys.iter().map(|key| key.path).collect();
    known.extend(top_level_keys().map(|(name, ..)| name));
    known.extend(ceiling_keys.iter().chain(&threshold_keys).map(String::as_str));
    known.extend(question::KEYS);

    let mut reader = Reader::new(file, text, known)?;
    let format = reader.required("format", integer_in(i64::MIN..=i64::MAX))?;
    if format != FORMAT {
        let message = format!("expected {FORMAT}, the format that this build reads, found {format}");
        return Err(reader.error_at("format", message).expect("the key was read"));
    }
    // Counts in the file are relative to the file's own number of nodes, even if a setting overrides it.
    let counts_for = reader.read("nodes", integer_in(NODES))?;
    reader.apply_settings(settings);
    reader.reject_unknown_keys()?;
    if read_protection(&reader)?.is_some_and(|selected| selected.id() != protection.id()) {
        let message = format!("this scenario is for {}; only its file can change that", protection.id());
        return Err(reader.error_at("protection", message).expect("the key was read"));
    }
    // Only `groundhog size` uses the question, but every command reports errors in it.
    question::Question::read(&reader)?;
    let nodes = reader.required("nodes", integer_in(NODES))?;
    let (_, default_crypto) = CRYPTO[0];
    let crypto = |value: &Value<'_>| choice(value, |value| keyword(value, &CRYPTO));
    // External programs default to the lenient model: many databases never fsync their directory, which is
    // safe on common file systems.
    let default_disk = if protection.is_external() { DiskProfile::Ordered } else { DiskProfile::Strict };
    let disk = |value: &Value<'_>| choice(value, |value| keyword(value, &DISK));
    let mut scenario = Scenario {
        name: reader.required("name", string)?,
        about: reader.read("about", string)?.unwrap_or_default(),
        nodes: nodes as u32,
        counts_for: counts_for.unwrap_or(nodes) as u32,
        // `crypto` and `disk` are lists of choices, each with a weight.
        crypto: reader.read("crypto", crypto)?.unwrap_or_else(|| vec![(default_crypto, 1)]),
        disk: reader.read("disk", disk)?.unwrap_or_else(|| vec![(default_disk, 1)]),
        seeds_per_thousand: reader
            .read("seeds_per_thousand", quantity(SEEDS_PER_THOUSAND, Unit::PER_MILLE))?
            .unwrap_or(*SEEDS_PER_THOUSAND.end()) as u32,
        protection,
        draws: Default::default(),
        deviations: Default::default(),
        may_rise_percent: Default::default(),
    };
    // Fill in the three maps. `draws` holds the fixed value or the distribution of each key that is set.
    for key in &keys {
        if let Some(draw) = reader.read(key.path, |value| distribution(value, key))? {
            scenario.draws.insert(key.path, draw);
        }
    }
    // A machine profile supplies further keys of `[machines]`.
    profile::apply(&reader, file, settings, &mut scenario)?;
    for (deviation, key) in deviations.iter().zip(&ceiling_keys) {
        let expected = "expected how often the tolerated deviation may occur in one run, an integer from 0";
        let read_ceiling = |value: &Value<'_>| {
            integer_in(0..=i64::MAX)(value)
                .map_err(|error| ValueError { message: expected.to_owned(), ..error })
        };
        if let Some(ceiling) = reader.read(key, read_ceiling)? {
            scenario.deviations.insert(deviation.id.to_owned(), ceiling.cast_unsigned());
        }
    }
    for (label, key) in threshold_names().zip(&threshold_keys) {
        if let Some(percent) = reader.read(key, quantity(0..=1_000_000, Unit::PERCENT))? {
            scenario.may_rise_percent.insert(label.to_owned(), percent.cast_unsigned());
        }
    }
    replace_traffic_amount(&mut scenario, settings);
    // If the settings give the duration of a fault but not of the run, the run is lengthened to fit the
    // fault.
    series::fit_given_durations(&mut scenario, |key| settings.iter().any(|setting| setting.key == key));
    check_combinations(&reader, file, &scenario, &keys)?;
    Ok(scenario)
}

/// Checks the rules that involve several keys.
fn check_combinations(
    reader: &Reader<'_>,
    file: &str,
    scenario: &Scenario,
    keys: &[&Key],
) -> Result<(), ScenarioError> {
    if let Some((key, message)) = conflict(scenario) {
        // A key that has its default value has no line to point to.
        let without_line = ScenarioError { location: format!("{file}: {key}"), message: message.clone() };
        return Err(reader.error_at(key, message).unwrap_or(without_line));
    }
    // The largest value that a key can take, or 0 if the protection has no such key.
    let max_value = |path: &str| {
        let Some(key) = keys.iter().find(|key| key.path == path) else { return 0 };
        let (_, max) = scenario.draw(key).bounds();
        u64::try_from(max).unwrap_or(0)
    };
    // `error_at` returns `None` if neither the file nor a setting gives the key.
    let reject_if_set = |key: &str, message: String| reader.error_at(key, message).map_or(Ok(()), Err);

    // Only an explicit number of hubs can be an error. The default is capped at the number of nodes.
    // `for_nodes` scales a count of the file to the actual number of nodes.
    let hubs = scenario.for_nodes(max_value("links.hubs"));
    if hubs > u64::from(scenario.nodes) {
        let message = "expected at most as many hubs as nodes, because hubs are nodes, found up to";
        reject_if_set("links.hubs", format!("{message} {hubs} and {}", scenario.nodes))?;
    }
    if SENDING_KEYS.into_iter().chain(traffic::AMOUNT_KEYS).all(|key| max_value(key) == 0) {
        let message = "the scenario sends no messages; set load.bursts, load.after_quiesce_bursts, [traffic] or a scene";
        reject_if_set("load.bursts", message.to_owned())?;
    }
    Ok(())
}

/// Finds keys that are valid separately but not together. Returns the key at fault and an explanation.
pub fn conflict(scenario: &Scenario) -> Option<(&'static str, String)> {
    traffic::conflict(scenario).or_else(|| scenario.protection.conflict(scenario))
}

/// The amount of traffic can be a total rate, a rate per sender, or a number in flight. If a setting gives it
/// in any of these forms, removes the forms that only the file gave.
fn replace_traffic_amount(scenario: &mut Scenario, settings: &[Setting]) {
    let is_set = |key: &str| settings.iter().any(|setting| setting.key == key);
    let can_be_positive = |key: &str| {
        let Some(draw) = scenario.draws.get(key) else { return false };
        let (_, max) = draw.bounds();
        max > 0
    };
    if traffic::is_used(scenario)
        && traffic::AMOUNT_KEYS.into_iter().any(|key| is_set(key) && can_be_positive(key))
    {
        scenario.draws.retain(|key, _| is_set(key) || !traffic::AMOUNT_KEYS.contains(key));
    }
}
