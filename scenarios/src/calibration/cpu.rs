//! Times the processor work that a simulated node is charged for, and detects other work on the machine.

use super::measurement::{DiskMeasurement, SUSTAINED_FILES};
use super::{MachineProfile, Result, percentile_of};
use crate::runner::campaign::cores;
use groundhog_core::plan::keys::MACHINES;
use groundhog_engine::identity::NetworkId;
use groundhog_engine::identity::signing::{Crypto, KeyPair, Purpose, Statement, sha256};
use rustix::time::{ClockId, clock_gettime};
use std::hint::black_box;
use std::time::{Duration, Instant};

/// The batches of one sample of a calibration, which has many samples.
const BATCHES_PER_ROUND: usize = 21;
/// A batch must be much shorter than a time slice of the scheduler, so that most are not preempted.
const CALLS_PER_BATCH: u32 = 4;

/// The time to verify one signature while all cores do so. Cores that share hardware are slower then.
#[cfg(feature = "builtin")]
pub fn verification_ns() -> u64 {
    // Unlike a calibration, this has only one sample.
    const BATCHES: usize = 125;
    time_verification(BATCHES)
}

fn time_verification(batches: usize) -> u64 {
    let (key, statement) = key_and_statement();
    let signature = key.sign(Crypto::Ed25519, &statement);
    let verify = || key.public().verifies(Crypto::Ed25519, black_box(&statement), &signature);
    sum_over_cores(|| median_ns(batches, verify)) / cores() as u64
}

/// Both are arbitrary: only their sizes affect the times.
fn key_and_statement() -> (KeyPair, Statement) {
    (KeyPair::from_seed(&[1; 32]), Statement::new(Purpose::Transaction, NetworkId(1), &[2; 32], [3, 4]))
}

/// Processor costs. They are sampled throughout a calibration, because the speed of a virtual core varies from
/// second to second. Those of disk operations count all threads of this process.
#[derive(Default)]
pub(super) struct CostSamples {
    verification_ns: Vec<u64>,
    signature_ns: Vec<u64>,
    hash_kib_ns: Vec<u64>,
    code_kib_ns: Vec<u64>,
    operation_ns: Vec<u64>,
    durable_write_ns: Vec<u64>,
    pub admission_ns: Vec<u64>,
}

impl CostSamples {
    pub fn sample_computation(&mut self) {
        let (key, statement) = key_and_statement();
        let one_kib = [0x5a; 1_024];
        self.verification_ns.push(time_verification(BATCHES_PER_ROUND));
        self.signature_ns
            .push(median_ns(BATCHES_PER_ROUND, || key.sign(Crypto::Ed25519, black_box(&statement))));
        self.hash_kib_ns.push(median_ns(BATCHES_PER_ROUND, || sha256(&[black_box(&one_kib)])));
        // Wire formats store payloads verbatim, so encoding one is an allocation and a copy.
        self.code_kib_ns.push(median_ns(BATCHES_PER_ROUND, || black_box(&one_kib).to_vec()));
    }

    pub async fn sample_files(&mut self, measurement: &mut DiskMeasurement) -> Result<()> {
        let started_ns = cpu_time_ns(ClockId::ProcessCPUTime);
        let operations = measurement.change_names().await?;
        let renamed_ns = cpu_time_ns(ClockId::ProcessCPUTime);
        measurement.sustained().await?;
        let written_ns = cpu_time_ns(ClockId::ProcessCPUTime);
        self.operation_ns.push((renamed_ns - started_ns) / operations);
        self.durable_write_ns.push((written_ns - renamed_ns) / SUSTAINED_FILES as u64);
        Ok(())
    }

    /// Adds the number of cores, and the median and spread of each cost.
    pub fn add_to(&self, profile: &mut MachineProfile) {
        let max_cores = MACHINES.cores.range.end().cast_unsigned();
        profile.set("cores", max_cores.min(cores() as u64));
        for (key, samples) in [
            ("verification_ns", &self.verification_ns),
            ("signature_ns", &self.signature_ns),
            ("hash_kib_ns", &self.hash_kib_ns),
            ("code_kib_ns", &self.code_kib_ns),
            ("admission_ns", &self.admission_ns),
            ("file_cpu_ns", &self.operation_ns),
        ] {
            profile.set(key, percentile_of(samples, 50));
            profile.add_spread(key, samples);
        }
        // A durable write also creates and writes its file.
        let operation_ns = percentile_of(&self.operation_ns, 50);
        profile
            .set("flush_cpu_ns", percentile_of(&self.durable_write_ns, 50).saturating_sub(2 * operation_ns));
        profile.add_spread("CPU of a durable write", &self.durable_write_ns);
    }
}

/// The processor time that the calling thread has used.
pub fn thread_time_ns() -> u64 {
    cpu_time_ns(ClockId::ThreadCPUTime)
}

fn cpu_time_ns(clock: ClockId) -> u64 {
    let time = clock_gettime(clock);
    time.tv_sec.cast_unsigned() * 1_000_000_000 + time.tv_nsec as u64
}

/// The share of the cores' time that other work takes, in percent. It keeps every core busy for `duration`,
/// and compares the processor time that it gets.
pub(super) fn other_work_percent(duration: Duration) -> u64 {
    let deadline = Instant::now() + duration;
    let spin = || {
        let started_ns = thread_time_ns();
        while Instant::now() < deadline {}
        thread_time_ns() - started_ns
    };
    let received_ns = sum_over_cores(spin);
    let available_ns = duration.as_nanos() as u64 * cores() as u64;
    100 * available_ns.saturating_sub(received_ns) / available_ns
}

/// Runs `measure` in one thread per core, and adds up the results.
fn sum_over_cores(measure: impl Fn() -> u64 + Sync) -> u64 {
    std::thread::scope(|scope| {
        let threads: Vec<_> = (0..cores()).map(|_| scope.spawn(&measure)).collect();
        threads.into_iter().map(|thread| thread.join().expect("measuring does not panic")).sum()
    })
}

/// The time of one call. The median over batches discards those in which the thread was preempted.
fn median_ns<T>(batches: usize, call: impl Fn() -> T) -> u64 {
    let batch_ns = |_| {
        let started = Instant::now();
        for _ in 0..CALLS_PER_BATCH {
            black_box(call());
        }
        u64::try_from((started.elapsed() / CALLS_PER_BATCH).as_nanos()).unwrap_or(u64::MAX)
    };
    percentile_of(&(0..batches).map(batch_ns).collect::<Vec<_>>(), 50)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::atomic::{AtomicBool, Ordering};

    #[test]
    fn three_busy_threads_per_core_are_noticed() {
        let is_done = AtomicBool::new(false);
        let percent = std::thread::scope(|scope| {
            for _ in 0..3 * cores() {
                scope.spawn(|| {
                    while !is_done.load(Ordering::Relaxed) {
                        std::hint::spin_loop()
                    }
                });
            }
            let percent = other_work_percent(Duration::from_millis(200));
            is_done.store(true, Ordering::Relaxed);
            percent
        });
        assert!(percent > super::super::MAX_OTHER_WORK_PERCENT, "{percent}");
    }
}
