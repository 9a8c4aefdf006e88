//! One inbound lane, which carries the frames of one class from one peer to the node's engine.
//!
//! The engine's receive pipeline pulls each frame from the [`Transport`] in this file, reports its steps to
//! `application`, and finally releases the frame, which returns its flow-control credit. `checks` compares
//! all this with the oracle.

mod application;
mod checks;

use super::Process;
use super::events::Admission;
use crate::conformance::verification::frames::Expected;
use crate::world::mail::MailId;
use crate::world::prelude::*;
use groundhog_engine::streams::chunks::Envelope;
use groundhog_engine::streams::node::{Frame as EngineFrame, Route as EngineRoute, Source, Transport};
use groundhog_engine::units::MonotonicNs;
use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

/// Runs the engine's receive pipeline for one peer and class until the node crashes.
pub(super) async fn run(process: Arc<Process>, peer: NodeId, class: Class) {
    let account = process.with_world(|world| world.account_of(peer));
    let lane = SimLane {
        process: &process,
        peer,
        class,
        has_unreleased_rejection: AtomicBool::new(false),
        must_receive_before_verdict: AtomicBool::new(false),
        received_frames: AtomicU64::new(0),
        last_ended_position: AtomicU64::new(0),
        reassembled_lengths: Mutex::default(),
    };
    process.engine.run_lane(account, &lane, &lane).await;
}

/// Both the transport and the application that the engine uses for one lane.
struct SimLane<'a> {
    process: &'a Process,
    peer: NodeId,
    class: Class,
    /// Whether the engine has rejected a frame and released none since. It must release a rejected frame
    /// before it rejects the next, or the sender would not get that frame's credit back.
    has_unreleased_rejection: AtomicBool,
    /// Whether the engine has submitted a frame for admission and not asked for the next one. It must ask
    /// before the verdict arrives, or the admissions of this lane could not share a batch.
    must_receive_before_verdict: AtomicBool,
    received_frames: AtomicU64,
    /// The position of the latest frame whose admission has ended.
    last_ended_position: AtomicU64,
    /// The length of each message that an unreleased frame has completed, by the frame's position.
    reassembled_lengths: Mutex<BTreeMap<u64, usize>>,
}

/// What the simulator knows about a frame while the engine processes it.
struct TrackedFrame {
    /// The frame, with the metadata (`tag`) that the network carries beside it.
    inbound: Box<Inbound>,
    /// Its position among the lane's frames, from 1.
    position: u64,
    /// When the application's timeout for its admission expires, if it has one.
    deadline: OnceLock<MonotonicNs>,
    /// Set if it is the chunk that has completed a message.
    last_chunk: Option<Box<Envelope>>,
    /// Set when its admission starts.
    admission: Option<Admission>,
    /// The oracle's prediction. `None` if the run does not check `streams/verification`.
    expected: Option<Expected>,
    /// The frames that the engine passed on.
    forwarded: OnceLock<SmallVec<Bytes, 1>>,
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

    async fn receive(&self) -> Option<EngineFrame<TrackedFrame>> {
        let node = self.process.node;
        let lane = (self.peer, self.class);
        self.must_receive_before_verdict.store(false, Ordering::Relaxed);
        let mut inbound = self.process.wait_for(|world, waker| world.take_inbound(node, lane, waker)).await;
        if self.process.plan.config.links.chunks.is_some() {
            // Reassembly depends on which peers are connected.
            self.process.apply_connection_changes();
        }
        let now = self.process.with_world(|world| {
            world.count_frame_in_work(node, &inbound.tag, 1);
            world.wall_now(node)
        });
        // A hostile peer sends chunks even if no honest one does.
        self.process.reassembly_model().remove_expired(now);
        let route = if inbound.is_mail {
            EngineRoute::Hold
        } else if inbound.tag.name.destination == node {
            EngineRoute::Local
        } else {
            EngineRoute::Forward
        };
        let bytes = std::mem::take(&mut inbound.payload);
        let is_checked = self.process.verification_auditor.is_selected();
        let expected = is_checked.then(|| self.process.oracle().predict_frame(&bytes, route, now));
        let position = self.received_frames.fetch_add(1, Ordering::Relaxed) + 1;
        let frame = TrackedFrame {
            inbound,
            position,
            deadline: OnceLock::new(),
            last_chunk: None,
            admission: None,
            expected,
            forwarded: OnceLock::new(),
        };
        Some(EngineFrame::new(bytes, route, frame))
    }

    /// How the frame arrived, which decides the share of the table that a new stream is charged to.
    fn source(&self, frame: &TrackedFrame) -> Source {
        // The engine must first learn of the connections that have opened or closed meanwhile.
        self.process.apply_connection_changes();
        let inbound = &frame.inbound;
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
        self.has_unreleased_rejection.store(false, Ordering::Relaxed);
        self.reassembled_lengths().remove(&frame.position);
        if let Some(expected) = frame.expected {
            self.check_release(expected, frame.forwarded.get().map(|frames| frames.as_slice()));
        }
        let node = self.process.node;
        self.process.if_alive(|world| {
            world.count_frame_in_work(node, &frame.inbound.tag, -1);
            world.finish_inbound(node, &frame.inbound);
        });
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

impl SimLane<'_> {
    /// Queues the payloads that the engine forwards for one frame. It may forward a frame only once.
    fn relay(&self, frame: &TrackedFrame, payloads: &[Payload]) {
        let Process { node, life, .. } = *self.process;
        let frames: SmallVec<Bytes, 1> = payloads.iter().map(|payload| payload.encoded().clone()).collect();
        let is_first = frame.forwarded.set(frames.clone()).is_ok();
        self.process.pipeline_auditor.require(is_first, "a frame was forwarded twice");
        self.process.if_alive(|world| {
            world.record_observed(&Observed::Relayed { message: frame.inbound.message, node, life });
            world.push_relayed(node, &frame.inbound, &frames);
        });
    }
}
