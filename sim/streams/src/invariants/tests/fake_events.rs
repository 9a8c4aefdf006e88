//! Shorthands that feed one event of a message, an admission or a batch to the fake ledger.
//!
//! Each event is stamped with its node's current boot (`life`).

use super::Ledger;
use super::values::*;
use crate::model::prelude::*;
use groundhog_engine::host::observe::{Roles, Step};

impl Ledger {
    /// Records a dispatch with the verdict `Advance`.
    pub fn dispatched(&mut self, node: u16, transaction: &Transaction) {
        let life = self.life(node);
        let verdict = VerdictKind::Advance;
        let node = NodeId(node);
        self.event(&Event::Seen(Observed::Dispatched {
            message: None,
            node,
            life,
            transaction: *transaction,
            verdict,
            intended_ns: 0,
            sent_ns: 0,
        }));
    }

    /// Records that [`RECEIVER`] dispatches a message of the workload, with the verdict `First`.
    pub fn message_dispatched(&mut self, message: MessageId, transaction: &Transaction) {
        let life = self.life(RECEIVER);
        self.event(&Event::Seen(Observed::Dispatched {
            message: Some(message),
            node: NodeId(RECEIVER),
            life,
            transaction: *transaction,
            verdict: VerdictKind::First,
            intended_ns: 0,
            sent_ns: 0,
        }));
    }

    /// Records that [`SENDER`] sends a small frame to [`RECEIVER`]. `copy` is 0 for the original.
    pub fn frame_sent(&mut self, frame: FrameNumber, message: Option<MessageId>, copy: u32, class: Class) {
        self.event(&Event::World(World::FrameSent {
            frame,
            message,
            copy,
            from: NodeId(SENDER),
            to: NodeId(RECEIVER),
            lane: class.into(),
            channel: 0,
            bytes: 64,
        }));
    }

    /// Records a step in the handling of mail for [`RECEIVER`].
    pub fn mail_step(&mut self, mail: &Transaction, step: MailStep) {
        let life = self.life(RECEIVER);
        self.event(&Event::Seen(Observed::Mail {
            message: None,
            node: NodeId(RECEIVER),
            life,
            transaction: *mail,
            step,
        }));
    }

    /// Records that the node refuses to reserve a sequence for message 0.
    pub fn reservation_refused(&mut self, node: u16, reason: &'static str) {
        let life = self.life(node);
        self.event(&Event::Seen(Observed::ReserveAnswered {
            message: message(0),
            node: NodeId(node),
            life,
            answer: None,
            refusal: Some(reason),
        }));
    }

    /// Records that a signed transaction has left its sender.
    pub fn exposed(&mut self, node: u16, transaction: &Transaction) {
        let life = self.life(node);
        let message = message(u32::try_from(transaction.sequence.0).unwrap());
        self.event(&Event::Seen(Observed::Exposed {
            message,
            node: NodeId(node),
            life,
            transaction: *transaction,
        }));
    }

    /// Records an arrival at wall time 0.
    pub fn arrived(&mut self, node: u16, transaction: &Transaction, passage: Passage) {
        self.arrived_at(node, WallMs(0), transaction, passage);
    }

    /// Records an arrival at the given wall time, charged to the inbox's share.
    pub fn arrived_at(&mut self, node: u16, wall: WallMs, transaction: &Transaction, passage: Passage) {
        self.arrived_through(node, wall, transaction, passage, Introducer::Inbox);
    }

    /// Records an arrival that is charged to the given introducer.
    pub fn arrived_through(
        &mut self,
        node: u16,
        wall: WallMs,
        transaction: &Transaction,
        passage: Passage,
        introducer: Introducer,
    ) {
        let life = self.life(node);
        let node = NodeId(node);
        self.event(&Event::Seen(Observed::Arrived {
            message: None,
            node,
            life,
            wall,
            transaction: *transaction,
            passage,
            introducer,
        }));
    }

    /// Shows the invariants that the clock of [`RECEIVER`] reads `wall_ms`. An arrival carries the wall time,
    /// so this records one in an unrelated stream.
    pub fn receiver_reads_clock_ms(&mut self, wall_ms: u64) {
        let unrelated = transaction(7, RECEIVER, 0, 77);
        self.arrived_at(RECEIVER, WallMs(wall_ms), &unrelated, RETRANSMITTED);
    }

