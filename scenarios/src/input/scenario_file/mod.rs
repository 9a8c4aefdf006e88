//! Parses a scenario file and its settings into a [`Scenario`].
//!
//! [`reader`] collects the keys, and [`values`] converts their values. This file decides which keys exist,
//! which depends on the scenario's protection. `combinations` checks the rules that span several keys. An
//! error names the file, line and key, the expected value, and the nearest valid name.

mod combinations;
mod entry_list;
mod flows;
mod groups;
mod links;
mod log;
pub mod profile;
pub mod question;
mod reader;
mod script;
#[cfg(test)]
mod tests;
mod values;

pub use combinations::conflict;
pub use reader::{ScenarioError, Setting};

use crate::process::registration::documented_protections;
use crate::requirements::requirement::Requirement;
use combinations::{check_combinations, has_unscripted_load, replace_traffic_amount};
use groundhog_core::plan::groups::Network;
use groundhog_core::plan::notation::Notation;
use groundhog_core::plan::series;
use groundhog_core::quantity::Unit;
use groundhog_reports::compare::thresholds::threshold_names;
use groundhog_sim::plan::{Crypto, DiskProfile, Key, MAX_NODES, Scenario};
use groundhog_sim::protection::Protected;
use groundhog_sim::protections;
use question::FileRequirements;
use reader::{Reader, Value, ValueError};
use std::ops::RangeInclusive;
use values::{choice, distribution, integer_in, keyword, quantity, string};

/// The format of scenario files that this build reads.
const FORMAT: i64 = 1;

/// How many nodes a scenario may have.
const NODES: RangeInclusive<i64> = 2..=MAX_NODES as i64;

/// How many of 1,000 seeds a scenario may get.
const SEEDS_PER_THOUSAND: RangeInclusive<i64> = 1..=1_000;

/// The values that a key of `[may_rise_percent]` may have.
const THRESHOLD_PERCENT: RangeInclusive<i64> = 0..=1_000_000;

/// Signature schemes. The first is the default.
const CRYPTO: [(&str, Crypto); 2] = [("ed25519", Crypto::Ed25519), ("keyed-hash", Crypto::KeyedHash)];

/// Crash models of the disk. The first is the default.
const DISK: [(&str, DiskProfile); 2] = [("strict", DiskProfile::Strict), ("ordered", DiskProfile::Ordered)];

/// The name, description and legal values of each top-level key.
pub fn top_level_keys() -> [(&'static str, &'static str, String); 11] {
    let range = |range: RangeInclusive<i64>| format!("{} to {}", range.start(), range.end());
    let one_of = |ids: &[&str]| format!("{}; default {}", ids.join(", "), ids.first().unwrap_or(&"none"));
    let protections: Vec<&str> = documented_protections().iter().map(|protection| protection.id()).collect();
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
            "Number of nodes, unless [groups] make them up. If you change it with --set, the numbers of bursts, faults and replays are scaled in proportion, even those that you also give with --set.",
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
            one_of(&DISK.map(|(id, _)| id)) + ", or ordered for an external program",
        ),
        (
            profile::KEY,
            "A machine profile, which supplies the keys of [machines] that the scenario does not set.",
            format!("{}, or a path relative to the scenario file", profile::shipped_names()),
        ),
        (
            question::REQUIRE,
            "Requirements that every seed must meet, such as undelivered{to=2}==0. `run` and `nightly` check them.",
            "a list of requirements, optional".to_owned(),
        ),
        (
            "seeds_per_thousand",
            "How many of every 1,000 seeds this scenario runs if several scenarios run together. `nightly --for` measures the cost instead.",
            range(SEEDS_PER_THOUSAND) + ", default 1000",
        ),
    ]
}

/// Parses the scenario in `text` and applies `settings`. `file` names it in errors.
///
/// # Errors
/// The first error, with its location.
pub fn read(file: &str, text: &str, settings: &[Setting]) -> Result<Scenario, ScenarioError> {
    read_among(protections::all(), file, text, settings).map(|(scenario, _)| scenario)
}

