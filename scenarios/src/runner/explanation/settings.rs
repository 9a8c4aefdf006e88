//! Lists the settings of a plan that differ from its protection's defaults.

use groundhog_core::plan::notation::Notation;
use groundhog_sim::plan::Plan;
use serde_json::{Map, Value};

pub fn changed_settings(plan: &Plan) -> Vec<String> {
    let vocabulary = plan.protection.vocabulary();
    let mut fields = plan.config.fields();
    let defaults = vocabulary.config.fields();
    // A plan stores the choice of a key such as `guard.store` as a number.
    for key in vocabulary.keys().filter(|key| matches!(key.notation, Notation::Words(_))) {
        let name = key.path.rsplit('.').next().unwrap_or_default();
        if let Some(value) = fields.get_mut(name)
            && defaults.get(name) != Some(value)
            && let Some(number) = value.as_i64()
        {
            *value = key.format(number).into();
        }
    }
    let as_setting = |(name, value): (String, Value)| {
        let is_key = |path: &String| vocabulary.keys().any(|key| key.path == path);
        // A plan stores some times in microseconds whose keys are in milliseconds.
        let in_ms = name.strip_suffix("_us").zip(value.as_u64().filter(|us| us % 1_000 == 0));
        let in_ms = in_ms.map(|(stem, us)| (format!("{stem}_ms"), Value::from(us / 1_000)));
        for (name, value) in [(name.clone(), value.clone())].into_iter().chain(in_ms) {
            let paths = [name.clone(), format!("config.{name}"), format!("{}.{name}", plan.protection.id())];
            if let Some(path) = paths.into_iter().find(is_key) {
                return format!("{path} {value}");
            }
        }
        format!("{name} {value}")
    };
    differences("", &fields, &defaults).into_iter().map(as_setting).collect()
}

/// The name and value of each field that differs from its default, with dots between the names of nested fields.
fn differences(
    prefix: &str,
    fields: &Map<String, Value>,
    defaults: &Map<String, Value>,
) -> Vec<(String, Value)> {
    let mut changed = Vec::new();
    for (name, value) in fields.iter().filter(|(name, value)| defaults.get(*name) != Some(value)) {
        if let Value::Object(nested) = value {
            let defaults = defaults.get(name).and_then(Value::as_object).cloned().unwrap_or_default();
            changed.extend(differences(&format!("{prefix}{name}."), nested, &defaults));
        } else if !value.is_null() {
            changed.push((format!("{prefix}{name}"), value.clone()));
        }
    }
    changed
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_settings_that_differ_from_the_defaults_are_listed() {
        let object = |value: Value| value.as_object().cloned().unwrap();
        let defaults = object(serde_json::json!({ "same": 1, "size": 8, "limits": { "a": 1, "b": 2 } }));
        let fields = object(
            serde_json::json!({ "same": 1, "size": 2, "limits": { "a": 1, "b": 0 }, "new": { "c": 5 } }),
        );
        let expected =
            [("size", 2), ("limits.b", 0), ("new.c", 5)].map(|(name, value)| (name.to_owned(), value.into()));
        assert_eq!(differences("", &fields, &defaults), expected);
    }
}
