//! The simulated [`Transport`] and [`Application`] of one inbound lane: the frames of one class from one
//! peer.
//!
//! The engine's receive pipeline pulls frames from the transport, reports each [`Step`] to the application,
//! dispatches what it admits, and finally *releases* each frame, which returns its flow-control credit. The
//! code here records those steps as events and checks them. The *oracle* is an independent implementation of
//! decoding and verification, and `auditor.compare(subject, actual, expected)` reports a violation if the two
//! values differ.
//!
//! `if_alive` accesses the simulated world unless the node has crashed, and `life` is the number of its boot.

use super::Process;
use super::events::{Admission, answer_of};
use crate::protections::streams::conformance::verification::frames::Expected;
use crate::protections::streams::event::transaction::{Answer, MailStep, Passage, Transaction};
use crate::protections::streams::world::mail::MailId;
use crate::protections::streams::world::prelude::*;
use crate::protections::streams::world::workload::is_every_nth;
use crate::world::Wait;
use groundhog_engine::streams::node::{Application, Frame, ReceiveError, Route, Source, Step, Transport};
use groundhog_engine::streams::record::Introducer;
use groundhog_engine::streams::verify::Verified;
use groundhog_engine::streams::window::VerdictKind;
use smallvec::SmallVec;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// Runs the engine's receive pipeline for one peer and class until the node crashes.
pub(super) async fn run(process: Arc<Process>, peer: NodeId, class: Class) {
    let account = process.with_world(|world| world.account_of(peer));
    let lane = SimLane {
        process: &process,
        peer,
        class,
        owes_release: AtomicBool::new(false),
        owes_receive: AtomicBool::new(false),
    };
    process.engine.run_lane(account, &lane, &lane).await;
}

struct SimLane<'a> {
    process: &'a Process,
    peer: NodeId,
    class: Class,
    /// Whether the engine has rejected a frame and released none since. It must release a rejected frame
    /// before it rejects the next, or the sender would not get that frame's credit back.
    owes_release: AtomicBool,
    /// Whether the engine has submitted a frame for admission and not asked for the next one. It must ask
    /// before the verdict arrives, or the admissions of this lane could not share a batch.
    owes_receive: AtomicBool,
}

/// What the simulator knows about a frame while the engine processes it.
struct TrackedFrame {
    /// The frame, with the metadata (`tag`) that the network carries beside it.
    inbound: Box<Inbound>,
    /// Set when its admission starts.
    admission: Option<Admission>,
    /// The oracle's prediction. `None` if the run does not check `streams/verification`.
    expected: Option<Expected>,
    /// The frames that the engine passed on.
    forwarded: OnceLock<SmallVec<[Bytes; 1]>>,
}

impl TrackedFrame {
    fn admission(&self) -> Admission {
        self.admission.expect("the engine reports the start of an admission before its result")
    }

    fn mail_id(&self) -> MailId {
        MailId { message: self.inbound.message, transaction: self.admission().transaction }
    }
}

impl Transport for SimLane<'_> {
    type Tag = TrackedFrame;

    async fn receive(&self) -> Option<Frame<TrackedFrame>> {
        let node = self.process.node;
        let lane = (self.peer, self.class);
        self.owes_receive.store(false, Ordering::Relaxed);
        let mut inbound = self.process.wait_for(|world, waker| world.take_inbound(node, lane, waker)).await;
        let route = if inbound.is_mail {
            Route::Hold
        } else if inbound.tag.name.destination == node {
            Route::Local
        } else {
            Route::Forward
        };
        let bytes = std::mem::take(&mut inbound.payload);
        let expected = self.process.verification_auditor.is_selected().then(|| {
            let now = self.process.with_world(|world| world.wall_now(node));
            self.process.oracle().predict_frame(&bytes, route, now)
        });
        let frame = TrackedFrame { inbound, admission: None, expected, forwarded: OnceLock::new() };
        Some(Frame::new(bytes, route, frame))
    }

    /// How the frame arrived, which decides the share of the table that a new stream is charged to.
    fn source(&self, frame: &TrackedFrame) -> Source {
        // The engine must first learn of the connections that have opened or closed meanwhile.
        self.process.apply_connection_changes();
        let inbound = &frame.inbound;
        // `path` is `None` unless the frame came over a connection.
        match inbound.path {
            // Mail that is handed to its holder without a connection cannot be charged to a slot.
            None if inbound.is_mail => Source::SLOTLESS,
            Some(path) if !inbound.tag.out_of_band => {
                self.process.connection_source(self.peer, path.generation)
            }
            // Anything else is charged to the node's own share for out-of-band signalling.
            _ => Source::OUT_OF_BAND,
        }
    }

    fn release(&self, frame: TrackedFrame) {
        self.owes_release.store(false, Ordering::Relaxed);
        if let Some(mut expected) = frame.expected {
            if let Some(forwarded) = frame.forwarded.get() {
                let chunk_bytes =
                    self.process.plan.config.links.chunks.map(|chunks| chunks.chunk_bytes as usize);
                self.process.oracle().check_forwarded(
                    &mut expected,
                    forwarded,
                    chunk_bytes,
                    &self.process.verification_auditor,
                );
            }
            expected.check_released(&self.process.verification_auditor);
        }
        self.process.if_alive(|world| world.finish_inbound(self.process.node, &frame.inbound));
    }

    fn forward(&self, frame: &TrackedFrame, payload: Payload) {
        self.relay(frame, &[payload]);
    }

    fn forward_chunks(&self, frame: &TrackedFrame, chunks: Vec<Payload>) {
        self.relay(frame, &chunks);
    }

    fn hold(&self, frame: &TrackedFrame, mail: &Verified) {
        let holder = self.process.node;
        self.process
            .if_alive(|world| world.hold_mail(holder, &frame.inbound, frame.mail_id(), mail.payload()));
    }
}

