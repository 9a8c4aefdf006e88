//! Generates the bursts of messages, and predicts which packets they will produce.
//!
//! Attacks are planned before any packet exists, so they choose their packets from this prediction.

use super::{Act, Burst, add_action};
use crate::plan::keys::program::{LOAD, LoadKeys, StoreKeys};
use crate::plan::traffic::Sender;
use crate::plan::{Action, Dice, Draft};
use crate::sorted::SortedMap;
use crate::units::NodeId;

pub(in crate::program) struct TimedBurst {
    pub start_us: u64,
    pub burst: Burst,
}

/// The bursts from one node to another that start during the period with faults. Attacks are aimed at the
/// packets of these bursts.
pub(in crate::program) struct RouteBursts {
    pub from: NodeId,
    pub to: NodeId,
    pub bursts: Vec<TimedBurst>,
}

/// A packet that a route is expected to carry.
pub(in crate::program) struct ExpectedPacket {
    /// Its index among the route's packets.
    pub number: u64,
    pub sent_us: u64,
}

type BurstsByRoute = SortedMap<(NodeId, NodeId), Vec<TimedBurst>>;

/// The period of a run in which a burst starts.
#[derive(Clone, Copy)]
enum Period {
    WithFaults,
    AfterFaults,
}

/// Generates the bursts of `[load]` and the steady traffic of `senders`, and adds the `scripted` sends.
pub(in crate::program) fn generate_sends(
    draft: &mut Draft,
    senders: &[Sender],
    scripted: Vec<Action>,
) -> Vec<RouteBursts> {
    draft.check_dependencies(&[LoadKeys::SECTION, StoreKeys::SECTION]);
    let mut by_route = BurstsByRoute::new();
    for sender in senders {
        add_steady_traffic(draft, sender, &mut by_route);
    }
    for action in scripted {
        if let Act::Send(burst) = action.act.read_validated() {
            by_route
                .entry((action.node, burst.to))
                .or_default()
                .push(TimedBurst { start_us: action.at_us, burst });
        }
        draft.actions.push(action);
    }
    add_bursts(draft, Period::WithFaults, &mut by_route);
    add_bursts(draft, Period::AfterFaults, &mut by_route);
    by_route.into_iter().map(|((from, to), bursts)| RouteBursts { from, to, bursts }).collect()
}

fn add_steady_traffic(draft: &mut Draft, sender: &Sender, by_route: &mut BurstsByRoute) {
    let Sender { node, to, at_us, count, every_us, bytes, .. } = *sender;
    let burst = Burst::new(to, count, every_us, bytes);
    by_route.entry((node, to)).or_default().push(TimedBurst { start_us: at_us, burst });
    // Faults strike busy nodes more often.
    draft.busy.push(node);
    add_action(draft, at_us, node, &Act::Send(Burst { schedule: Some(sender.schedule), ..burst }));
}

fn add_bursts(draft: &mut Draft, period: Period, by_route: &mut BurstsByRoute) {
    let (purpose, count_key) = match period {
        Period::WithFaults => ("bursts", &LOAD.bursts),
        Period::AfterFaults => ("after-quiesce", &LOAD.after_quiesce_bursts),
    };
    let burst_count = draft.count(count_key, purpose);
    for mut dice in draft.occurrence_streams(count_key, burst_count, purpose) {
        let (node, to) = draft.busy_link(&mut dice);
        let burst = Burst {
            to,
            count: draft.roll(&LOAD.messages, &mut dice),
            every_us: draft.roll(&LOAD.every_us, &mut dice),
            bytes: draft.roll(&LOAD.bytes, &mut dice),
            schedule: None,
        };
        let at_us = sample_start_us(draft, period, &mut dice);
        // Attacks are aimed only at bursts that start during the period with faults.
        if at_us < draft.chaos_us {
            by_route.entry((node, to)).or_default().push(TimedBurst { start_us: at_us, burst });
        }
        draft.busy.push(node);
        add_action(draft, at_us, node, &Act::Send(burst));
    }
}

fn sample_start_us(draft: &Draft, period: Period, dice: &mut Dice) -> u64 {
    // A time in the second quarter of the period without faults. It is sampled for both kinds of burst,
    // because skipping the sample would change the plans of existing seeds.
    let quarter_us = (draft.end_us - draft.chaos_us) / 4;
    let after_faults_us = draft.chaos_us + quarter_us + dice.below(quarter_us + 1);
    match period {
        Period::WithFaults => {
            // A burst may continue after the period with faults, so no room is reserved after its start.
            draft.start_us(dice, draft.chaos_us, 0)
        }
        Period::AfterFaults => after_faults_us,
    }
}

/// Picks a random packet from the bursts of one route.
pub(in crate::program) fn sample_packet(bursts: &[TimedBurst], dice: &mut Dice) -> ExpectedPacket {
    let TimedBurst { start_us, burst } = dice.pick(bursts).expect("a route has at least one burst");
    let sent_us = start_us + burst.every_us * dice.below(burst.count.into());
    ExpectedPacket { number: sent_before(bursts, sent_us), sent_us }
}

/// The expected number of packets that a route has carried before a time.
pub(super) fn sent_before(bursts: &[TimedBurst], at_us: u64) -> u64 {
    let sent_in_burst = |TimedBurst { start_us, burst }: &TimedBurst| {
        let elapsed_us = at_us.saturating_sub(*start_us);
        elapsed_us.div_ceil(burst.every_us.max(1)).min(burst.count.into())
    };
    bursts.iter().map(sent_in_burst).sum()
}
