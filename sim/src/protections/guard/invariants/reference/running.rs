//! Compares an open guard's reports, and the decisions of its node, with the model.
//!
//! [`RunningGuard`] has three inputs: the engine's reports, the events of its group commit, and the steps of
//! calls as their callers saw them. For each, it predicts the result from [`Tables`], returns a mismatch if
//! the guard differs, and updates the model.
//!
//! A *transition* is one numbered step of the guard's state, such as judging a message or reserving
//! sequences. Its result is *released* when it is returned to the caller, usually once its batch is durable.
//! [`Tables`] models the peer table and the lease, and [`Commits`] models when each result may be released.

use super::commits::{Commits, Reply};
use super::peer::Ruling;
use super::stored::StoredRecords;
use super::tables::{Lease, Tables};
use super::{Context, Mismatch, expect_equal};
use crate::invariants::RecordImage;
use crate::program::prelude::*;
use crate::protections::guard::calls::{Call, Provenance, Step, Verdict};
use crate::protections::guard::format;
use crate::sorted::SortedMap;
use groundhog_engine::guard::conduct::Violation;
use groundhog_engine::guard::events::{Decision, GuardEvent};
use groundhog_engine::guard::regime::Shown;
use groundhog_engine::guard::window::Place;
use groundhog_engine::guard::{IssueError, Issued, Refused};
use groundhog_engine::host::observe::{CommitEvent, RecordName};
use groundhog_engine::identity::Did;
use std::ops::RangeInclusive;

/// The result of a call to issue sequences, with the id of its error.
type Reservation = Result<RangeInclusive<u64>, &'static str>;

/// A call that asks the guard for `count` sequences.
#[derive(Clone, Copy)]
struct IssueCall {
    call_id: u64,
    count: u64,
}

/// The model of a guard that has opened its store.
pub(super) struct RunningGuard {
    tables: Tables,
    commits: Commits,
    /// What the latest batch must leave on the disk, unless it has failed.
    latest_batch: Option<StoredRecords>,
    /// The expected results of the calls to issue sequences that have not returned, by call id.
    reservations: SortedMap<u64, Reservation>,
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
    /// The peers that the current transition has reported as expired.
    expired_peers: Vec<RecordName>,
    /// The verdict that the node is about to apply.
    released_verdict: Option<Decision>,
    /// The peer that has delivered a forgery, and must be penalised before the verdict is returned.
    unpenalised_forger: Option<Did>,
    /// Whether a disk operation has failed since the last batch closed.
    pub has_disk_error: bool,
}

