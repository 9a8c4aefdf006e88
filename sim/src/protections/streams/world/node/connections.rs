//! The connection slots of one life: each connection has one from when it is admitted until it is retired.
//!
//! Promise: what a connection delivered is charged to its slot, also where it is admitted after the connection has closed.
//! What happened to connections is taken in before the next admission; on a ring, where they come and go all the time, also
//! at once, by a task that does nothing else.

use super::LifeContext;
use crate::protections::streams::event::Freed;
use crate::protections::streams::world::prelude::*;
use crate::protections::streams::world::traffic::ConnectionChange;
use groundhog_engine::streams::link_local::Link;
use groundhog_engine::streams::slots::{SlotIndex, SlotLease};
use std::collections::BTreeMap;
use std::sync::{MutexGuard, PoisonError};

/// See the module.
#[derive(Debug, Default)]
pub struct Connections {
    /// The connection of each peer that has one.
    leases: BTreeMap<NodeId, (LinkGeneration, SlotLease)>,
    /// The slot of every connection of this life.
    of: BTreeMap<(NodeId, LinkGeneration), SlotIndex>,
    /// The first connection of each peer, which only a node with an injected bug keeps.
    first: BTreeMap<NodeId, Arc<Link>>,
}

impl Connections {
    /// Takes in what happened to a connection; says what that did to slots.
    fn change(&mut self, context: &LifeContext, change: ConnectionChange, did: Did) -> Option<Seen> {
        let (node, life) = (context.node, context.life);
        let ConnectionChange { peer, generation, retired } = change;
        if let Some(under_way) = retired {
            let (_, lease) = self.leases.remove(&peer)?;
            let freed = Freed { slot: lease.slot(), under_way };
            return Some(Seen::ConnectionRetired { node, life, peer, freed });
        }
        let lease = context.streams.connected(did);
        let lease = lease.expect("no node is connected to more peers than it has slots");
        let slot = lease.slot();
        self.leases.insert(peer, (generation, lease));
        self.of.insert((peer, generation), slot);
        Some(Seen::ConnectionAdmitted { node, life, peer, slot })
    }
}

impl LifeContext {
    /// The slot of a connection, and the connection itself unless it has ended.
    pub(super) fn slot_of(&self, peer: NodeId, generation: LinkGeneration) -> (SlotIndex, Option<Arc<Link>>) {
        let Connections { leases, of, first } = &mut *self.connections();
        let slot = *of.get(&(peer, generation)).expect("a connection is admitted before it delivers");
        let standing = leases.get(&peer).filter(|(standing, _)| *standing == generation);
        let mut link = standing.map(|(_, lease)| Arc::clone(lease.link()));
        if self.config.bugs.has(Bug::VolatileWindowOutlivesLink) {
            link = link.map(|link| Arc::clone(first.entry(peer).or_insert(link)));
        }
        (slot, link)
    }

    /// No panic can happen while this lock is held but one of the engine's.
    fn connections(&self) -> MutexGuard<'_, Connections> {
        self.connections.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Takes in every change so far.
pub(super) fn settle(context: &LifeContext) {
    let changes = context.of.alive(|world| {
        let changes = std::mem::take(&mut world.of_life(context.node).changes.waiting).into_iter();
        changes.map(|change| (change, world.did(change.peer))).collect::<Vec<_>>()
    });
    let Some(changes) = changes.filter(|changes| !changes.is_empty()) else { return };
    let mut connections = context.connections();
    let seen = changes.into_iter().filter_map(|(change, did)| connections.change(context, change, did));
    // Told after all that the engine says of them, and when the lock is free.
    let seen: Vec<Seen> = seen.collect();
    drop(connections);
    context.shared.with(|world| seen.iter().for_each(|seen| world.see(seen)));
}

/// Takes in changes as they come, for as long as the life goes on.
pub(super) async fn settle_at_once(context: Arc<LifeContext>) {
    loop {
        context.next(|world, waker| world.of_life(context.node).changes.waits(waker)).await;
        settle(&context);
    }
}
