//! Why messages are lost.

use groundhog_engine::host::observe::Encode;

/// Why a message was not dispatched. Each lost message is counted under exactly one cause.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LossCause {
    number: u8,
    strength: u8,
    id: &'static str,
}

impl LossCause {
    /// A frame was lost on its link.
    pub const LINK_LOSS: Self = Self::new(0, 4, "link-loss");
    /// A partition dropped the frame.
    pub const PARTITION: Self = Self::new(1, 3, "partition");
    /// The sender crashed before sending the message.
    pub const SENDER_CRASH: Self = Self::new(2, 1, "sender-crash");
    /// The receiver or a relay crashed before handling the frame.
    pub const RECEIVER_CRASH: Self = Self::new(3, 10, "receiver-crash");
    /// Refused with a typed reason.
    pub const REFUSED: Self = Self::new(6, 8, "refused");
    /// There was no room for it in its lane or on its link.
    pub const LANE_FULL: Self = Self::new(10, 2, "lane-full");
    /// The sender was down or still starting.
    pub const NOT_READY: Self = Self::new(18, 1, "not-ready");
    /// The receiver or the next relay was down or still starting, so there was no connection to it.
    pub const RECEIVER_NOT_READY: Self = Self::new(19, 3, "receiver-not-ready");
    /// The connection was closed although both nodes were running.
    pub const CONNECTION_CLOSED: Self = Self::new(20, 3, "connection-closed");

    /// Defines a protection-specific cause. `number` must be unique.
    ///
    /// If copies of a message are lost for different causes, the highest `strength` counts. Losses after
    /// admission rank highest, because they make later copies replays. Refusals come next, then losses in
    /// transit.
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
