//! Gauges of buffers whose size no event reports. The world samples each one when it adds to the buffer.

use crate::Config;
use groundhog_core::metrics::{Gauge, Metrics};

pub const CARRIER_BYTES: Gauge = Gauge::new("carrier-bytes", "mail at a carrier", "bytes");
pub const MAILBOX: Gauge = Gauge::new("mailbox", "mailbox of a class", "messages");
pub const REFERENCES_SENT: Gauge = Gauge::new("references-sent", "sent references", "delegations");
pub const REFERENCES_RECEIVED: Gauge =
    Gauge::new("references-received", "received references", "delegations");
pub const PENDING_MESSAGES: Gauge =
    Gauge::new("pending-messages", "incomplete messages of a peer", "messages");
pub const REASSEMBLY_BYTES: Gauge = Gauge::new("reassembly-bytes", "reassembly", "bytes");
pub const PEER_REASSEMBLY_BYTES: Gauge =
    Gauge::new("peer-reassembly-bytes", "reassembly for a peer", "bytes");
pub const TOMBSTONES: Gauge = Gauge::new("tombstones", "completed messages of a peer", "messages");

/// Declares the gauges of the buffers that this configuration has.
pub fn declare(config: &Config, metrics: &mut Metrics) {
    if let Some(mail) = config.mail {
        metrics.declare(CARRIER_BYTES, mail.carrier_bytes);
    }
    if config.links.mailbox_messages > 0 {
        metrics.declare(MAILBOX, config.links.mailbox_messages.into());
    }
    if let Some(references) = config.links.references {
        metrics.declare(REFERENCES_SENT, references.sent.into());
        metrics.declare(REFERENCES_RECEIVED, references.received.into());
    }
    if let Some(chunks) = config.links.chunks {
        metrics.declare(PENDING_MESSAGES, chunks.pending_messages.into());
        metrics.declare(REASSEMBLY_BYTES, chunks.cost_bytes);
        metrics.declare(PEER_REASSEMBLY_BYTES, chunks.peer_cost_bytes);
        metrics.declare(TOMBSTONES, chunks.tombstones.into());
    }
}
