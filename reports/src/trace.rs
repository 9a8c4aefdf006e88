//! Exports the events of a run in the Trace Event Format, for ui.perfetto.dev and chrome://tracing.
//!
//! Each node is a process, with a thread for its lifecycle, its disk and each lane. In this format, a *slice*
//! is an interval on a thread, and a *flow* is an arrow between two slices. Boots and commit batches are
//! slices, and each delivered frame is a flow. The gauges and the backlog of a node are *counters*.
//!
//! The trace holds every event of the run. A flow must connect slices, so a frame's send and delivery last
//! 1 ns. Perfetto nests simultaneous events and attaches a flow to the innermost, so an event is delayed if
//! necessary, until [`SPACING_NS`] after the previous one.

use crate::format::count;
use crate::plot::to_f64;
use groundhog_core::ledger::event::Event;
use groundhog_core::ledger::observer::Line;
use groundhog_core::metrics::record::MessageLog;
use groundhog_core::outcome::Outcome;
use groundhog_core::outcome::account::FailureKind;
use groundhog_core::plan::Plan;
use groundhog_core::units::{NodeId, SimTime};
use groundhog_engine::host::observe::commit::CommitEvent;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{Arguments, Write};

/// Thread numbers within a node. Lanes are numbered from `FIRST_LANE_THREAD` upwards.
const LIFECYCLE_THREAD: u64 = 1;
const DISK_THREAD: u64 = 2;
const FIRST_LANE_THREAD: u64 = 3;

/// The thread number for events and metadata that belong to a whole process.
const MAIN_THREAD: u64 = 0;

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
    pub const COUNTER: &str = "C";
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
    const WORLD: Self = Self::new(WORLD_PROCESS, MAIN_THREAD);

    const fn new(process: u64, thread_number: u64) -> Self {
        Self { process, thread: process + thread_number }
    }
}

/// A boot or a batch that has not ended yet. Its slice is written when its duration is known.
struct OpenSlice {
    start: SimTime,
    name: String,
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
    /// The boot or batch that is in progress on each track.
    open_slices: BTreeMap<Track, OpenSlice>,
    /// The earliest timestamp for the next event.
    next_ns: u64,
    /// When and where each frame was sent, by frame number.
    sends: BTreeMap<u64, (SimTime, Track)>,
}

impl Trace {
    /// The maximum number of events in a trace. Viewers cannot open longer ones.
    pub const MOST_EVENTS: u64 = 200_000;

