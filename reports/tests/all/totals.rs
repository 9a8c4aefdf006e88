//! Tests of aggregating many outcomes into `Totals`.

use crate::samples::{
    coverage_targets, failing_outcome, limit_metric, passing_outcome, run_totals, sample_plan, scenario_facts,
};
use groundhog_reports::{CoverageStatus, FigureTotal, Totals};
use groundhog_sim::figures::{Figure, LimitUse, Shape, Span};
use groundhog_sim::outcome::{Cut, Outcome};
use groundhog_sim::units::SimTime;
use serde_json::Value;
use std::collections::BTreeMap;

/// Seeds 10 to 17 with their outcomes. Seeds 13 and 17 fail, 10 and 14 are stopped by the memory limit, and
/// the other four pass.
fn mixed_outcomes() -> Vec<(u64, Outcome)> {
    let outcome = |seed| match seed % 4 {
        1 => failing_outcome(seed),
        2 => Outcome { cut: Some(Cut::Memory { limit_bytes: seed }), ..passing_outcome(seed) },
        _ => passing_outcome(seed),
    };
    (10..18).map(|seed| (seed, outcome(seed))).collect()
}

fn totals_of<'a>(outcomes: impl IntoIterator<Item = &'a (u64, Outcome)>) -> Totals {
    let mut totals = Totals::new("s");
    for (seed, outcome) in outcomes {
        totals.add(run_totals(&sample_plan("s", *seed), outcome));
    }
    totals
}

fn sum(outcomes: &[(u64, Outcome)], value_of: impl Fn(&Outcome) -> u64) -> u64 {
    outcomes.iter().map(|(_, outcome)| value_of(outcome)).sum()
}

#[test]
fn totals_are_the_sums_of_their_outcomes() {
    let outcomes = mixed_outcomes();
    let totals = totals_of(&outcomes);
    assert_eq!((totals.seeds, totals.passed), (8, 4));
    assert_eq!(totals.intended, sum(&outcomes, |outcome| outcome.intended));
    assert_eq!(totals.dispatched, sum(&outcomes, |outcome| outcome.dispatched));
    assert_eq!(totals.events, sum(&outcomes, |outcome| outcome.events));
    assert_eq!(totals.lost, sum(&outcomes, |outcome| outcome.losses.values().sum()));
    assert_eq!(totals.unexplained, 0);
    for (id, reached) in &totals.coverage {
        assert_eq!(
            *reached,
            sum(&outcomes, |outcome| outcome.coverage.get(id).copied().unwrap_or(0)),
            "{id}"
        );
    }
    let landed = &totals.deviations["failed-batch-landed"];
    assert_eq!(landed.times, sum(&outcomes, |outcome| outcome.deviations["failed-batch-landed"]));
    assert_eq!((landed.seeds, landed.ceiling), (8, Some(20)));
    let at_most_once = &totals.broken["streams/at-most-once"];
    assert_eq!((at_most_once.violations, at_most_once.seeds, at_most_once.first_seed), (4, 2, 13));
    assert_eq!(totals.cuts["memory"].first, Cut::Memory { limit_bytes: 10 });
    // These metrics are the same in every sample outcome, so each total is 8 times the value of one seed.
    let samples = |figures: &Value| figures["latency"]["latency"]["e2e"]["from_sent"]["samples"].as_u64();
    let of_one_seed = serde_json::to_value(&outcomes[0].1.figures).unwrap();
    let of_all_seeds = serde_json::to_value(&totals.figures).unwrap();
    assert_eq!((samples(&of_one_seed), samples(&of_all_seeds)), (Some(900), Some(8 * 900)));
    assert_eq!(of_all_seeds["verdicts"]["counts"]["replay"], 8 * 96);
    assert_eq!(of_all_seeds["batches"]["sizes"]["1"], 8 * 2_401);
    assert_eq!(of_all_seeds["floods"]["table"]["rows"]["1"][0], 8 * 49);
}

#[test]
fn the_order_of_seeds_does_not_matter() {
    let outcomes = mixed_outcomes();
    let [forwards, backwards] = [totals_of(&outcomes), totals_of(outcomes.iter().rev())];
    assert_eq!(forwards.causes, backwards.causes);
    assert_eq!(serde_json::to_value(&forwards).unwrap(), serde_json::to_value(&backwards).unwrap());
}

#[test]
fn serialized_shards_add_up_to_the_whole() {
    let outcomes = mixed_outcomes();
    let unsharded = totals_of(&outcomes);
    let mut merged = Totals::new("s");
    for part in [&outcomes[3..], &outcomes[..1], &outcomes[1..3]] {
        let written = rmp_serde::to_vec_named(&totals_of(part)).unwrap();
        merged.add(rmp_serde::from_slice(written.leak()).unwrap());
    }
    assert_eq!(serde_json::to_value(&merged).unwrap(), serde_json::to_value(&unsharded).unwrap());
    // JSON omits the histograms, so compare the binary form too.
    assert_eq!(rmp_serde::to_vec_named(&merged).unwrap(), rmp_serde::to_vec_named(&unsharded).unwrap());
}

