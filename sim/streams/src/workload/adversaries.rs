//! Generates the replays, reconnections and restored backups of the `[adversaries]` section. `flooders`
//! and `second_runtimes` generate the other attacks of this section.
//!
//! All attacks strike in the fault period: at a random time, or at `dice.aim` if the scenario has steady
//! traffic.

use super::draft::prelude::*;
use crate::keys::{ADVERSARIES, MAIL};
use groundhog_core::plan::keys::CRASHES;
use groundhog_core::sorted::{SharedSort, SortedMap};

pub(crate) fn generate_replays(draft: &mut Draft<'_>) {
    let recorded_bursts = recorded_bursts(draft);
    let absences = Absences::of(draft);
    let count = draft.fault_count(&ADVERSARIES.replays, "replays");
    for mut dice in draft.occurrence_streams(&ADVERSARIES.replays, count, "replay") {
        let Some(recorded) = dice.pick(&recorded_bursts) else {
            return draft.report_unused(&[ADVERSARIES.replays.path], "set load.bursts=20");
        };
        let uses_other_lane = draft.chance(&ADVERSARIES.other_lane_per_mille, &mut dice);
        let lane = uses_other_lane.then(|| any_class(&mut dice));
        let frame = recorded.pick_frame(&mut dice);
        // The attacker is a neighbour of the destination, or any other node if it has none.
        let neighbour = dice.pick(&draft.neighbours(frame.destination)).copied();
        let attacker = neighbour.unwrap_or_else(|| draft.other_than(frame.destination, &mut dice));
        let at_us = match dice.aim {
            Some(aim) => aim.at_us,
            None => {
                let mut span = (recorded.planned.at_us, draft.chaos_us - 1);
                if let Some((from_us, until_us)) = absences.time_in_custody(&recorded.planned) {
                    span = (from_us.min(span.1), until_us.min(span.1));
                }
                dice.between(span.0, span.1)
            }
        };
        let new_destination = pick_new_destination(draft, &mut dice, attacker, frame.destination);
        let to = new_destination.unwrap_or(frame.destination);
        let readdressed = new_destination.is_some();
        draft.add_action(at_us, attacker, Act::Replay(Replay { frame, to, lane, readdressed }));
    }
}

/// The times at which hubs are offline and get mail. A replay of that mail is aimed at its time in custody.
#[derive(Default)]
struct Absences {
    /// The end of each, by its node and its start.
    ends_us: SortedMap<(NodeId, u64), u64>,
    /// The longest time from a return until the application takes the mail.
    until_taken_us: u64,
}

impl Absences {
    /// Call this while the draft has only the crashes of its mail episodes.
    fn of(draft: &Draft<'_>) -> Self {
        let mut absences = Self::default();
        let has_absences = draft.scenario.distribution(&MAIL.absences).bounds().1 > 0;
        let Some(mail) = draft.config.mail.filter(|_| has_absences) else { return absences };
        absences.until_taken_us = mail.drain_every_us.saturating_add(mail.take_after_us);
        for fault in &draft.faults {
            if let (FaultKind::Crash { node, down_us, .. }, When::Time { us }) = (&fault.kind, fault.at) {
                absences.ends_us.insert((*node, us), us.saturating_add(*down_us));
            }
        }
        absences
    }

    /// The first and the last time at which the burst may be in custody, if it is sent as mail.
    fn time_in_custody(&self, PlannedBurst { at_us, burst, .. }: &PlannedBurst) -> Option<(u64, u64)> {
        let (_, end_us) = self.ends_us.range((burst.to, 0)..=(burst.to, *at_us)).next_back()?;
        (at_us < end_us).then(|| (*end_us, end_us.saturating_add(self.until_taken_us)))
    }
}

/// Samples for each other neighbour of the attacker whether a replay is readdressed to it, and returns the
/// first one that is selected. `None` means that the replay keeps its `destination`.
fn pick_new_destination(
    draft: &Draft<'_>,
    dice: &mut Dice,
    attacker: NodeId,
    destination: NodeId,
) -> Option<NodeId> {
    let mut selected = draft.neighbours(attacker);
    selected.retain(|node| *node != destination && draft.chance(&ADVERSARIES.readdressed_per_mille, dice));
    selected.first().copied()
}

/// A burst whose frames an attacker can replay.
struct RecordedBurst {
    planned: PlannedBurst,
    /// The sequence number of its first message, assuming that its sender has not crashed before.
    first_sequence: u64,
}

