//! Positions in a [`SortedMap`](super::SortedMap), and iteration between two of them.

/// Consecutive entries of a map, in key order. It is never empty.
pub(super) type Chunk<K, V> = Vec<(K, V)>;

/// The location of an entry. The end of a map is offset 0 in the chunk after the last.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Position {
    pub chunk: usize,
    pub offset: usize,
}

/// The entries from `front` up to, but excluding, `back`.
pub struct Iter<'a, K, V> {
    pub(super) chunks: &'a [Chunk<K, V>],
    pub(super) front: Position,
    pub(super) back: Position,
}

// Deriving this would require the keys and values to be `Clone`.
impl<K, V> Clone for Iter<'_, K, V> {
    fn clone(&self) -> Self {
        Self { ..*self }
    }
}

impl<'a, K, V> Iterator for Iter<'a, K, V> {
    type Item = (&'a K, &'a V);

    #[inline]
    fn next(&mut self) -> Option<Self::Item> {
        if self.front >= self.back {
            return None;
        }
        let chunk = &self.chunks[self.front.chunk];
        let (key, value) = &chunk[self.front.offset];
        self.front.offset += 1;
        if self.front.offset == chunk.len() {
            self.front = Position { chunk: self.front.chunk + 1, offset: 0 };
        }
        Some((key, value))
    }
}

impl<K, V> DoubleEndedIterator for Iter<'_, K, V> {
    #[inline]
    fn next_back(&mut self) -> Option<Self::Item> {
        if self.front >= self.back {
            return None;
        }
        if self.back.offset == 0 {
            self.back.chunk -= 1;
            self.back.offset = self.chunks[self.back.chunk].len();
        }
        self.back.offset -= 1;
        let (key, value) = &self.chunks[self.back.chunk][self.back.offset];
        Some((key, value))
    }
}
