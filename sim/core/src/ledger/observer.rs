//! The timeline of a run: one [`Line`] for each event, passed to a [`Sink`] that the caller supplies.
//!
//! Without a sink, nothing is formatted.

use super::actor::Actor;
use super::event::Event;
use super::names::{Names, line_head};
use crate::outcome::Violation;
use crate::units::{Lane, Life, NodeId, SimTime};

/// One line of a timeline: an event with its text and context.
#[derive(Clone, Copy, Debug)]
pub struct Line<'a> {
    /// The event's index in the run, from 0.
    pub index: u64,
    /// True simulated time.
    pub at: SimTime,
    /// Where it happened, if at one node.
    pub node: Option<NodeId>,
    /// What caused it: a task of a node, or the simulator itself.
    pub doer: Actor,
    /// The traffic that it concerns, in order. Empty for most disk events.
    pub subjects: &'a [Subject],
    /// The protection's lane names, by number.
    pub lanes: &'static [&'static str],
    /// The event itself.
    pub event: &'a Event<'a>,
    /// The formatted line.
    pub text: &'a str,
    /// The event in binary form. Unlike the text, this distinguishes any two different events.
    pub encoded: &'a [u8],
    /// The violations that this event caused. Those found at the end of the run appear only in the outcome.
    pub broken: &'a [Violation],
}

impl Line<'_> {
    /// The start of [`text`](Self::text): the time, node and kind of the event, padded to columns.
    pub fn head(&self) -> String {
        line_head(self.at, self.event)
    }

    /// The rest of [`text`](Self::text), which describes the event.
    pub fn description(&self) -> &str {
        self.text.get(self.head().len()..).unwrap_or_default().trim()
    }

    /// The name of a subject's lane, or `traffic` if the protection has not named it.
    pub fn lane(&self, subject: &Subject) -> &'static str {
        self.lanes.get(usize::from(subject.lane.0)).copied().unwrap_or("traffic")
    }

    /// The node and boot that the event names, or else those of the running task.
    pub fn place(&self) -> (Option<NodeId>, Option<Life>) {
        let (event_node, event_life) = self.event.place();
        match self.doer.place() {
            // The task fills in what the event leaves out, unless the event is about another node.
            Some((task_node, task_life)) if event_node.is_none_or(|node| node == task_node) => {
                (Some(task_node), event_life.or(Some(task_life)))
            }
            _ => (event_node, event_life),
        }
    }
}

/// Receives the lines of a timeline.
pub type Sink = Box<dyn FnMut(&Line<'_>) + Send>;

/// Traffic of one kind between two nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Subject {
    /// The sender.
    pub origin: NodeId,
    /// The final receiver.
    pub destination: NodeId,
    /// The lane that it travels on.
    pub lane: Lane,
}

/// Determines which traffic each event concerns, so that a timeline can be filtered.
pub trait Subjects: Send {
    /// The distinct subjects of an event, in order. Must be called for every event, in order.
    fn of(&mut self, at: SimTime, event: &Event<'_>, names: &Names) -> &[Subject];
}
