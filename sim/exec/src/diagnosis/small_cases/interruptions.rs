//! The small cases in which a fault interrupts the only request to an HTTP service.
//!
//! A request to an idle service has other timing than the observed one, and may first have to connect. Where
//! possible, a fault is therefore aimed at a call instead of a time.

use super::{Arrivals, CaseBuilder, PAUSE_US, with_several_seeds, without_faults};
use crate::command::settings::server_count;
use crate::diagnosis::evidence::SuspectCall;
use crate::diagnosis::record::Ending;
use crate::diagnosis::story::Handling;
use crate::gate::faults::GateFault;
use groundhog_core::plan::{Entry, Fault, FaultKind, Plan, When};
use groundhog_core::sorted::SharedSort;
use groundhog_core::units::{FaultId, NodeId};

/// The number of calls whose replies are lost, each in a case of its own.
const MAX_CALLS: usize = 6;

/// A call is recognised by this many words at its start.
const MAX_WORDS: usize = 4;

impl CaseBuilder<'_> {
    /// Cases that interrupt the request as the observed fault did, the most similar first. They end with a replay
    /// to `copy_target`.
    pub(super) fn interruptions(&self, copy_target: Option<NodeId>) -> Vec<Plan> {
        let request = self.diagnosis.interrupted.as_ref();
        let original_us =
            request.map_or(self.incident.violating.asked_at, |handling| handling.request.asked_at).as_us();
        let end = request.and_then(|handling| handling.request.end);
        let background = self
            .diagnosis
            .calls
            .iter()
            .filter(|suspect| suspect.is_background)
            .map(|suspect| suspect.call.at);
        let Some(ended_at) = background.chain(end.map(|(at, _)| at)).max() else { return Vec::new() };
        let until_us = ended_at.as_us().max(original_us) + self.request_us;
        let case = |fault: Fault| {
            let copy = copy_target.map(|target| (target, until_us + PAUSE_US));
            let mut case = without_faults(self.case(Arrivals { original_us, copy }, Vec::new()));
            case.faults.push(fault);
            case.end_us = case.end_us.max(until_us);
            case.quiesce_us = case.end_us;
            case
        };
        let gate_case = |fault: GateFault| {
            let kind = FaultKind::Own(Entry::of(&fault));
            let at = When::Time { us: original_us.saturating_sub(1) };
            case(Fault::new(FaultId(0), at, kind, Some(until_us)))
        };
        let mut cases: Vec<Plan> = self.gate_faults(request).into_iter().map(gate_case).collect();
        if let Some((_, Ending::Crashed(crash))) = end
            && let Some(planned) = self.plan.faults.iter().find(|fault| Some(fault.id) == crash.fault)
            && let FaultKind::Crash { death, down_us, survivors, .. } = planned.kind.clone()
        {
            let kind = FaultKind::Crash { node: self.burst.to, death, down_us, survivors };
            let at = When::Time { us: crash.at.as_us() };
            let mut crashes = with_several_seeds(case(Fault::new(planned.id, at, kind, None)));
            cases.splice(..0, crashes.next());
            cases.extend(crashes);
        }
        cases
    }

    fn gate_faults(&self, request: Option<&Handling>) -> Vec<GateFault> {
        let receiver = self.burst.to;
        let any_replica = self.plan.protection.server(self.plan).unwrap_or(receiver);
        let mut faults: Vec<GateFault> = Vec::new();
        for SuspectCall { call, is_background } in &self.diagnosis.calls {
            // The message has another id in the case.
            let start = call
                .chunk
                .text
                .split(|character: char| character.is_ascii_digit())
                .next()
                .unwrap_or_default();
            let words: Vec<&str> = start.split_whitespace().take(MAX_WORDS).collect();
            let node = if *is_background { any_replica } else { receiver };
            let from_call = Some(words.join(" "));
            let fault = GateFault::LostReply { node, skip: 0, from_call, server_index: call.server_index };
            if faults.len() < MAX_CALLS && !faults.contains(&fault) {
                faults.push(fault);
            }
        }
        let Some(request) = request else { return faults };
        let mut servers: Vec<usize> = (0..server_count()).rev().collect();
        servers.order_by_key(|index| request.request.failed_server != Some(*index));
        // An outage is the more similar fault, unless the request itself lost a reply.
        let position = usize::from(request.calls.iter().any(|call| call.is_reply_lost)).min(faults.len());
        let outages =
            servers.into_iter().map(|server_index| GateFault::Outage { node: receiver, server_index });
        faults.splice(position..position, outages);
        faults
    }
}
