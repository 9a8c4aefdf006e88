//! What each engine declares, so that its calls can be generated, validated and made.

use super::call::{Input, Verb};
use super::caller::Caller;
use futures_util::future::BoxFuture;
use groundhog_engine::identity::NetworkId;
use std::sync::Arc;

pub const NETWORK: NetworkId = NetworkId(1);

/// The milliseconds for which an application stalls. The stalls of one lane add up, so each is limited.
pub const STALL: Unit = Unit::UpTo(600_000);

/// Makes a message a forgery, and specifies which bit differs from what was signed. The first is 1.
pub const FLIPPED_BIT: Argument = ("flipped_bit", Unit::UpTo(u32::MAX as u64));

pub type Argument = (&'static str, Unit);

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
}

impl Unit {
    pub const fn largest(self) -> u64 {
        match self {
            Self::Flag | Self::Choice => 1,
            Self::Count => 40_000,
            Self::Bytes => 70_000_000,
            Self::Ms => 14 * 86_400_000,
            Self::UpTo(max) => max,
        }
    }
}

/// Returns the value of a setting, given its name, unit and default. A value of 0 selects the default.
pub type ReadSetting<'a> = &'a mut dyn FnMut(&'static str, Unit, u64) -> u64;

/// Returns `None` if the store cannot be opened.
pub type Opener = Box<dyn FnOnce(Caller) -> BoxFuture<'static, Option<Arc<dyn Target>>> + Send>;

/// An open engine.
pub trait Target: Send + Sync {
    /// An error is the reason of a refusal.
    fn call(&self, input: Input) -> BoxFuture<'_, Result<(), &'static str>>;
}

pub struct Engine {
    /// The arguments that are part of a message, and so stay the same if it is repeated.
    pub content: &'static [Argument],
    /// How a message arrives, and what the application does with it.
    pub delivery: &'static [Argument],
    /// The calls other than `Receive` and `Repeat`, with their arguments.
    pub other_calls: &'static [(Verb, &'static [Argument])],
    /// The limits that have no setting.
    pub constants: &'static [(Unit, u64)],
    /// Declares the settings by reading them.
    pub configure: fn(ReadSetting<'_>) -> Opener,
}

pub struct Setting {
    pub name: &'static str,
    pub unit: Unit,
    pub default: u64,
}

impl Setting {
    /// An engine may allocate by its settings.
    pub fn largest(&self) -> u64 {
        (self.default * 4).max(1)
    }
}

impl Engine {
    pub fn settings(&self) -> Vec<Setting> {
        let mut settings = Vec::new();
        drop((self.configure)(&mut |name, unit, default| {
            settings.push(Setting { name, unit, default });
            default
        }));
        settings
    }
}
