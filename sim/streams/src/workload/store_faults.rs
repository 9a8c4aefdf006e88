//! Generates the faults of the `[store]` section, each at a different node. The affected stream has traffic
//! before and after the fault, and one of its earlier frames is then replayed, to reveal lost replay state.
//!
//! Most of these faults are store acts, each aimed at the record of a burst. A record's *holder*, unlike that
//! of mail, is the node that stores it.

use super::draft::{Draft, PlannedBurst, PlannedStream};
use super::rewrites::Rewrite;
use crate::keys::STORE;
use crate::{Act, Burst, FrameName, OwnFault, RecordOf, Replay, StoreAct};
use groundhog_core::plan::generator::adjust::LONGER_CHAOS;
use groundhog_core::plan::{Death, Dice, DiskFault, DiskOperation, FaultKind, Key, Span, When};
use groundhog_core::sorted::{SharedSort, SortedMap};
use groundhog_core::units::NodeId;
use groundhog_engine::streams::key::Table;

/// The time allowed for one step, such as a burst or a restart, to finish before the next begins. The
/// generators space their steps by a few margins, so that the steps usually happen in the intended order.
const MARGIN_US: u64 = 60_000;

/// Share of acts that target a receiver record if their kind allows either table, per 1,000.
const RECEIVER_PER_MILLE: u64 = 700;

/// A lowered budget. It is smaller than any record, so a store with a marked record exceeds it.
const LOWERED_BUDGET_BYTES: u64 = 64;

/// Builds an act from its target record and a second record of the same store. Only renames and swaps use the
/// second.
type BuildAct = fn(&mut Dice, RecordOf, RecordOf) -> StoreAct;

/// How the acts of one scenario key are generated.
struct ActKind {
    /// The key that gives their number.
    key: &'static Key,
    /// The name of their random streams.
    purpose: &'static str,
    /// `None` if they rewrite a record.
    build: Option<BuildAct>,
    /// The table that they target, or `None` for either.
    table: Option<Table>,
    /// The replacement values to choose from, if they rewrite a record.
    rewrites: &'static [Rewrite],
}

impl ActKind {
    const fn new(key: &'static Key, purpose: &'static str, build: BuildAct) -> Self {
        Self { key, purpose, build: Some(build), table: None, rewrites: &[] }
    }

    /// A kind that rewrites a record's value.
    const fn rewriting(key: &'static Key, purpose: &'static str, rewrites: &'static [Rewrite]) -> Self {
        Self { key, purpose, build: None, table: None, rewrites }
    }

    const fn only_in(self, table: Table) -> Self {
        Self { table: Some(table), ..self }
    }
}

const ACT_KINDS: [ActKind; 16] = [
    ActKind::new(&STORE.records_removed, "record-removed", |_, of, _| StoreAct::RemoveRecord { of }),
    ActKind::new(&STORE.markers_removed, "marker-removed", |_, of, _| StoreAct::RemoveMarker { of }),
    ActKind::new(&STORE.records_renamed, "record-renamed", |_, of, to| StoreAct::Rename { of, to }),
    ActKind::new(&STORE.upper_case, "upper-case", |_, of, _| StoreAct::UpperCase { of }),
    ActKind::new(&STORE.records_swapped, "swapped", |_, of, with| StoreAct::Swap { of, with }),
    ActKind::new(&STORE.records_truncated, "truncated", random_truncation),
    ActKind::new(&STORE.bits_flipped, "bit-flipped", random_bit_flip),
    ActKind::new(&STORE.unreadable, "unreadable", random_unreadable_sector),
    ActKind::new(&STORE.without_charge, "without-charge", without_charge).only_in(Table::Receiver),
    ActKind::new(&STORE.shared_snapshots, "shared-snapshot", |_, _, _| StoreAct::SharedSnapshot),
    ActKind::new(&STORE.cleared_receivers, "cleared-receiver", clear).only_in(Table::Receiver),
    ActKind::new(&STORE.cleared_senders, "cleared-sender", clear).only_in(Table::Sender),
    ActKind::new(&STORE.stores_removed, "store-removed", |_, _, _| StoreAct::RemoveStore),
    ActKind::new(&STORE.budgets_lowered, "budget-lowered", lower_budget),
    ActKind::rewriting(&STORE.leases_exhausted, "lease-exhausted", &[Rewrite::ExhaustedLease])
        .only_in(Table::Sender),
    ActKind::rewriting(&STORE.records_malformed, "malformed", Rewrite::MALFORMED),
];

