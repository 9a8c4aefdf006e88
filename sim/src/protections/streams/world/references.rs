//! Delegation references on their way: tables of both ends of each connection, frames that refer to them, and the answers
//! that travel back.
//!
//! Promise: references are resolved when a frame arrives, before it waits in its lane; one that misses drops its frame, which
//! is told once and gives its credit back. A table ends with its connection.

use super::prelude::*;
use super::traffic::Answers;
use groundhog_engine::streams::payload::LINK_FRAME_MARKER;
use groundhog_engine::streams::references::{Answer, FrameError, ReceivedReferences, Slot};
use smallvec::smallvec;

/// What a receiver keeps of one connection.
#[derive(Debug)]
pub(super) struct Received {
    generation: LinkGeneration,
    table: ReceivedReferences,
    /// Frames whose reference missed: only a receiver with an injected bug keeps them.
    held: Vec<(Frame, bool)>,
}

impl World {
    /// The frame that carries a payload on a connection, with references where its sender may refer.
    pub(super) fn framed(
        &mut self,
        direction: Direction,
        message: Option<MessageId>,
        payload: Bytes,
    ) -> Bytes {
        let now = self.monotonic_now(direction.from);
        let sending = self.streams_mut().sending.get_mut(&direction);
        let Some(table) = sending.and_then(|sending| sending.references.as_mut()) else { return payload };
        let Ok(decoded) = Payload::decode(payload.clone()) else { return payload };
        let before = table.counters().referenced;
        let frame = table.frame(&decoded, now);
        let references = u8::try_from(table.counters().referenced - before).expect("two at most");
        let entries = table.entries() as u64;
        self.sample(buffer_gauges::REFERENCES_SENT, direction.from, entries);
        if self.has(Bug::MissedFrameHeld) {
            let delegations = [decoded.seal.delegation, decoded.transaction.seal.delegation];
            self.streams_mut().announced.extend(delegations);
        }
        if references > 0 {
            let event = LinkEvent::Referenced { message, to: direction.to, references };
            self.record_link(direction.from, event);
        }
        frame
    }

    /// A frame that has arrived, with its delegations in place; `None` where a reference missed.
    pub(super) fn resolved(&mut self, mut frame: Frame, duplicate: bool) -> Option<Frame> {
        if !self.is_by_reference(&frame.sent.bytes) || self.has(Bug::ReferencesResolvedAtDequeue) {
            return Some(frame);
        }
        let (inbound, path) = (Inbound::of(&frame, duplicate), frame.return_path());
        match self.resolve(&inbound, &path) {
            Some(bytes) => {
                frame.sent.bytes = bytes;
                return Some(frame);
            }
            None if self.has(Bug::MissedFrameHeld) => {
                self.received_of(&path)?.held.push((frame, duplicate));
            }
            None => self.miss(path.receiving_end, &inbound),
        }
        None
    }

    /// The same where a receiver with an injected bug looks only when the frame leaves its lane's queue.
    pub(super) fn resolved_late(&mut self, mut inbound: Box<Inbound>) -> Option<Box<Inbound>> {
        if !self.is_by_reference(&inbound.payload) || !self.has(Bug::ReferencesResolvedAtDequeue) {
            return Some(inbound);
        }
        let Some(path) = inbound.path else { return Some(inbound) };
        let Some(bytes) = self.resolve(&inbound, &path) else {
            self.miss(path.receiving_end, &inbound);
            return None;
        };
        inbound.payload = bytes;
        Some(inbound)
    }

    fn is_by_reference(&self, bytes: &Bytes) -> bool {
        self.streams().plan.config.links.references.is_some() && bytes.starts_with(LINK_FRAME_MARKER)
    }

    fn has(&self, bug: Bug) -> bool {
        self.streams().bugs.has(bug)
    }

