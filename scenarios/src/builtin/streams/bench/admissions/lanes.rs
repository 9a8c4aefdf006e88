//! The load of `bench admissions --predict`: signed frames that pass through a node's whole receive pipeline,
//! on a real or a simulated host.
//!
//! Each lane is one task, and needs a *credit* to take a frame. In a closed loop, it starts with a share of the
//! admissions in flight, and gains a credit when it releases a frame. In an open loop, each arrival is a credit.
//! All frames of a stream use one lane, so that they stay in order.
//!
//! An admission is timed from its credit, so its latency includes the wait for its lane.

use super::closed_loop::{Timings, latency_histogram};
use super::node::{NETWORK, NODE, PEER, open_streams};
use crate::error::{CallError, Result};
use bytes::Bytes;
use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use groundhog_engine::bugs::Bugs;
use groundhog_engine::guard::envelope::Envelope;
use groundhog_engine::guard::{self, Guard, GuardConfig, JournalOptions};
use groundhog_engine::host::Host;
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::identity::signing::Crypto;
use groundhog_engine::streams::node::{Application, Connection, Frame, Node, Route, Source, Step, Transport};
use groundhog_engine::streams::verify::Verified;
use groundhog_engine::streams::window::VerdictKind;
use hdrhistogram::Histogram;
use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::{Semaphore, oneshot};

/// Waits for the next arrival of an open loop.
pub type Sleep = fn(&Host, Duration) -> BoxFuture<'static, ()>;

/// A load that ends after `duration`, when the frames run out, or when `stop` is set.
#[derive(Clone)]
pub struct LaneLoad {
    /// Frames that are spread round-robin over `streams` streams, or senders if they are for a guard.
    pub frames: Arc<Vec<Bytes>>,
    pub crypto: Crypto,
    pub is_for_guard: bool,
    pub streams: usize,
    pub in_flight: usize,
    /// For an open loop, the time of each frame in nanoseconds. They all are before `duration`.
    pub arrivals_ns: Option<Arc<Vec<u64>>>,
    pub duration: Duration,
    pub stop: Arc<AtomicBool>,
}

impl LaneLoad {
    /// Applies the load to a new node with its store in `directory`.
    pub async fn run(self, host: Host, directory: &DiskPath, sleep: Sleep) -> Result<Timings> {
        let receiver = self.open_receiver(&host, directory).await?;
        let lane_count = self.in_flight.min(self.streams);
        let mut frames_by_lane = vec![Vec::new(); lane_count];
        let frame_count = self.arrivals_ns.as_ref().map_or(self.frames.len(), |arrivals| arrivals.len());
        for (index, frame) in self.frames[..frame_count].iter().enumerate() {
            frames_by_lane[self.lane_of(index)].push(frame.clone());
        }
        let running = Arc::new(RunningLoad {
            load: self,
            receiver,
            frames_taken: AtomicUsize::new(0),
            started_ns: host.monotonic_now().0,
            host,
            latency_ns: Mutex::new(latency_histogram()),
            error: Mutex::default(),
        });
        let mut lanes = Vec::new();
        let mut completions = Vec::new();
        for (index, frames) in frames_by_lane.into_iter().enumerate() {
            let is_open_loop = running.load.arrivals_ns.is_some();
            let share = if is_open_loop { 0 } else { (running.load.in_flight - index).div_ceil(lane_count) };
            let lane = Arc::new(Lane {
                running: Arc::clone(&running),
                frames: Mutex::new(frames.into_iter()),
                credits: Semaphore::new(share),
                credited_at_ns: Mutex::new(vec![running.elapsed_ns(); share].into()),
            });
            // A host's tasks have no join handle.
            let (sender, finished) = oneshot::channel();
            running.host.spawn("lane", Arc::clone(&lane).run().map(|()| _ = sender.send(())))?;
            lanes.push(lane);
            completions.push(finished);
        }
        running.credit_arrivals(&lanes, sleep).await;
        for finished in completions {
            finished.await.expect("a lane does not panic");
        }
        if let Some(error) = running.error.lock().expect("recording does not panic").take() {
            return Err(error);
        }
        let latency_ns = running.latency_ns.lock().expect("recording does not panic").clone();
        Ok(Timings { latency_ns, elapsed: Duration::from_nanos(running.elapsed_ns()) })
    }

    fn lane_of(&self, frame_index: usize) -> usize {
        frame_index % self.streams % self.in_flight.min(self.streams)
    }

    async fn open_receiver(&self, host: &Host, directory: &DiskPath) -> Result<Receiver> {
        if self.is_for_guard {
            let config = GuardConfig { crypto: self.crypto, ..GuardConfig::new(NETWORK, NODE.account()) };
            let guard = Guard::open_journal(host, directory.join("store"), config, JournalOptions::default());
            return Ok(Receiver::Guard(Box::new(guard.await?)));
        }
        let streams = open_streams(host, directory, Bugs::NONE, self.crypto).await?;
        let node = Box::new(Node::new(streams, || Arc::clone(&NODE)));
        // Connect until no slot is free.
        let connections = std::iter::from_fn(|| node.connect(PEER.account()).ok()).collect();
        Ok(Receiver::Streams { node, connections })
    }
}

enum Receiver {
    Streams {
        node: Box<Node>,
        /// One connection per slot, used in turn because each slot limits its number of streams.
        connections: Vec<Connection>,
    },
    Guard(Box<Guard>),
}

