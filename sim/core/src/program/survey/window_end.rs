//! Looks for a gap between the expiry of an id and that of its timestamp.
//!
//! A program that cuts times to seconds can have a gap of less than a second, which the ladder of ages steps over.
//! The ticks here are milliseconds, and tick 0 is at a whole second. `pace_ms` is the time that a packet needs.

use super::Limit;
use super::experiment::{Experiment, PlannedReplay, Traffic};
use super::lab::{Hit, Lab};
use super::ladder::{self, HOUR_US};

const TICK_US: u64 = 1_000;
const SECOND_MS: u64 = 1_000;

/// The stamps that rounding up, to the nearest second and down moves furthest, as milliseconds after a second.
const FRACTIONS_MS: [u64; 3] = [0, 499, 999];

/// With this many ages in a run, four runs find a millisecond within two minutes.
const AGES_PER_RUN: u64 = 19;

impl Lab<'_> {
    /// Lowers the limit in time if it finds a gap. Every timestamp is stale after `stale_us`.
    pub fn search_window_end(&mut self, stale_us: u64) {
        let interval_us = std::mem::replace(&mut self.bench.interval_us, TICK_US);
        let pace_ms = interval_us.div_ceil(TICK_US);
        FRACTIONS_MS.into_iter().any(|fraction_ms| {
            let fresh_ms = self.find_window_ms(fraction_ms, stale_us / TICK_US, pace_ms);
            // After a millisecond in transit, the last stamp of a second arrives in the next.
            [0, 1].into_iter().any(|transit_ms| self.find_gap(fraction_ms, transit_ms, fresh_ms, pace_ms))
        });
        self.bench.interval_us = interval_us;
    }

    /// The greatest age at which a stamp at this fraction of a second is fresh.
    fn find_window_ms(&mut self, fraction_ms: u64, mut stale_ms: u64, pace_ms: u64) -> u64 {
        let slot_ms = pace_ms.next_multiple_of(SECOND_MS) + SECOND_MS;
        // A program may also refuse what was stamped before its start.
        let uptime_us = (stale_ms * TICK_US).next_multiple_of(HOUR_US);
        self.bench.start_us += uptime_us;
        let mut fresh_ms = 0;
        while fresh_ms + 1 < stale_ms {
            let step_ms = (stale_ms - fresh_ms).div_ceil(AGES_PER_RUN);
            // The oldest comes first, because a program may require stamps to increase.
            let ages_ms: Vec<u64> = (fresh_ms + 1..=stale_ms).rev().step_by(step_ms as usize).collect();
            let mut experiment = Experiment::new(Traffic::Silent);
            experiment.first_leads_ms = ages_ms.iter().map(|age_ms| -(*age_ms as i64)).collect();
            for (slot, age_ms) in (0..).zip(&ages_ms).skip(1) {
                experiment.add_original(slot * slot_ms + (fraction_ms + age_ms) % SECOND_MS);
            }
            let seen = self.observe(&experiment);
            let refused =
                1 + seen.originals().iter().skip(1).take_while(|new| !self.is_accepted(new)).count();
            stale_ms = ages_ms[refused - 1];
            fresh_ms = ages_ms.get(refused).copied().unwrap_or(fresh_ms);
        }
        self.bench.start_us -= uptime_us;
        fresh_ms
    }

    /// Replays a packet at the end of its window. If that is accepted, records the limit and returns true.
    fn find_gap(&mut self, fraction_ms: u64, transit_ms: u64, fresh_ms: u64, pace_ms: u64) -> bool {
        let original = pace_ms.next_multiple_of(SECOND_MS) + fraction_ms + transit_ms;
        let mut replay_after = |age_us: u64| -> Option<Hit> {
            let at = original + age_us / TICK_US;
            let mut experiment = Experiment::new(Traffic::Silent);
            experiment.first_leads_ms = vec![0, -(transit_ms as i64), 0];
            experiment.add(PlannedReplay { rung: age_us, original, at });
            // Some programs drop old entries only when they add one.
            experiment.add_original((at - pace_ms).max(original));
            self.run(&experiment).hit
        };
        // As with a horizon, the last millisecond is not checked.
        let last_us = fresh_ms.saturating_sub(transit_ms + 1) * TICK_US;
        let Some(mut hit) = replay_after(last_us) else { return false };
        let rung_below = |hit: &Hit| ladder::age_within(hit.replay.rung.saturating_sub(1));
        while let Some(earlier) = rung_below(&hit).and_then(&mut replay_after) {
            hit = earlier;
        }
        let mut limit = Limit { refused: rung_below(&hit), ..self.survey.time.clone() };
        self.record(&hit, &mut limit);
        self.survey.time = limit;
        self.survey.stamp_fraction_ms = Some(fraction_ms);
        true
    }
}
