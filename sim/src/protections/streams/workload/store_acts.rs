//! Operator actions and external damage to a store. They identify a record by stream and table, and are
//! durable at once.
//!
//! Each generated act targets a different node, and a stream that is used before and after it and then
//! replayed.

use super::draft::prelude::*;
use super::rewrites::Rewrite;
use crate::plan::{DiskFault, DiskOperation, Span};
use crate::words::count;
use groundhog_engine::streams::key::Table;
use serde::{Deserialize, Serialize};
use std::fmt;

/// Identifies a record by its stream and table.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RecordOf {
    /// The node that signs the stream's transactions.
    pub origin: NodeId,
    /// The node that admits them.
    pub destination: NodeId,
    /// Its class.
    pub class: Class,
    /// Selects the sender's lease or the receiver's window.
    pub table: Table,
}

impl RecordOf {
    /// The node whose store holds it.
    pub const fn holder(&self) -> NodeId {
        match self.table {
            Table::Sender => self.origin,
            Table::Receiver => self.destination,
        }
    }
}

/// An operator action on a store, or damage to it. It does nothing if its record does not exist, or if it
/// would remove or rename a record that has no marker yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum StoreAct {
    /// The record's file is removed, and its marker stays.
    RemoveRecord {
        /// The affected record.
        of: RecordOf,
    },
    /// The presence marker is removed, and the record stays.
    RemoveMarker {
        /// The affected record.
        of: RecordOf,
    },
    /// The record's file is renamed over another record of the same store, whose content is lost.
    Rename {
        /// The affected record.
        of: RecordOf,
        /// The record that is overwritten.
        to: RecordOf,
    },
    /// The record's file name is changed to upper case.
    UpperCase {
        /// The affected record.
        of: RecordOf,
    },
    /// Two records of one store swap their file names.
    Swap {
        /// The first record.
        of: RecordOf,
        /// The second record.
        with: RecordOf,
    },
    /// The record's file is truncated.
    Truncate {
        /// The affected record.
        of: RecordOf,
        /// The new length in bytes. A file that is not longer than this loses its last byte.
        to_bytes: u32,
    },
    /// One bit of the record's file is flipped in place.
    FlipBit {
        /// The affected record.
        of: RecordOf,
        /// Which bit, modulo the file's number of bits.
        bit: u32,
    },
    /// One sector of the record's file can no longer be read, until every fault ends.
    Unreadable {
        /// The affected record.
        of: RecordOf,
        /// Which sector, modulo the file's number of sectors.
        sector: u32,
    },
    /// The store's directory is removed with everything in it.
    RemoveStore,
    /// While the fault lasts, the store is opened with this budget. An incarnation that booted with it is
    /// restarted when the fault ends.
    LowerBudget {
        /// The budget in bytes.
        to_bytes: u64,
    },
    /// An operator clears one stream: marker and record are removed, in this order.
    Clear {
        /// The affected record.
        of: RecordOf,
    },
    /// The receiver's record is rewritten in the legacy format, which does not charge the stream to an
    /// introducer.
    WithoutCharge {
        /// The affected record.
        of: RecordOf,
    },
    /// A snapshot of all streams, as an older build wrote it, is added to the store.
    SharedSnapshot,
}

/// Formats the record as in `sender record of n1->n3/control`.
impl fmt::Display for RecordOf {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { origin, destination, class, table } = self;
        write!(formatter, "{} record of n{}->n{}/{class}", table.id(), origin.0, destination.0)
    }
}

impl StoreAct {
    /// Returns the id under which the act is counted, and a description of it.
    pub(crate) fn words(&self, node: NodeId) -> (&'static str, String) {
        let at = self.records().first().map_or_else(String::new, |of| format!("the {of} at {node}"));
        match self {
            Self::RemoveRecord { .. } => ("record-removed", at + " is removed, and its marker stays,"),
            Self::RemoveMarker { .. } => ("marker-removed", format!("the marker of {at} is removed")),
            Self::Rename { to, .. } => ("record-renamed", format!("{at} takes the file name of the {to}")),
            Self::UpperCase { .. } => ("record-in-upper-case", at + " gets its file name in upper case"),
            Self::Swap { with, .. } => {
                ("records-swapped", format!("{at} swaps its file name with the {with}"))
            }
            Self::Truncate { to_bytes, .. } => {
                ("record-truncated", format!("{at} is truncated to {to_bytes} bytes"))
            }
            Self::FlipBit { bit, .. } => ("record-bit-flipped", format!("bit {bit} of {at} is flipped")),
            Self::Unreadable { sector, .. } => {
                ("record-unreadable", format!("sector {sector} of {at} goes bad"))
            }
            Self::RemoveStore => ("store-removed", format!("the whole store of {node} is removed")),
            Self::LowerBudget { to_bytes } => {
                let to = count(*to_bytes);
                ("budget-lowered", format!("the budget of the store of {node} is lowered to {to} bytes"))
            }
            Self::Clear { .. } => ("stream-cleared", format!("an operator clears {at}")),
            Self::WithoutCharge { .. } => (
                "record-without-charge",
                format!("{at} is replaced by a legacy record without a slot charge"),
            ),
            Self::SharedSnapshot => {
                let from = "gets a snapshot of all streams from an older build";
                ("shared-snapshot", format!("the store of {node} {from}"))
            }
        }
    }

