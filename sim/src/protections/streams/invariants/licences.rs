//! What the acts of one plan license: for which nodes and streams, from when, and until when.
//!
//! Promise: read from the plan, and from when its acts begin and lives do; nothing that an engine says widens a licence.

use super::available::{Available, UNAVAILABLE};
use super::deviations::{DEVIATIONS, Licence};
use super::lease::Lease;
use super::prelude::*;
use crate::outcome::Violation;
use crate::plan::{DiskFault, DiskOperation, FaultKind};
use crate::protections::streams::{RecordOf, Route};

/// The invariants that a second live runtime of an account may deviate from: of those that a backup that is put back may,
/// the ones about what is signed. Neither runtime has forgotten anything, so what each has dispatched, holds and refuses is
/// judged as ever.
const OF_SECOND_RUNTIMES: &[&str] = &["streams/one-digest", "streams/honest"];

/// An act that has begun.
#[derive(Clone, Copy, Debug)]
struct Begun {
    node: NodeId,
    /// The one stream that it touches; `None` for every stream of the node.
    stream: Option<Ends>,
    licence: Licence,
    since: SimTime,
    fault: Option<FaultId>,
    /// Whether it is over when every fault has ended.
    is_mended: bool,
    /// Whether the node's engines have opened since: what they found there is what they know.
    opened: bool,
    /// Whether it is undone: the node's next life knows nothing of it.
    is_over: bool,
    /// Whether it is a second runtime: see [`OF_SECOND_RUNTIMES`].
    is_second_runtime: bool,
}

impl Begun {
    /// One that touches every stream of a node.
    const fn of_all(node: NodeId, licence: Licence, since: SimTime) -> Self {
        Self {
            node,
            stream: None,
            licence,
            since,
            fault: None,
            is_mended: false,
            opened: false,
            is_over: false,
            is_second_runtime: false,
        }
    }

    /// Whether it is in force for this invariant now.
    fn is_in_force(&self, invariant: &str) -> bool {
        match self.licence {
            // What is sent was signed under a lease that nobody can see any more: by the life that has it in memory, or
            // before it, and sent again. Nothing new is signed until the record is cleared.
            Licence::RecordTouched if invariant == Lease::ID => true,
            // A store is read once: a record that is touched later is bad, and a stream begins again, for the next life.
            Licence::RecordTouched | Licence::SenderCleared => self.opened,
            Licence::PutBack if self.is_second_runtime => OF_SECOND_RUNTIMES.contains(&invariant),
            _ => true,
        }
    }

    /// Whether a violation is one that it licenses.
    fn licenses(&self, violation: &Violation, event: Option<&Event<'_>>, route: Option<Ends>) -> bool {
        let Self { node, stream, licence, .. } = *self;
        let here = violation.node == Some(node);
        if self.since > violation.at || !self.is_in_force(violation.invariant) {
            return false;
        }
        let from_here = route.is_some_and(|(origin, ..)| origin == node);
        match licence {
            // A bad record makes its own stream unavailable, at the node that holds it, and nothing else of it wrong.
            Licence::RecordTouched | Licence::Damage | Licence::FailedRead
                if violation.invariant == Available::ID =>
            {
                here && stream.is_none_or(|stream| route == Some(stream)) && event.is_some_and(is_unavailable)
            }
            Licence::RecordTouched => here && stream == route,
            // Only what that node can no longer show, or cannot read.
            Licence::StoreRemoved | Licence::Damage | Licence::FailedRead => here,
            // Wherever what was signed again is seen.
            Licence::SenderCleared => stream.map_or(from_here, |stream| route == Some(stream)),
            Licence::LyingFlush | Licence::PutBack => here || from_here,
        }
    }
}

/// Whether a call is refused since its stream's record did not restore.
fn is_unavailable(event: &Event<'_>) -> bool {
    matches!(
        event,
        Event::Seen(Seen::Answered { answer: Answer::Refused(UNAVAILABLE), .. })
            | Event::Seen(Seen::ReserveAnswered { refusal: Some(UNAVAILABLE), .. })
    )
}

/// The acts of one plan that license something, and have begun.
#[derive(Debug)]
pub(crate) struct Licences(Vec<Begun>);

impl Licences {
    /// Of a run that has not begun. Copies of disks that are put back, and second runtimes, license something from their time
    /// on: a node's allocator is another's too.
    pub fn of(plan: &Plan) -> Self {
        let mut begun = Vec::new();
        for action in &plan.actions {
            let (nodes, is_second_runtime) = match &action.act {
                Act::PutBack { .. } => (vec![action.node], false),
                Act::SecondRuntime { of, .. } => (vec![action.node, *of], true),
                _ => continue,
            };
            let of_all = |node| Begun::of_all(node, Licence::PutBack, SimTime::from_us(action.at_us));
            begun.extend(nodes.into_iter().map(|node| Begun { is_second_runtime, ..of_all(node) }));
        }
        Self(begun)
    }

    /// Whether a node's disk is put back, or two run its account.
    pub fn has_two_allocators(&self, node: NodeId) -> bool {
        self.0.iter().any(|begun| begun.node == node && begun.licence == Licence::PutBack)
    }

