//! The *strain* of a trial: its load, as a multiple of what the first resource to run out can carry.
//!
//! Below the saturation, the use of links, cores, quotas and tables gives it. Above, a queue grows, and the latency
//! with it: by a tenth of a second each second if the load is a tenth too high.

use crate::input::steady_state::Lengths;
use crate::requirements::metrics::Metrics;
use crate::requirements::scope::{ScopedMetric, ScopedTotal};
use crate::sizing::all_limits::refill;
use crate::sizing::ending::{Ending, Overflow};
use crate::sizing::limit::SizedLimit;
use groundhog_core::metrics::capacity::UTILISATION;
use groundhog_core::plan::cycles::Load;
use groundhog_core::plan::keys::TRAFFIC;
use groundhog_core::plan::traffic::{StreamRate, stream_rates};
use groundhog_core::protection::limit::Tokens;
use groundhog_sim::plan::{Plan, Scenario};
use groundhog_sim::protection::Usage;

/// The measured time of a trial has this many periods.
pub(super) const PERIODS: usize = 4;

/// A flow keeps up if at most this share of its messages is refused.
const MAX_REFUSED_SHARE: f64 = 0.01;

/// A latency grows if it does so by this part of each period, and by this factor in all.
const MIN_GROWTH: f64 = 0.01;
const MIN_GROWTH_FACTOR: f64 = 1.2;

/// A latency whose last step is below this part of the mean step is settling at a higher level.
const MIN_LAST_STEP: f64 = 0.4;

/// The queue of one link among many can grow too slowly to show, so a link also counts as overloaded at this use.
const FULL_LINK_PERCENT: u64 = 99;

/// The least strain of a trial that fails.
const JUST_ABOVE: f64 = 1.01;

#[derive(Clone, Copy, Default)]
pub(super) struct Strain {
    pub factor: f64,
    /// The index of the flow that feels it most, if that is known.
    pub flow: Option<usize>,
}

impl Strain {
    fn raise(&mut self, factor: f64, flow: Option<usize>) {
        if factor > self.factor {
            *self = Self { factor, flow: flow.or(self.flow) };
        }
    }
}

/// For each flow, its refusals and then its latency in each period.
pub(super) fn scoped_metrics(scenario: &Scenario) -> Vec<ScopedMetric> {
    let load = Load::of(scenario);
    let lengths = Lengths::of(&load);
    let start_ms = load.lowest(&TRAFFIC.start_ms) as u64 + lengths.warmup_ms;
    let at_ms = |period: usize| start_ms + period as u64 * lengths.duration_ms / PERIODS as u64;
    let mut names = Vec::new();
    for flow in scenario.flows.iter().map(|flow| flow.name) {
        names.push(format!("refused{{flow={flow}}}"));
        names.extend(
            (0..PERIODS)
                .map(|period| format!("max{{flow={flow},at={}..{}ms}}", at_ms(period), at_ms(period + 1))),
        );
    }
    names
        .iter()
        .map(|name| ScopedMetric::parse(name).ok().flatten().expect("these scopes are valid"))
        .collect()
}

/// The latency of the slowest delivery, given the totals of the [`scoped_metrics`].
pub(super) fn slowest_ns(totals: &[ScopedTotal]) -> u64 {
    totals.iter().map(|total| total.latencies.max()).max().unwrap_or(0)
}

/// Adds to `ending` what a run shows beyond its own metrics. Only evenly spaced messages show the growth of a queue.
pub(super) fn judge(
    scenario: &Scenario,
    plan: &Plan,
    (metrics, totals): (&Metrics, &[ScopedTotal]),
    is_even: bool,
    ending: &mut Ending,
) -> Strain {
    let mut strain = Strain::default();
    let [_, processor, link] = UTILISATION.map(|gauge| metrics.peak(gauge).unwrap_or(0));
    strain.raise(processor.max(link) as f64 / 100.0, None);
    ending.is_overloaded |= is_even && link >= FULL_LINK_PERCENT;
    if let (true, Some(offered), Some(goodput)) =
        (metrics.is_overloaded, metrics.offered_per_s, metrics.goodput_per_s)
    {
        strain.raise(offered / goodput.max(f64::EPSILON), None);
    }
    let period_ns = Lengths::of(&Load::of(scenario)).duration_ms as f64 * 1e6 / PERIODS as f64;
    for (index, [refused, latencies @ ..]) in totals.as_chunks::<{ PERIODS + 1 }>().0.iter().enumerate() {
        let latencies_ns = latencies.each_ref().map(|total| total.latencies.max() as f64);
        if let Some(growth) = growth(latencies_ns, period_ns).filter(|_| is_even) {
            ending.is_overloaded = true;
            strain.raise(1.0 + growth, Some(index));
        }
        let share = refused.counted as f64 / refused.messages.max(1) as f64;
        if share > ending.refused_flow.map_or(MAX_REFUSED_SHARE, |(_, worst)| worst) {
            ending.refused_flow = Some((scenario.flows[index].name, share));
            strain.raise((1.0 - share).max(MAX_REFUSED_SHARE).recip(), Some(index));
        }
    }
    strain.raise(ending.fullest_share, None);
    judge_rate_limits(scenario, plan, ending, &mut strain);
    if !ending.symptoms().is_empty() {
        strain.raise(JUST_ABOVE, None);
    }
    strain
}

