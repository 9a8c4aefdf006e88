//! The simulated environment of streams nodes: transport, workload, mail carriers, ring, adversaries and faults.
//!
//! It uses only the public interface of [`World`], like a third-party [`Protection`](crate::protection::Protection).

mod adversary;
mod due;
mod faults;
mod hostile;
mod mail;
mod mail_expiry;
mod node;
mod protection;
mod queue;
mod receiving;
mod references;
mod ring;
mod state;
mod store_editor;
mod tag;
mod traffic;
pub mod transport;
mod workload;

pub(super) use node::SET_UP_BEFORE_MS;

use self::prelude::*;
use self::state::VolatileState;
use std::ops::{Deref, DerefMut};

/// Imports that most submodules need.
mod prelude {
    pub(super) use super::StreamsWorld;
    pub(super) use super::due::Due;
    pub(super) use super::receiving::Inbound;
    pub(super) use super::state::{NodeState, RunState};
    pub(super) use super::tag::Tag;
    pub(super) use super::traffic::Notice;
    pub(super) use super::workload::burst_of;
    pub(super) use crate::ledger::event::Event;
    pub(super) use crate::ledger::loss::LossCause;
    pub(super) use crate::protections::streams::conformance::{Auditor, Component};
    pub(super) use crate::protections::streams::event::Observed;
    pub(super) use crate::protections::streams::event::link::LinkEvent;
    pub(super) use crate::protections::streams::metrics::buffer_gauges;
    pub(super) use crate::protections::streams::{Action, Burst, FrameName, Plan, Route};
    pub(super) use crate::units::{ActionId, FrameNumber, Life, MessageId, NodeId, SimTime};
    pub(super) use crate::world::network::{
        Connection, Frame, LinkGeneration, Outgoing, REPLAYED, ReturnPath,
    };
    pub(super) use crate::world::{Direction, World};
    pub(super) use bytes::Bytes;
    pub(super) use groundhog_engine::bugs::{Bug, Bugs};
    pub(super) use groundhog_engine::identity::Did;
    pub(super) use groundhog_engine::identity::delegation::{Delegation, Signer};
    pub(super) use groundhog_engine::streams::key::{Class, NetworkId, StreamKey};
    pub(super) use groundhog_engine::streams::payload::Payload;
    pub(super) use std::sync::Arc;
    pub(super) use std::task::{Poll, Waker};
}

/// Extends the world with the operations of streams.
struct StreamsWorld<'a>(&'a mut World);

impl Deref for StreamsWorld<'_> {
    type Target = World;

    #[inline]
    fn deref(&self) -> &World {
        self.0
    }
}

impl DerefMut for StreamsWorld<'_> {
    #[inline]
    fn deref_mut(&mut self) -> &mut World {
        self.0
    }
}

impl StreamsWorld<'_> {
    #[inline]
    fn streams(&self) -> &RunState {
        self.protection_state()
    }

    #[inline]
    fn streams_mut(&mut self) -> &mut RunState {
        self.protection_state_mut()
    }

    #[inline]
    fn node_state(&mut self, node: NodeId) -> &mut NodeState {
        &mut self.streams_mut().nodes[node.index()]
    }

    #[inline]
    fn volatile(&mut self, node: NodeId) -> &mut VolatileState {
        &mut self.node_state(node).life
    }

    fn auditor(&self, component: Component, node: NodeId) -> Auditor {
        self.streams().audit.auditor(component, node)
    }

    /// Checks that no node is stuck with work that nothing will wake it for.
    fn check_idle_nodes(&mut self) {
        for node in self.idle_nodes() {
            let life = self.volatile(node);
            let mail_calls = life.mail_calls;
            let frames = life.unreleased_frames.len();
            let subject = "the number of unfinished drain passes and takes of an idle node";
            self.auditor(Component::MailDrain, node).compare(subject, mail_calls, 0);
            let subject = "the number of unreleased frames of an idle node";
            self.auditor(Component::Pipeline, node).compare(subject, frames, 0);
        }
    }

    /// The account of a node.
    fn did(&self, node: NodeId) -> Did {
        self.streams().nodes[node.index()].identity.did
    }

    /// The node's current delegated key.
    fn signer(&self, node: NodeId) -> Arc<Signer> {
        Arc::clone(&self.streams().nodes[node.index()].identity.signer)
    }
}
