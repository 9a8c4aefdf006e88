//! The opening lines of a scenario's summary: stalls, throughput, refusals, backlog and limits.
//!
//! The terminal and the HTML report show the same lines. Each function that builds one returns `None` if the
//! runs have nothing to report for it.

use crate::duplicates;
use crate::format::{count, counted, duration};
use crate::limits;
use crate::scenario_facts::ScenarioFacts;
use crate::stages;
use crate::totals::{CUSTODY_STALLS, Totals, tested};
use crate::unit::Unit;
use groundhog_core::figures::{Cell, Figure, LimitUse, Shape};
use groundhog_core::ledger::loss::LossCause;
use groundhog_core::metrics::effects::outages::LONG_OUTAGE_NS;
use groundhog_core::metrics::readings::{Counts, Readings};
use groundhog_core::metrics::{
    BACKLOG, DEVICE_BACKLOG, PEAK_BACKLOG, REFUSED_MESSAGES, SETTING, STEADY_LATENCY, THROUGHPUT,
};
use groundhog_core::metrics::{FLOW_DELIVERED, FLOW_LATENCY, FLOW_OFFERED};
use groundhog_core::outcome::account::{Loss, Period};
use groundhog_core::plan::Plan;
use groundhog_core::protections;
use groundhog_core::words::fault_name;
use std::cmp::Reverse;
use std::collections::BTreeMap;

const REFUSED: &str = "refused";
const AT_A_LIMIT: &str = "at a limit";
const PEAK_USE: &str = "peak use";
const CHANGED_LIMITS: &str = "changed limits";

/// Whether a metric needs no table of its own, because these lines show it or only `size` reads it.
pub(crate) fn covers_metric(measured: &Readings<'_>, id: &str, figure: &Figure) -> bool {
    match id {
        // A third-party metric may have one of these ids.
        THROUGHPUT => measured.throughput.is_some(),
        BACKLOG => measured.final_backlog.is_some(),
        FLOW_OFFERED | FLOW_DELIVERED | FLOW_LATENCY => measured.flow_latency.is_some(),
        _ => figure.unit == SETTING || [PEAK_BACKLOG, DEVICE_BACKLOG, REFUSED_MESSAGES].contains(&id),
    }
}

/// A label and a text for each metric that lists periods of time, such as stalls. They get lines of their own
/// because message counts and percentiles would not reveal them. The metric with the id `omitted` is left out.
pub(crate) fn period_lines(totals: &Totals, omitted: Option<&str>) -> Vec<(String, String)> {
    let mut lines = Vec::new();
    for (id, total) in totals.figures.iter().filter(|(id, _)| omitted != Some(**id)) {
        let Shape::Spans(spans) = &total.figure.shape else { continue };
        let Some(longest) = spans.iter().max_by_key(|span| span.length_ns()) else {
            // The note of a metric without periods says why there are none.
            // That of custody stalls is listed among the adjustments.
            if !total.figure.note.is_empty() && *id != CUSTODY_STALLS {
                lines.push((id.replace('-', " "), total.figure.note.to_owned()));
            }
            continue;
        };
        let label = &longest.label;
        let estimate = totals.measurements.estimate(&format!("{id}.longest"), longest.length_ns());
        let length = estimate.describe(format_period);
        let up_to = if estimate.is_lower_bound { "" } else { "up to " };
        let text = match total.seed {
            Some(seed) if totals.seeds > 1 => format!("the longest lasted {length} (seed {seed}): {label}"),
            _ => format!("{}, lasting {up_to}{length}: {label}", count(spans.len() as u64)),
        };
        lines.push((id.replace('-', " "), text));
    }
    lines
}

/// The invariants that judge undelivered messages, each with what it shows. The first that a run has checked is named.
const CHECKS_OF_LOSSES: [(&str, &str); 5] = [
    ("streams/honest", "no new message was mistaken for a replay, except where the design allows it"),
    ("guard/true-refusal", "the reasons of refusals were true"),
    ("registry/true-refusal", "the reasons of refusals were true"),
    ("receipts/each-attempt-once", "no new attempt was taken for a duplicate"),
    ("program/accepted", "no new message in order was refused without a permitted reason"),
];

