//! Splits a list of tables, such as the script, into its entries, and applies settings such as `script.4.down_us`.
//! A setting can also give the `name` of an entry in place of its index.

use super::reader::{Assignment, Reader, ScenarioError, Value};

#[derive(Clone, Copy)]
pub(super) struct EntryList {
    pub path: &'static str,
    /// The field with which a setting adds an entry after the last one.
    pub first_field: &'static str,
}

/// The assignments to the fields of one entry. The last one to a field wins.
pub(super) struct EntrySource<'a> {
    pub location: String,
    pub assignments: Vec<Assignment<'a>>,
}

impl EntryList {
    /// Removes the list's assignments from `reader`, and groups them by entry.
    pub fn take<'a>(self, reader: &mut Reader<'a>) -> Result<Vec<EntrySource<'a>>, ScenarioError> {
        let Self { path, first_field } = self;
        let mut entries = Vec::new();
        for assignment in reader.take(path) {
            let error = |message: String| reader.error(&assignment, assignment.key_offset, message);
            if assignment.key == path {
                let list = assignment.value.get_ref().as_array();
                let Some(tables) = list.filter(|items| items.iter().all(|item| item.get_ref().is_table()))
                else {
                    return Err(error(format!("expected a list of entries; start each with [[{path}]]")));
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
            let (index, field) = self.index_and_field(&assignment);
            let has_name = |entry: &EntrySource<'_>| {
                let name = entry.assignments.iter().rfind(|given| self.field_name(given) == "name");
                name.is_some_and(|name| name.value.get_ref().as_str() == Some(index))
            };
            match index.parse::<usize>().or_else(|error| entries.iter().position(has_name).ok_or(error)) {
                Ok(index) if index < count && !field.is_empty() => {
                    entries[index].assignments.push(assignment)
                }
                Ok(index) if index == count && field == first_field => {
                    let location = format!("--set: {path}.{index}");
                    entries.push(EntrySource { location, assignments: vec![assignment] });
                }
                _ => {
                    return Err(error(format!(
                        "expected {path}.N.FIELD, where N counts from 0 and is below {count}; to add an entry, first set \
                         {path}.{count}.{first_field}"
                    )));
                }
            }
        }
        Ok(entries)
    }

    /// What follows the entry's index in the path of an assignment.
    pub fn field_name<'k>(self, assignment: &'k Assignment<'_>) -> &'k str {
        self.index_and_field(assignment).1
    }

    fn index_and_field<'k>(self, assignment: &'k Assignment<'_>) -> (&'k str, &'k str) {
        let below = &assignment.key[self.path.len() + 1..];
        below.split_once('.').unwrap_or((below, ""))
    }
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
pub(super) fn children<'a>(parent: &Assignment<'a>) -> Vec<Assignment<'a>> {
    let fields = parent.value.get_ref().as_table().into_iter().flatten();
    fields.map(|(name, value)| child(parent, name.get_ref(), name.span().start, value)).collect()
}
