//! The step in which the table and every trial of a search end: it judges the runs of exactly their settings.
//!
//! A log can end before its tables have filled. So each gauge is first raised to the level at which it will settle, and
//! only then are the requirements, the loss and the memory read.

use super::limit::SizedLimit;
use super::rise::{self, elapsed};
use crate::requirements::metrics::{Metric, Metrics};
use crate::requirements::requirement::Check;
use crate::sizing::levels::Series;
use groundhog_core::plan::keys::TRAFFIC;
use groundhog_reports::format::measurement;
use groundhog_sim::figures::LimitUse;
use groundhog_sim::plan::Scenario;
use groundhog_sim::protection::Protected;

/// What fails some settings whatever their requirements are.
#[derive(Clone, Default)]
pub struct Ending {
    /// The first limit that will be exceeded after the end of a log.
    pub overflow: Option<Overflow>,
    pub is_overloaded: bool,
    /// Runs without a delivery meet many requirements.
    pub delivers_nothing: bool,
    /// A flow of which too large a share is refused, although that may be small among all messages.
    pub refused_flow: Option<(&'static str, f64)>,
    /// The highest share of its capacity that a rising limit will reach.
    pub fullest_share: f64,
    pub(super) limits: Vec<SizedLimit>,
    pub(super) protection: Option<Protected>,
}

#[derive(Clone, Copy)]
pub struct Overflow {
    pub key: &'static str,
    pub at_s: f64,
    /// The share of the entries that will find no room.
    pub lost_share: f64,
}

impl Ending {
    /// Raises the `metrics` of some runs of `scenario` to their settled levels. Each run has one of the `series`.
    pub fn settle(scenario: &Scenario, metrics: &mut Metrics, series: &[Series]) -> Self {
        let mut limits = SizedLimit::all(scenario);
        limits.iter_mut().for_each(|limit| limit.observe(metrics, series));
        rise::estimate(&mut limits, scenario);
        metrics.has_settled_levels = true;
        if scenario.log.is_none() && metrics.has_attackers() {
            // A flood is meant to fill these.
            limits.iter_mut().filter(|limit| limit.facts.confines_floods).for_each(|limit| limit.rise = None);
        }
        let overflows = limits.iter().filter_map(|limit| {
            let rise = limit.rise?;
            let capacity = raise_gauge(metrics, limit, limit.peak())?;
            let full_at_s =
                limit.history.as_ref().and_then(|history| history.first_above(capacity.max(1) - 1));
            let at_s = full_at_s.unwrap_or(rise.time_of(capacity));
            Some(Overflow { key: limit.path, at_s, lost_share: 1.0 - capacity as f64 / limit.peak() as f64 })
        });
        let overflow = overflows.min_by(|left, right| left.at_s.total_cmp(&right.at_s));
        let rising = limits
            .iter()
            .filter(|limit| limit.rise.is_some())
            .filter_map(|limit| metrics.use_of(limit.gauge()?));
        let fullest_share =
            rising.map(|used| used.most as f64 / used.limit.max(1) as f64).fold(0.0, f64::max);
        let protection = scenario.protection;
        settle_footprint(metrics, protection);
        let is_overloaded = metrics.is_overloaded;
        Self {
            overflow,
            is_overloaded,
            delivers_nothing: metrics.delivers_nothing(),
            refused_flow: None,
            fullest_share,
            limits,
            protection: Some(protection),
        }
    }

    /// One clause for each reason to fail.
    pub fn symptoms(&self) -> Vec<String> {
        let mut symptoms = Vec::new();
        if self.delivers_nothing {
            symptoms.push("nothing is delivered".to_owned());
        }
        if self.is_overloaded {
            symptoms.push("the backlog keeps growing".to_owned());
        }
        if let Some((flow, share)) = self.refused_flow {
            symptoms.push(format!("{}% of flow {flow} is refused", measurement(100.0 * share)));
        }
        if let Some(Overflow { key, at_s, .. }) = self.overflow {
            symptoms.push(format!("{key} will be exceeded after about {} of such traffic", elapsed(at_s)));
        }
        symptoms
    }

    /// Why a search of the key `varied` cannot vouch for later traffic, as a clause. Its answer needs the same headroom
    /// as the table's, because a log shows only one sample of each peak.
    pub fn missing_headroom(&self, varied: &str, checks: &[Check], metrics: &Metrics) -> Option<String> {
        // A flood takes any room.
        let needs_room = checks.iter().any(|check| check.limits_losses() && check.is_absolute())
            && !metrics.has_attackers();
        for limit in self.limits.iter().filter(|limit| limit.is_lifted) {
            let used = limit.gauge().and_then(|gauge| metrics.use_of(gauge));
            let is_exceeded = used.is_some_and(|used| limit.needed() > used.limit);
            if is_exceeded && needs_room && [limit.path, TRAFFIC.scale.path].contains(&varied) {
                return Some(format!("{} has no headroom for a higher peak than the log's", limit.path));
            }
        }
        self.tight_requirement(checks, metrics)
    }

    /// A requirement that is met, but not if each peak has its headroom, as a clause.
    pub fn tight_requirement(&self, checks: &[Check], metrics: &Metrics) -> Option<String> {
        let mut later = metrics.clone();
        for limit in self.limits.iter().filter(|limit| limit.is_lifted) {
            raise_gauge(&mut later, limit, limit.needed());
        }
        settle_footprint(&mut later, self.protection?);
        let tight = checks.iter().find(|check| check.holds(metrics) && !check.holds(&later))?;
        let needed = tight.describe_value(&later);
        Some(format!(
            "{} has no headroom for a higher peak: the log meets it, but with the headroom the value is {needed}",
            tight.requirement.text
        ))
    }
}

/// Returns the gauge's capacity if `level` exceeds it.
fn raise_gauge(metrics: &mut Metrics, limit: &SizedLimit, level: u64) -> Option<u64> {
    let gauge = limit.gauge()?;
    let used = metrics.use_of(gauge)?;
    metrics.add(gauge, Metric::Gauge(LimitUse { most: level, ..used }));
    (level > used.limit).then_some(used.limit)
}

/// The senders that are still to come need records too.
fn settle_footprint(metrics: &mut Metrics, protection: Protected) {
    metrics.raise_footprint(protection.most_records(|gauge| metrics.use_of(gauge.id())));
}
