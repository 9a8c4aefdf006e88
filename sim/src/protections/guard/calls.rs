//! Wraps the guard's public interface and shows each call and its result to the invariants.

use crate::program::Peer;
use crate::units::MessageId;
use futures_util::poll;
use groundhog_engine::guard::conduct::Standing;
use groundhog_engine::guard::envelope::Envelope;
use groundhog_engine::guard::window::Place;
use groundhog_engine::guard::{Connection, Guard, IssueError, Issued, Message, Refused};
use groundhog_engine::host::Work;
use groundhog_engine::identity::Did;
use groundhog_engine::units::{MonotonicNs, Sequence, WallMs};
use std::fmt;
use std::future::poll_fn;
use std::num::NonZeroU64;
use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

const NEVER_POISONED: &str = "the lock is only held to copy a value";

pub(super) type Verdict = Result<Place, Refused>;

/// What the simulator knows about an envelope, independently of the guard.
#[derive(Clone, Copy, Debug)]
pub(super) struct Provenance {
    /// `None` for a probe.
    pub message: Option<MessageId>,
    pub signer: Did,
    /// Whether it was changed in a way that its signature must reveal.
    pub is_forged: bool,
}

/// The input of one call to [`Guard::receive`] or [`Guard::judge`].
#[derive(Clone, Copy, Debug)]
pub(super) struct Call {
    pub provenance: Provenance,
    pub sequence: Sequence,
    pub stamped: WallMs,
    pub connection: Connection,
    pub started: MonotonicNs,
    /// The most signatures that the node makes or verifies before it can judge this message.
    pub signatures_due: u64,
}

impl fmt::Display for Call {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.provenance.message {
            Some(message) => write!(out, "message {message} (#{})", self.sequence),
            None => write!(out, "probe #{} of {}", self.sequence, self.provenance.signer),
        }
    }
}

/// A step of a call, as an observation. A `ticket` pairs a call with its result.
pub(super) enum Step {
    Decided(Call, Verdict),
    /// A call to [`Guard::issue`] begins or resumes.
    Issuing {
        ticket: u64,
        count: u64,
    },
    Issued {
        ticket: u64,
        result: Result<Issued, IssueError>,
    },
    /// [`Guard::clean_up`] has made its changes in memory.
    CleanedUp,
    Rated {
        peer: Did,
        standing: Standing,
    },
}

pub(super) struct ObservedGuard {
    peer: Peer,
    guard: Guard,
    current_call: Arc<Mutex<Option<Call>>>,
    /// The tasks that may be using or waiting for a processor.
    busy_tasks: AtomicU64,
    next_ticket: AtomicU64,
}

impl ObservedGuard {
    /// Wraps an open guard, and reports the node as ready.
    pub fn start(peer: &Peer, guard: Guard) -> Self {
        let current_call = Arc::new(Mutex::new(None));
        let published = Arc::clone(&current_call);
        peer.ready_to_say(move || *published.lock().expect(NEVER_POISONED));
        Self {
            peer: peer.clone(),
            guard,
            current_call,
            busy_tasks: AtomicU64::new(0),
            next_ticket: AtomicU64::new(0),
        }
    }

    /// Takes the processor time of one signature, which can delay the guard.
    pub async fn charge_signature(&self) {
        self.busy_tasks.fetch_add(1, Ordering::Relaxed);
        self.peer.host().charge(Work { signatures: 1, ..Work::default() }).await;
        self.busy_tasks.fetch_sub(1, Ordering::Relaxed);
    }

    pub async fn receive(
        &self,
        envelope: &Envelope,
        connection: Connection,
        provenance: Provenance,
    ) -> Verdict {
        let Envelope { sequence, stamped, .. } = *envelope;
        let started = self.peer.host().monotonic_now();
        let signatures_due = self.busy_tasks.fetch_add(1, Ordering::Relaxed) + 1;
        let call = Call { provenance, sequence, stamped, connection, started, signatures_due };
        let verdict = self.decide(call, self.guard.receive(envelope, connection)).await;
        self.busy_tasks.fetch_sub(1, Ordering::Relaxed);
        verdict
    }

    /// Judges a message without verifying a signature. Only probes do this.
    pub async fn judge(&self, message: Message) -> Verdict {
        let Message { from, sequence, stamped, shown } = message;
        let call = Call {
            provenance: Provenance { message: None, signer: from, is_forged: false },
            sequence,
            stamped,
            connection: Connection { peer: from, shown },
            started: self.peer.host().monotonic_now(),
            signatures_due: 0,
        };
        self.decide(call, self.guard.judge(message)).await
    }

    /// Awaits the verdict, and publishes `call` at each poll, because the guard's reports do not distinguish
    /// concurrent copies of a message.
    async fn decide(&self, call: Call, verdict: impl Future<Output = Verdict>) -> Verdict {
        let mut verdict = pin!(verdict);
        let verdict = poll_fn(|task| {
            *self.current_call.lock().expect(NEVER_POISONED) = Some(call);
            verdict.as_mut().poll(task)
        })
        .await;
        self.peer.observe(&Step::Decided(call, verdict.clone()));
        verdict
    }

    pub async fn issue(&self, count: NonZeroU64) -> Result<Issued, IssueError> {
        let ticket = self.next_ticket.fetch_add(1, Ordering::Relaxed);
        let mut issue = pin!(self.guard.issue(count));
        let result = poll_fn(|task| {
            self.peer.observe(&Step::Issuing { ticket, count: count.get() });
            issue.as_mut().poll(task)
        })
        .await;
        self.peer.observe(&Step::Issued { ticket, result: result.clone() });
        result
    }

    /// Runs a cleanup. Its result is ignored, because the reference model already follows the batch.
    pub async fn clean_up(&self) {
        let mut cleanup = pin!(self.guard.clean_up());
        let is_pending = poll!(&mut cleanup).is_pending();
        self.peer.observe(&Step::CleanedUp);
        if is_pending {
            let _ = cleanup.await;
        }
    }

    pub fn rate(&self, peer: Did) {
        self.peer.observe(&Step::Rated { peer, standing: self.guard.standing(&peer) });
    }
}
