//! Stores a [`Script`] among the `draws` of a [`Scenario`], because the released struct has no field for it.
//!
//! Each value is stored under the path of its field, such as `script.4.down_us`. Further items of a list add
//! their position, as in `script.4.node[1]`. The field `do` holds an index into the protection's kinds.
//! A [`Draw`] holds only integers, so nodes are stored as their [codes](node_code).

use crate::plan::script::{self, Field, FieldType, KIND_FIELD, NodeChoice, NodeName, Script, ScriptEntry};
use crate::plan::{Draw, Key, Scenario};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::sync::{Mutex, PoisonError};

const ANY_VALUE: RangeInclusive<i64> = i64::MIN..=i64::MAX;

/// The names that have no number.
const WORDS: [NodeName; 5] =
    [NodeName::Any, NodeName::Receiver, NodeName::AnySender, NodeName::AllSenders, NodeName::Server];

const FIRST_SENDER_CODE: i64 = 1 << u16::BITS;
const FIRST_WORD_CODE: i64 = 2 * FIRST_SENDER_CODE;

fn node_code(name: NodeName) -> i64 {
    match name {
        NodeName::Id(id) => id.into(),
        NodeName::Sender(index) => FIRST_SENDER_CODE + i64::from(index),
        word => FIRST_WORD_CODE + WORDS.iter().position(|known| *known == word).expect("it is listed") as i64,
    }
}

fn node_name(code: i64) -> NodeName {
    match code {
        ..FIRST_SENDER_CODE => NodeName::Id(code as u16),
        FIRST_SENDER_CODE..FIRST_WORD_CODE => NodeName::Sender((code - FIRST_SENDER_CODE) as u16),
        FIRST_WORD_CODE.. => WORDS[(code - FIRST_WORD_CODE) as usize],
    }
}

fn encode_nodes(choice: &NodeChoice) -> Draw {
    match choice {
        NodeChoice::Named(name) => Draw::Fixed(node_code(*name)),
        NodeChoice::Between(min, max) => Draw::Between((*min).into(), (*max).into()),
        NodeChoice::OneOf(names) => {
            Draw::OneOf(names.iter().map(|(name, weight)| (node_code(*name), *weight)).collect())
        }
    }
}

fn decode_nodes(draw: &Draw) -> NodeChoice {
    match draw {
        Draw::Fixed(code) => NodeChoice::Named(node_name(*code)),
        Draw::Between(min, max) => NodeChoice::Between(*min as u16, *max as u16),
        Draw::OneOf(codes) => {
            NodeChoice::OneOf(codes.iter().map(|(code, weight)| (node_name(*code), *weight)).collect())
        }
    }
}

/// A path must be `'static`, so each distinct one is leaked once.
fn intern_path(path: &str) -> &'static str {
    static PATHS: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());
    let mut paths = PATHS.lock().unwrap_or_else(PoisonError::into_inner);
    paths.get(path).copied().unwrap_or_else(|| {
        let leaked: &str = path.to_owned().leak();
        paths.insert(leaked);
        leaked
    })
}

fn intern_key(path: &'static str, range: RangeInclusive<i64>) -> &'static Key {
    static KEYS: Mutex<BTreeMap<(&str, i64, i64), &Key>> = Mutex::new(BTreeMap::new());
    let mut keys = KEYS.lock().unwrap_or_else(PoisonError::into_inner);
    keys.entry((path, *range.start(), *range.end()))
        .or_insert_with(|| Box::leak(Box::new(Key { path, about: "", range, default: 0, kind: None })))
}

fn item_path(index: usize, field: &str, position: usize) -> String {
    let path = script::path(index, field);
    if position == 0 { path } else { format!("{path}[{position}]") }
}

impl Field {
    /// This field of the entry at `index`, as a key of the scenario.
    pub fn key(&self, index: usize) -> &'static Key {
        let range = if let FieldType::Integer(range) = &self.values { range.clone() } else { ANY_VALUE };
        intern_key(intern_path(&script::path(index, &self.name)), range)
    }
}

impl Script {
    /// The script of a scenario, which may be empty.
    pub fn of(scenario: &Scenario) -> Self {
        if !script::is_available(scenario.protection) {
            return Self::default();
        }
        let read_entry = |index| {
            let item = |field: &str, position| {
                scenario.draws.get(item_path(index, field, position).as_str()).cloned()
            };
            let (kind_index, _) = item(KIND_FIELD, 0)?.bounds();
            let mut entry = ScriptEntry::new(script::kinds(scenario.protection).get(kind_index as usize)?);
            for field in &entry.kind.fields {
                let items = Vec::from_iter((0..).map_while(|position| item(&field.name, position)));
                if items.is_empty() {
                    continue;
                }
                if field.values == FieldType::Node {
                    entry.nodes.insert(&field.name, items.iter().map(decode_nodes).collect());
                } else {
                    entry.values.insert(&field.name, items);
                }
            }
            Some(entry)
        };
        Self { entries: (0..).map_while(read_entry).collect() }
    }

    pub(crate) fn store(&self, scenario: &mut Scenario) {
        let kinds = script::kinds(scenario.protection);
        for (index, entry) in self.entries.iter().enumerate() {
            let kind_index = kinds.iter().position(|kind| kind.name == entry.kind.name);
            let mut store = |field: &str, items: Vec<Draw>| {
                for (position, item) in items.into_iter().enumerate() {
                    scenario.draws.insert(intern_path(&item_path(index, field, position)), item);
                }
            };
            store(KIND_FIELD, vec![Draw::Fixed(kind_index.expect("the protection has this kind") as i64)]);
            for (field, items) in &entry.values {
                store(field, items.clone());
            }
            for (field, choices) in &entry.nodes {
                store(field, choices.iter().map(encode_nodes).collect());
            }
        }
    }
}
