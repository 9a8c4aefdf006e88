//! Predicts what a node must do with a received frame, and checks each step that its engine reports.
//!
//! [`Oracle::predict_frame`] returns the first [`Expected`] step. Each check consumes that prediction and
//! replaces it with the next, until the engine releases the frame.

use super::wire::{CHUNK, CUSTOM, LOOKUPS, WirePayload, WireTransaction};
use super::{ADMITTED, Auditor, Defects, Facts, Oracle, UNDECODABLE, expected_defect, unmet_requirements};
use bytes::Bytes;
use groundhog_engine::streams::chunks::Reassembled;
use groundhog_engine::streams::node::{ReceiveError, Route, Step};
use groundhog_engine::units::WallMs;

// Verdicts, as they appear in violation messages.
const FORWARDED: &str = "forwarded";
const REASSEMBLED: &str = "passed to reassembly";
const RELEASED: &str = "released";

/// What the engine must do next with a frame.
#[derive(Debug, Default)]
pub enum Expected {
    /// Reject it for one of these defects.
    Reject(Defects),
    /// Relay this encoded transaction.
    Forward(Bytes),
    /// Pass the chunk in this envelope to reassembly. The route applies to the complete message.
    Reassemble(Box<WireTransaction>, Route),
    /// Submit it for admission with these facts, such as its origin, sequence and digest.
    Admit(Facts),
    /// Nothing: its processing is complete.
    #[default]
    Release,
}

impl Oracle {
    /// Predicts the first step for a frame whose processing starts at `now`.
    pub fn predict_frame(&mut self, bytes: &Bytes, route: Route, now: WallMs) -> Expected {
        let Some((payload, encoded)) = WirePayload::decode(bytes) else {
            return Expected::Reject(vec![UNDECODABLE]);
        };
        let mut defects = self.payload_defects(&payload, now.0);
        let transaction = payload.transaction;
        let route = self.effective_route(&transaction, route);
        if route == Route::Hold && ![CUSTOM, CHUNK].contains(&transaction.kind()) {
            defects.push("not-mail");
        }
        let ends_here = self.ends_here(&transaction, route);
        if !ends_here && route != Route::Forward {
            defects.push("other-destination");
        }
        if !defects.is_empty() {
            Expected::Reject(defects)
        } else if !ends_here {
            Expected::Forward(encoded)
        } else if transaction.kind() == CHUNK {
            Expected::Reassemble(Box::new(transaction), route)
        } else {
            Expected::Admit(self.facts(&transaction, now.0))
        }
    }

    /// A node never holds a transaction that is signed for itself.
    fn effective_route(&self, transaction: &WireTransaction, route: Route) -> Route {
        if route == Route::Hold && transaction.destination == self.account { Route::Local } else { route }
    }

    /// Whether this node is the last one on a transaction's way. Mail ends at its holder, a lookup ends
    /// wherever the transport delivers it locally, and any other transaction ends at its destination.
    fn ends_here(&mut self, transaction: &WireTransaction, route: Route) -> bool {
        if route == Route::Hold {
            return true;
        }
        let is_lookup = LOOKUPS.contains(&transaction.kind()) || self.is_split_by_relay(transaction);
        if is_lookup { route == Route::Local } else { transaction.destination == self.account }
    }

    /// Whether this is a chunk of a lookup that a relay has split. A relay addresses such chunks to itself.
    fn is_split_by_relay(&mut self, transaction: &WireTransaction) -> bool {
        transaction.kind() == CHUNK
            && self.delegator(&transaction.seal.delegation) == Some(transaction.destination)
    }

    /// Predicts the next step for the complete message `bytes`, whose last chunk came in `envelope`.
    fn predict_reassembled(
        &mut self,
        bytes: &Bytes,
        envelope: &WireTransaction,
        route: Route,
        now: WallMs,
    ) -> Expected {
        let Some((payload, encoded)) = WirePayload::decode(bytes) else {
            return Expected::Reject(vec![UNDECODABLE]);
        };
        let transaction = &payload.transaction;
        let is_relayed_lookup = LOOKUPS.contains(&transaction.kind()) && self.is_split_by_relay(envelope);
        let is_mail = self.effective_route(transaction, route) == Route::Hold;
        // Each pair is a requirement, and the defect if it is not met.
        let mut defects = unmet_requirements([
            (transaction.kind() != CHUNK, "nested-chunk"),
            (transaction.envelope_fields() == envelope.envelope_fields(), "other-transaction"),
            (!is_mail || transaction.kind() == CUSTOM, "not-mail"),
            (transaction.destination == self.account || is_mail || is_relayed_lookup, "other-destination"),
        ]);
        defects.extend(self.payload_defects(&payload, now.0));
        if !defects.is_empty() {
            Expected::Reject(defects)
        } else if route == Route::Forward && LOOKUPS.contains(&transaction.kind()) {
            Expected::Forward(encoded)
        } else {
            Expected::Admit(self.facts(transaction, now.0))
        }
    }

