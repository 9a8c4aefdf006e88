//! Checks how the engine's receive pipeline treats each frame of a lane.

use super::{SimLane, TrackedFrame};
use crate::conformance::verification::frames::Expected;
use crate::world::prelude::*;
use futures_util::FutureExt;
use groundhog_engine::streams::chunks::Reassembled;
use groundhog_engine::streams::node::{ReceiveError, Step};
use groundhog_engine::streams::{AdmitError, Arrival, Introducer};
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::sync::{MutexGuard, PoisonError};

/// A lane reassembles nothing while its unreleased frames have completed this many bytes of messages, not
/// counting the longest.
const MAX_REASSEMBLED_BYTES: usize = 4 << 20;

impl SimLane<'_> {
    pub(super) fn reassembled_lengths(&self) -> MutexGuard<'_, BTreeMap<u64, usize>> {
        self.reassembled_lengths.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Checks one step that the engine reports for a frame.
    pub(super) fn check_step(&self, frame: &mut TrackedFrame, step: &Step<'_>) {
        let process = self.process;
        // The step must agree with the form in which the sender built the frame.
        if let Some(form) = frame.inbound.tag.form {
            form.check(step, &process.framing_auditor);
        }
        // There is a prediction only if the run checks `streams/verification`.
        if let Some(expected) = &mut frame.expected {
            process.oracle().check_step(expected, step, &process.verification_auditor);
        }
        self.check_pipeline(&frame.inbound, step);
        if let Step::Admitting { message, introducer, .. } = *step
            && message.transaction().destination != process.config.account
        {
            self.check_misaddressed_admission(message, introducer);
        }
        if let Step::Chunk { result, .. } = *step {
            let mut lengths = self.reassembled_lengths();
            let longest = lengths.values().copied().max().unwrap_or(0);
            let has_room = lengths.values().sum::<usize>() < MAX_REASSEMBLED_BYTES + longest;
            if let Ok(Reassembled::Complete(message)) = result {
                lengths.insert(frame.position, message.len());
            }
            process
                .pipeline_auditor
                .require(has_room, "a lane took a chunk while it held too many long messages");
        }
        if matches!(step, Step::Answered { .. } | Step::TimedOut) {
            self.check_end_of_admission(frame, step);
        }
    }

    /// A lane admits mail and lookups that are signed for another node. `Streams::admit`, which an embedder may
    /// call instead, must refuse them at once.
    fn check_misaddressed_admission(&self, message: &Verified, introducer: Introducer) {
        let process = self.process;
        let Some(witness) = process.if_alive(|world| world.signer(process.node)) else { return };
        let arrival = Arrival { introducer, link: None, witness: &witness };
        let result = process.engine.streams().admit(message, arrival).now_or_never();
        let is_refused = matches!(result, Some(Err(AdmitError::NotDestination { .. })));
        process.verification_auditor.require(is_refused, "a transaction for another node was not refused");
    }

    /// Checks that admissions end in the order of their frames, and time out only at their deadline.
    fn check_end_of_admission(&self, frame: &TrackedFrame, step: &Step<'_>) {
        let process = self.process;
        let auditor = &process.pipeline_auditor;
        let previous = self.last_ended_position.swap(frame.position, Ordering::Relaxed);
        auditor.require(previous < frame.position, "a lane handled its messages out of order");
        if matches!(step, Step::TimedOut)
            && let Some(now) = process.if_alive(|world| world.monotonic_now(process.node))
        {
            let is_due = frame.deadline.get().is_some_and(|deadline| now >= *deadline);
            auditor.require(is_due, "a lane abandoned an admission whose timeout had not expired");
        }
    }

    /// Compares a released frame with the oracle's prediction. `forwarded` is what the engine relayed for it.
    pub(super) fn check_release(&self, mut expected: Expected, forwarded: Option<&[Bytes]>) {
        let auditor = &self.process.verification_auditor;
        if let Some(forwarded) = forwarded {
            let chunk_bytes = self.process.plan.config.links.chunks.map(|chunks| chunks.chunk_bytes as usize);
            self.process.oracle().check_forwarded(&mut expected, forwarded, chunk_bytes, auditor);
        }
        expected.check_released(auditor);
    }

    /// Checks that an admission is charged to the right introducer, and that the engine asks for the next
    /// frame without waiting for the verdict, so that admissions can share a batch.
    fn check_pipeline(&self, inbound: &Inbound, step: &Step<'_>) {
        let auditor = &self.process.pipeline_auditor;
        match *step {
            Step::Admitting { introducer, connected, .. } => {
                self.must_receive_before_verdict.store(true, Ordering::Relaxed);
                // The introducer, and whether the frame's connection is still open.
                let expected = match inbound.path {
                    // Mail that is handed to its holder uses no connection, so it has no slot.
                    None if inbound.is_mail => (Introducer::Slotless, false),
                    Some(path) if !inbound.tag.out_of_band => {
                        // The generation tells apart successive connections to the same peer.
                        let (slot, is_open) = self.process.connection_state(self.peer, path.generation);
                        (Introducer::Slot(slot), is_open)
                    }
                    // Anything else is out-of-band signalling, which is charged to the node's own share.
                    _ => (Introducer::Own, false),
                };
                auditor.compare("the source of a frame", (introducer, connected), expected);
            }
            Step::Answered { .. } => {
                // `SimLane::receive` clears this flag when the engine asks for the next frame. If it is still
                // set, the engine has waited for the verdict instead.
                let has_waited = self.must_receive_before_verdict.load(Ordering::Relaxed);
                auditor.require(!has_waited, "a lane waited for a verdict before it took its next frame");
            }
            _ => {}
        }
    }

    /// Checks that the previous rejected frame was released. Also checks that a frame is rejected as
    /// misaddressed (signed for another node) only if its routing header names this node. A frame that is
    /// routed elsewhere must be relayed instead.
    pub(super) fn check_rejection(&self, inbound: &Inbound, error: &ReceiveError) {
        let framing = &self.process.framing_auditor;
        // `SimLane::release` clears this flag.
        let is_previous_released = !self.has_unreleased_rejection.swap(true, Ordering::Relaxed);
        framing.require(
            is_previous_released,
            "a lane took its next frame before it had released a rejected one",
        );
        if matches!(error, ReceiveError::OtherDestination(_)) {
            let routed_to = inbound.tag.name.destination;
            framing.compare(
                "the routing header of a frame rejected as misaddressed",
                routed_to,
                self.process.node,
            );
        }
    }
}
