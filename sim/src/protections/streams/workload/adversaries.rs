//! Generates replay attacks, closed connections, restored backups and second runtimes on one account.

use super::draft::prelude::*;
use crate::plan::MAX_NODES;
use crate::plan::generator::crashes::CRASHES;
use std::collections::BTreeMap;

section! {
    /// Attackers, who record every frame.
    ADVERSARIES Adversaries adversaries {
        /// Number of recorded frames that an attacker replays.
        replays = 0, COUNT => "replays" x 3 "Recorded frames that an attacker sends again.";
        /// Share of replays that use another lane, per 1,000.
        other_lane_per_mille = 200, PER_MILLE;
        /// Share of replays that are readdressed to another node in the unsigned header, per 1,000.
        readdressed_per_mille = 0, PER_MILLE;
        /// Attackers that each flood one node with transactions from new accounts.
        parties = 0, 0..=64;
        /// Nodes of the first attacker, each with a connection to its victim.
        party_slots = 1, 1..=1_000;
        /// Factor by which each further attacker has more nodes than the previous one.
        party_factor = 8, 1..=64;
        /// New accounts per attacker node.
        flood_keys = 100, 0..=100_000
            => "origin-floods" x 3 "New accounts with which an attacker floods a node." with parties;
        /// Interval between the transactions of one attacker node, in microseconds.
        flood_every_us = 1_000, TIME_US;
        /// Number of waves in a flood.
        flood_waves = 1, 1..=100;
        /// Interval between flood waves, in milliseconds.
        flood_wave_ms = 5_000, TIME_MS;
        /// Share of attacker nodes that send through an honest neighbour of their victim, per 1,000.
        flood_relayed_per_mille = 0, PER_MILLE;
        /// Share of flood accounts that send a second transaction through an honest neighbour of their victim, per 1,000.
        flood_again_per_mille = 0, PER_MILLE;
        /// Share of floods in the application class, whose streams expire only after seven days, per 1,000.
        flood_application_per_mille = 0, PER_MILLE;
        /// How far ahead of its clock an attacker dates its transactions, in milliseconds.
        flood_stamp_ms = 0, -86_400_000..=86_400_000;
        /// Share of floods with a forged signature or delegation, per 1,000.
        forged_per_mille = 0, PER_MILLE
            => "forged-floods" x 3 "Floods with a forged signature or delegation." with flood_keys;
        /// Number of times that an attacker's connections, and some others of its victim, are closed and reopened.
        rotations = 0, COUNT
            => "rotations" x 3 "Times at which an attacker closes its connections and opens them again." with parties;
        /// Connections between honest nodes that are closed and opened again.
        reconnects = 0, COUNT => "reconnects" x 3;
        /// How long a connection stays closed, in microseconds.
        away_us = 20_000, TIME_US;
        /// Out-of-band signals to each attacker's victim.
        signals = 0, COUNT
            => "signals" x 3 "Out-of-band signals that an attacker sends to its victim." with parties;
        /// Sending nodes whose disk is restored from an earlier backup.
        put_backs = 0, COUNT => "put-backs" x 2 "Nodes whose disk is restored from an earlier backup.";
        /// Sending nodes of which a second copy is started, with a copy of its disk and the same account.
        second_runtimes = 0, COUNT
            => "second-runtimes" x 2 "Nodes of which a second copy runs under the same account.";
    }
}