/// What held in a run that has passed, and what was checked about its losses. It continues a sentence.
pub(crate) fn explain_pass(plan: &Plan, totals: &Totals) -> String {
    let measured = totals.readings();
    // Only a built-in protection is known to report every act.
    let has_acted_once =
        plan.protection.can_check_rest() && totals.intended > 0 && totals.account.duplicates == 0;
    let mut text = if !totals.deviations.is_empty() {
        "every invariant held, apart from the excused violations below".to_owned()
    } else if has_acted_once {
        "no message was acted on twice".to_owned()
    } else {
        "every invariant held".to_owned()
    };
    if totals.account.duplicates > 0 {
        text = format!("{}. {}", duplicates::explain(plan, totals), capitalised(&text));
    }
    let is_checked = |id| measured.checked.of(id) > 0 && measured.skipped.of(id) == 0;
    let has_seen_every_recovery = measured.recoveries().all(|(_, recovery)| !recovery.is_lower_bound);
    let has_recovered =
        is_checked("recovery/ready") && is_checked("recovery/delivers") && has_seen_every_recovery;
    if let Some(outage) = long_outage(&measured) {
        text += ", but ";
        text += &outage;
    } else if !totals.faults.is_empty() && has_recovered {
        text += ", and every node recovered";
    }
    if totals.dispatched < totals.intended {
        let check = CHECKS_OF_LOSSES.iter().find(|(id, _)| measured.checked.of(id) > 0);
        text += "; ";
        text += check.map_or("it was not checked whether the losses were necessary", |(_, result)| result);
    }
    text
}

/// Who was out of service for an hour or more, and until when.
pub(crate) fn long_outage(measured: &Readings<'_>) -> Option<String> {
    let (kind, recovery) = measured.recoveries().max_by_key(|(_, recovery)| recovery.value)?;
    let who = match Vec::from_iter(measured.out_of_service.keys())[..] {
        _ if recovery.value < LONG_OUTAGE_NS => return None,
        // No message failed, as in a custody stall that met no further mail.
        [] => return None,
        [node] => format!("{node} was"),
        [first, second] => format!("{first} and {second} were"),
        [first, ref others @ ..] => {
            format!("{first} and {} were", counted(others.len() as u64, "other node"))
        }
    };
    let length = recovery.describe(format_period);
    let until =
        kind.map_or(format!("for {length}"), |kind| format!("until {length} after the {}", fault_name(kind)));
    Some(format!("{who} out of service for some senders {until}"))
}

/// The lost messages by cause, without those that were never sent to an external program.
pub(crate) fn undelivered(totals: &Totals) -> BTreeMap<&'static str, u64> {
    without_unsent(totals, totals.losses.clone())
}

/// Like [`undelivered`], by the finer reasons that the rest of a report uses.
pub(crate) fn undelivered_by_reason(totals: &Totals) -> BTreeMap<&'static str, u64> {
    without_unsent(totals, totals.account.by_reason(|_| true))
}

fn without_unsent(totals: &Totals, mut losses: BTreeMap<&'static str, u64>) -> BTreeMap<&'static str, u64> {
    if tested(totals).is_external() {
        losses.remove(LossCause::NOT_READY.id());
        losses.remove(LossCause::SENDER_CRASH.id());
    }
    losses
}

/// The number of messages that were never sent to an external program, because their sender was down.
pub(crate) fn unsent(totals: &Totals) -> u64 {
    totals.losses.values().sum::<u64>() - undelivered(totals).values().sum::<u64>()
}

/// Labelled lines about the load and the limits.
pub(crate) fn load_lines(totals: &Totals) -> Vec<(&'static str, String)> {
    load_lines_with_limits_from(totals, 0)
}

/// Like [`load_lines`], but only with the limits of which at least `min_percent` was used.
pub(crate) fn load_lines_with_limits_from(totals: &Totals, min_percent: u8) -> Vec<(&'static str, String)> {
    let measured = &totals.readings();
    // A third-party protection may have metrics with the same ids.
    let external = tested(totals).is_external().then_some(measured);
    let lines = [
        (THROUGHPUT, throughput(measured, totals.seeds)),
        (REFUSED, counts_by_frequency(totals.account.by_reason(Loss::is_refusal))),
        (AT_A_LIMIT, limits::describe_refusal(totals)),
        ("delegations", expired_delegations(totals)),
        (BACKLOG, backlog(measured, totals.seeds)),
        ("bottleneck", stages::bottleneck(measured)),
        ("time spent", stages::time_spent(measured)),
        ("reconnection", measured.reconnection.map(reconnection)),
        ("redeliveries", external.and_then(|measured| redeliveries(measured.redeliveries))),
        ("timeouts", external.and_then(|measured| timeouts(measured.timeouts))),
        ("exits", external.and_then(|measured| exits(measured.exits))),
        (PEAK_USE, peak_use(totals, min_percent)),
        (CHANGED_LIMITS, changed_limits(totals)),
        ("excused", excused([totals])),
    ];
    lines.into_iter().filter_map(|(label, text)| Some((label, text?))).collect()
}

/// Whether even a short summary has the line of [`load_lines`] with this label.
pub(crate) fn is_essential(totals: &Totals, label: &str) -> bool {
    match label {
        // Steady traffic is run to measure these.
        BACKLOG | REFUSED | AT_A_LIMIT | PEAK_USE => totals.readings().steady_latency.is_some(),
        CHANGED_LIMITS => false,
        _ => true,
    }
}

/// The violations that deviations excused in all scenarios, if there are several scenarios.
pub(crate) fn excused_across_scenarios(scenarios: &[ScenarioFacts]) -> Option<String> {
    if scenarios.len() > 1 { excused(scenarios.iter().map(|scenario| &scenario.totals)) } else { None }
}

/// The number of excused violations by deviation, most frequent first.
fn excused<'t>(scenarios: impl IntoIterator<Item = &'t Totals>) -> Option<String> {
    let mut counts: BTreeMap<&str, u64> = BTreeMap::new();
    let deviations = scenarios.into_iter().flat_map(|totals| totals.deviations.values());
    for used in deviations.filter(|used| used.times > 0) {
        *counts.entry(used.deviation).or_default() += used.times;
    }
    let total = counted(counts.values().sum(), "violation");
    Some(format!("{total}: {}", counts_by_frequency(counts)?))
}