    /// What the receiver keeps of the connection that a frame came by; `None` where a later one has begun.
    fn received_of(&mut self, path: &ReturnPath) -> Option<&mut Received> {
        let Kept { plan, bugs, .. } = self.streams();
        let (most, bugs) = (plan.config.links.references?.received as usize, *bugs);
        let generation = path.generation;
        let fresh = || Received { generation, table: ReceivedReferences::new(most, bugs), held: Vec::new() };
        let tables = &mut self.of_life(path.receiving_end).references;
        let kept = tables.entry(path.origin_end).or_insert_with(fresh);
        if kept.generation < generation {
            *kept = fresh();
        }
        (kept.generation == generation).then_some(kept)
    }

    /// The payload of a frame, with the answers to its delegations on their way; `None` where a reference missed. What is
    /// none of a frame stays as it is, for whoever decodes it.
    fn resolve(&mut self, inbound: &Inbound, path: &ReturnPath) -> Option<Bytes> {
        let now = self.monotonic_now(path.receiving_end);
        let kept = self.received_of(path)?;
        let before = kept.table.counters().resolved;
        let (payload, answers) = kept.table.receive(inbound.payload.clone(), now);
        let references = u8::try_from(kept.table.counters().resolved - before).expect("two at most");
        let entries = kept.table.entries() as u64;
        self.sample(buffer_gauges::REFERENCES_RECEIVED, path.receiving_end, entries);
        self.answer(path, answers);
        match payload {
            Ok(payload) => {
                if references > 0 {
                    let event = LinkEvent::Resolved { frame: inbound.frame, references };
                    self.record_link(path.receiving_end, event);
                }
                Some(payload.encoded().clone())
            }
            Err(FrameError::Undecodable(_)) => Some(inbound.payload.clone()),
            Err(FrameError::ReferenceMiss { miss, .. }) => {
                if self.has(Bug::MissedFrameHeld) {
                    self.answer(path, smallvec![Answer::Disclaimed { digest: miss.digest }]);
                }
                None
            }
        }
    }

    fn answer(&mut self, path: &ReturnPath, answers: Answers) {
        let peer = path.origin_end;
        for answer in &answers {
            let known = matches!(answer, Answer::Known { .. });
            self.record_link(path.receiving_end, LinkEvent::Told { peer, known });
        }
        if !answers.is_empty() {
            self.signal(path, Notice::Answered(answers));
        }
    }

    /// The answers to a frame's delegations have come back to its sender.
    pub(super) fn told(&mut self, direction: Direction, generation: LinkGeneration, answers: Answers) {
        let now = self.monotonic_now(direction.from);
        let lanes = self.lanes(direction, generation);
        if let Some(table) = lanes.and_then(|lanes| lanes.references.as_mut()) {
            answers.iter().for_each(|answer| table.answered(answer, now));
        }
        if self.has(Bug::MissedFrameHeld) {
            self.release_held(direction.to, direction.from);
        }
    }

    fn miss(&mut self, node: NodeId, inbound: &Inbound) {
        let Inbound { frame, message, duplicate, .. } = *inbound;
        // Of a frame that is delivered twice the first delivery is the frame.
        if !duplicate {
            self.record(&Event::FrameLost { frame, message, cause: LossCause::REFERENCE_MISS });
        }
        self.finish_inbound(node, inbound);
    }

    /// The delegations that a receiver with an injected bug asked for have come: it delivers what it holds.
    fn release_held(&mut self, node: NodeId, peer: NodeId) {
        let held = self.of_life(node).references.get_mut(&peer).map(|kept| std::mem::take(&mut kept.held));
        for (mut frame, duplicate) in held.into_iter().flatten() {
            let mut table = ReceivedReferences::new(usize::MAX, Bugs::NONE);
            let now = self.monotonic_now(node);
            for delegation in &self.streams_mut().announced {
                let slot = Slot::Inline { delegation: *delegation, stamp: now };
                table.resolve(&slot, now).expect("what comes inline never misses");
            }
            if let Ok(payload) = table.receive(frame.sent.bytes.clone(), now).0 {
                frame.sent.bytes = payload.encoded().clone();
                self.hand_on(frame, duplicate);
            }
        }
    }

    /// Tells what a node's transport or application did, in its present life.
    pub(super) fn record_link(&mut self, node: NodeId, event: LinkEvent) {
        let life = self.nodes[node.index()].life;
        self.see(&Seen::Link { node, life, event });
    }
}
