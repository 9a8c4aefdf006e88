//! The actions of a plan. An argument that is left out or 0 is that of an honest, timely peer, so the shrinker leaves
//! only those that matter.

use super::{guard, streams};
use crate::plan::{Plan, PlanError, check::ensure};
use crate::units::{ActionId, EPOCH_MS, MessageId, NodeId, SimTime};
use groundhog_engine::identity::NetworkId;
use groundhog_engine::units::WallMs;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

pub const NETWORK: NetworkId = NetworkId(1);

/// A setting is at most this many times its default.
pub const MAX_SETTING_FACTOR: u64 = 4;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Unit {
    Flag,
    Count,
    Bytes,
    Ms,
    /// A number that has nothing to do with the engine's limits.
    UpTo(u64),
}

impl Unit {
    /// It exceeds every limit of an engine.
    pub const fn max(self) -> u64 {
        match self {
            Self::Flag => 1,
            Self::Count => 40_000,
            Self::Bytes => 70_000_000,
            Self::Ms => 14 * 86_400_000,
            Self::UpTo(max) => max,
        }
    }
}

/// The signed content of a call's messages.
pub const CONTENT: &[(&str, Unit)] = &[
    ("bytes", Unit::Bytes),
    ("chunk_kib", Unit::UpTo(63)),
    // Further messages, which arrive at once and take turns among further accounts.
    ("more", Unit::Count),
    ("more_accounts", Unit::Count),
    ("account", Unit::UpTo(7)),
    ("sequence", Unit::UpTo(u32::MAX as u64)),
    ("kind", Unit::UpTo(streams::KINDS.len() as u64 - 1)),
    ("ahead_ms", Unit::Ms),
    ("behind_ms", Unit::Ms),
    ("lifetime_ms", Unit::Ms),
    ("for_other_node", Unit::Flag),
];

/// How messages arrive, and what the application does with them. An engine reads what applies to it.
pub const DELIVERY: &[(&str, Unit)] = &[
    ("relay", Unit::UpTo(7)),
    ("flipped_bit", Unit::UpTo(u32::MAX as u64)),
    ("other_network", Unit::Flag),
    ("cancel_us", Unit::UpTo(600_000_000)),
    ("shows_durable", Unit::Flag),
    ("shows_unproven", Unit::Flag),
    ("mail", Unit::Flag),
    ("forward", Unit::Flag),
    ("hold", Unit::Flag),
    ("slotless", Unit::Flag),
    ("disconnects", Unit::Flag),
    ("lost_frames", Unit::Count),
    ("held_ahead_ms", Unit::Ms),
    ("handler_ms", Unit::UpTo(600_000)),
    ("leaves_mail", Unit::Flag),
];

