//! The text that describes each event in a timeline, after the columns with its time, node and kind.

use super::{Event, LastStep};
use crate::ledger::names::Names;
use crate::units::{MessageId, REPLAYED};
use groundhog_engine::identity::NodeLookup;
use std::fmt::{self, Write};

impl Event<'_> {
    /// Appends a description of the event.
    ///
    /// # Errors
    /// If writing to `out` fails.
    #[doc(hidden)]
    pub fn say(&self, out: &mut String, names: &Names) -> fmt::Result {
        // Lets a protection's events show an account (a DID) as the node that owns it.
        let node_of: NodeLookup<'_> = &|did| (names.account_of)(did).map(|node| node.0);
        match *self {
            Self::Booted { wall, .. } => write!(out, "wall {wall}"),
            Self::Ready { .. } | Self::Quiesced => Ok(()),
            // A panic message may span several lines, so collapse its whitespace.
            Self::Panicked { message, .. } => {
                message.split_whitespace().try_for_each(|word| write!(out, "{word} "))
            }
            Self::ThreadStarted { task, .. } => write!(out, "started by {task}"),
            Self::OpenFailed { reason, .. } => out.write_str(reason),
            Self::Died { .. } => self.describe_crash(out),
            Self::PowerLost { kept, lost, .. } => write!(out, "unflushed changes: {kept} kept, {lost} lost"),
            Self::ClockSet { from, to, .. } => {
                let step_ms = i128::from(to.0) - i128::from(from.0);
                write!(out, "by {step_ms:+} ms, from {from}")
            }
            Self::DiskAnswered { .. } => self.describe_disk_operation(out, None),
            Self::FaultBegan { fault } | Self::FaultEnded { fault } => {
                write!(out, "fault {}", fault.0)?;
                if let Some(label) = names.faults.get(&fault) {
                    write!(out, ": {label}")?;
                }
                Ok(())
            }
            Self::Intended { message, to, lane, .. } => {
                write!(out, "message {message} to n{} {}", to.0, names.lane(lane))
            }
            Self::NotSent { message, cause, .. } => write!(out, "message {message}: {}", cause.id()),
            Self::FrameSent { frame, message, copy, to, lane, channel, bytes, .. } => {
                let lane = names.lane(lane);
                write!(out, "frame {} to n{} {lane} ch {channel} {bytes} B", frame.0, to.0)?;
                write!(out, "{}", MessageSuffix(message))?;
                // An attacker's frame may be new, as in a flood. The narrator knows whether it is a replay.
                if copy == REPLAYED {
                    write!(out, " from an attacker")
                } else {
                    write!(out, "{}", Copy(copy))
                }
            }
            Self::FrameLost { frame, message, cause } => {
                write!(out, "frame {}: {}{}", frame.0, cause.id(), MessageSuffix(message))
            }
            Self::FrameDelivered { frame, message, duplicate, .. } => {
                let duplicate = if duplicate { " (duplicate)" } else { "" };
                write!(out, "frame {}{duplicate}{}", frame.0, MessageSuffix(message))
            }
            Self::ReplayMissed { .. } => {
                out.write_str("no such frame was recorded, or there is no connection")
            }
            Self::Commit { event, .. } => event.say(out),
            Self::Engine { event, .. } => event.say(out, node_of),
            Self::Seen { event } => event.say(out, node_of),
        }
    }

    /// Describes a crash. Writes nothing for any other event.
    fn describe_crash(&self, out: &mut String) -> fmt::Result {
        let Self::Died { death, during: last_step, gathering: is_next_batch_waiting, fault, .. } = *self
        else {
            return Ok(());
        };
        out.write_str(death.id())?;
        if let Some(LastStep(step, batch, roles)) = last_step {
            write!(out, ", last step {} of batch {}{roles}", step.id(), batch.0)?;
        }
        if is_next_batch_waiting {
            out.write_str(", next batch waiting")?;
        }
        if let Some(fault) = fault {
            write!(out, ", fault {}", fault.0)?;
        }
        Ok(())
    }

    /// Describes a disk operation on `files`. Writes nothing for any other event.
    pub(in crate::ledger) fn describe_disk_operation(
        &self,
        out: &mut String,
        files: Option<&str>,
    ) -> fmt::Result {
        let Self::DiskAnswered { number, operation, bytes, error, injected, .. } = *self else {
            return Ok(());
        };
        write!(out, "op {number} {}", operation.id())?;
        if let Some(files) = files {
            write!(out, " {files}")?;
        }
        if bytes > 0 {
            write!(out, " {bytes} B")?;
        }
        if let Some(error) = error {
            write!(out, " failed: {}", error.id())?;
        }
        if injected {
            out.write_str(" (fault)")?;
        }
        Ok(())
    }
}

/// Formats an optional message id as the suffix of a timeline line.
#[doc(hidden)]
pub struct MessageSuffix(pub Option<MessageId>);

impl fmt::Display for MessageSuffix {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.map_or(Ok(()), |message| write!(f, " message {message}"))
    }
}

/// Formats a copy number as the suffix of a timeline line. The original has no suffix.
#[doc(hidden)]
pub struct Copy(pub u32);

impl fmt::Display for Copy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.0 {
            0 => Ok(()),
            REPLAYED => f.write_str(" replayed"),
            crate::units::FETCHED => f.write_str(" from the inbox"),
            copy => write!(f, " copy {copy}"),
        }
    }
}
