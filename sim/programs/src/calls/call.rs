//! A call as a plan stores it, and its validation.

use super::arguments::{ARG, Argument, Arguments};
use super::circumstances::ClockMark;
use super::engine::{Engine, NETWORK};
use groundhog_core::plan::Action;
use groundhog_core::units::{ActionId, MessageId, NodeId, SimTime};
use groundhog_engine::{identity::NetworkId, units::WallMs};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::{fmt, ops::RangeInclusive, sync::Arc};

/// Which messages a call has, in every engine.
const MESSAGES: &[Argument] = &[ARG.more, ARG.more_accounts, ARG.account];

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verb {
    /// A node's first action names the engine that each boot opens, and its arguments are the settings.
    OpenStreams,
    OpenGuard,
    OpenRegistry,
    OpenReceipts,
    Receive,
    /// Receives the messages of the earlier call with the same name again.
    Repeat,
    Send,
    /// Drains the mail, or removes idle peers.
    Tend,
}

impl Verb {
    pub const fn opens(self) -> bool {
        !matches!(self, Self::Receive | Self::Repeat | Self::Send | Self::Tend)
    }

    /// `None` if the engine has no such call.
    pub fn arguments(self, engine: &Engine) -> Option<Vec<Argument>> {
        let own = engine.other_calls.iter().find(|(verb, _)| *verb == self).map(|(_, arguments)| *arguments);
        match (self, own) {
            (Self::Receive, _) => {
                [MESSAGES, engine.content, engine.delivery, &[ARG.sequence, ARG.cancel_us]].concat()
            }
            (Self::Repeat, _) => [engine.delivery, &[ARG.cancel_us]].concat(),
            (Self::Send, Some(own)) => [MESSAGES, own, &[ARG.cancel_us]].concat(),
            (_, Some(own)) => [own, &[ARG.cancel_us]].concat(),
            (Self::Send | Self::Tend, None) => return None,
            _ => Vec::new(),
        }
        .into()
    }
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Call {
    #[serde(rename = "do")]
    pub verb: Verb,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub name: String,
    /// The shrinker sets a number to 0 instead of removing it, so a 0 here counts as left out.
    with: BTreeMap<String, i64>,
    /// The arguments or settings whose value is 0.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    at_zero: Vec<String>,
}

impl Call {
    pub fn new(verb: Verb, name: String, values: BTreeMap<&str, i64>) -> Self {
        let values = values.into_iter().map(|(name, value)| (name.to_owned(), value));
        let (zeros, with): (BTreeMap<_, _>, _) = values.partition(|(_, value)| *value == 0);
        Self { verb, name, with, at_zero: zeros.into_keys().collect() }
    }

    fn values(&self) -> BTreeMap<String, i64> {
        let given = self.with.clone().into_iter().filter(|(_, value)| *value != 0);
        given.chain(self.at_zero.iter().map(|name| (name.clone(), 0))).collect()
    }

    /// Checks each name and value against the allowed `ranges`.
    fn check(&self, ranges: &[(&str, RangeInclusive<i64>)]) -> Result<(), String> {
        let values = self.values();
        for name in self.with.keys().chain(&self.at_zero) {
            let Some((_, range)) = ranges.iter().find(|(known, _)| known == name) else {
                let known = Vec::from_iter(ranges.iter().map(|(known, _)| *known)).join(", ");
                return Err(format!("`{name}` is no argument of this call; use {known}"));
            };
            return Err(match values.get(name) {
                Some(value) if value > range.end() => format!("`{name}` can be at most {}", range.end()),
                Some(value) if value < range.start() => {
                    format!("`{name}` must be at least {}", range.start())
                }
                Some(0) if self.with.get(name).is_some_and(|other| *other != 0) => {
                    format!("`{name}` has a value in `with`, so it cannot be in `at_zero`")
                }
                _ => continue,
            });
        }
        Ok(())
    }
}

/// A sentence without its subject.
impl fmt::Display for Call {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self.verb {
            Verb::OpenStreams => "opens a streams node",
            Verb::OpenGuard => "opens a guard",
            Verb::OpenRegistry => "opens a registry",
            Verb::OpenReceipts => "opens an engine for receipts",
            Verb::Receive => "receives",
            Verb::Repeat => "receives a repeat of",
            Verb::Send => "sends",
            Verb::Tend => "tends its engine",
        })?;
        if !self.name.is_empty() {
            write!(formatter, " {}", self.name)?;
        }
        let mut separator = " with";
        for (name, value) in self.values() {
            write!(formatter, "{separator} {name}={value}")?;
            separator = ",";
        }
        Ok(())
    }
}

