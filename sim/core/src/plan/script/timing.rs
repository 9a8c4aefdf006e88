//! Bounds the time that a script takes, so that the run can be lengthened before anything is sampled.

use super::{Field, REPEAT, REPEAT_EVERY, Role, Script, ScriptEntry};
use crate::plan::keys::{TIME, TRAFFIC};
use crate::plan::{Key, Scenario, traffic};

/// The period with faults goes on for this long after the last entry, so that a clock step or a fault without
/// an end has time to act.
const AFTERMATH_US: u64 = 1_000_000;

fn lowest_us(scenario: &Scenario, key_in_ms: &Key) -> u64 {
    scenario.distribution(key_in_ms).bounds().0.unsigned_abs() * 1_000
}

fn measured_from_us(scenario: &Scenario) -> u64 {
    lowest_us(scenario, &TRAFFIC.start_ms) + lowest_us(scenario, &TRAFFIC.warmup_ms)
}

impl ScriptEntry {
    /// Its earliest and latest start. Without `at_us`, that is in the first half of the measured traffic, or
    /// else well within `time.chaos_ms`.
    pub(super) fn start_bounds_us(&self, scenario: &Scenario) -> (u64, u64) {
        if let Some(bounds) = self.bounds("at_us") {
            return bounds;
        }
        let (earliest_us, latest_us) = if let Role::Clock = self.kind.role {
            (0, 0)
        } else if traffic::is_used(scenario) {
            let from_us = measured_from_us(scenario);
            (from_us, from_us + lowest_us(scenario, &TRAFFIC.duration_ms) / 2)
        } else {
            let tenth_us = lowest_us(scenario, &TIME.chaos_ms) / 10;
            (tenth_us, 9 * tenth_us)
        };
        match self.bounds("until_us") {
            Some((until_us, _)) => (earliest_us.min(until_us / 2), latest_us.min(until_us.saturating_sub(1))),
            None => (earliest_us, latest_us),
        }
    }

    /// Whether it is a crash that waits for a trigger.
    pub(super) fn waits(&self) -> bool {
        matches!(self.kind.role, Role::Crash) && (self.has("step") || self.has("phase"))
    }

    /// The sum of the durations of one repetition.
    fn length_us(&self, scenario: &Scenario) -> u64 {
        if let Role::Episode(length_us) = self.kind.role {
            return length_us(scenario);
        }
        let excluded =
            [&["at_us", "until_us", REPEAT_EVERY], scenario.protection.vocabulary().instants].concat();
        let is_duration = |field: &&Field| {
            field.name.rsplit('_').next() == Some("us") && !excluded.contains(&field.name.as_str())
        };
        let total_us = |field: &Field| {
            let times = field.interval_of.as_ref().map_or(1, |count| self.highest(count).saturating_sub(1));
            self.highest(&field.name).saturating_mul(times)
        };
        self.kind.fields.iter().filter(is_duration).map(total_us).fold(0, u64::saturating_add)
    }

    /// Its latest end, unless it waits for a trigger without a deadline of its own.
    pub(super) fn end_us(&self, scenario: &Scenario) -> u64 {
        let (_, latest_start_us) = self.start_bounds_us(scenario);
        let first_end_us =
            latest_start_us.max(self.highest("until_us")).saturating_add(self.length_us(scenario));
        let further_repetitions = self.highest(REPEAT).saturating_sub(1);
        first_end_us.saturating_add(further_repetitions.saturating_mul(self.highest(REPEAT_EVERY)))
    }
}

impl Script {
    fn end_us(&self, scenario: &Scenario) -> u64 {
        self.entries
            .iter()
            .map(|entry| entry.end_us(scenario))
            .max()
            .unwrap_or(0)
            .saturating_add(AFTERMATH_US)
    }

    /// The default deadline of a crash that waits for a trigger.
    pub(super) fn deadline_us(&self, scenario: &Scenario) -> u64 {
        self.end_us(scenario).max(lowest_us(scenario, &TIME.chaos_ms))
    }

    /// The shortest period with faults that cuts no entry short.
    pub(super) fn fault_period_us(&self, scenario: &Scenario) -> u64 {
        let waiting = self.entries.iter().filter(|entry| entry.waits());
        match waiting.map(|entry| entry.length_us(scenario)).max() {
            Some(down_us) => self.deadline_us(scenario) + down_us + AFTERMATH_US,
            None => self.end_us(scenario),
        }
    }

    /// The measured time of steady traffic, at least `requested_us`, that holds each entry that begins in it.
    pub(crate) fn measured_us(&self, scenario: &Scenario, requested_us: u64) -> u64 {
        let from_us = measured_from_us(scenario);
        let begins_in_time =
            |entry: &&ScriptEntry| entry.start_bounds_us(scenario).0 < from_us + requested_us;
        let end_us = self.entries.iter().filter(begins_in_time).map(|entry| entry.end_us(scenario)).max();
        let needed_us = end_us.unwrap_or(0).saturating_sub(from_us);
        if needed_us > requested_us { needed_us.saturating_add(AFTERMATH_US) } else { requested_us }
    }
}
