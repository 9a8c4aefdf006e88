//! The scenario keys of an external program, and the settings that cannot work with one.
//!
//! The *gate* is the proxy between the replicas and their shared server, which injects faults into their
//! calls. *Tracing* means running the program under strace, so that its file operations reach the simulated
//! disk.

use super::ExternalProgram;
use super::gate::faults;
use crate::plan::check::{ensure, ensure_in_range};
use crate::plan::crash_model::Point;
use crate::plan::generator::clocks::TOLERANCE_MS;
use crate::plan::scenario::WAIT_US;
use crate::plan::{Death, DiskFault, Draft, FaultKind, Key, Plan, PlanError, Scenario, When};
use crate::program::Act;
use crate::program::plan_fields::PlanFields;
use serde::Deserialize;

crate::section! {
    /// The external program.
    EXEC Exec exec {
        /// Number of each sender's latest accepted packets that are replayed to a node after it restarts from a timed crash, and again when the faults end.
        recent_replays = 4, 0..=1_000;
        /// Largest difference between two clocks that the program must tolerate, in milliseconds.
        clock_tolerance_ms = 5_000, TOLERANCE_MS;
        /// A number that the program receives in its `open` request, such as a window size for `groundhog size` to vary.
        parameter = 0, 0..=(1 << 53) - 1;
    }
}

crate::section! {
    /// The simulated time that an external program takes.
    TIMING Timing exec {
        /// The program's own CPU time for each send and packet request, in microseconds. Its real CPU time is not measured.
        cpu_us = 0, WAIT_US;
        /// With 1, the file operations of a boot take simulated time. With 0, the load and the faults wait until the node is ready.
        timed_boots = 0, 0..=1;
    }
}

/// The keys of `[exec]` that a node reads from its plan.
#[derive(Deserialize)]
pub struct Config {
    pub parameter: u64,
    #[serde(default)]
    pub cpu_us: u64,
}

/// Each node needs two processes and five descriptors, in every parallel run.
const MAX_NODES: usize = 32;

/// The reasons for rejecting a setting, as error messages give them.
const NO_ERRORS: &str =
    "disk errors cannot be injected into an external program, which has already seen each call succeed";
const NO_CASE_FOLDING: &str = "an external program sees the case sensitivity of the real file system";
const NEEDS_TRACE: &str = "--no-trace supports only process crashes between requests";

/// Keys that must be 0, each group with its reason.
const UNSUPPORTED: &[(&[&str], &str)] = &[
    (
        &[
            "disks.errors",
            "disks.failed_directory_flushes",
            "disks.failed_flushes",
            "disks.failing_batches",
            "disks.lost_markers",
            "disks.no_space",
            "disks.read_only",
            "disks.stuck",
            "machines.disk_capacity_bytes",
            "machines.evict_failed_pages",
        ],
        NO_ERRORS,
    ),
    (&["machines.disk_ignores_case_per_mille"], NO_CASE_FOLDING),
    (&["crashes.in_commit"], "an external program reports no commit steps; use crashes.at_operation"),
];

/// Keys that must be 0 without tracing, because the simulated disk is not used.
const TRACED_ONLY: &[&str] = &[
    "crashes.at_operation",
    "crashes.power_per_mille",
    "disks.misdirected",
    "disks.slow",
    "disks.write_backs",
    "machines.garbage_appends",
    "stores.bit_rot",
    "stores.lying_flushes",
    "stores.put_backs",
];

/// Whether the program runs under strace. This is also true if no external program has been registered.
pub fn is_traced() -> bool {
    ExternalProgram::installed().is_none_or(|program| program.is_traced)
}

pub fn has_server() -> bool {
    ExternalProgram::installed().is_some_and(ExternalProgram::has_server)
}

/// Samples a key that has one value per plan. Every call returns the same value.
pub fn sample<T: TryFrom<i64>>(draft: &Draft, key: &Key) -> T {
    // Each call starts the key's own seeded random stream from the beginning.
    let mut random_stream = draft.dice(key.path, 0);
    draft.roll(key, &mut random_stream)
}

