//! Keeps the clock errors of a plan within the scenario's tolerance.
//!
//! A scenario may set a *tolerance*: the largest difference between two clocks that it wants to test. Each
//! node then has an *allowance* of half the tolerance. Every clock error uses up part of it. An error that
//! exceeds the rest is reduced, and the reduction is reported to the user.

use crate::plan::{Draft, Key};
use crate::units::{MAX_DRIFT_PPM, NodeId};

/// The part of each allowance that is left unused, to absorb rounding: wall clocks count whole milliseconds,
/// which can also delay a correction.
pub(super) const MARGIN_MS: i64 = 5;

/// A rate error of 1 ppm adds up to 1 ms in this many microseconds.
const US_PER_MS_AT_1_PPM: u64 = 1_000_000_000;

/// The clock error that each node may still be given.
pub(super) struct Allowance {
    /// Indexed by node.
    left_ms: Vec<i64>,
    /// The advice that is reported with a reduced error.
    remedy: String,
}

impl Allowance {
    pub(super) fn new(draft: &Draft) -> Self {
        let node_count = draft.scenario.nodes as usize + draft.more.len();
        let mut keys = draft.scenario.protection.vocabulary().keys();
        let key = keys.find(|key| key.is_clock_tolerance() && draft.scenario.draws.contains_key(key.path));
        let Some((key, tolerance_ms)) = key.zip(draft.config.common().clock_tolerance_ms) else {
            return Self { left_ms: vec![i64::MAX; node_count], remedy: String::new() };
        };
        let per_node_ms = (tolerance_ms.cast_signed() / 2 - MARGIN_MS).max(0);
        Self {
            left_ms: vec![per_node_ms; node_count],
            remedy: format!(
                "raise {} above twice the sum of a node's clock errors, or leave it out",
                key.path
            ),
        }
    }

    /// Gives `node`, which the plan adds as a copy of `original`, the allowance that `original` has left. The
    /// copy starts with the same clock errors.
    pub(super) fn copy_from(&mut self, original: NodeId, node: NodeId) {
        self.left_ms[node.index()] = self.left_ms[original.index()];
    }

    /// Takes as much of `wanted_ms` as the node has left, and returns that amount. Reports a reduction under
    /// `key`.
    pub(super) fn take(&mut self, draft: &Draft, key: &Key, node: NodeId, wanted_ms: i64) -> i64 {
        let left_ms = &mut self.left_ms[node.index()];
        let granted_ms = wanted_ms.clamp(-*left_ms, *left_ms);
        *left_ms -= granted_ms.abs();
        draft.report_change(key.path, wanted_ms, granted_ms, &self.remedy);
        granted_ms
    }

    /// Like [`Self::take`], for a rate error that accumulates over `duration_us`.
    pub(super) fn take_drift(
        &mut self,
        draft: &Draft,
        key: &Key,
        node: NodeId,
        wanted_ppm: i64,
        duration_us: u64,
    ) -> i32 {
        // Swarm can multiply a legal value beyond what a clock supports.
        let wanted_ppm = i128::from(wanted_ppm.clamp(-MAX_DRIFT_PPM, MAX_DRIFT_PPM));
        let left_ms = &mut self.left_ms[node.index()];
        let duration_us = i128::from(duration_us.max(1));
        let max_ppm = i128::from(*left_ms) * i128::from(US_PER_MS_AT_1_PPM) / duration_us;
        let ppm = wanted_ppm.clamp(-max_ppm, max_ppm);
        let used_ms = (ppm.abs() * duration_us).unsigned_abs().div_ceil(u128::from(US_PER_MS_AT_1_PPM));
        *left_ms = left_ms.saturating_sub(i64::try_from(used_ms).unwrap_or(i64::MAX)).max(0);
        draft.report_change(key.path, wanted_ppm, ppm, &self.remedy);
        i32::try_from(ppm).expect("the key's range fits")
    }
}
