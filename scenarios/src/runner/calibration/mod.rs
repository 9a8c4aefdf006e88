//! Measures this machine's disk and CPU primitives and turns them into a machine profile.
//!
//! Each cost is measured on its own, so comparing a simulation with the real engine is an independent test of
//! the profile.
//!
//! `probe` times disk operations, `fit` derives the disk's keys from those times with the help of a
//! `simulated` machine, and `cpu` times the processor's work.

mod cpu;
mod fit;
mod probe;
mod simulated;

pub use cpu::{thread_time_ns, verification_ns};
pub use simulated::SimulatedMachine;

use crate::support::print::progress::Progress;
use crate::support::print::text;
use crate::support::scenario_file::Setting;
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::host::native::NativeMachine;
use groundhog_sim::world::disk::SECTOR_BYTES;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::Write;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

/// The default number of measurement rounds. Each round has 32 serial commits, so this gives 1,024 samples
/// of each kind of flush, which is enough for a p99.
pub const DEFAULT_ROUNDS: u32 = 32;

/// Processor time varies much less than latency, so it needs fewer samples.
const ROUNDS_PER_COST_SAMPLE: u32 = 4;

/// Above this share of the processor for other work, the machine counts as busy.
const MAX_OTHER_WORK_PERCENT: u64 = 15;

/// How long other work is watched for, before and after the measurements.
const WATCH_TIME: Duration = Duration::from_millis(250);

/// Times one admission with a store in a new directory. Only a protection can do that.
pub type AdmissionProbe = fn(&Path) -> Result<u64>;

/// Values of keys in `[machines]`.
#[derive(Clone, Debug, Default, serde::Serialize)]
pub struct MachineProfile(BTreeMap<String, u64>);

impl MachineProfile {
    fn set(&mut self, key: &str, value: u64) {
        self.0.insert(key.to_owned(), value);
    }

    /// Sets a key whose unit is microseconds from a time in nanoseconds. It rounds to the nearest value, but
    /// to at least 1, because 0 would mean unset.
    fn set_us(&mut self, key: &str, ns: u64) {
        self.set(key, ((ns + 500) / 1_000).max(1));
    }

    /// The profile as settings of a scenario.
    pub fn settings(&self) -> Vec<Setting> {
        self.0
            .iter()
            .map(|(key, value)| Setting { key: format!("machines.{key}"), value: value.to_string() })
            .collect()
    }

    /// The profile as a file that starts with a one-line comment.
    pub fn to_toml(&self, comment: &str) -> String {
        let comment = comment.replace(char::is_control, " ");
        let keys: String = self.0.iter().map(|(key, value)| format!("{key} = {value}\n")).collect();
        format!("# {comment}\nformat = 1\n\n[machines]\n{keys}")
    }
}

/// Calibrates in an empty directory, which the caller removes.
///
/// # Errors
/// If a disk operation fails, a measurement is outside the range of its key, or `stop` is set.
pub fn calibrate(
    directory: &Path,
    rounds: u32,
    time_admission: AdmissionProbe,
    stop: &Arc<AtomicBool>,
) -> Result<MachineProfile> {
    let other_work_before = cpu::other_work_percent(WATCH_TIME);
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let host = runtime.block_on(async { NativeMachine::new(directory) })?.host();
    let progress = Progress::new(Some(rounds.into()), "rounds");
    let stop = Arc::clone(stop);
    // Measure on a worker thread, as an engine would run. The thread that calls `block_on` is woken
    // differently, so its times would not be representative.
    let measuring = runtime.spawn(async move {
        let mut probe = probe::DiskProbe::new(host, DiskPath::root());
        let mut samples = probe::DiskSamples::default();
        let mut costs = cpu::CostSamples::default();
        for round in 0..rounds {
            if stop.load(Ordering::Relaxed) {
                return Result::Err("the calibration was interrupted".into());
            }
            probe.round(&mut samples).await?;
            if round % ROUNDS_PER_COST_SAMPLE == 0 {
                costs.sample(&mut probe).await?;
            }
            progress.step(|| 0);
        }
        // Replacing files is timed last, because it frees inodes and blocks, which slows later operations on
        // some file systems.
        samples.replace_ns = probe.replace(2 * rounds).await?;
        Ok((samples, costs))
    });
    let (samples, costs) = runtime.block_on(measuring)??;
    let mut profile = fit::disk_profile(&samples)?;
    profile.set("block_bytes", allocation_unit_bytes(directory)?);
    cpu::measure(&mut profile);
    costs.add_to(&mut profile);
    profile.set("admission_ns", time_admission(&directory.join("admissions"))?);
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
pub fn percentile_of(samples: &[u64], percent: usize) -> u64 {
    let mut sorted = samples.to_vec();
    sorted.sort_unstable();
    sorted[(sorted.len() * percent).div_ceil(100).saturating_sub(1)]
}

/// Warns if real times are inflated by a build without full optimisation.
pub fn warn_of_debug_build() {
    if cfg!(debug_assertions) {
        text::err("warning: this is a debug build; use --release for representative times\n");
    }
}
