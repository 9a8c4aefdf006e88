//! The events of a streams run, in the typed form that its invariants read.
//!
//! The ledger stores the events of every protection in one type, which this module imports as [`World`].
//! [`Event`] sorts them by their source:
//!
//! - `Event::World` is common to all protections, such as an event of the network, a disk or a clock.
//! - `Event::Seen` holds an [`Observed`] event. The simulator records these around a node's engine, so they
//!   do not depend on the engine reporting correctly.
//! - `Event::Engine` holds a report of the engine itself.
//!
//! In all events, `life` is the number of the node's boot. `message` is the workload's message, or `None` for
//! an adversary's traffic.

pub mod link;
pub mod loss;
pub(super) mod subjects;
mod timeline;
pub mod transaction;

pub use groundhog_core::ledger::event::Event as World;
use groundhog_core::ledger::event::Observation;
use groundhog_core::units::{Life, MessageId, NodeId};
use groundhog_engine::RecordName;
use groundhog_engine::host::observe::commit::CommitEvent;
use groundhog_engine::streams::Introducer;
use groundhog_engine::streams::events::EngineEvent;
use groundhog_engine::streams::key::Class;
use groundhog_engine::streams::slots::SlotIndex;
use groundhog_engine::streams::window::VerdictKind;
use groundhog_engine::units::{Sequence, WallMs};
use link::LinkEvent;
use std::any::Any;
use transaction::{Answer, MailStep, Passage, Transaction};

// Each variant is declared as `Name = NUMBER "id" { fields }`. The number identifies its kind in event masks
// and in the fingerprint, and the id names it in timelines.
groundhog_engine::events! {
    /// An event of a streams node that is observed outside its engine.
    #[expect(missing_docs, reason = "the fields are the subjects that each variant's text names")]
    Observed,
    /// The kinds of [`Observed`] event.
    ObservedKind;

    /// A sender's request for a sequence was answered, with the sequence or with the reason for a refusal.
    ReserveAnswered = 13 "reserve" {
        message: MessageId,
        node: NodeId,
        life: Life,
        answer: Option<Sequence>,
        refusal: Option<&'static str>,
    };
    /// A signed transaction is exposed: it leaves its sender for the first time.
    Exposed = 14 "sign" { message: MessageId, node: NodeId, life: Life, transaction: Transaction, };
    /// A relay forwards a message.
    Relayed = 18 "relay" { message: Option<MessageId>, node: NodeId, life: Life, };
    /// A transaction failed verification at its destination or at a relay. `reason` is in kebab case.
    Unverified = 19 "unverified" {
        message: Option<MessageId>,
        node: NodeId,
        life: Life,
        reason: &'static str,
    };
    /// A transaction is submitted to the engine. These events are in the order of admission. `introducer` is
    /// what its stream is charged to if the stream is new.
    Arrived = 20 "arrive" {
        message: Option<MessageId>,
        node: NodeId,
        life: Life,
        wall: WallMs,
        transaction: Transaction,
        passage: Passage,
        introducer: Introducer,
    };
    /// The caller of an admission has its answer. `record` names the stream's record at the receiver.
    Answered = 21 "answer" {
        message: Option<MessageId>,
        node: NodeId,
        life: Life,
        transaction: Transaction,
        record: RecordName,
        passage: Passage,
        answer: Answer,
    };
    /// The caller of an admission gave up waiting.
    AdmissionAbandoned = 22 "abandon" {
        message: Option<MessageId>,
        node: NodeId,
        life: Life,
        transaction: Transaction,
    };
    /// The transaction is dispatched: its handler starts. `intended_ns` is when the workload asked to send
    /// it, and `sent_ns` when it was sent. Both are `NO_LATENCY` for held mail, whose delay does not measure
    /// the engine.
    Dispatched = 23 "dispatch" {
        message: Option<MessageId>,
        node: NodeId,
        life: Life,
        transaction: Transaction,
        verdict: VerdictKind,
        intended_ns: u64,
        sent_ns: u64,
    };
    /// The handler of a dispatched transaction has finished.
    Handled = 24 "handled" { message: Option<MessageId>, node: NodeId, life: Life, class: Class, };
    /// The node's engine gave a connection a slot. Recorded when the node registers the connection, at the
    /// latest before its next admission.
    ConnectionAdmitted = 27 "connect" { node: NodeId, life: Life, peer: NodeId, slot: SlotIndex, };
    /// A connection was closed, and its slot is free. Recorded at the latest before the next admission.
    ConnectionRetired = 28 "disconnect" { node: NodeId, life: Life, peer: NodeId, freed: Freed, };
    /// A step in the handling of mail for `node`. `life` is that node's incarnation at the time.
    Mail = 29 "mail" {
        message: Option<MessageId>,
        node: NodeId,
        life: Life,
        transaction: Transaction,
        step: MailStep,
    };
    /// An event of the transport or the application, other than an admission.
    Link = 52 "link" { node: NodeId, life: Life, event: LinkEvent, };
    /// A node joins the ring, the simulated overlay that routes messages. It boots if it is down.
    Joined = 54 "join" { node: NodeId, };
    /// A node leaves the ring. With `hand_off`, it announces this and hands over the mail that it holds.
    Left = 55 "leave" { node: NodeId, life: Life, hand_off: bool, };
    /// A message takes its `hops`-th hop on the ring, to `next`. `stale` is set if the node's view is older
    /// than the last change in which members are reachable.
    Routed = 56 "route" {
        message: Option<MessageId>,
        node: NodeId,
        next: NodeId,
        hops: u8,
        stale: bool,
    };
    /// Responsibility for a part of the ring moves to another member, with `mails` mails for absent members.
    /// This follows a join or an announced departure.
    HandedOff = 57 "hand-off" { from: NodeId, to: NodeId, mails: u32, };
    /// `node` is about to boot as a second copy of the node `of`, with the same account and a copy of its
    /// disk.
    SecondRuntime = 61 "second-runtime" { node: NodeId, of: NodeId, };
}

