//! Finds the faults of a script that struck, but met no message and so tested little.

use crate::ledger::causes::Causes;
use crate::ledger::spans::{CommonFault, Period, PeriodId, Site, counted_kind};
use crate::outcome::Outcome;
use crate::outcome::measurements::FramesByChannel;
use crate::plan::script::SECTION;
use crate::plan::{Adjustment, LinkFault, Plan};
use crate::sorted::{SortedMap, SortedSet};
use crate::units::{FaultId, NodeId};
use std::collections::BTreeMap;

#[derive(Default)]
pub(crate) struct StalledLinks(SortedMap<PeriodId, FramesByChannel>);

impl StalledLinks {
    pub(crate) fn count_frame(&mut self, (from, to): (NodeId, NodeId), channel: u8, causes: &Causes) {
        for id in causes.spans.open_at(Site::link(from, to)) {
            if let Some(CommonFault::Link {
                fault: LinkFault::StallChannel { .. } | LinkFault::StallReceiver { .. },
                only_from,
            }) = causes.spans.get(id).effect()
                && only_from.is_none_or(|sender| sender == from)
                && let Some(frames) = self.0.entry(id).or_default().get_mut(usize::from(channel))
            {
                *frames += 1;
            }
        }
    }
}

/// `met` has the faults that a message has met. `idle_faults` never struck.
pub(super) fn find(
    causes: &Causes,
    met: &SortedSet<PeriodId>,
    idle_faults: &SortedSet<FaultId>,
    stalled_links: &StalledLinks,
) -> BTreeMap<u64, FramesByChannel> {
    let mut rows = BTreeMap::new();
    for (trace, index) in causes.plan.script.iter().zip(0..) {
        let periods = if trace.actions.is_empty() && trace.clocks == 0 {
            let struck = trace.faults.iter().filter(|fault| !idle_faults.contains(fault));
            Vec::from_iter(struck.filter_map(|fault| causes.spans.of_fault(*fault)))
        } else {
            // Only its kind links an action to its periods. Packets take no time, so they need meet nothing.
            let is_own = |period: &Period| period.kind == trace.kind && period.packets == 0;
            causes.spans.iter().filter(|(_, period)| is_own(period)).map(|(id, _)| id).collect()
        };
        if !periods.is_empty() && periods.iter().all(|period| !met.contains(period)) {
            let frames = |channel: usize| {
                let counts = periods.iter().filter_map(|period| stalled_links.0.get(period));
                counts.map(|frames| frames[channel]).sum()
            };
            rows.insert(index, std::array::from_fn(frames));
        }
    }
    rows
}

/// A note for each of those entries, unless a run without its kind has shown that it had an effect all the same.
pub fn unmet_entries(plan: &Plan, outcome: &Outcome) -> Vec<Adjustment> {
    let measured = outcome.readings();
    let mut notes = Vec::new();
    for (index, frames) in &measured.unmet_entries {
        let Some(trace) = plan.script.get(*index as usize) else { continue };
        let kind = match trace.faults.first().and_then(|id| plan.faults.iter().find(|fault| fault.id == *id))
        {
            Some(fault) => counted_kind(plan, fault),
            None => &trace.kind,
        };
        let has_hidden_effect = measured
            .effect(kind)
            .is_some_and(|effect| effect.removal.is_some_and(|removal| !removal.agrees_with(&effect.traced)));
        if !outcome.has_passed() || has_hidden_effect {
            continue;
        }
        let mut text = format!("{} met no message", trace.kind);
        if let Some((channel, _)) = frames
            .iter()
            .copied()
            .enumerate()
            .filter(|(_, frames)| *frames > 0)
            .max_by_key(|(_, frames)| *frames)
        {
            text += &format!("; set channel = {channel}, which the messages on its link used");
        }
        // The entry happened as it was written.
        notes.push(Adjustment { harmless: true, ..Adjustment::note(&format!("{SECTION}.{index}"), &text) });
    }
    notes
}
