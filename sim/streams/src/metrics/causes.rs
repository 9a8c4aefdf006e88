//! Finds the fault behind each refusal or loss that is specific to streams.

use super::custody_causes::{CustodyCauses, loss_of_mail};
use super::hostile_entries::{HostileEntries, Room};
use super::refusal::{Condition, Refused, Untimely};
use crate::event::Observed;
use crate::event::link::LinkEvent;
use crate::event::transaction::{Answer, MailGone, MailStep};
use crate::world::SET_UP_BEFORE_MS;
use crate::world::attacks::{MAIL_FLOOD, SECOND_RUNTIME};
use crate::{Act, Config};
use groundhog_core::ledger::causes::{Causes, Queue, Stamp, Trail};
use groundhog_core::ledger::spans::{Lifetime, PeriodId, Site};
use groundhog_core::ledger::totals::uncounted;
use groundhog_core::metrics::Metrics;
use groundhog_core::plan::Plan;
use groundhog_core::sorted::SortedMap;
use groundhog_core::units::{NodeId, SimTime};
use groundhog_engine::RecordName;
use groundhog_engine::identity::Did;
use groundhog_engine::store::name::record_name;
use groundhog_engine::streams::inbox::RELAY_INBOX_MAX_ELEMENTS;
use groundhog_engine::streams::key::Table;
use groundhog_engine::streams::record::storage_key;
use groundhog_engine::streams::window::VerdictKind;
use std::cell::OnceCell;

const NS_PER_MS: u64 = 1_000_000;

/// The latest mails for one node, as far back as they have the same origin.
struct MailRun {
    origin: Did,
    mails: usize,
}

pub(super) struct Tracer {
    config: Config,
    custody: CustodyCauses,
    hostile_entries: SortedMap<NodeId, HostileEntries>,
    latest_mail: SortedMap<NodeId, MailRun>,
    /// When each node issues its delegations.
    rotations: OnceCell<SortedMap<NodeId, Vec<SimTime>>>,
}

impl Tracer {
    pub fn new(config: Config) -> Self {
        Self {
            config,
            custody: CustodyCauses::default(),
            hostile_entries: SortedMap::new(),
            latest_mail: SortedMap::new(),
            rotations: OnceCell::new(),
        }
    }

    /// Reads an event before the failure in it, if any, is recorded.
    pub fn observe(&mut self, observed: &Observed, metrics: &mut Metrics) {
        self.custody.observe(observed, metrics.causes());
        match *observed {
            Observed::Arrived { message: None, node, transaction, introducer, .. } => {
                self.hostile_entries
                    .entry(node)
                    .or_default()
                    .arriving
                    .entry(transaction.stream)
                    .or_insert(introducer);
            }
            Observed::Answered { message: None, node, transaction, record, answer, .. } => {
                let entries = self.hostile_entries.entry(node).or_default();
                let introducer = entries.arriving.remove(&transaction.stream);
                let spans = &metrics.causes().spans;
                let floods =
                    spans.latest_at(Site::Node(node)).filter(|id| spans.get(*id).lifetime == Lifetime::Flood);
                if let (Answer::Verdict(VerdictKind::First), Some(introducer)) = (answer, introducer)
                    && let Some(flood) = floods.max_by_key(|id| spans.get(*id).closed_at)
                {
                    entries.add(record, flood, introducer);
                    self.update_stored_flood(node, metrics);
                }
            }
            Observed::Link { node, event: LinkEvent::Dropped { message: Some(message) }, .. } => {
                metrics.trace(message, |causes, trail| causes.holder_of(Queue::Handler(node, trail.lane)));
            }
            Observed::Mail { node, transaction, step: MailStep::Held { .. }, .. } => {
                let origin = transaction.stream.origin;
                let mails = self.latest_mails_of(origin, node) + 1;
                self.latest_mail.insert(node, MailRun { origin, mails });
            }
            Observed::Mail { message: Some(message), node, step: MailStep::Gone { why }, .. }
                if metrics.is_undelivered(message) =>
            {
                let causes = metrics.causes();
                let stall = causes.custody_stall(node);
                let fault = match why {
                    MailGone::LostEverywhere | MailGone::CarrierLost => Some(loss_of_mail(node, causes)),
                    _ => stall.or(causes.slow_application(node)),
                };
                metrics.trace(message, |causes, trail| {
                    let flood = causes.spans.latest(Site::Node(node), MAIL_FLOOD.kind);
                    let is_newer = flood.is_some_and(|id| {
                        causes.spans.get(id).closed_at >= Some(trail.handed_over_at(causes))
                    });
                    if why == MailGone::PushedOut && is_newer { flood } else { fault }
                });
            }
            // Both runtimes now number their messages from copies of the same records.
            Observed::SecondRuntime { node, of } => {
                let causes = metrics.causes();
                if let Some(by) = causes.spans.latest(Site::Node(node), SECOND_RUNTIME.kind) {
                    causes.add_damage(node, None, by);
                    causes.add_damage(of, None, by);
                }
            }
            _ => {}
        }
    }

    fn latest_mails_of(&self, origin: Did, node: NodeId) -> usize {
        self.latest_mail.get(&node).filter(|run| run.origin == origin).map_or(0, |run| run.mails)
    }

