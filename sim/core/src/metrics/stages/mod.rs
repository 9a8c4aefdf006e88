//! Divides the latency of each message among the stages at which it waits.
//!
//! [`progress`] follows one message, [`busy`] records what its links and nodes do meanwhile, and [`groups`] averages
//! the typical and the slowest messages.

pub(super) mod busy;
pub(super) mod groups;
pub(super) mod progress;
