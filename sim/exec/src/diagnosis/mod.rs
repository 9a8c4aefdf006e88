//! Checks the invariants of an external program, explains their violations, and proposes minimal cases.

mod acceptances;
mod cause;
mod evidence;
mod experiment;
pub(super) mod first_contact;
mod history;
pub(super) mod invariants;
mod investigation;
pub(super) mod lost_retries;
mod narrator;
mod operation_log;
mod overtaking;
mod packets;
mod record;
pub(super) mod service_invariants;
mod shared_key;
mod small_cases;
mod story;

pub use evidence::Diagnosis;
pub use investigation::{Investigation, diagnose};
pub use operation_log::OperationLog;
pub use small_cases::SmallCases;
