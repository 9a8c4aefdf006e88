//! A survey finds the limits of a cache, and each of its plans shows one.

use super::{ACTED_ONCE, cache};
use groundhog_sim::plan::Plan;
use groundhog_sim::run::{RunOptions, run};
use std::time::Duration;

fn acts_twice(plan: &Plan) -> bool {
    let outcome = run(plan, RunOptions::default()).unwrap();
    outcome.violations.iter().any(|violation| violation.invariant == ACTED_ONCE)
}

#[test]
fn a_ttl_is_found_although_duplicates_renew_it() {
    let survey = cache().set("cache.ttl_ms", 317_000).set("cache.renews", 1).survey().unwrap();
    assert_eq!(survey.time(), Duration::from_secs(300), "{survey}");
    assert_eq!((survey.packets(), survey.survives_restart(), survey.capacity()), (20_000, Some(false), None));
    let shown: Vec<_> = survey.plans().into_iter().map(|(name, plan)| (name, acts_twice(plan))).collect();
    assert_eq!(shown, [("time", true), ("packets", false), ("restarts", true)]);
}

#[test]
fn a_short_ttl_is_not_taken_for_a_limit_in_packets_or_restarts() {
    let survey = cache().set("cache.ttl_ms", 100).survey().unwrap();
    assert!(survey.to_string().starts_with("for 100 ms, through at least"), "{survey}");
    assert_eq!(survey.survives_restart(), None);
}

#[test]
fn only_a_fresh_challenge_protects_across_a_restart() {
    for (challenges, survives) in [(1, true), (2, false)] {
        let survey = cache().set("cache.ttl_ms", 1_000).set("cache.challenges", challenges).survey().unwrap();
        assert_eq!(
            (survey.time(), survey.survives_restart()),
            (Duration::from_secs(1), Some(survives)),
            "{survey}"
        );
    }
}
