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
#[cfg(feature = "external")]
pub(crate) use accepted_as_guaranteed::REFUSES_AFTER_DISK_ERROR;
pub use acted_once::ActedOnce;
#[cfg(feature = "external")]
pub(crate) use acted_once::UnsavedWrite;
pub(crate) use authentic::Authentic;
pub(crate) use delivers::Delivers;
pub use delivers::WITHHELD;
pub use explained::Explained;
#[cfg(feature = "external")]
pub(crate) use lost_retries::{LostRetriesQuery, LostRetry, Refusing};
pub use refusal_bound::REFUSED_NEW;
pub(super) use refusal_bound::RefusalBound;
pub(crate) use server_requests::ServerAccess;