#[test]
fn the_seed_nearest_to_a_limit_is_kept() {
    let mut totals = Totals::new("s");
    // Seeds 3 and 4 both reach a fifth of their limits.
    for (seed, most, limit) in [(5, 10, 100), (4, 8, 40), (3, 20, 100), (9, 15, 200)] {
        let figures = [("b", limit_metric("b", LimitUse { most, limit }, Vec::new()))].into_iter().collect();
        totals.add(run_totals(&sample_plan("s", seed), &Outcome { figures, ..passing_outcome(1) }));
    }
    let kept = serde_json::to_value(&totals.figures["b"]).unwrap();
    let expected = serde_json::json!({"most": 20, "limit": 100});
    assert_eq!((&kept["limit"], &kept["seed"]), (&expected, &3.into()), "a tie goes to the lower seed");
}

#[test]
fn the_longest_span_is_kept_with_its_seed() {
    let mut totals = Totals::new("s");
    // Seeds 5 and 2 both have a span of 30 ns, and the lower seed wins.
    for (seed, lengths) in [(5, vec![10, 30]), (4, vec![]), (2, vec![7, 30, 8]), (9, vec![29])] {
        let span = |ns: u64| Span { label: format!("{ns}"), from: SimTime(5), until: SimTime(5 + ns) };
        let spans = Shape::Spans(lengths.into_iter().map(span).collect());
        let figures = [("b", Figure::new("b", "b", spans))].into_iter().collect();
        totals.add(run_totals(&sample_plan("s", seed), &Outcome { figures, ..passing_outcome(1) }));
    }
    let FigureTotal { figure, seed } = &totals.figures["b"];
    let Shape::Spans(kept) = &figure.shape else { panic!("another shape") };
    assert_eq!((kept.len(), kept[0].length_ns(), *seed), (1, 30, Some(2)));
}

#[test]
fn totals_have_bounded_size() {
    fn leaf_count(value: &Value) -> usize {
        match value {
            Value::Object(fields) => fields.values().map(leaf_count).sum(),
            Value::Array(items) => items.iter().map(leaf_count).sum(),
            _ => 1,
        }
    }
    let outcome = failing_outcome(1);
    let mut totals = Totals::new("s");
    let mut sizes = BTreeMap::new();
    for seed in 0..200 {
        totals.add(run_totals(&sample_plan("s", seed), &outcome));
        sizes.insert(seed, leaf_count(&serde_json::to_value(&totals).unwrap()));
    }
    // Only the fingerprints grow, and only up to 100 seeds.
    assert_eq!(sizes[&99], sizes[&10] + (99 - 10));
    assert_eq!(sizes[&199], sizes[&99]);
}

#[test]
fn the_seeds_at_each_swarm_level_are_counted() {
    use groundhog_core::plan::swarm::Level;
    let mut totals = Totals::new("s");
    for (seed, level) in
        [Level::Off, Level::Heavy, Level::Heavy, Level::Light, Level::Heavy].into_iter().enumerate()
    {
        let kinds = [("partitions", level), ("copies", Level::Light)];
        let swarm = kinds.into_iter().map(|(kind, level)| (kind.to_owned(), level)).collect();
        let plan = groundhog_sim::plan::Plan { swarm, ..sample_plan("s", seed as u64) };
        totals.add(run_totals(&plan, &passing_outcome(1)));
    }
    // A seed without swarm has no level.
    totals.add(run_totals(&sample_plan("s", 9), &passing_outcome(1)));
    // The numbers of seeds in which a kind of fault was off, light and heavy.
    let levels = |kind| {
        totals.swarm.get(kind).map(|seeds| (seeds[&Level::Off], seeds[&Level::Light], seeds[&Level::Heavy]))
    };
    assert_eq!((levels("partitions"), levels("copies")), (Some((1, 1, 3)), Some((0, 5, 0))));
    assert_eq!(levels("replays"), None);
}

#[test]
fn missed_and_unreached_coverage_points_are_listed() {
    let outcome =
        Outcome { coverage: BTreeMap::from([("death/power/receiver/renames", 1)]), ..passing_outcome(1) };
    let mut totals = Totals::new("s");
    for seed in 0..20 {
        totals.add(run_totals(&sample_plan("s", seed), &outcome));
    }
    let scenario = scenario_facts(totals, coverage_targets());
    // A point that is due 50 times in 1,000 seeds is due once in 20. One that is due once in 1,000 is
    // unreached, but not yet missed.
    let missed: Vec<_> = scenario.missed().iter().map(|point| (point.id, point.reached, point.due)).collect();
    assert_eq!(missed, [("death/process/sender/directory-flush", 0, 1)]);
    let rates = scenario.point_rates();
    let unreached =
        rates.iter().filter(|point| point.standing == CoverageStatus::Unreached).map(|point| point.id);
    let expected = ["death/process/sender/directory-flush", "failed-batch-with-another-on-top"];
    assert_eq!(unreached.collect::<Vec<_>>(), expected);
}

#[test]
fn seeds_with_shrunk_limits_do_not_make_up_for_a_missed_target() {
    let outcome = Outcome { coverage: BTreeMap::from([("point", 5)]), ..passing_outcome(1) };
    let mut totals = run_totals(&sample_plan("s", 1), &outcome);
    totals.record_shrunk_limits();
    totals.add(run_totals(&sample_plan("s", 2), &passing_outcome(2)));
    let scenario = scenario_facts(totals, BTreeMap::from([("point".to_owned(), 1_000)]));
    let missed: Vec<_> = scenario.missed().iter().map(|point| (point.reached, point.due)).collect();
    assert_eq!(missed, [(5, 6)]);
}
