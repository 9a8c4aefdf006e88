//! Compares the latency of each message between two runs of similar plans.

use crate::ledger::causes::LATE_FACTOR;
use crate::metrics::MessageLog;
use crate::outcome::measurements::Delays;
use crate::units::MessageId;

pub(super) struct Latencies {
    /// Of the delivered messages, in the order of their ids.
    by_message: Vec<(MessageId, u64)>,
    usual_ns: u64,
}

impl Latencies {
    pub fn of(log: &MessageLog) -> Self {
        let delivered = log.records().filter(|record| record.failure.is_none());
        let by_message =
            delivered.map(|record| (record.message, record.ended_at.0 - record.offered_at.0)).collect();
        Self { by_message, usual_ns: log.usual_latency_ns }
    }

    /// The messages that are late in this run, and slower than in `other` by more than a usual latency. Smaller
    /// differences come from jitter, which any change of a plan samples anew.
    pub(crate) fn delays_beyond(&self, other: &Self) -> Delays {
        let known = [self.usual_ns, other.usual_ns].into_iter().filter(|ns| *ns > 0);
        let usual_ns = known.min().unwrap_or(0);
        let mut delays = Delays::default();
        for (message, ns) in
            self.by_message.iter().filter(|(_, ns)| *ns > usual_ns.saturating_mul(LATE_FACTOR))
        {
            let Ok(index) = other.by_message.binary_search_by_key(message, |(id, _)| *id) else { continue };
            let added_ns = ns.saturating_sub(other.by_message[index].1);
            if added_ns > usual_ns {
                delays.messages += 1;
                delays.longest_ns = delays.longest_ns.max(added_ns);
            }
        }
        delays
    }
}
