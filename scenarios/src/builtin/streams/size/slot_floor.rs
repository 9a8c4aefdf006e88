//! `groundhog size slot-floor`: floods one node, without faults, and counts the streams of the flooder and of honest
//! peers.

use super::ramp::{Output, load_failure};
use crate::support::{Result, target};
use groundhog_engine::streams::slots::{DEFAULT_SUCCESSORS, SlotLimits};
use groundhog_reports::{Exit, Failure, Sizing, count};
use groundhog_sim::run::{RunOptions, run};
use serde::Serialize;

/// The number of honest peers of the flooded node. Each has one stream per class.
const HONEST: u64 = 4;
const STREAMS_PER_EDGE: u64 = 4;

/// The hard capacity of a table.
const MAX_STREAMS: u64 = 16_384;

/// The most slots, and so nodes, that the flooder may have. This keeps the plan small.
const MAX_SLOTS: u64 = 256;

/// Settings that reduce `origin-flood` to no faults and one attacker that only opens new streams.
const FLOOD: &str = "time.chaos_ms=16000 time.settle_ms=1000 config.transaction_lifetime_ms=600000 links.hubs=1 \
                     load.bursts=40 load.relayed_per_mille=0 crashes.at_time=0 disks.failing_batches=0 disks.slow=0 \
                     adversaries.parties=1 adversaries.flood_every_us=100 adversaries.flood_relayed_per_mille=0 \
                     adversaries.flood_again_per_mille=0 adversaries.flood_application_per_mille=0 \
                     adversaries.flood_stamp_ms=0 adversaries.forged_per_mille=0 adversaries.away_us=1000 \
                     adversaries.signals=0 adversaries.replays=0";

/// Measure how many streams a flooder can open, and whether honest peers keep their slot floor.
#[derive(clap::Args)]
pub struct Arguments {
    /// Number of streams guaranteed to each connection slot [default: 32]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1_000))]
    floor: Option<u32>,
    /// Number of streams that all slots share above their floors [default: 3328]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(0..=16_384))]
    pool: Option<u32>,
    /// Numbers of slots that the flooder occupies.
    #[arg(long, value_name = "N,N", value_delimiter = ',', default_values_t = [1, 2, 4, 8, 16, 32, 64],
        value_parser = clap::value_parser!(u64).range(1..=MAX_SLOTS))]
    slots: Vec<u64>,
    /// Numbers of times that the flooder reconnects all its slots.
    #[arg(long, value_name = "N,N", value_delimiter = ',', default_values_t = [0, 2],
        value_parser = clap::value_parser!(u64).range(0..=6))]
    rotations: Vec<u64>,
    #[command(flatten)]
    output: Output,
}

/// One run in the series of rising loads.
#[derive(Clone, Debug, Serialize)]
struct Point {
    slots: u64,
    rotations: u64,
    streams_taken: u64,
    streams_taken_by_the_formula: u64,
    most_streams: u64,
    honest_refused_below_floor: u64,
    honest_refused_above_floor: u64,
    trouble: Option<Failure>,
}

const HEAD: [&str; 7] =
    ["slots", "rotations", "taken", "formula", "peak held", "refused below", "above floor"];

pub fn main(arguments: &Arguments) -> Result<Exit> {
    let defaults = SlotLimits::for_successors(DEFAULT_SUCCESSORS);
    let (floor, pool) = (arguments.floor.unwrap_or(defaults.floor), arguments.pool.unwrap_or(defaults.pool));
    let limits = SlotLimits { floor, pool, ..defaults };
    let (most, output) = (limits.max_streams(), &arguments.output);
    let run = |rotations, slots| point(output.seed, &limits, slots, rotations);
    let (_folder, points) = output.ramp("--rotations", &arguments.rotations, &arguments.slots, run)?;
    let answer = answer_sentence(&limits, &points);
    let curve = |points: &[Point]| {
        let point = |point: &Point| (point.slots, point.streams_taken, point.streams_taken_by_the_formula);
        (format!("{} rotations", points[0].rotations), points.iter().map(point).collect())
    };
    let cells = |point: &Point| {
        let Point { slots, rotations, streams_taken, streams_taken_by_the_formula, most_streams, .. } =
            *point;
        let refused = [point.honest_refused_below_floor, point.honest_refused_above_floor];
        let taken = [slots, rotations, streams_taken, streams_taken_by_the_formula, most_streams];
        taken.into_iter().chain(refused).map(count).collect()
    };
    let sizing = Sizing {
        title: "Does the slot floor withstand a flood?",
        answer: &answer,
        plotted: "Streams opened by the flooder, by number of slots",
        curves: points.chunk_by(|one, next| one.rotations == next.rotations).map(curve).collect(),
        limit: Some(("the table's limit", most)),
        head: HEAD.to_vec(),
        rows: points.iter().map(cells).collect(),
    };
    let note = format!(
        "Taken: streams opened by the flooder. Formula: the floors of all slots it used, plus the pool. \
         Peak held: streams in the table (limit {}). Refused: streams of the {HONEST} honest peers \
         during the flood.",
        count(most)
    );
    let failures = points.iter().filter_map(|point| point.trouble.clone()).collect();
    let json = serde_json::json!({
        "question": "slot-floor", "answer": answer, "seed": output.seed, "slots": limits.slots, "floor": floor,
        "pool": pool, "limit": most, "points": points,
    });
    output.print_and_write(&sizing, &note, &json, failures)
}

