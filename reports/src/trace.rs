//! Exports the events of a run in the Trace Event Format, for ui.perfetto.dev and chrome://tracing.
//!
//! Each node is a process, with a thread for its lifecycle, its disk and each lane. In this format, a *slice*
//! is an interval on a thread, and a *flow* is an arrow between two slices. Boots and commit batches are
//! slices, and each delivered frame is a flow.
//!
//! The trace holds every event of the run. A flow must connect slices, so a frame's send and delivery last
//! 1 ns. Perfetto nests simultaneous events and attaches a flow to the innermost, so events are spread at
//! least [`SPACING_NS`] apart, in their order.

use crate::format::count;
use crate::plot::to_f64;
use groundhog_engine::host::observe::CommitEvent;
use groundhog_sim::ledger::event::Event;
use groundhog_sim::ledger::observer::Line;
use groundhog_sim::outcome::Outcome;
use groundhog_sim::plan::Plan;
use groundhog_sim::units::{NodeId, SimTime};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// Thread numbers within a node. Lanes are numbered from `FIRST_LANE_THREAD` upwards.
const LIFECYCLE_THREAD: u64 = 1;
const DISK_THREAD: u64 = 2;
const FIRST_LANE_THREAD: u64 = 3;

/// The process id for events that belong to no node.
const WORLD_PROCESS: u64 = 1;

/// The distance between the process ids of nodes. Viewers need globally unique thread ids, so a thread's id
/// is its process id plus its number.
const PROCESS_ID_SPACING: u64 = 100;

/// The values of the `ph` field, which gives the type of a trace event.
mod phase {
    pub const SLICE: &str = "X";
    pub const INSTANT: &str = "i";
    pub const FLOW_START: &str = "s";
    pub const FLOW_END: &str = "f";
    /// Asynchronous intervals, unlike slices, may overlap.
    pub const ASYNC_BEGIN: &str = "b";
    pub const ASYNC_END: &str = "e";
    pub const METADATA: &str = "M";
}

/// Minimum distance between events. It leaves a gap after a slice of 1 ns.
const SPACING_NS: u64 = 2;

/// One row of the viewer.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Track {
    process: u64,
    thread: u64,
}

impl Track {
    const WORLD: Self = Self::new(WORLD_PROCESS, 0);

    const fn new(process: u64, thread_number: u64) -> Self {
        Self { process, thread: process + thread_number }
    }
}

/// Converts the events of a run to the Trace Event Format, for Perfetto.
#[derive(Default)]
pub struct Trace {
    /// The number of events so far.
    events: u64,
    /// JSON objects, each followed by a comma.
    text: String,
    thread_names: BTreeMap<Track, String>,
    nodes: BTreeSet<NodeId>,
    /// The start and the name of the boot or batch that is in progress on each track.
    open_slices: BTreeMap<Track, (SimTime, String)>,
    /// The earliest timestamp for the next event.
    next_ns: u64,
    /// When and where each frame was sent, by frame number.
    sends: BTreeMap<u64, (SimTime, Track)>,
}

impl Trace {
    /// The maximum number of events in a trace. Viewers cannot open longer ones.
    pub const MOST_EVENTS: u64 = 200_000;

    /// Explains why a run with this number of events has no trace.
    #[doc(hidden)]
    pub fn why_omitted(events: u64) -> String {
        if events <= Self::MOST_EVENTS {
            return "no trace of this run was recorded".to_owned();
        }
        let [events, most] = [events, Self::MOST_EVENTS].map(count);
        format!(
            "the run has {events} events, and a trace holds at most {most}; use groundhog replay to list them"
        )
    }

    /// Adds the next event. A [`Line`] is one event of the timeline, with its time and description.
    pub fn take(&mut self, line: &Line<'_>) {
        self.events += 1;
        if self.events > Self::MOST_EVENTS {
            // The trace will not be written, so free its memory.
            self.text = String::new();
            return;
        }
        let at = SimTime(line.at.0.max(self.next_ns));
        self.next_ns = at.0.saturating_add(SPACING_NS);
        let track = self.register_track(line);
        let kind = line.event.word();
        let description = line.description();
        // Open or close the slice of a boot or a batch.
        match *line.event {
            Event::Booted { life, .. } => {
                self.open_slices.insert(track, (at, format!("boot {}", life.0)));
            }
            Event::Commit { event: CommitEvent::BatchClosed { batch, .. }, .. } => {
                // A batch's slice starts when the batch stops gathering changes.
                self.open_slices.insert(track, (at, format!("batch {}", batch.0)));
            }
            Event::Commit {
                event: CommitEvent::BatchDurable { .. } | CommitEvent::BatchFailed { .. },
                ..
            } => {
                self.close_slice(at, track);
            }
            // A crash ends the boot, and any batch in progress.
            Event::Died { .. } => {
                self.close_slice(at, track);
                self.close_slice(at, Track::new(track.process, DISK_THREAD));
            }
            _ => {}
        }
        // Write the event itself. `dur` is in microseconds, so this slice lasts 1 ns.
        let slice = json!({ "dur": 0.001, "args": { "what": description } });
        match *line.event {
            Event::FrameSent { frame, .. } => {
                self.write_event(phase::SLICE, at, track, kind, slice);
                self.sends.insert(frame.0, (at, track));
            }
            Event::FrameDelivered { frame, .. } => {
                self.write_event(phase::SLICE, at, track, kind, slice);
                self.write_flow(frame.0, at, track);
            }
            // The scope `t` draws the instant on its own thread only.
            _ => self.write_event(
                phase::INSTANT,
                at,
                track,
                kind,
                json!({ "s": "t", "args": { "what": description } }),
            ),
        }
    }