fn random_truncation(dice: &mut Dice, of: RecordOf, _: RecordOf) -> StoreAct {
    // A length beyond the end of the file removes only the last byte.
    let lengths_with_weights = [(0, 1), (20, 1), (200, 2), (u32::MAX, 2)];
    StoreAct::Truncate { of, to_bytes: dice.weighted(&lengths_with_weights) }
}

fn random_bit_flip(dice: &mut Dice, of: RecordOf, _: RecordOf) -> StoreAct {
    // The file's size is not known yet. The disk takes `bit` modulo that size.
    StoreAct::FlipBit { of, bit: dice.below(1 << 16) as u32 }
}

fn random_unreadable_sector(dice: &mut Dice, of: RecordOf, _: RecordOf) -> StoreAct {
    // The disk takes `sector` modulo the file's number of sectors.
    StoreAct::Unreadable { of, sector: dice.below(4) as u32 }
}

/// Rewrites a receiver record in the legacy format, which does not charge its stream to an introducer.
fn without_charge(_: &mut Dice, of: RecordOf, _: RecordOf) -> StoreAct {
    StoreAct::WithoutCharge { of }
}

fn clear(_: &mut Dice, of: RecordOf, _: RecordOf) -> StoreAct {
    StoreAct::Clear { of }
}

fn lower_budget(_: &mut Dice, _: RecordOf, _: RecordOf) -> StoreAct {
    StoreAct::LowerBudget { to_bytes: LOWERED_BUDGET_BYTES }
}

pub(crate) fn generate(draft: &mut Draft<'_>) {
    // Each fault that is placed adds one node to this list, so its growth is the number of placed faults.
    let mut targeted_nodes = Vec::new();
    for kind in &ACT_KINDS {
        add_acts(draft, kind, &mut targeted_nodes);
    }
    let has_shutdowns = super::shutdowns::generate(draft);
    // Only acts and shutdowns use the key `stopped_us`, so it has no effect if none was placed.
    if targeted_nodes.is_empty() && !has_shutdowns {
        draft.report_unused(&[STORE.stopped_us.path], "no node is stopped; set store.records_removed");
    }
    add_removed_directories(draft, &mut targeted_nodes);
    add_listing_failures(draft, &mut targeted_nodes);
}

fn add_acts(draft: &mut Draft<'_>, kind: &ActKind, targeted_nodes: &mut Vec<NodeId>) {
    let targeted_before = targeted_nodes.len();
    // A search is expensive, and one that has failed can succeed only after an act has added bursts.
    let mut exhausted_tables = Vec::new();
    for mut dice in draft.each_fault(kind.key, kind.purpose) {
        let random_table = if dice.per_mille(RECEIVER_PER_MILLE) { Table::Receiver } else { Table::Sender };
        let table = kind.table.unwrap_or(random_table);
        if exhausted_tables.contains(&table) {
            continue;
        }
        if let Some(bursts) = pick_two_bursts(draft, table, &mut dice, targeted_nodes) {
            add_act(draft, kind, table, &bursts, &mut dice);
            exhausted_tables.clear();
        } else {
            exhausted_tables.push(table);
        }
    }
    report_shortfall(draft, kind.key, kind.purpose, targeted_nodes.len() - targeted_before);
}