/// Like [`read`], for a scenario that uses one of the `available` protections. The first is the default.
/// Also returns its requirements.
pub fn read_among(
    available: &[Protected],
    file: &str,
    text: &str,
    settings: &[Setting],
) -> Result<(Scenario, FileRequirements), ScenarioError> {
    // The protection determines which keys exist, so a first pass reads only that.
    let first_pass = Reader::new(file, text, Vec::new())?;
    let protection = read_protection(&first_pass, available)?.unwrap_or(available[0]);
    let keys = ProtectionKeys::new(protection);

    // A parsed file takes many times the memory of its text.
    drop(first_pass);
    let mut reader = Reader::new(file, text, keys.all_valid_paths())?;
    check_format(&reader)?;
    // The numbers of faults and bursts scale with the number of nodes. They are given for the file's own
    // number, so read that before a setting overrides it.
    let nodes_in_file = reader.read("nodes", integer_in(NODES))?;
    reader.apply_settings(settings);
    let groups = groups::GroupsSource::take(&mut reader, protection)?;
    let network = Network { groups: groups.groups(&reader)?, links: Vec::new() };
    let links = links::LinkSource::take(&mut reader)?;
    let script = script::ScriptSource::take(&mut reader, protection, &network.group_names())?;
    let flows = flows::FlowSource::take(&mut reader, protection)?;
    reader.reject_unknown_keys()?;
    if read_protection(&reader, available)?.is_some_and(|selected| selected.id() != protection.id()) {
        let message = format!("this scenario is for {}; only its file can change that", protection.id());
        return Err(reader.error_at("protection", message).expect("the key was read"));
    }
    let requirements = FileRequirements::read(&reader)?;

    let nodes = match groups.nodes(&reader, &network.groups)? {
        Some(nodes) => nodes,
        None => reader.required("nodes", integer_in(NODES))?,
    };
    let mut scenario = Scenario { network, ..read_top_level(&reader, protection, nodes, nodes_in_file)? };
    read_section_keys(&reader, &keys.section_keys, &mut scenario)?;
    profile::apply(&reader, file, settings, &mut scenario)?;
    groups.apply(&reader, file, &mut scenario)?;
    links.apply(&reader, file, &mut scenario)?;
    read_ceilings(&reader, &keys.ceilings, &mut scenario)?;
    read_thresholds(&reader, &keys.thresholds, &mut scenario)?;

    let keeps_load = has_unscripted_load(&reader, &keys.section_keys, &scenario);
    script.add_to(&mut scenario, keeps_load);
    replace_traffic_amount(&mut scenario, settings);
    flows.apply(&reader, &mut scenario)?;
    log::apply(&reader, file, settings, &mut scenario)?;
    flows.check_emptiness(&scenario)?;
    // If the settings give the duration of a fault but not of the run, the run is lengthened to fit the
    // fault.
    series::fit_given_durations(&mut scenario, |key| settings.iter().any(|setting| setting.key == key));
    check_combinations(&reader, file, &scenario, &keys.section_keys)?;
    script.check(&scenario)?;
    if let Err(message) = Requirement::check_scopes(&requirements.of_each_seed, &scenario) {
        reader.reject(question::REQUIRE, message)?;
    }
    Ok((scenario, requirements))
}

/// The keys that a scenario for one protection can set, besides the top-level ones and `[question]`.
struct ProtectionKeys {
    section_keys: Vec<&'static Key>,
    /// `deviations.ID` for each tolerated deviation, in the protection's order. A *ceiling* limits how often
    /// the deviation may occur in a run.
    ceilings: Vec<String>,
    /// `may_rise_percent.NAME` for each of `threshold_names()`.
    thresholds: Vec<String>,
}

impl ProtectionKeys {
    fn new(protection: Protected) -> Self {
        let vocabulary = protection.vocabulary();
        let section_keys = vocabulary.keys().collect();
        let ceilings =
            vocabulary.deviations.iter().map(|deviation| format!("deviations.{}", deviation.id)).collect();
        let thresholds = threshold_names().map(|label| format!("may_rise_percent.{label}")).collect();
        Self { section_keys, ceilings, thresholds }
    }

    /// The paths of these keys, of the top-level keys and of those in `[question]`.
    fn all_valid_paths(&self) -> Vec<&str> {
        let mut paths: Vec<&str> = self.section_keys.iter().map(|key| key.path).collect();
        paths.extend(top_level_keys().map(|(name, ..)| name));
        paths.extend(self.ceilings.iter().chain(&self.thresholds).map(String::as_str));
        paths.extend(question::KEYS);
        paths
    }
}

