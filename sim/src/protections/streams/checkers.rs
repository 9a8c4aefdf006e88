//! Everything that is read from the events of streams: invariants, coverage points, figures.
//!
//! Promise: each monitor reads every event of the kinds that it names once, in order. What an act of the plan licenses is a
//! tolerated deviation and no violation; more of one than the plan allows breaks the invariant after all.

use super::coverage;
use super::invariants::at_most_once::AtMostOnce;
use super::invariants::catalogue::INVARIANTS;
use super::invariants::licences::Licences;
use super::invariants::markers::Markers;
use super::invariants::old_or_new::OldOrNew;
use super::invariants::origin_rate::OriginRate;
use super::invariants::prelude::*;
use super::invariants::refusal_ends::RefusalEnds;
use super::invariants::refusal_true::RefusalTrue;
use super::invariants::refusals_change_nothing::RefusalsChangeNothing;
use super::invariants::slots::Slots;
use super::invariants::store_limits::StoreLimits;
use super::invariants::verdict::Verdict;
use super::metrics::{self, Collector};
use super::model::Known;
use super::model::deliveries::Ending;
use crate::cases::{self, CaseCounts};
use crate::invariants::{About, InvariantSelection, MOST_VIOLATIONS_PER_INVARIANT, exceeded_guarantee};
use crate::ledger;
use crate::ledger::event::Event as Recorded;
use crate::ledger::mask::KIND_NUMBERS;
use crate::outcome::{Outcome, Violation};
use std::sync::Arc;

/// Invariants of the window on the disk. They are not shown what a connection's window in memory judges, which is never
/// written and ends with the connection: that is the business of `streams/link-local`.
const OF_DURABLE_WINDOWS: &[&str] = &[
    AtMostOnce::ID,
    OldOrNew::ID,
    Verdict::ID,
    RefusalTrue::ID,
    RefusalsChangeNothing::ID,
    Markers::ID,
    StoreLimits::ID,
    Slots::ID,
    RefusalEnds::ID,
];

struct Member {
    /// The invariant that it checks; empty for coverage points and figures.
    invariant: &'static str,
    monitor: Box<dyn Monitor>,
    is_of_durable_windows: bool,
    /// How often it was broken.
    broken: usize,
    cases: CaseCounts,
    /// Tolerated deviations that it met.
    deviations: BTreeMap<&'static str, u64>,
}

/// See the module.
pub struct Book {
    known: Known,
    collector: Collector,
    licences: Licences,
    members: Vec<Member>,
    /// For each kind's number, the places in `members` of those that read it.
    readers: [Vec<u16>; KIND_NUMBERS],
    found: Found,
}

impl Book {
    /// For one run, with those of `invariants` that are selected.
    ///
    /// # Panics
    /// When there are more than `u16::MAX` invariants.
    pub fn new(
        plan: &Arc<Plan>,
        names: &Names,
        invariants: Vec<(About, Box<dyn Monitor>)>,
        selection: &InvariantSelection,
    ) -> Self {
        let delegates =
            plan.config.links.namespace.is_some_and(|namespace| namespace.delegates_message_limit);
        let member = |invariant, monitor| Member {
            invariant,
            monitor,
            is_of_durable_windows: OF_DURABLE_WINDOWS.contains(&invariant)
                || delegates && invariant == OriginRate::ID,
            broken: 0,
            cases: CaseCounts::default(),
            deviations: BTreeMap::new(),
        };
        let invariants = invariants.into_iter().filter(|(about, _)| selection.takes(about.id, about.kind));
        let invariants = invariants.map(|(about, monitor)| member(about.id, monitor));
        let others = metrics::monitors().into_iter().chain(coverage::monitors());
        let mut members: Vec<_> = invariants.chain(others.map(|monitor| member("", monitor))).collect();
        let mut readers = [const { Vec::new() }; KIND_NUMBERS];
        for (place, member) in members.iter_mut().enumerate() {
            if !member.monitor.begin(plan) {
                continue;
            }
            let place = u16::try_from(place).expect("a handful of monitors");
            let reads = member.monitor.reads();
            let readers = (0..).zip(&mut readers).filter(|(number, _)| reads.holds(*number));
            readers.for_each(|(_, readers)| readers.push(place));
        }
        Self {
            known: Known::new(Arc::clone(plan), names.clone()),
            collector: Collector::default(),
            licences: Licences::of(plan),
            members,
            readers,
            found: Found::NOTHING,
        }
    }
}