/// Generates replays of recorded frames.
pub(crate) fn replays(draft: &mut Draft<'_>) {
    let recorded = recorded(draft);
    for mut dice in
        draft.occurrences(&ADVERSARIES.replays, draft.faults_of(&ADVERSARIES.replays, "replays"), "replay")
    {
        let Some((Sent { at_us, from, burst }, first)) = dice.pick(&recorded) else {
            return draft.unused(&[ADVERSARIES.replays.path], "set load.bursts");
        };
        let other_lane = draft.chance(&ADVERSARIES.other_lane_per_mille, &mut dice);
        let lane = other_lane.then(|| any_class(&mut dice));
        // With steady traffic the time is given, so pick among the older half of the frames that were sent by then.
        let sent_by = |until_us: u64| until_us.saturating_sub(*at_us) / burst.every_us.max(1) / 2 + 1;
        let candidates = dice.aim.map_or(u64::MAX, |aim| sent_by(aim.at_us)).min(burst.count.into());
        let frame = FrameName {
            origin: *from,
            destination: burst.to,
            class: burst.class,
            sequence: first + dice.below(candidates),
            copy: dice.below(u64::from(burst.copies)) as u32,
        };
        let neighbour = dice.pick(&draft.neighbours(burst.to)).copied();
        let node = neighbour.unwrap_or_else(|| draft.other_than(burst.to, &mut dice));
        let at_us = dice.aim.map_or_else(|| dice.between(*at_us, draft.chaos_us - 1), |aim| aim.at_us);
        let mut others = draft.neighbours(node);
        others.retain(|other| {
            *other != burst.to && draft.chance(&ADVERSARIES.readdressed_per_mille, &mut dice)
        });
        let to = others.first().copied().unwrap_or(burst.to);
        let readdressed = !others.is_empty();
        draft.act(at_us, node, Act::Replay(Replay { frame, to, lane, readdressed }));
    }
}

/// The bursts of the fault period, each with the sequence number of its first message if its sender has not
/// crashed before.
fn recorded(draft: &Draft<'_>) -> Vec<(Sent, u64)> {
    let mut sent: Vec<Sent> = draft.sent().filter(|sent| sent.at_us < draft.chaos_us).collect();
    sent.sort_by_key(|sent| (sent.at_us, sent.from));
    let mut next: BTreeMap<(NodeId, NodeId, Class), u64> = BTreeMap::new();
    let first = |sent: Sent| {
        let next = next.entry(sent.route()).or_default();
        let first = *next;
        *next += u64::from(sent.burst.count);
        (sent, first)
    };
    sent.into_iter().map(first).collect()
}

/// Generates reconnections of honest nodes, mostly on the links of hubs.
pub(crate) fn reconnects(draft: &mut Draft<'_>) {
    for mut dice in draft.occurrences(
        &ADVERSARIES.reconnects,
        draft.faults_of(&ADVERSARIES.reconnects, "reconnects"),
        "reconnect",
    ) {
        let (node, peer) = draft.busy_link(&mut dice);
        let after_us = draft.roll(&ADVERSARIES.away_us, &mut dice);
        let at_us = draft.start_us(&mut dice, draft.chaos_us, after_us);
        add_reconnect(draft, (at_us, after_us), node, peer);
    }
}

/// Closes a connection, and reopens it before the fault period ends.
pub(crate) fn add_reconnect(
    draft: &mut Draft<'_>,
    (at_us, after_us): (u64, u64),
    node: NodeId,
    peer: NodeId,
) {
    let at_us = at_us.min(draft.chaos_us - 1);
    let after_us = draft.at_most(&ADVERSARIES.away_us, after_us, draft.chaos_us - 1 - at_us, LONGER_CHAOS);
    draft.act(at_us, node, Act::Reconnect { peer, after_us });
}

pub(crate) fn put_backs(draft: &mut Draft<'_>) {
    for mut dice in draft.occurrences(
        &ADVERSARIES.put_backs,
        draft.faults_of(&ADVERSARIES.put_backs, "put-backs"),
        "put-back",
    ) {
        let node = draft.busy_node(&mut dice);
        let horizon_us = draft.fault_horizon_us();
        let at_us = dice.aim.map_or_else(|| dice.between(horizon_us / 4, horizon_us - 1), |aim| aim.at_us);
        let taken_us = dice.between(at_us / 8, at_us);
        let down_us = draft.roll(&CRASHES.down_us, &mut dice);
        draft.uses_down_time = true;
        // The end of the faults boots the node.
        draft.at_most(&CRASHES.down_us, down_us, draft.chaos_us - at_us, LONGER_CHAOS);
        draft.act(at_us, node, Act::PutBack { taken_us, down_us });
    }
}

