//! Signals between transports: delivery notices, receive credit, and the news that a connection has closed.
//!
//! The first two travel back from a frame's receiver to its sender. They implement flow control for a lane,
//! whose *window* limits its frames in flight.
//!
//! A signal is never lost while its connection is open, because the transport retransmits it. It arrives at
//! most one retry after a fault ends. Otherwise a partition would starve a lane permanently.

use super::frame::ReturnPath;
use super::link::Link;
use super::{Connection, Network};
use crate::random::Purpose;
use crate::units::{Life, NodeId, SimTime};

/// The retransmission interval: 200 ms, the usual minimum timeout of a stream transport. When computing the
/// time at which a sender gives up on a lost frame, it also caps the wait for the link's bandwidth.
pub const RETRY_NS: u64 = 200_000_000;

/// How long a peer can be silent before its connection counts as closed: 30 s, the usual idle timeout of
/// QUIC.
pub const IDLE_TIMEOUT_NS: u64 = 30_000_000_000;

/// The kind of a [`Signal`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SignalKind {
    /// Receive credit: a frame was handled, so the sender may have one more outstanding in its lane.
    Credit,
    /// The receiver's transport has the frame: the lane's window slides.
    DeliveryNotice,
}

/// A signal in flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Signal {
    /// Its kind.
    pub kind: SignalKind,
    /// The return path of the frame that it concerns.
    pub path: ReturnPath,
    /// When it was sent.
    pub sent_at: SimTime,
}

/// The result of a signal that was due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SignalArrival {
    /// The sender's transport has it.
    Arrived,
    /// It has not arrived yet. Retry at this time, which is later than now.
    Retry(SimTime),
    /// Its connection has closed.
    Gone,
}

/// A connection that was closed by its other end, which `node` has not noticed yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct UnnoticedClose {
    /// The node that has yet to notice.
    pub node: NodeId,
    /// Its incarnation.
    pub life: Life,
    /// The connection, as it sees it.
    pub connection: Connection,
    /// When the other end closed it.
    pub closed_at: SimTime,
}

impl Network {
    /// Sends a signal from the receiver of a frame. Returns it with its earliest arrival time, at which to
    /// call [`Self::signal_arrives`], or `None` if the connection has closed.
    pub fn signal(&self, now: SimTime, kind: SignalKind, path: &ReturnPath) -> Option<(Signal, SimTime)> {
        let link = self.link_of(path)?;
        let signal = Signal { kind, path: *path, sent_at: now };
        // Delay faults are applied when the signal is due.
        Some((signal, arrival_time(link, &signal, 0)))
    }

    /// Attempts to deliver a signal that is due. Signals are subject to latency and to the active delay
    /// faults of their direction, but use no bandwidth.
    pub fn signal_arrives(&self, now: SimTime, signal: &Signal) -> SignalArrival {
        let Some(link) = self.link_of(&signal.path) else { return SignalArrival::Gone };
        let conditions = link.directions[signal.path.side].conditions;
        let arrival_time = arrival_time(link, signal, conditions.delay_ns);
        let retry_at = now.plus_ns(RETRY_NS);
        if conditions.partition {
            SignalArrival::Retry(retry_at)
        } else if now < arrival_time {
            SignalArrival::Retry(arrival_time.min(retry_at))
        } else {
            SignalArrival::Arrived
        }
    }

    /// The path's link, if its connection is still open.
    fn link_of(&self, path: &ReturnPath) -> Option<&Link> {
        let link = &self.links[path.link as usize];
        link.is_open(path.generation).then_some(link)
    }

    /// Returns `None` if the node has now noticed that its peer closed the connection, and otherwise the time
    /// at which to ask again. It notices when the peer's notification arrives. If the link is partitioned or
    /// the peer is silent because it has no power, it notices after [`IDLE_TIMEOUT_NS`].
    pub(crate) fn notices_later(
        &self,
        now: SimTime,
        unnoticed: &UnnoticedClose,
        is_peer_silent: bool,
    ) -> Option<SimTime> {
        let UnnoticedClose { node, connection, closed_at, .. } = *unnoticed;
        let mut links = self.links_between(node, connection.peer);
        let (_, link) = links.find(|(_, link)| link.plan.number == connection.number)?;
        let inbound_side = 1 - link.side(node, connection.generation);
        let inbound = &link.directions[inbound_side].conditions;
        // Check at least once per retry interval, because a fault can end at any time.
        let retry_at = now.plus_ns(RETRY_NS);
        let notified_at = closed_at.plus_ns(link.latency_ns()).plus_ns(inbound.delay_ns);
        let timeout_at = closed_at.plus_ns(IDLE_TIMEOUT_NS);
        let is_unreachable = inbound.partition || is_peer_silent;
        let noticed_at = if is_unreachable { timeout_at } else { notified_at.min(timeout_at) };
        let check_at = noticed_at.min(retry_at);
        (check_at > now).then_some(check_at)
    }
}

/// When a signal arrives, after the link's latency, its jitter and `delay_ns`.
fn arrival_time(link: &Link, signal: &Signal, delay_ns: u64) -> SimTime {
    let purpose = match signal.kind {
        SignalKind::Credit => Purpose::CreditLatency,
        SignalKind::DeliveryNotice => Purpose::NoticeLatency,
    };
    // The jitter is derived from the identity of the frame, so every retry computes the same value.
    let jitter = signal.path.identity.draw(purpose).below(link.jitter_ns().saturating_add(1));
    signal.sent_at.plus_ns(link.latency_ns()).plus_ns(jitter).plus_ns(delay_ns)
}
