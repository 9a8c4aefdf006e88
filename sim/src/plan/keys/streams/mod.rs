//! The keys of streams.

mod faults;
mod workload;

pub use faults::*;
pub use workload::*;

use crate::plan::Section;

pub(crate) const SECTIONS: &[Section] = &[
    #[cfg(feature = "streams")]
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
