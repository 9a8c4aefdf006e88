//! Several protections in one process.

use crate::own_protection::{outcome, scenario};
use groundhog_sim::plan::{Scenario, generate};
use groundhog_sim::program::prelude::*;
use groundhog_sim::program::protected;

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

fn plan(policy: Policy) -> Plan {
    generate(&Scenario { protection: protected(policy), ..scenario(&[]) }, 0)
}

#[test]
fn unregistered_protections_with_the_same_id_run_in_parallel() {
    let text = &plan(Policy::Accept).to_json();
    let cases = [(Policy::Accept, "program/acted-once"), (Policy::Refuse, "program/accepted")];
    std::thread::scope(|scope| {
        for (policy, violated) in cases {
            scope.spawn(move || {
                let plan = Plan::from_json_of(text, &[protected(policy)]).expect("a valid plan");
                assert_eq!(outcome(&plan).violations[0].invariant, violated);
            });
        }
    });
    assert!(Plan::from_json(text).is_err(), "running a protection must not register it");
}

#[test]
fn undecided_messages_of_a_program_are_accounted_for() {
    let outcome = outcome(&plan(Policy::Ignore));
    assert!(outcome.losses["unexplained"] > 0);
    assert_eq!(outcome.losses.values().sum::<u64>(), outcome.intended);
}
