//! `streams/tables`: every decision matches an exact model of the sender table, the receiver table and custody.
//!
//! The outcome invariants see only calls and results, so they can only bound the contents of a table. This model also
//! reads the order of transitions and the fate of batches. It starts from the disk at every open, and therefore holds
//! under any fault of disks or clocks.

mod contents;
mod dependencies;
mod model;
mod shares;
#[cfg(test)]
mod tests;

use super::prelude::*;
use contents::Contents;
use model::{Call, Model};

#[derive(Default)]
struct NodeState {
    /// The records that the current open has reported as bad. `streams/bad-records` checks that they are.
    bad_records: BTreeSet<RecordName>,
    /// `None` after a violation, so that one mistake is reported once, and if the restored state is unknown.
    model: Option<Box<Model>>,
}

#[derive(Default)]
pub struct Tables {
    nodes: PerNode<NodeState>,
}

/// Returns `None` if the disk no longer shows what the node has read, because a fault struck during the open.
fn open(node: NodeId, restored: u32, bad_records: BTreeSet<RecordName>, now: &Now<'_>) -> Option<Model> {
    let mut contents = Contents::default();
    for (record, _) in now.view.visible_records(node) {
        if bad_records.contains(&record) {
            continue;
        }
        let stored = read_record(&now.view.visible_image(node, record))?;
        if record_name_of(stored.table(), stored.key()) != record {
            return None;
        }
        contents.restore(record, stored);
    }
    let streams = contents.senders.len() + contents.receivers.len();
    (streams == restored as usize).then(|| Model::new(contents, bad_records, &now.limits))
}

impl Tables {
    fn note_call(&mut self, node: NodeId, call: Option<Call>) {
        if let Some(model) = &mut self.nodes.at(node).model {
            model.call = call;
        }
    }

    fn check_report(&mut self, node: NodeId, report: &Report<'_>, now: &Now<'_>, found: &mut Found) {
        let state = self.nodes.at(node);
        match report {
            Report::Own(EngineEvent::Unrestorable { record, .. }) => {
                state.bad_records.insert(*record);
            }
            Report::Commit(CommitEvent::Opened { restored, .. }) => {
                state.model =
                    open(node, *restored, std::mem::take(&mut state.bad_records), now).map(Box::new);
            }
            Report::Own(EngineEvent::Transition { .. } | EngineEvent::LinkLocal { .. }) => {
                found.checked_if(state.model.is_some());
            }
            _ => {}
        }
        let Some(model) = &mut state.model else { return };
        let Err(mistake) = model.check(report, now) else { return };
        state.model = None;
        let saw = match report {
            Report::Own(EngineEvent::Transition { stream, .. } | EngineEvent::Retired { stream, .. }) => {
                format!("while processing {}, {node} {mistake}", now.names.stream(stream))
            }
            _ => format!("{node} {mistake}"),
        };
        found.broken(node, saw);
    }
}

impl Monitor for Tables {
    reads!(
        World { Booted }
        Seen { Arrived Mail }
        Engine { Unrestorable Transition LinkLocal Retired LimitMet Quota Custody TableUse }
        Commit { Opened BatchClosed BatchDurable BatchFailed Released CallerGone }
    );

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match event {
            Event::World(World::Booted { node, .. }) => *self.nodes.at(*node) = NodeState::default(),
            Event::Seen(Seen::Arrived { node, wall, transaction, introducer, .. }) => {
                self.note_call(*node, Some(Call::new(transaction, *wall, Some(*introducer))));
            }
            Event::Seen(Seen::Mail { node, transaction, step: MailStep::Taking, .. }) => {
                let wall = now.view.wall_clock(*node, now.at);
                self.note_call(*node, wall.map(|wall| Call::new(transaction, wall, None)));
            }
            Event::Engine { node, event, .. } => self.check_report(*node, event, now, found),
            _ => {}
        }
    }
}
