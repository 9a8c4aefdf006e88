//! The optional part of the disk model: queues, merged flushes, latencies, the allocation unit, garbage in
//! appends and page eviction.
//!
//! A zero disables a setting. With all of them zero, timing depends on [`DiskLatency`] alone and the plan
//! omits the model.

use super::check::{MAX_WAIT_NS, ensure, ensure_in_range};
use super::stalls::Stalls;
use super::{DiskLatency, Plan, PlanError, is_default};
use serde::{Deserialize, Serialize};
use std::num::{NonZeroU32, NonZeroUsize};

/// Quantiles are integers from 0 to this value, so the median is 500,000.
pub(crate) const QUANTILES: u64 = 1_000_000;

/// The settings of a node's disk. `generator::disk_model` samples them from the keys of `[machines]`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DiskModel {
    /// The number of operations other than flushes that are served at once; 0 is unlimited.
    pub(crate) queue_depth: u32,
    /// The number of flushes that are served at once.
    pub(crate) flush_depth: u32,
    /// Whether all waiting file flushes are served as one, and likewise all waiting directory flushes.
    pub(crate) merge_flushes: bool,
    /// The time that each further flush adds to a merged flush.
    pub(crate) merged_flush_ns: u64,
    /// The time to create a file.
    pub(crate) create_ns: u64,
    /// The time to rename a file.
    pub(crate) rename_ns: u64,
    /// The time to rename a file over an existing one.
    pub(crate) replace_ns: u64,
    /// The time that each created, renamed or removed file adds to the next directory flush.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) flush_name_ns: u64,
    /// The latency distribution of a file flush.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) flush: Percentiles,
    /// The latency distribution of a directory flush.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) flush_directory: Percentiles,
    /// The time of a flush of data alone (fdatasync), per 1,000 of that of a full flush, if they differ.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) flush_data_per_mille: Option<NonZeroU32>,
    /// Whether a power failure can leave random bytes in an unflushed append.
    #[serde(skip_serializing_if = "is_default")]
    pub garbage_appends: bool,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) evict_failed_pages: Eviction,
    /// The number of record files that a store reads or writes at once, if not the engine's default.
    #[serde(skip_serializing_if = "is_default")]
    pub concurrent_files: Option<NonZeroUsize>,
    /// The share of injected errors that are followed by another one, per 1,000.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) second_error_per_mille: u32,
    /// Whether that error can also strike the next read of a store's note.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) second_error_at_note: bool,
    /// The unit in which space is allocated to a file, if not one sector.
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) block_bytes: Option<NonZeroU32>,
    #[serde(skip_serializing_if = "is_default")]
    pub(crate) stalls: Stalls,
}

/// When the pages of a failed flush leave the page cache.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Eviction {
    #[default]
    Never,
    AtRestart,
    Immediately,
}

impl Eviction {
    /// Indexed by the value of the scenario key, like [`Self::NAMES`].
    pub const ALL: [Self; 3] = [Self::Never, Self::AtRestart, Self::Immediately];
    pub const NAMES: &[&str] = &["never", "at-restart", "immediately"];
}

impl DiskModel {
    /// The number of flushes served at once; 0 is unlimited. Only flushes that wait can merge, so merging
    /// implies a limit.
    pub fn concurrent_flushes(&self) -> u32 {
        if self.merge_flushes { self.flush_depth.max(1) } else { self.flush_depth }
    }

    pub(super) fn check(&self, latency: &DiskLatency) -> Result<(), PlanError> {
        for (field, ns) in [
            ("merged_flush_ns", self.merged_flush_ns),
            ("create_ns", self.create_ns),
            ("rename_ns", self.rename_ns),
            ("replace_ns", self.replace_ns),
            ("flush_name_ns", self.flush_name_ns),
        ] {
            ensure_in_range(format_args!("disk model, {field}"), ns, 0, MAX_WAIT_NS)?;
        }
        ensure_in_range("disk model, second_error_per_mille", self.second_error_per_mille.into(), 0, 1_000)?;
        let flush_data_per_mille = self.flush_data_per_mille.map_or(0, NonZeroU32::get);
        ensure_in_range("disk model, flush_data_per_mille", flush_data_per_mille.into(), 0, 1_000)?;
        self.stalls.check()?;
        self.flush.check("flush", latency.flush_ns)?;
        self.flush_directory.check("flush_directory", latency.flush_directory_ns)
    }
}

