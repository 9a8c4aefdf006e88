//! `streams/delivered`: what is intended once every fault has ended is dispatched by the end of the run.
//!
//! Judged are messages between two nodes that are ready, as is a relay between them, when they are intended. What a
//! message may still be lost by is what is no fault: frames lost by a link that always loses some, a caller that gives
//! up, a typed refusal, and, on a way through a relay, a window that other copies of its stream have moved on.

use super::deviations::TWO_ALLOCATORS;
use super::licences::Licences;
use super::prelude::*;
use crate::plan::{Fault, FaultKind};
use crate::streams::fates::{Ending, STILL_HELD};
use crate::streams::rest::way_us;

/// The tolerated deviation that stands for honest delegations that a wrong clock made look expired or unborn.
pub const EXPIRED_BY_CLOCK: &str = "expired-by-clock";

/// The tolerated deviation that stands for what a cleared sender's stream signs below its receiver's window.
pub const CLEARED_SENDER: &str = "cleared-sender";

/// A batch that failed at the last moment takes what gathers on top of it along until it is undone: some disk operations.
const SETTLING_NS: u64 = 10_000_000;

/// The longest way of a message from its intention to its verification in quiet times, where no machine is slow.
const UNDER_WAY_NS: u64 = 1_000_000_000;

/// How many times as long as alone a message may be under way among others.
const CROWDED: u64 = 2;

/// A message that must be dispatched.
struct Due {
    message: MessageId,
    ends: Ends,
    /// It may expire, or a delegation may end, before it comes.
    outlives_its_proofs: bool,
}

/// See the module.
#[derive(Default)]
pub struct Delivered {
    /// How long a message may be under way in quiet times, as the plan's links and machines have it.
    way_ns: u64,
    /// When every fault had ended, and what the last ones did was undone.
    settled: Option<SimTime>,
    due: Vec<Due>,
}

impl Delivered {
    /// Whether what is signed now, or its signer's delegation, issued at its last rotation, ends before it has come.
    fn outlives_its_proofs(&self, at: SimTime, signer: NodeId, plan: &Plan) -> bool {
        let mut before = plan.actions.iter().rev().filter(|action| action.at_us * 1_000 <= at.0);
        let issued =
            before.find(|action| action.node == signer && matches!(action.act, Act::RotateDelegatee {}));
        let ends_us = issued.map_or(0, |action| action.at_us) + plan.config.delegation_lifetime_ms * 1_000;
        self.way_ns >= plan.config.transaction_lifetime_ms * 1_000_000
            || at.0.saturating_add(self.way_ns.max(UNDER_WAY_NS)) >= ends_us * 1_000
    }
}

/// Whether what a message was lost by is no fault of the protection.
fn is_no_fault(due: &Due, cause: LossCause, plan: &Plan, found: &mut Found) -> bool {
    let (from, to, _) = due.ends;
    let is_end = |node: NodeId| [from, to].contains(&node);
    let deviation = match cause {
        LossCause::CALLER_GONE | LossCause::REFUSED | LossCause::LANE_FULL => return true,
        LossCause::DROP_AFTER_ADMISSION => return plan.config.links.mailbox_messages > 0,
        LossCause::LINK_LOSS => {
            let mut links = plan.links.iter().filter(|link| is_end(link.a) || is_end(link.b));
            let on_ring = plan.ring.as_ref().is_some_and(|ring| ring.links.loss_per_mille > 0);
            return on_ring || links.any(|link| link.loss_per_mille > 0);
        }
        LossCause::VERDICT if is_cleared(due.ends, plan) => CLEARED_SENDER,
        // What it signs may be known already.
        LossCause::VERDICT if Licences::of(plan).has_two_allocators(from) => TWO_ALLOCATORS,
        LossCause::VERDICT => {
            return plan.actions.iter().any(|action| match &action.act {
                Act::Send(burst) => (action.node, burst.to, burst.class) == due.ends && burst.is_relayed(),
                _ => false,
            });
        }
        LossCause::FAILED_BATCH => {
            let mut acts = plan.store_acts().filter(|(_, node, ..)| is_end(*node));
            return plan.profile.disk_capacity_bytes > 0
                || acts.any(|(_, _, act, stopped_us)| *act == StoreAct::RemoveStore && stopped_us == 0);
        }
        // Greedy hops pass each member once at most: a budget of one less than there are members is never spent.
        LossCause::HOP_BUDGET => {
            let enough = plan.nodes.len() - 1;
            return plan.ring.as_ref().is_some_and(|ring| usize::from(ring.hop_budget) < enough);
        }
        LossCause::UNVERIFIED if due.outlives_its_proofs => return true,
        LossCause::UNVERIFIED => {
            let mut judges = plan.nodes.iter().filter(|node| plan.ring.is_some() || is_end(node.id));
            if !judges.any(|node| is_clock_wrong(node.id, plan)) {
                return false;
            }
            EXPIRED_BY_CLOCK
        }
        _ => return false,
    };
    found.tolerated(deviation);
    true
}

/// Whether an act of the plan takes the record of the message's sender away.
fn is_cleared((from, to, class): Ends, plan: &Plan) -> bool {
    plan.store_acts().any(|(_, node, act, _)| match act {
        StoreAct::Clear { of } => {
            of.table == Table::Sender && (of.origin, of.destination, of.class) == (from, to, class)
        }
        StoreAct::RemoveStore => node == from,
        _ => false,
    })
}

