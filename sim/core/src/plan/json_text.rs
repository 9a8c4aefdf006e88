//! The JSON text of an [`Entry`](super::Entry), with a cache of its deserialized value.
//!
//! The shrinker clones, validates and runs a plan many times, and the cache saves parsing the same entries
//! each time.

use super::CommonFields;
use std::any::Any;
use std::ops::Deref;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::{Arc, OnceLock};

/// A type that can be cached without making `Plan` lose an auto trait such as `Send`.
pub trait Cacheable: Any + Send + Sync + UnwindSafe + RefUnwindSafe {}

impl<T: Any + Send + Sync + UnwindSafe + RefUnwindSafe> Cacheable for T {}

/// Immutable text. Clones share the cache, so the candidates of a shrink parse only the entries that differ.
#[derive(Clone)]
pub(crate) struct JsonText(Arc<Shared>);

struct Shared {
    text: Box<str>,
    value: OnceLock<Box<dyn Cacheable>>,
    common: OnceLock<Box<CommonFields>>,
}

impl JsonText {
    pub fn new(text: &str) -> Self {
        Self(Arc::new(Shared { text: text.into(), value: OnceLock::new(), common: OnceLock::new() }))
    }

    pub fn common(&self, parse: impl FnOnce() -> CommonFields) -> &CommonFields {
        self.0.common.get_or_init(|| Box::new(parse()))
    }

    /// Returns the cached value if it is a `T`, and calls `parse` otherwise. Only the first value is cached.
    pub fn cached<T: Cacheable + Clone, E>(&self, parse: impl FnOnce() -> Result<T, E>) -> Result<T, E> {
        if let Some(boxed) = self.0.value.get() {
            // Downcast the contents of the box, not the box itself.
            let contents = &**boxed as &dyn Any;
            if let Some(value) = contents.downcast_ref::<T>() {
                return Ok(value.clone());
            }
        }
        let value = parse()?;
        self.0.value.get_or_init(|| Box::new(value.clone()));
        Ok(value)
    }
}

impl Deref for JsonText {
    type Target = str;

    fn deref(&self) -> &str {
        &self.0.text
    }
}

impl PartialEq for JsonText {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0) || **self == **other
    }
}

impl Eq for JsonText {}

#[cfg(test)]
mod tests {
    use crate::plan::Entry;
    use serde_json::{Value, json};
    use std::collections::BTreeMap;

    type Counts = BTreeMap<String, u8>;

    #[test]
    fn an_edit_does_not_return_or_change_the_cached_value_of_a_clone() {
        let original = Entry::of(&json!({"count": 1}));
        assert_eq!(original.read_cached::<Counts>().unwrap()["count"], 1);
        let mut edited = original.clone();
        edited.change(|counts: &mut Counts| _ = counts.insert("count".to_owned(), 2));
        assert_eq!(edited.read_cached::<Counts>().unwrap()["count"], 2);
        assert_eq!(original.read_cached::<Counts>().unwrap()["count"], 1);
    }

    #[test]
    fn an_entry_can_be_read_as_several_types() {
        // 300 does not fit into the `u8` of `Counts`, whatever other type has been cached.
        let entry = Entry::of(&json!({"count": 300}));
        assert!(entry.read_cached::<Counts>().is_err());
        assert_eq!(entry.read_cached::<Value>().unwrap()["count"], 300);
        assert_eq!(entry.read_cached::<BTreeMap<String, u16>>().unwrap()["count"], 300);
        assert!(entry.read_cached::<Counts>().is_err());
    }
}