/// The number of slots charged to the flooder by the end. Honest connections keep their slots, and each
/// rotation takes the least used of the others.
fn charged(limits: &SlotLimits, slots: u64, rotations: u64) -> u64 {
    (slots * (rotations + 1)).min(u64::from(limits.slots).saturating_sub(HONEST))
}

/// The streams that a flooder opens if it sends more than enough: the floors of all slots that it ever held,
/// plus the pool.
fn formula(limits: &SlotLimits, slots: u64, rotations: u64) -> u64 {
    charged(limits, slots, rotations) * u64::from(limits.floor) + u64::from(limits.pool)
}

/// The fewest streams that the flooder must open; `formula` is the upper bound. Honest edges with more
/// streams than their floor take some of the pool, and each of them lowers the fair claim of the flooder's
/// slots. The table's hard capacity may also be reached first.
fn least_taken(limits: &SlotLimits, slots: u64, rotations: u64) -> u64 {
    let floor = u64::from(limits.floor);
    let mut pooled = u64::from(limits.pool);
    if floor < STREAMS_PER_EDGE {
        let claims = slots * pooled.div_ceil(slots + HONEST);
        pooled = claims.min(pooled.saturating_sub(HONEST * (STREAMS_PER_EDGE - floor)));
    }
    (charged(limits, slots, rotations) * floor + pooled).min(MAX_STREAMS - HONEST * STREAMS_PER_EDGE)
}

fn point(seed: u64, limits: &SlotLimits, slots: u64, rotations: u64) -> Result<Point> {
    let SlotLimits { slots: of, floor, pool, inbox, self_share, .. } = limits;
    let keys = u64::from(*floor) + u64::from(*pool).div_ceil(slots) + 20;
    let (capacity, waves) = ((limits.max_streams() + 100).min(MAX_STREAMS), rotations + 1);
    let settings = format!(
        "{FLOOD} nodes={} links.spokes={HONEST} config.slots={of} config.slot_floor={floor} config.slot_pool={pool} \
         config.inbox_share={inbox} config.self_share={self_share} config.stream_capacity={capacity} \
         adversaries.party_slots={slots} adversaries.flood_keys={keys} adversaries.rotations={rotations} \
         adversaries.flood_waves={waves} adversaries.flood_wave_ms={}",
        slots + 2 * HONEST + 4,
        16_000 / waves
    );
    let settings = settings.split(' ').map(target::setting).collect::<Result<Vec<_>, _>>()?;
    let outcome = run(&target::find("origin-flood", &settings)?[0].plan(seed, &[]), RunOptions::default())?;
    let flood = |column| outcome.counted("attackers", column);
    let (taken, formula) = (flood("streams opened"), formula(limits, slots, rotations));
    let expected = least_taken(limits, slots, rotations)..=formula;
    let differs = || {
        format!("the flooder opened {} streams, but the formula predicts {}", count(taken), count(formula))
    };
    let load = format!("{slots} slots, {rotations} rotations");
    Ok(Point {
        slots,
        rotations,
        streams_taken: taken,
        streams_taken_by_the_formula: formula,
        most_streams: flood("fullest table and its limit"),
        honest_refused_below_floor: flood("honest refused below floor"),
        honest_refused_above_floor: flood("honest refused above floor"),
        trouble: load_failure(&outcome, "size slot-floor", &load, (!expected.contains(&taken)).then(differs)),
    })
}

fn answer_sentence(limits: &SlotLimits, points: &[Point]) -> String {
    let most =
        points.iter().max_by_key(|point| (point.streams_taken, point.slots)).expect("a ramp has a load");
    let sum = |of: fn(&Point) -> u64| points.iter().map(of).sum::<u64>();
    let holds = match sum(|point| point.honest_refused_below_floor) {
        0 => "held".to_owned(),
        below => format!("did not hold ({} honest streams were refused below it)", count(below)),
    };
    let above = count(sum(|point| point.honest_refused_above_floor));
    let (had, slots) = (count(charged(limits, most.slots, most.rotations)), count(most.slots));
    let (taken, formula) = (count(most.streams_taken), count(most.streams_taken_by_the_formula));
    let limit = count(limits.max_streams());
    format!(
        "A floor of {} streams per slot {holds}, and {above} honest streams were refused above it. The \
         largest flood used {had} of {} slots, {slots} at a time, and opened {taken} streams (formula: \
         {formula}, table limit: {limit}).",
        limits.floor, limits.slots,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flooder_takes_the_floors_of_all_its_slots_and_the_pool() {
        let limits = SlotLimits::for_successors(DEFAULT_SUCCESSORS);
        for (slots, rotations, taken) in
            [(1, 0, 3_360), (8, 0, 3_584), (64, 0, 5_376), (64, 2, 9_472), (64, 6, 13_696)]
        {
            assert_eq!(formula(&limits, slots, rotations), taken, "{slots} slots, {rotations} rotations");
        }
    }
}
