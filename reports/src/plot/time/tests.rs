//! Tests of the charts over simulated time.
//!
//! The horizontal coordinate of a point is in nanoseconds. The vertical one is in millionths of a limit, or
//! in millionths of an event per second.

use super::limits::per_million;
use super::{NS_PER_S, TimeCharts, messages_over_time, metrics_over_time};
use crate::report::Run;
use groundhog_core::figures::{Figure, LimitUse, Shape, Span};
use groundhog_core::metrics::{BACKLOG_OVER_TIME, GAUGE_SAMPLES, LATENCY_OVER_TIME, THROUGHPUT_OVER_TIME};
use groundhog_core::outcome::Outcome;
use groundhog_core::plan::Crypto;
use groundhog_core::units::SimTime;
use groundhog_streams::benchmark_plans;

/// A time series has one value for each slice of 0.1 s.
const SLICE_NS: u64 = NS_PER_S / 10;

/// A run of 1,000 slices with these metrics. `Shape::Rates` holds a count for each slice, and `Shape::Longest` a maximum.
fn outcome_with(figures: Vec<(&'static str, Shape)>) -> Outcome {
    let figures = figures.into_iter().map(|(id, shape)| (id, Figure::new(id, "things", shape))).collect();
    Outcome { covered: SimTime(1_000 * SLICE_NS), slice_ns: SLICE_NS, figures, ..Outcome::default() }
}

fn charts_of(build_charts: fn(Run<'_>) -> TimeCharts, outcome: &Outcome) -> TimeCharts {
    // Any plan will do, because the outcome has no faults to look up in it.
    let plan = benchmark_plans::admissions(benchmark_plans::FEWEST_NODES, 1, Crypto::KeyedHash);
    build_charts((&plan, outcome))
}

fn charts(build_charts: fn(Run<'_>) -> TimeCharts, figures: Vec<(&'static str, Shape)>) -> TimeCharts {
    charts_of(build_charts, &outcome_with(figures))
}

/// A limit of 100 with a peak use of 50, and with this use in each slice.
fn limit(over_time: Vec<u64>) -> Shape {
    Shape::Limit { used: LimitUse { most: 50, limit: 100 }, over_time }
}

const NAMES: [&str; 11] = ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k"];

#[test]
fn no_two_series_of_a_chart_share_a_colour() {
    let many = || NAMES.into_iter().map(|name| (name, vec![1, 50])).collect();
    let mut figures = vec![("rates", Shape::Rates(many())), ("durations", Shape::Longest(many()))];
    figures.extend(NAMES.map(|name| (name, limit(vec![1, 50]))));
    let plots = charts(metrics_over_time, figures).plots;
    // There are eight colours, so the 11 rates, 11 durations and 11 limits need two charts each.
    assert_eq!(plots.iter().map(|plot| plot.lines.len()).collect::<Vec<_>>(), [8, 3, 8, 3, 8, 3]);
    for plot in plots {
        for (index, line) in plot.lines.iter().enumerate() {
            assert!(plot.lines[..index].iter().all(|other| other.colour != line.colour), "{}", plot.title);
        }
    }
}

#[test]
fn samples_are_dots_and_levels_last_to_the_end_of_the_chart() {
    // A *level* is a limit whose use is known at all times. The limit "sampled" is read only now and then, so
    // its own series is empty. Its readings are under its name in the metric `GAUGE_SAMPLES`, where a 0 means
    // that a slice has no sample.
    let samples = Shape::Longest([("sampled", vec![0, 50, 0, 0, 20])].into_iter().collect());
    let figures =
        vec![("level", limit(vec![50, 10])), ("sampled", limit(Vec::new())), (GAUGE_SAMPLES, samples)];
    let TimeCharts { plots, until_ns } = charts(metrics_over_time, figures);
    let [level, sampled] = &plots[0].lines[..] else { panic!("there are two limits") };
    // The last sample is in the fifth slice, which ends at 0.5 s. The chart adds a margin of 4 %, and so ends
    // at 0.52 s, inside the sixth slice. The level keeps its last value of 10 % until that slice ends.
    assert_eq!((until_ns, level.points.last()), (520_000_000, Some(&(6e8, 1e5))));
    // The samples of 50 % and 20 % are dots in the middle of the second and the fifth slice.
    assert_eq!(sampled.points, []);
    assert_eq!(sampled.dots, [(1.5e8, 5e5), (4.5e8, 2e5)]);
}

#[test]
fn a_low_steady_rate_is_level_and_the_idle_end_of_the_run_is_left_out() {
    // Five events per second, during the first 50 of 100 seconds.
    let every_other_slice = (0..500).map(|slice| slice % 2).collect();
    let rates = Shape::Rates([("offered", every_other_slice)].into_iter().collect());
    let TimeCharts { plots, until_ns } =
        charts(|run| messages_over_time(run, &[], &[]), vec![(THROUGHPUT_OVER_TIME, rates)]);
    // The chart ends 4 % after the last event.
    assert_eq!(until_ns, 52 * NS_PER_S);
    assert_eq!(plots[0].lines[0].points, [(0.0, 5e6), (50e9, 5e6), (50e9, 0.0), (52e9, 0.0)]);
}

#[test]
fn regular_traffic_is_level_at_any_interval_with_its_outcomes_stacked_under_it() {
    for interval in [2, 3, 7, 12] {
        let counts =
            |count: u64| Vec::from_iter((0..168).map(|slice| if slice % interval == 0 { count } else { 0 }));
        let rates = [("offered", counts(2)), ("delivered", counts(1)), ("refused", counts(1))];
        let figures = vec![
            (THROUGHPUT_OVER_TIME, Shape::Rates(rates.into_iter().collect())),
            (BACKLOG_OVER_TIME, Shape::Rates([("highest", counts(2))].into_iter().collect())),
        ];
        let plots = charts(|run| messages_over_time(run, &[], &[]), figures).plots;
        for plot in &plots {
            let [line] = &plot.lines[..] else { panic!("one line") };
            assert!(line.points[1].0 > 15e9, "every {interval} slices: {:?}", line.points);
        }
        let (_, offered) = plots[0].lines[0].points[0];
        let (bottom, top) = plots[0].bands.iter().find(|band| band.name == "refused").unwrap().y_range;
        assert!((bottom - offered / 2.0).abs() < 2.0 && (top - offered).abs() < 2.0);
    }
}

#[test]
fn any_use_of_a_limit_is_visible() {
    // One of 16,384 is 61.04 millionths, which is rounded up.
    assert_eq!([0, 1, 8_192, 16_384].map(|used| per_million(used, 16_384)), [0, 62, 500_000, 1_000_000]);
}

#[test]
fn a_latency_percentile_is_a_line_that_stops_while_nothing_is_delivered() {
    let series = ["mean", "maximum", "p50"].map(|name| (name, vec![10, 0, 100]));
    let latency = Shape::Longest(series.into_iter().collect());
    let message = |(class, at_ns, latency_ns): (&str, u64, u64)| Span {
        label: class.to_owned(),
        from: SimTime(at_ns),
        until: SimTime(at_ns + latency_ns),
    };
    let mut outcome = outcome_with(vec![(LATENCY_OVER_TIME, latency)]);
    outcome.periods.messages = [("control", 0, 10), ("mail", 2 * SLICE_NS, 100)].map(message).into();
    let plots = charts_of(|run| messages_over_time(run, &[], &[]), &outcome).plots;
    let [control, mail, before, after] = &plots[0].lines[..] else { panic!("two classes and two steps") };
    assert_eq!((control.name.as_str(), &control.dots[..]), ("control", &[(10.0, 1.0)][..]));
    assert_ne!(control.colour, mail.colour);
    // The vertical coordinate is the logarithm of the latency.
    assert_eq!(before.points, [(0.0, 1.0), (1e8, 1.0)]);
    assert_eq!(after.points, [(2e8, 2.0), (3e8, 2.0)]);
}