    /// The records that it names.
    pub fn records(&self) -> Vec<RecordOf> {
        match *self {
            Self::RemoveRecord { of }
            | Self::RemoveMarker { of }
            | Self::UpperCase { of }
            | Self::Truncate { of, .. }
            | Self::FlipBit { of, .. }
            | Self::Unreadable { of, .. }
            | Self::Clear { of }
            | Self::WithoutCharge { of } => vec![of],
            Self::Rename { of, to: other } | Self::Swap { of, with: other } => vec![of, other],
            Self::RemoveStore | Self::LowerBudget { .. } | Self::SharedSnapshot => Vec::new(),
        }
    }

    /// Whether it erases replay state, so that the affected streams start afresh.
    pub const fn forgets(&self) -> bool {
        matches!(self, Self::Clear { .. } | Self::RemoveStore)
    }
}

section! {
    /// Operator actions and damage to stored records. Each affects a different node.
    STORE Store store {
        /// Records that are removed while their markers stay.
        records_removed = 0, COUNT => "records-removed" x 2;
        /// Markers that are removed while their records stay.
        markers_removed = 0, COUNT => "markers-removed" x 2;
        /// Records that take the file name of another.
        records_renamed = 0, COUNT => "records-renamed" x 2;
        /// Records whose file names are changed to upper case.
        upper_case = 0, COUNT => "upper-case" x 2;
        /// Pairs of records that swap their file names.
        records_swapped = 0, COUNT => "records-swapped" x 2;
        /// Records that are truncated.
        records_truncated = 0, COUNT => "records-truncated" x 2;
        /// Records with a flipped bit.
        bits_flipped = 0, COUNT => "bits-flipped" x 2;
        /// Records with a sector that cannot be read.
        unreadable = 0, COUNT => "unreadable-records" x 2;
        /// Stores whose directory cannot be listed when they are next opened.
        unlisted = 0, COUNT => "unlisted-stores" x 2 "Stores whose directory cannot be listed.";
        /// Stores that are removed while their node runs, some time before it restarts.
        roots_removed = 0, COUNT => "roots-removed" x 2 "Stores that are removed while their node runs.";
        /// Stores that are opened with a budget smaller than what they hold.
        budgets_lowered = 0, COUNT => "budgets-lowered" x 2;
        /// Stores that are removed while their node is stopped.
        stores_removed = 0, COUNT => "stores-removed" x 2;
        /// Receivers' records that an operator clears.
        cleared_receivers = 0, COUNT => "cleared-receivers" x 2;
        /// Senders' records that an operator clears.
        cleared_senders = 0, COUNT => "cleared-senders" x 2;
        /// Receiver records in a legacy format without a slot charge.
        without_charge = 0, COUNT => "records-without-charge" x 2;
        /// Snapshots of all streams, written by an older build.
        shared_snapshots = 0, COUNT => "shared-snapshots" x 2;
        /// Records that are rewritten with a valid checksum and an invalid value, if the store's budget has room for it.
        records_malformed = 0, COUNT => "records-malformed" x 2 "Records with a valid checksum and an invalid value.";
        /// Sender records whose lease is moved to the last sequence number.
        leases_exhausted = 0, COUNT => "leases-exhausted" x 2;
        /// Downtime of a node while its store is modified, in microseconds.
        stopped_us = 20_000, 1..=3_600_000_000;
    }
}

/// The minimum time from an act until its stream is used again, in microseconds.
const MARGIN_US: u64 = 60_000;

/// Builds an act from its target record and another record of the same store.
type BuildAct = fn(&mut Dice, RecordOf, RecordOf) -> StoreAct;

