//! `streams/namespace-once`: a namespace with its own replay protection acts on each payload at most once,
//! across connections, reconnects, envelopes and restarts.

use super::deviations::{ROLLED_BACK, TWO_ALLOCATORS};
use super::prelude::*;
use crate::invariants::{EffectCause, EffectKind};

/// The file that holds the namespace's boot counter.
const EPOCH_FILE: &str = "epoch";

/// Remembers the latest act on each payload.
#[derive(Default)]
pub struct NamespaceOnce {
    acted: FxHashMap<(NodeId, [u8; 32]), (SimTime, Life)>,
}

/// An epoch can repeat if a boot after the first act has read an earlier counter. A damaged one must be detected.
fn repeated_epoch(node: NodeId, first_act: Life, now: &Now<'_>) -> Option<&'static str> {
    let damage = now.view.damage_read(node, Life(first_act.0 + 1));
    let mut of_counter = damage.iter().filter(|effect| effect.path.name() == EPOCH_FILE);
    match of_counter.rfind(|effect| effect.kind != EffectKind::Unreadable)?.cause {
        EffectCause::LyingFlush => Some(ROLLED_BACK),
        EffectCause::Backup => Some(TWO_ALLOCATORS),
        _ => None,
    }
}

impl Monitor for NamespaceOnce {
    reads!(Seen { Link });

    fn event(&mut self, event: &Event<'_>, now: &Now<'_>, found: &mut Found) {
        let Event::Seen(Observed::Link { node, event, .. }) = event else { return };
        if let LinkEvent::Acted { .. } = event {
            found.checked();
        }
        if let LinkEvent::Acted { payload, refused: None, .. } = event
            && let Some((before, life)) = self.acted.insert((*node, *payload), (now.at, now.life(*node)))
        {
            let [a, b, c, d, ..] = payload;
            let saw =
                format!("acted twice on payload {a:02x}{b:02x}{c:02x}{d:02x} (t={before}, t={})", now.at);
            found.broken_unless(
                repeated_epoch(*node, life, now),
                *node,
                None,
                format!("the namespace at {node} {saw}"),
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protections::streams::invariants::fake::Ledger;
    use crate::units::Life;

    fn violations(acts: &[(u16, u32, u8, Option<&'static str>)]) -> usize {
        let mut ledger = Ledger::checking(NamespaceOnce::ID, Ledger::plan());
        for (node, life, payload, refused) in acts {
            let event = LinkEvent::Acted { message: None, payload: [*payload; 32], refused: *refused };
            ledger.event(&Event::Seen(Observed::Link { node: NodeId(*node), life: Life(*life), event }));
        }
        ledger.finish().len()
    }

    #[test]
    fn acting_twice_is_a_violation_even_across_restarts() {
        assert_eq!(violations(&[(3, 0, 1, None), (3, 1, 1, Some("other-epoch")), (2, 0, 1, None)]), 0);
        assert_eq!(violations(&[(3, 0, 1, None), (3, 0, 1, None)]), 1);
        assert_eq!(violations(&[(3, 0, 1, None), (3, 1, 1, None)]), 1);
    }
}
