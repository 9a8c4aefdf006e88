//! Decides which sections and keys the scenarios of a program can have.
//!
//! Every program gets the simulator's sections and its own. `[traffic]`, `[guarantee]` and `[attacks]` are
//! added if they apply to the program and do not clash with its own keys.

use crate::invariants::About;
use crate::plan::keys;
use crate::plan::keys::program::{AttackKeys, LoadKeys, StoreKeys};
use crate::plan::keys::{LINKS, MACHINES};
use crate::plan::series::keys::with_series_keys;
use crate::plan::{Section, traffic};
use crate::program::{Program, guarantee};

/// Simulator keys that do not apply: a program models its own handler time and uses a single channel.
const WITHOUT_EFFECT: [&str; 2] = [MACHINES.handler_ns.path, LINKS.channels.path];

pub(super) struct ScenarioSections {
    pub all: Vec<Section>,
    /// The keys of `[guarantee]` that the program's invariants read. There may be none.
    pub guarantee_keys: Section,
    /// Whether `all` has the common `[attacks]` section.
    pub has_attacks: bool,
}

impl ScenarioSections {
    pub fn new<P: Program>(program: &P, invariants: &[About]) -> Self {
        let mut all = [&simulator_sections(), P::SECTIONS, P::OPTIONAL_SECTIONS].concat();
        if !has_section(&all, traffic::SECTION.name) {
            all.push(traffic::SECTION);
        }
        let guarantee_keys = guarantee::section_for(invariants, &all);
        let has_guarantee = !guarantee_keys.keys.is_empty();
        if has_guarantee {
            all.push(guarantee_keys);
        }
        // The common `[attacks]` section tests a guarantee or an ability.
        let needs_attacks = has_guarantee || program.abilities().declares_anything();
        let has_attacks = needs_attacks && !has_section(&all, AttackKeys::SECTION.name);
        if has_attacks {
            all.push(AttackKeys::SECTION);
        }
        Self { all, guarantee_keys, has_attacks }
    }
}

fn has_section(sections: &[Section], name: &str) -> bool {
    sections.iter().any(|section| section.name == name)
}

fn simulator_sections() -> Vec<Section> {
    let sections = [
        keys::TimeKeys::SECTION,
        keys::MachineKeys::SECTION,
        keys::LinkKeys::SECTION,
        LoadKeys::SECTION,
        keys::CrashKeys::SECTION,
        keys::DiskKeys::SECTION,
        keys::NetworkKeys::SECTION,
        keys::ClockKeys::SECTION,
        StoreKeys::SECTION,
    ];
    // Add `period_ms`, `target` and `arrivals` to the sections of faults and bursts.
    with_series_keys(&sections)
}

pub(super) fn remove_keys_without_effect(section: &Section) -> Section {
    let keys = section.keys.iter().filter(|key| !WITHOUT_EFFECT.contains(&key.path));
    Section { keys: keys.copied().collect::<Vec<_>>().leak(), ..*section }
}
