//! `streams/namespace-once`: a namespace with its own replay protection acts on each payload at most once,
//! even if it arrives again in another transaction, on another connection or after a restart.
//!
//! The reference namespace derives an epoch from a boot counter on disk, and refuses payloads for other
//! epochs. A second act is therefore excused only if a fault has rolled that counter back.

use super::deviations::{ROLLED_BACK, TWO_ALLOCATORS};
use super::prelude::*;

/// The file that holds the namespace's boot counter.
const EPOCH_FILE: &str = "epoch";

/// Remembers the latest act on each payload.
#[derive(Default)]
pub(crate) struct NamespaceOnce {
    /// The time and boot of the act, by node and payload id.
    acted: FxHashMap<(NodeId, [u8; 32]), (SimTime, Life)>,
}

/// The deviation that excuses a second act, if a boot after the first act has read an earlier version of the
/// counter. Damage is no excuse, since the namespace must detect it.
fn excuse_for_repeated_epoch(node: NodeId, first_act_boot: Life, now: &Now<'_>) -> Option<&'static str> {
    // The effects of faults on the files that the node has read in later boots.
    let next_boot = Life(first_act_boot.0 + 1);
    let damage = now.view.damage_read(node, next_boot);
    let mut counter_damage = damage.iter().filter(|effect| effect.path.name() == EPOCH_FILE);
    // A failed read leaves the counter as it was, so it is not a change.
    let latest_change = counter_damage.rfind(|effect| effect.kind != EffectKind::Unreadable)?;
    match latest_change.cause {
        EffectCause::LyingFlush => Some(ROLLED_BACK),
        // This deviation covers restored backups as well as second nodes that run with the same account.
        EffectCause::Backup => Some(TWO_ALLOCATORS),
        _ => None,
    }
}

impl Monitor for NamespaceOnce {
    reads!(Seen { Link });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, findings: &mut Found) {
        let Event::Seen(Observed::Link { node, event, .. }) = event else { return };
        let LinkEvent::Acted { payload, refused, .. } = event else { return };
        findings.checked();
        // The event also reports the payloads that the namespace refused to act on.
        if refused.is_some() {
            return;
        }
        let previous_act = self.acted.insert((*node, *payload), (now.at, now.life(*node)));
        if let Some((previous_time, previous_life)) = previous_act {
            // The first four bytes are enough to identify the payload in a report.
            let [a, b, c, d, ..] = payload;
            let detail = format!(
                "acted twice on payload {a:02x}{b:02x}{c:02x}{d:02x} (t={previous_time}, t={})",
                now.at
            );
            let excuse = excuse_for_repeated_epoch(*node, previous_life, now);
            findings.violation_unless_excused(
                excuse,
                *node,
                None::<Subject>,
                format!("the namespace at {node} {detail}"),
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::invariants::fake::{Ledger, RECEIVER};

    /// A namespace receives the payload that all these tests use.
    #[derive(Clone, Copy)]
    struct Decision {
        node: u16,
        boot: u32,
        refused: Option<&'static str>,
    }

    fn violations(decisions: &[Decision]) -> usize {
        let mut ledger = Ledger::checking(NamespaceOnce::ID, Ledger::plan());
        for &Decision { node, boot, refused } in decisions {
            let event = LinkEvent::Acted { message: None, payload: [1; 32], refused };
            ledger.event(&Event::Seen(Observed::Link { node: NodeId(node), life: Life(boot), event }));
        }
        ledger.finish().len()
    }

    #[test]
    fn acting_twice_is_a_violation_even_across_restarts() {
        let acts = Decision { node: RECEIVER, boot: 0, refused: None };
        let acts_after_restart = Decision { boot: 1, ..acts };
        let refuses_after_restart = Decision { refused: Some("other-epoch"), ..acts_after_restart };
        let other_node_acts = Decision { node: 2, ..acts };
        assert_eq!(violations(&[acts, refuses_after_restart, other_node_acts]), 0);
        assert_eq!(violations(&[acts, acts]), 1);
        assert_eq!(violations(&[acts, acts_after_restart]), 1);
    }
}