/// Whether the key is above 0 for some seed.
pub fn can_be_positive(scenario: &Scenario, key: &Key) -> bool {
    let distribution = scenario.draw(key);
    let (_, greatest) = distribution.bounds();
    greatest > 0
}

/// Finds a key that is enabled although it cannot work. Returns its path and the reason.
pub fn conflict(scenario: &Scenario) -> Option<(&'static str, String)> {
    let mut enabled = scenario.protection.vocabulary().keys().filter(|key| can_be_positive(scenario, key));
    enabled.find_map(|key| {
        let reason = match UNSUPPORTED.iter().find(|(paths, _)| paths.contains(&key.path)) {
            Some((_, reason)) => reason,
            None if !is_traced() && TRACED_ONLY.contains(&key.path) => NEEDS_TRACE,
            None => return None,
        };
        Some((key.path, format!("must be 0: {reason}")))
    })
}

/// Checks the server's node and the faults of its gate. Returns the plan without those faults, or `None` if
/// it has no server.
pub fn check_server(plan: &Plan) -> Result<Option<Plan>, PlanError> {
    // `own` holds the fields that a protection adds to a plan.
    let PlanFields { server, call_latency_us, .. } =
        plan.own.read().map_err(|error| PlanError::wrong("plan", error))?;
    let Some(server) = server else {
        ensure(!has_server(), "server", "this plan has no server; remove --server")?;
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
    let mut without_gate_faults = plan.clone();
    without_gate_faults.faults.clear();
    for fault in &plan.faults {
        match &fault.kind {
            // The only faults that `exec` defines itself are those of the gate.
            FaultKind::Own(entry) => faults::check(plan, fault, entry)?,
            _ => without_gate_faults.faults.push(fault.clone()),
        }
    }
    Ok(Some(without_gate_faults))
}

/// Applies the restrictions of [`conflict`] to a plan, which may have been edited, and limits its number of
/// nodes.
pub fn check(plan: &Plan) -> Result<(), PlanError> {
    use DiskFault::{FlippedBit, LyingFlush, MisdirectedWrite, Slow, Stuck, WriteBack};
    ensure(
        plan.nodes.len() <= MAX_NODES,
        "nodes",
        format_args!("an external program can have at most {MAX_NODES}"),
    )?;
    ensure(plan.profile.disk_capacity_bytes == 0, "disk_capacity_bytes", NO_ERRORS)?;
    ensure(!plan.profile.disk_ignores_case, "disk_ignores_case", NO_CASE_FOLDING)?;
    for fault in &plan.faults {
        let subject = format_args!("fault {}", fault.id.0);
        if let FaultKind::Disk { fault, .. } = fault.kind {
            let lets_call_succeed = matches!(
                fault,
                FlippedBit | LyingFlush | MisdirectedWrite | Slow { .. } | Stuck { fails: false } | WriteBack
            );
            ensure(lets_call_succeed, subject, NO_ERRORS)?;
        }
        let is_disk_or_power_fault =
            matches!(fault.kind, FaultKind::Disk { .. } | FaultKind::Crash { death: Death::Power, .. });
        let is_triggered_by_operation = || {
            plan.trigger(fault)
                .is_some_and(|trigger| matches!(trigger.on, Point::Operation(_) | Point::OperationKind(_)))
        };
        let uses_disk = is_disk_or_power_fault
            || matches!(fault.at, When::Operation { .. })
            || is_triggered_by_operation();
        ensure(is_traced() || !uses_disk, subject, NEEDS_TRACE)?;
    }
    // `PutBack` restores a disk from an earlier copy.
    let restores_disk = || plan.actions.iter().any(|action| matches!(action.act.read(), Ok(Act::PutBack(_))));
    ensure(is_traced() || !restores_disk(), "put-back", NEEDS_TRACE)
}
