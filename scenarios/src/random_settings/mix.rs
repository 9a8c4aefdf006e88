//! Gives a scenario the keys of a second one. Each reaches a rare state, such as dormant peers or a full disk, and
//! the mix can reach both at once.

use super::sample::{MAX_ADDED_WORK, apply_steps, estimate_work, small_network};
use crate::input::scenario_file::Setting;
use groundhog_core::plan::dice::Dice;
use groundhog_core::plan::keys::TIME;
use groundhog_core::plan::notation::Notation;
use groundhog_sim::plan::{Key, Scenario, generate};
use groundhog_sim::program::GUARANTEE_SECTION;

/// The states of many scenarios need their own number of nodes.
const MAX_NODES: u32 = 16;

/// The share of mixed runs that check `recovery/rest`.
const REST_PER_MILLE: u64 = 250;

/// Like [`sample`](super::sample::sample), with the values of `other`. If both scenarios set a key, either may win.
pub fn mix(base: &Scenario, other: &Scenario, seed: u64, settings: &mut Vec<Setting>) {
    let mut dice = Dice::new(seed, "mixed settings", 0);
    let mut scenario = small_network(base, base.nodes.max(other.nodes).min(MAX_NODES), settings);
    let budget = estimate_work(&generate(&scenario, seed)).saturating_add(MAX_ADDED_WORK);
    let mut values: Vec<(&'static Key, i64)> = Vec::new();
    for key in base.protection.vocabulary().keys().filter(|key| other.draws.contains_key(key.path)) {
        let is_taken = !key.is_clock_tolerance() && settings.iter().any(|setting| setting.key == key.path);
        // A protection need not meet a guarantee that its author stated for other settings.
        let is_guarantee = key.path.split('.').next() == Some(GUARANTEE_SECTION.name);
        let wins = !base.draws.contains_key(key.path) || dice.per_mille(500);
        if wins && !is_taken && !is_guarantee && key.notation != Notation::Text {
            values.push((key, other.roll(key, &mut dice)));
        }
    }
    if base.protection.can_check_rest()
        && !other.draws.contains_key(TIME.rest.path)
        && dice.per_mille(REST_PER_MILLE)
    {
        values.push((&TIME.rest, 1));
    }
    // A value may conflict until a later one is set, so those that are rejected get a second attempt.
    for _ in 0..2 {
        values.retain(|&(key, value)| !apply_steps(&mut scenario, seed, key, vec![value], budget, settings));
    }
}

#[cfg(all(test, feature = "builtin"))]
mod tests {
    use super::*;
    use crate::input::targets::find;

    #[test]
    fn a_mix_has_the_keys_of_both_scenarios() {
        let scenario =
            |name, settings: &[Setting]| find(name, settings).unwrap()[0].as_scenario().unwrap().clone();
        let mut settings = Vec::new();
        mix(&scenario("idle-peers", &[]), &scenario("guard-full-disk", &[]), 0, &mut settings);
        let mixed = scenario("idle-peers", &settings);
        assert_eq!(mixed.draws["guard.max_dormant_peers"].bounds(), (1, 1));
        assert!((14_500..=18_000).contains(&mixed.draws["machines.disk_capacity_bytes"].bounds().0));
    }
}
