//! Registers simulated connections with the engine.
//!
//! Connections open and close while the world's lock is held, when the engine must not be called. The world
//! therefore queues the changes, and the node applies them before each admission or chunk. On a ring,
//! where connections change often, a task also applies them immediately.

use super::Process;
use crate::event::Freed;
use crate::world::prelude::*;
use crate::world::sending::{ChangeKind, ConnectionChange};
use groundhog_engine::streams::node::{Connection, Source};
use groundhog_engine::streams::slots::SlotIndex;
use std::sync::{MutexGuard, PoisonError};

/// The connections that one boot has registered. A [`LinkGeneration`] distinguishes successive ones to a
/// peer.
#[derive(Debug, Default)]
pub struct Connections {
    open: SortedMap<NodeId, OpenConnection>,
    /// Every connection of this boot. Closed ones are kept, because their frames may still be queued.
    registrations: SortedMap<(NodeId, LinkGeneration), Registration>,
}

#[derive(Debug)]
struct OpenConnection {
    account: Did,
    generation: LinkGeneration,
    /// The engine's handle. Dropping it frees the slot.
    connection: Connection,
}

/// What the engine assigned to a connection.
#[derive(Clone, Debug)]
struct Registration {
    slot: SlotIndex,
    source: Source,
}

impl Process {
    /// The value that tells the engine that a frame arrived over this connection.
    pub(super) fn connection_source(&self, peer: NodeId, generation: LinkGeneration) -> Source {
        let registration = self.connections().registrations.get(&(peer, generation)).cloned();
        registration.expect("a connection is registered before it delivers").source
    }

    /// The slot that a connection was given, and whether the connection is still open.
    pub(super) fn connection_state(&self, peer: NodeId, generation: LinkGeneration) -> (SlotIndex, bool) {
        let connections = self.connections();
        let is_open = connections.open.get(&peer).is_some_and(|open| open.generation == generation);
        (connections.registrations[&(peer, generation)].slot, is_open)
    }

    pub(super) fn apply_connection_changes(&self) {
        while let Some(change) = self.pop_connection_change() {
            self.apply_connection_change(change);
        }
    }

    fn pop_connection_change(&self) -> Option<ConnectionChange> {
        self.if_alive(|world| world.volatile(self.node).connection_changes.waiting.pop_front())?
    }

    fn apply_connection_change(&self, change: ConnectionChange) {
        let Self { node, life, .. } = *self;
        let ConnectionChange { peer, generation, kind } = change;
        let account = self.with_world(|world| world.account_of(peer));
        let mut connections = self.connections();
        if let ChangeKind::Closed { lost } = kind {
            if let Some(OpenConnection { connection, .. }) = connections.open.remove(&peer) {
                let freed = Freed { slot: connection.slot(), under_way: lost };
                self.record(&Observed::ConnectionRetired { node, life, peer, freed });
            }
            // A second runtime of the same account has a connection of its own.
            if !connections.open.values().any(|open| open.account == account) {
                self.reassembly_model().disconnect(account);
            }
            return;
        }
        // The connection was opened.
        let Ok(connection) = self.engine.connect(account) else {
            // A checked plan gives more links than slots only to a relay that admits nothing.
            return assert!(
                self.plan.ring.is_none(),
                "a member of a ring connects only if it has a free slot"
            );
        };
        self.reassembly_model().connect(account);
        if self.plan.config.links.chunks.is_some() {
            // A peer can have two connections for a moment. Closing one must not expose its chunks to eviction.
            drop(self.engine.connect(account));
        }
        self.record(&Observed::ConnectionAdmitted { node, life, peer, slot: connection.slot() });
        let registration = Registration { slot: connection.slot(), source: connection.source() };
        connections.registrations.insert((peer, generation), registration);
        connections.open.insert(peer, OpenConnection { account, generation, connection });
    }

    fn connections(&self) -> MutexGuard<'_, Connections> {
        self.connections.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The task of a ring member that applies connection changes, until the node crashes.
pub(super) async fn apply_changes_as_they_happen(process: Arc<Process>) {
    loop {
        process
            .wait_for(|world, waker| world.volatile(process.node).connection_changes.poll_nonempty(waker))
            .await;
        process.apply_connection_changes();
    }
}
