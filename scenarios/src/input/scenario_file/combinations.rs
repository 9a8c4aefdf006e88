//! The rules that span several keys of a scenario. They apply once every key has been read.

use super::reader::{Reader, ScenarioError, Setting};
use groundhog_core::plan::keys::program::LOAD;
use groundhog_core::plan::keys::{LINKS, too_many_bursts};
use groundhog_core::plan::traffic;
use groundhog_sim::plan::{Draw, Key, Scenario};

/// Checks the rules that involve several keys.
pub(super) fn check_combinations(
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
        let (_, max) = scenario.distribution(key).bounds();
        u64::try_from(max).unwrap_or(0)
    };

    // Only an explicit number of hubs can be an error. The default is capped at the number of nodes.
    // If a setting changes the number of nodes, `for_nodes` scales the hubs in proportion.
    let hubs = scenario.for_nodes(max_value(LINKS.hubs.path));
    if hubs > u64::from(scenario.nodes) {
        let message = "expected at most as many hubs as nodes, because hubs are nodes, found up to";
        reader.reject(LINKS.hubs.path, format!("{message} {hubs} and {}", scenario.nodes))?;
    }
    if !scenario.script.has_sends() && !keys.iter().any(|key| max_value(key.path) > 0 && key.sends) {
        let message = "the scenario sends no messages; set load.bursts, load.after_quiesce_bursts, [traffic] or a scene";
        reader.reject(LOAD.bursts.path, message.to_owned())?;
    }
    Ok(())
}

/// Finds keys that are valid separately but not together. Returns the key at fault and an explanation.
pub fn conflict(scenario: &Scenario) -> Option<(&'static str, String)> {
    traffic::conflict(scenario)
        .or_else(|| scenario.protection.conflict(scenario))
        .or_else(|| too_many_bursts(scenario))
}

/// Whether the file describes a load besides that of its script. A default that is written out describes nothing.
pub(super) fn has_unscripted_load(reader: &Reader<'_>, keys: &[&Key], scenario: &Scenario) -> bool {
    let is_of_load = |key: &Key| ["load.", "traffic."].iter().any(|section| key.path.starts_with(section));
    let is_default =
        |key: &Key| scenario.get(key.path) == Some(&Draw::Fixed(key.default)) && key.has_fixed_default();
    keys.iter().any(|key| is_of_load(key) && reader.has_in_file(key.path) && !is_default(key))
}

/// The amount of traffic can be a total rate, a rate per sender, or a number in flight. If a setting gives it
/// in any of these forms, removes the forms that only the file gave, so that the setting replaces them. An
/// amount of 0 in the file is the same as none.
pub(super) fn replace_traffic_amount(scenario: &mut Scenario, settings: &[Setting]) {
    let is_set = |key: &str| settings.iter().any(|setting| setting.key == key);
    if traffic::is_used(scenario) {
        scenario.draws.retain(|key, draw| {
            is_set(key) || !traffic::AMOUNT_KEYS.contains(key) || *draw != Draw::Fixed(0)
        });
    }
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
