//! The default invariants of a program, one per file. `forgery_log` and `server_requests` hold state that
//! several of them need.

mod accepted;
mod accepted_as_guaranteed;
mod acted_once;
mod authentic;
mod delivers;
mod explained;
mod forgery_log;
mod lost_retries;
mod refusal_bound;
mod server_requests;
#[cfg(test)]
mod tests;

pub use accepted::Accepted;
pub(super) use accepted_as_guaranteed::AcceptedAsGuaranteed;
pub use accepted_as_guaranteed::REFUSES_AFTER_DISK_ERROR;
pub use acted_once::ActedOnce;
pub use acted_once::UnsavedWrite;
pub use authentic::Authentic;
pub use delivers::Delivers;
pub use delivers::WITHHELD;
pub use explained::Explained;
pub use lost_retries::LostRetriesQuery;
pub use lost_retries::LostRetry;
pub use lost_retries::Refusing;
pub use refusal_bound::REFUSED_NEW;
pub(super) use refusal_bound::RefusalBound;
pub use server_requests::ServerAccess;
