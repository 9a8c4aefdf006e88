//! The kinds of script entry of all protections, for `groundhog explain` and the manual.

use crate::process::registration::documented_protections;
use groundhog_core::plan::script;
use groundhog_core::plan::script::{EntryKind, Field, FieldType, Omitted, Role};
use groundhog_core::quantity::Unit;
use groundhog_core::words::time;

/// A kind of entry and the protections that have it.
pub struct SharedKind {
    pub kind: &'static EntryKind,
    pub protections: Vec<&'static str>,
}

/// Every distinct kind. A name appears more than once if protections define it differently.
pub fn all() -> Vec<SharedKind> {
    let mut kinds: Vec<SharedKind> = Vec::new();
    for protection in documented_protections().iter().filter(|protection| script::is_available(**protection))
    {
        for kind in script::kinds(*protection) {
            match kinds.iter_mut().find(|shared| std::ptr::eq(shared.kind, kind)) {
                Some(shared) => shared.protections.push(protection.id()),
                None => kinds.push(SharedKind { kind, protections: vec![protection.id()] }),
            }
        }
    }
    kinds
}

/// What a plan has in place of an entry's `do`.
pub fn describe_plan_form(kind: &EntryKind) -> String {
    match kind.role {
        Role::Clock => "the `clock` of a node".to_owned(),
        Role::Episode(_) => "several actions and faults".to_owned(),
        _ => format!("`{}`", kind.template()).replace("{}", "{...}"),
    }
}

pub fn describe_default(field: &Field) -> String {
    match &field.omitted {
        Omitted::Required => "required".to_owned(),
        Omitted::SameAs(other) => format!("same as `{other}`"),
        Omitted::Absent(result) => result.clone(),
        Omitted::Value(value) => match value.as_u64() {
            Some(us @ 1..) if Unit::of(&field.name) == Unit::of("us") => time(us),
            _ => value.as_str().map_or_else(|| value.to_string(), str::to_owned),
        },
    }
}

/// A field's description, with its words if it has any.
pub fn describe_meaning(field: &Field) -> String {
    match field.values {
        FieldType::Word(_) | FieldType::Words(_) => {
            format!("{} It is {}.", field.about, field.values.describe())
        }
        _ => field.about.clone(),
    }
}
