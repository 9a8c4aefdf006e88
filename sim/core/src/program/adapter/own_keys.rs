//! Converts a program's own scenario keys into the configuration that a plan stores, and validates it.
//!
//! The configuration is a JSON object with one integer for each key. A field is named after its key, without
//! the section. The field of an optional key is omitted if it has its default value.

use crate::figures::ByName;
use crate::plan::check::ensure;
use crate::plan::{Entry, Key, Plan, PlanError};
use crate::program::Program;
use serde_json::Value;

/// The program's own keys, each with the name that its value has in the configuration.
pub(super) fn named_keys<P: Program>() -> impl Iterator<Item = (&'static str, &'static Key)> {
    let keys = P::SECTIONS.iter().chain(P::OPTIONAL_SECTIONS).flat_map(|section| section.keys);
    keys.map(|key| (key.path.rsplit('.').next().unwrap_or_default(), *key))
}

/// Builds a configuration from the `value` of each key. It omits the optional keys that have their defaults.
pub(super) fn build_config<P: Program>(value: impl Fn(&Key) -> i64) -> Entry {
    let written = named_keys::<P>().filter(|(_, key)| !is_optional::<P>(key) || value(key) != key.default);
    Entry::of(&written.map(|(name, key)| (name, value(key))).collect::<ByName<_>>())
}

fn is_optional<P: Program>(key: &Key) -> bool {
    P::OPTIONAL_SECTIONS.iter().flat_map(|section| section.keys).any(|optional| optional.path == key.path)
}

/// Checks that each key is present and in its range, unless it is optional and omitted.
pub(super) fn check_config<P: Program>(plan: &Plan) -> Result<(), PlanError> {
    let config = plan.config.fields();
    for (name, key @ Key { range, .. }) in named_keys::<P>() {
        if is_optional::<P>(key) && !config.contains_key(name) {
            continue;
        }
        let is_valid = config.get(name).and_then(Value::as_i64).is_some_and(|value| range.contains(&value));
        let min = range.start();
        let max = range.end();
        let what = format_args!("expected `{name}`, an integer from {min} to {max}");
        ensure(is_valid, "config", what)?;
    }
    Ok(())
}
