//! The benchmark's load: a fixed number of admissions in flight, on a real or a simulated host.

use super::node::Node;
use crate::support::Result;
use futures_util::FutureExt;
use groundhog_engine::streams::Admitting;
use groundhog_engine::streams::verify::Verified;
use groundhog_reports::{LADDER, percentile};
use hdrhistogram::Histogram;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// Ends after `duration`, when the transactions run out, or when `stop` is set.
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
    /// From the first call to the last release.
    pub elapsed: Duration,
}

impl Timings {
    /// `None` if there are too few samples for this percentile.
    pub fn percentile_ns(&self, label: &str) -> Option<u64> {
        percentile(&self.latency_ns, *LADDER.iter().find(|step| step.label == label)?)
    }
}

impl ClosedLoop {
    /// Applies the load to a node.
    pub async fn run(self, node: Node) -> Result<Timings> {
        let running = Arc::new(Running {
            load: self,
            started_ns: node.host.monotonic_now().0,
            node,
            next: Mutex::default(),
            latency_ns: Mutex::new(Histogram::new(3).expect("three significant digits are supported")),
        });
        let mut clients = Vec::new();
        for _ in 0..running.load.in_flight {
            let (sender, receiver) = tokio::sync::oneshot::channel();
            let client = Arc::clone(&running).client().map(|result| drop(sender.send(result)));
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

struct Running {
    load: ClosedLoop,
    node: Node,
    started_ns: u64,
    next: Mutex<usize>,
    latency_ns: Mutex<Histogram<u64>>,
}

impl Running {
    fn elapsed_ns(&self) -> u64 {
        self.node.host.monotonic_now().0 - self.started_ns
    }

    /// Starts the next admission. The lock keeps the transactions of a stream in order.
    fn begin(&self) -> Option<(u64, Admitting)> {
        let mut next = self.next.lock().expect("starting an admission does not panic");
        let now_ns = self.elapsed_ns();
        // Measure at least one admission, even if the tasks start late on a busy machine.
        let is_over = *next > 0 && Duration::from_nanos(now_ns) >= self.load.duration;
        if is_over || self.load.stop.load(Ordering::Relaxed) {
            return None;
        }
        let transaction = self.load.transactions.get(*next)?;
        *next += 1;
        Some((now_ns, self.node.admit(transaction)))
    }

    async fn client(self: Arc<Self>) -> Result<()> {
        while let Some((began_ns, admitting)) = self.begin() {
            admitting.await?;
            let mut latency_ns = self.latency_ns.lock().expect("recording does not panic");
            latency_ns.record(self.elapsed_ns() - began_ns).expect("the histogram grows");
        }
        Ok(())
    }
}
