//! Adds a script to a plan under construction, in two stages.
//!
//! Its sends and links come first, so that random attacks and faults can be aimed at them. Everything else comes
//! after the protection's generators, so that none of them can change it.

use super::links::DirectedLinks;
use super::sampled::{Sampled, Values, read, set_node};
use super::{EntryTrace, NodeChoice, Role, Script};
use crate::plan::check::{MAX_ACTIONS, MAX_FAULTS};
use crate::plan::crash_model::Trigger;
use crate::plan::generator::adjust::Effect;
use crate::plan::keys::TIME;
use crate::plan::keys::program::LOAD;
use crate::plan::{Action, Draft, Draw, Entry, NodePlan, Scenario, When, traffic};
use crate::sorted::SortedSet;
use crate::units::{ActionId, FaultId, NodeId};
use crate::words::count;

/// The script of a [`Draft`].
#[derive(Debug)]
pub struct DraftScript {
    pub source: Script,
    /// The entries that the first stage has left for the second.
    pending: Vec<Sampled>,
    /// One for each entry, from the first stage on.
    traces: Vec<EntryTrace>,
    size: ScriptSize,
    /// See [`Script::deadline_us`].
    deadline_us: u64,
}

/// Counts the actions and faults of a script before they are generated, so that too many cost no time or memory.
#[derive(Debug, Default)]
struct ScriptSize {
    actions: u64,
    faults: u64,
}

impl ScriptSize {
    fn add(&mut self, sampled: &Sampled, per_repetition: u64) -> Result<(), String> {
        let (total, limit, items) = match sampled.kind.role {
            Role::Action | Role::Episode(_) => (&mut self.actions, MAX_ACTIONS as u64, "actions"),
            Role::Fault { .. } | Role::Crash | Role::LinkFault | Role::Clock => {
                (&mut self.faults, MAX_FAULTS as u64, "faults")
            }
        };
        *total = total.saturating_add(per_repetition.saturating_mul(sampled.repetitions));
        if *total <= limit {
            return Ok(());
        }
        Err(format!(
            "its nodes and repetitions bring the script to {} {items}, but the limit is {}",
            count(*total),
            count(limit)
        ))
    }
}

/// Until a plan's actions are numbered, the id of a scripted one identifies its entry.
fn placeholder_id(entry_index: usize) -> ActionId {
    ActionId(u32::MAX - entry_index as u32)
}

fn scripted_actions(sampled: &Sampled) -> impl Iterator<Item = Action> {
    (0..sampled.repetitions).flat_map(move |repetition| {
        sampled.combinations().map(move |values| Action {
            id: placeholder_id(sampled.index),
            at_us: sampled.start_us(repetition),
            node: read(&values, "node").expect("the field is required"),
            act: Entry::of(&sampled.content(values, repetition)),
        })
    })
}

impl DraftScript {
    pub fn new(scenario: &Scenario) -> Self {
        let source = scenario.script.clone();
        let deadline_us = source.deadline_us(scenario);
        Self { source, pending: Vec::new(), traces: Vec::new(), size: ScriptSize::default(), deadline_us }
    }

    /// Records the ids that `actions` are about to get, which are their indices.
    pub fn into_traces(mut self, actions: &[Action]) -> Vec<EntryTrace> {
        for (action, id) in actions.iter().zip(0..) {
            if let Some(trace) = self.traces.get_mut((u32::MAX - action.id.0) as usize) {
                trace.actions.push(ActionId(id));
            }
        }
        self.traces
    }
}

impl Draft {
    /// Lengthens the period with faults for the script. Call it before generating anything.
    pub(in crate::plan) fn fit_script(&mut self) {
        if self.script.source.is_empty() {
            return;
        }
        let chaos_us = self.chaos_us.max(self.script.source.fault_period_us(&self.scenario));
        if self.scenario.draws.contains_key(TIME.chaos_ms.path) {
            let reason = "the run was lengthened to fit its script";
            self.report_effect(
                TIME.chaos_ms.path,
                self.chaos_us / 1_000,
                chaos_us / 1_000,
                reason,
                Effect::Harmless,
            );
        }
        self.end_us += chaos_us - self.chaos_us;
        self.chaos_us = chaos_us;
    }

