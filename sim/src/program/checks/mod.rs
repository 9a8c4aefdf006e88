//! The default invariants of a program, one per file.

mod accepted;
mod acted_once;
mod authentic;
mod delivers;
mod explained;
mod forged;
mod refusal_bound;
mod server_requests;
#[cfg(test)]
mod tests;

pub use accepted::Accepted;
pub(super) use accepted::AcceptedAsGuaranteed;
pub use acted_once::ActedOnce;
pub(super) use authentic::Authentic;
pub(super) use delivers::Delivers;
pub use delivers::WITHHELD;
pub use explained::Explained;
pub use refusal_bound::REFUSED_NEW;
pub(super) use refusal_bound::RefusalBound;
#[cfg(feature = "external")]
pub(crate) use server_requests::ServerAccess;