fn read_protection(reader: &Reader<'_>, available: &[Protected]) -> Result<Option<Protected>, ScenarioError> {
    let by_id: Vec<_> = available.iter().map(|protection| (protection.id(), *protection)).collect();
    reader.read("protection", |value| keyword(value, &by_id))
}

fn check_format(reader: &Reader<'_>) -> Result<(), ScenarioError> {
    let format = reader.required("format", integer_in(i64::MIN..=i64::MAX))?;
    if format != FORMAT {
        let message = format!("expected {FORMAT}, the format that this build reads, found {format}");
        return Err(reader.error_at("format", message).expect("the key was read"));
    }
    Ok(())
}

/// Creates a scenario from the top-level keys alone.
fn read_top_level(
    reader: &Reader<'_>,
    protection: Protected,
    nodes: i64,
    nodes_in_file: Option<i64>,
) -> Result<Scenario, ScenarioError> {
    let (_, default_crypto) = CRYPTO[0];
    let crypto = |value: &Value<'_>| choice(value, |value| keyword(value, &CRYPTO));
    // External programs default to the lenient model: many databases never fsync their directory, which is
    // safe on common file systems.
    let default_disk = if protection.is_external() { DiskProfile::Ordered } else { DiskProfile::Strict };
    let disk = |value: &Value<'_>| choice(value, |value| keyword(value, &DISK));
    Ok(Scenario {
        script: Default::default(),
        flows: Vec::new(),
        network: Network::default(),
        records_roles: false,
        is_fitting_implied: false,
        stalls: Default::default(),
        log: None,
        name: reader.required("name", string)?,
        about: reader.read("about", string)?.unwrap_or_default(),
        nodes: nodes as u32,
        counts_for: nodes_in_file.unwrap_or(nodes) as u32,
        crypto: reader.read("crypto", crypto)?.unwrap_or_else(|| vec![(default_crypto, 1)]),
        disk: reader.read("disk", disk)?.unwrap_or_else(|| vec![(default_disk, 1)]),
        seeds_per_thousand: reader
            .read("seeds_per_thousand", quantity(SEEDS_PER_THOUSAND, Unit::PER_MILLE))?
            .unwrap_or(*SEEDS_PER_THOUSAND.end()) as u32,
        protection,
        draws: Default::default(),
        deviations: Default::default(),
        may_rise_percent: Default::default(),
    })
}

/// Stores the fixed value or the distribution of each key that is set.
fn read_section_keys(
    reader: &Reader<'_>,
    keys: &[&'static Key],
    scenario: &mut Scenario,
) -> Result<(), ScenarioError> {
    for key in keys.iter().filter(|key| key.notation != Notation::Text) {
        if let Some(draw) = reader.read(key.path, |value| distribution(value, key))? {
            scenario.draws.insert(key.path, draw);
        }
    }
    Ok(())
}

fn read_ceilings(
    reader: &Reader<'_>,
    paths: &[String],
    scenario: &mut Scenario,
) -> Result<(), ScenarioError> {
    let expected = "expected how often the tolerated deviation may occur in one run, an integer from 0";
    let read_ceiling = |value: &Value<'_>| {
        integer_in(0..=i64::MAX)(value).map_err(|error| ValueError { message: expected.to_owned(), ..error })
    };
    let protection = scenario.protection;
    for (deviation, path) in protection.vocabulary().deviations.iter().zip(paths) {
        if let Some(ceiling) = reader.read(path, read_ceiling)? {
            scenario.deviations.insert(deviation.id.to_owned(), ceiling.cast_unsigned());
        }
    }
    Ok(())
}

fn read_thresholds(
    reader: &Reader<'_>,
    paths: &[String],
    scenario: &mut Scenario,
) -> Result<(), ScenarioError> {
    for (label, path) in threshold_names().zip(paths) {
        if let Some(percent) = reader.read(path, quantity(THRESHOLD_PERCENT, Unit::PERCENT))? {
            scenario.may_rise_percent.insert(label.to_owned(), percent.cast_unsigned());
        }
    }
    Ok(())
}
