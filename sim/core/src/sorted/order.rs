//! A stable sort whose machine code all types share.
//!
//! A standard sort is compiled anew for each element type and each closure. This one is slower, so
//! keep the standard ones for long lists on the path of every message.

use std::cmp::Ordering;

pub trait SharedSort<T> {
    fn order(&mut self)
    where
        T: Ord;

    fn order_by_key<K: Ord>(&mut self, key: impl Fn(&T) -> K);
}

impl<T> SharedSort<T> for [T] {
    fn order(&mut self)
    where
        T: Ord,
    {
        for (a, b) in sorting_swaps(self.len(), &|a, b| self[a].cmp(&self[b])) {
            self.swap(a, b);
        }
    }

    fn order_by_key<K: Ord>(&mut self, key: impl Fn(&T) -> K) {
        for (a, b) in sorting_swaps(self.len(), &|a, b| key(&self[a]).cmp(&key(&self[b]))) {
            self.swap(a, b);
        }
    }
}

/// The swaps that sort a list of this length, whose elements `compare` takes by their index.
fn sorting_swaps(length: usize, compare: &dyn Fn(usize, usize) -> Ordering) -> Vec<(usize, usize)> {
    let mut swaps = Vec::new();
    if (1..length).all(|index| compare(index - 1, index).is_le()) {
        return swaps;
    }
    let mut sources = Vec::from_iter(0..length);
    sources.sort_by(|a, b| compare(*a, *b));
    // Follow each cycle of the permutation. An index that is done becomes its own source.
    for start in 0..length {
        let mut index = start;
        while sources[index] != start {
            let source = std::mem::replace(&mut sources[index], index);
            swaps.push((index, source));
            index = source;
        }
        sources[index] = index;
    }
    swaps
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn it_agrees_with_the_standard_stable_sort(mut actual: Vec<u8>) {
            let mut expected = actual.clone();
            actual.order_by_key(|value| value % 5);
            expected.sort_by_key(|value| value % 5);
            prop_assert_eq!(&actual, &expected);
            actual.order();
            expected.sort();
            prop_assert_eq!(actual, expected);
        }
    }
}
