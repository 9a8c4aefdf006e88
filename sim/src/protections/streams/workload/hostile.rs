//! Generates, validates and describes the bursts of peers that violate the link protocol.
//!
//! The released [`Act`] cannot gain a variant, so a plan stores each such burst as a flood with the option
//! `hostile`. The option names the kind of invalid input, which is built when the action runs.

use super::draft::prelude::*;
use crate::plan::check::ensure;
use crate::plan::{Entry, PlanError};
use crate::protections::streams::{Config, Flood};
use crate::sorted::SortedMap;
use crate::units::ActionId;
use crate::words::{apart, counted};
use serde::{Deserialize, Serialize};

section! {
    /// Peers that violate the link protocol.
    HOSTILE HostileKeys peers {
        /// Bursts of truncated, padded and non-canonical frames, mixed with valid ones.
        hostile_frames = 0, COUNT;
        /// Bursts of malformed and valid frames that are queued in all four lanes at once, so that the lanes compete.
        hostile_batches = 0, COUNT;
        /// Bursts of reordered, repeated, incomplete and malformed chunks.
        hostile_chunks = 0, COUNT;
        /// Bursts of namespace payloads with repeated and outdated numbers, incarnations and epochs.
        hostile_payloads = 0, COUNT;
        /// Bursts of malformed, misaddressed, forged and postdated mail from a carrier.
        hostile_mail = 0, COUNT;
        /// Bursts of false acknowledgements, excess credit, empty transfers and false answers about delegations.
        hostile_signals = 0, COUNT;
        /// Bursts of frames with a field that was altered after signing, a wrong marker, or a time at the edge of validity.
        hostile_fields = 0, COUNT;
        /// Bursts of mail with the same defects, in the payload or in the holder's proof.
        hostile_mail_fields = 0, COUNT;
        /// Bursts of valid transactions, replays and forks at the edges of the window and of integer widths.
        hostile_sequences = 0, COUNT;
        /// Bursts of chunked messages whose ids nearly collide, or whose envelopes differ from the message in one field.
        hostile_envelopes = 0, COUNT;
        /// Messages per hostile burst.
        hostile_messages = 50, 1..=1_000_000;
        /// Interval between the messages of a hostile burst, in microseconds.
        hostile_every_us = 2_000, TIME_US;
    }
}

/// What a hostile peer sends. [`HostileKeys`] describes each kind.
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

/// The `options` of a hostile flood in a plan.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct FloodOptions {
    hostile: Hostility,
}

/// Large enough for three chunks of the minimum size.
const CHUNKED_BYTES: u32 = 2_000;

/// The maximum size of the messages whose length varies. It is above 127, so that some lengths need a second
/// byte in their variable-length encoding.
const VARIED_BYTES: u32 = 200;

/// Each kind of burst, with the scenario key that gives its number.
const KEYS_AND_KINDS: [(&Key, Hostility); 10] = [
    (&HOSTILE.hostile_frames, Hostility::Frames),
    (&HOSTILE.hostile_batches, Hostility::Batches),
    (&HOSTILE.hostile_chunks, Hostility::Chunks),
    (&HOSTILE.hostile_payloads, Hostility::Payloads),
    (&HOSTILE.hostile_mail, Hostility::Mail),
    (&HOSTILE.hostile_signals, Hostility::Signals),
    (&HOSTILE.hostile_fields, Hostility::Fields),
    (&HOSTILE.hostile_mail_fields, Hostility::MailFields),
    (&HOSTILE.hostile_sequences, Hostility::Sequences),
    (&HOSTILE.hostile_envelopes, Hostility::Envelopes),
];

