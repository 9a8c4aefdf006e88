//! The faults that damage one record of a program that keeps a record for each peer in the engine's store.

use crate::accounts::account;
use crate::ledger::event::Event;
use crate::plan::fault::check_fault_kind;
use crate::plan::script::{EntryKind, Role};
use crate::plan::{Death, Entry, FaultDescription, FaultKind, Plan, PlanError};
use crate::units::{FaultId, NodeId};
use crate::words::time;
use crate::world::disk::Disk;
use crate::world::{DATA_DIRECTORY, World};
use groundhog_engine::RecordName;
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::identity::Did;
use groundhog_engine::store::name::{JOURNAL, record_name, record_path};
use schemars::JsonSchema;
use serde::Deserialize;
use std::sync::{Arc, LazyLock};

pub(super) static ENTRY_KINDS: LazyLock<Vec<EntryKind>> = LazyLock::new(|| {
    EntryKind::faults::<RecordFault>(|example| {
        (describe(example).kind.to_owned(), Role::Fault { lasts: false })
    })
});

#[derive(Clone, Copy, Deserialize, JsonSchema)]
#[serde(tag = "kind", rename_all = "kebab-case", deny_unknown_fields)]
enum RecordFault {
    Record {
        /// The node that holds the record.
        node: NodeId,
        /// The sender whose record it is. Name `node` itself to damage its lease. A journal is the file of
        /// all records, so its damage affects every peer.
        peer: NodeId,
        damage: Damage,
        /// How long the node is stopped for the change. A node that is already down boots at its planned time.
        #[schemars(extend("default" = 50_000))]
        stopped_us: u64,
    },
}

#[derive(Clone, Copy, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
enum Damage {
    /// One bit of the record's file is flipped in place.
    FlipBit {
        /// Which bit, modulo the file's number of bits.
        #[schemars(extend("default" = 0))]
        bit: u32,
    },
    /// The record's file is truncated.
    Truncate {
        /// The new length in bytes. A file that is not longer than this loses its last byte.
        #[schemars(extend("default" = 0))]
        to_bytes: u32,
    },
    /// One sector of the record's file can no longer be read, until the plan's period with faults ends.
    Unreadable {
        /// Which sector, modulo the file's number of sectors.
        #[schemars(extend("default" = 0))]
        sector: u32,
    },
    /// The record's file is removed, and its marker stays.
    Remove,
}

impl Damage {
    /// Returns whether there was anything to damage.
    fn apply(self, disk: &mut Disk, record: RecordName) -> bool {
        let root = DiskPath::new(DATA_DIRECTORY);
        let files = [root.join(JOURNAL), record_path(&root, record)];
        let Some(path) = files.iter().find(|path| disk.visible(path).is_some()) else { return false };
        match self {
            Self::FlipBit { bit } => return disk.flip_bit(path, bit.into()),
            Self::Unreadable { sector } => return disk.break_sector(path, sector),
            Self::Truncate { to_bytes } => disk.truncate_durably(path, to_bytes as usize),
            Self::Remove => disk.remove_durably(path),
        }
        true
    }
}

pub(super) fn check(plan: &Plan, id: FaultId, entry: &Entry) -> Result<(), PlanError> {
    check_fault_kind(id, entry, &["record"])?;
    let location = format_args!("fault {}", id.0);
    let RecordFault::Record { node, peer, .. } =
        entry.read().map_err(|error| PlanError::wrong(location, error))?;
    plan.node_exists(node, location)?;
    plan.node_exists(peer, location)
}

pub(super) fn describe(entry: &Entry) -> FaultDescription {
    let Ok(RecordFault::Record { node, peer, damage, stopped_us }) = entry.read() else {
        return FaultDescription::of_fields(entry);
    };
    let record =
        if peer == node { format!("the lease of {node}") } else { format!("{node}'s record of {peer}") };
    let file = format!("the file with {record}");
    let (kind, sentence) = match damage {
        Damage::FlipBit { bit } => ("record-bit-flipped", format!("bit {bit} of {file} flips")),
        Damage::Truncate { to_bytes } => {
            ("record-truncated", format!("{file} is cut to at most {to_bytes} B"))
        }
        Damage::Unreadable { sector } => {
            ("record-unreadable", format!("sector {sector} of {file} becomes unreadable"))
        }
        Damage::Remove => ("record-removed", format!("{file} is removed")),
    };
    let more = format!(", with {node} stopped for {}", time(stopped_us));
    FaultDescription { more, lasts: false, ..FaultDescription::lasting(kind, node, sentence) }
}

fn fault_at(world: &World, index: usize) -> RecordFault {
    let FaultKind::Own(entry) = &world.plan.faults[index].kind else {
        unreachable!("the world handles the other faults");
    };
    entry.read_validated()
}

/// Stops the node, which reads its records only when it boots, and damages the record.
pub(super) fn begin(world: &mut World, index: usize, lease_key: &str, peer_key: fn(Did) -> Arc<str>) {
    let RecordFault::Record { node, peer, damage, stopped_us } = fault_at(world, index);
    let fault = world.plan.faults[index].id;
    world.record(&Event::FaultBegan { fault });
    let was_up = world.is_up(node);
    if was_up {
        world.end_fault_at_boot(node, Some(index));
        world.crash_for_fault(index, node, Death::Process, stopped_us);
    }
    // This remounts a file system that has turned read-only.
    world.disk_mut(node).prepare_boot();
    let key = if peer == node { lease_key.into() } else { peer_key(account(world.plan.seed, peer)) };
    if !world.tamper_with_disk(node, Some(fault), |disk| damage.apply(disk, record_name(&key))) {
        world.faults.ineffective.faults.insert(fault);
    }
    if !was_up {
        world.end_fault(index);
    }
}
