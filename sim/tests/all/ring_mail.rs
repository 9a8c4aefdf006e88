//! Tests mail on a ring. It is held where its route ends, and handed off when another member becomes
//! responsible for it.

use crate::support::ring::{SECOND_US, act, ring_plan, with_route};
use crate::support::{RecordedRun, assert_held, burst, record_run};
use groundhog_engine::streams::key::Class;
use groundhog_sim::accounts::account;
use groundhog_sim::plan::Plan;
use groundhog_sim::ring::Order;
use groundhog_sim::streams::{Act, Config, MailPlan, Own, Route};
use groundhog_sim::units::NodeId;

const ABSENT: u16 = 4;

fn mail_plan(nodes: u16) -> Plan {
    let mut plan = ring_plan(nodes);
    let mail = MailPlan {
        lifetime_ms: 86_400_000,
        carrier_bytes: 1 << 20,
        drain_every_us: 1,
        take_after_us: 10_000,
    };
    plan.config.change(|config: &mut Config| config.mail = Some(mail));
    plan
}

fn mail(seen: &RecordedRun, what: &str) -> u64 {
    seen.outcome.counted("mail", what)
}

/// The nodes after the absent one, nearest first clockwise.
fn successors_of_absent(plan: &Plan) -> Vec<u16> {
    let nodes = u16::try_from(plan.nodes.len()).unwrap();
    let order = Order::new((0..nodes).map(|node| account(plan.seed, NodeId(node))));
    order.after(NodeId(ABSENT)).map(|node| node.0).collect()
}

#[test]
fn mail_for_an_absent_member_is_held_and_delivered_when_it_rejoins() {
    let mut plan = mail_plan(12);
    plan.actions = vec![act(0, 2 * SECOND_US, ABSENT, Act::Leave { hand_off: false })];
    for (from, id) in (0..12).filter(|from| *from != ABSENT).zip(1..) {
        plan.actions
            .push(with_route(Route::Ring, burst(id, 5 * SECOND_US, from, ABSENT, Class::Application, 2)));
    }
    plan.actions.push(with_route(Route::Ring, burst(12, 5 * SECOND_US, 0, ABSENT, Class::E2e, 1)));
    plan.actions.push(act(13, 9 * SECOND_US, ABSENT, Act::Join {}));
    let seen = record_run(&plan);
    assert_held(&seen);
    assert!(seen.of("relay").count() > 2, "most routes end at another node");
    assert_eq!((mail(&seen, "held"), mail(&seen, "fetched"), mail(&seen, "taken")), (22, 22, 22));
    assert_eq!(
        seen.dispatched_between(9 * SECOND_US, 12 * SECOND_US),
        22,
        "at a maintenance pass of its own"
    );
    assert_eq!(seen.outcome.losses.get("no-route"), Some(&1), "only an application's message is mail");
}

/// Mail is held for an absent node. A node then joins ahead of all its carriers, and those leave.
fn carriers_change(hand_off_ms: u64) -> RecordedRun {
    let mut plan = mail_plan(12);
    let after = successors_of_absent(&plan);
    plan.own.change(|own: &mut Own| {
        let ring = own.ring.as_mut().unwrap();
        (ring.hand_off_ms, ring.outside) = (hand_off_ms, vec![NodeId(after[0])]);
    });
    let sender = after[10];
    plan.actions = vec![
        act(0, 2 * SECOND_US, ABSENT, Act::Leave { hand_off: false }),
        with_route(Route::Ring, burst(1, 5 * SECOND_US, sender, ABSENT, Class::Application, 3)),
        act(2, 6 * SECOND_US, after[0], Act::Join {}),
    ];
    for (carrier, id) in after[1..6].iter().zip(3..) {
        plan.actions.push(act(id, 8 * SECOND_US, *carrier, Act::Leave { hand_off: false }));
    }
    plan.actions.push(act(8, 12 * SECOND_US, ABSENT, Act::Join {}));
    let seen = record_run(&plan);
    assert_held(&seen);
    seen
}

#[test]
fn mail_is_handed_off_to_the_newly_responsible_member() {
    let seen = carriers_change(20);
    let with_mail = seen.of("hand-off").filter(|line| line.text.ends_with("with 3 mails"));
    assert_eq!(with_mail.count(), 1);
    assert_eq!(seen.outcome.coverage["ring/mail-handed-off"], 1);
    assert_eq!((mail(&seen, "held"), mail(&seen, "taken")), (3, 3));

    let seen = carriers_change(86_400_000);
    assert_eq!((mail(&seen, "held"), mail(&seen, "taken")), (3, 0), "no remaining member has the mail");
    assert_eq!(seen.outcome.losses.get("still-held"), Some(&3));
}

#[test]
fn an_idle_member_gives_a_slot_back_when_its_connection_is_retired() {
    let mut plan = ring_plan(12);
    plan.actions = vec![act(0, 5 * SECOND_US, ABSENT, Act::Leave { hand_off: false })];
    let seen = record_run(&plan);
    assert_held(&seen);
    let retired: Vec<_> = seen.of("disconnect").filter(|line| line.at.as_us() >= 5 * SECOND_US).collect();
    assert!(retired.len() >= 3, "nothing is admitted anywhere: {retired:?}");
    assert!(retired.iter().any(|line| line.at.as_us() < 5 * SECOND_US + 1_000), "{retired:?}");
}
