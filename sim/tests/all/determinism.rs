//! Tests that the plan alone determines a run, regardless of threads, other runs and observers.

use crate::support::{
    action_at, burst, change_burst, crash_of, fault_during, idle_plan, metric_counts, outcome_of,
    record_recovering_run, record_run,
};
use groundhog_core::plan::fault::clock::ClockFault;
use groundhog_core::plan::fault::disk::DiskFault;
use groundhog_core::plan::fault::link::LinkFault;
use groundhog_core::plan::fault::{Death, Fault, FaultKind, When};
use groundhog_core::world::nondeterminism::Nondeterminism;
use groundhog_engine::streams::key::Class;
use groundhog_sim::figures::first_difference;
use groundhog_sim::invariants::{InvariantKind, InvariantSelection};
use groundhog_sim::ledger::LedgerOptions;
use groundhog_sim::outcome::{Cut, LastPoll, Outcome};
use groundhog_sim::plan::{Crypto, Plan};
use groundhog_sim::run::{RunOptions, run};
use groundhog_sim::units::{ActionId, FaultId, Life, NodeId};
use groundhog_streams::workload::acts::{Act, FrameName, Replay};
use groundhog_streams::workload::fault::OwnFault;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

/// Four nodes with every class, duplicates, cancelled calls, an attacker and a fault of each kind.
fn busy_plan(seed: u64) -> Plan {
    let mut plan = idle_plan(4);
    plan.seed = seed;
    plan.schedule_seed = seed ^ 0x5eed;
    // Each class sends 60 messages between each of three pairs of nodes.
    for (index, class) in (0..).zip(Class::ALL) {
        for (id, (from, to)) in (index * 3..).zip([(1, 0), (2, 1), (2, 3)]) {
            let messages = burst(60, class).from(NodeId(from)).to(NodeId(to)).at_us(100_000).every_us(3_000);
            let mut action = messages.copies(2).copy_every_us(40_000).with_id(id);
            change_burst(&mut action, |burst| {
                burst.cancel_reserve_every = 7;
                burst.cancel_admit_every = 5;
                burst.cancel_after_us = 1_500;
            });
            plan.actions.push(action);
        }
    }
    // Node 1 changes its signing key. Later, an attacker replays one of its control frames on another lane.
    let frame =
        FrameName { origin: NodeId(1), destination: NodeId(0), class: Class::Control, sequence: 3, copy: 0 };
    plan.actions.push(action_at(ActionId(100), 200_000, NodeId(1), Act::RotateDelegatee {}));
    plan.actions.push(action_at(
        ActionId(101),
        400_000,
        NodeId(1),
        Act::Replay(Replay::of(frame, NodeId(0), Some(Class::Application))),
    ));
    plan.faults = one_fault_of_each_kind();
    plan.quiesce_us = 700_000;
    plan.end_us = 1_000_000;
    plan
}

fn one_fault_of_each_kind() -> Vec<Fault> {
    let crash = |node, death| crash_of(NodeId(node), death, 30_000);
    let link = |fault| FaultKind::Link { from: NodeId(1), to: NodeId(0), number: None, one_way: true, fault };
    let disk = FaultKind::Disk {
        node: NodeId(1),
        fault: DiskFault::FailedFlush,
        operations: Vec::new(),
        skip: 5,
        count: 4,
    };
    let clock = |fault| FaultKind::Clock { node: NodeId(3), fault };
    let kinds = [
        crash(0, Death::Power),
        link(LinkFault::Loss { per_mille: 100 }),
        link(LinkFault::Duplicate { per_mille: 100 }),
        disk,
        clock(ClockFault::Drift { ppm: 300 }),
        clock(ClockFault::Pause),
        FaultKind::SlowProcessor { node: NodeId(2), factor: 3 },
        OwnFault::StallHandler { node: NodeId(0), class: Class::Storage }.into(),
        crash(2, Death::Process),
    ];
    let mut faults = Vec::new();
    for (id, kind) in (0..).zip(kinds) {
        let start_us = 120_000 + 15_000 * u64::from(id);
        faults.push(fault_during(FaultId(id), start_us..300_000, kind));
    }
    faults
}

fn fingerprint_of(plan: &Plan) -> [u8; 32] {
    outcome_of(plan).fingerprint
}

#[test]
fn the_busy_plan_exercises_its_faults_and_passes() {
    let recorded = record_recovering_run(&busy_plan(1));
    let verdicts = metric_counts(&recorded.outcome, "verdicts");
    let crashes = metric_counts(&recorded.outcome, "deaths");
    let losses = &recorded.outcome.losses;
    assert_eq!(crashes.values().sum::<u64>(), 2);
    assert!(verdicts["replay"] > 0 && verdicts["failed-batch"] > 0, "{verdicts:?}");
    for cause in ["link-loss", "caller-gone", "sender-crash"] {
        assert!(losses.contains_key(cause), "{cause}: {losses:?}");
    }
}

