//! Puts into words what each kind of fault or attack did.
//!
//! The terminal, the top of the HTML report and the chart of faults all take their words from here, so they
//! cannot disagree.

use crate::format::{count, counted};
use crate::overview::format_period;
use crate::totals::{Totals, tested};
use groundhog_sim::figures::{Cell, LimitUse, Shape};
use groundhog_sim::metrics::{CUSTODY_STALL, EFFECT_PREFIX, FLOOD, FaultEffect, LARGEST_FLOOD};

/// The metric that counts the streams of floods and hostile peers.
pub(crate) const ATTACKERS: &str = "attackers";

/// The metric that lists the periods in which a node's custody was full.
pub(crate) const CUSTODY_STALLS: &str = "custody-stalls";

/// The label of the messages that no fault accounts for.
const OTHER_CAUSES: &str = "other causes";

/// What one kind of fault did. Any of the texts can be empty.
#[derive(Default)]
pub(crate) struct Effect {
    /// The id of the kind.
    pub kind: &'static str,
    /// How often it struck.
    pub occurrences: String,
    /// What it did to the messages.
    pub cost: String,
    pub recovery: String,
    /// What else a reader needs to know about it.
    pub remarks: Vec<String>,
    pub has_cost: bool,
}

impl Effect {
    pub fn label(&self) -> String {
        self.kind.replace('-', " ")
    }

    /// All texts in one line, without the label.
    pub fn sentence(&self) -> String {
        let parts = [&self.occurrences, &self.cost, &self.recovery].into_iter().chain(&self.remarks);
        Vec::from_iter(parts.map(String::as_str).filter(|part| !part.is_empty())).join("; ")
    }
}

/// An entry for each kind of fault in the plans. One more follows if they do not account for every message that
/// was not delivered.
pub(crate) fn effects(totals: &Totals) -> Vec<Effect> {
    let measured = totals.figures.iter().filter_map(|(id, total)| FaultEffect::read(id, &total.figure));
    let mut measured = Vec::from_iter(measured);
    measured.sort_by_key(|(kind, _)| *kind);
    let mut effects = Vec::from_iter(measured.iter().map(|(kind, effect)| describe(totals, kind, *effect)));
    let traced: u64 = measured.iter().map(|(_, effect)| effect.undelivered()).sum();
    let others = totals.intended.saturating_sub(totals.dispatched).saturating_sub(traced);
    if others > 0 && !effects.is_empty() {
        let cost = format!("{} not delivered", counted(others, "message"));
        effects.push(Effect { kind: OTHER_CAUSES, cost, has_cost: true, ..Effect::default() });
    }
    effects
}

fn describe(totals: &Totals, kind: &'static str, measured: FaultEffect) -> Effect {
    let has_cost = measured.delayed + measured.undelivered() > 0;
    let mut effect = Effect { kind, has_cost, occurrences: occurrences(&measured), ..Effect::default() };
    // Preparing a custody stall can cost messages even if the stall never comes.
    if measured.struck + measured.packets > 0 || has_cost {
        effect.cost = cost(&measured, tested(totals).is_external());
        effect.recovery = recovery(&measured, has_cost);
    }
    match kind {
        FLOOD => effect.remarks.extend(flood_remark(totals)),
        CUSTODY_STALL => {
            effect.remarks.extend(custody_remark(totals).into_iter().chain(custody_crashes(totals)))
        }
        _ => {}
    }
    if measured.overrun_ns > 0 {
        let overrun = format_period(measured.overrun_ns);
        effect.remarks.push(format!("went on for {overrun} after the fault period had ended"));
    }
    effect
}

fn occurrences(measured: &FaultEffect) -> String {
    if measured.packets > 0 {
        return counted(measured.packets, "packet");
    }
    if measured.struck == 0 {
        return "never struck".to_owned();
    }
    let struck = format!("{} struck", count(measured.struck));
    if (1..measured.struck).contains(&measured.idle) {
        format!("{struck}, {} touched nothing", count(measured.idle))
    } else {
        struck
    }
}

