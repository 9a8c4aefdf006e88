//! Tests a third-party protection, the sliding window of RFC 6479, through the public API.
//!
//! The protection is the `vpn-window` example. Its key `window.save_every` sets after how many packets it
//! saves its window to disk; 0 never saves it. Other test modules use it through [`vpn_scenario`].

#[path = "../../../scenarios/own/vpn-window/src/vpn.rs"]
mod vpn;
#[path = "../../../scenarios/own/vpn-window/src/window.rs"]
mod window;

use crate::support::outcome_of;
use groundhog_core::explore::shrink::{CandidateResult, OutOfTime, Plans, Runner, shrink};
use groundhog_core::plan::fault::link::LinkFault;
use groundhog_core::plan::fault::{Fault, FaultKind};
use groundhog_engine::bugs::Bugs;
use groundhog_sim::invariants::InvariantSelection;
use groundhog_sim::plan::{Draw, Entry, Plan, Scenario, generate};
use groundhog_sim::program::protected;
use groundhog_sim::run::{RunError, RunOptions, run};
use vpn::Vpn;

/// Four nodes that run the example, with ordered links and 40 replays. `settings` sets further scenario keys.
pub fn vpn_scenario(settings: &[(&'static str, i64)]) -> Scenario {
    let defaults = [("time.settle_ms", 1_000), ("links.ordered_per_mille", 1_000), ("load.replays", 40)];
    let draws = defaults.iter().chain(settings).map(|(path, value)| (*path, Draw::Fixed(*value)));
    Scenario { draws: draws.collect(), ..Scenario::new("storm", protected(Vpn), 4) }
}

/// A shrink runner that runs candidate plans sequentially.
struct SequentialRunner;

impl Runner for SequentialRunner {
    fn first_broken(
        &mut self,
        invariant: &str,
        plans: &mut Plans<'_>,
    ) -> Result<Option<(usize, CandidateResult)>, OutOfTime> {
        for (index, plan) in plans.enumerate() {
            // A candidate that cannot be run does not count as a violation.
            let Ok(result) = self.run(invariant, &plan) else { continue };
            if result.breaks() {
                return Ok(Some((index, result)));
            }
        }
        Ok(None)
    }

    fn run(&mut self, invariant: &str, plan: &Plan) -> Result<CandidateResult, RunError> {
        let mut options = RunOptions::default();
        options.ledger.invariants = InvariantSelection::Ids([invariant.to_owned()].into());
        Ok(CandidateResult::of(&run(plan, options)?, invariant))
    }
}

#[test]
fn an_in_memory_window_refuses_replays_if_no_node_crashes() {
    for seed in 0..10 {
        let outcome = outcome_of(&generate(
            &vpn_scenario(&[("window.save_every", 0), ("links.duplicate_per_mille", 100)]),
            seed,
        ));
        assert!(outcome.has_passed(), "{:?}", outcome.violations);
        assert!(outcome.dispatched > 500 && outcome.counted("refused", "replay") > 40, "{outcome:#?}");
    }
}

#[test]
fn a_window_saved_with_each_packet_survives_every_crash() {
    for seed in 0..10 {
        let draws = [("window.save_every", 1), ("crashes.at_time", 20), ("crashes.at_operation", 20)];
        let outcome = outcome_of(&generate(&vpn_scenario(&draws), seed));
        assert!(outcome.has_passed(), "{:?}", outcome.violations);
        assert!(outcome.counted("deaths", "power-failure") > 0);
    }
}

#[test]
fn a_run_goes_on_until_slow_senders_links_and_disks_are_done() {
    for slow_setting in [
        ("load.every_us", 50_000),
        ("links.latency_us", 600_000),
        ("links.bandwidth_bytes_per_s", 10_000),
        ("machines.flush_us", 100_000),
    ] {
        for seed in 0..3 {
            let outcome = outcome_of(&generate(&vpn_scenario(&[slow_setting]), seed));
            assert!(outcome.has_passed(), "{slow_setting:?}: {:?}", outcome.violations);
        }
    }
}

#[test]
fn channel_stalls_target_the_channel_that_a_program_uses() {
    let plan = generate(&vpn_scenario(&[("network.stalled_channels", 20)]), 0);
    assert_eq!(plan.faults.len(), 20);
    let stalls_channel_0 = |fault: &Fault| {
        matches!(fault.kind, FaultKind::Link { fault: LinkFault::StallChannel { channel: 0 }, .. })
    };
    assert!(plan.faults.iter().all(stalls_channel_0), "{:?}", plan.faults);
    assert!(plan.protection.vocabulary().keys().all(|key| key.path != "links.channels"));
}

#[test]
fn a_message_due_before_its_sender_is_ready_is_lost_as_not_ready() {
    let mut plan = generate(&vpn_scenario(&[]), 0);
    plan.actions.iter_mut().for_each(|action| action.at_us = 0);
    let losses = outcome_of(&plan).losses;
    assert!(losses.keys().eq(["not-ready"].iter()), "{losses:?}");
}

#[test]
fn a_third_party_bug_is_detected_and_distinct_from_the_built_in_ones() {
    let bug = protected(Vpn).vocabulary().bugs[0];
    assert!(groundhog_core::protections::bugs().iter().all(|other| !Bugs::NONE.with(*other).has(bug)));
    let seed_detects_bug = |seed| {
        let mut plan = generate(&vpn_scenario(&[("crashes.at_time", 20)]), seed);
        plan.bugs.push(bug.id().to_owned());
        outcome_of(&plan).violations.iter().any(|violation| violation.invariant == "program/accepted")
    };
    assert!((0..10).any(seed_detects_bug));
}

#[test]
fn the_example_crate_uses_the_same_compiler_flags_as_the_workspace() {
    let flags = |file: &'static str| file.lines().filter(|line| line.contains("flags =")).collect::<Vec<_>>();
    let example_flags = flags(include_str!("../../../scenarios/own/vpn-window/.cargo/config.toml"));
    assert_eq!(example_flags, flags(include_str!("../../../.cargo/config.toml")));
}

#[test]
fn a_periodically_saved_window_acts_twice_after_a_crash_and_shrinks_to_three_steps() {
    const ACTED_ONCE: &str = "program/acted-once";
    let scenario = vpn_scenario(&[("window.save_every", 64), ("crashes.at_time", 10)]);
    let failing_plan = (0..100)
        .map(|seed| generate(&scenario, seed))
        .find(|plan| outcome_of(plan).violations.iter().any(|violation| violation.invariant == ACTED_ONCE));
    let plan = failing_plan.expect("one of a hundred seeds shows it");
    let minimal = shrink(&plan, ACTED_ONCE, &mut SequentialRunner, None).expect("it shrinks").plan;
    assert!(minimal.actions.len() + minimal.faults.len() <= 3, "{}", minimal.to_json());
    assert_eq!(minimal.config.fields()["save_every"], 64, "shrinking keeps the configuration");
    // The plan's JSON reproduces the run.
    let read_back = Plan::from_json_of(&minimal.to_json(), &[protected(Vpn)]).expect("it is a plan");
    assert_eq!(outcome_of(&read_back).fingerprint, outcome_of(&minimal).fingerprint);
    assert_eq!(outcome_of(&read_back).violations[0].invariant, ACTED_ONCE);
}

#[test]
fn shrinking_keeps_the_disk_model() {
    let scenario =
        vpn_scenario(&[("window.save_every", 64), ("crashes.at_time", 10), ("machines.flush_depth", 1)]);
    let plan =
        (0..100).map(|seed| generate(&scenario, seed)).find(|plan| !outcome_of(plan).has_passed()).unwrap();
    // The shrinker replaces `config`, which must not lose the model after `own` was replaced too.
    let plan = Plan { own: Entry::of(&plan.own), ..plan };
    let minimal = shrink(&plan, "program/acted-once", &mut SequentialRunner, None).expect("it shrinks").plan;
    assert!(minimal.nodes.len() < plan.nodes.len());
    assert!(minimal.to_json().contains("\"flush_depth\": 1"), "{}", minimal.to_json());
}
