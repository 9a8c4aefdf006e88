//! Tests that several protections can run in one process, even if they have the same id.

use crate::own_protection::vpn_scenario;
use crate::support::outcome_of;
use groundhog_sim::plan::{Scenario, generate};
use groundhog_sim::program::prelude::*;
use groundhog_sim::program::protected;

/// A program that treats every arriving packet in the same way.
#[derive(Clone, Copy)]
enum Policy {
    Accept,
    Refuse,
    Ignore,
}

impl Program for Policy {
    const ID: &'static str = "policy";

    fn live(&self, peer: Peer) -> BoxFuture<'static, ()> {
        let policy = *self;
        Box::pin(async move {
            peer.ready();
            loop {
                match (peer.next().await, policy) {
                    (Work::Send(message), _) => peer.send(&message, "data".into()),
                    (Work::Packet(packet), Self::Accept) => peer.act(packet),
                    (Work::Packet(packet), Self::Refuse) => peer.refuse(packet, "replay"),
                    (Work::Packet(_), Self::Ignore) => {}
                }
            }
        })
    }
}

fn plan_with(policy: Policy) -> Plan {
    generate(&Scenario { protection: protected(policy), ..vpn_scenario(&[]) }, 0)
}

#[test]
fn unregistered_protections_with_the_same_id_run_in_parallel() {
    let plan_json = &plan_with(Policy::Accept).to_json();
    // Accepting everything lets replays through. Refusing everything refuses new messages too.
    let cases = [(Policy::Accept, "program/acted-once"), (Policy::Refuse, "program/accepted")];
    std::thread::scope(|scope| {
        for (policy, violated) in cases {
            scope.spawn(move || {
                let plan = Plan::from_json_of(plan_json, &[protected(policy)]).expect("a valid plan");
                assert_eq!(outcome_of(&plan).violations[0].invariant, violated);
            });
        }
    });
    assert!(Plan::from_json(plan_json).is_err(), "running a protection must not register it");
}

#[test]
fn undecided_messages_of_a_program_are_accounted_for() {
    let outcome = outcome_of(&plan_with(Policy::Ignore));
    assert!(outcome.losses["unexplained"] > 0);
    assert_eq!(outcome.losses.values().sum::<u64>(), outcome.intended);
}
