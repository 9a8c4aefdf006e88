//! Implements `groundhog judge --field NAME=PATH`, which reads a field of a log record from another name or
//! from inside an object or array.
//!
//! Names are compared without regard to letter case and separators.

use super::keywords;
use serde_json::Value;

/// The number of an array's items that an error lists. More would crowd out the other fields.
const MAX_LISTED_ITEMS: usize = 8;

/// The fields of a record, as the log names them.
pub type Pairs = Vec<(String, Value)>;

/// One `--field` option.
#[derive(Clone, Debug)]
pub struct Mapping {
    /// The field as the protection names it.
    pub name: String,
    /// Where the log has the value: names or array indices, separated by dots.
    pub path: String,
}

impl Mapping {
    pub fn parse(text: &str) -> Result<Self, String> {
        let (name, path) = text.split_once('=').unwrap_or_default();
        let name = name.trim();
        // jq and JSONPath start a path with `.` and `$.`.
        let path = path.trim().trim_start_matches("$.").trim_start_matches('.');
        if name.is_empty() || path.is_empty() {
            return Err("expected NAME=PATH, such as sequence=message.seq".to_owned());
        }
        Ok(Self { name: name.to_owned(), path: path.to_owned() })
    }
}

/// Fails if a mapped field is not one of `fields`, or is mapped twice.
pub fn check(mappings: &[Mapping], fields: &[&'static str]) -> Result<(), String> {
    for (index, mapping) in mappings.iter().enumerate() {
        if keywords::find(&mapping.name, fields).is_none() {
            let name = mapping.name.escape_debug();
            // If the path is a field, the user has probably swapped the two sides.
            let advice = if let Some(field) = keywords::find(&mapping.path, fields) {
                format!("did you mean `--field {field}={name}`?")
            } else if let Some(field) =
                fields.iter().find(|field| keywords::is_near_miss(&mapping.name, field))
            {
                format!("did you mean `{field}`?")
            } else {
                format!("expected one of `{}`", fields.join("`, `"))
            };
            return Err(format!("--field: this protection has no field `{name}`; {advice}"));
        }
        if mappings[..index].iter().any(|earlier| keywords::is_same(&earlier.name, &mapping.name)) {
            return Err(format!("--field specifies `{}` twice", mapping.name));
        }
    }
    Ok(())
}

/// Whether the record `pairs` has a value at `path`.
pub fn exists(path: &str, pairs: &Pairs) -> bool {
    value_at(path, pairs).is_some()
}

pub fn value_at<'p>(path: &str, pairs: &'p Pairs) -> Option<&'p Value> {
    let (_, value) = resolve(pairs.iter().map(|(name, value)| (&**name, value)).collect(), path)?;
    Some(value)
}

/// Sets each mapped field of the record `pairs` to the value at its path. Returns the mappings that were
/// applied, which are those whose path exists in the record.
///
/// The top-level field that a path starts with is removed, so that it is not reported as an extra field.
pub fn apply<'m>(mappings: &'m [Mapping], pairs: &mut Pairs) -> Vec<&'m Mapping> {
    // All paths are resolved first, so that two fields can swap their names or share a source.
    let mut resolved = Vec::new();
    for mapping in mappings {
        let entries = pairs.iter().map(|(name, value)| (&**name, value));
        if let Some((top_level_name, value)) = resolve(entries.collect(), &mapping.path) {
            resolved.push((mapping, top_level_name.to_owned(), value.clone()));
        }
    }
    for (mapping, top_level_name, _) in &resolved {
        pairs.retain(|(name, _)| name != top_level_name && !keywords::is_same(name, &mapping.name));
    }
    let mut applied = Vec::new();
    for (mapping, _, value) in resolved {
        pairs.push((mapping.name.clone(), value));
        applied.push(mapping);
    }
    applied
}

/// Returns the name of the entry that `path` starts with, and the value at the path's end.
///
/// A name may itself contain dots, so `a.b.c` is tried as the name `a.b.c`, then as `c` inside `a.b`, and
/// then as `b.c` inside `a`.
fn resolve<'v>(entries: Vec<(&'v str, &'v Value)>, path: &str) -> Option<(&'v str, &'v Value)> {
    let splits = path.rmatch_indices('.').map(|(dot, _)| (&path[..dot], Some(&path[dot + 1..])));
    let unsplit = (path, None);
    std::iter::once(unsplit).chain(splits).find_map(|(head, rest)| {
        // Prefer the exact spelling to one that differs in letter case or separators.
        let exact = entries.iter().find(|(name, _)| *name == head);
        let &(name, value) =
            exact.or_else(|| entries.iter().find(|(name, _)| keywords::is_same(name, head)))?;
        Some((name, descend(value, rest)?))
    })
}

/// The value at `path` inside `value`, or `value` itself if no path remains.
fn descend<'v>(value: &'v Value, path: Option<&str>) -> Option<&'v Value> {
    let Some(path) = path else { return Some(value) };
    match value {
        Value::Object(fields) => {
            let entries = fields.iter().map(|(name, value)| (&**name, value)).collect();
            let (_, nested) = resolve(entries, path)?;
            Some(nested)
        }
        Value::Array(items) => {
            let (index, rest) =
                path.split_once('.').map_or((path, None), |(index, rest)| (index, Some(rest)));
            descend(items.get(index.parse::<usize>().ok()?)?, rest)
        }
        _ => None,
    }
}

/// The path of every value in a record, for an error message.
pub fn paths(pairs: &Pairs) -> Vec<String> {
    let mut paths = Vec::new();
    for (name, value) in pairs {
        list_paths(name, value, &mut paths);
    }
    paths
}

/// Appends the path of every value inside the field `name`. The path of a parent is cut to 80 characters.
fn list_paths(name: &str, value: &Value, paths: &mut Vec<String>) {
    match value {
        Value::Object(fields) if !fields.is_empty() => {
            for (inner, value) in fields {
                list_paths(&format!("{name:.80}.{inner}"), value, paths);
            }
        }
        Value::Array(items) if !items.is_empty() => {
            for (index, value) in items.iter().take(MAX_LISTED_ITEMS).enumerate() {
                list_paths(&format!("{name:.80}.{index}"), value, paths);
            }
        }
        _ => paths.push(name.to_owned()),
    }
}
