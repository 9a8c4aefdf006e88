//! Generates traffic and faults at a flood's victim while the flood lasts. Faults that are placed
//! independently in a long run would almost never coincide.
//!
//! A flood comes in `adversaries.flood_waves` waves, and each wave is divided into *episodes* of equal
//! length. In an episode, honest neighbours send to the victim, one of its handlers or channels stalls, and
//! it crashes.

use super::draft::prelude::*;
use crate::MailAct;
use crate::keys::ADVERSARIES;
use groundhog_core::plan::Span;

const SENDERS_PER_EPISODE: usize = 4;

/// Messages of each sender in each class. The production quota admits a burst of this size.
const MESSAGES_PER_BURST: u32 = 16;

/// The minimum length of an episode. If the flood is too short for its episodes, they outlast it.
const MIN_EPISODE_US: u64 = 100_000;

/// How long the victim is offline before a flood, to receive mail.
const OFFLINE_US: u64 = 1_000_000;

/// Adds the episodes of the flood wave that starts at `start_us`. `spokes` are the victim's honest
/// neighbours.
pub(crate) fn generate(draft: &mut Draft<'_>, victim: NodeId, spokes: &[NodeId], start_us: u64, wave: u32) {
    // Each pair of victim and wave has its own random stream.
    let dice_index = u64::from(victim.0) << 32 | u64::from(wave);
    let mut dice = draft.dice("flood-episodes", dice_index);
    let requested: u64 = draft.roll(&ADVERSARIES.flood_episodes, &mut dice);
    if requested == 0 {
        return;
    }
    if spokes.is_empty() {
        return draft.report_adjustment(&ADVERSARIES.flood_episodes, requested, 0, MORE_NODES);
    }
    // The flood's length is its number of accounts (`flood_keys`) times the interval between them. Use the
    // scenario's lowest values instead of the sampled ones, so that the episodes do not move when swarm
    // testing scales the flood.
    let lowest_value = |key: &Key| {
        let (lowest, _) = draft.scenario.distribution(key).bounds();
        lowest.unsigned_abs()
    };
    let flood_us =
        lowest_value(&ADVERSARIES.flood_keys).saturating_mul(lowest_value(&ADVERSARIES.flood_every_us));
    let length_us = (flood_us / requested).max(MIN_EPISODE_US);
    // All episodes must end within the fault period. If some do not fit, the user is advised to lengthen it.
    let max_episodes = (draft.chaos_us - 1 - start_us) / length_us;
    let episodes = draft.limit_and_report(&ADVERSARIES.flood_episodes, requested, max_episodes, LONGER_CHAOS);
    if episodes > 0 {
        // Make mail arrive during the first episode, before its crash.
        align_mail_fetch(draft, victim, spokes[0], start_us + length_us / 4);
    }
    let mut spokes = spokes.to_vec();
    for index in 0..episodes {
        let from_us = start_us + index * length_us;
        dice.shuffle(&mut spokes);
        let episode = Episode {
            victim,
            senders: &spokes[..SENDERS_PER_EPISODE.min(spokes.len())],
            span: Span { from_us, until_us: from_us + length_us },
        };
        episode.add_traffic(draft, &mut dice);
        episode.add_stall(draft, &mut dice);
        episode.add_crash(draft, &mut dice);
    }
}

/// Makes the victim fetch a mail at `fetch_us`. A node fetches when it boots and then at fixed intervals, so
/// this crashes the victim, sends it a message while it is down, and restarts it one interval before `fetch_us`.
/// The carriers are unreachable at the boot.
fn align_mail_fetch(draft: &mut Draft<'_>, victim: NodeId, sender: NodeId, fetch_us: u64) {
    let Some(mail) = draft.config.mail else { return };
    let Some(crash_us) = fetch_us.checked_sub(mail.drain_every_us + OFFLINE_US) else { return };
    // The victim restarts one interval before `fetch_us`. If that interval is short, it could still be down
    // when the flood starts.
    if mail.drain_every_us < OFFLINE_US {
        return;
    }
    let crash =
        FaultKind::Crash { node: victim, death: Death::Process, down_us: OFFLINE_US, survivors: None };
    draft.fault(When::Time { us: crash_us }, None, crash);
    draft.add_action(crash_us + OFFLINE_US / 2, sender, Act::Send(Burst::one(victim, Class::Application)));
    let unreachable = MailAct::Unreachable { for_us: OFFLINE_US / 4 + mail.drain_every_us / 2 };
    draft.add_action(crash_us + OFFLINE_US * 3 / 4, victim, Act::Mail(unreachable));
}

/// One part of a flood's duration.
struct Episode<'a> {
    victim: NodeId,
    senders: &'a [NodeId],
    span: Span,
}

impl Episode<'_> {
    const fn length_us(&self) -> u64 {
        self.span.until_us - self.span.from_us
    }

    /// Adds a burst from each sender in each class, spread over the episode.
    fn add_traffic(&self, draft: &mut Draft<'_>, dice: &mut Dice) {
        let every_us = self.length_us() / u64::from(MESSAGES_PER_BURST);
        for sender in self.senders {
            for class in Class::ALL {
                let burst = Burst { count: MESSAGES_PER_BURST, every_us, ..Burst::one(self.victim, class) };
                draft.add_action(self.span.from_us + dice.below(every_us), *sender, Act::Send(burst));
            }
        }
    }

    /// Stalls a random class for the whole episode: either its handler, or its channel from the first sender.
    fn add_stall(&self, draft: &mut Draft<'_>, dice: &mut Dice) {
        let class = any_class(dice);
        if dice.per_mille(500) {
            draft.fault_within(self.span, OwnFault::StallHandler { node: self.victim, class }.into());
        } else {
            let link = (self.senders[0], self.victim);
            let channel = (class.index() % usize::from(draft.channels(link))) as u8;
            draft.link_fault(link, true, self.span, LinkFault::StallChannel { channel });
        }
    }

    /// The crash comes when the stall has built up a queue, and leaves time for traffic after the restart.
    fn add_crash(&self, draft: &mut Draft<'_>, dice: &mut Dice) {
        let us = self.span.from_us + dice.between(self.length_us() / 2, self.length_us() * 3 / 4);
        let death = if dice.per_mille(500) { Death::Power } else { Death::Process };
        draft.add_crash(When::Time { us }, self.victim, death, dice);
    }
}
