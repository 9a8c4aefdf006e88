//! `SimTest`, as a user's test binary calls it.
//!
//! Most tests use the program of the tutorial in `docs/own-code.md`, which `tutorial.rs` repeats verbatim.
//! They run in parallel, with different programs under the same id, which shows that tests do not affect each
//! other.

pub mod tutorial;

use groundhog_core::ledger::observer::Line;
use groundhog_scenarios::SimTest;
use groundhog_sim::program::prelude::*;
use groundhog_sim::run::{RunOptions, run, run_with_logs};
use std::process::Command;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tracing::Instrument;
use tutorial::NonceFiles;

const TUTORIAL: &str = include_str!("../../../../docs/own-code.md");

/// The tutorial's program with its bug, a missing directory fsync, and without shrinking.
fn without_fsync() -> SimTest {
    SimTest::new(NonceFiles { fsync: false }).shrink_time(Duration::ZERO)
}

#[test]
fn a_violation_is_shrunk_saved_and_reported_as_in_the_tutorial() {
    let out_folder = tempfile::tempdir().unwrap();
    let error = without_fsync().shrink_time(Duration::MAX).out(out_folder.path()).try_run().unwrap_err();
    assert_eq!(error.invariant(), Some("program/acted-once"));
    let plan = error.plan().unwrap();
    assert_eq!((plan.actions.len(), plan.nodes.len()), (1, 2), "{error}");
    let saved_plan = out_folder.path().read_dir().unwrap().next().unwrap().unwrap().path();
    assert_eq!(std::fs::read_to_string(saved_plan).unwrap(), plan.to_json());

    // The manual shows this program and the verdict of its report.
    assert!(TUTORIAL.contains(include_str!("tutorial.rs")), "{error}");
    let report = error.to_string();
    let verdict = &report[report.find("FAILED").unwrap()..report.find("  see ").unwrap()];
    assert!(TUTORIAL.contains(verdict), "{report}");
    assert!(report.contains("log INFO all::sim_test::tutorial: loaded"), "{report}");
}

#[test]
fn a_script_strikes_a_program() {
    let scenario = "format = 1\nname = 'test'\nnodes = 2\nscript = [\n\
        { do = 'send', at_us = '10ms', node = 0, to = 1, count = 4 },\n\
        { do = 'power-failure', at_us = '50ms', node = 1 }]";
    let error = without_fsync().scenario(scenario).try_run().unwrap_err();
    assert_eq!(error.invariant(), Some("program/acted-once"), "{error}");
}

#[test]
fn a_program_keeps_its_own_section_named_script() {
    groundhog_sim::section! {
        /// A section with the name of the built-in list.
        SCRIPT ScriptKeys script {
            /// Any key.
            depth = 0, 0..=9;
        }
    }
    struct WithSection;
    impl Program for WithSection {
        const ID: &'static str = "with-section";
        const SECTIONS: &'static [Section] = &[ScriptKeys::SECTION];

        fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
            NonceFiles { fsync: false }.live(peer)
        }
    }
    let error =
        SimTest::new(WithSection).shrink_time(Duration::ZERO).set("script.depth", 7).try_run().unwrap_err();
    assert_eq!(error.plan().expect("the missing fsync is found").config.fields()["depth"], 7);
}

/// The panic message has the command that repeats the failing test.
#[test]
#[should_panic(expected = "cargo test sim_test::run_panics")]
fn run_panics() {
    without_fsync().run();
}

#[test]
fn the_environment_selects_the_seed() {
    for (value, expected) in
        [("0x12", "GROUNDHOG_SEED=18 cargo test"), ("-1", "GROUNDHOG_SEED: expected an integer")]
    {
        // Run `run_panics` in a child process, so that the variable does not affect other tests.
        let output = Command::new(std::env::current_exe().unwrap())
            .args(["--exact", "sim_test::run_panics", "--nocapture"])
            .env("GROUNDHOG_SEED", value)
            .output()
            .unwrap();
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(stderr.contains(expected), "{stderr}");
    }
}

#[test]
fn invalid_or_empty_tests_do_not_pass() {
    for (test, expected) in [
        (without_fsync().set("load.burst", 1), "load.bursts"),
        (without_fsync().set("guarantee.scope", "cluster"), "node, group"),
        (without_fsync().scenario("format = 1\nname = 'x'\nnodes = 2\nprotection = 'guard'"), "nonce-files"),
        (without_fsync().bug("missing"), "missing"),
        (without_fsync().seeds(0), "at least 1"),
        (without_fsync().first_seed(u64::MAX), "the last seed"),
        (without_fsync().seeds(1).set("links.loss_per_mille", 1_000), "no message was delivered"),
    ] {
        let error = test.try_run().unwrap_err();
        assert!(error.invariant().is_none() && error.to_string().contains(expected), "{error}");
    }
}

/// Sizes its packets by a counter that outlives the run.
struct SharedCounter(AtomicUsize);

impl Program for SharedCounter {
    const ID: &'static str = NonceFiles::ID;

    fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
        let size = self.0.fetch_add(1, Ordering::Relaxed);
        Box::pin(async move {
            peer.ready();
            while let Work::Send(message) = peer.next().await {
                peer.send(&message, vec![0; size].into());
            }
        })
    }
}

#[test]
fn nondeterminism_is_located_and_its_usual_causes_are_suggested() {
    let report = SimTest::new(SharedCounter(AtomicUsize::new(0))).try_run().unwrap_err().to_string();
    for expected in ["not deterministic", "at event", "HashMap", "GROUNDHOG_SEED=0"] {
        assert!(report.contains(expected), "{report}");
    }
}

/// Logs from a second task after one second per node id, and uses its peer before it returns its future.
struct Sleeper;

impl Program for Sleeper {
    const ID: &'static str = NonceFiles::ID;

    fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
        let host = peer.host().clone();
        let id = peer.id().0;
        let task = async move {
            host.sleep(Duration::from_secs(id.into())).await;
            tracing::debug!(target: "app", "woke\nup");
        };
        peer.start("sleeper", task.instrument(tracing::info_span!("nap", id)));
        peer.ready();
        Box::pin(async {})
    }
}

#[test]
fn logs_have_their_node_time_and_span_and_do_not_change_the_run() {
    // `Sleeper` sends no message, so its test fails. The error supplies a plan to run.
    let error =
        SimTest::new(Sleeper).set("crashes.at_time", 0).shrink_time(Duration::ZERO).try_run().unwrap_err();
    let plan = error.plan().unwrap();
    let (sender, logs) = std::sync::mpsc::channel();
    let mut options = RunOptions::default();
    options.ledger.sink = Some(Box::new(move |line: &Line<'_>| {
        if line.is_log() {
            sender.send(line.text.split_whitespace().collect::<Vec<_>>().join(" ")).unwrap();
        }
    }));
    assert!(run_with_logs(plan, options) == run(plan, RunOptions::default()));
    // Node N logs after N seconds, in its boot 0, and the line break is escaped.
    let expected =
        [0, 1, 2].map(|id| format!("{id}.000000 s n{id}.0 log DEBUG nap{{id={id}}}: app: woke\\nup"));
    assert_eq!(logs.try_iter().collect::<Vec<_>>(), expected);
}