impl Application<TrackedFrame> for SimLane<'_> {
    async fn dispatch(&self, frame: &TrackedFrame, verified: &Verified, verdict: VerdictKind) {
        let process = self.process;
        let Process { node, life, .. } = *process;
        let Admission { message, transaction, .. } = frame.admission();
        let stream = transaction.stream;
        // The application has a bounded mailbox for each class, and drops a message that does not fit.
        let has_room =
            process.if_alive(|world| world.reserve_mailbox_space(node, stream.class)).unwrap_or(false);
        if !has_room {
            process.if_alive(|world| world.record_link(node, LinkEvent::Dropped { message }));
            return;
        }
        // Latency metrics start from these two times.
        let intended_ns = frame.inbound.tag.intended_at.0;
        let sent_ns = frame.inbound.tag.sent_at.0;
        process.record(&Observed::Dispatched {
            message,
            node,
            life,
            transaction,
            verdict,
            intended_ns,
            sent_ns,
        });
        // Let the adversary replay the frame after the node's next crash.
        process.if_alive(|world| world.record_accepted(node, &frame.inbound, verified.payload()));
        let data = verified.transaction().data();
        if let Some(namespace) = &process.namespace
            && namespace.owns(data)
        {
            let event = namespace.handle(message, stream.origin, data);
            process.if_alive(|world| world.record_link(node, event));
        }
        self.spend_handler_time().await;
        process.if_alive(|world| {
            world.volatile(node).in_mailbox[stream.class.index()] -= 1;
            world.record_observed(&Observed::Handled { message, node, life, class: self.class });
        });
    }

    fn observe(&self, frame: &mut TrackedFrame, step: Step<'_>) {
        let process = self.process;
        let Process { node, life, .. } = *process;
        let message = frame.inbound.message;
        // If the sender labelled the frame as valid or as defective, the step must agree with the label.
        if let Some(form) = frame.inbound.tag.form {
            form.check(&step, &process.framing_auditor);
        }
        if let Some(expected) = &mut frame.expected {
            process.oracle().check_step(expected, &step, &process.verification_auditor);
        }
        self.check_pipeline(&frame.inbound, &step);
        match step {
            Step::Rejected(error) => {
                self.check_rejection(&frame.inbound, error);
                process.record(&Observed::Unverified { message, node, life, reason: error.id() })
            }
            Step::Chunk { .. } => process.record_chunk(message, self.peer, step),
            Step::Admitting { message: verified, connected, .. } => {
                frame.admission = Some(self.describe_admission(&frame.inbound, verified, connected));
                process.record_admission(frame.admission(), step);
            }
            Step::Answered { result, .. } if frame.inbound.is_mail => {
                process.record_admission(frame.admission(), step);
                if let Answer::Refused(reason) = answer_of(result) {
                    let destination = frame.inbound.tag.name.destination;
                    let refused = MailStep::HoldRefused { reason };
                    process.if_alive(|world| world.record_mail(destination, frame.mail_id(), refused));
                }
            }
            // The remaining steps end an admission: any other answer, or a timeout.
            _ => process.record_admission(frame.admission(), step),
        }
    }

    /// Makes the caller give up on the admissions that the plan selects. It never selects mail, a copy that
    /// the workload or an adversary sent, or a duplicate that the network made.
    fn admission_timeout(&self, frame: &TrackedFrame) -> Option<Duration> {
        let inbound = &frame.inbound;
        if inbound.copy != 0 || inbound.duplicate || inbound.is_mail {
            return None;
        }
        let message = inbound.message?;
        let burst = burst_of(&self.process.plan, message);
        is_every_nth(burst.cancel_admit_every, message.ordinal)
            .then(|| Duration::from_micros(burst.cancel_after_us))
    }
}

