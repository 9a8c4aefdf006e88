//! Generates long bursts, and stalls of one class or channel during which other traffic advances by more than
//! a window.

use super::draft::prelude::*;
use super::load::LOAD;
use crate::plan::generator::TIME;
use crate::plan::generator::links::LINKS;
use crate::plan::{Draw, Scenario};

section! {
    /// Stalls of one class or channel, each with traffic that tests its isolation.
    SCENES Scenes scenes {
        /// Share of quiet seeds, whose only faults are these stalls, each lasting to the end of the run, per 1,000.
        quiet_per_mille = 0, PER_MILLE;
        /// Length of the period with faults in a quiet seed, in milliseconds.
        quiet_chaos_ms = 4_000, 1..=604_800_000;
        /// Stalls of one class's handler until its frames queue up, while the other classes keep sending.
        stalled_classes = 0, COUNT
            => "scenes-stalled-class" x 2 "Stalls of one class's handler while the other classes keep sending.";
        /// Stalls of one channel while all classes keep sending.
        stalled_channels = 0, COUNT
            => "scenes-stalled-channel" x 2 "Stalls of one channel while all classes keep sending.";
        /// Stalls of one channel's receiver during a long burst.
        stalled_receivers = 0, COUNT
            => "scenes-stalled-receiver" x 2 "Stalls of one channel's receiver during a long burst.";
        /// Messages sent in the stalled class.
        behind = 26, 1..=10_000;
        /// Messages sent in each other class during a stall.
        beside = 20, 1..=10_000;
        /// Long bursts of one class, close together.
        floods = 0, COUNT => "floods" x 2 "Long bursts of messages of one class, close together.";
        /// Messages per long burst.
        flood = 160, 1..=100_000;
        /// Interval between messages during a stall or long burst, in microseconds.
        every_us = 100, TIME_US;
        /// Duration of a stall, in milliseconds.
        lasts_ms = 400, TIME_MS;
    }
}

/// Returns the scenario to use for this seed. A quiet seed keeps only the load and the stalls of `[scenes]`:
/// bandwidth is unlimited, and each stall lasts until the end of the fault period.
pub(crate) fn scenario_for_seed(scenario: &Scenario, seed: u64) -> Scenario {
    let mut quiet = scenario.clone();
    let per_mille = scenario.roll(&SCENES.quiet_per_mille, &mut Dice::new(seed, "quiet", 0));
    if !Dice::new(seed, "quiet", 1).per_mille(per_mille) {
        return quiet;
    }
    let faults = ["crashes.", "disks.", "network.", "handlers.", "clocks."];
    let reset_keys = [LINKS.jitter_us.path, LOAD.bytes.path];
    quiet.draws.retain(|path, _| !reset_keys.contains(path) && !faults.iter().any(|of| path.starts_with(of)));
    quiet.draws.insert(LINKS.bandwidth_bytes_per_s.path, Draw::Fixed(0));
    for key in [&TIME.chaos_ms, &SCENES.lasts_ms] {
        quiet.draws.insert(key.path, scenario.draw(&SCENES.quiet_chaos_ms));
    }
    quiet
}

pub(crate) fn draw(draft: &mut Draft<'_>) {
    for dice in draft.each_fault(&SCENES.stalled_classes, "stalled-class") {
        add_stall(draft, dice, &SCENES.behind, |_| None);
    }
    for dice in draft.each_fault(&SCENES.stalled_channels, "stalled-pool") {
        add_stall(draft, dice, &SCENES.behind, |channel| Some(LinkFault::StallChannel { channel }));
    }
    // A stalled receiver still acknowledges frames, so the lane continues. Only a long burst reveals
    // reordering.
    for dice in draft.each_fault(&SCENES.stalled_receivers, "stalled-receiver") {
        add_stall(draft, dice, &SCENES.flood, |channel| Some(LinkFault::StallReceiver { channel }));
    }
    for mut dice in draft.each_fault(&SCENES.floods, "flood") {
        let (from, to) = draft.busy_link(&mut dice);
        let at_us = draft.start_us(&mut dice, draft.chaos_us * 3 / 4 + 1, 0);
        let class = any_class(&mut dice);
        let count = draft.roll(&SCENES.flood, &mut dice);
        let every_us = draft.roll(&SCENES.every_us, &mut dice);
        let flood = Burst { count, every_us, ..draft.one_message(to, class) };
        draft.act_in_chaos(at_us, from, Act::Send(flood));
    }
}

/// Stalls one class between two nodes, and sends traffic in all classes. `link_fault` returns the fault that
/// stalls the class's channel, or `None` to stall its handler instead. `behind` is the key for the number of
/// messages in the stalled class.
fn add_stall(draft: &mut Draft<'_>, mut dice: Dice, behind: &Key, link_fault: fn(u8) -> Option<LinkFault>) {
    let (from, to) = draft.busy_link(&mut dice);
    let lasts_ms: u64 = draft.roll(&SCENES.lasts_ms, &mut dice);
    // Start in the first half, so that the stalled messages arrive while there is still other traffic.
    let begin_us = draft.start_us(&mut dice, draft.chaos_us / 2 + 1, lasts_ms * 1_000);
    let span = draft.reported(&SCENES.lasts_ms, lasts_ms, draft.span_from(begin_us, lasts_ms));
    let class = any_class(&mut dice);
    let channel = (class.index() % usize::from(draft.channels((from, to)))) as u8;
    match link_fault(channel) {
        Some(fault) => draft.link_fault((from, to), true, span, fault),
        None => draft.fault_within(span, OwnFault::StallHandler { node: to, class }.into()),
    }
    let every_us = draft.roll(&SCENES.every_us, &mut dice);
    let behind = Burst { count: draft.roll(behind, &mut dice), every_us, ..draft.one_message(to, class) };
    draft.act_in_chaos(begin_us.saturating_add(1), from, Act::Send(behind));
    for other in Class::ALL.into_iter().filter(|other| *other != class) {
        let count = draft.roll(&SCENES.beside, &mut dice);
        // Start early in the stall, so that a delay of this traffic is long enough to detect.
        let later_us = dice.below((lasts_ms * 1_000 / 4).min(100_000) + 1);
        let beside = Burst { count, every_us, ..draft.one_message(to, other) };
        draft.act_in_chaos(begin_us.saturating_add(later_us), from, Act::Send(beside));
    }
}
