//! Runs the operator's tools on damaged copies of a node's journal, as a test of the engine's recovery.
//!
//! No disk fault truncates a journal or moves its blocks, but a failed copy or a repaired file system can. The
//! copies are on another machine, so the node's own store and its invariants are unaffected.

use super::format::LEASE_KEY;
use super::opening::{StoreStep, report_mistake};
use bytes::Bytes;
use groundhog_core::ledger::effects::{JournalImage, crc32};
use groundhog_core::plan::Dice;
use groundhog_core::program::Peer;
use groundhog_engine::guard::record::journal_schema;
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::host::memory::MemoryMachine;
use groundhog_engine::store::journal::{JournalContents, clear, read_contents};
use groundhog_engine::store::name::{JOURNAL, JOURNAL_MARKER, record_name};
use groundhog_engine::{RecordName, StoreOpenError};

const BLOCK_BYTES: usize = 512;

/// Damage is aimed at this many blocks from the start, because the rest of a journal is usually blank.
const AIMED_BLOCKS: usize = 16;

#[derive(Clone, Copy, Debug)]
pub(super) enum Damage {
    Deleted,
    Truncated,
    ZeroedBlocks,
    MovedBlock,
    /// Some blocks are those of the journal that has replaced this one.
    MixedFiles,
    NewerVersion,
}

impl Damage {
    const ALL: [Self; 6] = [
        Self::Deleted,
        Self::Truncated,
        Self::ZeroedBlocks,
        Self::MovedBlock,
        Self::MixedFiles,
        Self::NewerVersion,
    ];

    /// The damaged form of `journal`. Both files must have at least one block.
    fn apply(self, journal: &[u8], successor: &[u8], dice: &mut Dice) -> Option<Bytes> {
        let blocks = AIMED_BLOCKS.min(journal.len() / BLOCK_BYTES) as u64;
        let [first, second] = [(); 2].map(|()| dice.below(blocks) as usize * BLOCK_BYTES);
        let span = first.min(second)..first.max(second) + BLOCK_BYTES;
        let mut bytes = journal.to_vec();
        match self {
            Self::Deleted => return None,
            Self::Truncated => bytes.truncate(first + (1 << dice.below(10))),
            Self::ZeroedBlocks => bytes[span].fill(0),
            Self::MovedBlock => bytes.copy_within(first..first + BLOCK_BYTES, second),
            Self::MixedFiles => {
                let length = span.end.min(successor.len());
                bytes[..length].copy_from_slice(&successor[..length]);
            }
            Self::NewerVersion => {
                let block = &mut bytes[first..first + BLOCK_BYTES];
                block[..4].copy_from_slice(b"ghJ\x02");
                let checksum = crc32([&block[..4], &block[8..]]);
                block[4..8].copy_from_slice(&checksum.to_le_bytes());
            }
        }
        Some(bytes.into())
    }
}

/// One inspection of a damaged copy.
pub(super) struct Inspection {
    pub damage: Damage,
    /// What the copy held before any record was cleared.
    pub expected: JournalImage,
    pub cleared: Option<RecordName>,
    pub result: Result<Option<JournalContents>, StoreOpenError>,
}

/// Damages `journal` in each way, inspects it, clears a record and inspects it again. `successor` is the
/// journal with which an open has replaced it, and `marker` the marker that this open has left.
pub(super) async fn inspect(peer: &Peer, journal: &[u8], successor: &[u8], marker: Option<Bytes>) {
    if journal.len().min(successor.len()) < BLOCK_BYTES {
        return;
    }
    let root = DiskPath::root();
    let schema = journal_schema();
    let mut dice = Dice::new(peer.random(0), "journal copies", 0);
    let observe = |inspection| peer.observe(&StoreStep::Inspected(Box::new(inspection)));
    observe_epochs(peer, journal, successor);
    // A journal that the tool created here would hide the records of a store of files.
    if clear(&MemoryMachine::new().host(), &root, schema, record_name(LEASE_KEY)).await.is_ok() {
        report_mistake(peer, "cleared a record of a journal that does not exist");
    }
    for damage in Damage::ALL {
        let copy = damage.apply(journal, successor, &mut dice);
        let expected = copy.as_deref().map_or_else(JournalImage::lost, JournalImage::decode);
        let machine = MemoryMachine::new();
        machine.put(&root.join(JOURNAL), copy.clone());
        machine.put(&root.join(JOURNAL_MARKER), marker.clone());
        let host = machine.host();
        let result = read_contents(&host, &root, schema).await;
        observe(Inspection { damage, expected: expected.clone(), cleared: None, result });

        let cleared = dice.pick(&Vec::from_iter(expected.names())).copied();
        let Some(name) = cleared else { continue };
        let result = match clear(&host, &root, schema, name).await {
            Ok(()) => read_contents(&host, &root, schema).await,
            Err(error) => Err(error),
        };
        if result.is_ok()
            && let Some((copy, rewritten)) = copy.zip(machine.content(&root.join(JOURNAL)))
        {
            observe_epochs(peer, &copy, &rewritten);
        }
        observe(Inspection { damage, expected, cleared, result });
    }
}

fn observe_epochs(peer: &Peer, journal: &[u8], successor: &[u8]) {
    if let Some((from_epoch, to_epoch)) = JournalImage::epoch(journal).zip(JournalImage::epoch(successor)) {
        peer.observe(&StoreStep::Compacted { from_epoch, to_epoch });
    }
}
