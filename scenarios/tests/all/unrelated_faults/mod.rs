//! A fault that never strikes, or that strikes only an unrelated node or record, must not hide an injected
//! bug.
//!
//! Invariants excuse some violations that a fault explains, and an excuse that is too broad would hide real
//! bugs. So each test takes plans that violate an invariant, and checks that three variants still violate it:
//!
//! 1. with faults that are armed but never strike,
//! 2. with faults at two added nodes that talk only to each other,
//! 3. with faults at the plan's own nodes, while they hold only the records of an added sender.
//!
//! For the last two, the plan is postponed, and the faults strike one at a time during the prelude before it.

mod variants;

use crate::common::groundhog;
use groundhog_core::ledger::observer::Line;
use groundhog_core::plan::fault::disk::DiskFault;
use groundhog_core::plan::fault::{Fault, FaultKind};
use groundhog_core::protections::detected_by;
use groundhog_engine::host::disk::{DiskError, DiskPath};
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::{Crypto, Draw, Scenario, generate};
use groundhog_sim::program::prelude::*;
use groundhog_sim::program::protected;
use groundhog_sim::protections;
use groundhog_sim::run::{RunOptions, run};
use groundhog_sim::units::FaultId;
use std::path::{Path, PathBuf};
use variants::{
    PlanPair, is_streams, with_faults_that_never_strike, with_unrelated_node, with_unrelated_record,
};

/// A plan and the invariant that it violates.
struct Case {
    name: String,
    plan: Plan,
    invariant: String,
}

impl Case {
    fn is_violated_in(&self, outcome: &Outcome) -> bool {
        outcome.violations.iter().any(|violation| violation.invariant == self.invariant)
    }
}

fn outcome(plan: &Plan) -> Outcome {
    run(plan, RunOptions::default()).expect("the plan is valid")
}

/// Runs the plan, and returns its outcome with the faults that struck.
fn outcome_and_strikes(plan: &Plan) -> (Outcome, BTreeSet<FaultId>) {
    let (strike_sender, strike_receiver) = std::sync::mpsc::channel();
    let faults: BTreeMap<FaultId, Fault> =
        plan.faults.iter().map(|fault| (fault.id, fault.clone())).collect();
    // The node and time of the latest disk operation that completed.
    let mut last_answer = None;
    let mut options = RunOptions::default();
    options.ledger.sink = Some(Box::new(move |line: &Line<'_>| {
        let (id, has_struck) = match *line.event {
            Event::DiskAnswered { node, .. } => {
                last_answer = Some((node, line.at));
                return;
            }
            // A disk fault must wait for an operation. Any other fault strikes as it begins.
            Event::FaultBegan { fault } => (fault, !matches!(faults[&fault].kind, FaultKind::Disk { .. })),
            Event::FaultEnded { fault } => match faults[&fault].kind {
                // A stuck disk answers when the fault ends. Any other disk fault ends early once it has
                // struck.
                FaultKind::Disk { node, fault: DiskFault::Stuck { .. }, .. } => {
                    (fault, last_answer == Some((node, line.at)))
                }
                _ => (fault, Some(line.at.as_us()) < faults[&fault].until_us),
            },
            _ => return,
        };
        if has_struck {
            strike_sender.send(id).expect("the receiver outlives the run");
        }
    }));
    let outcome = run(plan, options).expect("the plan is valid");
    (outcome, strike_receiver.try_iter().collect())
}

/// Whether a protection uses its disk. If it does not, no disk fault can strike it.
#[derive(Clone, Copy, PartialEq)]
enum Disk {
    Used,
    Unused,
}

