//! Decides how long a run must be to measure the steady state, from the [`Cycle`]s that its protection states.
//!
//! The warm-up must cover the time that each cycle takes to fill, and the measured time one period of it. Only
//! the cycles that a requirement depends on count. The list may be incomplete, so a long run tests the answer.

use crate::input::samples;
use crate::input::scenario_file::Setting;
use crate::input::streams_keys;
use crate::requirements::column::{Aggregate, Unit};
use crate::requirements::requirement::Check;
use groundhog_core::metrics::capacity::UTILISATION;
use groundhog_core::plan::cycles::{Cycle, Load, Reach};
use groundhog_core::plan::keys::{TIME, TRAFFIC};
use groundhog_core::plan::script::{Role, ScriptEntry};
use groundhog_core::plan::series::{Series, fitted_duration_us};
use groundhog_sim::plan::{Key, Scenario};
use groundhog_sim::units::SimTime;

/// The most messages that a run is lengthened to. Only the user can ask for more.
const MAX_MESSAGES: f64 = 400_000.0;

/// The same for a cycle that can only make the answer too cautious.
const MAX_MESSAGES_TO_SHARPEN: f64 = 20_000.0;

/// The measured time may include the end of a cycle's filling if it is this many times longer than that.
const DILUTION: u64 = 10;

const INBOX_MAILS: f64 = 64.0;

/// The lengths of steady traffic, in milliseconds.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Lengths {
    pub warmup_ms: u64,
    pub duration_ms: u64,
}

impl Lengths {
    pub fn of(load: &Load<'_>) -> Self {
        let requested_us = load.value(&TRAFFIC.duration_ms) as u64 * 1_000;
        let duration_ms = fitted_duration_us(load.scenario(), requested_us) / 1_000;
        Self { warmup_ms: load.value(&TRAFFIC.warmup_ms) as u64, duration_ms }
    }

    /// Whole plays of a log: one, unless a cycle such as expiry needs longer to settle.
    pub fn of_log(scenario: &Scenario, play_ms: u64) -> Self {
        let mut lengths = Self { warmup_ms: 0, duration_ms: play_ms };
        for cycle in cycles_beyond_play(scenario, play_ms) {
            lengths.warmup_ms = lengths.warmup_ms.max(whole_ms(cycle.fill_s).next_multiple_of(play_ms));
            lengths.duration_ms = lengths.duration_ms.max(whole_ms(cycle.period_s).next_multiple_of(play_ms));
        }
        if has_script(scenario) {
            // A warm-up would hide the entries.
            return Self { warmup_ms: 0, duration_ms: lengths.warmup_ms + lengths.duration_ms };
        }
        lengths
    }

    pub fn whole_ms(self) -> f64 {
        self.warmup_ms as f64 + self.duration_ms as f64
    }

    /// These lengths, raised until they cover `cycle` for `check`.
    pub(super) fn covering(self, cycle: &Cycle, check: &Check, scenario: &Scenario) -> Self {
        let fill_ms = whole_ms(cycle.fill_s);
        let mut period_ms = whole_ms(cycle.period_s);
        if check.column.aggregate == Aggregate::Peak && follows(&check.column.name, cycle) {
            // A gauge is also read during the warm-up.
            period_ms = period_ms.saturating_sub(self.warmup_ms);
        }
        let duration_ms = self.duration_ms.max(period_ms);
        if check.column.is_whole_run_ratio() {
            // The metric includes the warm-up, so only a longer run outweighs the fresh start.
            let outweighing_ms = fill_ms.saturating_mul(DILUTION).saturating_sub(self.warmup_ms);
            return Self { duration_ms: duration_ms.max(outweighing_ms), ..self };
        }
        // A worst case shows even if the steady state begins late, unless the faults may all strike before that.
        // An attacker does most harm on a fresh node.
        let is_fault = |series: &Series<'_>| !series.key().path.starts_with("adversaries.");
        let is_peak =
            (check.is_absolute() || check.column.is_total) && !Series::all(scenario).iter().any(is_fault);
        let tolerated_ms = if is_peak { self.duration_ms } else { self.duration_ms / DILUTION };
        let is_warm = fill_ms.saturating_sub(self.warmup_ms) <= tolerated_ms;
        Self { warmup_ms: if is_warm { self.warmup_ms } else { fill_ms }, duration_ms }
    }