fn cost(measured: &FaultEffect, is_external: bool) -> String {
    // The count of sent messages includes these, unless they were meant for an external program.
    let unsent = if is_external { "never sent" } else { "lost at a stopped sender" };
    let slowest = format!("delayed (slowest {})", format_period(measured.longest_latency_ns));
    let costs = [
        (measured.refused, "refused"),
        (measured.lost, "lost"),
        (measured.unsent, unsent),
        (measured.waiting, "still waiting"),
        (measured.delayed, slowest.as_str()),
        (measured.overtaken, "overtaken"),
    ];
    let mut costs = costs.into_iter().filter(|(messages, _)| *messages > 0);
    match costs.next() {
        Some((messages, outcome)) => {
            let first = format!("{} {outcome}", counted(messages, "message"));
            costs.fold(first, |text, (messages, outcome)| format!("{text}, {} {outcome}", count(messages)))
        }
        None if measured.met > 0 => format!("met {} at no cost", counted(measured.met, "message")),
        // An attacker's packet is no message of the workload, and need not meet one to test a protection.
        None if measured.packets > 0 => "cost no message".to_owned(),
        None => "touched no message".to_owned(),
    }
}

fn recovery(measured: &FaultEffect, has_cost: bool) -> String {
    match *measured {
        FaultEffect { unrecovered: 0, recovery_ns: 0, .. } if has_cost => "recovered at once".to_owned(),
        FaultEffect { unrecovered: 0, recovery_ns: 0, .. } => String::new(),
        FaultEffect { unrecovered: 0, recovery_ns, .. } => {
            format!("recovered within {}", format_period(recovery_ns))
        }
        FaultEffect { unrecovered, struck, .. } if unrecovered >= struck => {
            "not recovered at the end".to_owned()
        }
        FaultEffect { unrecovered, .. } => format!("{} not recovered at the end", count(unrecovered)),
    }
}

/// The sum of one column of a table.
fn column_sum(totals: &Totals, id: &str, column: &str) -> Option<u64> {
    let Shape::Table { columns, rows } = &totals.figures.get(id)?.figure.shape else { return None };
    let index = columns.iter().position(|name| *name == column)?;
    let number = |row: &Vec<Cell>| match row.get(index) {
        Some(Cell::Count(number) | Cell::Limit(LimitUse { most: number, .. })) => *number,
        _ => 0,
    };
    Some(rows.values().map(number).sum())
}

/// How many of the attackers' streams were refused. If none was, the limits on streams are untested.
fn flood_remark(totals: &Totals) -> Option<String> {
    let opened = column_sum(totals, ATTACKERS, "streams opened")?;
    let refused = column_sum(totals, ATTACKERS, "streams refused")?;
    if refused > 0 {
        return Some(format!(
            "attackers opened {}, and {} more were refused",
            counted(opened, "stream"),
            count(refused)
        ));
    }
    let Shape::Limit { used, .. } = totals.figures.get("busiest-connection")?.figure.shape else {
        return None;
    };
    let needed_keys = used.limit.saturating_mul(2);
    let keys = column_sum(totals, LARGEST_FLOOD, "accounts")?;
    let advice = if keys < needed_keys {
        format!("raise {} from {} to about {}", totals.flood_size_setting(), count(keys), count(needed_keys))
    } else {
        format!(
            "{} are enough, but only with valid signatures and a victim that stays up",
            counted(keys, "key")
        )
    };
    let streams = format!("{} of {}", count(used.most), counted(used.limit, "stream"));
    Some(format!("reached no limit: one connection had up to {streams} ({advice})"))
}

/// The length of the longest stall, or the reason why there was none.
fn custody_remark(totals: &Totals) -> Option<String> {
    let figure = &totals.figures.get(CUSTODY_STALLS)?.figure;
    let Shape::Spans(spans) = &figure.shape else { return None };
    match spans.iter().map(|span| span.length_ns()).max() {
        Some(longest_ns) => Some(format!("custody was full for up to {}", format_period(longest_ns))),
        None => Some(figure.note.to_owned()).filter(|note| !note.is_empty()),
    }
}

/// A planned stall has crashes of its own, which the line of the other crashes leaves out.
fn custody_crashes(totals: &Totals) -> Option<String> {
    let all: u64 = ["process-crash", "power-failure"].iter().filter_map(|kind| totals.faults.get(kind)).sum();
    let others = column_sum(totals, &format!("{EFFECT_PREFIX}crash"), "struck").unwrap_or(0);
    let own = all.saturating_sub(others);
    let noun = if own == 1 { "crash" } else { "crashes" };
    (own > 0).then(|| format!("includes {} {noun} meant to cause it", count(own)))
}
