//! Chooses the [`Caption`] of each event: its text, its place in the diagram and its [`Role`].

use super::{FIRST_BOOT, Frame, Role, Rows};
use crate::sequence_diagram::{Mark, Place};
use crate::timeline::caption::{Caption, copy_suffix, event_text, spaced};
use groundhog_core::ledger::event::{DiagramStep, Event, LastStep};
use groundhog_core::ledger::observer::Line;
use groundhog_core::plan::fault::disk::DiskOperation;
use groundhog_core::units::{FaultId, FrameNumber, Life, MessageId, NodeId, REPLAYED};
use groundhog_engine::host::observe::commit::CommitEvent;
use groundhog_engine::store::name::is_note;

/// The kind of event that reports an external program's file operation.
const SYSTEM_CALL: &str = "call";

impl Rows {
    /// Chooses the caption of any event, or returns `None` if the event is a detail.
    pub(super) fn caption(&mut self, line: &Line<'_>) -> Option<Caption> {
        match (line.event, self.describer) {
            (Event::Seen { .. }, _) if self.is_external && line.event.word() == SYSTEM_CALL => {
                Some(Caption::new(line, Mark::Plain, line.description().to_owned()).with_role(Role::Disk))
            }
            (Event::Seen { event }, _) if let Some(step) = event.diagram_step() => step_caption(line, step),
            (Event::Engine { .. } | Event::Seen { .. }, Some(describe)) => {
                // The protection captions its own events. It can note each message's sequence number, for the
                // labels of frames.
                describe(line, &mut self.sequence_numbers)
            }
            (Event::Commit { life: boot, event, .. }, _) => commit_caption(line, *boot, event),
            (event, _) => self.simulator_caption(line, event),
        }
    }

    /// The caption of an event of the simulator itself: boots, crashes, faults, frames and disk operations.
    fn simulator_caption(&mut self, line: &Line<'_>, event: &Event<'_>) -> Option<Caption> {
        match *event {
            Event::DiskAnswered { .. } => self.disk_caption(line),
            // These are routine.
            Event::Booted { life: FIRST_BOOT, .. } | Event::Ready { .. } | Event::Intended { .. } => None,
            Event::Booted { life: boot, .. } => {
                Some(Caption::new(line, Mark::Boot, format!("starts boot {}", boot.0)))
            }
            Event::Died { death: crash_kind, during: last_commit_step, .. } => {
                let suffix = match last_commit_step {
                    None => String::new(),
                    // Batches are numbered from 1, so 0 means that there is no batch to name.
                    Some(LastStep(step, batch, _)) if batch.0 == 0 => format!("; {}", spaced(step.id())),
                    Some(LastStep(step, batch, _)) => format!("; batch {}: {}", batch.0, spaced(step.id())),
                };
                Some(Caption::new(line, Mark::Death, format!("{}{suffix}", spaced(crash_kind.id()))))
            }
            Event::PowerLost { kept, lost, .. } => {
                let text = format!("{lost} of {} unflushed changes lost", kept + lost);
                Some(Caption::new(line, Mark::Plain, text).with_role(Role::Landmark))
            }
            Event::Quiesced if !self.has_faults => None,
            Event::Quiesced => Some(Caption::new(line, Mark::Plain, "all faults have ended".to_owned())),
            Event::FaultBegan { fault } => self.fault_caption(fault, "begins"),
            Event::FaultEnded { fault } => self.fault_caption(fault, "ends"),
            Event::ReplayMissed { .. } => Some(Caption::new(
                line,
                Mark::Plain,
                format!("attacker sends nothing: {}", line.description()),
            )),
            Event::ClockSet { .. } => Some(Caption::verbatim(line, Mark::Fault)),
            Event::OpenFailed { .. } | Event::Panicked { .. } => {
                Some(Caption::verbatim(line, Mark::Wrong).with_role(Role::Landmark))
            }
            Event::NotSent { message, cause, .. } => {
                let outcome =
                    if self.dispatched.contains(&message) { "is not sent again" } else { "is not sent" };
                Some(Caption::new(line, Mark::Plain, format!("{message} {outcome}: {}", spaced(cause.id()))))
            }
            Event::FrameSent { .. } => self.sent_frame_caption(line),
            Event::FrameDelivered { frame, duplicate, .. } => {
                let frame = self.frames.get_mut(&frame)?;
                frame.has_arrived = true;
                let text = frame.label.clone() + if duplicate { " again" } else { "" };
                Some(Caption::at(Place::Between(frame.from, frame.to), text))
            }
            Event::FrameLost { frame, cause, .. } => self.lost_frame_caption(frame, &spaced(cause.id())),
            _ => Some(Caption::verbatim(line, Mark::Plain)),
        }
    }

    /// Remembers a frame for the captions of its delivery or loss, and captions it if it is a copy.
    fn sent_frame_caption(&mut self, line: &Line<'_>) -> Option<Caption> {
        let Event::FrameSent { frame, message, copy, from, to, .. } = *line.event else { return None };
        let message = message.or_else(|| self.replayed_message(line, from));
        let label = match message {
            Some(message) => format!("{message}{}", copy_suffix(copy)),
            None => "a frame".to_owned(),
        };
        let sender = if copy == REPLAYED { "attacker sends" } else { "sends" };
        let text = format!("{sender} {label} to n{}", to.0);
        self.frames.insert(frame, Frame { from, to, message, label, has_arrived: false });
        // Copy 0 is the original, for which the arrow of its delivery is enough.
        (copy > 0).then(|| Caption::new(line, Mark::Plain, text))
    }

