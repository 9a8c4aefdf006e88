//! Simulates the three built-in protections that are [programs](groundhog_core::program::Program): the guard, the registry
//! and receipts. Each folder has the code of a node, its scenario keys and its invariants. `calls` makes random calls of all
//! four engines instead. Start reading at `registry`, which is the smallest.

#[doc(hidden)]
pub mod calls;
#[cfg(test)]
mod diskless_view;
mod edge_calls;
mod extra_host;
pub mod guard;
pub mod receipts;
pub mod registry;
