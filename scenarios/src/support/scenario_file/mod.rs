//! Scenario files: TOML in, [`Scenario`] out.
//!
//! An error names the file, line and key, the expected value, and the nearest valid name.

pub mod profile;
pub mod question;
mod reader;
#[cfg(test)]
mod tests;
mod values;

pub use reader::{ScenarioError, Setting, nearest};

use super::quantity::Unit;
use groundhog_reports::threshold_names;
use groundhog_sim::plan::{Crypto, DiskProfile, MAX_NODES, Scenario, series};
use groundhog_sim::protection::Protected;
use groundhog_sim::{protection, traffic};
use reader::{Reader, Value};
use std::ops::RangeInclusive;
use values::{choice, distribution, one_name, quantity, string, whole};

/// The format of scenario files that this build reads.
const FORMAT: i64 = 1;

/// How many nodes a scenario may have.
const NODES: RangeInclusive<i64> = 2..=MAX_NODES as i64;

/// How many of 1,000 seeds a scenario may get.
const SEEDS: RangeInclusive<i64> = 1..=1_000;

/// Signature schemes. The first is the default.
const CRYPTO: [(&str, Crypto); 2] = [("ed25519", Crypto::Ed25519), ("keyed-hash", Crypto::KeyedHash)];

/// Crash models of the disk. The first is the default.
const DISK: [(&str, DiskProfile); 2] = [("strict", DiskProfile::Strict), ("ordered", DiskProfile::Ordered)];

/// The top-level keys, each with its description and legal values.
pub fn head() -> [(&'static str, &'static str, String); 10] {
    let range = |range: RangeInclusive<i64>| format!("{} to {}", range.start(), range.end());
    let one_of = |ids: &[&str]| format!("{}; default {}", ids.join(", "), ids.first().unwrap_or(&"none"));
    let protections: Vec<&str> = protection::all().iter().map(|one| one.id()).collect();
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
            range(SEEDS) + ", default 1000",
        ),
    ]
}

