//! The scenarios, plans and sizing questions that are compiled into the command.
//!
//! A third-party command has its own scenarios instead, and no plans or questions.

use crate::process::registration::REGISTERED;
use groundhog_engine::bugs::Bug;
use serde::Deserialize;
use std::sync::LazyLock;

/// Default number of seeds within which a scenario must detect its injected bugs.
pub const SEEDS: u64 = 200;

/// The name of the scenario from which users start their own.
pub const STARTER: &str = "starter";

/// A scenario or a plan.
#[derive(Clone, Copy, Debug)]
pub struct Entry {
    pub name: &'static str,
    /// Its file's text.
    pub text: &'static str,
    /// Its description, if the file has none.
    about: &'static str,
}

/// The keys of a scenario file that describe it rather than its runs.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Header {
    about: Option<String>,
    /// The injected bugs that its seeds must reveal.
    detects: Vec<String>,
}

impl Entry {
    /// Its description.
    pub fn about(&self) -> String {
        self.header().about.unwrap_or_else(|| self.about.to_owned())
    }

    /// Parses the header. It is empty for a plan, which is JSON, and for an invalid scenario, whose errors
    /// are reported when it is loaded.
    fn header(&self) -> Header {
        toml::from_str(self.text).unwrap_or_default()
    }
}

/// The names of the scenarios that must detect an injected bug.
fn scenarios_detecting(bug: Bug) -> impl Iterator<Item = &'static str> {
    static HEADERS: LazyLock<Vec<Header>> = LazyLock::new(|| CATALOGUE.iter().map(Entry::header).collect());
    let entries = CATALOGUE.iter().zip(HEADERS.iter());
    entries
        .filter(move |(_, header)| header.detects.iter().any(|id| id == bug.id()))
        .map(|(entry, _)| entry.name)
}

/// Builds a slice of [`Entry`] from the files `FOLDER/NAME.EXTENSION` of this crate. A name may be followed
/// by a description.
macro_rules! catalogue {
    ($folder:literal $extension:literal $($name:literal $($about:literal)?,)*) => {
        &[$(Entry {
            name: $name,
            text: include_str!(concat!("../../", $folder, "/", $name, $extension)),
            about: concat!($($about)?),
        },)*]
    };
}

/// Every scenario, in the order in which `all` runs them.
pub static CATALOGUE: LazyLock<Vec<Entry>> = LazyLock::new(|| match REGISTERED.get() {
    Some(registered) => {
        registered.scenarios.iter().map(|(name, text)| Entry { name, text, about: "" }).collect()
    }
    None => BUILT_IN.to_vec(),
});

const BUILT_IN: &[Entry] = catalogue! { "catalogue" ".toml"
    "tour", "starter", "crash-mid-batch", "lane-interleaving", "skewed-clocks", "clocks-set-back",
    "wrong-minute", "guard-wrong-minute", "registry-wrong-minute", "returning-node",
    "origin-flood", "connection-rotation", "newcomer-after-rotation", "quota-burst", "replay-storm", "two-allocators",
    "sender-table-full", "spent-backlog", "tight-tables", "tight-custody", "malformed-records",
    "retirement", "bad-records", "operator-clear", "hard-cutover",
    "link-generations", "reference-misses", "chunked-transfers", "hostile-peers", "link-limits",
    "altered-fields", "edge-sequences", "production-defaults", "late-mail", "no-store", "failed-writes",
    "full-batch", "tight-budget", "unflushed-markers", "store-life", "flooded-disk",
    "custody-stall", "custody-churn", "mail-flood",
    "ring-churn", "week-of-churn",
    "custody-stall-reset",
    "restart-rejoin", "lossy-flush", "corrupt-row", "skew-at-the-edge", "frozen-snapshot",
    "upgrade-order", "filter-rotation", "slow-shared-flush", "idle-peers", "inherited-records", "short-leases",
    "guard-edges", "guard-defaults", "journal-crashes", "journal-damage", "journal-rollback", "store-reopens",
    "journal-burst",
    "journal-full-disk", "guard-full-disk",
    "same-id-everywhere", "registry-full", "registry-flood", "expiry-second", "handler-rejects", "registry-limits",
    "registry-edges",
    "slow-handler", "retry-storm", "lost-receipts", "wait-table-full", "receipts-limits",
    "receipts-edges", "receipts-defaults",
    "slot-rotation", "stalled-lane", "control-behind-bulk",
    "quarantined-peer", "restart-loop", "replay-after-restart", "crash-after-receipt",
    "steady-streams", "steady-guard", "steady-registry", "steady-receipts", "mesh", "fleet", "all-faults", "random-calls",
};

