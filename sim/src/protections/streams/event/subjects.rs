//! Finds the streams that an event concerns, for filtering timelines. It must be given every event, in order.

use crate::ledger::event::{Event as Recorded, LastStep};
use crate::ledger::names::{AccountOf, Names};
use crate::ledger::observer::{Subject, Subjects as Reader};
use crate::protections::streams::model::prelude::*;
use crate::protections::streams::{FrameName, Replay};
use groundhog_engine::host::observe::TransitionNumber;

/// How many batches of an incarnation to remember: those that can still be written, and a few that have
/// ended.
const BATCHES_KEPT: u64 = 8;

/// The streams of the records, transitions and batches that one node's engine has reported.
#[derive(Debug, Default)]
struct EngineStreams {
    records: BTreeMap<RecordName, Subject>,
    transitions: BTreeMap<TransitionNumber, Subject>,
    batches: BTreeMap<BatchNumber, Vec<Subject>>,
}

/// Maps the events of one run to the streams that they concern.
#[derive(Debug, Default)]
pub struct Subjects {
    messages: BTreeMap<MessageId, Subject>,
    /// The streams of planned replays, by time, sender and receiver. Each list is popped in the order of the
    /// actions.
    replays: BTreeMap<(u64, NodeId, NodeId), Vec<Subject>>,
    replayed: BTreeMap<FrameNumber, Subject>,
    engines: PerNode<EngineStreams>,
    found: Vec<Subject>,
}

impl Subjects {
    /// Creates the state for a new run of `plan`.
    pub fn new(plan: &Plan) -> Self {
        let mut replays: BTreeMap<_, Vec<Subject>> = BTreeMap::new();
        for action in plan.actions.iter().rev() {
            if let Act::Replay(Replay { frame, to, .. }) = &action.act {
                let FrameName { origin, destination, class, .. } = *frame;
                let sent = replays.entry((action.at_us, action.node, *to)).or_default();
                sent.push(Subject { origin, destination, lane: class.into() });
            }
        }
        Self { replays, ..Self::default() }
    }

    /// Returns the streams that an event concerns, sorted and without duplicates.
    fn streams_of(&mut self, at: SimTime, event: &Event<'_>, account_of: &AccountOf) -> &[Subject] {
        self.found.clear();
        match *event {
            Event::World(World::Intended { message, node, to, lane }) => {
                let stream = Subject { origin: node, destination: to, lane };
                self.messages.insert(message, stream);
                self.found.push(stream);
            }
            Event::World(World::FrameSent { frame, message: None, from, to, .. }) => {
                let replays = self.replays.get_mut(&(at.as_us(), from, to));
                if let Some(stream) = replays.and_then(Vec::pop) {
                    self.replayed.insert(frame, stream);
                    self.found.push(stream);
                }
            }
            Event::World(World::FrameLost { frame, message: None, .. })
            | Event::World(World::FrameDelivered { frame, message: None, .. }) => {
                self.found.extend(self.replayed.get(&frame));
            }
            Event::Seen(Observed::Exposed { transaction, .. })
            | Event::Seen(Observed::Arrived { transaction, .. })
            | Event::Seen(Observed::Answered { transaction, .. })
            | Event::Seen(Observed::AdmissionAbandoned { transaction, .. })
            | Event::Seen(Observed::Mail { transaction, .. })
            | Event::Seen(Observed::Dispatched { transaction, .. }) => {
                self.found.extend(subject_of(&transaction.stream, account_of));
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
                self.found.extend(self.messages.get(&message));
            }
            Event::Seen(Observed::Link { event, .. }) => {
                self.found.extend(event.message().and_then(|message| self.messages.get(&message)));
            }
            Event::World(World::Booted { node, .. }) => *self.engines.at(node) = EngineStreams::default(),
            Event::World(World::Died { node, during, .. }) => {
                let engine = std::mem::take(self.engines.at(node));
                let batch = during.and_then(|LastStep(_, batch, _)| engine.batches.get(&batch));
                self.found.extend(batch.into_iter().flatten());
            }
            Event::Engine { node, event, .. } => {
                self.engines.at(node).event(&event, account_of, &mut self.found);
            }
            _ => {}
        }
        self.found.sort_unstable();
        self.found.dedup();
        &self.found
    }
}