    /// The settings that turn `before` into these lengths.
    pub(super) fn settings(self, before: Self) -> Vec<Setting> {
        let changes = [
            (&TRAFFIC.warmup_ms, before.warmup_ms, self.warmup_ms),
            (&TRAFFIC.duration_ms, before.duration_ms, self.duration_ms),
        ];
        let changed = changes.into_iter().filter(|(_, before, after)| before != after);
        changed.map(|(key, _, after)| setting(key, after.cast_signed())).collect()
    }

    pub(super) fn is_affordable(self, load: &Load<'_>, max_messages: f64) -> bool {
        self.whole_ms() / 1e3 * load.rate_per_s <= max_messages
            && self.warmup_ms <= TRAFFIC.warmup_ms.range.end().unsigned_abs()
            && self.duration_ms <= TRAFFIC.duration_ms.range.end().unsigned_abs()
    }
}

/// A period that outlasts the run asks about a time that was not simulated, as one without an end does.
pub fn without_late_end(check: &Check, scenario: &Scenario) -> Check {
    let load = Load::of(scenario);
    let end_ms = load.value(&TRAFFIC.start_ms) + Lengths::of(&load).whole_ms() + load.value(&TIME.settle_ms);
    let mut check = check.clone();
    if let Some(metric) = &mut check.column.scoped {
        metric.scope.open_if_after(SimTime((end_ms * 1e6) as u64));
    }
    check
}

/// The cycles that can refuse messages, and that one play of a log is too short for.
pub(super) fn cycles_beyond_play(scenario: &Scenario, play_ms: u64) -> Vec<Cycle> {
    let mut cycles = Load::of(scenario).cycles();
    cycles.retain(|cycle| cycle.reach == Reach::Everything && whole_ms(cycle.fill_s) > play_ms);
    cycles
}

/// Rounds up, but not for the last bits of a division.
pub(super) fn whole_ms(seconds: f64) -> u64 {
    (seconds * 1e3 - 1e-6).ceil() as u64
}

pub(super) fn setting(key: &Key, value: i64) -> Setting {
    Setting { key: key.path.to_owned(), value: key.format(value) }
}

/// Whether `metric` is one of the cycle's own, or a column of one.
pub(super) fn follows(metric: &str, cycle: &Cycle) -> bool {
    cycle.metrics.contains(&metric.split('.').next().unwrap_or(metric))
}

fn depends_on(check: &Check, cycle: &Cycle) -> bool {
    let is_in_reach = match cycle.reach {
        // It asks about that period, whatever comes later.
        _ if check.column.has_fixed_period() => false,
        Reach::Everything => true,
        Reach::Latency => check.column.unit == Unit::Nanoseconds,
        Reach::RareLosses => check.limits_rare_losses(),
        Reach::OwnMetrics => false,
    };
    is_in_reach || follows(&check.column.name, cycle)
}

/// Whether `check` can pass wrongly in a run that does not cover `cycle`.
pub(super) fn is_at_risk(check: &Check, cycle: &Cycle) -> bool {
    depends_on(check, cycle) && (!cycle.is_pessimistic || follows(&check.column.name, cycle))
}

/// The setting that a cycle without steady traffic still needs.
pub(super) fn missing_own_length(cycle: &Cycle, load: &Load<'_>) -> Option<Setting> {
    let (key, length) = cycle.own_length?;
    (load.lowest(key) < length as f64).then(|| setting(key, length))
}

/// Whether the scenario has a script. Its times are fixed, so a longer warm-up would hide its entries, and a longer
/// measured time would dilute them.
pub fn has_script(scenario: &Scenario) -> bool {
    !scenario.script.is_empty()
}

/// Whether a miss in any part of a run, including its warm-up, is a miss of the whole run.
pub fn cannot_be_diluted(check: &Check) -> bool {
    let name = check.column.name.as_str();
    check.column.has_fixed_period() || (check.is_absolute() && name != "max" && !UTILISATION.contains(&name))
}

/// The slowest cycle that still fills when the last entry of a script begins, and the warm-up in milliseconds that
/// covers it.
pub fn cycle_after_script(scenario: &Scenario, checks: &[Check]) -> Option<(&'static str, u64)> {
    let mut entries = scenario.script.entries.clone();
    entries.retain(|entry| !matches!(entry.kind.role, Role::Clock));
    let start_us = |entry: &ScriptEntry| entry.values.get("at_us").map_or(0, |draws| draws[0].bounds().1);
    let last_start_ms = entries.iter().map(start_us).max()?.unsigned_abs() / 1_000;
    let load = Load::of(scenario);
    let mut cycles = load.cycles();
    cycles.retain(|cycle| !cycle.is_computed && checks.iter().any(|check| is_at_risk(check, cycle)));
    let slowest = cycles.iter().map(|cycle| (cycle.name, whole_ms(cycle.fill_s))).max_by_key(|(_, ms)| *ms);
    slowest.filter(|(_, fill_ms)| *fill_ms > last_start_ms.max(Lengths::of(&load).warmup_ms))
}

