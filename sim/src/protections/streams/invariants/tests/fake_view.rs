//! A fake `View` whose disk contents are set by the tests of the invariants.

use super::fake::stream;
use crate::invariants::{
    Effect, EffectCause, EffectKind, FileId, FileVersion, LoadedRecord, RecordImage, StoreUse, View,
};
use crate::ledger::view::{load_visible_record, load_visible_records};
use crate::units::{Life, NodeId, SimTime};
use bytes::Bytes;
use groundhog_engine::host::disk::DiskPath;
use groundhog_engine::host::observe::{BatchNumber, RecordName};
use groundhog_engine::store::name::record_path;
use groundhog_engine::store::{Record, frame};
use groundhog_engine::streams::Counters;
use groundhog_engine::streams::key::{Class, StreamKey};
use groundhog_engine::streams::record::{Introducer, encode_receiver, encode_sender};
use groundhog_engine::streams::window::observe;
use groundhog_engine::units::{Sequence, WallMs};
use std::any::Any;
use std::collections::BTreeMap;

/// The spent time of the transactions from `fake::short_lived`.
pub const SHORT_LIVED_SPENT_MS: u64 = 4_000;

/// The contents of a record file. The first number is its generation, and the pair is its origin and
/// destination.
#[derive(Clone, Debug)]
pub enum Image {
    /// No file.
    Absent,
    /// An incomplete file.
    Torn,
    /// A complete file with an undecodable value.
    Generation(u64),
    /// A sender's lease for the application stream between two nodes.
    Lease(u64, (u16, u16), u64),
    /// A receiver's window: sequences with the tags of their digests. Never spent.
    Window(u64, (u16, u16), Vec<(u64, u8)>),
    /// Like `Window`, but for the control stream, and spent after [`SHORT_LIVED_SPENT_MS`].
    ShortLived(u64, (u16, u16), Vec<(u64, u8)>),
}

impl Image {
    fn image(&self) -> RecordImage {
        let (generation, value) = match self {
            Image::Absent => return RecordImage::Absent,
            Image::Torn => return RecordImage::Torn,
            Image::Generation(generation) => (*generation, Bytes::new()),
            Image::Lease(generation, (origin, destination), lease) => {
                (*generation, encode_sender(&stream(*origin, *destination), Sequence(*lease)))
            }
            Image::Window(generation, ends, slots) => {
                (*generation, window(*ends, Class::Application, u64::MAX, slots))
            }
            Image::ShortLived(generation, ends, slots) => {
                (*generation, window(*ends, Class::Control, SHORT_LIVED_SPENT_MS, slots))
            }
        };
        RecordImage::Whole { generation, value }
    }
}

fn version(image: RecordImage) -> FileVersion {
    match image {
        RecordImage::Absent => FileVersion::Absent,
        RecordImage::Torn => FileVersion::Content(Bytes::new()),
        RecordImage::Whole { generation, value } => {
            let record = Record { storage_key: "key".into(), value };
            FileVersion::Content(frame::encode(BatchNumber(generation), BatchNumber(0), &record))
        }
    }
}

fn path_of(file: FileId<'_>) -> Option<DiskPath> {
    match file {
        FileId::Record(record) => Some(record_path(&DiskPath::root(), record)),
        FileId::Store => Some(DiskPath::root()),
        _ => None,
    }
}

fn window((origin, destination): (u16, u16), class: Class, spent: u64, slots: &[(u64, u8)]) -> Bytes {
    let stream = StreamKey { class, ..stream(origin, destination) };
    let mut window = None;
    for (sequence, tag) in slots {
        observe(&mut window, Sequence(*sequence), &[*tag; 32]);
    }
    encode_receiver(
        &stream,
        &window.expect("a window has at least one entry"),
        &[],
        Introducer::Inbox,
        WallMs(spent),
    )
}

/// The disks and counters of all nodes, as set by a test.
#[derive(Default)]
pub struct FakeView {
    visible: BTreeMap<(NodeId, RecordName), (Image, bool)>,
    surviving: BTreeMap<(NodeId, RecordName), Vec<Image>>,
    /// Markers without records, by node.
    pub orphans: Vec<(NodeId, RecordName)>,
    /// The result of `store_use` for all nodes.
    pub store_use: StoreUse,
    /// Each node's counters.
    pub counters: BTreeMap<NodeId, Counters>,
    /// The result of `delayed_until` for all nodes.
    pub delayed_until: Option<SimTime>,
    effects: Vec<(NodeId, Effect)>,
    loaded: BTreeMap<NodeId, Vec<LoadedRecord>>,
}

