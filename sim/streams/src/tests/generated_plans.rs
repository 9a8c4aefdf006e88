//! Tests of the properties that every generated plan must have.

use crate::{Act, Config, Quota, Streams};
use groundhog_core::plan::generator::generate_within;
use groundhog_core::plan::{
    ClockFault, Crypto, DiskProfile, Draw, Entry, FaultKind, Key, Plan, Scenario, When, generate,
    generate_swarm,
};
use groundhog_core::protection::Protected;
use proptest::prelude::*;
use std::collections::BTreeMap;

/// The keys of `[disks]` that are swarm kinds.
pub(super) fn disk_fault_keys() -> Vec<&'static Key> {
    let streams = Protected::from(Streams);
    streams.vocabulary().keys().filter(|key| key.path.starts_with("disks.") && key.kind.is_some()).collect()
}

/// A scenario with a few of each common fault, in a fault period of `chaos_ms`.
pub(super) fn scenario_with_common_faults(nodes: u32, chaos_ms: i64) -> Scenario {
    let mut scenario = Scenario {
        // The counts below are written for 8 nodes, and are scaled in proportion for other sizes.
        counts_for: 8,
        crypto: vec![(Crypto::Ed25519, 1)],
        disk: vec![(DiskProfile::Strict, 1), (DiskProfile::Ordered, 1)],
        ..Scenario::new("everything", Streams.into(), nodes)
    };
    let up_to_three = || Draw::Between(0, 3);
    let never_half_or_always = || Draw::OneOf(vec![(0, 1), (500, 1), (1_000, 1)]);
    scenario.draws.insert("time.chaos_ms", Draw::Fixed(chaos_ms));
    scenario.draws.insert("links.hubs", Draw::Between(0, 4));
    scenario.draws.insert("links.neighbours", Draw::Fixed(1));
    scenario.draws.insert("links.chords", Draw::Fixed(8));
    scenario.draws.insert("links.channels", Draw::Fixed(2));
    scenario.draws.insert("links.ordered_per_mille", Draw::Fixed(500));
    scenario.draws.insert("config.clock_tolerance_ms", Draw::Fixed(3_000));
    scenario.draws.insert("load.relayed_per_mille", never_half_or_always());
    scenario.draws.insert("load.copies", Draw::Between(1, 3));
    scenario.draws.insert("load.cancel_reserve_every", Draw::OneOf(vec![(0, 1), (3, 1)]));
    scenario.draws.insert("load.cancel_admit_every", Draw::OneOf(vec![(0, 1), (5, 1)]));
    scenario.draws.insert("links.loss_per_mille", Draw::Between(0, 30));
    scenario.draws.insert("links.duplicate_per_mille", Draw::Between(0, 30));
    scenario.draws.insert("load.rotate_every_ms", Draw::OneOf(vec![(0, 1), (300, 1)]));
    scenario.draws.insert("peers.chunk_bytes", Draw::Fixed(4_000));
    scenario.draws.insert("config.quota_messages_per_s", Draw::OneOf(vec![(0, 1), (8, 1)]));
    // A delegation either expires during the run, or lasts 30 days.
    scenario.draws.insert("config.delegation_lifetime_ms", Draw::OneOf(vec![(900, 1), (2_592_000_000, 1)]));
    for count_key in [
        "crashes.in_commit",
        "crashes.at_operation",
        "crashes.at_poll",
        "crashes.at_time",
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
        scenario.draws.insert(count_key, up_to_three());
    }
    for key in disk_fault_keys() {
        scenario.draws.insert(key.path, up_to_three());
    }
    scenario.draws.insert("crashes.in_open_per_mille", never_half_or_always());
    scenario.draws.insert("disks.power_after_failure_per_mille", never_half_or_always());
    scenario.draws.insert("clocks.skewed_per_mille", never_half_or_always());
    scenario.draws.insert("clocks.offset_ms", Draw::Between(-4_000, 4_000));
    scenario.draws.insert("clocks.drift_ppm", Draw::Between(-100_000, 100_000));
    scenario.draws.insert("clocks.wrong_at_boot_per_mille", never_half_or_always());
    scenario.draws.insert("clocks.wrong_at_boot_ms", Draw::Between(-4_000, 4_000));
    scenario.draws.insert("clocks.step_ms", Draw::Between(-4_000, 4_000));
    scenario.draws.insert("clocks.drifts_ppm", Draw::Between(-500_000, 500_000));
    scenario.draws.insert("clocks.snapshot_behind_ms", Draw::Between(0, 4_000));
    scenario
}

