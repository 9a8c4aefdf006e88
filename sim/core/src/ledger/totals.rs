//! The parts of an outcome that are counted in the same way for every protection.

use super::event::Event;
use crate::figures::{Figure, Shape};
use crate::outcome::Outcome;
use crate::plan::DiskOperation;
use crate::units::SimTime;
use groundhog_engine::identity::tally::{TALLY, Tally};
use std::collections::BTreeMap;

/// The id of the metric that counts crashes by kind.
pub const CRASHES: &str = "deaths";
/// The id of the metric that counts the `flushes` of files and directories and the `writes` on all nodes,
/// including those that failed.
pub const DISK_OPERATIONS: &str = "disk-operations";
/// The id of the metric that counts the bytes `written` to disks and `sent` in frames by all nodes.
pub const BYTES: &str = "io-bytes";
/// The id of the metric that counts the `signatures`, `verifications` and `digests` of all nodes.
pub const CRYPTOGRAPHY: &str = "crypto-operations";

/// Runs code of the world or of a checker, whose cryptography is no cost of the nodes.
#[inline]
pub fn uncounted<T>(operation: impl FnOnce() -> T) -> T {
    let work_of_nodes = TALLY.get();
    let result = operation();
    TALLY.set(work_of_nodes);
    result
}

/// The metric [`CRYPTOGRAPHY`] with its id. `None` for a program that does not use the engine's cryptography.
pub(crate) fn cryptography_figure(tally: Tally) -> Option<(&'static str, Figure)> {
    let Tally { signatures, verifications, digests } = tally;
    let counts = [("signatures", signatures), ("verifications", verifications), ("digests", digests)];
    let figure = Figure::new("Cryptographic operations", "operations", Shape::Counts(counts.into()));
    (tally != Tally::default()).then_some((CRYPTOGRAPHY, figure))
}

/// Counts the crashes, disk operations and bytes of one run.
#[derive(Default)]
pub struct RunTotals {
    /// The number of crashes by kind.
    crashes: BTreeMap<&'static str, u64>,
    flushes: u64,
    writes: u64,
    bytes_written: u64,
    bytes_sent: u64,
    /// The number of arrivals that the protection decided on or held for an absent node. The protection
    /// updates it, because only it knows which events count.
    pub arrived: u64,
}

impl RunTotals {
    #[inline]
    pub fn event(&mut self, event: &Event<'_>) {
        match event {
            Event::Died { death, .. } => *self.crashes.entry(death.id()).or_default() += 1,
            Event::DiskAnswered {
                operation: DiskOperation::Flush | DiskOperation::FlushDirectory, ..
            } => {
                self.flushes += 1;
            }
            Event::DiskAnswered { operation: DiskOperation::Write, bytes, .. } => {
                self.writes += 1;
                self.bytes_written += u64::from(*bytes);
            }
            Event::FrameSent { bytes, .. } => self.bytes_sent += u64::from(*bytes),
            _ => {}
        }
    }

    /// Builds the common part of the outcome of a run that ended at `at`. The metrics add its messages.
    pub fn finish(&mut self, at: SimTime) -> Outcome {
        let crashes = Figure::new("Crashes", "crashes", Shape::Counts(std::mem::take(&mut self.crashes)));
        let operations = Shape::Counts([("flushes", self.flushes), ("writes", self.writes)].into());
        let operations = Figure::new("Disk operations", "operations", operations);
        let bytes = Shape::Counts([("written", self.bytes_written), ("sent", self.bytes_sent)].into());
        let bytes = Figure::new("Bytes written and sent", "bytes", bytes);
        Outcome {
            // The simulated time that the run covered.
            covered: at,
            arrived: self.arrived,
            figures: [(CRASHES, crashes), (DISK_OPERATIONS, operations), (BYTES, bytes)]
                .into_iter()
                .collect(),
            ..Outcome::default()
        }
    }
}
