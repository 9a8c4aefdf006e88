//! The settings with which a node opens its engine. An engine declares them by reading them.

use super::engine::Unit;
use groundhog_core::plan::Key;
use serde::de::{DeserializeOwned, IntoDeserializer, value};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

pub struct Setting {
    pub name: &'static str,
    pub unit: Unit,
    pub default: i64,
    pub range: RangeInclusive<i64>,
}

impl Setting {
    /// A positive setting that has no scenario key. Its name specifies its unit.
    pub fn new(name: &'static str, default: i64) -> Self {
        let unit = match name {
            _ if name.ends_with("_ms") => Unit::Ms,
            _ if name.contains("byte") => Unit::Bytes,
            _ => Unit::Count,
        };
        // An engine may allocate by its settings.
        Self { name, unit, default, range: 1..=4 * default }
    }
}

#[derive(Default)]
pub struct Settings {
    pub given: BTreeMap<String, i64>,
    pub declared: Vec<Setting>,
}

impl Settings {
    /// `None` if the setting is left out.
    pub(crate) fn read_given(&mut self, setting: Setting) -> Option<i64> {
        let value = self.given.get(setting.name).copied();
        self.declared.push(setting);
        value
    }

    pub fn read<T: DeserializeOwned>(&mut self, setting: Setting) -> T {
        let default = setting.default;
        let value = self.read_given(setting).unwrap_or(default);
        T::deserialize(IntoDeserializer::<value::Error>::into_deserializer(value)).expect("it is in range")
    }

    /// Reads a setting that has the name and the default of a scenario key, and can be 0 if that can.
    pub fn key<T: DeserializeOwned>(&mut self, key: &Key) -> T {
        self.key_as(key.path.split_once('.').expect("a key has a section").1, key)
    }

    /// Like [`Self::key`], if stored plans have another name for it.
    pub(crate) fn key_as<T: DeserializeOwned>(&mut self, name: &'static str, key: &Key) -> T {
        let setting = Setting::new(name, key.default);
        let range = *key.range.start().min(&1)..=*setting.range.end();
        self.read(Setting { range, ..setting })
    }

    pub fn flag(&mut self, name: &'static str) -> bool {
        self.read::<u8>(Setting { name, unit: Unit::Flag, default: 0, range: 0..=1 }) == 1
    }
}
