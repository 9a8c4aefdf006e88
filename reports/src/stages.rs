//! Words for where the time of messages goes, and for what limits their throughput.

use crate::format::duration;
use crate::unit::Unit;
use groundhog_core::metrics::readings::{Readings, Throughput};
use groundhog_core::outcome::measurements::Upgrade;
use groundhog_core::outcome::measurements::{Stage, StageTimes, TimeSpent};
use std::cmp::Reverse;

/// A stage is named if it took more than the longest one, divided by this.
const MIN_SHARE_DIVISOR: u64 = 10;

/// A summary names this many stages of each group.
const MAX_NAMED_STAGES: usize = 2;

/// A repeat keeps up if it delivers this share of the offered rate. The rest is in flight when the traffic ends.
const KEEPS_UP_SHARE: f64 = 0.995;

fn long_stages(times: StageTimes) -> Vec<(&'static str, u64)> {
    let longest_ns = times.0.into_iter().max().unwrap_or(0);
    times.iter().filter(|(_, ns)| *ns > longest_ns / MIN_SHARE_DIVISOR).collect()
}

/// The stages that took most of the time of one message.
pub(crate) fn describe_waits(times: StageTimes, is_delivered_by_replay: bool) -> String {
    let describe = |(stage, ns): (&str, u64)| {
        if is_delivered_by_replay && stage == Stage::NAMES[Stage::Retry as usize] {
            return format!("{} undelivered until an attacker replayed it", duration(ns));
        }
        format!("{stage} {}", duration(ns))
    };
    Vec::from_iter(long_stages(times).into_iter().map(describe)).join(", ")
}

/// The longest stages of a group of messages, with their shares.
pub(crate) fn describe_shares(times: StageTimes) -> String {
    let mut stages = long_stages(times);
    stages.sort_by_key(|(_, ns)| Reverse(*ns));
    stages.truncate(MAX_NAMED_STAGES);
    let describe =
        |(stage, ns): (&str, u64)| format!("{stage} {:.0}%", 100.0 * ns as f64 / times.total_ns() as f64);
    Vec::from_iter(stages.into_iter().map(describe)).join(", ")
}

pub(crate) fn time_spent(measured: &Readings<'_>) -> Option<String> {
    let TimeSpent { typical, slowest } =
        *measured.time_spent().get(TimeSpent::ALL_CLASSES).filter(|spent| spent.typical.total_ns() > 0)?;
    Some(format!("{}; slowest 1%: {}", describe_shares(typical), describe_shares(slowest)))
}

/// A clause that names the stage which has grown most, or else the one that has shrunk most.
pub(crate) fn describe_change(before: StageTimes, after: StageTimes) -> Option<String> {
    let (verb, sign) = if after.total_ns() >= before.total_ns() { ("grew", 1) } else { ("shrank", -1) };
    let change = |((_, old), new): &((&str, u64), u64)| sign * (i128::from(*new) - i128::from(*old));
    let ((stage, before_ns), after_ns) = before.iter().zip(after.0).max_by_key(change)?;
    let [before, after] = [before_ns, after_ns].map(duration);
    (before != after).then(|| format!("the stage that {verb} most is {stage}, from {before} to {after}"))
}

/// What a repeat has delivered, such as `31,300/s (+99%)`.
fn describe_repeat(throughput: Throughput, completed: u64) -> Option<String> {
    let [_, before] = throughput.rates()?;
    let [offered, after] = Throughput { completed, ..throughput }.rates()?;
    Some(if after >= offered * KEEPS_UP_SHARE {
        format!("all {}", Unit::PerSecond.format_round(offered))
    } else if before > 0.0 {
        // Adding zero turns a negative zero into a positive one.
        format!(
            "{} ({:+}%)",
            Unit::PerSecond.format_round(after),
            (100.0 * (after / before - 1.0)).round() + 0.0
        )
    } else {
        Unit::PerSecond.format_round(after)
    })
}

/// The upgrade that helps most, if any does, and what it delivers.
pub(crate) fn best_relief(measured: &Readings<'_>) -> Option<(Upgrade, String)> {
    let bottleneck = measured.bottleneck.as_ref()?;
    let (upgrade, completed) =
        bottleneck.completed.iter().find(|(other, _)| Some(*other) == bottleneck.best)?;
    let delivered = describe_repeat(measured.throughput?, *completed)?;
    Some((*upgrade, format!("{} delivers {delivered}", bottleneck.change_of_subject(*upgrade))))
}

/// The result of the experiment, with that of every repeat.
pub(crate) fn bottleneck(measured: &Readings<'_>) -> Option<String> {
    let bottleneck = measured.bottleneck.as_ref()?;
    let mut others = Vec::new();
    for (upgrade, completed) in
        bottleneck.completed.iter().filter(|(other, _)| Some(*other) != bottleneck.best)
    {
        let delivered = describe_repeat(measured.throughput?, *completed)?;
        others.push(format!("{} {delivered}", bottleneck.change(*upgrade)));
    }
    let answer = match best_relief(measured) {
        Some((upgrade, relief)) => format!("the {}: {relief}", upgrade.subject()),
        None => "none found: no single change helps".to_owned(),
    };
    Some(if others.is_empty() { answer } else { format!("{answer}. Also tried: {}", others.join(", ")) })
}