/// The periods that turn each count of several faults or bursts per run into a rate. A longer run must repeat them, or
/// it would lower their rate. A single occurrence has no rate.
pub fn periods(scenario: &Scenario) -> Vec<(&'static Key, i64)> {
    let load = Load::of(scenario);
    let duration_ms = load.value(&TRAFFIC.duration_ms) as i64;
    let whole_ms = duration_ms + load.value(&TRAFFIC.warmup_ms) as i64;
    let mut counts = Series::all(scenario);
    counts.retain(|series| series.period_ms().is_none() && series.is_repeated());
    // The series of a section share one period, so the shorter one of a placed series comes first.
    counts.sort_by_key(|series| !series.is_placed());
    let mut periods: Vec<(&Key, i64)> = Vec::new();
    for series in counts {
        let key = series.period_key();
        if periods.iter().all(|(known, _)| known.path != key.path) {
            periods.push((key, if series.is_placed() { duration_ms } else { whole_ms }));
        }
    }
    periods
}

/// What makes a run long enough.
#[derive(Clone, Default)]
pub struct Lengthening {
    pub settings: Vec<Setting>,
    /// What needs the settings, such as the name of a cycle.
    pub cycles: Vec<&'static str>,
}

/// The shortest measured time in which random messages can show that the required shares hold.
pub fn duration_for_shares_ms(load: &Load<'_>, checks: &[Check]) -> Option<u64> {
    let shares = checks.iter().filter_map(Check::allowed_percent).filter(|percent| *percent > 0.0);
    let messages = samples::needed_messages(shares.reduce(f64::min)?);
    (load.rate_per_s > 0.0).then(|| whole_ms(messages / load.rate_per_s))
}

/// Lengthens the trials of a scenario for each cycle that it can afford, and for its required shares if it
/// `has_random_messages`. `is_fixed` takes the path of a key, and returns whether the user has chosen its value.
pub fn lengthen(
    scenario: &Scenario,
    checks: &[Check],
    has_random_messages: bool,
    is_fixed: impl Fn(&str) -> bool,
) -> Lengthening {
    let load = Load::of(scenario);
    // More time would spread out the faults that are counted per run, and change the meaning of a total. A long
    // warm-up would be a time without the faults that were asked for.
    let mut counts = Series::all(scenario);
    counts.retain(|series| series.period_ms().is_none());
    let keeps_warmup = load.is_log()
        || is_fixed(TRAFFIC.warmup_ms.path)
        || has_script(scenario)
        || checks.iter().any(|check| check.column.has_fixed_period())
        || counts.iter().any(|series| series.is_repeated() || !series.is_placed());
    let keeps_duration = load.is_log()
        || is_fixed(TRAFFIC.duration_ms.path)
        || (has_script(scenario) && !checks.iter().all(cannot_be_diluted))
        || !counts.is_empty()
        || checks.iter().any(Check::depends_on_duration);

    let given = Lengths::of(&load);
    let (mut lengths, mut cycles) = cover_cycles(&load, checks, |mut needed| {
        if has_script(scenario) {
            // The cycles fill while the traffic continues after the script.
            needed.duration_ms = needed.duration_ms.max(needed.warmup_ms - given.warmup_ms);
        }
        Lengths {
            warmup_ms: if keeps_warmup { given.warmup_ms } else { needed.warmup_ms },
            duration_ms: if keeps_duration { given.duration_ms } else { needed.duration_ms },
        }
    });
    if has_random_messages
        && !keeps_duration
        && let Some(needed_ms) = duration_for_shares_ms(&load, checks)
    {
        // A multiple of the measured time still has whole periods.
        let duration_ms = needed_ms.div_ceil(lengths.duration_ms.max(1)).saturating_mul(lengths.duration_ms);
        let longer = Lengths { duration_ms, ..lengths };
        if duration_ms > lengths.duration_ms && longer.is_affordable(&load, MAX_MESSAGES) {
            lengths = longer;
            cycles.push("enough messages for the required share");
        }
    }
    let mut settings = Vec::new();
    for cycle in load.cycles() {
        if let Some(setting) = missing_own_length(&cycle, &load).filter(|setting| !is_fixed(&setting.key)) {
            settings.push(setting);
            cycles.push(cycle.name);
        }
    }
    let drain_ms = mail_drain_ms(&load).min(*TIME.settle_ms.range.end() as f64);
    if drain_ms > load.lowest(&TIME.settle_ms) && !is_fixed(TIME.settle_ms.path) {
        settings.push(setting(&TIME.settle_ms, drain_ms as i64));
        cycles.push("the draining of mail");
    }
    settings.extend(lengths.settings(given));
    Lengthening { settings, cycles }
}

