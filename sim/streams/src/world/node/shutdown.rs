//! Shuts a node down cleanly: stops its tasks, which drops the engine, and exits once the engine is idle.
//!
//! The world treats the node as running until it exits, so frames that arrive meanwhile are lost then.

use crate::OwnFault;
use crate::world::prelude::*;
use futures_util::FutureExt;
use futures_util::future::{AbortHandle, abortable};
use groundhog_core::ledger::actor::Task;
use groundhog_core::plan::Death;
use groundhog_core::world;
use std::time::Duration;

/// How often a node that is shutting down checks whether its engine has finished.
const CHECK_EVERY: Duration = Duration::from_millis(1);

/// The tasks of one boot that hold the engine.
pub(super) struct Tasks {
    machine: world::Node,
    handles: Vec<AbortHandle>,
}

impl Tasks {
    pub(super) const fn new(machine: world::Node) -> Self {
        Self { machine, handles: Vec::new() }
    }

    pub(super) fn start(&mut self, task: Task, future: impl Future<Output = ()> + Send + 'static) {
        let (future, handle) = abortable(future);
        self.handles.push(handle);
        self.machine.start(task, Box::pin(future.map(drop)));
    }

    /// Stops the tasks and ends the boot. The caller must no longer hold the engine.
    pub(super) async fn shut_down(self) {
        self.handles.iter().for_each(AbortHandle::abort);
        let node = self.machine.id();
        loop {
            self.machine.host().sleep(CHECK_EVERY).await;
            if self.machine.alive(|world| world.idle_nodes().contains(&node)) == Some(true) {
                break;
            }
        }
        self.machine.alive(|world| StreamsWorld(world).exit_cleanly(node));
    }
}

impl StreamsWorld<'_> {
    /// Asks a ready node to shut down. Returns whether it does, so that the fault needs a scheduled end.
    pub(in crate::world) fn begin_shutdown(&mut self, index: usize, node: NodeId) -> bool {
        if !self.is_ready(node) || self.volatile(node).shutdown.is_some() {
            let fault = self.plan.faults[index].id;
            self.faults.ineffective.faults.insert(fault);
            self.end_fault(index);
            return false;
        }
        self.delay_until_crash(node);
        let fault = self.plan.faults[index].id;
        self.record_cause(fault, |causes, by| causes.node_mut(node).stopping = Some(by));
        let volatile = self.volatile(node);
        volatile.shutdown = Some(index);
        // The boot's main task waits on this queue.
        volatile.new_lanes.wake();
        true
    }

    /// Kills the node if it is still shutting down.
    pub(in crate::world) fn end_shutdown(&mut self, index: usize, node: NodeId) {
        if self.volatile(node).shutdown == Some(index) {
            self.crash_without_downtime(node);
        }
    }

    fn exit_cleanly(&mut self, node: NodeId) {
        let index = self.volatile(node).shutdown.expect("the node is shutting down");
        let plan = &self.streams().plan;
        let OwnFault::Shutdown { stopped_us, .. } = plan.own_faults[&plan.faults[index].id] else {
            unreachable!("the fault is a shutdown");
        };
        self.audit_closed_engine(node, "has shut down");
        self.end_fault_at_boot(node, Some(index));
        self.crash_for_fault(index, node, Death::Process, stopped_us);
    }
}
