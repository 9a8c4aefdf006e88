//! The optional part of the processor model: the costs that [`Costs`](super::Costs) has no field for.
//!
//! With all of them zero, only cryptography, decoding and handlers occupy a core, and the plan omits the model.

use super::check::{MAX_WAIT_NS, ensure_in_range};
use super::{DiskOperation, PlanError};
use serde::{Deserialize, Serialize};

/// The longest time for which the result of a flush waits for a busy core. A real runtime looks for such results
/// between tasks, and does not queue them behind all the others.
pub(crate) const MAX_RESUME_WAIT_NS: u64 = 500_000;

/// The settings of a node's processor, which are sampled from the keys of `[machines]`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ProcessorModel {
    /// The time of one admission, apart from cryptography and decoding.
    pub admission_ns: u64,
    /// The time for which a disk operation other than a flush occupies a core.
    pub(crate) file_cpu_ns: u64,
    /// The time for which a flush occupies a core.
    pub(crate) flush_cpu_ns: u64,
    /// The number of further cores that run disk operations, but no tasks.
    pub(crate) spare_cores: u8,
}

impl ProcessorModel {
    /// The time for which a disk operation occupies a core.
    pub(crate) const fn disk_cost_ns(&self, operation: DiskOperation) -> u64 {
        match operation {
            DiskOperation::Flush | DiskOperation::FlushDirectory => self.flush_cpu_ns,
            _ => self.file_cpu_ns,
        }
    }

    pub(super) fn check(&self) -> Result<(), PlanError> {
        for (field, ns) in [
            ("admission_ns", self.admission_ns),
            ("file_cpu_ns", self.file_cpu_ns),
            ("flush_cpu_ns", self.flush_cpu_ns),
        ] {
            ensure_in_range(format_args!("groundhog_processor, {field}"), ns, 0, MAX_WAIT_NS)?;
        }
        Ok(())
    }
}
