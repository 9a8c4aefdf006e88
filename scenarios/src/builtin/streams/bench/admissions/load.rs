//! The default mode of `groundhog bench admissions`: measures throughput and latency on the real disk.
//!
//! Each row of the table keeps a fixed number of admissions in flight (a `ClosedLoop`) on a new store. For
//! comparison, it also has the *raw* rate: serial durable writes without the engine.

use super::Arguments;
use super::closed_loop::{ClosedLoop, Timings};
use super::node::{CRYPTO, Node, sign_payload, signer, verify};
use crate::builtin::streams::bench::per_second;
use crate::calibration::scratch_directory::{describe_location, subdirectory};
use crate::error::Result;
use crate::process::print::progress::Progress;
use crate::process::print::text::{self, wrapped};
use crate::runner::campaign::monitor::Monitor;
use crate::runner::campaign::{cores, pool};
use groundhog_core::words::{count, counted};
use groundhog_engine::bugs::Bugs;
use groundhog_engine::host::observe::commit::CommitEvent;
use groundhog_engine::identity::signing::Crypto;
use groundhog_engine::streams::key::Class;
use groundhog_engine::streams::payload::Payload;
use groundhog_engine::streams::slots::{DEFAULT_SUCCESSORS, SlotLimits};
use groundhog_engine::units::{Sequence, WallMs};
use groundhog_reports::Failure;
use groundhog_reports::format::duration;
use groundhog_reports::text::table::table;
use serde_json::json;
use std::fs::{self, File};
use std::io::Write;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant, SystemTime};
use tempfile::TempDir;

/// The most streams that a store admits through all its connection slots. It also caps the transactions of
/// one row.
pub const STREAMS_MAX: u32 = {
    let SlotLimits { slots, floor, pool, .. } = SlotLimits::for_successors(DEFAULT_SUCCESSORS);
    slots as u32 * floor + pool
};

/// The record size in the raw disk measurement: about that of a stream with one message.
const RAW_BYTES: usize = 417;

const LEGEND: &str = "Latency is from the call until the verdict is durable and returned. per batch: records per \
         batch. raw/s: serial durable writes without the engine (write, fsync, rename, fsync the \
         directory). x raw: admitted/s divided by raw/s. -: fewer than ten samples are above this \
         percentile.";

const HEADINGS: [&str; 8] = ["in flight", "admitted/s", "p50", "p99", "max", "per batch", "raw/s", "x raw"];

/// Totals over the batches that group commit wrote.
#[derive(Clone, Copy)]
struct BatchTotals {
    batches: u64,
    records: u64,
    /// The admissions that waited for the batches.
    transitions: u64,
}

impl BatchTotals {
    const ZERO: Self = Self { batches: 0, records: 0, transitions: 0 };
}

/// The totals of the current row. They are static because the commit callback is a plain function.
static BATCHES: Mutex<BatchTotals> = Mutex::new(BatchTotals::ZERO);

fn count_batch(event: CommitEvent<'_>) {
    if let CommitEvent::BatchClosed { records, transitions, .. } = event {
        let mut totals = BATCHES.lock().expect("counting does not panic");
        totals.batches += 1;
        totals.records += records.len() as u64;
        totals.transitions += u64::from(transitions);
    }
}

/// The number of records written without the engine, and how long that took.
struct RawWrites {
    records: u64,
    elapsed: Duration,
}

/// The measurements for one number of admissions in flight.
struct Row {
    in_flight: u32,
    timings: Timings,
    totals: BatchTotals,
    raw: RawWrites,
}

impl Row {
    fn to_json(&self) -> serde_json::Value {
        let BatchTotals { batches, records, transitions } = self.totals;
        json!({
            "in_flight": self.in_flight,
            "admissions": self.timings.latency_ns.len(),
            "elapsed_ns": nanoseconds(self.timings.elapsed),
            "latency_ns": {
                "p50": self.timings.percentile_ns("p50"),
                "p99": self.timings.percentile_ns("p99"),
                "max": self.timings.latency_ns.max(),
            },
            "batches": batches, "records": records, "transitions": transitions,
            "raw": { "records": self.raw.records, "elapsed_ns": nanoseconds(self.raw.elapsed) },
        })
    }

    fn cells(&self) -> Vec<String> {
        let ratio = |dividend: u64, divisor: u64| format!("{:.1}", dividend as f64 / divisor.max(1) as f64);
        let latency = |label| self.timings.percentile_ns(label).map_or_else(|| "-".to_owned(), duration);
        let admitted = per_second(self.timings.latency_ns.len(), self.timings.elapsed);
        let raw = per_second(self.raw.records, self.raw.elapsed);
        vec![
            count(self.in_flight.into()),
            count(admitted),
            latency("p50"),
            latency("p99"),
            duration(self.timings.latency_ns.max()),
            ratio(self.totals.records, self.totals.batches),
            count(raw),
            ratio(admitted, raw),
        ]
    }
}

