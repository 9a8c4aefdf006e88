//! Follows the calls that ask a guard for sequences, and checks each against the model's lease.
//!
//! A call has three steps. When it begins, the model predicts its result. The guard then reports that it has
//! reserved the sequences, in one transition. Once a durable lease covers them, the guard releases the result
//! of that transition, and the call returns.

use super::commits::{Commits, Reply};
use super::tables::{Lease, Tables};
use super::{Context, Mismatch, expect_equal};
use crate::guard::format;
use groundhog_core::invariants::RecordImage;
use groundhog_core::sorted::SortedMap;
use groundhog_engine::RecordName;
use groundhog_engine::guard::{IssueError, Issued};
use groundhog_engine::host::observe::commit::CommitEvent;
use std::ops::RangeInclusive;

/// The result of a call to issue sequences, with the id of its error.
type IssueResult = Result<RangeInclusive<u64>, &'static str>;

/// A call that asks the guard for `count` sequences.
#[derive(Clone, Copy)]
struct IssueCall {
    call_id: u64,
    count: u64,
}

/// The sequences that a guard has reserved, and the end of its lease afterwards.
#[derive(PartialEq)]
pub(super) struct Reserved {
    pub first: u64,
    pub last: u64,
    pub lease_end: u64,
}

/// The calls of one boot that ask for sequences.
pub(super) struct Reservations {
    /// The expected results of the calls to issue sequences that have not returned, by call id.
    expected_results: SortedMap<u64, IssueResult>,
    /// The call to issue sequences that began or resumed last. A `Reserved` report does not name its call, so
    /// the model attributes it to this one.
    current_issue_call: Option<IssueCall>,
    /// Whether the boot failed to read the lease, so that calls read it again.
    is_lease_unread: bool,
    /// The end of the latest lease that a caller has seen become durable.
    durable_lease_end: u64,
    /// The transition of a reservation that the durable lease already covers. It needs no write, so its
    /// release must be the next commit event.
    immediate_release: Option<u64>,
}

impl Reservations {
    pub fn new(tables: &Tables, is_lease_unread: bool) -> Self {
        Self {
            expected_results: SortedMap::new(),
            current_issue_call: None,
            is_lease_unread,
            durable_lease_end: tables.lease.map_or(0, |lease| lease.end),
            immediate_release: None,
        }
    }

    /// Records that a call for `count` sequences begins or resumes. Its result is predicted when it begins.
    pub fn on_call_polled(&mut self, call_id: u64, count: u64, tables: &Tables) {
        self.current_issue_call = Some(IssueCall { call_id, count });
        self.expected_results.entry(call_id).or_insert_with(|| tables.next_sequences(count));
    }

    pub fn on_lease_durable(&mut self, lease_end: u64) {
        self.durable_lease_end = self.durable_lease_end.max(lease_end);
    }

    /// If the latest reservation needed no write, checks that `event` releases it.
    pub fn check_immediate_release(&mut self, event: &CommitEvent<'_>) -> Result<(), Mismatch> {
        if let Some(due) = self.immediate_release.take()
            && !matches!(event, CommitEvent::Released { transition, .. } if transition.0 == due)
        {
            return Err(format!("delayed reservation {due} although a durable lease covers it"));
        }
        Ok(())
    }

    /// If the boot failed to read the lease, a call reads it again before it reserves, so the prediction made
    /// at the start of the call is out of date. Predicts again, and first loads the lease from the disk if
    /// the model still lacks it.
    pub fn predict_after_lease_read(
        &mut self,
        tables: &mut Tables,
        context: &Context<'_>,
    ) -> Result<(), Mismatch> {
        let Some(IssueCall { call_id, count }) = self.current_issue_call else { return Ok(()) };
        if !self.is_lease_unread {
            return Ok(());
        }
        if tables.lease.is_none() {
            let end = read_lease_end(context)?;
            tables.lease = Some(Lease { used: end, end });
            // A rollback does not undo this read of the lease, so the read must count as a committed change.
            tables.committed_changes += 1;
        }
        self.expected_results.insert(call_id, tables.next_sequences(count));
        Ok(())
    }

    /// Checks a reservation, and applies it to the model.
    pub fn check_reservation(
        &mut self,
        actual: Reserved,
        lease_record: RecordName,
        tables: &mut Tables,
        commits: &mut Commits,
    ) -> Result<(), Mismatch> {
        let sequences =
            match self.current_issue_call.and_then(|call| self.expected_results.get(&call.call_id)) {
                Some(Ok(sequences)) => sequences,
                Some(Err(reason)) => {
                    return Err(format!("reserved a sequence although its lease is {reason}"));
                }
                None => return Err("reserved a sequence that nobody had asked for".to_owned()),
            };
        let lease_end = tables.reserve(lease_record, sequences);
        let expected = Reserved { first: *sequences.start(), last: *sequences.end(), lease_end };
        expect_equal("reserved", actual, expected, describe_reserved)?;
        // Sequences beyond the durable lease must wait for a write. The others are released at once.
        if *sequences.end() > self.durable_lease_end {
            commits.register_reply(tables, Reply::Sequence { lease_end }, Some(lease_record));
        } else {
            self.immediate_release.get_or_insert(tables.transition);
        }
        Ok(())
    }

    /// Checks that a call to issue sequences returns what the model predicted.
    pub fn check_issued(
        &mut self,
        call_id: u64,
        result: &Result<Issued, IssueError>,
        commits: &mut Commits,
    ) -> Result<(), Mismatch> {
        let expected = self.expected_results.remove(&call_id).expect("a call returns once, after it began");
        let actual = match result {
            Ok(issued) => Ok(issued.first.0..=issued.last.0),
            // A call that reserves nothing still waits for the pending batch, and fails with it.
            Err(IssueError::NotDurable(_)) if expected.is_err() => return Ok(()),
            Err(IssueError::NotDurable(_)) => return commits.on_failure_returned(),
            // The call may have read the lease again and found it used up. The model loads an unread lease
            // only when the guard reserves, so it may still expect "unreadable". Accept either error.
            Err(IssueError::Exhausted { .. }) if self.is_lease_unread && expected.is_err() => return Ok(()),
            Err(error) => Err(error.id()),
        };
        expect_equal("issued", actual, expected, describe_result)
    }
}

/// Reads the end of the node's lease from its disk, after the guard has reserved sequences from that lease.
fn read_lease_end(context: &Context<'_>) -> Result<u64, Mismatch> {
    let RecordImage::Whole { value, .. } = context.view.visible_image(context.node, context.names.lease)
    else {
        return Err("reserved a sequence although its lease is still unreadable".to_owned());
    };
    let [_version, end] = format::decode(&value)[..] else {
        return Err("reserved a sequence although its lease is malformed".to_owned());
    };
    Ok(end)
}

fn describe_reserved(Reserved { first, last, lease_end }: Reserved) -> String {
    format!("#{first} to #{last} in a lease up to #{lease_end}")
}

fn describe_result(result: IssueResult) -> String {
    match result {
        Ok(sequences) => format!("#{} to #{}", sequences.start(), sequences.end()),
        Err(reason) => format!("nothing ({reason})"),
    }
}