    /// Explains why a run with this number of events has no trace.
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
        self.update_open_slices(line.event, at, track);
        self.write_line(line, at, track);
    }

    /// Opens or closes a slice if the event starts or ends a boot or a batch.
    fn update_open_slices(&mut self, event: &Event<'_>, at: SimTime, track: Track) {
        match *event {
            Event::Booted { life, .. } => {
                self.open_slices.insert(track, OpenSlice { start: at, name: format!("boot {}", life.0) });
            }
            Event::Commit { event: CommitEvent::BatchClosed { batch, .. }, .. } => {
                // A batch's slice starts when the batch stops gathering changes.
                self.open_slices.insert(track, OpenSlice { start: at, name: format!("batch {}", batch.0) });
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
    }

    /// Writes the send or delivery of a frame as a slice, and any other event as an instant.
    fn write_line(&mut self, line: &Line<'_>, at: SimTime, track: Track) {
        let kind = line.event.word();
        let what = json!(line.description());
        // `dur` is in microseconds, so this slice lasts 1 ns.
        let slice = format_args!(r#""dur":0.001,"args":{{"what":{what}}}"#);
        match *line.event {
            Event::FrameSent { frame, .. } => {
                self.write_event(phase::SLICE, at, track, kind, slice);
                self.sends.insert(frame.0, (at, track));
            }
            Event::FrameDelivered { frame, .. } => {
                self.write_event(phase::SLICE, at, track, kind, slice);
                self.write_flow(frame.0, at, track);
            }
            _ => {
                // The scope `t` draws the instant on its own thread only.
                let instant = format_args!(r#""s":"t","args":{{"what":{what}}}"#);
                self.write_event(phase::INSTANT, at, track, kind, instant);
            }
        }
    }

    /// Connects a delivery to its send. A flow cannot branch, so each delivery of a duplicated frame gets its
    /// own flow, whose id is the number of events so far.
    fn write_flow(&mut self, frame: u64, at: SimTime, track: Track) {
        let Some(&(sent_at, sender)) = self.sends.get(&frame) else { return };
        // The binding point `e` attaches each end to the slice that encloses it.
        let id = self.events;
        let flow = format_args!(r#""cat":"frame","id":{id},"bp":"e""#);
        self.write_event(phase::FLOW_START, sent_at, sender, "frame", flow);
        self.write_event(phase::FLOW_END, at, track, "frame", flow);
    }

    /// Adds a counter for each gauge of each node, and one for the messages that are on their way to it.
    pub fn add_counters(&mut self, log: &MessageLog) {
        if self.events > Self::MOST_EVENTS {
            return;
        }
        for (&(node, id), track) in log.gauges.iter().flatten() {
            self.write_counter(node, id, track.unit, &track.readings);
        }
        let mut changes: BTreeMap<NodeId, BTreeMap<SimTime, i64>> = BTreeMap::new();
        for record in log.records() {
            let changes = changes.entry(record.to).or_default();
            *changes.entry(record.offered_at).or_default() += 1;
            // The record of a message that is still waiting ends with the run, but its wait does not.
            if record.failure.as_ref().is_none_or(|failure| failure.kind != FailureKind::Waiting) {
                *changes.entry(record.ended_at).or_default() -= 1;
            }
        }
        for (node, changes) in changes {
            let mut backlog = 0;
            let mut readings = Vec::new();
            for (at, change) in changes {
                backlog += change;
                readings.push((at, backlog.unsigned_abs()));
            }
            self.write_counter(Some(node), "backlog", "messages", &readings);
        }
    }

    fn write_counter(&mut self, node: Option<NodeId>, name: &str, unit: &str, readings: &[(SimTime, u64)]) {
        self.nodes.extend(node);
        let track = node.map_or(Track::WORLD, |node| Track::new(process_id(node), MAIN_THREAD));
        let unit = json!(unit);
        for &(at, value) in readings {
            self.write_event(phase::COUNTER, at, track, name, format_args!(r#""args":{{{unit}:{value}}}"#));
        }
    }

    /// Returns the JSON document, or `None` if the run exceeded [`Self::MOST_EVENTS`].
    pub fn finish(mut self, plan: &Plan, outcome: &Outcome) -> Option<String> {
        if self.events > Self::MOST_EVENTS {
            return None;
        }
        let end = SimTime(outcome.covered.0.max(self.next_ns));
        for track in self.open_slices.keys().copied().collect::<Vec<_>>() {
            self.close_slice(end, track);
        }
        self.write_faults(outcome);
        self.write_track_names();
        let fingerprint = crate::format::hex(&outcome.fingerprint);
        let run_details = json!({ "scenario": plan.scenario, "seed": plan.seed, "fingerprint": fingerprint });
        let events = self.text.trim_end_matches(",\n");
        Some(format!(
            "{{\"displayTimeUnit\":\"ns\",\"otherData\":{run_details},\"traceEvents\":[\n{events}\n]}}\n"
        ))
    }

    /// Writes each fault as an asynchronous interval in the world process.
    fn write_faults(&mut self, outcome: &Outcome) {
        for (id, span) in outcome.fault_spans.iter().enumerate() {
            for (phase, at) in [(phase::ASYNC_BEGIN, span.from), (phase::ASYNC_END, span.until)] {
                // `id2` pairs the beginning with the end.
                let identity = format_args!(r#""cat":"fault","id2":{{"local":"{id:#x}"}}"#);
                self.write_event(phase, at, Track::WORLD, &span.label, identity);
            }
        }
    }

    /// Writes the name and position of each process, and the name of each thread.
    fn write_track_names(&mut self) {
        let nodes = self.nodes.iter().map(|node| (process_id(*node), node.to_string()));
        let processes: Vec<_> = nodes.chain([(WORLD_PROCESS, "world".to_owned())]).collect();
        for (process, name) in processes {
            let track = Track::new(process, MAIN_THREAD);
            self.write_metadata(track, "process_name", json!({ "name": name }));
            self.write_metadata(track, "process_sort_index", json!({ "sort_index": process }));
        }
        for (track, name) in std::mem::take(&mut self.thread_names) {
            self.write_metadata(track, "thread_name", json!({ "name": name }));
        }
    }

    /// Chooses the track of an event, and records its node and thread for the metadata.
    fn register_track(&mut self, line: &Line<'_>) -> Track {
        let (Some(node), _boot) = line.place() else { return Track::WORLD };
        self.nodes.insert(node);
        // An event's subjects are the streams that it concerns.
        let (thread, name) = match (line.event, line.subjects.first()) {
            (Event::DiskAnswered { .. } | Event::Commit { .. }, _) => (DISK_THREAD, "disk"),
            (Event::Booted { .. } | Event::Died { .. }, _) => (LIFECYCLE_THREAD, "lifecycle"),
            // A lane that has no name is shown as "traffic".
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

    /// Writes the track's open slice, if it has one.
    fn close_slice(&mut self, end: SimTime, track: Track) {
        let Some(OpenSlice { start, name }) = self.open_slices.remove(&track) else { return };
        let duration = micros(SimTime(end.0 - start.0));
        self.write_event(phase::SLICE, start, track, &name, format_args!(r#""dur":{duration:?}"#));
    }

    fn write_metadata(&mut self, track: Track, name: &str, arguments: serde_json::Value) {
        self.write_event(phase::METADATA, SimTime(0), track, name, format_args!(r#""args":{arguments}"#));
    }

    /// Appends one trace event. Building a JSON value for each would take longer than the simulation.
    fn write_event(&mut self, phase: &str, at: SimTime, track: Track, name: &str, fields: Arguments<'_>) {
        let Track { process, thread } = track;
        let name = json!(name);
        let time = micros(at);
        let common =
            format_args!(r#""ph":"{phase}","ts":{time:?},"pid":{process},"tid":{thread},"name":{name}"#);
        writeln!(self.text, "{{{common},{fields}}},").expect("a string takes any text");
    }
}

fn process_id(node: NodeId) -> u64 {
    PROCESS_ID_SPACING * (u64::from(node.0) + 1)
}

fn micros(time: SimTime) -> f64 {
    to_f64(time.0) / 1_000.0
}
