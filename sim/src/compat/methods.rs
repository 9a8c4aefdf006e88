//! Keeps the released names of renamed methods compiling. Each method here is deprecated, and only forwards
//! to the method that its note names.

use crate::ledger::Ledger;
use crate::plan::{Death, Dice, Draft, Entry, Fault, FaultDescription, Plan, When};
use crate::program::Found;
use crate::units::NodeId;
use crate::world::World;
use crate::world::disk::{Disk, RecordContent};
use crate::world::network::{Closed, Network};
use crate::world::nondeterminism::{InjectedNondeterminism, Nondeterminism};
use serde::de::DeserializeOwned;
use smallvec::SmallVec;
use std::any::Any;
use std::sync::Arc;

#[doc(hidden)]
impl Entry {
    #[deprecated(note = "use `read_validated`")]
    pub fn said<T: DeserializeOwned>(&self) -> T {
        self.read_validated()
    }
}

#[doc(hidden)]
impl Plan {
    #[deprecated(note = "use `describe_fault`")]
    pub fn told(&self, fault: &Fault) -> FaultDescription {
        self.describe_fault(fault)
    }
}

#[doc(hidden)]
impl Draft {
    #[deprecated(note = "use `add_crash`")]
    pub fn die(&mut self, at: When, node: NodeId, death: Death, dice: &mut Dice) {
        self.add_crash(at, node, death, dice);
    }
}

#[doc(hidden)]
impl Ledger {
    #[deprecated(note = "use `needs_actor`")]
    pub fn asks_who(&self) -> bool {
        self.needs_actor()
    }
}

#[doc(hidden)]
impl World {
    #[deprecated(note = "use `crash_and_reboot`")]
    pub fn die(&mut self, node: NodeId, death: Death, down_us: u64) {
        self.crash_and_reboot(node, death, down_us);
    }

    #[deprecated(note = "use `protection_state`")]
    pub fn kept<T: Any>(&self) -> &T {
        self.protection_state()
    }

    #[deprecated(note = "use `protection_state_mut`")]
    pub fn kept_mut<T: Any>(&mut self) -> &mut T {
        self.protection_state_mut()
    }

    #[deprecated(note = "use `nondeterminism`")]
    pub const fn planted(&self) -> Option<&Arc<InjectedNondeterminism>> {
        self.nondeterminism()
    }
}

#[doc(hidden)]
impl Disk {
    #[deprecated(note = "use `possible_contents`")]
    pub fn certain(&self, path: &str) -> SmallVec<[RecordContent; 4]> {
        self.possible_contents(path)
    }
}

#[doc(hidden)]
impl Network {
    #[deprecated(note = "use `disconnect_crashed`")]
    pub fn die(&mut self, node: NodeId) -> Closed {
        self.disconnect_crashed(node)
    }
}

#[doc(hidden)]
impl Nondeterminism {
    #[deprecated(note = "use `description`")]
    pub const fn says(self) -> &'static str {
        self.description()
    }
}

#[doc(hidden)]
impl Found<'_> {
    #[deprecated(note = "use `violation`")]
    pub fn broken(&mut self, node: impl Into<Option<NodeId>>, description: String) {
        self.violation(node, description);
    }
}

#[cfg(feature = "streams")]
#[doc(hidden)]
impl crate::protections::streams::monitor::Found {
    #[deprecated(note = "use `violation`")]
    pub fn broken(&mut self, node: impl Into<Option<NodeId>>, description: impl Into<Option<String>>) {
        self.violation(node, description);
    }
}
