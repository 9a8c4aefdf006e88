//! Compares an open guard's reports, and the decisions of its node, with the model.
//!
//! [`RunningGuard`] has three inputs: the engine's reports, the events of its group commit, and the `Step`s
//! of calls as their callers saw them. For each, it predicts the result, returns a mismatch if the guard
//! differs, and updates the model.

use super::commits::{Commits, Reply};
use super::peer::Ruling;
use super::refusals::{check_refusal, early_refusals, wrong_verdict};
use super::reservations::{Reservations, Reserved};
use super::stored::StoredRecords;
use super::tables::{Cleanup, Clocks, Tables};
use super::{Context, Mismatch, expect_equal};
use crate::guard::calls::{Call, Step, Verdict};
use groundhog_core::sorted::SharedSort;
use groundhog_core::units::Life;
use groundhog_engine::RecordName;
use groundhog_engine::guard::events::{Decision, GuardEvent};
use groundhog_engine::guard::regime::Shown;
use groundhog_engine::guard::window::Place;
use groundhog_engine::host::observe::commit::CommitEvent;
use groundhog_engine::identity::Did;

/// The model of a guard that has opened its store.
pub(super) struct RunningGuard {
    pub tables: Tables,
    commits: Commits,
    /// What the latest batch must leave on the disk, unless it has failed.
    latest_batch: Option<StoredRecords>,
    reservations: Reservations,
    /// The peers that the current transition has reported as expired.
    expired_peers: Vec<RecordName>,
    /// The verdict that the node is about to apply.
    released_verdict: Option<Decision>,
    /// The peer that has delivered a forgery, and must be penalised before the verdict is returned.
    unpenalised_forger: Option<Did>,
    /// Whether a disk operation has failed since the last batch closed.
    pub has_disk_error: bool,
}

fn describe_records(records: Vec<RecordName>) -> String {
    let names: Vec<String> = records.iter().map(|record| format!("record {}", record.short())).collect();
    if names.is_empty() { "no record".to_owned() } else { names.join(", ") }
}

fn clocks_of(context: &Context<'_>) -> Clocks {
    Clocks { now_ns: context.monotonic_ns(), wall_ms: context.wall_ms(), earliest_ms: context.earliest_ms() }
}

impl RunningGuard {
    /// `is_lease_unread` means that the boot failed to read the lease, so calls that send must read it again.
    pub fn new(tables: Tables, is_lease_unread: bool) -> Self {
        Self {
            reservations: Reservations::new(&tables, is_lease_unread),
            tables,
            commits: Commits::default(),
            latest_batch: None,
            expired_peers: Vec::new(),
            released_verdict: None,
            unpenalised_forger: None,
            has_disk_error: false,
        }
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
            GuardEvent::Reserved { transition, first, last, lease, staged } => {
                self.tables.transition = transition.0;
                if !self.expired_peers.is_empty() {
                    self.check_cleanup(context, Cleanup::Spontaneous)?;
                }
                if staged.is_some() {
                    self.check_no_cleanup_is_overdue(context)?;
                }
                self.reservations.predict_after_lease_read(&mut self.tables, context)?;
                let actual = Reserved { first: first.0, last: last.0, lease_end: lease.0 };
                self.reservations.check_reservation(
                    actual,
                    context.names.lease,
                    &mut self.tables,
                    &mut self.commits,
                )?;
            }
            GuardEvent::Scored { peer, .. } => {
                if self.unpenalised_forger.take() != Some(peer) {
                    return Err(format!("penalised peer {} without an invalid signature", peer.short()));
                }
            }
            // Restored peers are checked at startup, and a migration through the verdict that it causes.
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
        match early_refusals(&call, context).min_by_key(|expected| *expected != reason) {
            Some(expected) if expected == reason => Ok(()),
            Some(expected) => Err(wrong_verdict(&call, actual, Decision::Refused { reason: expected })),
            None => Err(wrong_verdict(&call, actual, "authentic and fresh")),
        }
    }

