//! False signals from a hostile receiver: acknowledgements, flow-control credit and answers about
//! delegations.
//!
//! They reach the victim's sending side without delay. Its outbound lanes and its reference table both run
//! beside a model that checks how they react, so the results are ignored here.

use super::HostilePeer;
use crate::world::prelude::*;
use crate::world::sending::SendingSide;
use groundhog_engine::streams::lanes::TransferId;
use groundhog_engine::streams::references::{Answer, DelegationDigest};
use groundhog_engine::units::MonotonicNs;

#[derive(Clone, Copy)]
enum FalseSignal {
    /// Denies having cached the victim's delegation, or confirms it with a timestamp from the future.
    DelegationAnswer,
    /// Returns one more credit than the victim has used.
    ExcessCredit,
    /// Queues a transfer that has no frames.
    EmptyTransfer,
    /// Acknowledges a transfer that is not in flight.
    Acknowledgement,
}

const FALSE_SIGNALS: &[FalseSignal] = &[
    FalseSignal::DelegationAnswer,
    FalseSignal::ExcessCredit,
    FalseSignal::EmptyTransfer,
    FalseSignal::Acknowledgement,
];

impl HostilePeer {
    /// Applies one false signal to a random lane. `delegation` and `now` are the victim's.
    pub(super) fn send_false_signal(
        &mut self,
        victim: &mut SendingSide,
        delegation: &Delegation,
        now: MonotonicNs,
    ) {
        let class = self.pick(&Class::ALL);
        let outbound = &mut victim.outbound;
        match (self.pick(FALSE_SIGNALS), &mut victim.references) {
            (FalseSignal::DelegationAnswer, Some(references)) => {
                let digest = DelegationDigest::of(delegation);
                let postdated = Answer::Known { digest, stamp: MonotonicNs(now.0 + 1) };
                let answer = self.pick(&[Answer::Disclaimed { digest }, postdated]);
                references.answered(&answer, now);
            }
            (FalseSignal::ExcessCredit, _) => {
                _ = outbound.credit(class, outbound.uncredited_frames(class) + 1)
            }
            (FalseSignal::EmptyTransfer, _) => _ = outbound.push(class, SmallVec::new()),
            // A victim without a reference table gets an acknowledgement in place of an answer.
            (FalseSignal::Acknowledgement, _) | (FalseSignal::DelegationAnswer, None) => {
                let number = self.pick(&outbound.not_in_flight(class));
                _ = outbound.delivered(TransferId { class, number });
            }
        }
    }
}