/// Measures every row in a subdirectory of `directory`, and prints the table. The list of failures that it
/// returns is always empty.
pub fn main(arguments: &Arguments, directory: &TempDir, monitor: &Monitor) -> Result<Vec<Failure>> {
    let progress = Progress::new(Some(arguments.in_flight.len() as u64), "rows");
    let now = wall_now();
    let verified = |payload| verify(payload, Bugs::NONE, now).expect("it was just signed");
    let transactions = Arc::new(prepare_transactions(arguments.streams, now, CRYPTO, verified));
    let mut rows = Vec::new();
    for (index, in_flight) in arguments.in_flight.iter().enumerate() {
        let store = subdirectory(directory, &index.to_string());
        let load = ClosedLoop {
            transactions: Arc::clone(&transactions),
            in_flight: *in_flight,
            duration: arguments.seconds,
            stop: Arc::clone(&monitor.stop),
        };
        rows.push(measure_row(load, &store)?);
        progress.step(|| 0);
    }
    drop(progress);
    let streams = arguments.streams;
    let location = describe_location(directory);
    if arguments.json {
        let rows: Vec<_> = rows.iter().map(Row::to_json).collect();
        let time = "this machine's real time";
        text::json(&json!({ "time": time, "directory": location, "streams": streams, "rows": rows }));
        return Ok(Vec::new());
    }
    let load = match streams {
        None => "a new stream per admission".to_owned(),
        Some(streams) => format!("spread over {}", counted(streams.into(), "stream")),
    };
    let width = text::width();
    let title = wrapped(&format!("Admissions in real time on {location}; {load}."), width, 0);
    let table = table(&HEADINGS, &rows.iter().map(Row::cells).collect::<Vec<_>>(), width);
    text::out(&format!("{title}\n\n{table}\n{}\n", wrapped(LEGEND, width, 0)));
    Ok(Vec::new())
}

/// Signs transactions, spread round-robin over `streams` streams, and passes each through `convert`. With
/// `None`, each has its own stream.
pub fn prepare_transactions<T: Send>(
    streams: Option<u32>,
    now: WallMs,
    crypto: Crypto,
    convert: impl Fn(Payload) -> T + Sync,
) -> Vec<T> {
    let streams = u64::from(streams.unwrap_or(STREAMS_MAX));
    // Each origin has one stream per class, and signs through its first delegated key.
    let classes = Class::ALL.len() as u64;
    let origins: Vec<_> = (0..streams.div_ceil(classes)).map(|account| signer(account, 0, crypto)).collect();
    let prepare = |_worker, number: &u64| {
        let stream = number % streams;
        let sequence = Sequence(number / streams);
        let class = Class::ALL[(stream % classes) as usize];
        let origin = &origins[(stream / classes) as usize];
        let transaction_id = u128::from(*number);
        convert(sign_payload(origin, class, sequence, transaction_id, now, crypto))
    };
    let mut transactions = Vec::new();
    // Prepare them on all cores. The results arrive in order.
    pool::run(cores(), 0..u64::from(STREAMS_MAX), prepare, |_, converted| transactions.push(converted));
    transactions
}

/// The real wall clock.
pub fn wall_now() -> WallMs {
    let since_epoch = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    WallMs(u64::try_from(since_epoch.as_millis()).unwrap_or(u64::MAX))
}

/// Applies the load to a new store in `directory`.
fn run_on_real_disk(load: ClosedLoop, directory: &Path) -> Result<Timings> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    runtime.block_on(async { load.run(Node::open(directory, Bugs::NONE, count_batch).await?).await })
}

/// Measures one row with a new store.
fn measure_row(load: ClosedLoop, directory: &Path) -> Result<Row> {
    let totals = || BATCHES.lock().expect("counting does not panic");
    *totals() = BatchTotals::ZERO;
    let timings = run_on_real_disk(load.clone(), directory)?;
    // The raw measurement takes a quarter of the time of the load.
    let raw_duration = load.duration / 4;
    let raw = measure_raw_writes(&directory.join("raw"), raw_duration)?;
    Ok(Row { in_flight: load.in_flight, timings, totals: *totals(), raw })
}

/// Creates `directory`, then repeats a durable write (create, write, fsync, rename, fsync the directory) for
/// `time`, and at least once.
fn measure_raw_writes(directory: &Path, time: Duration) -> std::io::Result<RawWrites> {
    fs::create_dir(directory)?;
    let began = Instant::now();
    let mut records = 0;
    while records == 0 || began.elapsed() < time {
        let temporary = directory.join("temporary");
        let mut file = File::create(&temporary)?;
        file.write_all(&[0x5a; RAW_BYTES])?;
        file.sync_all()?;
        fs::rename(&temporary, directory.join(records.to_string()))?;
        File::open(directory)?.sync_all()?;
        records += 1;
    }
    Ok(RawWrites { records, elapsed: began.elapsed() })
}

fn nanoseconds(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}
