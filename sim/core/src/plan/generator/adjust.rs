//! Records each setting that generation changes or does not use, so that reports can show it.
//!
//! Each record is an [`Adjustment`] with a *remedy*: advice on which key to change so that the requested
//! value applies. Generators call these methods of [`Draft`] wherever they limit a value.

use super::{Draft, Span};
use crate::plan::keys::example_value;
use crate::plan::keys::properties::Topology;
use crate::plan::series::Series;
use crate::plan::{Adjustment, Dice, Draw, Key, Notation, Scenario, Section};
use std::sync::PoisonError;

/// The remedy for anything that does not fit into the period with faults.
pub const LONGER_CHAOS: &str = "raise time.chaos_ms";

/// The remedy for a fault whose random start leaves too little of that period.
pub(super) const FIT_FAULTS: &str = "set time.fit_faults=1";

/// The remedy for a fault of the measured time that needs an earlier state of the run.
pub(crate) const LONGER_WARMUP: &str = "raise traffic.warmup_ms";

/// The remedy for a delay that is longer than its period.
pub(crate) const DELAY_ENDS_WITH_PERIOD: &str = "a delay ends with its period; raise network.lasts_ms";

/// The remedy for anything that needs more nodes than the scenario has.
pub const MORE_NODES: &str = "raise nodes";

/// What a change does to the load and the faults of a run.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// It may lighten them, for example by cutting, thinning, splitting or stretching. Every method that takes
    /// no `Effect` assumes this.
    Lighter,
    /// It keeps them as they are, or makes them harder.
    Harmless,
}

impl Effect {
    pub(crate) const fn lighter_if(may_lighten: bool) -> Self {
        if may_lighten { Self::Lighter } else { Self::Harmless }
    }
}

/// The value of a distribution that is furthest from zero.
fn largest_magnitude(distribution: &Draw) -> i64 {
    let (min, max) = distribution.bounds();
    if min.unsigned_abs() > max.unsigned_abs() { min } else { max }
}

impl Draft {
    /// Reports that `applied` is used instead of the value that the scenario gives for `key`. Does nothing if
    /// the two are equal or the scenario does not set the key. `remedy` tells the user which key lifts the
    /// limit.
    #[doc(hidden)]
    pub fn report_adjustment<T: TryInto<i64>>(&self, key: &Key, requested: T, applied: T, remedy: &str) {
        if self.scenario.draws.contains_key(key.path) {
            self.report_change(key.path, requested, applied, remedy);
        }
    }

    /// Like [`Draft::report_adjustment`], but also for a default or for a value that no key sets. `subject`
    /// is the path of the key, or the field of the plan.
    #[doc(hidden)]
    pub fn report_change<T: TryInto<i64>>(&self, subject: &str, requested: T, applied: T, remedy: &str) {
        self.report_effect(subject, requested, applied, remedy, Effect::Lighter);
    }

    /// Like [`Draft::report_change`], for a change that may be harmless.
    #[doc(hidden)]
    pub fn report_effect<T: TryInto<i64>>(
        &self,
        subject: &str,
        requested: T,
        applied: T,
        remedy: &str,
        effect: Effect,
    ) {
        let [requested, applied] = [requested, applied].map(|value| value.try_into().unwrap_or(i64::MAX));
        if requested != applied {
            let harmless = effect == Effect::Harmless;
            self.record(Adjustment {
                harmless,
                ..Adjustment::new(subject, requested, Some(applied), remedy)
            });
        }
    }

    /// Adds an adjustment, or merges it with an earlier one that has the same key and remedy.
    pub(super) fn record(&self, adjustment: Adjustment) {
        adjustment.merge_into(&mut self.adjustments.lock().unwrap_or_else(PoisonError::into_inner));
    }

