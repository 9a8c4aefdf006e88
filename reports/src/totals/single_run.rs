//! Converts the outcome of one run to [`Totals`], which can then be merged with those of other seeds.

use super::setup::Setup;
use super::{Cause, CutTotal, DeviationUse, FigureTotal, InvariantViolations, Totals, cut_id};
use crate::format::hex;
use groundhog_core::figures::{Figure, Shape};
use groundhog_core::ledger::loss::UNEXPLAINED;
use groundhog_core::metrics::effects::unmet_entries::unmet_entries;
use groundhog_core::outcome::Outcome;
use groundhog_core::plan::fault::{Fault, FaultKind};
use groundhog_core::plan::swarm::Level;
use groundhog_core::plan::traffic;
use groundhog_core::plan::{Adjustment, Plan};
use std::collections::{BTreeMap, BTreeSet};

/// The length of the part of a fingerprint that is kept.
const FINGERPRINT_PREFIX_BYTES: usize = 8;

impl Totals {
    /// The totals of one run. Set `failed_determinism_check` if a second run of the same plan differed.
    pub fn of_run(plan: &Plan, outcome: &Outcome, failed_determinism_check: bool) -> Self {
        let all_losses: u64 = outcome.losses.values().sum();
        let lost = all_losses - outcome.losses.get(UNEXPLAINED).unwrap_or(&0);

        let violations = violations_by_invariant(outcome, plan.seed);
        // Failing runs are grouped by their `Cause`, which is the invariant that they violated first.
        let mut causes = BTreeMap::new();
        if let Some(first) = outcome.violations.first() {
            causes.insert(first.invariant, Cause { seeds: 1, broken: violations.clone() });
        }
        let figures = outcome
            .figures
            .iter()
            .filter_map(|(id, figure)| Some((*id, FigureTotal::for_seed(figure, plan.seed)?)))
            .collect();

        let completed_without_violation = outcome.has_passed();
        let mut totals = Self {
            scenario: plan.scenario.clone(),
            seeds: 1,
            passed: u64::from(completed_without_violation && !failed_determinism_check),
            differ: failed_determinism_check.into(),
            may_rise_percent: BTreeMap::new(),
            fingerprints: [(plan.seed, hex(&outcome.fingerprint[..FINGERPRINT_PREFIX_BYTES]))].into(),
            bugs: plan.bugs.iter().cloned().collect(),
            swarm: plan.swarm.iter().map(|(kind, level)| (kind.clone(), seeds_by_level(*level))).collect(),
            signatures: plan.crypto,
            nodes: plan.nodes.len() as u64,
            events: outcome.events,
            covered_ns: outcome.covered.0.into(),
            intended: outcome.intended,
            dispatched: outcome.dispatched,
            arrived: outcome.arrived,
            lost,
            unexplained: outcome.intended.saturating_sub(outcome.dispatched).saturating_sub(lost),
            causes,
            broken: violations,
            cuts: cuts_by_limit(plan, outcome),
            deviations: deviations_by_id(plan, outcome),
            coverage: outcome.coverage.clone(),
            losses: outcome.losses.clone(),
            account: outcome.account.clone(),
            faults: faults_by_kind(plan, outcome),
            figures,
            measurements: outcome.measurements.clone(),
            setup: Setup {
                protection: plan.protection.static_id(),
                is_fixed_plan: plan.is_fixed,
                has_scripted_flood: plan.has_scripted("flood"),
                script: scripted_faults(plan, outcome),
                ..Setup::default()
            },
        };
        totals.complete_account();
        for adjustment in run_adjustments(plan, outcome) {
            adjustment.merge_into(&mut totals.setup.adjustments);
        }
        if completed_without_violation && !totals.checked_traffic() {
            totals.record_seed_without_delivery();
        }
        totals
    }
}

impl FigureTotal {
    /// The total of one seed, or `None` for a metric that is only a time series.
    ///
    /// Merging keeps only the highest use of a limit and the longest span, so these name their seed. Other
    /// metrics are summed, and belong to no single seed.
    fn for_seed(figure: &Figure, seed: u64) -> Option<Self> {
        let (shape, seed) = match &figure.shape {
            Shape::Rates(_) | Shape::Longest(_) => return None,
            Shape::Limit { used, .. } => (Shape::Limit { used: *used, over_time: Vec::new() }, Some(seed)),
            Shape::Spans(spans) => (Shape::Spans(spans.clone()), Some(seed)),
            summed => (summed.clone(), None),
        };
        Some(Self { figure: Figure { shape, ..*figure }, seed })
    }
}

/// By index, the kind of each entry of the script that is a fault or an attack, and whether it struck. A minimal case
/// has lost the entries that its violation does not need.
fn scripted_faults(plan: &Plan, outcome: &Outcome) -> BTreeMap<u64, (String, bool)> {
    if !plan.has_script() || !outcome.has_passed() || plan.shows.is_some() {
        return BTreeMap::new();
    }
    let entries = (0..).zip(plan.struck_entries(outcome)).filter(|(_, (kind, _))| *kind != "send");
    entries.map(|(index, (kind, has_struck))| (index, (kind.to_owned(), has_struck))).collect()
}

