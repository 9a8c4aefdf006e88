//! What a node found in each record of its store when it booted, and which faults had damaged the record.

use super::{Effect, FileVersion};
use crate::ledger::view::RecordImage;
use groundhog_engine::RecordName;
use groundhog_engine::store::frame;
use groundhog_engine::store::name::record_name;

/// A record as a boot found it when it opened its store.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct LoadedRecord {
    /// Its name.
    pub name: RecordName,
    /// What was read. A record that could not be read is torn.
    pub image: RecordImage,
    /// Whether the file is complete but belongs under another name.
    pub is_misfiled: bool,
    /// Whether its marker was listed. A marked record that is absent is missing.
    pub is_marked: bool,
    /// The effects of [unavoidable](super::EffectCause::is_unavoidable) faults that the read met, oldest first.
    pub damage: Vec<Effect>,
}

impl LoadedRecord {
    /// A record that no fault has touched.
    pub const fn new(name: RecordName, image: RecordImage, is_marked: bool) -> Self {
        Self { name, image, is_misfiled: false, is_marked, damage: Vec::new() }
    }

    /// Whether the record is torn, unreadable, misfiled or missing.
    pub fn is_bad(&self) -> bool {
        match self.image {
            RecordImage::Absent => self.is_marked,
            RecordImage::Whole { .. } => self.is_misfiled,
            RecordImage::Torn => true,
        }
    }

    /// Decodes the file that a boot read under `name`.
    pub(crate) fn read(name: RecordName, version: &FileVersion, is_marked: bool, damage: &[Effect]) -> Self {
        let image = version.record();
        let is_misfiled = match (version, &image) {
            (FileVersion::Content(bytes), RecordImage::Whole { .. }) => {
                // A record's name is derived from the storage key inside it.
                frame::prefix_key(bytes).is_none_or(|key| record_name(key) != name)
            }
            _ => false,
        };
        Self { name, image, is_misfiled, is_marked, damage: damage.to_vec() }
    }
}
