//! What each engine declares, so that its calls can be generated, validated and made.

use super::arguments::Argument;
use super::call::{Input, Verb};
use super::caller::Caller;
use super::settings::{Setting, Settings};
use futures_util::future::BoxFuture;
use groundhog_engine::identity::NetworkId;
use std::sync::Arc;

pub const NETWORK: NetworkId = NetworkId(1);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Unit {
    Flag,
    /// A flag that selects an ordinary way to use the engine. A generated call has at most one.
    Choice,
    Count,
    Bytes,
    Ms,
    /// A number that has nothing to do with the engine's limits.
    UpTo(u64),
    /// One of this many bits, of which the first is 1.
    Bit(u64),
}

impl Unit {
    pub const fn largest(self) -> u64 {
        match self {
            Self::Flag | Self::Choice => 1,
            Self::Count => 40_000,
            Self::Bytes => 70_000_000,
            Self::Ms => 14 * 86_400_000,
            Self::UpTo(max) | Self::Bit(max) => max,
        }
    }
}

/// Returns `None` if the store cannot be opened.
pub(crate) type Opener = Box<dyn FnOnce(Caller) -> BoxFuture<'static, Option<Arc<dyn Target>>> + Send>;

/// An open engine.
pub trait Target: Send + Sync {
    /// An error is the reason of a refusal.
    fn call(&self, input: Input) -> BoxFuture<'_, Result<(), &'static str>>;

    /// Whether it applies `cancel_us` itself, so that its model sees the cancellation.
    fn cancels_its_calls(&self) -> bool {
        false
    }
}

pub struct Engine {
    pub opening: Verb,
    /// The arguments that are part of a message, and so stay the same if it is repeated.
    pub content: &'static [Argument],
    /// How a message arrives, and what the application does with it.
    pub delivery: &'static [Argument],
    /// The calls other than `Receive` and `Repeat`, with their arguments.
    pub other_calls: &'static [(Verb, &'static [Argument])],
    /// The limits that have no setting.
    pub constants: &'static [(Unit, u64)],
    /// Declares the settings by reading them.
    pub configure: fn(&mut Settings) -> Opener,
}

impl Engine {
    pub fn settings(&self) -> Vec<Setting> {
        let mut settings = Settings::default();
        drop((self.configure)(&mut settings));
        settings.declared
    }
}
