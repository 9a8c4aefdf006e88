//! Tests how a third party's keys and sections relate to the simulator's.

use groundhog_sim::plan::Notation;
use groundhog_sim::plan::generator::machines::Machines;
use groundhog_sim::plan::keys::{MACHINES, MachineKeys};
use groundhog_sim::protection::Vocabulary;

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
    assert_eq!(OWN.evict_failed_pages.notation(), Notation::Integer);
}

#[test]
fn a_released_section_stands_for_the_keys_that_were_added_since() {
    let paths = |section| {
        let vocabulary = Vocabulary { sections: vec![section], ..Vocabulary::default() };
        Vec::from_iter(vocabulary.keys().map(|key| key.path))
    };
    let declared = Vec::from_iter(MachineKeys::SECTION.keys.iter().map(|key| key.path));
    assert_eq!(paths(Machines::SECTION), declared);
    assert_eq!(paths(MachineKeys::SECTION), declared);
}
