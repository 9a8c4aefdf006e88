//! The work that a message brings to each resource of the machine whose work depends on the message's size.
//!
//! Any other resource, such as the disk or a handler, has the same work with each message.

use groundhog_core::plan::cycles::Load;
use groundhog_core::plan::keys::{LINKS, MACHINES, TRAFFIC};
use groundhog_core::plan::traffic::log::{Row, scaled};

/// An upper bound on what a frame has besides its data: headers, keys and signatures.
const FRAME_BYTES: f64 = 1_024.0;

/// A frame can have two signatures, and its data is hashed for each.
const SIGNATURES: f64 = 2.0;

#[derive(Clone, Copy)]
pub struct Work {
    message_ns: f64,
    byte_ns: f64,
    default_bytes: f64,
    /// Whether each sender has this resource for itself.
    pub is_per_sender: bool,
}

impl Work {
    /// `shares_links` specifies whether the messages of several senders may use the same link.
    pub fn of_resources(load: &Load<'_>, shares_links: bool) -> Vec<Self> {
        let default_bytes = load.value(&TRAFFIC.bytes);
        let copies = scaled(load.scenario(), 1) as f64;
        let checks_ns = SIGNATURES * load.value(&MACHINES.verification_ns);
        let kib_ns = SIGNATURES * load.value(&MACHINES.hash_kib_ns) + load.value(&MACHINES.code_kib_ns);
        // One task uses only one core.
        let mut resources = vec![Self {
            message_ns: copies
                * (checks_ns + load.value(&MACHINES.admission_ns) + load.value(&MACHINES.handler_ns)),
            byte_ns: copies * kib_ns / 1_024.0,
            default_bytes,
            is_per_sender: false,
        }];
        // 0 means unlimited, so the slowest link of a range that starts there has 1.
        if load.value(&LINKS.bandwidth_bytes_per_s) > 0.0 {
            let byte_ns = 1e9 / load.lowest(&LINKS.bandwidth_bytes_per_s).max(1.0);
            let link =
                Self { message_ns: FRAME_BYTES * byte_ns, byte_ns, default_bytes, is_per_sender: true };
            resources.push(link);
            // Which senders share a link is decided later, so all count as sharing one.
            if shares_links {
                let [message_ns, byte_ns] = [link.message_ns, link.byte_ns].map(|ns| copies * ns);
                resources.push(Self { message_ns, byte_ns, is_per_sender: false, ..link });
            }
        }
        resources
    }

    pub fn ns(self, row: &Row) -> u64 {
        (self.message_ns + self.byte_ns * row.bytes.map_or(self.default_bytes, f64::from)) as u64
    }
}
