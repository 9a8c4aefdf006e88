//! `streams/namespace-window`: which payloads the reference namespace acts on.

use super::Auditor;
use bytes::{Buf, Bytes};
use groundhog_engine::identity::Did;
use groundhog_engine::streams::link_local::{Epoch, NotActed};
use std::collections::{BTreeMap, BTreeSet};

/// The kind of an application message, followed by the length and name of the simulated namespace.
const PREFIX: &[u8] = b"\x0c\x05onion";
const WINDOW_NUMBERS: u64 = 64;
const MAX_ORIGINS: usize = 1_024;

/// The fields of a namespace payload.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct NamespacePayload<'a> {
    pub epoch: Epoch,
    pub incarnation: u64,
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
    auditor: Auditor,
    epoch: Epoch,
    incarnation: u64,
    sent: u64,
    /// The highest incarnations and numbers that were acted on, by origin.
    acted: BTreeMap<Did, BTreeSet<(u64, u64)>>,
}

impl NamespaceModel {
    pub const fn new(epoch: Epoch, incarnation: u64, auditor: Auditor) -> Self {
        Self { auditor, epoch, incarnation, sent: 0, acted: BTreeMap::new() }
    }

    /// Checks the `data` that the engine built for the next payload.
    pub fn check_sent(&mut self, epoch: Epoch, content: &[u8], data: &[u8]) {
        let expected = NamespacePayload { epoch, incarnation: self.incarnation, number: self.sent, content };
        self.sent += 1;
        let is_correct = NamespacePayload::decode(data) == Some(expected);
        self.auditor.compare("correctness of a sent payload's header and content", is_correct, true);
    }

    pub fn check_received(&mut self, origin: Did, data: &[u8], result: &Result<Bytes, NotActed>) {
        let actual = result.as_ref().map(Bytes::len).map_err(NotActed::id);
        let expected = self.receive(origin, data);
        self.auditor.compare("a received payload's length or refusal", actual, expected);
    }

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
        let (newest, highest) = acted.last().copied().unwrap_or_default();
        if incarnation < newest {
            return Err("earlier-life");
        }
        if incarnation == newest && highest.saturating_sub(number) >= WINDOW_NUMBERS {
            return Err("payload-too-old");
        }
        if !acted.insert((incarnation, number)) {
            return Err("already-acted");
        }
        if acted.len() as u64 > WINDOW_NUMBERS {
            acted.pop_first();
        }
        Ok(content.len())
    }
}

#[cfg(test)]
mod tests {
    use super::super::audit::{Component, violated_by};
    use super::*;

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
        assert!(act_on(&[64, 1]).is_empty());
        assert_eq!(act_on(&[64, 0]), ["streams/namespace-window"]);
        assert_eq!(act_on(&[64, 1, 1]), ["streams/namespace-window"]);
    }
}
