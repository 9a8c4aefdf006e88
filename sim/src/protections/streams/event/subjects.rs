//! Finds the streams that an event concerns, so that a timeline can be filtered by stream.
//!
//! A [`Subject`] names a stream by its two nodes and its lane. Many events carry only the id of a message,
//! frame, record, batch or *transition* (one reservation, admission or other operation on the engine's
//! tables). [`Subjects`] learns the stream of each id from earlier events, so it must be given every event,
//! in order.
//!
//! An [`Event`] comes from the simulated world (`World`), is observed outside the engine (`Seen`), or is a
//! [`Report`] of the engine (`Engine`). A report is about the group commit (`Commit`) or about streams
//! (`Own`). [`AccountOf`] maps an account to its node.

use crate::ledger::event::{Event as LedgerEvent, LastStep};
use crate::ledger::names::{AccountOf, Names};
use crate::ledger::observer::{Subject, Subjects as SubjectFinder};
use crate::protections::streams::model::prelude::*;
use crate::protections::streams::{FrameName, Replay};
use crate::sorted::SortedMap;
use groundhog_engine::host::observe::TransitionNumber;

/// How many of a node's batches to remember: those that can still be written, and a few that have ended.
const BATCHES_KEPT: u64 = 8;

/// The streams of the records, transitions and batches that one node's engine has reported.
#[derive(Debug, Default)]
struct EngineStreams {
    records: SortedMap<RecordName, Subject>,
    transitions: SortedMap<TransitionNumber, Subject>,
    batches: SortedMap<BatchNumber, Vec<Subject>>,
}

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
                if let Some(LastStep(_, batch, _)) = last_step
                    && let Some(streams) = engine.batches.get(&batch)
                {
                    self.event_streams.extend(streams);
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

impl EngineStreams {
    /// Appends the streams that an engine's report concerns to `event_streams`.
    fn collect_streams(
        &mut self,
        event: &Report<'_>,
        account_of: &AccountOf,
        event_streams: &mut Vec<Subject>,
    ) {
        match *event {
            Report::Own(event) => event_streams.extend(self.stream_of(&event, account_of)),
            // A transition ends when its result is returned, or when its caller gives up.
            Report::Commit(CommitEvent::Released { transition, .. })
            | Report::Commit(CommitEvent::CallerGone { transition }) => {
                event_streams.extend(self.transitions.remove(&transition));
            }
            Report::Commit(CommitEvent::BatchClosed { batch, records, .. }) => {
                // The batch after a failed one also writes the failed one's records again. No transition
                // named this batch for them, so look up the stream of every record.
                let written = records.iter().filter_map(|(record, _)| self.records.get(record));
                let streams = self.batches.entry(batch).or_default();
                streams.extend(written);
                streams.sort_unstable();
                streams.dedup();
                event_streams.extend(&*streams);
                let oldest = BatchNumber(batch.0.saturating_sub(BATCHES_KEPT));
                while self.batches.first_key_value().is_some_and(|(first, _)| *first < oldest) {
                    self.batches.pop_first();
                }
            }
            Report::Commit(CommitEvent::Step { batch, .. })
            | Report::Commit(CommitEvent::BatchDurable { batch })
            | Report::Commit(CommitEvent::BatchFailed { batch, .. }) => {
                event_streams.extend(self.batches.get(&batch).into_iter().flatten());
            }
            Report::Commit(CommitEvent::Opened { .. }) | Report::Commit(CommitEvent::LoadFailed { .. }) => {}
        }
    }

    /// Returns the stream that an event names, and remembers it for the event's record, transition and batch.
    /// `staged` is the batch that will write the change.
    fn stream_of(&mut self, event: &EngineEvent, account_of: &AccountOf) -> Option<Subject> {
        match *event {
            EngineEvent::Transition { transition, stream, record, staged, .. } => {
                let stream = subject_of(&stream, account_of)?;
                self.records.insert(record, stream);
                self.transitions.insert(transition, stream);
                if let Some(batch) = staged {
                    self.batches.entry(batch).or_default().push(stream);
                }
                Some(stream)
            }
            EngineEvent::Retired { stream, record, staged, .. } => {
                let stream = subject_of(&stream, account_of)?;
                self.records.insert(record, stream);
                self.batches.entry(staged).or_default().push(stream);
                Some(stream)
            }
            EngineEvent::LinkLocal { transition, stream, .. } => {
                let stream = subject_of(&stream, account_of)?;
                self.transitions.insert(transition, stream);
                Some(stream)
            }
            EngineEvent::Quota { stream, .. } | EngineEvent::Custody { stream, .. } => {
                subject_of(&stream, account_of)
            }
            EngineEvent::Unrestorable { record, spells: readable_storage_key, .. } => {
                let (_table, stream) = readable_storage_key?;
                let stream = subject_of(&stream, account_of)?;
                self.records.insert(record, stream);
                Some(stream)
            }
            EngineEvent::UnavailableRefused { record, .. } => self.records.get(&record).copied(),
            EngineEvent::LimitMet { .. }
            | EngineEvent::TableUse { .. }
            | EngineEvent::CustodyStall { .. } => None,
        }
    }
}

/// Converts a stream key to a subject. Returns `None` unless both accounts belong to nodes.
fn subject_of(stream: &StreamKey, account_of: &AccountOf) -> Option<Subject> {
    let origin = account_of(&stream.origin)?;
    let destination = account_of(&stream.destination)?;
    Some(Subject { origin, destination, lane: stream.class.into() })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::Action;
    use crate::protections::streams::FrameName;
    use crate::protections::streams::samples::{self, TRANSACTION, message};
    use crate::units::{ActionId, Life};
    use groundhog_engine::host::observe::{Roles, Step};
    use groundhog_engine::streams::events::Decision;
    use groundhog_engine::streams::key::Table;

    const NODE: NodeId = NodeId(0);
    const LIFE: Life = Life(0);

    fn sample_plan() -> crate::plan::Plan {
        const NODES: u16 = 4;
        const MESSAGES: u32 = 8;
        samples::plan(NODES, MESSAGES, vec![])
    }

    /// Maps each account to the node whose number is the account's first byte.
    fn accounts() -> AccountOf {
        Box::new(|did| Some(NodeId(u16::from(did.0[0]))))
    }

    fn engine_event(event: Report<'_>) -> Event<'_> {
        Event::Engine { node: NODE, life: LIFE, event }
    }

    #[test]
    fn every_event_of_a_message_has_its_stream() {
        let mut subjects = Subjects::new(&samples::parse_plan(sample_plan()));
        let accounts = accounts();
        let message = message(1);
        let to = NodeId(1);
        let class = Class::Application;
        let stream = Subject { origin: NODE, destination: to, lane: class.into() };
        let intended = Event::World(World::Intended { message, node: NODE, to, lane: class.into() });
        assert_eq!(subjects.streams_of(SimTime(1), &intended, &accounts), [stream]);
        // Later events name only the message.
        let frame = FrameNumber(0);
        for event in [
            Event::World(World::FrameDelivered { frame, message: Some(message), to, duplicate: false }),
            Event::Seen(Observed::Handled { message: Some(message), node: to, life: LIFE, class }),
        ] {
            assert_eq!(subjects.streams_of(SimTime(2), &event, &accounts), [stream], "{event:?}");
        }
    }

    #[test]
    fn a_batch_has_its_staged_streams_until_the_node_crashes() {
        let mut subjects = Subjects::new(&samples::parse_plan(sample_plan()));
        let accounts = accounts();
        let stream = subject_of(&TRANSACTION.stream, &accounts).expect("every account belongs to a node");
        const BATCH: BatchNumber = BatchNumber(3);
        // Only the transition names the stream. The other events name its batch or its number.
        let transition = Report::Own(EngineEvent::Transition {
            transition: TransitionNumber(0),
            stream: TRANSACTION.stream,
            table: Table::Receiver,
            record: RecordName([7; 20]),
            decision: Decision::Refused { reason: "capacity" },
            staged: Some(BATCH),
        });
        let step = Report::Commit(CommitEvent::Step {
            step: Step::TemporaryFlushed,
            batch: BATCH,
            roles: Roles::of([Table::Receiver]),
        });
        let released =
            Report::Commit(CommitEvent::Released { transition: TransitionNumber(0), depends: &[] });
        for event in [transition, step, Report::Commit(CommitEvent::BatchDurable { batch: BATCH }), released]
        {
            assert_eq!(
                subjects.streams_of(SimTime(1), &engine_event(event), &accounts),
                [stream],
                "{event:?}"
            );
        }
        // A crash during the batch concerns its stream, and makes the batch unknown afterwards.
        let last_step = Some(LastStep(Step::Marked, BATCH, Roles::default()));
        let crashed = Event::World(World::Died {
            node: NODE,
            life: LIFE,
            death: crate::plan::Death::Power,
            during: last_step,
            gathering: false,
            fault: None,
        });
        assert_eq!(subjects.streams_of(SimTime(2), &crashed, &accounts), [stream]);
        assert_eq!(subjects.streams_of(SimTime(3), &engine_event(step), &accounts), []);
    }

    #[test]
    fn a_replayed_frame_has_the_stream_that_the_plan_names() {
        let mut plan = sample_plan();
        const REPLAY_AT_US: u64 = 5;
        let adversary = NodeId(3);
        let origin = NodeId(2);
        let destination = NodeId(1);
        let class = Class::Control;
        let frame = FrameName { origin, destination, class, sequence: 0, copy: 0 };
        let act = Act::Replay(Replay::of(frame, destination, None));
        plan.actions.push(Action { id: ActionId(9), at_us: REPLAY_AT_US, node: adversary, act: act.into() });
        let mut subjects = Subjects::new(&samples::parse_plan(plan));
        let accounts = accounts();
        // The frame matches the planned replay by its time, sender and receiver.
        let frame = FrameNumber(4);
        let sent = Event::World(World::FrameSent {
            frame,
            message: None,
            copy: crate::world::network::REPLAYED,
            from: adversary,
            to: destination,
            lane: class.into(),
            channel: 0,
            bytes: 9,
        });
        let stream = Subject { origin, destination, lane: class.into() };
        assert_eq!(subjects.streams_of(SimTime::from_us(REPLAY_AT_US), &sent, &accounts), [stream]);
        let delivered =
            Event::World(World::FrameDelivered { frame, message: None, to: destination, duplicate: false });
        assert_eq!(subjects.streams_of(SimTime::from_us(9), &delivered, &accounts), [stream]);
        assert_eq!(subjects.streams_of(SimTime::from_us(9), &sent, &accounts), [], "the plan names it once");
    }

    #[test]
    fn a_stream_of_unknown_accounts_has_no_subject() {
        let mut subjects = Subjects::new(&samples::parse_plan(sample_plan()));
        let accounts: AccountOf = Box::new(|_| None);
        // Any event that names its stream by accounts would do.
        let event = Event::Seen(Observed::Exposed {
            message: message(1),
            node: NODE,
            life: LIFE,
            transaction: TRANSACTION,
        });
        assert_eq!(subjects.streams_of(SimTime(1), &event, &accounts), []);
    }
}
