//! Executes a node's disk operations and adds their effects to the fault record.

use crate::plan::DiskFault;
use crate::world::World;
use crate::world::completions::SlotKey;
use crate::world::disk_calls::DiskCallMeta;
use groundhog_engine::host::disk::{DiskAnswer, DiskError, DiskErrorKind};

impl World {
    /// Executes an operation that is due, and records what its fault did and what it read.
    pub(in crate::world) fn execute_recorded(&mut self, key: SlotKey) -> Result<DiskAnswer, DiskError> {
        let call = self.disk_answers.meta(key).expect("the slot is open");
        let &mut DiskCallMeta { node, struck_by, .. } = call;
        let fault = call.effect.fault;
        let request = call.request.clone();
        let (answer, failure) = self.with_effects(node, self.stamp(node, struck_by), |disk| {
            let answer = disk.execute(&request, fault.as_ref());
            let is_injected = fault.is_some_and(|fault| fault.kind != DiskFault::LyingFlush);
            let has_failed =
                answer.as_ref().is_err_and(|error| is_injected || error.kind == DiskErrorKind::NoSpace);
            let failure = has_failed.then(|| disk.record_error(&request));
            (answer, failure)
        });
        self.record_read(node, &request, &answer, failure);
        if struck_by.is_some() {
            let now = self.now();
            self.node(node).record.delays.end_operation(now);
        }
        answer
    }
}
