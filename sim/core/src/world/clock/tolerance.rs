//! Bounds the difference between a plan's wall clocks. Generators use the bound to keep a plan within the
//! clock tolerance, and invariants use it to check whether a plan is within it.
//!
//! If the plan fixes the time of a change, the change is applied to a [`Clock`], just as in a run. Faults
//! that wait for a trigger, and reboots, can happen at any time, so their worst case is added to each clock
//! as [`Slack`].
//!
//! No run of the plan exceeds the bound. It is exact up to rounding if every clock fault has a start time and
//! no machine reboots with a wrong clock.

use super::{Clock, UNITS_PER_NS};
use crate::plan::{ClockFault, Death, Fault, FaultKind, NodePlan, When};
use crate::sorted::SharedSort;
use crate::units::{FaultId, SimTime};

const NS_PER_MS: i128 = 1_000_000;
const MILLION: i128 = 1_000_000;

/// The maximum difference between any two wall clocks, in nanoseconds, regardless of when untimed faults
/// strike and machines boot. `quiesce` is when all faults end, after which the clocks only converge.
pub fn spread(nodes: &[NodePlan], faults: &[Fault], quiesce: SimTime) -> u128 {
    let slack: Vec<Slack> = nodes.iter().map(|node| Slack::for_node(node, faults, quiesce)).collect();
    let mut clocks: Vec<Clock> = nodes.iter().map(|node| Clock::new(node.clock)).collect();
    let mut widest = 0;
    // Between two changes, each clock's error is linear in time. The spread is therefore widest just before
    // or just after a change, or at `quiesce`.
    let changes = timed_changes(nodes, faults, quiesce);
    for simultaneous in changes.chunk_by(|first, second| first.at == second.at) {
        let at = simultaneous[0].at;
        widest = widest.max(max_difference(&clocks, &slack, at));
        for change in simultaneous {
            change.apply_to(&mut clocks[change.node_index]);
        }
        widest = widest.max(max_difference(&clocks, &slack, at));
    }
    widest.max(max_difference(&clocks, &slack, quiesce))
}

/// The maximum possible difference between two clocks at `at`, in nanoseconds.
fn max_difference(clocks: &[Clock], slack: &[Slack], at: SimTime) -> u128 {
    // A clock's error is its distance from true time, in units of a millionth of a nanosecond.
    let errors = || clocks.iter().map(|clock| clock.error_units(at)).zip(slack);
    let lowest = errors().map(|(error, slack)| error - slack.behind_ns * UNITS_PER_NS).min();
    let highest = errors().map(|(error, slack)| error + slack.ahead_ns * UNITS_PER_NS).max();
    let units = highest.zip(lowest).map_or(0, |(highest, lowest)| highest - lowest);
    units.unsigned_abs().div_ceil(UNITS_PER_NS.unsigned_abs())
}

/// A change to one node's clock at a known time.
struct TimedChange {
    at: SimTime,
    node_index: usize,
    kind: ChangeKind,
}

enum ChangeKind {
    FirstBoot,
    /// A clock that was wrong at boot is corrected.
    Correction,
    BeginFault(FaultId, ClockFault),
    EndFault(FaultId),
}

impl TimedChange {
    fn apply_to(&self, clock: &mut Clock) {
        // Only the new state of the clock is needed, so the description of the change is dropped.
        let _clock_change = match self.kind {
            ChangeKind::FirstBoot => clock.boot(self.at, None),
            ChangeKind::Correction => clock.correct(self.at),
            ChangeKind::BeginFault(id, fault) => clock.begin_fault(self.at, id, fault),
            ChangeKind::EndFault(id) => clock.end_fault(self.at, id),
        };
    }
}

/// The clock changes before quiescence whose times the plan fixes, in order.
fn timed_changes(nodes: &[NodePlan], faults: &[Fault], quiesce: SimTime) -> Vec<TimedChange> {
    let mut changes = Vec::new();
    for (node_index, plan) in nodes.iter().enumerate() {
        changes.push(TimedChange { at: SimTime(0), node_index, kind: ChangeKind::FirstBoot });
        if plan.clock.corrected_after_us > 0 && plan.clock.wrong_at_boot_ms != 0 {
            let at = SimTime::from_us(plan.clock.corrected_after_us);
            changes.push(TimedChange { at, node_index, kind: ChangeKind::Correction });
        }
    }
    for fault in faults {
        let When::Time { us } = fault.at else { continue };
        let FaultKind::Clock { node, fault: clock_fault } = fault.kind else { continue };
        let node_index = node.index();
        if node_index >= nodes.len() {
            continue;
        }
        let begin = SimTime::from_us(us);
        changes.push(TimedChange {
            at: begin,
            node_index,
            kind: ChangeKind::BeginFault(fault.id, clock_fault),
        });
        if let Some(until_us) = fault.until_us {
            let end = SimTime::from_us(until_us).max(begin);
            changes.push(TimedChange { at: end, node_index, kind: ChangeKind::EndFault(fault.id) });
        }
    }
    changes.retain(|change| change.at < quiesce);
    // The sort is stable, so simultaneous changes keep the plan's order.
    changes.order_by_key(|change| change.at);
    changes
}

/// The additional error that untimed faults and reboots can give a clock.
struct Slack {
    behind_ns: i128,
    ahead_ns: i128,
}

impl Slack {
    fn for_node(node: &NodePlan, faults: &[Fault], quiesce: SimTime) -> Self {
        let mut slack = Self { behind_ns: 0, ahead_ns: 0 };
        let fault_period_ns = i128::from(quiesce.0);
        // Only a power failure reboots the machine. A process crash keeps its clocks.
        let reboots = faults.iter().any(|fault| {
            matches!(&fault.kind, FaultKind::Crash { node: target, death: Death::Power, .. } if *target == node.id)
        });
        // A clock that has been corrected is wrong again after a reboot.
        if reboots && node.clock.corrected_after_us > 0 {
            slack.add(i128::from(node.clock.wrong_at_boot_ms) * NS_PER_MS);
        }
        for fault in faults {
            let FaultKind::Clock { node: target, fault: kind } = &fault.kind else { continue };
            if *target != node.id {
                continue;
            }
            let timed = matches!(fault.at, When::Time { .. });
            match *kind {
                ClockFault::BehindAtBoot { by_ms } if reboots => slack.add(-i128::from(by_ms) * NS_PER_MS),
                ClockFault::Step { by_ms } if !timed => slack.add(i128::from(by_ms) * NS_PER_MS),
                // At worst it drifts for the whole fault period. The result is rounded away from zero.
                ClockFault::Drift { ppm } if !timed => {
                    let ns = (fault_period_ns * i128::from(ppm.unsigned_abs()) + MILLION - 1) / MILLION;
                    slack.add(if ppm < 0 { -ns } else { ns });
                }
                ClockFault::Freeze if !timed => slack.add(-fault_period_ns),
                _ => {}
            }
        }
        slack
    }

    /// Adds a possible error: ahead if `ns` is positive, and behind if it is negative.
    fn add(&mut self, ns: i128) {
        if ns < 0 { self.behind_ns -= ns } else { self.ahead_ns += ns }
    }
}
