//! Recognises that a search of `size` cannot succeed, because a limit other than the varied key refuses messages.

use super::experiment::key_of;
use super::trials::{SearchTrials, Trial, Verdict};
use crate::requirements::requirement::Check;
use groundhog_sim::plan::keys::streams::MAIL;

/// The reasons for a refusal or a loss that a limit causes, and the keys of that limit in any protection.
const LIMIT_KEYS: [(&str, &[&str]); 23] = [
    ("full", &["registry.max_entries", "guard.max_peers"]),
    ("old-certificate", &["registry.certificate_messages"]),
    ("expired", &["registry.valid_for_s", "config.transaction_lifetime_ms"]),
    ("too-far", &["registry.max_lifetime_s"]),
    ("stale", &["guard.max_age_ms"]),
    ("future", &["guard.max_skew_ms"]),
    ("waits-full", &["receipts.waits"]),
    ("deferred-queue-full", &["receipts.deferred_capacity"]),
    ("held-too-long", &["receipts.deferred_ceiling_ms"]),
    ("introduction-rate-exhausted", &["receipts.introductions_per_s", "receipts.introduction_burst"]),
    ("delegation-expired", &["config.delegation_lifetime_ms"]),
    ("message-rate-exhausted", &["config.quota_messages_per_s", "config.quota_message_burst"]),
    ("byte-rate-exhausted", &["config.quota_bytes_per_s", "config.quota_byte_burst"]),
    ("quota-table-capacity-exhausted", &["config.quota_records"]),
    ("stream-capacity-exceeded", &["config.stream_capacity", "config.slot_floor", "config.slot_pool"]),
    ("over-budget", &["config.store_budget_bytes"]),
    ("relay-custody-full", &["config.custody_entries"]),
    ("no-room", &["mail.carrier_bytes"]),
    ("mail-expired", &["mail.lifetime_ms"]),
    ("reference-miss", &["peers.references_received"]),
    ("too-many-messages", &["peers.pending_messages"]),
    ("peer-full", &["peers.peer_reassembly_bytes"]),
    ("reassembly-full", &["peers.reassembly_bytes"]),
];

/// The reasons for which the limit of this key can refuse or lose a message.
pub fn reasons_of(path: &str) -> impl Iterator<Item = &'static str> {
    LIMIT_KEYS.into_iter().filter(move |(_, keys)| keys.contains(&path)).map(|(reason, _)| reason)
}

/// The cause of loss of mail that a full inbox evicts.
pub const EVICTED: &str = "pushed-out";

/// The limit that makes both ends of the tested values fail, with its reason, unless it is the `varied` key's own.
pub fn find(varied: &str, checks: &[Check], search: &SearchTrials) -> Option<String> {
    let values = || search.trials.iter().map(|trial| trial.value);
    let low = search.last_trial(values().min()?)?;
    let high = search.last_trial(values().max()?)?;
    if low.verdict() != Verdict::Fail || high.verdict() != Verdict::Fail {
        return None;
    }
    let evicts = |trial: &Trial| trial.metrics.share(&format!("losses.{EVICTED}")) > 0.0;
    let better = if high.metrics.share("losses") <= low.metrics.share("losses") { high } else { low };
    let sets_amount = [MAIL.mails.path, MAIL.origins.path].contains(&varied);
    if evicts(better) && fails_by_losses(better, checks) && !sets_amount {
        return Some(format!("the fixed limit of 64 mails in an inbox ({EVICTED})"));
    }
    let is_limit_with_room = search.peak_use(high).is_some_and(|peak| peak < high.value);
    let is_high_better = is_limit_with_room || high.metrics.share("refused") < low.metrics.share("refused");
    let (better, worse) = if is_high_better { (high, low) } else { (low, high) };
    let share_of = |trial: &Trial, reason: &str| trial.metrics.share(&format!("refused-messages.{reason}"));
    let is_main_reason = |reason: &str| 2.0 * share_of(better, reason) > better.metrics.share("undelivered");
    let (reason, keys) = LIMIT_KEYS.into_iter().find(|(reason, _)| is_main_reason(reason))?;
    // If the ends fail for different reasons, a value between them may pass.
    let binds_everywhere = is_limit_with_room || share_of(worse, reason) > 0.0;
    if keys.contains(&varied) || !binds_everywhere || !fails_by_losses(better, checks) {
        return None;
    }
    let keys = Vec::from_iter(keys.iter().copied().filter(|key| key_of(&better.scenario, key).is_some()));
    (!keys.is_empty()).then(|| format!("{} ({reason})", keys.join(" or ")))
}

/// Whether a trial misses a requirement because messages did not arrive.
fn fails_by_losses(trial: &Trial, checks: &[Check]) -> bool {
    checks.iter().filter(|check| !check.holds(&trial.metrics)).any(|check| {
        let is_infinitely_late = check.column.value(&trial.metrics).is_some_and(f64::is_infinite);
        is_infinitely_late || check.limits_losses()
    })
}

#[cfg(all(test, feature = "builtin"))]
mod tests {
    use super::*;
    use crate::names;

    #[test]
    fn every_reason_and_key_exists() {
        let terms = names::all_terms();
        let protections = groundhog_sim::protections::built_in();
        for (reason, keys) in LIMIT_KEYS {
            assert!(terms.iter().any(|term| term.name == reason), "{reason}");
            for path in keys {
                let mut known = protections.iter().flat_map(|protection| protection.vocabulary().keys());
                assert!(known.any(|key| key.path == *path), "{path}");
            }
        }
    }
}
