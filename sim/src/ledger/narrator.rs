//! Completes timeline lines with facts that their events do not hold.
//!
//! These facts are collected only if the run has a sink. They are neither hashed nor checked.

use super::event::Event;
use super::names::{Names, line_head};
use crate::units::{FrameNumber, MessageId, SimTime};
use std::collections::{BTreeMap, BTreeSet};

/// A fact about the next event of one kind.
#[derive(Debug)]
pub(crate) enum Annotation {
    /// The files of the next disk operation.
    Files(String),
    /// The name of the message in the next frame, which an attacker replays.
    Replayed(String),
}

#[derive(Debug, Default)]
pub(super) struct Narrator {
    next: Option<Annotation>,
    replayed: BTreeMap<FrameNumber, String>,
    dispatched: BTreeSet<MessageId>,
}

impl Narrator {
    pub fn annotate(&mut self, annotation: Annotation) {
        self.next = Some(annotation);
    }

    /// The line of an event. Must be called for every event, in order.
    pub fn line(&mut self, at: SimTime, event: &Event<'_>, names: &Names) -> String {
        self.dispatched.extend(event.dispatched());
        let line = names.line(at, event);
        match (*event, self.next.take()) {
            (Event::DiskAnswered { .. }, Some(Annotation::Files(files))) => {
                let mut line = line_head(at, event);
                event.say_disk_operation(&mut line, Some(&files)).expect("writing to a string cannot fail");
                line
            }
            (Event::FrameSent { frame, .. }, Some(Annotation::Replayed(message))) => {
                let line = format!("{line} {message}");
                self.replayed.insert(frame, message);
                line
            }
            (_, unused) => {
                self.next = unused;
                line + &self.suffix(event)
            }
        }
    }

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
