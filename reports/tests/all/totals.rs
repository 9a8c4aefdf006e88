//! Tests of aggregating many outcomes into `Totals`.

use groundhog_reports::{CoverageStatus, FigureTotal, Totals};
use groundhog_sim::figures::{Figure, Shape, Span};
use groundhog_sim::outcome::{Cut, Outcome};
use groundhog_sim::units::SimTime;
use serde_json::Value;
use std::collections::BTreeMap;

fn outcomes() -> Vec<(u64, Outcome)> {
    let outcome = |seed| match seed % 4 {
        1 => crate::samples::failed(seed),
        2 => Outcome { cut: Some(Cut::Memory { limit_bytes: seed }), ..crate::samples::held(seed) },
        _ => crate::samples::held(seed),
    };
    (10..18).map(|seed| (seed, outcome(seed))).collect()
}

fn totals_of<'a>(outcomes: impl IntoIterator<Item = &'a (u64, Outcome)>) -> Totals {
    let mut totals = Totals::new("s");
    for (seed, outcome) in outcomes {
        totals.add(Totals::of_run(&crate::samples::plan("s", *seed), outcome, false));
    }
    totals
}

fn sum(outcomes: &[(u64, Outcome)], of: impl Fn(&Outcome) -> u64) -> u64 {
    outcomes.iter().map(|(_, outcome)| of(outcome)).sum()
}

#[test]
fn totals_are_the_sums_of_their_outcomes() {
    let outcomes = outcomes();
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
    let twice = &totals.broken["streams/at-most-once"];
    assert_eq!((twice.violations, twice.seeds, twice.first_seed), (4, 2, 13));
    assert_eq!(totals.cuts["memory"].first, Cut::Memory { limit_bytes: 10 });
    let samples = |figures: &Value| figures["latency"]["latency"]["e2e"]["from_sent"]["samples"].as_u64();
    let one = serde_json::to_value(&outcomes[0].1.figures).unwrap();
    let all = serde_json::to_value(&totals.figures).unwrap();
    assert_eq!((samples(&one), samples(&all)), (Some(900), Some(7_200)));
    assert_eq!(all["verdicts"]["counts"]["replay"], 8 * 96);
    assert_eq!(all["batches"]["sizes"]["1"], 8 * 2_401);
    assert_eq!(all["floods"]["table"]["rows"]["1"][0], 8 * 49);
}

#[test]
fn the_order_of_seeds_does_not_matter() {
    let outcomes = outcomes();
    let [forwards, backwards] = [totals_of(&outcomes), totals_of(outcomes.iter().rev())];
    assert_eq!(forwards.causes, backwards.causes);
    assert_eq!(serde_json::to_value(&forwards).unwrap(), serde_json::to_value(&backwards).unwrap());
}

#[test]
fn serialized_shards_add_up_to_the_whole() {
    let outcomes = outcomes();
    let whole = totals_of(&outcomes);
    let mut joined = Totals::new("s");
    for part in [&outcomes[3..], &outcomes[..1], &outcomes[1..3]] {
        let written = rmp_serde::to_vec_named(&totals_of(part)).unwrap();
        joined.add(rmp_serde::from_slice(written.leak()).unwrap());
    }
    assert_eq!(serde_json::to_value(&joined).unwrap(), serde_json::to_value(&whole).unwrap());
    // JSON omits the histograms, so compare the binary form too.
    assert_eq!(rmp_serde::to_vec_named(&joined).unwrap(), rmp_serde::to_vec_named(&whole).unwrap());
}

#[test]
fn the_seed_nearest_to_a_limit_is_kept() {
    let mut totals = Totals::new("s");
    for (seed, most, limit) in [(5, 10, 100), (4, 8, 40), (3, 20, 100), (9, 15, 200)] {
        let figures = [("b", crate::samples::limit("b", most, limit, Vec::new()))].into_iter().collect();
        totals.add(Totals::of_run(
            &crate::samples::plan("s", seed),
            &Outcome { figures, ..crate::samples::held(1) },
            false,
        ));
    }
    let kept = serde_json::to_value(&totals.figures["b"]).unwrap();
    let expected = serde_json::json!({"most": 20, "limit": 100});
    assert_eq!((&kept["limit"], &kept["seed"]), (&expected, &3.into()), "a tie goes to the lower seed");
}