fn is_clock_wrong(node: NodeId, plan: &Plan) -> bool {
    let clock = &plan.nodes[node.index()].clock;
    let is_of_clock = |fault: &Fault| matches!(fault.kind, FaultKind::Clock { node: at, .. } if at == node);
    clock.wrong_at_boot_ms != 0
        || clock.offset_ms.unsigned_abs() > plan.config.clock_tolerance_ms
        || plan.faults.iter().any(is_of_clock)
}

impl Monitor for Delivered {
    reads!(World { Quiesced Intended });

    fn begin(&mut self, plan: &Plan) -> bool {
        self.way_ns = way_us(plan).saturating_mul(1_000 * CROWDED);
        true
    }

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match event {
            Event::World(World::Quiesced) => {
                // On a ring, until every view has been renewed.
                let passes_ns = now.plan.ring.as_ref().map_or(0, |ring| 2 * ring.maintenance_ms * 1_000_000);
                self.settled = Some(now.at.plus_ns(SETTLING_NS.max(passes_ns)));
            }
            Event::World(World::Intended { message, node, to, lane })
                if self.settled.is_some_and(|settled| settled <= now.at) =>
            {
                let relay = now.burst(*message).and_then(|(_, burst)| burst.via);
                if [Some(*node), Some(*to), relay].into_iter().flatten().all(|node| now.ready.contains(&node))
                {
                    let mut signers = [Some(*node), relay].into_iter().flatten();
                    let outlives = signers.any(|signer| self.outlives_its_proofs(now.at, signer, &now.plan));
                    let (message, ends) = (*message, (*node, *to, (*lane).into()));
                    self.due.push(Due { message, ends, outlives_its_proofs: outlives });
                } else {
                    found.skipped();
                }
            }
            Event::World(World::Intended { .. }) if self.settled.is_some() => found.skipped(),
            _ => {}
        }
    }

    fn end(&mut self, now: &Now<'_>, found: &mut Found) {
        for due in std::mem::take(&mut self.due) {
            found.checked();
            let lost_by = match now.fates.ending(due.message) {
                Ending::NotIntended | Ending::Dispatched => continue,
                Ending::Held => STILL_HELD,
                Ending::Lost(cause) if is_no_fault(&due, cause, &now.plan, found) => continue,
                Ending::Lost(cause) => cause.id(),
                Ending::Unexplained => "no known cause",
            };
            let Due { message, ends: (from, to, class), .. } = due;
            let saw = "was not dispatched, though it was due after all faults had ended";
            found.broken(to, format!("{class} message {message} from {from} to {to} {saw}: {lost_by}"));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::streams::Config;
    use crate::streams::event::Seen;
    use crate::streams::invariants::fake::{Ledger, message, plan_of_a_burst, transaction};
    use groundhog_engine::streams::window::VerdictKind;

    fn after_quiescence(ending: impl FnOnce(&mut Ledger)) -> Vec<String> {
        of_plan(plan_of_a_burst(1, 3, 3), ending)
    }

    fn of_plan(plan: crate::plan::Plan, ending: impl FnOnce(&mut Ledger)) -> Vec<String> {
        let mut ledger = Ledger::over(Delivered::ID, plan);
        ledger.restarted(1);
        ledger.restarted(3);
        let (node, to, class) = (NodeId(1), NodeId(3), Class::Application);
        ledger.event(&Event::World(World::Intended { message: message(0), node, to, lane: class.into() }));
        ledger.event(&Event::World(World::Quiesced));
        ledger.event(&Event::World(World::Intended { message: message(2), node, to, lane: class.into() }));
        ledger.wait_us(SETTLING_NS / 1_000);
        ledger.event(&Event::World(World::Intended { message: message(1), node, to, lane: class.into() }));
        ending(&mut ledger);
        ledger.finish()
    }

    #[test]
    fn a_message_of_quiet_times_is_dispatched_or_lost_by_no_fault() {
        let sent = transaction(1, 3, 0, 1);
        let dispatched = |ledger: &mut Ledger| {
            let (message, node, life) = (Some(message(1)), NodeId(3), ledger.life(3));
            let verdict = VerdictKind::First;
            ledger.event(&Event::Seen(Seen::Dispatched {
                message,
                node,
                life,
                transaction: sent,
                verdict,
                intended_ns: 0,
                sent_ns: 0,
            }));
        };
        assert_eq!(after_quiescence(dispatched), Vec::<String>::new());
        let not_sent = |cause| {
            move |ledger: &mut Ledger| {
                ledger.event(&Event::World(World::NotSent { message: message(1), node: NodeId(1), cause }));
            }
        };
        assert_eq!(after_quiescence(not_sent(LossCause::CALLER_GONE)), Vec::<String>::new());
        assert_eq!(after_quiescence(not_sent(LossCause::FAILED_BATCH)).len(), 1);
        assert_eq!(after_quiescence(not_sent(LossCause::UNVERIFIED)).len(), 1);
        let saw = after_quiescence(|_| ());
        assert_eq!(saw.len(), 1, "messages of before quiescence, or at once after it, are not judged");
        assert!(saw[0].starts_with("application message 0#1 from node 1 to node 3 was not"), "{saw:?}");
    }

    #[test]
    fn a_delegation_that_ends_while_a_message_is_under_way_is_no_fault() {
        for (lifetime_ms, breaks) in [(900, 0), (5_000, 1)] {
            let mut plan = plan_of_a_burst(1, 3, 3);
            plan.config.change(|config: &mut Config| config.delegation_lifetime_ms = lifetime_ms);
            let unverified = |ledger: &mut Ledger| {
                let cause = LossCause::UNVERIFIED;
                ledger.event(&Event::World(World::NotSent { message: message(1), node: NodeId(1), cause }));
            };
            assert_eq!(of_plan(plan, unverified).len(), breaks, "{lifetime_ms}");
        }
    }
}
