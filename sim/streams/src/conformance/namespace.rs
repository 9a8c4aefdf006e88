//! A model of the engine's reference namespace, for the invariant `streams/namespace-window`.
//!
//! The model predicts the header of each payload that the namespace sends, and whether it accepts ("acts on")
//! or refuses each payload that it receives.

use super::Auditor;
use bytes::{Buf, Bytes};
use groundhog_core::sorted::{SortedMap, SortedSet};
use groundhog_engine::identity::Did;
use groundhog_engine::streams::link_local::{Epoch, NotActed};

/// The simulated namespace's name, which is also the name of its directory. It selects no behaviour.
pub const NAME: &str = "onion";
/// The kind of an application message, followed by the length and name of the simulated namespace.
const PREFIX: &[u8] = b"\x0c\x05onion";
/// The size of each origin's replay window. A payload this far or further below the highest accepted number
/// is refused.
const WINDOW_SIZE: u64 = 64;
/// The maximum number of origins that a receiver tracks in one epoch.
pub(super) const MAX_ORIGINS: usize = 1_024;

/// The fields of a namespace payload.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct NamespacePayload<'a> {
    /// Identifies the boot of the receiver that the payload is addressed to.
    pub epoch: Epoch,
    /// Identifies the boot of the sender. Later boots have higher values.
    pub incarnation: u64,
    /// Counts the payloads of that incarnation, from 0.
    pub number: u64,
    pub content: &'a [u8],
}

impl<'a> NamespacePayload<'a> {
    pub fn encode(&self) -> Vec<u8> {
        [PREFIX, &self.epoch.0, &self.incarnation.to_be_bytes(), &self.number.to_be_bytes(), self.content]
            .concat()
    }

    fn decode(data: &'a [u8]) -> Option<Self> {
        let mut rest = data.strip_prefix(PREFIX)?;
        Some(Self {
            epoch: Epoch(rest.try_get_u128().ok()?.to_be_bytes()),
            incarnation: rest.try_get_u64().ok()?,
            number: rest.try_get_u64().ok()?,
            content: rest,
        })
    }
}

/// The sending and receiving sides of the namespace in one incarnation.
#[derive(Debug)]
pub struct NamespaceModel {
    /// Reports a violation if a value of the engine differs from the model's.
    auditor: Auditor,
    /// The epoch that received payloads must name.
    epoch: Epoch,
    /// The incarnation that sent payloads must carry.
    incarnation: u64,
    /// The number of payloads sent so far.
    sent: u64,
    /// For each origin, the [`WINDOW_SIZE`] highest `(incarnation, number)` pairs that were acted on.
    acted: SortedMap<Did, SortedSet<(u64, u64)>>,
}

impl NamespaceModel {
    pub const fn new(epoch: Epoch, incarnation: u64, auditor: Auditor) -> Self {
        Self { auditor, epoch, incarnation, sent: 0, acted: SortedMap::new() }
    }

    /// Checks the `data` that the engine built for the next payload, which is addressed to the receiver's
    /// `epoch`.
    pub fn check_sent(&mut self, epoch: Epoch, content: &[u8], data: &[u8]) {
        let expected = NamespacePayload { epoch, incarnation: self.incarnation, number: self.sent, content };
        self.sent += 1;
        let is_correct = NamespacePayload::decode(data) == Some(expected);
        self.auditor.require(is_correct, "a payload was sent with the wrong header or content");
    }

    /// Checks the `result` that the engine returned for a received payload.
    pub fn check_received(&mut self, origin: Did, data: &[u8], result: &Result<Bytes, NotActed>) {
        let actual = result.as_ref().map(Bytes::len).map_err(NotActed::id);
        let expected = self.receive(origin, data);
        self.auditor.compare("a received payload's length or refusal", actual, expected);
    }

    /// Updates the model, and returns the expected content length or the id of the expected refusal.
    fn receive(&mut self, origin: Did, data: &[u8]) -> Result<usize, &'static str> {
        let NamespacePayload { epoch, incarnation, number, content } =
            NamespacePayload::decode(data).ok_or("malformed-payload")?;
        if epoch != self.epoch {
            return Err("other-epoch");
        }
        if self.acted.len() >= MAX_ORIGINS && !self.acted.contains_key(&origin) {
            return Err("too-many-origins");
        }
        let acted = self.acted.entry(origin).or_default();
        // The pairs are ordered, so the last is the highest number of the latest incarnation.
        let (latest_incarnation, highest_number) = acted.last().copied().unwrap_or_default();
        if incarnation < latest_incarnation {
            // The sender has restarted since it sent this payload.
            return Err("earlier-life");
        }
        if incarnation == latest_incarnation && highest_number.saturating_sub(number) >= WINDOW_SIZE {
            return Err("payload-too-old");
        }
        if !acted.insert((incarnation, number)) {
            return Err("already-acted");
        }
        if acted.len() as u64 > WINDOW_SIZE {
            acted.pop_first();
        }
        Ok(content.len())
    }
}

#[cfg(test)]
mod tests {
    use super::super::audit::{Component, violated_by};
    use super::*;

    /// Returns the violated invariants if an engine accepts payloads with these numbers from one origin.
    fn act_on(numbers: &[u64]) -> Vec<&'static str> {
        violated_by(Component::Namespace, |auditor| {
            let epoch = Epoch([1; 16]);
            let mut model = NamespaceModel::new(epoch, 1, auditor);
            for &number in numbers {
                let data = NamespacePayload { epoch, incarnation: 1, number, content: b"" }.encode();
                model.check_received(Did([2; 20]), &data, &Ok(Bytes::new()));
            }
        })
    }

    #[test]
    fn acting_twice_or_below_the_window_is_a_violation() {
        // After number 64, the window holds 1 to 64.
        assert!(act_on(&[64, 1]).is_empty());
        assert_eq!(act_on(&[64, 0]), ["streams/namespace-window"]);
        assert_eq!(act_on(&[64, 1, 1]), ["streams/namespace-window"]);
    }
}