/// Adds one act on the records of `bursts` in `table`, and the traffic that follows the act.
fn add_act(draft: &mut Draft<'_>, kind: &ActKind, table: Table, bursts: &BurstPair, dice: &mut Dice) {
    let BurstPair { target, other } = bursts;
    let record = record_of(target, table);
    let act = kind.build.map(|build| build(dice, record, record_of(other, table)));

    // Strike soon after the bursts have created their records, and leave time for the traffic afterwards.
    let burst_length_us = u64::from(target.burst.count) * target.burst.every_us;
    let sent_us = bursts.later_start_us() + burst_length_us;
    let at_us = dice.between(sent_us + MARGIN_US, sent_us + 4 * MARGIN_US).min(draft.chaos_us * 3 / 4);
    let stopped_us = draft.roll(&STORE.stopped_us, dice);
    let max_stopped_us = draft.chaos_us / 20;
    // If the downtime has to be shortened, the user is told to lengthen the fault period.
    let stopped_us = draft.limit_and_report(&STORE.stopped_us, stopped_us, max_stopped_us, LONGER_CHAOS);
    let act = act.unwrap_or_else(|| StoreAct::Rewrite {
        of: record,
        rewrite: *dice.pick(kind.rewrites).expect("the kind has a rewrite"),
    });
    // A lowered budget stays in force for ten times the downtime.
    let until_us = act.has_duration().then(|| (at_us + 10 * stopped_us).min(draft.chaos_us));
    let fault = OwnFault::Store { node: record.holder(), act, stopped_us };
    draft.fault(When::Time { us: at_us }, until_us, fault.into());

    let resume_us = until_us.unwrap_or(at_us + stopped_us) + MARGIN_US;
    resume_and_replay(draft, target, resume_us, dice);
    resume_and_replay(draft, other, resume_us, dice);
}

/// Reports if some of the seed's faults of one kind found no suitable store. `placed` is how many found one.
fn report_shortfall(draft: &Draft<'_>, key: &Key, purpose: &str, placed: usize) {
    let remedy = "each needs its own node with two streams in use; raise nodes and load.bursts";
    let requested = draft.fault_count(key, purpose);
    draft.report_adjustment(key, requested, placed as u64, remedy);
}

/// The record of a burst's stream in one table.
fn record_of(planned: &PlannedBurst, table: Table) -> RecordOf {
    let PlannedStream { origin, destination, class } = planned.stream();
    RecordOf { origin, destination, class, table }
}

/// Two bursts of different streams whose records are in the same table of one node.
struct BurstPair {
    /// The burst whose record the fault is aimed at.
    target: PlannedBurst,
    /// Provides the second record for the acts that need two.
    other: PlannedBurst,
}

impl BurstPair {
    fn later_start_us(&self) -> u64 {
        self.target.at_us.max(self.other.at_us)
    }
}

/// Picks two bursts that use no fixed relay. Both start in the first half of the fault period, to leave time
/// for the act. The node that holds their records must not be in `targeted_nodes` yet, and is added to it.
fn pick_two_bursts(
    draft: &Draft<'_>,
    table: Table,
    dice: &mut Dice,
    targeted_nodes: &mut Vec<NodeId>,
) -> Option<BurstPair> {
    let latest_us = draft.chaos_us / 2;
    let mut bursts: Vec<PlannedBurst> =
        draft.bursts().filter(|planned| planned.burst.via.is_none() && planned.at_us < latest_us).collect();
    bursts.order_by_key(|planned| (planned.at_us, planned.stream()));
    let holder = |planned: &PlannedBurst| record_of(planned, table).holder();
    // For each holder, the earliest burst of each of its two earliest streams.
    let mut partners: SortedMap<NodeId, Vec<&PlannedBurst>> = SortedMap::new();
    for planned in &bursts {
        let earliest = partners.entry(holder(planned)).or_default();
        if earliest.len() < 2 && earliest.iter().all(|other| other.stream() != planned.stream()) {
            earliest.push(planned);
        }
    }
    for node in targeted_nodes.iter() {
        partners.remove(node);
    }
    let mut pairs = Vec::new();
    for target in &bursts {
        let mut candidates = partners.get(&holder(target)).into_iter().flatten();
        if let Some(&other) = candidates.find(|other| other.stream() != target.stream()) {
            pairs.push((target, other));
        }
    }
    let &(target, other) = dice.pick(&pairs)?;
    targeted_nodes.push(holder(target));
    Some(BurstPair { target: target.clone(), other: other.clone() })
}

