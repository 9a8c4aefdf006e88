//! Turns each error of the engine into a failure, and into the condition behind it.
//!
//! Events hold only the id of an error. A node therefore shows the instrument a [`Refused`] just before the event.

use super::hostile_entries::Room;
use crate::event::loss;
use crate::model::prelude::*;
use groundhog_core::metrics::{Failure, OVER_BUDGET};
use groundhog_engine::identity::delegation::DelegationError;
use groundhog_engine::streams::inbox::WitnessError;
use groundhog_engine::streams::node::ReceiveError;
use groundhog_engine::streams::verify::VerifyError;
use groundhog_engine::streams::{AdmitError, Refusal, ReserveError};
use groundhog_engine::{CommitError, StoreError};

/// The state of a node that has made it fail a message.
#[derive(Clone, Copy)]
pub(super) enum Condition {
    UsedSequence(StreamKey),
    BelowWindow(StreamKey),
    UnusableRecord(Table, StreamKey),
    FullTable(StreamKey, Room),
    FullCustody,
    FailedBatch,
    Overloaded,
    Stopping,
    Untimely(Untimely),
    /// Only the settings, the load or the message itself can have caused it.
    Untraceable,
}

#[derive(Clone, Copy)]
pub(super) enum Untimely {
    EarlyTransaction,
    LateTransaction,
    EarlyDelegation,
    LateDelegation,
    Forgotten,
}

/// The engine has returned an error for a copy of a message.
pub(crate) struct Refused {
    pub(super) message: MessageId,
    pub(super) failure: Failure,
    pub(super) condition: Condition,
}

impl Refused {
    pub fn reservation(message: MessageId, error: &ReserveError) -> Self {
        let (failure, condition) = match error {
            ReserveError::SequenceExhausted { stream, .. } => (
                Failure::refusal(LossCause::REFUSED, error.id()),
                Condition::UnusableRecord(Table::Sender, *stream),
            ),
            ReserveError::Refused(refusal) => {
                (failure_of(refusal, Table::Sender), condition_of(refusal, Table::Sender))
            }
        };
        Self { message, failure, condition }
    }

    pub fn admission(message: MessageId, error: &AdmitError) -> Self {
        let verdict = Failure::refusal(loss::VERDICT, error.id());
        let other = Failure::refusal(LossCause::REFUSED, error.id());
        let (failure, condition) = match error {
            AdmitError::Replay { stream, .. } | AdmitError::Fork { stream, .. } => {
                (verdict, Condition::UsedSequence(*stream))
            }
            AdmitError::Stale { stream, .. } => (verdict, Condition::BelowWindow(*stream)),
            AdmitError::Spent { .. } => (other, Condition::Untimely(Untimely::LateTransaction)),
            AdmitError::Forgotten { .. } => (other, Condition::Untimely(Untimely::Forgotten)),
            AdmitError::NotDestination { .. } | AdmitError::ChunkEnvelope { .. } => {
                (other, Condition::Untraceable)
            }
            AdmitError::Refused(refusal) => {
                (failure_of(refusal, Table::Receiver), condition_of(refusal, Table::Receiver))
            }
        };
        Self { message, failure, condition }
    }

    pub fn reception(message: MessageId, error: &ReceiveError) -> Self {
        let condition = match error {
            ReceiveError::Verify(error) | ReceiveError::Mail(WitnessError::Payload(error)) => {
                untimely(error).map_or(Condition::Untraceable, Condition::Untimely)
            }
            // The enum is non-exhaustive. Its other errors concern the form of a frame, or a mail's holder.
            _ => Condition::Untraceable,
        };
        Self { message, failure: Failure::refusal(loss::UNVERIFIED, error.id()), condition }
    }
}

/// A sender returns each error to its caller. A receiver that reaches no decision loses the message.
fn failure_of(refusal: &Refusal, table: Table) -> Failure {
    let is_receiver = table == Table::Receiver;
    match refusal {
        Refusal::Commit(CommitError::Failed(batch)) => match batch.source {
            StoreError::StorageBudgetExhausted { .. } | StoreError::StorageValueExceedsCapacity { .. } => {
                Failure::refusal(loss::FAILED_BATCH, OVER_BUDGET)
            }
            // Like the budget, the size of the disk is a capacity limit.
            StoreError::Disk(ref error) if error.kind == DiskErrorKind::NoSpace => {
                Failure::refusal(loss::FAILED_BATCH, refusal.id())
            }
            _ if is_receiver => Failure::of_loss(loss::FAILED_BATCH),
            _ => Failure::refusal(loss::FAILED_BATCH, refusal.id()),
        },
        Refusal::Unscheduled(_) | Refusal::Commit(CommitError::Unscheduled) if is_receiver => {
            Failure { reason: refusal.id(), ..Failure::of_loss(LossCause::RECEIVER_CRASH) }
        }
        _ => Failure::refusal(LossCause::REFUSED, refusal.id()),
    }
}

const fn condition_of(refusal: &Refusal, table: Table) -> Condition {
    match refusal {
        Refusal::StreamUnavailable { stream, .. } => Condition::UnusableRecord(table, *stream),
        Refusal::StreamCapacityExceeded { stream, introducer, limit } => {
            Condition::FullTable(*stream, Room::of(*limit, *introducer))
        }
        Refusal::RelayCustodyFull { .. } => Condition::FullCustody,
        Refusal::Commit(CommitError::Failed(_)) => Condition::FailedBatch,
        Refusal::Commit(CommitError::Overloaded { .. }) => Condition::Overloaded,
        Refusal::Commit(CommitError::Unscheduled) | Refusal::Unscheduled(_) => Condition::Stopping,
        Refusal::StorageUnavailable | Refusal::Quota(_) | Refusal::SenderTableFull { .. } => {
            Condition::Untraceable
        }
    }
}

const fn untimely(error: &VerifyError) -> Option<Untimely> {
    match error {
        VerifyError::Expired { .. } => Some(Untimely::LateTransaction),
        VerifyError::FromTheFuture { .. } => Some(Untimely::EarlyTransaction),
        VerifyError::Delegation { error, .. } => match error {
            DelegationError::Expired { .. } => Some(Untimely::LateDelegation),
            DelegationError::NotYet { .. } => Some(Untimely::EarlyDelegation),
            DelegationError::BadSignature => None,
        },
        VerifyError::LifetimeTooLong { .. } | VerifyError::BadSignature { .. } => None,
    }
}
