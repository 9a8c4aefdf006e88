//! The scenario keys of all protections, for `groundhog list keys` and the manual.

use crate::input::catalogue::CATALOGUE;
use crate::process::registration::documented_protections;
use groundhog_core::plan::notation::Notation;
use groundhog_exec as external;
use groundhog_sim::plan::{Draw, Key, Scenario};
use groundhog_sim::protection::Protected;
use std::collections::BTreeSet;
use toml::de::DeTable;

/// A key and the protections that define it identically.
pub struct SharedKey {
    pub key: &'static Key,
    pub protections: Vec<&'static str>,
}

/// Every distinct definition of a key. A path appears more than once if protections define it differently.
pub fn all() -> Vec<SharedKey> {
    // Two keys are the same if these fields are equal.
    let definition = |key: &'static Key| (key.path, key.about, key.default, &key.range);
    let mut keys: Vec<SharedKey> = Vec::new();
    for protection in documented_protections() {
        for key in protection.vocabulary().keys().filter(|key| !is_refused(*protection, key)) {
            match keys.iter_mut().find(|shared| definition(shared.key) == definition(key)) {
                Some(shared) => shared.protections.push(protection.id()),
                None => keys.push(SharedKey { key, protections: vec![protection.id()] }),
            }
        }
    }
    keys
}

/// Whether `protection` is that of external programs, and lets `key` be only 0.
fn is_refused(protection: Protected, key: &'static Key) -> bool {
    if protection.id() != external::protection().id() {
        return false;
    }
    let mut scenario = Scenario::new(key.path, protection, 2);
    for other in protection.vocabulary().keys() {
        scenario.draws.insert(other.path, Draw::Fixed(i64::from(other.path == key.path)));
    }
    protection.conflict(&scenario).is_some_and(|(path, _)| path == key.path)
}

/// The sections that describe a system and its load, and then those that describe its faults.
const SECTION_ORDER: [&str; 17] = [
    "traffic",
    "machines",
    "links",
    "config",
    "guard",
    "registry",
    "receipts",
    "exec",
    "guarantee",
    "server",
    "load",
    "time",
    "clocks",
    "crashes",
    "disks",
    "stores",
    "network",
];

/// The section of a key, unless it is a top-level key.
pub fn section_of(path: &str) -> Option<&str> {
    path.split_once('.').map(|(section, _)| section)
}

/// A sort key that puts top-level keys first, and the sections of a user's own system before the others.
pub fn section_rank(path: &str) -> Option<(usize, &str)> {
    let section = section_of(path)?;
    Some((SECTION_ORDER.iter().position(|listed| *listed == section).unwrap_or(SECTION_ORDER.len()), section))
}

/// The names of all sections, in that order.
pub fn sections() -> Vec<&'static str> {
    let ranks: BTreeSet<_> = all().iter().filter_map(|shared| section_rank(shared.key.path)).collect();
    ranks.into_iter().map(|(_, section)| section).collect()
}

/// Whether a key only makes calls or sends frames that no honest node would, to test the built-in engine.
pub fn tests_only_groundhog(path: &str) -> bool {
    path.starts_with("peers.hostile_") || path.ends_with(".probes")
}

/// The paths of the keys that a scenario of the catalogue sets, in the order of its file.
pub fn of_scenario(name: &str) -> Vec<String> {
    let Some(scenario) = CATALOGUE.iter().find(|entry| entry.name == name) else { return Vec::new() };
    // A third-party scenario of that name may be invalid, which is reported when it is run.
    let Ok(document) = DeTable::parse(scenario.text) else { return Vec::new() };
    let mut keys = Vec::new();
    for (name, value) in document.get_ref() {
        match value.get_ref().as_table() {
            Some(table) => keys.extend(table.keys().map(|key| (key.span().start, format!("{name}.{key}")))),
            None => keys.push((name.span().start, name.to_string())),
        }
    }
    keys.sort();
    keys.into_iter().map(|(_, path)| path).collect()
}

/// Describes the legal values of a key.
pub fn describe_range(key: &Key) -> String {
    let min = key.format(*key.range.start());
    match key.notation {
        Notation::Words(words) => words.join(" or "),
        Notation::Text => "text".to_owned(),
        _ if *key.range.end() == i64::MAX => format!("{min} or more"),
        _ => format!("{min} to {}", key.format(*key.range.end())),
    }
}
