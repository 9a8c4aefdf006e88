//! What callers wait with: a reservation or an admission that has taken effect, until its result is durable.
//!
//! Promise: dropping a wait abandons it and nothing else. Evidence of a fork is signed when it is asked for, not under the
//! lock.

use super::engine::StreamsConfig;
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

/// The wait for what has taken effect already, until it is durable: a ticket, or why there is none, taken out when it is told.
#[must_use = "the operation takes effect even if its result is not awaited"]
#[derive(Debug)]
pub struct Waiting<T, E>(pub(super) Result<Ticket<Result<T, E>>, Option<E>>);

impl<T, E: From<Refusal> + Unpin> Future for Waiting<T, E> {
    type Output = Result<T, E>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        match &mut self.0 {
            Ok(ticket) => Pin::new(ticket).poll(context).map(|told| told.map_err(Refusal::from)?),
            Err(refusal) => Poll::Ready(Err(refusal.take().expect("polled after it gave its result"))),
        }
    }
}

/// The wait for a reservation. One that nobody waits for skips its sequences.
pub type Reserving = Waiting<Reservation, ReserveError>;

/// The wait for mail that the application takes, and which has left custody already. The mail is the application's once this
/// says so, and not before.
pub type Taking = Waiting<(), TakeError>;

/// A verdict that waits for its release; of a fork what signs its evidence, which is not done under the lock.
pub(super) enum Judged {
    Dispatches(VerdictKind),
    Fork(Box<dyn FnOnce() -> AdmitError + Send>),
}

impl Judged {
    pub(super) fn new(
        verdict: Verdict,
        verified: &Verified,
        witness: &Arc<Signer>,
        config: &StreamsConfig,
    ) -> Result<Self, AdmitError> {
        let (stream, sequence) = (*verified.stream(), verified.transaction().sequence);
        match verdict {
            Verdict::First | Verdict::Advance | Verdict::Late | Verdict::Redelivered => {
                Ok(Judged::Dispatches(verdict.kind()))
            }
            Verdict::Replay => Err(AdmitError::Replay { stream, sequence }),
            Verdict::Stale { retained_min } => Err(AdmitError::Stale { stream, sequence, retained_min }),
            Verdict::Fork { accepted, .. } => {
                let (incoming, at, witness) =
                    (verified.transaction().clone(), verified.at(), Arc::clone(witness));
                let StreamsConfig { network_id, crypto, .. } = *config;
                Ok(Judged::Fork(Box::new(move || {
                    let evidence = ForkEvidence::sign(accepted, incoming, at, &witness, network_id, crypto);
                    AdmitError::Fork { stream, evidence: Box::new(evidence) }
                })))
            }
        }
    }
}

/// The wait for an admission, which has taken effect already. Gives `First`, `Advance`, `Late` or `Redelivered`.
#[must_use = "the transaction is lost if its admission is not awaited"]
pub struct Admitting {
    pub(super) record: Option<RecordName>,
    pub(super) judged: Waiting<Judged, AdmitError>,
}

impl Admitting {
    /// The record of the transaction's stream; `None` when the tables were not asked.
    pub const fn record(&self) -> Option<RecordName> {
        self.record
    }
}

impl Future for Admitting {
    type Output = Result<VerdictKind, AdmitError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        Poll::Ready(match ready!(Pin::new(&mut self.judged).poll(context))? {
            Judged::Dispatches(verdict) => Ok(verdict),
            Judged::Fork(sign) => Err(sign()),
        })
    }
}
