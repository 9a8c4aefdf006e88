//! The faults between the replicas and their server: outages, lost replies and slow calls.
//!
//! A plan stores each [`GateFault`] as JSON in a `FaultKind::Own`. The world calls [`begin`] and [`end`], and
//! in between the [`Gate`] consults the fault for every connection, call and reply.

use super::{ConnectionId, Gate, with_gate};
use crate::command::ExternalProgram;
use crate::command::settings::{has_server, server_count};
use groundhog_core::ledger::event::Event;
use groundhog_core::plan::check::{MAX_RUN_US, ensure, ensure_in_range};
use groundhog_core::plan::script::{EntryKind, Role};
use groundhog_core::plan::{Entry, Fault, FaultDescription, FaultKind, Plan, PlanError, is_default};
use groundhog_core::program::drills;
use groundhog_core::program::drills::{CurrentStall, StallManner};
use groundhog_core::units::NodeId;
use groundhog_core::words::{nth, time};
use groundhog_core::world::World;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::fmt::Display;
use std::sync::LazyLock;

/// A fault between one server and the replica `node`, or all replicas if `node` is the server's node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "kind", rename_all = "kebab-case", deny_unknown_fields)]
pub enum GateFault {
    /// Breaks the connections of a replica to its server, and refuses new ones. At the node `server`, it strikes
    /// all replicas.
    Outage {
        /// The replica.
        node: NodeId,
        /// Which `--server`, from 0.
        #[serde(default, skip_serializing_if = "is_default")]
        server_index: usize,
    },
    /// Lets `skip` replies of the server pass, and breaks the connection of the next one.
    LostReply {
        /// The replica.
        node: NodeId,
        /// The number of replies that pass first.
        #[schemars(extend("default" = 0))]
        skip: u32,
        /// If this is set, replies count only once a call has begun with this text, as the timeline shows it.
        #[serde(default, skip_serializing_if = "is_default")]
        #[schemars(skip)]
        from_call: Option<String>,
        /// Which `--server`, from 0.
        #[serde(default, skip_serializing_if = "is_default")]
        server_index: usize,
    },
    /// Adds `delay_us` to the latency of each call to the server.
    SlowCalls {
        /// The replica.
        node: NodeId,
        /// The extra latency.
        #[schemars(extend("default" = 3_000))]
        delay_us: u64,
        /// Which `--server`, from 0.
        #[serde(default, skip_serializing_if = "is_default")]
        server_index: usize,
    },
}

/// These faults as entries of a script.
pub static ENTRY_KINDS: LazyLock<Vec<EntryKind>> = LazyLock::new(|| {
    EntryKind::faults::<GateFault>(|example| {
        let name = example.common().kind.clone();
        (name, Role::Fault { lasts: true })
    })
});

impl GateFault {
    const fn node(&self) -> NodeId {
        match *self {
            Self::Outage { node, .. } | Self::LostReply { node, .. } | Self::SlowCalls { node, .. } => node,
        }
    }

    const fn server_index(&self) -> usize {
        match *self {
            Self::Outage { server_index, .. }
            | Self::LostReply { server_index, .. }
            | Self::SlowCalls { server_index, .. } => server_index,
        }
    }

    fn affects(&self, replica: NodeId, server_index: usize, server_node: NodeId) -> bool {
        self.server_index() == server_index && [replica, server_node].contains(&self.node())
    }
}

/// Fails if a fault or a stall names a server that was not given.
pub fn check_server_index(subject: impl Display, index: usize) -> Result<(), PlanError> {
    let number = (index as u64).saturating_add(1);
    ensure(index < server_count(), subject, format_args!("it needs a {} --server", nth(number)))
}

/// Validates a fault of a plan. `entry` is its JSON.
pub fn check(plan: &Plan, fault: &Fault, entry: &Entry) -> Result<(), PlanError> {
    let subject = format_args!("fault {}", fault.id.0);
    let gate_fault: GateFault = entry.read().map_err(|error| PlanError::wrong(subject, error))?;
    ensure(
        gate_fault.node().index() < plan.nodes.len(),
        subject,
        format_args!("there is no {}", gate_fault.node()),
    )?;
    check_server_index(subject, gate_fault.server_index())?;
    match gate_fault {
        GateFault::SlowCalls { delay_us, .. } => ensure_in_range(subject, delay_us, 0, MAX_RUN_US),
        _ => Ok(()),
    }
}

/// Describes a fault for reports. Returns `None` if `entry` is not a gate fault.
pub fn describe(plan: &Plan, entry: &Entry) -> Option<FaultDescription> {
    let fault: GateFault = entry.read().ok()?;
    let node = fault.node();
    let replica =
        if plan.protection.server(plan) == Some(node) { "any replica".to_owned() } else { node.to_string() };
    let server = ExternalProgram::describe_server(fault.server_index());
    // The only server goes without saying.
    let mention = |preposition: &str| {
        ExternalProgram::server_name(fault.server_index())
            .map(|name| format!(" {preposition} {name}"))
            .unwrap_or_default()
    };
    Some(match fault {
        GateFault::Outage { .. } => {
            FaultDescription::lasting("outage", node, format!("{server} is out of reach of {replica}"))
        }
        GateFault::LostReply { skip, ref from_call, .. } => {
            let nth = nth(u64::from(skip) + 1);
            let description = match from_call {
                Some(call) => format!("the {nth} reply to {replica} after its call `{call}` is lost"),
                None => format!("the {nth} reply{} to {replica} is lost", mention("of")),
            };
            FaultDescription::lasting("lost-reply", node, description)
        }
        GateFault::SlowCalls { delay_us, .. } => FaultDescription::lasting(
            "slow-calls",
            node,
            format!("the calls of {replica}{} are delayed by {}", mention("to"), time(delay_us)),
        ),
    })
}

