//! The `groundhog` command as a library, for testing your own replay protection.
//!
//! Implement [`Program`](groundhog_sim::program::Program), write a scenario, and pass both to [`main_with`]. Your binary
//! then has `run`, `replay`, `shrink`, `sweep`, `nightly`, `size` and the other subcommands.
//!
//! ```standalone_crate
//! use groundhog_scenarios::{Own, main_with};
//! use groundhog_sim::program::{prelude::*, protected};
//!
//! /// Remembers packets in memory, so a crash lets replays through.
//! struct Cache;
//!
//! impl Program for Cache {
//!     const ID: &'static str = "cache";
//!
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
//! const STORM: &str = r#"
//! format = 1
//! name = "storm"
//! nodes = 3
//!
//! [crashes]
//! at_time = 4
//! "#;
//!
//! fn main() -> std::process::ExitCode {
//!     main_with(Own { protections: vec![protected(Cache)], scenarios: &[("storm", STORM)], corpus: &[] })
//! }
//! ```
//!
//! `cargo run -- run storm --seeds 20` finds the replay, shrinks it and prints a command that reproduces it. To run a
//! program from an ordinary `#[test]` instead, use [`SimTest`].
//!
//! # Features
//!
//! `builtin` (default) provides the four built-in protections, `judge`, `store` and the benchmarks of streams. To build
//! without them, set `default-features = false` for both this crate and `groundhog-sim`.

#[cfg(feature = "builtin")]
mod builtin;
mod calibration;
#[cfg(feature = "builtin")]
mod captions;
mod cli;
mod error;
mod input;
#[cfg(feature = "builtin")]
mod judge;
mod names;
mod nightly;
mod process;
mod random_settings;
mod reproduction;
mod requirements;
mod results;
mod runner;
mod seed_list;
mod sim_test;
mod sizing;
mod words;

pub use process::registration::Own;
pub use sim_test::{SimTest, SimTestError};

use groundhog_exec::{allowed_write_warning, explain_aliases, outside_server_warning};
use process::registration::REGISTERED;
use std::process::ExitCode;

/// Runs the command line with the built-in protections, scenarios and regression cases.
#[cfg(feature = "builtin")]
pub fn main() -> ExitCode {
    start(None)
}

/// Runs the command line with the caller's protections and scenarios instead of the built-in ones.
///
/// # Panics
/// If it is called twice in one process.
pub fn main_with(own: Own) -> ExitCode {
    start(Some(own))
}

/// Registers the protections to test, runs the command line, and stops any external processes. An external
/// program (`-- COMMAND`) takes precedence over `own`.
fn start(own: Option<Own>) -> ExitCode {
    if let Some(own) = cli::exec::registration().or(own) {
        groundhog_core::protections::bring(own.protections.clone());
        REGISTERED.set(own).expect("main_with is called only once");
    }
    let code = cli::main();
    groundhog_exec::shut_down();
    for note in explain_aliases() {
        process::print::text::err(format_args!("note: {note}\n"));
    }
    for warning in outside_server_warning().into_iter().chain(allowed_write_warning()) {
        process::print::text::err(format_args!("warning: {warning}\n"));
    }
    code
}
