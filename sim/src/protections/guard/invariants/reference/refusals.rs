//! The rules for refusals that need no state of the guard: which messages are refused before the peer table
//! is consulted, and what a refusal must report to its caller.

use super::{Context, Mismatch, expect_equal};
use crate::accounts::Account;
use crate::protections::guard::calls::{Call, Provenance};
use groundhog_engine::guard::Refused;
use groundhog_engine::guard::conduct::Violation;
use groundhog_engine::guard::events::Decision;
use groundhog_engine::identity::Did;

/// The reason for refusing a message before the peer table is consulted, if there is one.
pub(super) fn early_refusal(call: &Call, context: &Context<'_>) -> Option<&'static str> {
    let limits = &context.config.limits;
    let now_ms = context.wall_ms();
    let is_own = |name: Did| {
        context.names.peers.get(&name).is_some_and(|peer| peer.account == Account::own(context.node))
    };
    // The arms are in the order of the guard's checks.
    match call.provenance {
        // A loopback: the connection leads back to this node. It is refused before the signature is verified.
        _ if is_own(call.connection.peer) => Some("own"),
        Provenance { is_forged: true, .. } => Some("invalid-signature"),
        // Another node has delivered a message that this node signed.
        Provenance { signer, .. } if is_own(signer) => Some("own"),
        _ if call.stamped.0 < now_ms.saturating_sub(limits.max_age_ms) => Some("stale"),
        _ if call.stamped.0 > now_ms + limits.max_skew_ms => Some("future"),
        _ => None,
    }
}

pub(super) fn wrong_verdict(call: &Call, actual: Decision, expected: impl std::fmt::Display) -> Mismatch {
    format!("judged {call} as \"{actual}\"; the model expects \"{expected}\"")
}

/// A refusal must name the message's sequence and the right peer, and report misconduct only for a forgery.
/// The right peer is the signer, except that a forgery or a loopback is attributed to the connection.
pub(super) fn check_refusal(call: &Call, refused: &Refused) -> Result<(), Mismatch> {
    let is_forged = refused.reason.id() == "invalid-signature";
    let is_loopback = refused.reason.id() == "own" && refused.peer == call.connection.peer;
    let peer = if is_forged || is_loopback { call.connection.peer } else { call.provenance.signer };
    let expected = (peer, call.sequence.0, is_forged.then_some(Violation::InvalidSignature));
    let describe = |(peer, sequence, violation): (Did, u64, Option<Violation>)| {
        format!("#{sequence} of {peer} with {}", violation.map_or("no violation", |violation| violation.id()))
    };
    let actual = (refused.peer, refused.sequence.0, refused.violation);
    expect_equal(format_args!("refused {call} as"), actual, expected, describe)
}
