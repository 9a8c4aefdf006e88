//! Confirms the traced cost of a kind of fault, by running the same plan without that kind.
//!
//! Tracing blames one fault for each cost, so it misses a fault that acts through another. The experiment replaces a
//! traced count only if the two differ by more than the *noise*: the range of a result over several task orders.

use super::delays::Latencies;
use super::recoveries::LOCKOUT;
use super::summary::FaultEffect;
use super::without::plan_without;
use crate::metrics::stored::effect_name;
use crate::metrics::{CUSTODY_STALL, MessageLog};
use crate::outcome::Outcome;
use crate::outcome::measurements::{Delays, RemovalTotal};
use crate::outcome::measurements::{Estimate, TimeRange};
use crate::plan::{Dice, Plan};
use std::collections::BTreeMap;

/// The other task orders that measure the noise.
const OTHER_ORDERS: u64 = 3;

/// Kinds that nobody has asked for are skipped if their runs together would have more events than this.
const MAX_OPTIONAL_EVENTS: u64 = 1_000_000;

/// A change of a recovery must also exceed this and a tenth of its time, which allows for the error of probes.
const MIN_CHANGE_NS: u64 = 100_000_000;
const CHANGE_DIVISOR: u64 = 10;

/// A number for each of [`Removal::COUNTS`].
type Counts = [i64; Removal::COUNTS.len()];

/// What changes without one kind of fault, in one or more runs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Removal {
    /// By how much each of [`Self::COUNTS`] falls. It is the traced count unless the experiment disagrees.
    pub fewer: Counts,
    /// How much sooner the recovery from another kind ends.
    pub sooner_ns: u64,
    /// Whether that is only a lower bound.
    pub is_lower_bound: bool,
    /// Whether a run was too large for the experiment.
    pub is_skipped: bool,
    /// Whether a plan has no such fault to remove, or its run without it did not finish.
    pub has_failed: bool,
    /// The messages that arrive sooner. Their number is the traced one unless the experiment finds more.
    pub faster: Delays,
    /// The messages that arrive later.
    pub slower: Delays,
}

impl Removal {
    /// The columns of [`FaultEffect`] that the experiment measures.
    pub const COUNTS: [&str; 5] = ["refused", "lost", "unsent", "waiting", "duplicated"];

    /// The traced values of [`Self::COUNTS`].
    pub fn traced(effect: &FaultEffect) -> Counts {
        [effect.refused, effect.lost, effect.unsent, effect.waiting, effect.duplicated].map(u64::cast_signed)
    }

    /// Whether the experiment was done for every run.
    pub const fn is_complete(&self) -> bool {
        !self.is_skipped && !self.has_failed
    }

    /// Whether the experiment has found nothing but the traced costs.
    pub fn agrees_with(&self, effect: &FaultEffect) -> bool {
        self.fewer == Self::traced(effect)
            && self.sooner_ns == 0
            && self.faster.messages <= effect.delayed
            && self.slower.messages == 0
    }
}

impl From<Removal> for RemovalTotal {
    fn from(removal: Removal) -> Self {
        Self {
            fewer: removal.fewer.map(|fewer| fewer.max(0).unsigned_abs()),
            more: removal.fewer.map(|fewer| fewer.min(0).unsigned_abs()),
            sooner_ns: removal.sooner_ns,
            lower_bound_runs: removal.is_lower_bound.into(),
            skipped_runs: removal.is_skipped.into(),
            failed_runs: removal.has_failed.into(),
            faster: removal.faster,
            slower: removal.slower,
            shortened: BTreeMap::new(),
        }
    }
}

impl RemovalTotal {
    pub fn removal(&self) -> Removal {
        Removal {
            fewer: std::array::from_fn(|index| {
                self.fewer[index].cast_signed() - self.more[index].cast_signed()
            }),
            sooner_ns: self.sooner_ns,
            is_lower_bound: self.lower_bound_runs > 0,
            is_skipped: self.skipped_runs > 0,
            has_failed: self.failed_runs > 0,
            faster: self.faster,
            slower: self.slower,
        }
    }
}

