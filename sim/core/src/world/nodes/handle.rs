//! The [`Node`] handle, which a protection's main task receives at each boot of a node.
//!
//! A handle belongs to one incarnation. The task uses it to open the engine, and reports the result with
//! [`Node::ready`] or [`Node::open_failed`].

use super::machine::SimMachine;
use super::{StateProvider, Status};
use crate::ledger::actor::Task;
use crate::ledger::event::Event;
use crate::units::{Life, NodeId};
use crate::world::disk::{Disk, Request};
use crate::world::{Shared, World};
use futures_util::future::BoxFuture;
use groundhog_engine::host::Host;
use groundhog_engine::host::disk::{DiskError, DiskPath};
use std::sync::Arc;

/// The handle through which a protection's code uses one incarnation of a node. Cheap to clone for each task.
#[derive(Clone)]
pub struct Node {
    host: Host,
    machine: SimMachine,
}

impl Node {
    pub(in crate::world) fn new(machine: SimMachine) -> Self {
        Self { host: Host::new(Arc::new(machine.clone())), machine }
    }

    /// The node's id.
    pub const fn id(&self) -> NodeId {
        self.machine.node
    }

    /// The incarnation.
    pub const fn life(&self) -> Life {
        self.machine.life
    }

    /// The host on which an engine opens: the node's clocks, disk and processor.
    pub const fn host(&self) -> &Host {
        &self.host
    }

    /// Inspects the node's disk without an event, a fault or simulated time. `inspect` must not call back
    /// into the node.
    ///
    /// A node that does this before it is ready counts as having read all damage on the disk, because it may
    /// load its state this way without any read operation.
    pub fn inspect_disk<T>(&self, inspect: impl FnOnce(&Disk) -> T) -> T {
        self.shared().with(|world| {
            let disk = world.storage.disk(self.id());
            world.nodes[self.id().index()].record_inspection(disk);
            inspect(disk)
        })
    }

    /// Gives a second name to a file. [`Host`] has no such operation.
    #[doc(hidden)]
    pub async fn link(&self, from: DiskPath, to: DiskPath) -> Result<(), DiskError> {
        self.machine.submit(Request::Link { from, to }).await.map(drop)
    }

    /// Renames a directory. [`Host`] renames only files.
    #[doc(hidden)]
    pub async fn rename_directory(&self, from: DiskPath, to: DiskPath) -> Result<(), DiskError> {
        self.machine.submit(Request::RenameDirectory { from, to }).await.map(drop)
    }

    /// The world that the node belongs to.
    pub const fn shared(&self) -> &Shared {
        &self.machine.shared
    }

    /// Spawns a task, which runs until it finishes or the node crashes.
    pub fn start(&self, task: Task, future: BoxFuture<'static, ()>) {
        self.machine.start(task, future);
    }

    /// Marks the node as ready, connects it and starts its workload. `state_provider` publishes its state to
    /// invariants.
    pub fn ready(&self, state_provider: Option<StateProvider>) {
        let (node, life) = (self.id(), self.life());
        self.alive(|world| {
            let state = world.node(node);
            state.status = Status::Ready;
            state.current_step = None;
            state.state_provider = state_provider;
            // The check for leaked tasks allows those that the engine started while it opened.
            state.expected_engine_tasks = state.incarnation.engine_tasks();
            world.record(&Event::Ready { node, life });
            // The network returns the connections that open now that the node is ready.
            for connection in world.links.network.ready(node) {
                world.notify_connected(node, connection);
            }
            world.protection().ready(world, node);
            // Some planned crashes have waited for the node to become ready.
            world.faults.resume_crashes(node, &world.nodes[node.index()], &mut world.timeline);
        });
    }

    /// Reports that the engines failed to open. The process exits and restarts a little later. `reason` is in
    /// kebab case.
    #[doc(hidden)]
    pub fn open_failed(&self, reason: &'static str) {
        let (node, life) = (self.id(), self.life());
        self.alive(|world| {
            world.record(&Event::OpenFailed { node, life, reason });
            let delay_us = world.liveness.recovery.node(node).reopen_delay_us(&world.plan, world.now());
            world.crash_and_reboot(node, delay_us);
        });
    }

    /// Calls `operation` with the world, unless this incarnation has ended.
    pub fn alive<T>(&self, operation: impl FnOnce(&mut World) -> T) -> Option<T> {
        self.machine.if_alive(operation)
    }
}