/// Asserts that all three variants of each case still violate its invariant, and that the added faults
/// strike.
fn assert_nothing_is_hidden(cases: &[Case], disk: Disk) {
    let mut hidden = Vec::new();
    for case in cases {
        let expected = outcome(&case.plan);
        assert!(case.is_violated_in(&expected), "{}", case.name);
        let actual = outcome(&with_faults_that_never_strike(&case.plan));
        if !expected.violations.iter().all(|violation| actual.violations.contains(violation)) {
            hidden.push(format!("{}: faults that never strike", case.name));
        }
    }
    type Variant = fn(&Plan) -> PlanPair;
    for (subject, variant) in [("node", with_unrelated_node as Variant), ("record", with_unrelated_record)] {
        // For each kind of added fault, whether it struck in any case.
        let mut has_struck: BTreeMap<_, bool> = BTreeMap::new();
        let mut compared = 0;
        for case in cases {
            let PlanPair { control, faulty } = variant(&case.plan);
            // The added nodes alone can change a case, for example by filling a table.
            if !case.is_violated_in(&outcome(&control)) {
                continue;
            }
            compared += 1;
            let (actual, struck) = outcome_and_strikes(&faulty);
            if !case.is_violated_in(&actual) {
                hidden.push(format!("{}: faults at an unrelated {subject}", case.name));
            }
            for fault in &faulty.faults[control.faults.len()..] {
                if disk == Disk::Used || !matches!(fault.kind, FaultKind::Disk { .. }) {
                    *has_struck.entry(faulty.describe_fault(fault).kind).or_default() |=
                        struck.contains(&fault.id);
                }
            }
        }
        println!("unrelated {subject}: {compared} of {} cases compared", cases.len());
        assert!(2 * compared > cases.len(), "only {compared} of {} cases survive the new nodes", cases.len());
        let never_struck: Vec<_> =
            has_struck.iter().filter(|(_, struck)| !**struck).map(|(kind, _)| kind).collect();
        assert!(never_struck.is_empty(), "these never struck an unrelated {subject}: {never_struck:?}");
    }
    assert!(hidden.is_empty(), "{} variants of {} cases pass: {hidden:#?}", hidden.len(), cases.len());
}

/// The case of the first seed whose plan violates the invariant.
fn first_failing_case(name: &str, invariant: &str, plan_of_seed: impl Fn(u64) -> Plan) -> Case {
    let case =
        |seed| Case { name: name.to_owned(), plan: plan_of_seed(seed), invariant: invariant.to_owned() };
    let found = (0..200).map(case).find(|case| case.is_violated_in(&outcome(&case.plan)));
    found.unwrap_or_else(|| panic!("{name} is not detected"))
}

/// The text of each file in a folder of this crate, by its name without the extension.
fn read_folder(folder: &str) -> BTreeMap<String, String> {
    let entries = Path::new(env!("CARGO_MANIFEST_DIR")).join(folder).read_dir().expect("a folder");
    let read = |path: PathBuf| {
        let name = path.file_stem().expect("a name").display().to_string();
        (name, std::fs::read_to_string(path).expect("a file"))
    };
    entries.map(|file| read(file.expect("a file").path())).collect()
}

/// A failing seed for each injected bug of a protection that `is_wanted` selects.
fn injected_bugs(protection: &str, is_wanted: impl Fn(&str) -> bool) -> Vec<Case> {
    let built_in = protections::all();
    let protection =
        built_in.iter().find(|candidate| candidate.id() == protection).expect("the protection is built in");
    let scenarios = read_folder("catalogue");
    let case = |bug: &Bug| {
        let name = bug.id();
        // The scenario for a bug has the bug's quoted name in its `detects` list.
        let detects = |(_, text): &(&String, &String)| text.contains(&format!("\"{name}\""));
        let (scenario, _) = scenarios.iter().find(detects).expect("a scenario detects the bug");
        let (outcome_invariant, _mechanism_invariant) = detected_by(*bug);
        first_failing_case(name, outcome_invariant, |seed| {
            let plan = groundhog(&["plan", scenario, "--seed", &seed.to_string(), "--bug", name]);
            Plan { crypto: Crypto::KeyedHash, ..serde_json::from_slice(&plan.stdout).expect("a plan") }
        })
    };
    protection.vocabulary().bugs.iter().filter(|bug| is_wanted(bug.id())).map(case).collect()
}

/// A failing seed for each of these injected bugs.
fn named_bugs(protection: &str, names: &[&str]) -> Vec<Case> {
    let cases = injected_bugs(protection, |name| names.contains(&name));
    assert_eq!(cases.len(), names.len());
    cases
}

