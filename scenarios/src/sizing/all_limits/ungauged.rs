//! Sizes the limits that have no gauge, such as lifetimes, by the messages that they lose.

use super::advice;
use super::study::{Runs, Stop, Study};
use super::variant::Variant;
use crate::requirements::metrics::Metrics;
use crate::sizing::limit::{PEERS, SizedLimit, find, with_headroom};
use crate::sizing::runs::Runner;
use groundhog_core::plan::traffic::log::scaled;
use groundhog_sim::protection::Usage;
use std::ops::Range;

/// Whether a limit without a gauge has lost messages, and a higher value is still worth trying.
pub fn needs_raise(limit: &SizedLimit, metrics: &Metrics) -> bool {
    let can_rise = match limit.usage {
        Usage::AtMost(_) => !limit.is_lifted,
        Usage::Searched => limit.recommended < Some(limit.highest),
        _ => false,
    };
    can_rise && limit.losses(metrics) > 0.0
}

impl Study<'_> {
    /// Runs the seeds until no limit without a gauge loses messages that a higher value would save.
    pub fn run_raising_ungauged(&mut self, runner: &Runner<'_>, seeds: Range<u64>) -> Result<Runs, Stop> {
        let mut has_longer_lifetime = false;
        loop {
            runner.progress.describe("measuring the peaks".to_owned());
            let runs = self.run_seeds(runner, &self.lifted(), seeds.clone(), Variant::AsPlanned)?;
            for limit in &mut self.limits {
                note_losses(limit, &runs, has_longer_lifetime);
            }
            let Some(index) = self.limits.iter().position(|limit| needs_raise(limit, &runs.metrics)) else {
                return Ok(runs);
            };
            if self.limits[index].usage != Usage::Searched {
                self.limits[index].is_lifted = true;
                continue;
            }
            let lossless = self.search_lossless(runner, index, &seeds)?;
            let limit = &mut self.limits[index];
            match lossless {
                Some(value) => limit.measured = value,
                None => limit.highest = limit.recommended.unwrap_or(0),
            }
            advice::recommend(&mut self.limits, &self.scenario);
            has_longer_lifetime = true;
        }
    }

    /// A value at which a limit loses nothing, and that is at most the headroom above one at which it does.
    fn search_lossless(
        &self,
        runner: &Runner<'_>,
        index: usize,
        seeds: &Range<u64>,
    ) -> Result<Option<u64>, Stop> {
        let SizedLimit { path, recommended, highest, .. } = self.limits[index];
        let try_value = |value: u64| {
            runner.progress.describe(format!("trying {path}={value}"));
            let mut limits = self.limits.clone();
            limits[index].recommended = Some(value);
            advice::outlast_fresh_messages(&mut limits);
            let settings = Vec::from_iter(limits.iter().filter_map(SizedLimit::while_measuring));
            let runs = self.run_seeds(runner, &settings, seeds.clone(), Variant::AsPlanned)?;
            Ok::<_, Stop>(runs.metrics)
        };
        let is_lossless = |metrics: &Metrics| self.limits[index].losses(metrics) <= 0.0;
        let steps = std::iter::successors(recommended, |value| {
            (*value < highest).then(|| with_headroom(*value).clamp(value + 1, highest))
        });
        let values = Vec::from_iter(steps);
        // The indices of two values. Doubling finds a near one in one run, and tries a costly high one last.
        let mut losing = 0;
        let mut lossless = 1;
        loop {
            let metrics = try_value(values[lossless])?;
            if is_lossless(&metrics) {
                break;
            }
            // A backlog that keeps growing outlasts any lifetime, and each longer one needs a longer run.
            if metrics.is_overloaded || lossless == values.len() - 1 {
                return Ok(None);
            }
            losing = lossless;
            lossless = (2 * lossless).min(values.len() - 1);
        }
        while lossless - losing > 1 {
            let middle = losing.midpoint(lossless);
            if is_lossless(&try_value(values[middle])?) {
                lossless = middle;
            } else {
                losing = middle;
            }
        }
        Ok(Some(values[lossless]))
    }

    /// Marks the tables that have evicted entries, by giving them a peak.
    pub fn note_evictions(&mut self, metrics: &Metrics) {
        let senders = self.scenario.log.as_ref().and_then(|log| log.senders);
        let senders = senders.map_or(0, |senders| scaled(&self.scenario, senders));
        let idle_senders =
            senders.saturating_sub(find(&self.limits, PEERS).map_or(0, |peers| peers.measured));
        for limit in self.limits.iter_mut().filter(|limit| limit.usage == Usage::Evicts) {
            // Only the table of dormant peers has no gauge.
            let gauge = limit.facts.gauges.first();
            let entries = gauge.map_or(idle_senders, |gauge| metrics.peak(gauge.id()).unwrap_or(0));
            if Some(entries) >= limit.present {
                limit.measured = entries;
            }
        }
    }
}

/// Records the losses of a limit that has no gauge and still has its present value.
fn note_losses(limit: &mut SizedLimit, runs: &Runs, has_longer_lifetime: bool) {
    let losses = limit.losses(&runs.metrics);
    if matches!(limit.usage, Usage::Searched | Usage::Fixed(..)) && limit.measured == 0 && losses > 0.0 {
        limit.lost_share = losses;
        // Losses that only follow from the advice have no time in the user's log, so another limit is named first.
        limit.first_loss_s = if has_longer_lifetime { None } else { first_loss_s(limit, runs) };
        limit.measured = limit.present.unwrap_or(0);
    }
}

/// The time of the first refusal, if `limit` is behind all of them.
pub fn first_loss_s(limit: &SizedLimit, runs: &Runs) -> Option<f64> {
    if limit.losses(&runs.metrics) < runs.metrics.refused_share {
        return None;
    }
    runs.series.iter().filter_map(|series| series.refused.first_above(0)).reduce(f64::min)
}
