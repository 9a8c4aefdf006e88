//! Follows one copy of a message from place to place: the oldest that has not failed, and of that its last chunk.

use super::busy::{BusyTimes, Ends};
use crate::ledger::causes::Trail;
use crate::outcome::measurements::{Stage, StageTimes};
use crate::units::{FrameNumber, NodeId, SimTime};

/// Something that happens to any copy of a message.
#[derive(Clone, Copy)]
#[doc(hidden)]
pub enum Move {
    Queued {
        ends: Ends,
        is_chunk: bool,
    },
    Sent(FrameNumber, Ends),
    Arrived(FrameNumber, NodeId),
    Lost(FrameNumber),
    /// A node refuses or discards it.
    Dropped,
    JoinedBatch(NodeId),
    LeftBatch(NodeId),
    BecameMail,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Place {
    Sender,
    Lane(Ends),
    /// With the time at which the frames ahead of it will have left.
    Link(Ends, SimTime),
    Node(NodeId),
    Batch(NodeId),
    Mail,
    /// Every copy has failed.
    Nowhere,
}

pub(crate) struct Progress {
    place: Place,
    since: SimTime,
    /// The result of [`Self::busy_ns`] at that time.
    busy_before_ns: [u64; 2],
    frame: FrameNumber,
    /// The other copies that wait at the same node.
    other_copies: u32,
    times: StageTimes,
}

impl Progress {
    /// The progress of a message that has not moved yet, or whose copies have all failed. There can be millions of
    /// those, so nothing is stored for them.
    pub fn resume(trail: &Trail, has_failed: bool) -> Self {
        let first_sent_at = trail.hops.first().map(|hop| hop.sent_at);
        let place = if trail.is_mail {
            Place::Mail
        } else if has_failed || first_sent_at.is_some() {
            Place::Nowhere
        } else {
            Place::Sender
        };
        let since = first_sent_at.unwrap_or(trail.offered_at);
        let mut times = StageTimes::default();
        times.add(Stage::Sender, since.0 - trail.offered_at.0);
        Self { place, since, busy_before_ns: [0; 2], frame: FrameNumber(0), other_copies: 0, times }
    }

    pub fn has_failed(&self) -> bool {
        self.place == Place::Nowhere
    }

    pub fn follow(&mut self, now: SimTime, step: Move, busy: &BusyTimes) {
        let Some(place) = self.next_place(step, busy) else { return };
        self.times = self.times_at(now, busy);
        self.place = place;
        self.since = now;
        self.busy_before_ns = self.busy_ns(now, busy);
        if let Move::Sent(frame, _) | Move::Arrived(frame, _) = step {
            self.frame = frame;
            self.other_copies = 0;
        }
    }

    /// `None` if the step is that of another copy.
    fn next_place(&mut self, step: Move, busy: &BusyTimes) -> Option<Place> {
        use Place::{Batch, Lane, Link, Mail, Node, Nowhere};
        Some(match (step, self.place) {
            (_, Mail) | (Move::Dropped, Link(..)) => return None,
            (Move::BecameMail, _) => Mail,
            (Move::Queued { ends, .. }, _) if self.can_leave(ends.0) => Lane(ends),
            // The chunk that is further on was not the last.
            (Move::Queued { ends, is_chunk: true }, Link((_, to), _) | Node(to)) if to == ends.1 => {
                Lane(ends)
            }
            (Move::Sent(_, ends), _) if self.can_leave(ends.0) => Link(ends, busy.link(ends).until),
            (Move::Arrived(frame, node), Link((_, to), _)) if node == to && frame >= self.frame => Node(node),
            (Move::Arrived(_, node), Nowhere) => Node(node),
            (Move::Arrived(_, node), Node(here) | Batch(here)) if node == here => {
                self.other_copies += 1;
                return None;
            }
            (Move::Dropped, Node(_) | Batch(_)) if self.other_copies > 0 => {
                self.other_copies -= 1;
                return None;
            }
            (Move::Dropped, _) => Nowhere,
            (Move::Lost(frame), Link(..) | Node(_) | Batch(_)) if frame == self.frame => Nowhere,
            (Move::JoinedBatch(node), Node(here)) if node == here => Batch(node),
            (Move::LeftBatch(node), Batch(here)) if node == here => Node(node),
            _ => return None,
        })
    }

    fn can_leave(&self, node: NodeId) -> bool {
        match self.place {
            Place::Sender | Place::Nowhere => true,
            Place::Lane((here, _)) | Place::Node(here) => here == node,
            Place::Link(..) | Place::Batch(_) | Place::Mail => false,
        }
    }

    /// The busy times that divide a wait at the current place.
    fn busy_ns(&self, now: SimTime, busy: &BusyTimes) -> [u64; 2] {
        match self.place {
            Place::Lane(ends) => [busy.link(ends).read(now), 0],
            Place::Node(node) => {
                let time = busy.node(now, node);
                [time.processor_ns, time.disk_ns]
            }
            _ => [0; 2],
        }
    }

    /// The times from the offer until `now`.
    pub fn times_at(&self, now: SimTime, busy: &BusyTimes) -> StageTimes {
        let busy_ns = self.busy_ns(now, busy);
        let mut times = self.times;
        let rest = match self.place {
            Place::Sender => Stage::Sender,
            Place::Lane(_) => {
                times.add(Stage::LinkQueue, busy_ns[0] - self.busy_before_ns[0]);
                Stage::FlowControl
            }
            Place::Link(_, free_at) => {
                times.add(Stage::LinkQueue, free_at.clamp(self.since, now).0 - self.since.0);
                Stage::Link
            }
            Place::Node(_) => {
                times.add(Stage::Processor, busy_ns[0] - self.busy_before_ns[0]);
                times.add(Stage::Disk, busy_ns[1] - self.busy_before_ns[1]);
                Stage::Other
            }
            Place::Batch(_) => Stage::Disk,
            Place::Mail => Stage::Mail,
            Place::Nowhere => Stage::Retry,
        };
        let divided_ns = times.total_ns() - self.times.total_ns();
        times.add(rest, now.0 - self.since.0 - divided_ns);
        times
    }
}
