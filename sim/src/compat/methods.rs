//! Keeps the released names of renamed methods compiling. Each method here is deprecated, and only forwards
//! to the method that its note names.

use crate::explore::sweep::Tally;
use crate::figures::LimitUse;
use crate::ledger::Ledger;
use crate::ledger::event::Observation;
use crate::outcome::Outcome;
use crate::plan::{Death, Dice, Draft, Draw, Entry, Fault, FaultDescription, Key, Plan, Scenario, When};
use crate::program::{ControlMessage, Found, Peer};
use crate::units::NodeId;
use crate::world::World;
use crate::world::disk::{Disk, RecordContent};
use crate::world::network::{Closed, Network};
use crate::world::nondeterminism::{InjectedNondeterminism, Nondeterminism};
use bytes::Bytes;
use serde::de::DeserializeOwned;
use smallvec::SmallVec;
use std::any::Any;
use std::cmp::Ordering;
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

    #[deprecated(note = "use `fault_count`")]
    pub fn faults_of(&self, key: &Key, purpose: &str) -> u64 {
        self.fault_count(key, purpose)
    }

    #[deprecated(note = "use `random_streams`")]
    pub fn each(&self, count: u64, purpose: &str) -> Vec<Dice> {
        self.random_streams(count, purpose)
    }

    #[deprecated(note = "use `report_adjustment`")]
    pub fn adjusted<T: TryInto<i64>>(&self, key: &Key, requested: T, applied: T, remedy: &str) {
        self.report_adjustment(key, requested, applied, remedy);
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

    #[deprecated(note = "use `record_event`")]
    pub fn see(&mut self, event: &dyn Observation) {
        self.record_event(event);
    }
}

#[doc(hidden)]
impl Disk {
    #[deprecated(note = "use `possible_contents`")]
    pub fn certain(&self, path: &str) -> SmallVec<[RecordContent; 4]> {
        self.possible_contents(path)
    }

    #[deprecated(note = "use `prepare_boot`")]
    pub fn start_life(&mut self) {
        self.prepare_boot();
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

#[doc(hidden)]
impl Peer {
    #[deprecated(note = "use `ready_with_state`")]
    pub fn ready_to_say<T: Any>(&self, snapshot: impl Fn() -> T + Send + 'static) {
        self.ready_with_state(snapshot);
    }

    #[deprecated(note = "use `exit_and_restart`")]
    pub fn gives_up(&self, reason: &'static str) {
        self.exit_and_restart(reason);
    }

    #[deprecated(note = "use `send_control_message`")]
    pub fn tell(&self, to: NodeId, bytes: Bytes) {
        self.send_control_message(to, bytes);
    }

    #[deprecated(note = "use `next_control_message`")]
    pub async fn next_told(&self) -> ControlMessage {
        self.next_control_message().await
    }

    #[deprecated(note = "use `record_event`")]
    pub fn see(&self, event: &dyn Observation) {
        self.record_event(event);
    }
}

#[doc(hidden)]
impl Scenario {
    #[deprecated(note = "use `distribution`")]
    pub fn draw(&self, key: &Key) -> Draw {
        self.distribution(key)
    }
}

#[doc(hidden)]
impl LimitUse {
    #[deprecated(note = "use `raise_peak`")]
    pub fn rise(&mut self, used: u64) {
        self.raise_peak(used);
    }

    #[deprecated(note = "use `cmp_share_used`")]
    pub fn nearness(&self, other: &Self) -> Ordering {
        self.cmp_share_used(other)
    }
}

#[doc(hidden)]
impl Outcome {
    #[deprecated(note = "use `has_passed`")]
    pub fn held(&self) -> bool {
        self.has_passed()
    }
}

#[doc(hidden)]
impl Tally {
    #[deprecated(note = "use `has_passed`")]
    pub fn held(&self) -> bool {
        self.has_passed()
    }
}
