//! Tests the checks that apply to every `Program` once faults have ended: that its nodes become ready and
//! deliver again, that each loss has the right cause, and that a backlog may drain. Also tests that
//! `std::time` shows simulated time.

use crate::own_protection::vpn_scenario;
use crate::support::outcome_of;
use bytes::Bytes;
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::{Scenario, generate};
use groundhog_sim::program::prelude::*;
use groundhog_sim::program::{Message, protected};
use std::time::{Duration, Instant, SystemTime};

const NO_CRASHES: i64 = 0;
const SOME_CRASHES: i64 = 10;

/// A program without replay protection. Each variant is one way in which its nodes behave or misbehave.
#[derive(Clone, Copy, PartialEq)]
enum Behaviour {
    Healthy,
    FailsToReopen,
    HangsOnReopen,
    ReopensSlowly,
    WithholdsAfterRestart,
    /// Refuses every packet with this reason.
    RefusesAfterRestart(&'static str),
    CrashesOnPacketsAfterRestart,
    StopsReading,
    HandlesSlowly,
    /// Uses its processor for hours before it becomes ready.
    OpensAfterComputing,
    /// Node 1 never stops using its processor, and so never becomes ready.
    ComputesForEver,
    /// Resends every message once a minute for a day, and never decides the packets of node 0.
    KeepsResending,
    /// Asserts at each packet that the clocks of `std::time` agree with those of its host.
    ComparesClocks,
}

impl Program for Behaviour {
    const ID: &'static str = "behaviour";
    const EXPECTED_REFUSALS: &'static [&'static str] = &["declared"];

    /// Liveness must be checked even if a program replaces the default invariants.
    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        vec![judged(Explained::default())]
    }

    fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
        let behaviour = *self;
        Box::pin(async move {
            let restarted = peer.life() > Life(0);
            match behaviour {
                Self::FailsToReopen if restarted => return peer.exit_and_restart("store"),
                Self::HangsOnReopen if restarted => return,
                Self::ReopensSlowly if restarted => peer.host().sleep(Duration::from_secs(300)).await,
                Self::StopsReading => return peer.ready(),
                Self::OpensAfterComputing if restarted => sign(&peer, 1_000_000_000).await,
                Self::ComputesForEver if restarted && peer.id() == NodeId(1) => loop {
                    sign(&peer, 1_000).await;
                },
                _ => {}
            }
            let booted = Instant::now();
            peer.ready();
            loop {
                match (peer.next().await, behaviour) {
                    (Work::Send(message), Self::WithholdsAfterRestart) if restarted => {
                        peer.withhold(&message)
                    }
                    (Work::Send(message), Self::KeepsResending) => {
                        peer.start("resend", resend_for_a_day(peer.clone(), message))
                    }
                    (Work::Send(message), _) => peer.send(&message, Bytes::new()),
                    (Work::Packet(packet), Self::KeepsResending) => {
                        if packet.from != NodeId(0) {
                            peer.refuse(packet, "declared");
                        }
                    }
                    (Work::Packet(packet), Self::RefusesAfterRestart(reason)) if restarted => {
                        peer.refuse(packet, reason)
                    }
                    (Work::Packet(_), Self::CrashesOnPacketsAfterRestart) if restarted => {
                        peer.exit_and_restart("store")
                    }
                    (Work::Packet(packet), Self::HandlesSlowly) => {
                        peer.host().sleep(Duration::from_secs(20)).await;
                        peer.act(packet);
                    }
                    (Work::Packet(packet), Self::ComparesClocks) => {
                        let monotonic = Duration::from_nanos(peer.host().monotonic_now().0);
                        assert!(booted.elapsed().abs_diff(monotonic) < Duration::from_micros(10));
                        let wall = SystemTime::UNIX_EPOCH.elapsed().unwrap();
                        assert!(wall.as_millis().abs_diff(peer.host().wall_now().0.into()) <= 1);
                        peer.act(packet);
                    }
                    (Work::Packet(packet), _) => peer.act(packet),
                }
            }
        })
    }
}

async fn sign(peer: &Peer, signatures: u32) {
    peer.host().charge(groundhog_engine::host::Work { signatures, ..Default::default() }).await;
}

async fn resend_for_a_day(peer: Peer, message: Message) {
    for _ in 0..24 * 60 {
        peer.send(&message, Bytes::new());
        peer.host().sleep(Duration::from_secs(60)).await;
    }
}

