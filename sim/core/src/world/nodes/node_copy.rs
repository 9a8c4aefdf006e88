//! Copies a node's disk and tables at a given time of a run, without changing any event.

use crate::units::{NodeId, SimTime};
use crate::world::cluster::Cluster;
use crate::world::disk::Disk;
use crate::world::{Node, World};
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::units::{MonotonicNs, WallMs};
use std::any::Any;
use std::sync::Arc;

/// A node's disk and tables at one time.
#[derive(Debug)]
#[non_exhaustive]
pub struct DiskCopy {
    /// The disk.
    pub disk: Disk,
    /// The directory of the protection's store.
    pub store_root: DiskPath,
    /// If the run ended before the requested time, when it did. The copy is then of that moment.
    pub ended_at: Option<SimTime>,
    /// `None` unless the node is ready and has a built-in protection.
    pub memory: Option<Memory>,
}

/// What a running node holds.
#[derive(Debug)]
#[non_exhaustive]
pub struct Memory {
    /// The engine's snapshot, whose type depends on the protection.
    pub snapshot: Arc<dyn Any + Send + Sync>,
    /// The node's wall clock.
    pub wall: WallMs,
    /// The node's monotonic clock.
    pub monotonic: MonotonicNs,
}

/// It is called while the world is locked, so it must not use the node's host.
type TakeSnapshot = Box<dyn Fn(MonotonicNs) -> Option<Arc<dyn Any + Send + Sync>> + Send>;

pub(crate) struct NodeCopier {
    node: NodeId,
    before: SimTime,
    take_snapshot: Option<TakeSnapshot>,
    copy: Option<DiskCopy>,
}

impl Node {
    /// Registers how to copy the tables of this boot. It does not keep `state` alive.
    #[doc(hidden)]
    pub fn on_snapshot<S: Send + Sync + 'static, T: Any + Send + Sync>(
        &self,
        state: &Arc<S>,
        snapshot: fn(&S, MonotonicNs) -> T,
    ) {
        self.alive(|world| {
            if let Some(copier) = world.node_copier.as_mut().filter(|copier| copier.node == self.id()) {
                let state = Arc::downgrade(state);
                copier.take_snapshot =
                    Some(Box::new(move |now| Some(Arc::new(snapshot(&*state.upgrade()?, now)))));
            }
        });
    }
}

impl NodeCopier {
    pub fn new(node: NodeId, before: SimTime) -> Box<Self> {
        Box::new(Self { node, before, take_snapshot: None, copy: None })
    }

    /// Call this when time has advanced, and nothing has happened at the new time yet.
    pub(in crate::world) fn copy_if_due(&mut self, cluster: Cluster<'_>) {
        if cluster.now >= self.before {
            self.copy_once(None, cluster);
        }
    }

    /// Copies the node now, if the run has not reached the requested time.
    pub(in crate::world) fn copy_at_end(&mut self, cluster: Cluster<'_>) {
        self.copy_once(Some(cluster.now), cluster);
    }

    fn copy_once(&mut self, ended_at: Option<SimTime>, cluster: Cluster<'_>) {
        if self.copy.is_some() {
            return;
        }
        // Time has advanced to the next event, which may be long after the requested time.
        let time = ended_at.unwrap_or(self.before);
        let state = cluster.node(self.node);
        let wall = state.clock.wall_now(time);
        let monotonic = state.clock.monotonic_now(time);
        let take_snapshot = self.take_snapshot.take().filter(|_| state.is_ready());
        let snapshot = take_snapshot.and_then(|take_snapshot| take_snapshot(monotonic));
        self.copy = Some(DiskCopy {
            disk: cluster.storage.disk(self.node).clone(),
            store_root: cluster.storage.store_root().clone(),
            ended_at,
            memory: snapshot.map(|snapshot| Memory { snapshot, wall, monotonic }),
        });
    }
}

impl World {
    pub(crate) fn take_node_copy(&mut self) -> Option<DiskCopy> {
        let mut copier = self.node_copier.take()?;
        copier.copy_at_end(Cluster::new(&self.plan, &self.timeline, &self.nodes, &self.storage));
        copier.copy
    }
}
