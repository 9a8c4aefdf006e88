//! Chooses the amounts and times with which a random script approaches the limits of its protection.

use groundhog_core::plan::dice::Dice;
use groundhog_core::protection::limit::Filler;
use groundhog_sim::plan::Scenario;
use groundhog_sim::protection::{Limit, Usage};

/// A script can exceed a limit of this size within its work limit. Larger ones are lowered.
const MAX_REACHABLE: u64 = 64;

/// An application message of streams may be held as mail for this long, so its stream is remembered longer.
const MAIL_TIME_MS: u64 = 7 * 86_400_000;

/// The limits that a script can fill, each with what fills it.
fn fillable(scenario: &Scenario) -> Vec<(Limit, Filler)> {
    let mut limits = scenario.protection.limits();
    limits.sort_by_key(|limit| limit.facts.rank.unwrap_or(u8::MAX));
    limits.into_iter().filter_map(|limit| limit.facts.filler.map(|filler| (limit, filler))).collect()
}

/// The highest value that a key can have in `scenario`. `None` if its protection has no such key.
pub fn value_of(scenario: &Scenario, path: &str) -> Option<u64> {
    let key = scenario.protection.vocabulary().keys().find(|key| key.path == path)?;
    let value = scenario.draws.get(path).map_or(key.default, |draw| draw.bounds().1);
    Some(value.try_into().unwrap_or(0))
}

/// The value of a limit, if a script can reach it. A value of 0 stands for a large limit or for none.
fn reachable_size(scenario: &Scenario, limit: &Limit) -> Option<u64> {
    let size = if let Usage::Fixed(size, _) = limit.usage() { size } else { value_of(scenario, limit.name)? };
    (1..=MAX_REACHABLE).contains(&size).then_some(size)
}

/// One limit that a key sets, what fills it, and a size that a script can reach.
pub fn choose(scenario: &Scenario, dice: &mut Dice) -> Option<(Limit, Filler, u64)> {
    let mut limits = fillable(scenario);
    limits.retain(|(limit, _)| limit.key.is_some());
    let (limit, filler) = dice.pick(&limits)?.clone();
    // Each sender is a node, which costs more than a message.
    let largest = if filler == Filler::Senders { 12 } else { 40 };
    let size = reachable_size(scenario, &limit).unwrap_or_else(|| dice.between(2, largest));
    Some((limit, filler, size))
}

/// The sizes of the reachable limits that the messages of one sender fill. It is never empty.
pub fn message_limits(scenario: &Scenario) -> Vec<u64> {
    let of_messages = fillable(scenario).into_iter().filter(|(_, filler)| *filler == Filler::Messages);
    let mut sizes = Vec::from_iter(of_messages.filter_map(|(limit, _)| reachable_size(scenario, &limit)));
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