    /// Checks a step that the engine reports, and predicts the next one.
    pub fn check_step(&mut self, expected: &mut Expected, step: &Step<'_>, auditor: &Auditor) {
        match *step {
            // A malformed chunk counts as having reached reassembly. `links/framing` checks that verdict.
            Step::Rejected(ReceiveError::Envelope(_)) => _ = expected.check_and_take(REASSEMBLED, auditor),
            Step::Rejected(error) => _ = expected.check_and_take(error.id(), auditor),
            Step::Admitting { message, .. } => {
                if let Expected::Admit(facts) = expected.check_and_take(ADMITTED, auditor) {
                    facts.check(message, auditor);
                }
            }
            Step::Chunk { result, now, envelope: reported, .. } => {
                let Expected::Reassemble(envelope, route) = expected.check_and_take(REASSEMBLED, auditor)
                else {
                    return;
                };
                let origin = self.delegator(&envelope.seal.delegation);
                let reported_fields =
                    (reported.id.0, reported.sequence.0, reported.issued.0, reported.lifetime_ms);
                auditor.compare("a chunk's origin", Some(reported.origin), origin);
                auditor.compare("a chunk's envelope", reported_fields, envelope.envelope_fields());
                *expected = match result {
                    Ok(Reassembled::Complete(bytes)) => {
                        self.predict_reassembled(bytes, &envelope, route, now)
                    }
                    Ok(_) => Expected::Release,
                    Err(rejected) => Expected::Reject(vec![rejected.id()]),
                };
            }
            _ => {}
        }
    }

    /// Checks that a relay passes on the same transaction, signed by itself as the new hop, and that it
    /// splits exactly the lookups that exceed `chunk_bytes`.
    pub fn check_forwarded(
        &mut self,
        expected: &mut Expected,
        frames: &[Bytes],
        chunk_bytes: Option<usize>,
        auditor: &Auditor,
    ) {
        let Expected::Forward(received) = expected.check_and_take(FORWARDED, auditor) else { return };
        let sent_bytes = match frames {
            [frame] => frame.clone(),
            chunks => join_chunks(chunks),
        };
        let sent = WirePayload::decode(&sent_bytes);
        let is_lookup =
            sent.as_ref().is_some_and(|(payload, _)| LOOKUPS.contains(&payload.transaction.kind()));
        let expected_frames = match chunk_bytes {
            Some(chunk_bytes) if is_lookup => sent_bytes.len().div_ceil(chunk_bytes),
            _ => 1,
        };
        auditor.compare("the number of frames of a forwarded message", frames.len(), expected_frames);
        let is_unchanged = sent.as_ref().is_some_and(|(_, encoded)| *encoded == received);
        auditor.require(is_unchanged, "forwarding changed a transaction");
        let hop = sent.and_then(|(payload, _)| self.delegator(&payload.hop.delegation));
        auditor.compare("the hop that signed a forwarded frame", hop, Some(self.account));
    }
}

/// Concatenates the data of chunk envelopes, skipping any that do not decode.
fn join_chunks(frames: &[Bytes]) -> Bytes {
    let data = |frame| {
        let (payload, _) = WirePayload::decode(frame)?;
        payload.transaction.chunk_data()
    };
    frames.iter().filter_map(data).collect::<Vec<_>>().concat().into()
}

impl Expected {
    /// Checks that the engine does not drop a frame silently.
    pub fn check_released(mut self, auditor: &Auditor) {
        if !matches!(self, Self::Release) {
            self.check_and_take(RELEASED, auditor);
        }
    }

    /// Compares the engine's verdict with the prediction. Returns the prediction, and leaves `Release` in its
    /// place.
    fn check_and_take(&mut self, verdict: &'static str, auditor: &Auditor) -> Self {
        let expected = match self {
            Self::Reject(defects) => expected_defect(defects, verdict),
            Self::Forward(_) => FORWARDED,
            Self::Reassemble(..) => REASSEMBLED,
            Self::Admit(_) => ADMITTED,
            Self::Release => RELEASED,
        };
        auditor.compare("the verdict on a frame", verdict, expected);
        std::mem::take(self)
    }
}