/// An upper bound on each node's wall clock error, in microseconds: the sum of all its errors.
fn max_clock_error_us(plan: &Plan) -> Vec<i128> {
    let end_us = i128::from(plan.end_us);
    let initial_errors_us = plan.nodes.iter().map(|node| {
        let boot_error_us = i128::from(node.clock.wrong_at_boot_ms.abs()) * 1_000;
        let drift_us = i128::from(node.clock.drift_ppm.abs()) * end_us / 1_000_000;
        i128::from(node.clock.offset_ms.abs()) * 1_000 + boot_error_us + drift_us
    });
    let mut errors_us: Vec<i128> = initial_errors_us.collect();
    for fault in &plan.faults {
        let FaultKind::Clock { node, fault: kind } = &fault.kind else { continue };
        let When::Time { us } = fault.at else { unreachable!("clock faults start at a time") };
        let lasts_us = i128::from(fault.until_us.unwrap_or(us) - us);
        errors_us[node.index()] += match kind {
            ClockFault::Step { by_ms } => i128::from(by_ms.abs()) * 1_000,
            ClockFault::Drift { ppm } => i128::from(ppm.abs()) * lasts_us / 1_000_000,
            ClockFault::Freeze => lasts_us,
            // A pause stops only the monotonic clock.
            ClockFault::Pause => 0,
            ClockFault::BehindAtBoot { by_ms } => i128::from(*by_ms) * 1_000,
        };
    }
    errors_us
}

#[test]
fn enabling_a_quota_changes_nothing_else_in_the_plan() {
    let mut scenario = scenario_with_common_faults(6, 500);
    let mut plan_with_rate = |messages_per_s| {
        scenario.draws.insert("config.quota_messages_per_s", Draw::Fixed(messages_per_s));
        generate(&scenario, 3)
    };
    let without_quota = plan_with_rate(0);
    let with_quota = plan_with_rate(9);
    let quota_config: Config = with_quota.config.read().expect("a streams config");
    let quota = quota_config.quota.expect("a quota");
    // The other limits of the quota have their defaults.
    let expected = Quota {
        messages_per_s: 9,
        message_burst: 32,
        bytes_per_s: 4_194_304,
        byte_burst: 67_108_864,
        records: 1_024,
    };
    assert_eq!(quota, expected);
    let config = Entry::of(&Config { quota: None, ..quota_config });
    assert_eq!(without_quota, Plan { config, ..with_quota });
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 96, ..ProptestConfig::default() })]

    #[test]
    fn faults_end_before_quiescence_and_nodes_are_up_before_anything_must_arrive(
        nodes in 2_u32..40, chaos_ms in 1_i64..4_000, seed in any::<u64>(), swarm in any::<bool>(),
    ) {
        let generator = if swarm { generate_swarm } else { generate };
        let plan = generator(&scenario_with_common_faults(nodes, chaos_ms), seed);
        let settle_us = plan.end_us - plan.quiesce_us;
        for fault in &plan.faults {
            if let When::Time { us } = fault.at {
                prop_assert!(us < plan.quiesce_us, "{:?}", fault);
                if let Some(until_us) = fault.until_us {
                    prop_assert!(us < until_us && until_us <= plan.quiesce_us, "{:?}", fault);
                }
            }
            if let FaultKind::Crash { down_us, .. } = fault.kind {
                // A crashed node is down for at most an eighth of the settling time.
                prop_assert!((1..=settle_us / 8).contains(&down_us), "{:?}", fault);
            }
        }
        for action in &plan.actions {
            // The first quarter of the settling time is left for the nodes to restart.
            if action.at_us >= plan.quiesce_us {
                prop_assert!(action.at_us >= plan.quiesce_us + settle_us / 4, "{:?}", action);
            }
            prop_assert!(action.at_us < plan.end_us);
        }
    }

    #[test]
    fn any_two_clocks_differ_by_at_most_the_tolerance(
        nodes in 2_u32..40, chaos_ms in 1_i64..4_000, seed in any::<u64>(), swarm in any::<bool>(),
    ) {
        let generator = if swarm { generate_swarm } else { generate };
        let plan = generator(&scenario_with_common_faults(nodes, chaos_ms), seed);
        let errors_us = max_clock_error_us(&plan);
        let max_error_us = errors_us.iter().max().copied().unwrap_or(0);
        let config: Config = plan.config.read().expect("a streams config");
        let tolerance_us = i128::from(config.clock_tolerance_ms) * 1_000;
        // Two clocks can err in opposite directions.
        prop_assert!(2 * max_error_us <= tolerance_us, "{} us of {} us", 2 * max_error_us, tolerance_us);
    }
}

