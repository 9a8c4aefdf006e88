//! Hunts false passes. A *saboteur* is a node that stops serving for good, which the checks of liveness must notice.

use super::Liveness;
use crate::plan::Dice;
use crate::units::{NodeId, SimTime};
use crate::world::World;
use crate::world::timeline::{QueueEntry, Timeline};
use std::fmt;

/// The share of saboteurs that never start again.
const DEAD_PER_MILLE: u64 = 250;

/// With longer waits than these 20 years, a refusal as expired or too early may be true even in the last retry.
const MAX_LIFETIMES_NS: u64 = 20 * 365 * 86_400 * 1_000_000_000;

/// A node that stops serving for good.
#[derive(Clone, Copy, Debug)]
pub struct Saboteur {
    node: NodeId,
    from: SimTime,
    manner: Manner,
}

#[derive(Clone, Copy, Debug)]
enum Manner {
    Refuses(&'static str),
    NeverStarts,
}

impl fmt::Display for Saboteur {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { node, from, manner } = self;
        match manner {
            Manner::Refuses(reason) => {
                write!(formatter, "{node} refused every message as {reason} from t={from} on")
            }
            Manner::NeverStarts => write!(formatter, "{node} never started again after t={from}"),
        }
    }
}

impl World {
    /// Samples a saboteur for a repeat of this run, among the nodes that have served after the faults.
    pub(crate) fn sample_saboteur(&self) -> Option<Saboteur> {
        if self.every_lifetime_ns() > MAX_LIFETIMES_NS {
            return None;
        }
        let mut routes = self.liveness.routes.sorted();
        routes.retain(|(route, traffic)| {
            traffic.served_at.is_some()
                && traffic.is_served(&self.plan) == Some(true)
                && self.is_ready(route.from)
                && self.is_ready(route.to)
        });
        let mut dice = Dice::new(self.plan.seed, "saboteur", 0);
        let (route, traffic) = dice.pick(&routes)?;
        let manner = match dice.pick(&self.protection().refusal_reasons()) {
            Some(reason) if !dice.per_mille(DEAD_PER_MILLE) => Manner::Refuses(reason),
            _ => Manner::NeverStarts,
        };
        Some(Saboteur { node: route.to, from: SimTime(dice.between(0, traffic.served_at?.0)), manner })
    }
}

impl Liveness {
    pub fn add_saboteur(&mut self, saboteur: Saboteur, timeline: &mut Timeline) {
        self.saboteur = Some(saboteur);
        timeline.schedule(saboteur.from, QueueEntry::Sabotage(saboteur.node));
    }

    fn sabotage_at(&self, node: NodeId, now: SimTime) -> Option<Manner> {
        let saboteur = self.saboteur?;
        (saboteur.node == node && saboteur.from <= now).then_some(saboteur.manner)
    }

    pub(in crate::world) fn is_start_sabotaged(&self, node: NodeId, now: SimTime) -> bool {
        matches!(self.sabotage_at(node, now), Some(Manner::NeverStarts))
    }

    /// The reason with which `node` refuses a message before its engine sees it, if it is a saboteur.
    pub fn sabotaged_refusal(&self, node: NodeId, now: SimTime) -> Option<&'static str> {
        let Manner::Refuses(reason) = self.sabotage_at(node, now)? else { return None };
        Some(reason)
    }
}
