//! End-to-end tests of mail: holding, draining and taking it, with crashes and lost carriers.

use groundhog_engine::streams::key::Class;
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::{Action, Death, Fault, FaultKind, Plan, When};
use groundhog_sim::run::{RunOptions, run};
use groundhog_sim::streams::{Act, Burst, Config, MailAct, MailPlan};
use groundhog_sim::units::{ActionId, FaultId, NodeId};

const MS: u64 = 1_000;
const DAY_US: u64 = 86_400_000_000;

/// Node 0 is down from 100 to 500 ms, while node 1 sends it `mails` messages. `acts` are scheduled at node 0.
fn absent_receiver_plan(mails: u32, acts: &[(u64, MailAct)]) -> Plan {
    let mut plan = crate::support::quiet_plan(5);
    let mail = MailPlan {
        lifetime_ms: 86_400_000,
        carrier_bytes: 1 << 20,
        drain_every_us: 100 * MS,
        take_after_us: 10 * MS,
    };
    plan.config.change(|config: &mut Config| config.mail = Some(mail));
    plan.actions = vec![send(0, 200 * MS, mails)];
    plan.actions.extend((1..).zip(acts).map(|(id, (at_us, act))| Action {
        id: ActionId(id),
        at_us: *at_us,
        node: NodeId(0),
        act: Act::Mail(*act).into(),
    }));
    plan.faults = vec![crash(0, 100 * MS, 400 * MS)];
    (plan.quiesce_us, plan.end_us) = (4_000 * MS, 6_000 * MS);
    plan
}

fn send(id: u32, at_us: u64, count: u32) -> Action {
    let burst = Burst { count, every_us: 100, ..Burst::one(NodeId(0), Class::Application) };
    Action { id: ActionId(id), at_us, node: NodeId(1), act: Act::Send(burst).into() }
}

fn crash(id: u32, us: u64, down_us: u64) -> Fault {
    let kind = FaultKind::Crash { node: NodeId(0), death: Death::Process, down_us, survivors: None };
    Fault { id: FaultId(id), at: When::Time { us }, until_us: None, kind }
}

fn outcome(plan: &Plan) -> Outcome {
    run(plan, RunOptions::default()).unwrap()
}

fn mail(outcome: &Outcome, what: &str) -> u64 {
    outcome.counted("mail", what)
}

#[test]
fn mail_is_held_while_its_destination_is_away_and_taken_when_it_is_back() {
    let outcome = outcome(&absent_receiver_plan(5, &[]));
    assert_eq!(outcome.violations, []);
    assert_eq!((mail(&outcome, "held"), mail(&outcome, "taken"), mail(&outcome, "fetched")), (5, 5, 5));
    assert_eq!((outcome.intended, outcome.dispatched), (5, 5));
}

#[test]
fn without_mail_a_message_to_an_absent_node_is_lost() {
    let mut plan = absent_receiver_plan(5, &[]);
    plan.config.change(|config: &mut Config| config.mail = None);
    let outcome = outcome(&plan);
    assert_eq!((outcome.dispatched, outcome.losses.get("receiver-not-ready")), (0, Some(&5)));
    assert!(crate::support::counts(&outcome, "mail").is_empty());
}

#[test]
fn mail_not_taken_before_a_crash_is_redelivered_and_taken_once() {
    let mut plan = absent_receiver_plan(
        40,
        &[
            (300 * MS, MailAct::Taking { after_us: None }),
            (2_000 * MS, MailAct::Taking { after_us: Some(0) }),
        ],
    );
    plan.faults.push(crash(1, 1_000 * MS, 100 * MS));
    let outcome = outcome(&plan);
    assert_eq!(outcome.violations, []);
    assert_eq!((mail(&outcome, "held"), mail(&outcome, "taken")), (40, 40));
    assert_eq!(outcome.counted("verdicts", "redelivered"), 40);
    assert!(outcome.coverage["custody/redelivered-below-window"] > 0);
    assert_eq!(outcome.coverage["custody/died-before-taking"], 1);
}

#[test]
fn mail_is_lost_only_if_every_carrier_loses_it() {
    let lost = outcome(&absent_receiver_plan(3, &[(400 * MS, MailAct::Lose {})]));
    assert_eq!((lost.violations.len(), lost.losses.get("lost-at-carriers")), (0, Some(&3)));
    let one = outcome(&absent_receiver_plan(3, &[(400 * MS, MailAct::LoseOne {})]));
    assert_eq!((one.violations.len(), mail(&one, "taken")), (0, 3));
}

#[test]
fn carriers_out_of_reach_delay_mail_and_lose_none() {
    let plan = absent_receiver_plan(3, &[(450 * MS, MailAct::Unreachable { for_us: 1_000 * MS })]);
    let outcome = outcome(&plan);
    assert_eq!((outcome.violations.len(), mail(&outcome, "taken")), (0, 3));
}

#[test]
fn an_inbox_keeps_the_newest_64_and_counts_evictions() {
    let outcome = outcome(&absent_receiver_plan(70, &[]));
    assert_eq!(outcome.violations, []);
    assert_eq!((mail(&outcome, "held"), mail(&outcome, "taken"), mail(&outcome, "pushed-out")), (70, 64, 6));
    assert_eq!(outcome.losses.get("pushed-out"), Some(&6));
}

#[test]
fn a_carrier_without_room_refuses_and_keeps_what_it_has() {
    let mut plan = absent_receiver_plan(5, &[]);
    plan.config.change(|config: &mut Config| config.mail.as_mut().unwrap().carrier_bytes = 2_000);
    let outcome = outcome(&plan);
    assert_eq!(outcome.violations, []);
    let (held, refused) = (mail(&outcome, "held"), mail(&outcome, "not held"));
    assert!(held > 0 && refused > 0 && held + refused == 5, "{held} held, {refused} refused");
    assert_eq!(outcome.losses.get("hold-refused"), Some(&refused));
    assert_eq!(mail(&outcome, "taken"), held);
}

#[test]
fn untaken_mail_expires_and_idle_days_cost_few_events() {
    let mut plan = absent_receiver_plan(3, &[(300 * MS, MailAct::Taking { after_us: None })]);
    plan.config.change(|config: &mut Config| config.mail.as_mut().unwrap().drain_every_us = DAY_US / 24);
    (plan.quiesce_us, plan.end_us) = (5 * DAY_US, 6 * DAY_US);
    let outcome = outcome(&plan);
    assert_eq!(outcome.violations, []);
    assert_eq!(
        (mail(&outcome, "taken"), mail(&outcome, "expired")),
        (0, 3),
        "the carriers drop it after a day"
    );
    assert!(outcome.events < 5_000, "{} events", outcome.events);
}

#[test]
fn a_flood_of_fresh_accounts_is_mail_like_any_other() {
    let mut plan = absent_receiver_plan(0, &[(1_000 * MS, MailAct::Flood { mails: 10, every_us: 100 })]);
    plan.actions.remove(0);
    plan.faults.clear();
    let outcome = outcome(&plan);
    assert_eq!((outcome.violations.len(), mail(&outcome, "held"), mail(&outcome, "taken")), (0, 10, 10));
}
