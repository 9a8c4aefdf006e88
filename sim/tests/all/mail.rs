//! End-to-end tests of mail: holding, draining and taking it, with crashes and lost carriers.

use crate::support::{action_at, burst, crash_of, idle_plan, metric_counts, open_ended_fault, outcome_of};
use groundhog_core::plan::fault::{Death, Fault};
use groundhog_engine::streams::key::Class;
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::Plan;
use groundhog_sim::units::{ActionId, FaultId, NodeId};
use groundhog_streams::config::Config;
use groundhog_streams::workload::acts::Act;
use groundhog_streams::workload::mail::{MailAct, MailPlan};

const RECEIVER: NodeId = NodeId(0);
const SENDER: NodeId = NodeId(1);
/// A millisecond, in microseconds.
const MS: u64 = 1_000;
const DAY_US: u64 = 86_400_000_000;

/// The receiver's application stops taking mail, which then stays in custody.
const STOP_TAKING: MailAct = MailAct::Taking { after_us: None };
const TAKE_AT_ONCE: MailAct = MailAct::Taking { after_us: Some(0) };

/// The receiver is down from 100 to 500 ms, while the sender sends it `mails` messages. Each of `acts`
/// happens at the receiver, at the time paired with it.
fn absent_receiver_plan(mails: u32, acts: &[(u64, MailAct)]) -> Plan {
    let mut plan = idle_plan(5);
    let mail = MailPlan {
        lifetime_ms: 86_400_000,
        carrier_bytes: 1 << 20,
        drain_every_us: 100 * MS,
        take_after_us: 10 * MS,
    };
    plan.config.change(|config: &mut Config| config.mail = Some(mail));
    plan.actions =
        vec![burst(mails, Class::Application).from(SENDER).to(RECEIVER).at_us(200 * MS).with_id(0)];
    plan.actions.extend(
        (1..).zip(acts).map(|(id, (at_us, act))| action_at(ActionId(id), *at_us, RECEIVER, Act::Mail(*act))),
    );
    plan.faults = vec![receiver_outage(FaultId(0), 100 * MS..500 * MS)];
    plan.quiesce_us = 4_000 * MS;
    plan.end_us = 6_000 * MS;
    plan
}

/// A process crash that keeps the receiver down for this span.
fn receiver_outage(id: FaultId, span_us: std::ops::Range<u64>) -> Fault {
    let down_us = span_us.end - span_us.start;
    let kind = crash_of(RECEIVER, Death::Process, down_us);
    open_ended_fault(id, span_us.start, kind)
}

fn mail_count(outcome: &Outcome, counter: &str) -> u64 {
    outcome.counted("mail", counter)
}

#[test]
fn mail_is_held_while_its_destination_is_away_and_taken_when_it_is_back() {
    let outcome = outcome_of(&absent_receiver_plan(5, &[]));
    assert_eq!(outcome.violations, []);
    assert_eq!(mail_count(&outcome, "held"), 5);
    assert_eq!(mail_count(&outcome, "taken"), 5);
    assert_eq!(mail_count(&outcome, "fetched"), 5);
    assert_eq!((outcome.intended, outcome.dispatched), (5, 5));
}

#[test]
fn only_a_cancelled_take_keeps_mail_from_the_application() {
    let mut plan = absent_receiver_plan(12, &[]);
    plan.config.change(|config: &mut serde_json::Value| {
        config["options"] = serde_json::json!({ "cancel_mail_per_mille": 300 })
    });
    let recorded = crate::support::record_passing_run(&plan);
    assert!(recorded.events("abandon").count() > 0);
    let cancelled_takes = mail_count(&recorded.outcome, "not taken");
    assert!(cancelled_takes > 0);
    assert_eq!(mail_count(&recorded.outcome, "taken"), 12 - cancelled_takes);
    assert_eq!(recorded.outcome.dispatched, 12 - cancelled_takes);
}

#[test]
fn without_mail_a_message_to_an_absent_node_is_lost() {
    let mut plan = absent_receiver_plan(5, &[]);
    plan.config.change(|config: &mut Config| config.mail = None);
    let outcome = outcome_of(&plan);
    assert_eq!((outcome.dispatched, outcome.losses.get("receiver-not-ready")), (0, Some(&5)));
    assert!(metric_counts(&outcome, "mail").is_empty());
}

