//! The code that runs on each node, which is both a client and a server.

pub(super) mod client;
pub(super) mod observed;
pub(super) mod server;
pub(super) mod submission;
pub(super) mod visit;
