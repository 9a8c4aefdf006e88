//! Checks liveness: once the faults have ended, every node serves again, or has a [`Reason`] not to.
//!
//! When the work of a run is done, its metrics are taken and the *aftermath* begins, in which what the faults have
//! left behind expires. That takes up to weeks, so whatever repeats at a fixed period slows down as it goes on.
//!
//! | Module | Job |
//! |---|---|
//! | `ready` | Every node has started by the end of the work |
//! | `routes`, `retries` | Each route that has not been served is retried until it is |
//! | `rest` | Nothing that has expired is left |
//! | `reasons` | Why a node may fail those checks |
//! | `space` | A built-in store refuses for lack of space only if its live records need it |
//! | `experiment` | Tests such a reason if the node's state is hidden |
//! | `saboteur` | Tests the checks |
//! | `probes` | Measures how long recoveries take |
//! | `extra_messages` | Sends the retries and the probes |

pub mod experiment;
mod extra_messages;
mod nodes;
mod probes;
mod ready;
mod reasons;
mod rest;
mod retries;
mod routes;
pub(crate) mod saboteur;
pub mod space;

pub use nodes::ROLLBACK_REFUSED;
pub use nodes::stored_state_subject;
pub use reasons::FailedRetry;
pub use reasons::Reason;
pub use reasons::Symptom;
pub use reasons::has_read_corruption;
pub use rest::Answer;
pub use rest::Visit;
pub use rest::visitor_keys;
pub(crate) use retries::RefusalReport;

use crate::cases::UNSERVED;
use crate::figures::{Cell, Figure, Shape, add_row};
use crate::invariants::findings::Findings;
use crate::invariants::of_world::{DELIVERS, READY, REST};
use crate::invariants::{About, InvariantSelection, MOST_VIOLATIONS_PER_INVARIANT, View};
use crate::ledger::subject::ViolationSubject;
use crate::outcome::{Cut, Outcome, Violation};
use crate::plan::Plan;
use crate::sorted::{SortedMap, SortedSet};
use crate::units::{NodeId, SimTime};
use crate::world::World;
use crate::world::cluster::Cluster;
use crate::world::sweeps::crash_points::CrashPointLister;
use std::collections::BTreeMap;

/// The longest lifetime that a protection is assumed to have if it declares none: one hour.
const DEFAULT_LIFETIME_MS: u64 = 3_600_000;

/// A slow clock needs longer for a lifetime, and one that is ahead is corrected at half speed.
const CLOCK_MARGIN: u64 = 3;

/// No wait lasts longer than a century, so that the times of an aftermath fit into 64 bits.
const MAX_WAIT_MS: u64 = 100 * 365 * 86_400_000;

/// Nothing is timed in the aftermath, so a period grows to a quarter of the time so far.
const PERIOD_DIVISOR: u64 = 4;

/// The nodes that never served some sender again, or never started, with their reasons.
pub(crate) type Excused = SortedSet<(NodeId, Reason)>;

#[derive(Default)]
pub struct Liveness {
    pub recovery: nodes::Recovery,
    routes: routes::Routes,
    extra_messages: extra_messages::ExtraMessages,
    retries: Option<retries::Retries>,
    rest: Option<rest::Rest>,
    probes: Option<probes::Probes>,
    saboteur: Option<saboteur::Saboteur>,
    /// Present during the aftermath.
    outcome_of_work: Option<Outcome>,
    /// A sweep lists no crash points in the aftermath.
    suspended_lister: Option<Box<CrashPointLister>>,
    /// Has an entry for each invariant that the run checks.
    findings: SortedMap<&'static str, Findings>,
    violations: Vec<Violation>,
    pub excused: Excused,
}

impl Liveness {
    pub(in crate::world) fn new(plan: &Plan, selection: &InvariantSelection) -> Box<Self> {
        let mut liveness = Box::new(Self { recovery: nodes::Recovery::new(plan), ..Self::default() });
        let mut applicable = vec![READY];
        if plan.protection.vocabulary().invariants.contains(&DELIVERS) {
            applicable.push(DELIVERS);
        }
        if plan.ending.checks_rest {
            applicable.push(REST);
            liveness.rest = Some(rest::Rest::default());
        }
        for about in applicable.into_iter().filter(|about| selection.takes(about.id, about.kind)) {
            liveness.findings.insert(about.id, Findings::new(about.id));
        }
        liveness
    }

    /// Counts a case as checked, or as skipped if it has a reason.
    fn count(&mut self, invariant: About, reason: Option<Reason>) {
        match (self.findings.get_mut(&invariant.id), reason) {
            (Some(findings), Some(reason)) => findings.skip(reason.id()),
            (Some(findings), None) => findings.cases.checked += 1,
            (None, _) => {}
        }
    }

    /// Skips a route that `node` has never served again.
    pub(crate) fn excuse_route(&mut self, node: NodeId, reason: Reason) {
        self.count(DELIVERS, Some(reason));
        self.excused.insert((node, reason));
    }

