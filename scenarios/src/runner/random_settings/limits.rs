//! The limits of the built-in protections that a random script approaches, and what fills each of them.

use groundhog_sim::plan::{Dice, Scenario};

/// A script can exceed a limit of this size within its work limit. Larger ones are lowered.
const MAX_REACHABLE: u64 = 64;

/// The replay window of streams, and the mails in an inbox.
const FIXED_SIZES_OF_STREAMS: [u64; 2] = [32, 64];

/// An application message of streams may be held as mail for this long, so its stream is remembered longer.
const MAIL_TIME_MS: u64 = 7 * 86_400_000;

#[derive(Clone, Copy)]
pub enum Filler {
    /// Messages of one sender.
    Messages,
    /// The same, in several chunks each.
    LongMessages,
    Senders,
    /// The number in `field` of an entry, such as the accounts of a flood.
    Entry {
        kind: &'static str,
        field: &'static str,
    },
}

pub struct Limit {
    pub key: &'static str,
    pub filler: Filler,
    /// The settings without which the limit has no effect, or is never approached.
    pub needs: &'static [(&'static str, u64)],
}

const fn limit(key: &'static str, filler: Filler, needs: &'static [(&'static str, u64)]) -> Limit {
    Limit { key, filler, needs }
}

const FLOOD: Filler = Filler::Entry { kind: "flood", field: "count" };
const MAIL_FLOOD: Filler = Filler::Entry { kind: "mail-flood", field: "mails" };
const SIGNAL_FLOOD: Filler = Filler::Entry { kind: "signal-flood", field: "count" };
const QUOTA: (&str, u64) = ("config.quota_messages_per_s", 8);
const CHUNKS: (&str, u64) = ("peers.chunk_bytes", 1_024);

const LIMITS: [Limit; 22] = [
    limit("config.lease_length", Filler::Messages, &[]),
    limit("config.lane_window", Filler::Messages, &[]),
    limit("config.quota_message_burst", Filler::Messages, &[QUOTA]),
    limit("config.custody_entries", Filler::Messages, &[("mail.take_after_us", 1_000_000)]),
    limit("peers.mailbox_messages", Filler::Messages, &[("machines.handler_ns", 20_000_000)]),
    limit("peers.tombstones", Filler::LongMessages, &[CHUNKS]),
    limit("peers.pending_messages", Filler::LongMessages, &[CHUNKS, ("links.ordered_per_mille", 0)]),
    limit("config.stream_capacity", FLOOD, &[]),
    limit("config.slot_pool", FLOOD, &[("config.slot_floor", 1)]),
    limit("config.quota_records", FLOOD, &[QUOTA]),
    limit("config.slot_floor", FLOOD, &[("config.slot_pool", 0)]),
    limit("config.inbox_share", MAIL_FLOOD, &[]),
    limit("config.self_share", SIGNAL_FLOOD, &[]),
    limit("guard.lease_length", Filler::Messages, &[]),
    limit("guard.max_peers", Filler::Senders, &[]),
    limit("guard.max_dormant_peers", Filler::Senders, &[]),
    limit("registry.max_entries", Filler::Messages, &[]),
    limit("receipts.waits", Filler::Messages, &[]),
    limit("receipts.seen_capacity", Filler::Messages, &[]),
    limit("receipts.deferred_capacity", Filler::Messages, &[("receipts.ordinary_per_mille", 900)]),
    limit("receipts.introduction_burst", Filler::Messages, &[("receipts.openings_per_mille", 900)]),
    limit("receipts.handlers", Filler::Messages, &[("receipts.handler_ms", 200)]),
];

/// The highest value that a key can have in `scenario`. `None` if its protection has no such key.
pub fn value_of(scenario: &Scenario, path: &str) -> Option<u64> {
    let key = scenario.protection.vocabulary().keys().find(|key| key.path == path)?;
    let value = scenario.draws.get(path).map_or(key.default, |draw| draw.bounds().1);
    Some(value.try_into().unwrap_or(0))
}

/// The value of `key`, if a script can reach it. A value of 0 stands for a large limit or for none.
fn reachable_size(scenario: &Scenario, key: &str) -> Option<u64> {
    value_of(scenario, key).filter(|size| (1..=MAX_REACHABLE).contains(size))
}

/// One limit of the scenario's protection, with a size that a script can reach.
pub fn choose(scenario: &Scenario, dice: &mut Dice) -> Option<(&'static Limit, u64)> {
    let own = Vec::from_iter(LIMITS.iter().filter(|limit| value_of(scenario, limit.key).is_some()));
    let limit = *dice.pick(&own)?;
    // Each sender is a node, which costs more than a message.
    let largest = if matches!(limit.filler, Filler::Senders) { 12 } else { 40 };
    Some((limit, reachable_size(scenario, limit.key).unwrap_or_else(|| dice.between(2, largest))))
}

/// The sizes of the reachable limits that the messages of one sender fill. It is never empty.
pub fn message_limits(scenario: &Scenario) -> Vec<u64> {
    let of_messages = LIMITS.iter().filter(|limit| matches!(limit.filler, Filler::Messages));
    let mut sizes = Vec::from_iter(of_messages.filter_map(|limit| reachable_size(scenario, limit.key)));
    if scenario.protection.id() == "streams" {
        sizes.extend(FIXED_SIZES_OF_STREAMS);
    }
    if sizes.is_empty() {
        sizes.push(MAX_REACHABLE / 4);
    }
    sizes
}

/// An amount below, at or beyond a limit.
pub fn around(size: u64, dice: &mut Dice) -> u64 {
    let amount = match dice.below(6) {
        0 => dice.between(size / 4, size),
        1 => size - 1,
        2 => size,
        3 => size + 1,
        _ => dice.between(size + 1, size + size / 2 + 2),
    };
    amount.max(1)
}

/// A time for which a node remembers a silent sender.
pub fn memory_us(scenario: &Scenario, dice: &mut Dice) -> u64 {
    let value = |key| value_of(scenario, key);
    let mail_time_ms = if dice.per_mille(500) { MAIL_TIME_MS } else { 0 };
    let memories_ms = [
        value("config.transaction_lifetime_ms").map(|ms| ms + mail_time_ms),
        value("guard.max_peer_age_ms"),
        value("registry.valid_for_s").map(|seconds| seconds * 1_000),
        value("receipts.deferred_ceiling_ms"),
    ];
    memories_ms.into_iter().flatten().next().unwrap_or(0) * 1_000
}

#[cfg(all(test, feature = "builtin"))]
mod tests {
    use super::*;
    use groundhog_sim::protection;

    #[test]
    fn every_limit_and_all_that_it_needs_are_keys_of_one_protection() {
        for Limit { key, needs, .. } in &LIMITS {
            let has_all = protection::all().iter().any(|protection| {
                let has = |path: &str| protection.vocabulary().keys().any(|key| key.path == path);
                has(key) && needs.iter().all(|(path, _)| has(path))
            });
            assert!(has_all, "{key}");
        }
    }
}
