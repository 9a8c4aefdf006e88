//! Generates the `[scenes]` section: long bursts, and stalls that test whether classes are isolated. A
//! *scene* is a stall or burst together with the traffic that is arranged for it.
//!
//! While one class or channel between two nodes is stalled, the other traffic overtakes it by more than a
//! replay window. The stalled messages must still be admitted when they arrive, and must not delay the
//! others.

use super::draft::prelude::*;
use crate::keys::{LOAD, SCENES};
use groundhog_core::plan::keys::{LINKS, TIME};
use groundhog_core::plan::{Draw, Scenario};

/// Returns the scenario to use for this seed. A quiet seed keeps only the load and the stalls of `[scenes]`:
/// bandwidth is unlimited, and each stall lasts until the end of the fault period.
pub(crate) fn scenario_for_seed(scenario: &Scenario, seed: u64) -> Scenario {
    let mut adapted = scenario.clone();
    let quiet_per_mille = scenario.roll(&SCENES.quiet_per_mille, &mut Dice::new(seed, "quiet", 0));
    let is_quiet = Dice::new(seed, "quiet", 1).per_mille(quiet_per_mille);
    if !is_quiet {
        return adapted;
    }
    // Removing a key restores its default.
    let fault_sections = ["crashes.", "disks.", "network.", "handlers.", "clocks."];
    let reset_keys = [LINKS.jitter_us.path, LOAD.bytes.path];
    adapted.draws.retain(|path, _| {
        let is_fault = fault_sections.iter().any(|section| path.starts_with(section));
        !is_fault && !reset_keys.contains(path)
    });
    let unlimited = Draw::Fixed(0);
    adapted.draws.insert(LINKS.bandwidth_bytes_per_s.path, unlimited);
    for key in [&TIME.chaos_ms, &SCENES.lasts_ms] {
        adapted.draws.insert(key.path, scenario.distribution(&SCENES.quiet_chaos_ms));
    }
    adapted
}

/// The latest start of the other classes' traffic, measured from the start of a stall.
const MAX_OVERTAKING_DELAY_US: u64 = 100_000;

enum Stalled {
    /// The destination's handler of the class.
    Handler,
    /// The channel that carries the class.
    Channel,
    /// The receiving end of that channel.
    Receiver,
}

pub(crate) fn generate(draft: &mut Draft<'_>) {
    for dice in draft.each_fault(&SCENES.stalled_classes, "stalled-class") {
        add_stall(draft, dice, Stalled::Handler, &SCENES.behind);
    }
    // The string only names the random stream. Changing it would change the plans of existing seeds.
    for dice in draft.each_fault(&SCENES.stalled_channels, "stalled-pool") {
        add_stall(draft, dice, Stalled::Channel, &SCENES.behind);
    }
    // A stalled receiver still acknowledges frames, so the sender's lane keeps sending. Only a long burst
    // reveals reordering then, so the number of messages comes from the key `flood`.
    for dice in draft.each_fault(&SCENES.stalled_receivers, "stalled-receiver") {
        add_stall(draft, dice, Stalled::Receiver, &SCENES.flood);
    }
    for mut dice in draft.each_fault(&SCENES.floods, "flood") {
        let (from, to) = draft.busy_link(&mut dice);
        // Start in the first three quarters of the fault period; the bound is exclusive.
        let at_us = draft.start_us(&mut dice, draft.chaos_us * 3 / 4 + 1, NO_DURATION);
        let class = any_class(&mut dice);
        let count = draft.roll(&SCENES.flood, &mut dice);
        let every_us = draft.roll(&SCENES.every_us, &mut dice);
        let flood = Burst { count, every_us, ..draft.one_message(to, class) };
        draft.add_action_in_fault_period(at_us, from, Act::Send(flood));
    }
}

/// Stalls one class between two nodes, and sends traffic in all classes. `count_key` gives the number of
/// messages in the stalled class.
fn add_stall(draft: &mut Draft<'_>, mut dice: Dice, stalled: Stalled, count_key: &Key) {
    let (from, to) = draft.busy_link(&mut dice);
    let lasts_ms: u64 = draft.roll(&SCENES.lasts_ms, &mut dice);
    // Start in the first half, so that the stalled messages arrive while there is still other traffic.
    let begin_us = draft.start_us(&mut dice, draft.chaos_us / 2 + 1, lasts_ms * 1_000);
    let span = draft.span_from(begin_us, lasts_ms);
    let span = draft.report_if_shortened(&SCENES.lasts_ms, lasts_ms, span);
    let class = any_class(&mut dice);
    // Each class is pinned to one of the link's channels.
    let channel = (class.index() % usize::from(draft.channels((from, to)))) as u8;
    let one_way = true;
    match stalled {
        Stalled::Handler => draft.fault_within(span, OwnFault::StallHandler { node: to, class }.into()),
        Stalled::Channel => draft.link_fault((from, to), one_way, span, LinkFault::StallChannel { channel }),
        Stalled::Receiver => {
            draft.link_fault((from, to), one_way, span, LinkFault::StallReceiver { channel })
        }
    }
    let every_us = draft.roll(&SCENES.every_us, &mut dice);
    let count = draft.roll(count_key, &mut dice);
    // The stalled class starts to send 1 microsecond after the stall has begun.
    let stalled_burst = Burst { count, every_us, ..draft.one_message(to, class) };
    draft.add_action_in_fault_period(begin_us.saturating_add(1), from, Act::Send(stalled_burst));
    for other_class in Class::ALL.into_iter().filter(|other_class| *other_class != class) {
        let count = draft.roll(&SCENES.beside, &mut dice);
        // Start in the first quarter of the stall, so that a delay of this traffic is long enough to detect.
        let max_delay_us = (lasts_ms * 1_000 / 4).min(MAX_OVERTAKING_DELAY_US);
        let delay_us = dice.below(max_delay_us + 1);
        let overtaking_burst = Burst { count, every_us, ..draft.one_message(to, other_class) };
        draft.add_action_in_fault_period(
            begin_us.saturating_add(delay_us),
            from,
            Act::Send(overtaking_burst),
        );
    }
}
