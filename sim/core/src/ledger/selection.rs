//! Selects the invariants that a run checks.

use std::collections::BTreeSet;

/// Which invariants a run checks.
#[derive(Clone, Debug, PartialEq, Eq, Default)]
pub enum InvariantSelection {
    /// All invariants.
    #[default]
    All,
    /// No invariants, for measurements and repeated runs.
    None,
    /// Those of one kind.
    Kind(InvariantKind),
    /// Those with these ids.
    Ids(BTreeSet<String>),
}

impl InvariantSelection {
    /// Whether the invariant of this id and kind is checked.
    pub fn takes(&self, id: &str, kind: InvariantKind) -> bool {
        match self {
            Self::All => true,
            Self::None => false,
            Self::Kind(selected) => kind == *selected,
            Self::Ids(ids) => ids.contains(id),
        }
    }
}

/// Whether an invariant reads only what the world observes, or also what an engine reports.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InvariantKind {
    /// Observed events and the disk only.
    Outcome,
    /// Also the events that the engine reports about itself.
    Mechanism,
}
