//! What a program declares about itself, to enable the attacks that need its cooperation.

use super::WITHHELD;
use crate::untested::Topic;
use bytes::Bytes;

/// `forge(genuine, ahead)` builds a packet whose authentication is invalid, and whose sequence number is
/// higher than that of `genuine` by `ahead`, which may be 0.
pub type Forge = fn(&Bytes, u64) -> Bytes;

/// The result of [`Program::abilities`](super::Program::abilities). By default, nothing is declared.
///
/// ```
/// use groundhog_sim::program::Abilities;
///
/// let abilities = Abilities::new().retries().number_bits(32).expected_refusals(&["spent"]);
/// ```
#[derive(Clone, Debug, Default)]
#[must_use]
pub struct Abilities {
    pub(super) forge: Option<Forge>,
    pub(super) retries: bool,
    pub(super) number_bits: Option<u32>,
    /// Whether an external program takes several requests at once.
    pub(super) is_concurrent: bool,
    /// Whether it is an HTTP service, whose declarations are in its request file.
    #[doc(hidden)]
    pub is_service: bool,
    /// Whether an effect can follow its response, so that a refusal stands only if none has come.
    #[doc(hidden)]
    pub has_late_effects: bool,
    expected_refusals: Vec<&'static str>,
}

impl Abilities {
    /// Declares nothing.
    pub fn new() -> Self {
        Self::default()
    }

    /// The program authenticates its packets. Attackers send it the results of `forge` just before the
    /// genuine packets. Acting on one violates `program/authentic`, and the genuine packets must still be
    /// accepted.
    pub fn authenticates(self, forge: Forge) -> Self {
        Self { forge: Some(forge), ..self }
    }

    /// The application retries messages, even if they were accepted. The sender gets
    /// [`Work::Send`](super::Work::Send) again with the same [`Message::id`](super::Message::id), and the
    /// receiver must still act only once. See also [`Peer::reply`](super::Peer::reply).
    pub fn retries(self) -> Self {
        Self { retries: true, ..self }
    }

    #[doc(hidden)]
    pub fn concurrent(self) -> Self {
        Self { is_concurrent: true, ..self }
    }

    /// Packet numbers have this many bits. Senders are asked to [skip](super::Message::skip_to) to the
    /// numbers around each power of two, and may [withhold](super::Peer::withhold) messages once their
    /// numbers are used up.
    ///
    /// # Panics
    /// Unless `bits` is from 1 to 64.
    pub fn number_bits(self, bits: u32) -> Self {
        assert!((1..=u64::BITS).contains(&bits), "number_bits must be from 1 to 64, not {bits}");
        Self { number_bits: Some(bits), ..self }
    }

    /// The program is right to refuse new packets for these reasons. `program/accepted` and
    /// `recovery/delivers` count such refusals as skipped cases.
    pub fn expected_refusals(self, reasons: &[&'static str]) -> Self {
        Self { expected_refusals: reasons.to_vec(), ..self }
    }

    /// Whether the program may refuse new packets for this reason. A sender whose numbers have a limited
    /// width may also withhold messages, because it can run out of numbers.
    pub(super) fn expects_refusal(&self, reason: &str) -> bool {
        self.expected_refusals.contains(&reason) || (reason == WITHHELD && self.number_bits.is_some())
    }

    /// The topics that cannot be tested, because the program has not made the declaration that they need.
    pub(super) fn undeclared_topics(&self) -> impl Iterator<Item = Topic> {
        let topics = [
            (Topic::Forgeries, self.forge.is_some()),
            (Topic::Retries, self.retries),
            (Topic::NumberGaps, self.number_bits.is_some()),
        ];
        topics.into_iter().filter(|(_, is_declared)| !is_declared).map(|(topic, _)| topic)
    }

    pub(super) fn declares_anything(&self) -> bool {
        self.forge.is_some()
            || self.retries
            || self.number_bits.is_some()
            || !self.expected_refusals.is_empty()
    }
}
