//! What a node's tables should contain, with a journal for rolling back failed batches.
//!
//! Every change is a [`Write`]. Applying one yields its inverse, which the journal keeps until the batch is
//! durable.

use crate::invariants::prelude::*;
use groundhog_engine::streams::record::CustodyEntry;
use std::collections::VecDeque;

/// One stream in the receiver table.
#[derive(Clone, Copy)]
pub struct Receiver {
    pub introducer: Introducer,
    /// The time after which all of the stream's transactions are spent.
    pub spent: WallMs,
    /// Their latest issue time.
    pub issued: WallMs,
    /// Their highest sequence.
    pub high: u64,
}

/// One mail in custody. Ordered by expiry.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct HeldMail {
    /// The time after which no copy of the mail can be valid.
    pub spent: WallMs,
    pub record: RecordName,
    pub digest: [u8; 32],
}

/// An assignment to one entry. `None` removes it.
pub enum Write {
    /// The last sequence that was used or skipped.
    Sender(RecordName, Option<u64>),
    Receiver(RecordName, Option<Receiver>),
    Custody {
        mail: HeldMail,
        is_held: bool,
    },
}

/// The expected contents of one node's tables. Change the fields only through [`Contents::write`].
#[derive(Default)]
pub struct Contents {
    /// The last sequence that each stream has used or skipped.
    pub senders: FxHashMap<RecordName, u64>,
    pub receivers: FxHashMap<RecordName, Receiver>,
    pub custody: SortedSet<HeldMail>,
    /// The node's clock at the latest call.
    wall: WallMs,
    /// The number of receiver streams per introducer that are not spent at that time.
    pub charged: SortedMap<Introducer, u32>,
    /// Rises when `charged` or the unspent mail in `custody` changes. The invariant recomputes how full the tables
    /// should be only after this has changed.
    pub usage_version: u64,
    /// The keys of `receivers`, ordered by spent time.
    by_expiry: SortedSet<(WallMs, RecordName)>,
    /// The inverse of each write that may still fail, with the number of its transition.
    journal: VecDeque<(u64, Write)>,
}

impl Contents {
    /// Adds a record that was read at boot. This cannot be rolled back.
    pub fn restore(&mut self, record: RecordName, stored: Stored) {
        match stored {
            // After a boot, a sender resumes after its lease, so the whole lease counts as used.
            Stored::Sender { leased, .. } => {
                self.apply(Write::Sender(record, Some(leased.0)));
            }
            Stored::Receiver { window, custody, introducer, spent, issued, .. } => {
                let receiver = Receiver { introducer, spent, issued, high: window.high().0 };
                self.apply(Write::Receiver(record, Some(receiver)));
                for CustodyEntry { digest, spent, .. } in custody {
                    self.apply(Write::Custody { mail: HeldMail { spent, record, digest }, is_held: true });
                }
            }
        }
    }

    /// Applies a write of the transition, and journals its inverse.
    pub fn write(&mut self, transition: u64, write: Write) {
        let inverse = self.apply(write);
        self.journal.push_back((transition, inverse));
    }

    /// Makes the writes of all earlier transitions permanent.
    pub fn commit_before(&mut self, transition: u64) {
        let committed = self.journal.partition_point(|(number, _)| *number < transition);
        self.journal.drain(..committed);
    }

    /// Undoes the writes of this transition and of all later ones.
    pub fn roll_back_from(&mut self, transition: u64) {
        self.commit_before(transition);
        while let Some((_, inverse)) = self.journal.pop_back() {
            self.apply(inverse);
        }
    }

    /// Takes the streams that are spent at `wall` out of `charged`, and puts back those that no longer are.
    pub fn set_clock(&mut self, wall: WallMs) {
        let previous = std::mem::replace(&mut self.wall, wall);
        let passed = previous.min(wall)..previous.max(wall);
        let first_name = RecordName([0; 20]);
        for (_, record) in self.by_expiry.range((passed.start, first_name)..(passed.end, first_name)) {
            let charged = self.charged.entry(self.receivers[record].introducer).or_default();
            *charged = if wall > previous { *charged - 1 } else { *charged + 1 };
            self.usage_version += 1;
        }
        let first_passed = self.custody.iter().find(|mail| mail.spent >= passed.start);
        self.usage_version += u64::from(first_passed.is_some_and(|mail| mail.spent < passed.end));
    }

    pub fn unspent_mails(&self) -> usize {
        self.custody.len() - self.custody.iter().take_while(|mail| mail.spent < self.wall).count()
    }

    /// The receiver streams that are spent, earliest first.
    pub fn spent_streams(&self) -> impl Iterator<Item = &Receiver> {
        let spent = self.by_expiry.iter().take_while(|(spent, _)| *spent < self.wall);
        spent.map(|(_, record)| &self.receivers[record])
    }

    /// The spent streams whose records no pending write changes, earliest first.
    pub fn settled_spent_streams(&self) -> impl Iterator<Item = (RecordName, &Receiver)> {
        let is_pending = |record: &RecordName| {
            self.journal
                .iter()
                .any(|(_, write)| matches!(write, Write::Receiver(written, _) if written == record))
        };
        let spent =
            self.by_expiry.iter().take_while(|(spent, _)| *spent < self.wall).map(|(_, record)| *record);
        spent.filter(move |record| !is_pending(record)).map(|record| (record, &self.receivers[&record]))
    }

    /// Returns the write that reverses this one.
    fn apply(&mut self, write: Write) -> Write {
        match write {
            Write::Sender(record, last) => Write::Sender(record, assign(&mut self.senders, record, last)),
            Write::Receiver(record, new) => {
                let old = assign(&mut self.receivers, record, new);
                if let Some(old) = old {
                    self.by_expiry.remove(&(old.spent, record));
                }
                if let Some(new) = new {
                    self.by_expiry.insert((new.spent, record));
                }
                let [was_charged, is_charged] = [old, new]
                    .map(|stream| Some(stream.filter(|stream| stream.spent >= self.wall)?.introducer));
                if was_charged != is_charged {
                    was_charged
                        .into_iter()
                        .for_each(|introducer| *self.charged.entry(introducer).or_default() -= 1);
                    is_charged
                        .into_iter()
                        .for_each(|introducer| *self.charged.entry(introducer).or_default() += 1);
                    self.usage_version += 1;
                }
                Write::Receiver(record, old)
            }
            Write::Custody { mail, is_held } => {
                let was_held = if is_held { !self.custody.insert(mail) } else { self.custody.remove(&mail) };
                self.usage_version += 1;
                Write::Custody { mail, is_held: was_held }
            }
        }
    }
}

/// Inserts or removes an entry, and returns its previous value.
fn assign<T>(table: &mut FxHashMap<RecordName, T>, record: RecordName, value: Option<T>) -> Option<T> {
    match value {
        Some(value) => table.insert(record, value),
        None => table.remove(&record),
    }
}
