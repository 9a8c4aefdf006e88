//! Executes a node's disk operations and adds their effects to the fault record, from which invariants learn
//! what faults did to each file.

use crate::ledger::causes::Queue;
use crate::plan::DiskFault;
use crate::world::World;
use crate::world::completions::SlotKey;
use crate::world::disk_calls::DiskCallMeta;
use groundhog_engine::host::disk::{DiskAnswer, DiskError, DiskErrorKind};

impl World {
    /// Executes an operation that is due, and records what its fault did and what it read.
    pub(in crate::world) fn execute_recorded(&mut self, key: SlotKey) -> Result<DiskAnswer, DiskError> {
        let call = self.storage.calls.meta(key).expect("the slot is open");
        let &mut DiskCallMeta { node, struck_by, slowed, .. } = call;
        let fault = call.effect.fault;
        let failed_by = call.failed_by.or(struck_by);
        let request = call.request.clone();
        let origin = self.effect_origin(node, struck_by);
        let (answer, error_effect) = self.with_effects(node, origin, |disk| {
            let answer = disk.execute(&request, fault.as_ref());
            // Only an injected error or a full disk is an effect. Ordinary errors, such as a missing file,
            // are not. A lying flush reports success, so it never causes the error.
            let may_be_injected = fault.is_some_and(|fault| fault.kind != DiskFault::LyingFlush);
            let is_disk_failure =
                answer.as_ref().is_err_and(|error| may_be_injected || error.kind == DiskErrorKind::NoSpace);
            let error_effect = is_disk_failure.then(|| disk.record_error(&request));
            (answer, error_effect)
        });
        if answer.is_err() && (fault.is_some() || self.disk(node).is_read_only()) {
            self.record_failed_call(node, fault.and(failed_by));
        }
        if let Some((slowed_by, since)) = slowed {
            self.record_cause(slowed_by, |causes, by| causes.hold(Queue::Work(node), since..causes.now, by));
        }
        self.record_read(node, &request, &answer, error_effect);
        if struck_by.is_some() {
            // The delay that the fault caused ends with the operation.
            let now = self.now();
            self.node(node).fault_record.delays.end_operation(now);
        }
        answer
    }
}