/// Each kind of act: its key, the purpose of its random stream, the table that it targets (`None` for
/// either), and its constructor.
const ACT_KINDS: [(&Key, &str, Option<Table>, BuildAct); 14] = [
    (&STORE.records_removed, "record-removed", None, |_, of, _| StoreAct::RemoveRecord { of }),
    (&STORE.markers_removed, "marker-removed", None, |_, of, _| StoreAct::RemoveMarker { of }),
    (&STORE.records_renamed, "record-renamed", None, |_, of, to| StoreAct::Rename { of, to }),
    (&STORE.upper_case, "upper-case", None, |_, of, _| StoreAct::UpperCase { of }),
    (&STORE.records_swapped, "swapped", None, |_, of, with| StoreAct::Swap { of, with }),
    (&STORE.records_truncated, "truncated", None, |dice, of, _| StoreAct::Truncate {
        of,
        to_bytes: dice.weighted(&[(0, 1), (20, 1), (200, 2), (u32::MAX, 2)]),
    }),
    (&STORE.bits_flipped, "bit-flipped", None, |dice, of, _| StoreAct::FlipBit {
        of,
        bit: dice.below(1 << 16) as u32,
    }),
    (&STORE.unreadable, "unreadable", None, |dice, of, _| StoreAct::Unreadable {
        of,
        sector: dice.below(4) as u32,
    }),
    (&STORE.without_charge, "without-charge", Some(Table::Receiver), |_, of, _| StoreAct::WithoutCharge {
        of,
    }),
    (&STORE.shared_snapshots, "shared-snapshot", None, |_, _, _| StoreAct::SharedSnapshot),
    (&STORE.cleared_receivers, "cleared-receiver", Some(Table::Receiver), |_, of, _| StoreAct::Clear { of }),
    (&STORE.cleared_senders, "cleared-sender", Some(Table::Sender), |_, of, _| StoreAct::Clear { of }),
    (&STORE.stores_removed, "store-removed", None, |_, _, _| StoreAct::RemoveStore),
    (&STORE.budgets_lowered, "budget-lowered", None, |_, _, _| StoreAct::LowerBudget { to_bytes: 64 }),
];

/// Like [`ACT_KINDS`], for acts that rewrite a record's value. Each lists the rewrites that it chooses from.
const REWRITES: [(&Key, &str, Option<Table>, &[Rewrite]); 2] = [
    (&STORE.leases_exhausted, "lease-exhausted", Some(Table::Sender), &[Rewrite::ExhaustedLease]),
    (&STORE.records_malformed, "malformed", None, Rewrite::MALFORMED),
];

pub(crate) fn draw(draft: &mut Draft<'_>) {
    let mut targeted = Vec::new();
    for (key, purpose, table, build_act) in ACT_KINDS {
        draw_acts(draft, (key, purpose, table, build_act), &[], &mut targeted);
    }
    for (key, purpose, table, rewrites) in REWRITES {
        draw_acts(
            draft,
            (key, purpose, table, |_, of, _| StoreAct::WithoutCharge { of }),
            rewrites,
            &mut targeted,
        );
    }
    if targeted.is_empty() {
        draft.unused(&[STORE.stopped_us.path], "no node is stopped; set store.records_removed");
    }
    draw_directory_faults(draft, &mut targeted);
}

