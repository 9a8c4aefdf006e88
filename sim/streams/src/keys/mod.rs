//! The keys of streams.

mod faults;
mod workload;

pub use faults::*;
pub use workload::*;

use groundhog_core::plan::Section;

pub(crate) const SECTIONS: &[Section] = &[
    ConfigKeys::SECTION,
    LoadKeys::SECTION,
    RelayKeys::SECTION,
    LaneKeys::SECTION,
    PeerKeys::SECTION,
    RingKeys::SECTION,
    SceneKeys::SECTION,
    HandlerKeys::SECTION,
    AdversaryKeys::SECTION,
    MailKeys::SECTION,
    StoreKeys::SECTION,
];
