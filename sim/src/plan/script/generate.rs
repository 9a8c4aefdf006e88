//! Adds a script to a plan under construction, in two stages.
//!
//! Its sends and links come first, so that random attacks and faults can be aimed at them. Everything else comes
//! after the protection's generators, so that none of them can change it.

use super::nodes::NodeLists;
use super::{EntryTrace, FieldType, Role, Script, ScriptEntry, path};
use crate::plan::crash_model::{Point, Trigger};
use crate::plan::generator::adjust::Effect;
use crate::plan::keys::program::LOAD;
use crate::plan::keys::{LINKS, TIME};
use crate::plan::{Action, Draft, Draw, Entry, NodePlan, Scenario, When, traffic};
use crate::units::{ActionId, FaultId, NodeId};
use groundhog_engine::streams::key::Class;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

/// The script of a [`Draft`].
#[derive(Debug)]
pub(crate) struct DraftScript {
    pub source: Script,
    /// The entries that the first stage has left for the second.
    pending: Vec<Sampled>,
    /// One for each entry, from the first stage on.
    traces: Vec<EntryTrace>,
}

/// An entry whose values the seed has decided.
#[derive(Debug)]
struct Sampled {
    index: usize,
    entry: ScriptEntry,
    at_us: u64,
    nodes: NodeLists,
    /// The other fields that are given.
    values: Values,
}

type Values = Map<String, Value>;

fn read<T: DeserializeOwned>(values: &Values, name: &str) -> Option<T> {
    values.get(name).map(|value| T::deserialize(value).expect("the field has this type"))
}

/// Until a plan's actions are numbered, the id of a scripted one identifies its entry.
fn placeholder_id(entry_index: usize) -> ActionId {
    ActionId(u32::MAX - entry_index as u32)
}

impl Sampled {
    fn new(draft: &Draft, index: usize, entry: ScriptEntry) -> Result<Self, String> {
        // Each field has its own random stream, so that a setting changes no other field.
        let dice = |field: &str| draft.dice(&path(index, field), 0);
        let mut values = Values::new();
        for field in entry.kind.fields.iter().filter(|field| field.values != FieldType::Node) {
            if let Some(draws) = entry.values.get(field.name.as_str()) {
                let mut dice = dice(&field.name);
                let sampled = Vec::from_iter(draws.iter().map(|draw| draw.roll(&mut dice)));
                values.insert(field.name.clone(), field.to_json(&sampled));
            }
        }
        let (earliest_us, latest_us) = entry.start_bounds_us(&draft.scenario);
        let at_us = read(&values, "at_us").unwrap_or_else(|| dice("at_us").between(earliest_us, latest_us));
        let nodes = entry.sample_nodes(draft, &mut dice("node"))?;
        if let Some(to) = nodes.get("to").filter(|to| to.len() == 1)
            && (entry.kind.is_send() || matches!(entry.kind.role, Role::LinkFault))
            && nodes.get("node").or(nodes.get("from")) == Some(to)
        {
            return Err("`to` must be another node".to_owned());
        }
        Ok(Self { index, entry, at_us, nodes, values })
    }

    /// Its values, once for each combination of the nodes in its lists.
    fn combinations(&self, draft: &Draft) -> Vec<Values> {
        let count = self.nodes.values().map(|list| list.len() as u64).fold(1, u64::saturating_mul);
        draft.work_limit.check_occurrences(count);
        let mut combinations = vec![self.values.clone()];
        for (name, list) in &self.nodes {
            let extend = |values: Values| list.iter().map(move |node| with_node(values.clone(), name, *node));
            combinations = combinations.into_iter().flat_map(extend).collect();
        }
        // If the lists overlap, a node does not send to itself.
        if count > 1 {
            combinations.retain(|values| values.get("node") != values.get("to"));
        }
        combinations
    }

    fn awaited_point(&self) -> Option<Point> {
        let step =
            read(&self.values, "step").map(|step| Point::Step { step, table: read(&self.values, "table") });
        step.or_else(|| read(&self.values, "phase").map(Point::Operation))
    }
}

fn with_node(mut values: Values, name: &str, node: NodeId) -> Values {
    values.insert(name.to_owned(), node.0.into());
    values
}

fn node_of(values: &Values) -> NodeId {
    read(values, "node").expect("the field is required")
}

