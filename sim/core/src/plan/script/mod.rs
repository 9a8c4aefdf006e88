//! The `[[script]]` of a scenario: actions and faults at given nodes and times.
//!
//! The [kinds](EntryKind) of entry and their fields are derived from the types of a plan, so a new fault or
//! field needs no code here. Generation samples the fields of each entry, and adds the result to the plan next
//! to the random actions and faults.

mod check;
mod field;
mod generate;
mod kind;
mod links;
mod nodes;
mod sampled;
mod schema;
mod timing;
mod trace;

pub use field::{Field, FieldType, Omitted};
pub(crate) use generate::DraftScript;
pub(crate) use kind::{COMMON_KINDS, fill_defaults};
pub use kind::{EntryKind, Role};
pub use nodes::{NodeChoice, NodeName};
pub use schema::ClassName;
pub use schema::TableName;
pub(crate) use trace::{EntryTrace, INEFFECTIVE, IneffectiveItems};

use super::{Draw, Key, Scenario};
use crate::protection::Protected;
use std::collections::BTreeMap;

/// The name of the list in a scenario file, and the start of each path such as `script.4.down_us`.
pub const SECTION: &str = "script";

/// The field that names the kind of an entry.
pub const KIND_FIELD: &str = "do";

/// The field that counts how often an entry happens.
pub const REPEAT: &str = "repeat";

/// The field with the interval of those repetitions.
pub const REPEAT_EVERY: &str = "repeat_every_us";

/// The entries of a scenario's script.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Script {
    pub entries: Vec<ScriptEntry>,
}

/// One entry, before the seed has decided its ranges and choices.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ScriptEntry {
    pub kind: &'static EntryKind,
    /// The fields that are given, except those of nodes. Only a list has several values. [`FieldType`] specifies
    /// what the integers mean.
    pub values: BTreeMap<&'static str, Vec<Draw>>,
    /// The fields of nodes that are given.
    pub nodes: BTreeMap<&'static str, Vec<NodeChoice>>,
}

/// Whether the scenarios of a protection can have a script. A third party's own section of that name has
/// precedence.
pub fn is_available(protection: Protected) -> bool {
    protection.vocabulary().sections.iter().all(|section| section.name != SECTION)
}

/// Every kind of entry that a protection has.
pub fn kinds(protection: Protected) -> Vec<&'static EntryKind> {
    let mut kinds = protection.entry_kinds();
    kinds.extend(COMMON_KINDS.iter());
    kinds
}

/// The path by which settings and messages name a field of the entry at `index`.
pub fn path(index: usize, field: &str) -> String {
    format!("{SECTION}.{index}.{field}")
}

impl Script {
    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    pub fn has_kind(&self, name: &str) -> bool {
        self.entries.iter().any(|entry| entry.kind.name == name)
    }

    /// Whether it sends honest messages.
    pub fn has_sends(&self) -> bool {
        self.entries.iter().any(|entry| entry.kind.is_send() || matches!(entry.kind.role, Role::Episode(_)))
    }

    /// The size of the largest honest message that it can send.
    pub fn largest_message_bytes(&self) -> u64 {
        let sends = self.entries.iter().filter(|entry| entry.kind.is_send());
        sends.map(|send| send.highest("bytes")).max().unwrap_or(0)
    }

    /// Whether an entry depends on a key of the scenario, which is therefore not unused.
    pub fn uses(&self, key: &Key) -> bool {
        self.entries.iter().flat_map(|entry| &entry.kind.uses).any(|used| used.path == key.path)
    }

    /// Whether the seed decides a value or picks from a choice of nodes.
    pub fn is_sampled(&self) -> bool {
        self.entries.iter().any(|entry| {
            entry.values.values().flatten().any(|draw| !matches!(draw, Draw::Fixed(_)))
                || entry.nodes.values().flatten().any(|choice| !matches!(choice, NodeChoice::Named(_)))
        })
    }

    pub(super) fn value(&self, path: &str) -> Option<&Draw> {
        let (index, field) = path.strip_prefix(SECTION)?.strip_prefix('.')?.split_once('.')?;
        self.entries.get(index.parse::<usize>().ok()?)?.values.get(field)?.first()
    }

    /// The numeric field with a path such as `script.4.down_us`, as a key of the scenario.
    pub fn key(&self, wanted: &str) -> Option<&'static Key> {
        self.entries.iter().enumerate().find_map(|(index, entry)| {
            let field = entry.kind.fields.iter().find(|field| path(index, &field.name) == wanted)?;
            matches!(field.values, FieldType::Integer(_)).then(|| field.key(index))
        })
    }

    /// Makes this the script of `scenario`, and changes the defaults of the keys that it affects. Its sends
    /// replace the random load, unless `keeps_load` is true.
    pub fn add_to(&self, scenario: &mut Scenario, keeps_load: bool) {
        scenario.script.clone_from(self);
        for (key, value) in self.entries.iter().flat_map(|entry| &entry.kind.implies) {
            scenario.draws.entry(key.path).or_insert(Draw::Fixed(*value));
        }
        if !keeps_load && self.has_sends() {
            scenario.drop_random_load();
        }
    }
}

impl ScriptEntry {
    /// An entry that gives no field yet.
    pub const fn new(kind: &'static EntryKind) -> Self {
        Self { kind, values: BTreeMap::new(), nodes: BTreeMap::new() }
    }

    fn has(&self, name: &str) -> bool {
        self.values.contains_key(name) || self.nodes.contains_key(name)
    }

    /// The lowest and the highest value of a numeric field, or of its default.
    fn bounds(&self, name: &str) -> Option<(u64, u64)> {
        if let Some(values) = self.values.get(name) {
            let (lowest, highest) = values[0].bounds();
            return Some((lowest.unsigned_abs(), highest.unsigned_abs()));
        }
        match &self.kind.field(name)?.omitted {
            Omitted::Value(value) => value.as_u64().map(|value| (value, value)),
            Omitted::SameAs(other) => self.bounds(other),
            Omitted::Required | Omitted::Absent(_) => None,
        }
    }

    fn highest(&self, name: &str) -> u64 {
        self.bounds(name).map_or(0, |(_, highest)| highest)
    }
}
