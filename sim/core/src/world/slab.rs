//! [`slab::Slab`] with 32-bit keys, which keep handles and timeline entries small.

use std::ops::{Index, IndexMut};

#[derive(Clone, Debug)]
pub struct Slab<T>(slab::Slab<T>);

impl<T> Default for Slab<T> {
    fn default() -> Self {
        Self::new()
    }
}

impl<T> Slab<T> {
    pub const fn new() -> Self {
        Self(slab::Slab::new())
    }

    #[inline]
    pub fn insert(&mut self, value: T) -> u32 {
        u32::try_from(self.0.insert(value)).expect("a slab holds fewer than 2^32 values")
    }

    #[inline]
    pub fn remove(&mut self, key: u32) -> T {
        self.0.remove(key as usize)
    }

    pub fn get(&self, key: u32) -> Option<&T> {
        self.0.get(key as usize)
    }

    pub fn get_mut(&mut self, key: u32) -> Option<&mut T> {
        self.0.get_mut(key as usize)
    }

    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut T> {
        self.0.iter_mut().map(|(_, value)| value)
    }

    pub fn iter(&self) -> impl Iterator<Item = (u32, &T)> {
        self.0.iter().map(|(key, value)| (key as u32, value))
    }
}

impl<T> Index<u32> for Slab<T> {
    type Output = T;

    fn index(&self, key: u32) -> &T {
        &self.0[key as usize]
    }
}

impl<T> IndexMut<u32> for Slab<T> {
    fn index_mut(&mut self, key: u32) -> &mut T {
        &mut self.0[key as usize]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Keys decide iteration order, so a library version that assigned them differently could change
    /// fingerprints.
    #[test]
    fn the_most_recently_freed_key_is_reused_first() {
        let mut slab = Slab::new();
        assert_eq!(['a', 'b', 'c'].map(|value| slab.insert(value)), [0, 1, 2]);
        assert_eq!([1, 0, 2].map(|key| slab.remove(key)), ['b', 'a', 'c']);
        assert_eq!(['d', 'e', 'f', 'g'].map(|value| slab.insert(value)), [2, 0, 1, 3]);
    }
}
