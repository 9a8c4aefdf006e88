//! Aims another disk error at the operations that follow an injected one, which are those that repair it.
//!
//! The second error strikes one of the next few operations of a random kind, also after a restart. It counts
//! as an effect of the fault that caused the first, and can itself be followed by another.
//!
//! The next open's read of the note can fail as well. Few other faults reach that one operation.

use super::{DiskCall, Storage};
use crate::outcome::FaultSpan;
use crate::plan::{Dice, DiskOperation};
use crate::units::{FaultId, Life, NodeId, SimTime};
use groundhog_engine::store::name::is_note;

const OPERATIONS: [DiskOperation; 6] = {
    use DiskOperation::{Create, Flush, FlushDirectory, Remove, Rename, Write};
    [Create, Write, Flush, Rename, Remove, FlushDirectory]
};

/// The most operations of the chosen kind that pass first.
const MAX_SKIPPED: u64 = 2;

/// The share of second errors that come with a failed read of the note.
const AT_NOTE_PER_MILLE: u64 = 100;

/// An error that waits for its operation.
#[derive(Debug)]
struct SecondError {
    fault: FaultId,
    operation: DiskOperation,
    skip: u64,
}

/// The second errors of one node.
#[derive(Debug, Default)]
pub(super) struct WaitingErrors {
    at_operation: Option<SecondError>,
    /// The fault whose second error waits for the next read of a note.
    at_note: Option<FaultId>,
}

impl Storage {
    /// Called when `fault` has failed the operation with this number. An error that is already waiting stays.
    pub(super) fn aim_second_error(&mut self, node: NodeId, life: Life, number: u64, fault: FaultId) {
        let per_mille = self.plan.disk_model().map_or(0, |model| model.second_error_per_mille);
        let index = (u64::from(node.0) << 48) ^ (u64::from(life.0) << 32) ^ number;
        let mut dice = Dice::new(self.plan.seed, "second disk error", index);
        if dice.per_mille(per_mille.into()) {
            let operation = *dice.pick(&OPERATIONS).expect("the list is not empty");
            let skip = dice.between(0, MAX_SKIPPED);
            let waiting = &mut self.waiting_errors[node.index()];
            waiting.at_operation.get_or_insert(SecondError { fault, operation, skip });
            if self.plan.disk_model().is_some_and(|model| model.second_error_at_note)
                && dice.per_mille(AT_NOTE_PER_MILLE)
            {
                waiting.at_note = Some(fault);
            }
        }
    }

    /// Fails an operation that is being submitted, if the node's second error waits for it.
    pub fn apply_second_error(&mut self, call: &mut DiskCall) {
        if call.is_injected() {
            return;
        }
        if let Some(fault) = self.take_second_error(call) {
            call.effect.fault = Some(call.plain_error().into());
            call.struck_by = Some(fault);
            call.has_second_error = true;
        }
    }

    fn take_second_error(&mut self, call: &DiskCall) -> Option<FaultId> {
        let waiting = &mut self.waiting_errors[call.node.index()];
        let operation = call.request.operation();
        if operation == DiskOperation::Read {
            let disk = &self.disks[call.node.index()];
            return waiting.at_note.take_if(|_| disk.files_of(&call.request).split('/').any(is_note));
        }
        let error = waiting.at_operation.as_mut().filter(|error| error.operation == operation)?;
        if error.skip > 0 {
            error.skip -= 1;
            return None;
        }
        waiting.at_operation.take().map(|error| error.fault)
    }

    pub fn awaits_second_error(&self, node: NodeId) -> bool {
        let waiting = &self.waiting_errors[node.index()];
        waiting.at_operation.is_some() || waiting.at_note.is_some()
    }

    /// The second errors that have struck. The outcome lists them among the faults, because the plan does not.
    pub fn take_second_errors(&mut self) -> Vec<FaultSpan> {
        std::mem::take(&mut self.second_errors)
    }
}

impl DiskCall {
    /// Describes the second error of a call that executes now, if it has one.
    #[inline]
    pub(super) fn second_error_span(&self, now: SimTime) -> Option<FaultSpan> {
        if !self.has_second_error || !self.is_injected() {
            return None;
        }
        let operation = self.request.operation().id().replace('-', " ");
        let label = format!("second disk error (failed {operation}), {}", self.node);
        Some(FaultSpan {
            fault: self.struck_by?,
            kind: FaultSpan::SECOND_DISK_ERROR,
            label,
            from: now,
            until: now,
        })
    }
}
