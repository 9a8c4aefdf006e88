//! Charts of faults and metrics over simulated time.

use super::theme::{Colour, FAILED, FAULT};
use super::{Axis, Band, Line, Plot, place};
use crate::format::{counted, decimal, round_duration};
use crate::sections::span_words;
use groundhog_sim::figures::{ByName, Figure, LimitUse, Shape};
use groundhog_sim::outcome::{FaultSpan, Outcome};
use std::collections::BTreeMap;

const NS_PER_S: u64 = 1_000_000_000;
const FAULTS: &str = "active faults (stronger: more at once)";

/// The maximum number of faults in a tooltip.
const MOST_NAMED: usize = 5;

/// The charts of a run over simulated time: faults, latency, rates and limits. Empty ones are omitted.
pub(crate) fn over_time(outcome: &Outcome) -> Vec<Plot> {
    let plots = |of: fn(&Figure, &Outcome) -> Option<Plot>| {
        outcome.figures.values().filter_map(move |figure| of(figure, outcome))
    };
    faults(outcome).into_iter().chain(plots(longest)).chain(plots(rates)).chain(limits(outcome)).collect()
}

/// The maximum latency of each time slice.
fn longest(figure: &Figure, outcome: &Outcome) -> Option<Plot> {
    let Shape::Longest(lines) = &figure.shape else { return None };
    let all = || lines.values().flatten().copied().filter(|ns| *ns > 0);
    let y = Axis::logarithmic(all().min()?, all().max()?, round_duration);
    let mut plot = plot(format!("{} over time", figure.title), lines, y, outcome);
    for line in &mut plot.lines {
        let dots = std::mem::take(&mut line.points).into_iter().filter(|(_, ns)| *ns > 0.0);
        line.dots = dots.map(|(at, ns)| (at, ns.log10())).collect();
    }
    Some(plot)
}

/// How often each of several things happened; `None` where nothing did.
fn rates(figure: &Figure, outcome: &Outcome) -> Option<Plot> {
    let Shape::Rates(counts) = &figure.shape else { return None };
    let most = counts.values().flatten().copied().max().filter(|most| *most > 0)?;
    // Low rates are shown per hour.
    let is_frequent = u128::from(most) * u128::from(NS_PER_S) >= u128::from(outcome.slice_ns);
    let (unit_ns, unit) = if is_frequent { (NS_PER_S, "second") } else { (3_600 * NS_PER_S, "hour") };
    // In thousandths, so that a few events a day do not round to zero.
    let rate = |count: &u64| {
        let rate = 1_000 * u128::from(*count) * u128::from(unit_ns) / u128::from(outcome.slice_ns.max(1));
        u64::try_from(rate).unwrap_or(u64::MAX)
    };
    let lines = counts.iter().map(|(name, counts)| (*name, counts.iter().map(rate).collect())).collect();
    let about = format!("{} per {unit}", figure.title);
    Some(plot(about, &lines, Axis::linear(rate(&most), 6, |rate| decimal(place(rate) / 1_000.0)), outcome))
}

/// The share of each limit that was in use, and along the top the spans that were counted; `None` where nothing was in use.
fn limits(outcome: &Outcome) -> Option<Plot> {
    let of_figure = |figure: &Figure| match &figure.shape {
        Shape::Limit { used, over_time } if !over_time.is_empty() => {
            Some((figure.title, over_time.iter().map(|now| per_mille(*now, *used)).collect()))
        }
        _ => None,
    };
    let lines: ByName<Vec<u64>> = outcome.figures.values().filter_map(of_figure).collect();
    let most = lines.values().flatten().copied().max().filter(|most| *most > 0)?;
    let y = Axis::linear(most, 6, |share| format!("{} %", place(share) / 10.0));
    let (top, height) = (y.until, y.until * 0.035);
    let mut plot = plot("Share of each limit in use".to_owned(), &lines, y, outcome);
    for figure in outcome.figures.values() {
        let Shape::Spans(spans) = &figure.shape else { continue };
        plot.bands.extend(spans.iter().map(|span| Band {
            colour: FAILED,
            name: figure.title.to_owned(),
            tooltip: span.label.clone(),
            across: (place(span.from.0), place(span.until.0)),
            up: (top - height, top),
            opacity: 1.0,
        }));
    }
    Some(plot)
}

/// In thousandths, rounded up, so that one stream shows.
fn per_mille(now: u64, LimitUse { limit, .. }: LimitUse) -> u64 {
    (now * 1_000).div_ceil(limit.max(1))
}

/// One number for each slice and line; what is zero all the time is left out.
fn plot(about: String, lines: &ByName<Vec<u64>>, y: Axis, outcome: &Outcome) -> Plot {
    let middle = |slice: usize| place(outcome.slice_ns) * (place(slice as u64) + 0.5);
    let line = |(colour, (name, numbers)): (usize, (&&str, &Vec<u64>))| {
        let points = numbers.iter().enumerate().map(|(slice, number)| (middle(slice), place(*number)));
        Line::new(name, Colour::series(colour), points.collect())
    };
    let lines = lines.iter().enumerate().filter(|(_, (_, numbers))| numbers.iter().any(|number| *number > 0));
    let lines = lines.map(line).collect();
    Plot { bands: behind(outcome, &y), lines, ..against_time(&about, y, outcome) }
}

