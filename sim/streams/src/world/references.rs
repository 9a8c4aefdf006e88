//! Delegation references in the simulated transport.
//!
//! This module passes frames through the engine's reference tables at both ends of a connection, and carries
//! the answers back.
//!
//! `duplicate` marks the second delivery of a frame that the network has duplicated.

use super::prelude::*;
use super::signals::Answers;
use crate::conformance::references::ResolverModel;
use crate::event::loss;
use groundhog_engine::streams::references::{Answer, Resolution, Resolver};

/// A frame that the resolver holds back after a miss instead of dropping it. Only an injected bug does that.
struct HeldFrame {
    frame: Frame,
    duplicate: bool,
}

/// A node's receiving tables and their reference model.
pub(super) struct FrameResolver {
    /// One table per peer.
    tables: Resolver<NodeId, HeldFrame>,
    model: ResolverModel,
}

impl StreamsWorld<'_> {
    /// Encodes a payload for a connection, replacing the delegations that the receiver knows with references.
    pub(super) fn encode_frame(
        &mut self,
        direction: Direction,
        message: Option<MessageId>,
        payload: Bytes,
    ) -> Bytes {
        let now = self.monotonic_now(direction.from);
        let sending = self.streams_mut().sending.get_mut(&direction);
        let Some(table) = sending.and_then(|sending| sending.references.as_mut()) else { return payload };
        let Ok(decoded) = Payload::decode(payload.clone()) else { return payload };
        // The growth of the table's counter is the number of references in this frame. There are at most two:
        // one for the origin's delegation, and one for that of the node that sends the frame.
        let referenced_before = table.counters().referenced;
        let frame = table.frame(&decoded, now);
        let references = u8::try_from(table.counters().referenced - referenced_before)
            .expect("a frame has two delegations");
        let entries = table.entries() as u64;
        self.sample(buffer_gauges::REFERENCES_SENT, direction.from, entries);
        // Only a receiver with this bug asks for a delegation again, so other runs need not store them.
        if self.streams().bugs.has(Bug::MissedFrameHeld) {
            let delegations = [decoded.seal.delegation, decoded.transaction.seal.delegation];
            self.streams_mut().sent_delegations.extend(delegations);
        }
        if references > 0 {
            let event = LinkEvent::Referenced { message, to: direction.to, references };
            self.record_link(direction.from, event);
        }
        frame
    }

    /// Resolves the references of an arriving frame. Returns `None` if one missed.
    pub(super) fn resolve_on_arrival(&mut self, mut frame: Frame, duplicate: bool) -> Option<Frame> {
        let path = frame.return_path();
        let now = self.monotonic_now(path.receiving_end);
        let Some(resolver) = self.resolver(path.receiving_end) else { return Some(frame) };
        // The resolver calls this only if an injected bug makes it hold the frame.
        let to_held = || HeldFrame { frame: frame.clone(), duplicate };
        let generation = path.generation.0.into();
        let resolution =
            resolver.tables.on_arrival(path.origin_end, generation, &frame.sent.bytes, now, to_held);
        resolver.model.check(path.origin_end, generation, &frame.sent.bytes, now, &resolution);
        frame.sent.bytes =
            self.apply_resolution(resolution, &Inbound::from_frame(&frame, duplicate), &path)?;
        Some(frame)
    }

    /// Passes a frame to the resolver when it leaves its lane. The frame was resolved on arrival and so is
    /// returned unchanged, unless an injected bug has postponed resolution until now.
    pub(super) fn resolve_on_dequeue(&mut self, mut inbound: Box<Inbound>) -> Option<Box<Inbound>> {
        let Some(path) = inbound.path else { return Some(inbound) };
        let now = self.monotonic_now(path.receiving_end);
        let Some(resolver) = self.resolver(path.receiving_end) else { return Some(inbound) };
        let resolution =
            resolver.tables.on_dequeue(path.origin_end, path.generation.0.into(), &inbound.payload, now);
        inbound.payload = self.apply_resolution(resolution, &inbound, &path)?;
        Some(inbound)
    }

    /// The node's receiving tables, created on first use. Returns `None` if the plan does not use references.
    fn resolver(&mut self, node: NodeId) -> Option<&mut FrameResolver> {
        let capacity = self.streams().plan.config.links.references?.received as usize;
        let RunState { nodes, bugs, audit, .. } = self.streams_mut();
        Some(nodes[node.index()].volatile.references.get_or_insert_with(|| FrameResolver {
            tables: Resolver::new(capacity, *bugs),
            model: ResolverModel::new(capacity, audit.auditor(Component::References, node)),
        }))
    }

    /// Disconnects every peer from each node's resolver, at the end of the run. The model reports a mismatch
    /// if a table remains.
    pub(super) fn check_for_leaked_reference_tables(&mut self) {
        for node in &mut self.streams_mut().nodes {
            if let Some(FrameResolver { mut tables, model }) = node.volatile.references.take() {
                model.disconnect_all(&mut tables);
            }
        }
    }

    /// Sends a resolution's answers, records its events and returns its payload. Returns `None` if a
    /// reference missed.
    fn apply_resolution(
        &mut self,
        resolution: Resolution,
        inbound: &Inbound,
        path: &ReturnPath,
    ) -> Option<Bytes> {
        let Resolution { payload, answers, references, entries, request, is_held, .. } = resolution;
        let Inbound { frame, message, duplicate, .. } = *inbound;
        let node = path.receiving_end;
        if let Some(entries) = entries {
            self.sample(buffer_gauges::REFERENCES_RECEIVED, node, entries as u64);
        }
        self.send_answers(path, answers);
        // Only an injected bug requests a missing delegation. The request travels like an answer.
        if let Some(request) = request {
            self.send_answers(path, SmallVec::from([request]));
        }
        if references > 0 {
            self.record_link(node, LinkEvent::Resolved { frame, references });
        }
        let is_dropped = payload.is_none() && !is_held;
        if is_dropped {
            // Delivery accounting follows only the first delivery of a duplicated frame.
            if !duplicate {
                // The delegation was evicted while the frame was in flight.
                self.trace(message, |causes, trail| causes.delay(trail));
                self.record(&Event::FrameLost { frame, message, cause: loss::REFERENCE_MISS });
            }
            // Return the frame's flow-control credit.
            self.finish_inbound(node, inbound);
        }
        payload
    }

    /// Sends a receiver's answers back to the frame's sender. Records a `Told` event for each, in which
    /// `known` is whether the receiver has cached the delegation.
    fn send_answers(&mut self, path: &ReturnPath, answers: Answers) {
        for answer in &answers {
            let known = matches!(answer, Answer::Known { .. });
            self.record_link(path.receiving_end, LinkEvent::Told { peer: path.origin_end, known });
        }
        if !answers.is_empty() {
            self.signal(path, Notice::Answered(answers));
        }
    }

    /// Applies a receiver's answers to the sender's table.
    pub(super) fn receive_answers(
        &mut self,
        direction: Direction,
        generation: LinkGeneration,
        answers: Answers,
    ) {
        let now = self.monotonic_now(direction.from);
        if let Some(table) =
            self.sending_side(direction, generation).and_then(|sending| sending.references.as_mut())
        {
            for answer in &answers {
                table.answered(answer, now);
            }
        }
        self.resend_delegations(direction);
    }

    /// Gives a receiver the delegations that its held frames wait for. Only an injected bug holds frames.
    fn resend_delegations(&mut self, direction: Direction) {
        let now = self.monotonic_now(direction.to);
        let RunState { nodes, sent_delegations, .. } = self.streams_mut();
        let Some(resolver) = &mut nodes[direction.to.index()].volatile.references else { return };
        let resolved = resolver.tables.release_held(direction.from, sent_delegations.iter(), now);
        for (payload, HeldFrame { mut frame, duplicate }) in resolved {
            frame.sent.bytes = payload;
            // Deliver the frame late, which a correct receiver never does.
            self.hand_on(frame, duplicate);
        }
    }

    /// Records an event of a node's transport or application.
    pub(super) fn record_link(&mut self, node: NodeId, event: LinkEvent) {
        let life = self.life(node);
        self.record_observed(&Observed::Link { node, life, event });
    }
}
