//! Records each setting that generation changes or does not use, so that reports can show it.

use super::{Draft, Span};
use crate::plan::{Adjustment, Dice, Draw, Key, Scenario};
use std::sync::PoisonError;

/// The remedy for anything that does not fit into the period with faults.
pub(crate) const LONGER_CHAOS: &str = "raise time.chaos_ms";

/// The remedy for anything that needs more nodes than the scenario has.
pub(crate) const MORE_NODES: &str = "raise nodes";

/// Keys that have an effect only if one of some other keys is above its minimum.
pub(crate) struct Dependency {
    /// Key paths. A path that ends with `*` is a prefix.
    pub keys: &'static [&'static str],
    pub any_of: &'static [&'static str],
}

fn matches(patterns: &[&str], key: &Key) -> bool {
    patterns.iter().any(|pattern| match pattern.strip_suffix('*') {
        Some(prefix) => key.path.starts_with(prefix),
        None => key.path == *pattern,
    })
}

fn largest_magnitude(draw: &Draw) -> i64 {
    let (least, most) = draw.bounds();
    if least.unsigned_abs() > most.unsigned_abs() { least } else { most }
}

impl Draft {
    /// Reports that `applied` is used instead of the value that the scenario gives for `key`. Does nothing if the two are
    /// equal or the scenario does not set the key. `remedy` tells the user which key lifts the limit.
    pub fn adjusted<T: TryInto<i64>>(&self, key: &Key, requested: T, applied: T, remedy: &str) {
        if self.scenario.draws.contains_key(key.path) {
            self.changed(key.path, requested, applied, remedy);
        }
    }

    /// Like [`Draft::adjusted`], but also for a default or for a value that no key sets.
    pub(crate) fn changed<T: TryInto<i64>>(&self, subject: &str, requested: T, applied: T, remedy: &str) {
        let [requested, applied] = [requested, applied].map(|value| value.try_into().unwrap_or(i64::MAX));
        if requested != applied {
            self.record(Adjustment::new(subject, requested, Some(applied), remedy));
        }
    }

    pub(super) fn record(&self, adjustment: Adjustment) {
        adjustment.merge_into(&mut self.adjustments.lock().unwrap_or_else(PoisonError::into_inner));
    }

    /// Returns `requested` or `limit`, whichever is lower, and reports a cut.
    pub(crate) fn at_most(&self, key: &Key, requested: u64, limit: u64, remedy: &str) -> u64 {
        self.adjusted(key, requested, requested.min(limit), remedy);
        requested.min(limit)
    }

    /// Scales a count to the number of nodes, and reports a change.
    pub(crate) fn scaled(&self, key: &Key, count: u64) -> u64 {
        let scaled = self.scenario.for_nodes(count);
        self.adjusted(
            key,
            count,
            scaled,
            "counts scale with --set nodes; set nodes in the scenario file instead",
        );
        scaled
    }

    /// A span whose duration in milliseconds is sampled from `key`.
    pub(crate) fn span_of(&self, key: &Key, dice: &mut Dice) -> Span {
        let lasts_ms = self.roll(key, dice);
        self.reported(key, lasts_ms, self.span(dice, lasts_ms))
    }

    /// Returns `span`, and reports if it is shorter than `lasts_ms`.
    pub(crate) fn reported(&self, key: &Key, lasts_ms: u64, span: Span) -> Span {
        self.adjusted(key, lasts_ms, (span.until_us - span.from_us) / 1_000, LONGER_CHAOS);
        span
    }

    /// Reports that these keys have no effect, if the scenario changes them from their defaults.
    pub(crate) fn unused(&self, keys: &[&str], remedy: &str) {
        for key in self.scenario.protection.vocabulary().keys().filter(|key| matches(keys, key)) {
            let draw = self.scenario.draw(key);
            let requested = largest_magnitude(&draw);
            // A request for none of something is met by leaving it out.
            if requested != 0 && draw != Draw::Fixed(key.default) {
                self.record(Adjustment::new(key.path, requested, None, remedy));
            }
        }
    }

    fn requires(&self, keys: &[&str], any_of: &[&str]) {
        let vocabulary = self.scenario.protection.vocabulary();
        let enablers: Vec<&Key> = vocabulary.keys().filter(|key| matches(any_of, key)).collect();
        let is_off = |key: &&Key| largest_magnitude(&self.scenario.draw(key)) == (*key.range.start()).max(0);
        // One key is enough for a remedy, and the first is the most direct.
        let first = any_of.iter().find(|path| enablers.iter().any(|key| key.path == **path));
        if let Some(first) = first
            && enablers.iter().all(is_off)
        {
            self.unused(keys, &format!("set {first}"));
        }
    }

    /// Reports keys whose dependencies are not met.
    pub(crate) fn check_dependencies(&self, dependencies: &[Dependency]) {
        for Dependency { keys, any_of } in dependencies {
            self.requires(keys, any_of);
        }
    }

    /// Reports unmet dependencies that fault kinds declare with their keys.
    pub(super) fn check_kinds(&self) {
        for key in self.scenario.protection.vocabulary().keys() {
            if let Some(kind) = key.kind.as_ref().filter(|kind| !kind.with.is_empty()) {
                self.requires(&[key.path], kind.with);
            }
        }
    }

    /// Reports keys that the protection has replaced for this seed.
    pub(super) fn compare_with(&self, requested: &Scenario) {
        let protection = requested.protection;
        for key in protection.vocabulary().keys() {
            if let Some(draw) = requested.draws.get(key.path) {
                let applied = largest_magnitude(&self.scenario.draw(key));
                self.changed(key.path, largest_magnitude(draw), applied, protection.scenario_remedy());
            }
        }
    }
}
