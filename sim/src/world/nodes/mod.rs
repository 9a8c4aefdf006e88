//! The nodes: their boots and crashes, and the tasks, timers and processor of each.

pub(super) mod handle;
pub(super) mod lifecycle;
pub(super) mod machine;
pub(crate) mod node_copy;
pub(crate) mod panics;
pub mod processor;
pub(super) mod ready_tasks;
pub(super) mod tasks;
pub(super) mod timers;
