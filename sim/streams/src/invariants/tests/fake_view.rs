//! A fake `View`, through which the invariants read the disks and counters that a test has set.
//!
//! A test sets what a read of each record returns (its visible version) and what a power failure could leave
//! (its surviving versions). It describes each version as an `Image`.
//!
//! A test can also damage a file. The view then keeps an effect, which invariants consult to excuse a
//! violation.

use super::fake::{RECEIVER, SENDER, stream};
use crate::model::prelude::*;
use bytes::Bytes;
use groundhog_core::invariants::{Effect, FileVersion, LoadedRecord};
use groundhog_core::ledger::view::{load_visible_record, load_visible_records};
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::store::Record;
use groundhog_engine::store::frame;
use groundhog_engine::store::name::record_path;
use groundhog_engine::streams::Counters;
use groundhog_engine::streams::record::{encode_receiver, encode_sender};
use groundhog_engine::streams::window::observe;
use groundhog_engine::units::Sequence;
use std::any::Any;

/// The wall time after which a transaction from `fake::short_lived` is spent, so its stream can be retired.
pub const SHORT_LIVED_SPENT_MS: u64 = 4_000;

/// The origin and the destination of a stream, as node numbers.
type Ends = (u16, u16);

/// Whether a record has its marker file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Marker {
    /// The marker exists.
    Present,
    /// The marker does not exist.
    Missing,
}

/// A test's description of a record file. `encode` turns it into the `RecordImage` that invariants read.
#[derive(Clone, Debug)]
pub enum Image {
    /// No file.
    Absent,
    /// An incomplete file.
    Torn,
    /// A complete file of this generation, for tests that need no content. Its value is empty and does not
    /// decode.
    Generation(u64),
    /// A sender's lease for the application stream between two nodes.
    Lease { generation: u64, ends: Ends, lease_end: u64 },
    /// A receiver's window: sequences with the tags of their digests. Never spent.
    Window { generation: u64, ends: Ends, sequences_and_tags: Vec<(u64, u8)> },
    /// Like [`Self::window`], but for the control stream, and spent after [`SHORT_LIVED_SPENT_MS`].
    ShortLived { generation: u64, sequences_and_tags: Vec<(u64, u8)> },
}

impl Image {
    /// A window of the stream from `SENDER` to `RECEIVER`. `generation` is the batch that wrote it.
    pub fn window(generation: u64, sequences_and_tags: &[(u64, u8)]) -> Self {
        Self::Window { generation, ends: (SENDER, RECEIVER), sequences_and_tags: sequences_and_tags.to_vec() }
    }

    /// A lease of the same stream that covers the sequences up to `lease_end`.
    pub const fn lease(generation: u64, lease_end: u64) -> Self {
        Self::Lease { generation, ends: (SENDER, RECEIVER), lease_end }
    }

    fn encode(&self) -> RecordImage {
        let (generation, value) = match self {
            Image::Absent => return RecordImage::Absent,
            Image::Torn => return RecordImage::Torn,
            Image::Generation(generation) => (*generation, Bytes::new()),
            Image::Lease { generation, ends: (origin, destination), lease_end } => {
                (*generation, encode_sender(&stream(*origin, *destination), Sequence(*lease_end)))
            }
            Image::Window { generation, ends, sequences_and_tags } => {
                (*generation, encode_window(*ends, Class::Application, u64::MAX, sequences_and_tags))
            }
            Image::ShortLived { generation, sequences_and_tags } => {
                let ends = (SENDER, RECEIVER);
                (*generation, encode_window(ends, Class::Control, SHORT_LIVED_SPENT_MS, sequences_and_tags))
            }
        };
        RecordImage::Whole { generation, value }
    }
}

