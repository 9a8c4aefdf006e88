//! Translates the [`Step`]s that the engine reports for a frame or a mail into ledger events, and compares
//! them with the reference models.

use super::Process;
use crate::conformance::reassembly::outcome_id;
use crate::event::transaction::{Answer, Passage, Transaction};
use crate::metrics::refusal::Refused;
use crate::model::names::DigestKey;
use crate::model::reference_quota::DueCharge;
use crate::world::prelude::*;
use crate::world::state::SubmittedTransaction;
use groundhog_engine::CommitError;
use groundhog_engine::store::name::record_name;
use groundhog_engine::streams::chunks::Envelope;
use groundhog_engine::streams::node::{ReceiveError, Step};
use groundhog_engine::streams::quota::MessageLimit;
use groundhog_engine::streams::record::storage_key;
use groundhog_engine::streams::{AdmitError, Refusal};
use std::sync::atomic::Ordering;

/// Identifies one admission in the ledger.
#[derive(Clone, Copy)]
pub(super) struct Admission {
    /// The workload's message, or `None` for an adversary's frame.
    pub message: Option<MessageId>,
    pub transaction: Transaction,
    /// How it reached the node, for example directly from its origin or as a replay.
    pub passage: Passage,
    /// Whether it belongs to the declared namespace and arrived over its origin's open connection.
    pub is_link_local: bool,
}

impl Process {
    /// Records the start or the end of an admission.
    pub(super) fn record_admission(&self, admission: Admission, step: Step<'_>) {
        let Self { node, life, .. } = *self;
        let Admission { message, transaction, passage, .. } = admission;
        match step {
            Step::Admitting { message: verified, introducer, .. } => self.with_world(|world| {
                if self.evidence_auditor.is_selected() {
                    remember_submission(world, &transaction);
                }
                if self.plan.config.quota.is_some() {
                    // `observe` passes the charge to the invariants without recording an event.
                    world.observe(node, &self.due_charge(&admission, verified));
                }
                let wall = world.wall_now(node);
                world.record_observed(&Observed::Arrived {
                    message,
                    node,
                    life,
                    wall,
                    transaction,
                    passage,
                    introducer,
                });
            }),
            Step::Answered { message: verified, record, result, .. } => {
                // The engine names the stream's record only if the admission reached its tables.
                let record =
                    record.unwrap_or_else(|| record_name(&storage_key(Table::Receiver, verified.stream())));
                if let Err(error) = result {
                    self.check_refusal(verified, error);
                    if let Some(message) = message {
                        self.if_alive(|world| world.observe(node, &Refused::admission(message, error)));
                    }
                }
                let answer = answer_of(result);
                self.record(&Observed::Answered {
                    message,
                    node,
                    life,
                    transaction,
                    record,
                    passage,
                    answer,
                });
            }
            Step::TimedOut => self.record(&Observed::AdmissionAbandoned { message, node, life, transaction }),
            other => unreachable!("{other:?} is not part of an admission"),
        }
    }

    /// Records that a frame or a mail has failed before its admission.
    pub(super) fn record_rejection(&self, message: Option<MessageId>, error: &ReceiveError) {
        let Self { node, life, .. } = *self;
        if let Some(message) = message {
            self.if_alive(|world| world.observe(node, &Refused::reception(message, error)));
        }
        self.record(&Observed::Unverified { message, node, life, reason: error.id() });
    }

    /// What an admission should cost. `streams/quota-charges` compares this with what the engine charges.
    fn due_charge(&self, admission: &Admission, verified: &Verified) -> DueCharge {
        let namespace = self.plan.config.links.namespace;
        let mut payer = admission.transaction.stream;
        // An origin has one quota per class for all other nodes together, whose key has a destination of zeros.
        if payer.destination != self.config.account {
            payer.destination.0.fill(0);
        }
        let is_delegated =
            admission.is_link_local && namespace.is_some_and(|namespace| namespace.delegates_message_limit);
        let limit = if admission.passage.is_from_inbox() {
            MessageLimit::Mail
        } else if is_delegated {
            MessageLimit::Delegated
        } else {
            MessageLimit::Enforced
        };
        DueCharge {
            payer,
            // This length comes from the engine. It can be trusted here, because `streams/verification`
            // checks it against the bytes of the frame.
            data_bytes: verified.transaction().data().len() as u64,
            limit,
        }
    }

