//! Tests of the properties that every generated plan must have.

use crate::plan::{
    ClockFault, Crypto, DiskProfile, Draw, Entry, FaultKind, Plan, Scenario, When, generate, generate_swarm,
};
use crate::protections::streams::{Act, Config, Streams};
use proptest::prelude::*;
use std::collections::BTreeMap;

/// A scenario with a few of each common fault.
pub(super) fn everything(nodes: u32, chaos_ms: i64) -> Scenario {
    let mut scenario = Scenario {
        name: "everything".to_owned(),
        about: String::new(),
        protection: Streams.into(),
        nodes,
        counts_for: 8,
        crypto: vec![(Crypto::Ed25519, 1)],
        disk: vec![(DiskProfile::Strict, 1), (DiskProfile::Ordered, 1)],
        draws: BTreeMap::new(),
        seeds_per_thousand: 1_000,
        deviations: BTreeMap::new(),
        may_rise_percent: BTreeMap::new(),
    };
    let some = || Draw::Between(0, 3);
    let often = || Draw::OneOf(vec![(0, 1), (500, 1), (1_000, 1)]);
    scenario.draws.insert("time.chaos_ms", Draw::Fixed(chaos_ms));
    scenario.draws.insert("links.hubs", Draw::Between(0, 4));
    scenario.draws.insert("load.relayed_per_mille", often());
    scenario.draws.insert("load.copies", Draw::Between(1, 3));
    scenario.draws.insert("load.cancel_reserve_every", Draw::OneOf(vec![(0, 1), (3, 1)]));
    scenario.draws.insert("load.cancel_admit_every", Draw::OneOf(vec![(0, 1), (5, 1)]));
    scenario.draws.insert("links.loss_per_mille", Draw::Between(0, 30));
    scenario.draws.insert("links.duplicate_per_mille", Draw::Between(0, 30));
    scenario.draws.insert("load.rotate_every_ms", Draw::OneOf(vec![(0, 1), (300, 1)]));
    scenario.draws.insert("peers.chunk_bytes", Draw::Fixed(4_000));
    scenario.draws.insert("config.quota_messages_per_s", Draw::OneOf(vec![(0, 1), (8, 1)]));
    scenario.draws.insert("config.delegation_lifetime_ms", Draw::OneOf(vec![(900, 1), (2_592_000_000, 1)]));
    for count in [
        "crashes.in_commit",
        "crashes.at_operation",
        "crashes.at_poll",
        "crashes.at_time",
        "disks.failing_batches",
        "disks.lost_markers",
        "disks.errors",
        "disks.no_space",
        "disks.failed_flushes",
        "disks.failed_directory_flushes",
        "disks.read_only",
        "disks.slow",
        "disks.stuck",
        "disks.write_backs",
        "disks.misdirected",
        "network.partitions",
        "network.losses",
        "network.duplicates",
        "network.delays",
        "network.narrow",
        "network.stalled_channels",
        "scenes.stalled_classes",
        "scenes.stalled_channels",
        "scenes.stalled_receivers",
        "scenes.floods",
        "handlers.stalls",
        "handlers.slow_processors",
        "peers.dropped_connections",
        "peers.namespace_bursts",
        "peers.long_bursts",
        "clocks.steps",
        "clocks.drifts",
        "clocks.freezes",
        "clocks.pauses",
        "clocks.snapshots",
        "adversaries.replays",
    ] {
        scenario.draws.insert(count, some());
    }
    scenario.draws.insert("crashes.in_open_per_mille", often());
    scenario.draws.insert("disks.power_after_failure_per_mille", often());
    scenario.draws.insert("clocks.skewed_per_mille", often());
    scenario.draws.insert("clocks.offset_ms", Draw::Between(-4_000, 4_000));
    scenario.draws.insert("clocks.drift_ppm", Draw::Between(-100_000, 100_000));
    scenario.draws.insert("clocks.wrong_at_boot_per_mille", often());
    scenario.draws.insert("clocks.wrong_at_boot_ms", Draw::Between(-4_000, 4_000));
    scenario.draws.insert("clocks.step_ms", Draw::Between(-4_000, 4_000));
    scenario.draws.insert("clocks.drifts_ppm", Draw::Between(-500_000, 500_000));
    scenario.draws.insert("clocks.snapshot_behind_ms", Draw::Between(0, 4_000));
    scenario
}

