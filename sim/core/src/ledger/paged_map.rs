//! A map for what a run remembers of each message.
//!
//! Ordinals and sequences count up, so neighbouring keys share a *page*, which stores only its values and one
//! bit for each key. An entry then costs about one byte more than its value. In a hash map it would also cost
//! its key, and the table would be half empty after each doubling.

use crate::units::MessageId;
use rustc_hash::FxHashMap;
use std::hash::Hash;

const KEYS_PER_PAGE: u32 = u64::BITS;

/// A key whose last part counts up.
pub trait PagedKey: Copy + Hash + Ord {
    /// The first key of this key's page, and this key's offset from it.
    fn split(self) -> (Self, u32);
    /// The inverse of `split`.
    fn plus(self, offset: u32) -> Self;
}

impl PagedKey for u64 {
    fn split(self) -> (Self, u32) {
        let offset = self % u64::from(KEYS_PER_PAGE);
        (self - offset, offset as u32)
    }

    fn plus(self, offset: u32) -> Self {
        self + u64::from(offset)
    }
}

impl PagedKey for MessageId {
    fn split(self) -> (Self, u32) {
        let offset = self.ordinal % KEYS_PER_PAGE;
        (Self { ordinal: self.ordinal - offset, ..self }, offset)
    }

    fn plus(self, offset: u32) -> Self {
        Self { ordinal: self.ordinal + offset, ..self }
    }
}

impl<Scope: Copy + Hash + Ord, K: PagedKey> PagedKey for (Scope, K) {
    fn split(self) -> (Self, u32) {
        let (first, offset) = self.1.split();
        ((self.0, first), offset)
    }

    fn plus(self, offset: u32) -> Self {
        (self.0, self.1.plus(offset))
    }
}

#[derive(Clone, Debug)]
struct Page<V> {
    /// Bit N is set if the key at offset N has a value.
    present: u64,
    /// In the order of their keys.
    values: Vec<V>,
}

impl<V> Page<V> {
    /// The index of the value at `offset`, or as an error the index at which to insert it.
    const fn search(&self, offset: u32) -> Result<usize, usize> {
        let bit = 1 << offset;
        let index = (self.present & (bit - 1)).count_ones() as usize;
        if self.present & bit != 0 { Ok(index) } else { Err(index) }
    }
}

/// Undocumented methods behave as in `BTreeMap`.
#[derive(Clone, Debug)]
pub struct PagedMap<K, V> {
    /// By their first keys.
    pages: FxHashMap<K, Page<V>>,
    len: usize,
}

impl<K, V> Default for PagedMap<K, V> {
    fn default() -> Self {
        Self { pages: FxHashMap::default(), len: 0 }
    }
}

impl<K: PagedKey, V> PagedMap<K, V> {
    pub const fn len(&self) -> usize {
        self.len
    }

    pub const fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub fn contains_key(&self, key: K) -> bool {
        self.get(key).is_some()
    }

    pub fn get(&self, key: K) -> Option<&V> {
        let (first, offset) = key.split();
        let page = self.pages.get(&first)?;
        page.values.get(page.search(offset).ok()?)
    }

    pub fn get_mut(&mut self, key: K) -> Option<&mut V> {
        let (first, offset) = key.split();
        let page = self.pages.get_mut(&first)?;
        let index = page.search(offset).ok()?;
        page.values.get_mut(index)
    }

    pub fn get_or_insert_with(&mut self, key: K, create: impl FnOnce() -> V) -> &mut V {
        let (first, offset) = key.split();
        let page = self.pages.entry(first).or_insert_with(|| Page { present: 0, values: Vec::new() });
        let index = page.search(offset).unwrap_or_else(|index| {
            page.values.insert(index, create());
            page.present |= 1 << offset;
            self.len += 1;
            index
        });
        &mut page.values[index]
    }

    pub fn get_or_default(&mut self, key: K) -> &mut V
    where
        V: Default,
    {
        self.get_or_insert_with(key, V::default)
    }

    pub fn insert(&mut self, key: K, value: V) -> Option<V>
    where
        V: Copy,
    {
        let len_before = self.len;
        let previous = std::mem::replace(self.get_or_insert_with(key, || value), value);
        (self.len == len_before).then_some(previous)
    }

    pub fn remove(&mut self, key: K) -> Option<V> {
        let (first, offset) = key.split();
        let page = self.pages.get_mut(&first)?;
        let value = page.values.remove(page.search(offset).ok()?);
        page.present &= !(1 << offset);
        if page.values.is_empty() {
            self.pages.remove(&first);
        }
        self.len -= 1;
        Some(value)
    }

    /// Iterates in key order, which takes a sort of the pages.
    pub fn iter(&self) -> impl Iterator<Item = (K, &V)> {
        let mut pages: Vec<_> = self.pages.iter().collect();
        pages.sort_unstable_by_key(|(first, _)| **first);
        pages.into_iter().flat_map(|(first, page)| {
            let offsets = (0..KEYS_PER_PAGE).filter(|offset| page.present & (1 << offset) != 0);
            offsets.map(|offset| first.plus(offset)).zip(&page.values)
        })
    }

    /// Iterates in no particular order, so the order must not affect the caller's result.
    pub fn values(&self) -> impl Iterator<Item = &V> {
        self.pages.values().flat_map(|page| &page.values)
    }

    /// Iterates in the order of [`Self::values`].
    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.pages.values_mut().flat_map(|page| &mut page.values)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use std::collections::BTreeMap;

    proptest! {
        #[test]
        fn behaves_like_an_ordered_map(
            steps in proptest::collection::vec((0..2_u8, 0..140_u64, any::<Option<u8>>()), 0..200),
        ) {
            let mut paged = PagedMap::default();
            let mut expected = BTreeMap::new();
            for (scope, distance, value) in steps {
                // The keys span three pages, and include both ends of the range.
                let key = (scope, distance.wrapping_sub(70));
                prop_assert_eq!(paged.get(key), expected.get(&key));
                match value {
                    Some(value) => prop_assert_eq!(paged.insert(key, value), expected.insert(key, value)),
                    None => prop_assert_eq!(paged.remove(key), expected.remove(&key)),
                }
            }
            prop_assert_eq!(paged.len(), expected.len());
            prop_assert!(paged.iter().eq(expected.iter().map(|(key, value)| (*key, value))));
        }
    }
}