fn run_behaviour(behaviour: Behaviour, crashes: i64) -> Outcome {
    let draws = [("crashes.at_time", crashes), ("load.after_quiesce_bursts", 12)];
    outcome_of(&generate(&Scenario { protection: protected(behaviour), ..vpn_scenario(&draws) }, 1))
}

/// The ids of the violated invariants, without consecutive repeats.
fn violated(outcome: &Outcome) -> Vec<&'static str> {
    let mut ids: Vec<_> = outcome.violations.iter().map(|violation| violation.invariant).collect();
    ids.dedup();
    ids
}

#[test]
fn a_node_that_never_becomes_ready_again_fails() {
    for (behaviour, reason) in
        [(Behaviour::FailsToReopen, "(store)"), (Behaviour::HangsOnReopen, "never finished")]
    {
        let outcome = run_behaviour(behaviour, SOME_CRASHES);
        assert_eq!(violated(&outcome), ["recovery/ready"]);
        assert!(outcome.violations[0].saw.contains(reason), "{:?}", outcome.violations);
    }
}

#[test]
fn a_node_that_is_ready_but_delivers_nothing_new_fails() {
    use Behaviour::*;
    for behaviour in [WithholdsAfterRestart, RefusesAfterRestart("undeclared"), CrashesOnPacketsAfterRestart]
    {
        assert_eq!(violated(&run_behaviour(behaviour, SOME_CRASHES)), ["recovery/delivers"]);
    }
}

#[test]
fn a_slow_recovery_is_awaited_and_a_declared_refusal_is_named() {
    for behaviour in [Behaviour::ReopensSlowly, Behaviour::RefusesAfterRestart("declared")] {
        let outcome = run_behaviour(behaviour, SOME_CRASHES);
        assert!(outcome.has_passed(), "{:?}", outcome.violations);
        let has_recovered = behaviour == Behaviour::ReopensSlowly;
        assert_eq!(outcome.counted("cases-skipped", "recovery/delivers") == 0, has_recovered);
        assert_eq!(outcome.counted("unserved", "declared-refusal") == 0, has_recovered);
        // One case for each of the four nodes.
        assert_eq!(outcome.counted("cases-checked", "recovery/ready"), 4);
    }
}

#[test]
fn a_receiver_that_is_down_is_not_reported_as_a_partition() {
    let outcome = run_behaviour(Behaviour::Healthy, SOME_CRASHES);
    assert!(outcome.has_passed(), "{:?}", outcome.violations);
    assert!(outcome.losses.contains_key("receiver-not-ready") && !outcome.losses.contains_key("partition"));
}

#[test]
fn a_shrinking_backlog_is_drained_and_a_stuck_one_fails() {
    let slow = run_behaviour(Behaviour::HandlesSlowly, NO_CRASHES);
    assert!(slow.has_passed(), "{:?}", slow.violations);
    assert_eq!(slow.dispatched, slow.intended);
    assert!(slow.counted("drained", "backlog") > 1_000);
    assert_eq!(
        violated(&run_behaviour(Behaviour::StopsReading, NO_CRASHES)),
        ["program/explained", "recovery/delivers"]
    );
}

#[test]
fn waiting_for_a_processor_is_not_being_stuck_unless_it_never_ends() {
    let slow = run_behaviour(Behaviour::OpensAfterComputing, SOME_CRASHES);
    assert!(slow.has_passed(), "{:?}", slow.violations);
    assert!(Duration::from_nanos(slow.covered.0) > Duration::from_secs(3_600), "{:?}", slow.covered);
    assert_eq!(violated(&run_behaviour(Behaviour::ComputesForEver, SOME_CRASHES)), ["recovery/ready"]);
}

#[test]
fn retries_after_the_planned_end_do_not_prolong_a_stuck_run() {
    let outcome = run_behaviour(Behaviour::KeepsResending, NO_CRASHES);
    assert!(violated(&outcome).contains(&"program/explained"), "{:?}", outcome.violations);
    assert!(Duration::from_nanos(outcome.covered.0) < Duration::from_secs(3_600), "{:?}", outcome.covered);
}

#[test]
#[cfg_attr(not(madsim), ignore = "only madsim intercepts the standard clocks")]
fn the_standard_clocks_show_simulated_time() {
    let outcome = run_behaviour(Behaviour::ComparesClocks, NO_CRASHES);
    assert!(outcome.has_passed() && outcome.dispatched > 0, "{:?}", outcome.violations);
}