impl SimLane<'_> {
    /// Queues the payloads that the engine forwards for one frame. It may forward a frame only once.
    fn relay(&self, frame: &TrackedFrame, payloads: &[Payload]) {
        let Process { node, life, .. } = *self.process;
        let frames: SmallVec<[Bytes; 1]> = payloads.iter().map(|payload| payload.encoded().clone()).collect();
        let is_first = frame.forwarded.set(frames.clone()).is_ok();
        self.process.pipeline_auditor.compare("repeated forwarding of a frame", !is_first, false);
        self.process.if_alive(|world| {
            world.record_observed(&Observed::Relayed { message: frame.inbound.message, node, life });
            world.push_relayed(node, &frame.inbound, &frames);
        });
    }

    /// Checks that an admission is charged to the right introducer, and that the engine asks for the next
    /// frame without waiting for the verdict, so that admissions can share a batch.
    fn check_pipeline(&self, inbound: &Inbound, step: &Step<'_>) {
        let auditor = &self.process.pipeline_auditor;
        match *step {
            Step::Admitting { introducer, connected, .. } => {
                self.owes_receive.store(true, Ordering::Relaxed);
                // The introducer, and whether the frame's connection is still open.
                let expected = match inbound.path {
                    None if inbound.is_mail => (Introducer::Slotless, false),
                    Some(path) if !inbound.tag.out_of_band => {
                        let (slot, is_open) = self.process.connection_state(self.peer, path.generation);
                        (Introducer::Slot(slot), is_open)
                    }
                    _ => (Introducer::Own, false),
                };
                auditor.compare("the source of a frame", (introducer, connected), expected);
            }
            Step::Answered { .. } => {
                let has_waited = self.owes_receive.load(Ordering::Relaxed);
                auditor.compare("waiting for a verdict before taking the next frame", has_waited, false);
            }
            _ => {}
        }
    }

    /// Checks that the previous rejected frame was released, and that a frame is rejected as misaddressed
    /// only if it was routed to this node.
    fn check_rejection(&self, inbound: &Inbound, error: &ReceiveError) {
        let framing = &self.process.framing_auditor;
        let owed_release = self.owes_release.swap(true, Ordering::Relaxed);
        framing.compare("release of the previous rejected frame", !owed_release, true);
        if matches!(error, ReceiveError::OtherDestination(_)) {
            let routed_to = inbound.tag.name.destination;
            framing.compare(
                "the routing header of a frame rejected as misaddressed",
                routed_to,
                self.process.node,
            );
        }
    }

    /// Builds the description of an admission for its events. `connected` is whether the frame's connection
    /// is open.
    ///
    /// The stream key is derived independently of the engine, whose key an injected bug may have changed.
    fn describe_admission(&self, inbound: &Inbound, verified: &Verified, connected: bool) -> Admission {
        let Inbound { message, tag, copy, duplicate, .. } = *inbound;
        let signed = verified.transaction();
        // `message` is `None` for an adversary's frame.
        let origin = match message {
            // The workload's accounts are known, which saves a hash.
            Some(_) => self.process.with_world(|world| world.account_of(tag.name.origin)),
            None => signed.seal.delegation.delegator.did(),
        };
        let network_id = self.process.config.network_id;
        let transaction = Transaction {
            stream: StreamKey { network_id, origin, destination: signed.destination, class: signed.class() },
            sequence: signed.sequence,
            digest: *verified.digest(),
            expires: signed.expires(),
        };
        // Whether the frame came directly from the node that the simulator's tag names as its origin.
        let is_from_origin = self.peer == tag.name.origin;
        let in_namespace =
            self.process.namespace.as_ref().is_some_and(|namespace| namespace.owns(signed.data()));
        // Link-local traffic must be signed by the peer's own account. `is_from_origin` does not show that,
        // because an adversary tags frames with its own node but signs them with other accounts.
        let is_signed_by_peer = || origin == self.process.with_world(|world| world.account_of(self.peer));
        let is_link_local = in_namespace && connected && is_signed_by_peer();
        // Link-local traffic is checked per connection, so its events name the connection.
        let link_generation = match inbound.path {
            Some(path) if is_link_local && is_from_origin => Some(path.generation.0),
            _ => None,
        };
        // A frame is honest if it came directly and in order, and is neither an attack nor a duplicate.
        // `streams/honest` uses this flag to check that new traffic is never mistaken for a replay.
        let honest = is_from_origin && tag.in_order && tag.attack.is_none() && !duplicate;
        Admission {
            message,
            transaction,
            passage: Passage { honest, copy, link: link_generation },
            is_link_local,
        }
    }

    /// Waits for any stall of this class's handler to end, then occupies the processor.
    async fn spend_handler_time(&self) {
        let Process { node, life, .. } = *self.process;
        let class = self.class;
        let shared = self.process.machine.shared();
        // `Wait` sleeps on the timer that its closure returns.
        let stall = Wait::new(shared.clone(), move |world| {
            let may_proceed = world.is_alive(node, life)
                && StreamsWorld(world).node_state(node).handler_stalls[class.index()] == 0;
            if may_proceed {
                // Work of zero duration completes immediately.
                world.start_busy(node, life, 0)
            } else {
                // The end of the stall wakes the tasks that wait with this class as their tag.
                world.wait_for_release(node, life, class as u8)
            }
        });
        stall.await;
        let handler_ns = self.process.plan.profile.costs.handler_ns;
        Wait::new(shared.clone(), move |world| world.start_busy(node, life, handler_ns)).await;
    }
}
