//! Shows what each kind of fault or attack cost.
//!
//! The terminal, the top of the HTML report and the chart of faults all take their numbers from here, so they
//! cannot disagree.

mod experiments;

use crate::format::{count, counted};
use crate::overview::{counts_by_frequency, format_period};
use crate::sections::{Section, cases};
use crate::totals::Totals;
use groundhog_core::cases::UNSERVED;
use groundhog_core::figures::LimitUse;
use groundhog_core::ledger::causes::FULL_DISK;
use groundhog_core::metrics::effects::recoveries::LOCKOUT;
use groundhog_core::metrics::effects::summary::{FaultEffect, OTHER_CAUSES};
use groundhog_core::metrics::readings::{Floods, KindEffect, Readings};
use groundhog_core::metrics::{CUSTODY_STALL, FLOOD, OVER_BUDGET};
use groundhog_core::outcome::measurements::{Estimate, TimeRange};
pub(crate) use groundhog_core::words::fault_name as label;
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
pub(crate) struct Effect<'a> {
    pub kind: &'static str,
    pub measured: KindEffect<'a>,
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

impl Effect<'_> {
    pub fn has_cost(&self) -> bool {
        // A stall has refused mail, even if that counts under the fault that caused the stall.
        self.kind == CUSTODY_STALL || COST_COLUMNS.iter().any(|(_, value)| value(&self.measured.traced) > 0)
    }

    fn is_confirmed(&self) -> bool {
        self.measured.removal.is_some_and(|removal| removal.is_complete())
    }

    /// The messages that met it, and failed or were late for no recorded cause. The experiment settles them.
    fn messages_in_doubt(&self) -> u64 {
        if self.is_confirmed() {
            0
        } else {
            self.measured.traced.untraced + self.measured.traced.untraced_late
        }
    }

    /// `None` if tracing or the experiment has found a cost.
    fn standing(&self) -> Option<Standing> {
        if self.has_cost() || self.disagreement.is_some() {
            None
        } else if self.messages_in_doubt() > 0 {
            Some(Standing::Unknown)
        } else if self.measured.traced.struck + self.measured.traced.packets == 0 {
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
        let FaultEffect { packets, met, .. } = self.measured.traced;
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
            .map(|(name, value)| (name, value(&self.measured.traced)))
            .filter(|(_, messages)| *messages > 0);
        let costs = Vec::from_iter(costs.map(|(name, messages)| format!("{} {name}", count(messages))));
        match (self.standing(), &self.disagreement) {
            _ if !costs.is_empty() => format!("{}; recovery {}", costs.join(", "), self.recovery()),
            (Some(standing), _) => standing.label().to_owned(),
            (None, Some(change)) if !self.has_cost() => format!("without it, {change}"),
            (None, _) => self.recovery(),
        }
    }

    /// How often it struck, with the unit if that is not the fault as a whole.
    fn strikes(&self) -> String {
        match self.measured.traced {
            FaultEffect { links: links @ 2.., .. } => counted(links, "link"),
            FaultEffect { struck: 0, packets: 0, .. } => BLANK.to_owned(),
            FaultEffect { struck, packets, .. } => count(struck + packets),
        }
    }

    fn recovery(&self) -> String {
        format_recovery(self.measured.recovery)
    }
}

fn format_recovery(recovery: Estimate) -> String {
    recovery.describe(|ns| if ns == 0 { "at once".to_owned() } else { format_period(ns) })
}

/// An entry for each kind of fault in the plans, the worst first. Delays only break ties.
pub(crate) fn effects(totals: &Totals) -> Vec<Effect<'_>> {
    let mut effects = totals.readings().effects;
    effects.sort_by_key(|KindEffect { kind, traced, .. }| {
        (Reverse((traced.undelivered() + traced.duplicated, traced.delayed)), *kind)
    });
    let with_words = |measured| Effect {
        disagreement: experiments::disagreement(&measured),
        kind: measured.kind,
        measured,
    };
    effects.into_iter().map(with_words).collect()
}

/// A row for each kind that had a cost. Columns without a number are left out.
pub(crate) fn cost_table(effects: &[Effect<'_>], is_detailed: bool) -> Section {
    let costly = Vec::from_iter(effects.iter().filter(|effect| effect.has_cost()));
    let mut headings = vec!["fault", "struck"];
    let mut rows = Vec::from_iter(costly.iter().map(|effect| vec![label(effect.kind), effect.strikes()]));
    let mut add_column = |heading: &'static str, cell: &dyn Fn(&Effect<'_>) -> Option<String>| {
        if costly.iter().any(|effect| cell(effect).is_some()) {
            headings.push(heading);
            for (row, effect) in rows.iter_mut().zip(&costly) {
                row.push(cell(effect).unwrap_or_else(|| BLANK.to_owned()));
            }
        }
    };
    let nonzero = |messages: u64| (messages > 0).then(|| count(messages));
    for (heading, value) in COST_COLUMNS {
        add_column(heading, &|effect| nonzero(value(&effect.measured.traced)));
    }
    if is_detailed {
        add_column("overtaken", &|effect| nonzero(effect.measured.traced.overtaken));
    }
    add_column("slowest", &|effect| {
        let slowest = effect.measured.slowest;
        (slowest.value > 0).then(|| slowest.describe(format_period))
    });
    add_column("recovery", &|effect| Some(effect.recovery()));
    Section::plain(headings, rows)
}

