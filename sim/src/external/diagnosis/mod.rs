//! Checks the invariants of an external program, explains their violations, and proposes minimal cases.

mod cause;
mod effects;
mod evidence;
mod history;
pub(super) mod invariants;
mod investigation;
mod operation_log;
mod repetition;
mod server_use;
pub(super) mod service_invariants;
mod small_cases;
mod story;

pub use evidence::Diagnosis;
pub use investigation::{Investigation, diagnose};
pub use operation_log::OperationLog;
pub use small_cases::SmallCases;
