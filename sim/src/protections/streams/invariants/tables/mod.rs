//! `streams/tables`: every decision matches an exact model of the sender table, the receiver table and custody.
//!
//! The outcome invariants see only calls and results, so they can only bound the contents of a table. This model also
//! reads the order of transitions and the fate of batches. It starts from what each open has read, and therefore
//! holds under any fault of disks or clocks.

mod contents;
mod dependencies;
mod model;
mod shares;
#[cfg(test)]
mod tests;

use super::prelude::*;
use crate::words::counted;
use contents::Contents;
use model::{Call, Model};

#[derive(Default)]
struct NodeState {
    /// The records that the current open has reported as bad.
    bad_records: BTreeSet<RecordName>,
    /// `None` after a violation, so that one mistake is reported once.
    model: Option<Box<Model>>,
}

#[derive(Default)]
pub struct Tables {
    nodes: PerNode<NodeState>,
}

/// Builds the model from what the open has read. An error describes how the engine's report differs from that.
fn open(
    node: NodeId,
    restored: u32,
    reported_bad: &BTreeSet<RecordName>,
    now: &Now<'_>,
) -> Result<Model, String> {
    let store = now.store(node).expect("the model loads the store before the monitors read the event");
    if let Some((record, bad)) = store.bad.iter().find(|(record, _)| !reported_bad.contains(record)) {
        return Err(format!(
            "did not report {} as bad, but it is {}",
            now.record_title(node, *record),
            bad.why
        ));
    }
    if let Some(record) = reported_bad.iter().find(|record| !store.bad.contains_key(record)) {
        return Err(format!("reported {} as bad, but it was read intact", now.record_title(node, *record)));
    }
    let intact = store.open.restored.len();
    if restored as usize != intact {
        return Err(format!(
            "restored {}, but its store has {intact} that it read intact",
            counted(restored.into(), "record")
        ));
    }
    let mut contents = Contents::default();
    for (name, record) in &store.open.restored {
        contents.restore(*name, record.stored.clone());
    }
    Ok(Model::new(contents, reported_bad.clone(), &now.limits))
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
                found.checked();
                match open(node, *restored, &state.bad_records, now) {
                    Ok(model) => state.model = Some(Box::new(model)),
                    Err(mistake) => found.violation(node, format!("{node} {mistake}")),
                }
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
        found.violation(node, saw);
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
            Event::Seen(Observed::Arrived { node, wall, transaction, introducer, .. }) => {
                self.note_call(*node, Some(Call::new(transaction, *wall, Some(*introducer))));
            }
            Event::Seen(Observed::Mail { node, transaction, step: MailStep::Taking, .. }) => {
                let wall = now.view.wall_clock(*node, now.at);
                self.note_call(*node, wall.map(|wall| Call::new(transaction, wall, None)));
            }
            Event::Engine { node, event, .. } => self.check_report(*node, event, now, found),
            _ => {}
        }
    }
}
