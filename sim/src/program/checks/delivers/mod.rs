//! Checks `recovery/delivers`: once all faults have ended, each sender gets a new message through to each of
//! its receivers.
//!
//! This file tracks the [`Fate`] of every message that the workload requests after quiescence. At the end of
//! the run, `routes` judges the messages of each sender and receiver together.

mod probes;
mod routes;

use super::forgery_log::ForgeryLog;
use super::server_requests::ServerRequests;
use crate::ledger::loss::LossCause;
use crate::ledger::mask::{EventMask, event_kinds};
use crate::program::event::RETRY_REQUESTED;
use crate::program::peer::NUMBERS_USED_UP;
use crate::program::prelude::*;
use crate::recovery::Recovery;
use crate::sorted::SortedMap;
use crate::world::network::REPLAYED;
use groundhog_engine::host::observe::RecordName;
use groundhog_engine::store::name::record_name;
use std::any::Any;

/// The refusal reason of a message that its sender [withholds](Peer::withhold).
pub const WITHHELD: &str = crate::metrics::WITHHELD;

/// A node may notice a past fault only when it next uses its disk, so this many restarts still belong to its
/// recovery.
const TOLERATED_RESTARTS: u32 = 1;

/// A write that failed just before the faults ended can fail this many batches: its own, and the one waiting
/// behind it.
const FAILING_BATCHES: u64 = 2;

/// What happened to a message. If its copies fared differently, the variant that is declared last counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fate {
    Unresolved,
    Lost {
        cause: &'static str,
    },
    Refused {
        reason: &'static str,
    },
    /// It was lost or refused for a reason that is unrelated to recovery.
    Excused,
    Delivered,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Route {
    from: NodeId,
    to: NodeId,
}

impl Route {
    const fn ends(self) -> [NodeId; 2] {
        [self.from, self.to]
    }
}

/// A message that was sent after the faults ended.
struct NewMessage {
    route: Route,
    sent_at: SimTime,
    fate: Fate,
}

/// New traffic is delivered once all faults have ended.
pub(crate) struct Delivers {
    /// The reasons for which the program may refuse a new message on any node.
    expected_refusals: &'static [&'static str],
    /// The record without which a sender withholds its messages, if the program declares one. Damage to any
    /// other record then does not excuse a withheld message.
    lease: Option<RecordName>,
    recovery: Recovery,
    /// The plan, if it limits the space on its disks.
    limited_plan: Option<Plan>,
    /// For this long after quiescence, a message may still fail because of an earlier disk error.
    settling_ns: u64,
    messages: SortedMap<MessageId, NewMessage>,
    forgeries: ForgeryLog,
    /// Excuses the refusals of replicas whose calls to a shared server met a fault.
    server_requests: ServerRequests,
    probes: probes::Probes,
}

impl Delivers {
    pub fn new(expected_refusals: &'static [&'static str], lease_key: Option<&str>) -> Self {
        Self {
            expected_refusals,
            lease: lease_key.map(record_name),
            recovery: Recovery::default(),
            limited_plan: None,
            settling_ns: 0,
            messages: SortedMap::new(),
            forgeries: ForgeryLog::default(),
            server_requests: ServerRequests::default(),
            probes: probes::Probes::default(),
        }
    }

    /// Whether the node must deliver messages by now. A node that is not ready gets time to recover, but only
    /// within `TOLERATED_RESTARTS`, so that endless restarts do not excuse it.
    fn should_have_recovered(&self, node: NodeId) -> bool {
        let node = self.recovery.node(node);
        node.ready_since.is_some() || node.restarts > TOLERATED_RESTARTS
    }

    /// Starts to track a message. It is excused at once if its nodes or their disks may still be recovering.
    fn add_message(&mut self, id: MessageId, route: Route, sent_at: SimTime, quiesced_at: SimTime) {
        let must_be_delivered = sent_at >= quiesced_at.plus_ns(self.settling_ns)
            && self.should_have_recovered(route.from)
            && self.should_have_recovered(route.to);
        let fate = if must_be_delivered { Fate::Unresolved } else { Fate::Excused };
        self.messages.insert(id, NewMessage { route, sent_at, fate });
    }

    /// Excuses the undelivered messages from and to `node`.
    fn excuse_messages_of(&mut self, node: NodeId) {
        for message in self.messages.values_mut().filter(|message| message.route.ends().contains(&node)) {
            message.fate = message.fate.max(Fate::Excused);
        }
    }

    /// Forgets the refusal of a challenged message, so that the retry decides its fate.
    fn forget_challenge(&mut self, id: MessageId) {
        if let Some(message) = self.messages.get_mut(&id)
            && matches!(message.fate, Fate::Refused { .. })
        {
            message.fate = Fate::Unresolved;
        }
    }

    /// The fate of a message that `node` refused for this reason.
    fn fate_of_refusal(&self, node: NodeId, reason: &'static str, found: &Found<'_>) -> Fate {
        // Besides the program's fixed list, a node can declare expected reasons during the run.
        let is_expected = self.expected_refusals.contains(&reason) || found.is_expected(node, reason);
        if is_expected { Fate::Excused } else { Fate::Refused { reason } }
    }

    /// The message whose fate this event decides, and that fate.
    fn fate_decided_by(&self, event: &Event<'_>, found: &Found<'_>) -> Option<(MessageId, Fate)> {
        if let Event::NotSent { message, cause, .. }
        | Event::FrameLost { message: Some(message), cause, .. } = *event
        {
            let fate = match cause {
                // A lossy link, a full lane and a sender that is out of numbers are not failures to recover.
                LossCause::LINK_LOSS | LossCause::LANE_FULL | NUMBERS_USED_UP => Fate::Excused,
                // The sender withheld the message.
                LossCause::REFUSED => {
                    self.fate_of_refusal(self.messages.get(&message)?.route.from, WITHHELD, found)
                }
                _ => Fate::Lost { cause: cause.id() },
            };
            return Some((message, fate));
        }
        match event.seen::<NodeEvent>()? {
            NodeEvent::Acted { message, .. } => Some((message, Fate::Delivered)),
            // Refusing an attacker's replay is correct, and does not decide the fate of the original.
            NodeEvent::Refused { copy: REPLAYED, .. }
            | NodeEvent::Blamed { .. }
            | NodeEvent::Noted { .. } => None,
            NodeEvent::Refused { message, node, .. } if self.server_requests.excuses(node, message) => {
                Some((message, Fate::Excused))
            }
            NodeEvent::Refused { message, node, in_order: true, why, .. } => {
                Some((message, self.fate_of_refusal(node, why, found)))
            }
            // The packet is a duplicate, or a later packet overtook it. A program may refuse either, so the
            // message is excused. However, an earlier refusal of the original in order still counts.
            NodeEvent::Refused { message, .. } => match self.messages.get(&message)?.fate {
                Fate::Refused { .. } => None,
                _ => Some((message, Fate::Excused)),
            },
        }
    }
}