/// Describes the messages that the latency metric `id` excludes.
pub(crate) fn excluded_messages_note(totals: &Totals, id: &str) -> Option<String> {
    let measured = totals.readings();
    let (by_class, offered, delivered) = match id {
        "latency" => (measured.latency?, totals.intended.saturating_sub(unsent(totals)), totals.dispatched),
        STEADY_LATENCY => {
            (measured.steady_latency?, measured.throughput?.offered, measured.throughput?.delivered)
        }
        _ => return None,
    };
    let mut sentences = Vec::new();
    if offered > delivered {
        let undelivered = counted(offered - delivered, "undelivered message");
        sentences.push(format!("Excludes {undelivered} of {}.", count(offered)));
    }
    let samples: u64 = by_class.values().map(|latency| latency.from_intended.len()).sum();
    if delivered > samples {
        sentences
            .push(format!("Excludes {} with an intended wait.", counted(delivered - samples, "message")));
    }
    let outside = totals.account.undelivered(|loss| loss.period != Period::Measured);
    if id == STEADY_LATENCY && outside > 0 {
        sentences
            .push(format!("Excludes {} outside the measured time.", counted(outside, "undelivered message")));
    }
    Some(if sentences.is_empty() { "No message is excluded.".to_owned() } else { sentences.join(" ") })
}

pub(crate) fn capitalised(label: &str) -> String {
    let mut letters = label.chars();
    letters.next().into_iter().flat_map(char::to_uppercase).chain(letters).collect()
}

/// The `LimitUse` in the first cell of each row of a table. It holds the peak use in `most`, and the `limit`.
fn limit_cells(figure: &Figure) -> Vec<LimitUse> {
    let Shape::Table { rows, .. } = &figure.shape else { return Vec::new() };
    let first = |row: &Vec<Cell>| if let Some(Cell::Limit(used)) = row.first() { Some(*used) } else { None };
    rows.values().filter_map(first).collect()
}

/// Joins the items, or returns `None` if there are none.
fn comma_separated(items: Vec<String>) -> Option<String> {
    (!items.is_empty()).then(|| items.join(", "))
}

/// Formats a duration, in days if it is that long.
pub(crate) fn format_period(ns: u64) -> String {
    const DAY_NS: u64 = 86_400_000_000_000;
    if ns < DAY_NS { duration(ns) } else { format!("{:.2} days", ns as f64 / DAY_NS as f64) }
}

pub(crate) fn per_second(rate: f64) -> String {
    Unit::PerSecond.format_round(rate)
}

/// The offered and the delivered rate during the measurement window.
fn throughput(measured: &Readings<'_>, seeds: u64) -> Option<String> {
    let throughput = measured.throughput?;
    let [offered, delivered] = throughput.rates()?.map(per_second);
    let window = format_period((throughput.window_us / seeds.max(1)).saturating_mul(1_000));
    let when = if measured.steady_latency.is_some() { "after the warm-up" } else { "of activity" };
    Some(format!("{offered} offered, {delivered} delivered, in {window} {when}"))
}