/// The plan's adjustments, and more if planned faults or custody stalls never struck although the run completed.
fn run_adjustments(plan: &Plan, outcome: &Outcome) -> Vec<Adjustment> {
    let mut adjustments = plan.adjustments();
    let mut effective_faults: BTreeSet<_> = outcome.fault_spans.iter().map(|span| span.fault).collect();
    let ran_to_end = outcome.cut.is_none();
    adjustments.extend(plan.missed_entries(outcome));
    adjustments.extend(unmet_entries(plan, outcome));
    // The faults of a script have just been reported one by one.
    let scripted = plan.scripted_faults();
    effective_faults.retain(|id| !scripted.contains(id));
    let other_faults = Vec::from_iter(plan.faults.iter().filter(|fault| !scripted.contains(&fault.id)));
    if ran_to_end && effective_faults.len() < other_faults.len() {
        let remedy = remedy_for_missed_faults(plan, &other_faults, outcome, effective_faults.len());
        let requested = other_faults.len() as i64;
        let applied = effective_faults.len() as i64;
        let mut adjustment = Adjustment::new("faults", requested, Some(applied), &remedy);
        // Faults that coincide are part of the question. Under steady traffic, a metric records what they missed.
        adjustment.harmless = applied > 0 || traffic::receiver(plan).is_some();
        adjustments.push(adjustment);
    }
    // The metric has a note only if a planned stall did not happen. Of random stalls, one is enough.
    if let Some((stalls, note)) = outcome.readings().custody_stalls
        && ran_to_end
        && (stalls.is_empty() || plan.has_scripted("custody-stall"))
        && !note.is_empty()
    {
        let mut adjustment = Adjustment::new("custody stalls", 1, Some(0), note);
        // A search for the size of custody must be able to pass.
        adjustment.harmless = true;
        adjustments.push(adjustment);
    }
    adjustments
}

fn remedy_for_missed_faults(
    plan: &Plan,
    faults: &[&Fault],
    outcome: &Outcome,
    effective_faults: usize,
) -> String {
    let disk_faults = faults.iter().filter(|fault| matches!(fault.kind, FaultKind::Disk { .. })).count();
    let operations = outcome.readings().disk_operations;
    let is_disk_unused = operations.of("writes") + operations.of("flushes") == 0;
    if is_disk_unused && disk_faults >= faults.len() - effective_faults {
        return "no node wrote to its disk; disk faults need a protection that keeps records".to_owned();
    }
    let mut remedy = "the others found their node down, or met no trigger or disk operation".to_owned();
    let sections = &plan.protection.vocabulary().sections;
    let can_add_traffic = sections.iter().any(|section| section.name == traffic::SECTION.name)
        && traffic::receiver(plan).is_none()
        && !plan.is_fixed;
    if can_add_traffic && 2 * effective_faults <= faults.len() {
        remedy += "; set traffic.rate_per_s=100 to aim faults at steady traffic";
    }
    remedy
}

/// The number of faults of each kind that struck.
fn faults_by_kind(plan: &Plan, outcome: &Outcome) -> BTreeMap<&'static str, u64> {
    let mut faults = BTreeMap::new();
    for span in &outcome.fault_spans {
        *faults.entry(span.kind).or_default() += 1;
    }
    // Clocks that are wrong from the start have no span.
    for fault in plan.initial_clock_faults() {
        *faults.entry(fault.kind).or_default() += 1;
    }
    faults
}

/// One entry for the limit that stopped the run, or no entry if the run completed.
fn cuts_by_limit(plan: &Plan, outcome: &Outcome) -> BTreeMap<&'static str, CutTotal> {
    let mut cuts = BTreeMap::new();
    if let Some(cut) = &outcome.cut {
        let limit = cut_id(cut);
        cuts.insert(limit, CutTotal { limit, seeds: 1, first_seed: plan.seed, first: cut.clone() });
    }
    cuts
}

fn deviations_by_id(plan: &Plan, outcome: &Outcome) -> BTreeMap<&'static str, DeviationUse> {
    let mut deviations = BTreeMap::new();
    for (&id, &times) in &outcome.deviations {
        let ceiling = plan.deviations.get(id).copied();
        deviations.insert(id, DeviationUse { deviation: id, times, seeds: 1, most: times, ceiling });
    }
    deviations
}

/// The violations of one run, grouped by invariant.
fn violations_by_invariant(outcome: &Outcome, seed: u64) -> BTreeMap<&'static str, InvariantViolations> {
    let mut by_invariant = BTreeMap::new();
    for violation in &outcome.violations {
        let invariant = violation.invariant;
        let entry = by_invariant.entry(invariant).or_insert_with(|| InvariantViolations {
            invariant,
            violations: 0,
            seeds: 1,
            first_seed: seed,
            first: violation.clone(),
        });
        entry.violations += 1;
    }
    by_invariant
}

/// The number of seeds at each swarm level, for a single seed: 1 at its own level and 0 at the others.
fn seeds_by_level(own_level: Level) -> BTreeMap<Level, u64> {
    [Level::Off, Level::Light, Level::Heavy].map(|level| (level, u64::from(level == own_level))).into()
}