/// The labelled lines below the table: the other kinds, the other undelivered messages, and remarks. If `is_short`,
/// those that only explain a row of the table are left out.
pub(crate) fn lines(totals: &Totals, effects: &[Effect<'_>], is_short: bool) -> Vec<(String, String)> {
    let measured = &totals.readings();
    let mut lines = Vec::new();
    for effect in effects.iter().filter(|effect| !is_short || !effect.has_cost()) {
        let sentence =
            |change| (EXPERIMENT.to_owned(), format!("without the {}, {change}", label(effect.kind)));
        lines.extend(effect.disagreement.as_ref().map(sentence));
    }
    let removals =
        Vec::from_iter(effects.iter().filter_map(|effect| Some((effect.kind, effect.measured.removal?))));
    lines.push((EXPERIMENT.to_owned(), experiments::omissions(&removals)));
    for standing in Standing::ALL {
        let listed = effects.iter().filter(|effect| effect.standing() == Some(standing));
        let mentions = Vec::from_iter(listed.map(|effect| effect.mention(standing)));
        lines.push((standing.label().to_owned(), mentions.join(", ")));
    }
    if !effects.is_empty() {
        lines.extend(
            counts_by_frequency(totals.account.other_causes()).map(|reasons| (label(OTHER_CAUSES), reasons)),
        );
    }
    lines.extend(lockout_remark(measured).map(|remark| (LOCKOUT.to_owned(), remark)));
    for Effect { kind, measured: effect, .. } in effects {
        let mut remarks = Vec::from_iter(match *kind {
            // The flood has then tested a limit, so there is nothing to warn of.
            FLOOD if is_short && measured.floods.is_some_and(|floods| floods.refused > 0) => None,
            FLOOD => flood_remark(totals, measured),
            FULL_DISK => measured.disk_space.map(full_disk_remark),
            CUSTODY_STALL if !is_short => custody_remark(measured, effect.recovery),
            _ => None,
        });
        if effect.traced.overrun_ns > 0 {
            let overrun = format_period(effect.traced.overrun_ns);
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
    lines.extend(cases::unserved(measured).map(|remark| (UNSERVED.to_owned(), remark)));
    lines.extend(rest_remark(measured).map(|remark| ("rest".to_owned(), remark)));
    lines.retain(|(_, text)| !text.is_empty());
    lines
}

/// Names the kinds with a cost whose recoveries `is_wanted` selects.
fn kinds_with(effects: &[Effect<'_>], is_wanted: fn(TimeRange) -> bool) -> Option<String> {
    let wanted = effects
        .iter()
        .filter(|effect| effect.has_cost() && effect.measured.recovery.range.is_some_and(is_wanted));
    let kinds = Vec::from_iter(wanted.map(|effect| label(effect.kind)));
    (!kinds.is_empty()).then(|| kinds.join(" and the "))
}

fn full_disk_remark(space: LimitUse) -> String {
    format!("a disk of {} was full (machines.disk_capacity_bytes)", counted(space.limit, "byte"))
}

/// How many of the attackers' streams were refused. If none was and no disk was full, the limits on streams are untested.
fn flood_remark(totals: &Totals, measured: &Readings<'_>) -> Option<String> {
    let Floods { opened, refused, .. } = measured.floods?;
    if let Some(used) = measured.disk_space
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
    if totals.account.other_causes().contains_key(OVER_BUDGET) {
        return Some(format!(
            "attackers opened {}, and a store was over its budget (config.store_budget_bytes)",
            counted(opened, "stream")
        ));
    }
    let used = measured.busiest_connection?;
    let needed_keys = used.limit.saturating_mul(2);
    let keys = measured.largest_flood?;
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

fn rest_remark(measured: &Readings<'_>) -> Option<String> {
    let (_, nodes) = measured.checked.iter().find(|(invariant, _)| *invariant == "recovery/rest")?;
    Some(format!("{} checked after every lifetime had passed", counted(nodes, "node")))
}

fn lockout_remark(measured: &Readings<'_>) -> Option<String> {
    let time = format_recovery(measured.lockout.filter(|lockout| lockout.value > 0)?);
    Some(format!("refusals that are traced to no fault kept a sender out for {time}"))
}

fn custody_remark(measured: &Readings<'_>, recovery: Estimate) -> Option<String> {
    let (stalls, _) = measured.custody_stalls?;
    let longest_ns = stalls.iter().map(|span| span.length_ns()).max()?;
    // Probes can follow a stall past the end of the run.
    let time = format_period(longest_ns.max(recovery.value));
    let bound = if recovery.is_lower_bound { "over" } else { "up to" };
    Some(format!("custody was full for {bound} {time}"))
}
