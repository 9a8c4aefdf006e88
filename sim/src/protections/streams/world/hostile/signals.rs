//! False flow-control signals and answers. They reach the victim's sending side without delay.

use super::HostilePeer;
use crate::protections::streams::world::traffic::Sending;
use groundhog_engine::identity::delegation::Delegation;
use groundhog_engine::streams::key::Class;
use groundhog_engine::streams::lanes::TransferId;
use groundhog_engine::streams::references::{Answer, DelegationDigest};
use groundhog_engine::units::MonotonicNs;
use smallvec::SmallVec;

impl HostilePeer {
    /// `delegation` and `now` are the victim's. The reference models check the results.
    pub(super) fn signal(&mut self, victim: &mut Sending, delegation: &Delegation, now: MonotonicNs) {
        let class = self.pick(&Class::ALL);
        let outbound = &mut victim.outbound;
        match (self.dice.below(4), &mut victim.references) {
            (0, Some(references)) => {
                let digest = DelegationDigest::of(delegation);
                let postdated = Answer::Known { digest, stamp: MonotonicNs(now.0 + 1) };
                references.answered(&self.pick(&[Answer::Disclaimed { digest }, postdated]), now);
            }
            (1, _) => _ = outbound.credit(class, outbound.uncredited_frames(class) + 1),
            (2, _) => _ = outbound.push(class, SmallVec::new()),
            _ => {
                let number = self.pick(&outbound.not_in_flight(class));
                _ = outbound.delivered(TransferId { class, number });
            }
        }
    }
}