    /// Checks a verdict that came from the peer table, and applies it to the model.
    fn check_verdict(&mut self, actual: Decision, context: &Context<'_>) -> Result<(), Mismatch> {
        let call = context.current_call()?;
        if let Some(reason) = early_refusals(&call, context).next() {
            return Err(wrong_verdict(&call, actual, Decision::Refused { reason }));
        }
        let now_ns = context.monotonic_ns();
        if !self.expired_peers.is_empty() {
            self.check_cleanup(context, Cleanup::Spontaneous)?;
        }
        self.check_no_cleanup_is_overdue(context)?;

        let signer = call.provenance.signer;
        let name = context.names.record_of(signer);
        // If the connection's peer is only a relay, its declaration proves nothing about the signer's
        // counter.
        let signers_counter = match call.connection.shown {
            Some(_) if call.connection.peer != signer => Some(Shown::Unproven),
            shown => shown,
        };
        let is_false_positive = |tables: &Tables| {
            actual == Decision::Refused { reason: "replay" }
                && tables.peers[&name].is_false_positive(call.sequence.0)
        };
        let quarantined = Decision::Refused { reason: "quarantined" };
        // Between its clock and the earliest time that it may believe, the guard has the choice.
        let believed_ms = if actual == quarantined { context.earliest_ms() } else { context.wall_ms() };
        let expected = match self.tables.expected_ruling(name, call.sequence.0, signers_counter, now_ns) {
            // The Bloom filter may wrongly refuse a late sequence.
            Ruling::Late if is_false_positive(&self.tables) => actual,
            Ruling::Late | Ruling::Advance if self.tables.has_migrated_ahead(name, believed_ms) => {
                quarantined
            }
            Ruling::Late | Ruling::Advance if self.tables.may_be_forgotten(name, call.stamped.0) => {
                Decision::Refused { reason: "forgotten" }
            }
            Ruling::Late => Decision::Accepted(Place::Late),
            Ruling::Advance => Decision::Accepted(Place::Advance),
            Ruling::Refuse(reason) => Decision::Refused { reason },
            Ruling::Migrate => {
                self.tables.migrate(name, now_ns);
                quarantined
            }
        };
        if actual != expected {
            return Err(wrong_verdict(&call, actual, expected));
        }
        if let Decision::Accepted(_) = expected {
            self.tables.accept(name, call.sequence.0, call.stamped.0, signers_counter, now_ns);
        }
        // If the peer has a stored record, the engine must report that the verdict depends on it.
        let has_record = self.tables.peers.get(&name).is_some_and(|peer| peer.status.has_record);
        self.commits.register_reply(&self.tables, Reply::Verdict(expected), has_record.then_some(name));
        Ok(())
    }

    fn check_no_cleanup_is_overdue(&mut self, context: &Context<'_>) -> Result<(), Mismatch> {
        if self.tables.is_cleanup_overdue(context.monotonic_ns(), || clocks_of(context)) {
            return Err("kept an idle peer for more than a minute too long (CLEANUP_MS)".to_owned());
        }
        Ok(())
    }

    /// Checks the peers that the engine has reported for a cleanup, and applies it to the model.
    fn check_cleanup(&mut self, context: &Context<'_>, cleanup: Cleanup) -> Result<(), Mismatch> {
        let mut reported = std::mem::take(&mut self.expired_peers);
        reported.order();
        let expected = self.tables.clean_up(clocks_of(context), &reported, cleanup);
        expect_equal("expired the idle peers in", reported, expected, describe_records)
    }

    /// Checks an event of the group commit in the boot `life`.
    pub fn on_commit_event(
        &mut self,
        event: CommitEvent<'_>,
        life: Life,
        context: &Context<'_>,
    ) -> Result<(), Mismatch> {
        self.reservations.check_immediate_release(&event)?;
        let tables = &mut self.tables;
        match event {
            CommitEvent::BatchClosed { batch, records, .. } => {
                // A disk error can have kept the previous batch from deleting its files.
                if let Some(previous) = &self.latest_batch
                    && !self.has_disk_error
                {
                    previous.check_removed(context)?;
                }
                self.has_disk_error = false;
                self.commits.on_batch_closed(tables, batch, records, context.names.lease)?;
                self.latest_batch = Some(StoredRecords::of_batch(records, tables, life, context));
            }
            CommitEvent::BatchDurable { .. } => {
                self.commits.on_batch_durable(tables);
                if let Some(stored) = &self.latest_batch {
                    stored.check_values(context)?;
                    if context.monotonic_ns() < tables.all_quarantined_until_ns {
                        stored.check_quarantine_is_stored(context)?;
                    }
                }
            }
            CommitEvent::BatchFailed { batch, state_digest, .. } => {
                if !self.has_disk_error {
                    return Err(format!("failed batch {} without a disk error", batch.0));
                }
                self.latest_batch = None;
                self.commits.on_batch_failed(tables, state_digest, context.monotonic_ns())?;
            }
            CommitEvent::Released { transition, depends } => {
                match self.commits.on_released(tables, transition.0, depends)? {
                    Some(Reply::Verdict(verdict)) => self.released_verdict = Some(verdict),
                    Some(Reply::Sequence { lease_end }) => {
                        self.reservations.on_lease_durable(lease_end);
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
                self.reservations.on_call_polled(*call_id, *count, &self.tables);
                Ok(())
            }
            Step::Issued { call_id, result } => {
                self.reservations.check_issued(*call_id, result, &mut self.commits)
            }
            Step::CleanedUp => self.check_cleanup(context, Cleanup::Requested),
            Step::StandingRead { .. } => Ok(()),
        }
    }

    /// Checks that the verdict which reached the caller is the one that the guard reported.
    fn check_returned_verdict(&mut self, call: &Call, verdict: &Verdict) -> Result<(), Mismatch> {
        if let Some(peer) = self.unpenalised_forger {
            return Err(format!("did not penalise peer {} for an invalid signature", peer.short()));
        }
        let expected = self.released_verdict.take().ok_or_else(|| {
            format!("returned a verdict for {call} although no durable batch had released it")
        })?;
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
