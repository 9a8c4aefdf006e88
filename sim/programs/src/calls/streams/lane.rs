//! The connections of a streams node, and their lanes. The model of reassembly checks each chunk.

use super::Receiver;
use super::reasons::Tracked;
use crate::calls::answers::Answer;
use crate::calls::call::Input;
use crate::calls::caller::{Case, Repeatable, Rule, locked};
use groundhog_core::invariants::InvariantSelection;
use groundhog_engine::identity::Did;
use groundhog_engine::streams::AdmitError;
use groundhog_engine::streams::chunks::{Envelope, Reassembled, ReassemblyLimits};
use groundhog_engine::streams::node::{Application, Connection, Frame, Route, Source, Step, Transport};
use groundhog_engine::streams::{Introducer, payload::Payload, verify::Verified, window::VerdictKind};
use groundhog_streams::conformance::reassembly::{ReassemblyModel, outcome_id};
use groundhog_streams::conformance::{Audit, AuditResult, Component};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};

pub(super) struct Links {
    receiver: Arc<Receiver>,
    /// By the peer's account.
    open: Mutex<BTreeMap<Did, Link>>,
    reassembly: Arc<CheckedReassembly>,
}

/// Dropping it closes the connection and its lanes.
struct Link {
    /// `None` if no slot was free.
    connection: Option<Connection>,
    /// By the kind of message.
    lanes: BTreeMap<u64, UnboundedSender<Frame<Tag>>>,
}

struct CheckedReassembly {
    model: Mutex<ReassemblyModel>,
    audit: Arc<Audit>,
}

struct Tag {
    message: Tracked,
    source: Source,
    /// Set if the frame has completed a message.
    last_chunk: Option<Envelope>,
    /// A call ends when the last of these is dropped.
    _unreleased: UnboundedSender<()>,
}

impl Links {
    pub fn new(receiver: Arc<Receiver>, limits: ReassemblyLimits) -> Self {
        let audit = Audit::new(&InvariantSelection::All);
        let auditor = audit.auditor(Component::Reassembly, receiver.caller.peer.id());
        let reassembly =
            Arc::new(CheckedReassembly { model: ReassemblyModel::new(limits, auditor).into(), audit });
        Self { receiver, open: Mutex::default(), reassembly }
    }

    fn connect(&self, peer: Did) -> Link {
        let connection = self.receiver.node.connect(peer).ok();
        if connection.is_some() {
            locked(&self.reassembly.model).connect(peer);
        }
        Link { connection, lanes: BTreeMap::new() }
    }

    fn start_lane(&self, peer: Did) -> UnboundedSender<Frame<Tag>> {
        let (sender, frames) = unbounded_channel();
        let receiver = Arc::clone(&self.receiver);
        let lane = Lane { peer, frames: frames.into(), receiver, reassembly: Arc::clone(&self.reassembly) };
        self.receiver
            .caller
            .peer
            .start("lane", async move { lane.receiver.node.run_lane(peer, &lane, &lane).await });
        sender
    }

    /// Queues frames in their lane, but for the lost ones at the end. The result closes when all have been released.
    pub fn transmit(&self, input: &Input, frames: &[Payload]) -> UnboundedReceiver<()> {
        let step = &input.step;
        let caller = &self.receiver.caller;
        let from = caller.keys_of(input.account + step.with.relay).public().did();
        let mut links = locked(&self.open);
        let other_links = links.len();
        let Link { connection, lanes } = links.entry(from).or_insert_with(|| {
            let link = self.connect(from);
            if link.connection.is_none() {
                caller.justify(
                    "a connection",
                    "no-free-slot",
                    other_links >= self.receiver.limits.slots.slots.into(),
                );
            }
            link
        });
        let source = match connection {
            _ if step.with.out_of_band => Source::OUT_OF_BAND,
            Some(connection) if !step.with.slotless => connection.source(),
            _ => Source::SLOTLESS,
        };
        let lane = lanes.entry(step.with.kind).or_insert_with(|| self.start_lane(from));
        let route = match (step.with.hold, step.with.for_other_node != step.with.wrong_route) {
            (true, _) => Route::Hold,
            (false, true) => Route::Forward,
            (false, false) => Route::Local,
        };
        let (unreleased, released) = unbounded_channel();
        for payload in &frames[..frames.len() - step.with.lost_frames as usize % frames.len()] {
            let message = Tracked::new(input.clone());
            let tag =
                Tag { message, source: source.clone(), last_chunk: None, _unreleased: unreleased.clone() };
            // Only a panic ends an open lane.
            let _ = lane.send(Frame::new(step.tampered(payload.encoded()), route, tag));
        }
        if step.with.disconnects {
            links.remove(&from);
            locked(&self.reassembly.model).disconnect(from);
        }
        released
    }
}

