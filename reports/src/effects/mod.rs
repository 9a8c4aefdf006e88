//! Shows what each kind of fault or attack cost.
//!
//! The terminal, the top of the HTML report and the chart of faults all take their numbers from here, so they
//! cannot disagree.

mod experiments;

use crate::format::{count, counted};
use crate::overview::{counts_by_frequency, format_period, named_count};
use crate::sections::Section;
use crate::sections::cases;
use crate::totals::{ATTACKERS, CUSTODY_STALLS, Totals};
use groundhog_sim::cases::{CHECKED, UNSERVED};
use groundhog_sim::figures::{Cell, LimitUse, Shape};
use groundhog_sim::metrics::{
    CUSTODY_STALL, EFFECT_PREFIX, FLOOD, FULL_DISK, FaultEffect, LARGEST_FLOOD, LOCKOUT, LOWER_BOUNDS,
    OTHER_CAUSES, OVER_BUDGET, RANGE_PREFIX, Removal, TimeRange, lockout_ns,
};
pub(crate) use groundhog_sim::words::fault_name as label;
use std::cmp::Reverse;

/// The name of a count in the metric, and its value.
type CostColumn = (&'static str, fn(&FaultEffect) -> u64);

pub(crate) const COST_COLUMNS: [CostColumn; 6] = [
    ("refused", |effect| effect.refused),
    ("lost", |effect| effect.lost),
    ("unsent", |effect| effect.unsent),
    ("waiting", |effect| effect.waiting),
    ("duplicated", |effect| effect.duplicated),
    ("delayed", |effect| effect.delayed),
];

/// The label of the lines about runs without a kind of fault.
const EXPERIMENT: &str = "experiment";

/// A cell without a number.
const BLANK: &str = "-";

/// What one kind of fault did.
pub(crate) struct Effect {
    pub kind: &'static str,
    measured: FaultEffect,
    is_recovery_lower_bound: bool,
    recovery_range: Option<TimeRange>,
    removal: Option<Removal>,
    /// What changes without it, if that is not what was traced to it.
    disagreement: Option<String>,
}

/// What is known about a kind to which no cost is traced.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Standing {
    NoCost,
    NoneTraced,
    Unknown,
    NeverStruck,
}

impl Standing {
    const ALL: [Self; 4] = [Self::NoCost, Self::NoneTraced, Self::Unknown, Self::NeverStruck];

    const fn label(self) -> &'static str {
        match self {
            Self::NoCost => "no cost",
            Self::NoneTraced => "no cost traced",
            Self::Unknown => "cost unknown",
            Self::NeverStruck => "never struck",
        }
    }
}

impl Effect {
    pub fn has_cost(&self) -> bool {
        // A stall has refused mail, even if that counts under the fault that caused the stall.
        self.kind == CUSTODY_STALL || COST_COLUMNS.iter().any(|(_, value)| value(&self.measured) > 0)
    }

    fn is_confirmed(&self) -> bool {
        self.removal.is_some_and(|removal| removal.is_complete())
    }

    /// The messages that met it, and failed or were late for no recorded cause. The experiment settles them.
    fn messages_in_doubt(&self) -> u64 {
        if self.is_confirmed() { 0 } else { self.measured.untraced + self.measured.untraced_late }
    }

    /// `None` if tracing or the experiment has found a cost.
    fn standing(&self) -> Option<Standing> {
        if self.has_cost() || self.disagreement.is_some() {
            None
        } else if self.messages_in_doubt() > 0 {
            Some(Standing::Unknown)
        } else if self.measured.struck + self.measured.packets == 0 {
            Some(Standing::NeverStruck)
        } else if self.is_confirmed() {
            Some(Standing::NoCost)
        } else {
            Some(Standing::NoneTraced)
        }
    }

    pub fn seems_harmless(&self) -> bool {
        self.standing().is_some()
    }