/// The kinds of fault whose costs are confirmed.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct ConfirmedKinds {
    /// These are confirmed whatever that takes.
    pub required: Vec<String>,
    /// Whether the others are too, unless the run is large.
    pub has_others: bool,
}

/// Simulates a plan, and records its messages.
type Simulate<'a> = &'a dyn Fn(&Plan) -> Option<(Outcome, MessageLog)>;

/// Adds a [`Removal`] for each of `kinds` to the outcome of a plan that has passed. `log` has the messages of that run,
/// if they were kept.
pub fn confirm_costs(
    plan: &Plan,
    outcome: &mut Outcome,
    log: Option<&MessageLog>,
    kinds: &ConfirmedKinds,
    run: Simulate<'_>,
) {
    let is_required = |kind: &str| kinds.required.iter().any(|required| required == kind);
    let measured = outcome.readings();
    let effects = measured.effects.iter().map(|effect| (effect.kind, effect.traced));
    // A custody stall follows from other faults, which have experiments of their own.
    let is_optional = |kind: &str| kinds.has_others && kind != CUSTODY_STALL;
    let effects = Vec::from_iter(effects.filter(|(kind, _)| is_optional(kind) || is_required(kind)));
    if effects.is_empty() || !outcome.has_passed() || measured.ended_early_after_us.is_some() {
        return;
    }
    // The plan itself is repeated too, in its own task order and in the others.
    let runs = effects.len() as u64 + 1 + OTHER_ORDERS;
    let events = runs.saturating_mul(outcome.events + outcome.probing_events);
    // Real processes are slow however few events they have.
    let is_large = plan.protection.is_external() || events > MAX_OPTIONAL_EVENTS;
    let latencies = log.map(Latencies::of);
    let mut laboratory =
        Laboratory { plan, results: Results::of(outcome), run, latencies, other_orders: Vec::new() };
    for (kind, effect) in effects {
        let faster = Delays { messages: effect.delayed, longest_ns: 0 };
        let as_traced = Removal { fewer: Removal::traced(&effect), faster, ..Removal::default() };
        let removal = if is_large && !is_required(kind) {
            Removal { is_skipped: true, ..as_traced }
        } else {
            laboratory.remove(kind, as_traced, outcome).unwrap_or(Removal { has_failed: true, ..as_traced })
        };
        outcome.measurements.removals.entry(kind).or_default().add(&removal.into());
    }
}

/// What the experiment compares.
struct Results {
    counts: Counts,
    recoveries: Vec<(Option<&'static str>, Estimate)>,
}

impl Results {
    fn of(outcome: &Outcome) -> Self {
        let account = &outcome.account;
        let count = |name| match name {
            "duplicated" => account.duplicates,
            _ => account.undelivered(|loss| loss.outcome.id() == name),
        };
        let recoveries = outcome.readings().recoveries().collect();
        Self { counts: Removal::COUNTS.map(count).map(u64::cast_signed), recoveries }
    }

    fn recovery(&self, kind: Option<&str>) -> Option<Estimate> {
        self.recoveries.iter().find(|(other, _)| *other == kind).map(|(_, recovery)| *recovery)
    }

    fn recovery_ns(&self, kind: Option<&str>) -> u64 {
        self.recovery(kind).map_or(0, |recovery| recovery.value)
    }
}

/// A plan with its results, and the means to run variants of it.
struct Laboratory<'a> {
    plan: &'a Plan,
    results: Results,
    run: Simulate<'a>,
    /// If the run kept no messages, the first experiment repeats the plan to get them.
    latencies: Option<Latencies>,
    /// Filled when a difference first needs the noise.
    other_orders: Vec<(Results, Latencies)>,
}

