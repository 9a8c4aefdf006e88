//! Tests that every setting is applied as requested, or that the plan records the adjustment.

use crate::own_protection::scenario;
use groundhog_sim::plan::{Draw, Key, Plan, Scenario, generate};
use groundhog_sim::protection;
use groundhog_sim::units::SimTime;
use groundhog_sim::world::clock::{Clock, EPOCH_MS};

/// What the plan does, without its record of adjustments.
fn behaviour(plan: &Plan) -> serde_json::Value {
    let mut value = serde_json::to_value(plan).unwrap();
    value.as_object_mut().unwrap().remove("groundhog_adjusted");
    value
}

/// A legal value far enough from the default to change a plan, and small enough to generate quickly.
fn unusual(key: &Key) -> i64 {
    let most = *key.range.end();
    match key.default {
        default if default == most => most / 2,
        _ if key.path.ends_with("_per_mille") => 1_000,
        default => (2 * default + 7).min(most),
    }
}

#[test]
fn every_key_changes_the_plan_or_is_reported() {
    let mut silent = Vec::new();
    for protection in protection::all() {
        let keys = || protection.vocabulary().keys();
        for shape in [("links.hubs", 2), ("links.hubs", 0), ("ring.successors", 2)] {
            if keys().all(|key| key.path != shape.0) {
                continue;
            }
            let draws = [shape, ("load.bursts", 20)].map(|(key, value)| (key, Draw::Fixed(value))).into();
            let base =
                Scenario { protection: *protection, nodes: 16, counts_for: 16, draws, ..scenario(&[]) };
            let unchanged = behaviour(&generate(&base, 0));
            for key in keys() {
                let mut changed = base.clone();
                changed.draws.insert(key.path, Draw::Fixed(unusual(key)));
                let plan = generate(&changed, 0);
                if plan.adjustments().iter().all(|one| one.key != key.path) && behaviour(&plan) == unchanged {
                    silent.push(format!("{protection:?} with {shape:?}: {}", key.path));
                }
            }
        }
    }
    assert!(silent.is_empty(), "{silent:#?}");
}

#[test]
fn a_program_without_a_tolerance_can_boot_in_1970() {
    let draws =
        [("clocks.wrong_at_boot_per_mille", 1_000), ("clocks.wrong_at_boot_ms", -EPOCH_MS.cast_signed())];
    let plan = generate(&scenario(&draws), 0);
    plan.check().unwrap();
    assert_eq!(plan.adjustments(), []);
    let mut clock = Clock::new(plan.nodes[0].clock);
    let _ = clock.boot(SimTime(0), None);
    assert_eq!(clock.wall_now(SimTime(0)).0, 0);
    assert_eq!(plan.initial_clock_faults().len(), plan.nodes.len());
}

#[test]
fn a_burst_that_outlasts_the_longest_run_is_reported() {
    let plan = generate(&scenario(&[("load.messages", 1_000), ("load.every_us", 86_400_000_000)]), 0);
    let cut = &plan.adjustments()[0];
    assert_eq!((cut.key.as_str(), cut.requested, cut.applied), ("actions.count", 1_000, Some(100)));
}
