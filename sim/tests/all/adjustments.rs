//! Tests that every setting is applied as requested, or that the plan records the adjustment.

use crate::own_protection::vpn_scenario;
use groundhog_core::world::clock::Clock;
use groundhog_sim::plan::{Draw, Key, Plan, Scenario, generate};
use groundhog_sim::protections;
use groundhog_sim::units::{EPOCH_MS, SimTime};

/// What the plan does, without its record of adjustments.
fn behaviour(plan: &Plan) -> serde_json::Value {
    let mut value = serde_json::to_value(plan).unwrap();
    value.as_object_mut().unwrap().remove("groundhog_adjusted");
    value
}

/// A legal value far enough from the default to change a plan, and small enough to generate quickly.
fn unusual_value(key: &Key) -> i64 {
    let maximum = *key.range.end();
    match key.default {
        default if default == maximum => maximum / 2,
        _ if key.path.ends_with("_per_mille") => 1_000,
        default => (2 * default + 7).min(maximum),
    }
}

#[test]
fn every_key_changes_the_plan_or_is_reported() {
    let mut silently_ignored = Vec::new();
    for protection in protections::all() {
        let keys = || protection.vocabulary().keys();
        // Some keys matter only with hubs, without them, or on a ring.
        for topology in [("links.hubs", 2), ("links.hubs", 0), ("ring.successors", 2)] {
            let (topology_key, _) = topology;
            if keys().all(|key| key.path != topology_key) {
                continue;
            }
            let draws = [topology, ("load.bursts", 20)].map(|(key, value)| (key, Draw::Fixed(value))).into();
            let base =
                Scenario { protection: *protection, nodes: 16, counts_for: 16, draws, ..vpn_scenario(&[]) };
            let unchanged = behaviour(&generate(&base, 0));
            // A number is no value of these. The tests of the command give them lists.
            for key in keys().filter(|key| !["traffic.flows", "machines.stalls_us"].contains(&key.path)) {
                let mut changed = base.clone();
                changed.draws.insert(key.path, Draw::Fixed(unusual_value(key)));
                let plan = generate(&changed, 0);
                let is_reported = plan.adjustments().iter().any(|adjustment| adjustment.key == key.path);
                if !is_reported && behaviour(&plan) == unchanged {
                    silently_ignored.push(format!("{protection:?} with {topology:?}: {}", key.path));
                }
            }
        }
    }
    assert!(silently_ignored.is_empty(), "{silently_ignored:#?}");
}

#[test]
fn a_program_without_a_tolerance_can_boot_in_1970() {
    // Runs start `EPOCH_MS` after 1970, so this error sets every wall clock to 0.
    let draws =
        [("clocks.wrong_at_boot_per_mille", 1_000), ("clocks.wrong_at_boot_ms", -EPOCH_MS.cast_signed())];
    let plan = generate(&vpn_scenario(&draws), 0);
    plan.check().unwrap();
    assert_eq!(plan.adjustments(), []);
    let mut clock = Clock::new(plan.nodes[0].clock);
    let _ = clock.boot(SimTime(0), None);
    assert_eq!(clock.wall_now(SimTime(0)).0, 0);
    assert_eq!(plan.initial_clock_faults().len(), plan.nodes.len());
}

#[test]
fn a_burst_that_outlasts_the_longest_run_is_reported() {
    let plan = generate(&vpn_scenario(&[("load.messages", 1_000), ("load.every_us", 86_400_000_000)]), 0);
    // The burst sends one message a day, and only 100 of them fit into the longest run.
    let adjustment = &plan.adjustments()[0];
    assert_eq!(
        (adjustment.key.as_str(), adjustment.requested, adjustment.applied),
        ("actions.count", 1_000, Some(100))
    );
}
