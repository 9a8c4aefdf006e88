//! Wraps the guard's public interface and shows each call and its result to the invariants.
//!
//! Each call is passed to [`Peer::observe`] as one or more [`Step`]s, which the reference model compares with
//! its own prediction. The message that the guard is working on is also published as the node's state, so
//! that an invariant can tell which call a report of the engine belongs to.

use futures_util::poll;
use groundhog_core::invariants::View;
use groundhog_core::program::Peer;
use groundhog_core::units::{MessageId, NodeId, SimTime};
use groundhog_engine::guard::conduct::Standing;
use groundhog_engine::guard::envelope::Envelope;
use groundhog_engine::guard::window::Place;
use groundhog_engine::guard::{Connection, Guard, IssueError, Issued, Message, Refused};
use groundhog_engine::identity::Did;
use groundhog_engine::units::{Sequence, WallMs};
use std::fmt;
use std::future::poll_fn;
use std::num::NonZeroU64;
use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

const NEVER_POISONED: &str = "the lock is only held to copy a value";

/// The result of receiving a message.
pub(super) type Verdict = Result<Place, Refused>;

/// What the simulator knows about an envelope, independently of the guard.
#[derive(Clone, Copy, Debug)]
pub(super) struct Provenance {
    /// The workload's message, or `None` for an edge call.
    pub message: Option<MessageId>,
    pub signer: Did,
    /// Whether the envelope was altered after signing, so that its signature must fail to verify.
    pub is_forged: bool,
}

/// The input of one call to [`Guard::receive`] or [`Guard::judge`].
#[derive(Clone, Copy, Debug)]
pub(super) struct Call {
    pub provenance: Provenance,
    pub sequence: Sequence,
    /// The sender's timestamp.
    pub stamped: WallMs,
    pub connection: Connection,
    /// When the node's processors finish the work that the call has given them so far, or else when it began.
    pub processed_at: SimTime,
}

impl Call {
    /// The call that `node` polled last, which [`ObservedGuard`] publishes as the node's state.
    pub fn current(view: &dyn View, node: NodeId) -> Option<Self> {
        let published_state = view.published_state(node)?;
        *published_state.downcast_ref::<Option<Self>>()?
    }
}

impl fmt::Display for Call {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.provenance.message {
            Some(message) => write!(out, "message {message} (#{})", self.sequence),
            None => write!(out, "edge call #{} of {}", self.sequence, self.provenance.signer),
        }
    }
}

/// A step of a call, as the invariants observe it. A `call_id` pairs a call to [`Guard::issue`] with its
/// result.
pub(super) enum Step {
    /// A call to [`Guard::receive`] or [`Guard::judge`] has returned.
    Decided(Call, Verdict),
    /// A call to [`Guard::issue`] for `count` sequences begins or resumes.
    Issuing { call_id: u64, count: u64 },
    /// A call to [`Guard::issue`] has returned.
    Issued { call_id: u64, result: Result<Issued, IssueError> },
    /// [`Guard::clean_up`] has made its changes in memory.
    CleanedUp,
    /// [`Guard::standing`] has returned the reputation of `peer`.
    StandingRead { peer: Did, standing: Standing },
}

/// A guard whose calls are visible to the invariants.
pub(super) struct ObservedGuard {
    pub peer: Peer,
    pub guard: Guard,
    /// The call that was polled last.
    current_call: Arc<Mutex<Option<Call>>>,
    next_call_id: AtomicU64,
}

impl ObservedGuard {
    /// Wraps an open guard, and reports the node as ready.
    pub fn start(peer: &Peer, guard: Guard) -> Self {
        let current_call = Arc::new(Mutex::new(None));
        let published = Arc::clone(&current_call);
        peer.ready_with_state(move || *published.lock().expect(NEVER_POISONED));
        Self { peer: peer.clone(), guard, current_call, next_call_id: AtomicU64::new(0) }
    }

    /// Verifies and judges an envelope.
    pub async fn receive(
        &self,
        envelope: &Envelope,
        connection: Connection,
        provenance: Provenance,
    ) -> Verdict {
        let Envelope { sequence, stamped, .. } = *envelope;
        let call =
            Call { provenance, sequence, stamped, connection, processed_at: self.processors_finish_at() };
        self.await_verdict(call, self.guard.receive(envelope, connection)).await
    }

    /// Judges a message without verifying a signature. Only edge calls do this.
    pub async fn judge(&self, message: Message) -> Verdict {
        let Message { from, sequence, stamped, shown } = message;
        let call = Call {
            provenance: Provenance { message: None, signer: from, is_forged: false },
            sequence,
            stamped,
            connection: Connection { peer: from, shown },
            processed_at: self.processors_finish_at(),
        };
        self.await_verdict(call, self.guard.judge(message)).await
    }

    /// Awaits the verdict, and publishes `call` at each poll, because the guard's reports do not distinguish
    /// concurrent copies of a message.
    async fn await_verdict(&self, mut call: Call, verdict: impl Future<Output = Verdict>) -> Verdict {
        let mut verdict = pin!(verdict);
        let verdict = poll_fn(|context| {
            *self.current_call.lock().expect(NEVER_POISONED) = Some(call);
            if let Some(message) = call.provenance.message {
                self.peer.node.alive(|world| world.metrics().map(|metrics| metrics.decides(message)));
            }
            let poll = verdict.as_mut().poll(context);
            if poll.is_pending() {
                // The latest work of the task may be that of a concurrent call, which can end sooner.
                call.processed_at = call.processed_at.max(self.processors_finish_at());
            }
            poll
        })
        .await;
        self.peer.observe(&Step::Decided(call, verdict.clone()));
        verdict
    }

    fn processors_finish_at(&self) -> SimTime {
        self.peer.node.shared().with(|world| world.work_of_task_ends_at(self.peer.id()))
    }

    /// Asks the guard for the node's next `count` sequences.
    pub async fn issue(&self, count: NonZeroU64) -> Result<Issued, IssueError> {
        let call_id = self.next_call_id.fetch_add(1, Ordering::Relaxed);
        let mut issue = pin!(self.guard.issue(count));
        // Announce the call at each poll, so that the model can tell which call a reservation belongs to.
        let result = poll_fn(|context| {
            self.peer.observe(&Step::Issuing { call_id, count: count.get() });
            issue.as_mut().poll(context)
        })
        .await;
        self.peer.observe(&Step::Issued { call_id, result: result.clone() });
        result
    }

    /// Runs a cleanup. Its result is ignored, because the reference model already follows the batch.
    pub async fn clean_up(&self) {
        let mut cleanup = pin!(self.guard.clean_up());
        // The first poll changes the guard's memory. The rest of the call only waits for the disk.
        let is_pending = poll!(&mut cleanup).is_pending();
        self.peer.observe(&Step::CleanedUp);
        if is_pending {
            let _ = cleanup.await;
        }
    }

    /// Reads the reputation of `peer`, so that `guard/standing` checks it.
    pub fn observe_standing(&self, peer: Did) {
        self.peer.observe(&Step::StandingRead { peer, standing: self.guard.standing(&peer) });
    }
}
