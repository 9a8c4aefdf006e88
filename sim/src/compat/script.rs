//! Stores a [`Script`] among the `draws` of a [`Scenario`], because the released struct has no field for it.
//!
//! Each value is stored under the path of its field, such as `script.4.down_us`. Further items of a list add
//! their position, as in `script.4.node[1]`. The field `do` holds an index into the protection's kinds.

use crate::plan::script::{self, Field, FieldType, KIND_FIELD, Script, ScriptEntry};
use crate::plan::{Draw, Key, Scenario};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::sync::{Mutex, PoisonError};

const ANY_VALUE: RangeInclusive<i64> = i64::MIN..=i64::MAX;

/// A path must be `'static`, so each distinct key is leaked once.
fn intern(path: String, range: RangeInclusive<i64>) -> &'static Key {
    static KEYS: Mutex<BTreeMap<(String, i64, i64), &Key>> = Mutex::new(BTreeMap::new());
    let mut keys = KEYS.lock().unwrap_or_else(PoisonError::into_inner);
    keys.entry((path.clone(), *range.start(), *range.end())).or_insert_with(|| {
        Box::leak(Box::new(Key { path: path.leak(), about: "", range, default: 0, kind: None }))
    })
}

fn item_path(index: usize, field: &str, position: usize) -> String {
    let path = script::path(index, field);
    if position == 0 { path } else { format!("{path}[{position}]") }
}

impl Field {
    /// This field of the entry at `index`, as a key of the scenario.
    pub fn key(&self, index: usize) -> &'static Key {
        let range = if let FieldType::Integer(range) = &self.values { range.clone() } else { ANY_VALUE };
        intern(script::path(index, &self.name), range)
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
                if !items.is_empty() {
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
            let kind = vec![Draw::Fixed(kind_index.expect("the protection has this kind") as i64)];
            for (field, items) in entry.values.iter().chain([(&KIND_FIELD, &kind)]) {
                for (position, item) in items.iter().enumerate() {
                    scenario
                        .draws
                        .insert(intern(item_path(index, field, position), ANY_VALUE).path, item.clone());
                }
            }
        }
    }
}
