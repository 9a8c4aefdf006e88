//! Estimates the peaks that a log or a run is too short to show, by continuing their rise for the lifetime of an entry.

use super::experiment::max_value;
use super::limit::{FLOOR, PEER_AGE, POOL, Rise, SLOTS, SizedLimit, find, sender_table};
use crate::input::steady_state::Lengths;
use groundhog_core::plan::cycles::{Load, NewSenders};
use groundhog_core::plan::traffic::log::{Log, scaled};
use groundhog_core::protection::limit::Content;
use groundhog_engine::guard::CLEANUP_MS;
use groundhog_engine::streams::transaction::RELAY_INBOX_MAX_MS;
use groundhog_sim::plan::Scenario;

/// The new senders of a log are counted in this many steps.
const STEPS: u64 = 64;

/// A smaller rise is noise.
const MIN_RISE: u64 = 4;

/// So is one of less than this part of a gauge's level.
const NOISE_DIVISOR: u64 = 20;

/// Sets the rise of each limit whose use is still rising at the end of the scenario's traffic.
pub fn estimate(limits: &mut [SizedLimit], scenario: &Scenario) {
    let Some(log) = scenario.log.as_ref() else { return add_new_accounts(limits, scenario) };
    let length_s = log.length_us as f64 / 1e6;
    let sender_lifetime_s = sender_lifetime_s(limits);
    let new_senders = sender_lifetime_s.and_then(|lifetime_s| new_senders(log, lifetime_s));
    // Until the first sender is forgotten, the tables hold every sender so far.
    let filling = new_senders.filter(|rise| rise.from_s < rise.until_s);
    let cycles = Load::of(scenario).cycles();
    let rise_of = |limit: &SizedLimit| {
        let gauge = limit.gauge().filter(|_| limit.missing_key.is_none())?;
        if limit.path == SLOTS {
            return connections(limit, filling?, scaled(scenario, log.senders?), scenario);
        }
        if matches!(limit.facts.content, Content::Ids | Content::Other) {
            let cycle = cycles.iter().find(|cycle| cycle.metrics.contains(&gauge))?;
            return growth(limit, length_s, cycle.fill_s);
        }
        match filling {
            Some(filling) => share_of_filling(limit, filling, limits, scenario),
            None => growth(limit, length_s, sender_lifetime_s?),
        }
    };
    let rises = Vec::from_iter(limits.iter().map(rise_of));
    for (limit, rise) in limits.iter_mut().zip(rises) {
        limit.rise = rise.filter(|rise| rise.level_at(rise.until_s) > limit.measured);
        limit.has_turnover = match limit.facts.content {
            Content::Ids => true,
            Content::Senders | Content::SomeSenders => new_senders.is_some(),
            Content::BytesOfSenders | Content::Other => false,
        };
    }
}

/// The flows state how fast new accounts come, so the tables' levels follow from their lifetimes.
fn add_new_accounts(limits: &mut [SizedLimit], scenario: &Scenario) {
    let load = Load::of(scenario);
    let flows = load.new_senders();
    let from_s = Lengths::of(&load).whole_ms() / 1e3;
    let until_s = flows.iter().map(|flow| flow.lifetime_s).fold(0.0, f64::max);
    let Some(table) = sender_table(limits).filter(|_| until_s > from_s) else { return };
    let rise = |limit: &SizedLimit, rate: fn(&NewSenders) -> f64| {
        let added: f64 = flows.iter().map(|flow| rate(flow) * (flow.lifetime_s - from_s).max(0.0)).sum();
        // The rate is given, and so has no error of sampling.
        Rise {
            from_s,
            until_s,
            level: limit.measured as f64,
            per_s: added / (until_s - from_s),
            samples: u64::MAX,
        }
    };
    let entries = rise(table, |flow| flow.per_s);
    let highest_entries = table.highest;
    let floor =
        find(limits, FLOOR).map(|floor| (rise(floor, |flow| flow.on_connection_per_s), floor.present));
    for limit in limits {
        let rise = match (limit.path, limit.facts.content, floor) {
            (FLOOR, _, Some((on_connection, _))) => on_connection,
            // Each connection puts into the pool what exceeds its floor.
            (POOL, _, Some((on_connection, Some(floor)))) => {
                let connections = entries.per_s / on_connection.per_s;
                let above_floors = connections * (on_connection.level - floor as f64);
                Rise {
                    level: if limit.measured > 0 { limit.measured as f64 } else { above_floors.min(0.0) },
                    ..entries
                }
            }
            (_, Content::Senders, _) => entries,
            // A store stops growing with its table.
            (_, Content::BytesOfSenders, _) => Rise {
                until_s: entries.time_of(highest_entries).min(until_s),
                level: limit.measured as f64,
                per_s: entries.per_s * limit.measured as f64 / entries.level.max(1.0),
                ..entries
            },
            _ => continue,
        };
        limit.rise = Some(rise).filter(|rise| rise.level_at(rise.until_s) > limit.measured);
    }
}

pub fn elapsed(time_s: f64) -> String {
    groundhog_reports::format::simulated((time_s * 1e3) as u64)
}

