//! Compares an open guard's reports, and the decisions of its node, with the model.

use super::commits::{Commits, Reply};
use super::peer::Ruling;
use super::stored::StoredRecords;
use super::tables::{Lease, Tables};
use super::{Context, Mismatch, expect_equal};
use crate::invariants::RecordImage;
use crate::program::prelude::*;
use crate::protections::guard::calls::{Call, Provenance, Step, Verdict};
use crate::protections::guard::format;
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

pub(super) struct RunningGuard {
    tables: Tables,
    commits: Commits,
    /// The latest batch, unless it has failed.
    stored: Option<StoredRecords>,
    /// The expected results of the calls to issue sequences that have not returned, by ticket.
    reservations: BTreeMap<u64, Reservation>,
    /// The ticket and count of the call to issue sequences that is running.
    issuing: Option<(u64, u64)>,
    /// Whether the boot failed to read the lease, so that calls read it again.
    is_lease_unread: bool,
    /// The end of the latest lease that a caller has seen become durable.
    durable_lease_end: u64,
    /// A reservation within that lease, whose release must be the next commit event.
    immediate_release: Option<u64>,
    /// The peers that the current transition has reported as expired.
    expired: Vec<RecordName>,
    /// The verdict that the node is about to apply.
    returned: Option<Decision>,
    /// The peer that must be penalised before that.
    offender: Option<Did>,
    /// Whether a disk operation has failed since the last batch closed.
    pub has_disk_error: bool,
}

