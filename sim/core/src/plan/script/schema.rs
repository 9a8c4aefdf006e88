//! Flattens the JSON schema of a plan's type into variants with plain lists of fields.
//!
//! An enum without a default splits its parent into one variant for each of its own. Any other enum is a
//! field. Doc comments become descriptions, and these attributes of `schemars` apply:
//!
//! | Attribute | Meaning |
//! |---|---|
//! | `extend("default" = 1)` | The value of an omitted field |
//! | `extend("same_as" = "to")` | An omitted field has the value of another |
//! | `extend("interval_of" = "count")` | A duration that passes once for each repetition |
//! | `extend("advance" = "count")` | Grows by another field, or by a number, each time that its entry repeats |
//! | `range(min = 1)` | The allowed values |
//! | `title = "departure"` | The name of an action in the output, if it differs from that in a plan |
//! | `skip` | A script cannot have this field or variant |

use super::field::{Field, FieldType, Omitted};
use crate::plan::Table;
use crate::plan::check::MAX_RUN_US;
use crate::plan::generator::clocks::MAX_ERROR_MS;
use crate::units::{MAX_DRIFT_PPM, NodeId};
use groundhog_engine::host::observe::Step;
use schemars::generate::SchemaSettings;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde_json::Value;
use std::borrow::Cow;
use std::ops::RangeInclusive;

/// Implements `JsonSchema` for a type that cannot derive it.
macro_rules! fixed_schema {
    ($type:ty, $schema:tt) => {
        impl JsonSchema for $type {
            fn schema_name() -> Cow<'static, str> {
                stringify!($type).into()
            }

            fn json_schema(_: &mut SchemaGenerator) -> Schema {
                json_schema!($schema)
            }
        }
    };
}

// These stand for enums of the engine, which does not depend on `schemars`.
pub enum ClassName {}
pub enum TableName {}
pub(super) enum StepName {}

fixed_schema!(ClassName, { "type": "string", "enum": groundhog_engine::streams::key::Class::ALL });
fixed_schema!(TableName, { "type": "string", "enum": [Table::Sender, Table::Receiver] });
fixed_schema!(StepName, { "type": "string", "enum": Step::ALL });
fixed_schema!(NodeId, { "type": "integer", "format": "node" });

/// One way through the enums of a type.
#[derive(Clone, Debug, Default)]
pub(super) struct Variant {
    pub title: Option<String>,
    pub about: String,
    /// The values that select it, each with its location. An empty object stands for any object.
    pub tags: Vec<(Vec<String>, Value)>,
    pub fields: Vec<Field>,
}

fn schema_of<T: JsonSchema>() -> Value {
    let settings = SchemaSettings::default().with(|settings| settings.inline_subschemas = true);
    settings.into_generator().into_root_schema_for::<T>().into()
}

pub(super) fn variants<T: JsonSchema>() -> Vec<Variant> {
    let schema = schema_of::<T>();
    expand(Variant { about: description(&schema), ..Variant::default() }, &schema, &[], "")
}

/// The type of a field that holds a `T`.
pub(super) fn type_of<T: JsonSchema>() -> FieldType {
    field_type("", &schema_of::<T>())
}

/// Adds what `schema` describes at `path` to `variant`. `prefix` starts the name of each field.
fn expand(mut variant: Variant, schema: &Value, path: &[String], prefix: &str) -> Vec<Variant> {
    if let [word] = &words(schema)[..] {
        variant.tags.push((path.to_vec(), word.as_str().into()));
        return vec![variant];
    }
    let mut variants = vec![variant];
    for (name, property) in schema["properties"].as_object().into_iter().flatten() {
        let path = [path, std::slice::from_ref(name)].concat();
        let is_required = items(&schema["required"]).iter().any(|required| required == name);
        let selects = is_required
            && property.get("default").is_none()
            && (property.get("oneOf").is_some() || words(property).len() == 1);
        let full_name = format!("{prefix}{name}");
        if selects || property.get("properties").is_some() {
            let prefix = if selects { prefix.to_owned() } else { full_name + "." };
            variants =
                variants.into_iter().flat_map(|variant| expand(variant, property, &path, &prefix)).collect();
        } else {
            let field = read_field(full_name, path, property, is_required);
            variants.iter_mut().for_each(|variant| variant.fields.push(field.clone()));
        }
    }
    let branches = items(&schema["oneOf"]);
    if branches.is_empty() {
        return variants;
    }
    let split = |variant: Variant| {
        branches.iter().flat_map(move |branch| enter(variant.clone(), branch, path, prefix))
    };
    variants.into_iter().flat_map(split).collect()
}

