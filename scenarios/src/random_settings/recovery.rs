//! Aims a further fault at the recovery from a failed disk call, such as the clean-up after a batch or the retry on a
//! full disk.
//!
//! That code runs for a few operations, which a fault at a random time hardly ever meets. So a run lists its disk calls,
//! and its repeat gets a fault at one of those that followed a failure. The result is an ordinary plan.

use groundhog_core::ledger::event::Event;
use groundhog_core::plan::{Death, Dice, DiskFault, DiskOperation, Fault, FaultKind, Phase, Plan, When};
use groundhog_core::units::{FaultId, Life, NodeId};
use groundhog_engine::host::disk::DiskErrorKind;
use std::collections::BTreeSet;

/// The most faults that are added to one plan. Each strikes the recovery from the one before.
pub const MAX_ADDED_FAULTS: u64 = 3;

/// The lengths of a recovery, in calls. The longest has room for the retry of a batch with several records.
const RECOVERY_CALLS: [usize; 3] = [4, 16, 64];

const CRASH_PER_MILLE: u64 = 300;

/// The share of the errors that are a full disk, if the operation needs space.
const NO_SPACE_PER_MILLE: u64 = 350;

const DOWN_US: u64 = 20_000;

/// A call's position in the run. Calls are ordered by it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct CallId {
    node: NodeId,
    life: Life,
    number: u64,
}

/// The disk calls of a run that a fault can strike.
#[derive(Default)]
pub struct DiskCalls {
    all: BTreeSet<(CallId, DiskOperation)>,
    failed: Vec<CallId>,
    have_faults_ended: bool,
}

/// Whether a disk call can fail in this plan.
pub fn may_fail_calls(plan: &Plan) -> bool {
    plan.profile.disk_capacity_bytes > 0
        || plan.faults.iter().any(|fault| matches!(fault.kind, FaultKind::Disk { .. }))
}

impl DiskCalls {
    pub fn follow(&mut self, event: &Event<'_>) {
        match *event {
            Event::Quiesced => self.have_faults_ended = true,
            Event::DiskAnswered { node, life, number, operation, error, injected, .. }
                if !self.have_faults_ended =>
            {
                let call = CallId { node, life, number };
                self.all.insert((call, operation));
                if error.is_some_and(|kind| injected || kind == DiskErrorKind::NoSpace) {
                    self.failed.push(call);
                }
            }
            _ => {}
        }
    }

    pub fn pick_failure(&self, dice: &mut Dice) -> Option<CallId> {
        dice.pick(&self.failed).copied()
    }

    /// Adds a fault to `plan` at one of the calls that follow `failure`, also in a later boot, and returns that call.
    pub fn strike_after(&self, failure: CallId, plan: &mut Plan, dice: &mut Dice) -> Option<CallId> {
        let length = *dice.pick(&RECOVERY_CALLS)?;
        let later = self.all.iter().filter(|(call, _)| *call > failure && call.node == failure.node);
        let mut recovery = Vec::from_iter(later.take(length).copied());
        // Each kind of operation is equally likely, or the many writes would hide the one flush of the directory.
        let kinds = Vec::from_iter(BTreeSet::from_iter(recovery.iter().map(|(_, operation)| *operation)));
        let kind = *dice.pick(&kinds)?;
        recovery.retain(|(_, operation)| *operation == kind);
        let (call, operation) = *dice.pick(&recovery)?;
        let id = plan.faults.iter().map(|fault| fault.id.0 + 1).max().unwrap_or(0);
        plan.faults.push(sample_fault(FaultId(id), call, operation, dice));
        Some(call)
    }
}

fn sample_fault(
    id: FaultId,
    CallId { node, life, number }: CallId,
    operation: DiskOperation,
    dice: &mut Dice,
) -> Fault {
    let at = |phase| When::Operation { node, life, operation: number, phase };
    if dice.per_mille(CRASH_PER_MILLE) {
        let death = dice.weighted(&[(Death::Process, 1), (Death::Power, 2)]);
        let phase = dice.weighted(&[(Phase::Before, 1), (Phase::Partly, 1), (Phase::After, 1)]);
        return Fault::new(
            id,
            at(phase),
            FaultKind::Crash { node, death, down_us: DOWN_US, survivors: None },
            None,
        );
    }
    let fault = match operation {
        _ if DiskFault::NoSpace.strikes(operation) && dice.per_mille(NO_SPACE_PER_MILLE) => {
            DiskFault::NoSpace
        }
        DiskOperation::Flush => DiskFault::FailedFlush,
        DiskOperation::FlushDirectory => DiskFault::FailedDirectoryFlush { read_only: false },
        _ => DiskFault::Error,
    };
    let kind = FaultKind::Disk { node, fault, operations: vec![operation], skip: 0, count: 1 };
    Fault::new(id, at(Phase::Before), kind, None)
}

#[cfg(all(test, feature = "builtin"))]
mod tests {
    use super::*;
    use crate::input::targets::read_plan;
    use crate::runner::simulate::{RunSettings, gather};

    fn calls_of(plan: &Plan) -> DiskCalls {
        let follow = |calls: &mut DiskCalls, line: &groundhog_core::ledger::observer::Line<'_>| {
            calls.follow(line.event)
        };
        let (outcome, calls) = gather(plan, &RunSettings::default(), DiskCalls::default(), follow).unwrap();
        assert!(outcome.has_passed(), "{:?}", outcome.violations);
        calls
    }

    #[test]
    fn a_plan_without_a_failure_gets_no_fault() {
        let calls = calls_of(&read_plan("new-record").unwrap());
        assert!(!calls.all.is_empty() && calls.pick_failure(&mut Dice::new(0, "test", 0)).is_none());
    }

    #[test]
    fn added_errors_fail_each_kind_of_operation_in_the_retry_after_a_full_disk() {
        use DiskOperation::{Create, Flush, FlushDirectory, Remove, Rename, Write};
        let original = read_plan("mixed-batch").unwrap();
        let calls = calls_of(&original);
        let mut failed_operations = BTreeSet::new();
        for seed in 0..60 {
            let dice = &mut Dice::new(seed, "test", 0);
            let mut plan = original.clone();
            let failure = calls.pick_failure(dice).unwrap();
            let struck = calls.strike_after(failure, &mut plan, dice).unwrap();
            if let FaultKind::Disk { operations, .. } = &plan.faults.last().unwrap().kind {
                assert!(calls_of(&plan).failed == [failure, struck], "seed {seed}");
                failed_operations.extend(operations.iter().copied());
            }
        }
        assert_eq!(failed_operations, [Create, Write, Flush, Rename, Remove, FlushDirectory].into());
    }
}
