//! Follows the latest message of each route during the work, to find the routes that must be retried.

use super::has_hidden_state;
use crate::ledger::event::Event;
use crate::plan::Plan;
use crate::sorted::SharedSort;
use crate::units::{MessageId, Route, SimTime};
use crate::world::World;
use rustc_hash::FxHashMap;

#[derive(Clone, Copy)]
pub(super) struct Traffic {
    pub latest: MessageId,
    offered_at: SimTime,
    is_latest_delivered: bool,
    /// When the newest of the delivered messages was offered, if that was after the faults.
    pub served_at: Option<SimTime>,
}

impl Traffic {
    /// Whether the workload has shown that a route is in service. `None` if the route is not checked.
    pub fn is_served(&self, plan: &Plan) -> Option<bool> {
        let is_after_faults = self.offered_at.as_us() >= plan.quiesce_us;
        if has_hidden_state(plan) {
            // A correct program may have filled a table whose lifetime is unknown. So it must serve only the routes
            // that its scenario tests, and each only once.
            is_after_faults.then_some(self.served_at.is_some())
        } else {
            Some(self.is_latest_delivered && (is_after_faults || plan.faults.is_empty()))
        }
    }
}

#[derive(Default)]
pub(super) struct Routes {
    traffic: FxHashMap<Route, Traffic>,
    /// The undelivered messages that are the latest of their routes, or were offered after the faults.
    followed: FxHashMap<MessageId, (Route, SimTime)>,
}

impl Routes {
    pub fn sorted(&self) -> Vec<(Route, Traffic)> {
        let mut all = Vec::from_iter(self.traffic.iter().map(|(route, traffic)| (*route, *traffic)));
        all.order_by_key(|(route, _)| *route);
        all
    }
}

impl World {
    /// Reads a recorded event, or the decision that one stands for.
    #[inline]
    pub(crate) fn follow_routes(&mut self, event: &Event<'_>) {
        if self.liveness.is_in_aftermath() {
            return self.follow_retries(event);
        }
        let now = self.now();
        let faults_end = SimTime::from_us(self.plan.quiesce_us);
        let Routes { traffic, followed } = &mut self.liveness.routes;
        match *event {
            Event::Intended { message, node, to, lane } => {
                let route = Route { from: node, to, lane };
                let new =
                    Traffic { latest: message, offered_at: now, is_latest_delivered: false, served_at: None };
                let traffic = traffic.entry(route).or_insert(new);
                if traffic.offered_at < faults_end {
                    followed.remove(&traffic.latest);
                }
                *traffic = Traffic { served_at: traffic.served_at, ..new };
                followed.insert(message, (route, now));
            }
            Event::Seen { event } => {
                let Some(message) = event.dispatched() else { return };
                let Some((route, offered_at)) = followed.remove(&message) else { return };
                let traffic = traffic.get_mut(&route).expect("the message was offered");
                traffic.is_latest_delivered |= message == traffic.latest;
                if offered_at >= faults_end {
                    traffic.served_at = traffic.served_at.max(Some(offered_at));
                }
            }
            _ => {}
        }
    }
}
