//! An entry in one seed, and its expansion over its nodes and repetitions.

use super::nodes::NodeLists;
use super::{EntryKind, KIND_FIELD, REPEAT, REPEAT_EVERY, Role, ScriptEntry, path};
use crate::plan::Draft;
use crate::plan::crash_model::Point;
use crate::units::NodeId;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

/// The values of fields, by name.
pub(super) type Values = Map<String, Value>;

pub(super) fn read<T: DeserializeOwned>(values: &Values, name: &str) -> Option<T> {
    values.get(name).map(|value| T::deserialize(value).expect("the field has this type"))
}

/// An entry whose values the seed has decided.
#[derive(Debug)]
pub(super) struct Sampled {
    pub index: usize,
    pub kind: &'static EntryKind,
    pub nodes: NodeLists,
    /// The other fields that are given.
    pub values: Values,
    pub repetitions: u64,
    first_start_us: u64,
    repeat_every_us: u64,
    /// The protection's fields that hold a point in time.
    instants: &'static [&'static str],
}

impl Sampled {
    pub fn new(draft: &Draft, index: usize, entry: &ScriptEntry) -> Result<Self, String> {
        // Each field has its own random stream, so that a setting changes no other field.
        let dice = |field: &str| draft.dice(&path(index, field), 0);
        let kind = entry.kind.sample(draft, &mut dice(KIND_FIELD));
        let mut values = Values::new();
        for field in &kind.fields {
            if let Some(draws) = entry.values.get(field.name.as_str()) {
                let mut dice = dice(&field.name);
                let sampled = Vec::from_iter(draws.iter().map(|draw| draw.roll(&mut dice)));
                values.insert(field.name.clone(), field.to_json(&sampled));
            }
        }
        let nodes = entry.sample_nodes(draft, &mut dice("node"))?;
        if let Some(to) = nodes.get("to").filter(|to| to.len() == 1)
            && (kind.is_send() || matches!(kind.role, Role::LinkFault))
            && nodes.get("node").or(nodes.get("from")) == Some(to)
        {
            return Err("`to` must be another node".to_owned());
        }
        let (earliest_us, latest_us) = entry.start_bounds_us(&draft.scenario);
        Ok(Self {
            index,
            kind,
            nodes,
            repetitions: read(&values, REPEAT).unwrap_or(1),
            first_start_us: read(&values, "at_us")
                .unwrap_or_else(|| dice("at_us").between(earliest_us, latest_us)),
            repeat_every_us: read(&values, REPEAT_EVERY).unwrap_or_else(|| entry.highest(REPEAT_EVERY)),
            instants: draft.scenario.protection.vocabulary().instants,
            values,
        })
    }

    pub fn combination_count(&self) -> u64 {
        self.nodes.values().map(|list| list.len() as u64).fold(1, u64::saturating_mul)
    }

    /// Its values, once for each combination of the nodes in its lists.
    pub fn combinations(&self) -> impl Iterator<Item = Values> {
        let lists = Vec::from_iter(
            self.nodes.iter().map(|(name, list)| (*name, Vec::from_iter(list.iter().copied()))),
        );
        let count = self.combination_count() as usize;
        // The number of a combination has one digit for each list.
        let combination = move |mut number: usize| {
            let mut values = self.values.clone();
            for (name, list) in lists.iter().rev() {
                set_node(&mut values, name, list[number % list.len()]);
                number /= list.len();
            }
            values
        };
        // If the lists overlap, a node does not send to itself.
        (0..count).map(combination).filter(move |values| count == 1 || values.get("node") != values.get("to"))
    }

    pub const fn start_us(&self, repetition: u64) -> u64 {
        self.first_start_us + repetition * self.repeat_every_us
    }

    /// A field that holds a point in time, moved with a repetition.
    fn instant_us(&self, name: &str, repetition: u64) -> Option<u64> {
        read(&self.values, name).map(|first_us: u64| first_us + repetition * self.repeat_every_us)
    }

    /// The end of a repetition, if the entry gives one.
    pub fn until_us(&self, repetition: u64) -> Option<u64> {
        let after_duration = read(&self.values, "lasts_us").map(|us: u64| self.start_us(repetition) + us);
        self.instant_us("until_us", repetition).or(after_duration)
    }

    /// The content of the action or fault for one combination in one repetition.
    pub fn content(&self, mut values: Values, repetition: u64) -> Value {
        for name in self.instants {
            if let Some(us) = self.instant_us(name, repetition) {
                values.insert((*name).to_owned(), us.into());
            }
        }
        let mut content = self.kind.content(&values);
        self.kind.advance(&mut content, repetition);
        content
    }

    pub fn awaited_point(&self) -> Option<Point> {
        let step =
            read(&self.values, "step").map(|step| Point::Step { step, table: read(&self.values, "table") });
        step.or_else(|| read(&self.values, "phase").map(Point::Operation))
    }
}

pub(super) fn set_node(values: &mut Values, name: &str, node: NodeId) {
    values.insert(name.to_owned(), node.0.into());
}
