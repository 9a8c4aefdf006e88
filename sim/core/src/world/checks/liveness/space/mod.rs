//! Checks `recovery/space`. The other checks of liveness accept a full disk as a reason, because this one judges
//! each batch and each open that a full disk has failed.

mod formula;

pub use formula::Layout;

use crate::cases::CaseCounts;
use crate::invariants::{About, Invariant, InvariantKind, View};
use crate::ledger::event::Event;
use crate::ledger::mask::{EventMask, event_kinds};
use crate::outcome::Violation;
use crate::plan::{DiskOperation, Plan};
use crate::sorted::{SortedMap, SortedSet};
use crate::units::{Life, NodeId, SimTime};
use formula::{Batch, Demand};
use groundhog_engine::RecordName;
use groundhog_engine::host::disk::DiskErrorKind;
use groundhog_engine::host::observe::commit::CommitEvent;
use std::ops::Range;

pub const SPACE: About = About {
    id: "recovery/space",
    kind: InvariantKind::Outcome,
    states: "A batch or an open fails for lack of space only if the store's live records and the refused write, by the \
             formula in the manual, exceed the disk. Space that a fault keeps the store from freeing counts as taken.",
};

/// What the check must know about the store of one boot.
pub trait StoreFacts: Send {
    /// The protection's settings.
    type Config: Default + Send;

    fn config(plan: &Plan) -> Self::Config;

    fn new(config: &Self::Config, node: NodeId, life: Life) -> Self;

    fn layout(&self) -> Layout;

    /// Follows an event of the node, after the check has judged it.
    fn event(&mut self, _at: SimTime, _event: &Event<'_>, _view: &dyn View) {}

    /// The records that the store could have deleted throughout `period`, which ends now.
    fn expired(&self, period: Range<SimTime>, view: &dyn View) -> SortedSet<RecordName>;
}

/// A batch or an open that is in progress.
#[derive(Default)]
struct Attempt {
    began_at: SimTime,
    batch: Batch,
    /// The space that was in use when the open began.
    found_bytes: u64,
    /// What the attempt needed when it first found the disk full.
    needed_bytes: Option<u64>,
    /// Whether a fault or another error has struck the attempt, so that it may fail on a disk of any size.
    is_disturbed: bool,
    /// Whether its latest directory flush has lied, and so has not freed the space that the next batch counts on.
    has_lying_flush: bool,
}

impl Attempt {
    fn needs(&self, facts: &impl StoreFacts, node: NodeId, now: SimTime, view: &dyn View) -> u64 {
        let disk = view.disk_space(node);
        let expired = facts.expired(self.began_at..now, view);
        let demand = Demand { disk: &disk, expired: &expired, batch: &self.batch };
        match facts.layout() {
            Layout::Files => demand.of_files(),
            Layout::Journal { spare_bytes } => {
                demand.of_journal(view.visible_journal(node), spare_bytes, self.found_bytes)
            }
        }
    }
}

pub struct SpaceCheck<F: StoreFacts> {
    capacity_bytes: u64,
    config: F::Config,
    nodes: SortedMap<NodeId, (F, Attempt)>,
    cases: CaseCounts,
}

impl<F: StoreFacts> Default for SpaceCheck<F> {
    fn default() -> Self {
        let cases = CaseCounts::default();
        Self { capacity_bytes: 0, config: F::Config::default(), nodes: SortedMap::new(), cases }
    }
}

impl<F: StoreFacts> Invariant for SpaceCheck<F> {
    fn about(&self) -> &'static About {
        &SPACE
    }

    fn event_kinds(&self) -> EventMask {
        if self.capacity_bytes == 0 {
            EventMask::NONE
        } else {
            event_kinds![Booted, DiskAnswered, Commit, Engine]
        }
    }

    fn reads_observations(&self) -> bool {
        false
    }

    fn begin(&mut self, plan: &Plan) {
        self.capacity_bytes = plan.profile.disk_capacity_bytes;
        self.config = F::config(plan);
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>, view: &dyn View, violations: &mut Vec<Violation>) {
        let node = match *event {
            Event::Booted { node, life, .. } => {
                self.nodes.insert(node, (F::new(&self.config, node, life), Attempt::default()));
                return;
            }
            Event::DiskAnswered { node, .. } | Event::Commit { node, .. } | Event::Engine { node, .. } => {
                node
            }
            _ => return,
        };
        let Some((facts, attempt)) = self.nodes.get_mut(&node) else { return };
        match *event {
            Event::DiskAnswered { operation: DiskOperation::LockDirectory, error: None, .. } => {
                *attempt = Attempt {
                    began_at: at,
                    found_bytes: view.disk_space(node).used_bytes,
                    ..Attempt::default()
                };
            }
            Event::Commit { event: CommitEvent::BatchClosed { records, .. }, .. } => {
                let batch = records.iter().copied().collect();
                *attempt = Attempt {
                    began_at: at,
                    batch,
                    is_disturbed: attempt.has_lying_flush,
                    ..Attempt::default()
                };
            }
            Event::DiskAnswered {
                operation: DiskOperation::FlushDirectory, error: None, injected, ..
            } => {
                attempt.has_lying_flush = injected;
                attempt.is_disturbed |= injected;
            }
            Event::DiskAnswered { operation, error, injected, .. } => match error {
                _ if injected => attempt.is_disturbed = true,
                // Someone has removed the file that the attempt wrote.
                Some(DiskErrorKind::NotFound) if operation == DiskOperation::Rename => {
                    attempt.is_disturbed = true;
                }
                Some(DiskErrorKind::NoSpace) if attempt.needed_bytes.is_none() => {
                    attempt.needed_bytes = Some(attempt.needs(facts, node, at, view));
                }
                None
                | Some(DiskErrorKind::NoSpace | DiskErrorKind::NotFound | DiskErrorKind::AlreadyExists) => {}
                Some(_) => attempt.is_disturbed = true,
            },
            Event::Commit {
                event: CommitEvent::BatchFailed { .. } | CommitEvent::LoadFailed { .. }, ..
            } => {
                if let Some(needed_at_first) = attempt.needed_bytes.take()
                    && self.cases.count(!attempt.is_disturbed)
                    // A clock or an operator may have changed something since then.
                    && let needed = needed_at_first.max(attempt.needs(facts, node, at, view))
                    && needed <= self.capacity_bytes
                {
                    let work = if attempt.batch.is_empty() { "an open" } else { "a batch" };
                    let saw = format!(
                        "{node} failed {work} for lack of space, although that and its live records need at most \
                         {needed} of the disk's {} bytes",
                        self.capacity_bytes
                    );
                    violations.push(Violation { invariant: SPACE.id, at, node: Some(node), saw });
                }
            }
            _ => {}
        }
        facts.event(at, event, view);
    }

    fn cases(&self) -> Option<CaseCounts> {
        Some(self.cases)
    }
}
