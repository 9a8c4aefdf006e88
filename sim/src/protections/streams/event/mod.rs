//! The observed events of streams, and the typed event that its monitors read.

pub mod link;
pub mod loss;
pub(super) mod subjects;
pub mod transaction;

pub use crate::ledger::event::Event as World;
use crate::ledger::event::{OfMessage, Seen as SeenByWorld};
use crate::units::{Lane, Life, MessageId, NodeId};
use groundhog_engine::host::observe::{CommitEvent, RecordName, Reported, Whose};
use groundhog_engine::streams::events::EngineEvent;
use groundhog_engine::streams::key::Class;
use groundhog_engine::streams::record::Introducer;
use groundhog_engine::streams::slots::SlotIndex;
use groundhog_engine::streams::window::VerdictKind;
use groundhog_engine::units::{Sequence, WallMs};
use link::LinkEvent;
use std::any::Any;
use std::fmt;
use transaction::{Answer, MailStep, Passage, Transaction};

groundhog_engine::events! {
    /// One thing that was seen of a node and its streams.
    #[expect(missing_docs, reason = "the fields are the subjects that each variant's text names")]
    Seen,
    /// The kinds of things that are seen.
    SeenKind;

    /// A reservation was answered.
    ReserveAnswered = 13 "reserve" {
        message: MessageId,
        node: NodeId,
        life: Life,
        answer: Option<Sequence>,
        refusal: Option<&'static str>,
    };
    /// A signature leaves the node that made it, for the first time.
    Exposed = 14 "sign" { message: MessageId, node: NodeId, life: Life, transaction: Transaction, };
    /// A relay sends a message on.
    Relayed = 18 "relay" { message: Option<MessageId>, node: NodeId, life: Life, };
    /// A transaction did not verify at its destination or at a relay; `reason` in kebab case.
    Unverified = 19 "unverified" {
        message: Option<MessageId>,
        node: NodeId,
        life: Life,
        reason: &'static str,
    };
    /// A transaction is handed to the engine for admission. Events of this kind stand in the order of admission.
    /// `introducer` is whom the world has it charged to if its stream is new.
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
    /// The transaction is dispatched: its handler starts.
    Dispatched = 23 "dispatch" {
        message: Option<MessageId>,
        node: NodeId,
        life: Life,
        transaction: Transaction,
        verdict: VerdictKind,
        intended_ns: u64,
        sent_ns: u64,
    };
    /// Its handler has finished.
    Handled = 24 "handled" { message: Option<MessageId>, node: NodeId, life: Life, class: Class, };
    /// A connection was given a slot by the node's engine. Told when the engine is asked, at the next arrival.
    ConnectionAdmitted = 27 "connect" { node: NodeId, life: Life, peer: NodeId, slot: SlotIndex, };
    /// A connection was retired, and its slot is free. Told at the next arrival.
    ConnectionRetired = 28 "disconnect" { node: NodeId, life: Life, peer: NodeId, freed: Freed, };
    /// What happens to mail for the node `node`, in whatever life it is.
    Mail = 29 "mail" {
        message: Option<MessageId>,
        node: NodeId,
        life: Life,
        transaction: Transaction,
        step: MailStep,
    };
    /// What a transport or an application did beside admissions.
    Link = 52 "link" { node: NodeId, life: Life, event: LinkEvent, };
    /// A node becomes a member of the ring: it boots if it is down.
    Joined = 54 "join" { node: NodeId, };
    /// A node stops being a member; `hand_off` when it says so and hands over what it holds.
    Left = 55 "leave" { node: NodeId, life: Life, hand_off: bool, };
    /// A message takes its `hops`-th hop on the ring, to `next`; `stale` when the node's view is older than the last change
    /// of the members that can be reached.
    Routed = 56 "route" {
        message: Option<MessageId>,
        node: NodeId,
        next: NodeId,
        hops: u8,
        stale: bool,
    };
    /// What a member answers for goes over from one to another, with `mails` of absent members: after a join, or after a
    /// leave that says so.
    HandedOff = 57 "hand-off" { from: NodeId, to: NodeId, mails: u32, };
    /// A second runtime of the account of `of` is about to boot on `node`, with a copy of its disk.
    SecondRuntime = 61 "second-runtime" { node: NodeId, of: NodeId, };
}

impl From<Class> for Lane {
    fn from(class: Class) -> Self {
        Self(class as u8)
    }
}

impl From<Lane> for Class {
    fn from(Lane(number): Lane) -> Self {
        Self::ALL[usize::from(number)]
    }
}

/// What streams call their lanes.
pub const LANES: &[&str] =
    &[Class::Control.id(), Class::Storage.id(), Class::E2e.id(), Class::Application.id()];

/// The set of these kinds of events.
macro_rules! kinds {
    (@ World $event:ident) => { $crate::ledger::event::EventKind::$event as u8 };
    (@ Seen $event:ident) => { $crate::protections::streams::event::SeenKind::$event as u8 };
    (@ Commit $event:ident) => { groundhog_engine::host::observe::CommitKind::$event as u8 };
    (@ Engine $event:ident) => { groundhog_engine::streams::events::EngineKind::$event as u8 };
    ($($set:ident :: $event:ident),* $(,)?) => {
        $crate::ledger::mask::EventMask::of(&[$($crate::protections::streams::event::kinds!(@ $set $event)),*])
    };
}
pub(crate) use kinds;