    /// Checks two things about a refused admission. It must not be of a chunk or of a message for another
    /// node, because the pipeline must not submit those. If it reports a fork, the evidence must be true.
    fn check_refusal(&self, refused: &Verified, error: &AdmitError) {
        let is_misrouted =
            matches!(error, AdmitError::NotDestination { .. } | AdmitError::ChunkEnvelope { .. });
        self.pipeline_auditor
            .require(!is_misrouted, "a whole message for this node was refused as misrouted");
        if let AdmitError::Fork { evidence, .. } = error
            && self.evidence_auditor.is_selected()
        {
            // The oracle is the simulator's independent implementation of verification.
            self.oracle().check_evidence(evidence, refused, &self.evidence_auditor);
            // A fork needs an earlier transaction with the same sequence and another digest.
            let accepted = SubmittedTransaction::new(
                refused.transaction().sequence.0,
                DigestKey::word(evidence.accepted()),
            );
            let is_real_fork = evidence.accepted() != refused.digest()
                && self.with_world(|world| world.streams().submitted.contains(&accepted));
            self.evidence_auditor
                .require(is_real_fork, "fork evidence calls a digest accepted that has never arrived");
        }
    }

    /// Records the result of a chunk from `peer`, checks it against the model of reassembly, and updates the
    /// gauges.
    pub(super) fn record_chunk(&self, message: Option<MessageId>, peer: NodeId, step: Step<'_>) {
        let Step::Chunk { envelope, now, result, reassembly, .. } = step else {
            unreachable!("{step:?} is not about a chunk")
        };
        let counters = reassembly.counters();
        let saturate = |count: u64| u32::try_from(count).unwrap_or(u32::MAX);
        let outcome = outcome_id(result);
        // Both counters also rise between chunks.
        let overflowed_before =
            self.overflowed_tombstones.swap(counters.tombstones_overflowed, Ordering::Relaxed);
        let expired_before = self.expired_messages.swap(counters.expired, Ordering::Relaxed);
        let event = LinkEvent::Chunk {
            message,
            outcome,
            cost_bytes: reassembly.cost_bytes() as u64,
            pending: saturate(reassembly.pending_messages() as u64),
            expired: saturate(counters.expired - expired_before),
            overflowed: saturate(counters.tombstones_overflowed - overflowed_before),
        };
        self.if_alive(|world| {
            let account = world.account_of(peer);
            let mut reference_model = self.reassembly_model();
            reference_model.check(account, envelope, now, outcome, reassembly);
            world.record_link(self.node, event);
            // An eviction costs a message only if more of its chunks arrive. Otherwise it was lost anyway.
            if reference_model.take_eviction(account, envelope) {
                let Self { node, life, .. } = *self;
                world.record_observed(&Observed::Unverified {
                    message,
                    node,
                    life,
                    reason: "reassembly-full",
                });
            }
            let readings = [
                (buffer_gauges::PENDING_MESSAGES, reassembly.pending_of(&account)),
                (buffer_gauges::REASSEMBLY_BYTES, reassembly.cost_bytes()),
                (buffer_gauges::PEER_REASSEMBLY_BYTES, reassembly.cost_bytes_of(&account)),
                (buffer_gauges::TOMBSTONES, reassembly.tombstones_of(&account)),
            ];
            for (gauge, value) in readings {
                world.sample(gauge, self.node, value as u64);
            }
        });
    }

    /// Checks and samples the tombstones of `peer`, after an answer that the window holds its chunked message.
    pub(super) fn record_tombstone(&self, peer: NodeId, last_chunk: &Envelope) {
        self.engine.read_reassembly(|reassembly| {
            self.if_alive(|world| {
                let account = world.account_of(peer);
                self.reassembly_model().check_admitted(account, last_chunk, reassembly);
                world.sample(buffer_gauges::TOMBSTONES, self.node, reassembly.tombstones_of(&account) as u64);
            })
        });
    }
}

/// Remembers that a transaction reached admission, so that `check_refusal` can check later fork evidence.
fn remember_submission(world: &mut StreamsWorld<'_>, transaction: &Transaction) {
    let submitted = SubmittedTransaction::new(transaction.sequence.0, DigestKey::word(&transaction.digest));
    world.streams_mut().submitted.insert(submitted);
}

/// Converts the engine's result of an admission to its form in events.
pub(super) fn answer_of(result: &Result<VerdictKind, AdmitError>) -> Answer {
    match result {
        Ok(verdict) => Answer::Verdict(*verdict),
        Err(AdmitError::Replay { .. }) => Answer::Verdict(VerdictKind::Replay),
        Err(AdmitError::Fork { .. }) => Answer::Verdict(VerdictKind::Fork),
        Err(AdmitError::Stale { .. }) => Answer::Verdict(VerdictKind::Stale),
        Err(AdmitError::Refused(Refusal::Commit(CommitError::Failed(_)))) => Answer::FailedBatch,
        Err(AdmitError::Refused(Refusal::Unscheduled(_) | Refusal::Commit(CommitError::Unscheduled))) => {
            Answer::Unscheduled
        }
        Err(error) => Answer::Refused(error.id()),
    }
}
