//! The faults between the replicas and their server.

use super::{Gate, with};
use crate::ledger::event::Event;
use crate::plan::check::{MAX_RUN_US, ensure, within};
use crate::plan::{Entry, Fault, FaultDescription, FaultKind, Plan, PlanError};
use crate::units::NodeId;
use crate::words::{nth, time};
use crate::world::World;
use serde::{Deserialize, Serialize};

/// Each concerns one replica, or all of them if `node` is the server.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case", deny_unknown_fields)]
pub enum GateFault {
    /// Breaks the connections, and refuses new ones.
    Outage {
        node: NodeId,
    },
    /// Lets `skip` replies pass, and breaks the connection of the next one.
    LostReply {
        node: NodeId,
        skip: u32,
    },
    SlowCalls {
        node: NodeId,
        delay_us: u64,
    },
}

impl GateFault {
    const fn node(self) -> NodeId {
        match self {
            Self::Outage { node } | Self::LostReply { node, .. } | Self::SlowCalls { node, .. } => node,
        }
    }

    fn concerns(self, replica: NodeId, server: NodeId) -> bool {
        self.node() == replica || self.node() == server
    }
}

pub fn check(plan: &Plan, fault: &Fault, entry: &Entry) -> Result<(), PlanError> {
    let subject = format_args!("fault {}", fault.id.0);
    let read: GateFault = entry.read().map_err(|error| PlanError::wrong(subject, error))?;
    ensure(read.node().index() < plan.nodes.len(), subject, format_args!("there is no {}", read.node()))?;
    match read {
        GateFault::SlowCalls { delay_us, .. } => within(subject, delay_us, 0, MAX_RUN_US),
        _ => Ok(()),
    }
}

pub fn describe(plan: &Plan, entry: &Entry) -> Option<FaultDescription> {
    let fault: GateFault = entry.read().ok()?;
    let node = fault.node();
    let replica =
        if plan.protection.server(plan) == Some(node) { "any replica".to_owned() } else { node.to_string() };
    Some(match fault {
        GateFault::Outage { .. } => {
            FaultDescription::lasting("outage", node, format!("the server is out of reach of {replica}"))
        }
        GateFault::LostReply { skip, .. } => {
            let what = format!("the {} reply to {replica} is lost", nth(u64::from(skip) + 1));
            FaultDescription::lasting("lost-reply", node, what)
        }
        GateFault::SlowCalls { delay_us, .. } => FaultDescription::lasting(
            "slow-calls",
            node,
            format!("the calls of {replica} are delayed by {}", time(delay_us)),
        ),
    })
}

pub fn begin(world: &mut World, index: usize) {
    let Fault { id, kind: FaultKind::Own(entry), .. } = &world.plan.faults[index] else {
        unreachable!("the world handles the other faults");
    };
    let id = *id;
    let fault: GateFault = entry.read().expect("the plan was checked before the run");
    world.record(&Event::FaultBegan { fault: id });
    world.set_fault_idle(id, matches!(fault, GateFault::LostReply { .. }));
    with(world, |gate| {
        gate.faults.insert(index, fault);
        if let GateFault::Outage { .. } = fault {
            let server = gate.server;
            gate.break_connections(|connection| fault.concerns(connection.replica, server));
        }
    });
}

pub fn end(world: &World, index: usize) {
    with(world, |gate| gate.faults.remove(&index));
}

/// Counts a reply to a replica, and returns whether it is lost. That ends the fault.
pub(super) fn loses_reply(world: &mut World, replica: NodeId) -> bool {
    let Some(index) = with(world, |gate| gate.count_reply(replica)) else { return false };
    world.set_fault_idle(world.plan.faults[index].id, false);
    world.end_fault(index);
    true
}

impl Gate {
    fn faults_of(&self, replica: NodeId) -> impl Iterator<Item = GateFault> {
        self.faults.values().copied().filter(move |fault| fault.concerns(replica, self.server))
    }

    pub(super) fn is_reachable(&self, replica: NodeId) -> bool {
        self.is_server_ready
            && !self.faults_of(replica).any(|fault| matches!(fault, GateFault::Outage { .. }))
    }

    pub(super) fn delay_ns(&self, replica: NodeId) -> u64 {
        let delay_us = |fault| if let GateFault::SlowCalls { delay_us, .. } = fault { delay_us } else { 0 };
        self.faults_of(replica).map(delay_us).max().unwrap_or(0) * 1_000
    }

    /// Returns the index of the fault that loses this reply.
    fn count_reply(&mut self, replica: NodeId) -> Option<usize> {
        for (index, fault) in self.faults.iter_mut().filter(|(_, fault)| fault.concerns(replica, self.server))
        {
            match fault {
                GateFault::LostReply { skip: 0, .. } => return Some(*index),
                GateFault::LostReply { skip, .. } => *skip -= 1,
                _ => {}
            }
        }
        None
    }
}
