//! Reads the `[[script]]` of a scenario file, and settings such as `script.4.down_us`.

use super::reader::{Assignment, Reader, ScenarioError, Value, ValueResult, nearest, suggestion};
use super::values::{choice, distribution, invalid, keyword, numeric_text};
use groundhog_sim::plan::script::{
    self, EntryKind, Field, FieldType, KIND_FIELD, NodeName, SECTION, Script, ScriptEntry,
};
use groundhog_sim::plan::{Draw, Key, Scenario};
use groundhog_sim::protection::Protected;
use toml::de::DeValue;

type Result<T> = std::result::Result<T, ScenarioError>;

/// The bounds of a range of nodes.
const NODE_NUMBER: Key = Key { path: "node", about: "", range: 0..=u16::MAX as i64, default: 0, kind: None };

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
        for (index, entry) in split_entries(reader)?.into_iter().enumerate() {
            let kind = entry.read_kind(reader, protection)?;
            source.script.entries.push(entry.read_fields(reader, index, kind)?);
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
        match kinds.iter().find(|kind| kind.is_named(name)) {
            Some(kind) => Ok(kind),
            None => keyword(&assignment.value, &by_name)
                .map_err(|error| reader.error(assignment, error.offset, error.message)),
        }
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
        let values = read_values(&assignment.value, field, index).unwrap_or_else(|error| {
            errors.push(reader.error(assignment, error.offset, error.message));
            Vec::new()
        });
        entry.values.insert(&field.name, values);
    } else if is_struct && assignment.value.get_ref().is_table() {
        for inner in children(assignment) {
            assign(reader, index, &inner, entry, errors);
        }
    } else {
        let near = suggestion(nearest(name, names.iter().copied()));
        let message = format!("no such field; {} has {}{near}", kind.name, names.join(", "));
        errors.push(reader.error(assignment, assignment.key_offset, message));
    }
}

fn read_values(value: &Value<'_>, field: &Field, index: usize) -> ValueResult<Vec<Draw>> {
    match (value.get_ref(), &field.values) {
        (DeValue::Array(items), FieldType::Node) if items.is_empty() => {
            invalid(value, "expected at least one node".to_owned())
        }
        (DeValue::Array(items), FieldType::Node | FieldType::Words(_)) => {
            items.iter().map(|item| read_value(item, field, index)).collect()
        }
        _ => Ok(vec![read_value(value, field, index)?]),
    }
}

fn read_value(value: &Value<'_>, field: &Field, index: usize) -> ValueResult<Draw> {
    let is_range = ["min", "max"].iter().any(|bound| value.get_ref().get(*bound).is_some());
    let choices = match &field.values {
        FieldType::Integer(_) => return distribution(value, field.key(index)),
        FieldType::Node if is_range => return distribution(value, &NODE_NUMBER),
        _ if is_range => {
            return invalid(value, format!("expected {}, found a range", field.values.describe()));
        }
        FieldType::Node => choice(value, node)?,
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

fn node(value: &Value<'_>) -> ValueResult<i64> {
    let text = text_of(value);
    match NodeName::parse(&text) {
        Some(name) => Ok(name.code()),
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
