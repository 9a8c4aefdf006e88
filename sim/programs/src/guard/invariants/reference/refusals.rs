//! The rules for refusals that need no state of the guard: which messages are refused before the peer table
//! is consulted, and what a refusal must report to its caller.

use super::{Context, Mismatch, expect_equal};
use crate::guard::calls::{Call, Provenance};
use groundhog_core::accounts::SigningAccount;
use groundhog_engine::guard::Refused;
use groundhog_engine::guard::conduct::Violation;
use groundhog_engine::guard::events::Decision;
use groundhog_engine::identity::Did;

/// The true reasons for refusing a message before the peer table is consulted. The guard may report any of them.
pub(super) fn early_refusals(
    call: &Call,
    context: &Context<'_>,
) -> impl Iterator<Item = &'static str> + use<> {
    let limits = &context.config.limits;
    let now_ms = context.wall_ms();
    let is_own = |name: Did| {
        context.names.peers.get(&name).is_some_and(|peer| peer.account == SigningAccount::own(context.node))
    };
    let Provenance { signer, is_forged, .. } = call.provenance;
    // The connection leads back to this node, which must not penalise itself for a forgery.
    let is_loopback = is_own(call.connection.peer);
    let reasons = [
        (is_forged && !is_loopback, "invalid-signature"),
        (is_loopback || is_own(signer), "own"),
        (call.stamped.0 < now_ms.saturating_sub(limits.max_age_ms), "stale"),
        (call.stamped.0 > now_ms + limits.max_skew_ms, "future"),
    ];
    reasons.into_iter().filter(|(is_true, _)| *is_true).map(|(_, reason)| reason)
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
