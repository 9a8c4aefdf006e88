//! An ordered map that compiles much faster than `BTreeMap`. It keeps its entries in key order, in a list of
//! short vectors (chunks).
//!
//! A lookup is a binary search for the chunk and then one inside it. An insertion or removal moves only the
//! entries of one chunk, so large maps stay fast. Undocumented public methods behave as in `BTreeMap`.

use super::iter::{Chunk, Iter, Position};
use std::borrow::Borrow;
use std::cmp::Ordering;
use std::ops::{Bound, Index, RangeBounds};
use std::{fmt, iter, mem, vec};

/// A full chunk is split in two before an insertion, unless the new key is the highest in the map.
pub(super) const MAX_CHUNK_ENTRIES: usize = 64;

/// A chunk gives back its spare memory once it has room for this many times its entries.
const MAX_CAPACITY_RATIO: usize = 8;

#[derive(Clone)]
pub struct SortedMap<K, V> {
    /// No chunk is empty, so a search can compare with the last key of each.
    chunks: Vec<Chunk<K, V>>,
    len: usize,
}

impl<K, V> SortedMap<K, V> {
    pub const fn new() -> Self {
        Self { chunks: Vec::new(), len: 0 }
    }

    pub const fn len(&self) -> usize {
        self.len
    }

    pub const fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub fn clear(&mut self) {
        *self = Self::new();
    }

    pub fn iter(&self) -> Iter<'_, K, V> {
        Iter { chunks: &self.chunks, front: Position::default(), back: self.end() }
    }

    pub fn iter_mut(&mut self) -> impl Iterator<Item = (&K, &mut V)> {
        self.chunks.iter_mut().flatten().map(|(key, value)| (&*key, value))
    }

    pub fn keys(&self) -> impl DoubleEndedIterator<Item = &K> + Clone {
        self.iter().map(|(key, _)| key)
    }

    pub fn values(&self) -> impl DoubleEndedIterator<Item = &V> + Clone {
        self.iter().map(|(_, value)| value)
    }

    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut V> {
        self.iter_mut().map(|(_, value)| value)
    }

    pub fn into_keys(self) -> impl DoubleEndedIterator<Item = K> {
        self.into_iter().map(|(key, _)| key)
    }

    pub fn into_values(self) -> impl DoubleEndedIterator<Item = V> {
        self.into_iter().map(|(_, value)| value)
    }

    pub fn first_key_value(&self) -> Option<(&K, &V)> {
        self.iter().next()
    }

    pub fn pop_first(&mut self) -> Option<(K, V)> {
        (!self.is_empty()).then(|| self.remove_at(Position::default()))
    }

    pub fn retain(&mut self, mut keep: impl FnMut(&K, &mut V) -> bool) {
        self.len = 0;
        self.chunks.retain_mut(|chunk| {
            chunk.retain_mut(|(key, value)| keep(key, value));
            release_spare_memory(chunk);
            self.len += chunk.len();
            !chunk.is_empty()
        });
    }

    /// The position after the last entry. It is the start of a chunk that does not exist.
    const fn end(&self) -> Position {
        Position { chunk: self.chunks.len(), offset: 0 }
    }

    fn value_at(&mut self, position: Position) -> &mut V {
        &mut self.chunks[position.chunk][position.offset].1
    }

    /// The position of the first key that does not satisfy `is_before`, or the end.
    fn partition_point(&self, is_before: impl Fn(&K) -> bool) -> Position {
        let chunk = self.chunks.partition_point(|chunk| chunk.last().is_some_and(|(key, _)| is_before(key)));
        let Some(entries) = self.chunks.get(chunk) else { return self.end() };
        Position { chunk, offset: entries.partition_point(|(key, _)| is_before(key)) }
    }

    /// Inserts an entry before the one at `position`.
    fn insert_at(&mut self, mut position: Position, key: K, value: V) -> &mut V {
        if position == self.end() {
            // Keys often ascend, so a full last chunk stays whole and a new one begins.
            if self.chunks.last().is_none_or(|last| last.len() == MAX_CHUNK_ENTRIES) {
                self.chunks.push(Vec::new());
            }
            position.chunk = self.chunks.len() - 1;
            position.offset = self.chunks[position.chunk].len();
        } else if self.chunks[position.chunk].len() == MAX_CHUNK_ENTRIES {
            const HALF: usize = MAX_CHUNK_ENTRIES / 2;
            let upper_half = self.chunks[position.chunk].split_off(HALF);
            self.chunks.insert(position.chunk + 1, upper_half);
            if position.offset > HALF {
                position = Position { chunk: position.chunk + 1, offset: position.offset - HALF };
            }
        }
        self.chunks[position.chunk].insert(position.offset, (key, value));
        self.len += 1;
        self.value_at(position)
    }

    fn remove_at(&mut self, position: Position) -> (K, V) {
        let chunk = &mut self.chunks[position.chunk];
        let entry = chunk.remove(position.offset);
        if chunk.is_empty() {
            self.chunks.remove(position.chunk);
        } else {
            release_spare_memory(chunk);
        }
        self.len -= 1;
        entry
    }
}

/// Chunks are never merged, so without this a few old entries could each hold the memory of a full chunk.
fn release_spare_memory<K, V>(chunk: &mut Chunk<K, V>) {
    if chunk.capacity() > MAX_CAPACITY_RATIO * chunk.len() {
        chunk.shrink_to_fit();
    }
}

