//! Finds failures that are probably the same bug.

use std::collections::BTreeSet;

/// Groups items that violate a common invariant or rule, directly or through other items. Keeps the order within a
/// group, and orders the groups by their first item.
pub fn groups<T, V: Ord>(items: Vec<T>, violated_by: impl Fn(&T) -> BTreeSet<V>) -> Vec<Vec<T>> {
    let violated: Vec<_> = items.iter().map(violated_by).collect();
    // Each item's group is identified by its leader, the index of the group's first item. If two items
    // overlap, the group with the later leader joins the other.
    let mut leaders: Vec<usize> = (0..items.len()).collect();
    for later in 0..violated.len() {
        for earlier in (0..later).filter(|earlier| !violated[*earlier].is_disjoint(&violated[later])) {
            let kept_leader = leaders[earlier].min(leaders[later]);
            let replaced_leader = leaders[earlier].max(leaders[later]);
            leaders
                .iter_mut()
                .filter(|leader| **leader == replaced_leader)
                .for_each(|leader| *leader = kept_leader);
        }
    }
    let mut groups: Vec<Vec<T>> = items.iter().map(|_| Vec::new()).collect();
    for (item, leader) in items.into_iter().zip(leaders) {
        groups[leader].push(item);
    }
    groups.retain(|group| !group.is_empty());
    groups
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_later_item_can_join_two_groups() {
        let grouped = groups(vec!["a", "x", "b", "a b", "y x"], |item| item.split(' ').collect());
        assert_eq!(grouped, [vec!["a", "b", "a b"], vec!["x", "y x"]]);
    }
}
