//! Puts the results of the runs without a kind of fault into words.

use super::label;
use crate::format::count;
use crate::overview::format_period;
use groundhog_core::metrics::CUSTODY_STALL;
use groundhog_core::metrics::effects::experiment::Removal;
use groundhog_core::metrics::effects::recoveries::LOCKOUT;
use groundhog_core::metrics::readings::{Counts, KindEffect};
use groundhog_core::outcome::measurements::Delays;

/// The changes that differ from the traced costs, such as `30 fewer messages are refused`.
pub(super) fn disagreement(measured: &KindEffect<'_>) -> Option<String> {
    let removal = measured.removal?;
    let effect = &measured.traced;
    let mut clauses = Vec::new();
    for ((outcome, traced), fewer) in
        Removal::COUNTS.into_iter().zip(Removal::traced(effect)).zip(removal.fewer)
    {
        if fewer != traced {
            clauses.push(describe_change(outcome, fewer, clauses.is_empty()));
        }
    }
    if removal.faster.messages > effect.delayed {
        clauses.push(describe_delays(removal.faster, "sooner"));
    }
    // Any change of a run delays some messages, which matters only if the kind would otherwise seem harmless.
    if removal.slower.messages > 0 && clauses.is_empty() && effect.undelivered() + effect.delayed == 0 {
        clauses.push(describe_delays(removal.slower, "later"));
    }
    if removal.sooner_ns > 0 {
        let time = match measured.saved_recovery.bounds() {
            (least_ns, None) => format!("at least {}", format_period(least_ns)),
            _ => measured.saved_recovery.describe(format_period),
        };
        clauses.push(format!("{} is {time} shorter", shortened_recovery(measured.shortened)));
    }
    let last = clauses.pop()?;
    Some(if clauses.is_empty() { last } else { format!("{}, and {last}", clauses.join(", ")) })
}

fn describe_delays(delays: Delays, direction: &str) -> String {
    let time = format_period(delays.longest_ns);
    match delays.messages {
        1 => format!("1 message arrives {time} {direction}"),
        messages => format!("{} messages arrive up to {time} {direction}", count(messages)),
    }
}

/// Each seed can name another kind, and results of earlier releases name none.
fn shortened_recovery(others: Counts<'_>) -> String {
    if !others.is_measured() {
        return "the recovery from another fault".to_owned();
    }
    let describe = |(other, _): (&str, u64)| match other {
        LOCKOUT => "the lockout".to_owned(),
        CUSTODY_STALL => "the custody stall".to_owned(),
        other => format!("the recovery from the {}", label(other)),
    };
    Vec::from_iter(others.iter().map(describe)).join(" or ")
}

fn describe_change(outcome: &str, fewer: i64, is_first: bool) -> String {
    let amount = match fewer {
        0 => "as many".to_owned(),
        1.. => format!("{} fewer", count(fewer.unsigned_abs())),
        _ => format!("{} more", count(fewer.unsigned_abs())),
    };
    let (plural, verb) = if fewer.abs() == 1 { ("", "is") } else { ("s", "are") };
    if outcome == "duplicated" {
        format!("there {verb} {amount} duplicate{plural}")
    } else if is_first {
        format!("{amount} message{plural} {verb} {outcome}")
    } else {
        format!("{amount} {verb} {outcome}")
    }
}

/// Says which of the experiments that were asked for did not take place. Empty if all did.
pub(super) fn omissions(removals: &[(&str, Removal)]) -> String {
    let mut parts = Vec::new();
    if let Some((kind, _)) = removals.iter().find(|(_, removal)| removal.is_skipped) {
        parts.push(format!(
            "skipped, because it would be slow; a --require on effect-of-{kind} runs the plan without that kind"
        ));
    }
    let failed = removals.iter().filter(|(_, removal)| removal.has_failed);
    let failed = Vec::from_iter(failed.map(|(kind, _)| label(kind)));
    if !failed.is_empty() {
        let kinds = failed.join(" or the ");
        parts.push(format!(
            "none without the {kinds}, which is no entry of the plan, or whose run did not finish"
        ));
    }
    parts.join("; ")
}