#[test]
fn the_same_plan_gives_the_same_run_and_other_seeds_give_others() {
    let baseline = fingerprint_of(&busy_plan(1));
    let other = fingerprint_of(&busy_plan(2));
    assert_eq!(fingerprint_of(&busy_plan(1)), baseline, "after another in one process");
    assert_ne!(other, baseline);
    let other_schedule = Plan { schedule_seed: 99, ..busy_plan(1) };
    assert_ne!(fingerprint_of(&other_schedule), baseline, "the order of ready tasks is part of the plan");
}

#[test]
fn parallel_runs_equal_sequential_runs() {
    let baseline = [1, 2].map(|seed| fingerprint_of(&busy_plan(seed)));
    std::thread::scope(|scope| {
        let running = [1, 2, 1, 2].map(|seed| scope.spawn(move || fingerprint_of(&busy_plan(seed))));
        let parallel = running.map(|run| run.join().expect("the run ends"));
        assert_eq!(parallel, [baseline[0], baseline[1], baseline[0], baseline[1]]);
    });
}

#[test]
fn an_event_sink_does_not_change_the_outcome() {
    let plan = busy_plan(1);
    let baseline = outcome_of(&plan);
    let ledger = LedgerOptions { sink: Some(Box::new(|_| {})), ..LedgerOptions::default() };
    let observed = run(&plan, RunOptions { ledger, ..RunOptions::default() }).expect("the plan runs");
    assert_eq!(first_difference(&observed.values(), &baseline.values()), None);
    assert!(observed == baseline);
}

#[test]
fn invariant_selection_and_hashing_change_no_event_or_other_metric() {
    let plan = busy_plan(1);
    let baseline = outcome_of(&plan);
    let depends_on_invariants = |name: &str| {
        let prefixes = ["deviation", "violation", "figure cases-", "figure necessary-losses"];
        prefixes.iter().any(|prefix| name.starts_with(prefix))
    };
    let other_values = |outcome: &Outcome| -> BTreeMap<String, String> {
        outcome.values().into_iter().filter(|(name, _)| !depends_on_invariants(name)).collect()
    };
    let selections = [
        InvariantSelection::None,
        InvariantSelection::Kind(InvariantKind::Outcome),
        InvariantSelection::Kind(InvariantKind::Mechanism),
        InvariantSelection::Ids(["streams/at-most-once".to_owned()].into()),
    ];
    for invariants in selections {
        let ledger = LedgerOptions { invariants, ..LedgerOptions::default() };
        let with_selection =
            run(&plan, RunOptions { ledger, ..RunOptions::default() }).expect("the plan runs");
        assert_eq!(
            (with_selection.fingerprint, &with_selection.checkpoints),
            (baseline.fingerprint, &baseline.checkpoints)
        );
        assert_eq!(first_difference(&other_values(&with_selection), &other_values(&baseline)), None);
    }
    let ledger = LedgerOptions { unhashed: true, ..LedgerOptions::default() };
    let unhashed = run(&plan, RunOptions { ledger, ..RunOptions::default() }).expect("the plan runs");
    assert_eq!(first_difference(&unhashed.values(), &baseline.values()), None);
}

#[test]
fn every_event_is_attributed_to_the_world_or_a_task_of_its_node() {
    let per_task = Arc::new(std::sync::Mutex::new(BTreeMap::<String, u64>::new()));
    let mut options = RunOptions::default();
    let sink_counts = Arc::clone(&per_task);
    options.ledger.sink = Some(Box::new(move |line| {
        if let (Some((task_node, _)), Some(node)) = (line.doer.place(), line.node) {
            assert_eq!(task_node, node, "{} by {:?}", line.text, line.doer);
        }
        *sink_counts.lock().unwrap().entry(line.doer.task()).or_default() += 1;
    }));
    run(&busy_plan(1), options).expect("the plan runs");
    let per_task = per_task.lock().unwrap();
    for task in [
        "open (opens the engine, starts the readers)",
        "sender of control",
        "reader of application from node 1",
        "commit-writer (of the engine)",
        "none: the disk answers",
        "none: a frame arrives",
        "none: a fault begins",
        "none: the workload or an attacker acts",
        "none: all faults end",
    ] {
        assert!(per_task.get(task).is_some_and(|events| *events > 0), "{task}: {per_task:?}");
    }
    assert!(!per_task.keys().any(|task| task.contains("nothing was due")), "{per_task:?}");
}

