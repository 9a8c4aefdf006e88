//! The simulated environment of streams nodes: transport, workload, mail carriers, ring, adversaries and
//! faults.
//!
//! It uses only the public interface of [`World`], like a third-party
//! [`Protection`](groundhog_core::protection::Protection). `protection` receives the world's callbacks, `state` holds
//! the data, and most other modules add methods to [`StreamsWorld`]. `node` is the code that runs in a node's
//! tasks.
//!
//! A message goes from `workload` to its origin's `node`, which signs it. It then passes through `routing`,
//! `sending`, the simulated network and `receiving` to the destination's `node`, which admits and dispatches
//! it.

mod adversary;
pub(super) mod attacks;
mod excuse;
mod faults;
mod flood_work;
mod holdings;
mod hostile;
mod losses;
mod mail;
mod mail_expiry;
mod node;
mod protection;
mod receiving;
mod references;
mod ring;
mod routing;
mod scheduled;
mod sending;
mod set_up;
mod signals;
mod state;
mod store_editor;
mod tag;
pub mod transport_benchmark;
mod workload;

pub(super) use node::SET_UP_BEFORE_MS;

use self::prelude::*;
use self::state::VolatileState;
use std::ops::{Deref, DerefMut};

/// Imports that most submodules need.
mod prelude {
    pub(super) use super::StreamsWorld;
    pub(super) use super::receiving::Inbound;
    pub(super) use super::scheduled::ScheduledEvent;
    pub(super) use super::signals::Notice;
    pub(super) use super::state::{NodeState, RunState};
    pub(super) use super::tag::FrameTag;
    pub(super) use super::workload::burst_of;
    pub(super) use crate::conformance::{Auditor, Component};
    pub(super) use crate::event::Observed;
    pub(super) use crate::event::link::LinkEvent;
    pub(super) use crate::event::transaction::{MailGone, MailStep};
    pub(super) use crate::metrics::buffer_gauges;
    pub(super) use crate::{Act, Action, Burst, FrameName, Plan, Route};
    pub(super) use bytes::Bytes;
    pub(super) use groundhog_core::ledger::event::Event;
    pub(super) use groundhog_core::ledger::loss::LossCause;
    pub(super) use groundhog_core::sorted::{SortedMap, SortedSet};
    pub(super) use groundhog_core::units::{ActionId, FrameNumber, Life, MessageId, NodeId, SimTime};
    pub(super) use groundhog_core::world::network::{
        Connection, Frame, LinkGeneration, Outgoing, REPLAYED, ReturnPath,
    };
    pub(super) use groundhog_core::world::{Direction, World};
    pub(super) use groundhog_engine::bugs::{Bug, Bugs};
    pub(super) use groundhog_engine::identity::delegation::{Delegation, Signer};
    pub(super) use groundhog_engine::identity::{Did, NetworkId};
    pub(super) use groundhog_engine::streams::key::{Class, StreamKey, Table};
    pub(super) use groundhog_engine::streams::message::MessageKind;
    pub(super) use groundhog_engine::streams::payload::Payload;
    pub(super) use groundhog_engine::streams::verify::Verified;
    pub(super) use groundhog_engine::streams::window::{Digest, VerdictKind};
    pub(super) use groundhog_engine::units::{Sequence, WallMs};
    pub(super) use smallvec::SmallVec;
    pub(super) use std::collections::VecDeque;
    pub(super) use std::sync::{Arc, Mutex};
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

    /// The state that a node loses when it crashes.
    #[inline]
    fn volatile(&mut self, node: NodeId) -> &mut VolatileState {
        &mut self.node_state(node).volatile
    }

    #[inline]
    fn record_observed(&mut self, event: &Observed) {
        self.0.record_event(event);
    }

    /// Crashes a node's process. The node boots again immediately, unless it should no longer run.
    fn crash_without_downtime(&mut self, node: NodeId) {
        self.crash_and_reboot(node, 0);
    }

    /// The handle that compares one of a node's components with its reference model, and reports a
    /// difference.
    fn auditor(&self, component: Component, node: NodeId) -> Auditor {
        self.streams().audit.auditor(component, node)
    }

    /// Checks that no node is stuck with work that nothing will wake it for.
    fn check_idle_nodes(&mut self) {
        // An idle node waits for neither its disk nor its processor. Its engine must hold no received frame.
        // It must also have finished every mail call: each drain pass and each take.
        for node in self.idle_nodes() {
            let volatile = self.volatile(node);
            let hanging_mail_calls = volatile.unfinished_mail_calls;
            let unreleased_frames = volatile.unreleased_frames.len();
            let subject = "the number of unfinished drain passes and takes of an idle node";
            self.auditor(Component::MailDrain, node).compare(subject, hanging_mail_calls, 0);
            let subject = "the number of unreleased frames of an idle node";
            self.auditor(Component::Pipeline, node).compare(subject, unreleased_frames, 0);
        }
    }

    fn account_of(&self, node: NodeId) -> Did {
        self.streams().nodes[node.index()].identity.did
    }

    /// The node's current delegated key.
    fn signer(&self, node: NodeId) -> Arc<Signer> {
        Arc::clone(&self.streams().nodes[node.index()].identity.signer)
    }
}
