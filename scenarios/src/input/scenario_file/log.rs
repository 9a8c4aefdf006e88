//! Applies `traffic.log`: reads the file, and replaces the keys for the rate, the senders and the lengths.

use super::reader::Reader;
use super::values::string;
use super::{ScenarioError, Setting};
use crate::input::steady_state::Lengths;
use crate::input::traffic_log::{self, Columns, Period, TimeFormat};
use groundhog_core::plan::keys::TRAFFIC;
use groundhog_core::plan::notation::Notation;
use groundhog_core::plan::traffic::log::{Log, MAX_SENDERS, scaled};
use groundhog_core::plan::traffic::{MAX_MESSAGES, has_traffic_section};
use groundhog_core::words::{count, counted};
use groundhog_reports::format::simulated;
use groundhog_sim::plan::{Draw, Key, Scenario};
use std::path::Path;
use std::sync::Arc;

pub(super) fn apply(
    reader: &Reader<'_>,
    file: &str,
    settings: &[Setting],
    scenario: &mut Scenario,
) -> Result<(), ScenarioError> {
    if !has_traffic_section(scenario.protection) {
        return Ok(());
    }
    let is_set = |key: &Key| settings.iter().any(|setting| setting.key == key.path);
    let error = |key: &Key, message: String| reader.error_at(key.path, message).expect("the key is set");
    let columns = reader.read(TRAFFIC.columns.path, string)?.unwrap_or_default();
    let pattern = reader.read(TRAFFIC.pattern.path, string)?.unwrap_or_default();
    let time_format = reader.read(TRAFFIC.time_format.path, string)?.unwrap_or_default();
    let period = reader
        .read(TRAFFIC.period.path, string)
        // TOML reads a single date or number as another type.
        .map_err(|_| error(&TRAFFIC.period, Period::EXPECTED.to_owned()))?
        .unwrap_or_default();
    let name = match reader.read(TRAFFIC.log.path, string)? {
        Some(name) if !name.is_empty() => name,
        None => {
            let keys = [&TRAFFIC.columns, &TRAFFIC.pattern, &TRAFFIC.time_format, &TRAFFIC.period];
            let given =
                keys.iter().zip([columns, pattern, time_format, period]).find(|(_, text)| !text.is_empty());
            return given.map_or(Ok(()), |(key, _)| Err(error(key, "it needs traffic.log".to_owned())));
        }
        Some(_) => return Ok(()),
    };
    if !matches!(scenario.distribution(&TRAFFIC.scale), Draw::Fixed(_)) {
        return Err(error(&TRAFFIC.scale, "expected a single value, not a distribution".to_owned()));
    }
    let mut columns = Columns::parse(&columns).map_err(|message| error(&TRAFFIC.columns, message))?;
    columns.time_format = TimeFormat::parse(&time_format).map_err(|why| error(&TRAFFIC.time_format, why))?;
    columns.set_pattern(pattern).map_err(|message| error(&TRAFFIC.pattern, message))?;
    columns.has_given_senders = is_set(&TRAFFIC.senders);
    if scenario.protection.id() != "streams" {
        columns.ignore_classes();
    }
    let period = Period::parse(&period).map_err(|message| error(&TRAFFIC.period, message))?;
    let path = if is_set(&TRAFFIC.log) { name.into() } else { Path::new(file).with_file_name(name) };
    let log = traffic_log::load(&path, &columns, &period).map_err(|message| error(&TRAFFIC.log, message))?;

    for (key, remedy) in replaced_keys(&log) {
        if is_set(key) {
            return Err(error(key, format!("traffic.log replaces this key; {remedy}")));
        }
        scenario.draws.remove(key.path);
    }
    // The warm-up of a file is meant for the file's own load.
    if is_set(&TRAFFIC.log) && !is_set(&TRAFFIC.warmup_ms) {
        scenario.draws.remove(TRAFFIC.warmup_ms.path);
    }
    scenario.log = Some(Arc::clone(&log));
    // Other keys have an effect only if this one is not zero.
    fix(scenario, &TRAFFIC.log, 1);
    set_load(scenario, &log).map_err(|message| error(&TRAFFIC.log, message))
}

/// The keys that have no effect with this log, each with what to do instead.
fn replaced_keys(log: &Log) -> Vec<(&'static Key, &'static str)> {
    let amounts = [&TRAFFIC.rate_per_s, &TRAFFIC.sender_rate_per_s, &TRAFFIC.in_flight];
    let timings = [&TRAFFIC.arrivals, &TRAFFIC.jitter_us, &TRAFFIC.duration_ms];
    let mut keys = Vec::from(amounts.map(|key| (key, "use traffic.scale")));
    keys.extend(timings.map(|key| (key, "leave it out")));
    if log.senders.is_some() {
        keys.push((&TRAFFIC.senders, "use traffic.scale, or set traffic.columns=sender="));
    }
    if log.rows.iter().all(|row| row.bytes.is_some()) {
        keys.push((&TRAFFIC.bytes, "to ignore the log's sizes, set traffic.columns=size="));
    }
    keys
}

fn set_load(scenario: &mut Scenario, log: &Log) -> Result<(), String> {
    let highest = |key: &Key| scenario.distribution(key).bounds().1.unsigned_abs();
    let senders = scaled(scenario, log.senders.unwrap_or_else(|| highest(&TRAFFIC.senders)));
    let messages = scaled(scenario, log.messages);
    let given_warmup_ms =
        scenario.draws.contains_key(TRAFFIC.warmup_ms.path).then(|| highest(&TRAFFIC.warmup_ms));
    for (amount, limit, noun) in [(senders, MAX_SENDERS, "sender"), (messages, MAX_MESSAGES, "message")] {
        if amount > limit {
            let amount = counted(amount, noun);
            return Err(format!("traffic.scale makes it {amount}, but a run may have {}", count(limit)));
        }
    }
    let play_ms = log.length_us / 1_000;
    fix(scenario, &TRAFFIC.senders, senders);
    fix(scenario, &TRAFFIC.rate_per_s, (messages * Notation::ONE.unsigned_abs() * 1_000 / play_ms).max(1));
    // The cycles of a protection then allow for uneven arrivals.
    fix(scenario, &TRAFFIC.arrivals, 1);

    let Lengths { warmup_ms, duration_ms } = match given_warmup_ms {
        Some(warmup_ms) => Lengths { warmup_ms: warmup_ms.next_multiple_of(play_ms), duration_ms: play_ms },
        None => Lengths::of_log(scenario, play_ms),
    };
    let whole_ms = warmup_ms.saturating_add(duration_ms);
    let all_messages = messages.saturating_mul(whole_ms / play_ms);
    let max_ms = TRAFFIC.duration_ms.range.end().unsigned_abs();
    if all_messages > MAX_MESSAGES || whole_ms > max_ms {
        return Err(format!(
            "with any repetitions, it has {} in {}, but a run may have {} in {}; shorten the lifetimes or the log, or \
             play it once with traffic.warmup_ms=0",
            counted(all_messages, "message"),
            simulated(whole_ms),
            count(MAX_MESSAGES),
            simulated(max_ms),
        ));
    }
    fix(scenario, &TRAFFIC.warmup_ms, warmup_ms);
    fix(scenario, &TRAFFIC.duration_ms, duration_ms);
    Ok(())
}

fn fix(scenario: &mut Scenario, key: &Key, value: u64) {
    scenario.draws.insert(key.path, Draw::Fixed(value.cast_signed()));
}
