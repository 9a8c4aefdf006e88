//! The future that withholds a transition's result until its batch is durable.
//!
//! A ticket yields its value only once everything that the value depends on is durable; this is *Release* in
//! [`super`]. Dropping a ticket discards the value and does not affect the transition.

use super::CommitError;
use crate::bugs::{Bug, Bugs};
use crate::host::Host;
use crate::host::observe::{BatchNumber, CommitEvent, RecordName, TransitionNumber};
use crate::locked;
use crate::store::BatchError;
use smallvec::SmallVec;
use std::pin::Pin;
use std::sync::{Arc, Mutex, OnceLock};
use std::task::{Context, Poll, Waker};
use tokio::sync::Notify;

/// The names and generations of the records that a result depends on. Most results read one record.
pub(super) type Depends = SmallVec<[(RecordName, BatchNumber); 2]>;

/// How a batch ended.
#[derive(Debug)]
pub(super) enum Outcome {
    /// The batch is durable. `removed` lists the records that it removed.
    Durable { removed: Vec<RecordName> },
    /// This batch or its predecessor could not be written, and its transitions are undone.
    Failed(Arc<BatchError>),
    /// The writer stopped first.
    Unscheduled,
}

/// The handle on which callers wait for a batch's outcome.
#[derive(Debug)]
pub(super) struct Batch {
    pub(super) number: BatchNumber,
    host: Host,
    outcome: OnceLock<Outcome>,
    waiting: Mutex<Vec<Waker>>,
    /// Transitions whose callers dropped their tickets. Only an injected bug uses this.
    cancelled: Mutex<Vec<TransitionNumber>>,
    caller_gone: Notify,
}

impl Batch {
    pub(super) fn new(host: &Host, number: BatchNumber) -> Arc<Self> {
        Arc::new(Self {
            number,
            host: host.clone(),
            outcome: OnceLock::new(),
            waiting: Mutex::default(),
            cancelled: Mutex::default(),
            caller_gone: Notify::new(),
        })
    }

    /// A batch that is already durable.
    pub(super) fn settled(host: &Host) -> Arc<Self> {
        let batch = Self::new(host, BatchNumber(0));
        batch.resolve(Outcome::Durable { removed: Vec::new() });
        batch
    }

    /// Sets the outcome and wakes the waiters in the order in which they registered. Later calls have no
    /// effect.
    pub(super) fn resolve(&self, outcome: Outcome) {
        if self.outcome.set(outcome).is_ok() {
            let waiting = std::mem::take(&mut *locked(&self.waiting));
            waiting.into_iter().for_each(Waker::wake);
        }
    }

    /// Waits until a caller drops its ticket, and returns all transitions cancelled so far.
    #[cfg(feature = "bugs")]
    pub(super) async fn caller_gone(&self) -> Vec<TransitionNumber> {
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
        let mut waiting = locked(&self.waiting);
        if let Some(outcome) = self.outcome.get() {
            return Poll::Ready(outcome);
        }
        match *waker_index {
            Some(at) => waiting[at].clone_from(waker),
            None => {
                *waker_index = Some(waiting.len());
                waiting.push(waker.clone());
            }
        }
        Poll::Pending
    }
}

/// A future that yields a transition's result once it is durable. The transition itself has already been
/// applied.
#[must_use = "the transition takes effect even if its result is not awaited"]
#[derive(Debug)]
pub struct Ticket<T>(pub(super) Option<Result<Waiting<T>, CommitError>>);

#[derive(Debug)]
pub(super) struct Waiting<T> {
    pub(super) batch: Arc<Batch>,
    pub(super) bugs: Bugs,
    pub(super) transition: TransitionNumber,
    pub(super) depends: Depends,
    /// The index of this ticket's waker in the batch, once it has been polled.
    pub(super) waker_index: Option<usize>,
    pub(super) value: T,
}

// The value is moved out when it is released; nothing points into a ticket.
impl<T> Unpin for Ticket<T> {}

impl<T> Future for Ticket<T> {
    type Output = Result<T, CommitError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        if let Some(Ok(waiting)) = &mut self.0
            && waiting.batch.poll(&mut waiting.waker_index, context.waker()).is_pending()
        {
            return Poll::Pending;
        }
        let ended = self.0.take().expect("a ticket is not polled after it gave its result");
        Poll::Ready(ended.and_then(Waiting::end))
    }
}

impl<T> Waiting<T> {
    fn end(mut self) -> Result<T, CommitError> {
        match self.batch.outcome.get().expect("polled ready") {
            Outcome::Durable { removed } => {
                if !removed.is_empty() {
                    let number = self.batch.number;
                    self.depends.retain(|(name, batch)| *batch != number || !removed.contains(name));
                }
                let released = CommitEvent::Released { transition: self.transition, depends: &self.depends };
                self.batch.host.observe(released);
                Ok(self.value)
            }
            Outcome::Failed(error) => Err(CommitError::Failed(Arc::clone(error))),
            Outcome::Unscheduled => Err(CommitError::Unscheduled),
        }
    }
}

impl<T> Drop for Ticket<T> {
    fn drop(&mut self) {
        if let Some(Ok(waiting)) = &self.0 {
            let batch = &waiting.batch;
            batch.host.observe(CommitEvent::CallerGone { transition: waiting.transition });
            if waiting.bugs.has(Bug::CancelledCallerBreaksOrder) {
                locked(&batch.cancelled).push(waiting.transition);
                batch.caller_gone.notify_one();
            }
        }
    }
}
