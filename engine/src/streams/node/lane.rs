//! The receive pipeline of one lane: decode, verify, admit, dispatch, release.
//!
//! The pipeline has two stages. The first submits frames for admission without waiting for the disk, so one
//! group commit covers many frames. The second waits for each verdict in turn and dispatches the message.
//!
//! A frame's routing header ([`Route`]) asks this node to deliver the message (`Local`), relay it (`Forward`)
//! or keep it as mail (`Hold`). Only a message that *ends here* is admitted; others are forwarded or
//! rejected. The header is unsigned, so the signed destination decides where a message ends, except for:
//!
//! - Mail to hold, which ends here although it is signed for an offline node. Only an application message for
//!   another node can be mail.
//! - A *lookup*, which travels along the ring to a node that its origin does not know. It is signed for the
//!   first hop, so the header decides.
//! - The chunks of a long lookup after its first hop. That hop reassembles the origin's chunks, and splits
//!   the lookup again to forward it. It signs the new chunks for itself, so the header decides.
//!
//! A frame's *tag* is the transport's own data about it. *Releasing* the tag returns it to the transport,
//! once the node has finished with the frame.

use super::mail_gate::Lag;
use super::{Application, Frame, Node, ReceiveError, Route, Step, Transport};
use crate::bugs::Bug;
use crate::identity::Did;
use crate::locked;
use crate::streams::chunks::{Envelope, Reassembled, Tombstone};
use crate::streams::inbox::WitnessError;
use crate::streams::message::MessageKind;
use crate::streams::payload::Payload;
use crate::streams::record::Introducer;
use crate::streams::verify::{Verified, VerifyError};
use crate::streams::window::VerdictKind;
use crate::streams::{AdmitError, Admitting, Arrival, StreamsConfig};
use bytes::Bytes;
use futures_util::future::{Either, OptionFuture, join, select};
use std::collections::VecDeque;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Mutex;
use std::task::{Poll, Waker};

/// A lane takes no further chunk while its unreleased reassembled messages, apart from the longest, have this many
/// bytes. The transport cannot limit them, because it sees only the last frame of each. The pause also stops the
/// frames that the lane only forwards, so one message alone must not cause it.
const REASSEMBLED_BACKLOG_BYTES: usize = 4 << 20;

impl Node {
    /// Processes frames from `peer` until the transport closes and every frame has been released.
    ///
    /// Messages are admitted and dispatched in arrival order. Run one lane per peer and traffic class, so
    /// that a slow handler delays only its own class. A lane verifies and dispatches within one task, so it
    /// uses one core. Lanes in separate tasks run in parallel.
    ///
    /// Dropping the future loses the messages that are admitted but not yet dispatched, as a crash does.
    /// Their tags are dropped without being released.
    pub async fn run_lane<T: Transport>(
        &self,
        peer: Did,
        transport: &T,
        application: &impl Application<T::Tag>,
    ) {
        let backlog = Mutex::new(Backlog {
            submitted: VecDeque::new(),
            unreleased: 0,
            closed: false,
            reassembled_lengths: VecDeque::new(),
            paused: None,
        });
        let lane = Lane { node: self, peer, transport, application, backlog };
        // `join` always polls the second stage right after the first, so the second needs no waker.
        join(lane.submit_frames(), lane.dispatch_messages()).await;
    }
}

/// The state that the two stages of one lane share.
struct Lane<'a, T: Transport, A> {
    node: &'a Node,
    peer: Did,
    transport: &'a T,
    application: &'a A,
    backlog: Mutex<Backlog<T::Tag>>,
}

/// The queue between the two stages.
struct Backlog<Tag> {
    /// Boxed, so that an idle lane does not keep a large buffer.
    submitted: VecDeque<Box<Submitted<Tag>>>,
    /// The number of those, and of the one that the second stage is working on.
    unreleased: u32,
    /// Whether the first stage has ended, so that nothing more will be submitted.
    closed: bool,
    /// The lengths of the reassembled messages that are submitted and not yet released, oldest first.
    reassembled_lengths: VecDeque<usize>,
    /// The first stage, while it waits for a message to be released.
    paused: Option<Waker>,
}

/// A complete, verified message whose route ends at this node.
struct Candidate {
    message: Verified,
    route: Route,
    /// Whether it is treated as admitted without a replay check. Only an injected bug sets this.
    skips_admission: bool,
    /// Set if it was reassembled from chunks.
    tombstone: Option<Box<Tombstone>>,
}

/// A message that waits for its verdict.
struct Submitted<Tag> {
    tag: Tag,
    route: Route,
    message: Verified,
    /// `None` if an injected bug skipped admission.
    admission: Option<Admitting>,
    tombstone: Option<Box<Tombstone>>,
}

