//! Measures admissions under a closed-loop load, and the raw rate of durable writes for comparison.

use super::Arguments;
use super::closed_loop::{ClosedLoop, Timings};
use super::node::{Node, signed, signer, verified};
use crate::builtin::streams::bench::per_second;
use crate::runner::campaign::monitor::Monitor;
use crate::runner::campaign::{cores, pool};
use crate::runner::scratch_directory::described;
use crate::support::Result;
use crate::support::print::progress::Progress;
use crate::support::print::text::{self, wrapped};
use groundhog_engine::bugs::Bugs;
use groundhog_engine::host::observe::CommitEvent;
use groundhog_engine::streams::key::Class;
use groundhog_engine::streams::slots::{DEFAULT_SUCCESSORS, SlotLimits};
use groundhog_engine::streams::verify::Verified;
use groundhog_engine::units::{Sequence, WallMs};
use groundhog_reports::{Failure, count, counted, duration, table};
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

const HEAD: [&str; 8] = ["in flight", "admitted/s", "p50", "p99", "max", "per batch", "raw/s", "x raw"];

/// The numbers of batches written, of their records, and of the admissions that waited for them.
static BATCHES: Mutex<[u64; 3]> = Mutex::new([0; 3]);

fn count_batch(event: CommitEvent<'_>) {
    if let CommitEvent::BatchClosed { records, transitions, .. } = event {
        let mut all = BATCHES.lock().expect("counting does not panic");
        let more = [1, records.len() as u64, transitions.into()];
        all.iter_mut().zip(more).for_each(|(count, more)| *count += more);
    }
}

struct Row {
    in_flight: u32,
    timings: Timings,
    batches: [u64; 3],
    /// Records written one at a time, and how long that took.
    raw: (u64, Duration),
}

impl Row {
    fn data(&self) -> serde_json::Value {
        let [batches, records, transitions] = self.batches;
        json!({
            "in_flight": self.in_flight,
            "admissions": self.timings.latency_ns.len(),
            "elapsed_ns": ns(self.timings.elapsed),
            "latency_ns": {
                "p50": self.timings.percentile_ns("p50"),
                "p99": self.timings.percentile_ns("p99"),
                "max": self.timings.latency_ns.max(),
            },
            "batches": batches, "records": records, "transitions": transitions,
            "raw": { "records": self.raw.0, "elapsed_ns": ns(self.raw.1) },
        })
    }

    fn cells(&self) -> Vec<String> {
        let tenths = |part: u64, whole: u64| format!("{:.1}", part as f64 / whole.max(1) as f64);
        let latency = |label| self.timings.percentile_ns(label).map_or_else(|| "-".to_owned(), duration);
        let admitted = per_second(self.timings.latency_ns.len(), self.timings.elapsed);
        let raw = per_second(self.raw.0, self.raw.1);
        vec![
            count(self.in_flight.into()),
            count(admitted),
            latency("p50"),
            latency("p99"),
            duration(self.timings.latency_ns.max()),
            tenths(self.batches[1], self.batches[0]),
            count(raw),
            tenths(admitted, raw),
        ]
    }
}

pub fn main(arguments: &Arguments, directory: &TempDir, monitor: &Monitor) -> Result<Vec<Failure>> {
    let progress = Progress::new(Some(arguments.in_flight.len() as u64), "rows");
    let prepared = Arc::new(prepared(arguments.streams, wall_now()));
    let mut rows = Vec::new();
    for (place, in_flight) in arguments.in_flight.iter().enumerate() {
        let row = directory.path().join(place.to_string());
        let load = ClosedLoop {
            transactions: Arc::clone(&prepared),
            in_flight: *in_flight,
            duration: arguments.seconds,
            stop: Arc::clone(&monitor.stop),
        };
        rows.push(measure_row(load, &row)?);
        progress.step(|| 0);
    }
    drop(progress);
    let (streams, inside) = (arguments.streams, described(directory));
    if arguments.json {
        let rows: Vec<_> = rows.iter().map(Row::data).collect();
        let time = "this machine's real time";
        text::json(&json!({ "time": time, "directory": inside, "streams": streams, "rows": rows }));
        return Ok(Vec::new());
    }
    let load = match streams {
        None => "a new stream per admission".to_owned(),
        Some(streams) => format!("spread over {}", counted(streams.into(), "stream")),
    };
    let width = text::width();
    let head = wrapped(&format!("Admissions in real time on {inside}; {load}."), width, 0);
    let table = table(&HEAD, &rows.iter().map(Row::cells).collect::<Vec<_>>(), width);
    text::out(&format!("{head}\n\n{table}\n{}\n", wrapped(LEGEND, width, 0)));
    Ok(Vec::new())
}

/// Signs and verifies transactions, spread round-robin over `streams` streams. With `None`, each has its own
/// stream.
pub fn prepared(streams: Option<u32>, now: WallMs) -> Vec<Verified> {
    let streams = u64::from(streams.unwrap_or(STREAMS_MAX));
    let prepare = |_, number: &u64| {
        let (stream, classes) = (number % streams, Class::ALL.len() as u64);
        let place = (Class::ALL[(stream % classes) as usize], Sequence(number / streams));
        let payload = signed(&signer(stream / classes, 0), place, u128::from(*number), now);
        verified(payload, Bugs::NONE, now).expect("signed here and now")
    };
    let mut all = Vec::new();
    pool::run(cores(), 0..u64::from(STREAMS_MAX), prepare, |_, verified| all.push(verified));
    all
}

/// The real wall clock.
pub fn wall_now() -> WallMs {
    let since_epoch = SystemTime::now().duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    WallMs(u64::try_from(since_epoch.as_millis()).unwrap_or(u64::MAX))
}

/// Applies the load to a new store in `directory`.
pub fn on_real_disk(load: ClosedLoop, directory: &Path) -> Result<Timings> {
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    runtime.block_on(async { load.run(Node::open(directory, Bugs::NONE, count_batch).await?).await })
}

/// Measures one row with a new store.
fn measure_row(load: ClosedLoop, directory: &Path) -> Result<Row> {
    let batches = || BATCHES.lock().expect("counting does not panic");
    *batches() = Default::default();
    let timings = on_real_disk(load.clone(), directory)?;
    let raw = measure_raw_writes(&directory.join("raw"), load.duration / 4)?;
    Ok(Row { in_flight: load.in_flight, timings, batches: *batches(), raw })
}

/// Creates `directory`, then repeats a durable write (create, write, fsync, rename, fsync the directory) for
/// `time`, and at least once. Returns the number of writes and the elapsed time.
fn measure_raw_writes(directory: &Path, time: Duration) -> std::io::Result<(u64, Duration)> {
    fs::create_dir(directory)?;
    let (began, mut records) = (Instant::now(), 0);
    while records == 0 || began.elapsed() < time {
        let temporary = directory.join("temporary");
        let mut file = File::create(&temporary)?;
        file.write_all(&[0x5a; RAW_BYTES])?;
        file.sync_all()?;
        fs::rename(&temporary, directory.join(records.to_string()))?;
        File::open(directory)?.sync_all()?;
        records += 1;
    }
    Ok((records, began.elapsed()))
}

fn ns(time: Duration) -> u64 {
    u64::try_from(time.as_nanos()).unwrap_or(u64::MAX)
}