impl Judge for Delivers {
    const ID: &'static str = "recovery/delivers";
    const EVENT_KINDS: EventMask = event_kinds![Engine].complement();
    const COUNTS_CASES: bool = true;
    const STATES: &'static str = "Once all faults have ended, each sender gets new messages through to each \
         of its receivers, unless the link loses them, live records fill a disk, or the program refuses them \
         for a reason that it has declared as expected. A replica of a shared server must accept \
         a new message within server.recovery_ms, even if it has declared such a reason.";

    fn begin(&mut self, plan: &Plan) {
        self.recovery = Recovery::new(plan);
        self.limited_plan = (plan.profile.disk_capacity_bytes > 0).then(|| plan.clone());
        self.server_requests = ServerRequests::new(plan);
        self.probes = probes::Probes::new(plan);
        let one_commit_ns = plan.record_commit_ns();
        self.settling_ns = one_commit_ns.saturating_mul(FAILING_BATCHES);
    }

    fn event(&mut self, event: &Event<'_>, found: &mut Found<'_>) {
        self.recovery.event(found.at, event);
        self.forgeries.track(found.at, event);
        // The fate depends on the server request that this event ends, so it is computed first.
        let decided_fate =
            if self.recovery.quiesced_at.is_some() { self.fate_decided_by(event, found) } else { None };
        self.server_requests.end_request(event);
        let Some(quiesced_at) = self.recovery.quiesced_at else { return };
        self.probes.record_refusal(event);
        if let Some(NodeEvent::Noted { message, what: RETRY_REQUESTED, .. }) = event.seen::<NodeEvent>() {
            self.forget_challenge(message);
        }
        match *event {
            Event::Intended { message, node, to, .. } => {
                self.add_message(message, Route { from: node, to }, found.at, quiesced_at);
            }
            // A restart that still belongs to the recovery excuses the node's messages so far.
            Event::Died { node, .. } if self.recovery.node(node).restarts <= TOLERATED_RESTARTS => {
                self.excuse_messages_of(node);
            }
            _ => {
                if let Some((id, fate)) = decided_fate
                    && let Some(message) = self.messages.get_mut(&id)
                {
                    message.fate = message.fate.max(fate);
                }
            }
        }
    }

    fn observation(&mut self, node: NodeId, value: &dyn Any, found: &mut Found<'_>) {
        self.server_requests.observe(node, value);
        if let Some(result) = value.downcast_ref() {
            self.check_probe(result, found);
        }
    }

    fn figures(&mut self) -> Vec<(&'static str, Figure)> {
        self.probes.figure().into_iter().collect()
    }

    fn end(&mut self, found: &mut Found<'_>) {
        let Some(quiesced_at) = self.recovery.quiesced_at else { return };
        let mut by_route: SortedMap<Route, Vec<&NewMessage>> = SortedMap::new();
        for message in self.messages.values() {
            by_route.entry(message.route).or_default().push(message);
        }
        for messages in by_route.into_values() {
            self.check_route(&messages, quiesced_at, found);
        }
    }
}
