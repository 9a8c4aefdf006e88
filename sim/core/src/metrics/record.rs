//! The record of each message. A run keeps it only [on request](crate::run::run_recorded).

use super::StageTimes;
use super::gauge::Gauge;
use super::journey::Failure;
use crate::figures::Span;
use crate::ledger::paged_map::PagedMap;
use crate::ledger::spans::{PeriodId, Periods};
use crate::plan::Plan;
use crate::units::{ActionId, MessageId, NodeId, SimTime};
use std::collections::BTreeMap;

/// What became of one message.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct MessageRecord {
    pub message: MessageId,
    pub from: NodeId,
    pub to: NodeId,
    /// The relay through which its action sends it.
    pub via: Option<NodeId>,
    /// The name of its entry of `traffic.flows`.
    pub flow: Option<&'static str>,
    /// [`MAIL_CLASS`](super::MAIL_CLASS) once carriers hold it.
    pub class: &'static str,
    /// The class in which it was sent.
    pub offered_class: &'static str,
    pub offered_at: SimTime,
    /// When it was delivered or its last copy failed, or else the end of the run.
    pub ended_at: SimTime,
    /// Where it has spent the time until then.
    pub stages: StageTimes,
    /// Whether it is undelivered although it was tried again after its failure.
    pub was_retried: bool,
    /// `None` if it was delivered.
    pub failure: Option<Box<Failure>>,
    /// Why its last copy failed, if that differs from the reason of `failure`.
    pub last_reason: Option<&'static str>,
    /// The fault that made it fail or arrive late.
    pub fault: Option<PeriodId>,
    pub met: Periods,
    pub times_acted: u64,
    /// The fault behind each further act that is traced to one.
    pub duplicated_by: Periods,
}

/// The changes of one gauge on one node. A sampled gauge keeps its value until the next sample.
#[derive(Debug)]
#[non_exhaustive]
pub struct GaugeTrack {
    pub unit: &'static str,
    pub readings: Vec<(SimTime, u64)>,
}

/// The records of one run.
#[derive(Debug, Default)]
pub struct MessageLog {
    pub(super) records: PagedMap<MessageId, MessageRecord>,
    pub(super) faults: Vec<(&'static str, Span)>,
    /// By node and gauge id. Only a run with a timeline keeps them, and a third party's samples have no node.
    pub gauges: Option<BTreeMap<(Option<NodeId>, &'static str), GaugeTrack>>,
    pub(super) usual_latency_ns: u64,
    /// `None` until the first message.
    relays: Option<BTreeMap<ActionId, NodeId>>,
}

impl MessageLog {
    pub(super) fn relay_of(&mut self, message: MessageId, plan: &Plan) -> Option<NodeId> {
        let relays = self.relays.get_or_insert_with(|| {
            plan.actions.iter().filter_map(|action| Some((action.id, action.act.common().via?))).collect()
        });
        relays.get(&message.action).copied()
    }

    pub(super) fn record_gauge(&mut self, now: SimTime, gauge: Gauge, node: Option<NodeId>, value: u64) {
        let Some(gauges) = &mut self.gauges else { return };
        let new_track = || GaugeTrack { unit: gauge.unit, readings: Vec::new() };
        let readings = &mut gauges.entry((node, gauge.id)).or_insert_with(new_track).readings;
        if readings.last().map_or(0, |(_, last)| *last) != value {
            readings.push((now, value));
        }
    }

    /// Records that a crash has reset the gauges of a node.
    pub(super) fn reset_gauges(&mut self, now: SimTime, node: NodeId) {
        for ((owner, _), track) in self.gauges.iter_mut().flatten() {
            if *owner == Some(node) && !track.readings.is_empty() {
                track.readings.push((now, 0));
            }
        }
    }

    /// In the order of their ids.
    pub fn records(&self) -> impl Iterator<Item = &MessageRecord> {
        self.records.iter().map(|(_, record)| record)
    }

    /// The kind under which the costs of a fault are counted, and when it was in effect.
    pub fn fault(&self, id: PeriodId) -> &(&'static str, Span) {
        &self.faults[id.0 as usize]
    }
}