/// A valid call. One that repeats messages has their content among its arguments.
pub struct Step {
    pub action: ActionId,
    pub node: NodeId,
    pub verb: Verb,
    pub at: SimTime,
    /// What the node's wall clock reads at that time.
    pub wall: WallMs,
    /// The earlier call whose messages it repeats.
    original: Option<Arc<Step>>,
    pub with: Arguments,
    /// Empty unless it opens an engine.
    pub settings: BTreeMap<String, i64>,
}

/// One message of a step.
#[derive(Clone)]
pub struct Input {
    pub step: Arc<Step>,
    pub id: MessageId,
    pub account: u64,
    pub sequence: u64,
    pub stamped: WallMs,
    /// The wall clock when the node made the call.
    pub(super) began: ClockMark,
}

impl Input {
    pub(crate) fn unique_bytes(&self) -> [u8; 16] {
        (u128::from(self.id.action.0) << 32 | u128::from(self.id.ordinal)).to_be_bytes()
    }
}

impl Step {
    pub fn is_forged(&self) -> bool {
        self.with.flipped_bit.is_some() || self.with.other_network
    }

    pub fn network(&self) -> NetworkId {
        if self.with.other_network { NetworkId(!NETWORK.0) } else { NETWORK }
    }

    pub fn tampered(&self, bytes: &bytes::Bytes) -> bytes::Bytes {
        let Some(bit) = self.with.flipped_bit.map(|bit| bit.get() - 1) else { return bytes.clone() };
        let mut bytes = bytes.to_vec();
        let index = (bit / 8) as usize % bytes.len();
        bytes[index] ^= 1 << (bit % 8);
        bytes.into()
    }

    /// Flips the `lookalike_bit`, if any, in the concatenation of `fields`.
    pub fn make_lookalike(&self, fields: &mut [&mut [u8]]) {
        if let Some(bit) = self.with.lookalike_bit.map(|bit| bit.get() - 1) {
            let byte = fields.iter_mut().flat_map(|field| field.iter_mut()).nth(bit as usize / 8);
            *byte.expect("the argument's unit fits the fields") ^= 1 << (bit % 8);
        }
    }

    /// The call that has created the messages.
    pub fn creator(&self) -> &Self {
        self.original.as_deref().unwrap_or(self)
    }

    pub fn inputs(self: &Arc<Self>) -> impl Iterator<Item = Input> {
        let Step { action, wall, .. } = *self.creator();
        let accounts = self.with.more_accounts + 1;
        (0..=self.with.more).map(move |ordinal| Input {
            step: Arc::clone(self),
            id: MessageId { action, ordinal: ordinal as u32 },
            account: self.with.account + ordinal % accounts,
            sequence: self.with.sequence + ordinal / accounts,
            stamped: WallMs(wall.plus_ms(self.with.ahead_ms).0.saturating_sub(self.with.behind_ms)),
            began: ClockMark::default(),
        })
    }
}

/// Validates the calls of one engine, in their order.
pub(crate) struct StepReader {
    engine: &'static Engine,
    by_name: BTreeMap<String, Arc<Step>>,
}

impl StepReader {
    pub const fn new(engine: &'static Engine) -> Self {
        Self { engine, by_name: BTreeMap::new() }
    }

    pub fn read(&mut self, action: &Action, wall: WallMs) -> Result<Arc<Step>, String> {
        let call: Call = action.act.read().map_err(|error| error.to_string())?;
        let verb = call.verb;
        let arguments = verb.arguments(self.engine).ok_or("the node's engine has no such call")?;
        let mut values = call.values();
        let mut settings = BTreeMap::new();
        if verb.opens() {
            let declared = self.engine.settings().into_iter();
            call.check(&Vec::from_iter(declared.map(|setting| (setting.name, setting.range))))?;
            settings.append(&mut values);
        } else {
            let range = |argument: &Argument| (argument.name, 0..=argument.unit.largest().cast_signed());
            call.check(&Vec::from_iter(arguments.iter().map(range)))?;
        }
        let original = self.by_name.get(&call.name).cloned();
        if original.is_some() != (verb == Verb::Repeat) {
            return Err(
                "a `repeat` needs the name of an earlier `receive`, and no other call may use that".into()
            );
        }
        let mut with = original.as_ref().map_or_else(Arguments::default, |original| original.with.clone());
        for Argument { name, set, .. } in arguments {
            set(&mut with, values.get(name).map(|value| value.unsigned_abs()));
        }
        let at = SimTime::from_us(action.at_us);
        let step =
            Arc::new(Step { action: action.id, node: action.node, verb, at, wall, original, with, settings });
        if verb == Verb::Receive && !call.name.is_empty() {
            self.by_name.insert(call.name, Arc::clone(&step));
        }
        Ok(step)
    }
}
