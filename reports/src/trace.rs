//! Exports the events of a run in the Trace Event Format, for ui.perfetto.dev and chrome://tracing. Each node
//! is a process, with a thread for its lifecycle, its disk and each lane. Each delivered frame is a flow.
//!
//! The trace holds every event of the run. A flow must connect slices, so a frame's send and delivery are 1 ns long. Perfetto nests
//! simultaneous events and attaches a flow to the innermost, so events are spread at least [`SPACING_NS`] apart, in their order.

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

/// Thread numbers within a node. Lanes are numbered from `LANES` upwards.
const LIFECYCLE: u64 = 1;
const DISK: u64 = 2;
const LANES: u64 = 3;

/// The process id for global events, and the spacing of node ids. Viewers need globally unique thread ids.
const WORLD: u64 = 1;
const PROCESS_ID_SPACING: u64 = 100;

/// Minimum distance between events. It leaves a gap after a slice of 1 ns.
const SPACING_NS: u64 = 2;

/// A process and a thread.
type Track = (u64, u64);

/// Converts the events of a run to the Trace Event Format, for Perfetto.
#[derive(Default)]
pub struct Trace {
    events: u64,
    /// JSON objects, each followed by a comma.
    text: String,
    thread_names: BTreeMap<Track, String>,
    nodes: BTreeSet<NodeId>,
    /// The open slice of each track.
    open_slices: BTreeMap<Track, (SimTime, String)>,
    /// The earliest timestamp for the next event.
    next_ns: u64,
    /// When and where each frame was sent.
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

    /// Adds the next event.
    pub fn take(&mut self, line: &Line<'_>) {
        self.events += 1;
        if self.events > Self::MOST_EVENTS {
            self.text = String::new();
            return;
        }
        let at = SimTime(line.at.0.max(self.next_ns));
        self.next_ns = at.0.saturating_add(SPACING_NS);
        let track = self.track(line);
        let word = line.event.word();
        let what = line.description();
        match *line.event {
            Event::Booted { life, .. } => {
                _ = self.open_slices.insert(track, (at, format!("boot {}", life.0)))
            }
            Event::Commit { event: CommitEvent::BatchClosed { batch, .. }, .. } => {
                self.open_slices.insert(track, (at, format!("batch {}", batch.0)));
            }
            Event::Commit {
                event: CommitEvent::BatchDurable { .. } | CommitEvent::BatchFailed { .. },
                ..
            } => {
                self.close_slice(at, track);
            }
            Event::Died { .. } => {
                self.close_slice(at, track);
                self.close_slice(at, (track.0, track.0 + DISK));
            }
            _ => {}
        }
        let slice = json!({ "dur": 0.001, "args": { "what": what } });
        match *line.event {
            Event::FrameSent { frame, .. } => {
                self.object("X", at, track, word, slice);
                self.sends.insert(frame.0, (at, track));
            }
            Event::FrameDelivered { frame, .. } => {
                self.object("X", at, track, word, slice);
                self.flow(frame.0, at, track);
            }
            _ => self.object("i", at, track, word, json!({ "s": "t", "args": { "what": what } })),
        }
    }

    /// Connects a delivery to its send. A flow has one end, so each delivery of a duplicated frame gets its own.
    fn flow(&mut self, frame: u64, at: SimTime, track: Track) {
        let Some(&(sent_at, sender)) = self.sends.get(&frame) else { return };
        let flow = json!({ "cat": "frame", "id": self.events, "bp": "e" });
        self.object("s", sent_at, sender, "frame", flow.clone());
        self.object("f", at, track, "frame", flow);
    }

    /// Returns the JSON document, or `None` if the run exceeded [`Self::MOST_EVENTS`].
    pub fn finish(mut self, plan: &Plan, outcome: &Outcome) -> Option<String> {
        if self.events > Self::MOST_EVENTS {
            return None;
        }
        for track in self.open_slices.keys().copied().collect::<Vec<_>>() {
            self.close_slice(SimTime(outcome.covered.0.max(self.next_ns)), track);
        }
        for (id, span) in outcome.fault_spans.iter().enumerate() {
            for (phase, at) in [("b", span.from), ("e", span.until)] {
                let which = json!({ "cat": "fault", "id2": { "local": format!("{id:#x}") } });
                self.object(phase, at, (WORLD, WORLD), &span.label, which);
            }
        }
        let nodes = self.nodes.iter().map(|node| (process(*node), node.to_string()));
        for (process, name) in nodes.chain([(WORLD, "world".to_owned())]).collect::<Vec<_>>() {
            self.metadata((process, process), "process_name", json!({ "name": name }));
            self.metadata((process, process), "process_sort_index", json!({ "sort_index": process }));
        }
        for (track, name) in std::mem::take(&mut self.thread_names) {
            self.metadata(track, "thread_name", json!({ "name": name }));
        }
        let about = json!({ "scenario": plan.scenario, "seed": plan.seed, "fingerprint": crate::hex(&outcome.fingerprint) });
        let events = self.text.trim_end_matches(",\n");
        Some(format!("{{\"displayTimeUnit\":\"ns\",\"otherData\":{about},\"traceEvents\":[\n{events}\n]}}\n"))
    }

    fn track(&mut self, line: &Line<'_>) -> Track {
        let Some(node) = line.place().0 else { return (WORLD, WORLD) };
        self.nodes.insert(node);
        let (thread, name) = match (line.event, line.subjects.first()) {
            (Event::DiskAnswered { .. } | Event::Commit { .. }, _) => (DISK, "disk"),
            (Event::Booted { .. } | Event::Died { .. }, _) => (LIFECYCLE, "lifecycle"),
            (Event::FrameSent { lane, .. }, _) => {
                (LANES + u64::from(lane.0), line.lanes.get(usize::from(lane.0)).copied().unwrap_or("traffic"))
            }
            (_, Some(subject)) => (LANES + u64::from(subject.lane.0), line.lane(subject)),
            (_, None) => (LIFECYCLE, "lifecycle"),
        };
        let track = (process(node), process(node) + thread);
        self.thread_names.entry(track).or_insert_with(|| name.to_owned());
        track
    }

    fn close_slice(&mut self, at: SimTime, track: Track) {
        if let Some((from, what)) = self.open_slices.remove(&track) {
            self.object("X", from, track, &what, json!({ "dur": micros(SimTime(at.0 - from.0)) }));
        }
    }

    fn metadata(&mut self, track: Track, what: &str, arguments: Value) {
        self.object("M", SimTime(0), track, what, json!({ "args": arguments }));
    }

    fn object(&mut self, phase: &str, at: SimTime, (process, thread): Track, name: &str, more: Value) {
        let mut object =
            json!({ "ph": phase, "ts": micros(at), "pid": process, "tid": thread, "name": name });
        if let (Some(object), Value::Object(more)) = (object.as_object_mut(), more) {
            object.extend(more);
        }
        self.text += &format!("{object},\n");
    }
}

fn process(node: NodeId) -> u64 {
    PROCESS_ID_SPACING * (u64::from(node.0) + 1)
}

fn micros(time: SimTime) -> f64 {
    to_f64(time.0) / 1_000.0
}