/// Converts an image to the raw file that an effect stores. A torn record becomes an empty file. A whole one
/// is encoded with placeholders for its storage key and its last durable batch.
fn file_version(image: RecordImage) -> FileVersion {
    match image {
        RecordImage::Absent => FileVersion::Absent,
        RecordImage::Torn => FileVersion::Content(Bytes::new()),
        RecordImage::Whole { generation, value } => {
            let record = Record { storage_key: "key".into(), value };
            let last_durable_batch = BatchNumber(0);
            FileVersion::Content(frame::encode(BatchNumber(generation), last_durable_batch, &record))
        }
    }
}

/// The path of a record or of the store's directory. This view has no other files.
fn path_of(file: FileId<'_>) -> Option<DiskPath> {
    match file {
        FileId::Record(record) => Some(record_path(&DiskPath::root(), record)),
        FileId::Store => Some(DiskPath::root()),
        _ => None,
    }
}

/// The value of a receiver's record that has accepted these sequences, each with the tag of its digest.
fn encode_window(
    (origin, destination): Ends,
    class: Class,
    spent_ms: u64,
    sequences_and_tags: &[(u64, u8)],
) -> Bytes {
    let stream = StreamKey { class, ..stream(origin, destination) };
    let mut window = None;
    for (sequence, tag) in sequences_and_tags {
        // Admit the sequence with the engine's own window code.
        observe(&mut window, Sequence(*sequence), &[*tag; 32]);
    }
    encode_receiver(
        &stream,
        &window.expect("a window has at least one entry"),
        &[],
        Introducer::Inbox,
        WallMs(spent_ms),
        WallMs(0),
    )
}

/// The disks and counters of all nodes, as set by a test.
#[derive(Default)]
pub struct FakeView {
    visible: BTreeMap<(NodeId, RecordName), (Image, Marker)>,
    surviving: BTreeMap<(NodeId, RecordName), Vec<Image>>,
    /// Markers without records, by node.
    pub orphans: Vec<(NodeId, RecordName)>,
    /// The result of `store_use` for all nodes.
    pub store_use: StoreUse,
    /// Each node's counters.
    pub counters: BTreeMap<NodeId, Counters>,
    /// The time until which a crash or a fault holds up work, for every pair of nodes.
    pub delayed_until: Option<SimTime>,
    /// The content of every store's note.
    pub note: Option<Bytes>,
    effects: Vec<(NodeId, Effect)>,
    /// What each node read at its latest boot.
    loaded: BTreeMap<NodeId, Vec<LoadedRecord>>,
}

impl FakeView {
    /// Sets the version of a record that a read returns, and whether it has a marker.
    pub fn set_visible(&mut self, node: u16, record: RecordName, image: Image, marker: Marker) {
        self.visible.insert((NodeId(node), record), (image, marker));
    }

    /// Sets the versions of a record that a power failure could leave.
    pub fn set_surviving(&mut self, node: u16, record: RecordName, images: &[Image]) {
        self.surviving.insert((NodeId(node), record), images.to_vec());
    }

    /// Makes `image` the visible and only surviving version of a record, with a marker.
    pub fn set_durable(&mut self, node: u16, record: RecordName, image: Image) {
        self.set_surviving(node, record, std::slice::from_ref(&image));
        self.set_visible(node, record, image, Marker::Present);
    }

    /// Applies a fault at time `at` in boot `life`, and records its effect. If `file` is a record,
    /// `replacement` becomes its durable version. If it is the store's directory, no record changes.
    pub(super) fn apply_fault(
        &mut self,
        node: u16,
        (at, life): (SimTime, Life),
        file: FileId<'_>,
        cause: EffectCause,
        replacement: Image,
    ) {
        // An effect has the version that the fault destroyed (`lost`) and the one that replaced it (`left`).
        let mut lost = FileVersion::Directory;
        if let FileId::Record(record) = file {
            lost = file_version(self.visible_image(NodeId(node), record));
            self.set_durable(node, record, replacement.clone());
        }
        let left = file_version(replacement.encode());
        let kind = if left == FileVersion::Absent { EffectKind::Removed } else { EffectKind::Replaced };
        let number = self.effects.len() as u64 + 1;
        let path = path_of(file).expect("a record or the store");
        let mut effect = Effect::new(number, at, life, cause, kind, path);
        effect.lost = lost;
        effect.left = left;
        self.effects.push((NodeId(node), effect));
    }