#[test]
fn a_thousand_nodes_have_load_faults_and_links_in_proportion() {
    let seed = 1;
    let small = generate(&scenario_with_common_faults(8, 1_000), seed);
    let large = generate(&scenario_with_common_faults(1_000, 1_000), seed);
    assert_eq!(large.check().map_err(|error| error.to_string()), Ok(()));
    // The large plan has 125 times as many nodes. The bound is loose because the counts are random.
    assert!(large.actions.len() > 20 * small.actions.len());
    // There are only a few links per node, where a full mesh would have about 500.
    assert!(large.links.len() < 4 * large.nodes.len(), "links exist where they are used");
}

#[test]
fn more_crashes_do_not_change_actions_or_links() {
    let scenario = scenario_with_common_faults(12, 2_000);
    let mut crashing = scenario.clone();
    crashing.draws.insert("crashes.at_time", Draw::Fixed(9));
    let seed = 5;
    let few = generate(&scenario, seed);
    let many = generate(&crashing, seed);
    assert_ne!(few.faults, many.faults);
    assert_eq!(few.actions, many.actions);
    assert_eq!(few.links, many.links);
}

#[test]
fn crashes_in_group_commit_are_spread_evenly_over_kind_table_and_phase() {
    use groundhog_core::plan::crash_model::Point;
    const SEEDS: u32 = 200;
    const CRASHES_PER_SEED: u32 = 10;
    // Two kinds of crash (`death`), the sender and receiver tables, and five steps of a commit: gathering,
    // after the flush of the temporary file, after the rename, after the directory flush, and before the
    // release.
    const COMBINATIONS: u32 = 20;
    let mut scenario = scenario_with_common_faults(16, 2_000);
    scenario.draws.insert("links.hubs", Draw::Fixed(3));
    // The counts apply to this number of nodes, so they are not scaled.
    scenario.counts_for = 16;
    scenario.draws.insert("crashes.in_commit", Draw::Fixed(CRASHES_PER_SEED.into()));
    // Add no further crashes during the recoveries.
    scenario.draws.insert("crashes.in_open_per_mille", Draw::Fixed(0));
    let mut crash_counts: BTreeMap<String, u32> = BTreeMap::new();
    for seed in 0..u64::from(SEEDS) {
        let plan = generate(&scenario, seed);
        for fault in &plan.faults {
            if let (Some(Point::Step { step, table: Some(table) }), FaultKind::Crash { death, .. }) =
                (plan.trigger(fault).map(|trigger| trigger.on), &fault.kind)
            {
                *crash_counts.entry(format!("{death:?} {table:?} {}", step.id())).or_default() += 1;
            }
        }
    }
    assert_eq!(crash_counts.len(), COMBINATIONS as usize);
    // Each combination is within 40% of the mean.
    let expected = SEEDS * CRASHES_PER_SEED / COMBINATIONS;
    assert!(
        crash_counts.values().all(|count| (expected * 6 / 10..=expected * 14 / 10).contains(count)),
        "{crash_counts:?}"
    );
}