/// Tests the stream of an `earlier` burst. A replay of one of its frames, up to one margin after `after_us`,
/// reveals lost replay state. A new burst, up to two margins after it, shows whether the stream still works.
fn resume_and_replay(draft: &mut Draft<'_>, earlier: &PlannedBurst, after_us: u64, dice: &mut Dice) {
    let PlannedBurst { from, burst, .. } = earlier;
    let frame = FrameName {
        origin: *from,
        destination: burst.to,
        class: burst.class,
        sequence: dice.below(u64::from(burst.count)),
        copy: 0,
    };
    let replay = Act::Replay(Replay { frame, to: burst.to, lane: None, readdressed: false });
    draft.add_action_in_fault_period(dice.between(after_us, after_us + MARGIN_US), *from, replay);
    // Repeat the burst without its cancellations and retransmissions.
    let next_burst = Burst { cancel_reserve_every: 0, cancel_admit_every: 0, copies: 1, ..burst.clone() };
    draft.add_action_in_fault_period(
        dice.between(after_us, after_us + 2 * MARGIN_US),
        *from,
        Act::Send(next_burst),
    );
}

/// Removes the directories of stores while their nodes run. The steps of each fault, in margins after the
/// removal, are:
///
/// - 0: the directory is removed, one margin after the later of two bursts has started.
/// - 1 to 3: the `target` stream resumes, on a node that is running without its directory.
/// - 6: the node crashes.
/// - 10 to 12: the `other` stream resumes, to test the node after its restart.
fn add_removed_directories(draft: &mut Draft<'_>, targeted_nodes: &mut Vec<NodeId>) {
    let targeted_before = targeted_nodes.len();
    for mut dice in draft.each_fault(&STORE.roots_removed, "root-removed") {
        let Some(bursts) = pick_two_bursts(draft, Table::Receiver, &mut dice, targeted_nodes) else {
            break;
        };
        let node = bursts.target.burst.to;
        let removal_us = bursts.later_start_us() + MARGIN_US;
        let removal = OwnFault::Store { node, act: StoreAct::RemoveStore, stopped_us: 0 };
        draft.fault(When::Time { us: removal_us }, None, removal.into());
        resume_and_replay(draft, &bursts.target, removal_us + MARGIN_US, &mut dice);
        let crash_us = (removal_us + 6 * MARGIN_US).min(draft.chaos_us - 1);
        draft.add_crash(When::Time { us: crash_us }, node, Death::Process, &mut dice);
        resume_and_replay(draft, &bursts.other, crash_us + 4 * MARGIN_US, &mut dice);
    }
    report_shortfall(draft, &STORE.roots_removed, "root-removed", targeted_nodes.len() - targeted_before);
}

/// Crashes nodes, and fails their next one to three attempts to list the store's directory. The steps of each
/// fault, in margins after its start, are:
///
/// - 0: the fault starts and the node crashes, two margins after the later of two bursts has started.
/// - 8 to 10: the `target` stream resumes. The wait gives the node time to retry opening its store.
/// - 10: the fault ends, even if it has not used all its failures.
fn add_listing_failures(draft: &mut Draft<'_>, targeted_nodes: &mut Vec<NodeId>) {
    let targeted_before = targeted_nodes.len();
    for mut dice in draft.each_fault(&STORE.unlisted, "unlisted") {
        let Some(bursts) = pick_two_bursts(draft, Table::Receiver, &mut dice, targeted_nodes) else {
            break;
        };
        let node = bursts.target.burst.to;
        let from_us = bursts.later_start_us() + 2 * MARGIN_US;
        let span = Span { from_us, until_us: (from_us + 10 * MARGIN_US).min(draft.chaos_us) };
        let count = dice.below(3) as u32 + 1;
        let fault = DiskFault::Error;
        let operations = vec![DiskOperation::List];
        draft.fault_within(span, FaultKind::Disk { node, fault, operations, skip: 0, count });
        // A store lists its directory only when it opens, so crash the node as soon as the fault is in
        // effect.
        draft.add_crash(When::Time { us: from_us + 1 }, node, Death::Process, &mut dice);
        resume_and_replay(draft, &bursts.target, from_us + 8 * MARGIN_US, &mut dice);
    }
    report_shortfall(draft, &STORE.unlisted, "unlisted", targeted_nodes.len() - targeted_before);
}
