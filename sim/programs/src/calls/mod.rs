//! Random calls of the public API of the four engines.
//!
//! The nodes of the other protections each call their engine as one polite embedder does. Here an engine has random
//! settings and no network, and every call has its own arguments. In `protection` the calls are the actions of a plan,
//! and in `extra` a node of another protection makes them beside its workload.
//!
//! `caller` checks three rules in every engine. The registry and receipts declare their calls in their own modules, and
//! pass them through their reference models.

pub mod arguments;
pub mod call;
pub mod caller;
pub mod engine;
pub mod extra;
mod generate;
mod guard;
pub mod protection;
pub mod settings;
mod streams;
