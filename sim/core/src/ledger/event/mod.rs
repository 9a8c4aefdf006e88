//! Events that the simulator observes or an engine reports, with their encoding and their text.
//!
//! The encoding is hashed into the run's fingerprint, so events contain nothing that differs between
//! processes. The text appears in timelines.
//!
//! A *message* belongs to the workload, and a *frame* is one transmission on a link.
//!
//! Three variants wrap events that are declared elsewhere. `Commit` and `Engine` hold what an engine reports
//! about itself, and `Seen` holds what the simulator observes outside the engine.

mod encoding;
#[doc(hidden)]
pub mod text;

#[doc(hidden)]
pub use text::Copy;
#[doc(hidden)]
pub use text::MessageSuffix;

use super::actor::Task;
use super::loss::LossCause;
use crate::plan::{Death, DiskOperation};
use crate::units::{FaultId, FrameNumber, Lane, Life, MessageId, NodeId, SimTime};
use groundhog_engine::host::disk::DiskErrorKind;
use groundhog_engine::host::observe::commit::CommitEvent;
use groundhog_engine::host::observe::encode::Encode;
use groundhog_engine::host::observe::{BatchNumber, Reported, Roles, Step};
use groundhog_engine::units::WallMs;
use std::any::Any;

/// How far a commit had come when its node crashed: the last step that the engine reported, the number of the
/// batch, and how many sender and receiver records it touched.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LastStep(pub Step, pub BatchNumber, pub Roles);