#[test]
fn signers_with_short_delegations_rotate_keys_before_the_final_bursts() {
    let mut scenario = scenario_with_common_faults(8, 2_000);
    // The first delegations last 0.9 s, so they expire before quiescence at 2 s. Every burst is relayed, and
    // a relay signs too, so both the sender and the relay need a new key.
    scenario.draws.insert("config.delegation_lifetime_ms", Draw::Fixed(900));
    scenario.draws.insert("links.hubs", Draw::Fixed(3));
    scenario.draws.insert("load.relayed_per_mille", Draw::Fixed(1_000));
    let plan = generate(&scenario, 3);
    for action in plan.actions.iter().filter(|action| action.at_us >= plan.quiesce_us) {
        let Ok(Act::Send(burst)) = action.act.read() else { continue };
        for signer in [Some(action.node), burst.via].into_iter().flatten() {
            let has_rotated = plan.actions.iter().any(|other| {
                other.act == (Act::RotateDelegatee {}).into()
                    && other.node == signer
                    && (plan.quiesce_us..action.at_us).contains(&other.at_us)
            });
            assert!(has_rotated, "{signer} in {action:?}");
        }
    }
}

fn assert_plans_are_valid_and_repeat(cases: u32) {
    let config = ProptestConfig::with_cases(cases);
    proptest!(config, |(
        nodes in 2_u32..40, chaos_ms in 1_i64..4_000, seed in any::<u64>()
    )| {
        let scenario = scenario_with_common_faults(nodes, chaos_ms);
        for generator in [generate, generate_swarm] {
            let plan = generator(&scenario, seed);
            prop_assert_eq!(plan.check().map_err(|error| error.to_string()), Ok(()));
            prop_assert_eq!(&plan, &generator(&scenario, seed));
            // Another seed also gives another order of tasks.
            prop_assert_ne!(plan.schedule_seed, generator(&scenario, seed.wrapping_add(1)).schedule_seed);
            let parsed = Plan::from_json(&plan.to_json()).map_err(|error| error.to_string());
            prop_assert_eq!(parsed.as_ref(), Ok(&plan));
        }
    });
}

#[test]
fn a_plan_is_valid_and_a_function_of_scenario_and_seed() {
    assert_plans_are_valid_and_repeat(8);
}

#[test]
#[ignore = "exhaustive: tries 96 cases"]
fn exhaustive_many_plans_are_valid_and_a_function_of_scenario_and_seed() {
    assert_plans_are_valid_and_repeat(96);
}

fn scenario_with_second_runtimes(count: i64) -> Scenario {
    let draws = [("adversaries.second_runtimes", Draw::Fixed(count))].into();
    Scenario { draws, ..scenario_with_common_faults(8, 2_000) }
}

#[test]
fn a_plan_grows_linearly_with_its_second_runtimes() {
    let action_count = |count| generate(&scenario_with_second_runtimes(count), 0).actions.len();
    let few = action_count(40);
    let many = action_count(400);
    assert!((2 * few..15 * few).contains(&many), "{few} and {many} actions");
}

#[test]
fn a_work_limit_stops_only_a_large_generation() {
    let small = scenario_with_second_runtimes(2);
    assert_eq!(generate_within(&small, 0, 10_000), Some(generate(&small, 0)));
    assert_eq!(generate_within(&scenario_with_second_runtimes(1_000_000), 0, 10_000), None);
}
