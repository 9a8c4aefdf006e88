//! The unmodified engine under faults that destroy stored data. Every violation must be excused by a recorded
//! effect.
//!
//! `GROUNDHOG_STORAGE_SEEDS` sets the number of random plans.

use crate::support::{
    RECEIVER, SENDER, burst, crash_of, disk_fault_of, idle_plan, outcome_of, record_passing_run,
};
use groundhog_core::plan::crash_model::CrashModel;
use groundhog_core::plan::fault::disk::{DiskFault, DiskOperation};
use groundhog_core::plan::fault::{Death, Fault, FaultKind, When};
use groundhog_engine::streams::key::{Class, Table};
use groundhog_sim::plan::{Action, DiskProfile, Plan};
use groundhog_sim::run::{RunOptions, run_explained};
use groundhog_sim::units::{ActionId, FaultId, NodeId};
use groundhog_streams::workload::acts::{Act, FrameName, Replay};
use groundhog_streams::workload::fault::OwnFault;
use groundhog_streams::workload::store_acts::{RecordOf, StoreAct};
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use std::collections::BTreeSet;

const CLASSES: [Class; 2] = [Class::Control, Class::Storage];
/// The time at which all faults end.
const QUIESCE_US: u64 = 60_000;

/// These combine several faults on one file: a bad sector under a flipped bit, two restores, and damage
/// before a removal.
const REGRESSION_SEEDS: [u64; 3] = [6_525, 18_041, 19_889];

fn add_action(plan: &mut Plan, at_us: u64, node: NodeId, act: Act) {
    plan.actions.push(Action { id: ActionId(plan.actions.len() as u32), at_us, node, act: act.into() });
}

fn add_fault(plan: &mut Plan, from_us: u64, until_us: Option<u64>, kind: FaultKind) {
    let id = FaultId(plan.faults.len() as u32);
    plan.faults.push(Fault::new(id, When::Time { us: from_us }, kind, until_us));
}

fn add_crash(plan: &mut Plan, at_us: u64, node: NodeId, death: Death) {
    add_fault(plan, at_us, None, crash_of(node, death, 0));
}

/// Two streams that send before, during and after the faults, with replays of their first messages.
fn traffic_plan() -> Plan {
    let mut plan = idle_plan(2);
    for at_us in [5_000, 20_000, 35_000, 50_000, 100_000] {
        for class in CLASSES {
            plan.actions.push(burst(2, class).at_us(at_us).with_id(plan.actions.len() as u32));
            let frame = FrameName { origin: SENDER, destination: RECEIVER, class, sequence: 0, copy: 0 };
            add_action(&mut plan, at_us + 8_000, SENDER, Act::Replay(Replay::of(frame, RECEIVER, None)));
        }
    }
    plan.quiesce_us = QUIESCE_US;
    plan.end_us = 200_000;
    plan
}

fn record(class: Class, table: Table) -> RecordOf {
    RecordOf { origin: SENDER, destination: RECEIVER, class, table }
}

/// Adds one fault at the node that holds a random record, and then up to two crashes, which expose the
/// damage.
fn add_random_fault(plan: &mut Plan, rng: &mut ChaCha8Rng) {
    let class = *CLASSES.choose(rng).unwrap();
    let table = *[Table::Sender, Table::Receiver].choose(rng).unwrap();
    let target = record(class, table);
    let node = target.holder();
    let from_us = rng.random_range(0..45_000);
    let until_us = from_us + rng.random_range(1..12_000);
    let disk_fault =
        |fault, operations: &[DiskOperation], count| disk_fault_of(node, fault, operations, count);
    match rng.random_range(0..8) {
        0..3 => add_fault(
            plan,
            from_us,
            Some(until_us),
            disk_fault(DiskFault::LyingFlush, &[], rng.random_range(0..3)),
        ),
        3 => {
            let faults = [
                DiskFault::FlippedBit,
                DiskFault::BadSector,
                DiskFault::MisdirectedWrite,
                DiskFault::FailedDirectoryFlush { read_only: false },
            ];
            add_fault(plan, from_us, Some(until_us), disk_fault(*faults.choose(rng).unwrap(), &[], 1));
        }
        4 => add_fault(
            plan,
            from_us,
            Some(QUIESCE_US),
            disk_fault(DiskFault::Error, &[DiskOperation::Read], 1),
        ),
        // Restore the node's disk from a backup.
        5 => add_action(plan, until_us, node, Act::PutBack { taken_us: from_us, down_us: 0 }),
        _ => {
            let acts = [
                StoreAct::Clear { of: target },
                StoreAct::RemoveStore,
                StoreAct::RemoveRecord { of: target },
                StoreAct::RemoveMarker { of: target },
                StoreAct::FlipBit { of: target, bit: 1_000 },
                StoreAct::Unreadable { of: target, sector: 0 },
            ];
            let act = *acts.choose(rng).unwrap();
            add_fault(
                plan,
                from_us,
                None,
                OwnFault::Store { node, act, stopped_us: rng.random_range(0..2) }.into(),
            );
        }
    }
    for _ in 0..rng.random_range(0..3) {
        let death = *[Death::Power, Death::Power, Death::Process].choose(rng).unwrap();
        add_crash(plan, until_us + rng.random_range(0..3_000), node, death);
    }
}