/// Generates the hostile bursts, which start in the first half of the fault period. `busy_link` prefers links
/// that also carry honest traffic.
pub(crate) fn generate(draft: &Draft<'_>) -> Vec<plan::Action> {
    let mut actions = Vec::new();
    for (key, hostile) in KEYS_AND_KINDS {
        if !hostile.applies_to(&draft.config) {
            continue;
        }
        let purpose = key.path;
        let count = draft.count(key, purpose);
        // Each burst samples from its own random stream, which `purpose` names.
        for mut dice in draft.occurrence_streams(key, count, purpose) {
            let (node, to) = draft.busy_link(&mut dice);
            // A different party number gives each burst its own accounts.
            let party = actions.len() as u32;
            let mut flood = Flood::one(to, Class::Application, party);
            flood.count = draft.roll(&HOSTILE.hostile_messages, &mut dice);
            flood.every_us = draft.roll(&HOSTILE.hostile_every_us, &mut dice);
            flood.bytes = hostile.message_bytes().unwrap_or(flood.bytes);
            let act = Entry::from(Act::Flood(flood)).with_options(&FloodOptions { hostile });
            actions.push(plan::Action {
                // The id is assigned when the plan is complete.
                id: ActionId(0),
                at_us: draft.start_us(&mut dice, draft.chaos_us / 2 + 1, NO_DURATION),
                node,
                act,
            });
        }
    }
    actions
}

/// Returns the kind of each hostile flood in a plan, and validates it. `actions` are the plan's parsed
/// actions, which lack their options.
pub(crate) fn read_hostilities(
    plan: &plan::Plan,
    actions: &[Action],
    config: &Config,
) -> Result<SortedMap<ActionId, Hostility>, PlanError> {
    let mut hostilities = SortedMap::new();
    for (action, serialized) in actions.iter().zip(&plan.actions) {
        let Act::Flood(flood) = &action.act else { continue };
        if !is_hostile(&serialized.act) {
            continue;
        }
        let place = format_args!("options of action {}", action.id.0);
        let options = serialized.act.options().map_err(|error| PlanError::wrong(place, error))?;
        let Some(FloodOptions { hostile }) = options else { continue };
        // Only these five fields apply to a hostile flood, so the others must have their defaults.
        let &Flood { to, keys, count, every_us, bytes, .. } = flood;
        let with_defaults = Flood { count, every_us, bytes, ..Flood::one(to, Class::Application, keys) };
        let rule = "a hostile flood must have class application and no via, first_key, sequence, stamp_ms or forgery";
        ensure(*flood == with_defaults, place, rule)?;
        ensure(hostile.applies_to(config), place, "hostile payloads need config.links.namespace")?;
        hostilities.insert(action.id, hostile);
    }
    Ok(hostilities)
}

/// Whether an action is a flood with the option `hostile`, whatever its value.
pub(crate) fn is_hostile(act: &Entry) -> bool {
    let options = act.options::<serde_json::Value>().ok().flatten();
    let has_option = options.is_some_and(|options| options.get("hostile").is_some());
    has_option && matches!(act.read(), Ok(Act::Flood(_)))
}

/// Describes an action if it is hostile.
pub(crate) fn describe(node: NodeId, act: &Entry) -> Option<String> {
    let Ok(Some(FloodOptions { hostile })) = act.options() else { return None };
    let Ok(Act::Flood(Flood { to, count, every_us, .. })) = act.read() else { return None };
    let noun = match hostile {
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
    Some(format!(
        "a hostile peer at {node} sends {} to {to}{}",
        counted(count.into(), noun),
        apart(count, every_us)
    ))
}

impl Hostility {
    /// The message size that this kind needs, or `None` if the default size of a flood will do.
    const fn message_bytes(self) -> Option<u32> {
        match self {
            Self::Chunks | Self::Envelopes => Some(CHUNKED_BYTES),
            Self::Fields | Self::MailFields | Self::Sequences => Some(VARIED_BYTES),
            _ => None,
        }
    }

    /// Whether the configuration allows this kind. Hostile payloads need a namespace.
    fn applies_to(self, config: &Config) -> bool {
        self != Self::Payloads || config.links.namespace.is_some()
    }
}