/// Returns the value of a setting, given its name, unit and default. An engine declares its settings by reading them.
pub type ReadSetting<'a> = &'a mut dyn FnMut(&'static str, Unit, u64) -> u64;

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verb {
    /// A node's first action names the engine that each boot opens, and its arguments are the settings.
    OpenStreams,
    OpenGuard,
    Receive,
    /// Receives the messages of the earlier call with the same name again.
    Repeat,
    Send,
    /// Drains the mail, or removes idle peers.
    Tend,
}

impl Verb {
    /// Reads the settings of the engine that it opens, if any.
    pub fn declare(self, read: ReadSetting<'_>) {
        match self {
            Self::OpenStreams => _ = streams::configure(read),
            Self::OpenGuard => _ = guard::configure(read),
            _ => {}
        }
    }

    pub fn arguments(self) -> Vec<(&'static str, Unit)> {
        let mut settings = Vec::new();
        self.declare(&mut |name, _, default| {
            settings.push((name, Unit::UpTo(default * MAX_SETTING_FACTOR)));
            default
        });
        match self {
            Self::OpenStreams | Self::OpenGuard => settings,
            Self::Receive | Self::Send => [CONTENT, DELIVERY].concat(),
            Self::Repeat | Self::Tend => DELIVERY.to_vec(),
        }
    }
}

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Call {
    #[serde(rename = "do")]
    pub verb: Verb,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub name: String,
    pub with: BTreeMap<String, u64>,
}

/// A call with its name resolved.
pub struct Step {
    pub action: ActionId,
    pub node: NodeId,
    pub verb: Verb,
    pub at: SimTime,
    /// The call that has created the messages, if this one repeats them.
    original: Option<Arc<Step>>,
    pub with: BTreeMap<String, u64>,
}

/// One message of a step.
#[derive(Clone)]
pub struct Input {
    pub step: Arc<Step>,
    pub id: MessageId,
    pub account: u64,
    pub sequence: u64,
    pub stamped: WallMs,
}

impl Step {
    pub fn get(&self, name: &str) -> u64 {
        let is_in = |list: &[(&str, Unit)]| list.iter().any(|(known, _)| *known == name);
        assert!(is_in(CONTENT) || is_in(DELIVERY), "no argument is called {name}");
        let source = self.original.as_deref().filter(|_| is_in(CONTENT)).unwrap_or(self);
        source.with.get(name).copied().unwrap_or(0)
    }

    pub fn has(&self, name: &str) -> bool {
        self.get(name) > 0
    }

    pub fn is_forged(&self) -> bool {
        self.has("flipped_bit") || self.has("other_network")
    }

    pub fn network(&self) -> NetworkId {
        if self.has("other_network") { NetworkId(!NETWORK.0) } else { NETWORK }
    }

    pub fn tampered(&self, bytes: &[u8]) -> bytes::Bytes {
        let mut bytes = bytes.to_vec();
        if let Some(bit) = self.get("flipped_bit").checked_sub(1) {
            let index = (bit / 8) as usize % bytes.len();
            bytes[index] ^= 1 << (bit % 8);
        }
        bytes.into()
    }

    pub const fn true_time(&self) -> WallMs {
        WallMs(EPOCH_MS + self.at.as_us() / 1_000)
    }

    pub fn inputs(self: &Arc<Self>) -> impl Iterator<Item = Input> {
        let original = self.original.as_ref().unwrap_or(self);
        let accounts = self.get("more_accounts") + 1;
        (0..=self.get("more")).map(move |ordinal| Input {
            step: Arc::clone(self),
            id: MessageId { action: original.action, ordinal: ordinal as u32 },
            account: self.get("account") + ordinal % accounts,
            sequence: self.get("sequence") + ordinal / accounts,
            stamped: WallMs(original.true_time().0 + self.get("ahead_ms") - self.get("behind_ms")),
        })
    }
}

/// Validates the actions, and returns the step of each.
pub fn steps(plan: &Plan) -> Result<Vec<Arc<Step>>, PlanError> {
    ensure(plan.config.fields().is_empty(), "config", "the settings of a node belong in its first action")?;
    let mut by_name = BTreeMap::new();
    let mut steps: Vec<Arc<Step>> = Vec::new();
    for action in &plan.actions {
        let location = format!("action {}", action.id.0);
        let node = action.node;
        let Call { verb, name, with } =
            action.act.read().map_err(|error| PlanError::wrong(&location, error))?;
        let arguments = verb.arguments();
        for (name, value) in &with {
            let is_valid = arguments.iter().any(|(known, unit)| known == name && *value <= unit.max());
            ensure(is_valid, &location, format_args!("`{name}` is too large, or no argument of this call"))?;
        }
        let is_first = steps.iter().all(|step| step.node != node);
        let is_open = matches!(verb, Verb::OpenStreams | Verb::OpenGuard);
        ensure(is_first == is_open, &location, "a node opens its engine in its first action, and no other")?;
        let original = by_name.get(&(node, name.clone())).cloned();
        let problem = "a `repeat` needs the name of an earlier `receive`, and no other call may use that";
        ensure(original.is_some() == (verb == Verb::Repeat), &location, problem)?;
        let step = Arc::new(Step {
            action: action.id,
            node,
            verb,
            at: SimTime::from_us(action.at_us),
            original,
            with,
        });
        if verb == Verb::Receive && !name.is_empty() {
            by_name.insert((node, name), Arc::clone(&step));
        }
        steps.push(step);
    }
    Ok(steps)
}
