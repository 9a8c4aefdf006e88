//! Explains why a trial fails: the requirement that it misses, and the limit or resource that is exhausted.
//!
//! This is the `binding limit` line of `size`.

use super::relief::busy_resources;
use super::trials::{SearchTrials, Trial, Verdict};
use crate::input::streams_keys;
use crate::requirements::column::Unit;
use crate::requirements::metrics::{Metric, Metrics};
use crate::requirements::requirement::{Check, can_bind};
use crate::runner::bottleneck::LANE_WINDOW;
use crate::sizing::search::Phase;
use groundhog_core::outcome::measurements::Resource;
use groundhog_core::words::count;
use groundhog_sim::figures::LimitUse;
use groundhog_sim::protection::Usage;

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
    let limit = metrics.binding_limit(trial.scenario.protection.all_limits());
    if !full.is_empty() {
        text += &format!(" Full: {}.", full.join(", "));
    } else if let Some(limit) = limit {
        text += &format!(" Reached: {}.", limit.names());
    } else if !trial.is_bound_by_lanes() && refusal.is_none() && trial.ending.overflow.is_none() {
        text += " No table or quota is exhausted.";
    }
    if let Some(reason) = refusal {
        text += &format!(" Most refusals: {reason}.");
    }
    // Refusals are already covered above.
    if let Some(cause) = most_frequent(metrics, "losses.").filter(|cause| *cause != "refused") {
        text += &format!(" Most losses: {cause}.");
    }
    text.extend(describe_resources(trial));
    if let Some((offered, goodput)) = metrics.offered_per_s.zip(metrics.goodput_per_s)
        && full.is_empty()
        && !metrics.has_ended_early
        && goodput < offered * MIN_GOODPUT_SHARE
    {
        let [offered, goodput] = [offered, goodput].map(|rate| Unit::PerSecond.format(Some(rate)));
        text += &format!(" Goodput is {goodput} of {offered} offered.");
    }
    text
}

/// The limit that makes both ends of the tested values fail, with its reason, unless it is the `varied` key's own.
/// Such a search cannot succeed.
pub fn other_limit(varied: &str, checks: &[Check], search: &SearchTrials) -> Option<String> {
    let values = || search.trials.iter().map(|trial| trial.value);
    let low = search.last_trial(values().min()?)?;
    let high = search.last_trial(values().max()?)?;
    if low.verdict() != Verdict::Fail || high.verdict() != Verdict::Fail {
        return None;
    }
    let undelivered = |trial: &Trial| trial.metrics.undelivered_share;
    let is_limit_with_room = search.peak_use(high).is_some_and(|peak| peak < high.value);
    let is_high_better = is_limit_with_room || undelivered(high) < undelivered(low);
    let (better, worse) = if is_high_better { (high, low) } else { (low, high) };
    let mut limits = better.scenario.protection.all_limits();
    // Any overload fills a lane, so only an experiment can blame its window.
    limits.retain(|limit| limit.name != LANE_WINDOW);
    let refusal = better.metrics.binding_limit(limits.clone())?;
    let is_main_reason = 2 * refusal.amount > better.metrics.account.undelivered(|_| true);
    // If the ends fail for different reasons, a value between them may pass.
    let binds_everywhere = is_limit_with_room || worse.metrics.lost_share(refusal.reason) > 0.0;
    let sets_mail = [streams_keys::MAILS, streams_keys::MAIL_ORIGINS].contains(&varied);
    let mut with_reason = limits.iter().filter(|limit| limit.facts.reasons.contains(&refusal.reason));
    let is_own = with_reason
        .any(|limit| limit.name == varied || (sets_mail && matches!(limit.usage(), Usage::Fixed(..))));
    (is_main_reason && binds_everywhere && !is_own && fails_by_losses(better, checks))
        .then(|| format!("{} ({})", refusal.names(), refusal.reason))
}

/// Whether a trial misses a requirement because messages did not arrive.
pub fn fails_by_losses(trial: &Trial, checks: &[Check]) -> bool {
    checks.iter().filter(|check| !check.holds(&trial.metrics)).any(|check| {
        let is_infinitely_late = check.column.value(&trial.metrics).is_some_and(f64::is_infinite);
        is_infinitely_late || check.limits_losses()
    })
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

/// Names the bottleneck, or else the busy resources.
fn describe_resources(trial: &Trial) -> Option<String> {
    match trial.best_change() {
        Some((upgrade, change)) if upgrade.resource == Resource::LaneWindow => Some(format!(
            " Bottleneck: {LANE_WINDOW}. Messages wait for their lane, and {change} helps most."
        )),
        Some((upgrade, _)) => {
            let change = trial.bottleneck.as_ref()?.change_of_subject(upgrade);
            Some(format!(" Bottleneck: the {}, so {change} helps most.", upgrade.subject()))
        }
        None => {
            let describe =
                |(resource, percent): (Resource, u64)| format!("the {} ({percent}%)", resource.name());
            let list = Vec::from_iter(busy_resources(trial).into_iter().map(describe));
            (!list.is_empty()).then(|| format!(" Busy: {}.", list.join(", ")))
        }
    }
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
