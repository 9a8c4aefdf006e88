//! `streams/tables`: every decision matches an exact model of the sender table, the receiver table and
//! custody.
//!
//! Invariants that see only calls and results can only bound the contents of a table. This model also reads
//! the engine's reports of the order of transitions and of which batches fail. It starts from what each open
//! has read, and therefore holds under any fault of disks or clocks.

mod contents;
mod dependencies;
mod model;
mod shares;
#[cfg(test)]
mod tests;

use super::prelude::*;
use contents::Contents;
use groundhog_core::accounts::account;
use groundhog_core::words::counted;
use groundhog_engine::host::disk::DiskErrorKind;
use groundhog_engine::units::MonotonicNs;
use model::{Call, Forgotten, Model, Retention};

#[derive(Default)]
struct NodeState {
    /// The records that the current open has reported as bad.
    bad_records: SortedSet<RecordName>,
    booted: MonotonicNs,
    /// `None` after a violation, so that one mistake is reported once.
    model: Option<Box<Model>>,
}

/// Passes each node's calls and engine reports to its model.
#[derive(Default)]
pub struct Tables {
    nodes: PerNode<NodeState>,
}

/// Builds the model from what the open has read. First checks the engine's own report of the open: the number
/// of records that it restored, and the records that it found bad. An error describes a difference.
fn build_model(
    node: NodeId,
    reported_restored: u32,
    state: &NodeState,
    now: &Now<'_>,
) -> Result<Model, String> {
    let reported_bad = &state.bad_records;
    // `store` belongs to the model that all invariants share, not to the `Model` that is built here. It holds
    // the records as the node really read them.
    let store = now.store(node).expect("the model loads the store before the monitors read the event");
    if let Some((record, bad)) = store.bad.iter().find(|(record, _)| !reported_bad.contains(record)) {
        return Err(format!(
            "did not report {} as bad, but it is {}",
            now.record_title(node, *record),
            bad.reason
        ));
    }
    if let Some(record) = reported_bad.iter().find(|record| !store.bad.contains_key(record)) {
        return Err(format!("reported {} as bad, but it was read intact", now.record_title(node, *record)));
    }
    let intact = store.open.restored.len();
    if reported_restored as usize != intact {
        return Err(format!(
            "restored {}, but its store has {intact} that it read intact",
            counted(reported_restored.into(), "record")
        ));
    }
    let mut contents = Contents::default();
    for (name, record) in &store.open.restored {
        contents.restore(*name, record.stored.clone());
    }
    let own_account = account(now.plan.seed, now.plan.accounts().of(node));
    let forgotten =
        Forgotten::new(own_account, now.view.watermarks(node).unwrap_or_default().loaded, &contents);
    contents.set_clock(now.view.wall_clock(node, now.at).unwrap_or_default());
    let retention = Retention::new(node, state.booted, now);
    Ok(Model::new(contents, forgotten, retention, reported_bad.clone(), &now.limits))
}

impl Tables {
    /// Gives the model the arguments of the admission or take that the engine is about to decide. The model
    /// checks the engine's next reports against them.
    fn note_call(&mut self, node: NodeId, call: Option<Call>) {
        if let Some(model) = &mut self.nodes.at(node).model {
            model.begin_call(call);
        }
    }

    fn check_report(&mut self, node: NodeId, report: &Report<'_>, now: &Now<'_>, findings: &mut Found) {
        let state = self.nodes.at(node);
        match report {
            Report::Own(EngineEvent::Unrestorable { record, .. }) => {
                state.bad_records.insert(*record);
            }
            Report::Commit(CommitEvent::Opened { restored, .. }) => {
                findings.checked();
                match build_model(node, *restored, state, now) {
                    Ok(model) => state.model = Some(Box::new(model)),
                    Err(mistake) => findings.did_wrong(node, mistake),
                }
            }
            Report::Own(EngineEvent::Transition { .. } | EngineEvent::LinkLocal { .. }) => {
                // This only counts the case as checked or skipped. The check itself follows below.
                findings.checked_if(state.model.is_some());
            }
            _ => {}
        }
        let Some(model) = &mut state.model else { return };
        if let Report::Own(EngineEvent::Transition { table: Table::Receiver, record, .. }) = report {
            model.count_leftover_streams(*record, now, findings);
            findings.reached_if(model.meets_mail_in_custody(*record), Point::CopyOfMail);
        }
        let Err(mistake) = model.check(node, report, now) else { return };
        state.model = None;
        let description = match report {
            Report::Own(EngineEvent::Transition { stream, .. } | EngineEvent::Retired { stream, .. }) => {
                format!("while processing {}, {node} {mistake}", now.names.stream(stream))
            }
            _ => format!("{node} {mistake}"),
        };
        findings.violation(node, description);
    }
}

impl Monitor for Tables {
    reads!(
        World { Booted DiskAnswered }
        Seen { Arrived Mail }
        Engine { Unrestorable Transition LinkLocal Retired LimitMet Quota Custody TableUse }
        Commit { Opened BatchClosed BatchDurable BatchFailed Released CallerGone }
    );

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        match event {
            Event::World(World::Booted { node, .. }) => {
                let booted = now.view.monotonic_clock(*node, now.at).unwrap_or_default();
                *self.nodes.at(*node) = NodeState { booted, ..NodeState::default() };
            }
            Event::World(World::DiskAnswered { node, error: Some(DiskErrorKind::NoSpace), .. }) => {
                if let Some(model) = &mut self.nodes.at(*node).model {
                    model.has_lacked_space = true;
                }
            }
            Event::Seen(Observed::Arrived { node, wall, transaction, introducer, .. }) => {
                self.note_call(*node, Some(Call::new(transaction, *wall, Some(*introducer))));
            }
            Event::Seen(Observed::Mail { node, transaction, step: MailStep::Taking, .. }) => {
                // A take of mail from custody has no introducer.
                let wall = now.view.wall_clock(*node, now.at);
                self.note_call(*node, wall.map(|wall| Call::new(transaction, wall, None)));
            }
            Event::Engine { node, event, .. } => self.check_report(*node, event, now, findings),
            _ => {}
        }
    }
}
