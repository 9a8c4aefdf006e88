//! Describes what a node of a built-in protection holds, for `replay --state` and `store list`.

mod guard;
mod page;
mod receipts;
mod registry;
mod streams;

pub use streams::store_totals;

use crate::results::node_state::{History, Inspector, Look};
use groundhog_core::ledger::observer::Line;
use groundhog_core::world::nodes::node_copy::Memory;
use groundhog_engine::streams::events::{CustodyStall, Decision, EngineEvent};
use groundhog_engine::streams::window::VerdictKind;
use groundhog_sim::program::NodeEvent;
use groundhog_sim::units::NodeId;
use groundhog_streams::event::transaction::{MailGone, MailStep};
use groundhog_streams::event::{Event, Observed, Report};
use page::Page;

pub const INSPECTOR: Inspector = Inspector { follow, describe };

fn follow(history: &mut History, line: &Line<'_>) {
    if let Some(node) = node_without_room(line) {
        let (times, last) = history.shortages.entry(node).or_default();
        *times += 1;
        *last = line.at;
    }
    let at = line.at;
    match Event::read(line.event) {
        Some(Event::Seen(Observed::ConnectionAdmitted { node, peer, slot, .. })) => {
            history.slot_holders.entry((node, slot.get())).or_default().push((at, peer));
        }
        Some(Event::Seen(Observed::Mail { node, transaction, step, .. })) => {
            let is_lost = match step {
                MailStep::Held { .. } => false,
                MailStep::Gone { why } => why != MailGone::Fetched,
                _ => return,
            };
            history.mail_losses.entry((node, transaction.digest)).or_default().push((at, is_lost));
        }
        Some(Event::Engine { node, event: Report::Own(event), .. }) => {
            if let EngineEvent::Transition { stream, decision, .. } = event
                && let Decision::Verdict { verdict: VerdictKind::First, .. } = decision
            {
                history.stream_openings.entry((node, stream)).or_default().push((at, at));
            }
        }
        _ => {}
    }
}

/// The node that refuses something in this event because a table is full.
fn node_without_room(line: &Line<'_>) -> Option<NodeId> {
    if let Some(
        NodeEvent::Refused { node, why: "full", .. } | NodeEvent::Noted { node, what: "waits-full", .. },
    ) = line.event.seen()
    {
        return Some(node);
    }
    let Event::Engine { node, event: Report::Own(event), .. } = Event::read(line.event)? else { return None };
    let is_refusal = matches!(
        event,
        EngineEvent::LimitMet { .. } | EngineEvent::CustodyStall { stall: CustodyStall::Refused { .. }, .. }
    );
    is_refusal.then_some(node)
}

fn describe(look: &Look<'_>, memory: &Memory) -> String {
    let mut page = Page::of_node(look, memory);
    if let Some(snapshot) = memory.snapshot.downcast_ref::<Option<_>>() {
        streams::describe(&mut page, look, snapshot.as_ref());
    } else if let Some(snapshot) = memory.snapshot.downcast_ref() {
        guard::describe(&mut page, snapshot);
    } else if let Some(snapshots) = memory.snapshot.downcast_ref::<Vec<_>>() {
        snapshots.iter().for_each(|snapshot| registry::describe(&mut page, look, snapshot));
    } else {
        let snapshot = memory.snapshot.downcast_ref().expect("each built-in protection has a description");
        receipts::describe(&mut page, look, snapshot);
    }
    page.finish()
}