    /// How it appears in the line of its standing.
    fn mention(&self, standing: Standing) -> String {
        let kind = label(self.kind);
        let FaultEffect { packets, met, .. } = self.measured;
        match standing {
            Standing::NeverStruck => kind,
            Standing::Unknown => {
                let messages = counted(self.messages_in_doubt(), "message");
                format!("{kind} ({messages} failed or came late for no recorded cause)")
            }
            // Packets take no time, so the messages that met them say nothing about the attack.
            _ if packets > 0 && self.kind == "replay" => counted(packets, "replay"),
            _ if packets > 0 => counted(packets, &format!("{kind} packet")),
            _ if met == 0 => format!("{kind} (no message was in flight)"),
            _ => format!("{kind} (with {} in flight)", counted(met, "message")),
        }
    }

    /// Its costs in a few words.
    pub fn caption(&self) -> String {
        let costs = COST_COLUMNS
            .iter()
            .map(|(name, value)| (name, value(&self.measured)))
            .filter(|(_, messages)| *messages > 0);
        let costs = Vec::from_iter(costs.map(|(name, messages)| format!("{} {name}", count(messages))));
        match (self.standing(), &self.disagreement) {
            _ if !costs.is_empty() => costs.join(", "),
            (Some(standing), _) => standing.label().to_owned(),
            (None, Some(change)) if !self.has_cost() => format!("without it, {change}"),
            (None, _) => self.recovery(),
        }
    }

    /// How often it struck, with the unit if that is not the fault as a whole.
    fn strikes(&self) -> String {
        match self.measured {
            FaultEffect { links: links @ 2.., .. } => counted(links, "link"),
            FaultEffect { struck: 0, packets: 0, .. } => BLANK.to_owned(),
            FaultEffect { struck, packets, .. } => count(struck + packets),
        }
    }

    fn recovery(&self) -> String {
        format_recovery(self.measured.recovery_ns, self.recovery_range, self.is_recovery_lower_bound)
    }
}

/// A wide `range` replaces `ns`, which can be anywhere in it.
fn format_recovery(ns: u64, range: Option<TimeRange>, is_lower_bound: bool) -> String {
    let ns = match range.filter(TimeRange::is_wide) {
        Some(range) if is_lower_bound => range.at_least_ns,
        Some(range) => return format_range(range),
        None => ns,
    };
    match (ns, is_lower_bound) {
        (0, true) => "not seen".to_owned(),
        (0, false) => "at once".to_owned(),
        (_, true) => format!("over {}", format_period(ns)),
        (_, false) => format_period(ns),
    }
}

fn format_range(range: TimeRange) -> String {
    match range.at_least_ns {
        0 => format!("up to {}", format_period(range.at_most_ns)),
        ns => format!("{} to {}", format_period(ns), format_period(range.at_most_ns)),
    }
}

/// The range of the time that requirements call `metric`, if the runs were probed.
fn range_of(totals: &Totals, metric: &str) -> Option<TimeRange> {
    TimeRange::read(&totals.figures.get(format!("{RANGE_PREFIX}{metric}").as_str())?.figure)
}

fn is_lower_bound(totals: &Totals, metric: &str) -> bool {
    let shape = totals.figures.get(LOWER_BOUNDS).map(|total| &total.figure.shape);
    matches!(shape, Some(Shape::Counts(metrics)) if metrics.contains_key(metric))
}

/// Whether the runs have seen the end of every recovery and lockout.
pub(crate) fn has_seen_every_recovery(totals: &Totals) -> bool {
    !is_lower_bound(totals, &format!("{LOCKOUT}.longest"))
        && effects(totals).iter().all(|effect| !effect.is_recovery_lower_bound)
}

