//! Reads the `[[script]]` of a scenario file, and settings such as `script.4.down_us`.

use super::reader::{Assignment, Reader, ScenarioError, Value, ValueError, ValueResult, suggestion};
use super::values::{choice, distribution, invalid, keyword, numeric_text};
use crate::input::entries;
use crate::words::spelling::nearest;
use groundhog_sim::internal::plan::script::{
    self, EntryKind, Field, FieldType, KIND_FIELD, NodeChoice, NodeName, SECTION, Script, ScriptEntry,
};
use groundhog_sim::internal::words::count;
use groundhog_sim::plan::{Draw, Key, Scenario};
use groundhog_sim::protection::Protected;
use toml::de::DeValue;

type Result<T> = std::result::Result<T, ScenarioError>;

/// The bounds of a range of nodes.
const NODE_NUMBER: Key = Key::new("node", "", 0..=u16::MAX as i64, 0, None);

/// The most nodes that the entries of a script may list together. A plan has no room for the faults of more.
const MAX_LISTED_NODES: usize = 1_000_000;

/// The names that different kinds have for their duration.
const DURATIONS: [&str; 5] = ["lasts_us", "down_us", "stopped_us", "for_us", "after_us"];

/// A script, and the location of each entry for errors.
#[derive(Default)]
pub(super) struct ScriptSource {
    script: Script,
    locations: Vec<String>,
}

/// The assignments to the fields of one entry. The last one to a field wins.
struct EntrySource<'a> {
    location: String,
    assignments: Vec<Assignment<'a>>,
}

impl ScriptSource {
    /// Reads the script, and removes its assignments from `reader`.
    pub fn take(reader: &mut Reader<'_>, protection: Protected) -> Result<Self> {
        let mut source = Self::default();
        if !script::is_available(protection) {
            return Ok(source);
        }
        let mut listed_nodes = 0;
        for (index, entry) in split_entries(reader)?.into_iter().enumerate() {
            let kind = entry.read_kind(reader, protection)?;
            let parsed = entry.read_fields(reader, index, kind)?;
            listed_nodes += parsed.nodes.values().map(Vec::len).sum::<usize>();
            if listed_nodes > MAX_LISTED_NODES {
                let message =
                    format!("a script may list at most {} nodes in all", count(MAX_LISTED_NODES as u64));
                return Err(ScenarioError { location: entry.location, message });
            }
            source.script.entries.push(parsed);
            source.locations.push(entry.location);
        }
        Ok(source)
    }

    pub fn add_to(&self, scenario: &mut Scenario, keeps_load: bool) {
        if !self.script.is_empty() {
            self.script.add_to(scenario, keeps_load);
        }
    }

    /// Checks the rules that depend on other fields or on the rest of the scenario.
    pub fn check(&self, scenario: &Scenario) -> Result<()> {
        if self.script.is_empty() {
            return Ok(());
        }
        self.script.check(scenario).map_err(|error| ScenarioError {
            location: self.locations[error.index].clone(),
            message: format!("{}: {}", self.script.entries[error.index].kind.name, error.problem),
        })
    }
}

/// Groups the assignments by entry. A setting may add an entry after the last one.
fn split_entries<'a>(reader: &mut Reader<'a>) -> Result<Vec<EntrySource<'a>>> {
    let mut entries = Vec::new();
    for assignment in reader.take(SECTION) {
        let error = |message: String| reader.error(&assignment, assignment.key_offset, message);
        if assignment.key == SECTION {
            let list = assignment.value.get_ref().as_array();
            let Some(tables) = list.filter(|items| items.iter().all(|item| item.get_ref().is_table())) else {
                return Err(error(format!("expected a list of entries; start each with [[{SECTION}]]")));
            };
            entries.clear();
            for (index, table) in tables.iter().enumerate() {
                let entry = child(&assignment, &index.to_string(), table.span().start, table);
                let location = reader.error(&entry, entry.key_offset, String::new()).location;
                entries.push(EntrySource { location, assignments: children(&entry) });
            }
            continue;
        }
        let count = entries.len();
        let index = assignment.key.split('.').nth(1).and_then(|index| index.parse::<usize>().ok());
        match (index, field_name(&assignment)) {
            (Some(index), name) if index < count && !name.is_empty() => {
                entries[index].assignments.push(assignment)
            }
            (Some(index), KIND_FIELD) if index == count => {
                entries.push(EntrySource {
                    location: format!("--set: {SECTION}.{index}"),
                    assignments: vec![assignment],
                });
            }
            _ => {
                return Err(error(format!(
                    "expected {SECTION}.N.FIELD, where N counts from 0 and is below {count}; to add an entry, first set {}",
                    script::path(count, KIND_FIELD)
                )));
            }
        }
    }
    Ok(entries)
}

