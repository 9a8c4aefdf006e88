//! Command-line support for the receipts protection.

pub mod judge;