impl FakeView {
    /// Sets the version of a record that a read returns, and whether it has a marker.
    pub fn visible(&mut self, node: u16, record: RecordName, image: Image, marked: bool) {
        self.visible.insert((NodeId(node), record), (image, marked));
    }

    /// Sets the versions of a record that a power failure could leave.
    pub fn surviving(&mut self, node: u16, record: RecordName, images: &[Image]) {
        self.surviving.insert((NodeId(node), record), images.to_vec());
    }

    /// Makes `image` the visible and only surviving version of a record, with a marker.
    pub fn set_durable(&mut self, node: u16, record: RecordName, image: Image) {
        self.surviving(node, record, std::slice::from_ref(&image));
        self.visible(node, record, image, true);
    }

    /// A fault leaves `left` in a file, or removes the store's directory.
    pub(super) fn apply_fault(
        &mut self,
        node: u16,
        (at, life): (SimTime, Life),
        file: FileId<'_>,
        cause: EffectCause,
        left: Image,
    ) {
        let mut lost = FileVersion::Directory;
        if let FileId::Record(record) = file {
            lost = version(self.visible_image(NodeId(node), record));
            self.set_durable(node, record, left.clone());
        }
        let left = version(left.image());
        let kind = if left == FileVersion::Absent { EffectKind::Removed } else { EffectKind::Replaced };
        let number = self.effects.len() as u64 + 1;
        let path = path_of(file).expect("a record or the store");
        let effect =
            Effect { number, at, life, fault: None, cause, kind, path, lost, left, undone_operation: None };
        self.effects.push((NodeId(node), effect));
    }

    /// A boot reads the node's store.
    pub(super) fn open(&mut self, node: NodeId) {
        let mut loaded = load_visible_records(self, node);
        for record in &mut loaded {
            record.damage = self.effects_on(node, FileId::Record(record.name), Life(0));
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
            .map_or_else(Vec::new, |images| images.iter().map(Image::image).collect())
    }

    fn visible_image(&self, node: NodeId, record: RecordName) -> RecordImage {
        self.visible.get(&(node, record)).map_or(RecordImage::Absent, |(image, _)| image.image())
    }

    fn visible_records(&self, node: NodeId) -> Vec<(RecordName, bool)> {
        let here = self
            .visible
            .iter()
            .filter(|((at, _), (image, _))| *at == node && !matches!(image, Image::Absent));
        here.map(|((_, record), (_, marked))| (*record, *marked)).collect()
    }

    fn visible_orphan_markers(&self, node: NodeId) -> Vec<RecordName> {
        self.orphans.iter().filter(|(at, _)| *at == node).map(|(_, record)| *record).collect()
    }

    fn store_use(&self, _node: NodeId) -> StoreUse {
        self.store_use
    }

    fn effects(&self, node: NodeId, since: Life) -> Vec<Effect> {
        let recent = self.effects.iter().filter(|(of, effect)| *of == node && effect.life >= since);
        recent.map(|(_, effect)| effect.clone()).collect()
    }

    fn effects_on(&self, node: NodeId, file: FileId<'_>, since: Life) -> Vec<Effect> {
        let mut effects = self.effects(node, since);
        effects.retain(|effect| Some(&effect.path) == path_of(file).as_ref());
        effects
    }

    fn loaded_record(&self, node: NodeId, name: RecordName) -> LoadedRecord {
        let Some(loaded) = self.loaded.get(&node) else { return load_visible_record(self, node, name) };
        let found = loaded.iter().find(|record| record.name == name).cloned();
        found.unwrap_or_else(|| LoadedRecord::new(name, RecordImage::Absent, false))
    }

    fn loaded_records(&self, node: NodeId) -> Vec<LoadedRecord> {
        self.loaded.get(&node).cloned().unwrap_or_else(|| load_visible_records(self, node))
    }

    fn delayed_until(&self, _: NodeId, _: NodeId) -> Option<SimTime> {
        self.delayed_until
    }

    fn asked(&self, node: NodeId) -> Option<Box<dyn Any>> {
        self.counters.get(&node).map(|counters| Box::new(*counters) as _)
    }
}
