//! What the model can read about a node while it checks an event: its clocks, its disk and its current call.

use super::Mismatch;
use super::names::RecordNames;
use crate::guard::Config;
use crate::guard::calls::{Call, Step};
use crate::guard::invariants::records::GuardRecord;
use groundhog_core::invariants::View;
use groundhog_core::ledger::subject::ViolationSubject;
use groundhog_core::units::{NodeId, SimTime};
use groundhog_core::world::liveness::stored_state_subject;
use groundhog_engine::RecordName;

/// The inputs of one node at the time of an event.
pub(super) struct Context<'a> {
    pub node: NodeId,
    pub at: SimTime,
    pub view: &'a dyn View,
    pub config: &'a Config,
    pub names: &'a RecordNames,
}

impl Context<'_> {
    pub fn wall_ms(&self) -> u64 {
        self.view.wall_clock(self.node, self.at).map_or(0, |now| now.0)
    }

    /// The earliest time that the guard may believe, if it trusts the lowest reading of its clock.
    pub fn earliest_ms(&self) -> u64 {
        let clocks = self.view.clock_span(self.node, SimTime(0), self.at);
        self.wall_ms().saturating_sub(clocks.most_gained_ms(self.at.0))
    }

    pub fn monotonic_ns(&self) -> u64 {
        self.view.monotonic_clock(self.node, self.at).map_or(0, |now| now.0)
    }

    /// The record with this name as the subject of a mismatch, or the whole store if no known record is
    /// concerned.
    pub fn subject(&self, name: Option<RecordName>) -> ViolationSubject {
        let peer = self.names.peers.values().find(|known| Some(known.record) == name);
        let record = match peer {
            Some(known) => GuardRecord::of_peer(self.node, known.account, known.record),
            None if name == Some(self.names.lease) => GuardRecord::lease(self.node),
            None => return stored_state_subject(self.view, self.node),
        };
        record.subject(self.view, SimTime(0))
    }

    /// The subject of a mismatch in this step of a call to the guard.
    pub fn subject_of_step(&self, step: &Step) -> ViolationSubject {
        match step {
            Step::Decided(call, _) => match call.provenance.message {
                Some(message) => ViolationSubject::message(self.node, message),
                None => self.subject(None),
            },
            Step::Issuing { .. } | Step::Issued { .. } => self.subject(Some(self.names.lease)),
            Step::CleanedUp | Step::StandingRead { .. } => self.subject(None),
        }
    }

    /// The message that the node's guard is working on.
    pub fn current_call(&self) -> Result<Call, Mismatch> {
        let call = Call::current(self.view, self.node);
        call.ok_or_else(|| "reported a verdict without having received a message".to_owned())
    }
}