/// Share of the first runtime's outgoing bursts that the second also sends, per 1,000.
const SHARED_PER_MILLE: u64 = 600;

/// Share of the first runtime's incoming bursts that the second also receives, per 1,000.
const RECEIVED_PER_MILLE: u64 = 200;

/// Bounds on a number of messages that exceeds one lease, so that the sender must write a new lease.
const MORE_THAN_A_LEASE: (u64, u64) = (66, 90);

/// Generates second runtimes. Each runs on an additional node and repeats some of the first runtime's
/// traffic. While both are running, they share at least one stream, on which each sends more than one lease.
pub(crate) fn second_runtimes(draft: &mut Draft<'_>) {
    let count = draft.faults_of(&ADVERSARIES.second_runtimes, "second-runtimes");
    for mut dice in draft.each(count, "second-runtime") {
        second_runtime(draft, &mut dice);
    }
}

fn second_runtime(draft: &mut Draft<'_>, dice: &mut Dice) {
    let nodes = draft.scenario.nodes as usize;
    let is_plain = |burst: &Burst| burst.via.is_none() && burst.route == Route::Links && burst.envelopes == 0;
    let sends: Vec<Sent> =
        draft.sent().filter(|sent| is_plain(&sent.burst) && sent.from.index() < nodes).collect();
    let Some(Sent { from: of, burst: shared, .. }) = dice.pick(&sends).cloned() else {
        let remedy = "it copies a direct sender; set load.bursts, without a ring";
        return draft.unused(&[ADVERSARIES.second_runtimes.path], remedy);
    };
    let index = nodes + draft.more.len();
    if index >= MAX_NODES {
        return draft.unused(&[ADVERSARIES.second_runtimes.path], "lower nodes");
    }
    let node = NodeId(index as u16);
    draft.more.push(of);
    let chaos_us = draft.chaos_us;
    let begin_us = dice.between(chaos_us / 8, chaos_us / 2);
    let most_us = chaos_us - begin_us;
    let lasts_us = dice.per_mille(500).then(|| dice.between(most_us / 4, most_us - 1));
    let lifetime_us = begin_us..lasts_us.map_or(draft.end_us, |lasts_us| begin_us + lasts_us);
    draft.act(begin_us, node, Act::SecondRuntime { of, lasts_us });
    let rotates = |at: &&Action| at.node == of && matches!(at.act, Act::RotateDelegatee {});
    let rotations: Vec<u64> = draft.acts.iter().filter(rotates).map(|action| action.at_us).collect();
    rotations
        .into_iter()
        .filter(|at_us| lifetime_us.contains(at_us))
        .for_each(|at_us| draft.rotate(at_us, node));
    // Both send on one stream at about the same time, each beyond its current lease. The second engine is
    // open by then.
    draft.link(node, shared.to);
    let both_us = lifetime_us.end.min(chaos_us) - begin_us;
    let at_us = dice.between(begin_us + both_us / 8, begin_us + both_us / 4);
    for runtime in [of, node] {
        let count = dice.between(MORE_THAN_A_LEASE.0, MORE_THAN_A_LEASE.1) as u32;
        let every_us = dice.between(50, 1_000);
        let burst = Burst { count, every_us, cancel_reserve_every: 0, ..shared.clone() };
        draft.act(at_us + dice.below(20_000), runtime, Act::Send(burst));
    }
    for Sent { at_us, from, burst } in sends {
        let at_us = at_us + dice.below(5_000);
        if burst.to == of && lifetime_us.contains(&at_us) && dice.per_mille(RECEIVED_PER_MILLE) {
            draft.link(from, node);
            draft.act(at_us, from, Act::Send(Burst { to: node, ..burst.clone() }));
        }
        if from == of && lifetime_us.contains(&at_us) && dice.per_mille(SHARED_PER_MILLE) {
            draft.link(node, burst.to);
            draft.act(at_us, node, Act::Send(burst));
        }
    }
}
