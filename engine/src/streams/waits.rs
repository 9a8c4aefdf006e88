//! Futures that wait until a reservation or admission, which has already taken effect, is durable.
//!
//! Dropping one only abandons the wait. Fork evidence is signed when the result is polled, outside the lock
//! on the engine's tables.

use super::config::StreamsConfig;
use super::error::{AdmitError, Refusal, ReserveError, TakeError};
use super::evidence::ForkEvidence;
use super::key::StreamKey;
use super::verify::Verified;
use super::window::{Verdict, VerdictKind};
use crate::commit::Ticket;
use crate::host::observe::RecordName;
use crate::identity::delegation::Signer;
use crate::units::Sequence;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};

/// Sequences `first..=last` of a stream, covered by a durable lease.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Reservation {
    /// The stream.
    pub stream: StreamKey,
    /// The first sequence.
    pub first: Sequence,
    /// The last sequence.
    pub last: Sequence,
}

/// Waits until an operation that has already taken effect is durable.
#[must_use = "the operation takes effect even if its result is not awaited"]
#[derive(Debug)]
pub struct Waiting<T, E>(pub(super) TicketOrRefusal<T, E>);

/// `Ok` holds the ticket of the group commit.
///
/// `Err` holds the error that prevented the operation from running. The first poll takes it, leaving `None`.
type TicketOrRefusal<T, E> = Result<Ticket<Result<T, E>>, Option<E>>;

impl<T, E: From<Refusal> + Unpin> Future for Waiting<T, E> {
    type Output = Result<T, E>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        match &mut self.0 {
            Ok(ticket) => match ready!(Pin::new(ticket).poll(context)) {
                Ok(result) => Poll::Ready(result),
                Err(commit_error) => Poll::Ready(Err(E::from(Refusal::from(commit_error)))),
            },
            Err(refusal) => Poll::Ready(Err(refusal.take().expect("polled after it gave its result"))),
        }
    }
}

/// Waits for a reservation. If it is dropped, the reserved sequences are skipped.
pub type Reserving = Waiting<Reservation, ReserveError>;

/// Waits until mail has durably left custody. The application must not act on the mail before this succeeds.
pub type Taking = Waiting<(), TakeError>;

/// A verdict that waits to become durable.
pub(super) enum PendingVerdict {
    /// The transaction may be dispatched.
    Dispatches(VerdictKind),
    /// The transaction is a fork. The closure signs the evidence, which is too slow to do under the lock.
    Fork(Box<dyn FnOnce() -> AdmitError + Send>),
}

impl PendingVerdict {
    /// Converts the verdict on `verified`. A replay or a stale transaction needs no further work, and becomes
    /// an error at once. `witness` is the key that will sign the evidence of a fork.
    pub(super) fn new(
        verdict: Verdict,
        verified: &Verified,
        witness: &Arc<Signer>,
        config: &StreamsConfig,
    ) -> Result<Self, AdmitError> {
        let stream = *verified.stream();
        let sequence = verified.transaction().sequence;
        match verdict {
            Verdict::First | Verdict::Advance | Verdict::Late | Verdict::Redelivered => {
                Ok(PendingVerdict::Dispatches(verdict.kind()))
            }
            Verdict::Replay => Err(AdmitError::Replay { stream, sequence }),
            Verdict::Stale { retained_min } => Err(AdmitError::Stale { stream, sequence, retained_min }),
            Verdict::Fork { accepted, .. } => {
                let incoming = verified.transaction().clone();
                let verified_at = verified.at();
                let witness = Arc::clone(witness);
                let StreamsConfig { network_id, crypto, .. } = *config;
                Ok(PendingVerdict::Fork(Box::new(move || {
                    let evidence =
                        ForkEvidence::sign(accepted, incoming, verified_at, &witness, network_id, crypto);
                    AdmitError::Fork { stream, evidence: Box::new(evidence) }
                })))
            }
        }
    }
}

/// Waits for an admission that has already taken effect. On success it yields `First`, `Advance`, `Late` or,
/// for mail that is still in custody, `Redelivered`.
#[must_use = "the transaction is lost if its admission is not awaited"]
pub struct Admitting {
    pub(super) record: Option<RecordName>,
    /// Whether a limit or an error refuses it, whatever becomes of its batch.
    pub(super) meets_limit: bool,
    /// Whether it is dispatched if its batch succeeds.
    pub(super) dispatches: bool,
    pub(super) verdict: Waiting<PendingVerdict, AdmitError>,
}

impl Admitting {
    /// An admission that was refused before it reached the tables. It yields `error` at once.
    pub(super) fn refused(error: AdmitError) -> Self {
        Self { record: None, meets_limit: false, dispatches: false, verdict: Waiting(Err(Some(error))) }
    }

    /// The record of the transaction's stream; `None` if no record was consulted.
    pub const fn record(&self) -> Option<RecordName> {
        self.record
    }
}

impl Future for Admitting {
    type Output = Result<VerdictKind, AdmitError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let pending = ready!(Pin::new(&mut self.verdict).poll(context))?;
        Poll::Ready(match pending {
            PendingVerdict::Dispatches(verdict) => Ok(verdict),
            PendingVerdict::Fork(sign_evidence) => Err(sign_evidence()),
        })
    }
}
