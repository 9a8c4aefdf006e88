//! Rejects the scenario keys and the plans that cannot work with an external program.
//!
//! Some faults never work, such as a read-only disk. Others need tracing, because the simulated disk is not used
//! without it. The faults of the gate need `--server`.

use super::disk_errors::failed_operation;
use crate::command::settings::{can_be_positive, has_server, is_traced};
use crate::gate::faults;
use crate::work::WorkFault;
use groundhog_core::plan::check::{MAX_RUN_US, ensure, ensure_in_range};
use groundhog_core::plan::crash_model::Point;
use groundhog_core::plan::keys::properties::{ExecSupport, NO_CASE_FOLDING, NO_DISK_ERRORS};
use groundhog_core::plan::scenario::WAIT_US;
use groundhog_core::plan::{Death, DiskFault, Fault, FaultKind, Plan, PlanError, Scenario, When};
use groundhog_core::program::Act;
use groundhog_core::program::plan_fields::PlanFields;

/// Each node needs two processes and five descriptors, in every parallel run.
const MAX_NODES: usize = 32;

const NEEDS_TRACE: &str = "--no-trace supports only process crashes between requests";

/// Finds a key that is enabled although it cannot work. Returns its path and the reason.
pub fn conflict(scenario: &Scenario) -> Option<(&'static str, String)> {
    let mut enabled = scenario.protection.vocabulary().keys().filter(|key| can_be_positive(scenario, key));
    enabled.find_map(|key| {
        let reason = match key.exec {
            ExecSupport::Never(reason) => reason,
            ExecSupport::IfTraced if !is_traced() => NEEDS_TRACE,
            ExecSupport::IfTraced | ExecSupport::Always => return None,
        };
        Some((key.path, format!("must be 0: {reason}")))
    })
}

/// Checks the faults that strike background work, and returns the plan without them.
pub fn check_work_faults(plan: &Plan) -> Result<Plan, PlanError> {
    let mut remaining = Plan { faults: Vec::new(), ..plan.clone() };
    for fault in &plan.faults {
        let subject = format_args!("fault {}", fault.id.0);
        match &fault.kind {
            FaultKind::Own(entry) if WorkFault::is_named_by(entry) => {
                ensure(is_traced(), subject, NEEDS_TRACE)?;
                match entry.read().map_err(|error| PlanError::wrong(subject, error))? {
                    WorkFault::Crash { down_us, .. } => ensure_in_range(subject, down_us, 0, MAX_RUN_US)?,
                    WorkFault::LostReply { .. } => ensure(has_server(), subject, "it needs --server")?,
                }
            }
            _ => remaining.faults.push(fault.clone()),
        }
    }
    Ok(remaining)
}

/// Checks the server's node and the faults of its gate. Returns `None` if the plan has no server.
/// Otherwise returns the plan without those faults, because the inner protection checks it next and does not
/// know them.
pub fn check_server(plan: &Plan) -> Result<Option<Plan>, PlanError> {
    let PlanFields { server, call_latency_us, .. } =
        plan.own.read().map_err(|error| PlanError::wrong("plan", error))?;
    let Some(server) = server else {
        ensure(!has_server(), "server", "this plan has no server; remove --server")?;
        for fault in &plan.faults {
            let is_at_gate =
                matches!(&fault.kind, FaultKind::Own(entry) if entry.read::<faults::GateFault>().is_ok());
            ensure(!is_at_gate, format_args!("fault {}", fault.id.0), "it needs --server")?;
        }
        return Ok(None);
    };
    ensure(has_server(), "server", "this plan has a server; add --server COMMAND")?;
    ensure(server.index() < plan.nodes.len(), "server", format_args!("there is no {server}"))?;
    let is_linked = plan.links.iter().any(|link| link.a == server || link.b == server);
    ensure(
        !is_linked,
        "server",
        format_args!("{server} must have no links, because it exchanges no packets"),
    )?;
    ensure_in_range("call_latency_us", call_latency_us, 0, WAIT_US.end().unsigned_abs())?;
    for action in &plan.actions {
        if let Ok(Act::Stall { server_index, .. }) = action.act.read() {
            faults::check_server_index(format_args!("action {}", action.id.0), server_index)?;
        }
    }
    let mut without_gate_faults = Plan { faults: Vec::new(), ..plan.clone() };
    for fault in &plan.faults {
        match &fault.kind {
            FaultKind::Own(entry) => faults::check(plan, fault, entry)?,
            _ => without_gate_faults.faults.push(fault.clone()),
        }
    }
    Ok(Some(without_gate_faults))
}

/// Applies the restrictions of [`conflict`] to a plan, which may have been edited, and limits its number of
/// nodes.
pub fn check(plan: &Plan) -> Result<(), PlanError> {
    ensure(
        plan.nodes.len() <= MAX_NODES,
        "nodes",
        format_args!("an external program can have at most {MAX_NODES}"),
    )?;
    ensure(plan.profile.disk_capacity_bytes == 0, "disk_capacity_bytes", NO_DISK_ERRORS)?;
    ensure(!plan.profile.disk_ignores_case, "disk_ignores_case", NO_CASE_FOLDING)?;
    for fault in &plan.faults {
        let subject = format_args!("fault {}", fault.id.0);
        if let FaultKind::Disk { node, fault: disk_fault, operations, .. } = &fault.kind
            && !lets_call_succeed(disk_fault)
        {
            let Some(operation) = failed_operation(*disk_fault) else {
                return Err(PlanError::wrong(subject.to_string(), NO_DISK_ERRORS));
            };
            let problem = "only the writes and flushes of an external program can fail";
            ensure(operations.iter().all(|listed| *listed == operation), subject, problem)?;
            ensure(
                plan.protection.server(plan) != Some(*node),
                subject,
                "a shared server gets no disk errors",
            )?;
        }
        ensure(is_traced() || !uses_disk(plan, fault), subject, NEEDS_TRACE)?;
    }
    let restores_disk = || plan.actions.iter().any(|action| matches!(action.act.read(), Ok(Act::PutBack(_))));
    ensure(is_traced() || !restores_disk(), "put-back", NEEDS_TRACE)
}

/// Whether the file operation that the fault hits still succeeds.
const fn lets_call_succeed(fault: &DiskFault) -> bool {
    use DiskFault::{FlippedBit, LyingFlush, MisdirectedWrite, Slow, Stuck, WriteBack};
    matches!(
        fault,
        FlippedBit | LyingFlush | MisdirectedWrite | Slow { .. } | Stuck { fails: false } | WriteBack
    )
}

/// Whether the fault affects the simulated disk, or is timed by one of its operations.
fn uses_disk(plan: &Plan, fault: &Fault) -> bool {
    let affects_disk =
        matches!(fault.kind, FaultKind::Disk { .. } | FaultKind::Crash { death: Death::Power, .. });
    affects_disk
        || matches!(fault.at, When::Operation { .. })
        || plan
            .trigger(fault)
            .is_some_and(|trigger| matches!(trigger.on, Point::Operation(_) | Point::OperationKind(_)))
}
