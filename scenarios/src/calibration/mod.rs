//! Measures this machine's disk and CPU primitives and turns them into a machine profile.
//!
//! Each cost is measured on its own, so comparing a simulation with the real engine is an independent test of
//! the profile.
//!
//! `measurement` times disk operations, `fit` derives the disk's keys from those times with the help of a
//! `simulated` machine, and `cpu` times the processor's work. `stalls` finds the pauses of the disk, and
//! `spread` describes how much the rounds differ.

mod cpu;
mod fit;
mod measurement;
pub mod scratch_directory;
mod simulated;
mod spread;
mod stalls;

#[cfg(feature = "builtin")]
pub use cpu::{thread_time_ns, verification_ns};
pub use simulated::SimulatedMachine;

use crate::error::Result;
use crate::input::scenario_file::Setting;
use crate::process::print::progress::Progress;
use crate::process::print::text;
use groundhog_core::latency::nearest_rank;
use groundhog_core::world::disk::SECTOR_BYTES;
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::host::native::NativeMachine;
use spread::Spread;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// The default number of measurement rounds. Each round has 32 serial commits, so this gives 1,024 samples
/// of each kind of flush, which is enough for a p99.
pub const DEFAULT_ROUNDS: u32 = 32;

/// The processor time of file operations varies much less than their latency, so it needs fewer samples.
const ROUNDS_PER_FILE_COST_SAMPLE: u32 = 4;

/// Timing admissions takes as long as several rounds. By default this gives three samples, of which one may be wrong.
const ROUNDS_PER_ADMISSION_SAMPLE: u32 = 11;

const ROUNDS_PER_REPLACE_SAMPLE: u32 = 4;
const BATCHES_PER_REPLACE_SAMPLE: u32 = 8;

/// How long each round watches for stalls.
const STALL_WATCH_TIME: Duration = Duration::from_millis(150);

/// Above this share of the processor for other work, the machine counts as busy.
const MAX_OTHER_WORK_PERCENT: u64 = 15;

/// How long other work is watched for, before and after the measurements.
const WATCH_TIME: Duration = Duration::from_millis(250);

/// Times one admission with a store in a new directory. Only a protection can do that.
pub type AdmissionMeasurement = fn(&Path) -> Result<u64>;

/// Values of keys in `[machines]`, and how much the measurements behind them varied.
#[derive(Clone, Debug, Default, serde::Serialize)]
pub struct MachineProfile {
    #[serde(flatten)]
    values: BTreeMap<String, u64>,
    stalls_us: Vec<[u64; 2]>,
    #[serde(skip)]
    spreads: Vec<Spread>,
}

impl MachineProfile {
    fn set(&mut self, key: &str, value: u64) {
        self.values.insert(key.to_owned(), value);
    }

    fn add_spread(&mut self, name: &'static str, samples: &[u64]) {
        self.spreads.extend(Spread::of(name, samples));
    }

    /// Sets a key whose unit is microseconds from a time in nanoseconds. It rounds to the nearest value, but
    /// to at least 1, because 0 would mean unset.
    fn set_us(&mut self, key: &str, ns: u64) {
        self.set(key, ((ns + 500) / 1_000).max(1));
    }

    /// The name and the TOML value of each key.
    fn keys(&self) -> impl Iterator<Item = (&str, String)> {
        let numbers = self.values.iter().map(|(key, value)| (key.as_str(), value.to_string()));
        numbers.chain([("stalls_us", format!("{:?}", self.stalls_us))])
    }

    /// The profile as settings of a scenario.
    pub fn settings(&self) -> Vec<Setting> {
        self.keys().map(|(key, value)| Setting { key: format!("machines.{key}"), value }).collect()
    }

    /// The profile as a file that starts with a one-line comment, and ends with the spreads as comments.
    pub fn to_toml(&self, comment: &str) -> String {
        let comment = comment.replace(char::is_control, " ");
        let keys: String = self.keys().map(|(key, value)| format!("{key} = {value}\n")).collect();
        let spreads = spread::to_comments(&self.spreads);
        format!("# {comment}\nformat = 1\n\n[machines]\n{keys}\n{spreads}")
    }
}

