//! Generates the temporary faults of links: the `[network]` section of a scenario, except for its stalls.

use super::adjust::{DELAY_ENDS_WITH_PERIOD, Effect};
use super::{Draft, Span};
use crate::plan::keys::NETWORK;
use crate::plan::series::delay;
use crate::plan::{Dice, Key, LinkFault};

struct LinkFaultKind {
    count_key: &'static Key,
    /// The name of their random streams.
    purpose: &'static str,
    build: fn(&Draft, &mut Dice) -> LinkFault,
}

const LINK_FAULT_KINDS: [LinkFaultKind; 5] = [
    LinkFaultKind {
        count_key: &NETWORK.partitions,
        purpose: "partition",
        build: |_, _| LinkFault::Partition,
    },
    LinkFaultKind {
        count_key: &NETWORK.losses,
        purpose: "loss",
        build: |draft, dice| LinkFault::Loss { per_mille: draft.roll(&NETWORK.loss_per_mille, dice) },
    },
    LinkFaultKind {
        count_key: &NETWORK.duplicates,
        purpose: "duplicate",
        build: |draft, dice| LinkFault::Duplicate {
            per_mille: draft.roll(&NETWORK.duplicate_per_mille, dice),
        },
    },
    LinkFaultKind {
        count_key: &NETWORK.delays,
        purpose: "delay",
        build: |draft, dice| LinkFault::Delay { us: draft.roll(&NETWORK.delay_us, dice) },
    },
    LinkFaultKind {
        count_key: &NETWORK.narrow,
        purpose: "narrow",
        build: |draft, dice| LinkFault::Bandwidth {
            bytes_per_s: draft.roll(&NETWORK.narrow_bytes_per_s, dice),
        },
    },
];

/// Adds the faults that the `[network]` section asks for.
pub(super) fn add_faults(draft: &mut Draft) {
    for LinkFaultKind { count_key, purpose, build } in LINK_FAULT_KINDS {
        for mut dice in draft.each_fault(count_key, purpose) {
            let ends = draft.busy_link(&mut dice);
            let span = sample_period(draft, count_key, &mut dice);
            let one_way = sample_one_way(draft, &mut dice);
            let fault = build(draft, &mut dice);
            if let LinkFault::Delay { us } = fault {
                let applied_us = us.min(span.until_us - span.from_us);
                draft.report_adjustment(&NETWORK.delay_us, us, applied_us, DELAY_ENDS_WITH_PERIOD);
            }
            draft.link_fault(ends, one_way, span, fault);
        }
    }
}

/// Samples the period of one of the faults that `count_key` counts.
fn sample_period(draft: &Draft, count_key: &Key, dice: &mut Dice) -> Span {
    let requested_ms: u64 = draft.roll(&NETWORK.lasts_ms, dice);
    let mut lasts_ms = requested_ms;
    if count_key.path == NETWORK.delays.path {
        lasts_ms += delay::added_period_ms(&draft.scenario);
        let explanation = "periods of delay were lengthened, so that frames get the whole delay";
        draft.report_effect(NETWORK.lasts_ms.path, requested_ms, lasts_ms, explanation, Effect::Harmless);
    }
    draft.report_if_shortened(&NETWORK.lasts_ms, lasts_ms, draft.span(dice, lasts_ms))
}

/// Decides whether a fault affects only one direction. Steady traffic measures the worse case, a fault in
/// both directions, unless the scenario asks for one-way faults.
fn sample_one_way(draft: &Draft, dice: &mut Dice) -> bool {
    let scenario_sets_one_way = draft.scenario.draws.contains_key(NETWORK.one_way_per_mille.path);
    let may_be_one_way = dice.aim.is_none() || scenario_sets_one_way;
    draft.chance(&NETWORK.one_way_per_mille, dice) && may_be_one_way
}
