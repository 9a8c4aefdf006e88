//! Shrinks some limits of an engine for one seed. Ordinary traffic then fills a window or a table whose default
//! size it would never reach.

use crate::input::scenario_file::conflict;
use groundhog_sim::plan::keys::LINKS;
use groundhog_sim::plan::keys::streams::LANES;
use groundhog_sim::plan::{Dice, Draw, Key, Scenario};
use std::num::NonZeroU64;

/// The keys that limit a number of entries. Limits on bytes and times are left out, because with a value of
/// [`SMALL_VALUES`] no message would pass.
const LIMITS: [&str; 24] = [
    "config.custody_entries",
    "config.inbox_share",
    "config.lane_window",
    "config.lease_length",
    "config.quota_message_burst",
    "config.quota_records",
    "config.self_share",
    "config.slot_floor",
    "config.slot_pool",
    "config.stream_capacity",
    "peers.mailbox_messages",
    "peers.pending_messages",
    "peers.references_received",
    "peers.tombstones",
    "guard.journal_spare_bytes",
    "guard.lease_length",
    "guard.max_dormant_peers",
    "guard.max_peers",
    "registry.max_entries",
    "receipts.deferred_capacity",
    "receipts.handlers",
    "receipts.introduction_burst",
    "receipts.seen_capacity",
    "receipts.waits",
];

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
    for key in scenario.protection.vocabulary().keys().filter(|key| LIMITS.contains(&key.path)) {
        let value = SMALL_VALUES[dice.below(SMALL_VALUES.len() as u64) as usize];
        if dice.per_mille(SHRUNK_PER_MILLE) && is_smaller(scenario, key, value) {
            limits.push((key, value));
        }
    }
    // Such a buffer holds one frame. Only a link of limited bandwidth ever fills it.
    let has_bandwidth = scenario.distribution(&LINKS.bandwidth_bytes_per_s).bounds().1 > 0;
    if has_bandwidth && scenario.protection.id() == "streams" && dice.per_mille(SHRUNK_PER_MILLE) {
        limits.push((&LANES.send_buffer_bytes, 1));
    }
    if conflict(&applied(scenario, &limits)).is_some() { Vec::new() } else { limits }
}

fn is_smaller(scenario: &Scenario, key: &Key, value: i64) -> bool {
    let highest = scenario.draws.get(key.path).map_or(key.default, |draw| draw.bounds().1);
    // A default of 0 stands for a large limit or for none.
    value < highest || (highest == 0 && key.default == 0)
}

/// The scenario as `--set` would change it.
pub fn applied(scenario: &Scenario, limits: &[(&'static Key, i64)]) -> Scenario {
    let mut scenario = scenario.clone();
    scenario.draws.extend(limits.iter().map(|(key, value)| (key.path, Draw::Fixed(*value))));
    scenario
}

#[cfg(test)]
mod tests {
    use super::*;
    use groundhog_sim::protection;

    #[test]
    fn every_limit_is_a_key_that_takes_every_small_value() {
        for path in LIMITS {
            let mut keys = protection::all().iter().flat_map(|protection| protection.vocabulary().keys());
            let key = keys.find(|key| key.path == path).expect(path);
            assert!(SMALL_VALUES.iter().all(|value| key.range.contains(value)), "{path}");
        }
    }
}
