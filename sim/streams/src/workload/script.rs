//! The entries that the script of a streams scenario can have, and the parts of them that only streams can add.

use super::draft::prelude::*;
use super::mail_episodes;
use crate::keys::MAIL;
use groundhog_core::plan::Entry;
use groundhog_core::plan::generator::LaneBurst;
use groundhog_core::plan::script::{EntryKind, Role};
use std::sync::LazyLock;

const CUSTODY_STALL: &str = "The node's custody fills with 64 mails from its neighbours, which a crash and a loss at \
    the carriers make impossible to take. It then refuses the next mail, and later ones wait in its inbox. The node \
    is offline twice for `mail.away_ms`, and the refusals begin after five times `mail.drain_every_ms`. Other \
    messages to the node, and a clock that is more than 3 s off at any node, can keep custody from filling. \
    The costs of its three crashes count as `crash-for-custody-stall`.";

pub(crate) static KINDS: LazyLock<Vec<EntryKind>> = LazyLock::new(|| {
    let mail_defaults =
        vec![(&MAIL.lifetime_ms, *MAIL.lifetime_ms.range.end()), (&MAIL.drain_every_ms, 1_000)];
    let mut kinds = EntryKind::actions::<Act>();
    for kind in kinds.iter_mut().filter(|kind| kind.template()["do"] == "mail") {
        kind.implies.clone_from(&mail_defaults);
    }
    let mut stall = EntryKind::episode("custody-stall", CUSTODY_STALL, mail_episodes::longest_stall_us);
    stall.implies = mail_defaults;
    stall.uses = vec![&MAIL.origins, &MAIL.mails, &MAIL.bytes, &MAIL.away_ms];
    kinds.push(stall);
    kinds.extend(EntryKind::faults::<OwnFault>(identify));
    kinds
});

fn identify(example: &Entry) -> (String, Role) {
    let fault = example.read_validated::<OwnFault>();
    let description = fault.describe("");
    let lasts = description.lasts || matches!(fault, OwnFault::Store { act, .. } if act.has_duration());
    (description.kind.to_owned(), Role::Fault { lasts })
}

/// Adds the script's sends and custody stalls.
pub(super) fn generate(draft: &mut Draft<'_>) {
    for plan::Action { id, at_us, node, act } in draft.begin_script() {
        let Act::Send(mut burst) = act.read_validated() else {
            unreachable!("the first stage has only sends")
        };
        if draft.ring.is_some() && !act.fields().contains_key("route") {
            burst.route = Route::Ring;
        }
        let ends = (node, burst.via.unwrap_or(burst.to));
        draft.lane_bursts.push(LaneBurst { ends, at_us, lane: burst.class.index() as u8 });
        draft.typed_actions.push(Action { id, at_us, node, act: Act::Send(burst) });
    }
    for (stall, index) in draft.scripted_episodes().into_iter().zip(0..) {
        let first_action = draft.typed_actions.len();
        let first_fault = draft.faults.len();
        mail_episodes::add_custody_stall_at(draft, index, stall.node, stall.at_us);
        draft.trace_faults_of_episode(&stall, first_fault);
        draft.typed_actions[first_action..].iter_mut().for_each(|action| action.id = stall.id);
    }
    // The end of a fault that raised the budget would lower it, and the store could never open again.
    let budget_bytes = draft.config.store_budget_bytes;
    draft.limit_scripted_field("budget-lowered", "to_bytes", budget_bytes, "raise config.store_budget_bytes");
    // A node that the script takes offline must have time to fetch its mail.
    if let Some(mail) = draft.config.mail
        && !draft.script.source.is_empty()
    {
        draft.end_us = draft.end_us.max(draft.chaos_us + 2 * mail.drain_every_us + mail.take_after_us);
    }
}
