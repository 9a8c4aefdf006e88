//! Tests how a third party's keys and sections relate to the simulator's.

use groundhog_core::plan::keys::MACHINES;
use groundhog_core::plan::notation::Notation;

groundhog_sim::section! {
    /// A third party's section with one of the simulator's paths.
    OWN OwnKeys machines {
        /// A number of pages.
        evict_failed_pages = 0, 0..=100;
    }
}

#[test]
fn a_third_party_key_does_not_inherit_a_notation_by_its_path() {
    assert_eq!(MACHINES.evict_failed_pages.format(1), "at-restart");
    assert_eq!(OWN.evict_failed_pages.notation, Notation::Integer);
}
