//! Scenarios that together enable every kind of fault.

use crate::tests::generated_plans::scenario_with_common_faults;
use groundhog_core::plan::{Draw, Scenario};

/// The base scenario: 10 nodes with a few of each accidental fault in 2 s.
pub(super) fn base_scenario() -> Scenario {
    let mut scenario = scenario_with_common_faults(10, 2_000);
    scenario.draws.insert("links.hubs", Draw::Fixed(2));
    scenario.draws.insert("links.send_buffer_bytes", Draw::Fixed(8_000));
    scenario
}

/// The base scenario with actions of adversaries and operators.
pub(super) fn with_adversaries() -> Scenario {
    let mut scenario = base_scenario();
    scenario.draws.insert("adversaries.parties", Draw::Fixed(1));
    scenario.draws.insert("adversaries.party_slots", Draw::Fixed(2));
    scenario.draws.insert("adversaries.flood_relayed_per_mille", Draw::Fixed(500));
    scenario.draws.insert("adversaries.flood_again_per_mille", Draw::Fixed(500));
    scenario.draws.insert("adversaries.flood_keys", Draw::Between(1, 9));
    scenario.draws.insert("adversaries.forged_per_mille", Draw::Between(0, 500));
    for count_key in [
        "adversaries.rotations",
        "adversaries.reconnects",
        "adversaries.signals",
        "adversaries.put_backs",
        "adversaries.second_runtimes",
        "store.records_removed",
        "store.markers_removed",
        "store.records_renamed",
        "store.upper_case",
        "store.records_swapped",
        "store.records_truncated",
        "store.bits_flipped",
        "store.unreadable",
        "store.unlisted",
        "store.roots_removed",
        "store.budgets_lowered",
        "store.stores_removed",
        "store.cleared_receivers",
        "store.cleared_senders",
        "store.without_charge",
        "store.shared_snapshots",
        "store.records_malformed",
        "store.leases_exhausted",
        "store.shutdowns",
    ] {
        scenario.draws.insert(count_key, Draw::Between(0, 1));
    }
    scenario
}

/// The base scenario with second runtimes: extra nodes that start with a sender's account and a copy of its
/// disk.
pub(super) fn with_second_runtimes() -> Scenario {
    let mut scenario = base_scenario();
    scenario.draws.insert("adversaries.second_runtimes", Draw::Between(0, 1));
    scenario
}

pub(super) fn on_ring() -> Scenario {
    let mut scenario = scenario_with_common_faults(10, 2_000);
    scenario.draws.insert("ring.successors", Draw::Fixed(3));
    scenario.draws.insert("ring.outside", Draw::Between(0, 3));
    scenario.draws.insert("ring.leaves", Draw::Between(0, 3));
    scenario
}

pub(super) fn with_mail() -> Scenario {
    let mut scenario = scenario_with_common_faults(10, 20_000);
    scenario.draws.insert("links.hubs", Draw::Fixed(2));
    scenario.draws.insert("mail.lifetime_ms", Draw::Fixed(600_000));
    scenario.draws.insert("mail.drain_every_ms", Draw::Fixed(100));
    for count in ["mail.absences", "mail.stalls", "mail.resets", "mail.floods"] {
        scenario.draws.insert(count, Draw::Between(0, 2));
    }
    for chance in [
        "mail.dies_per_mille",
        "mail.carrier_lost_per_mille",
        "mail.unreachable_per_mille",
        "mail.refusing_per_mille",
        "mail.lost_per_mille",
    ] {
        scenario.draws.insert(chance, Draw::Fixed(300));
    }
    scenario
}
