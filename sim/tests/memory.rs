//! Tests that the process's memory does not grow with the number of runs.
//!
//! This is its own binary because it measures the whole process.

#[expect(dead_code, reason = "this test uses only some helpers")]
#[path = "all/support/mod.rs"]
mod support;

#[path = "all/support/resident.rs"]
mod resident;

use groundhog_core::plan::fault::Death;
use groundhog_engine::streams::key::Class;
use groundhog_sim::plan::Plan;
use groundhog_sim::run::{RunOptions, run};
use groundhog_sim::units::{FaultId, NodeId};
use resident::resident_kib;
use support::{burst, change_burst, crash_of, idle_plan, instant_fault};

/// Four nodes that send, with one crash. The run ends while tasks, timers and frames are still pending.
fn plan(seed: u64) -> Plan {
    let mut plan = idle_plan(4);
    plan.seed = seed;
    plan.schedule_seed = seed;
    for (id, from) in (0..).zip(0..4_u16) {
        let messages = burst(20, Class::ALL[usize::from(from)]).from(NodeId(from)).to(NodeId((from + 1) % 4));
        let mut action = messages.at_us(10_000).every_us(2_000).with_id(id);
        // These timeouts are longer than the run, so their timers are still pending at its end.
        change_burst(&mut action, |burst| {
            burst.cancel_admit_every = 2;
            burst.cancel_after_us = 1_000_000;
        });
        plan.actions.push(action);
    }
    let crash = crash_of(NodeId(1), Death::Power, 5_000);
    plan.faults.push(instant_fault(FaultId(0), 30_000, crash));
    plan.quiesce_us = 48_000;
    plan.end_us = 50_000;
    plan
}

fn run_all(seeds: std::ops::Range<u64>) {
    let invariants = groundhog_sim::invariants::InvariantSelection::None;
    for seed in seeds {
        let mut options = RunOptions::default();
        options.ledger.invariants = invariants.clone();
        let outcome = run(&plan(seed), options).expect("the plan runs");
        assert!(outcome.dispatched > 20, "{}", outcome.dispatched);
    }
}

#[test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs /proc")]
fn a_thousand_runs_take_no_more_memory_than_a_hundred() {
    run_all(0..100);
    let after_100 = resident_kib();
    run_all(100..1_000);
    let after_1_000 = resident_kib();
    println!("{after_100} KiB after 100 runs, {after_1_000} KiB after 1,000");
    // Allow 20% of growth.
    assert!(after_1_000 * 10 <= after_100 * 12, "{after_100} KiB grew to {after_1_000} KiB");
}
