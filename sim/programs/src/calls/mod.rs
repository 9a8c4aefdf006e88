//! Random calls of the public API of the four engines.
//!
//! The nodes of the other protections each call their engine as one polite embedder does. Here an engine has random
//! settings and no network, and every call has its own arguments. In `protection` the calls are the actions of a plan,
//! and in `extra` a node of another protection makes them beside its workload.
//!
//! `caller` checks the rules of every engine. The registry and receipts declare their calls in their own modules, and
//! pass them through their reference models. Streams and the guard confirm each refusal from the node's history instead.

pub mod answers;
pub mod arguments;
pub mod call;
pub mod caller;
mod circumstances;
pub mod engine;
pub mod extra;
mod generate;
mod guard;
mod machine;
pub mod protection;
pub mod settings;
mod streams;
mod submissions;
mod themes;
