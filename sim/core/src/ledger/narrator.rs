//! Completes timeline lines with facts that their events do not hold, such as the files of a disk operation.
//!
//! The world supplies such a fact as an [`Annotation`] before it records the event. Facts are collected only
//! if the run produces a timeline. They are neither hashed nor checked.

use super::event::Event;
use super::names::{Names, line_head};
use crate::sorted::{SortedMap, SortedSet};
use crate::units::{FrameNumber, MessageId, SimTime};

/// A fact about the next event of one kind.
#[derive(Debug)]
pub(crate) enum Annotation {
    /// The files of the next disk operation.
    Files(String),
    /// The name of the message in the next frame, which an attacker replays.
    Replayed(String),
}

/// Formats the lines of one run, and remembers what later lines need to mention.
#[derive(Debug, Default)]
pub(super) struct Narrator {
    /// The annotation whose event has not been recorded yet.
    pending: Option<Annotation>,
    /// The name of the message in each replayed frame, for the line of the frame's delivery or loss.
    replayed: SortedMap<FrameNumber, String>,
    /// The messages dispatched so far. A later loss of a copy is marked `already dispatched`.
    dispatched: SortedSet<MessageId>,
}

impl Narrator {
    pub fn annotate(&mut self, annotation: Annotation) {
        self.pending = Some(annotation);
    }

    /// The line of an event. Must be called for every event, in order.
    pub fn line(&mut self, at: SimTime, event: &Event<'_>, names: &Names) -> String {
        if let Some(message) = event.dispatched() {
            self.dispatched.insert(message);
        }
        let line = names.line(at, event);
        match (*event, self.pending.take()) {
            (Event::DiskAnswered { .. }, Some(Annotation::Files(files))) => {
                let mut line = line_head(at, event);
                event
                    .describe_disk_operation(&mut line, Some(&files))
                    .expect("writing to a string cannot fail");
                line
            }
            (Event::FrameSent { frame, .. }, Some(Annotation::Replayed(message))) => {
                let line = format!("{line}: replayed {message}");
                self.replayed.insert(frame, message);
                line
            }
            (_, unused) => {
                // Any annotation is for a later event, so keep it.
                self.pending = unused;
                line + &self.suffix(event)
            }
        }
    }

    /// What earlier events add to the line of a delivery or a loss. Empty if nothing.
    fn suffix(&self, event: &Event<'_>) -> String {
        match *event {
            Event::FrameLost { message: Some(message), .. } | Event::NotSent { message, .. }
                if self.dispatched.contains(&message) =>
            {
                " (already dispatched)".to_owned()
            }
            Event::FrameDelivered { frame, .. } | Event::FrameLost { frame, .. } => {
                self.replayed.get(&frame).map_or_else(String::new, |message| format!(" {message} replayed"))
            }
            _ => String::new(),
        }
    }
}