#[test]
fn mail_not_taken_before_a_crash_is_redelivered_and_taken_once() {
    let mut plan = absent_receiver_plan(40, &[(300 * MS, STOP_TAKING), (2_000 * MS, TAKE_AT_ONCE)]);
    // The receiver crashes with all 40 mails in custody. That is more than its window of 32 sequences.
    plan.faults.push(receiver_outage(FaultId(1), 1_000 * MS..1_100 * MS));
    let outcome = outcome_of(&plan);
    assert_eq!(outcome.violations, []);
    assert_eq!(mail_count(&outcome, "held"), 40);
    assert_eq!(mail_count(&outcome, "taken"), 40);
    assert_eq!(outcome.counted("verdicts", "redelivered"), 40);
    assert!(outcome.coverage["custody/redelivered-below-window"] > 0);
    assert_eq!(outcome.coverage["custody/died-before-taking"], 1);
}

#[test]
fn mail_is_lost_only_if_every_carrier_loses_it() {
    let all_lose = outcome_of(&absent_receiver_plan(3, &[(400 * MS, MailAct::Lose {})]));
    assert_eq!((all_lose.violations.len(), all_lose.losses.get("lost-at-carriers")), (0, Some(&3)));
    let one_loses = outcome_of(&absent_receiver_plan(3, &[(400 * MS, MailAct::LoseOne {})]));
    assert_eq!((one_loses.violations.len(), mail_count(&one_loses, "taken")), (0, 3));
}

#[test]
fn carriers_out_of_reach_delay_mail_and_lose_none() {
    let plan = absent_receiver_plan(3, &[(450 * MS, MailAct::Unreachable { for_us: 1_000 * MS })]);
    let outcome = outcome_of(&plan);
    assert_eq!((outcome.violations.len(), mail_count(&outcome, "taken")), (0, 3));
}

#[test]
fn an_inbox_keeps_the_newest_64_and_counts_evictions() {
    let outcome = outcome_of(&absent_receiver_plan(70, &[]));
    assert_eq!(outcome.violations, []);
    assert_eq!(mail_count(&outcome, "held"), 70);
    assert_eq!(mail_count(&outcome, "taken"), 64);
    assert_eq!(mail_count(&outcome, "pushed-out"), 6);
    assert_eq!(outcome.losses.get("pushed-out"), Some(&6));
}

#[test]
fn a_carrier_without_room_refuses_and_keeps_what_it_has() {
    let mut plan = absent_receiver_plan(5, &[]);
    plan.config.change(|config: &mut Config| config.mail.as_mut().unwrap().carrier_bytes = 2_000);
    let outcome = outcome_of(&plan);
    assert_eq!(outcome.violations, []);
    let held = mail_count(&outcome, "held");
    let refused = mail_count(&outcome, "not held");
    assert!(held > 0 && refused > 0 && held + refused == 5, "{held} held, {refused} refused");
    assert_eq!(outcome.losses.get("hold-refused"), Some(&refused));
    assert_eq!(mail_count(&outcome, "taken"), held);
}

#[test]
fn untaken_mail_expires_and_idle_days_cost_few_events() {
    let mut plan = absent_receiver_plan(3, &[(300 * MS, STOP_TAKING)]);
    plan.config.change(|config: &mut Config| config.mail.as_mut().unwrap().drain_every_us = DAY_US / 24);
    plan.quiesce_us = 5 * DAY_US;
    plan.end_us = 6 * DAY_US;
    let outcome = outcome_of(&plan);
    assert_eq!(outcome.violations, []);
    assert_eq!(
        (mail_count(&outcome, "taken"), mail_count(&outcome, "expired")),
        (0, 3),
        "the carriers drop it after a day"
    );
    assert!(outcome.events < 5_000, "{} events", outcome.events);
}

#[test]
fn a_flood_of_fresh_accounts_is_mail_like_any_other() {
    let mut plan = absent_receiver_plan(0, &[(1_000 * MS, MailAct::Flood { mails: 10, every_us: 100 })]);
    // Keep only the flood: no honest sender, and no crash.
    plan.actions.remove(0);
    plan.faults.clear();
    let outcome = outcome_of(&plan);
    assert_eq!(
        (outcome.violations.len(), mail_count(&outcome, "held"), mail_count(&outcome, "taken")),
        (0, 10, 10)
    );
}
