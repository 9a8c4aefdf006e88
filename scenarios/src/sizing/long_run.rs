//! Stretches a trial into the *long run*, which tests an answer for long enough to meet cycles that its
//! protection does not state.

use super::confirmation::{has_flat_traffic, settings_for};
use super::experiment::{key_of, max_value};
use crate::input::scenario_file::Setting;
use crate::input::steady_state::{self, Lengths, periods};
use crate::input::streams_keys;
use crate::requirements::requirement::Check;
use groundhog_core::plan::cycles::Load;
use groundhog_core::plan::keys::TRAFFIC;
use groundhog_core::plan::series::{Series, fitted_duration_us};
use groundhog_sim::plan::{Draw, Key, Scenario};

/// The default for `--long-run`.
const MESSAGES: u64 = 50_000;

/// The same for an external program, whose messages cost about 25 times as much.
const EXTERNAL_MESSAGES: u64 = 2_000;

/// A long run has at least the length of this many trials.
pub const TRIAL_LENGTHS: f64 = 3.0;

/// Poisson arrivals can fall short of their mean, and a closed loop of its measured rate.
const SPARE_FACTOR: f64 = 1.02;

/// The part of a long run that is left to cycles which no protection has stated.
const WARMUP_SHARE: f64 = 1.0 / 3.0;

/// A fault costs as much as many messages, so a long run ends after this many faults and bursts.
const MAX_OCCURRENCES: f64 = 4_000.0;

/// The same for replays, each of which costs one message.
const MAX_REPLAYS: f64 = MESSAGES as f64;

/// Four weeks. The delegation of a streams node expires after 30 days, and a scenario need not renew it.
const MAX_LENGTH_MS: f64 = 28.0 * 86_400_000.0;

/// The number of messages that a long run aims for. `given` is the value of `--long-run`.
pub fn messages(scenario: &Scenario, given: Option<u64>) -> u64 {
    let is_external = key_of(scenario, "exec.cpu_us").is_some();
    given.unwrap_or(if is_external { EXTERNAL_MESSAGES } else { MESSAGES })
}

/// The length of a stretched trial.
#[derive(Clone, Copy)]
pub enum Length {
    /// This multiple of the long run, but at least the length of a confirmation.
    LongRuns(f64),
    /// This multiple of the trial's measured time, after the trial's own warm-up.
    MeasuredTimes(u64),
}

/// How to stretch the trial of one value.
pub struct Stretch<'a> {
    pub trial: &'a Scenario,
    pub checks: &'a [Check],
    /// The number of messages to aim for.
    pub messages: u64,
    /// The messages per second that a similar trial offered, with its bursts.
    pub offered_per_s: f64,
}

/// A stretched trial.
pub struct Stretched {
    pub settings: Vec<Setting>,
    /// How many times as long as the trial it is.
    pub factor: f64,
}