    /// Connects a delivery to its send. A flow has one end, so each delivery of a duplicated frame gets its
    /// own.
    fn write_flow(&mut self, frame: u64, at: SimTime, track: Track) {
        let Some(&(sent_at, sender)) = self.sends.get(&frame) else { return };
        // The binding point `e` attaches each end to the slice that encloses it.
        let flow = json!({ "cat": "frame", "id": self.events, "bp": "e" });
        self.write_event(phase::FLOW_START, sent_at, sender, "frame", flow.clone());
        self.write_event(phase::FLOW_END, at, track, "frame", flow);
    }

    /// Returns the JSON document, or `None` if the run exceeded [`Self::MOST_EVENTS`].
    pub fn finish(mut self, plan: &Plan, outcome: &Outcome) -> Option<String> {
        if self.events > Self::MOST_EVENTS {
            return None;
        }
        // Boots and batches that are still in progress end with the run.
        for track in self.open_slices.keys().copied().collect::<Vec<_>>() {
            // `covered` is the simulated time at which the run ended.
            self.close_slice(SimTime(outcome.covered.0.max(self.next_ns)), track);
        }
        // Each fault is an interval in the world process. `id2` pairs its beginning with its end.
        for (id, span) in outcome.fault_spans.iter().enumerate() {
            for (phase, at) in [(phase::ASYNC_BEGIN, span.from), (phase::ASYNC_END, span.until)] {
                let identity = json!({ "cat": "fault", "id2": { "local": format!("{id:#x}") } });
                self.write_event(phase, at, Track::WORLD, &span.label, identity);
            }
        }
        // Name the processes and threads.
        let nodes = self.nodes.iter().map(|node| (process_id(*node), node.to_string()));
        for (process, name) in nodes.chain([(WORLD_PROCESS, "world".to_owned())]).collect::<Vec<_>>() {
            self.write_metadata(Track::new(process, 0), "process_name", json!({ "name": name }));
            self.write_metadata(
                Track::new(process, 0),
                "process_sort_index",
                json!({ "sort_index": process }),
            );
        }
        for (track, name) in std::mem::take(&mut self.thread_names) {
            self.write_metadata(track, "thread_name", json!({ "name": name }));
        }
        let fingerprint = crate::hex(&outcome.fingerprint);
        let run_details = json!({ "scenario": plan.scenario, "seed": plan.seed, "fingerprint": fingerprint });
        let events = self.text.trim_end_matches(",\n");
        Some(format!(
            "{{\"displayTimeUnit\":\"ns\",\"otherData\":{run_details},\"traceEvents\":[\n{events}\n]}}\n"
        ))
    }

    /// Chooses the track of an event, and records its node and thread for the metadata.
    fn register_track(&mut self, line: &Line<'_>) -> Track {
        // `place` returns the node and the boot that the event belongs to, if any.
        let (Some(node), _boot) = line.place() else { return Track::WORLD };
        self.nodes.insert(node);
        // An event's subjects are the streams that it concerns.
        let (thread, name) = match (line.event, line.subjects.first()) {
            (Event::DiskAnswered { .. } | Event::Commit { .. }, _) => (DISK_THREAD, "disk"),
            (Event::Booted { .. } | Event::Died { .. }, _) => (LIFECYCLE_THREAD, "lifecycle"),
            (Event::FrameSent { lane, .. }, _) => (
                FIRST_LANE_THREAD + u64::from(lane.0),
                line.lanes.get(usize::from(lane.0)).copied().unwrap_or("traffic"),
            ),
            (_, Some(subject)) => (FIRST_LANE_THREAD + u64::from(subject.lane.0), line.lane(subject)),
            (_, None) => (LIFECYCLE_THREAD, "lifecycle"),
        };
        let track = Track::new(process_id(node), thread);
        self.thread_names.entry(track).or_insert_with(|| name.to_owned());
        track
    }

    fn close_slice(&mut self, at: SimTime, track: Track) {
        if let Some((from, description)) = self.open_slices.remove(&track) {
            self.write_event(
                phase::SLICE,
                from,
                track,
                &description,
                json!({ "dur": micros(SimTime(at.0 - from.0)) }),
            );
        }
    }

    fn write_metadata(&mut self, track: Track, name: &str, arguments: Value) {
        self.write_event(phase::METADATA, SimTime(0), track, name, json!({ "args": arguments }));
    }

    /// Appends one trace event, with the common fields and `extra_fields`.
    fn write_event(&mut self, phase: &str, at: SimTime, track: Track, name: &str, extra_fields: Value) {
        let mut object =
            json!({ "ph": phase, "ts": micros(at), "pid": track.process, "tid": track.thread, "name": name });
        if let (Some(object), Value::Object(extra_fields)) = (object.as_object_mut(), extra_fields) {
            object.extend(extra_fields);
        }
        self.text += &format!("{object},\n");
    }
}

fn process_id(node: NodeId) -> u64 {
    PROCESS_ID_SPACING * (u64::from(node.0) + 1)
}

fn micros(time: SimTime) -> f64 {
    to_f64(time.0) / 1_000.0
}
