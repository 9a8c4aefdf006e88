//! Tracks which nodes sign in each stream, and in which incarnation each sequence was reserved.
//!
//! A stream normally has one signer. It has two if a second node runs with the same account.

use super::interning::Interner;
use super::prelude::*;

/// The first node that signed in a stream, and whether another node has too.
#[derive(Clone, Copy)]
struct StreamSigners {
    first: NodeId,
    has_second: bool,
}

#[derive(Default)]
pub(crate) struct Signers {
    streams: DenseMap<StreamNumber, Option<StreamSigners>>,
    /// The reserving incarnation of each message that has a sequence but has not left its node. It can still
    /// leave after a restart.
    unsent: FxHashMap<MessageId, Life>,
    /// The incarnation that reserved the sequence of the latest exposed transaction.
    pub reserved_in: Life,
}

impl Signers {
    #[inline]
    pub(super) fn event(&mut self, event: &Event<'_>, numbers: &Interner) {
        match *event {
            // The engine has reserved a sequence for the message.
            Event::Seen(Observed::ReserveAnswered { message, life, refusal: None, .. }) => {
                self.unsent.insert(message, life);
            }
            Event::Seen(Observed::Exposed { message, node, life, .. }) => {
                self.reserved_in = self.unsent.remove(&message).unwrap_or(life);
                let signers = self.streams.at(numbers.stream());
                let signers = signers.get_or_insert(StreamSigners { first: node, has_second: false });
                signers.has_second |= signers.first != node;
            }
            _ => {}
        }
    }

    /// The node that signed first in the stream.
    pub fn first_signer(&self, stream: StreamNumber) -> Option<NodeId> {
        self.streams.get(stream).copied().flatten().map(|signers| signers.first)
    }

    /// Whether two runtimes of the origin's account have both signed in the stream.
    pub fn has_two_signers(&self, stream: StreamNumber) -> bool {
        self.streams.get(stream).copied().flatten().is_some_and(|signers| signers.has_second)
    }
}