impl RecordedBurst {
    /// Picks a message of the burst, and one of its `copies`, the number of times that the sender transmits
    /// it.
    fn pick_frame(&self, dice: &mut Dice) -> FrameName {
        let PlannedBurst { at_us, from, burst } = &self.planned;
        let mut candidates = u64::from(burst.count);
        if let Some(aim) = dice.aim {
            // The time of the replay is given, and only a frame that was sent before it can be replayed. Pick
            // among the older half of the messages that are due by then, because the newest may not have left
            // yet.
            let sent_by_then = aim.at_us.saturating_sub(*at_us) / burst.every_us.max(1);
            candidates = candidates.min(sent_by_then / 2 + 1);
        }
        FrameName {
            origin: *from,
            destination: burst.to,
            class: burst.class,
            sequence: self.first_sequence + dice.below(candidates),
            copy: dice.below(u64::from(burst.copies)) as u32,
        }
    }
}

/// The bursts of the fault period, in order of time.
fn recorded_bursts(draft: &Draft<'_>) -> Vec<RecordedBurst> {
    let mut bursts: Vec<PlannedBurst> =
        draft.bursts().filter(|planned| planned.at_us < draft.chaos_us).collect();
    bursts.order_by_key(|planned| (planned.at_us, planned.from));
    let mut next_sequences: SortedMap<PlannedStream, u64> = SortedMap::new();
    let assign_sequences = |planned: PlannedBurst| {
        let next_sequence = next_sequences.entry(planned.stream()).or_default();
        let first_sequence = *next_sequence;
        *next_sequence += u64::from(planned.burst.count);
        RecordedBurst { planned, first_sequence }
    };
    bursts.into_iter().map(assign_sequences).collect()
}

/// Generates reconnections of honest nodes, mostly on the links of hubs.
pub(crate) fn generate_reconnects(draft: &mut Draft<'_>) {
    let count = draft.fault_count(&ADVERSARIES.reconnects, "reconnects");
    for mut dice in draft.occurrence_streams(&ADVERSARIES.reconnects, count, "reconnect") {
        let (node, peer) = draft.busy_link(&mut dice);
        let closed_us = draft.roll(&ADVERSARIES.away_us, &mut dice);
        let at_us = draft.start_us(&mut dice, draft.chaos_us, closed_us);
        add_reconnect(draft, at_us, closed_us, node, peer);
    }
}

/// Closes a connection at `at_us`, and reopens it `closed_us` later or before the fault period ends.
pub(crate) fn add_reconnect(draft: &mut Draft<'_>, at_us: u64, closed_us: u64, node: NodeId, peer: NodeId) {
    let at_us = at_us.min(draft.chaos_us - 1);
    // This shortens the time if necessary, and then warns with the remedy `LONGER_CHAOS`.
    let after_us =
        draft.limit_and_report(&ADVERSARIES.away_us, closed_us, draft.chaos_us - 1 - at_us, LONGER_CHAOS);
    draft.add_action(at_us, node, Act::Reconnect { peer, after_us });
}

/// Generates actions that restore a node's disk from an earlier backup.
pub(crate) fn generate_backup_restores(draft: &mut Draft<'_>) {
    let count = draft.fault_count(&ADVERSARIES.put_backs, "put-backs");
    for mut dice in draft.occurrence_streams(&ADVERSARIES.put_backs, count, "put-back") {
        let node = draft.busy_node(&mut dice);
        // This is the latest time that still lets the node restart within the fault period.
        let latest_us = draft.fault_horizon_us();
        // A random restore skips the first quarter of that time, and the backup skips the first eighth of the
        // time before the restore. That gives the node time to store something first.
        let restore_us = match dice.aim {
            Some(aim) => aim.at_us,
            None => dice.between(latest_us / 4, latest_us - 1),
        };
        let backup_us = dice.between(restore_us / 8, restore_us);
        let down_us = draft.roll(&CRASHES.down_us, &mut dice);
        // Keeps `crashes.down_us` from being reported as unused.
        draft.uses_down_time = true;
        // The node boots at the end of the fault period anyway. This only warns if that shortens the
        // downtime.
        draft.limit_and_report(&CRASHES.down_us, down_us, draft.chaos_us - restore_us, LONGER_CHAOS);
        draft.add_action(restore_us, node, Act::PutBack { taken_us: backup_us, down_us });
    }
}