impl<K: Ord, V> SortedMap<K, V> {
    /// The position of `key`, or as an error the position at which to insert it.
    fn search<Q: Ord + ?Sized>(&self, key: &Q) -> Result<Position, Position>
    where
        K: Borrow<Q>,
    {
        let position = self.partition_point(|stored| stored.borrow() < key);
        match self.chunks.get(position.chunk) {
            Some(chunk) if chunk[position.offset].0.borrow() == key => Ok(position),
            _ => Err(position),
        }
    }

    pub fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.search(key).is_ok()
    }

    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let Position { chunk, offset } = self.search(key).ok()?;
        Some(&self.chunks[chunk][offset].1)
    }

    pub fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let position = self.search(key).ok()?;
        Some(self.value_at(position))
    }

    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let position = self.search(key).ok()?;
        Some(self.remove_at(position).1)
    }

    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self.search(&key) {
            Ok(position) => Some(mem::replace(self.value_at(position), value)),
            Err(position) => {
                self.insert_at(position, key, value);
                None
            }
        }
    }

    /// Removes the entries that satisfy `matches`, and returns them in key order.
    pub fn remove_matching(&mut self, matches: impl Fn(&K, &V) -> bool) -> Vec<(K, V)> {
        let mut removed = Vec::new();
        self.chunks.retain_mut(|chunk| {
            removed.extend(chunk.extract_if(.., |(key, value)| matches(key, value)));
            release_spare_memory(chunk);
            !chunk.is_empty()
        });
        self.len -= removed.len();
        removed
    }

    pub const fn entry(&mut self, key: K) -> Entry<'_, K, V> {
        Entry { map: self, key }
    }

    pub fn range(&self, range: impl RangeBounds<K>) -> Iter<'_, K, V> {
        let front = match range.start_bound() {
            Bound::Included(start) => self.position_from(start),
            Bound::Excluded(start) => self.position_after(start),
            Bound::Unbounded => Position::default(),
        };
        let back = match range.end_bound() {
            Bound::Included(end) => self.position_after(end),
            Bound::Excluded(end) => self.position_from(end),
            Bound::Unbounded => self.end(),
        };
        Iter { chunks: &self.chunks, front, back }
    }

    /// The position of the first key that is at least `key`.
    fn position_from(&self, key: &K) -> Position {
        self.search(key).unwrap_or_else(|position| position)
    }

    /// The position of the first key that is greater than `key`.
    fn position_after(&self, key: &K) -> Position {
        self.partition_point(|stored| stored <= key)
    }
}

/// The result of `SortedMap::entry`. It gives access to a key's value, and inserts one if there is none.
pub struct Entry<'a, K, V> {
    map: &'a mut SortedMap<K, V>,
    key: K,
}

impl<'a, K: Ord, V> Entry<'a, K, V> {
    pub fn or_insert_with(self, create: impl FnOnce() -> V) -> &'a mut V {
        match self.map.search(&self.key) {
            Ok(position) => self.map.value_at(position),
            Err(position) => self.map.insert_at(position, self.key, create()),
        }
    }

    pub fn or_insert(self, value: V) -> &'a mut V {
        self.or_insert_with(|| value)
    }

    pub fn or_default(self) -> &'a mut V
    where
        V: Default,
    {
        self.or_insert_with(V::default)
    }
}

impl<K, V> Default for SortedMap<K, V> {
    fn default() -> Self {
        Self::new()
    }
}

impl<K: fmt::Debug, V: fmt::Debug> fmt::Debug for SortedMap<K, V> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_map().entries(self).finish()
    }
}

// Equal maps can be divided into different chunks, so comparisons cannot be derived.
impl<K: PartialEq, V: PartialEq> PartialEq for SortedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.len == other.len && self.iter().eq(other)
    }
}

impl<K: Eq, V: Eq> Eq for SortedMap<K, V> {}

impl<K: PartialOrd, V: PartialOrd> PartialOrd for SortedMap<K, V> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        self.iter().partial_cmp(other)
    }
}

impl<K: Ord, V: Ord> Ord for SortedMap<K, V> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.iter().cmp(other)
    }
}

impl<K: Ord + Borrow<Q>, Q: Ord + ?Sized, V> Index<&Q> for SortedMap<K, V> {
    type Output = V;

    fn index(&self, key: &Q) -> &V {
        self.get(key).expect("the map has this key")
    }
}

impl<K: Ord, V> Extend<(K, V)> for SortedMap<K, V> {
    fn extend<I: IntoIterator<Item = (K, V)>>(&mut self, entries: I) {
        for (key, value) in entries {
            self.insert(key, value);
        }
    }
}

impl<K: Ord, V> FromIterator<(K, V)> for SortedMap<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = Self::new();
        map.extend(entries);
        map
    }
}

impl<K: Ord, V, const N: usize> From<[(K, V); N]> for SortedMap<K, V> {
    fn from(entries: [(K, V); N]) -> Self {
        Self::from_iter(entries)
    }
}

impl<K, V> IntoIterator for SortedMap<K, V> {
    type Item = (K, V);
    type IntoIter = iter::Flatten<vec::IntoIter<Chunk<K, V>>>;

    fn into_iter(self) -> Self::IntoIter {
        self.chunks.into_iter().flatten()
    }
}

impl<'a, K, V> IntoIterator for &'a SortedMap<K, V> {
    type Item = (&'a K, &'a V);
    type IntoIter = Iter<'a, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}