/// An entry for each kind of fault in the plans, the worst first. Delays only break ties.
pub(crate) fn effects(totals: &Totals) -> Vec<Effect> {
    let measured = totals.figures.iter().filter_map(|(id, total)| FaultEffect::read(id, &total.figure));
    let mut effects = Vec::from_iter(measured.map(|(kind, measured)| {
        // Results of earlier releases list no lower bounds.
        let is_unlisted = measured.unrecovered > 0 && !totals.figures.contains_key(LOWER_BOUNDS);
        let recovery = format!("{EFFECT_PREFIX}{kind}.recovery");
        let is_recovery_lower_bound = is_unlisted || is_lower_bound(totals, &recovery);
        let recovery_range = range_of(totals, &recovery);
        let removal = totals.removal(kind);
        let disagreement = experiments::disagreement(totals, kind, &measured);
        Effect { kind, measured, is_recovery_lower_bound, recovery_range, removal, disagreement }
    }));
    effects.sort_by_key(|Effect { kind, measured, .. }| {
        (Reverse((measured.undelivered() + measured.duplicated, measured.delayed)), *kind)
    });
    effects
}

/// A row for each kind that had a cost. Columns without a number are left out.
pub(crate) fn cost_table(effects: &[Effect], is_detailed: bool) -> Section {
    let costly = Vec::from_iter(effects.iter().filter(|effect| effect.has_cost()));
    let mut headings = vec!["fault", "struck"];
    let mut rows = Vec::from_iter(costly.iter().map(|effect| vec![label(effect.kind), effect.strikes()]));
    let mut add_column = |(heading, value): CostColumn, format: fn(u64) -> String| {
        let values = costly.iter().map(|effect| value(&effect.measured));
        if values.clone().any(|value| value > 0) {
            headings.push(heading);
            for (row, value) in rows.iter_mut().zip(values) {
                row.push(if value == 0 { BLANK.to_owned() } else { format(value) });
            }
        }
    };
    COST_COLUMNS.into_iter().for_each(|column| add_column(column, count));
    if is_detailed {
        add_column(("overtaken", |effect| effect.overtaken), count);
    }
    add_column(("slowest", |effect| effect.longest_latency_ns), format_period);
    headings.push("recovery");
    rows.iter_mut().zip(&costly).for_each(|(row, effect)| row.push(effect.recovery()));
    Section::plain(headings, rows)
}

/// The labelled lines below the table: the other kinds, the other undelivered messages, and remarks. If `is_short`,
/// those that only explain a row of the table are left out.
pub(crate) fn lines(totals: &Totals, effects: &[Effect], is_short: bool) -> Vec<(String, String)> {
    let mut lines = Vec::new();
    for effect in effects.iter().filter(|effect| !is_short || !effect.has_cost()) {
        let sentence =
            |change| (EXPERIMENT.to_owned(), format!("without the {}, {change}", label(effect.kind)));
        lines.extend(effect.disagreement.as_ref().map(sentence));
    }
    let removals = Vec::from_iter(effects.iter().filter_map(|effect| Some((effect.kind, effect.removal?))));
    lines.push((EXPERIMENT.to_owned(), experiments::omissions(&removals)));
    for standing in Standing::ALL {
        let listed = effects.iter().filter(|effect| effect.standing() == Some(standing));
        let mentions = Vec::from_iter(listed.map(|effect| effect.mention(standing)));
        lines.push((standing.label().to_owned(), mentions.join(", ")));
    }
    if !effects.is_empty() {
        lines.extend(counts_by_frequency(totals, OTHER_CAUSES).map(|reasons| (label(OTHER_CAUSES), reasons)));
    }
    lines.extend(lockout_remark(totals).map(|remark| (LOCKOUT.to_owned(), remark)));
    for effect @ Effect { kind, measured, .. } in effects {
        let mut remarks = Vec::from_iter(match *kind {
            // The flood has then tested a limit, so there is nothing to warn of.
            FLOOD if is_short && column_sum(totals, ATTACKERS, "streams refused") > Some(0) => None,
            FLOOD => flood_remark(totals),
            FULL_DISK => disk_space(totals).map(full_disk_remark),
            CUSTODY_STALL if !is_short => custody_remark(totals, effect),
            _ => None,
        });
        if measured.overrun_ns > 0 {
            let overrun = format_period(measured.overrun_ns);
            remarks.push(format!("went on for {overrun} after the fault period had ended"));
        }
        lines.push((label(kind), remarks.join("; ")));
    }
    if !is_short && let Some(kinds) = kinds_with(effects, |range| range.is_probed && !range.is_never_served) {
        let remark =
            format!("a second run timed the recovery from the {kinds}, by repeating failed messages");
        lines.push(("probed".to_owned(), remark));
    }
    if let Some(kinds) = kinds_with(effects, |range| range.is_never_served) {
        lines.push((
            UNSERVED.to_owned(),
            format!("after the {kinds}, a sender was still not served when its probes ended"),
        ));
    }
    lines.extend(cases::unserved(totals).map(|remark| (UNSERVED.to_owned(), remark)));
    lines.extend(rest_remark(totals).map(|remark| ("rest".to_owned(), remark)));
    lines.retain(|(_, text)| !text.is_empty());
    lines
}