/// Whether this is a chunk of a lookup that a relay has split. The relay does not know where the lookup ends,
/// so it names itself as the destination of each chunk. Such a chunk has the same origin and destination, and
/// only its routing header specifies which node must reassemble it.
fn is_split_by_relay(message: &Verified) -> bool {
    let transaction = message.transaction();
    transaction.kind() == MessageKind::Chunk && transaction.destination == message.stream().origin
}

impl<T: Transport, A: Application<T::Tag>> Lane<'_, T, A> {
    /// The first stage. Frames that need no admission are released at once.
    async fn submit_frames(&self) {
        let mut lag = None;
        while let Some(Frame { bytes, route, mut tag }) = self.receive(&mut lag).await {
            self.node.free_expired_chunks();
            match self.unpack(bytes, route, &mut tag).await {
                Ok(Some(candidate)) => {
                    OptionFuture::from(self.node.streams.host.charge_admission()).await;
                    if candidate.message.transaction().destination == self.node.streams.config.account {
                        self.node.mail_gate.pass(candidate.message.transaction(), &mut lag).await;
                    }
                    self.submit(candidate, tag);
                }
                Ok(None) => self.transport.release(tag),
                Err(error) => {
                    self.application.observe(&mut tag, Step::Rejected(&error));
                    self.transport.release(tag);
                }
            }
        }
        locked(&self.backlog).closed = true;
    }

    /// Waits for the next frame, and ends `lag` if the lane has caught up. A transport can withhold frames until earlier
    /// ones are released, so a wait proves nothing before then.
    async fn receive(&self, lag: &mut Option<Box<Lag<'_>>>) -> Option<Frame<T::Tag>> {
        let mut frame = pin!(self.transport.receive());
        poll_fn(|context| {
            let poll = frame.as_mut().poll(context);
            lag.take_if(|lag| match poll {
                Poll::Ready(_) => !lag.outlasts_frame(),
                Poll::Pending => self.is_all_released(context.waker()),
            });
            poll
        })
        .await
    }

    /// If not, the next release wakes `waker`.
    fn is_all_released(&self, waker: &Waker) -> bool {
        let mut backlog = locked(&self.backlog);
        if backlog.unreleased > 0 {
            backlog.paused = Some(waker.clone());
        }
        backlog.unreleased == 0
    }

    /// Decodes, verifies and routes a frame. Returns `None` if it was forwarded, or is a chunk that completes
    /// no message.
    async fn unpack(
        &self,
        bytes: Bytes,
        route: Route,
        tag: &mut T::Tag,
    ) -> Result<Option<Candidate>, ReceiveError> {
        let message = self.verify(Payload::decode(bytes)?).await?;
        let route = self.permitted_route(&message, route)?;
        let kind = message.transaction().kind();
        let destination = message.transaction().destination;
        let is_signed_for_us = destination == self.node.streams.config.account;
        let ends_here = match route {
            Route::Hold => true,
            _ if kind.is_lookup() || is_split_by_relay(&message) => route == Route::Local,
            _ => is_signed_for_us,
        };
        if !ends_here {
            if route == Route::Forward {
                self.forward(&message, tag).await;
                return Ok(None);
            }
            if self.node.is_injected(Bug::RelayHeaderTrusted) {
                return Ok(Some(Candidate { message, route, skips_admission: true, tombstone: None }));
            }
            return Err(ReceiveError::OtherDestination(destination));
        }
        if kind == MessageKind::Chunk {
            // Boxed, so that the state of this rare path does not enlarge every lane.
            return Box::pin(self.unpack_chunk(&message, route, tag)).await;
        }
        // Held mail and lookups may be signed for another node. Each has an injected bug that skips
        // admission.
        let bug = if route == Route::Hold { Bug::MailHeldUnadmitted } else { Bug::RequestRunsUnadmitted };
        let skips_admission = !is_signed_for_us && self.node.is_injected(bug);
        Ok(Some(Candidate { message, route, skips_admission, tombstone: None }))
    }

    /// The route that applies to a message whose header specifies `route`. Any peer can ask this node to hold a
    /// message that it has seen. If that one is for this node, holding it would make its direct copy a replay.
    fn permitted_route(&self, message: &Verified, route: Route) -> Result<Route, WitnessError> {
        let transaction = message.transaction();
        if route != Route::Hold {
            return Ok(route);
        }
        if transaction.destination == self.node.streams.config.account {
            return Ok(Route::Local);
        }
        match transaction.kind() {
            MessageKind::Custom | MessageKind::Chunk => Ok(Route::Hold),
            kind => Err(WitnessError::NotMail { kind }),
        }
    }

    /// Passes a chunk to reassembly, and returns the verified message that it completes. Returns `None` if it
    /// completes none, or if the message was forwarded.
    async fn unpack_chunk(
        &self,
        chunk: &Verified,
        route: Route,
        tag: &mut T::Tag,
    ) -> Result<Option<Candidate>, ReceiveError> {
        let node = self.node;
        if node.is_injected(Bug::ChunkEnvelopesAdmitted) {
            let arrival = Arrival { introducer: Introducer::Inbox, link: None, witness: &(node.signer)() };
            // The bug admits the chunk as if it were a message. The admission takes effect even though its
            // result is dropped.
            drop(node.streams.admit(chunk, arrival));
        }
        // The envelope holds the chunk's bytes, and the fields that identify the whole message.
        let envelope = Envelope::of(chunk)?;
        self.wait_for_room().await;
        let Some(payload) = self.reassemble(&envelope, tag)? else { return Ok(None) };
        let message = self.verify(payload).await?;
        let route = self.permitted_route(&message, route)?;
        let destination = message.transaction().destination;
        let is_lookup = message.transaction().kind().is_lookup();
        // Only mail to hold, and a lookup that a relay has split, may be signed for another node.
        let is_relayed_lookup = is_lookup && is_split_by_relay(chunk);
        if destination != node.streams.config.account && route != Route::Hold && !is_relayed_lookup {
            return Err(ReceiveError::OtherDestination(destination));
        }
        // The origin signs a lookup's chunks for the first hop, so that hop reassembles them even if their
        // header is `Forward`. The header then applies to the whole lookup.
        if route == Route::Forward && is_lookup {
            self.forward(&message, tag).await;
            return Ok(None);
        }
        // The injected bug relies on reassembly alone to refuse a repeated message.
        Ok(Some(Candidate {
            message,
            route,
            skips_admission: node.is_injected(Bug::TombstonesInsteadOfWindow),
            tombstone: Some(Box::new(Tombstone::of(&envelope))),
        }))
    }

    async fn wait_for_room(&self) {
        poll_fn(|context| {
            let mut backlog = locked(&self.backlog);
            let total: usize = backlog.reassembled_lengths.iter().sum();
            let longest = backlog.reassembled_lengths.iter().max().unwrap_or(&0);
            if total - longest < REASSEMBLED_BACKLOG_BYTES {
                return Poll::Ready(());
            }
            backlog.paused = Some(context.waker().clone());
            Poll::Pending
        })
        .await;
    }

    /// Buffers a chunk and reports the step. Returns the unverified payload if the chunk completes it.
    fn reassemble(&self, envelope: &Envelope, tag: &mut T::Tag) -> Result<Option<Payload>, ReceiveError> {
        let now = self.node.streams.host.wall_now();
        let mut reassembly = locked(&self.node.reassembly);
        let counters_before = *reassembly.counters();
        let result = if self.node.is_injected(Bug::TombstoneBeforeAdmission) {
            reassembly.take(self.peer, envelope, now)
        } else {
            reassembly.take_with(self.peer, envelope, now, Tombstone::provisional(envelope))
        };
        let step =
            Step::Chunk { envelope, now, result: &result, before: &counters_before, reassembly: &reassembly };
        self.application.observe(tag, step);
        // Opening a complete message takes time in proportion to its length, so other lanes must not wait.
        drop(reassembly);
        match result? {
            Reassembled::Complete(bytes) => Ok(Some(envelope.open(bytes)?)),
            Reassembled::Waits | Reassembled::Duplicate | Reassembled::AlreadyComplete => Ok(None),
        }
    }

    async fn verify(&self, payload: Payload) -> Result<Verified, VerifyError> {
        let now = self.node.streams.host.wall_now();
        self.node.with_verifier(payload.decoding_work(), |verifier| verifier.verify(payload, now)).await
    }

    /// Signs a message as its latest hop and passes it on, in chunks if it is a long lookup. A relay's tables
    /// do not change.
    async fn forward(&self, message: &Verified, tag: &mut T::Tag) {
        let node = self.node;
        let signer = (node.signer)();
        // This injected bug makes a relay admit what it only forwards, which charges the origin's quota.
        if node.is_injected(Bug::HopAdmits) {
            let source = self.transport.source(tag);
            let link = node.open_link(self.peer, &source);
            let arrival = Arrival { introducer: source.introducer, link: link.as_deref(), witness: &signer };
            drop(node.streams.admit_here(message, arrival));
        }
        let StreamsConfig { network_id, crypto, account, .. } = node.streams.config;
        let payload = Payload::sign(message.transaction().clone(), &signer, network_id, crypto);
        let mut work = payload.signing_work();
        // `split` returns `None` if one frame is enough. Otherwise it signs the chunks for this node (see
        // `is_split_by_relay`), and adds the processor cost of that to `work`.
        let chunks = if message.transaction().kind().is_lookup() {
            node.split(&payload, account, &signer, &mut work)
        } else {
            Ok(None)
        };
        node.streams.host.charge(work).await;
        match chunks {
            Ok(None) => self.transport.forward(tag, payload),
            Ok(Some(chunks)) => self.transport.forward_chunks(tag, chunks),
            Err(error) => self.application.observe(tag, Step::NotForwarded(&error)),
        }
    }

    /// Stages an admission and queues the message for the second stage.
    fn submit(&self, candidate: Candidate, mut tag: T::Tag) {
        let Candidate { message, route, skips_admission, tombstone } = candidate;
        let source = self.transport.source(&tag);
        let introducer = source.introducer;
        // The link is the state of the frame's connection. It is `None` if there is no open connection.
        let link = self.node.open_link(self.peer, &source);
        let step = Step::Admitting { message: &message, introducer, connected: link.is_some() };
        self.application.observe(&mut tag, step);
        // The witness key signs the evidence if the message is a fork.
        let arrival = Arrival { introducer, link: link.as_deref(), witness: &(self.node.signer)() };
        // `admit_here` does not check the destination, which `unpack` has already done.
        let admission =
            if skips_admission { None } else { Some(self.node.streams.admit_here(&message, arrival)) };
        let submitted = Box::new(Submitted { tag, route, message, admission, tombstone });
        let mut backlog = locked(&self.backlog);
        if submitted.tombstone.is_some() {
            backlog.reassembled_lengths.push_back(submitted.message.payload().encoded().len());
        }
        backlog.submitted.push_back(submitted);
        backlog.unreleased += 1;
    }

    /// The second stage. It ends when the backlog is closed and empty.
    async fn dispatch_messages(&self) {
        while let Some(mut submitted) = poll_fn(|_| self.poll_backlog()).await {
            let is_reassembled = submitted.tombstone.is_some();
            self.dispatch_if_admitted(&mut submitted).await;
            self.transport.release(submitted.tag);
            let mut backlog = locked(&self.backlog);
            backlog.unreleased -= 1;
            if is_reassembled {
                backlog.reassembled_lengths.pop_front();
            }
            if let Some(first_stage) = backlog.paused.take() {
                first_stage.wake();
            }
        }
    }

    /// Takes the oldest submitted message. Returns `Ready(None)` when the backlog is closed and empty.
    fn poll_backlog(&self) -> Poll<Option<Box<Submitted<T::Tag>>>> {
        let mut backlog = locked(&self.backlog);
        match backlog.submitted.pop_front() {
            None if !backlog.closed => Poll::Pending,
            next => Poll::Ready(next),
        }
    }

    /// Waits for the verdict. An admitted message is then dispatched, or stored if it is mail to hold.
    async fn dispatch_if_admitted(&self, submitted: &mut Submitted<T::Tag>) {
        let Submitted { tag, route, message, admission, tombstone } = submitted;
        // The name of the stream's record, which is needed only to report the result.
        let record = admission.as_ref().and_then(Admitting::record);
        let Some(result) = self.wait_for_verdict(admission.as_mut(), tag).await else {
            self.application.observe(tag, Step::TimedOut);
            return;
        };
        let is_in_window = matches!(result, Ok(_) | Err(AdmitError::Replay { .. }));
        if is_in_window && let Some(tombstone) = tombstone.take() {
            locked(&self.node.reassembly).add_tombstone(self.peer, *tombstone);
        }
        self.application.observe(tag, Step::Answered { message, record, result: &result });
        let Ok(verdict) = result else { return };
        if *route == Route::Hold {
            self.transport.hold(tag, message);
        } else {
            self.application.dispatch(tag, message, verdict).await;
        }
    }

    /// Returns `None` if the application's timeout expires first.
    async fn wait_for_verdict(
        &self,
        admission: Option<&mut Admitting>,
        tag: &T::Tag,
    ) -> Option<Result<VerdictKind, AdmitError>> {
        // An injected bug has skipped admission, so treat the message as new.
        let Some(admission) = admission else { return Some(Ok(VerdictKind::First)) };
        let Some(timeout) = self.application.admission_timeout(tag) else { return Some(admission.await) };
        match select(admission, self.node.streams.host.sleep(timeout)).await {
            Either::Left((result, _)) => Some(result),
            Either::Right(_) => None,
        }
    }
}
