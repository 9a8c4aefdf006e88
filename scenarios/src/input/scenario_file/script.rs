//! Reads the `[[script]]` of a scenario file, and settings such as `script.4.down_us`.

use super::entry_list::{EntryList, EntrySource, children};
use super::reader::{Assignment, Reader, ScenarioError, Value, ValueError, ValueResult, suggestion};
use super::values::{choice, distribution, invalid, keyword, text_of};
use crate::input::entries;
use crate::words::spelling::nearest;
use groundhog_core::plan::script;
use groundhog_core::plan::script::{
    EntryKind, Field, FieldType, KIND_FIELD, NodeChoice, NodeName, SECTION, Script, ScriptEntry,
};
use groundhog_core::words::count;
use groundhog_sim::plan::{Draw, Key, Scenario};
use groundhog_sim::protection::Protected;
use toml::de::DeValue;

type Result<T> = std::result::Result<T, ScenarioError>;

const LIST: EntryList = EntryList { path: SECTION, first_field: KIND_FIELD };

/// The bounds of a range of nodes.
const NODE_NUMBER: Key = Key::new("node", "", 0..=u16::MAX as i64, 0, None);

/// The most nodes that the entries of a script may list together. A plan has no room for the faults of more.
const MAX_LISTED_NODES: usize = 1_000_000;

/// The most errors that are reported for one entry.
const MAX_ENTRY_ERRORS: usize = 20;

/// The names that different kinds have for their duration.
const DURATIONS: [&str; 5] = ["lasts_us", "down_us", "stopped_us", "for_us", "after_us"];

/// A script, and the location of each entry for errors.
#[derive(Default)]
pub(super) struct ScriptSource {
    script: Script,
    locations: Vec<String>,
}

impl ScriptSource {
    /// Reads the script, and removes its assignments from `reader`.
    pub fn take(reader: &mut Reader<'_>, protection: Protected, groups: &[&str]) -> Result<Self> {
        let mut source = Self::default();
        if !script::is_available(protection) {
            return Ok(source);
        }
        let mut listed_nodes = 0;
        for (index, entry) in LIST.take(reader)?.into_iter().enumerate() {
            let kind = entry.read_kind(reader, protection)?;
            let parsed = entry.read_fields(reader, groups, index, kind)?;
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

impl EntrySource<'_> {
    fn read_kind(&self, reader: &Reader<'_>, protection: Protected) -> Result<&'static EntryKind> {
        let kinds = script::kinds(protection);
        let by_name = Vec::from_iter(kinds.iter().map(|kind| (kind.name.as_str(), *kind)));
        let Some(assignment) =
            self.assignments.iter().rfind(|assignment| LIST.field_name(assignment) == KIND_FIELD)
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
        groups: &[&str],
        index: usize,
        kind: &'static EntryKind,
    ) -> Result<ScriptEntry> {
        let mut entry = ScriptEntry::new(kind);
        let mut errors = Vec::new();
        for assignment in
            self.assignments.iter().filter(|assignment| LIST.field_name(assignment) != KIND_FIELD)
        {
            assign(reader, groups, index, assignment, &mut entry, &mut errors);
            if errors.len() >= MAX_ENTRY_ERRORS {
                break;
            }
        }
        let missing = entry.missing_fields().map(|missing| format!("{}: {missing}", kind.name));
        errors.extend(missing.map(|message| ScenarioError { location: self.location.clone(), message }));
        // All errors of an entry are reported together, so that one edit can correct them.
        let join = |first: ScenarioError, next| ScenarioError {
            message: format!("{}; {next}", first.message),
            ..first
        };
        errors.into_iter().take(MAX_ENTRY_ERRORS).reduce(join).map_or(Ok(entry), Err)
    }
}

fn assign(
    reader: &Reader<'_>,
    groups: &[&str],
    index: usize,
    assignment: &Assignment<'_>,
    entry: &mut ScriptEntry,
    errors: &mut Vec<ScenarioError>,
) {
    let kind = entry.kind;
    let name = LIST.field_name(assignment);
    let names = Vec::from_iter(kind.fields.iter().map(|field| field.name.as_str()));
    let is_struct = names.iter().any(|known| known.split_once('.').is_some_and(|(outer, _)| outer == name));
    if let Some(field) = kind.field(name) {
        // An invalid field is stored as empty, so that it is not also reported as missing.
        let report = |error: ValueError| errors.push(reader.error(assignment, error.offset, error.message));
        if field.values == FieldType::Node {
            entry.nodes.insert(
                &field.name,
                read_nodes(&assignment.value, groups).map_err(report).unwrap_or_default(),
            );
        } else {
            let values = read_values(&assignment.value, field, index);
            entry.values.insert(&field.name, values.map_err(report).unwrap_or_default());
        }
    } else if is_struct && assignment.value.get_ref().is_table() {
        for inner in children(assignment) {
            assign(reader, groups, index, &inner, entry, errors);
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

fn read_nodes(value: &Value<'_>, groups: &[&str]) -> ValueResult<Vec<NodeChoice>> {
    match value.get_ref() {
        DeValue::Array(items) if items.is_empty() => invalid(value, "expected at least one node".to_owned()),
        DeValue::Array(items) => items.iter().map(|item| read_node_choice(item, groups)).collect(),
        _ => Ok(vec![read_node_choice(value, groups)?]),
    }
}

fn read_node_choice(value: &Value<'_>, groups: &[&str]) -> ValueResult<NodeChoice> {
    if is_range(value) {
        let (min, max) = distribution(value, &NODE_NUMBER)?.bounds();
        return Ok(NodeChoice::Between(min as u16, max as u16));
    }
    let names = choice(value, |value| node(value, groups))?;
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

fn node(value: &Value<'_>, groups: &[&str]) -> ValueResult<NodeName> {
    let text = text_of(value);
    match NodeName::parse(&text).filter(|name| name.is_among(groups)) {
        Some(name) => Ok(name),
        None => {
            let fixed = NodeName::fixed_syntax(groups).replace(" or ", ", ");
            invalid(value, format!("expected {fixed}, {}, found {text}", NodeName::OF_SCRIPTS))
        }
    }
}

fn flag(value: &Value<'_>) -> ValueResult<i64> {
    match text_of(value).as_str() {
        "false" | "0" => Ok(0),
        "true" | "1" => Ok(1),
        other => invalid(value, format!("expected true or false, found {other}")),
    }
}
