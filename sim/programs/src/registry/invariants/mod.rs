//! Lists the registry's invariants, injected bugs and tolerated deviations. Only `reference` reads the
//! engine's reports; the other checkers read observed events.

mod coverage;
mod handled_once;
mod history;
mod limit;
mod one_answer;
mod reference;
#[cfg(test)]
mod tests;
mod true_refusal;
mod valid;

pub(super) use coverage::COVERAGE;

use groundhog_core::program::prelude::*;
use handled_once::HandledOnce;
use history::SharedHistory;
use limit::Limit;
use one_answer::OneAnswer;
use reference::MatchesModel;
use true_refusal::TrueRefusal;
use valid::Valid;

/// The injected bugs, each with the invariant that detects it.
pub(super) const BUGS: &[(Bug, &str)] = &[
    (Bug::NoRegistry, HandledOnce::ID),
    (Bug::RegistryPerConnection, HandledOnce::ID),
    (Bug::NotAtomic, HandledOnce::ID),
    (Bug::ReservedAfterHandler, HandledOnce::ID),
    (Bug::ForgottenAtExpiry, HandledOnce::ID),
    (Bug::ForgottenWithinTheSecond, HandledOnce::ID),
    (Bug::NeverMakesRoom, TrueRefusal::ID),
    (Bug::FullBeforeDuplicate, TrueRefusal::ID),
    (Bug::EvictsOldest, Limit::ID),
    (Bug::ReservedBeforeAuthentication, TrueRefusal::ID),
    (Bug::ZeroIsUnlimited, Limit::ID),
    (Bug::NegativeIsUsual, MatchesModel::ID),
    (Bug::CertificateBeforeDuplicate, TrueRefusal::ID),
    (Bug::LifetimeUnchecked, Valid::ID),
    (Bug::LateEndFreesNewer, MatchesModel::ID),
    (Bug::PanicKeepsId, TrueRefusal::ID),
    (Bug::CertificateWithoutReservation, TrueRefusal::ID),
    (Bug::LifetimeCheckedOnce, Valid::ID),
    (Bug::ForgottenAtOnce, MatchesModel::ID),
];

/// The registry's invariants, most severe first.
pub(super) fn all() -> Vec<Box<dyn Invariant>> {
    let history = SharedHistory::default();
    vec![
        judged(HandledOnce { history: history.clone() }),
        judged(Valid { history: history.clone() }),
        judged(TrueRefusal { history: history.clone() }),
        judged(Limit::new(history)),
        judged(OneAnswer::default()),
        model(),
        judged(Explained::default()),
    ]
}

/// The reference model, which needs no workload.
pub fn model() -> Box<dyn Invariant> {
    judged(MatchesModel::default())
}

/// The tolerated deviations.
pub(super) const DEVIATIONS: &[Deviation] = &[
    Deviation {
        id: "handled-again-after-restart",
        means: "A restart empties the registry, so a duplicate of a message that is still valid is handled again.",
        invariants: &[HandledOnce::ID],
    },
    Deviation {
        id: "handled-again-after-clock-step",
        means: "No longer tolerated: a registry refuses what it may have forgotten, whatever its clock reads. Scenarios and plans may still name it.",
        invariants: &[HandledOnce::ID],
    },
    Deviation {
        id: "handled-again-after-rejection",
        means: "The registry releases the ids of rejected messages, so a rejected one reaches the handler again when it is sent again.",
        invariants: &[HandledOnce::ID],
    },
];
