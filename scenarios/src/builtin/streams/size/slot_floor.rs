//! `groundhog size slot-floor`: floods one node, without faults, and counts the streams of the flooder and of
//! honest peers.
//!
//! In a *rotation*, the flooder reconnects to get other slots and their floors. The number of streams that it
//! opens is compared with a formula. There is one run, a [`Point`], for each combination of `--rotations` and
//! `--slots`.

use super::ramp::{RampOptions, load_failure};
use crate::error::Result;
use crate::input::arguments::parse_setting;
use crate::input::targets;
use groundhog_core::words::count;
use groundhog_engine::streams::slots::{DEFAULT_SUCCESSORS, SlotLimits};
use groundhog_reports::curves::Sizing;
use groundhog_reports::{Exit, Failure};
use groundhog_sim::plan::Plan;
use groundhog_sim::run::{RunOptions, run};
use serde::Serialize;

/// The number of honest peers of the flooded node. Each has one stream per class.
const HONEST_PEERS: u64 = 4;
const STREAMS_PER_PEER: u64 = 4;

/// The hard capacity of a table.
const MAX_STREAMS: u64 = 16_384;

/// The most slots that the flooder may hold. Each needs a node of its own, so this keeps the plan small.
const MAX_SLOTS: u64 = 256;

/// The length of the flood. It must equal `time.chaos_ms` in `FLOOD_SETTINGS`.
const FLOOD_MS: u64 = 16_000;

/// The number of streams that each of the flooder's slots tries to open beyond what it can get, so that it
/// reaches its limit.
const EXCESS_ATTEMPTS: u64 = 20;

/// The table's capacity beyond the sum of all shares, so that the slot limits are reached first.
const SPARE_CAPACITY: u64 = 100;

/// Settings that reduce `origin-flood` to no faults and one attacker that only opens new streams.
const FLOOD_SETTINGS: &str = "time.chaos_ms=16000 time.settle_ms=1000 config.transaction_lifetime_ms=600000 links.hubs=1 \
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
    output: RampOptions,
}

/// The result of one run.
#[derive(Clone, Debug, Serialize)]
struct Point {
    /// The number of slots that the flooder holds at a time.
    slots: u64,
    rotations: u64,
    /// The streams that the flooder opened.
    streams_taken: u64,
    streams_taken_by_the_formula: u64,
    /// The peak number of streams in the node's table.
    most_streams: u64,
    /// The honest streams that were refused although their slot was below its floor.
    honest_refused_below_floor: u64,
    /// The honest streams that were refused when their slot had filled its floor.
    honest_refused_above_floor: u64,
    /// A violated invariant, an early stop, or a mismatch with the formula.
    trouble: Option<Failure>,
}

const HEADINGS: [&str; 7] =
    ["slots", "rotations", "taken", "formula", "peak held", "refused below", "above floor"];

pub fn main(arguments: &Arguments) -> Result<Exit> {
    let defaults = SlotLimits::for_successors(DEFAULT_SUCCESSORS);
    let floor = arguments.floor.unwrap_or(defaults.floor);
    let pool = arguments.pool.unwrap_or(defaults.pool);
    let limits = SlotLimits { floor, pool, ..defaults };
    let table_limit = limits.max_streams();
    let options = &arguments.output;
    let measure = |rotations, flooder_slots| run_point(options.seed, &limits, flooder_slots, rotations);
    // The points are sorted by rotations and then by slots.
    let (_output_folder_lock, points) =
        options.run_all("--rotations", &arguments.rotations, &arguments.slots, measure)?;
    let answer = answer_sentence(&limits, &points);
    // The chart has one curve for each number of rotations.
    let curve = |points: &[Point]| {
        let coordinates =
            |point: &Point| (point.slots, point.streams_taken, point.streams_taken_by_the_formula);
        (format!("{} rotations", points[0].rotations), points.iter().map(coordinates).collect())
    };
    let sizing = Sizing {
        title: "Does the slot floor withstand a flood?",
        answer: &answer,
        plotted: "Streams opened by the flooder, by number of slots",
        curves: points.chunk_by(|point, next| point.rotations == next.rotations).map(curve).collect(),
        limit: Some(("the table's limit", table_limit)),
        head: HEADINGS.to_vec(),
        rows: points.iter().map(table_row).collect(),
    };
    let note = format!(
        "Taken: streams opened by the flooder. Formula: the floors of all slots it used, plus the pool. \
         Peak held: streams in the table (limit {}). Refused: streams of the {HONEST_PEERS} honest peers \
         during the flood.",
        count(table_limit)
    );
    let failures = points.iter().filter_map(|point| point.trouble.clone()).collect();
    let json = serde_json::json!({
        "question": "slot-floor", "answer": answer, "seed": options.seed, "slots": limits.slots, "floor": floor,
        "pool": pool, "limit": table_limit, "points": points,
    });
    options.print_and_write(&sizing, &note, &json, failures)
}

/// The cells under [`HEADINGS`].
fn table_row(point: &Point) -> Vec<String> {
    let values = [
        point.slots,
        point.rotations,
        point.streams_taken,
        point.streams_taken_by_the_formula,
        point.most_streams,
        point.honest_refused_below_floor,
        point.honest_refused_above_floor,
    ];
    values.into_iter().map(count).collect()
}

/// The number of slots charged to the flooder by the end. Honest connections keep their slots, and each
/// rotation takes the least used of the others.
fn slots_used(limits: &SlotLimits, flooder_slots: u64, rotations: u64) -> u64 {
    (flooder_slots * (rotations + 1)).min(u64::from(limits.slots).saturating_sub(HONEST_PEERS))
}