/// How long a node can need to take a full inbox. A run does not wait for that, and counts the mail as undelivered.
fn mail_drain_ms(load: &Load<'_>) -> f64 {
    let value = |path| streams_keys::find(load.scenario(), path).map_or(0.0, |key| load.value(key));
    if value(streams_keys::MAIL_LIFETIME_MS) <= 0.0 {
        return 0.0;
    }
    let mut entries = load.scenario().script.entries.clone();
    entries.retain(|entry| entry.kind.name == "mail-taking");
    let scripted_us =
        entries.iter().filter_map(|entry| Some(entry.values.get("after_us")?[0].bounds().1 as f64));
    let take_ms = scripted_us.fold(value(streams_keys::MAIL_TAKE_AFTER_US), f64::max) / 1e3;
    let pass_interval = if value(streams_keys::RING_SUCCESSORS) > 0.0 {
        streams_keys::RING_MAINTENANCE_MS
    } else {
        streams_keys::MAIL_DRAIN_EVERY_MS
    };
    let protection = load.scenario().protection;
    let custody = protection.vocabulary().keys().find(|key| key.path == "config.custody_entries");
    let Some(custody) = custody else { return 0.0 };
    // Each round fills custody. One more empties it first.
    let rounds = (INBOX_MAILS / load.lowest(custody)).ceil() + 1.0;
    rounds * (take_ms + value(pass_interval))
}

/// The warm-up that repeats a log until the gauges of `checks` have settled, if it is too short for that and longer
/// runs are affordable. A store, for example, grows until its replay windows are full.
pub fn log_warmup_for_gauges(scenario: &Scenario, checks: &[Check]) -> Option<Setting> {
    let play_ms = scenario.log.as_ref()?.length_us / 1_000;
    let load = Load::of(scenario);
    let mut cycles = load.cycles();
    cycles.retain(|cycle| checks.iter().any(|check| follows(&check.column.name, cycle)));
    let needed_ms = cycles.iter().map(|cycle| whole_ms(cycle.fill_s.max(cycle.period_s))).max()?;
    let warmup_ms = needed_ms.saturating_sub(play_ms).min(TRAFFIC.warmup_ms.range.end().unsigned_abs());
    let lengths = Lengths { warmup_ms, duration_ms: play_ms };
    let is_longer = lengths.whole_ms() > Lengths::of(&load).whole_ms();
    // The warm-up is rounded up to whole plays.
    let is_possible =
        play_ms <= TRAFFIC.warmup_ms.range.end().unsigned_abs() && lengths.is_affordable(&load, MAX_MESSAGES);
    (is_longer && is_possible).then(|| setting(&TRAFFIC.warmup_ms, warmup_ms.cast_signed()))
}

/// The shortest lengths that cover each affordable cycle, whatever the user has chosen.
pub fn covering_lengths(load: &Load<'_>, checks: &[Check]) -> Lengths {
    cover_cycles(load, checks, |needed| needed).0
}

/// Raises the lengths of `load` as far as `allow` lets it, and names the cycles for which it did.
fn cover_cycles(
    load: &Load<'_>,
    checks: &[Check],
    allow: impl Fn(Lengths) -> Lengths,
) -> (Lengths, Vec<&'static str>) {
    let mut lengths = Lengths::of(load);
    let mut names = Vec::new();
    for cycle in load.cycles().into_iter().filter(|cycle| !cycle.is_computed) {
        for check in checks.iter().filter(|check| depends_on(check, &cycle)) {
            let mut needed = lengths.covering(&cycle, check, load.scenario());
            let is_at_risk = is_at_risk(check, &cycle);
            if is_at_risk {
                // A part of a period would weigh some phases more than others.
                needed.duration_ms = needed.duration_ms.next_multiple_of(whole_ms(cycle.period_s).max(1));
            }
            needed = allow(needed);
            let max_messages = if is_at_risk { MAX_MESSAGES } else { MAX_MESSAGES_TO_SHARPEN };
            if needed != lengths && needed.is_affordable(load, max_messages) {
                lengths = needed;
                names.push(cycle.name);
            }
        }
    }
    names.dedup();
    (lengths, names)
}
