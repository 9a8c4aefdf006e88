//! Builds the plan for one run of `size custody`.
//!
//! In the first minutes, one node admits some mail, and every carrier loses that mail before the node's
//! application takes it. Each lost mail keeps a custody entry until it is spent, which takes seven days plus
//! its transaction's lifetime. Meanwhile the node is sent one new mail a day.
//!
//! The node fetches its mail from the carriers in a periodic drain pass. A message becomes mail only if its
//! destination is down, so the plan crashes the node whenever another node sends it one.

use groundhog_core::plan::fault::{Death, Fault, FaultKind, When};
use groundhog_engine::streams::key::Class;
use groundhog_engine::streams::transaction::RELAY_INBOX_MAX_MS;
use groundhog_sim::plan::{Action, Crypto, Plan};
use groundhog_sim::protections::streams::benchmark_plans;
use groundhog_sim::units::{ActionId, FaultId, NodeId};
use groundhog_streams::config::Config;
use groundhog_streams::workload::acts::Act;
use groundhog_streams::workload::acts::burst::Burst;
use groundhog_streams::workload::mail::{MailAct, MailPlan};

/// The node whose custody is measured, and the nodes that take turns to send it mail.
const NODE: NodeId = NodeId(0);
const ORIGINS: [NodeId; 4] = [NodeId(1), NodeId(2), NodeId(3), NodeId(4)];

/// When the node first goes down, and when the mail that will be lost is signed.
const BEGIN_US: u64 = 1_000_000;
pub const SIGNED_US: u64 = 2_000_000;

/// The time between two drain passes, and how long the node is down while mail is sent to it.
pub const DRAIN_INTERVAL_US: u64 = 60_000_000;
const DOWNTIME_US: u64 = 60_000_000;

/// How long a run continues after seven days and one transaction lifetime. By then, the entries of the lost
/// mail are spent and a drain pass has followed.
const RUN_TAIL_MS: u64 = 600_000;

/// How long after its dispatch the application takes a mail, except while the plan stops it from taking any.
const TAKE_DELAY_US: u64 = 10_000;

/// The downtime of the crash that follows the loss.
const SHORT_DOWNTIME_US: u64 = 30_000;

/// The number of days on which one new message is sent. The loss occurs early on the first.
pub const DAYS: u64 = 7;
const DAY_US: u64 = 86_400_000_000;

/// The plan in which `lost` mails are lost. It has no other traffic or faults, and all clocks are accurate.
pub fn lost_mail_plan(seed: u64, lost: u32, lifetime_ms: u64) -> Plan {
    // Start from a benchmark's plan. Its load is removed below.
    let mut plan = benchmark_plans::admissions(benchmark_plans::FEWEST_NODES, 1, Crypto::KeyedHash);
    "size custody".clone_into(&mut plan.scenario);
    plan.seed = seed;
    plan.schedule_seed = seed;
    plan.config.change(|config: &mut Config| {
        config.transaction_lifetime_ms = lifetime_ms;
        // No delegation may expire during the run.
        config.delegation_lifetime_ms = 30 * DAY_US / 1_000;
        config.mail = Some(MailPlan {
            lifetime_ms: RELAY_INBOX_MAX_MS,
            // So large that no carrier refuses mail.
            carrier_bytes: 1 << 30,
            drain_every_us: DRAIN_INTERVAL_US,
            take_after_us: TAKE_DELAY_US,
        });
    });
    // Faults end after seven days. The run continues until the lost mail is spent, so that it includes the
    // end of a custody stall.
    plan.quiesce_us = DAYS * DAY_US;
    plan.end_us = plan.quiesce_us + (lifetime_ms + RUN_TAIL_MS) * 1_000;
    plan.actions.clear();
    plan.faults.clear();
    add_lost_mail(&mut plan, lost);
    add_daily_mail(&mut plan);
    plan
}

/// Makes the node admit `lost` mails that its application never takes. Every carrier then loses them, and the
/// node's process crashes. After that crash, the application has forgotten the mail, and no carrier can
/// redeliver it.
fn add_lost_mail(plan: &mut Plan, lost: u32) {
    // The node is down while the messages are sent, so that they become mail. It then has two and a half
    // drain intervals to admit them.
    let crash_us = BEGIN_US + DOWNTIME_US + 5 * DRAIN_INTERVAL_US / 2;
    add_crash(plan, BEGIN_US, DOWNTIME_US);
    add_crash(plan, crash_us, SHORT_DOWNTIME_US);

    // The application takes no mail until that second crash, and the carriers lose it 1 ms before.
    let stop_taking = MailAct::Taking { after_us: None };
    let resume_taking = MailAct::Taking { after_us: Some(TAKE_DELAY_US) };
    add_action(plan, BEGIN_US, NODE, Act::Mail(stop_taking));
    add_action(plan, crash_us - 1_000, NODE, Act::Mail(MailAct::Lose {}));
    add_action(plan, crash_us + 1_000, NODE, Act::Mail(resume_taking));

    // The origins share the messages evenly, and the first ones take the remainder. They send them within
    // half of the downtime.
    let origins = ORIGINS.len() as u32;
    for (origin, index) in ORIGINS.into_iter().zip(0..) {
        let count = lost / origins + u32::from(index < lost % origins);
        if count > 0 {
            let every_us = DOWNTIME_US / 2 / u64::from(count);
            let burst = Burst { count, every_us, ..Burst::one(NODE, Class::Application) };
            add_action(plan, SIGNED_US, origin, Act::Send(burst));
        }
    }
}

/// Each day, sends one message while the node is down, so that it becomes mail.
fn add_daily_mail(plan: &mut Plan) {
    // On the first day, this is after the loss.
    let time_of_day_us = DOWNTIME_US + 6 * DRAIN_INTERVAL_US;
    for (day, origin) in (0..DAYS).zip(ORIGINS.into_iter().cycle()) {
        let crash_us = day * DAY_US + time_of_day_us;
        add_crash(plan, crash_us, DOWNTIME_US);
        let message = Burst { count: 1, every_us: 0, ..Burst::one(NODE, Class::Application) };
        add_action(plan, crash_us + DOWNTIME_US / 4, origin, Act::Send(message));
    }
}

fn add_action(plan: &mut Plan, at_us: u64, node: NodeId, act: Act) {
    let id = ActionId(plan.actions.len() as u32);
    plan.actions.push(Action { id, at_us, node, act: act.into() });
}

/// Crashes the process of the measured node.
fn add_crash(plan: &mut Plan, at_us: u64, down_us: u64) {
    let id = FaultId(plan.faults.len() as u32);
    let kind = FaultKind::Crash { node: NODE, death: Death::Process, down_us, survivors: None };
    plan.faults.push(Fault::new(id, When::Time { us: at_us }, kind, None));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn generated_plans_are_valid() {
        for (lost, lifetime_ms) in [(0, 1), (1, 60_000), (200, 6_000_000)] {
            lost_mail_plan(0, lost, lifetime_ms).check().expect("a plan");
        }
    }
}
