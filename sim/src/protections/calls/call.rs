//! The actions of a plan. An argument that is left out or 0 is that of an honest, timely peer, so the shrinker leaves
//! only those that matter.

use super::engine::{Argument, Engine, NETWORK, Unit};
use super::{guard, receipts, registry, streams};
use crate::plan::{ClockFault, FaultKind, Plan, PlanError, When, check::ensure};
use crate::units::{ActionId, EPOCH_MS, MessageId, NodeId, SimTime};
use groundhog_engine::{identity::NetworkId, units::WallMs};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::{fmt, sync::Arc};

/// Which messages a call has, in every engine.
const MESSAGES: &[Argument] = &[
    // Further messages, which arrive at once and take turns among further accounts.
    ("more", Unit::Count),
    ("more_accounts", Unit::Count),
    ("account", Unit::UpTo(7)),
];
const SEQUENCE: Argument = ("sequence", Unit::UpTo(u32::MAX as u64));
const CANCELLATION: Argument = ("cancel_us", Unit::UpTo(600_000_000));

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
    /// The engine that it opens, if any.
    pub const fn engine(self) -> Option<&'static Engine> {
        match self {
            Self::OpenStreams => Some(&streams::ENGINE),
            Self::OpenGuard => Some(&guard::ENGINE),
            Self::OpenRegistry => Some(&registry::ENGINE),
            Self::OpenReceipts => Some(&receipts::ENGINE),
            Self::Receive | Self::Repeat | Self::Send | Self::Tend => None,
        }
    }

    /// `None` if the engine has no such call.
    pub fn arguments(self, engine: &Engine) -> Option<Vec<Argument>> {
        let own = engine.other_calls.iter().find(|(verb, _)| *verb == self).map(|(_, arguments)| *arguments);
        match (self, own) {
            (Self::Receive, _) => {
                [MESSAGES, engine.content, engine.delivery, &[SEQUENCE, CANCELLATION]].concat()
            }
            (Self::Repeat, _) => [engine.delivery, &[CANCELLATION]].concat(),
            (Self::Send, Some(own)) => [MESSAGES, own, &[CANCELLATION]].concat(),
            (_, Some(own)) => [own, &[CANCELLATION]].concat(),
            (Self::Send | Self::Tend, None) => return None,
            _ => engine
                .settings()
                .iter()
                .map(|setting| (setting.name, Unit::UpTo(setting.largest())))
                .collect(),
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
    pub with: BTreeMap<String, u64>,
}

/// A sentence without its subject. The shrinker sets arguments to 0 instead of removing them, so those are left out.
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
        for (name, value) in self.with.iter().filter(|(_, value)| **value > 0) {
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
    with: BTreeMap<String, u64>,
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

impl Input {
    pub fn unique_bytes(&self) -> [u8; 16] {
        (u128::from(self.id.action.0) << 32 | u128::from(self.id.ordinal)).to_be_bytes()
    }
}

impl Step {
    pub fn get(&self, name: &str) -> u64 {
        self.with.get(name).copied().unwrap_or(0)
    }

    pub fn get_or(&self, name: &str, default: u64) -> u64 {
        if self.has(name) { self.get(name) } else { default }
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

    pub fn tampered(&self, bytes: &bytes::Bytes) -> bytes::Bytes {
        let Some(bit) = self.get("flipped_bit").checked_sub(1) else { return bytes.clone() };
        let mut bytes = bytes.to_vec();
        let index = (bit / 8) as usize % bytes.len();
        bytes[index] ^= 1 << (bit % 8);
        bytes.into()
    }

    /// The call that has created the messages.
    pub fn creator(&self) -> &Self {
        self.original.as_deref().unwrap_or(self)
    }

    pub fn inputs(self: &Arc<Self>) -> impl Iterator<Item = Input> {
        let Step { action, wall, .. } = *self.creator();
        let accounts = self.get("more_accounts") + 1;
        (0..=self.get("more")).map(move |ordinal| Input {
            step: Arc::clone(self),
            id: MessageId { action, ordinal: ordinal as u32 },
            account: self.get("account") + ordinal % accounts,
            sequence: self.get("sequence") + ordinal / accounts,
            stamped: WallMs(wall.plus_ms(self.get("ahead_ms")).0.saturating_sub(self.get("behind_ms"))),
        })
    }
}

/// Peers follow the steps of the node's clock. Otherwise the first step would make all later messages untimely.
fn wall_at(plan: &Plan, stepped_node: NodeId, at_us: u64) -> WallMs {
    let steps = plan.faults.iter().filter_map(|fault| match (&fault.at, &fault.kind) {
        (When::Time { us }, FaultKind::Clock { node, fault: ClockFault::Step { by_ms } }) => {
            (*node == stepped_node && *us <= at_us).then_some(*by_ms)
        }
        _ => None,
    });
    WallMs(steps.fold(EPOCH_MS + at_us / 1_000, u64::saturating_add_signed))
}

/// Validates the actions, and returns the step of each.
pub fn steps(plan: &Plan) -> Result<Vec<Arc<Step>>, PlanError> {
    ensure(plan.config.fields().is_empty(), "config", "the settings of a node belong in its first action")?;
    let mut engines = BTreeMap::new();
    let mut by_name: BTreeMap<_, Arc<Step>> = BTreeMap::new();
    let mut steps = Vec::new();
    for action in &plan.actions {
        let location = format!("action {}", action.id.0);
        let node = action.node;
        let Call { verb, name, mut with } =
            action.act.read().map_err(|error| PlanError::wrong(&location, error))?;
        let problem = "a node opens its engine in its first action, and in no other";
        let engine = engines.get(&node).copied().xor(verb.engine());
        let engine = engine.ok_or_else(|| PlanError::wrong(&location, problem))?;
        engines.insert(node, engine);
        let arguments = verb
            .arguments(engine)
            .ok_or_else(|| PlanError::wrong(&location, "the node's engine has no such call"))?;
        for (name, value) in &with {
            let Some((_, unit)) = arguments.iter().find(|(known, _)| known == name) else {
                let known = Vec::from_iter(arguments.iter().map(|(known, _)| *known)).join(", ");
                return Err(PlanError::wrong(
                    &location,
                    format!("`{name}` is no argument of this call; use {known}"),
                ));
            };
            let largest = unit.largest();
            ensure(*value <= largest, &location, format_args!("`{name}` can be at most {largest}"))?;
        }
        let original = by_name.get(&(node, name.clone())).cloned();
        let problem = "a `repeat` needs the name of an earlier `receive`, and no other call may use that";
        ensure(original.is_some() == (verb == Verb::Repeat), &location, problem)?;
        let wall = wall_at(plan, node, action.at_us);
        if let Some(original) = &original {
            let content = MESSAGES.iter().chain(engine.content).chain([&SEQUENCE]);
            with.extend(content.map(|&(name, _)| (name.to_owned(), original.get(name))));
        }
        let at = SimTime::from_us(action.at_us);
        let step = Arc::new(Step { action: action.id, node, verb, at, wall, original, with });
        if verb == Verb::Receive && !name.is_empty() {
            by_name.insert((node, name), Arc::clone(&step));
        }
        steps.push(step);
    }
    Ok(steps)
}