/// Names the kinds with a cost whose recoveries `is_wanted` selects.
fn kinds_with(effects: &[Effect], is_wanted: fn(TimeRange) -> bool) -> Option<String> {
    let wanted =
        effects.iter().filter(|effect| effect.has_cost() && effect.recovery_range.is_some_and(is_wanted));
    let kinds = Vec::from_iter(wanted.map(|effect| label(effect.kind)));
    (!kinds.is_empty()).then(|| kinds.join(" and the "))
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

fn disk_space(totals: &Totals) -> Option<LimitUse> {
    let Shape::Limit { used, .. } = totals.figures.get("disk-space")?.figure.shape else { return None };
    Some(used)
}

fn full_disk_remark(space: LimitUse) -> String {
    format!("a disk of {} was full (machines.disk_capacity_bytes)", counted(space.limit, "byte"))
}

/// How many of the attackers' streams were refused. If none was and no disk was full, the limits on streams are untested.
fn flood_remark(totals: &Totals) -> Option<String> {
    let opened = column_sum(totals, ATTACKERS, "streams opened")?;
    let refused = column_sum(totals, ATTACKERS, "streams refused")?;
    if let Some(used) = disk_space(totals)
        && used.most >= used.limit
    {
        let others =
            if refused > 0 { format!(", {} more were refused", count(refused)) } else { String::new() };
        return Some(format!(
            "attackers opened {}{others}, and {}",
            counted(opened, "stream"),
            full_disk_remark(used)
        ));
    }
    if refused > 0 {
        return Some(format!(
            "attackers opened {}, and {} more were refused",
            counted(opened, "stream"),
            count(refused)
        ));
    }
    // A larger flood would get no further.
    if named_count(totals, OTHER_CAUSES, OVER_BUDGET).is_some() {
        return Some(format!(
            "attackers opened {}, and a store was over its budget (config.store_budget_bytes)",
            counted(opened, "stream")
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

fn rest_remark(totals: &Totals) -> Option<String> {
    let Shape::Counts(cases) = &totals.figures.get(CHECKED)?.figure.shape else { return None };
    let nodes = counted(*cases.get("recovery/rest")?, "node");
    Some(format!("{nodes} checked after every lifetime had passed"))
}

fn lockout_remark(totals: &Totals) -> Option<String> {
    let ns = lockout_ns(&totals.figures.get(LOCKOUT)?.figure).filter(|ns| *ns > 0)?;
    let metric = format!("{LOCKOUT}.longest");
    let time = format_recovery(ns, range_of(totals, &metric), is_lower_bound(totals, &metric));
    Some(format!("refusals that are traced to no fault kept a sender out for {time}"))
}

fn custody_remark(totals: &Totals, stall: &Effect) -> Option<String> {
    let Shape::Spans(spans) = &totals.figures.get(CUSTODY_STALLS)?.figure.shape else { return None };
    let longest_ns = spans.iter().map(|span| span.length_ns()).max()?;
    // Probes can follow a stall past the end of the run.
    let time = format_period(longest_ns.max(stall.measured.recovery_ns));
    let bound = if stall.is_recovery_lower_bound { "over" } else { "up to" };
    Some(format!("custody was full for {bound} {time}"))
}