/// A short burst from node 0 to node 1, so that exactly one task signs messages.
fn one_sender_plan() -> Plan {
    let mut plan = idle_plan(2);
    plan.actions.push(burst(5, Class::Control).from(NodeId(0)).to(NodeId(1)).at_us(100_000).with_id(0));
    plan
}

fn run_with_nondeterminism(nondeterminism: Nondeterminism) -> Outcome {
    let options = RunOptions { plant: Some(nondeterminism), ..RunOptions::default() };
    run(&one_sender_plan(), options).expect("the plan runs")
}

#[test]
fn a_livelocked_task_stops_the_run_and_is_named() {
    let outcome = run_with_nondeterminism(Nondeterminism::TaskWithoutEnd);
    let last = LastPoll { node: NodeId(0), life: Life(0), task: "sender of control".to_owned() };
    assert!(
        matches!(&outcome.cut, Some(Cut::Livelock { last: Some(last_poll), .. }) if *last_poll == last),
        "{:?}",
        outcome.cut
    );
    assert!(!outcome.has_passed() && outcome.events > 0);
    assert!(
        run_with_nondeterminism(Nondeterminism::TaskWithoutEnd) == outcome,
        "at the same event each time"
    );
}

#[test]
fn a_thread_started_by_a_task_is_refused_and_reported() {
    let outcome = run_with_nondeterminism(Nondeterminism::ThreadInside);
    let [violation] = &outcome.violations[..] else { panic!("{:?}", outcome.violations) };
    assert_eq!((violation.invariant, violation.node), ("engine/no-thread", Some(NodeId(0))));
    assert_eq!(
        violation.saw,
        "an operating-system thread was started by task `sender of control`, in boot 0"
    );
    assert_eq!(outcome.cut, None);
    assert!(
        run_with_nondeterminism(Nondeterminism::ThreadInside) == outcome,
        "a refused thread leaves the run deterministic"
    );
}

#[test]
fn a_thread_started_by_the_simulator_aborts_the_run() {
    let mut options = RunOptions::default();
    options.ledger.sink = Some(Box::new(|_| {
        let thread = std::thread::Builder::new();
        drop(thread.spawn(|| ()));
    }));
    let error = run(&busy_plan(1), options).expect_err("the run fails").to_string();
    assert_eq!(error, "the run was aborted: a thread was started inside the run");
}

#[test]
fn injected_nondeterminism_changes_runs_unless_madsim_intercepts_it() {
    // madsim, the simulated runtime, controls hash seeds and clocks inside a run. It does not control what
    // happens before the run, or direct reads of the operating system's entropy.
    // A map's order only swaps pairs of messages, so it needs many of them.
    for (nondeterminism, plan, is_intercepted) in [
        (Nondeterminism::MapBefore, busy_plan(1), false),
        (Nondeterminism::CounterBefore, one_sender_plan(), false),
        (Nondeterminism::EntropyInside, one_sender_plan(), false),
        (Nondeterminism::MapInside, busy_plan(1), true),
        (Nondeterminism::ClockInside, one_sender_plan(), true),
    ] {
        let options = || RunOptions { plant: Some(nondeterminism), ..RunOptions::default() };
        let first = run(&plan, options()).expect("the plan runs");
        let second = run(&plan, options()).expect("the plan runs");
        assert_eq!(first == second, is_intercepted, "{}", nondeterminism.id());
        assert_ne!(first.fingerprint, fingerprint_of(&plan), "{} has an effect", nondeterminism.id());
    }
}

#[test]
fn a_plan_read_back_from_its_text_gives_the_same_run() {
    let plan = busy_plan(1);
    let read_back = Plan::from_json(&plan.to_json()).expect("a plan reads back");
    assert_eq!(read_back, plan);
    assert_eq!(fingerprint_of(&read_back), fingerprint_of(&plan));
}

#[test]
fn real_signatures_and_keyed_hashes_give_the_same_verdicts() {
    let hashed = outcome_of(&busy_plan(1));
    let signed = outcome_of(&Plan { crypto: Crypto::Ed25519, ..busy_plan(1) });
    assert_eq!(metric_counts(&signed, "verdicts"), metric_counts(&hashed, "verdicts"));
    assert_eq!(signed.losses, hashed.losses);
    assert_eq!((signed.intended, signed.dispatched), (hashed.intended, hashed.dispatched));
    assert_eq!((signed.events, signed.violations), (hashed.events, hashed.violations));
}

