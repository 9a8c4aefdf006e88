//! Runs your own node code in the simulator.
//!
//! Implement [`Program`] to describe one boot of one node. Through its [`Peer`], the node sends the
//! workload's messages and accepts or refuses arriving packets. The simulator supplies the workload, replay
//! attacks, faults, metrics and [default invariants](default_invariants), which a scenario adapts in its
//! `[guarantee]` section.
//!
//! To run a program, use `groundhog_scenarios::SimTest` in a `#[test]`, or pass the result of [`protected`]
//! to `groundhog_scenarios::main_with`.

mod abilities;
mod adapter;
#[doc(hidden)]
pub mod attacks;
#[doc(hidden)]
pub mod checkers;
mod checks;
#[doc(hidden)]
pub mod event;
pub(crate) mod guarantee;
mod invariants;
mod metrics;
#[doc(hidden)]
pub mod peer;
#[doc(hidden)]
pub mod plan_fields;
mod record_damage;
#[doc(hidden)]
pub mod service;
#[doc(hidden)]
pub mod service_events;
#[doc(hidden)]
pub mod settle_time;
#[doc(hidden)]
pub mod survey;
#[doc(hidden)]
pub mod tested_topics;
#[expect(missing_docs, reason = "only hidden re-exports make its items public")]
pub(crate) mod transport;
mod work;
#[doc(hidden)]
pub mod workload;

pub use abilities::{Abilities, Forge};
pub use adapter::protected;
#[doc(hidden)]
pub use checks::Authentic;
#[doc(hidden)]
pub use checks::Delivers;
#[doc(hidden)]
pub use checks::LostRetriesQuery;
#[doc(hidden)]
pub use checks::LostRetry;
#[doc(hidden)]
pub use checks::REFUSES_AFTER_DISK_ERROR;
#[doc(hidden)]
pub use checks::Refusing;
#[doc(hidden)]
pub use checks::ServerAccess;
#[doc(hidden)]
pub use checks::UnsavedWrite;
pub use checks::{Accepted, ActedOnce, Explained, REFUSED_NEW, WITHHELD};
pub use event::NodeEvent;
pub use guarantee::GUARANTEE_SECTION;
pub use invariants::{Found, Judge, judged};
pub use peer::{CHALLENGE, Peer};
#[doc(hidden)]
pub use transport::drills;
pub use work::{ControlMessage, Message, Packet, Work};
#[doc(hidden)]
pub use workload::Act;
#[doc(hidden)]
pub use workload::Burst;
#[doc(hidden)]
pub use workload::RecordedPacket;
#[doc(hidden)]
pub use workload::ReplayMode;
#[doc(hidden)]
pub use workload::add_action;
#[doc(hidden)]
pub use workload::clock_leads_ms;
#[doc(hidden)]
pub use workload::has_replays;

/// The imports that most programs and their invariants need.
pub mod prelude {

    pub use super::{Explained, Found, Judge, NodeEvent, Peer, Program, Work, judged};
    pub use crate::figures::{Cell, Figure, Shape, add_row};
    pub use crate::invariants::{About, Deviation, Invariant, Point};
    pub use crate::ledger::event::Event;
    #[doc(hidden)]
    pub use crate::ledger::mask::{EventMask, event_kinds};
    #[doc(hidden)]
    pub use crate::ledger::subject::ViolationSubject;
    pub use crate::plan::{Entry, Plan, Section};
    #[doc(hidden)]
    pub use crate::sorted::{SortedMap, SortedSet};
    pub use crate::units::{Life, MessageId, NodeId, SimTime};
    pub use futures_util::future::BoxFuture;
    pub use groundhog_engine::bugs::Bug;
    pub use std::collections::{BTreeMap, BTreeSet};
}

use crate::metrics::Instrument;
use crate::plan::cycles::{Cycle, Load};
use crate::plan::scenario::Scenario;
use crate::protection::Limit;
use crate::world::World;
use crate::world::liveness::{FailedRetry, Reason};
use bytes::Bytes;
use prelude::*;