/// Activates the fault at this index of the plan.
pub fn begin(world: &mut World, index: usize) {
    let Fault { id, kind: FaultKind::Own(entry), .. } = &world.plan.faults[index] else {
        unreachable!("the world handles the other faults");
    };
    let id = *id;
    let fault: GateFault = entry.read().expect("the plan was checked before the run");
    world.record(&Event::FaultBegan { fault: id });
    // A fault without effect is left out of the outcome. `LostReply` has none until a reply is really lost.
    let is_without_effect = matches!(fault, GateFault::LostReply { .. });
    world.faults.set_without_effect(id, is_without_effect);
    with_gate(world, |gate| {
        gate.faults.insert(index, fault.clone());
        if let GateFault::Outage { .. } = fault {
            let server = gate.server;
            gate.break_connections(|connection| {
                fault.affects(connection.replica, connection.server_index, server)
            });
        }
    });
}

/// Deactivates the fault at this index of the plan.
pub fn end(world: &World, index: usize) {
    with_gate(world, |gate| gate.faults.remove(&index));
}

/// Begins or ends a stall if a drill has just done so.
pub fn update_stall(world: &World) {
    if !has_server() {
        return;
    }
    let stall = drills::current_stall(world);
    with_gate(world, |gate| {
        let previous = std::mem::replace(&mut gate.stall, stall);
        // An outage breaks the connections at once. Silence does so at its end, because they have lost bytes.
        if let (None, Some(stall @ CurrentStall { manner: StallManner::Outage, .. }))
        | (Some(stall @ CurrentStall { manner: StallManner::Silence, .. }), None) = (previous, stall)
        {
            gate.break_connections(|connection| {
                connection.replica == stall.replica && connection.server_index == stall.server_index
            });
        }
    });
}

/// Counts a reply to a replica, and returns whether it is lost. A lost-reply fault ends as soon as it has
/// lost one reply.
pub(super) fn loses_reply(world: &mut World, connection: ConnectionId) -> bool {
    let Some(index) = with_gate(world, |gate| gate.count_reply(connection)) else { return false };
    // The fault has now had an effect, so it belongs in the outcome.
    world.faults.set_without_effect(world.plan.faults[index].id, false);
    world.end_fault(index);
    true
}

impl Gate {
    fn faults_affecting(&self, replica: NodeId, server_index: usize) -> impl Iterator<Item = &GateFault> {
        self.faults.values().filter(move |fault| fault.affects(replica, server_index, self.server))
    }

    pub(super) fn stall_of(&self, replica: NodeId, server_index: usize) -> Option<StallManner> {
        self.stall
            .filter(|stall| stall.replica == replica && stall.server_index == server_index)
            .map(|stall| stall.manner)
    }

    pub(super) fn is_reachable(&self, replica: NodeId, server_index: usize) -> bool {
        self.is_server_ready
            && self.stall_of(replica, server_index) != Some(StallManner::Outage)
            && !self
                .faults_affecting(replica, server_index)
                .any(|fault| matches!(fault, GateFault::Outage { .. }))
    }

    /// The extra latency of a replica's calls: the longest delay of its active faults.
    pub(super) fn delay_ns(&self, replica: NodeId, server_index: usize) -> u64 {
        let delay_us =
            |fault: &GateFault| if let GateFault::SlowCalls { delay_us, .. } = *fault { delay_us } else { 0 };
        self.faults_affecting(replica, server_index).map(delay_us).max().unwrap_or(0) * 1_000
    }

    /// Starts the lost-reply faults that wait for a call with this text.
    pub(super) fn record_call(
        &mut self,
        ConnectionId { replica, server_index, .. }: ConnectionId,
        text: &str,
    ) {
        for fault in
            self.faults.values_mut().filter(|fault| fault.affects(replica, server_index, self.server))
        {
            if let GateFault::LostReply { from_call, .. } = fault {
                from_call.take_if(|start| text.starts_with(start.as_str()));
            }
        }
    }

    /// Counts a reply against the `skip` of each lost-reply fault. Returns the index of the first fault that
    /// has none left, which loses this reply.
    fn count_reply(&mut self, ConnectionId { replica, server_index, .. }: ConnectionId) -> Option<usize> {
        for (index, fault) in
            self.faults.iter_mut().filter(|(_, fault)| fault.affects(replica, server_index, self.server))
        {
            match fault {
                GateFault::LostReply { from_call: Some(_), .. } => {}
                GateFault::LostReply { skip: 0, .. } => return Some(*index),
                GateFault::LostReply { skip, .. } => *skip -= 1,
                _ => {}
            }
        }
        None
    }
}
