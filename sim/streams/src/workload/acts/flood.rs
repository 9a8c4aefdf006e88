//! The action in which an attacker floods a node with transactions from new accounts. Accounts cost nothing
//! to create, and each one asks for a new stream in the victim's table.
//!
//! The *adversary* is the node that sends the flood. The *party* is the numbered owner of the accounts, which
//! reports call "attacker N". One party can send from several nodes.

use super::{ActionContext, FRAME_LIMIT};
use groundhog_core::accounts::derive_key_of_owner;
use groundhog_core::plan::script::ClassName;
use groundhog_core::plan::{PlanError, is_default};
use groundhog_core::units::NodeId;
use groundhog_core::words::{apart, counted};
use groundhog_engine::identity::signing::KeyPair;
use groundhog_engine::streams::key::Class;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The maximum offset of a timestamp from the sender's clock: one day.
const MAX_STAMP_MS: u64 = 86_400_000;

/// The signature that is forged in a flood. No such transaction may be admitted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Forgery {
    /// The origin's signature is invalid.
    Transaction,
    /// The signature that the last hop puts on the payload around the transaction is invalid.
    Payload,
    /// The account never delegated to the key that signs.
    Delegation,
}

impl Forgery {
    /// Its name in plans and messages.
    pub const fn id(self) -> &'static str {
        match self {
            Self::Transaction => "transaction",
            Self::Payload => "payload",
            Self::Delegation => "delegation",
        }
    }
}

/// One transaction from each of `count` accounts. A flood bypasses the adversary's lanes and ignores their
/// window and credit, so only the link's bandwidth limits it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Flood {
    /// The destination.
    pub to: NodeId,
    /// An honest relay. Without one, the flood uses the adversary's own connection to the destination, or is
    /// routed over the ring if there is no such connection. Each connection has its own share of the table, so
    /// a flood shuts out only the honest senders that use the same relay.
    pub via: Option<NodeId>,
    /// The class.
    #[schemars(with = "ClassName", extend("default" = "e2e"))]
    pub class: Class,
    /// The default of `count`. It also identifies the attacker: the same number gives the same accounts,
    /// whichever node sends.
    #[schemars(extend("default" = 100))]
    pub keys: u32,
    /// The index of the first of the attacker's accounts to use. Each repetition goes on with the next accounts.
    #[schemars(extend("advance" = "count"))]
    #[serde(default, skip_serializing_if = "is_default")]
    pub first_key: u32,
    /// The sequence that each account signs.
    #[serde(default, skip_serializing_if = "is_default")]
    pub sequence: u32,
    /// The number of accounts. Each sends one transaction. A connection has room for 3,360 streams by default, so
    /// a smaller flood reaches no limit.
    #[schemars(range(min = 1), extend("same_as" = "keys"))]
    pub count: u32,
    /// The interval between transactions, in microseconds.
    #[schemars(extend("default" = 1_000, "interval_of" = "count"))]
    pub every_us: u64,
    /// Bytes of data in each message.
    #[schemars(extend("default" = 32))]
    pub bytes: u32,
    /// How far each timestamp is ahead of the adversary's clock, in milliseconds; negative for behind.
    #[serde(default, skip_serializing_if = "is_default")]
    #[schemars(range(min = -MAX_STAMP_MS.cast_signed(), max = MAX_STAMP_MS))]
    pub stamp_ms: i64,
    /// The signature that is forged in each transaction, if any.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub forgery: Option<Forgery>,
}

impl Flood {
    /// One small message from a party's first account, sent directly and dated by the adversary's clock.
    /// `keys` is the party's number.
    pub const fn one(to: NodeId, class: Class, keys: u32) -> Self {
        Self {
            to,
            via: None,
            class,
            keys,
            first_key: 0,
            sequence: 0,
            count: 1,
            every_us: 0,
            bytes: 64,
            stamp_ms: 0,
            forgery: None,
        }
    }

    /// Derives one of the party's accounts from the plan's seed.
    pub(crate) fn account(&self, seed: u64, number: u32) -> KeyPair {
        let [seed, party, account] = [seed, self.keys.into(), number.into()].map(u64::to_le_bytes);
        derive_key_of_owner(number as usize, &[b"groundhog minted key", b"account", &seed, &party, &account])
    }

    /// Validates the size and timestamp of its transactions, and that they can reach the destination.
    pub(super) fn check(&self, context: &ActionContext<'_>) -> Result<(), PlanError> {
        context.check_node_exists(self.to)?;
        context.check_messages(self.count, self.bytes, FRAME_LIMIT)?;
        let problem =
            format_args!("`stamp_ms` is {}, but may be at most {MAX_STAMP_MS} either way", self.stamp_ms);
        context.ensure(self.stamp_ms.unsigned_abs() <= MAX_STAMP_MS, problem)?;
        if context.plan.ring.is_none() {
            return context.check_path(self.via, self.to);
        }
        // On a ring, routing chooses the relays, so the flood must not name one.
        context.check_no_relay(self.via)?;
        context.check_can_connect(self.to)
    }

    /// Describes the flood in a sentence. `node` is the adversary.
    pub(super) fn describe(&self, node: NodeId) -> String {
        let messages = counted(self.count.into(), &format!("{} message", self.class));
        let accounts = format!("from new accounts of attacker {}", self.keys);
        let mut text = format!("an attacker at {node} sends {messages} {accounts} to {}", self.to);
        if let Some(via) = self.via {
            text.push_str(&format!(" through {via}"));
        }
        let mut append_if = |condition: bool, clause: String| {
            if condition {
                text.push_str(&clause);
            }
        };
        append_if(self.first_key > 0, format!(", from account {} on", self.first_key));
        append_if(self.sequence > 0, format!(", each at sequence {}", self.sequence));
        append_if(self.bytes > 0, format!(", {} each", counted(self.bytes.into(), "byte")));
        append_if(self.stamp_ms != 0, format!(", dated {:+} ms from its clock", self.stamp_ms));
        if let Some(forgery) = self.forgery {
            text.push_str(&format!(", with a forged {}", forgery.id()));
        }
        text + &apart(self.count, self.every_us)
    }
}
