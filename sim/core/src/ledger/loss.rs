//! The causes of message loss that all protections share. A protection can define more.

use groundhog_engine::host::observe::encode::Encode;

/// The name under which held messages are listed among the losses.
#[doc(hidden)]
pub const STILL_HELD: &str = "still-held";
/// Likewise for the messages that are in flight, or gone without a known cause.
#[doc(hidden)]
pub const UNEXPLAINED: &str = "unexplained";

/// Why a message was not dispatched. Each lost message is counted under exactly one cause.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LossCause {
    /// Identifies the cause in the encoding of events, and so in fingerprints.
    number: u8,
    strength: u8,
    /// The name in reports.
    id: &'static str,
}

impl LossCause {
    /// A frame was lost on its link.
    pub const LINK_LOSS: Self = Self { number: 0, strength: 4, id: "link-loss" };
    /// A partition dropped the frame.
    pub const PARTITION: Self = Self { number: 1, strength: 3, id: "partition" };
    /// The sender crashed before sending the message.
    pub const SENDER_CRASH: Self = Self { number: 2, strength: 1, id: "sender-crash" };
    /// The receiver or a relay crashed before handling the frame.
    pub const RECEIVER_CRASH: Self = Self { number: 3, strength: 10, id: "receiver-crash" };
    /// Refused with a typed reason.
    pub const REFUSED: Self = Self { number: 6, strength: 8, id: "refused" };
    /// There was no room for it in its lane or on its link.
    pub const LANE_FULL: Self = Self { number: 10, strength: 2, id: "lane-full" };
    /// The sender was down or still starting.
    pub const NOT_READY: Self = Self { number: 18, strength: 1, id: "not-ready" };
    /// The receiver or the next relay was down or still starting, so there was no connection to it.
    pub const RECEIVER_NOT_READY: Self = Self { number: 19, strength: 3, id: "receiver-not-ready" };
    /// The connection was closed although both nodes were running.
    pub const CONNECTION_CLOSED: Self = Self { number: 20, strength: 3, id: "connection-closed" };

    /// Defines a protection-specific cause. `number` must be unique.
    ///
    /// If copies of a message are lost for different causes, the invariants of streams judge the one with the
    /// highest `strength`. Metrics do not use it.
    pub const fn new(number: u8, strength: u8, id: &'static str) -> Self {
        Self { number, strength, id }
    }

    /// The name in reports.
    pub const fn id(self) -> &'static str {
        self.id
    }

    /// Its precedence over other causes.
    pub const fn strength(self) -> u8 {
        self.strength
    }
}

impl Encode for LossCause {
    fn encode(&self, out: &mut Vec<u8>) {
        out.push(self.number);
    }
}
