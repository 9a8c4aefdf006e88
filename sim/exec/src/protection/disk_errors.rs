//! Adapts the disk errors of a plan to an external program, whose writes and flushes are all that can fail.

use crate::command::settings::{can_be_positive, has_crashes, sample};
use groundhog_core::plan::keys::DISKS;
use groundhog_core::plan::keys::program::EXEC;
use groundhog_core::plan::{Action, Dice, DiskFault, DiskOperation, Draft, Draw, FaultKind, Key, When};
use groundhog_core::program::plan_fields::PlanFields;
use groundhog_core::program::{Act, Burst, add_action};
use groundhog_core::units::NodeId;

/// A burst has few messages, so a fault that lets more calls pass would often strike none.
const MAX_SKIPPED: u32 = 2;

/// The share of errors after which a packet is sent. Its flush can also save what the error has lost, and hide that.
const FOLLOWED_PER_MILLE: u64 = 500;

/// The time that this packet gets before the restart.
const PACKET_US: u64 = 50_000;

/// The operation that a fault fails in an external program. `None` if it fails none, or cannot be injected.
pub const fn failed_operation(fault: DiskFault) -> Option<DiskOperation> {
    match fault {
        DiskFault::Error | DiskFault::NoSpace => Some(DiskOperation::Write),
        DiskFault::FailedFlush => Some(DiskOperation::Flush),
        DiskFault::FailedDirectoryFlush { read_only: false } => Some(DiskOperation::FlushDirectory),
        _ => None,
    }
}

/// Applies `exec.disk_errors`. Call this before the faults are sampled.
///
/// Many correct programs trust what they read after a restart, and so fail if a failed flush drops its pages. That
/// happens only if the scenario asks for such flushes itself.
pub fn add_defaults(draft: &mut Draft) {
    let is_set = |key: &Key| can_be_positive(&draft.scenario, key);
    let is_scripted =
        ["failed-flush", "failed-directory-flush"].iter().any(|kind| draft.script.source.has_kind(kind));
    let drops_failed_pages =
        is_scripted || is_set(&DISKS.failed_flushes) || is_set(&DISKS.failed_directory_flushes);
    // Each error brings a crash, which a scenario without crashes must not get.
    if has_crashes(&draft.scenario) && sample::<u8>(draft, &EXEC.disk_errors) == 1 {
        let mut defaults = vec![(&DISKS.errors, 4), (&DISKS.no_space, 6)];
        if !drops_failed_pages {
            defaults.push((&DISKS.failed_flushes, 4));
        }
        for (key, one_in) in defaults {
            let counts = (1..=one_in).map(|number| (i64::from(number == one_in), 1)).collect();
            draft.scenario.draws.entry(key.path).or_insert(Draw::OneOf(counts));
        }
    }
    draft.own.change(|fields: &mut PlanFields| fields.drops_failed_pages = drops_failed_pages);
}

/// Aims each error at a program's calls, and restarts its node when the fault ends. The restart shows what the
/// program has only remembered, and lets one recover that stops working after an error. A packet before the
/// restart shows whether it has stopped.
pub fn adapt(draft: &mut Draft) {
    for index in 0..draft.faults.len() {
        let FaultKind::Disk { mut node, fault, skip, count, .. } = draft.faults[index].kind else { continue };
        let Some(operation) = failed_operation(fault) else { continue };
        let mut dice = draft.dice("exec-disk-error", index as u64);
        while draft.server == Some(node) {
            node = draft.other_than(node, &mut dice);
        }
        let route = if draft.steady.is_none() { move_to_burst(draft, index, &mut dice) } else { None };
        node = route.map_or(node, |(_, receiver)| receiver);
        let skip = skip % (MAX_SKIPPED + 1);
        draft.faults[index].kind = FaultKind::Disk { node, fault, operations: vec![operation], skip, count };
        // Steady traffic measures the faults that were asked for, and no others.
        if let Some(mut until_us) = draft.faults[index].until_us.filter(|_| draft.steady.is_none()) {
            if let Some((sender, to)) = route
                && until_us + PACKET_US <= draft.chaos_us
                && draft.dice("exec-packet-after-error", index as u64).per_mille(FOLLOWED_PER_MILLE)
            {
                add_action(draft, until_us, sender, &Act::Send(Burst::new(to, 1, 0, 16)));
                until_us += PACKET_US;
            }
            let death = draft.sample_crash_kind(&mut dice);
            draft.add_crash(When::Time { us: until_us.saturating_sub(1) }, node, death, &mut dice);
        }
    }
}

/// Starts a fault with a random burst, because a program uses its disk only for a request. Returns the burst's
/// sender and receiver.
fn move_to_burst(draft: &mut Draft, index: usize, dice: &mut Dice) -> Option<(NodeId, NodeId)> {
    let is_burst = |action: &&Action| action.at_us < draft.chaos_us && action.act.common().count > 0;
    let bursts = Vec::from_iter(draft.actions.iter().filter(is_burst));
    let burst = dice.pick(&bursts)?;
    let from_us = burst.at_us;
    let route = (burst.node, burst.act.common().to.expect("a burst has a receiver"));
    let fault = &mut draft.faults[index];
    let When::Time { us: earlier_from_us } = fault.at else { return None };
    fault.until_us = Some((from_us + fault.until_us? - earlier_from_us).min(draft.chaos_us));
    fault.at = When::Time { us: from_us };
    Some(route)
}
