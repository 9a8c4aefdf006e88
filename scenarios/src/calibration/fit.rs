//! Derives the keys of the disk model from the samples of the measurement.
//!
//! Most keys of `[machines]` are the median time of one operation. Those that cannot be timed directly are
//! fitted: the measurement runs again on a simulated disk, and the key is adjusted until the simulated time matches
//! the real one.

use super::measurement::{
    BatchTimes, DiskMeasurement, DiskSamples, LONG_WRITE_BLOCKS, NAMES_PER_BATCH, NAMES_PER_COMMIT,
};
use super::{MachineProfile, Result, SimulatedMachine, percentile_of};
use groundhog_engine::store::CONCURRENT_FILES;
use std::sync::Arc;

/// The seed of every simulated measurement. It is arbitrary.
const SEED: u64 = 0;

/// The values of `flush_depth` that are tried.
const FLUSH_DEPTHS: [u64; 6] = [1, 2, 4, 8, 16, 32];

/// The upper end of the range of `machines.merged_flush_us`.
const MAX_MERGED_FLUSH_US: u64 = 1_000_000;

/// The disk keys of `[machines]` that reproduce `samples`.
pub(super) fn disk_profile(samples: &DiskSamples) -> Result<MachineProfile> {
    let create_ns = median(&samples.create_ns);
    // A write is always timed with its flush, so the time per block comes from writes of two lengths.
    let extra_ns = median(&samples.long_overwrite_ns).saturating_sub(median(&samples.short_overwrite_ns));
    let write_ns = extra_ns / (LONG_WRITE_BLOCKS as u64 - 1);
    let rename_ns = median_of_batches(samples, |batch| batch.rename_ns);
    let mut profile = MachineProfile::default();
    profile.set("disk_jitter_per_mille", 0);
    profile.set_us("metadata_us", median(&samples.open_ns));
    profile.set_us("create_us", create_ns);
    profile.set_us("transfer_us", write_ns);
    profile.set_us("rename_us", rename_ns);
    profile.set("queue_depth", queue_depth(create_ns, samples));

    // The measurement times each flush together with the operations that it makes durable: a create and a write, or
    // a rename. Subtracting their usual times leaves the time of the flush. If those operations were slowed
    // down by the previous flush, the delay counts as flush time too, which is right because it occurs once
    // per flush.
    let flush_ns = subtract_from_each(&samples.durable_write_ns, create_ns + write_ns);
    let flush_directory_ns = subtract_from_each(&samples.durable_rename_ns, rename_ns);
    // The fits run with the median flush times. Percentiles replace those at the end.
    let mut profile = with_flush_queue(profile, median(&flush_ns), samples)?;
    profile.set_us("flush_directory_us", median(&flush_directory_ns));

    let flush_data_ns = mean(&samples.short_overwrite_ns).saturating_sub(write_ns);
    profile.set("flush_data_per_mille", (1_000 * flush_data_ns / mean(&flush_ns).max(1)).clamp(1, 1_000));

    // The disk model charges a directory flush a fixed time, plus a time for each changed name. The samples
    // include the names of one commit, so subtract those to get the fixed time.
    let name_us = flush_name_us(&profile, samples)?;
    profile.set("flush_name_us", name_us);
    let fixed_flush_directory_ns =
        subtract_from_each(&flush_directory_ns, NAMES_PER_COMMIT * name_us * 1_000);
    set_percentiles(&mut profile, "flush", &flush_ns);
    set_percentiles(&mut profile, "flush_directory", &fixed_flush_directory_ns);

    // So far, a replacement takes as long as any other rename. It gets all the time that is missing.
    let replace_ns = (rename_ns + median(&samples.replace_ns)).saturating_sub(simulate_replace_ns(&profile)?);
    profile.set_us("replace_us", replace_ns);
    Ok(profile)
}

fn simulate_replace_ns(profile: &MachineProfile) -> Result<u64> {
    /// Enough to average over the percentiles of the flushes.
    const BATCHES: u32 = 16;
    SimulatedMachine::new(&profile.settings())?.run(SEED, &Arc::default(), |host, directory| async move {
        Ok(DiskMeasurement::new(host, directory).replace(BATCHES).await?)
    })
}

/// The factor by which concurrency speeds up creates, rounded to the nearest integer.
fn queue_depth(serial_create_ns: u64, samples: &DiskSamples) -> u64 {
    let concurrent_ns = median_of_batches(samples, |batch| batch.concurrent_create_ns).max(1);
    let speedup = (serial_create_ns + concurrent_ns / 2) / concurrent_ns;
    speedup.clamp(1, CONCURRENT_FILES as u64)
}

/// Sets the keys for the minimum, three percentiles and the maximum of the latency of `operation`.
fn set_percentiles(profile: &mut MachineProfile, operation: &str, latencies_ns: &[u64]) {
    for (suffix, percent) in [("us", 0), ("p50_us", 50), ("p95_us", 95), ("p99_us", 99), ("max_us", 100)] {
        profile.set_us(&format!("{operation}_{suffix}"), percentile_of(latencies_ns, percent));
    }
}

/// The cost per changed name with which a batch takes as long on the simulated disk as it took on the real
/// one.
///
/// This uses the mean time of the real batches instead of the median, because slow batches lower throughput
/// too.
fn flush_name_us(profile: &MachineProfile, samples: &DiskSamples) -> Result<u64> {
    let machine = SimulatedMachine::new(&profile.settings())?;
    let stop_flag = Arc::default();
    let simulated = machine.run(SEED, &stop_flag, |host, directory| async move {
        Ok(DiskMeasurement::new(host, directory).batch().await?)
    })?;
    let measured_ns =
        samples.batches.iter().map(|batch| batch.total_ns).sum::<u64>() / samples.batches.len() as u64;
    // `profile` has no cost per name yet. Its directory flush was timed in single commits, so the simulated
    // batch pays only for the names of one commit. The real batch is slower by the cost of its other names.
    let extra_names = NAMES_PER_BATCH - NAMES_PER_COMMIT;
    let name_ns = measured_ns.saturating_sub(simulated.total_ns) / extra_names;
    // Round to the nearest microsecond.
    Ok((name_ns + 500) / 1_000)
}

