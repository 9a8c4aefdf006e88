//! The events of the record store and group commit, shared by all durable engines.

use super::{BatchNumber, RecordName, Roles, Step, TransitionNumber};
use std::fmt;

/// The maximum number of dependencies listed in the text of a `Released` event.
const MAX_LISTED_DEPENDENCIES: usize = 3;

crate::events! {
    /// An event reported by a store or its group commit.
    #[expect(missing_docs, reason = "the fields are the subjects that each variant's text names")]
    CommitEvent<'a>,
    /// The kinds of [`CommitEvent`]s.
    CommitKind;

    /// The store was scanned, and the engine is about to return its first result. `unrestorable` counts the
    /// records that could not be restored. `next_batch` is the first batch of this boot.
    Opened = 32 "opened" { restored: u32, unrestorable: u32, next_batch: BatchNumber, };
    /// A result is returned to its caller. `depends` lists each record version that it was computed from, as
    /// the record and the batch that wrote it. Records that the batch removed are omitted, because they have
    /// no version on disk.
    Released = 34 "release" { transition: TransitionNumber, depends: &'a [(RecordName, BatchNumber)], };
    /// The gathering batch was closed and its write begins. `transitions` counts the transitions that wait
    /// for it. `records` lists what it writes, with each value's length in bytes, or `None` for a removal.
    /// The batch after a failed one also rewrites the failed batch's records from memory.
    BatchClosed = 35 "batch-closed" {
        batch: BatchNumber,
        transitions: u32,
        records: &'a [(RecordName, Option<u32>)],
    };
    /// A step of writing a batch was reached. During open, `batch` is the next batch, or 0 until the scan has
    /// determined it. `roles` counts the sender and receiver records that the step touches.
    Step = 36 "step" { step: Step, batch: BatchNumber, roles: Roles, };
    /// A batch is durable.
    BatchDurable = 37 "batch-durable" { batch: BatchNumber, };
    /// A batch failed. It and the batch gathering after it were undone, `undone` transitions in total.
    /// `state_digest` is the [`State::digest`](crate::commit::State::digest) after the undo.
    BatchFailed = 38 "batch-failed" { batch: BatchNumber, undone: u32, state_digest: [u8; 32], };
    /// A transition's caller stopped waiting before its result was returned.
    CallerGone = 39 "caller-gone" { transition: TransitionNumber, };
    /// The store could not be opened: nothing was restored, and the next open scans it again. `reason` is the
    /// error's id.
    LoadFailed = 48 "load-failed" { reason: &'static str, };
}

impl CommitEvent<'_> {
    /// Writes a description of the event for a timeline.
    ///
    /// # Errors
    /// If writing to `out` fails.
    pub fn say(&self, out: &mut dyn fmt::Write) -> fmt::Result {
        match *self {
            Self::Opened { restored, unrestorable, next_batch } => {
                let bad = if unrestorable > 0 { format!(", {unrestorable} bad") } else { String::new() };
                write!(out, "{}{bad}, next batch {}", pluralize(restored, "record"), next_batch.0)
            }
            Self::Released { transition, depends } => {
                write!(out, "{}", transition.0)?;
                for (record, batch) in depends.iter().take(MAX_LISTED_DEPENDENCIES) {
                    write!(out, " on record {} of batch {}", record.short(), batch.0)?;
                }
                match depends.len().saturating_sub(MAX_LISTED_DEPENDENCIES) {
                    0 => Ok(()),
                    more => write!(out, " and {more} more"),
                }
            }
            Self::BatchClosed { batch, records, transitions } => {
                let bytes: u64 = records.iter().filter_map(|(_, bytes)| bytes.map(u64::from)).sum();
                let records = pluralize(records.len() as u32, "record");
                write!(out, "batch {}: {records}, {bytes} B, {transitions} waiting", batch.0)
            }
            Self::Step { step, batch, roles } => write!(out, "{} of batch {}{roles}", step.id(), batch.0),
            Self::BatchDurable { batch } => write!(out, "batch {}", batch.0),
            Self::BatchFailed { batch, undone, state_digest: [byte0, byte1, byte2, ..] } => {
                write!(out, "batch {}, {undone} undone, state {byte0:02x}{byte1:02x}{byte2:02x}", batch.0)
            }
            Self::CallerGone { transition } => write!(out, "{}", transition.0),
            Self::LoadFailed { reason } => write!(out, "the store cannot be opened: {reason}"),
        }
    }
}

impl RecordName {
    /// The first three bytes in hex, for display.
    pub fn short(&self) -> String {
        let [byte0, byte1, byte2, ..] = self.0;
        format!("{byte0:02x}{byte1:02x}{byte2:02x}")
    }
}

/// Formats as the continuation of a line: `, 2 sender records, 1 receiver record`.
impl fmt::Display for Roles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // A sender record holds a lease, and a receiver record holds a window.
        for (number, noun) in [(self.leases, "sender record"), (self.windows, "receiver record")] {
            if number > 0 {
                write!(f, ", {}", pluralize(number, noun))?;
            }
        }
        Ok(())
    }
}

/// Formats a number with a singular or plural noun: `1 record`, `2 records`.
fn pluralize(number: u32, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}