fn child<'a>(parent: &Assignment<'a>, name: &str, key_offset: usize, value: &Value<'a>) -> Assignment<'a> {
    Assignment {
        key: format!("{}.{name}", parent.key),
        key_offset,
        value: value.clone(),
        is_setting: parent.is_setting,
    }
}

/// One assignment for each key of a table.
fn children<'a>(parent: &Assignment<'a>) -> Vec<Assignment<'a>> {
    let fields = parent.value.get_ref().as_table().into_iter().flatten();
    fields.map(|(name, value)| child(parent, name.get_ref(), name.span().start, value)).collect()
}

/// What follows `script.N.` in a path.
fn field_name<'k>(assignment: &'k Assignment<'_>) -> &'k str {
    assignment.key.splitn(3, '.').nth(2).unwrap_or_default()
}

impl EntrySource<'_> {
    fn read_kind(&self, reader: &Reader<'_>, protection: Protected) -> Result<&'static EntryKind> {
        let kinds = script::kinds(protection);
        let by_name = Vec::from_iter(kinds.iter().map(|kind| (kind.name.as_str(), *kind)));
        let Some(assignment) =
            self.assignments.iter().rfind(|assignment| field_name(assignment) == KIND_FIELD)
        else {
            let names = Vec::from_iter(by_name.iter().map(|(name, _)| *name)).join(", ");
            let message = format!("missing `{KIND_FIELD}` (one of {names})");
            return Err(ScenarioError { location: self.location.clone(), message });
        };
        let name = assignment.value.get_ref().as_str().unwrap_or_default();
        if let Some(kind) = kinds.iter().find(|kind| kind.is_named(name)) {
            return Ok(kind);
        }
        let elsewhere = entries::all().into_iter().filter(|shared| shared.kind.is_named(name));
        let owners = Vec::from_iter(elsewhere.flat_map(|shared| shared.protections)).join(", ");
        if !owners.is_empty() {
            let message = format!(
                "`{name}` is an entry of another protection ({owners}), but this scenario is for {}",
                protection.id()
            );
            return Err(reader.error(assignment, assignment.key_offset, message));
        }
        keyword(&assignment.value, &by_name)
            .map_err(|error| reader.error(assignment, error.offset, error.message))
    }

    fn read_fields(
        &self,
        reader: &Reader<'_>,
        index: usize,
        kind: &'static EntryKind,
    ) -> Result<ScriptEntry> {
        let mut entry = ScriptEntry::new(kind);
        let mut errors = Vec::new();
        for assignment in self.assignments.iter().filter(|assignment| field_name(assignment) != KIND_FIELD) {
            assign(reader, index, assignment, &mut entry, &mut errors);
        }
        let missing = entry.missing_fields().map(|missing| format!("{}: {missing}", kind.name));
        errors.extend(missing.map(|message| ScenarioError { location: self.location.clone(), message }));
        // All errors of an entry are reported together, so that one edit can correct them.
        let join = |first: ScenarioError, next| ScenarioError {
            message: format!("{}; {next}", first.message),
            ..first
        };
        errors.into_iter().reduce(join).map_or(Ok(entry), Err)
    }
}