/// Keys that make a scenario send something.
const SENDING: [&str; 7] = [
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
    let all: Vec<_> = available.iter().map(|one| (one.id(), *one)).collect();
    let named = Reader::new(file, text, Vec::new())?.read("protection", |value| one_name(value, &all))?;
    let protection = named.unwrap_or(all[0].1);
    let keys: Vec<_> = protection.vocabulary().keys().collect();
    let deviations = &protection.vocabulary().deviations;
    let ceilings: Vec<String> = deviations.iter().map(|one| format!("deviations.{}", one.id)).collect();
    let thresholds: Vec<String> =
        threshold_names().map(|label| format!("may_rise_percent.{label}")).collect();
    let named = ceilings.iter().chain(&thresholds).map(String::as_str);
    let known = keys.iter().map(|key| key.path).chain(head().map(|(name, ..)| name)).chain(named);
    let mut reader = Reader::new(file, text, known.chain(question::KEYS).collect())?;
    let format = reader.needed("format", whole(i64::MIN..=i64::MAX))?;
    if format != FORMAT {
        let what = format!("expected {FORMAT}, the format that this build reads, found {format}");
        return Err(reader.error_at("format", what).expect("it was read"));
    }
    // Counts in the file are relative to the file's own number of nodes, even if a setting overrides it.
    let counts_for = reader.read("nodes", whole(NODES))?;
    reader.set(settings);
    reader.only_known()?;
    if reader
        .read("protection", |value| one_name(value, &all))?
        .is_some_and(|set| set.id() != protection.id())
    {
        let what = format!("this scenario is for {}; only its file can change that", protection.id());
        return Err(reader.error_at("protection", what).expect("it was read"));
    }
    question::Question::read(&reader)?;
    let nodes = reader.needed("nodes", whole(NODES))?;
    let crypto = |value: &Value<'_>| choice(value, |value| one_name(value, &CRYPTO));
    // Many databases never fsync their directory, which is safe on common file systems.
    let default_disk = if protection.is_external() { DiskProfile::Ordered } else { DISK[0].1 };
    let disk = |value: &Value<'_>| choice(value, |value| one_name(value, &DISK));
    let mut scenario = Scenario {
        name: reader.needed("name", string)?,
        about: reader.read("about", string)?.unwrap_or_default(),
        nodes: nodes as u32,
        counts_for: counts_for.unwrap_or(nodes) as u32,
        crypto: reader.read("crypto", crypto)?.unwrap_or_else(|| vec![(CRYPTO[0].1, 1)]),
        disk: reader.read("disk", disk)?.unwrap_or_else(|| vec![(default_disk, 1)]),
        seeds_per_thousand: reader
            .read("seeds_per_thousand", quantity(SEEDS, Unit::PER_MILLE))?
            .unwrap_or(*SEEDS.end()) as u32,
        protection,
        draws: Default::default(),
        deviations: Default::default(),
        may_rise_percent: Default::default(),
    };
    for key in &keys {
        let draw = reader.read(key.path, |value| distribution(value, key))?;
        scenario.draws.extend(draw.map(|draw| (key.path, draw)));
    }
    profile::apply(&reader, file, settings, &mut scenario)?;
    for (deviation, key) in deviations.iter().zip(&ceilings) {
        let expected = "expected how often the tolerated deviation may occur in one run, an integer from 0";
        let ceiling = reader
            .read(key, |value| whole(0..=i64::MAX)(value).map_err(|(at, _)| (at, expected.to_owned())))?;
        scenario.deviations.extend(ceiling.map(|most| (deviation.id.to_owned(), most.cast_unsigned())));
    }
    for (label, key) in threshold_names().zip(&thresholds) {
        let percent = reader.read(key, quantity(0..=1_000_000, Unit::PERCENT))?;
        scenario.may_rise_percent.extend(percent.map(|percent| (label.to_owned(), percent.cast_unsigned())));
    }
    replace_traffic_amount(&mut scenario, settings);
    series::fit_given_durations(&mut scenario, |key| settings.iter().any(|setting| setting.key == key));
    if let Some((key, what)) = conflict(&scenario) {
        let at_default = ScenarioError { place: format!("{file}: {key}"), what: what.clone() };
        return Err(reader.error_at(key, what).unwrap_or(at_default));
    }
    // Only an explicit number of hubs can be an error. The default is capped
    // at the number of nodes.
    let most = |path: &str| {
        let key = keys.iter().find(|key| key.path == path);
        key.map_or(0, |key| u64::try_from(scenario.draw(key).bounds().1).unwrap_or(0))
    };
    let hubs = scenario.for_nodes(most("links.hubs"));
    if hubs > u64::from(scenario.nodes) {
        let what = "expected at most as many hubs as nodes, because hubs are nodes, found up to";
        reader.error_at("links.hubs", format!("{what} {hubs} and {nodes}")).map_or(Ok(()), Err)?;
    }
    if SENDING.into_iter().chain(traffic::AMOUNT_KEYS).all(|count| most(count) == 0) {
        let what = "the scenario sends no messages; set load.bursts, load.after_quiesce_bursts, [traffic] or a scene";
        reader.error_at("load.bursts", what.to_owned()).map_or(Ok(()), Err)?;
    }
    Ok(scenario)
}

/// Finds keys that are valid separately but not together. Returns the key at fault and an explanation.
pub fn conflict(scenario: &Scenario) -> Option<(&'static str, String)> {
    traffic::conflict(scenario).or_else(|| scenario.protection.conflict(scenario))
}

/// The amount of traffic has three forms. A setting in any form overrides the file's amount.
fn replace_traffic_amount(scenario: &mut Scenario, settings: &[Setting]) {
    let is_set = |key: &str| settings.iter().any(|setting| setting.key == key);
    let is_positive = |key: &str| scenario.draws.get(key).is_some_and(|draw| draw.bounds().1 > 0);
    if traffic::is_used(scenario)
        && traffic::AMOUNT_KEYS.into_iter().any(|key| is_set(key) && is_positive(key))
    {
        scenario.draws.retain(|key, _| is_set(key) || !traffic::AMOUNT_KEYS.contains(key));
    }
}