    /// Simulates a boot: saves the node's visible records as those that it has loaded.
    pub(super) fn open(&mut self, node: NodeId) {
        let since_first_boot = Life(0);
        let mut loaded = load_visible_records(self, node);
        for record in &mut loaded {
            // A record's `damage` lists only the effects that even a correct engine cannot avoid. That
            // excludes power failures and failed writes or flushes.
            record.damage = self.effects_on(node, FileId::Record(record.name), since_first_boot);
            record.damage.retain(|effect| effect.cause.is_unavoidable());
        }
        self.loaded.insert(node, loaded);
    }
}

impl View for FakeView {
    fn surviving_generations(&self, node: NodeId, record: RecordName, into: &mut Vec<Option<u64>>) {
        for image in self.surviving_images(node, record) {
            into.push(match image {
                RecordImage::Whole { generation, .. } => Some(generation),
                RecordImage::Absent | RecordImage::Torn => None,
            });
        }
    }

    fn surviving_images(&self, node: NodeId, record: RecordName) -> Vec<RecordImage> {
        self.surviving
            .get(&(node, record))
            .map_or_else(Vec::new, |images| images.iter().map(Image::encode).collect())
    }

    fn visible_image(&self, node: NodeId, record: RecordName) -> RecordImage {
        self.visible.get(&(node, record)).map_or(RecordImage::Absent, |(image, _)| image.encode())
    }

    /// Each existing record of the node, and whether it has its marker.
    fn visible_records(&self, node: NodeId) -> Vec<(RecordName, bool)> {
        let existing = self
            .visible
            .iter()
            .filter(|((owner, _), (image, _))| *owner == node && !matches!(image, Image::Absent));
        existing.map(|((_, record), (_, marker))| (*record, *marker == Marker::Present)).collect()
    }

    fn visible_orphan_markers(&self, node: NodeId) -> Vec<RecordName> {
        self.orphans.iter().filter(|(owner, _)| *owner == node).map(|(_, record)| *record).collect()
    }

    fn visible_note(&self, _node: NodeId) -> Option<(DiskPath, Bytes)> {
        Some((DiskPath::root().join("note"), self.note.clone()?))
    }

    fn store_use(&self, _node: NodeId) -> StoreUse {
        self.store_use
    }

    fn effects(&self, node: NodeId, since: Life) -> Vec<Effect> {
        let recent = self.effects.iter().filter(|(owner, effect)| *owner == node && effect.life >= since);
        recent.map(|(_, effect)| effect.clone()).collect()
    }

    fn effects_on(&self, node: NodeId, file: FileId<'_>, since: Life) -> Vec<Effect> {
        let mut effects = self.effects(node, since);
        effects.retain(|effect| Some(&effect.path) == path_of(file).as_ref());
        effects
    }

    fn loaded_record(&self, node: NodeId, name: RecordName) -> LoadedRecord {
        // If the test has not restarted the node, treat the visible version as the one that it loaded.
        let Some(loaded) = self.loaded.get(&node) else { return load_visible_record(self, node, name) };
        let record = loaded.iter().find(|record| record.name == name).cloned();
        record.unwrap_or_else(|| LoadedRecord::new(name, RecordImage::Absent, false))
    }

    fn loaded_records(&self, node: NodeId) -> Vec<LoadedRecord> {
        self.loaded.get(&node).cloned().unwrap_or_else(|| load_visible_records(self, node))
    }

    fn delayed_until(&self, _: NodeId, _: NodeId) -> Option<SimTime> {
        self.delayed_until
    }

    /// The state that the node publishes, which for streams is its counters.
    fn published_state(&self, node: NodeId) -> Option<Box<dyn Any>> {
        self.counters.get(&node).map(|counters| Box::new(*counters) as _)
    }
}
