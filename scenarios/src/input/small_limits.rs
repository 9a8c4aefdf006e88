//! Shrinks some limits of an engine for one seed. Ordinary traffic then fills a window or a table whose default
//! size it would never reach.

use crate::input::scenario_file::conflict;
use crate::input::streams_keys;
use groundhog_core::plan::dice::Dice;
use groundhog_core::plan::keys::LINKS;
use groundhog_sim::plan::{Draw, Key, Scenario};
use std::num::NonZeroU64;

const SMALL_VALUES: [i64; 4] = [1, 2, 3, 8];

/// The chance that each limit shrinks. A small limit can keep traffic from the others, so most stay as they are.
const SHRUNK_PER_MILLE: u64 = 333;

/// Which seeds of a nightly run may have small limits.
#[derive(Clone, Copy, Debug)]
pub struct Seeds {
    pub one_in: NonZeroU64,
    /// The first seed keeps its limits, because it may be the only one of a scenario.
    pub first: u64,
}

/// The limits that this seed shrinks, with their values.
pub fn choose(scenario: &Scenario, seed: u64, seeds: Seeds) -> Vec<(&'static Key, i64)> {
    // All scenarios of a nightly run have the same seeds, and should not all shrink the same limits.
    let mut dice = Dice::new(seed, &format!("small limits of {}", scenario.name), 0);
    if seed == seeds.first || dice.below(seeds.one_in.get()) != 0 {
        return Vec::new();
    }
    sample(scenario, &mut dice)
}

/// Some limits of the scenario's engine, each with a small value.
pub fn sample(scenario: &Scenario, dice: &mut Dice) -> Vec<(&'static Key, i64)> {
    let mut limits = Vec::new();
    let declared = scenario.protection.limits();
    let is_shrunk = |key: &&Key| declared.iter().any(|limit| limit.name == key.path && limit.facts.is_shrunk);
    for key in scenario.protection.vocabulary().keys().filter(is_shrunk) {
        let value = SMALL_VALUES[dice.below(SMALL_VALUES.len() as u64) as usize];
        if dice.per_mille(SHRUNK_PER_MILLE) && is_smaller(scenario, key, value) {
            limits.push((key, value));
        }
    }
    // Such a buffer holds one frame. Only a link of limited bandwidth ever fills it.
    let has_bandwidth = scenario.distribution(&LINKS.bandwidth_bytes_per_s).bounds().1 > 0;
    if has_bandwidth
        && let Some(send_buffer) = streams_keys::find(scenario, streams_keys::SEND_BUFFER_BYTES)
        && dice.per_mille(SHRUNK_PER_MILLE)
    {
        limits.push((send_buffer, 1));
    }
    if conflict(&applied(scenario, &limits)).is_some() { Vec::new() } else { limits }
}

fn is_smaller(scenario: &Scenario, key: &Key, value: i64) -> bool {
    let highest = scenario.draws.get(key.path).map_or(key.default, |draw| draw.bounds().1);
    // A default of 0 stands for a large limit or for none.
    key.range.contains(&value) && (value < highest || (highest == 0 && key.default == 0))
}

/// The scenario as `--set` would change it.
pub fn applied(scenario: &Scenario, limits: &[(&'static Key, i64)]) -> Scenario {
    let mut scenario = scenario.clone();
    scenario.draws.extend(limits.iter().map(|(key, value)| (key.path, Draw::Fixed(*value))));
    scenario
}