// Each variant is declared as `Name = number of its kind "name in timelines" { fields }`. The number is part
// of the encoding, so changing it changes fingerprints.
groundhog_engine::events! {
    /// One event. `node` and `life` are those of the node that it happened at.
    #[expect(missing_docs, reason = "the fields are the subjects that each variant's text names")]
    Event<'a>,
    /// The kinds of events that every world has.
    EventKind;

    /// A node boots. `wall` is its wall clock.
    Booted = 0 "boot" { node: NodeId, life: Life, wall: WallMs, };
    /// A node has finished starting.
    Ready = 1 "ready" { node: NodeId, life: Life, };
    /// A node failed to start. `reason` is in kebab case.
    OpenFailed = 2 "open-failed" { node: NodeId, life: Life, reason: &'static str, };
    /// A node crashed. If a commit or another store operation was in progress, `during` is its last step.
    /// `gathering` is true if changes were being collected for the next batch.
    Died = 3 "died" {
        node: NodeId,
        life: Life,
        death: Death,
        gathering: bool,
        fault: Option<FaultId>,
        during: Option<LastStep>,
    };
    /// A power failure kept some of a disk's unflushed changes and dropped the others.
    PowerLost = 4 "power-lost" { node: NodeId, kept: u32, lost: u32, };
    /// A task of the node panicked, with this message.
    Panicked = 5 "panicked" { node: NodeId, life: Life, message: &'a str, };
    /// A node's wall clock was set.
    ClockSet = 6 "clock-set" { node: NodeId, from: WallMs, to: WallMs, };
    /// A disk operation completed or failed. `number` identifies the operation, and `injected` is true if a
    /// fault caused the result.
    DiskAnswered = 7 "disk" {
        node: NodeId,
        life: Life,
        number: u64,
        operation: DiskOperation,
        bytes: u32,
        error: Option<DiskErrorKind>,
        injected: bool,
    };
    /// A fault of the plan takes effect.
    FaultBegan = 8 "fault" { fault: FaultId, };
    /// A fault of the plan has ended.
    FaultEnded = 9 "fault-ended" { fault: FaultId, };
    /// Every fault has ended.
    Quiesced = 10 "quiesced";
    /// The workload intends to send a message now.
    Intended = 11 "intend" { message: MessageId, node: NodeId, to: NodeId, lane: Lane, };
    /// A message was abandoned before any of its frames was sent.
    NotSent = 12 "not-sent" { message: MessageId, node: NodeId, cause: LossCause, };
    /// A frame is handed to a channel. `copy` is 0 for the original of a message, and
    /// [`REPLAYED`](crate::units::REPLAYED) for an attacker's frame.
    FrameSent = 15 "send" {
        frame: FrameNumber,
        message: Option<MessageId>,
        copy: u32,
        from: NodeId,
        to: NodeId,
        lane: Lane,
        channel: u8,
        bytes: u32,
    };
    /// A frame was lost in flight or in a crash.
    FrameLost = 16 "frame-lost" { frame: FrameNumber, message: Option<MessageId>, cause: LossCause, };
    /// A frame reached the receiver's transport.
    FrameDelivered = 17 "deliver" {
        frame: FrameNumber,
        message: Option<MessageId>,
        to: NodeId,
        duplicate: bool,
    };
    /// An attacker could not replay a frame, because it had no recording or no connection.
    ReplayMissed = 25 "no-replay" { node: NodeId, };
    /// A task tried to start a thread, which ends the node's incarnation.
    ThreadStarted = 26 "thread" { node: NodeId, life: Life, task: Task, };
    /// A report from an engine's store or group commit.
    Commit = 62 "commit" { node: NodeId, life: Life, event: CommitEvent<'a>, };
    /// A protection-specific report from an engine. Read it with [`Event::reported`].
    Engine = 63 "engine" { node: NodeId, life: Life, event: &'a dyn Reported, };
    /// A protection-specific observation. Read it with [`Event::seen`].
    Seen = 60 "seen" { event: &'a dyn Observation, };
}

/// A protection-specific event that is observed outside the engine, such as the dispatch of a message.
pub trait Observation: Reported {
    /// The node and incarnation involved, if known.
    fn place(&self) -> (Option<NodeId>, Option<Life>);

    /// The message that the node acts on in this event, if any.
    #[doc(hidden)]
    fn dispatched(&self) -> Option<MessageId> {
        None
    }

    /// The message that the node refuses in this event, with the reason.
    #[doc(hidden)]
    fn refused(&self) -> Option<(MessageId, &'static str)> {
        None
    }

    /// Whether another copy of the refused message, or a later message, has arrived first.
    #[doc(hidden)]
    fn is_overtaken(&self) -> bool {
        false
    }

    /// The messages that it concerns, even if its text does not show their names.
    #[doc(hidden)]
    fn mentioned(&self) -> &[MessageId] {
        &[]
    }

    /// Whether the node discards a copy of a message in this event.
    #[doc(hidden)]
    fn is_refusal(&self) -> bool {
        false
    }

    /// Whether it may have committed an effect for those messages.
    #[doc(hidden)]
    fn may_be_effect(&self) -> bool {
        false
    }

    /// Another observation that [`Event::seen`] also finds in this one.
    #[doc(hidden)]
    fn stands_for(&self) -> Option<&dyn Any> {
        None
    }

    /// How a sequence diagram draws it, if not as plain text at its node.
    #[doc(hidden)]
    fn diagram_step(&self) -> Option<DiagramStep<'_>> {
        None
    }
}

/// The shape of an observation in a sequence diagram.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
#[doc(hidden)]
pub enum DiagramStep<'a> {
    /// Something arrives from another node.
    Arrow { from: NodeId, label: &'a str },
    /// A server gets a call on the connection with this number.
    Call { from: NodeId, connection: u64, label: &'a str },
    /// The node begins to decide a packet with this message. `altered` names the field that an attacker has
    /// changed.
    Request { message: MessageId, altered: Option<&'a str> },
    /// A routine step, which only adds noise to a diagram.
    Routine,
    /// A fault takes effect.
    Fault,
}

impl Event<'_> {
    /// The observation in this event, if it has type `T`.
    pub fn seen<T: Observation + Clone>(&self) -> Option<T> {
        let Self::Seen { event } = self else { return None };
        let itself: &dyn Any = *event;
        itself.downcast_ref().or_else(|| event.stands_for()?.downcast_ref()).cloned()
    }

    /// The node and the report, if this event is an engine's report of type `T`.
    pub fn reported<T: Any>(&self) -> Option<(NodeId, &T)> {
        let Self::Engine { node, event, .. } = self else { return None };
        let event: &dyn Any = *event;
        Some((*node, event.downcast_ref()?))
    }

    /// The message that a node acts on in this event, if any.
    #[doc(hidden)]
    pub fn dispatched(&self) -> Option<MessageId> {
        let Self::Seen { event } = self else { return None };
        event.dispatched()
    }

    /// The number of its kind, including protection-specific kinds. Numbers are unique.
    #[inline]
    pub fn number(&self) -> u8 {
        // These three variants only wrap another event, and take the number of that event's kind.
        match self {
            Self::Commit { event, .. } => event.kind() as u8,
            Self::Engine { event, .. } => event.kind(),
            Self::Seen { event } => event.kind(),
            _ => self.kind() as u8,
        }
    }

    /// The event's name in timelines.
    pub fn word(&self) -> &'static str {
        match self {
            Self::Commit { event, .. } => event.kind().word(),
            Self::Engine { event, .. } => event.word(),
            Self::Seen { event } => event.word(),
            _ => self.kind().word(),
        }
    }

    /// Appends the encoding of the event and its time `at`.
    #[inline]
    pub fn encode(&self, at: SimTime, out: &mut Vec<u8>) {
        out.push(self.number());
        out.extend_from_slice(&at.0.to_le_bytes());
        Encode::encode(self, out);
    }

    /// The node and incarnation involved, if known.
    pub fn place(&self) -> (Option<NodeId>, Option<Life>) {
        match *self {
            Self::Booted { node, life, .. }
            | Self::Ready { node, life }
            | Self::OpenFailed { node, life, .. }
            | Self::Died { node, life, .. }
            | Self::Panicked { node, life, .. }
            | Self::ThreadStarted { node, life, .. }
            | Self::DiskAnswered { node, life, .. }
            | Self::Commit { node, life, .. }
            | Self::Engine { node, life, .. } => (Some(node), Some(life)),
            Self::PowerLost { node, .. }
            | Self::ReplayMissed { node }
            | Self::ClockSet { node, .. }
            | Self::Intended { node, .. }
            | Self::NotSent { node, .. }
            | Self::FrameSent { from: node, .. }
            | Self::FrameDelivered { to: node, .. } => (Some(node), None),
            Self::Seen { event } => event.place(),
            Self::FaultBegan { .. } | Self::FaultEnded { .. } | Self::Quiesced | Self::FrameLost { .. } => {
                (None, None)
            }
        }
    }
}