/// Explains the delegations that expired without a fault.
fn expired_delegations(totals: &Totals) -> Option<String> {
    let advice = "are a minute old when a run starts; to keep them valid, raise config.delegation_lifetime_ms \
                  above that minute plus the length of the run";
    totals.account.other_causes().contains_key("delegation-expired").then(|| advice.to_owned())
}

/// Each name with its count, most frequent first.
pub(crate) fn counts_by_frequency<'n>(counts: impl IntoIterator<Item = (&'n str, u64)>) -> Option<String> {
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, number)| Reverse(*number));
    comma_separated(counts.iter().map(|(name, number)| format!("{name} {}", count(*number))).collect())
}

fn reconnection(used: LimitUse) -> String {
    let [longest, limit] = [used.most, used.limit].map(|ms| duration(ms.saturating_mul(1_000_000)));
    format!("up to {longest} after the faults; the limit is {limit}")
}

/// The events that a sender without retries has not had acknowledged.
fn redeliveries(counts: Counts<'_>) -> Option<String> {
    let events = counted(counts.total(), "event");
    let without_effect = count(counts.of("without-effect"));
    counts
        .is_measured()
        .then(|| format!("{events} would need a manual redelivery; {without_effect} of them had no effect"))
}

fn timeouts(counts: Counts<'_>) -> Option<String> {
    let requests = counted(counts.total(), "request");
    counts.is_measured().then(|| format!("{requests} got no answer within the sender's timeout"))
}

/// The exits of an external program that violate no invariant.
fn exits(counts: Counts<'_>) -> Option<String> {
    let occasions = [
        ("after-disk-error", "after a disk error"),
        ("at-malformed-signature", "at a missing or malformed signature, which anyone can send"),
        ("at-lost-reply", "at a retry whose reply was lost"),
    ];
    let occurred = occasions.into_iter().filter(|(id, _)| counts.of(id) > 0);
    comma_separated(occurred.map(|(id, occasion)| format!("{} {occasion}", count(counts.of(id)))).collect())
}

/// The peak and the final number of messages in flight.
fn backlog(measured: &Readings<'_>, seeds: u64) -> Option<String> {
    let at_end = measured.final_backlog?.div_ceil(seeds.max(1));
    let average = if seeds > 1 { " on average" } else { "" };
    let end = if measured.steady_latency.is_some() { "when the traffic ended" } else { "at the end" };
    let overload = match (measured.is_overloaded(seeds), seeds) {
        (false, _) => "",
        (true, 1) => "; overloaded",
        (true, _) => "; overloaded: run one seed to find the bottleneck",
    };
    Some(format!(
        "up to {}, {}{average} {end}{overload}",
        counted(measured.peak_backlog?, "message"),
        count(at_end)
    ))
}

/// Every limit that was used, to at least `min_percent`, as `id peak/limit`, the fullest first.
fn peak_use(totals: &Totals, min_percent: u8) -> Option<String> {
    let mut limits = totals.limits_fullest_first();
    limits.retain(|(.., used)| {
        used.most > 0 && u128::from(used.most) * 100 >= u128::from(used.limit) * u128::from(min_percent)
    });
    comma_separated(
        limits
            .iter()
            .map(|(id, _, used)| format!("{id} {}/{}", count(used.most), count(used.limit)))
            .collect(),
    )
}

/// The limits that the scenario set to other values than production uses.
///
/// Each is a metric with the unit `SETTING`. Seeds can sample different values for a limit, so the metric has
/// a row for each value. A row reuses `LimitUse`, with that value in `most` and the production value in
/// `limit`.
fn changed_limits(totals: &Totals) -> Option<String> {
    let settings = totals.figures.iter().filter(|(_, total)| total.figure.unit == SETTING);
    let settings = settings.filter_map(|(key, total)| {
        let cells = limit_cells(&total.figure);
        let values: Vec<String> = cells.iter().map(|cell| setting_value(key, cell.most)).collect();
        let production = setting_value(key, cells.first()?.limit);
        Some(format!("{key} {} (production {production})", values.join(" to ")))
    });
    comma_separated(settings.collect())
}

/// A value of the key `path`: its word if the key has words, and otherwise the number.
fn setting_value(path: &str, value: u64) -> String {
    if (path, value) == ("config.quota_messages_per_s", 0) {
        return "unlimited".to_owned();
    }
    let protections = protections::all();
    let mut keys = protections.iter().flat_map(|protection| protection.vocabulary().keys());
    let text = keys.find(|key| key.path == path).map(|key| key.format(value.cast_signed()));
    text.filter(|text| *text != value.to_string()).unwrap_or_else(|| count(value))
}
