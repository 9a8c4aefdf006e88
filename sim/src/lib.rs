//! A deterministic simulator for replay protection.
//!
//! It runs your node code against simulated clocks, links and disks, injects crashes and replay attacks, and checks
//! invariants on every event. The same plan always produces the same events, so every failure can be reproduced.
//!
//! # Example
//!
//! This node remembers packets only in memory. It passes until the scenario adds crashes.
//!
//! ```
//! use groundhog_sim::plan::{Draw, Scenario, generate};
//! use groundhog_sim::program::{prelude::*, protected};
//! use groundhog_sim::run::{RunOptions, run};
//!
//! struct InMemory;
//!
//! impl Program for InMemory {
//!     const ID: &'static str = "in-memory";
//!
//!     // Called at every boot. A crash drops the future.
//!     fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
//!         Box::pin(async move {
//!             let mut seen = BTreeSet::new();
//!             peer.ready();
//!             loop {
//!                 match peer.next().await {
//!                     Work::Send(message) => peer.send(&message, message.id.to_string().into()),
//!                     Work::Packet(packet) if seen.insert(packet.bytes.clone()) => peer.act(packet),
//!                     Work::Packet(packet) => peer.refuse(packet, "replay"),
//!                 }
//!             }
//!         })
//!     }
//! }
//!
//! let simulate = |plan: &Plan| run(plan, RunOptions::default()).unwrap();
//!
//! let mut scenario = Scenario::new("replays", protected(InMemory), 4);
//! scenario.draws.insert("load.replays", Draw::Fixed(40));
//! assert!(simulate(&generate(&scenario, 0)).has_passed());
//!
//! scenario.draws.insert("crashes.at_time", Draw::Fixed(10));
//! let mut plans = (0..20).map(|seed| generate(&scenario, seed));
//! let failing = plans.find(|plan| !simulate(plan).has_passed()).unwrap();
//! assert_eq!(simulate(&failing).violations[0].invariant, "program/acted-once");
//! ```
//!
//! In a `#[test]`, prefer `groundhog_scenarios::SimTest`, which also validates the keys and shrinks failures.
//!
//! # Where to look
//!
//! | To | See |
//! |---|---|
//! | Write node code | [`program::Program`], [`program::Peer`] |
//! | Add scenario keys | [`section!`] |
//! | Write an invariant | [`program::Judge`], [`ledger::event::Event`] |
//! | Measure something | [`metrics::Instrument`], [`figures`] |
//! | Generate, store and run plans | [`plan`], [`run`], [`outcome`] |
//!
//! These pages are the supported API. This crate re-exports it from `groundhog-core`, and lists the built-in
//! protections. `docs/development/architecture.md` describes the other crates.
//!
//! # Features
//!
//! `streams`, `guard`, `registry` and `receipts` enable the built-in [`protections`] and are on by default. Your own
//! protection needs none of them. `external` supports programs that run in a separate process.

pub mod protections;

#[cfg(feature = "external")]
#[doc(hidden)]
pub use groundhog_exec as external;

#[doc(inline)]
pub use groundhog_core::{
    cases, figures, invariants, ledger, metrics, outcome, plan, program, protection, run, section, units,
};