    fn unserved_figure(&self) -> Option<(&'static str, Figure)> {
        let mut rows = BTreeMap::new();
        for &(node, reason) in self.excused.iter().filter(|(_, reason)| *reason != Reason::Stopped) {
            let row = Reason::IDS.iter().map(|id| Cell::Count((*id == reason.id()).into()));
            add_row(&mut rows, node.0.into(), row.collect());
        }
        if rows.is_empty() {
            return None;
        }
        let table = Shape::Table { columns: Reason::IDS, rows };
        Some((UNSERVED, Figure::new("Runs in which a route was never served again", "node", table)))
    }

    pub fn is_in_aftermath(&self) -> bool {
        self.outcome_of_work.is_some()
    }
}

/// Whether the simulator knows neither what the nodes store, nor for how long.
fn has_hidden_state(plan: &Plan) -> bool {
    !plan.protection.can_check_rest()
}

impl World {
    /// Ends the run or begins its aftermath.
    pub(in crate::world) fn end_work(&mut self) {
        if self.liveness.probes.is_some() {
            let deadline = self.now().plus_ns(self.every_lifetime_ns());
            self.end.has_come = self.liveness.probes().finish_by(deadline);
            return;
        }
        self.check_readiness();
        self.liveness.outcome_of_work = Some(self.outcome_of_work(None));
        self.liveness.suspended_lister = self.lister.take();
        self.end.has_come = self.end.failure.is_some();
        let checks_rest = self.liveness.rest.is_some();
        if !checks_rest {
            if let Some(copier) = &mut self.node_copier {
                copier.copy_at_end(Cluster::new(&self.plan, &self.timeline, &self.nodes, &self.storage));
            }
            self.ledger.mute_sink();
        }
        // The fingerprint includes rest, and must not depend on the selected invariants.
        if checks_rest || self.liveness.findings.contains_key(&DELIVERS.id) {
            self.begin_retries();
        } else {
            self.end.has_come = true;
        }
    }

    /// The time after which everything that a node holds now has expired, if it ever does.
    fn every_lifetime_ns(&self) -> u64 {
        let lifetime_ms = self.protection().longest_lifetime_ms(&self.plan).unwrap_or(DEFAULT_LIFETIME_MS);
        // A clock that was ahead has made later timestamps.
        let clocks = self.nodes.iter().map(|node| node.fault_record.clocks.span(SimTime(0), self.now()));
        let ahead_ms = clocks.map(|clock| clock.ahead_ms).max().unwrap_or(0);
        lifetime_ms.saturating_add(ahead_ms).saturating_mul(CLOCK_MARGIN).min(MAX_WAIT_MS) * 1_000_000
    }

    /// The time until something with this period should next happen.
    pub fn slowed_period_ns(&self, period_ns: u64) -> u64 {
        let divisor = match self.liveness.probes {
            Some(_) => probes::PERIOD_DIVISOR,
            None if self.liveness.is_in_aftermath() => PERIOD_DIVISOR,
            None => return period_ns,
        };
        let elapsed_ns = self.now().0.saturating_sub(SimTime::from_us(self.plan.end_us).0);
        period_ns.max(elapsed_ns / divisor)
    }

    /// Counts a case in which the subject's node violates `invariant`.
    fn report_violation(&mut self, invariant: About, at: SimTime, subject: ViolationSubject, saw: String) {
        self.liveness.count(invariant, None);
        let earlier = self.liveness.violations.iter().filter(|earlier| earlier.invariant == invariant.id);
        if self.liveness.findings.contains_key(&invariant.id)
            && earlier.count() < MOST_VIOLATIONS_PER_INVARIANT
        {
            let violation = Violation { invariant: invariant.id, at, node: Some(subject.node), saw };
            let view = self.view();
            view.explain(&violation, subject.explain(&view, at));
            self.liveness.violations.push(violation);
        }
    }

    /// Finishes the checks and metrics, and returns the run's outcome. `cut` is why it ended early, if it did.
    pub fn outcome(&mut self, cut: Option<Cut>) -> Outcome {
        let mut outcome = match self.liveness.outcome_of_work.take() {
            Some(outcome) => {
                self.lister = self.liveness.suspended_lister.take();
                self.excuse_unready_nodes();
                Outcome { cut, ..outcome }
            }
            None => self.outcome_of_work(cut),
        };
        self.end.has_come = true;
        outcome.violations.append(&mut self.liveness.violations);
        outcome.violations.extend(self.ledger.take_late_violations());
        self.protection().stop_processes(self, &outcome.violations);
        self.liveness.findings.values().for_each(|findings| findings.add_cases_to(&mut outcome));
        outcome.figures.extend(self.liveness.unserved_figure());
        if self.liveness.rest.is_some() { self.ledger.with_fingerprint(outcome) } else { outcome }
    }
}
