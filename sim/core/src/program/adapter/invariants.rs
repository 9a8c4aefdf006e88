//! Assembles the invariants that apply to a program.

use crate::invariants::of_world::{READY, RESOURCES, REST, RESTART};
use crate::invariants::{About, Invariant, NoPanic, NoThread, PerBoot};
use crate::program::checks::{Accepted, AcceptedAsGuaranteed, Authentic, Delivers, RefusalBound};
use crate::program::guarantee::Guarantee;
use crate::program::{Judge, Program, judged};

/// The program's invariants, followed by those that every program has.
pub(super) fn all<P: Program>(program: &P, guarantee: Guarantee) -> Vec<Box<dyn Invariant>> {
    let mut invariants = program.invariants();
    let abilities = program.abilities();
    // If packets can be forged, accepting a forgery is the most severe violation.
    if abilities.forge.is_some() {
        invariants.insert(0, judged(Authentic));
    }
    if let Some(accepted) = invariants.iter_mut().find(|invariant| invariant.about().id == Accepted::ID) {
        // A guarantee or an ability can permit refusals that `Accepted` would report, so replace it with
        // the variant that allows them.
        if guarantee != Guarantee::default() || abilities.declares_anything() {
            *accepted = judged(AcceptedAsGuaranteed::default());
        }
        invariants.push(judged(RefusalBound::default()));
    }
    invariants.push(Box::<PerBoot<NoPanic>>::default());
    invariants.push(Box::<PerBoot<NoThread>>::default());
    invariants.push(judged(Delivers::default()));
    invariants
}

/// Describes every invariant that applies to the program, including those that the world itself checks.
pub(super) fn describe_all<P: Program>(program: &P) -> Vec<About> {
    let mut checked_by_world = if P::RELEASES_RESOURCES { vec![RESOURCES, READY] } else { vec![READY] };
    if P::CHECKS_REST {
        checked_by_world.push(REST);
    }
    if P::CHECKS_RESTART {
        checked_by_world.push(RESTART);
    }
    all(program, Guarantee::default())
        .iter()
        .map(|invariant| *invariant.about())
        .chain(checked_by_world)
        .collect()
}
