//! The released [`MessageId`] has no field for a [`MessageKind`], so each kind has its own range of ordinals.

use crate::units::{MessageId, MessageKind};

const FIRST_PROBE: u32 = 1 << 31;
const FIRST_RETRY: u32 = 3_000_000_000;

impl MessageKind {
    const fn first_ordinal(self) -> u32 {
        match self {
            Self::Workload => 0,
            Self::Probe => FIRST_PROBE,
            Self::Retry => FIRST_RETRY,
        }
    }
}

impl MessageId {
    /// The message of this kind and index that repeats the action of `self`.
    pub(crate) const fn repeated_as(self, kind: MessageKind, index: usize) -> Self {
        Self { ordinal: kind.first_ordinal() + index as u32, ..self }
    }

    pub(crate) const fn kind(self) -> MessageKind {
        match self.ordinal {
            ..FIRST_PROBE => MessageKind::Workload,
            FIRST_PROBE..FIRST_RETRY => MessageKind::Probe,
            FIRST_RETRY.. => MessageKind::Retry,
        }
    }

    /// The index that [`Self::repeated_as`] was given.
    pub(crate) const fn index(self) -> usize {
        (self.ordinal - self.kind().first_ordinal()) as usize
    }

    pub(crate) const fn is_probe(self) -> bool {
        matches!(self.kind(), MessageKind::Probe)
    }

    /// Whether it was sent after the work of its run, to check that its route is served.
    #[doc(hidden)]
    pub const fn is_retry(self) -> bool {
        matches!(self.kind(), MessageKind::Retry)
    }
}