/// The reason for refusing a message before the peer table is consulted.
fn screen(call: &Call, context: &Context<'_>) -> Option<&'static str> {
    let limits = &context.config.limits;
    let now_ms = context.wall_ms();
    let is_own = |name: Did| context.names.peers.get(&name).is_some_and(|(node, _)| *node == context.node);
    match call.provenance {
        _ if is_own(call.connection.peer) => Some("own"),
        Provenance { is_forged: true, .. } => Some("invalid-signature"),
        Provenance { signer, .. } if is_own(signer) => Some("own"),
        _ if call.stamped.0 < now_ms.saturating_sub(limits.max_age_ms) => Some("stale"),
        _ if call.stamped.0 > now_ms + limits.max_skew_ms => Some("future"),
        _ => None,
    }
}

fn wrong_verdict(call: &Call, actual: Decision, expected: impl std::fmt::Display) -> Mismatch {
    format!("judged {call} as \"{actual}\"; the model expects \"{expected}\"")
}

/// A refusal must name the message and the right party, and report misconduct only for a forgery.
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
            issuing: None,
            durable_lease_end: tables.lease.map_or(0, |lease| lease.end),
            tables,
            commits: Commits::default(),
            stored: None,
            reservations: BTreeMap::new(),
            immediate_release: None,
            expired: Vec::new(),
            returned: None,
            offender: None,
            has_disk_error: false,
        }
    }

    pub fn exceeds_peer_limit(&self) -> bool {
        self.tables.exceeds_peer_limit()
    }

    pub fn report(&mut self, report: &GuardEvent, context: &Context<'_>) -> Result<(), Mismatch> {
        match *report {
            GuardEvent::Forgotten { transition, record, .. } => {
                self.tables.transition = transition.0;
                self.expired.push(record);
            }
            GuardEvent::Judged { transition, decision, .. } => {
                self.tables.transition = transition.0;
                self.judged(decision, context)?;
            }
            GuardEvent::Dropped { reason, .. } => self.dropped(reason, context)?,
            GuardEvent::Reserved { transition, first, last, lease, .. } => {
                self.tables.transition = transition.0;
                self.resume_after_read(context)?;
                self.reserved([first.0, last.0, lease.0], context.names.own)?;
            }
            GuardEvent::Scored { peer, .. } => {
                if self.offender.take() != Some(peer) {
                    return Err(format!("penalised peer {} without an invalid signature", peer.short()));
                }
            }
            GuardEvent::Restored { .. } | GuardEvent::Migrates { .. } => {}
        }
        Ok(())
    }

    fn dropped(&mut self, reason: &'static str, context: &Context<'_>) -> Result<(), Mismatch> {
        let actual = Decision::Refused { reason };
        self.returned = Some(actual);
        if reason == "not-durable" {
            return self.commits.failure_returned();
        }
        let call = context.call()?;
        if reason == "invalid-signature" {
            self.offender = Some(call.connection.peer);
        }
        match screen(&call, context) {
            Some(expected) if expected == reason => Ok(()),
            Some(reason) => Err(wrong_verdict(&call, actual, Decision::Refused { reason })),
            None => Err(wrong_verdict(&call, actual, "authentic and fresh")),
        }
    }

    fn judged(&mut self, actual: Decision, context: &Context<'_>) -> Result<(), Mismatch> {
        let call = context.call()?;
        if let Some(reason) = screen(&call, context) {
            return Err(wrong_verdict(&call, actual, Decision::Refused { reason }));
        }
        let now_ns = context.monotonic_ns();
        let expired = self.tables.clean_up_if_due(now_ns);
        self.check_expired(expired)?;

        let signer = call.provenance.signer;
        let name = context.names.record_of(signer);
        let advertised = match call.connection.shown {
            Some(_) if call.connection.peer != signer => Some(Shown::Unproven),
            direct => direct,
        };
        let is_false_positive = || {
            actual == Decision::Refused { reason: "replay" }
                && self.tables.peers[&name].is_false_positive(call.sequence.0)
        };
        let expected = match self.tables.rule(name, call.sequence.0, advertised, now_ns) {
            Ruling::Late if is_false_positive() => actual,
            Ruling::Late => Decision::Accepted(Place::Late),
            Ruling::Advance => Decision::Accepted(Place::Advance),
            Ruling::Refuse(reason) => Decision::Refused { reason },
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
        self.commits.hold(&self.tables, Reply::Verdict(expected), has_record.then_some(name));
        Ok(())
    }

    fn check_expired(&mut self, expected: Vec<RecordName>) -> Result<(), Mismatch> {
        expect_equal(
            "expired the idle peers in",
            std::mem::take(&mut self.expired),
            expected,
            describe_records,
        )
    }

    /// Predicts the result of a call that had to read the lease first. The first such call takes it from the disk.
    fn resume_after_read(&mut self, context: &Context<'_>) -> Result<(), Mismatch> {
        let Some((ticket, count)) = self.issuing else { return Ok(()) };
        if !self.is_lease_unread {
            return Ok(());
        }
        if self.tables.lease.is_none() {
            let RecordImage::Whole { value, .. } =
                context.view.visible_image(context.node, context.names.own)
            else {
                return Err("reserved a sequence although its lease is still unreadable".to_owned());
            };
            let [_version, end] = format::decode(&value)[..] else {
                return Err("reserved a sequence although its lease is malformed".to_owned());
            };
            self.tables.lease = Some(Lease { used: end, end });
            // A failed batch does not make the guard forget what it has read.
            self.tables.committed_changes += 1;
        }
        self.reservations.insert(ticket, self.tables.next_sequences(count));
        Ok(())
    }

    fn reserved(&mut self, actual: [u64; 3], record: RecordName) -> Result<(), Mismatch> {
        let sequences = match self.issuing.and_then(|(ticket, _)| self.reservations.get(&ticket)) {
            Some(Ok(sequences)) => sequences,
            Some(Err(reason)) => {
                return Err(format!("reserved a sequence although its lease is {reason}"));
            }
            None => return Err("reserved a sequence that nobody had asked for".to_owned()),
        };
        let lease_end = self.tables.reserve(record, sequences);
        let describe = |[first, last, end]: [u64; 3]| format!("#{first} to #{last} in a lease up to #{end}");
        expect_equal("reserved", actual, [*sequences.start(), *sequences.end(), lease_end], describe)?;
        if *sequences.end() > self.durable_lease_end {
            self.commits.hold(&self.tables, Reply::Sequence { lease_end }, Some(record));
        } else {
            self.immediate_release.get_or_insert(self.tables.transition);
        }
        Ok(())
    }

    pub fn commit(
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
                if let Some(previous) = &self.stored
                    && !self.has_disk_error
                {
                    previous.check_removed(context)?;
                }
                self.has_disk_error = false;
                self.commits.on_batch_closed(tables, records, context.names.own)?;
                self.stored = Some(StoredRecords::of_batch(records, tables, life, context));
            }
            CommitEvent::BatchFailed { batch, .. } if !self.has_disk_error => {
                return Err(format!("failed batch {} without a disk error", batch.0));
            }
            CommitEvent::BatchDurable { .. } => {
                self.commits.on_batch_durable(tables);
                if let Some(stored) = &self.stored {
                    stored.check_values(context)?;
                }
            }
            CommitEvent::BatchFailed { state_digest, .. } => {
                self.stored = None;
                self.commits.on_batch_failed(tables, state_digest)?;
            }
            CommitEvent::Released { transition, depends } => {
                match self.commits.on_released(tables, transition.0, depends)? {
                    Some(Reply::Verdict(verdict)) => self.returned = Some(verdict),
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
    pub fn step(&mut self, step: &Step, context: &Context<'_>) -> Result<(), Mismatch> {
        match step {
            Step::Decided(call, verdict) => self.decided(call, verdict),
            Step::Issuing { ticket, count } => {
                self.issuing = Some((*ticket, *count));
                self.reservations.entry(*ticket).or_insert_with(|| self.tables.next_sequences(*count));
                Ok(())
            }
            Step::Issued { ticket, result } => self.issued(*ticket, result),
            Step::CleanedUp => {
                let expired = self.tables.clean_up(context.monotonic_ns());
                self.check_expired(expired)
            }
            Step::Rated { .. } => Ok(()),
        }
    }

    fn issued(&mut self, ticket: u64, result: &Result<Issued, IssueError>) -> Result<(), Mismatch> {
        let expected = self.reservations.remove(&ticket).expect("a call returns once, after it began");
        let actual = match result {
            Ok(issued) => Ok(issued.first.0..=issued.last.0),
            // A call that reserves nothing still waits for the pending batch, and fails with it.
            Err(IssueError::NotDurable(_)) if expected.is_err() => return Ok(()),
            Err(IssueError::NotDurable(_)) => return self.commits.failure_returned(),
            // The lease that the call has read is unknown, because it reserved nothing.
            Err(IssueError::Exhausted { .. }) if self.is_lease_unread && expected.is_err() => return Ok(()),
            Err(error) => Err(error.id()),
        };
        expect_equal("issued", actual, expected, describe_reservation)
    }

    /// Checks that the verdict which reached the caller is the one that the guard reported.
    fn decided(&mut self, call: &Call, verdict: &Verdict) -> Result<(), Mismatch> {
        if let Some(peer) = self.offender {
            return Err(format!("did not penalise peer {} for an invalid signature", peer.short()));
        }
        let expected =
            self.returned.take().ok_or_else(|| format!("decided {call} without a released verdict"))?;
        let actual = match verdict {
            Ok(place) => Decision::Accepted(*place),
            Err(refused) => Decision::Refused { reason: refused.reason.id() },
        };
        expect_equal(format_args!("treated {call} as"), actual, expected, |decision| decision.to_string())?;
        verdict.as_ref().err().map_or(Ok(()), |refused| check_refusal(call, refused))
    }
}