impl Observation for Observed {
    /// The node and the boot at which the event happened.
    fn place(&self) -> (Option<NodeId>, Option<Life>) {
        match *self {
            Self::ReserveAnswered { node, life, .. }
            | Self::Exposed { node, life, .. }
            | Self::Relayed { node, life, .. }
            | Self::Unverified { node, life, .. }
            | Self::Arrived { node, life, .. }
            | Self::Answered { node, life, .. }
            | Self::AdmissionAbandoned { node, life, .. }
            | Self::Dispatched { node, life, .. }
            | Self::Handled { node, life, .. }
            | Self::ConnectionAdmitted { node, life, .. }
            | Self::ConnectionRetired { node, life, .. }
            | Self::Mail { node, life, .. }
            | Self::Link { node, life, .. }
            | Self::Left { node, life, .. } => (Some(node), Some(life)),
            Self::Joined { node }
            | Self::Routed { node, .. }
            | Self::HandedOff { from: node, .. }
            | Self::SecondRuntime { node, .. } => (Some(node), None),
        }
    }

    /// The workload's message that this event dispatches, if any.
    fn dispatched(&self) -> Option<MessageId> {
        let Self::Dispatched { message, .. } = *self else { return None };
        message
    }

    /// These events show only a stream and a sequence, which several messages can share.
    fn refused(&self) -> Option<(MessageId, &'static str)> {
        match *self {
            Self::ReserveAnswered { message, refusal, .. } => Some((message, refusal?)),
            Self::Unverified { message, reason, .. } => Some((message?, reason)),
            Self::Answered { message, answer, .. } => Some((message?, answer.refusal()?)),
            _ => None,
        }
    }

    fn mentioned(&self) -> &[MessageId] {
        match self {
            Self::Arrived { message, .. }
            | Self::Answered { message, .. }
            | Self::AdmissionAbandoned { message, .. }
            | Self::Dispatched { message, .. }
            | Self::Mail { message, .. } => message.as_slice(),
            _ => &[],
        }
    }