    /// The nodes whose numbers the scripted sends give in this field, unless there is other load. Hubs and their
    /// spokes prefer these nodes, because they get most of the random faults.
    pub(in crate::plan) fn nodes_of_only_load(&self, field: &str) -> SortedSet<NodeId> {
        if self.scenario.distribution(&LOAD.bursts) != Draw::Fixed(0) || traffic::is_used(&self.scenario) {
            return SortedSet::new();
        }
        let sends = self.script.source.entries.iter().filter(|entry| entry.kind.is_send());
        sends.flat_map(|send| &send.nodes[field]).filter_map(NodeChoice::number).collect()
    }

    /// The first stage. Links the nodes of the script, and returns its sends for the caller to add. Call it once
    /// the nodes and the other links exist. Further calls do nothing.
    #[doc(hidden)]
    pub fn begin_script(&mut self) -> Vec<Action> {
        if self.script.source.is_empty() || !self.script.traces.is_empty() {
            return Vec::new();
        }
        self.script.traces =
            self.script.source.entries.iter().map(|entry| EntryTrace::new(&entry.kind.name)).collect();
        let mut entries = Vec::new();
        for index in 0..self.script.traces.len() {
            match self.sample_entry(index) {
                Ok(sampled) => entries.push(sampled),
                Err(problem) => {
                    self.script.traces[index].problem = Some(problem);
                    return Vec::new();
                }
            }
        }
        if let Err(error) = self.add_scripted_links(&entries) {
            self.script.traces[error.index].problem = Some(error.problem);
            return Vec::new();
        }
        let (sends, others): (Vec<_>, _) = entries.into_iter().partition(|sampled| sampled.kind.is_send());
        self.script.pending = others;
        let sends = Vec::from_iter(sends.iter().flat_map(scripted_actions));
        self.busy.extend(sends.iter().map(|send| send.node));
        sends
    }

    fn sample_entry(&mut self, index: usize) -> Result<Sampled, String> {
        let sampled = Sampled::new(self, index, &self.script.source.entries[index])?;
        // Link faults are counted once all links exist.
        if !matches!(sampled.kind.role, Role::LinkFault) {
            self.script.size.add(&sampled, sampled.combination_count())?;
        }
        Ok(sampled)
    }

    /// The entries that the protection must turn into [episodes](Role::Episode), as actions without content.
    #[doc(hidden)]
    pub fn scripted_episodes(&self) -> Vec<Action> {
        let episodes =
            self.script.pending.iter().filter(|sampled| matches!(sampled.kind.role, Role::Episode(_)));
        episodes.flat_map(scripted_actions).collect()
    }

    /// Traces the faults from the index `first` on to the entry of `episode`.
    #[doc(hidden)]
    pub fn trace_faults_of_episode(&mut self, episode: &Action, first: usize) {
        let trace = &mut self.script.traces[(u32::MAX - episode.id.0) as usize];
        trace.faults.extend(self.faults[first..].iter().map(|fault| fault.id));
    }

    /// Lowers `field` to `limit` in the pending entries of one kind, and reports each change.
    #[doc(hidden)]
    pub fn limit_scripted_field(&mut self, kind: &str, field: &str, limit: u64, remedy: &str) {
        let mut pending = std::mem::take(&mut self.script.pending);
        for sampled in pending.iter_mut().filter(|sampled| sampled.kind.name == kind) {
            let Some(requested) = read::<u64>(&sampled.values, field) else { continue };
            let applied = requested.min(limit);
            let path = format!("{}.{}.{field}", super::SECTION, sampled.index);
            self.report_effect(&path, requested, applied, remedy, Effect::Harmless);
            sampled.values.insert(field.to_owned(), applied.into());
        }
        self.script.pending = pending;
    }