#[test]
fn random_storage_faults_lead_only_to_named_deviations() {
    let seeds = std::env::var("GROUNDHOG_STORAGE_SEEDS").map_or(300, |seeds| seeds.parse().unwrap());
    let mut deviations = BTreeSet::new();
    let mut failures = Vec::new();
    let with_each_model = |seed| [(seed, CrashModel::default()), (seed, CrashModel::oldest())];
    for (seed, crashes) in (0..seeds).chain(REGRESSION_SEEDS).flat_map(with_each_model) {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let mut plan = Plan { crashes, ..traffic_plan() };
        plan.seed = seed;
        plan.profile.disk = *[DiskProfile::Strict, DiskProfile::Ordered].choose(&mut rng).unwrap();
        for _ in 0..rng.random_range(1..6) {
            add_random_fault(&mut plan, &mut rng);
        }
        let outcome = outcome_of(&plan);
        deviations.extend(outcome.deviations.keys().copied());
        if let Some(violation) = outcome.violations.first() {
            let plan = serde_json::to_string(&plan).unwrap();
            failures.push(format!("seed {seed}: {}: {}\n{plan}", violation.invariant, violation.saw));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    for expected in [
        "rolled-back-by-lying-flush",
        "damaged-record",
        "unreadable-record",
        "forks-by-two-allocators",
        "unavailable-stream",
        "record-changed-externally",
        "cleared-receiver",
        "cleared-sender",
        "store-removed",
    ] {
        assert!(deviations.contains(expected), "no run needed {expected}");
    }
}

#[test]
fn an_invalid_value_stays_damage_after_an_open_has_rewritten_its_file() {
    let mut plan = Plan { crashes: CrashModel::oldest(), ..traffic_plan() };
    // Keep the first burst, which creates the record, and everything after the crash below.
    plan.actions.retain(|action| action.at_us >= 35_000 || action.id == ActionId(0));
    // This leaves a record with a valid checksum and an invalid value. The node opens its store twice
    // afterwards.
    let act = StoreAct::WithoutCharge { of: record(Class::Control, Table::Receiver) };
    add_fault(&mut plan, 15_000, None, OwnFault::Store { node: RECEIVER, act, stopped_us: 1 }.into());
    add_crash(&mut plan, 25_000, RECEIVER, Death::Process);
    let recorded = record_passing_run(&plan);
    assert!(recorded.outcome.deviations.contains_key("unavailable-stream"));
}

#[test]
fn an_explanation_names_the_lost_change_of_its_own_record_only() {
    let mut plan = Plan { crashes: CrashModel::oldest(), ..traffic_plan() };
    plan.bugs = vec!["no-directory-flush".into()];
    let mut explained = 0;
    add_crash(&mut plan, 10_000, RECEIVER, Death::Power);
    for seed in 0..8 {
        plan.seed = seed;
        let (outcome, explanations) = run_explained(&plan, RunOptions::default()).unwrap();
        for (violation, explanation) in outcome.violations.iter().zip(explanations) {
            if violation.invariant == "streams/at-most-once" {
                let class = if violation.saw.contains("control") { "control" } else { "storage" };
                let cause = format!(
                    "the rename of receiver record n0->n1/{class} was not durable at the power failure"
                );
                assert!(explanation.effects[0].starts_with(&cause), "{explanation:?}");
                assert!(explanation.effects.iter().all(|effect| effect.contains(class)), "{explanation:?}");
                explained += 1;
            }
        }
    }
    assert!(explained > 0);
}

#[test]
fn a_disk_fault_takes_effect_only_if_it_strikes() {
    // A fault that skips a million operations never strikes, so the outcome has no span for it.
    for (skip, expected_spans) in [(0, 1), (1_000_000, 0)] {
        let mut plan = traffic_plan();
        let fault = DiskFault::LyingFlush;
        add_fault(
            &mut plan,
            0,
            None,
            FaultKind::Disk { node: RECEIVER, fault, operations: Vec::new(), skip, count: 1 },
        );
        assert_eq!(outcome_of(&plan).fault_spans.len(), expected_spans);
    }
}
