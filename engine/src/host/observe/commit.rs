//! What every engine reports whose state is committed to a store.

use super::{BatchNumber, RecordName, Roles, Step, TransitionNumber};
use std::fmt;

/// Record states that a line names of those that a result was computed from.
const MOST_DEPENDS: usize = 3;

crate::events! {
    /// One thing that a store or its group commit reports.
    #[expect(missing_docs, reason = "the fields are the subjects that each variant's text names")]
    CommitEvent<'a>,
    /// The kinds of [`CommitEvent`]s.
    CommitKind;

    /// The store was scanned and the engine is about to give its first result. `unrestorable` records do not restore (the set
    /// U); `next_batch` is the first of this life.
    Opened = 32 "opened" { restored: u32, unrestorable: u32, next_batch: BatchNumber, };
    /// A result is returned to its caller now. `depends` has every record state that it was computed from: the record, and the
    /// batch that wrote that state. A record that the batch removed is not among them: its absence is no state that a disk
    /// could be asked for.
    Released = 34 "release" { transition: TransitionNumber, depends: &'a [(RecordName, BatchNumber)], };
    /// The gathering batch is closed and its writing begins; `transitions` is how many wait for it. `records` has what it will
    /// write, and each value's length in bytes; `None` for a removal. After a failed batch the next one also writes the failed
    /// one's records anew, as they are in memory.
    BatchClosed = 35 "batch-closed" {
        batch: BatchNumber,
        transitions: u32,
        records: &'a [(RecordName, Option<u32>)],
    };
    /// A place in the writing of a batch was reached; during open, of the next one, whose number is zero until the scan has told
    /// it. `roles` are those of what is touched: one record, or the whole batch.
    Step = 36 "step" { step: Step, batch: BatchNumber, roles: Roles, };
    /// A batch is durable.
    BatchDurable = 37 "batch-durable" { batch: BatchNumber, };
    /// A batch failed; it and the batch gathering on top of it are undone, `undone` transitions in all. Reported after that,
    /// with a digest of the engine's state then: see [`State::digest`](crate::commit::State::digest).
    BatchFailed = 38 "batch-failed" { batch: BatchNumber, undone: u32, state_digest: [u8; 32], };
    /// A transition's caller was gone before its result was returned.
    CallerGone = 39 "caller-gone" { transition: TransitionNumber, };
    /// The scan failed as a whole: nothing was restored, and the next open scans again. Counts as a persistence failure.
    /// `reason` is the typed error's name.
    LoadFailed = 48 "load-failed" { reason: &'static str, };
}

impl CommitEvent<'_> {
    /// Says in words what happened.
    ///
    /// # Errors
    /// Those of `out`.
    pub fn say(&self, out: &mut dyn fmt::Write) -> fmt::Result {
        match *self {
            Self::Opened { restored, unrestorable, next_batch } => {
                let bad = if unrestorable > 0 { format!(", {unrestorable} bad") } else { String::new() };
                write!(out, "{}{bad}, next batch {}", counted(restored, "record"), next_batch.0)
            }
            Self::Released { transition, depends } => {
                write!(out, "{}", transition.0)?;
                for (record, batch) in depends.iter().take(MOST_DEPENDS) {
                    write!(out, " on record {} of batch {}", record.short(), batch.0)?;
                }
                match depends.len().saturating_sub(MOST_DEPENDS) {
                    0 => Ok(()),
                    more => write!(out, " and {more} more"),
                }
            }
            Self::BatchClosed { batch, records, transitions } => {
                let bytes: u64 = records.iter().filter_map(|(_, bytes)| bytes.map(u64::from)).sum();
                let records = counted(records.len() as u32, "record");
                write!(out, "batch {}: {records}, {bytes} B, {transitions} waiting", batch.0)
            }
            Self::Step { step, batch, roles } => write!(out, "{} of batch {}{roles}", step.id(), batch.0),
            Self::BatchDurable { batch } => write!(out, "batch {}", batch.0),
            Self::BatchFailed { batch, undone, state_digest: [a, b, c, ..] } => {
                write!(out, "batch {}, {undone} undone, state {a:02x}{b:02x}{c:02x}", batch.0)
            }
            Self::CallerGone { transition } => write!(out, "{}", transition.0),
            Self::LoadFailed { reason } => write!(out, "the store cannot be opened: {reason}"),
        }
    }
}

impl RecordName {
    /// Its first digits, for people.
    pub fn short(&self) -> String {
        let [a, b, c, ..] = self.0;
        format!("{a:02x}{b:02x}{c:02x}")
    }
}

/// As a line goes on: `, 2 sender records, 1 receiver record`.
impl fmt::Display for Roles {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (number, what) in [(self.leases, "sender record"), (self.windows, "receiver record")] {
            if number > 0 {
                write!(f, ", {}", counted(number, what))?;
            }
        }
        Ok(())
    }
}

fn counted(number: u32, what: &str) -> String {
    format!("{number} {what}{}", if number == 1 { "" } else { "s" })
}
