//! Finds the streams that an event concerns, so that a timeline can be filtered by stream.
//!
//! A [`Subject`] names a stream by its two nodes and its lane. Many events carry only the id of a message,
//! frame or batch. [`Subjects`] learns the stream of each id from earlier events, so it must be given every
//! event, in order.

mod engine;
#[cfg(test)]
mod tests;

use crate::model::prelude::*;
use crate::{FrameName, Replay};
use engine::{EngineStreams, subject_of};
use groundhog_core::ledger::event::{Event as LedgerEvent, LastStep};
use groundhog_core::ledger::names::{AccountOf, Names};
use groundhog_core::ledger::observer::{Subject, Subjects as SubjectFinder};

/// When, by which node and to which node a planned replay is sent.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct ReplayKey {
    at_us: u64,
    from: NodeId,
    to: NodeId,
}

/// Maps the events of one run to the streams that they concern.
#[derive(Debug, Default)]
pub struct Subjects {
    messages: SortedMap<MessageId, Subject>,
    /// The streams of the planned replays that were not sent yet. Each list is in reverse order of the
    /// actions, so that `pop` returns the next one.
    planned_replays: SortedMap<ReplayKey, Vec<Subject>>,
    replayed_frames: SortedMap<FrameNumber, Subject>,
    engines: PerNode<EngineStreams>,
    /// The result for the current event. The buffer is reused.
    event_streams: Vec<Subject>,
}

impl Subjects {
    /// Creates the state for a new run of `plan`.
    pub fn new(plan: &Plan) -> Self {
        let mut planned_replays: SortedMap<ReplayKey, Vec<Subject>> = SortedMap::new();
        for action in plan.actions.iter().rev() {
            if let Act::Replay(Replay { frame, to, .. }) = &action.act {
                let FrameName { origin, destination, class, .. } = *frame;
                let key = ReplayKey { at_us: action.at_us, from: action.node, to: *to };
                let streams = planned_replays.entry(key).or_default();
                streams.push(Subject { origin, destination, lane: class.into() });
            }
        }
        Self { planned_replays, ..Self::default() }
    }

    /// Returns the streams that an event concerns, sorted and without duplicates.
    fn streams_of(&mut self, at: SimTime, event: &Event<'_>, account_of: &AccountOf) -> &[Subject] {
        self.event_streams.clear();
        match *event {
            Event::World(World::Intended { message, node, to, lane }) => {
                let stream = Subject { origin: node, destination: to, lane };
                self.messages.insert(message, stream);
                self.event_streams.push(stream);
            }
            // A frame without a message is an adversary's. Only the plan knows which stream it replays.
            Event::World(World::FrameSent { frame, message: None, from, to, .. }) => {
                let replays = self.planned_replays.get_mut(&ReplayKey { at_us: at.as_us(), from, to });
                if let Some(stream) = replays.and_then(Vec::pop) {
                    self.replayed_frames.insert(frame, stream);
                    self.event_streams.push(stream);
                }
            }
            Event::World(World::FrameLost { frame, message: None, .. })
            | Event::World(World::FrameDelivered { frame, message: None, .. }) => {
                self.event_streams.extend(self.replayed_frames.get(&frame));
            }
            Event::Seen(Observed::Exposed { transaction, .. })
            | Event::Seen(Observed::Arrived { transaction, .. })
            | Event::Seen(Observed::Answered { transaction, .. })
            | Event::Seen(Observed::AdmissionAbandoned { transaction, .. })
            | Event::Seen(Observed::Mail { transaction, .. })
            | Event::Seen(Observed::Dispatched { transaction, .. }) => {
                self.event_streams.extend(subject_of(&transaction.stream, account_of));
            }
            Event::World(World::NotSent { message, .. })
            | Event::World(World::FrameSent { message: Some(message), .. })
            | Event::World(World::FrameLost { message: Some(message), .. })
            | Event::World(World::FrameDelivered { message: Some(message), .. })
            | Event::Seen(Observed::ReserveAnswered { message, .. })
            | Event::Seen(Observed::Routed { message: Some(message), .. })
            | Event::Seen(Observed::Relayed { message: Some(message), .. })
            | Event::Seen(Observed::Unverified { message: Some(message), .. })
            | Event::Seen(Observed::Handled { message: Some(message), .. }) => {
                self.event_streams.extend(self.messages.get(&message));
            }
            Event::Seen(Observed::Link { event, .. }) => {
                self.event_streams.extend(event.message().and_then(|message| self.messages.get(&message)));
            }
            Event::World(World::Booted { node, .. }) => *self.engines.at(node) = EngineStreams::default(),
            // A crash concerns the streams of the batch in which the engine took its last step.
            Event::World(World::Died { node, during: last_step, .. }) => {
                let engine = std::mem::take(self.engines.at(node));
                if let Some(LastStep(_, batch, _)) = last_step {
                    self.event_streams.extend(engine.streams_of_batch(batch));
                }
            }
            Event::Engine { node, event, .. } => {
                self.engines.at(node).collect_streams(&event, account_of, &mut self.event_streams);
            }
            _ => {}
        }
        self.event_streams.sort_unstable();
        self.event_streams.dedup();
        &self.event_streams
    }
}

impl SubjectFinder for Subjects {
    /// Converts the ledger's event to the typed form of streams, and returns its streams.
    fn of(&mut self, at: SimTime, event: &LedgerEvent<'_>, names: &Names) -> &[Subject] {
        self.streams_of(at, &Event::of(event), &names.account_of)
    }
}