impl Laboratory<'_> {
    fn run_to_end(&self, plan: &Plan) -> Option<(Results, Latencies)> {
        let (outcome, log) = (self.run)(plan).filter(|(outcome, _)| outcome.cut.is_none())?;
        Some((Results::of(&outcome), Latencies::of(&log)))
    }

    /// Corrects the traced `removal`. If it shortens another recovery, `outcome` gets the details.
    fn remove(&mut self, kind: &'static str, mut removal: Removal, outcome: &mut Outcome) -> Option<Removal> {
        let mut plan = plan_without(self.plan, &[kind])?;
        let mut at_stake = self.results.recoveries.clone();
        at_stake.retain(|(other, recovery)| {
            *other != Some(kind) && recovery.full_range().at_least_ns > MIN_CHANGE_NS
        });
        if at_stake.is_empty() {
            plan.set_probes_recovery(false);
        }
        let (without, latencies) = self.run_to_end(&plan)?;
        self.compare_delays(&latencies, &mut removal)?;
        for (index, fewer) in removal.fewer.iter_mut().enumerate() {
            let measured = self.results.counts[index] - without.counts[index];
            let count = |results: &Results| results.counts[index].unsigned_abs();
            if measured != *fewer && measured.abs_diff(*fewer) > self.noise(&count)? {
                *fewer = measured;
            }
        }
        let mut shortened = None;
        let mut saved = TimeRange::default();
        for (kind, recovery @ Estimate { value: ns, is_lower_bound, .. }) in at_stake {
            let range = recovery.full_range();
            let sooner_ns = ns.saturating_sub(without.recovery_ns(kind));
            let is_change = match without.recovery(kind) {
                // The other kind strikes only after the removed one.
                None => true,
                Some(remaining) => {
                    // If the ranges overlap, the two times may differ only in when a message was sent next.
                    let certain_ns = range.at_least_ns.saturating_sub(remaining.full_range().at_most_ns);
                    !remaining.is_lower_bound
                        && certain_ns > MIN_CHANGE_NS
                        && sooner_ns > MIN_CHANGE_NS.max(ns / CHANGE_DIVISOR)
                        && sooner_ns > self.noise(&|results| results.recovery_ns(kind))?
                }
            };
            if is_change {
                if sooner_ns > removal.sooner_ns {
                    removal.sooner_ns = sooner_ns;
                    shortened = Some(kind.unwrap_or(LOCKOUT));
                }
                removal.is_lower_bound |= is_lower_bound;
                let remaining = without.recovery(kind).unwrap_or_default().full_range();
                saved.at_least_ns =
                    saved.at_least_ns.max(range.at_least_ns.saturating_sub(remaining.at_most_ns));
                saved.at_most_ns =
                    saved.at_most_ns.max(range.at_most_ns.saturating_sub(remaining.at_least_ns));
            }
        }
        if let Some(other) = shortened {
            outcome.measurements.removals.entry(kind).or_default().shortened.insert(other, 1);
            outcome.measurements.set_range(effect_name(kind, "recovery-by-experiment"), saved);
        }
        Some(removal)
    }

    fn compare_delays(&mut self, without: &Latencies, removal: &mut Removal) -> Option<()> {
        if self.latencies.is_none() {
            let mut plan = self.plan.clone();
            plan.set_probes_recovery(false);
            self.latencies = Some(self.run_to_end(&plan)?.1);
        }
        let with = self.latencies.as_ref()?;
        let faster = with.delays_beyond(without);
        let slower = without.delays_beyond(with);
        let traced = removal.faster.messages;
        if faster.messages <= traced && slower.messages == 0 {
            return Some(());
        }
        self.run_other_orders()?;
        let with = self.latencies.as_ref()?;
        let changes = self
            .other_orders
            .iter()
            .flat_map(|(_, other)| [with.delays_beyond(other), other.delays_beyond(with)]);
        let noise = changes.map(|delays| delays.messages).max()?;
        if faster.messages > traced + noise {
            removal.faster = faster;
        }
        if slower.messages > noise {
            removal.slower = slower;
        }
        Some(())
    }

    fn run_other_orders(&mut self) -> Option<()> {
        for order in self.other_orders.len() as u64..OTHER_ORDERS {
            let schedule_seed = Dice::new(self.plan.schedule_seed, "noise", order).bits();
            self.other_orders.push(self.run_to_end(&Plan { schedule_seed, ..self.plan.clone() })?);
        }
        Some(())
    }

    fn noise(&mut self, result: &dyn Fn(&Results) -> u64) -> Option<u64> {
        self.run_other_orders()?;
        let values =
            || self.other_orders.iter().map(|(results, _)| results).chain([&self.results]).map(result);
        Some(values().max()? - values().min()?)
    }
}
