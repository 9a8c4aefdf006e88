//! Leaving out: time after the failure, everything away from it, halves of actions and faults, and then one by one.
//!
//! A fault that waits for a place in a node's third life waits in vain once an earlier death is gone. It is put right: the
//! candidate as it would be read, and the one put right, are both tried.

use super::search::Search;
use super::{Over, Seen, nodes, times, values};
use crate::plan::{Crypto, Entry, Fault, FaultKind, Plan, When};
use crate::units::{ActionId, FaultId, Life, NodeId, SimTime};
use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;

/// Candidates that are handed to a runner at once, at most: what a batch holds is bounded.
const MOST_AT_ONCE: usize = 32;

/// From this many items on, leaving out single ones waits until the plan has become smaller.
const FEW: usize = 24;

/// Up to this many items, most are needed, so removing groups first does not save runs.
const HANDFUL: usize = 8;

/// How long a run continues past the time of the violation after a removal.
const SLACK_US: u64 = 10_000;

/// Something that can be left out of a plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Item {
    Action(ActionId),
    Fault(FaultId),
}

/// Everything that can be left out, in the order in which it happens; what never did comes last.
fn items(plan: &Plan, seen: &Seen) -> Vec<Item> {
    let actions = plan.actions.iter().map(|action| (SimTime::from_us(action.at_us), Item::Action(action.id)));
    let faults = plan.faults.iter().map(|fault| {
        let began = seen.began.get(&fault.id).copied();
        (began.unwrap_or(SimTime(u64::MAX)), Item::Fault(fault.id))
    });
    let in_order: BTreeSet<(SimTime, Item)> = actions.chain(faults).collect();
    in_order.into_iter().map(|(_, item)| item).collect()
}

/// Everything whose nodes are like this.
fn naming(plan: &Plan, wanted: impl Fn(&BTreeSet<NodeId>) -> bool) -> BTreeSet<Item> {
    let actions = plan.actions.iter().filter(|action| wanted(&nodes::of_action(plan, action)));
    let faults = plan.faults.iter().filter(|fault| wanted(&nodes::of_fault(plan, fault)));
    actions.map(|action| Item::Action(action.id)).chain(faults.map(|fault| Item::Fault(fault.id))).collect()
}

/// The plan without some of its items: put right, and as it is left where that is another plan.
fn without(plan: &Plan, seen: &Seen, left_out: &BTreeSet<Item>) -> Vec<Plan> {
    let mut rest = plan.clone();
    rest.actions.retain(|action| !left_out.contains(&Item::Action(action.id)));
    rest.faults.retain(|fault| !left_out.contains(&Item::Fault(fault.id)));
    // If the violation comes after the planned end, an item could seem necessary only because it keeps the run draining.
    if let Some(broken) = &seen.broken
        && SimTime::from_us(plan.end_us) < broken.at
        && broken.at < seen.covered
        && !left_out.is_empty()
    {
        rest.end_us = broken.at.as_us() + SLACK_US;
    }
    let mut right = rest.clone();
    let gone: Vec<&Fault> =
        plan.faults.iter().filter(|fault| left_out.contains(&Item::Fault(fault.id))).collect();
    for fault in &mut right.faults {
        earlier_lives(fault, &gone, seen);
    }
    if right == rest { vec![rest] } else { vec![right, rest] }
}

/// A fault that strikes in a later life than it would without the deaths that are gone.
fn earlier_lives(fault: &mut Fault, gone: &[&Fault], seen: &Seen) {
    let Some(began) = seen.began.get(&fault.id) else { return };
    let (When::Operation { node, life, .. } | When::Step { node, life, .. } | When::Poll { node, life, .. }) =
        &mut fault.at
    else {
        return;
    };
    let deaths = gone.iter().filter(|death| {
        let of_node = matches!(&death.kind, FaultKind::Crash { node: whose, .. } if whose == node);
        of_node && seen.began.get(&death.id).is_some_and(|at| at < began)
    });
    *life = Life(life.0.saturating_sub(u32::try_from(deaths.count()).unwrap_or(u32::MAX)));
}

