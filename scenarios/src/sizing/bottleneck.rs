//! Explains why a trial fails: the requirement that it misses, and the limit or resource that is exhausted.
//!
//! This is the `binding limit` line of `size`.

use super::other_limit::EVICTED;
use super::relief::{LANE_WINDOW, busy_resources};
use super::trials::Trial;
use crate::requirements::column::Unit;
use crate::requirements::metrics::{Metric, Metrics};
use crate::requirements::requirement::{Check, can_bind};
use crate::sizing::search::Phase;
use groundhog_reports::count;
use groundhog_sim::figures::LimitUse;

/// Goodput is mentioned if it is below this share of the offered rate.
const MIN_GOODPUT_SHARE: f64 = 0.995;

/// Describes a failed `trial`, which is one of `trials` and has the value `value`.
pub fn describe(trial: &Trial, value: &str, checks: &[Check], trials: &[Trial]) -> String {
    let metrics = &trial.metrics;
    let run = if trial.phase == Phase::Long { " in the long run" } else { "" };
    let mut text = format!("At {value}{run}, {}.", symptoms(trial, checks).join(" and "));
    let full = full_limits(trial, checks, trials);
    let refusal = most_frequent(metrics, "refused-messages.");
    // Some limits have no gauge, or refuse a message that does not fit before they are quite full.
    let has_other_limit =
        trial.waits_for_lane || refusal.is_some() || metrics.get(&format!("losses.{EVICTED}")).is_some();
    if !full.is_empty() {
        text += &format!(" Full: {}.", full.join(", "));
    } else if !has_other_limit {
        text += " No table or quota is exhausted.";
    }
    if trial.waits_for_lane {
        text +=
            &format!(" Bottleneck: {LANE_WINDOW}. Messages wait for their lane, and a larger window helps.");
    }
    if let Some(reason) = refusal {
        text += &format!(" Most refusals: {reason}.");
    }
    // Refusals are already covered above.
    if let Some(cause) = most_frequent(metrics, "losses.").filter(|cause| *cause != "refused") {
        text += &format!(" Most losses: {cause}.");
    }
    text.extend(describe_resources(trial));
    let rates = (metrics.get("offered"), metrics.get("goodput"));
    if let (Some(Metric::Rate(offered)), Some(Metric::Rate(goodput))) = rates
        && full.is_empty()
        && !metrics.has_ended_early
        && goodput < offered * MIN_GOODPUT_SHARE
    {
        let [offered, goodput] = [offered, goodput].map(|rate| Unit::PerSecond.format(Some(rate)));
        text += &format!(" Goodput is {goodput} of {offered} offered.");
    }
    text
}

/// One clause for each reason why a trial fails.
pub fn symptoms(trial: &Trial, checks: &[Check]) -> Vec<String> {
    let mut symptoms = Vec::new();
    for (check, _) in checks.iter().zip(&trial.assessments).filter(|(_, verdict)| !verdict.holds) {
        if trial.metrics.has_ended_early {
            symptoms
                .push(format!("a run ended early because {} could no longer hold", check.requirement.text));
            continue;
        }
        // The measured value may meet the requirement although its confidence bound does not.
        let doubt =
            if check.holds(&trial.metrics) { ", which these samples cannot tell from a miss" } else { "" };
        symptoms.push(check.describe_observed(&trial.metrics) + doubt);
    }
    symptoms.extend(trial.ending.symptoms());
    symptoms.extend(trial.violated.map(|invariant| format!("{invariant} is violated")));
    if symptoms.is_empty() {
        symptoms.extend(trial.missing_headroom.clone());
    }
    symptoms
}

/// Finds the highest count whose name starts with `prefix`, and returns the rest of its name.
pub fn most_frequent<'m>(metrics: &'m Metrics, prefix: &str) -> Option<&'m str> {
    let counts = metrics.iter().filter_map(|(name, metric)| match metric {
        Metric::Count { count, .. } if count > 0.0 => Some((name.strip_prefix(prefix)?, count)),
        _ => None,
    });
    // The messages in flight at an early end have no outcome yet.
    let counts = counts.filter(|(name, _)| !metrics.has_ended_early || *name != "unexplained");
    counts.max_by(|(_, left), (_, right)| left.total_cmp(right)).map(|(name, _)| name)
}

/// Names the bottleneck among the busy resources.
fn describe_resources(trial: &Trial) -> Option<String> {
    let busy = busy_resources(trial);
    let bottleneck = busy.iter().find(|(resource, _)| trial.bottleneck == Some(resource.name()));
    if let Some((resource, percent)) = bottleneck {
        let evidence =
            if busy.len() > 1 { " Doubling its speed helps most." } else { " Doubling its speed helps." };
        return Some(format!(" Bottleneck: {}, busy {percent}% of the time.{evidence}", resource.name()));
    }
    let list =
        Vec::from_iter(busy.iter().map(|(resource, percent)| format!("{} ({percent}%)", resource.name())));
    (!list.is_empty()).then(|| format!(" Busy: {}.", list.join(", ")))
}

/// The limits that a failed trial reaches. A limit that is also full whenever a trial passes is an unlikely
/// cause, so it is omitted if another of these limits has room in a passing trial.
fn full_limits(trial: &Trial, checks: &[Check], trials: &[Trial]) -> Vec<String> {
    let is_full = |used: LimitUse| used.most >= used.limit.max(1);
    let has_room_when_passing = |name: &str| {
        let passing = trials.iter().filter(|trial| trial.passed());
        passing.flat_map(|trial| trial.metrics.gauges()).any(|(gauge, used)| gauge == name && !is_full(used))
    };
    let mut full = Vec::from_iter(trial.metrics.gauges());
    full.retain(|(name, used)| is_full(*used) && can_bind(name, checks));
    if full.iter().any(|(name, _)| has_room_when_passing(name)) {
        full.retain(|(name, _)| has_room_when_passing(name));
    }
    full.iter()
        .map(|(name, used)| format!("{name} ({} of {})", count(used.most), count(used.limit)))
        .collect()
}