    /// The second stage.
    pub(in crate::plan) fn finish_script(&mut self) {
        let sends = self.begin_script();
        self.actions.extend(sends);
        if self.script.pending.is_empty() {
            return;
        }
        let links = self.directed_links();
        for sampled in std::mem::take(&mut self.script.pending) {
            match sampled.kind.role {
                Role::Action => self.actions.extend(scripted_actions(&sampled)),
                Role::Fault { .. } | Role::Crash => {
                    for repetition in 0..sampled.repetitions {
                        self.add_node_faults(&sampled, repetition);
                    }
                }
                Role::LinkFault => {
                    if let Err(problem) = self.add_link_faults(&sampled, &links) {
                        self.script.traces[sampled.index].problem = Some(problem);
                        return;
                    }
                }
                Role::Clock => {
                    self.script.traces[sampled.index].clocks = sampled.nodes["node"].len();
                    self.script.pending.push(sampled);
                }
                Role::Episode(_) => {}
            }
        }
    }

    fn add_node_faults(&mut self, sampled: &Sampled, repetition: u64) {
        let point = sampled.awaited_point();
        let mut until_us = sampled.until_us(repetition);
        if point.is_some() {
            let is_last = repetition + 1 == sampled.repetitions;
            until_us.get_or_insert(if is_last {
                self.script.deadline_us
            } else {
                sampled.start_us(repetition + 1)
            });
        }
        // Crashes that strike together are named after the first of them.
        let group = (sampled.combination_count() > 1).then_some(self.faults.len() as u32);
        for values in sampled.combinations() {
            let fault = self.add_scripted_fault(sampled, values, repetition, until_us);
            if let Some(on) = point {
                let count = read(&sampled.values, "count").unwrap_or(1);
                self.faults[fault.0 as usize].trigger = Some(Trigger { on, count, after: None, group });
            }
        }
    }

    fn add_link_faults(&mut self, sampled: &Sampled, existing: &DirectedLinks) -> Result<(), String> {
        let is_one_way = read(&sampled.values, "one_way") == Some(true);
        let links = self.links_between_lists(existing, &sampled.nodes, is_one_way);
        self.script.size.add(sampled, links.len() as u64)?;
        for repetition in 0..sampled.repetitions {
            for &(from, to) in links.iter() {
                let mut values = sampled.values.clone();
                set_node(&mut values, "from", from);
                set_node(&mut values, "to", to);
                values.entry("channel").or_insert(self.application_channel((from, to)).into());
                self.add_scripted_fault(sampled, values, repetition, sampled.until_us(repetition));
            }
        }
        Ok(())
    }

    fn add_scripted_fault(
        &mut self,
        sampled: &Sampled,
        values: Values,
        repetition: u64,
        until_us: Option<u64>,
    ) -> FaultId {
        let id = FaultId(self.faults.len() as u32);
        let kind = serde_json::from_value(sampled.content(values, repetition))
            .expect("the fields are those of the fault");
        self.fault(When::Time { us: sampled.start_us(repetition) }, until_us, kind);
        self.script.traces[sampled.index].faults.push(id);
        id
    }

    /// Gives the nodes the clock errors that they have from the start, in place of random ones.
    pub(in crate::plan) fn set_scripted_clocks(&mut self, nodes: &mut [NodePlan]) {
        let mut assigned = std::collections::BTreeSet::new();
        for Sampled { index, kind, nodes: lists, values, .. } in std::mem::take(&mut self.script.pending) {
            for node in lists["node"].iter() {
                if !assigned.insert((*node, &kind.name)) {
                    self.script.traces[index].problem =
                        Some(format!("an earlier entry sets this for {node}"));
                }
                let clock = &mut nodes[node.index()].clock;
                let mut fields = Entry::of(clock).fields();
                fields.extend(Entry::of(&kind.content(&values)).fields());
                *clock = Entry::of(&fields).read_validated();
            }
        }
    }
}