/// The state that the lanes share.
struct RunningLoad {
    load: LaneLoad,
    receiver: Receiver,
    host: Host,
    frames_taken: AtomicUsize,
    started_ns: u64,
    latency_ns: Mutex<Histogram<u64>>,
    /// Why a frame was not admitted, which ends the load.
    error: Mutex<Option<CallError>>,
}

impl RunningLoad {
    fn elapsed_ns(&self) -> u64 {
        self.host.monotonic_now().0 - self.started_ns
    }

    fn is_over(&self) -> bool {
        // Measure at least one admission, even if the tasks start late on a busy machine.
        let has_begun = self.frames_taken.load(Ordering::Relaxed) > 0;
        // An open loop finishes its backlog, which holds its highest latencies.
        let may_end = has_begun && self.load.arrivals_ns.is_none();
        let is_time_up = may_end && Duration::from_nanos(self.elapsed_ns()) >= self.load.duration;
        let has_failed = self.error.lock().expect("recording does not panic").is_some();
        is_time_up || has_failed || self.load.stop.load(Ordering::Relaxed)
    }

    /// Gives each lane of an open loop its credits on time.
    async fn credit_arrivals(&self, lanes: &[Arc<Lane>], sleep: Sleep) {
        let Some(arrivals_ns) = &self.load.arrivals_ns else { return };
        for (index, &at_ns) in arrivals_ns.iter().enumerate() {
            let wait_ns = at_ns.saturating_sub(self.elapsed_ns());
            if wait_ns > 0 && !self.is_over() {
                sleep(&self.host, Duration::from_nanos(wait_ns)).await;
            }
            lanes[self.load.lane_of(index)].credit(at_ns);
        }
    }

    fn record_latency(&self, frame: &InFlight) {
        let latency_ns = self.elapsed_ns().saturating_sub(frame.began_ns);
        let mut histogram = self.latency_ns.lock().expect("recording does not panic");
        histogram.record(latency_ns).expect("the histogram grows");
    }

    fn fail(&self, error: CallError) {
        self.error.lock().expect("recording does not panic").get_or_insert(error);
    }
}

/// Both the transport and the application of one lane.
struct Lane {
    running: Arc<RunningLoad>,
    frames: Mutex<std::vec::IntoIter<Bytes>>,
    /// One permit for each further frame that may be in flight.
    credits: Semaphore,
    /// When each permit was added, oldest first.
    credited_at_ns: Mutex<VecDeque<u64>>,
}

/// The tag of a frame.
struct InFlight {
    began_ns: u64,
    /// The number of frames that all lanes took before it.
    turn: usize,
}

impl Lane {
    async fn run(self: Arc<Self>) {
        match &self.running.receiver {
            Receiver::Streams { node, .. } => node.run_lane(PEER.account(), &*self, &*self).await,
            Receiver::Guard(guard) => {
                if let Err(error) = self.feed_guard(guard).await {
                    self.running.fail(error);
                }
            }
        }
    }

    async fn feed_guard(&self, guard: &Guard) -> Result<()> {
        while let Some((bytes, tag)) = self.take_frame().await {
            let envelope = Envelope::decode(&bytes)?;
            guard.receive(&envelope, guard::Connection { peer: PEER.account(), shown: None }).await?;
            self.running.record_latency(&tag);
            self.release(tag);
        }
        Ok(())
    }

    /// Waits for a credit, and takes the next frame unless the load has ended.
    async fn take_frame(&self) -> Option<(Bytes, InFlight)> {
        let bytes = self.frames.lock().expect("taking a frame does not panic").next()?;
        self.credits.acquire().await.ok()?.forget();
        if self.running.is_over() {
            return None;
        }
        let turn = self.running.frames_taken.fetch_add(1, Ordering::Relaxed);
        let credited_at_ns = self.credited_at_ns.lock().expect("queueing does not panic").pop_front();
        let began_ns = credited_at_ns.expect("each permit has a time");
        Some((bytes, InFlight { began_ns, turn }))
    }

    fn credit(&self, at_ns: u64) {
        self.credited_at_ns.lock().expect("queueing does not panic").push_back(at_ns);
        self.credits.add_permits(1);
    }
}

impl Transport for Lane {
    type Tag = InFlight;

    async fn receive(&self) -> Option<Frame<InFlight>> {
        let (bytes, tag) = self.take_frame().await?;
        Some(Frame::new(bytes, Route::Local, tag))
    }

    fn source(&self, frame: &InFlight) -> Source {
        let Receiver::Streams { connections, .. } = &self.running.receiver else {
            unreachable!("a guard does not ask for a source")
        };
        connections[frame.turn % connections.len()].source()
    }

    fn release(&self, _: InFlight) {
        if self.running.load.arrivals_ns.is_none() {
            self.credit(self.running.elapsed_ns());
        }
    }
}

impl Application<InFlight> for Lane {
    async fn dispatch(&self, frame: &InFlight, _: &Verified, _: VerdictKind) {
        self.running.record_latency(frame);
    }

    fn observe(&self, _: &mut InFlight, step: Step<'_>) {
        match step {
            Step::Rejected(error) => self.running.fail((*error).into()),
            Step::Answered { result: Err(error), .. } => self.running.fail(error.clone().into()),
            _ => {}
        }
    }
}
