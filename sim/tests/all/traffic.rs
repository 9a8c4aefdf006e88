//! Steady traffic with a third-party protection that has no code for it.

use crate::own_protection::vpn_scenario;
use crate::support::outcome_of;
use groundhog_core::latency::LADDER;
use groundhog_core::plan::notation::Notation;
use groundhog_sim::figures::Shape;
use groundhog_sim::metrics::{LATENCY_OVER_TIME, THROUGHPUT, THROUGHPUT_OVER_TIME};
use groundhog_sim::plan::generate;

#[test]
fn a_third_party_program_gets_traffic_and_throughput() {
    let scenario = vpn_scenario(&[
        ("traffic.rate_per_s", 20 * Notation::ONE),
        ("traffic.arrivals", 0),
        ("traffic.senders", 4),
        ("load.bursts", 0),
        ("load.after_quiesce_bursts", 0),
    ]);
    let outcome = outcome_of(&generate(&scenario, 0));
    assert!(outcome.has_passed(), "{:?}", outcome.violations);
    // 20 messages per second for the default duration of 10 s.
    assert_eq!(outcome.counted(THROUGHPUT, "offered"), 200);
    assert_eq!(outcome.counted(THROUGHPUT, "delivered"), 200);
}

#[test]
fn time_series_account_for_every_message_of_a_third_party_program() {
    let scenario = vpn_scenario(&[
        ("traffic.rate_per_s", 100 * Notation::ONE),
        ("traffic.arrivals", 0),
        ("links.loss_per_mille", 150),
        ("load.bursts", 0),
        ("load.after_quiesce_bursts", 0),
    ]);
    let outcome = outcome_of(&generate(&scenario, 0));
    let total = |name| outcome.counted(THROUGHPUT_OVER_TIME, name);
    assert_eq!((total("offered"), total("delivered")), (1_000, outcome.dispatched));
    assert_eq!(total("lost"), outcome.losses["link-loss"]);
    assert_eq!(total("delivered") + total("refused") + total("lost"), 1_000);

    let Shape::Rates(throughput_series) = &outcome.figures[THROUGHPUT_OVER_TIME].shape else {
        panic!("another shape")
    };
    // The traffic starts after one second, and offers a message every 10 ms. In slices of 50 ms, that is 20
    // empty slices and then 200 with 5 messages each.
    assert_eq!(outcome.slice_ns, 50_000_000);
    assert_eq!(throughput_series["offered"], [vec![0; 20], vec![5; 200]].concat());

    // The latency series has a maximum and a mean for each time slice. Both must agree with the run's
    // histogram.
    let Shape::Longest(latency_series) = &outcome.figures[LATENCY_OVER_TIME].shape else {
        panic!("another shape")
    };
    let Shape::Latency(latency) = &outcome.figures["latency"].shape else { panic!("another shape") };
    let histogram = &latency["packet"].from_intended;
    let longest_ns = *latency_series["maximum"].iter().max().expect("messages were delivered");
    assert!(histogram.equivalent(longest_ns, histogram.max()));
    let total_ns: u64 = latency_series["mean"]
        .iter()
        .zip(&throughput_series["delivered"])
        .map(|(mean, count)| mean * count)
        .sum();
    let mean_ns = total_ns as f64 / outcome.dispatched as f64;
    assert!((mean_ns / histogram.mean() - 1.0).abs() < 0.001);
}

#[test]
fn no_percentile_over_time_exceeds_the_maximum_of_its_interval() {
    let outcome = outcome_of(&generate(&vpn_scenario(&[("traffic.rate_per_s", 120 * Notation::ONE)]), 0));
    let Shape::Longest(series) = &outcome.figures[LATENCY_OVER_TIME].shape else { panic!("another shape") };
    assert!(!series["p50"].is_empty());
    for values in LADDER.iter().filter_map(|rank| series.get(rank.label)) {
        let mut maxima = series["maximum"].iter();
        for step in values.chunk_by(|value, next| value == next) {
            assert!(step[0] <= *maxima.by_ref().take(step.len()).max().expect("a slice"));
        }
    }
}
