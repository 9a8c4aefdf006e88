//! A Fenwick tree, with which the reference model counts the distinct items in a range of offers.

/// An array of counts, indexed from 1, with updates and prefix sums in logarithmic time.
pub(super) struct FenwickTree {
    /// Element `i` is the sum of the `i.isolate_lowest_one()` counts that end at index `i`.
    partial_sums: Vec<i32>,
}

impl FenwickTree {
    /// Creates the counts `1..=last_index`, all 0.
    pub(super) fn new(last_index: usize) -> Self {
        Self { partial_sums: vec![0; last_index + 1] }
    }

    pub(super) fn add(&mut self, mut index: usize, delta: i32) {
        while index < self.partial_sums.len() {
            self.partial_sums[index] += delta;
            index += index.isolate_lowest_one();
        }
    }

    /// The sum of the counts up to and including `index`.
    pub(super) fn prefix_sum(&self, mut index: usize) -> i32 {
        let mut sum = 0;
        while index > 0 {
            sum += self.partial_sums[index];
            index -= index.isolate_lowest_one();
        }
        sum
    }
}