    /// Whether the latest mails of `origin` alone fill the inbox of `node`.
    pub fn has_filled_inbox(&self, origin: Did, node: NodeId) -> bool {
        self.latest_mails_of(origin, node) >= RELAY_INBOX_MAX_ELEMENTS
    }

    /// Reads the records of a batch. Those without a length are removed.
    pub fn batch_closed(&mut self, node: NodeId, records: &[(RecordName, Option<u32>)]) {
        if let Some(entries) = self.hostile_entries.get_mut(&node) {
            records
                .iter()
                .filter(|(_, length)| length.is_none())
                .for_each(|(record, _)| _ = entries.remove(record));
        }
    }

    /// Call this when a batch is durable, so that the disk holds the same streams as the table.
    pub fn update_stored_flood(&self, node: NodeId, metrics: &mut Metrics) {
        if let Some(entries) = self.hostile_entries.get(&node) {
            metrics.causes().node_mut(node).stored_flood = entries.largest_flood(Room::Table);
        }
    }

    /// Names the fault behind an error of the engine at `node`.
    pub fn trace(&mut self, node: NodeId, refused: &Refused, metrics: &mut Metrics) {
        if let Condition::FullCustody = refused.condition {
            self.custody.begin_stall(node, metrics.causes());
        }
        metrics.trace(refused.message, |causes, trail| {
            let record = |table, stream| uncounted(|| record_name(&storage_key(table, &stream)));
            let damage_at_either_end = |stream| {
                let at_sender = causes.damage(trail.sender, record(Table::Sender, stream));
                at_sender.or_else(|| causes.damage(node, record(Table::Receiver, stream)))
            };
            match refused.condition {
                Condition::UsedSequence(stream) => damage_at_either_end(stream),
                // A message is overtaken if it is held, or if its sender restarts and skips the rest of its lease.
                Condition::BelowWindow(stream) => causes
                    .delay(trail)
                    .or_else(|| causes.stop_since(trail.sender, trail.handed_over_at(causes)))
                    .or_else(|| damage_at_either_end(stream)),
                Condition::UnusableRecord(table, stream) => causes.damage(node, record(table, stream)),
                Condition::FullTable(stream, room) => {
                    self.hostile_entries.get_mut(&node)?.displace(record(Table::Receiver, stream), room)
                }
                Condition::FullCustody => causes.custody_stall(node),
                Condition::FailedBatch => causes.node(node).failed_batch,
                Condition::Overloaded => causes.holder_of(Queue::Work(node)),
                Condition::Stopping => causes.absence(node),
                Condition::Untimely(untimely) => self.of_timestamp(causes, trail, node, untimely),
                Condition::Untraceable => None,
            }
        });
    }

    fn of_timestamp(
        &self,
        causes: &Causes,
        trail: &Trail,
        node: NodeId,
        untimely: Untimely,
    ) -> Option<PeriodId> {
        // A relay signs its hop, so a frame has up to two timestamps and delegations.
        let last_hop = trail.hops.iter().rfind(|hop| hop.to == node && hop.from != trail.sender);
        let mut stamps = std::iter::once(trail.stamp(causes))
            .chain(last_hop.map(|hop| Stamp { node: hop.from, at: hop.sent_at }));
        let signed_at = trail.handed_over_at(causes);
        match untimely {
            // Without a valid delegation, it would not have passed with true clocks either.
            _ if stamps.clone().any(|stamp| self.delegation(&causes.plan, stamp).1 <= signed_at) => None,
            Untimely::Forgotten => causes.forgot_early(node),
            Untimely::EarlyTransaction => stamps.find_map(|stamp| causes.too_new(stamp, node)),
            Untimely::EarlyDelegation => {
                stamps.find_map(|stamp| causes.too_new(self.delegation(&causes.plan, stamp).0, node))
            }
            Untimely::LateTransaction => {
                let expiry = signed_at.plus_ns(self.config.transaction_lifetime_ms.saturating_mul(NS_PER_MS));
                stamps.find_map(|stamp| causes.too_old(trail, stamp, expiry, node))
            }
            Untimely::LateDelegation => {
                let delegations = stamps.map(|stamp| self.delegation(&causes.plan, stamp));
                let (issue, expiry) = delegations.min_by_key(|(_, expiry)| *expiry)?;
                causes.too_old(trail, issue, expiry, node)
            }
        }
    }

    /// The issue and the true expiry of the delegation under which a signature was made.
    fn delegation(&self, plan: &Plan, signature: Stamp) -> (Stamp, SimTime) {
        let rotations = self.rotations.get_or_init(|| rotations(plan)).get(&signature.node);
        let latest = rotations.into_iter().flatten().filter(|at| **at <= signature.at).max();
        let age_ms = if latest.is_some() { 0 } else { SET_UP_BEFORE_MS };
        let at = latest.copied().unwrap_or_default();
        let left_ms = self.config.delegation_lifetime_ms.saturating_sub(age_ms);
        (Stamp { at, ..signature }, at.plus_ns(left_ms.saturating_mul(NS_PER_MS)))
    }
}

fn rotations(plan: &Plan) -> SortedMap<NodeId, Vec<SimTime>> {
    let mut rotations: SortedMap<NodeId, Vec<SimTime>> = SortedMap::new();
    for action in &plan.actions {
        if let Ok(Act::RotateDelegatee {}) = action.act.read_cached() {
            rotations.entry(action.node).or_default().push(SimTime::from_us(action.at_us));
        }
    }
    rotations
}
