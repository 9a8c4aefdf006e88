//! The future that withholds a transition's result until its batch is durable.
//!
//! A transition's caller gets a [`Ticket`], which holds the result and waits on a [`Batch`]. The writer task
//! resolves the batch, which wakes all of its tickets. A ticket therefore yields its value only once
//! everything that the value depends on is durable. Dropping a ticket discards the value and does not affect
//! the transition.

use super::CommitError;
use crate::bugs::{Bug, Bugs};
use crate::host::Host;
use crate::host::observe::{BatchNumber, CommitEvent, RecordName, TransitionNumber};
use crate::locked;
use crate::store::BatchError;
use smallvec::SmallVec;
use std::collections::BTreeSet;
use std::pin::Pin;
use std::sync::{Arc, Mutex, OnceLock};
use std::task::{Context, Poll, Waker};
use tokio::sync::Notify;

/// The records that a result depends on, each with the batch that wrote the value that was read. Most results
/// read one record.
pub(super) type Dependencies = SmallVec<(RecordName, BatchNumber), 2>;

/// How a batch ended.
#[derive(Debug)]
pub(super) enum Outcome {
    /// The batch is durable. `removed` lists the records that it removed.
    Durable { removed: BTreeSet<RecordName> },
    /// This batch or its predecessor could not be written, and its transitions are undone.
    Failed(Arc<BatchError>),
    /// The writer task stopped before the batch ended, so it is unknown whether the batch is durable.
    Unscheduled,
}

/// The handle on which callers wait for a batch's outcome.
#[derive(Debug)]
pub(super) struct Batch {
    pub(super) number: BatchNumber,
    host: Host,
    outcome: OnceLock<Outcome>,
    /// One waker for each ticket that has been polled.
    wakers: Mutex<Vec<Waker>>,
    /// Transitions whose callers dropped their tickets. Only an injected bug uses this.
    cancelled: Mutex<Vec<TransitionNumber>>,
    /// Notified when `cancelled` gains an entry.
    caller_gone: Notify,
}

impl Batch {
    pub(super) fn new(host: &Host, number: BatchNumber) -> Arc<Self> {
        Arc::new(Self {
            number,
            host: host.clone(),
            outcome: OnceLock::new(),
            wakers: Mutex::default(),
            cancelled: Mutex::default(),
            caller_gone: Notify::new(),
        })
    }

    /// A placeholder with number 0, for results that need not wait for any write.
    pub(super) fn already_durable(host: &Host) -> Arc<Self> {
        let batch = Self::new(host, BatchNumber(0));
        batch.resolve(Outcome::Durable { removed: BTreeSet::new() });
        batch
    }

    /// Whether it has no outcome yet.
    pub(super) fn is_pending(&self) -> bool {
        self.outcome.get().is_none()
    }

    /// Sets the outcome and wakes the waiters in the order in which they registered. Later calls have no
    /// effect.
    pub(super) fn resolve(&self, outcome: Outcome) {
        if self.outcome.set(outcome).is_ok() {
            let wakers = std::mem::take(&mut *locked(&self.wakers));
            wakers.into_iter().for_each(Waker::wake);
        }
    }

    /// Waits until a caller drops its ticket, and returns the transitions cancelled since the last call.
    #[cfg(feature = "bugs")]
    pub(super) async fn wait_for_cancellation(&self) -> Vec<TransitionNumber> {
        loop {
            let gone = std::mem::take(&mut *locked(&self.cancelled));
            if !gone.is_empty() {
                return gone;
            }
            self.caller_gone.notified().await;
        }
    }

    /// Returns the outcome, or registers `waker` and stores its position in `waker_index`.
    fn poll(&self, waker_index: &mut Option<usize>, waker: &Waker) -> Poll<&Outcome> {
        // Lock first, so that `resolve` cannot take the wakers between the check and the registration.
        let mut wakers = locked(&self.wakers);
        if let Some(outcome) = self.outcome.get() {
            return Poll::Ready(outcome);
        }
        match *waker_index {
            Some(index) => wakers[index].clone_from(waker),
            None => {
                *waker_index = Some(wakers.len());
                wakers.push(waker.clone());
            }
        }
        Poll::Pending
    }
}

/// A future that yields a transition's result once it is durable. The transition itself has already been
/// applied.
#[must_use = "the transition takes effect even if its result is not awaited"]
#[derive(Debug)]
pub struct Ticket<T>(
    /// `Err` if the transition was refused without running, and `None` once the result has been returned.
    pub(super) Option<Result<PendingResult<T>, CommitError>>,
);

/// A transition's result, and the batch that must be durable before it is returned.
#[derive(Debug)]
pub(super) struct PendingResult<T> {
    pub(super) batch: Arc<Batch>,
    pub(super) bugs: Bugs,
    pub(super) transition: TransitionNumber,
    pub(super) dependencies: Dependencies,
    /// The index of this ticket's waker in the batch, once it has been polled.
    pub(super) waker_index: Option<usize>,
    pub(super) value: T,
}

// The value is moved out when it is released; nothing points into a ticket.
impl<T> Unpin for Ticket<T> {}

impl<T> Future for Ticket<T> {
    type Output = Result<T, CommitError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        if let Some(Ok(pending)) = &mut self.0
            && pending.batch.poll(&mut pending.waker_index, context.waker()).is_pending()
        {
            return Poll::Pending;
        }
        let resolved = self.0.take().expect("a ticket is not polled after it gave its result");
        Poll::Ready(resolved.and_then(PendingResult::into_result))
    }
}

impl<T> PendingResult<T> {
    /// Converts the outcome of the resolved batch into the caller's result. If the batch is durable, also
    /// reports to the host that the value is released, and which records it depends on.
    fn into_result(mut self) -> Result<T, CommitError> {
        match self.batch.outcome.get().expect("polled ready") {
            Outcome::Durable { removed } => {
                if !removed.is_empty() {
                    // A record that this batch removed has no version on disk, so it is not reported as a
                    // dependency.
                    let number = self.batch.number;
                    let is_removed = |name: &RecordName, generation: BatchNumber| {
                        generation == number && removed.contains(name)
                    };
                    self.dependencies.retain(|(name, generation)| !is_removed(name, *generation));
                }
                let released =
                    CommitEvent::Released { transition: self.transition, depends: &self.dependencies };
                self.batch.host.observe(released);
                Ok(self.value)
            }
            Outcome::Failed(error) => Err(CommitError::Failed(Arc::clone(error))),
            Outcome::Unscheduled => Err(CommitError::Unscheduled),
        }
    }
}

impl<T> Drop for Ticket<T> {
    /// Reports a cancellation if the result has not been returned.
    fn drop(&mut self) {
        if let Some(Ok(pending)) = &self.0 {
            let batch = &pending.batch;
            batch.host.observe(CommitEvent::CallerGone { transition: pending.transition });
            if pending.bugs.has(Bug::CancelledCallerBreaksOrder) {
                locked(&batch.cancelled).push(pending.transition);
                batch.caller_gone.notify_one();
            }
        }
    }
}
