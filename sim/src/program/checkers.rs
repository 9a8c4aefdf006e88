//! Runs a program's invariants and counts the results of one run.

use super::prelude::*;
use crate::figures::ByName;
use crate::invariants::{MOST_VIOLATIONS_PER_INVARIANT, View, exceeded_guarantee};
use crate::latency::Latency;
use crate::ledger::Monitor;
use crate::ledger::loss::LossCause;
use crate::ledger::spans::FaultSpans;
use crate::outcome::{Outcome, Violation};
use crate::world::network::REPLAYED;
use std::sync::Arc;

pub(super) struct Tally {
    invariants: Vec<(Box<dyn Invariant>, usize)>,
    plan: Arc<Plan>,
    spans: FaultSpans,
    /// Tracks the backlog, whether or not the invariant is selected.
    backlog: Explained,
    intended: u64,
    arrived: u64,
    /// The outcome of each message: why it was lost, or `None` once it was acted on.
    lost: BTreeMap<MessageId, Option<LossCause>>,
    refused: BTreeMap<&'static str, u64>,
    deaths: BTreeMap<&'static str, u64>,
    latency: Latency,
}

impl Tally {
    pub fn new(plan: &Arc<Plan>, mut invariants: Vec<Box<dyn Invariant>>) -> Self {
        invariants.iter_mut().for_each(|invariant| invariant.begin(plan));
        Self {
            invariants: invariants.into_iter().map(|invariant| (invariant, 0)).collect(),
            plan: Arc::clone(plan),
            spans: FaultSpans::default(),
            backlog: Explained::default(),
            intended: 0,
            arrived: 0,
            lost: BTreeMap::new(),
            refused: BTreeMap::new(),
            deaths: BTreeMap::new(),
            latency: Latency::default(),
        }
    }

    /// Counts tolerated deviations. Exceeding the plan's limit violates the invariant that tolerates them.
    fn deviations(&self, at: SimTime, broken: &mut Vec<Violation>) -> BTreeMap<&'static str, u64> {
        let mut all = BTreeMap::new();
        for (invariant, _) in &self.invariants {
            let mut met = BTreeMap::new();
            invariant.deviations(&mut met);
            for (deviation, count) in met {
                *all.entry(deviation).or_default() += count;
                if let Some(most) = self.plan.deviations.get(deviation).filter(|most| count > **most) {
                    let known = &self.plan.protection.vocabulary().deviations;
                    let saw = exceeded_guarantee(known, deviation, count, *most);
                    broken.push(Violation { invariant: invariant.about().id, at, node: None, saw });
                }
            }
        }
        all
    }

    fn lose(&mut self, message: MessageId, cause: LossCause) {
        let before = self.lost.entry(message).or_insert(Some(cause));
        if before.is_some_and(|before| before.strength() < cause.strength()) {
            *before = Some(cause);
        }
    }

    fn decided(&mut self, at: SimTime, seen: Seen) {
        match seen {
            Seen::Blamed { .. } | Seen::Noted { .. } => {}
            Seen::Acted { message, intended_ns, sent_ns, .. } => {
                self.arrived += 1;
                if self.lost.insert(message, None) != Some(None) {
                    self.latency.record(at.0 - intended_ns, at.0 - sent_ns);
                }
            }
            Seen::Refused { message, copy, why, .. } => {
                self.arrived += 1;
                *self.refused.entry(why).or_default() += 1;
                if copy != REPLAYED {
                    self.lose(message, LossCause::REFUSED);
                }
            }
        }
    }
}

impl Monitor for Tally {
    fn backlog(&self) -> u64 {
        self.backlog.unresolved()
    }

    fn event(&mut self, at: SimTime, event: &Event<'_>, view: &dyn View, broken: &mut Vec<Violation>) {
        self.backlog.track(event);
        self.spans.event(at, event, &self.plan);
        match *event {
            Event::Intended { .. } => self.intended += 1,
            Event::Died { death, .. } => *self.deaths.entry(death.id()).or_default() += 1,
            Event::NotSent { message, cause, .. }
            | Event::FrameLost { message: Some(message), cause, .. } => {
                self.lose(message, cause);
            }
            _ => event.seen::<Seen>().into_iter().for_each(|seen| self.decided(at, seen)),
        }
        for (invariant, times) in &mut self.invariants {
            if *times < MOST_VIOLATIONS_PER_INVARIANT {
                let before = broken.len();
                invariant.event(at, event, view, broken);
                *times += broken.len() - before;
            }
        }
    }

    fn finish(&mut self, at: SimTime, view: &dyn View, whole: bool, broken: &mut Vec<Violation>) -> Outcome {
        if whole {
            self.invariants.iter_mut().for_each(|(invariant, _)| invariant.end(at, view, broken));
        }
        let deviations = self.deviations(at, broken);
        let mut losses = BTreeMap::new();
        for cause in self.lost.values().flatten() {
            *losses.entry(cause.id()).or_default() += 1;
        }
        let mut coverage = BTreeMap::new();
        self.invariants.iter().for_each(|(invariant, _)| invariant.coverage(&mut coverage));
        let mut figures = ByName::default();
        let latency = [("packet", std::mem::take(&mut self.latency))].into_iter().collect();
        figures.insert("latency", Figure::new("Latency", "messages", Shape::Latency(latency)));
        let refused = std::mem::take(&mut self.refused);
        figures.insert("refused", Figure::new("Refused packets", "packets", Shape::Counts(refused)));
        let deaths = std::mem::take(&mut self.deaths);
        figures.insert("deaths", Figure::new("Deaths", "lives", Shape::Counts(deaths)));
        figures.extend(self.invariants.iter_mut().flat_map(|(invariant, _)| invariant.figures()));
        let cases = self.invariants.iter().filter_map(|(one, _)| Some((one.about().id, one.cases()?)));
        figures.extend(crate::cases::figures(&cases.collect::<Vec<_>>()));
        Outcome {
            covered: at,
            fault_spans: self.spans.finish(at),
            intended: self.intended,
            dispatched: self.lost.values().filter(|lost| lost.is_none()).count() as u64,
            losses,
            deviations,
            coverage,
            arrived: self.arrived,
            figures,
            ..Outcome::default()
        }
    }
}