/// The code that every node runs. One value serves all nodes and runs, so it must hold no mutable state.
pub trait Program: Send + Sync + 'static {
    /// The protection's name in plans and scenarios.
    const ID: &'static str;

    /// The program's own scenario keys, declared with [`section!`](crate::section) and read with
    /// [`Peer::config`]. If a scenario sets a key named `clock_tolerance_ms`, clock faults stay within it.
    const SECTIONS: &'static [Section] = &[];

    /// Like [`SECTIONS`](Self::SECTIONS), but a plan omits these keys if they have their defaults, so the
    /// configuration type must supply the same defaults. Add new keys here to keep older plans valid.
    /// Sections of the same name are joined.
    const OPTIONAL_SECTIONS: &'static [Section] = &[];

    /// Bugs that `--bug` can inject, each with the id of the invariant that detects it. See [`Bug::list`] and
    /// [`Peer::bugs`].
    const BUGS: &'static [(Bug, &'static str)] = &[];

    /// The deviations that the program's invariants report with [`Found::tolerated`].
    const DEVIATIONS: &'static [Deviation] = &[];

    /// The coverage points that the program's invariants report with [`Found::reached`].
    const COVERAGE: &'static [Point] = &[];

    /// Reasons for which a healthy node may refuse every new message of a sender, such as a full table or a
    /// quarantine. `recovery/delivers` only names a node that keeps refusing for one of them, so the program's own
    /// invariants should check them. See also [`WITHHELD`].
    ///
    /// `program/accepted` still reports them. To exempt a reason from both, use
    /// [`Abilities::expected_refusals`].
    const EXPECTED_REFUSALS: &'static [&'static str] = &[];

    /// Whether an idle node keeps no file open, and no task that it has spawned through its host since it
    /// became ready. If so, `engine/resources` checks that.
    const RELEASES_RESOURCES: bool = false;

    /// The storage key of the record without which a node withholds its messages, if it uses the engine's
    /// store.
    #[doc(hidden)]
    const LEASE_KEY: Option<&'static str> = None;

    /// The storage key of a peer's record. If it and the lease are known, a script can damage records.
    #[doc(hidden)]
    const PEER_KEY: Option<fn(groundhog_engine::identity::Did) -> std::sync::Arc<str>> = None;

    /// Whether its nodes can be visited for `recovery/rest`. Only built-in programs can offer that.
    #[doc(hidden)]
    const CHECKS_REST: bool = false;

    /// Whether its nodes compare their memory with their store for `store/restart`. Only the guard does.
    #[doc(hidden)]
    const CHECKS_RESTART: bool = false;

    /// The refusals from which a saboteur chooses, besides the expected ones.
    #[doc(hidden)]
    const OTHER_REFUSALS: &'static [&'static str] = &[];

    /// The longest time for which a node keeps something that expires, in milliseconds, if that is known.
    #[doc(hidden)]
    fn longest_lifetime_ms(&self, _plan: &Plan) -> Option<u64> {
        None
    }

    /// An upper bound on the time that one node needs to send or receive `messages`, in milliseconds. A
    /// generated run continues this long after its last message. The default allows one sequential durable
    /// write per message.
    fn work_ms(&self, plan: &Plan, messages: u64) -> u64 {
        settle_time::work_ms(plan, messages, messages)
    }

    /// Finds keys that are valid separately but not together. Returns the key at fault and an explanation.
    fn conflict(&self, _scenario: &Scenario) -> Option<(&'static str, String)> {
        None
    }

    /// Lists the program's keys that can have no effect in this scenario, each with a remedy such as
    /// `set guard.copies`. Reports show those that the scenario sets as `unused`.
    fn unused_keys(&self, _scenario: &Scenario) -> Vec<(&'static str, &'static str)> {
        Vec::new()
    }

    /// The program's limits. `size` recommends a value for each, random settings lower them, and reports name
    /// the one that refuses messages.
    fn limits(&self) -> Vec<Limit> {
        Vec::new()
    }

    /// The slow processes that a run must cover to measure the steady state under this load.
    #[doc(hidden)]
    fn cycles(&self, _load: &Load<'_>) -> Vec<Cycle> {
        Vec::new()
    }

    /// How much longer than [`Program::work_ms`] the retries of a message can take, if that is known.
    #[doc(hidden)]
    fn retry_time_s(&self, _load: &Load<'_>) -> Option<f64> {
        None
    }

    /// Why a built-in program may refuse a retry of `recovery/delivers` even after every lifetime.
    #[doc(hidden)]
    fn excuse(&self, _world: &World, _retry: &FailedRetry, _refusal: &str) -> Option<Reason> {
        None
    }

    /// Measures the program's own gauges and limits. Throughput, backlog and refusals are measured without
    /// it.
    fn instrument(&self, _plan: &Plan) -> Option<Box<dyn Instrument>> {
        None
    }

    /// Runs one node from boot until it crashes, and is called again at each restart. It must call
    /// [`Peer::ready`] once the node can take work.
    fn live(&self, peer: Peer) -> BoxFuture<'static, ()>;

    /// Alters a recorded packet in a way that needs no key, such as respelling the sender's name. It is
    /// applied to `load.altered_per_mille` of the replays, and to copies that precede their originals.
    /// The default changes nothing.
    fn altered(&self, packet: &Bytes) -> Bytes {
        packet.clone()
    }

    /// Enables the attacks that need the program's cooperation: forged packets, retries and gaps in numbers.
    fn abilities(&self) -> Abilities {
        Abilities::new()
    }

    /// The invariants to check, most severe first. Checks for panics, threads and recovery are always added.
    ///
    /// If the list has [`ActedOnce`], scenarios can set the scope and horizon of `[guarantee]`. If it has
    /// [`Accepted`], they can permit challenges and bound refusals.
    fn invariants(&self) -> Vec<Box<dyn Invariant>> {
        default_invariants()
    }
}

/// [`ActedOnce`], [`Explained`] and [`Accepted`]. Extend this list in [`Program::invariants`] to add
/// invariants.
pub fn default_invariants() -> Vec<Box<dyn Invariant>> {
    vec![judged(ActedOnce::default()), judged(Explained::default()), judged(Accepted)]
}