/// The reason for refusing a message before the peer table is consulted, if there is one.
fn early_refusal(call: &Call, context: &Context<'_>) -> Option<&'static str> {
    let limits = &context.config.limits;
    let now_ms = context.wall_ms();
    let is_own = |name: Did| context.names.peers.get(&name).is_some_and(|peer| peer.node == context.node);
    // The provenance states who signed the message and whether it is forged. The arms are in the order of the
    // guard's checks.
    match call.provenance {
        // A loopback: the connection leads back to this node. It is refused before the signature is verified.
        _ if is_own(call.connection.peer) => Some("own"),
        Provenance { is_forged: true, .. } => Some("invalid-signature"),
        // Another node has delivered a message that this node signed.
        Provenance { signer, .. } if is_own(signer) => Some("own"),
        _ if call.stamped.0 < now_ms.saturating_sub(limits.max_age_ms) => Some("stale"),
        _ if call.stamped.0 > now_ms + limits.max_skew_ms => Some("future"),
        _ => None,
    }
}

fn wrong_verdict(call: &Call, actual: Decision, expected: impl std::fmt::Display) -> Mismatch {
    format!("judged {call} as \"{actual}\"; the model expects \"{expected}\"")
}

/// A refusal must name the message's sequence and the right peer, and report misconduct only for a forgery.
/// The right peer is the signer, except that a forgery or a loopback is attributed to the connection.
fn check_refusal(call: &Call, refused: &Refused) -> Result<(), Mismatch> {
    let is_forged = refused.reason.id() == "invalid-signature";
    let is_loopback = refused.reason.id() == "own" && refused.peer == call.connection.peer;
    let peer = if is_forged || is_loopback { call.connection.peer } else { call.provenance.signer };
    let expected = (peer, call.sequence.0, is_forged.then_some(Violation::InvalidSignature));
    let describe = |(peer, sequence, violation): (Did, u64, Option<Violation>)| {
        format!("#{sequence} of {peer} with {}", violation.map_or("no violation", |violation| violation.id()))
    };
    let actual = (refused.peer, refused.sequence.0, refused.violation);
    expect_equal(format_args!("refused {call} as"), actual, expected, describe)
}

fn describe_reservation(reservation: Reservation) -> String {
    match reservation {
        Ok(sequences) => format!("#{} to #{}", sequences.start(), sequences.end()),
        Err(reason) => format!("nothing ({reason})"),
    }
}

fn describe_records(records: Vec<RecordName>) -> String {
    let names: Vec<String> = records.iter().map(|record| format!("record {}", record.short())).collect();
    if names.is_empty() { "no record".to_owned() } else { names.join(", ") }
}

impl RunningGuard {
    pub fn new(tables: Tables, is_lease_unread: bool) -> Self {
        Self {
            is_lease_unread,
            current_issue_call: None,
            durable_lease_end: tables.lease.map_or(0, |lease| lease.end),
            tables,
            commits: Commits::default(),
            latest_batch: None,
            reservations: SortedMap::new(),
            immediate_release: None,
            expired_peers: Vec::new(),
            released_verdict: None,
            unpenalised_forger: None,
            has_disk_error: false,
        }
    }

    /// Whether the table holds more peers than `max_peers`, which only dormant peers make possible.
    pub fn exceeds_peer_limit(&self) -> bool {
        self.tables.exceeds_peer_limit()
    }

    /// Compares a report of the engine with the model.
    pub fn on_report(&mut self, report: &GuardEvent, context: &Context<'_>) -> Result<(), Mismatch> {
        match *report {
            GuardEvent::Forgotten { transition, record, .. } => {
                self.tables.transition = transition.0;
                self.expired_peers.push(record);
            }
            GuardEvent::Judged { transition, decision, .. } => {
                self.tables.transition = transition.0;
                self.check_verdict(decision, context)?;
            }
            GuardEvent::Dropped { reason, .. } => self.check_dropped(reason, context)?,
            GuardEvent::Reserved { transition, first, last, lease, .. } => {
                self.tables.transition = transition.0;
                self.predict_after_lease_read(context)?;
                self.check_reservation([first.0, last.0, lease.0], context.names.lease)?;
            }
            // The guard has lowered the peer's reputation.
            GuardEvent::Scored { peer, .. } => {
                if self.unpenalised_forger.take() != Some(peer) {
                    return Err(format!("penalised peer {} without an invalid signature", peer.short()));
                }
            }
            GuardEvent::Restored { .. } | GuardEvent::Migrates { .. } => {}
        }
        Ok(())
    }

    /// Checks a `Dropped` report: a refusal before the peer table was consulted, or after a failed batch.
    fn check_dropped(&mut self, reason: &'static str, context: &Context<'_>) -> Result<(), Mismatch> {
        let actual = Decision::Refused { reason };
        self.released_verdict = Some(actual);
        if reason == "not-durable" {
            // This refusal is correct only if the call was rolled back or found the batch full.
            return self.commits.on_failure_returned();
        }
        let call = context.current_call()?;
        if reason == "invalid-signature" {
            self.unpenalised_forger = Some(call.connection.peer);
        }
        match early_refusal(&call, context) {
            Some(expected) if expected == reason => Ok(()),
            Some(expected) => Err(wrong_verdict(&call, actual, Decision::Refused { reason: expected })),
            None => Err(wrong_verdict(&call, actual, "authentic and fresh")),
        }
    }

    /// Checks a verdict that came from the peer table, and applies it to the model.
    fn check_verdict(&mut self, actual: Decision, context: &Context<'_>) -> Result<(), Mismatch> {
        let call = context.current_call()?;
        if let Some(reason) = early_refusal(&call, context) {
            return Err(wrong_verdict(&call, actual, Decision::Refused { reason }));
        }
        let now_ns = context.monotonic_ns();
        let expired_peers = self.tables.clean_up_if_due(now_ns);
        self.check_expired(expired_peers)?;

        let signer = call.provenance.signer;
        let name = context.names.record_of(signer);
        // `shown` is the kind of counter that the connection's peer declares. If that peer is only a relay,
        // it proves nothing about the signer's counter.
        let advertised = match call.connection.shown {
            Some(_) if call.connection.peer != signer => Some(Shown::Unproven),
            declared => declared,
        };
        let is_false_positive = || {
            actual == Decision::Refused { reason: "replay" }
                && self.tables.peers[&name].is_false_positive(call.sequence.0)
        };
        let expected = match self.tables.expected_ruling(name, call.sequence.0, advertised, now_ns) {
            // `Late` is a new sequence below the highest. The Bloom filter may wrongly refuse it.
            Ruling::Late if is_false_positive() => actual,
            Ruling::Late => Decision::Accepted(Place::Late),
            Ruling::Advance => Decision::Accepted(Place::Advance),
            Ruling::Refuse(reason) => Decision::Refused { reason },
            // The peer has changed to a durable counter, which starts a quarantine.
            Ruling::Migrate => {
                self.tables.migrate(name, now_ns);
                Decision::Refused { reason: "quarantined" }
            }
        };
        if actual != expected {
            return Err(wrong_verdict(&call, actual, expected));
        }
        if let Decision::Accepted(_) = expected {
            self.tables.accept(name, call.sequence.0, advertised, now_ns);
        }
        let has_record = self.tables.peers.get(&name).is_some_and(|peer| peer.status.has_record);
        self.commits.register_reply(&self.tables, Reply::Verdict(expected), has_record.then_some(name));
        Ok(())
    }

    /// Checks that the engine has reported exactly the `expected` peers as expired.
    fn check_expired(&mut self, expected: Vec<RecordName>) -> Result<(), Mismatch> {
        expect_equal(
            "expired the idle peers in",
            std::mem::take(&mut self.expired_peers),
            expected,
            describe_records,
        )
    }

    /// If the boot failed to read the lease, a call reads it again before it reserves, so the prediction made
    /// at the start of the call is out of date. Predicts again, and first loads the lease from the disk if
    /// the model still lacks it.
    fn predict_after_lease_read(&mut self, context: &Context<'_>) -> Result<(), Mismatch> {
        let Some(IssueCall { call_id, count }) = self.current_issue_call else { return Ok(()) };
        if !self.is_lease_unread {
            return Ok(());
        }
        if self.tables.lease.is_none() {
            let RecordImage::Whole { value, .. } =
                context.view.visible_image(context.node, context.names.lease)
            else {
                return Err("reserved a sequence although its lease is still unreadable".to_owned());
            };
            let [_version, end] = format::decode(&value)[..] else {
                return Err("reserved a sequence although its lease is malformed".to_owned());
            };
            self.tables.lease = Some(Lease { used: end, end });
            // Two rollbacks must restore the same state unless `committed_changes` grew between them. The
            // guard keeps the lease that it has read even if a batch fails, so this read counts as a change.
            self.tables.committed_changes += 1;
        }
        self.reservations.insert(call_id, self.tables.next_sequences(count));
        Ok(())
    }

    /// Checks a reservation, and applies it to the model. `actual` holds the reported first sequence, last
    /// sequence and end of the lease.
    fn check_reservation(&mut self, actual: [u64; 3], record: RecordName) -> Result<(), Mismatch> {
        let sequences = match self.current_issue_call.and_then(|call| self.reservations.get(&call.call_id)) {
            Some(Ok(sequences)) => sequences,
            Some(Err(reason)) => {
                return Err(format!("reserved a sequence although its lease is {reason}"));
            }
            None => return Err("reserved a sequence that nobody had asked for".to_owned()),
        };
        let lease_end = self.tables.reserve(record, sequences);
        let describe = |[first, last, end]: [u64; 3]| format!("#{first} to #{last} in a lease up to #{end}");
        expect_equal("reserved", actual, [*sequences.start(), *sequences.end(), lease_end], describe)?;
        // Sequences beyond the durable lease must wait for a write. The others are released at once.
        if *sequences.end() > self.durable_lease_end {
            self.commits.register_reply(&self.tables, Reply::Sequence { lease_end }, Some(record));
        } else {
            self.immediate_release.get_or_insert(self.tables.transition);
        }
        Ok(())
    }

    /// Checks an event of the group commit in the boot `life`.
    pub fn on_commit_event(
        &mut self,
        event: CommitEvent<'_>,
        life: Life,
        context: &Context<'_>,
    ) -> Result<(), Mismatch> {
        if let Some(due) = self.immediate_release.take()
            && !matches!(event, CommitEvent::Released { transition, .. } if transition.0 == due)
        {
            return Err(format!("delayed reservation {due} although a durable lease covers it"));
        }
        let tables = &mut self.tables;
        match event {
            CommitEvent::BatchClosed { records, .. } => {
                // A disk error can have kept the previous batch from deleting its files.
                if let Some(previous) = &self.latest_batch
                    && !self.has_disk_error
                {
                    previous.check_removed(context)?;
                }
                self.has_disk_error = false;
                self.commits.on_batch_closed(tables, records, context.names.lease)?;
                self.latest_batch = Some(StoredRecords::of_batch(records, tables, life, context));
            }
            // Only a disk error justifies a failed batch. The justified case is handled below.
            CommitEvent::BatchFailed { batch, .. } if !self.has_disk_error => {
                return Err(format!("failed batch {} without a disk error", batch.0));
            }
            CommitEvent::BatchDurable { .. } => {
                self.commits.on_batch_durable(tables);
                if let Some(stored) = &self.latest_batch {
                    stored.check_values(context)?;
                }
            }
            CommitEvent::BatchFailed { state_digest, .. } => {
                self.latest_batch = None;
                self.commits.on_batch_failed(tables, state_digest)?;
            }
            CommitEvent::Released { transition, depends } => {
                match self.commits.on_released(tables, transition.0, depends)? {
                    Some(Reply::Verdict(verdict)) => self.released_verdict = Some(verdict),
                    Some(Reply::Sequence { lease_end }) => {
                        self.durable_lease_end = self.durable_lease_end.max(lease_end);
                    }
                    None => {}
                }
            }
            _ => {}
        }
        Ok(())
    }

    /// Compares a step of a call, as its caller saw it, with the model.
    pub fn on_step(&mut self, step: &Step, context: &Context<'_>) -> Result<(), Mismatch> {
        match step {
            Step::Decided(call, verdict) => self.check_returned_verdict(call, verdict),
            Step::Issuing { call_id, count } => {
                self.current_issue_call = Some(IssueCall { call_id: *call_id, count: *count });
                self.reservations.entry(*call_id).or_insert_with(|| self.tables.next_sequences(*count));
                Ok(())
            }
            Step::Issued { call_id, result } => self.check_issued(*call_id, result),
            Step::CleanedUp => {
                let expired_peers = self.tables.clean_up(context.monotonic_ns());
                self.check_expired(expired_peers)
            }
            Step::StandingRead { .. } => Ok(()),
        }
    }

    /// Checks that a call to issue sequences returns what the model predicted.
    fn check_issued(&mut self, call_id: u64, result: &Result<Issued, IssueError>) -> Result<(), Mismatch> {
        let expected = self.reservations.remove(&call_id).expect("a call returns once, after it began");
        let actual = match result {
            Ok(issued) => Ok(issued.first.0..=issued.last.0),
            // A call that reserves nothing still waits for the pending batch, and fails with it.
            Err(IssueError::NotDurable(_)) if expected.is_err() => return Ok(()),
            Err(IssueError::NotDurable(_)) => return self.commits.on_failure_returned(),
            // The call may have read the lease again and found it used up. The model loads an unread lease
            // only when the guard reserves, so it may still expect "unreadable". Accept either error.
            Err(IssueError::Exhausted { .. }) if self.is_lease_unread && expected.is_err() => return Ok(()),
            Err(error) => Err(error.id()),
        };
        expect_equal("issued", actual, expected, describe_reservation)
    }

    /// Checks that the verdict which reached the caller is the one that the guard reported.
    fn check_returned_verdict(&mut self, call: &Call, verdict: &Verdict) -> Result<(), Mismatch> {
        if let Some(peer) = self.unpenalised_forger {
            return Err(format!("did not penalise peer {} for an invalid signature", peer.short()));
        }
        let expected = self
            .released_verdict
            .take()
            .ok_or_else(|| format!("decided {call} without a released verdict"))?;
        let actual = match verdict {
            Ok(place) => Decision::Accepted(*place),
            Err(refused) => Decision::Refused { reason: refused.reason.id() },
        };
        expect_equal(format_args!("treated {call} as"), actual, expected, |decision| decision.to_string())?;
        match verdict {
            Ok(_) => Ok(()),
            Err(refused) => check_refusal(call, refused),
        }
    }
}