/// The scenario that lists `bug` under `detects`.
pub fn scenario_of(bug: Bug) -> Result<&'static str, String> {
    let scenario = scenarios_detecting(bug).next();
    let id = bug.id();
    scenario.ok_or_else(|| format!("no scenario detects {id}: add `detects = [\"{id}\"]` to one"))
}

/// The scenarios for an external program that `all` excludes, because they need other options or `-- COMMAND`. A
/// third-party command has none.
pub fn other_exec_scenarios() -> impl Iterator<Item = &'static Entry> {
    let is_offered = REGISTERED.get().is_none_or(|own| own.protections.iter().any(|own| own.is_external()));
    EXEC.iter().filter(move |entry| is_offered && CATALOGUE.iter().all(|listed| listed.name != entry.name))
}

/// Whether this is a scenario for an external program, and the command line names none.
pub fn lacks_program(name: &str) -> bool {
    REGISTERED.get().is_none() && EXEC.iter().any(|entry| entry.name == name)
}

const EXEC: &[Entry] = catalogue! { "exec" ".toml"
    "exec", "exec-server", "exec-process-crashes", "exec-sweep", "steady-exec",
};

/// The built-in plans. `all` excludes them, and third-party commands have none.
pub fn plans() -> &'static [Entry] {
    if REGISTERED.get().is_some() { &[] } else { PLANS }
}

const PLANS: &[Entry] = catalogue! { "plans" ".json"
    "group-commit"
    "A small plan for `groundhog sweep`: one batch of 8 admissions, from opening the store to returning the results.",
    "retirement-batch"
    "A small plan for `groundhog sweep`: three expired streams are removed in the batch of a new one, and start again.",
    "custody-take"
    "A small plan for `groundhog sweep`: mail is fetched and admitted; the application takes one and leaves two.",
    "journal-commits"
    "A small plan for `groundhog sweep`: a guard creates its journal, appends to it and compacts it.",
    "journal-import"
    "A small plan for `groundhog sweep`: a guard imports its files after a crash, and is rolled back after the next one.",
    "new-record" "A small plan for `groundhog sweep --errors`: a stream gets its first record.",
    "overwrite" "A small plan for `groundhog sweep --errors`: the older of two records is overwritten.",
    "retired-record" "A small plan for `groundhog sweep --errors`: a new stream retires a spent one.",
    "full-budget" "A small plan for `groundhog sweep --errors`: a record grows into the bytes of retired ones.",
    "spent-disk" "A small plan for `groundhog sweep --errors`: a new stream needs the disk space of spent ones.",
    "idle-disk" "A small plan for `groundhog sweep --errors`: a guard's new peer needs the disk space of idle ones.",
    "mixed-batch" "A small plan for `groundhog sweep --errors`: a batch that adds, replaces and removes records finds the disk full.",
    "mixed-peers" "A small plan for `groundhog sweep --errors`: a guard's batch of new, known and idle peers finds the disk full.",
    "full-table" "A small plan for `groundhog sweep --errors`: three streams compete for a table's only place.",
    "unmarked-record" "A small plan for `groundhog sweep --errors`: two batches of another stream follow a new record.",
    "new-lease" "A small plan for `groundhog sweep --errors`: a sender writes its first lease.",
    "one-mail" "A small plan for `groundhog sweep --errors`: one mail enters custody and is taken.",
    "upgrade" "A small plan for `groundhog sweep --errors`: a node opens a store that has no note.",
    "guard-files" "A small plan for `groundhog sweep --errors`: a guard creates and overwrites a file.",
    "guard-journal" "A small plan for `groundhog sweep --errors`: a guard appends to its journal and compacts it.",
    "slow-introduction"
    "A published incident: the handler of an introduction takes 20 s, twice the receipt window.",
    "restart-outage"
    "A published incident: a node restarts, and refuses its neighbour's new messages for an hour.",
};

/// The shipped sizing questions: scenarios with a `[question]` section, which `run all` and nightly runs
/// leave out.
pub fn questions() -> &'static [Entry] {
    if REGISTERED.get().is_some() { &[] } else { QUESTIONS }
}

const QUESTIONS: &[Entry] = catalogue! { "questions" ".toml"
    "registry-entries", "registry-rate", "lane-rate", "admission-rate", "guard-peers", "guard-stores", "receipts-rate",
    "handler-time", "honest-floor", "honest-pool", "newcomer-floor", "custody-entries", "custody-loss-rate", "lease-length", "sender-quota",
    "stream-footprint", "crash-downtime", "registry-burst", "guard-skew", "receipts-partition", "disk-stall", "recovery-time",
    "receipts-waits", "custody-backlog", "mail-absence",
};

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exactly_one_scenario_detects_each_injected_bug() {
        for bug in groundhog_core::protections::bugs() {
            assert_eq!(scenarios_detecting(bug).count(), 1, "{}", bug.id());
        }
    }
}