    /// The remedy for a fault that outlasts the period with faults, or the steady traffic in it.
    #[doc(hidden)]
    pub const fn longer_run_remedy(&self) -> &'static str {
        if self.steady.is_some() { "raise traffic.duration_ms" } else { LONGER_CHAOS }
    }

    /// Returns `requested` or `limit`, whichever is lower, and reports if the value was lowered.
    #[doc(hidden)]
    pub fn limit_and_report(&self, key: &Key, requested: u64, limit: u64, remedy: &str) -> u64 {
        self.report_adjustment(key, requested, requested.min(limit), remedy);
        requested.min(limit)
    }

    /// Scales a count from the number of nodes that the scenario was written for to the number in this run.
    /// Reports if that changes the count.
    #[doc(hidden)]
    pub fn scale_to_nodes(&self, key: &Key, count: u64) -> u64 {
        let scaled = self.scenario.for_nodes(count);
        if self.scenario.draws.contains_key(key.path) {
            let remedy = "counts scale with --set nodes; set nodes in the scenario file instead";
            self.report_effect(key.path, count, scaled, remedy, Effect::lighter_if(scaled < count));
        }
        scaled
    }

    /// A span of the period with faults, whose duration in milliseconds is sampled from `key`. Reports if the
    /// span had to be shortened to fit.
    #[doc(hidden)]
    pub fn sample_span(&self, key: &Key, dice: &mut Dice) -> Span {
        let duration_ms = self.roll(key, dice);
        self.report_if_shortened(key, duration_ms, self.span(dice, duration_ms))
    }

    /// Returns `span` unchanged. If it is shorter than the requested `duration_ms`, reports that under `key`.
    #[doc(hidden)]
    pub fn report_if_shortened(&self, key: &Key, duration_ms: u64, span: Span) -> Span {
        let applied_ms = (span.until_us - span.from_us) / 1_000;
        if applied_ms != duration_ms {
            // However long the period is, a random start may be near its end.
            let can_be_fitted = self.steady.is_none()
                && !self.fits_faults()
                && Series::all(&self.scenario).iter().any(|series| series.lasts_by(key));
            let remedy = if can_be_fitted { FIT_FAULTS } else { LONGER_CHAOS };
            self.report_adjustment(key, duration_ms, applied_ms, remedy);
        }
        span
    }

    /// Reports that these keys have no effect, if the scenario changes them from their defaults.
    #[doc(hidden)]
    pub fn report_unused(&self, paths: &[&str], remedy: &str) {
        for key in self.scenario.protection.vocabulary().keys().filter(|key| paths.contains(&key.path)) {
            let distribution = self.scenario.distribution(key);
            let requested = largest_magnitude(&distribution);
            // A number that is set to 0 asks for nothing, so having no effect is what was requested.
            let asks_for_something = requested != 0 || matches!(key.notation, Notation::Words(_));
            if asks_for_something && distribution != Draw::Fixed(key.default) && !self.script.source.uses(key)
            {
                self.record(Adjustment::new(key.path, requested, None, remedy));
            }
        }
    }

    /// Reports the keys at `paths` as unused if all the keys in `any_of` are off. The remedy names every setting that
    /// such a key lacks, so that following it once is enough.
    #[doc(hidden)]
    pub fn check_dependency(&self, paths: &[&str], any_of: &[&str]) {
        if self.missing_enabler(any_of, &[]).is_none() {
            return;
        }
        for key in self.scenario.protection.vocabulary().keys().filter(|key| paths.contains(&key.path)) {
            let mut enablers = Vec::new();
            self.add_enablers_of(key, &mut enablers);
            self.add_enabler(any_of, &mut enablers);
            let settings =
                enablers.iter().map(|enabler| format!("{}={}", enabler.path, example_value(enabler)));
            self.report_unused(&[key.path], &format!("set {}", Vec::from_iter(settings).join(" and ")));
        }
    }

    /// The key to set if all of `any_of` are off, and none of them is `planned` to be set.
    fn missing_enabler(&self, any_of: &[&str], planned: &[&Key]) -> Option<&'static Key> {
        // `any_of` lists the most direct choice first, but may include keys of other protections.
        let find = |path: &&str| self.scenario.protection.vocabulary().keys().find(|key| key.path == *path);
        let enablers = Vec::from_iter(any_of.iter().filter_map(find));
        // A key is off at its minimum, or at 0 if it can be negative.
        let is_off = |key: &&Key| {
            let off_value = (*key.range.start()).max(0);
            largest_magnitude(&self.scenario.distribution(key)) == off_value
                && planned.iter().all(|other| other.path != key.path)
        };
        if enablers.iter().all(is_off) { enablers.first().copied() } else { None }
    }

    fn add_enabler(&self, any_of: &[&str], planned: &mut Vec<&'static Key>) {
        if let Some(enabler) = self.missing_enabler(any_of, planned) {
            planned.push(enabler);
            self.add_enablers_of(enabler, planned);
        }
    }

    fn add_enablers_of(&self, key: &Key, planned: &mut Vec<&'static Key>) {
        for any_of in [key.needs, key.also_needs] {
            self.add_enabler(&Vec::from_iter(any_of.iter().map(|key| key.path)), planned);
        }
        if let Some(kind) = &key.kind {
            self.add_enabler(kind.with, planned);
        }
    }

    /// Reports the keys of these sections whose [`needs`](Key::needs) are not met.
    #[doc(hidden)]
    pub fn check_dependencies(&self, sections: &[Section]) {
        let series = Series::all(&self.scenario);
        for key in sections.iter().flat_map(|section| section.keys) {
            let is_set = self.scenario.draws.contains_key(key.path);
            if !is_set || series.iter().any(|series| series.lasts_by(key)) {
                continue;
            }
            for any_of in [key.needs, key.also_needs].into_iter().filter(|any_of| !any_of.is_empty()) {
                self.check_dependency(&[key.path], &Vec::from_iter(any_of.iter().map(|key| key.path)));
            }
        }
    }

    /// Reports every key of a section, including those that extend it, if all the keys in `any_of` are off.
    #[doc(hidden)]
    pub fn check_section_dependency(&self, section_name: &str, any_of: &[&str]) {
        let mut paths: Vec<&str> = self.scenario.draws.keys().copied().collect();
        paths.retain(|path| path.split_once('.').is_some_and(|(name, _)| name == section_name));
        self.check_dependency(&paths, any_of);
    }

    /// Reports the keys of these sections that need hubs, if there are none.
    #[doc(hidden)]
    pub fn check_hubs(&self, sections: &[Section]) {
        if self.hubs.is_empty() {
            self.report_unused_for(Topology::Hubs, sections, "set links.hubs=1, and use no ring");
        }
    }

    /// Reports the keys of these sections that need `topology`, which this plan does not have.
    #[doc(hidden)]
    pub fn report_unused_for(&self, topology: Topology, sections: &[Section], remedy: &str) {
        let unused = sections.iter().flat_map(|section| section.keys).filter(|key| key.topology == topology);
        self.report_unused(&Vec::from_iter(unused.map(|key| key.path)), remedy);
    }

    /// Reports fault keys whose dependencies are not met. A key that sets the amount of a fault has a `kind`,
    /// and `kind.with` lists other keys, of which one must be enabled for the fault to occur.
    pub(super) fn check_kind_dependencies(&self) {
        for key in self.scenario.protection.vocabulary().keys() {
            if let Some(kind) = &key.kind
                && !kind.with.is_empty()
            {
                self.check_dependency(&[key.path], kind.with);
            }
        }
    }

    /// Reports the user's settings that the protection has overridden. `Protection::scenario` may adapt the
    /// scenario for each seed: `requested` is the scenario before that step, and `self.scenario` after it.
    pub(super) fn report_replaced_keys(&self, requested: &Scenario) {
        let protection = requested.protection;
        for key in protection.vocabulary().keys() {
            if let Some(distribution) = requested.draws.get(key.path) {
                let applied = largest_magnitude(&self.scenario.distribution(key));
                self.report_change(
                    key.path,
                    largest_magnitude(distribution),
                    applied,
                    protection.scenario_remedy(),
                );
            }
        }
    }
}