/// An empty chart with simulated time on the horizontal axis.
fn against_time(title: &str, y: Axis, outcome: &Outcome) -> Plot {
    let until = outcome.covered.0.max(outcome.slice_ns).max(1);
    let long_units = [(86_400 * NS_PER_S, "d"), (3_600 * NS_PER_S, "h"), (60 * NS_PER_S, "min")];
    let long_unit = long_units.into_iter().find(|(unit_ns, _)| until >= 4 * unit_ns);
    let x = move |labels| {
        let (unit_ns, ticks) = match long_unit {
            Some((unit_ns, unit)) => {
                (unit_ns, Axis::linear(until / unit_ns, labels, |tick| format!("{tick} {unit}")))
            }
            None => (1, Axis::linear(until, labels, round_duration)),
        };
        let labels = ticks.labels.into_iter().map(|(tick, label)| (tick * place(unit_ns), label));
        Axis {
            from: 0.0,
            until: place(until),
            labels: labels.filter(|(ns, _)| *ns <= place(until)).collect(),
        }
    };
    Plot::new(title, "simulated time", x, y)
}

/// Background bands that darken with the number of active faults.
fn behind(outcome: &Outcome, y: &Axis) -> Vec<Band> {
    let slice = |ns: u64| (ns.min(outcome.covered.0) / outcome.slice_ns.max(1)) as usize;
    let mut on = vec![Vec::new(); slice(u64::MAX) + 1];
    for (place, span) in outcome.fault_spans.iter().enumerate() {
        on[slice(span.from.0)..=slice(span.until.0)].iter_mut().for_each(|on| on.push(place));
    }
    let mut from = 0;
    let bands = on.chunk_by(|one, next| one == next).map(|alike| {
        let across = [from, from + alike.len()].map(|slice| place(outcome.slice_ns) * place(slice as u64));
        from += alike.len();
        let on = &alike[0];
        let mut named: Vec<String> =
            on.iter().take(MOST_NAMED).map(|span| span_words(&outcome.fault_spans[*span])).collect();
        if on.len() > named.len() {
            named.push(format!("and {} more", on.len() - named.len()));
        }
        let opacity = 0.08 + 0.08 * place(on.len().min(6) as u64);
        Band {
            name: FAULTS.to_owned(),
            tooltip: named.join("\n"),
            colour: FAULT,
            opacity,
            across: across.into(),
            up: (y.from, y.until),
        }
    });
    bands.filter(|band| !band.tooltip.is_empty()).collect()
}

const FAULT_ROW_HEIGHT: u32 = 34;

/// The narrowest bar is the run's length divided by this. It also bounds the number of bars in a row.
const MAX_BARS: u64 = 300;

/// A fault, or several that are too close to distinguish.
struct Bar<'a> {
    first: &'a FaultSpan,
    until_ns: u64,
    others: u64,
}

/// A timeline with a row for each kind of fault, if any took effect.
fn faults(outcome: &Outcome) -> Option<Plot> {
    let mut kinds: BTreeMap<&str, Vec<&FaultSpan>> = BTreeMap::new();
    outcome.fault_spans.iter().for_each(|span| kinds.entry(span.kind).or_default().push(span));
    if kinds.is_empty() {
        return None;
    }
    let mut plot = against_time("Faults", Axis::rows(kinds.len()), outcome);
    plot.height = FAULT_ROW_HEIGHT * kinds.len() as u32;
    for (row, (kind, spans)) in kinds.iter().enumerate() {
        let top = place(row as u64);
        plot.row_captions.push(kind.replace('-', " "));
        for bar in bars(spans, outcome.covered.0 / MAX_BARS) {
            let mut tooltip = span_words(bar.first);
            if bar.others > 0 {
                tooltip += &format!(", and {}", counted(bar.others, "other fault"));
            }
            let across = (place(bar.first.from.0), place(bar.until_ns));
            let up = (top + 0.92, top + 0.68);
            plot.bands.push(Band { name: String::new(), tooltip, colour: FAULT, opacity: 1.0, across, up });
        }
    }
    Some(plot)
}

/// Widens spans to `min_ns` and merges those that then overlap.
fn bars<'a>(spans: &[&'a FaultSpan], min_ns: u64) -> Vec<Bar<'a>> {
    let mut bars: Vec<Bar<'_>> = Vec::new();
    for span in spans {
        let until_ns = span.until.0.max(span.from.0.saturating_add(min_ns));
        match bars.last_mut().filter(|last| span.from.0 <= last.until_ns) {
            Some(last) => {
                last.until_ns = last.until_ns.max(until_ns);
                last.others += 1;
            }
            None => bars.push(Bar { first: span, until_ns, others: 0 }),
        }
    }
    bars
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_share_is_of_its_limit_and_one_stream_shows() {
        let limit = LimitUse { most: 0, limit: 16_384 };
        assert_eq!([0, 1, 8_192, 16_384].map(|used| per_mille(used, limit)), [0, 1, 500, 1_000]);
    }
}