/// An upper bound on each node's wall clock error, in microseconds: the sum of all its errors.
fn max_clock_error_us(plan: &Plan) -> Vec<i128> {
    let end = i128::from(plan.end_us);
    let at_start = plan.nodes.iter().map(|node| {
        let boot = i128::from(node.clock.wrong_at_boot_ms.abs()) * 1_000;
        let drift = i128::from(node.clock.drift_ppm.abs()) * end / 1_000_000;
        i128::from(node.clock.offset_ms.abs()) * 1_000 + boot + drift
    });
    let mut wrong: Vec<i128> = at_start.collect();
    for fault in &plan.faults {
        let FaultKind::Clock { node, fault: kind } = &fault.kind else { continue };
        let When::Time { us } = fault.at else { unreachable!("clock faults start at a time") };
        let lasts = i128::from(fault.until_us.unwrap_or(us) - us);
        wrong[node.index()] += match kind {
            ClockFault::Step { by_ms } => i128::from(by_ms.abs()) * 1_000,
            ClockFault::Drift { ppm } => i128::from(ppm.abs()) * lasts / 1_000_000,
            ClockFault::Freeze => lasts,
            ClockFault::Pause => 0,
            ClockFault::BehindAtBoot { by_ms } => i128::from(*by_ms) * 1_000,
        };
    }
    wrong
}

#[test]
fn enabling_a_quota_changes_nothing_else_in_the_plan() {
    let mut scenario = everything(6, 500);
    let mut plan = |messages_per_s| {
        scenario.draws.insert("config.quota_messages_per_s", Draw::Fixed(messages_per_s));
        generate(&scenario, 3)
    };
    let (none, some) = (plan(0), plan(9));
    let limits: Config = some.config.read().expect("a streams config");
    let quota = limits.quota.expect("a quota");
    let defaults = (quota.message_burst, quota.bytes_per_s, quota.byte_burst, quota.records);
    assert_eq!((quota.messages_per_s, defaults), (9, (32, 4_194_304, 67_108_864, 1_024)));
    let config = Entry::of(&Config { quota: None, ..limits });
    assert_eq!(none, Plan { config, ..some });
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 96, ..ProptestConfig::default() })]

    #[test]
    fn a_plan_is_valid_and_a_function_of_scenario_and_seed(
        nodes in 2_u32..40, chaos_ms in 1_i64..4_000, seed in any::<u64>(),
    ) {
        let scenario = everything(nodes, chaos_ms);
        for draw in [generate, generate_swarm] {
            let plan = draw(&scenario, seed);
            prop_assert_eq!(plan.check().map_err(|error| error.to_string()), Ok(()));
            prop_assert_eq!(&plan, &draw(&scenario, seed));
            prop_assert_ne!(plan.schedule_seed, draw(&scenario, seed.wrapping_add(1)).schedule_seed);
            let read = Plan::from_json(&plan.to_json()).map_err(|error| error.to_string());
            prop_assert_eq!(read.as_ref(), Ok(&plan));
        }
    }

    #[test]
    fn faults_end_before_quiescence_and_nodes_are_up_before_anything_must_arrive(
        nodes in 2_u32..40, chaos_ms in 1_i64..4_000, seed in any::<u64>(), swarm in any::<bool>(),
    ) {
        let draw = if swarm { generate_swarm } else { generate };
        let plan = draw(&everything(nodes, chaos_ms), seed);
        let settle_us = plan.end_us - plan.quiesce_us;
        for fault in &plan.faults {
            if let When::Time { us } = fault.at {
                prop_assert!(us < plan.quiesce_us, "{:?}", fault);
                prop_assert!(fault.until_us.is_none_or(|until| us < until && until <= plan.quiesce_us), "{:?}", fault);
            }
            if let FaultKind::Crash { down_us, .. } = fault.kind {
                prop_assert!((1..=settle_us / 8).contains(&down_us), "{:?}", fault);
            }
        }
        for action in &plan.actions {
            let after = action.at_us >= plan.quiesce_us;
            prop_assert!(!after || action.at_us >= plan.quiesce_us + settle_us / 4, "{:?}", action);
            prop_assert!(action.at_us < plan.end_us);
        }
    }

    #[test]
    fn any_two_clocks_differ_by_at_most_the_tolerance(
        nodes in 2_u32..40, chaos_ms in 1_i64..4_000, seed in any::<u64>(), swarm in any::<bool>(),
    ) {
        let draw = if swarm { generate_swarm } else { generate };
        let plan = draw(&everything(nodes, chaos_ms), seed);
        let wrong = max_clock_error_us(&plan);
        let most = wrong.iter().max().copied().unwrap_or(0);
        let tolerance = i128::from(plan.config.read::<Config>().expect("a streams config").clock_tolerance_ms) * 1_000;
        prop_assert!(2 * most <= tolerance, "{} us of {} us", 2 * most, tolerance);
    }
}