/// How long a silent sender is remembered, if the protection remembers senders.
pub fn sender_lifetime_s(limits: &[SizedLimit]) -> Option<f64> {
    let lifetime_ms = match find(limits, PEER_AGE) {
        Some(peer_age) => peer_age.recommended? + CLEANUP_MS,
        None => find(limits, "config.transaction_lifetime_ms")?.recommended? + RELAY_INBOX_MAX_MS,
    };
    Some(lifetime_ms as f64 / 1e3)
}

/// The rise of the number of senders, as a multiple of those in the log, if new ones still come at its end.
/// It comes from the rows, because a run that repeats the log has too few readings of its first play.
fn new_senders(log: &Log, lifetime_s: f64) -> Option<Rise> {
    let length_s = log.length_us as f64 / 1e6;
    let mut has_sent = vec![false; log.senders? as usize];
    let mut senders = 0;
    let mut rows = log.rows.iter().filter(|row| row.count > 0).peekable();
    let mut senders_by_step = Vec::new();
    for step in 0..=STEPS {
        while let Some(row) = rows.next_if(|row| row.at_us * STEPS < log.length_us * step) {
            let is_new = !std::mem::replace(&mut has_sent[row.sender_number() as usize], true);
            senders += u64::from(is_new);
        }
        senders_by_step.push(senders);
    }
    let (samples, steps) = final_rise(&senders_by_step, 0, MIN_RISE)?;
    let per_s = samples as f64 / senders as f64 / (length_s * steps as f64 / STEPS as f64);
    Some(Rise { from_s: length_s, until_s: lifetime_s, level: 1.0, per_s, samples })
}

/// The rise of the connection slots, if each of the log's `senders` has its own. It keeps that while it is remembered.
fn connections(slots: &SizedLimit, filling: Rise, senders: u64, scenario: &Scenario) -> Option<Rise> {
    let is_direct = max_value(scenario, "traffic.relays") == 0 && slots.measured >= senders;
    let per_s = senders as f64 * filling.per_s;
    is_direct.then_some(Rise { level: slots.measured as f64, per_s, ..filling })
}

/// What a rising number of senders means for one limit.
fn share_of_filling(
    limit: &SizedLimit,
    filling: Rise,
    limits: &[SizedLimit],
    scenario: &Scenario,
) -> Option<Rise> {
    let times = |factor: f64| Rise { level: factor, per_s: factor * filling.per_s, ..filling };
    let table = sender_table(limits)?;
    // The gauge of a table that cannot be lifted far enough misses the senders that it has refused.
    let senders = scaled(scenario, scenario.log.as_ref()?.senders?);
    let entries =
        times(
            if table.measured < table.highest { table.measured } else { table.measured.max(senders) } as f64
        );
    // Streams stay charged to a slot after their connection has closed.
    let connections = || match max_value(scenario, "traffic.relays") {
        0 => find(limits, SLOTS)?.present.map(|slots| slots as f64),
        relays => Some(relays as f64),
    };
    Some(match limit.path {
        FLOOR => times(table.measured as f64 / connections()?),
        POOL => {
            Rise { level: entries.level - connections()? * find(limits, FLOOR)?.present? as f64, ..entries }
        }
        // A store stops growing with its table.
        _ if limit.facts.content == Content::BytesOfSenders => Rise {
            until_s: entries.time_of(table.highest).min(filling.until_s),
            ..times(limit.measured as f64)
        },
        _ => entries,
    })
}

/// The rise of a gauge that still sets records at the end of a log, although its first entries have expired.
fn growth(limit: &SizedLimit, length_s: f64, lifetime_s: f64) -> Option<Rise> {
    let history = limit.history.as_ref()?;
    let mut record = 0;
    let mut records = Vec::new();
    for level in history.values.iter().take(history.slice_at(length_s) + 1) {
        record = record.max(*level);
        records.push(record);
    }
    // A series ends with its last change.
    records.resize(history.slice_at(length_s) + 1, record);
    // A random level fluctuates by about its square root.
    let noise = MIN_RISE.max(3 * record.isqrt()).max(record / NOISE_DIVISOR);
    let (samples, slices) = final_rise(&records, history.slice_at(lifetime_s), noise)?;
    let per_s = samples as f64 / (slices as f64 * history.slice_s);
    Some(Rise { from_s: length_s, until_s: length_s + lifetime_s, level: record as f64, per_s, samples })
}

/// The rise and the steps of the last half, quarter or eighth of ascending `levels`: the longest of these that
/// begins at `first_step` or later, and rises in both of its halves. A single jump is a burst, not a rise.
fn final_rise(levels: &[u64], first_step: usize, min_rise: u64) -> Option<(u64, usize)> {
    let end = levels.len().checked_sub(1)?;
    [4, 8, 16].into_iter().find_map(|divisor| {
        let half = end / divisor;
        let start = end - 2 * half;
        let earlier = levels[end - half] - levels[start];
        let later = levels[end] - levels[end - half];
        // A rise that is dying away counts for little more than its end.
        let rise = (earlier + later).min(3 * later);
        (start >= first_step && earlier > 0 && rise >= min_rise).then_some((rise, 2 * half))
    })
}
