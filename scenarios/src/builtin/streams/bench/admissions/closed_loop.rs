//! The load of `groundhog bench admissions`: admissions of transactions that are already verified.
//!
//! It is a closed loop: each of a fixed number of clients starts its next admission when its last one
//! returns.

use super::node::Node;
use crate::error::Result;
use futures_util::FutureExt;
use groundhog_core::latency::{LADDER, percentile};
use groundhog_engine::streams::Admitting;
use groundhog_engine::streams::verify::Verified;
use hdrhistogram::Histogram;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// The precision of the latency histogram.
const SIGNIFICANT_DIGITS: u8 = 3;

pub fn latency_histogram() -> Histogram<u64> {
    Histogram::new(SIGNIFICANT_DIGITS).expect("three significant digits are supported")
}

/// `in_flight` clients that admit `transactions` in order.
///
/// The load ends after `duration`, when the transactions run out, or when `stop` is set.
#[derive(Clone)]
pub struct ClosedLoop {
    pub transactions: Arc<Vec<Verified>>,
    pub in_flight: u32,
    pub duration: Duration,
    pub stop: Arc<AtomicBool>,
}

/// The result of one run, by the host's clock.
pub struct Timings {
    pub latency_ns: Histogram<u64>,
    /// From the start of the load until the last admission returned.
    pub elapsed: Duration,
}

impl Timings {
    /// The latency percentile with a label such as `p99`, or `None` if there are too few samples for it.
    pub fn percentile_ns(&self, label: &str) -> Option<u64> {
        let wanted = LADDER.iter().find(|step| step.label == label)?;
        percentile(&self.latency_ns, *wanted)
    }
}

impl ClosedLoop {
    /// Applies the load to a node.
    pub async fn run(self, node: Node) -> Result<Timings> {
        let running = Arc::new(RunningLoad {
            load: self,
            started_ns: node.host.monotonic_now().0,
            node,
            next_index: Mutex::default(),
            latency_ns: Mutex::new(latency_histogram()),
        });
        let mut clients = Vec::new();
        for _ in 0..running.load.in_flight {
            // A host's tasks have no join handle, so each client returns its result through a channel.
            let (sender, receiver) = tokio::sync::oneshot::channel();
            let client = Arc::clone(&running).run_client().map(|result| drop(sender.send(result)));
            running.node.host.spawn("client", client)?;
            clients.push(receiver);
        }
        for client in clients {
            client.await.expect("a client does not panic")?;
        }
        let elapsed = Duration::from_nanos(running.elapsed_ns());
        let latency_ns = running.latency_ns.lock().expect("recording does not panic").clone();
        Ok(Timings { latency_ns, elapsed })
    }
}

/// The state that the clients share.
struct RunningLoad {
    load: ClosedLoop,
    node: Node,
    started_ns: u64,
    next_index: Mutex<usize>,
    latency_ns: Mutex<Histogram<u64>>,
}

impl RunningLoad {
    fn elapsed_ns(&self) -> u64 {
        self.node.host.monotonic_now().0 - self.started_ns
    }

    /// Starts the next admission, and returns its start time in nanoseconds and its future. Returns `None`
    /// once the load has ended. The lock keeps the transactions of a stream in order.
    fn start_admission(&self) -> Option<(u64, Admitting)> {
        let mut next_index = self.next_index.lock().expect("starting an admission does not panic");
        let now_ns = self.elapsed_ns();
        // Measure at least one admission, even if the tasks start late on a busy machine.
        let is_over = *next_index > 0 && Duration::from_nanos(now_ns) >= self.load.duration;
        if is_over || self.load.stop.load(Ordering::Relaxed) {
            return None;
        }
        let transaction = self.load.transactions.get(*next_index)?;
        *next_index += 1;
        Some((now_ns, self.node.admit(transaction)))
    }

    async fn run_client(self: Arc<Self>) -> Result<()> {
        while let Some((began_ns, admitting)) = self.start_admission() {
            admitting.await?;
            let mut latency_ns = self.latency_ns.lock().expect("recording does not panic");
            latency_ns.record(self.elapsed_ns() - began_ns).expect("the histogram grows");
        }
        Ok(())
    }
}
