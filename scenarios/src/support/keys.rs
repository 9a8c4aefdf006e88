//! The scenario keys of all protections, for `groundhog list keys` and the manual.

use crate::support::registration::documented_protections;
use groundhog_sim::plan::{Key, Notation};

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
        for key in protection.vocabulary().keys() {
            match keys.iter_mut().find(|shared| definition(shared.key) == definition(key)) {
                Some(shared) => shared.protections.push(protection.id()),
                None => keys.push(SharedKey { key, protections: vec![protection.id()] }),
            }
        }
    }
    keys
}

/// Describes the legal values of a key.
pub fn describe_range(key: &Key) -> String {
    let min = key.format(*key.range.start());
    match key.notation() {
        Notation::Words(words) => words.join(" or "),
        _ if *key.range.end() == i64::MAX => format!("{min} or more"),
        _ => format!("{min} to {}", key.format(*key.range.end())),
    }
}
