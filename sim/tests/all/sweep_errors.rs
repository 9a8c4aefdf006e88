//! Tests the sweep with disk errors on a third-party program.

use crate::support::outcome_of;
use groundhog_core::explore::sweep::errors::{ErrorJob, ErrorSweep, ErrorTally};
use groundhog_core::explore::sweep::{Settings, Survey};
use groundhog_engine::host::disk::{DiskError, DiskPath};
use groundhog_sim::plan::{DiskProfile, Draw, Scenario, generate};
use groundhog_sim::program::prelude::*;
use groundhog_sim::program::protected;
use groundhog_sim::run::RunOptions;
use serde_json::json;

/// Creates a file for each packet, and flushes its directory.
#[derive(Clone, Copy, Default)]
struct Files {
    skips_second_flush: bool,
    ignores_failed_flush: bool,
}

impl Program for Files {
    const ID: &'static str = "files";

    fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
        let program = *self;
        Box::pin(async move {
            if program.serve(&peer).await.is_err() {
                peer.exit_and_restart("disk-error");
            }
        })
    }
}

impl Files {
    async fn serve(self, peer: &Peer) -> Result<(), DiskError> {
        let host = peer.host();
        let directory = DiskPath::new("data");
        let mut seen: Vec<String> = host.list(&directory).await?.into_iter().map(|file| file.name).collect();
        peer.ready();
        for sent in 0.. {
            match peer.next().await {
                Work::Send(message) => peer.send(&message, sent.to_string().into()),
                Work::Packet(packet) => {
                    let name = String::from_utf8_lossy(&packet.bytes).into_owned();
                    if seen.contains(&name) {
                        peer.refuse(packet, "replay");
                        continue;
                    }
                    host.close(host.create(&directory.join(&name)).await?);
                    seen.push(name);
                    let flushed = if self.skips_second_flush && seen.len() == 2 {
                        Ok(())
                    } else {
                        host.flush_directory(&directory).await
                    };
                    if !self.ignores_failed_flush {
                        flushed?;
                    }
                    peer.act(packet);
                }
            }
        }
        Ok(())
    }
}

/// Two messages, and then a replay of each.
fn plan_of(program: Files) -> Plan {
    let mut scenario = Scenario::new("files", protected(program), 2);
    scenario.draws.insert("crashes.recent_replays", Draw::Fixed(0));
    let mut plan = generate(&scenario, 0);
    let actions = json!([
        { "id": 0, "at_us": 200_000, "node": 0, "do": "send", "to": 1, "count": 2, "every_us": 200_000, "bytes": 1 },
        { "id": 1, "at_us": 900_000, "node": 0, "do": "replay", "from": 0, "to": 1, "number": 0 },
        { "id": 2, "at_us": 900_000, "node": 0, "do": "replay", "from": 0, "to": 1, "number": 1 },
    ]);
    plan.actions = serde_json::from_value(actions).expect("actions");
    plan.faults.clear();
    plan.profile.disk = DiskProfile::Strict;
    plan
}

fn sweep(plan: &Plan, errors: u8, depth: u8) -> ErrorTally {
    let survey = Survey::default();
    let settings = Settings { depth, ..Settings::default() };
    let run_job = |job: &ErrorJob| job.run(RunOptions::default()).map(|(finished, _)| finished);
    let mut runner = |jobs: Vec<ErrorJob>| Some(jobs.iter().map(run_job).collect());
    let mut sweep = ErrorSweep::new(plan, &survey, &settings, errors);
    sweep.explore(NodeId(1), &mut runner, &mut |_| {}).expect("nothing interrupts it");
    assert!(
        sweep.tally.findings.failed.is_none() && sweep.tally.findings.cut.is_none(),
        "{:#?}",
        sweep.tally
    );
    sweep.tally
}

#[test]
fn a_correct_program_passes_every_combination_of_errors_and_crashes() {
    let tally = sweep(&plan_of(Files::default()), 2, 1);
    assert!(tally.findings.broken.is_empty(), "{:#?}", tally.findings);
    assert_eq!(tally.runs.len(), 9, "0 to 2 errors with 0 to 2 crashes");
    assert_eq!(Vec::from_iter(tally.failed_calls.into_keys()), ["create", "flush-directory", "list"]);
}

#[test]
fn an_ignored_error_is_found_only_with_errors_and_its_plan_fails_again() {
    let plan = plan_of(Files { ignores_failed_flush: true, ..Files::default() });
    assert!(sweep(&plan, 0, 1).findings.broken.is_empty());
    let history = &sweep(&plan, 1, 0).findings.broken["program/acted-once"].history;
    assert!(history.to_string().contains("(flush directory), then power failure"), "{history}");
    let outcome = outcome_of(&history.added_to(&plan));
    assert_eq!(outcome.violations[0].invariant, "program/acted-once");
}

#[test]
fn a_crash_follows_a_result_after_which_the_disk_is_idle() {
    let mut plan = plan_of(Files { skips_second_flush: true, ..Files::default() });
    plan.quiesce_us = 800_000;
    let history = &sweep(&plan, 0, 0).findings.broken["program/acted-once"].history;
    assert!(history.to_string().contains("after result"), "{history}");
    let crashing = history.added_to(&plan);
    assert_eq!(outcome_of(&crashing).violations[0].invariant, "program/acted-once");
}
