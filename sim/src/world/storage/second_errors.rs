//! Aims another disk error at the operations that follow an injected one, which are those that repair it.
//!
//! The second error strikes one of the next few operations of a random kind, also after a restart. It counts
//! as an effect of the fault that caused the first, and can itself be followed by another.
//!
//! The next open's read of the note can fail as well. Few other faults reach that one operation.

use crate::world::World;
use crate::world::disk_calls::DiskCallMeta;
use crate::outcome::FaultSpan;
use crate::plan::{Dice, DiskOperation};
use crate::units::{FaultId, Life, NodeId};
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
pub(in crate::world) struct SecondError {
    fault: FaultId,
    operation: DiskOperation,
    skip: u64,
}

impl World {
    /// Called when `fault` has failed the operation with this number. An error that is already waiting stays.
    pub(in crate::world) fn aim_second_error(&mut self, node: NodeId, life: Life, number: u64, fault: FaultId) {
        let per_mille = self.plan.disk_model().map_or(0, |model| model.second_error_per_mille);
        let index = (u64::from(node.0) << 48) ^ (u64::from(life.0) << 32) ^ number;
        let mut dice = Dice::new(self.plan.seed, "second disk error", index);
        if dice.per_mille(per_mille.into()) {
            let operation = *dice.pick(&OPERATIONS).expect("the list is not empty");
            let skip = dice.between(0, MAX_SKIPPED);
            self.node(node).second_error.get_or_insert(SecondError { fault, operation, skip });
            if self.plan.disk_model().is_some_and(|model| model.second_error_at_note)
                && dice.per_mille(AT_NOTE_PER_MILLE)
            {
                self.node(node).note_read_error = Some(fault);
            }
        }
    }

    /// Fails an operation that is being submitted, if the node's second error waits for it.
    pub(in crate::world) fn apply_second_error(&mut self, call: &mut DiskCallMeta) {
        if self.faults.have_ended || call.effect.fault.is_some() {
            return;
        }
        if let Some(fault) = self.take_second_error(call) {
            call.effect.fault = Some(call.plain_error().into());
            call.struck_by = Some(fault);
            call.has_second_error = true;
        }
    }

    fn take_second_error(&mut self, call: &DiskCallMeta) -> Option<FaultId> {
        let node = &mut self.nodes[call.node.index()];
        let operation = call.request.operation();
        if operation == DiskOperation::Read {
            let disk = &self.storage.disks[call.node.index()];
            return node.note_read_error.take_if(|_| disk.files_of(&call.request).split('/').any(is_note));
        }
        let error = node.second_error.as_mut().filter(|error| error.operation == operation)?;
        if error.skip > 0 {
            error.skip -= 1;
            return None;
        }
        node.second_error.take().map(|error| error.fault)
    }

    /// Lists a second error among the faults of the run's outcome, because the plan does not show it.
    pub(in crate::world) fn record_second_error(&mut self, node: NodeId, operation: DiskOperation, fault: FaultId) {
        let label = format!("second disk error (failed {}), {node}", operation.id().replace('-', " "));
        let now = self.now();
        let kind = FaultSpan::SECOND_DISK_ERROR;
        self.faults.second_errors.push(FaultSpan { fault, kind, label, from: now, until: now });
    }
}