    /// Reads one event.
    #[inline]
    pub fn event(&mut self, event: &Event<'_>, now: &Now<'_>) {
        match event {
            Event::World(World::FaultBegan { fault }) => {
                if let Some(touch) = now.acts.get(fault) {
                    self.touched(touch, now);
                }
                if let Some((node, licence)) = now.fault(*fault).and_then(|fault| of_disk(&fault.kind)) {
                    self.0.push(Begun { fault: Some(*fault), ..Begun::of_all(node, licence, now.at) });
                }
            }
            Event::World(World::FaultEnded { fault }) => {
                self.end(|begun| begun.fault == Some(*fault) && begun.licence == Licence::FailedRead);
            }
            // A second runtime starts from a copy of the disk, including its damage.
            Event::Seen(Seen::SecondRuntime { node, of }) => {
                let damage = self.0.iter().filter(|begun| {
                    begun.node == *of && matches!(begun.licence, Licence::RecordTouched | Licence::Damage)
                });
                let copied: Vec<_> = damage.map(|begun| Begun { node: *node, ..*begun }).collect();
                self.0.extend(copied);
            }
            Event::World(World::Quiesced) => self.end(|begun| begun.is_mended),
            Event::World(World::Booted { node, .. }) => {
                self.0.retain(|begun| begun.node != *node || !begun.is_over);
            }
            Event::World(World::Ready { node, .. }) => {
                let here = self.0.iter_mut().filter(|begun| begun.node == *node);
                here.for_each(|begun| begun.opened = true);
            }
            _ => {}
        }
    }

    /// Somebody touches a store.
    fn touched(&mut self, touch: &Touch, now: &Now<'_>) {
        let accounts = now.plan.accounts();
        let Touch { node, act, while_it_runs, .. } = *touch;
        let route = |of: RecordOf| Some((accounts.of(of.origin), accounts.of(of.destination), of.class));
        let begun = |licence, stream| Begun { stream, ..Begun::of_all(node, licence, now.at) };
        let is_touched = |begun: &Begun| (begun.node, begun.licence) == (node, Licence::RecordTouched);
        match act {
            StoreAct::Clear { of } => {
                self.end(|begun| is_touched(begun) && begun.stream == route(of));
                if of.table == Table::Sender {
                    self.0.push(begun(Licence::SenderCleared, route(of)));
                }
            }
            StoreAct::RemoveStore => {
                self.end(is_touched);
                self.0.push(begun(Licence::SenderCleared, None));
                if while_it_runs {
                    // What an invariant begins from is the disk again from the node's next life on.
                    self.0.push(Begun { is_over: true, ..begun(Licence::StoreRemoved, None) });
                }
            }
            _ if touch.changes_records() => {
                let is_mended = matches!(act, StoreAct::Unreadable { .. });
                let of_record = |of| Begun { is_mended, ..begun(Licence::RecordTouched, route(of)) };
                self.0.extend(act.records().into_iter().map(of_record));
            }
            _ => {}
        }
    }

    fn end(&mut self, ends: impl Fn(&Begun) -> bool) {
        self.0.iter_mut().filter(|begun| ends(begun)).for_each(|begun| begun.is_over = true);
    }

    /// The tolerated deviation that a violation counts as, if an act licenses it.
    pub fn deviation_of(
        &self,
        violation: &Violation,
        event: Option<&Event<'_>>,
        now: &Now<'_>,
    ) -> Option<&'static str> {
        let route = event.and_then(|event| route(event, now));
        // A search is signed for its first hop, which neither the plan nor a refused reservation names.
        let is_search = matches!(event, Some(Event::Seen(Seen::ReserveAnswered { message, .. }))
            if now.burst(*message).is_some_and(|(_, burst)| burst.route == Route::Search));
        let is_licensed = |licence: Option<Licence>| {
            let mut begun = self.0.iter().filter(|begun| licence == Some(begun.licence));
            begun.any(|begun| {
                let route = match (route, begun.stream) {
                    (Some((origin, _, class)), Some((_, first_hop, _))) if is_search => {
                        Some((origin, first_hop, class))
                    }
                    _ => route,
                };
                begun.licenses(violation, event, route)
            })
        };
        let found = DEVIATIONS.iter().find(|(licence, deviation)| {
            deviation.invariants.contains(&violation.invariant) && is_licensed(*licence)
        });
        found.map(|(_, deviation)| deviation.id)
    }
}

/// The stream that an event is about.
fn route(event: &Event<'_>, now: &Now<'_>) -> Option<Ends> {
    match event {
        Event::Seen(Seen::Exposed { transaction, .. })
        | Event::Seen(Seen::Arrived { transaction, .. })
        | Event::Seen(Seen::Answered { transaction, .. })
        | Event::Seen(Seen::Dispatched { transaction, .. }) => now.names.ends(&transaction.stream),
        Event::Seen(Seen::ReserveAnswered { message, .. }) => {
            let accounts = now.plan.accounts();
            now.burst(*message).map(|(node, burst)| (accounts.of(node), accounts.of(burst.to), burst.class))
        }
        _ => None,
    }
}

/// What a fault of a disk licenses, and at which node.
fn of_disk(fault: &FaultKind) -> Option<(NodeId, Licence)> {
    let FaultKind::Disk { node, fault, operations, .. } = fault else { return None };
    // Without any it strikes all.
    let strikes_reads = operations.is_empty() || operations.iter().any(is_of_open);
    let licence = match fault {
        DiskFault::LyingFlush => Licence::LyingFlush,
        DiskFault::BadSector | DiskFault::FlippedBit | DiskFault::MisdirectedWrite => Licence::Damage,
        DiskFault::Error | DiskFault::Stuck { fails: true } if strikes_reads => Licence::FailedRead,
        _ => return None,
    };
    Some((*node, licence))
}

/// Whether an open reads with this operation.
pub(super) const fn is_of_open(operation: &DiskOperation) -> bool {
    use DiskOperation as Op;
    matches!(operation, Op::Open | Op::Read | Op::List | Op::Length)
}

#[cfg(test)]
#[path = "licences_tests.rs"]
mod tests;