/// Like [`expand`], for one variant of an enum.
fn enter(mut variant: Variant, branch: &Value, path: &[String], prefix: &str) -> Vec<Variant> {
    variant.about = description(branch);
    variant.title = branch["title"].as_str().map(str::to_owned);
    // An externally tagged variant is an object with one property, which holds the fields.
    if let Some(properties) = branch["properties"].as_object()
        && let [(tag, content)] = Vec::from_iter(properties)[..]
        && content.get("properties").is_some()
    {
        let path = [path, std::slice::from_ref(tag)].concat();
        variant.tags.push((path.clone(), serde_json::json!({})));
        return expand(variant, content, &path, prefix);
    }
    expand(variant, branch, path, prefix)
}

fn read_field(name: String, path: Vec<String>, schema: &Value, is_required: bool) -> Field {
    let values = field_type(&name, schema);
    let text = |keyword: &str| schema[keyword].as_str().map(str::to_owned);
    let is_option = schema["type"].is_array() || schema.get("anyOf").is_some();
    let omitted = if let Some(other) = text("same_as") {
        Omitted::SameAs(other)
    } else if is_required {
        schema.get("default").cloned().map_or(Omitted::Required, Omitted::Value)
    } else {
        Omitted::Absent(match &values {
            _ if is_option => "none".to_owned(),
            FieldType::Word(words) => words[0].clone(),
            FieldType::Flag => "false".to_owned(),
            _ => "0".to_owned(),
        })
    };
    let advance = serde_json::from_value(schema["advance"].clone()).expect("it is a number or a name");
    Field {
        name,
        about: description(schema),
        values,
        omitted,
        path,
        interval_of: text("interval_of"),
        advance,
    }
}

fn field_type(name: &str, schema: &Value) -> FieldType {
    // The schema of an `Option` is that of its content, with null as a second alternative or type.
    let schema = items(&schema["anyOf"]).first().unwrap_or(schema);
    match items(&schema["type"]).first().unwrap_or(&schema["type"]).as_str() {
        Some("integer") if schema["format"] == "node" => FieldType::Node,
        Some("integer") => FieldType::Integer(integer_range(name, schema)),
        Some("boolean") => FieldType::Flag,
        Some("array") => FieldType::Words(words(&schema["items"])),
        _ => FieldType::Word(words(schema)),
    }
}

/// The declared range of an integer, within the limits of its unit.
fn integer_range(name: &str, schema: &Value) -> RangeInclusive<i64> {
    let limit = match name.rsplit('_').next() {
        Some("us") => MAX_RUN_US.cast_signed(),
        Some("ms") => MAX_ERROR_MS,
        Some("ppm") => MAX_DRIFT_PPM,
        Some("mille") => 1_000,
        _ if schema["format"] == "uint64" => i64::MAX,
        _ => i32::MAX.into(),
    };
    schema["minimum"].as_i64().unwrap_or(-limit)..=schema["maximum"].as_i64().unwrap_or(limit).min(limit)
}

/// The strings that a schema allows. Empty if it also allows an object.
fn words(schema: &Value) -> Vec<String> {
    let branches = Vec::from_iter(items(&schema["oneOf"]).iter().map(words));
    if branches.iter().any(Vec::is_empty) {
        return Vec::new();
    }
    let listed = items(&schema["enum"]).iter().chain([&schema["const"]]);
    listed.filter_map(Value::as_str).map(str::to_owned).chain(branches.concat()).collect()
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}

/// The first paragraph of a doc comment, on one line.
fn description(schema: &Value) -> String {
    let text = schema["description"].as_str().unwrap_or_default();
    Vec::from_iter(text.lines().map(str::trim).take_while(|line| !line.is_empty())).join(" ")
}