impl Reader for Subjects {
    fn of(&mut self, at: SimTime, event: &Recorded<'_>, names: &Names) -> &[Subject] {
        self.streams_of(at, &Event::of(event), &names.account_of)
    }
}

impl EngineStreams {
    fn event(&mut self, event: &Report<'_>, account_of: &AccountOf, found: &mut Vec<Subject>) {
        match *event {
            Report::Own(event) => found.extend(self.stream_of(&event, account_of)),
            Report::Commit(CommitEvent::Released { transition, .. })
            | Report::Commit(CommitEvent::CallerGone { transition }) => {
                found.extend(self.transitions.remove(&transition));
            }
            Report::Commit(CommitEvent::BatchClosed { batch, records, .. }) => {
                // A batch after a failed one also writes records that nobody staged into it.
                let written = records.iter().filter_map(|(record, _)| self.records.get(record));
                let streams = self.batches.entry(batch).or_default();
                streams.extend(written);
                streams.sort_unstable();
                streams.dedup();
                found.extend(&*streams);
                let oldest = BatchNumber(batch.0.saturating_sub(BATCHES_KEPT));
                self.batches = self.batches.split_off(&oldest);
            }
            Report::Commit(CommitEvent::Step { batch, .. })
            | Report::Commit(CommitEvent::BatchDurable { batch })
            | Report::Commit(CommitEvent::BatchFailed { batch, .. }) => {
                found.extend(self.batches.get(&batch).into_iter().flatten());
            }
            Report::Commit(CommitEvent::Opened { .. }) | Report::Commit(CommitEvent::LoadFailed { .. }) => {}
        }
    }