    /// Records the answer to an admission.
    pub fn answered(&mut self, node: u16, transaction: &Transaction, passage: Passage, answer: Answer) {
        let life = self.life(node);
        let record = record_name_of(Table::Receiver, &transaction.stream);
        let node = NodeId(node);
        self.event(&Event::Seen(Observed::Answered {
            message: None,
            node,
            life,
            transaction: *transaction,
            record,
            passage,
            answer,
        }));
    }

    /// Records an arrival and its verdict.
    pub fn arrived_and_judged(
        &mut self,
        node: u16,
        transaction: &Transaction,
        passage: Passage,
        verdict: VerdictKind,
    ) {
        self.arrived(node, transaction, passage);
        self.answered(node, transaction, passage, Answer::Verdict(verdict));
    }

    /// Records a report of the node's engine.
    pub fn engine_reported(&mut self, node: u16, event: Report<'_>) {
        let life = self.life(node);
        self.event(&Event::Engine { node: NodeId(node), life, event });
    }

    /// Records a report of the node's store or group commit.
    pub fn commit_reported(&mut self, node: u16, event: CommitEvent<'_>) {
        self.engine_reported(node, Report::Commit(event));
    }

    /// The node opens a store without records.
    pub fn opened_empty_store(&mut self, node: u16, next_batch: BatchNumber) {
        self.commit_reported(node, CommitEvent::Opened { restored: 0, unrestorable: 0, next_batch });
    }

    /// The engine of [`RECEIVER`] admits a transaction.
    pub fn admitted(&mut self, admission: Admission) {
        self.engine_reported(RECEIVER, admission.report());
    }

    /// The engine of [`SENDER`] reserves a sequence.
    pub fn reserved(&mut self, reservation: Reservation) {
        self.engine_reported(SENDER, reservation.report());
    }

    /// The node's disk completes an operation, or fails it with an injected `error`.
    pub fn disk_answered(&mut self, node: u16, operation: DiskOperation, error: Option<DiskErrorKind>) {
        let life = self.life(node);
        let node = NodeId(node);
        let injected = error.is_some();
        let answer = World::DiskAnswered { node, life, number: 0, operation, bytes: 0, error, injected };
        self.event(&Event::World(answer));
    }

    /// An engine retires the stream of a transaction. `removed_by` is the batch that removes its record.
    pub fn stream_retired(&mut self, node: u16, transaction: &Transaction, removed_by: BatchNumber) {
        let record = record_of(transaction);
        self.engine_reported(
            node,
            Report::Own(EngineEvent::Retired {
                transition: TransitionNumber(0),
                stream: transaction.stream,
                record,
                introducer: Introducer::Inbox,
                spent: WallMs(0),
                staged: removed_by,
            }),
        );
    }

    /// An engine returns the result of a transition. `depends` has each record that the result depends on,
    /// with the batch that wrote it.
    pub fn result_released(&mut self, node: u16, transition: u64, depends: &[(RecordName, u64)]) {
        let depends: Vec<_> = depends.iter().map(|(record, batch)| (*record, BatchNumber(*batch))).collect();
        self.commit_reported(
            node,
            CommitEvent::Released { transition: TransitionNumber(transition), depends: &depends },
        );
    }

    /// A batch stops gathering changes and begins to be written.
    pub fn batch_closed(&mut self, node: u16, batch: BatchNumber) {
        self.commit_reported(node, CommitEvent::BatchClosed { batch, records: &[], transitions: 0 });
    }

    /// The store reports a step of batch 1, or of its open.
    pub fn step_reported(&mut self, node: u16, step: Step) {
        let event = CommitEvent::Step { step, batch: BatchNumber(1), roles: Roles::default() };
        self.commit_reported(node, event);
    }

    /// A batch is durable.
    pub fn batch_durable(&mut self, node: u16, batch: BatchNumber) {
        self.commit_reported(node, CommitEvent::BatchDurable { batch });
    }

    /// A batch fails, and the latest `undone` transitions are rolled back.
    pub fn batch_failed(&mut self, node: u16, batch: BatchNumber, undone: u32) {
        self.commit_reported(node, CommitEvent::BatchFailed { batch, undone, state_digest: [0; 32] });
    }
}
