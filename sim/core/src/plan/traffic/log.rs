//! Recorded traffic as the load of a scenario: `traffic.log`.
//!
//! The command reads a file into a [`Log`], and sets the keys for the rate, the senders and the lengths to match
//! it. Faults and scripts are then placed as for any other traffic.

use super::TRAFFIC;
use super::flows::multiplied;
use super::logged_flow::LoggedFlow;
use crate::plan::{Dice, Notation, Scenario};
use crate::sorted::{SharedSort, SortedMap};
use groundhog_engine::streams::key::Class;

const ONE: u64 = Notation::ONE.unsigned_abs();

/// A message that `traffic.scale` adds comes before the next row, and at most this long after its original.
const MAX_COPY_DELAY_US: u64 = 1_000_000;

/// The most senders that a log may have, with its scale.
pub const MAX_SENDERS: u64 = 1_000_000;

/// The number of nodes that sign for the senders of a log, if those are too many for a node each.
const SHARED_NODES: u64 = 1_000;

/// The key of the adjustment that a plan has if its senders share nodes.
pub const SENDING_NODES: &str = "sending nodes of traffic.log";

/// The number of nodes that send for this many senders.
pub fn sender_nodes(senders: u64) -> u64 {
    if senders > TRAFFIC.senders.range.end().unsigned_abs() { SHARED_NODES } else { senders }
}

/// How exactly a log gives the times of its messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Resolution {
    #[default]
    Exact,
    WholeSeconds,
    /// Each row counts the messages until the next.
    Counts,
}

/// One or more messages of a sender.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Row {
    /// From the start of the log.
    pub at_us: u64,
    /// Each message comes at a random time within this long after `at_us`.
    pub spread_us: u64,
    pub count: u32,
    /// The low bits of [`Self::sender_number`].
    pub sender: u16,
    sender_high: u16,
    pub bytes: Option<u32>,
    pub class: Option<Class>,
}

impl Row {
    /// Identifies the sender within its log.
    pub fn sender_number(&self) -> u32 {
        u32::from(self.sender_high) << u16::BITS | u32::from(self.sender)
    }

    pub const fn set_sender_number(&mut self, number: u32) {
        self.sender = number as u16;
        self.sender_high = (number >> u16::BITS) as u16;
    }
}

/// The arrivals of a log. Its senders are only numbers.
#[derive(Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Log {
    /// In order of time.
    pub rows: Vec<Row>,
    pub resolution: Resolution,
    /// A whole number of seconds, within which every message comes.
    pub length_us: u64,
    pub messages: u64,
    /// `None` if it names no senders. Those of `traffic.senders` then share the messages at random.
    pub senders: Option<u64>,
}

struct FlowMessage {
    at_us: u64,
    bytes: Option<u32>,
    account: u16,
}

/// By the index of their node, and their class.
type MessagesByFlow = SortedMap<(u64, Option<Class>), Vec<FlowMessage>>;

/// `amount` times the scenario's `traffic.scale`, rounded up.
pub fn scaled(scenario: &Scenario, amount: u64) -> u64 {
    multiplied(amount, scale_of(scenario))
}

/// In millionths.
fn scale_of(scenario: &Scenario) -> u64 {
    scenario.distribution(&TRAFFIC.scale).bounds().1.unsigned_abs()
}

impl Log {
    /// The flows of one seed, each with the index of its node and its class, in that order. `default_bytes`
    /// returns the size for a flow's rows without one.
    pub(super) fn flows(
        &self,
        scenario: &Scenario,
        seed: u64,
        senders: u64,
        mut default_bytes: impl FnMut() -> u32,
    ) -> Vec<(u64, Option<Class>, LoggedFlow)> {
        let scale = scale_of(scenario);
        let mut by_flow = MessagesByFlow::new();
        for copy in 0..scale.div_ceil(ONE) {
            let share = (scale - copy * ONE).min(ONE);
            // An exact log is the same load in every seed.
            let seed = if self.resolution == Resolution::Exact { 0 } else { seed };
            self.add_copy(copy, share, senders, Dice::new(seed, "log times", copy), &mut by_flow);
        }
        let mut flows = Vec::new();
        for (id, ((node, class), mut messages)) in (0..).zip(by_flow) {
            messages.order_by_key(|message| message.at_us);
            let mut bytes = Vec::new();
            if messages.iter().any(|message| message.bytes.is_some()) {
                let default = default_bytes();
                bytes.extend(messages.iter().map(|message| message.bytes.unwrap_or(default)));
            }
            let mut accounts = Vec::new();
            if messages.iter().any(|message| message.account > 0) {
                accounts.extend(messages.iter().map(|message| message.account));
            }
            let times_us = messages.iter().map(|message| message.at_us).collect();
            flows.push((
                node,
                class,
                LoggedFlow { id, period_us: self.length_us, times_us, bytes, accounts },
            ));
        }
        flows
    }

    /// The rows of an even `share` of the messages, in millionths, each with the number that it keeps.
    fn thinned(&self, share: u64) -> impl Iterator<Item = (usize, &Row, u64)> {
        let mut seen = 0;
        self.rows.iter().enumerate().filter_map(move |(index, row)| {
            let kept_before = u64::div_ceil(seen * share, ONE);
            seen += u64::from(row.count);
            let kept = (seen * share).div_ceil(ONE) - kept_before;
            (kept > 0).then_some((index, row, kept))
        })
    }

    /// Adds a `share` of the messages from that share of new senders. Leaving out whole senders instead would
    /// make the load jump with each heavy one.
    fn add_copy(
        &self,
        copy: u64,
        share: u64,
        all_senders: u64,
        mut dice: Dice,
        by_flow: &mut MessagesByFlow,
    ) {
        let mut rank_by_sender = SortedMap::new();
        for (_, row, _) in self.thinned(share) {
            let next_rank = rank_by_sender.len() as u64;
            rank_by_sender.entry(row.sender_number()).or_insert(next_rank);
        }
        let nodes = sender_nodes(all_senders);
        let mut sender_dice = Dice::new(0, "log senders", copy);
        for (index, row, kept) in self.thinned(share) {
            let mut spread_us = row.spread_us;
            if spread_us == 0 && copy > 0 {
                // Independent senders would not send in the same microsecond.
                let next_us = self.rows.get(index + 1).map_or(self.length_us, |next| next.at_us);
                spread_us = (next_us - row.at_us).min(MAX_COPY_DELAY_US);
            }
            // Senders that appear one after another are merged, because they tend to be active together.
            let named_sender = self.senders.map(|senders| {
                let rank = rank_by_sender[&row.sender_number()];
                copy * senders + rank * (senders * share).div_ceil(ONE) / rank_by_sender.len() as u64
            });
            for _ in 0..kept {
                let sender = named_sender.unwrap_or_else(|| sender_dice.below(all_senders));
                let at_us = row.at_us + dice.below(spread_us.max(1));
                let (node, account) =
                    if nodes < all_senders { (sender % nodes, sender / nodes) } else { (sender, 0) };
                let message = FlowMessage { at_us, bytes: row.bytes, account: account as u16 };
                by_flow.entry((node, row.class)).or_default().push(message);
            }
        }
    }
}