/// A latency distribution. Its minimum is the corresponding field of [`DiskLatency`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct Percentiles {
    pub p50_ns: u64,
    pub p95_ns: u64,
    pub p99_ns: u64,
    pub max_ns: u64,
}

/// One point of a latency distribution.
struct Percentile {
    /// Its name in keys and fields, such as `p95`.
    label: &'static str,
    /// Out of [`QUANTILES`].
    quantile: u64,
    latency_ns: u64,
}

impl Percentiles {
    /// The percentiles that are set, in ascending order.
    fn points(&self) -> impl Iterator<Item = Percentile> {
        let points = [
            Percentile { label: "p50", quantile: QUANTILES * 50 / 100, latency_ns: self.p50_ns },
            Percentile { label: "p95", quantile: QUANTILES * 95 / 100, latency_ns: self.p95_ns },
            Percentile { label: "p99", quantile: QUANTILES * 99 / 100, latency_ns: self.p99_ns },
            Percentile { label: "max", quantile: QUANTILES, latency_ns: self.max_ns },
        ];
        points.into_iter().filter(|point| point.latency_ns > 0)
    }

    /// The highest latency, or `None` if no percentile is set.
    pub fn highest_ns(&self) -> Option<u64> {
        self.points().map(|point| point.latency_ns).max()
    }

    /// The latency at `quantile`, which is out of [`QUANTILES`]. `minimum_ns` is the latency at quantile 0.
    ///
    /// The reciprocal of the latency is interpolated linearly, which gives a Pareto tail. Interpolating the
    /// latency itself would let one outlying maximum dominate the mean.
    pub fn latency_ns(&self, minimum_ns: u64, quantile: u64) -> u64 {
        let mut low_quantile = 0;
        let mut low_ns = minimum_ns.max(1);
        for Percentile { quantile: high_quantile, latency_ns: high_ns, .. } in self.points() {
            if quantile <= high_quantile {
                // The harmonic mean of the two latencies, each weighted by how close `quantile` is to it.
                let high_weight = u128::from(quantile - low_quantile);
                let low_weight = u128::from(high_quantile - quantile);
                let numerator = u128::from(low_ns) * u128::from(high_ns) * (high_weight + low_weight);
                let denominator = u128::from(high_ns) * low_weight + u128::from(low_ns) * high_weight;
                let ns = numerator / denominator;
                return u64::try_from(ns).expect("the result is between the two percentiles");
            }
            low_quantile = high_quantile;
            low_ns = high_ns;
        }
        // The quantile is above every percentile that is set, so the highest one applies.
        low_ns
    }

    /// Checks that no percentile is too high or below the previous one. `operation` is the name used in
    /// errors.
    fn check(&self, operation: &str, minimum_ns: u64) -> Result<(), PlanError> {
        let mut previous_key = format!("machines.{operation}_us");
        let mut previous_ns = minimum_ns;
        for Percentile { label, latency_ns: ns, .. } in self.points() {
            let key = format!("machines.{operation}_{label}_us");
            ensure_in_range(format_args!("disk model, {operation}.{label}_ns"), ns, 0, MAX_WAIT_NS)?;
            let problem = format!("{key} ({}) is below {previous_key} ({})", ns / 1_000, previous_ns / 1_000);
            ensure(ns >= previous_ns, "disk model", problem)?;
            previous_key = key;
            previous_ns = ns;
        }
        Ok(())
    }
}

impl Plan {
    /// For the settings that all nodes share. The speeds of a node are those of its [`machine`](Self::machine).
    #[doc(hidden)]
    pub fn disk_model(&self) -> Option<&DiskModel> {
        self.disk_model.as_ref()
    }
}