#[test]
fn a_thousand_nodes_have_load_faults_and_links_in_proportion() {
    let small = generate(&everything(8, 1_000), 1);
    let large = generate(&everything(1_000, 1_000), 1);
    assert_eq!(large.check().map_err(|error| error.to_string()), Ok(()));
    assert!(large.actions.len() > 20 * small.actions.len());
    assert!(large.links.len() < 4 * large.nodes.len(), "links exist where they are used");
}

#[test]
fn more_crashes_do_not_change_actions_or_links() {
    let scenario = everything(12, 2_000);
    let mut crashing = scenario.clone();
    crashing.draws.insert("crashes.at_time", Draw::Fixed(9));
    let (few, many) = (generate(&scenario, 5), generate(&crashing, 5));
    assert_ne!(few.faults, many.faults);
    assert_eq!(few.actions, many.actions);
    assert_eq!(few.links, many.links);
}

#[test]
fn crashes_in_group_commit_are_spread_evenly_over_kind_table_and_phase() {
    use crate::plan::crash_model::Point;
    let mut scenario = everything(16, 2_000);
    scenario.draws.insert("links.hubs", Draw::Fixed(3));
    scenario.counts_for = 16;
    scenario.draws.insert("crashes.in_commit", Draw::Fixed(10));
    scenario.draws.insert("crashes.in_open_per_mille", Draw::Fixed(0));
    let mut cells: BTreeMap<String, u32> = BTreeMap::new();
    for seed in 0..200 {
        let plan = generate(&scenario, seed);
        for fault in &plan.faults {
            if let (Some(Point::Step { step, table: Some(table) }), FaultKind::Crash { death, .. }) =
                (plan.trigger(fault).map(|trigger| trigger.on), &fault.kind)
            {
                *cells.entry(format!("{death:?} {table:?} {}", step.id())).or_default() += 1;
            }
        }
    }
    assert_eq!(cells.len(), 20);
    let expected = 200 * 10 / 20;
    assert!(
        cells.values().all(|count| (expected * 6 / 10..=expected * 14 / 10).contains(count)),
        "{cells:?}"
    );
}

#[test]
fn signers_with_short_delegations_rotate_keys_before_the_final_bursts() {
    let mut scenario = everything(8, 2_000);
    scenario.draws.insert("config.delegation_lifetime_ms", Draw::Fixed(900));
    scenario.draws.insert("links.hubs", Draw::Fixed(3));
    scenario.draws.insert("load.relayed_per_mille", Draw::Fixed(1_000));
    let plan = generate(&scenario, 3);
    for action in plan.actions.iter().filter(|action| action.at_us >= plan.quiesce_us) {
        let Ok(Act::Send(burst)) = action.act.read() else { continue };
        for signer in [Some(action.node), burst.via].into_iter().flatten() {
            let fresh = plan.actions.iter().any(|other| {
                other.act == (Act::RotateDelegatee {}).into()
                    && other.node == signer
                    && (plan.quiesce_us..action.at_us).contains(&other.at_us)
            });
            assert!(fresh, "{signer} in {action:?}");
        }
    }
}