/// A slot that a connection gave back.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Freed {
    /// The slot.
    pub slot: SlotIndex,
    /// Frames and waiting messages that were lost with the connection, though neither end had failed.
    pub under_way: u32,
}

groundhog_engine::encoded! {
    number Freed: |freed| u64::from(freed.under_way) << 16 | u64::from(freed.slot.get());
}

/// One event as invariants of streams read it.
#[derive(Clone, Copy, Debug)]
pub enum Event<'a> {
    /// What every world tells.
    World(World<'a>),
    /// What was seen of a node and its streams.
    Seen(Seen),
    /// What the engine of a node reports.
    Engine {
        /// Whose.
        node: NodeId,
        /// In which life.
        life: Life,
        /// What.
        event: Report<'a>,
    },
}

/// What the engine of a node reports.
#[derive(Clone, Copy, Debug)]
pub enum Report<'a> {
    /// Of its store and its batches.
    Commit(CommitEvent<'a>),
    /// Of its streams.
    Own(EngineEvent),
}

impl<'a> Event<'a> {
    /// An event of the ledger; `None` where it is another protection's.
    #[inline]
    pub fn read(event: &World<'a>) -> Option<Self> {
        Some(match *event {
            World::Seen { event } => Self::Seen(*(event as &dyn Any).downcast_ref()?),
            World::Engine { node, life, event } => {
                let event = Report::Own(*(event as &dyn Any).downcast_ref()?);
                Self::Engine { node, life, event }
            }
            World::Commit { node, life, event } => Self::Engine { node, life, event: Report::Commit(event) },
            other => Self::World(other),
        })
    }

    /// An event of a run of streams.
    ///
    /// # Panics
    /// When it is another protection's.
    #[inline]
    pub fn of(event: &World<'a>) -> Self {
        Self::read(event).expect("a run has one protection")
    }

    /// The number of its kind.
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

impl SeenByWorld for Seen {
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

    fn dispatched(&self) -> Option<MessageId> {
        let Self::Dispatched { message, .. } = *self else { return None };
        message
    }
}

impl Reported for Seen {
    fn say(&self, out: &mut dyn fmt::Write, whose: Whose<'_>) -> fmt::Result {
        match *self {
            Self::ReserveAnswered { message, answer, refusal, .. } => {
                write!(out, "message {message}")?;
                answer.map_or(Ok(()), |sequence| write!(out, " got #{sequence}"))?;
                refusal.map_or(Ok(()), |refusal| write!(out, " refused: {refusal}"))
            }
            Self::Exposed { message, transaction, .. } => {
                write!(out, "{}{}", transaction.named(whose), OfMessage(Some(message)))
            }
            Self::Relayed { message, .. } => write!(out, "{}", OfMessage(message)),
            Self::Unverified { message, reason, .. } => write!(out, "{reason}{}", OfMessage(message)),
            Self::Arrived { wall, transaction, passage, .. } => {
                let honest = if passage.honest { " honest" } else { "" };
                write!(out, "{}{honest}{} wall {wall}", transaction.named(whose), passage.copied())
            }
            Self::Answered { transaction, passage, answer, .. } => {
                write!(out, "{}{answer}{}", transaction.named(whose), passage.copied())
            }
            Self::AdmissionAbandoned { transaction, .. } => out.write_str(&transaction.named(whose)),
            Self::Dispatched { transaction, verdict, .. } => {
                write!(out, "{} {}", transaction.named(whose), verdict.id())
            }
            Self::Handled { message, class, .. } => write!(out, "{class}{}", OfMessage(message)),
            Self::ConnectionAdmitted { peer, slot, .. } => write!(out, "to n{} on {slot}", peer.0),
            Self::ConnectionRetired { peer, freed: Freed { slot, under_way }, .. } => {
                write!(out, "from n{}, {slot} is free", peer.0)?;
                if under_way > 0 { write!(out, ", {under_way} under way") } else { Ok(()) }
            }
            Self::Mail { message, transaction, step, .. } => {
                write!(out, "{} {step}{}", transaction.named(whose), OfMessage(message))
            }
            Self::Link { event, .. } => match event.message() {
                Some(message) => write!(out, "message {message}: {event}"),
                None => write!(out, "{event}"),
            },
            Self::Joined { .. } => Ok(()),
            Self::Left { hand_off, .. } => {
                out.write_str(if hand_off { "with hand-off" } else { "without telling the others" })
            }
            Self::Routed { message, next, hops, stale, .. } => {
                let view = if stale { ", outdated view" } else { "" };
                write!(out, "{} to n{}, hop {hops}{view}", OfMessage(message), next.0)
            }
            Self::HandedOff { to, mails, .. } => write!(out, "to n{}, with {mails} mails", to.0),
            Self::SecondRuntime { of, .. } => write!(out, "a copy of n{}", of.0),
        }
    }
}