/// Built-in invariants all count their cases, so a count of zero is meaningful for them.
fn is_built_in(invariant: &str) -> bool {
    INVARIANTS.iter().any(|entry| entry.about.id == invariant)
}

impl Member {
    /// What it found is a violation, unless something licenses it.
    fn settle(
        &mut self,
        found: &mut Found,
        (event, licences, now): (Option<&Event<'_>>, &Licences, &Now<'_>),
        broken: &mut Vec<Violation>,
    ) {
        for (node, saw) in found.broken.drain(..) {
            let violation = Violation { invariant: self.invariant, at: now.at, node, saw };
            match licences.deviation_of(&violation, event, now) {
                Some(deviation) => found.tolerated.push(deviation),
                None => {
                    self.broken += 1;
                    broken.push(violation);
                }
            }
        }
        for deviation in found.tolerated.drain(..) {
            *self.deviations.entry(deviation).or_default() += 1;
        }
    }
}

impl ledger::Monitor for Book {
    fn backlog(&self) -> u64 {
        self.known.fates.endings().filter(|(_, ending)| *ending == Ending::Unexplained).count() as u64
    }

    #[inline]
    fn event(&mut self, at: SimTime, event: &Recorded<'_>, view: &dyn View, broken: &mut Vec<Violation>) {
        let event = &Event::of(event);
        let Self { known, collector, licences, members, readers, found } = self;
        known.before(at, event);
        let now = &Now { at, view, known };
        collector.event(event, now);
        licences.event(event, now);
        for &place in &readers[usize::from(event.number())] {
            let member = &mut members[usize::from(place)];
            if member.broken >= MOST_VIOLATIONS_PER_INVARIANT
                || now.link.is_some() && member.is_of_durable_windows
            {
                continue;
            }
            found.cases = member.cases;
            member.monitor.event(event, now, found);
            member.cases = found.cases;
            if !found.broken.is_empty() || !found.tolerated.is_empty() {
                member.settle(found, (Some(event), licences, now), broken);
            }
        }
        known.after(event);
    }

    fn finish(&mut self, at: SimTime, view: &dyn View, whole: bool, broken: &mut Vec<Violation>) -> Outcome {
        let Self { known, collector, licences, members, found, .. } = self;
        let now = &Now { at, view, known };
        let mut outcome = collector.finish(now);
        let mut figures = crate::figures::ByName::default();
        let mut counts = Vec::new();
        for member in members {
            if whole {
                found.cases = member.cases;
                member.monitor.end(now, found);
                member.cases = found.cases;
                member.settle(found, (None, licences, now), broken);
            }
            for (deviation, count) in &member.deviations {
                let ceiling = now.plan.deviations.get(*deviation);
                if let Some(ceiling) = ceiling.filter(|ceiling| whole && count > *ceiling) {
                    let known = &now.plan.protection.vocabulary().deviations;
                    let saw = exceeded_guarantee(known, deviation, *count, *ceiling);
                    broken.push(Violation { invariant: member.invariant, at, node: None, saw });
                }
                *outcome.deviations.entry(deviation).or_default() += count;
            }
            figures.extend(member.monitor.figures(now));
            let is_counted = member.cases != CaseCounts::default() || is_built_in(member.invariant);
            if is_counted {
                counts.push((member.invariant, member.cases));
            }
        }
        figures.extend(outcome.figures);
        figures.extend(cases::figures(&counts));
        Outcome { coverage: found.coverage().collect(), figures, ..outcome }
    }
}

#[cfg(test)]
mod tests {
    use crate::protections::streams::event::transaction::Passage;
    use crate::protections::streams::invariants::fake::{HONEST, Ledger, transaction};
    use crate::protections::streams::{Config, NamespacePlan};
    use groundhog_engine::streams::window::VerdictKind;

    /// What an invariant of the durable window sees of two dispatches by way of these connections.
    fn seen(links: [Option<u32>; 2]) -> usize {
        let mut plan = Ledger::plan();
        plan.config.change(|config: &mut Config| {
            config.links.namespace = Some(NamespacePlan { delegates_message_limit: false })
        });
        let mut ledger = Ledger::over("streams/at-most-once", plan);
        for link in links {
            let sent = transaction(1, 3, 41, 7);
            ledger.admitted(3, &sent, Passage { link, ..HONEST }, VerdictKind::First);
            ledger.dispatched(3, &sent);
        }
        ledger.finish().len()
    }

    #[test]
    fn an_invariant_of_the_durable_window_sees_only_what_that_judged() {
        assert_eq!((seen([None, None]), seen([Some(1), None]), seen([Some(1), Some(1)])), (1, 0, 0));
    }
}
