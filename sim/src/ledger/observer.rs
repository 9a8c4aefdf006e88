//! The timeline lines that an observer receives. Without an observer, nothing is formatted.

use super::actor::Doer;
use super::event::Event;
use super::names::{Names, line_head};
use crate::outcome::Violation;
use crate::units::{Lane, Life, NodeId, SimTime};

/// One line of a timeline: an event, and what it was seen to be.
#[derive(Clone, Copy, Debug)]
pub struct Line<'a> {
    /// The event's place in the run, from 0.
    pub index: u64,
    /// True simulated time.
    pub at: SimTime,
    /// Where it happened, if at one node.
    pub node: Option<NodeId>,
    /// Who was at work.
    pub doer: Doer,
    /// The traffic that it is about, in order; none for most events of the disk.
    pub subjects: &'a [Subject],
    /// What the protection calls its lanes, by number.
    pub lanes: &'static [&'static str],
    /// The event itself.
    pub event: &'a Event<'a>,
    /// The text.
    pub text: &'a str,
    /// Its encoding, which alone tells two events apart.
    pub encoded: &'a [u8],
    /// What invariants said to it. What they say once the run is over is in the outcome alone.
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

    /// What the lane of some traffic is called.
    pub fn lane(&self, subject: &Subject) -> &'static str {
        self.lanes.get(usize::from(subject.lane.0)).copied().unwrap_or("traffic")
    }

    /// The node and life that the event names, or else those of the task that was at work.
    pub fn place(&self) -> (Option<NodeId>, Option<Life>) {
        let (node, life) = self.event.place();
        match self.doer.place() {
            Some((at, of)) if node.is_none_or(|node| node == at) => (Some(at), life.or(Some(of))),
            _ => (node, life),
        }
    }
}

/// Takes the lines of a timeline.
pub type Sink = Box<dyn FnMut(&Line<'_>) + Send>;

/// Traffic of one kind between two nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Subject {
    /// Who sends it.
    pub origin: NodeId,
    /// Whom it is for.
    pub destination: NodeId,
    /// The lane that it travels on.
    pub lane: Lane,
}

/// Says which traffic an event is about, for whoever looks for some.
pub trait Subjects: Send {
    /// The subjects of one event, in order and each once. Is told of every event in order.
    fn of(&mut self, at: SimTime, event: &Event<'_>, names: &Names) -> &[Subject];
}
