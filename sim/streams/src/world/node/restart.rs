//! Compares the tables of a running node with those that an open restores from a copy of its store, for
//! `store/restart`.

use super::{Process, store_root};
use crate::model::stored_records::{ReferenceWindow, record_name_of};
use crate::world::prelude::*;
use groundhog_core::world::restarts::StoreCopy;
use groundhog_engine::streams::Streams;
use groundhog_engine::streams::record::Stored;

pub(super) fn compare(process: &Process, copy: &StoreCopy) -> Result<(), String> {
    let running = process.engine.streams();
    let host = copy.machine.host();
    let restarted = copy.open(Streams::open(&host, store_root(), process.config))?;
    let (Some(memory), Some(restored)) = (running.snapshot(), restarted.snapshot()) else { return Ok(()) };
    if restored.unrestorable > memory.unrestorable {
        return Err(format!("find {} bad records instead of {}", restored.unrestorable, memory.unrestorable));
    }
    let name = |stream: &Stored| record_name_of(stream.table(), stream.key());
    // A full disk lets the node delete what was spent by any reading of its clock.
    let is_needed = |stream: &&Stored| !is_spent(stream, copy.highest_wall);
    let mut restored_streams =
        SortedMap::from_iter(restored.streams.iter().map(|stream| ((stream.table(), *stream.key()), stream)));
    let mut has_same_live_streams = true;
    for stream in &memory.streams {
        let other = restored_streams.remove(&(stream.table(), *stream.key()));
        let live = |stream: &&Stored| !is_spent(stream, copy.wall);
        has_same_live_streams &= other.filter(live).is_some() == live(&stream) && !copy.may_be_ahead;
        if is_needed(&stream) {
            let result = other.map_or(Err("lose"), |other| compare_stream(stream, other, copy));
            result.map_err(|difference| format!("{difference} the stream in record {}", name(stream)))?;
        }
    }
    if let Some(stream) = restored_streams.values().next().filter(|_| copy.is_settled) {
        return Err(format!("restore the removed or undone stream in record {}", name(stream)));
    }
    let spent = memory.streams.iter().filter(|stream| !is_needed(stream));
    let spent_streams = SortedSet::from_iter(spent.map(|stream| (stream.table(), *stream.key())));
    for table in [Table::Sender, Table::Receiver] {
        let is_counted = |stream: &&Stored| stream.table() == table && is_needed(stream);
        let limit = memory
            .streams
            .iter()
            .filter(is_counted)
            .count()
            .max(process.plan.config.stream_capacity as usize);
        let needed = restored.streams.iter().filter(is_counted).map(|stream| (table, *stream.key()));
        let restored_count = count_against_limit(needed, &spent_streams, copy.may_be_ahead);
        if restored_count > limit && !copy.may_have_lost_removals {
            return Err(format!("restore {restored_count} {} streams; the limit is {limit}", table.id()));
        }
    }
    // The charges decide whether a new stream is refused, and which slot a new connection gets.
    has_same_live_streams &= restored_streams.values().all(|stream| is_spent(stream, copy.wall));
    if has_same_live_streams && running.unspent_charges(copy.wall) != restarted.unspent_charges(copy.wall) {
        return Err("restore the same streams, but leave other room for new ones".to_owned());
    }
    Ok(())
}

/// A failed batch may have left a later version of a stream that the node holds as spent, and so have revived it.
fn count_against_limit<K: Ord>(
    restored: impl Iterator<Item = K>,
    spent: &SortedSet<K>,
    has_failed_batch: bool,
) -> usize {
    restored.filter(|stream| !(has_failed_batch && spent.contains(stream))).count()
}

fn is_spent(stream: &Stored, now: WallMs) -> bool {
    matches!(stream, Stored::Receiver { spent, .. } if *spent < now)
}

/// The error is a phrase that takes the stream as its object.
fn compare_stream(memory: &Stored, restored: &Stored, copy: &StoreCopy) -> Result<(), &'static str> {
    match (memory, restored) {
        (Stored::Sender { leased, .. }, Stored::Sender { leased: restored, .. }) if restored < leased => {
            return Err("reuse sequences of");
        }
        (
            Stored::Receiver { window, spent, .. },
            Stored::Receiver { window: restored_window, spent: restored_spent, .. },
        ) => {
            let restored_window = ReferenceWindow::read(restored_window);
            let is_admitted = |(sequence, word)| restored_window.classify(sequence, word).dispatches();
            if ReferenceWindow::read(window).taken().any(is_admitted) {
                return Err("accept a replay in");
            }
            if restored_spent < spent {
                return Err("retire too early");
            }
        }
        _ => {}
    }
    // Spent mail leaves a record only when that is next written.
    let without_spent_mail = |stream: &Stored| {
        let mut stream = stream.clone();
        if let Stored::Receiver { custody, .. } = &mut stream {
            custody.retain(|entry| entry.spent >= copy.highest_wall);
        }
        stream
    };
    if !copy.may_be_ahead && without_spent_mail(memory) != without_spent_mail(restored) {
        return Err("restore another window, lease, custody or introducer of");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_spent_stream_behind_a_failed_batch_may_exceed_the_limit() {
        let spent = SortedSet::from_iter(["spent"]);
        let count = |restored: [&'static str; 2], has_failed_batch| {
            count_against_limit(restored.into_iter(), &spent, has_failed_batch)
        };
        assert_eq!(count(["live", "spent"], true), 1);
        assert_eq!(count(["live", "spent"], false), 2);
        // A broken node has kept the record of a stream that it no longer holds.
        assert_eq!(count(["live", "leftover"], true), 2);
    }
}
