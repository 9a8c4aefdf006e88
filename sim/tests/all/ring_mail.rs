//! Tests mail on a ring. It is held where its route ends, and handed off when another member becomes
//! responsible for it.

use crate::support::ring::{SECOND_US, ring_burst, ring_plan};
use crate::support::{RecordedRun, action_at, record_passing_run};
use groundhog_core::accounts::account;
use groundhog_engine::streams::key::Class;
use groundhog_sim::plan::Plan;
use groundhog_sim::protections::streams::Own;
use groundhog_sim::units::{ActionId, NodeId};
use groundhog_streams::config::Config;
use groundhog_streams::ring::Order;
use groundhog_streams::workload::acts::Act;
use groundhog_streams::workload::mail::MailPlan;

/// The member that is away while mail is sent to it.
const ABSENT: NodeId = NodeId(4);
const DAY_MS: u64 = 86_400_000;

fn mail_plan(nodes: u16) -> Plan {
    let mut plan = ring_plan(nodes);
    let mail =
        MailPlan { lifetime_ms: DAY_MS, carrier_bytes: 1 << 20, drain_every_us: 1, take_after_us: 10_000 };
    plan.config.change(|config: &mut Config| config.mail = Some(mail));
    plan
}

fn mail_count(recorded: &RecordedRun, counter: &str) -> u64 {
    recorded.outcome.counted("mail", counter)
}

/// The nodes after the absent one, nearest first clockwise.
fn successors_of_absent(plan: &Plan) -> Vec<u16> {
    let nodes = u16::try_from(plan.nodes.len()).unwrap();
    let order = Order::new((0..nodes).map(|node| account(plan.seed, NodeId(node))));
    order.after(ABSENT).map(|node| node.0).collect()
}

#[test]
fn mail_for_an_absent_member_is_held_and_delivered_when_it_rejoins() {
    let mut plan = mail_plan(12);
    plan.actions = vec![action_at(ActionId(0), 2 * SECOND_US, ABSENT, Act::Leave { hand_off: false })];
    for (from, id) in (0..12).filter(|from| NodeId(*from) != ABSENT).zip(1..) {
        plan.actions
            .push(ring_burst(2, Class::Application, NodeId(from), ABSENT).at_us(5 * SECOND_US).with_id(id));
    }
    plan.actions.push(ring_burst(1, Class::E2e, NodeId(0), ABSENT).at_us(5 * SECOND_US).with_id(12));
    plan.actions.push(action_at(ActionId(13), 9 * SECOND_US, ABSENT, Act::Join {}));
    let recorded = record_passing_run(&plan);
    assert!(recorded.events("relay").count() > 2, "most routes end at another node");
    // Each of the 11 other members sent two application messages.
    assert_eq!(
        (mail_count(&recorded, "held"), mail_count(&recorded, "fetched"), mail_count(&recorded, "taken")),
        (22, 22, 22)
    );
    assert_eq!(
        recorded.dispatched_between(9 * SECOND_US, 12 * SECOND_US),
        22,
        "the member fetches its mail during its own maintenance"
    );
    assert_eq!(recorded.outcome.losses.get("no-route"), Some(&1), "only an application's message is mail");
}

/// Mail is held for an absent node. Its nearest successor then joins, and so becomes responsible for the
/// mail. Two seconds later all the old carriers leave. `hand_off_ms` is how long a hand-off takes.
fn run_with_changing_carriers(hand_off_ms: u64) -> RecordedRun {
    let mut plan = mail_plan(12);
    let successors = successors_of_absent(&plan);
    plan.own.change(|own: &mut Own| {
        let ring = own.ring.as_mut().unwrap();
        ring.hand_off_ms = hand_off_ms;
        ring.outside = vec![NodeId(successors[0])];
    });
    let sender = successors[10];
    plan.actions = vec![
        action_at(ActionId(0), 2 * SECOND_US, ABSENT, Act::Leave { hand_off: false }),
        ring_burst(3, Class::Application, NodeId(sender), ABSENT).at_us(5 * SECOND_US).with_id(1),
        action_at(ActionId(2), 6 * SECOND_US, NodeId(successors[0]), Act::Join {}),
    ];
    for (carrier, id) in successors[1..6].iter().zip(3..) {
        plan.actions.push(action_at(
            ActionId(id),
            8 * SECOND_US,
            NodeId(*carrier),
            Act::Leave { hand_off: false },
        ));
    }
    plan.actions.push(action_at(ActionId(8), 12 * SECOND_US, ABSENT, Act::Join {}));
    record_passing_run(&plan)
}

#[test]
fn mail_is_handed_off_to_the_newly_responsible_member() {
    let recorded = run_with_changing_carriers(20);
    let with_mail = recorded.events("hand-off").filter(|line| line.text.ends_with("with 3 mails"));
    assert_eq!(with_mail.count(), 1);
    assert_eq!(recorded.outcome.coverage["ring/mail-handed-off"], 1);
    assert_eq!((mail_count(&recorded, "held"), mail_count(&recorded, "taken")), (3, 3));

    // If the hand-off takes too long, the mail leaves with its carriers.
    let recorded = run_with_changing_carriers(DAY_MS);
    assert_eq!(
        (mail_count(&recorded, "held"), mail_count(&recorded, "taken")),
        (3, 0),
        "no remaining member has the mail"
    );
    assert_eq!(recorded.outcome.losses.get("still-held"), Some(&3));
}

#[test]
fn an_idle_member_gives_a_slot_back_when_its_connection_is_retired() {
    let mut plan = ring_plan(12);
    plan.actions = vec![action_at(ActionId(0), 5 * SECOND_US, ABSENT, Act::Leave { hand_off: false })];
    let recorded = record_passing_run(&plan);
    let disconnects: Vec<_> =
        recorded.events("disconnect").filter(|line| line.at.as_us() >= 5 * SECOND_US).collect();
    assert!(disconnects.len() >= 3, "nothing is admitted anywhere: {disconnects:?}");
    assert!(disconnects.iter().any(|line| line.at.as_us() < 5 * SECOND_US + 1_000), "{disconnects:?}");
}