/// The streams that a flooder opens if it sends more than enough: the floors of all slots that it ever held,
/// plus the pool.
fn formula(limits: &SlotLimits, flooder_slots: u64, rotations: u64) -> u64 {
    slots_used(limits, flooder_slots, rotations) * u64::from(limits.floor) + u64::from(limits.pool)
}

/// The fewest streams that the flooder must open; [`formula`] is the upper bound.
fn min_streams_taken(limits: &SlotLimits, flooder_slots: u64, rotations: u64) -> u64 {
    let floor = u64::from(limits.floor);
    let mut pooled = u64::from(limits.pool);
    if floor < STREAMS_PER_PEER {
        // The honest peers exceed their floor, so they compete for the pool. The flooder can then count only
        // on an equal share for each of its slots, and on no more than the honest peers leave.
        let fair_shares = flooder_slots * pooled.div_ceil(flooder_slots + HONEST_PEERS);
        let left_by_honest_peers = pooled.saturating_sub(HONEST_PEERS * (STREAMS_PER_PEER - floor));
        pooled = fair_shares.min(left_by_honest_peers);
    }
    let room_in_table = MAX_STREAMS - HONEST_PEERS * STREAMS_PER_PEER;
    (slots_used(limits, flooder_slots, rotations) * floor + pooled).min(room_in_table)
}

/// The plan in which a flooder tries to open more streams than its slots allow.
fn flood_plan(seed: u64, limits: &SlotLimits, flooder_slots: u64, rotations: u64) -> Result<Plan> {
    let SlotLimits { slots: total_slots, floor, pool, inbox, self_share, .. } = limits;
    let attempts_per_slot = u64::from(*floor) + u64::from(*pool).div_ceil(flooder_slots) + EXCESS_ATTEMPTS;
    let capacity = (limits.max_streams() + SPARE_CAPACITY).min(MAX_STREAMS);
    // The flooder sends one wave on its first connections, and one after each rotation.
    let waves = rotations + 1;
    let wave_ms = FLOOD_MS / waves;
    // Each of the flooder's slots needs a node, as do the flooded node and its honest peers. The rest are
    // spare.
    let nodes = flooder_slots + 2 * HONEST_PEERS + 4;
    let settings = format!(
        "{FLOOD_SETTINGS} nodes={nodes} links.spokes={HONEST_PEERS} config.slots={total_slots} config.slot_floor={floor} config.slot_pool={pool} \
         config.inbox_share={inbox} config.self_share={self_share} config.stream_capacity={capacity} \
         adversaries.party_slots={flooder_slots} adversaries.flood_keys={attempts_per_slot} adversaries.rotations={rotations} \
         adversaries.flood_waves={waves} adversaries.flood_wave_ms={wave_ms}"
    );
    let settings = settings.split(' ').map(parse_setting).collect::<Result<Vec<_>, _>>()?;
    Ok(targets::find("origin-flood", &settings)?[0].plan(seed, &[]))
}

/// Simulates a flooder that holds `flooder_slots` of the node's slots at a time.
fn run_point(seed: u64, limits: &SlotLimits, flooder_slots: u64, rotations: u64) -> Result<Point> {
    let plan = flood_plan(seed, limits, flooder_slots, rotations)?;
    let outcome = run(&plan, RunOptions::default())?;
    let floods = outcome.readings().floods.expect("a run of streams counts its floods");
    let [honest_refused_below_floor, honest_refused_above_floor] = floods.honest_refused;
    let taken = floods.opened;
    let predicted = formula(limits, flooder_slots, rotations);
    let expected = min_streams_taken(limits, flooder_slots, rotations)..=predicted;
    let mismatch = (!expected.contains(&taken)).then(|| {
        format!("the flooder opened {} streams, but the formula predicts {}", count(taken), count(predicted))
    });
    let load = format!("{flooder_slots} slots, {rotations} rotations");
    Ok(Point {
        slots: flooder_slots,
        rotations,
        streams_taken: taken,
        streams_taken_by_the_formula: predicted,
        // This column holds a peak and a limit. Reading it as a count returns the peak.
        most_streams: floods.most_streams,
        honest_refused_below_floor,
        honest_refused_above_floor,
        trouble: load_failure(&outcome, "size slot-floor", &load, mismatch),
    })
}

fn answer_sentence(limits: &SlotLimits, points: &[Point]) -> String {
    let largest =
        points.iter().max_by_key(|point| (point.streams_taken, point.slots)).expect("a ramp has a load");
    let sum = |field: fn(&Point) -> u64| points.iter().map(field).sum::<u64>();
    let floor_verdict = match sum(|point| point.honest_refused_below_floor) {
        0 => "held".to_owned(),
        below => format!("did not hold ({} honest streams were refused below it)", count(below)),
    };
    let above = count(sum(|point| point.honest_refused_above_floor));
    let used = count(slots_used(limits, largest.slots, largest.rotations));
    let slots = count(largest.slots);
    let taken = count(largest.streams_taken);
    let formula = count(largest.streams_taken_by_the_formula);
    let limit = count(limits.max_streams());
    format!(
        "A floor of {} streams per slot {floor_verdict}, and {above} honest streams were refused above it. The \
         largest flood used {used} of {} slots, {slots} at a time, and opened {taken} streams (formula: \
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
        // Each expected value is 32 streams for each slot used, plus the pool of 3,328. Two rotations of 64
        // slots use 192. Six use all 324 that the four honest peers leave of the node's 328.
        for (slots, rotations, taken) in
            [(1, 0, 3_360), (8, 0, 3_584), (64, 0, 5_376), (64, 2, 9_472), (64, 6, 13_696)]
        {
            assert_eq!(formula(&limits, slots, rotations), taken, "{slots} slots, {rotations} rotations");
        }
    }
}