/// Cheap steps that leave out much: once, at the beginning.
pub(super) fn roughly(search: &mut Search<'_>) -> Result<(), Over> {
    // Signatures by keyed hash: the same verdicts for the same plan, in a tenth of the time.
    if !search.best.protection.is_external() {
        search.try_one(Plan { crypto: Crypto::KeyedHash, ..search.best.clone() })?;
    }
    times::end_after_failure(search)?;
    let never = search.best.faults.iter().filter(|fault| !search.seen.began.contains_key(&fault.id));
    let never = never.map(|fault| Item::Fault(fault.id)).collect();
    leave_out(search, &never)?;
    if let Some(node) = search.seen.broken.as_ref().and_then(|broken| broken.node) {
        let away = naming(&search.best, |nodes| !nodes.contains(&node));
        if leave_out(search, &away)? {
            nodes::fewer(search)?;
        }
    }
    if search.best.protection.is_external() {
        return frugally(search);
    }
    let faults = search.best.faults.iter().map(|fault| Item::Fault(fault.id)).collect();
    leave_out(search, &faults)?;
    for kind in kinds(&search.best) {
        leave_out(search, &kind)?;
    }
    let all = items(&search.best, &search.seen).len();
    chunks(search, all.div_ceil(2))?;
    nodes::fewer(search)?;
    times::end_after_failure(search)
}

/// Cuts in few runs, assuming that the failure needs about one item of each kind. Faults go first, because every crash starts
/// another process.
fn frugally(search: &mut Search<'_>) -> Result<(), Over> {
    let faults = search.best.faults.iter().map(|fault| Item::Fault(fault.id)).collect();
    for group in std::iter::once(faults).chain(kinds(&search.best).into_iter().rev()) {
        while keep_half(search, &group)? {}
    }
    let all = items(&search.best, &search.seen).len();
    if all > HANDFUL {
        chunks(search, all.div_ceil(2))?;
    }
    nodes::fewer(search)
}

/// Keeps only the later or the earlier half of what remains of `group`.
fn keep_half(search: &mut Search<'_>, group: &BTreeSet<Item>) -> Result<bool, Over> {
    let mut remaining = items(&search.best, &search.seen);
    remaining.retain(|item| group.contains(item));
    if remaining.len() < 2 {
        return Ok(false);
    }
    let halves = remaining.chunks(remaining.len().div_ceil(2));
    let candidates = halves
        .flat_map(|half| without(&search.best, &search.seen, &half.iter().copied().collect()))
        .collect();
    Ok(search.try_any(candidates)?.is_some())
}

/// Everything that can be left out in small parts: items, nodes and links with all that needs them, and injected bugs.
pub(super) fn finely(search: &mut Search<'_>) -> Result<(), Over> {
    let all = items(&search.best, &search.seen).len();
    chunks(search, if all > FEW { all.div_ceil(2) } else { 4.min(all) })?;
    first_of_bursts(search)?;
    one_by_one_with_aims(search)?;
    nodes::fewer(search)?;
    single_parts(search)
}

/// Removes each action, fault, node, link and injected bug on its own.
pub(super) fn single_parts(search: &mut Search<'_>) -> Result<(), Over> {
    chunks(search, 1)?;
    whole_nodes(search)?;
    whole_links(search)?;
    for place in (0..search.best.bugs.len()).rev() {
        let mut plan = search.best.clone();
        plan.bugs.remove(place);
        search.try_one(plan)?;
    }
    Ok(())
}

/// The actions of a plan by what is done, the rarest first.
fn kinds(plan: &Plan) -> Vec<BTreeSet<Item>> {
    let mut kinds: BTreeMap<Option<String>, BTreeSet<Item>> = BTreeMap::new();
    for action in &plan.actions {
        let does = action.act.fields().get("do").map(ToString::to_string);
        kinds.entry(does).or_default().insert(Item::Action(action.id));
    }
    let mut kinds: Vec<BTreeSet<Item>> = kinds.into_values().collect();
    kinds.sort_by_key(BTreeSet::len);
    kinds
}

fn leave_out(search: &mut Search<'_>, items: &BTreeSet<Item>) -> Result<bool, Over> {
    let candidates = without(&search.best, &search.seen, items);
    Ok(search.try_any(candidates)?.is_some())
}

/// Runs of neighbouring items, from `size` down to single ones, by default the latest first; single ones until none can be left out.
fn chunks(search: &mut Search<'_>, mut size: usize) -> Result<(), Over> {
    while size > 0 && (sweep(search, size)? || size > 1) {
        size = size.div_ceil(2);
    }
    Ok(())
}

