//! `streams/bad-records`: a record that does not restore fails its own stream closed, and no other; it is kept, and the
//! store is read once.
//!
//! Which records cannot restore is read off the disk when a node boots, before its new life touches it: torn or unreadable,
//! no record of a stream, filed under another's name, or gone while their markers stay. Only a plan that lays hands on
//! stores is looked at in this way. A directory that is gone while its node runs is never made anew.

use super::available::UNAVAILABLE;
use super::fair_claim::sum_of_shares;
use super::licences::is_of_open;
use super::prelude::*;
use crate::plan::Death;
use crate::protections::streams::Route;

/// What is known of a node.
#[derive(Default)]
pub struct Node {
    /// Records that could not restore when the node booted, and why.
    bad: BTreeMap<RecordName, &'static str>,
    /// Records that an act touched since.
    touched: BTreeSet<RecordName>,
    /// Records with a sector that will be readable again when every fault has ended.
    will_be_mended: BTreeSet<RecordName>,
    /// Bad records that became readable while the node was opening its store, before or after it read them.
    mended_while_opening: BTreeSet<RecordName>,
    /// What arrived for the store since its directory was removed from under the node; `None` while it is there.
    rootless: Option<FxHashSet<TransactionNumber>>,
    /// Arrivals from before such a removal that have no answer yet. They may have been durable in time.
    unanswered: FxHashMap<TransactionNumber, u32>,
    /// Bad records that were still there when the power failed. The disk may lose an unflushed marker or directory.
    kept_until_power_failure: BTreeSet<RecordName>,
}

/// See the module.
pub type BadRecords = PerNode<Node>;