/// Generates the acts of one kind.
fn draw_acts(
    draft: &mut Draft<'_>,
    (key, purpose, table, build_act): (&Key, &'static str, Option<Table>, BuildAct),
    rewrites: &[Rewrite],
    targeted: &mut Vec<NodeId>,
) {
    let targeted_before = targeted.len();
    for mut dice in draft.each_fault(key, purpose) {
        let either = if dice.per_mille(700) { Table::Receiver } else { Table::Sender };
        let table = table.unwrap_or(either);
        let Some((used, other)) = pick_streams(draft, table, &mut dice, targeted) else { continue };
        let of = record(used.route(), table);
        let act = build_act(&mut dice, of, record(other.route(), table));
        let sent_us = used.at_us.max(other.at_us) + u64::from(used.burst.count) * used.burst.every_us;
        let at_us = dice.between(sent_us + MARGIN_US, sent_us + 4 * MARGIN_US).min(draft.chaos_us * 3 / 4);
        let stopped_us = draft.roll(&STORE.stopped_us, &mut dice);
        let stopped_us = draft.at_most(&STORE.stopped_us, stopped_us, draft.chaos_us / 20, LONGER_CHAOS);
        let lasts = matches!(act, StoreAct::LowerBudget { .. });
        let until_us = lasts.then(|| (at_us + 10 * stopped_us).min(draft.chaos_us));
        let kind = OwnFault::Store { node: of.holder(), act, stopped_us };
        let kind = match dice.pick(rewrites) {
            Some(rewrite) => rewrite.attach_to(&kind),
            None => kind.into(),
        };
        draft.fault(When::Time { us: at_us }, until_us, kind);
        let after_us = until_us.unwrap_or(at_us + stopped_us) + MARGIN_US;
        resume_and_replay(draft, &used, after_us, &mut dice);
        resume_and_replay(draft, &other, after_us, &mut dice);
    }
    report_shortfall(draft, key, purpose, targeted.len() - targeted_before);
}

/// Reports if some of the seed's faults of one kind found no suitable store.
fn report_shortfall(draft: &Draft<'_>, key: &Key, purpose: &str, placed: usize) {
    let remedy = "each needs its own node with two streams in use; raise nodes and load.bursts";
    draft.adjusted(key, draft.faults_of(key, purpose), placed as u64, remedy);
}

fn record((origin, destination, class): (NodeId, NodeId, Class), table: Table) -> RecordOf {
    RecordOf { origin, destination, class, table }
}

/// Picks two direct bursts of different streams whose records are in the same table of one node. Both start
/// in the first half of the fault period, to leave time for the act. The node must not be in `targeted` yet,
/// and is added to it.
fn pick_streams(
    draft: &Draft<'_>,
    table: Table,
    dice: &mut Dice,
    targeted: &mut Vec<NodeId>,
) -> Option<(Sent, Sent)> {
    let latest_us = draft.chaos_us / 2;
    let mut used: Vec<Sent> =
        draft.sent().filter(|sent| sent.burst.via.is_none() && sent.at_us < latest_us).collect();
    used.sort_by_key(|used| (used.at_us, used.route()));
    let holder = |used: &Sent| record(used.route(), table).holder();
    let free = used.iter().filter(|used| !targeted.contains(&holder(used))).filter_map(|one| {
        let other = |other: &&Sent| holder(other) == holder(one) && other.route() != one.route();
        Some((one, used.iter().find(other)?))
    });
    let picked = dice.pick(&free.collect::<Vec<_>>()).map(|(one, other)| ((*one).clone(), (*other).clone()));
    targeted.extend(picked.iter().map(|(one, _)| holder(one)));
    picked
}

/// Continues a stream after `after_us`, and replays one of its earlier frames.
fn resume_and_replay(draft: &mut Draft<'_>, used: &Sent, after_us: u64, dice: &mut Dice) {
    let Sent { from, burst, .. } = used;
    let frame = FrameName {
        origin: *from,
        destination: burst.to,
        class: burst.class,
        sequence: dice.below(u64::from(burst.count)),
        copy: 0,
    };
    let replay = Act::Replay(Replay::of(frame, burst.to, None));
    draft.act_in_chaos(dice.between(after_us, after_us + MARGIN_US), *from, replay);
    let more = Burst { cancel_reserve_every: 0, cancel_admit_every: 0, copies: 1, ..burst.clone() };
    draft.act_in_chaos(dice.between(after_us, after_us + 2 * MARGIN_US), *from, Act::Send(more));
}

/// Generates faults of a whole store: its directory is removed while the node runs, or cannot be listed when
/// the node restarts.
fn draw_directory_faults(draft: &mut Draft<'_>, targeted: &mut Vec<NodeId>) {
    let targeted_before = targeted.len();
    for mut dice in draft.each_fault(&STORE.roots_removed, "root-removed") {
        let Some((used, other)) = pick_streams(draft, Table::Receiver, &mut dice, targeted) else { break };
        let node = used.burst.to;
        let at_us = used.at_us.max(other.at_us) + MARGIN_US;
        let kind = OwnFault::Store { node, act: StoreAct::RemoveStore, stopped_us: 0 };
        draft.fault(When::Time { us: at_us }, None, kind.into());
        resume_and_replay(draft, &used, at_us + MARGIN_US, &mut dice);
        let us = (at_us + 6 * MARGIN_US).min(draft.chaos_us - 1);
        draft.add_crash(When::Time { us }, node, Death::Process, &mut dice);
        resume_and_replay(draft, &other, us + 4 * MARGIN_US, &mut dice);
    }
    report_shortfall(draft, &STORE.roots_removed, "root-removed", targeted.len() - targeted_before);
    let targeted_before = targeted.len();
    for mut dice in draft.each_fault(&STORE.unlisted, "unlisted") {
        let Some((used, other)) = pick_streams(draft, Table::Receiver, &mut dice, targeted) else { break };
        let node = used.burst.to;
        let from_us = used.at_us.max(other.at_us) + 2 * MARGIN_US;
        let span = Span { from_us, until_us: (from_us + 10 * MARGIN_US).min(draft.chaos_us) };
        let count = dice.below(3) as u32 + 1;
        let fault = DiskFault::Error;
        let operations = vec![DiskOperation::List];
        draft.fault_within(span, FaultKind::Disk { node, fault, operations, skip: 0, count });
        draft.add_crash(When::Time { us: from_us + 1 }, node, Death::Process, &mut dice);
        resume_and_replay(draft, &used, from_us + 8 * MARGIN_US, &mut dice);
    }
    report_shortfall(draft, &STORE.unlisted, "unlisted", targeted.len() - targeted_before);
}