    /// Returns the stream that an event names, and remembers it for the event's record, transition and batch.
    fn stream_of(&mut self, event: &EngineEvent, account_of: &AccountOf) -> Option<Subject> {
        let (stream, record, transition, batch) = match *event {
            EngineEvent::Transition { transition, stream, record, staged, .. } => {
                (stream, Some(record), Some(transition), staged)
            }
            EngineEvent::Retired { stream, record, staged, .. } => (stream, Some(record), None, Some(staged)),
            EngineEvent::LinkLocal { transition, stream, .. } => (stream, None, Some(transition), None),
            EngineEvent::Quota { stream, .. } | EngineEvent::Custody { stream, .. } => {
                (stream, None, None, None)
            }
            EngineEvent::Unrestorable { record, spells, .. } => (spells?.1, Some(record), None, None),
            EngineEvent::UnavailableRefused { record, .. } => return self.records.get(&record).copied(),
            EngineEvent::LimitMet { .. }
            | EngineEvent::TableUse { .. }
            | EngineEvent::CustodyStall { .. } => return None,
        };
        let stream = subject_of(&stream, account_of)?;
        if let Some(record) = record {
            self.records.insert(record, stream);
        }
        if let Some(transition) = transition {
            self.transitions.insert(transition, stream);
        }
        if let Some(batch) = batch {
            self.batches.entry(batch).or_default().push(stream);
        }
        Some(stream)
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

    fn accounts() -> AccountOf {
        Box::new(|did| Some(NodeId(u16::from(did.0[0]))))
    }

    fn engine(event: Report<'_>) -> Event<'_> {
        Event::Engine { node: NODE, life: LIFE, event }
    }

    #[test]
    fn every_event_of_a_message_has_its_stream() {
        let (mut subjects, accounts) =
            (Subjects::new(&samples::read(samples::plan(4, 8, vec![]))), accounts());
        let (message, to, class) = (message(1), NodeId(1), Class::Application);
        let stream = Subject { origin: NODE, destination: to, lane: class.into() };
        let intended = Event::World(World::Intended { message, node: NODE, to, lane: class.into() });
        assert_eq!(subjects.streams_of(SimTime(1), &intended, &accounts), [stream]);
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
        let (mut subjects, accounts) =
            (Subjects::new(&samples::read(samples::plan(4, 8, vec![]))), accounts());
        let stream = subject_of(&TRANSACTION.stream, &accounts).expect("every account belongs to a node");
        let transition = Report::Own(EngineEvent::Transition {
            transition: TransitionNumber(0),
            stream: TRANSACTION.stream,
            table: Table::Receiver,
            record: RecordName([7; 20]),
            decision: Decision::Refused { reason: "capacity" },
            staged: Some(BatchNumber(3)),
        });
        let step = Step::TemporaryFlushed;
        let step = Report::Commit(CommitEvent::Step {
            step,
            batch: BatchNumber(3),
            roles: Roles::of([Table::Receiver]),
        });
        let released =
            Report::Commit(CommitEvent::Released { transition: TransitionNumber(0), depends: &[] });
        for event in
            [transition, step, Report::Commit(CommitEvent::BatchDurable { batch: BatchNumber(3) }), released]
        {
            assert_eq!(subjects.streams_of(SimTime(1), &engine(event), &accounts), [stream], "{event:?}");
        }
        let during = Some(LastStep(Step::Marked, BatchNumber(3), Roles::default()));
        let death = crate::plan::Death::Power;
        let died = Event::World(World::Died {
            node: NODE,
            life: LIFE,
            death,
            during,
            gathering: false,
            fault: None,
        });
        assert_eq!(subjects.streams_of(SimTime(2), &died, &accounts), [stream]);
        assert_eq!(subjects.streams_of(SimTime(3), &engine(step), &accounts), []);
    }

    #[test]
    fn a_replayed_frame_has_the_stream_that_the_plan_names() {
        let mut plan = samples::plan(4, 8, vec![]);
        let (origin, destination, class) = (NodeId(2), NodeId(1), Class::Control);
        let frame = FrameName { origin, destination, class, sequence: 0, copy: 0 };
        let act = Act::Replay(Replay::of(frame, destination, None));
        plan.actions.push(Action { id: ActionId(9), at_us: 5, node: NodeId(3), act: act.into() });
        let (mut subjects, accounts) = (Subjects::new(&samples::read(plan)), accounts());
        let (from, to, frame) = (NodeId(3), NodeId(1), FrameNumber(4));
        let sent = Event::World(World::FrameSent {
            frame,
            message: None,
            copy: crate::world::network::REPLAYED,
            from,
            to,
            lane: class.into(),
            channel: 0,
            bytes: 9,
        });
        let stream = Subject { origin, destination, lane: class.into() };
        assert_eq!(subjects.streams_of(SimTime::from_us(5), &sent, &accounts), [stream]);
        let delivered = Event::World(World::FrameDelivered { frame, message: None, to, duplicate: false });
        assert_eq!(subjects.streams_of(SimTime::from_us(9), &delivered, &accounts), [stream]);
        assert_eq!(subjects.streams_of(SimTime::from_us(9), &sent, &accounts), [], "the plan names it once");
    }

    #[test]
    fn a_stream_of_unknown_accounts_has_no_subject() {
        let mut subjects = Subjects::new(&samples::read(samples::plan(4, 8, vec![])));
        let accounts: AccountOf = Box::new(|_| None);
        let event = Event::Seen(Observed::Exposed {
            message: message(1),
            node: NODE,
            life: LIFE,
            transaction: TRANSACTION,
        });
        assert_eq!(subjects.streams_of(SimTime(1), &event, &accounts), []);
    }
}
