//! Transactions of accounts that nobody knows, each free to mint.

use super::{At, IN_A_FRAME, is_zero};
use crate::accounts::derive_key;
use crate::plan::PlanError;
use crate::units::NodeId;
use crate::words::{apart, counted, kebab};
use groundhog_engine::identity::signing::KeyPair;
use groundhog_engine::streams::key::Class;
use serde::{Deserialize, Serialize};

/// The furthest that an origin may set its stamp from its clock: a day.
const MAX_STAMP_MS: u64 = 86_400_000;

/// What is wrong with a proof, so that nothing of it may be admitted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Forgery {
    /// The origin's signature is another's.
    Transaction,
    /// The last hop's signature is another's.
    Payload,
    /// The account never delegated to the key that signs.
    Delegation,
}

/// One transaction of each of `count` accounts, pushed past the adversary's own lanes: it keeps no window and waits for no
/// credit, and its link's bandwidth alone holds it back.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Flood {
    /// The destination.
    pub to: NodeId,
    /// An honest relay on the way; `None` over the adversary's own connection, or, on a ring where it has none to the
    /// destination, from member to member.
    pub via: Option<NodeId>,
    /// The class.
    pub class: Class,
    /// The party whose accounts these are: the same number gives the same accounts, whichever node sends.
    pub keys: u32,
    /// The first account of the party that sends.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub first_key: u32,
    /// The sequence that each account signs.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub sequence: u32,
    /// Accounts.
    pub count: u32,
    /// Time between two of them.
    pub every_us: u64,
    /// Bytes of data in each message.
    pub bytes: u32,
    /// How far the stamp is ahead of the adversary's clock, in milliseconds; negative for behind.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub stamp_ms: i64,
    /// What is forged of each.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub forgery: Option<Forgery>,
}

impl Flood {
    /// One small message, signed as its adversary's clock has it and sent straight, of the first account of a party.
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
        let words = [seed, self.keys.into(), number.into()].map(u64::to_le_bytes);
        derive_key(&[b"groundhog minted key", b"account", &words[0], &words[1], &words[2]])
    }

    pub(super) fn check(&self, at: &At<'_>) -> Result<(), PlanError> {
        at.exists(self.to)?;
        at.has_messages(self.count, self.bytes, IN_A_FRAME)?;
        let what =
            format_args!("`stamp_ms` is {}, but may be at most {MAX_STAMP_MS} either way", self.stamp_ms);
        at.ensure(self.stamp_ms.unsigned_abs() <= MAX_STAMP_MS, what)?;
        if at.plan.ring.is_none() {
            return at.linked_by(self.via, self.to);
        }
        at.by_ring(self.via)?;
        at.connected(self.to)
    }

    pub(super) fn words(&self, node: NodeId) -> String {
        let messages = counted(self.count.into(), &format!("{} message", self.class));
        let from = format!("from new accounts of attacker {}", self.keys);
        let mut text = format!("an attacker at {node} sends {messages} {from} to {}", self.to);
        text.extend(self.via.map(|via| format!(" through {via}")));
        let mut more = |is_said: bool, what: String| text.extend(is_said.then_some(what));
        more(self.first_key > 0, format!(", from account {} on", self.first_key));
        more(self.sequence > 0, format!(", each at sequence {}", self.sequence));
        more(self.bytes > 0, format!(", {} each", counted(self.bytes.into(), "byte")));
        more(self.stamp_ms != 0, format!(", dated {:+} ms from its clock", self.stamp_ms));
        text.extend(self.forgery.map(|forgery| format!(", with a forged {}", kebab(forgery))));
        text + &apart(self.count, self.every_us)
    }
}
