//! `groundhog judge`: what the engine of a protection would have answered to recorded traffic.
//!
//! Promise: the engine is the one that a real node runs, over a machine in memory whose clock is the recording's. Each line
//! gets one answer, in its order, whatever else is wrong with the recording.

mod lines;
pub mod recording;
mod summary;

use futures_util::future::{BoxFuture, ready};
use groundhog_engine::host::memory::MemoryMachine;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use sha2::{Digest, Sha256};
use std::sync::Arc;

/// The one door of a protection whose traffic can be judged: an engine on a machine, and what lines mean to it.
///
/// The lines `config`, `restart` and `power-loss` are everybody's: after the last two the process is gone, and the engine is
/// opened again on what the disk kept.
pub trait Judge: Sized + Send + 'static {
    /// What a line may say: an enum with the tag `do`.
    type Line: DeserializeOwned;
    /// Its limits, by the names that scenario files use.
    type Config: DeserializeOwned + Default;
    /// The field of a line that says whom it came from.
    const ORIGIN: &'static str;

    /// Opens the engine of the node of this name.
    ///
    /// # Errors
    /// Says why it does not open.
    fn open(machine: &Arc<MemoryMachine>, name: &str, config: &Self::Config) -> Opening<Self>;

    /// Does what a line says. The answer may take time to come, which then passes with the lines that follow.
    fn judge(&mut self, line: Self::Line) -> Answering;
}

/// An engine that is being opened; or why it does not open.
pub type Opening<J> = BoxFuture<'static, Result<J, String>>;

/// An answer that may take time to come.
pub type Answering = BoxFuture<'static, Answer>;

/// What is said to one line: a verdict, and what belongs to it.
#[derive(Clone, Debug, Serialize)]
pub struct Answer {
    /// The line of the recording; of several answers to one line only the first says which.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub line: Option<u64>,
    /// In kebab case.
    pub verdict: &'static str,
    #[serde(flatten)]
    pub more: Map<String, Value>,
    /// What became due with it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub also: Vec<Answer>,
}

impl Answer {
    /// The verdict on a line that decides nothing.
    const DONE: &'static str = "done";

    /// A verdict alone.
    pub fn new(verdict: &'static str) -> Self {
        Self { line: None, verdict, more: Map::new(), also: Vec::new() }
    }

    /// To a line that decides nothing.
    pub fn done() -> Self {
        Self::new(Self::DONE)
    }

    /// One that takes no time to come.
    pub fn at_once(self) -> Answering {
        Box::pin(ready(self))
    }

    /// The engine refuses what the line asks for.
    pub fn refused(reason: &'static str) -> Self {
        Self::new("refused").with("reason", reason)
    }

    /// With one more thing that belongs to it, such as a `reason`.
    #[must_use]
    pub fn with(mut self, name: &str, value: impl Into<Value>) -> Self {
        self.more.insert(name.to_owned(), value.into());
        self
    }
}

/// What stands in an engine for something that a recording only names.
pub fn hashed<const BYTES: usize>(name: &str) -> [u8; BYTES] {
    let hash: [u8; 32] = Sha256::digest(name).into();
    *hash.first_chunk().expect("it is long enough")
}

/// Why a recording cannot be judged, or not all of it.
#[derive(Debug, thiserror::Error)]
pub enum JudgeError {
    /// Nothing is piped in.
    #[error("judge reads recorded traffic from its standard input: groundhog judge registry < traffic.jsonl")]
    NoRecording,
    /// Nothing is in it.
    #[error("the recording is empty: nothing was judged")]
    Empty,
    /// It cannot be read to its end.
    #[error("the recording cannot be read beyond line {line}: {source}")]
    Unreadable {
        /// The last line that was read.
        line: u64,
        /// Why.
        source: std::io::Error,
    },
    /// Some lines say nothing that can be judged.
    #[error("{count} of {of} lines cannot be judged. The first is line {line}: {why}")]
    Malformed {
        /// How many.
        count: u64,
        /// Of how many, up to the place where judging ended.
        of: u64,
        /// The first of them.
        line: u64,
        /// What is wrong with it.
        why: String,
    },
}
