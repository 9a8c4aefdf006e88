//! Generates and describes the bursts of peers that violate the link protocol. Their invalid input is built
//! when the action runs.

use super::draft::prelude::*;
use crate::keys::PEERS;
use crate::{Config, Flood};
use groundhog_core::units::ActionId;
use groundhog_core::words::{apart, counted};
use serde::{Deserialize, Serialize};

/// What a hostile peer sends. The keys that begin with `hostile_` describe each kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Hostility {
    Frames,
    Batches,
    Chunks,
    Payloads,
    Mail,
    Signals,
    Fields,
    MailFields,
    Sequences,
    Envelopes,
}

/// The action of a hostile peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HostileBurst {
    pub(crate) hostility: Hostility,
    pub(crate) to: NodeId,
    /// Bursts with the same number share an account.
    pub(crate) party: u32,
    pub(crate) count: u32,
    pub(crate) every_us: u64,
    /// Bytes of data in each message.
    pub(crate) bytes: u32,
}

/// The message size of the kinds that need no particular one.
const SMALL_BYTES: u32 = 64;

/// Large enough for three chunks of the minimum size.
const CHUNKED_BYTES: u32 = 2_000;

/// The maximum size of the messages whose length varies. It is above 127, so that some lengths need a second
/// byte in their variable-length encoding.
const VARIED_BYTES: u32 = 200;

/// Each kind of burst, with the scenario key that gives its number.
const KEYS_AND_KINDS: [(&Key, Hostility); 10] = [
    (&PEERS.hostile_frames, Hostility::Frames),
    (&PEERS.hostile_batches, Hostility::Batches),
    (&PEERS.hostile_chunks, Hostility::Chunks),
    (&PEERS.hostile_payloads, Hostility::Payloads),
    (&PEERS.hostile_mail, Hostility::Mail),
    (&PEERS.hostile_signals, Hostility::Signals),
    (&PEERS.hostile_fields, Hostility::Fields),
    (&PEERS.hostile_mail_fields, Hostility::MailFields),
    (&PEERS.hostile_sequences, Hostility::Sequences),
    (&PEERS.hostile_envelopes, Hostility::Envelopes),
];

/// Generates the hostile bursts, which start in the first half of the fault period. `busy_link` prefers links
/// that also carry honest traffic.
pub(crate) fn generate(draft: &Draft<'_>) -> Vec<plan::Action> {
    let mut actions = Vec::new();
    for (key, hostility) in KEYS_AND_KINDS {
        if !hostility.applies_to(&draft.config) {
            continue;
        }
        let purpose = key.path;
        let count = draft.count(key, purpose);
        draft.work_limit.check_actions(draft.typed_actions.len() + actions.len() + count as usize);
        // Each burst samples from its own random stream, which `purpose` names.
        for mut dice in draft.occurrence_streams(key, count, purpose) {
            let (node, to) = draft.busy_link(&mut dice);
            let burst = HostileBurst {
                hostility,
                to,
                party: actions.len() as u32,
                count: draft.roll(&PEERS.hostile_messages, &mut dice),
                every_us: draft.roll(&PEERS.hostile_every_us, &mut dice),
                bytes: hostility.message_bytes(),
            };
            actions.push(plan::Action {
                // The id is assigned when the plan is complete.
                id: ActionId(0),
                at_us: draft.start_us(&mut dice, draft.chaos_us / 2 + 1, NO_DURATION),
                node,
                act: Act::Hostile(burst).into(),
            });
        }
    }
    actions
}

impl HostileBurst {
    /// The class of its frames, except that a batch uses every lane.
    pub const CLASS: Class = Class::Application;

    /// A flood with the same frames, in number and size.
    pub(super) const fn as_flood(&self) -> Flood {
        let &Self { to, party, count, every_us, bytes, .. } = self;
        Flood { count, every_us, bytes, ..Flood::one(to, Self::CLASS, party) }
    }

    /// Describes the burst in a sentence. `node` is the hostile peer.
    pub fn describe(&self, node: NodeId) -> String {
        let &Self { hostility, to, count, every_us, .. } = self;
        let noun = match hostility {
            Hostility::Frames => "frame",
            Hostility::Batches => "batched frame",
            Hostility::Chunks => "chunk",
            Hostility::Payloads => "namespace payload",
            Hostility::Mail => "invalid mail",
            Hostility::Signals => "false signal",
            Hostility::Fields => "altered frame",
            Hostility::MailFields => "altered mail",
            Hostility::Sequences => "edge-case sequence number",
            Hostility::Envelopes => "mismatched chunk",
        };
        let messages = counted(count.into(), noun);
        format!("a hostile peer at {node} sends {messages} to {to}{}", apart(count, every_us))
    }
}

impl Hostility {
    const fn message_bytes(self) -> u32 {
        match self {
            Self::Chunks | Self::Envelopes => CHUNKED_BYTES,
            Self::Fields | Self::MailFields | Self::Sequences => VARIED_BYTES,
            _ => SMALL_BYTES,
        }
    }

    /// Whether the configuration allows this kind. Hostile payloads need a namespace.
    pub fn applies_to(self, config: &Config) -> bool {
        self != Self::Payloads || config.links.namespace.is_some()
    }
}

impl crate::Plan {
    /// What each hostile action sends.
    pub(crate) fn hostilities(&self) -> impl Iterator<Item = (ActionId, Hostility)> {
        self.actions.iter().filter_map(|action| match action.act {
            Act::Hostile(burst) => Some((action.id, burst.hostility)),
            _ => None,
        })
    }
}