#[test]
fn removing_an_action_does_not_change_latencies_on_another_link() {
    let mut plan = idle_plan(4);
    plan.actions.push(burst(100, Class::Application).from(NodeId(0)).to(NodeId(1)).at_us(100_000).with_id(0));
    plan.actions.push(burst(100, Class::Application).from(NodeId(2)).to(NodeId(3)).at_us(100_000).with_id(1));
    plan.actions.push(burst(100, Class::Control).from(NodeId(2)).to(NodeId(3)).at_us(100_000).with_id(2));
    let arrivals = |plan: &Plan| {
        let recorded = record_run(plan);
        let delivered = recorded.timeline.into_iter().filter(|line| line.node == Some(NodeId(1)));
        let arrivals = delivered.filter(|line| line.kind == "dispatch");
        arrivals.map(|line| (line.at, line.text)).collect::<Vec<_>>()
    };
    let with_all_actions = arrivals(&plan);
    assert_eq!(with_all_actions.len(), 100);
    for removed_index in [1, 2] {
        let mut plan = plan.clone();
        plan.actions.remove(removed_index);
        assert_eq!(arrivals(&plan), with_all_actions);
    }
}

#[test]
fn removing_messages_does_not_change_the_latency_of_others() {
    let mut plan = idle_plan(2);
    // Far enough apart that no frame waits for another in its channel.
    for (id, class) in [(0, Class::Control), (1, Class::Storage)] {
        let action =
            burst(40, class).from(NodeId(0)).to(NodeId(1)).at_us(100_000).every_us(3_000).with_id(id);
        plan.actions.push(action);
    }
    // The positions of the frame number and the message id among the words of a timeline line.
    const FRAME_WORD: usize = 5;
    const MESSAGE_WORD: usize = 7;
    // Each message of action 1, whose ids begin with `1#`, and its time in flight.
    let storage_transits = |plan: &Plan| {
        let recorded = record_run(plan);
        let mut sent_at_ns = BTreeMap::new();
        let mut transits = Vec::new();
        for line in &recorded.timeline {
            let words: Vec<&str> = line.text.split_whitespace().collect();
            match line.kind {
                "send" => {
                    sent_at_ns.insert(words[FRAME_WORD].to_owned(), line.at.0);
                }
                "deliver" => {
                    let transit_ns = line.at.0 - sent_at_ns[words[FRAME_WORD]];
                    transits.push((words[MESSAGE_WORD].to_owned(), transit_ns));
                }
                _ => {}
            }
        }
        transits.retain(|(message, _)| message.starts_with("1#"));
        transits
    };
    let with_both_actions = storage_transits(&plan);
    assert_eq!(with_both_actions.len(), 40);
    plan.actions.remove(0);
    assert_eq!(storage_transits(&plan), with_both_actions);
}

#[test]
fn a_poll_budget_that_is_too_small_ends_the_run() {
    let options = RunOptions { poll_budget: 1_000, ..RunOptions::default() };
    let stopped = run(&busy_plan(1), options).expect("the plan runs");
    assert!(matches!(stopped.cut, Some(Cut::Polls { limit: 1_000, last: Some(_) })), "{:?}", stopped.cut);
    assert!(!stopped.has_passed() && stopped.events > 0 && stopped.covered.as_us() < 1_000_000);
    let complete = run(&busy_plan(1), RunOptions { poll_budget: 10_000_000, ..RunOptions::default() });
    assert_eq!(complete.expect("the plan runs").cut, None);
}

#[test]
fn a_run_is_interrupted_from_outside() {
    let stop = Arc::new(AtomicBool::new(false));
    let mut options = RunOptions { stop: Arc::clone(&stop), ..RunOptions::default() };
    let mut events = 0;
    options.ledger.sink = Some(Box::new(move |_| {
        events += 1;
        stop.store(events >= 500, Ordering::Relaxed);
    }));
    let outcome = run(&busy_plan(1), options).expect("the plan runs");
    assert_eq!(outcome.cut, Some(Cut::Interrupted));
    assert!((500..1_000).contains(&outcome.events), "{} events", outcome.events);
}

#[test]
fn a_plan_with_an_invalid_reference_is_rejected() {
    let crash = |node| crash_of(NodeId(node), Death::Power, 0);
    let stalled = LinkFault::StallChannel { channel: 4 };
    let link =
        FaultKind::Link { from: NodeId(0), to: NodeId(1), number: None, one_way: false, fault: stalled };
    let phase = groundhog_core::plan::fault::Phase::Before;
    let operation_of_node_0 = When::Operation { node: NodeId(0), life: Life(0), operation: 1, phase };
    for (at, kind, expected) in [
        (When::Time { us: 0 }, crash(9), "there is no node 9"),
        (When::Time { us: 0 }, link, "no channel 4"),
        (operation_of_node_0, crash(1), "can only crash node 0 itself"),
    ] {
        let mut plan = idle_plan(2);
        plan.faults.push(Fault::new(FaultId(0), at, kind, None));
        let error = run(&plan, RunOptions::default()).expect_err("the plan is invalid").to_string();
        assert!(error.contains(expected), "{error}");
    }
}