/// Adds the flush queue with which the measurement takes as long on the simulated disk as it took on the real one.
///
/// A disk runs up to `flush_depth` flushes at once, and can merge those that wait. Neither can be observed
/// directly. For each depth, `merged_flush_us` is fitted to the sustained writes. The depth with the least
/// error over bursts and sustained writes is then chosen.
fn with_flush_queue(
    mut profile: MachineProfile,
    median_flush_ns: u64,
    samples: &DiskSamples,
) -> Result<MachineProfile> {
    let burst_ns = median(&samples.burst_ns);
    // The durable writes of a batch keep the disk busy, so they give the sustained time.
    let sustained_ns = median_of_batches(samples, |batch| batch.durable_write_ns);
    profile.set_us("flush_us", median_flush_ns);
    profile.set("merge_flushes", 1);
    let mut candidates = Vec::new();
    for depth in FLUSH_DEPTHS {
        profile.set("flush_depth", depth);
        fit_merged_flush_us(&mut profile, depth, sustained_ns)?;
        let simulated = simulate_concurrent_writes(&profile)?;
        let error = error_per_mille(simulated.burst_ns, burst_ns)
            + error_per_mille(simulated.sustained_ns, sustained_ns);
        candidates.push((error, profile.clone()));
    }
    let (_, best) = candidates.into_iter().min_by_key(|(error, _)| *error).expect("there are several depths");
    Ok(best)
}

/// Sets `merged_flush_us` so that a sustained write takes `measured_ns` on the simulated disk, whose
/// `flush_depth` is `depth`. The value is found by bisection, to within 1 %.
fn fit_merged_flush_us(profile: &mut MachineProfile, depth: u64, measured_ns: u64) -> Result<()> {
    let mut low_us = 0;
    // A busy disk serves `depth` merged flushes at once, so the key adds about `merged_flush_us / depth` to
    // each write. At this upper bound, that alone is twice the measured time.
    let mut high_us = (2 * depth * measured_ns / 1_000).min(MAX_MERGED_FLUSH_US);
    while high_us - low_us > high_us / 100 {
        let middle_us = low_us.midpoint(high_us);
        profile.set("merged_flush_us", middle_us);
        if simulate_concurrent_writes(profile)?.sustained_ns < measured_ns {
            low_us = middle_us + 1;
        } else {
            high_us = middle_us;
        }
    }
    profile.set("merged_flush_us", high_us);
    Ok(())
}

/// The time per durable write, in short bursts and on a disk that is kept busy.
struct ConcurrentWrites {
    burst_ns: u64,
    sustained_ns: u64,
}

fn simulate_concurrent_writes(profile: &MachineProfile) -> Result<ConcurrentWrites> {
    SimulatedMachine::new(&profile.settings())?.run(SEED, &Arc::default(), |host, directory| async move {
        let mut measurement = DiskMeasurement::new(host, directory);
        Ok(ConcurrentWrites {
            burst_ns: measurement.bursts().await?,
            sustained_ns: measurement.sustained().await?,
        })
    })
}

fn error_per_mille(simulated: u64, measured: u64) -> u64 {
    simulated.abs_diff(measured) * 1_000 / measured.max(1)
}

fn median(samples: &[u64]) -> u64 {
    percentile_of(samples, 50)
}

fn mean(samples: &[u64]) -> u64 {
    samples.iter().sum::<u64>() / samples.len() as u64
}

fn median_of_batches(samples: &DiskSamples, time_ns: fn(&BatchTimes) -> u64) -> u64 {
    median(&samples.batches.iter().map(time_ns).collect::<Vec<_>>())
}

fn subtract_from_each(samples: &[u64], ns: u64) -> Vec<u64> {
    samples.iter().map(|sample| sample.saturating_sub(ns)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn calibrating_a_simulated_disk_recovers_its_settings() {
        let mut actual = MachineProfile::default();
        for (key, value) in [
            ("disk_jitter_per_mille", 0),
            ("metadata_us", 11),
            ("transfer_us", 7),
            ("create_us", 40),
            ("rename_us", 25),
            ("replace_us", 90),
            ("queue_depth", 4),
            ("flush_us", 900),
            ("flush_data_per_mille", 400),
            ("flush_directory_us", 600),
            ("flush_name_us", 12),
            ("flush_depth", 2),
            ("merge_flushes", 1),
            ("merged_flush_us", 80),
        ] {
            actual.set(key, value);
        }
        let machine = SimulatedMachine::new(&actual.settings()).unwrap();
        let samples = machine.run(SEED, &Arc::default(), |host, directory| async move {
            let mut measurement = DiskMeasurement::new(host, directory);
            let mut samples = DiskSamples::default();
            for _ in 0..3 {
                measurement.round(&mut samples).await?;
                samples.replace_ns.push(measurement.replace(1).await?);
            }
            Ok(samples)
        });
        let mut samples = samples.unwrap();
        // A stall in one round must change nothing.
        samples.long_overwrite_ns[0] *= 10;
        samples.replace_ns[1] *= 10;
        let fitted = disk_profile(&samples).unwrap();
        for (key, value) in &actual.values {
            assert_eq!(fitted.values[key], *value, "{key} in {fitted:?}");
        }
    }
}
