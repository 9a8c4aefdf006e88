//! Commands and output specific to the four built-in protections. It builds on `support` and `runner`.

pub mod guard;
pub mod receipts;
pub mod registry;
pub mod streams;