#[test]
fn the_longest_span_is_kept_with_its_seed() {
    let mut totals = Totals::new("s");
    for (seed, lengths) in [(5, vec![10, 30]), (4, vec![]), (2, vec![7, 30, 8]), (9, vec![29])] {
        let span = |ns: u64| Span { label: format!("{ns}"), from: SimTime(5), until: SimTime(5 + ns) };
        let spans = Shape::Spans(lengths.into_iter().map(span).collect());
        let figures = [("b", Figure::new("b", "b", spans))].into_iter().collect();
        totals.add(Totals::of_run(
            &crate::samples::plan("s", seed),
            &Outcome { figures, ..crate::samples::held(1) },
            false,
        ));
    }
    let FigureTotal { figure, seed } = &totals.figures["b"];
    let Shape::Spans(kept) = &figure.shape else { panic!("another shape") };
    assert_eq!((kept.len(), kept[0].length_ns(), *seed), (1, 30, Some(2)));
}

#[test]
fn totals_have_bounded_size() {
    fn size(value: &Value) -> usize {
        match value {
            Value::Object(fields) => fields.values().map(size).sum(),
            Value::Array(items) => items.iter().map(size).sum(),
            _ => 1,
        }
    }
    let outcome = crate::samples::failed(1);
    let mut totals = Totals::new("s");
    let mut sizes = BTreeMap::new();
    for seed in 0..200 {
        totals.add(Totals::of_run(&crate::samples::plan("s", seed), &outcome, false));
        sizes.insert(seed, size(&serde_json::to_value(&totals).unwrap()));
    }
    // Only the fingerprints grow, and only up to 100 seeds.
    assert_eq!((sizes[&10] + 89, sizes[&99]), (sizes[&99], sizes[&199]));
}

#[test]
fn levels_are_counted_seed_by_seed() {
    use groundhog_sim::plan::swarm::Level;
    let mut totals = Totals::new("s");
    for (seed, level) in
        [Level::Off, Level::Heavy, Level::Heavy, Level::Light, Level::Heavy].into_iter().enumerate()
    {
        let kinds = [("partitions", level), ("copies", Level::Light)];
        let swarm = kinds.into_iter().map(|(kind, level)| (kind.to_owned(), level)).collect();
        let plan = groundhog_sim::plan::Plan { swarm, ..crate::samples::plan("s", seed as u64) };
        totals.add(Totals::of_run(&plan, &crate::samples::held(1), false));
    }
    // A seed without swarm has no level.
    totals.add(Totals::of_run(&crate::samples::plan("s", 9), &crate::samples::held(1), false));
    let levels = |kind| {
        totals.swarm.get(kind).map(|seeds| (seeds[&Level::Off], seeds[&Level::Light], seeds[&Level::Heavy]))
    };
    assert_eq!((levels("partitions"), levels("copies")), (Some((1, 1, 3)), Some((0, 5, 0))));
    assert_eq!(levels("replays"), None);
}

#[test]
fn missed_and_unreached_coverage_points_are_listed() {
    let outcome = Outcome {
        coverage: BTreeMap::from([("death/power/receiver/renames", 1)]),
        ..crate::samples::held(1)
    };
    let mut totals = Totals::new("s");
    for seed in 0..20 {
        totals.add(Totals::of_run(&crate::samples::plan("s", seed), &outcome, false));
    }
    let scenario = crate::samples::scenario(totals, crate::samples::coverage());
    let missed: Vec<_> = scenario.missed().iter().map(|point| (point.id, point.reached, point.due)).collect();
    assert_eq!(missed, [("death/process/sender/directory-flush", 0, 1)]);
    let rates = scenario.point_rates();
    let unreached =
        rates.iter().filter(|point| point.standing == CoverageStatus::Unreached).map(|point| point.id);
    let expected = ["death/process/sender/directory-flush", "failed-batch-with-another-on-top"];
    assert_eq!(unreached.collect::<Vec<_>>(), expected);
}
