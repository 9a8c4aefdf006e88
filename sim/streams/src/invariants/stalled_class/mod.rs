//! `streams/stalled-class`: a stalled handler or channel delays only the classes that are pinned to its
//! channel.
//!
//! A message is checked if it is sent directly to its destination on another channel while a stall is active
//! between the two nodes. It must be dispatched within a bound that follows from the plan: twice the time to
//! cross the link and to process every frame that can be in flight to one node.
//!
//! It is skipped if another fault has delayed either node or their link since one bound before it was sent.

mod bound;

use super::prelude::*;
pub use crate::model::stalls::Stall;

#[derive(Clone, Copy)]
struct TimedMessage {
    sent_at: SimTime,
    /// Its origin, destination and class.
    ends: StreamEndpoints,
}

/// Times the messages that should bypass a stall.
#[derive(Default)]
pub(crate) struct StalledClass {
    bound_ns: u64,
    /// When each node last became ready.
    ready_at: PerNode<SimTime>,
    timed: IndexMap<MessageId, TimedMessage, FxBuildHasher>,
}

impl StalledClass {
    /// Whether a fault other than the stall has held up work between the two nodes recently enough to delay
    /// the message.
    fn was_disturbed(&self, sent_at: SimTime, (from, to, _): StreamEndpoints, now: &Now<'_>) -> bool {
        let since = SimTime(sent_at.0.saturating_sub(self.bound_ns));
        // Whether the node has restarted or was paused.
        let was_stopped = |node| {
            self.ready_at.get(node).is_some_and(|ready_at| *ready_at > since)
                || now.view.clock_span(node, since, now.at).paused_ns > 0
        };
        was_stopped(from) || was_stopped(to) || now.view.delayed_until(from, to) > Some(since)
    }

    /// Checks the time since the message was sent against the bound.
    fn check_delay(
        &self,
        message: MessageId,
        TimedMessage { sent_at, ends }: TimedMessage,
        now: &Now<'_>,
        findings: &mut Found,
    ) {
        if self.was_disturbed(sent_at, ends, now) {
            return findings.skipped();
        }
        findings.checked();
        let waited_ns = now.at.0 - sent_at.0;
        if waited_ns > self.bound_ns {
            let (from, to, class) = ends;
            let waited_ms = waited_ns / 1_000_000;
            let bound_ms = self.bound_ns / 1_000_000;
            let description = format!(
                "{class} message {message} from {from} to {to} took over {waited_ms} ms while another channel was stalled; at most {bound_ms} ms is allowed"
            );
            findings.violation(to, description);
        }
    }
}

/// Whether a stall is active between the two nodes, and no active stall blocks the class.
fn bypasses_stall(now: &Now<'_>, (from, to, class): StreamEndpoints) -> bool {
    let nodes = (from.min(to), from.max(to));
    let Some(link) = now.plan.links.iter().find(|link| (link.a, link.b) == nodes) else { return false };
    let channels = usize::from(link.channels);
    // A class is pinned to the channel of its index, modulo the number of channels.
    let mut stalled_channels =
        now.stalls.iter().filter_map(|(_, stall)| stall.channel(from, to, channels)).peekable();
    stalled_channels.peek().is_some() && stalled_channels.all(|channel| channel != class.index() % channels)
}

impl Monitor for StalledClass {
    reads!(World { FaultBegan FaultEnded Ready FrameSent FrameLost } Seen { Unverified Answered AdmissionAbandoned Dispatched Link });

    fn begin(&mut self, plan: &Plan) -> bool {
        self.bound_ns = bound::max_delay_ns(plan);
        plan.faults.iter().any(|fault| Stall::of(plan, fault).is_some())
    }

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        match event {
            // A new stall may hold up the class of a message in flight.
            Event::World(World::FaultBegan { .. }) => {
                self.timed.retain(|_, timed| bypasses_stall(now, timed.ends))
            }
            Event::World(World::FaultEnded { fault })
                if now.fault(*fault).is_some_and(|fault| Stall::of(&now.plan, fault).is_some()) =>
            {
                // Timing stops when any stall ends. Check the messages that are still in flight against the
                // time that they have taken so far.
                self.end(now, findings);
            }
            Event::World(World::Ready { node, .. }) => *self.ready_at.at(*node) = now.at,
            // Only the first transmission of a message, copy 0, is timed.
            Event::World(World::FrameSent { message: Some(message), copy: 0, from, to, lane, .. })
                if !now.stalls.is_empty() =>
            {
                let ends = (*from, *to, (*lane).into());
                let is_relayed = now.burst(*message).is_some_and(|(_, burst)| burst.is_relayed());
                if bypasses_stall(now, ends) {
                    // The bound covers one link, and a relayed message may cross several.
                    if is_relayed {
                        return findings.skipped();
                    }
                    self.timed.insert(*message, TimedMessage { sent_at: now.at, ends });
                }
            }
            // The remaining events matter only for messages that are being timed.
            _ if self.timed.is_empty() => {}
            // A message that a full mailbox drops has also reached the application.
            Event::Seen(
                Observed::Dispatched { message: Some(message), .. }
                | Observed::Link { event: LinkEvent::Dropped { message: Some(message) }, .. },
            ) => {
                if let Some(timed) = self.timed.swap_remove(message) {
                    self.check_delay(*message, timed, now, findings);
                }
            }
            // Keep timing an admitted message until its dispatch.
            Event::Seen(Observed::Answered { answer, .. }) if answer.dispatches() => {}
            // A message that is lost or refused will never be dispatched.
            Event::World(World::FrameLost { message: Some(message), .. })
            | Event::Seen(Observed::Unverified { message: Some(message), .. })
            | Event::Seen(Observed::Answered { message: Some(message), .. })
            | Event::Seen(Observed::AdmissionAbandoned { message: Some(message), .. }) => {
                self.timed.swap_remove(message);
            }
            _ => {}
        }
    }

    fn end(&mut self, now: &Now<'_>, findings: &mut Found) {
        for (message, timed) in std::mem::take(&mut self.timed) {
            self.check_delay(message, timed, now, findings);
        }
    }
}

#[cfg(test)]
mod tests;