/// The seconds by which a latency grows in each second, if it keeps growing.
fn growth(latencies_ns: [f64; PERIODS], period_ns: f64) -> Option<f64> {
    let [first, .., before_last, last] = latencies_ns;
    let mean_step = (last - first) / (PERIODS - 1) as f64;
    let keeps_growing =
        latencies_ns.array_windows().all(|[earlier, later]| later - earlier >= MIN_GROWTH * period_ns)
            && first > 0.0
            && last >= MIN_GROWTH_FACTOR * first
            && last - before_last >= MIN_LAST_STEP * mean_step;
    keeps_growing.then_some(mean_step / period_ns)
}

/// A burst can outlast a short trial, but the rate that drains it is in the plan.
fn judge_rate_limits(scenario: &Scenario, plan: &Plan, ending: &mut Ending, strain: &mut Strain) {
    let streams = stream_rates(plan);
    for [refill, burst] in SizedLimit::all(scenario).array_windows() {
        let (Usage::Refill(tokens), Some(refill_per_s), Some(burst)) =
            (refill.usage, refill.present, burst.present)
        else {
            continue;
        };
        let rate_of = |stream: &StreamRate| match tokens {
            Tokens::BytesOfStream => stream.bytes_per_s,
            _ => stream.messages_per_s,
        };
        let Some(busiest) = streams.iter().max_by(|left, right| rate_of(left).total_cmp(&rate_of(right)))
        else {
            continue;
        };
        let (rate_per_s, tokens_of_message, flow) = match tokens {
            Tokens::Introductions => (refill::rate(tokens, &Load::of(scenario), u64::MAX), 1.0, None),
            _ => (rate_of(busiest), rate_of(busiest) / busiest.messages_per_s, Some(busiest.flow)),
        };
        let usable_per_s = refill_per_s as f64 * usable_share(burst as f64 / tokens_of_message);
        strain.raise(rate_per_s / usable_per_s, flow);
        if rate_per_s > usable_per_s && ending.overflow.is_none() {
            let at_s = burst as f64 / (rate_per_s - usable_per_s);
            ending.overflow =
                Some(Overflow { key: refill.path, at_s, lost_share: 1.0 - usable_per_s / rate_per_s });
        }
    }
}

/// The share of a bucket's refill rate that messages at random times can use, if it holds `burst` of them. Its level is
/// a random walk with a variance of one for each message, and it refuses below one.
fn usable_share(burst: f64) -> f64 {
    let refused_share =
        |load: f64| (1.0 - load) / (2.0 * (burst - 1.0).max(0.0) * (1.0 - load) / load.sqrt()).exp_m1();
    let mut loads = (1..100).rev().map(|percent| f64::from(percent) / 100.0);
    loads.find(|load| refused_share(*load) <= MAX_REFUSED_SHARE).unwrap_or(MAX_REFUSED_SHARE)
}

#[cfg(test)]
mod tests {
    use super::*;
    use groundhog_core::plan::dice::Dice;

    #[test]
    fn a_latency_that_fluctuates_or_settles_does_not_grow() {
        assert_eq!(growth([100.0, 200.0, 300.0, 400.0], 1_000.0), Some(0.1));
        for latencies in
            [[100.0, 300.0, 250.0, 400.0], [100.0, 300.0, 380.0, 400.0], [900.0, 920.0, 940.0, 960.0]]
        {
            assert_eq!(growth(latencies, 1_000.0), None, "{latencies:?}");
        }
    }

    #[test]
    fn a_bucket_refuses_about_one_message_in_a_hundred_at_its_usable_share() {
        for burst in [4.0, 8.0, 32.0] {
            let mut dice = Dice::new(1, "arrivals", 0);
            let mut tokens: f64 = burst;
            let mut refused = 0;
            for _ in 0..200_000 {
                let gap = -((1 + dice.below(1 << 30)) as f64 / f64::from(1 << 30)).ln() / usable_share(burst);
                tokens = (tokens + gap).min(burst);
                if tokens >= 1.0 {
                    tokens -= 1.0;
                } else {
                    refused += 1;
                }
            }
            assert!((1_000..2_600).contains(&refused), "{burst}: {refused}");
        }
    }
}