    fn is_refusal(&self) -> bool {
        match self {
            Self::Answered { answer, .. } => !answer.dispatches(),
            _ => matches!(self, Self::Unverified { .. }),
        }
    }
}

/// The names of the lanes, by index.
pub const LANES: &[&str] =
    &[Class::Control.id(), Class::Storage.id(), Class::E2e.id(), Class::Application.id()];

/// Builds the `EventMask` of the listed event kinds, as in `kinds![World::FrameSent, Seen::Arrived]`. The
/// prefix is the event's source. `Seen` stands for [`Observed`]. The `@` rules give the number of one kind.
macro_rules! kinds {
    (@ World $event:ident) => { groundhog_core::ledger::event::EventKind::$event as u8 };
    (@ Seen $event:ident) => { $crate::event::ObservedKind::$event as u8 };
    (@ Commit $event:ident) => { groundhog_engine::host::observe::commit::CommitKind::$event as u8 };
    (@ Engine $event:ident) => { groundhog_engine::streams::events::EngineKind::$event as u8 };
    ($($set:ident :: $event:ident),* $(,)?) => {
        groundhog_core::ledger::mask::EventMask::of(&[$($crate::event::kinds!(@ $set $event)),*])
    };
}
pub(crate) use kinds;

/// A slot that was freed when its connection closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Freed {
    /// The slot.
    pub slot: SlotIndex,
    /// The number of frames and queued messages that were lost with the connection, although neither end had
    /// crashed.
    pub under_way: u32,
}

// The fingerprint encodes a `Freed` as one number, with the slot in the low 16 bits.
groundhog_engine::encoded! {
    number Freed: |freed| u64::from(freed.under_way) << 16 | u64::from(freed.slot.get());
}

/// A typed event, as the invariants of streams read it.
#[derive(Clone, Copy, Debug)]
pub enum Event<'a> {
    /// An event that all protections share.
    World(World<'a>),
    /// An event that was observed outside the engine.
    Seen(Observed),
    /// An event that a node's engine reported.
    Engine {
        /// The reporting node.
        node: NodeId,
        /// Its incarnation.
        life: Life,
        /// The report.
        event: Report<'a>,
    },
}

/// An event that a node's engine reports.
#[derive(Clone, Copy, Debug)]
pub enum Report<'a> {
    /// An event of the store or of group commit.
    Commit(CommitEvent<'a>),
    /// An event that is specific to streams.
    Own(EngineEvent),
}

impl<'a> Event<'a> {
    /// Converts a ledger event. Returns `None` if it belongs to another protection.
    #[inline]
    pub fn read(event: &World<'a>) -> Option<Self> {
        Some(match *event {
            World::Seen { event } => {
                let observed: &Observed = (event as &dyn Any).downcast_ref()?;
                Self::Seen(*observed)
            }
            World::Engine { node, life, event } => {
                let reported: &EngineEvent = (event as &dyn Any).downcast_ref()?;
                Self::Engine { node, life, event: Report::Own(*reported) }
            }
            World::Commit { node, life, event } => Self::Engine { node, life, event: Report::Commit(event) },
            other => Self::World(other),
        })
    }

    /// Converts a ledger event of a streams run.
    ///
    /// # Panics
    /// If the event belongs to another protection.
    #[inline]
    pub fn of(event: &World<'a>) -> Self {
        Self::read(event).expect("a run has one protection")
    }

    /// The number that identifies the event's kind in event masks.
    #[inline]
    pub fn number(&self) -> u8 {
        match self {
            Self::World(event) => event.number(),
            Self::Seen(event) => event.kind() as u8,
            Self::Engine { event: Report::Commit(event), .. } => event.kind() as u8,
            Self::Engine { event: Report::Own(event), .. } => event.kind() as u8,
        }
    }
}