struct Lane {
    peer: Did,
    frames: tokio::sync::Mutex<UnboundedReceiver<Frame<Tag>>>,
    receiver: Arc<Receiver>,
    reassembly: Arc<CheckedReassembly>,
}

impl Lane {
    fn check_reassembly(&self, check: impl FnOnce(&mut ReassemblyModel)) {
        check(&mut locked(&self.reassembly.model));
        let mismatch = self.reassembly.audit.take_mismatches().into_iter().find_map(|result| match result {
            AuditResult::Mismatch { description, .. } => {
                Some(format!("differs from the model: {description}"))
            }
            _ => None,
        });
        self.receiver.caller.peer.observe(&Case(Rule::Reassembly, mismatch));
    }
}

impl Transport for Lane {
    type Tag = Tag;

    async fn receive(&self) -> Option<Frame<Tag>> {
        let caller = &self.receiver.caller;
        let Some(frame) = self.frames.lock().await.recv().await else {
            caller.answered(Answer::LaneClosed);
            return None;
        };
        caller.answered(Answer::NextFrame);
        locked(&self.reassembly.model).remove_expired(caller.peer.host().wall_now());
        Some(frame)
    }

    fn source(&self, tag: &Tag) -> Source {
        tag.source.clone()
    }

    fn release(&self, _: Tag) {}

    fn forward(&self, tag: &Tag, _: Payload) {
        let input = &tag.message.input;
        self.receiver.caller.delivered(input, input.step.is_forged());
    }

    fn hold(&self, tag: &Tag, _: &Verified) {
        self.receiver.caller.acted(&tag.message.input, Repeatable::Never);
    }
}

impl Application<Tag> for Lane {
    async fn dispatch(&self, tag: &Tag, _: &Verified, _: VerdictKind) {
        let caller = &self.receiver.caller;
        let input = &tag.message.input;
        let handler_ms = input.step.with.handler_ms;
        caller.acted(input, Repeatable::Never);
        caller.answered(if handler_ms == 0 { Answer::DispatchedAtOnce } else { Answer::DispatchedLater });
        caller.stall(handler_ms).await;
    }

    fn observe(&self, tag: &mut Tag, step: Step<'_>) {
        match step {
            Step::Chunk { envelope, now, result, reassembly, .. } => {
                self.check_reassembly(|model| {
                    model.check(self.peer, envelope, now, outcome_id(result), reassembly)
                });
                if let Ok(Reassembled::Complete(_)) = result {
                    tag.last_chunk = Some(envelope.clone());
                }
            }
            Step::Admitting { introducer, connected, .. } => {
                self.receiver.caller.answered(match introducer {
                    Introducer::Slot(_) if connected => Answer::FromSlot,
                    Introducer::Slot(_) => Answer::FromClosedSlot,
                    Introducer::Own => Answer::OutOfBand,
                    _ => Answer::Slotless,
                })
            }
            Step::Answered { result: Ok(_) | Err(AdmitError::Replay { .. }), .. } => {
                if let Some(last_chunk) = &tag.last_chunk {
                    self.receiver.node.read_reassembly(|actual| {
                        self.check_reassembly(|model| model.check_admitted(self.peer, last_chunk, actual))
                    });
                }
            }
            _ => {}
        }
        self.receiver.note(&mut tag.message, step);
    }

    fn admission_timeout(&self, tag: &Tag) -> Option<Duration> {
        let timeout = tag.message.input.step.with.cancel_us.map(Duration::from_micros);
        self.receiver.caller.answered(if timeout.is_some() { Answer::Timeout } else { Answer::NoTimeout });
        timeout
    }
}