#[test]
#[ignore = "slow"]
fn no_streams_bug_is_hidden() {
    let mut cases = Vec::new();
    for (name, text) in read_folder("corpus") {
        let plan: Plan = serde_json::from_str(&text).expect("a plan");
        if is_streams(&plan) && !plan.bugs.is_empty() {
            cases.push(Case { name, invariant: plan.shows.clone().expect("an invariant"), plan });
        }
    }
    assert_nothing_is_hidden(&cases, Disk::Used);
}

#[test]
fn no_guard_bug_is_hidden() {
    let bugs = ["accepted-from-buffer", "counter-in-memory", "damaged-for-ever"];
    assert_nothing_is_hidden(&named_bugs("guard", &bugs), Disk::Used);
}

#[test]
fn no_registry_bug_is_hidden() {
    assert_nothing_is_hidden(&named_bugs("registry", &["no-registry", "panic-keeps-id"]), Disk::Unused);
}

#[test]
fn no_receipts_bug_is_hidden() {
    assert_nothing_is_hidden(&named_bugs("receipts", &["no-jitter", "unbounded-retries"]), Disk::Unused);
}

#[test]
#[ignore = "exhaustive: takes half a minute"]
fn exhaustive_no_quickly_found_bug_of_a_built_in_program_is_hidden() {
    // The search for a seed that shows this bug would take almost as long as all the rest.
    let is_wanted = |bug: &str| bug != "wait-ends-at-restart";
    let cases = ["guard", "registry", "receipts"].map(|protection| injected_bugs(protection, is_wanted));
    assert_nothing_is_hidden(&cases.into_iter().flatten().collect::<Vec<_>>(), Disk::Used);
}

/// A third-party program that writes a file for each packet, and has one defect.
#[derive(Clone, Copy, Debug, PartialEq)]
enum DefectiveProgram {
    ForgetsAtRestart,
    FailsToReopen,
    SilentAfterRestart,
}

impl Program for DefectiveProgram {
    const ID: &'static str = "defective";

    fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
        let defect = *self;
        Box::pin(async move {
            let has_restarted = peer.life() > Life(0);
            if has_restarted && defect == Self::FailsToReopen {
                return peer.exit_and_restart("store");
            }
            let mut seen = BTreeSet::new();
            peer.ready();
            loop {
                match peer.next().await {
                    Work::Send(message) if has_restarted && defect == Self::SilentAfterRestart => {
                        peer.withhold(&message);
                    }
                    Work::Send(message) => peer.send(&message, message.id.to_string().into()),
                    Work::Packet(packet) if !seen.insert(packet.id()) => peer.refuse(packet, "replay"),
                    Work::Packet(packet) => match save(&peer, packet.id()).await {
                        Ok(()) => peer.act(packet),
                        Err(_) => peer.refuse(packet, "disk-error"),
                    },
                }
            }
        })
    }
}

/// Durably writes a file for the message, so that disk faults have operations to strike. It is never read.
async fn save(peer: &Peer, message: MessageId) -> Result<(), DiskError> {
    let host = peer.host();
    let directory = DiskPath::new("data");
    let file = host.create(&directory.join(&format!("{message}-{}", peer.life().0))).await?;
    host.write(file, 0, "seen".into()).await?;
    host.flush(file).await?;
    host.close(file);
    host.flush_directory(&directory).await
}

#[test]
fn no_bug_of_a_third_party_program_is_hidden() {
    let case = |(defect, invariant): (DefectiveProgram, &str)| {
        let mut scenario = Scenario::new("defective", protected(defect), 3);
        scenario.draws.insert("crashes.at_time", Draw::Fixed(4));
        scenario.draws.insert("load.messages", Draw::Fixed(5));
        first_failing_case(&format!("{defect:?}"), invariant, |seed| generate(&scenario, seed))
    };
    let cases = [
        (DefectiveProgram::ForgetsAtRestart, "program/acted-once"),
        (DefectiveProgram::FailsToReopen, "recovery/ready"),
        (DefectiveProgram::SilentAfterRestart, "recovery/delivers"),
    ];
    assert_nothing_is_hidden(&cases.map(case), Disk::Used);
}