/// The records of a node that cannot restore, and why.
fn bad_now(node: NodeId, now: &Now<'_>) -> BTreeMap<RecordName, &'static str> {
    let wrong = |(name, _)| {
        let image = now.view.visible_image(node, name);
        let why = match (&image, read_record(&image)) {
            (RecordImage::Absent | RecordImage::Torn, _) => "incomplete or unreadable",
            (_, None) => "not a valid record",
            (_, Some(_)) if is_in_place(name, &image) => return None,
            _ => "the record of another stream",
        };
        Some((name, why))
    };
    let missing = now.view.visible_orphan_markers(node).into_iter().map(|name| (name, "missing"));
    now.view.visible_records(node).into_iter().filter_map(wrong).chain(missing).collect()
}

/// Whether bad records, which are charged to no slot, may leave the table too small for all shares. This reads the whole store.
pub(super) fn may_crowd_out_shares(node: NodeId, now: &Now<'_>) -> bool {
    let bad = bad_now(node, now).len() as u64;
    u64::from(now.plan.config.stream_capacity) < sum_of_shares(&now.limits) + bad
}

impl Node {
    fn arrived(&mut self, transaction: TransactionNumber) {
        match &mut self.rootless {
            None => *self.unanswered.entry(transaction).or_default() += 1,
            Some(_) if self.unanswered.contains_key(&transaction) => {}
            Some(since) => _ = since.insert(transaction),
        }
    }

    fn answered(&mut self, transaction: TransactionNumber) {
        if let Some(count @ 2..) = self.unanswered.remove(&transaction) {
            self.unanswered.insert(transaction, count - 1);
        }
    }
}

impl BadRecords {
    fn booted(&mut self, node: NodeId, now: &Now<'_>, found: &mut Found) {
        let bad = if now.acts.is_empty() { BTreeMap::new() } else { bad_now(node, now) };
        let state = self.at(node);
        state.rootless = None;
        state.unanswered.clear();
        state.mended_while_opening.clear();

        if now.boots_from_backup {
            state.touched.extend(state.bad.keys());
        }
        let touched = std::mem::take(&mut state.touched);
        let kept = std::mem::take(&mut state.kept_until_power_failure);
        for (name, why) in std::mem::replace(&mut state.bad, bad) {
            let is_tolerated = touched.contains(&name) || state.will_be_mended.contains(&name);
            if found.checked_if(!is_tolerated) && !state.bad.contains_key(&name) && !kept.contains(&name) {
                let saw = "at its last start and no longer is, though no operator changed it";
                found.broken(node, format!("record {name} of {node} was {why} {saw}"));
            }
        }
    }

    fn quiesced(&mut self, now: &Now<'_>) {
        for node in now.plan.nodes.iter().map(|node| node.id).filter(|node| !now.ready.contains(node)) {
            let state = self.at(node);
            let mended = state.will_be_mended.iter().filter(|name| state.bad.contains_key(name));
            state.mended_while_opening = mended.copied().collect();
        }
    }

    fn act(&mut self, touch: &Touch, now: &Now<'_>) {
        let state = self.at(touch.node);
        let names = touch.records.iter().map(|(name, ..)| *name);
        match touch.act {
            StoreAct::Unreadable { .. } => state.will_be_mended.extend(names),
            _ => state.touched.extend(names),
        }
        if touch.is_of_all() {
            state.touched.extend(state.bad.keys());
            // A node that is still opening makes its directory, or will find that it is gone.
            state.rootless =
                (touch.while_it_runs && now.ready.contains(&touch.node)).then(FxHashSet::default);
        }
    }

    /// What is wrong with a call about a stream, by its record: with why it was refused, or that it was judged.
    fn told(
        &mut self,
        node: NodeId,
        record: RecordName,
        refusal: Option<&str>,
        stream: &StreamKey,
        now: &Now<'_>,
    ) -> Option<String> {
        let saw = match (self.at(node).bad.get(&record), refusal) {
            (Some(why), None) => format!("served a stream although its record is {why}"),
            (None, Some(UNAVAILABLE)) => "refused a stream as unavailable, but its record is intact".into(),
            _ => return None,
        };
        Some(format!("{node} {saw}: {}", now.names.stream(stream)))
    }
}

/// The stream of a message, where its plan names that: a request that looks for its end is of another.
fn stream_of(message: MessageId, now: &Now<'_>) -> Option<StreamKey> {
    let (origin, burst) = now.burst(message).filter(|(_, burst)| burst.route != Route::Search)?;
    now.names.key(&now.plan, (origin, burst.to, burst.class))
}

impl Monitor for BadRecords {
    reads!(World { Booted Died FaultBegan DiskAnswered Quiesced } Seen { Arrived Answered ReserveAnswered });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        match event {
            Event::World(World::Booted { node, .. }) => self.booted(*node, now, found),
            Event::World(World::Died { node, death: Death::Power, .. }) if !self.at(*node).bad.is_empty() => {
                self.at(*node).kept_until_power_failure = bad_now(*node, now).into_keys().collect();
            }
            Event::World(World::Quiesced) => self.quiesced(now),
            Event::World(World::FaultBegan { fault }) => {
                if let Some(touch) = now.acts.get(fault) {
                    self.act(touch, now);
                }
            }
            Event::World(World::DiskAnswered { node, operation, .. })
                if is_of_open(operation) && now.ready.contains(node) =>
            {
                found.broken(*node, format!("{node} read its store again after it had opened it"));
            }
            // A connection's window needs no store.
            Event::Seen(Seen::Arrived { node, .. }) if now.link.is_none() && !now.acts.is_empty() => {
                self.at(*node).arrived(now.transaction());
            }
            Event::Seen(Seen::Answered { node, transaction, record, answer, .. }) => {
                self.at(*node).answered(now.transaction());
                let rootless = self.at(*node).rootless.as_ref();
                // Mail that is already in custody is dispatched again without a write.
                if answer.admits() && rootless.is_some_and(|since| since.contains(&now.transaction())) {
                    let name = now.names.transaction(transaction);
                    let saw = format!("{node} accepted {name}, but the directory of its store is gone");
                    return found.broken(*node, saw);
                }
                let refusal = match answer {
                    Answer::Verdict(_) => None,
                    Answer::Refused(reason) => Some(*reason),
                    Answer::FailedBatch | Answer::Unscheduled => return,
                };
                if found.checked_if(!self.at(*node).mended_while_opening.contains(record)) {
                    found.broken(*node, self.told(*node, *record, refusal, &transaction.stream, now));
                }
            }
            Event::Seen(Seen::ReserveAnswered { message, node, refusal, .. })
                if !now.acts.is_empty() || *refusal == Some(UNAVAILABLE) =>
            {
                let Some(stream) = stream_of(*message, now) else { return found.skipped() };
                let record = record_name_of(Table::Sender, &stream);
                if found.checked_if(!self.at(*node).mended_while_opening.contains(&record)) {
                    found.broken(*node, self.told(*node, record, *refusal, &stream, now));
                }
            }
            _ => {}
        }
    }
}

#[cfg(test)]
#[path = "bad_records_tests.rs"]
mod tests;
