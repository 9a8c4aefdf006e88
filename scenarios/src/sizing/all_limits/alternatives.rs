//! Settings that carry the load better than the recommended ones, but weaken the protection from floods.

use super::study::{Stop, Study};
use super::{advice, refill};
use crate::input::streams_keys;
use crate::sizing::experiment::{assignment, max_value};
use crate::sizing::limit::{FLOOR, POOL, SLOTS, STREAMS, SizedLimit, find, find_mut};
use crate::sizing::runs::Runner;
use groundhog_core::plan::cycles::Load;
use groundhog_core::words::count;
use groundhog_sim::protection::Usage;
use serde::Serialize;

/// The fields are those of docs/summary.schema.json.
#[derive(Serialize)]
pub struct Alternative {
    pub settings: Vec<String>,
    pub trade: String,
}

impl Study<'_> {
    /// Keeps each alternative that passes the same test as the recommended values.
    pub fn try_alternatives(&mut self, runner: &Runner<'_>) -> Result<(), Stop> {
        for (limits, trade) in [self.lower_floor(), self.higher_rates()].into_iter().flatten() {
            let settings = Vec::from_iter(limits.iter().filter_map(SizedLimit::change));
            if self.shortfall(&self.run_settled(runner, &settings, "an alternative")?).is_none() {
                let settings = settings.iter().map(assignment).collect();
                self.alternatives.push(Alternative { settings, trade });
            }
        }
        Ok(())
    }

    /// Every slot has a floor, but only the relays use theirs. The highest floor that leaves enough for the pool.
    fn lower_floor(&self) -> Option<(Vec<SizedLimit>, String)> {
        let relays = max_value(&self.scenario, streams_keys::RELAYS).unsigned_abs();
        let is_short = |path| find(&self.limits, path).filter(|limit| relays > 0 && limit.is_held_back());
        let old_floor = is_short(FLOOR)?.present?;
        let old_pool = is_short(POOL)?.present?;
        let table = find(&self.limits, STREAMS)?;
        let slots = find(&self.limits, SLOTS)?.present?;
        let pool_at =
            |floor: u64| table.highest.checked_sub(slots * floor + advice::own_shares(&self.limits)?);
        let streams_at = |floor: u64| Some(pool_at(floor)? + relays * floor);
        let streams = table.needed().min(streams_at(1).filter(|most| *most >= table.peak())?);
        let floor = (1..old_floor).rev().find(|floor| streams_at(*floor) >= Some(streams))?;
        let pool = pool_at(floor)?;

        let mut limits = self.limits.clone();
        for (path, value) in [(SLOTS, slots), (FLOOR, floor), (POOL, pool)] {
            find_mut(&mut limits, path)?.recommended = Some(value);
        }
        advice::make_room(&mut limits, &self.scenario);
        let [before, after] = [old_floor + old_pool, floor + pool].map(count);
        let trade = format!(
            "A lower {FLOOR} makes room for a larger pool. But during a flood, each connection is then sure of \
             {floor} streams instead of {old_floor}, and one flooder can take {after} instead of {before}."
        );
        Some((limits, trade))
    }

    /// Replaces each raised burst with the rate of a log's busiest second.
    fn higher_rates(&self) -> Option<(Vec<SizedLimit>, String)> {
        let load = Load::of(&self.scenario);
        let mut limits = self.limits.clone();
        let mut paths = Vec::new();
        for (index, pair) in self.limits.windows(2).enumerate() {
            let [SizedLimit { usage: Usage::Refill(tokens), path, .. }, burst] = pair else { continue };
            if !load.is_log() || !burst.is_raised() {
                continue;
            }
            let rate = refill::alternative_rate(*tokens, &load);
            if Some(rate) < burst.recommended {
                limits[index].recommended = limits[index].recommended.max(Some(rate));
                limits[index + 1].recommended = burst.present.max(Some(rate));
                paths.push(*path);
            }
        }
        let trade = format!(
            "The recommended values may refuse part of a longer batch than the log's. The alternative raises \
             {} instead, which also lets a flood send faster.",
            paths.join(" and ")
        );
        (!paths.is_empty()).then_some((limits, trade))
    }
}