impl DraftScript {
    pub fn new(scenario: &Scenario) -> Self {
        Self { source: Script::of(scenario), pending: Vec::new(), traces: Vec::new() }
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

    /// Whether a scripted send gives the number of `node` in this field, and there is no other load. Hubs and
    /// their spokes prefer such nodes, because they get most of the random faults.
    pub(in crate::plan) fn carries_only_load(&self, field: &str, node: NodeId) -> bool {
        let sends = self.script.source.entries.iter().filter(|entry| entry.kind.is_send());
        sends.flat_map(|send| &send.values[field]).any(|draw| *draw == Draw::Fixed(node.0.into()))
            && self.scenario.distribution(&LOAD.bursts) == Draw::Fixed(0)
            && !traffic::is_used(&self.scenario)
    }

    /// The first stage. Links the nodes of the script, and returns its sends for the caller to add. Call it once
    /// the nodes and the other links exist. Further calls do nothing.
    pub(crate) fn begin_script(&mut self) -> Vec<Action> {
        let mut sends = Vec::new();
        for index in self.script.traces.len()..self.script.source.entries.len() {
            let entry = self.script.source.entries[index].clone();
            let mut trace = EntryTrace::new(&entry.kind.name);
            match Sampled::new(self, index, entry) {
                Err(problem) => trace.problem = Some(problem),
                Ok(sampled) => {
                    self.add_links(&sampled);
                    if sampled.entry.kind.is_send() {
                        sends.extend(self.scripted_actions(&sampled));
                    } else {
                        self.script.pending.push(sampled);
                    }
                }
            }
            self.script.traces.push(trace);
        }
        self.busy.extend(sends.iter().map(|send| send.node));
        sends
    }

    fn add_links(&mut self, sampled: &Sampled) {
        if self.links_on_demand() {
            return;
        }
        let start_field = match sampled.entry.kind.role {
            Role::Action => "node",
            Role::LinkFault if self.links_between_lists(&sampled.nodes, true).is_empty() => "from",
            _ => return,
        };
        let mut links = Vec::new();
        for values in sampled.combinations(self) {
            let start: NodeId = read(&values, start_field).expect("the field is required");
            let relay = read(&values, "via").unwrap_or(start);
            links.push((start, relay));
            // A nested field, such as `frame.origin`, only identifies something.
            let peers = sampled.nodes.keys().filter(|name| !name.contains('.'));
            links.extend(peers.filter_map(|name| Some((relay, read(&values, name)?))));
        }
        self.link_all(links.into_iter().filter(|(one, other)| one != other));
    }

    fn scripted_actions(&self, sampled: &Sampled) -> Vec<Action> {
        let action = |values: Values| Action {
            id: placeholder_id(sampled.index),
            at_us: sampled.at_us,
            node: node_of(&values),
            act: Entry::of(&sampled.entry.kind.content(&values)),
        };
        sampled.combinations(self).into_iter().map(action).collect()
    }

    /// The entries that the protection must turn into [episodes](Role::Episode), as actions without content.
    #[cfg(feature = "streams")]
    pub(crate) fn scripted_episodes(&self) -> Vec<Action> {
        let episodes =
            self.script.pending.iter().filter(|sampled| matches!(sampled.entry.kind.role, Role::Episode(_)));
        episodes.flat_map(|sampled| self.scripted_actions(sampled)).collect()
    }

    /// The second stage.
    pub(in crate::plan) fn finish_script(&mut self) {
        let sends = self.begin_script();
        self.actions.extend(sends);
        for sampled in std::mem::take(&mut self.script.pending) {
            match sampled.entry.kind.role {
                Role::Action => self.actions.extend(self.scripted_actions(&sampled)),
                Role::Fault { .. } | Role::Crash => {
                    for values in sampled.combinations(self) {
                        self.add_scripted_fault(&sampled, &values);
                    }
                }
                Role::LinkFault => {
                    let is_one_way = read(&sampled.values, "one_way") == Some(true);
                    for (from, to) in self.links_between_lists(&sampled.nodes, is_one_way) {
                        let mut values = with_node(sampled.values.clone(), "from", from);
                        values.entry("channel").or_insert(self.application_channel((from, to)).into());
                        self.add_scripted_fault(&sampled, &with_node(values, "to", to));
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

    /// The channel of a link that a scripted send uses by default.
    fn application_channel(&self, ends: (NodeId, NodeId)) -> usize {
        let (fewest, _) = self.scenario.distribution(&LINKS.channels).bounds();
        let channels = if self.links_on_demand() { fewest as usize } else { self.channels(ends).into() };
        Class::Application.index() % channels
    }

    fn add_scripted_fault(&mut self, sampled: &Sampled, values: &Values) {
        let Sampled { index, at_us, ref entry, .. } = *sampled;
        let fault = FaultId(self.faults.len() as u32);
        let mut until_us = read(values, "until_us").or(read(values, "lasts_us").map(|us: u64| at_us + us));
        if let Some(on) = sampled.awaited_point() {
            until_us.get_or_insert_with(|| self.script.source.deadline_us(&self.scenario));
            let count = read(values, "count").unwrap_or(1);
            let group = (sampled.nodes["node"].len() > 1).then_some(index as u32);
            self.triggers.push(Trigger { fault, on, count, after: None, group });
        }
        let kind =
            serde_json::from_value(entry.kind.content(values)).expect("the fields are those of the fault");
        self.fault(When::Time { us: at_us }, until_us, kind);
        self.script.traces[index].faults.push(fault);
    }

    /// Gives the nodes the clock errors that they have from the start, in place of random ones.
    pub(in crate::plan) fn set_scripted_clocks(&mut self, nodes: &mut [NodePlan]) {
        let mut assigned = std::collections::BTreeSet::new();
        for Sampled { index, entry, nodes: lists, values, .. } in std::mem::take(&mut self.script.pending) {
            for node in lists["node"].iter() {
                if !assigned.insert((*node, &entry.kind.name)) {
                    self.script.traces[index].problem =
                        Some(format!("an earlier entry sets this for {node}"));
                }
                let clock = &mut nodes[node.index()].clock;
                let mut fields = Entry::of(clock).fields();
                fields.extend(Entry::of(&entry.kind.content(&values)).fields());
                *clock = Entry::of(&fields).read_validated();
            }
        }
    }
}
