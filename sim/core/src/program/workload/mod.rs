//! The workload of a program (sends, replays and restored snapshots) and the faults that corrupt its store.
//!
//! `sends`, `replays` and `store_faults` generate actions and faults. `act` defines the actions as a plan
//! stores them, and `parse` validates them for a run.

pub mod act;
mod parse;
mod replays;
mod sends;
mod store_faults;

pub use act::clock_leads_ms;
pub use act::{Act, Burst, DiskRollback, RecordedPacket, ReplayMode};
pub(super) use parse::parse_actions;
pub(super) use replays::generate_replays;
pub use replays::has_replays;
pub(super) use sends::{ExpectedPacket, RouteBursts, generate_sends, sample_packet};
pub(super) use store_faults::generate_store_faults;

use crate::plan::keys::program::GUARANTEE;
use crate::plan::script::EntryKind;
use crate::plan::{Action, Draft, Entry};
use crate::units::{ActionId, NodeId};
use std::sync::LazyLock;

/// The actions that a script can have.
pub(super) static ENTRY_KINDS: LazyLock<Vec<EntryKind>> = LazyLock::new(|| {
    let mut kinds = EntryKind::actions::<Act>();
    for replay in kinds.iter_mut().filter(|kind| kind.is_named("replay") || kind.is_named("redirect")) {
        replay.uses = vec![&GUARANTEE.scope, &GUARANTEE.horizon_ms];
    }
    kinds
});

/// Adds an action of `node`. Its id is a placeholder until the plan is complete.
#[doc(hidden)]
pub fn add_action(draft: &mut Draft, at_us: u64, node: NodeId, act: &Act) {
    draft.actions.push(Action { id: ActionId(0), at_us, node, act: Entry::of(act) });
    draft.work_limit.check_actions(draft.actions.len());
}
