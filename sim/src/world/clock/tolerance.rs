//! Bounds the difference between a plan's wall clocks. Generators use the bound to stay within the clock
//! tolerance, and invariants to learn whether a plan does.
//!
//! No run of the plan exceeds the bound. It is exact up to rounding if every clock fault has a start time and
//! no machine reboots with a wrong clock.

use super::{Clock, ClockChange, UNITS_PER_NS};
use crate::plan::{ClockFault, Death, Fault, FaultKind, NodePlan, When};
use crate::units::SimTime;

/// The maximum difference between any two wall clocks, in nanoseconds, regardless of when untimed faults
/// strike and machines boot. After quiescence the clocks only converge.
pub fn spread(nodes: &[NodePlan], faults: &[Fault], quiesce: SimTime) -> u128 {
    let slack: Vec<Slack> = nodes.iter().map(|node| Slack::of(node, faults, quiesce)).collect();
    let mut clocks: Vec<Clock> = nodes.iter().map(|node| Clock::new(node.clock)).collect();
    let mut widest = 0;
    // Between two changes every error is linear in time, so the spread is widest at one end.
    for simultaneous in timeline(nodes, faults, quiesce).chunk_by(|first, second| first.0 == second.0) {
        let at = simultaneous[0].0;
        widest = widest.max(max_difference(&clocks, &slack, at));
        for (_, node, change) in simultaneous {
            let _ = change(&mut clocks[*node], at);
        }
        widest = widest.max(max_difference(&clocks, &slack, at));
    }
    widest.max(max_difference(&clocks, &slack, quiesce))
}

/// The maximum possible difference between two clocks at `at`, in nanoseconds.
fn max_difference(clocks: &[Clock], slack: &[Slack], at: SimTime) -> u128 {
    let errors = || clocks.iter().map(|clock| clock.error_units(at)).zip(slack);
    let lowest = errors().map(|(error, slack)| error - slack.behind_ns * UNITS_PER_NS).min();
    let highest = errors().map(|(error, slack)| error + slack.ahead_ns * UNITS_PER_NS).max();
    let units = highest.zip(lowest).map_or(0, |(highest, lowest)| highest - lowest);
    units.unsigned_abs().div_ceil(UNITS_PER_NS.unsigned_abs())
}

/// A change to a clock: its time, the node's index, and the function that applies it.
type Change<'a> = (SimTime, usize, Box<dyn Fn(&mut Clock, SimTime) -> ClockChange + 'a>);

/// The clock changes before quiescence whose times the plan fixes, in order.
fn timeline<'a>(nodes: &[NodePlan], faults: &'a [Fault], quiesce: SimTime) -> Vec<Change<'a>> {
    let mut changes: Vec<Change<'a>> = Vec::new();
    for (node, plan) in nodes.iter().enumerate() {
        changes.push((SimTime(0), node, Box::new(|clock, at| clock.boot(at, None))));
        if plan.clock.corrected_after_us > 0 && plan.clock.wrong_at_boot_ms != 0 {
            changes.push((SimTime::from_us(plan.clock.corrected_after_us), node, Box::new(Clock::correct)));
        }
    }
    for fault in faults {
        let (When::Time { us }, FaultKind::Clock { node, fault: kind }) = (fault.at, &fault.kind) else {
            continue;
        };
        if node.index() < nodes.len() {
            let (begin, node) = (SimTime::from_us(us), node.index());
            changes.push((begin, node, Box::new(move |clock, at| clock.begin_fault(at, fault.id, *kind))));
            if let Some(until_us) = fault.until_us {
                let end = SimTime::from_us(until_us).max(begin);
                changes.push((end, node, Box::new(move |clock, at| clock.end_fault(at, fault.id))));
            }
        }
    }
    changes.retain(|(at, ..)| *at < quiesce);
    // The sort is stable, so simultaneous changes keep the plan's order.
    changes.sort_by_key(|(at, ..)| *at);
    changes
}

/// The additional error that untimed faults and reboots can give a clock.
struct Slack {
    behind_ns: i128,
    ahead_ns: i128,
}

impl Slack {
    fn of(node: &NodePlan, faults: &[Fault], quiesce: SimTime) -> Self {
        let mut slack = Self { behind_ns: 0, ahead_ns: 0 };
        let run_ns = i128::from(quiesce.0);
        let reboots = faults.iter().any(|fault| {
            matches!(&fault.kind, FaultKind::Crash { node: target, death: Death::Power, .. } if *target == node.id)
        });
        if reboots && node.clock.corrected_after_us > 0 {
            slack.add(i128::from(node.clock.wrong_at_boot_ms) * 1_000_000);
        }
        for fault in faults {
            let FaultKind::Clock { node: target, fault: kind } = &fault.kind else { continue };
            if *target != node.id {
                continue;
            }
            let timed = matches!(fault.at, When::Time { .. });
            match *kind {
                ClockFault::BehindAtBoot { by_ms } if reboots => slack.add(-i128::from(by_ms) * 1_000_000),
                ClockFault::Step { by_ms } if !timed => slack.add(i128::from(by_ms) * 1_000_000),
                // Rounded away from zero.
                ClockFault::Drift { ppm } if !timed => {
                    let ns = (run_ns * i128::from(ppm.unsigned_abs()) + 999_999) / 1_000_000;
                    slack.add(if ppm < 0 { -ns } else { ns });
                }
                ClockFault::Freeze if !timed => slack.add(-run_ns),
                _ => {}
            }
        }
        slack
    }

    fn add(&mut self, ns: i128) {
        if ns < 0 { self.behind_ns -= ns } else { self.ahead_ns += ns }
    }
}