fn assign(
    reader: &Reader<'_>,
    index: usize,
    assignment: &Assignment<'_>,
    entry: &mut ScriptEntry,
    errors: &mut Vec<ScenarioError>,
) {
    let kind = entry.kind;
    let name = field_name(assignment);
    let names = Vec::from_iter(kind.fields.iter().map(|field| field.name.as_str()));
    let is_struct = names.iter().any(|known| known.split_once('.').is_some_and(|(outer, _)| outer == name));
    if let Some(field) = kind.field(name) {
        // An invalid field is stored as empty, so that it is not also reported as missing.
        let report = |error: ValueError| errors.push(reader.error(assignment, error.offset, error.message));
        if field.values == FieldType::Node {
            entry
                .nodes
                .insert(&field.name, read_nodes(&assignment.value).map_err(report).unwrap_or_default());
        } else {
            let values = read_values(&assignment.value, field, index);
            entry.values.insert(&field.name, values.map_err(report).unwrap_or_default());
        }
    } else if is_struct && assignment.value.get_ref().is_table() {
        for inner in children(assignment) {
            assign(reader, index, &inner, entry, errors);
        }
    } else {
        let near = suggestion(meant_field(name, &names));
        let message = format!("no such field; {} has {}{near}", kind.name, names.join(", "));
        errors.push(reader.error(assignment, assignment.key_offset, message));
    }
}

/// The one of a kind's `fields` that an unknown name probably stands for.
fn meant_field<'f>(name: &str, fields: &[&'f str]) -> Option<&'f str> {
    let suffix = format!("_{name}");
    if let Some(longer) = fields.iter().find(|field| field.ends_with(&suffix)) {
        return Some(longer);
    }
    let meant = nearest(name, fields.iter().copied().chain(DURATIONS))?;
    if fields.contains(&meant) {
        return Some(meant);
    }
    DURATIONS.into_iter().find(|duration| fields.contains(duration))
}

fn is_range(value: &Value<'_>) -> bool {
    ["min", "max"].iter().any(|bound| value.get_ref().get(*bound).is_some())
}

fn read_nodes(value: &Value<'_>) -> ValueResult<Vec<NodeChoice>> {
    match value.get_ref() {
        DeValue::Array(items) if items.is_empty() => invalid(value, "expected at least one node".to_owned()),
        DeValue::Array(items) => items.iter().map(read_node_choice).collect(),
        _ => Ok(vec![read_node_choice(value)?]),
    }
}

fn read_node_choice(value: &Value<'_>) -> ValueResult<NodeChoice> {
    if is_range(value) {
        let (min, max) = distribution(value, &NODE_NUMBER)?.bounds();
        return Ok(NodeChoice::Between(min as u16, max as u16));
    }
    let names = choice(value, node)?;
    Ok(if let [(only, _)] = names[..] { NodeChoice::Named(only) } else { NodeChoice::OneOf(names) })
}

fn read_values(value: &Value<'_>, field: &Field, index: usize) -> ValueResult<Vec<Draw>> {
    match (value.get_ref(), &field.values) {
        (DeValue::Array(items), FieldType::Words(_)) => {
            items.iter().map(|item| read_value(item, field, index)).collect()
        }
        _ => Ok(vec![read_value(value, field, index)?]),
    }
}

fn read_value(value: &Value<'_>, field: &Field, index: usize) -> ValueResult<Draw> {
    let choices = match &field.values {
        FieldType::Integer(_) => return distribution(value, field.key(index)),
        _ if is_range(value) => {
            return invalid(value, format!("expected {}, found a range", field.values.describe()));
        }
        FieldType::Node => unreachable!("nodes are not stored as integers"),
        FieldType::Flag => choice(value, flag)?,
        FieldType::Word(words) | FieldType::Words(words) => {
            let indices = Vec::from_iter(words.iter().map(String::as_str).zip(0..));
            choice(value, |value| keyword(value, &indices))?
        }
    };
    Ok(if let [(only, _)] = choices[..] { Draw::Fixed(only) } else { Draw::OneOf(choices) })
}

/// The text of a value, or else its type.
fn text_of(value: &Value<'_>) -> String {
    let flag = value.get_ref().as_bool().map(|flag| flag.to_string());
    flag.or_else(|| numeric_text(value)).unwrap_or_else(|| value.get_ref().type_str().to_owned())
}

fn node(value: &Value<'_>) -> ValueResult<NodeName> {
    let text = text_of(value);
    match NodeName::parse(&text) {
        Some(name) => Ok(name),
        None => invalid(value, format!("expected {}, found {text}", NodeName::SYNTAX)),
    }
}

fn flag(value: &Value<'_>) -> ValueResult<i64> {
    match text_of(value).as_str() {
        "false" | "0" => Ok(0),
        "true" | "1" => Ok(1),
        other => invalid(value, format!("expected true or false, found {other}")),
    }
}