fn sweep(search: &mut Search<'_>, size: usize) -> Result<bool, Over> {
    let mut end = items(&search.best, &search.seen).len();
    let mut progress = false;
    while end > 0 {
        let mut all = items(&search.best, &search.seen);
        if search.removes_earliest_first {
            all.reverse();
        }
        end = end.min(all.len());
        let mut candidates = Vec::new();
        // For each candidate, where its run of items begins.
        let mut begins = Vec::new();
        let mut to = end;
        while to > 0 && candidates.len() < MOST_AT_ONCE {
            let from = to.saturating_sub(size);
            let left_out = all[from..to].iter().copied().collect();
            candidates.extend(without(&search.best, &search.seen, &left_out));
            begins.resize(candidates.len(), from);
            to = from;
        }
        let found = search.try_any(candidates)?;
        progress |= found.is_some();
        end = found.map_or(to, |place| begins[place]);
    }
    Ok(progress)
}

/// The first messages of each burst, such as those that came before anybody was ready. The last ones go where values become
/// simpler.
fn first_of_bursts(search: &mut Search<'_>) -> Result<(), Over> {
    if search.best.actions.len() > FEW {
        return Ok(());
    }
    for place in 0..search.best.actions.len() {
        let plan = &search.best;
        let act = &plan.actions[place].act;
        let (count, every_us) = (act.number("count"), act.number("every_us"));
        let with_last = |left: u64| {
            let (mut plan, mut fields) = (plan.clone(), act.fields());
            fields.insert("count".to_owned(), left.into());
            let burst = &mut plan.actions[place];
            burst.at_us = burst.at_us.saturating_add(every_us.saturating_mul(count - left));
            burst.act = Entry::of(&fields);
            plan
        };
        let fewer = successors(Some(1_u64), |left| left.checked_mul(2)).take_while(|left| *left < count);
        let candidates = fewer.map(with_last).collect();
        search.try_any(candidates)?;
    }
    Ok(())
}

/// Single items, with what else is aimed at a place in a life aimed a little elsewhere: an operation's number moves when
/// a message before it is gone.
fn one_by_one_with_aims(search: &mut Search<'_>) -> Result<(), Over> {
    let all = items(&search.best, &search.seen);
    if all.len() > FEW {
        return Ok(());
    }
    for item in all.into_iter().rev() {
        let rest = without(&search.best, &search.seen, &BTreeSet::from([item]));
        let mut aimed: Vec<Plan> =
            rest.iter().flat_map(|plan| times::aimed_elsewhere(plan, &search.seen)).collect();
        if let Some(action) = search.best.actions.iter().find(|action| item == Item::Action(action.id)) {
            aimed.extend(rest.iter().filter_map(|plan| values::renumbered(plan, action.act.number("count"))));
        }
        search.try_any(aimed)?;
    }
    Ok(())
}

/// Each node with everything that names it.
fn whole_nodes(search: &mut Search<'_>) -> Result<(), Over> {
    for node in (0..search.best.nodes.len() as u16).rev().map(NodeId) {
        let plan = &search.best;
        let left_out = naming(plan, |nodes| nodes.contains(&node));
        let rest = without(plan, &search.seen, &left_out);
        search.try_any(rest.iter().map(|plan| nodes::without(plan, node)).collect())?;
    }
    Ok(())
}

/// Each link, and where that is not possible with everything that names both its ends.
fn whole_links(search: &mut Search<'_>) -> Result<(), Over> {
    for place in (0..search.best.links.len()).rev() {
        let plan = &search.best;
        let ends = [plan.links[place].a, plan.links[place].b];
        let left_out = naming(plan, |nodes| ends.iter().all(|end| nodes.contains(end)));
        let mut rest = without(plan, &search.seen, &left_out);
        rest.insert(0, plan.clone());
        for plan in &mut rest {
            plan.links.remove(place);
        }
        search.try_any(rest)?;
    }
    Ok(())
}

/// Drops what begins after `us`, and ends at `us` what would end later.
pub(super) fn until(plan: &Plan, us: u64) -> Plan {
    let end_us = us.max(1).min(plan.end_us);
    let quiesce_us = plan.quiesce_us.min(end_us);
    let mut cut = Plan { end_us, quiesce_us, ..plan.clone() };
    cut.actions.retain(|action| action.at_us <= end_us);
    cut.faults.retain(|fault| !matches!(fault.at, When::Time { us } if us > quiesce_us));
    for fault in &mut cut.faults {
        fault.until_us = fault.until_us.map(|until_us| until_us.min(quiesce_us));
    }
    cut
}