impl Stretch<'_> {
    /// Whether the trial is so large that a long run is not much longer than a confirmation.
    pub fn is_large(&self) -> bool {
        let load = self.load(self.trial);
        TRIAL_LENGTHS * Lengths::of(&load).whole_ms() * load.rate_per_s / 1e3 >= self.messages as f64
    }

    /// `None` if the scenario has no length to raise, or the `fixed` settings include it.
    pub fn to(&self, length: Length, fixed: &[Setting]) -> Option<Stretched> {
        let is_free = |key: &Key| fixed.iter().all(|setting| setting.key != key.path);
        let mut values = Vec::new();
        let mut factor = match length {
            Length::LongRuns(scale) => (TRIAL_LENGTHS * scale).max(2.0),
            Length::MeasuredTimes(times) => times as f64,
        };
        if max_value(self.trial, streams_keys::MAIL_LOST_PER_DAY) > 0
            && let Some(days_key) = streams_keys::find(self.trial, streams_keys::MAIL_LOST_FOR_DAYS)
            && is_free(days_key)
        {
            let days = max_value(self.trial, days_key.path) as f64 * factor;
            values.push((days_key, days.ceil() as i64));
        }
        if has_flat_traffic(self.trial) && is_free(&TRAFFIC.duration_ms) {
            let before = Lengths::of(&Load::of(self.trial));
            let after = match length {
                Length::LongRuns(scale) => self.lengths(scale),
                Length::MeasuredTimes(times) => Lengths { duration_ms: times * before.duration_ms, ..before },
            };
            let duration_factor = after.duration_ms as f64 / before.duration_ms as f64;
            factor = duration_factor.max(after.whole_ms() / before.whole_ms());
            values.push((&TRAFFIC.duration_ms, after.duration_ms.cast_signed()));
            values.push((&TRAFFIC.warmup_ms, after.warmup_ms.cast_signed()));
            values.extend(periods(self.trial));
        }
        (!values.is_empty()).then(|| Stretched { settings: settings_for(values, fixed), factor })
    }

    /// The load of `scenario`, with the messages of repeated bursts or of a closed loop.
    fn load<'s>(&self, scenario: &'s Scenario) -> Load<'s> {
        let mut load = Load::of(scenario);
        if load.rate_per_s <= 0.0 || Series::all(scenario).iter().any(Series::is_repeated) {
            load.rate_per_s = load.rate_per_s.max(self.offered_per_s);
        }
        load
    }

    fn lengths(&self, scale: f64) -> Lengths {
        let trial = Lengths::of(&Load::of(self.trial));
        let mut scenario = self.trial.clone();
        for (key, period_ms) in periods(self.trial) {
            scenario.draws.insert(key.path, Draw::Fixed(period_ms));
        }
        let load = self.load(&scenario);
        let series = Series::all(&scenario);
        let limit = |series: &Series<'_>| if series.is_replay() { MAX_REPLAYS } else { MAX_OCCURRENCES };
        let limit_share_per_ms: f64 = series.iter().map(|series| series.per_ms() / limit(series)).sum();
        let for_messages_ms = SPARE_FACTOR * 1e3 * self.messages as f64 / load.rate_per_s;
        let for_cycles = steady_state::covering_lengths(&load, self.checks);
        // A scripted crash can make a cycle start again.
        let script_ms = if steady_state::has_script(self.trial) { trial.whole_ms() } else { 0.0 };
        let wanted_ms =
            for_messages_ms.max(script_ms + for_cycles.whole_ms()).max(TRIAL_LENGTHS * trial.whole_ms());
        let mut longest_ms = MAX_LENGTH_MS;
        if limit_share_per_ms > 0.0 {
            let affordable_ms = limit_share_per_ms.recip().max(TRIAL_LENGTHS * trial.whole_ms());
            longest_ms = longest_ms.min(affordable_ms);
        }
        let whole_ms = (wanted_ms * scale).min(longest_ms).max(2.0 * trial.whole_ms());

        let covered_share = (whole_ms / wanted_ms).min(1.0);
        let mut warmup_ms = (for_cycles.warmup_ms as f64 * covered_share).max(trial.warmup_ms as f64);
        // A fresh node would dilute a share. A single fault comes early in the measured time, and should meet the
        // steady state too.
        let has_single_fault = series.iter().any(|series| series.is_placed() && !series.is_repeated());
        if has_single_fault || !self.checks.iter().all(Check::is_worst_case) {
            let spare_ms = whole_ms - for_cycles.duration_ms as f64 * covered_share;
            warmup_ms = warmup_ms.max(spare_ms.min(whole_ms * WARMUP_SHARE));
        }
        let warmup_ms = whole_seconds_ms(warmup_ms.min(*TRAFFIC.warmup_ms.range.end() as f64));
        let duration_ms = whole_seconds_ms(whole_ms - warmup_ms as f64).max(trial.duration_ms);
        let duration_ms = duration_ms.max((for_cycles.duration_ms as f64 * covered_share) as u64);
        Lengths { warmup_ms, duration_ms: fitted_duration_us(&scenario, duration_ms * 1_000) / 1_000 }
    }
}

/// Rounds a time of more than ten seconds up to whole seconds, for settings that are easy to read.
fn whole_seconds_ms(ms: f64) -> u64 {
    let ms = ms.ceil() as u64;
    if ms > 10_000 { ms.next_multiple_of(1_000) } else { ms }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::input::scenario_file;

    #[test]
    fn replays_shorten_a_long_run_no_more_than_messages_do() {
        let text = "format = 1\nname = 'test'\nprotection = 'guard'\nnodes = 2\n\
                    traffic = { senders = 1, rate_per_s = 2, warmup_ms = 0, duration_ms = 60000 }\n\
                    load = { bursts = 0, replays = 1000 }";
        let trial = scenario_file::read("test.toml", text, &[]).unwrap();
        let stretch = Stretch { trial: &trial, checks: &[], messages: MESSAGES, offered_per_s: 2.0 };
        let Stretched { settings, factor } = stretch.to(Length::LongRuns(1.0), &[]).unwrap();
        assert_eq!(factor.round() as u64, 50);
        scenario_file::read("test.toml", text, &settings).unwrap();
    }
}
