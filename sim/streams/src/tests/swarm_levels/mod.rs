//! Tests of swarm testing, which sets each kind of fault to a level.
//!
//! This file tests what the levels mean, and how a plan stores them. `independence` tests that the level of
//! one kind does not affect the others.

mod independence;
mod scenarios;
mod scope;

use crate::{Act, Streams};
use groundhog_core::plan::generator::generate_with_levels;
use groundhog_core::plan::swarm::{Level, Levels, levels};
use groundhog_core::plan::{Draw, Plan, generate, generate_swarm};
use groundhog_core::protection::Protection;
use scenarios::{base_scenario, on_ring, with_adversaries, with_mail};
use std::collections::BTreeSet;

type Kind = &'static str;

fn kinds() -> impl Iterator<Item = Kind> {
    Streams.vocabulary().keys().filter_map(|key| Some(key.kind.as_ref()?.id))
}

/// Levels that set only one kind.
fn single_level(kind: Kind, level: Level) -> Levels {
    [(kind.to_owned(), level)].into_iter().collect()
}

#[test]
fn no_kind_has_a_level_by_default() {
    assert!(levels(&groundhog_core::plan::Scenario::new("", Streams.into(), 8), 4).is_empty());
}

/// The number of seeds in the tests that try several.
const SEEDS: u64 = 12;

/// The seed of the tests that need only one plan.
const ANY_SEED: u64 = 3;

#[test]
fn all_light_levels_give_the_same_plan_as_no_swarm() {
    let scenarios = [base_scenario(), with_adversaries(), on_ring(), with_mail()];
    for (seed, scenario) in (0..SEEDS).flat_map(|seed| scenarios.iter().map(move |scenario| (seed, scenario)))
    {
        let plain = generate(scenario, seed);
        assert!(!plain.to_json().contains("swarm"), "a plan without swarm omits the field");
        let all_light = kinds().map(|kind| (kind.to_owned(), Level::Light)).collect();
        let light = generate_with_levels(scenario, seed, |_| all_light);
        assert_eq!(Plan { swarm: plain.swarm.clone(), ..light }, plain);
    }
}

#[test]
fn a_plan_stores_its_levels_and_round_trips() {
    let scenario = base_scenario();
    let plan = generate_swarm(&scenario, ANY_SEED);
    assert_eq!(plan.swarm, levels(&scenario, ANY_SEED));
    let scenarios = [scenario, with_adversaries(), on_ring(), with_mail()];
    let covered_kinds: BTreeSet<String> =
        scenarios.iter().flat_map(|scenario| generate_swarm(scenario, ANY_SEED).swarm.into_keys()).collect();
    assert_eq!(covered_kinds.len(), kinds().count(), "these scenarios cover every kind");
    // The levels survive a round trip through JSON, and an unknown kind is rejected.
    let text = plan.to_json();
    assert!(text.contains("\"swarm\": {") && text.contains("\"partitions\": \""), "{text}");
    assert_eq!(Plan::from_json(&text).map_err(|error| error.to_string()), Ok(plan));
    let unknown = text.replace("\"partitions\": \"", "\"partition\": \"");
    let error = Plan::from_json(&unknown).expect_err("there is no such kind").to_string();
    assert!(error.contains("unknown variant `partition`"), "{error}");
}

#[test]
fn a_misspelt_name_in_a_plan_is_rejected_with_a_helpful_error() {
    let text = generate_swarm(&with_adversaries(), ANY_SEED).to_json();
    // Each case: text in the plan, its replacement, and a part of the expected error.
    for (word, misspelt, expected) in [
        ("\"kind\": \"crash\"", "\"kind\": \"chrash\"", "`store`, `crash`, `disk`"),
        ("\"death\": \"p", "\"death\": \"q", "expected `process` or `power`"),
        ("\"faults\":", "\"shows\": \"streams/nothing\", \"faults\":", "is not an invariant of streams"),
        ("\"deviations\": {", "\"deviations\": {\"none\": 1, ", "is not a tolerated deviation of streams"),
        ("\"faults\":", "\"more\": 1, \"faults\":", "unknown field `more`"),
    ] {
        assert!(text.contains(word), "{word}: {text}");
        // An insertion into an empty object leaves a trailing comma, which the two `replace` calls remove.
        let edited_plan = text.replacen(word, misspelt, 1).replace(", }", "}").replace(", \n", "\n");
        let error = Plan::from_json(&edited_plan).expect_err("it is misspelt").to_string();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn a_quiet_seed_has_levels_only_for_its_remaining_kinds() {
    // A quiet seed keeps only the load and the stalls of `[scenes]`, so the plan has levels for a stall and
    // for copies, but not for other faults. A share of 1,000 per mille makes every seed quiet.
    let mut scenario = base_scenario();
    scenario.draws.insert("scenes.quiet_per_mille", Draw::Fixed(1_000));
    let plan = generate_swarm(&scenario, 1);
    assert!(plan.swarm.contains_key("scenes-stalled-class") && plan.swarm.contains_key("copies"));
    assert!(!plan.swarm.contains_key("partitions") && !plan.swarm.contains_key("clock-steps"));
}

#[test]
fn a_kind_that_is_off_adds_nothing_to_the_plan() {
    let scenarios = [base_scenario(), with_adversaries(), on_ring(), with_mail()];
    let all_off = kinds().map(|kind| (kind.to_owned(), Level::Off)).collect::<Levels>();
    for (seed, scenario) in (0..SEEDS).flat_map(|seed| scenarios.iter().map(move |scenario| (seed, scenario)))
    {
        let plan = generate_with_levels(scenario, seed, |_| all_off.clone());
        assert_eq!(plan.faults, []);
        assert!(plan.nodes.iter().all(|node| node.clock == groundhog_core::plan::ClockPlan::default()));
        let is_fault_free = |link: &groundhog_core::plan::LinkPlan| {
            link.ordered && link.loss_per_mille + link.duplicate_per_mille == 0
        };
        assert!(plan.links.iter().all(is_fault_free));
        for action in &plan.actions {
            let act: Act = action.act.read().expect("an act of streams");
            let Act::Send(burst) = act else {
                // Periodic key rotation is part of the ordinary load, so it remains.
                assert_eq!(act, Act::RotateDelegatee {});
                continue;
            };
            // Each message is sent once, and no reservation or admission is cancelled.
            assert_eq!((burst.copies, burst.cancel_reserve_every, burst.cancel_admit_every), (1, 0, 0));
        }
    }
}

#[test]
fn a_heavy_level_raises_only_nonzero_deviation_ceilings() {
    let mut scenario = base_scenario();
    scenario.deviations = [("failed-batch-landed".to_owned(), 5), ("cancelled-caller".to_owned(), 0)].into();
    let ceilings = |level| {
        let plan = generate_with_levels(&scenario, 1, |_| single_level("failing-batches", level));
        (plan.deviations["failed-batch-landed"], plan.deviations["cancelled-caller"])
    };
    // A ceiling is the most that a deviation may occur. The heavy factor of `failing-batches` is 3.
    assert_eq!([Level::Off, Level::Light].map(ceilings), [(5, 0); 2]);
    assert_eq!(ceilings(Level::Heavy), (15, 0));
}
