//! Why messages are lost.

use groundhog_engine::host::observe::Encode;

/// Why a message was not dispatched. Conservation: sent = dispatched + lost, each loss with exactly one cause.
///
/// A protection adds causes of its own, with numbers of their own.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LossCause {
    number: u8,
    strength: u8,
    id: &'static str,
}

impl LossCause {
    /// A frame was lost on its link.
    pub const LINK_LOSS: Self = Self::new(0, 4, "link-loss");
    /// A frame met a partition.
    pub const PARTITION: Self = Self::new(1, 3, "partition");
    /// The sender died with the message in its hands.
    pub const SENDER_CRASH: Self = Self::new(2, 1, "sender-crash");
    /// The receiver, or the relay, died with the frame in flight or unhandled.
    pub const RECEIVER_CRASH: Self = Self::new(3, 10, "receiver-crash");
    /// Refused with a typed reason.
    pub const REFUSED: Self = Self::new(6, 8, "refused");
    /// There was no room for it in its lane or on its link.
    pub const LANE_FULL: Self = Self::new(10, 2, "lane-full");
    /// Its sender was not running, or not ready yet, when it was to send it.
    pub const NOT_READY: Self = Self::new(18, 1, "not-ready");
    /// The receiver or the next relay was down or still starting, so there was no connection to it.
    pub const RECEIVER_NOT_READY: Self = Self::new(19, 3, "receiver-not-ready");
    /// The connection was closed although both nodes were running.
    pub const CONNECTION_CLOSED: Self = Self::new(20, 3, "connection-closed");

    /// A cause by its number, which no other has.
    ///
    /// Of several causes that the copies of one message met, the one of the greatest `strength` counts: what happened to an
    /// admitted copy comes first, because every later copy of it is a replay; then what kept a copy from being admitted,
    /// because later copies may be stale for that reason; then what kept copies from arriving.
    pub const fn new(number: u8, strength: u8, id: &'static str) -> Self {
        Self { number, strength, id }
    }

    /// The name in reports.
    pub const fn id(self) -> &'static str {
        self.id
    }

    /// How strongly it explains a loss.
    pub const fn strength(self) -> u8 {
        self.strength
    }
}

impl Encode for LossCause {
    fn encode(&self, out: &mut Vec<u8>) {
        out.push(self.number);
    }
}
