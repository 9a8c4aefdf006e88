//! Registers simulated connections with the engine.
//!
//! The world queues connection changes, because it must not call the engine while it is locked. The node applies
//! them before each admission. On a ring, where connections change often, a task also applies them immediately.

use super::Process;
use crate::protections::streams::event::Freed;
use crate::protections::streams::world::prelude::*;
use crate::protections::streams::world::traffic::ConnectionChange;
use groundhog_engine::streams::node::{Connection, Source};
use groundhog_engine::streams::slots::SlotIndex;
use std::collections::BTreeMap;
use std::sync::{MutexGuard, PoisonError};

#[derive(Debug, Default)]
pub struct Connections {
    open: BTreeMap<NodeId, (LinkGeneration, Connection)>,
    /// Includes closed connections, whose frames may still be queued.
    sources: BTreeMap<(NodeId, LinkGeneration), (SlotIndex, Source)>,
}

impl Process {
    pub(super) fn connection_source(&self, peer: NodeId, generation: LinkGeneration) -> Source {
        let source = self.connections().sources.get(&(peer, generation)).cloned();
        source.expect("a connection is registered before it delivers").1
    }

    /// The slot that a connection was given, and whether the connection is still open.
    pub(super) fn connection_state(&self, peer: NodeId, generation: LinkGeneration) -> (SlotIndex, bool) {
        let connections = self.connections();
        let is_open = connections.open.get(&peer).is_some_and(|(open, _)| *open == generation);
        (connections.sources[&(peer, generation)].0, is_open)
    }

    pub(super) fn apply_connection_changes(&self) {
        while let Some(change) =
            self.if_alive(|world| world.volatile(self.node).changes.waiting.pop_front()).flatten()
        {
            self.apply_connection_change(change);
        }
    }

    fn apply_connection_change(&self, change: ConnectionChange) {
        let Self { node, life, .. } = *self;
        let ConnectionChange { peer, generation, retired } = change;
        let mut connections = self.connections();
        if let Some(under_way) = retired {
            if let Some((_, connection)) = connections.open.remove(&peer) {
                let freed = Freed { slot: connection.slot(), under_way };
                self.record(&Observed::ConnectionRetired { node, life, peer, freed });
            }
            return;
        }
        let account = self.with_world(|world| world.did(peer));
        let connection =
            self.engine.connect(account).expect("no node is connected to more peers than it has slots");
        self.record(&Observed::ConnectionAdmitted { node, life, peer, slot: connection.slot() });
        connections.sources.insert((peer, generation), (connection.slot(), connection.source()));
        connections.open.insert(peer, (generation, connection));
    }

    fn connections(&self) -> MutexGuard<'_, Connections> {
        self.connections.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Applies connection changes as they happen.
pub(super) async fn watch(process: Arc<Process>) {
    loop {
        process.wait_for(|world, waker| world.volatile(process.node).changes.poll_nonempty(waker)).await;
        process.apply_connection_changes();
    }
}