/// Calibrates in an empty directory, which the caller removes.
///
/// # Errors
/// If a disk operation fails, a measurement is outside the range of its key, or `stop` is set.
pub fn calibrate(
    directory: &Path,
    rounds: u32,
    time_admission: AdmissionMeasurement,
    stop: &Arc<AtomicBool>,
) -> Result<MachineProfile> {
    let other_work_before = cpu::other_work_percent(WATCH_TIME);
    let (samples, costs) = take_samples(directory, rounds, time_admission, stop)?;
    let mut profile = fit::disk_profile(&samples)?;
    profile.set("block_bytes", allocation_unit_bytes(directory)?);
    profile.stalls_us = stalls::find(&samples.loaded_ns);
    costs.add_to(&mut profile);
    for (name, times_ns) in samples.by_round() {
        profile.add_spread(name, &times_ns);
    }
    let other_work = other_work_before.max(cpu::other_work_percent(WATCH_TIME));
    if other_work > MAX_OTHER_WORK_PERCENT {
        let warning = format!(
            "warning: other work took {other_work}% of the processor, so this profile is too slow; calibrate on an idle machine"
        );
        text::err(text::wrapped(&warning, text::width(), 2) + "\n");
    }
    // Building a machine checks that every value is within the range of its key.
    SimulatedMachine::new(&profile.settings())
        .map_err(|error| format!("this machine is too slow to simulate: {error}"))?;
    Ok(profile)
}

/// Runs the rounds. They interleave the measurements, so that a slow period of the machine spoils only a few samples
/// of each.
fn take_samples(
    directory: &Path,
    rounds: u32,
    time_admission: AdmissionMeasurement,
    stop: &Arc<AtomicBool>,
) -> Result<(measurement::DiskSamples, cpu::CostSamples)> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let host = runtime.block_on(async { NativeMachine::new(directory) })?.host();
    let progress = Progress::new(Some(rounds.into()), "rounds");
    let stop = Arc::clone(stop);
    let directory = directory.to_owned();
    // Measure on a worker thread, as an engine would run. The thread that calls `block_on` is woken
    // differently, so its times would not be representative.
    let measuring = runtime.spawn(async move {
        let mut measurement = measurement::DiskMeasurement::new(host, DiskPath::root());
        let mut samples = measurement::DiskSamples::default();
        let mut costs = cpu::CostSamples::default();
        for round in 0..rounds {
            if stop.load(Ordering::Relaxed) {
                return Result::Err("the calibration was interrupted".into());
            }
            measurement.round(&mut samples).await?;
            samples.loaded_ns.extend(under_load(measurement.overwrite_for(STALL_WATCH_TIME)).await?);
            costs.sample_computation();
            if round % ROUNDS_PER_FILE_COST_SAMPLE == 0 {
                costs.sample_files(&mut measurement).await?;
            }
            if round % ROUNDS_PER_ADMISSION_SAMPLE == 0 {
                let store = directory.join(format!("admissions-{round}"));
                // This measurement has a runtime of its own, which cannot run inside a task.
                costs.admission_ns.push(tokio::task::spawn_blocking(move || time_admission(&store)).await??);
            }
            progress.step(|| 0);
        }
        // Replacing files is timed last, because it frees inodes and blocks, which slows later operations on
        // some file systems.
        for _ in 0..rounds.div_ceil(ROUNDS_PER_REPLACE_SAMPLE) {
            samples.replace_ns.push(measurement.replace(BATCHES_PER_REPLACE_SAMPLE).await?);
        }
        Ok((samples, costs))
    });
    runtime.block_on(measuring)?
}

/// Runs a measurement while another thread keeps a core busy, as the checks of signatures would.
async fn under_load<T>(measuring: impl Future<Output = T>) -> T {
    let is_done = Arc::new(AtomicBool::new(false));
    let watched = Arc::clone(&is_done);
    tokio::task::spawn_blocking(move || {
        while !watched.load(Ordering::Relaxed) {
            std::hint::spin_loop();
        }
    });
    let result = measuring.await;
    is_done.store(true, Ordering::Relaxed);
    result
}

/// The space that the file system in `directory` allocates to a file of one sector.
fn allocation_unit_bytes(directory: &Path) -> std::io::Result<u64> {
    /// The unit in which `stat` counts a file's blocks.
    const STAT_BLOCK_BYTES: u64 = 512;
    let mut file = File::create_new(directory.join("allocation-unit"))?;
    file.write_all(&[0x5a; SECTOR_BYTES])?;
    file.sync_all()?;
    // A file system may keep a small file in its inode, and report no block.
    Ok(file.metadata()?.blocks().max(1) * STAT_BLOCK_BYTES)
}

/// The nearest-rank percentile of at least one sample.
pub fn percentile_of(samples: &[u64], percent: u32) -> u64 {
    let mut sorted = samples.to_vec();
    sorted.sort_unstable();
    sorted[(nearest_rank(sorted.len() as u64, percent * 1_000) as usize).saturating_sub(1)]
}

/// Warns if real times are inflated by a build without full optimisation.
pub fn warn_of_debug_build() {
    if cfg!(debug_assertions) {
        text::err("warning: this is a debug build; use --release for representative times\n");
    }
}
