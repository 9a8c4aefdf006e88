//! Lays out labelled facts and tables, and names accounts and times as the events of a run do.

use crate::builtin::store::format_time;
use crate::process::print::text::{width, wrapped};
use crate::results::node_state::Look;
use groundhog_core::accounts::account;
use groundhog_core::words::count;
use groundhog_core::world::nodes::node_copy::Memory;
use groundhog_engine::identity::Did;
use groundhog_engine::units::{MonotonicNs, WallMs};
use groundhog_reports::format::hex;
use groundhog_reports::text::table::table;
use groundhog_sim::units::{NodeId, SimTime};
use std::collections::BTreeMap;

const LABEL_WIDTH: usize = 11;

/// With this many rows in each table, a page fits on one screen.
const SHORT_TABLE_ROWS: usize = 4;

const NS_PER_MS: u64 = 1_000_000;

/// The true time of a look at a node, and what its clocks show then.
#[derive(Clone, Copy)]
struct Clocks {
    time: SimTime,
    wall: WallMs,
    monotonic: MonotonicNs,
}

pub struct Page {
    text: String,
    nodes: BTreeMap<Did, NodeId>,
    /// `None` for a real store, which has no present time.
    clocks: Option<Clocks>,
    max_rows: usize,
    has_omitted_rows: bool,
}

impl Page {
    pub fn of_node(look: &Look<'_>, memory: &Memory) -> Self {
        let nodes = look.plan.nodes.iter().map(|node| (account(look.plan.seed, node.id), node.id));
        Self {
            nodes: nodes.collect(),
            clocks: Some(Clocks { time: look.time, wall: memory.wall, monotonic: memory.monotonic }),
            max_rows: if look.is_verbose { usize::MAX } else { SHORT_TABLE_ROWS },
            ..Self::of_store()
        }
    }

    pub const fn of_store() -> Self {
        let nodes = BTreeMap::new();
        Self { text: String::new(), nodes, clocks: None, max_rows: usize::MAX, has_omitted_rows: false }
    }

    pub fn fact(&mut self, label: &str, text: &str) {
        self.text += &format!("{label:LABEL_WIDTH$}{}\n", wrapped(text, width(), LABEL_WIDTH));
    }

    /// Adds a table, unless it is empty. The most important rows must come first.
    pub fn table(&mut self, headings: &[&str], rows: &[Vec<String>]) {
        if rows.is_empty() {
            return;
        }
        let (shown, omitted) = rows.split_at(rows.len().min(self.max_rows));
        self.text += table(headings, shown, width()).trim_end();
        self.text += "\n";
        if !omitted.is_empty() {
            self.text += &format!("  and {} more\n", number(omitted.len()));
            self.has_omitted_rows = true;
        }
    }

    pub fn finish(mut self) -> String {
        if self.has_omitted_rows {
            self.text += "\nAdd -v for all rows.\n";
        }
        self.text
    }

    /// The accounts of all nodes.
    pub fn accounts(&self) -> impl Iterator<Item = Did> {
        self.nodes.keys().copied()
    }

    pub fn node_of(&self, account: Did) -> Option<NodeId> {
        self.nodes.get(&account).copied()
    }

    /// Such as `n27`, or the beginning of an account that no node has.
    pub fn name(&self, account: Did) -> String {
        self.node_of(account)
            .map_or_else(|| format!("0x{}", hex(&account.0[..3])), |node| format!("n{}", node.0))
    }

    pub fn has_passed(&self, time: WallMs) -> bool {
        self.clocks.is_some_and(|clocks| clocks.wall > time)
    }

    /// When the node's wall clock will show `time`, if it runs at the true rate.
    pub fn wall_time(&self, time: WallMs) -> String {
        match self.clocks {
            None => format_time(time),
            Some(_) if self.has_passed(time) => "passed".to_owned(),
            Some(clocks) => self.after_ms(time.0 - clocks.wall.0),
        }
    }

    pub fn monotonic_time(&self, time: MonotonicNs) -> String {
        self.after_ns(time.0.saturating_sub(self.node_clocks().monotonic.0))
    }

    pub fn after_ms(&self, ms: u64) -> String {
        self.after_ns(ms.saturating_mul(NS_PER_MS))
    }

    fn after_ns(&self, ns: u64) -> String {
        let ms = self.node_clocks().time.0.saturating_add(ns) / NS_PER_MS;
        format!("t={}.{:03} s", ms / 1_000, ms % 1_000)
    }

    const fn node_clocks(&self) -> Clocks {
        self.clocks.expect("a store has only wall times")
    }
}

pub fn number(value: usize) -> String {
    count(value as u64)
}

/// Such as `3 of 64`.
pub fn share(used: usize, limit: usize) -> String {
    format!("{} of {}", number(used), number(limit))
}
