//! The interface between a node and the network.

use super::Source;
use crate::streams::payload::Payload;
use crate::streams::verify::Verified;
use bytes::Bytes;

/// The receiving end of one lane: an ordered sequence of frames from one peer.
///
/// A transport may lose, duplicate, reorder or corrupt frames without causing a second dispatch. However, a
/// frame that is overtaken by more than the replay window is refused as stale.
pub trait Transport: Sync {
    /// The transport's own data about a frame, such as its routing header or its flow-control credit.
    type Tag: Send + Sync;

    /// Waits for the next frame. Returns `None` when the lane has closed.
    ///
    /// The node keeps receiving while earlier frames wait for the disk or the application. To bound memory,
    /// limit the number of frames that have not been [released](Self::release). A frame that completes a long
    /// message holds all of it, so the node pauses at the next chunk while a lane holds 4 MiB of those beside
    /// its longest.
    fn receive(&self) -> impl Future<Output = Option<Frame<Self::Tag>>> + Send;

    /// Returns where a frame came from. Called immediately before admission.
    fn source(&self, tag: &Self::Tag) -> Source;

    /// Called once per frame, when the node has finished with it. Return its flow-control credit here.
    fn release(&self, tag: Self::Tag);

    /// Sends a payload to its next hop. The node has verified it and signed it as a relay.
    ///
    /// Only called for [`Route::Forward`]. The default implementation discards the payload.
    fn forward(&self, _tag: &Self::Tag, _payload: Payload) {}

    /// Sends the chunks of a lookup that exceeds this node's chunk size. They must all take the same route.
    ///
    /// The default implementation calls [`forward`](Self::forward) for each chunk in order.
    fn forward_chunks(&self, tag: &Self::Tag, chunks: Vec<Payload>) {
        for chunk in chunks {
            self.forward(tag, chunk);
        }
    }

    /// Stores mail for an absent node. This node has admitted it, so a replay is not stored again.
    ///
    /// Only called for [`Route::Hold`]. The default implementation discards the mail.
    fn hold(&self, _tag: &Self::Tag, _mail: &Verified) {}
}

/// A received frame. Its contents are untrusted.
#[derive(Debug)]
pub struct Frame<Tag> {
    pub(super) bytes: Bytes,
    pub(super) route: Route,
    pub(super) tag: Tag,
}

impl<Tag> Frame<Tag> {
    /// Creates a frame from an encoded [`Payload`].
    pub const fn new(bytes: Bytes, route: Route, tag: Tag) -> Self {
        Self { bytes, route, tag }
    }
}

/// What a frame's routing header asks this node to do.
///
/// No signature covers the header, so the signed destination decides whether a message is dispatched here.
/// Lookups are the exception: see
/// [`MessageKind::is_lookup`](crate::streams::message::MessageKind::is_lookup).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Route {
    /// Deliver it to this node. A transport without routing always uses this.
    Local,
    /// Relay it to another node.
    Forward,
    /// Hold it as mail for an absent node. A message for this node is dispatched instead, and any other is
    /// rejected unless it is an application message.
    Hold,
}
