//! A fault excuses a program whose state is hidden only if the program serves without that fault.

use crate::support::outcome_of;
use groundhog_engine::host::disk::DiskPath;
use groundhog_sim::cases::UNSERVED;
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::{Scenario, generate};
use groundhog_sim::program::prelude::*;
use groundhog_sim::program::{ActedOnce, protected};
use serde_json::{Value, json};

const LOG: [u8; 8_192] = [1; 8_192];

/// Each boot reads a log, and writes it for each packet. The variants differ after a restart.
#[derive(Clone, Copy, PartialEq)]
enum Logger {
    /// Refuses if its log is corrupt or cannot be written, or while its clock is ahead of its sender's.
    Careful,
    Dead,
    Refuses,
    /// Refuses for ever once its clock has been ahead.
    StopsOnceAhead,
    /// Has a task that wakes every second.
    Ticks {
        refuses: bool,
    },
    PanicsAtRetry,
    RepeatsRetry,
}

impl Program for Logger {
    const ID: &'static str = "logger";

    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        vec![judged(ActedOnce::default())]
    }

    fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
        let repeats = *self == Self::RepeatsRetry;
        let logger = if peer.life() == Life(0) { Self::Careful } else { *self };
        Box::pin(async move {
            let files = peer.inspect_disk(|disk| disk.snapshot(&DiskPath::new("data")));
            let is_intact = files.values().flatten().all(|content| content.iter().all(|byte| *byte == 1));
            if logger == Self::Dead {
                return peer.exit_and_restart("broken");
            }
            if let Self::Ticks { .. } = logger {
                let host = peer.host().clone();
                peer.start("ticker", async move {
                    loop {
                        host.sleep(std::time::Duration::from_secs(1)).await;
                    }
                });
            }
            peer.ready();
            let mut was_ahead = false;
            loop {
                let work = peer.next().await;
                let now_ms = peer.host().wall_now().0;
                let packet = match work {
                    Work::Packet(packet) => packet,
                    Work::Send(message) => {
                        let copies = if repeats && message.id.ordinal > 0 { 2 } else { 1 };
                        for _ in 0..copies {
                            peer.send(&message, now_ms.to_be_bytes().to_vec().into());
                        }
                        continue;
                    }
                };
                let is_fresh = now_ms < u64::from_be_bytes(packet.bytes[..].try_into().unwrap()) + 1_000;
                let is_logged = write_log(&peer).await;
                was_ahead |= !is_fresh;
                match logger {
                    Self::Careful | Self::Ticks { refuses: false } if is_intact && is_logged && is_fresh => {
                        peer.act(packet)
                    }
                    Self::StopsOnceAhead if !was_ahead => peer.act(packet),
                    Self::PanicsAtRetry if packet.id().ordinal > 0 => panic!("at a retry"),
                    Self::RepeatsRetry if packet.id().ordinal > 0 => peer.act(packet),
                    _ => peer.refuse(packet, "unavailable"),
                }
            }
        })
    }
}

async fn write_log(peer: &Peer) -> bool {
    let Ok(file) = peer.host().create(&DiskPath::new("data/log")).await else { return false };
    peer.host().write(file, 0, LOG[..].into()).await.is_ok() && peer.host().flush(file).await.is_ok()
}

/// Node 1 gets a message, restarts, and gets another after the faults.
fn run(logger: Logger, fault: Option<&Value>, disk_capacity_bytes: u64) -> Outcome {
    let mut scenario = Scenario::new("logger", protected(logger), 2);
    scenario.draws.insert("crashes.recent_replays", groundhog_sim::plan::Draw::Fixed(0));
    let mut plan = generate(&scenario, 0);
    let send = |id, at_us| json!({ "id": id, "at_us": at_us, "node": 0, "do": "send", "to": 1, "count": 1, "every_us": 0, "bytes": 1 });
    plan.actions =
        serde_json::from_value(json!([send(0, 100_000), send(1, plan.quiesce_us + 100_000)])).unwrap();
    let crash = json!({ "id": 0, "at": { "time_us": 500_000 }, "kind": "crash", "node": 1, "death": "process", "down_us": 0 });
    plan.faults = [&crash]
        .into_iter()
        .chain(fault)
        .map(|fault| serde_json::from_value(fault.clone()).unwrap())
        .collect();
    plan.profile.disk_capacity_bytes = disk_capacity_bytes;
    outcome_of(&plan)
}

fn flipped_bit() -> Value {
    json!({
        "id": 1, "at": { "time_us": 0 }, "kind": "disk", "node": 1, "fault": "flipped-bit", "operations": [],
        "skip": 0, "count": 1,
    })
}

fn clock_step(by_ms: u64) -> Value {
    json!({ "id": 1, "at": { "time_us": 600_000 }, "kind": "clock", "node": 1, "fault": { "step": { "by_ms": by_ms } } })
}

#[track_caller]
fn assert_violates(outcome: &Outcome, invariant: &str, text: &str) {
    let mut violations = outcome.violations.iter();
    assert!(
        violations.any(|found| found.invariant == invariant && found.saw.contains(text)),
        "{:?}",
        outcome.violations
    );
}

#[test]
fn a_fault_excuses_only_a_node_that_serves_without_it() {
    for (reason, fault, capacity) in [("damaged-data", Some(flipped_bit()), 0), ("no-space", None, 4_096)] {
        let careful = run(Logger::Careful, fault.as_ref(), capacity);
        assert_eq!(careful.violations, [], "{reason}");
        assert_eq!(careful.counted_in(UNSERVED, Some(1), reason), 1, "{reason}");
        assert_violates(&run(Logger::Refuses, fault.as_ref(), capacity), "recovery/delivers", "even without");
    }
    assert_violates(&run(Logger::Dead, Some(&flipped_bit()), 0), "recovery/ready", "even without");
}

#[test]
fn a_clock_excuses_only_until_it_is_correct() {
    for step in [clock_step(20_000), clock_step(86_400_000)] {
        let careful = run(Logger::Careful, Some(&step), 0);
        assert!(careful.has_passed() && !careful.figures.contains_key(UNSERVED), "{:?}", careful.violations);
        assert_eq!(careful.intended, 2, "retries are in no metric");
        assert_violates(&run(Logger::StopsOnceAhead, Some(&step), 0), "recovery/delivers", "unavailable");
    }
}

#[test]
fn a_clock_that_is_too_expensive_to_await_is_tested_by_a_run_without_it() {
    let step = clock_step(86_400_000);
    let careful = run(Logger::Ticks { refuses: false }, Some(&step), 0);
    assert_eq!(careful.violations, []);
    assert_eq!(careful.counted_in(UNSERVED, Some(1), "clock-ahead"), 1);
    assert_violates(
        &run(Logger::Ticks { refuses: true }, Some(&step), 0),
        "recovery/delivers",
        "even without",
    );
}

#[test]
fn a_panic_or_a_second_act_during_the_retries_is_a_violation() {
    assert_violates(&run(Logger::PanicsAtRetry, None, 0), "engine/no-panic", "at a retry");
    assert_violates(&run(Logger::RepeatsRetry, None, 0), "program/acted-once", "");
}
