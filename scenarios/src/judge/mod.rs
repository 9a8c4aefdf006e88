//! Runs a node's log through a protection's engine.
//!
//! The engine is the one that a real node runs. Each record gets one answer, in the order of the log.
//!
//! A record passes through these modules and those of [`logs`](crate::input::logs), which [`recording`] connects:
//!
//! 1. `formats` classifies each line that the reader yields. `table` reads a row of CSV, and `search` finds
//!    JSON or `logfmt` in any other line, by the names in the `schema`. Both produce a `record`.
//! 2. `mapping` applies `--field`, and `lines`, `fields`, `field_value` and `spellings` parse the record into
//!    an action.
//! 3. `node` applies the action to the engine through the protection's [`Judge`].
//! 4. `output` writes the [`Answer`] or counts it in the `summary`, `unlogged` recognises disagreements that
//!    a gap in the log can cause, and `diagnostics` collects warnings.

mod answer;
mod diagnostics;
mod field_value;
mod fields;
mod formats;
mod lines;
mod node;
mod output;
pub mod recording;
mod schema;
mod search;
mod summary;
mod table;
mod unlogged;

pub use answer::Answer;
pub use unlogged::Divergence;

use crate::input::logs::mapping;
use clap::Args;
use futures_util::future::BoxFuture;
use groundhog_engine::host::memory::MemoryMachine;
use serde::de::DeserializeOwned;
use sha2::{Digest, Sha256};
use std::sync::Arc;

#[derive(Args, Clone, Default)]
pub struct Options {
    /// Read a field from another name or a nested path, such as sequence=message.seq; repeatable
    #[arg(long = "field", value_name = "NAME=PATH", value_parser = mapping::Mapping::parse)]
    mappings: Vec<mapping::Mapping>,
    /// Reject extra fields and unrelated lines, and stop at the first malformed record
    #[arg(long)]
    strict: bool,
    /// Print verdict counts per sender instead of each answer
    #[arg(long)]
    summary: bool,
}

impl Options {
    /// Fails if the options contradict each other, or name a field that the protection does not have.
    pub fn check<J: Judge>(&self) -> Result<(), String> {
        mapping::check(&self.mappings, &lines::field_names::<J>())
    }
}

/// Adapts a protection's engine to log records.
///
/// A record's `do` field names its action. The `node` module handles the actions `config`, `restart` and
/// `power-loss` for every protection, and reopens the engine on the same disk after a crash.
pub trait Judge: Sized + Send + 'static {
    /// An enum with one variant for each of the protection's own actions.
    type Line: DeserializeOwned;
    /// The limits, named as in scenario files.
    type Config: DeserializeOwned + Default;
    /// The field that identifies the sender.
    const ORIGIN: &'static str;
    /// The verdicts and reasons that the engine can answer, besides `done` and the common words for an outcome.
    const VERDICTS: &'static [&'static str];
    /// How a correct node may differ from the engine if it was killed before it logged an admission. The
    /// default suits a protection without a store.
    const AFTER_UNLOGGED_ADMISSION: &'static [Divergence] = &[];

    /// Opens the engine of the node called `name`.
    fn open(machine: &Arc<MemoryMachine>, name: &str, config: &Self::Config) -> Opening<Self>;

    /// Applies an action. If the answer needs simulated time, it stays pending until later records have
    /// advanced the clock.
    fn judge(&mut self, line: Self::Line) -> Answering;
}

/// Resolves to the started engine, or to the reason why it cannot start.
pub type Opening<J> = BoxFuture<'static, Result<J, String>>;

/// Resolves to the answer to one record.
pub type Answering = BoxFuture<'static, Answer>;

/// Derives a fixed-size id from a name in the log.
pub fn id_from_name<const BYTES: usize>(name: &str) -> [u8; BYTES] {
    let hash: [u8; 32] = Sha256::digest(name).into();
    *hash.first_chunk().expect("ids have at most 32 bytes")
}