    /// Finds the message that an attacker's frame replays, from the names in the event's text. Adds the
    /// message to `replays`, so that the description of the plan's action can name it.
    fn replayed_message(&mut self, line: &Line<'_>, attacker: NodeId) -> Option<MessageId> {
        let message = self.names.rename(None, line.description()).messages.pop_first()?;
        self.replays.insert((line.at.as_us(), attacker), message);
        Some(message)
    }

    fn lost_frame_caption(&self, frame: FrameNumber, cause: &str) -> Option<Caption> {
        // A frame can be lost after it has arrived, before the receiver has acted on it.
        let Frame { from, to, message, label, has_arrived } = self.frames.get(&frame)?;
        let is_dispatched = message.is_some_and(|message| self.dispatched.contains(&message));
        let (node, text) = match (has_arrived, is_dispatched) {
            // The message was acted on, so losing the receiver's copy of the frame does not matter.
            (true, true) => return None,
            (true, false) => (to, format!("{label} lost: {cause}")),
            (false, true) => (from, format!("a frame with {label} does not reach n{}: {cause}", to.0)),
            (false, false) => (from, format!("{label} to n{} lost: {cause}", to.0)),
        };
        Some(Caption::at(Place::At(*node, Mark::Plain), text))
    }

    /// Shows an operation that a fault struck, and otherwise only one that changes data or makes it durable.
    /// The writes and flushes of an external program are hidden too, because its system calls already show them.
    fn disk_caption(&mut self, line: &Line<'_>) -> Option<Caption> {
        use DiskOperation::{CreateDirectory, Length, List, LockDirectory, Open, Read};
        let Event::DiskAnswered { number, operation, error, injected, .. } = *line.event else { return None };
        let description = line.description();
        // Drop the operation's number and shorten its paths.
        let text = description.strip_prefix(&format!("op {number} ")).unwrap_or(description);
        let is_routine = self.is_routine_directory_operation(line, operation, text) && line.broken.is_empty();
        let text = text.split(' ').map(short_path).collect::<Vec<_>>().join(" ");
        if injected {
            Some(Caption::new(line, Mark::Fault, text).with_role(Role::Step))
        } else if self.is_external
            || is_routine
            || matches!(operation, CreateDirectory | Length | List | LockDirectory | Open | Read)
        {
            None
        } else {
            let mark = if error.is_some() { Mark::Wrong } else { Mark::Plain };
            Some(Caption::new(line, mark, text).with_role(Role::Disk))
        }
    }

    /// Whether the operation only prepares a directory during a boot, flushes one in which no name has changed, or
    /// concerns a store's note. `text` is the operation's id, followed by its paths.
    fn is_routine_directory_operation(
        &mut self,
        line: &Line<'_>,
        operation: DiskOperation,
        text: &str,
    ) -> bool {
        use DiskOperation::{Create, FlushDirectory, Remove, RemoveDirectory, Rename};
        let Some(node) = line.node else { return false };
        let mut paths = text.split(' ').skip(1);
        if paths.clone().any(|path| path.rsplit('/').next().is_some_and(is_note)) {
            return true;
        }
        match operation {
            RemoveDirectory => self.rows_before_boot.contains_key(&node),
            FlushDirectory => {
                let directory = paths.next().unwrap_or_default().to_owned();
                !self.changed_directories.remove(&(node, directory))
            }
            Create | Remove | Rename => {
                let parent = |path: &str| path.rsplit_once('/').map_or(".", |(parent, _)| parent).to_owned();
                // A rename has the word `to` between its paths.
                self.changed_directories.extend(paths.step_by(2).map(|path| (node, parent(path))));
                false
            }
            _ => false,
        }
    }

    fn fault_caption(&self, fault: FaultId, begins_or_ends: &str) -> Option<Caption> {
        let (node, label) = self.fault_labels.get(&fault)?;
        Some(Caption::at(Place::At(*node, Mark::Fault), format!("fault {begins_or_ends}: {label}")))
    }
}

/// The caption of an event that specifies its own shape.
fn step_caption(line: &Line<'_>, step: DiagramStep<'_>) -> Option<Caption> {
    match step {
        DiagramStep::Arrow { from, label } | DiagramStep::Call { from, label, .. } => {
            Some(Caption::at(Place::Between(from, line.node?), label.to_owned()))
        }
        DiagramStep::Request { message, altered: Some(field) } => {
            Some(Caption::new(line, Mark::Plain, format!("gets {message} with {field} changed")))
        }
        DiagramStep::Fault => Some(Caption::verbatim(line, Mark::Fault).with_role(Role::Step)),
        _ => None,
    }
}

/// Keeps only the last component of a deep path, because a column is narrow. The event listing has all of it.
fn short_path(word: &str) -> String {
    match word.rsplit_once('/') {
        Some((directory, name)) if directory.contains('/') => format!(".../{name}"),
        _ => word.to_owned(),
    }
}

/// The caption of an event of the group commit, which writes a node's records to its store in batches.
fn commit_caption(line: &Line<'_>, boot: Life, event: &CommitEvent<'_>) -> Option<Caption> {
    match *event {
        CommitEvent::BatchDurable { batch } => {
            Some(Caption::new(line, Mark::Plain, format!("reports batch {} durable", batch.0)))
        }
        // Every node opens an empty store at its first boot.
        CommitEvent::Opened { restored: 0, unrestorable: 0, .. } if boot == FIRST_BOOT => None,
        CommitEvent::Opened { .. } => {
            Some(Caption::new(line, Mark::Plain, event_text(line)).with_role(Role::Landmark))
        }
        CommitEvent::BatchFailed { .. } | CommitEvent::LoadFailed { .. } => {
            Some(Caption::verbatim(line, Mark::Wrong))
        }
        _ => None,
    }
}
