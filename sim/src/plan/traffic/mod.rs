//! Steady load: the `[traffic]` section of a scenario.
//!
//! A plan has one ordinary send action per sender, whatever the number of messages. The action's `options`
//! describe when its messages are due, and the world schedules them, so a protection only sends one message
//! each time the action is due.
//!
//! Every [`Program`](crate::program::Program) has the section. A direct implementation of
//! [`Protection`](crate::protection::Protection) lists [`SECTION`] in its vocabulary, provides an
//! [`Instrument`](crate::metrics::Instrument), and turns each [`Sender`] of [`Traffic`] into an action.

mod check;
mod conflicts;
mod generate;
pub(crate) mod schedule;

pub(crate) use check::{check, extra_nodes, schedule_of};
pub use conflicts::conflict;
pub use generate::{Sender, Traffic, is_used};
pub(crate) use keys::TRAFFIC;

use crate::plan::Section;

/// The keys of `[traffic]`.
pub const SECTION: Section = keys::Keys::SECTION;

/// The keys that set the amount of traffic. A scenario uses at most one of them.
pub const AMOUNT_KEYS: [&str; 3] = ["traffic.rate_per_s", "traffic.sender_rate_per_s", "traffic.in_flight"];

/// The values of `traffic.arrivals`.
pub(crate) const ARRIVALS: &[&str] = &["constant", "poisson"];

/// The maximum number of messages that a rate may produce in one run. Invariants keep state for each of them.
const MAX_MESSAGES: u64 = 10_000_000;

mod keys {
    use crate::plan::scenario::{TIME_MS, WAIT_US};

    crate::section! {
        /// A steady load from additional sender nodes to the first hub.
        TRAFFIC Keys traffic {
            /// Messages per second from all senders together. Fractions are allowed.
            rate_per_s = 0, 0..=1_000_000_000_000;
            /// Messages per second from each sender, instead of a total rate. Fractions are allowed.
            sender_rate_per_s = 0, 0..=1_000_000_000_000;
            /// Messages kept in flight by all senders together (a closed loop), instead of a rate.
            in_flight = 0, 0..=100_000;
            /// Number of senders. They are added to the scenario's nodes.
            senders = 1, 1..=10_000;
            /// Whether messages are evenly spaced or form a Poisson process.
            arrivals = 0, 0..=1;
            /// Maximum random delay of each send, in microseconds.
            jitter_us = 0, WAIT_US;
            /// When the traffic starts, in milliseconds. Nodes need some time to boot.
            start_ms = 1_000, TIME_MS;
            /// How long the traffic runs before it is measured, in milliseconds.
            warmup_ms = 0, TIME_MS;
            /// How long the traffic is measured after the warm-up, in milliseconds.
            duration_ms = 10_000, 1..=604_800_000;
            /// Bytes of data in each message.
            bytes = 128, 1..=60_000;
        }
    }
}
