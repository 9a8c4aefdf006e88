//! The keys of streams.

mod faults;
mod workload;

pub use faults::*;
pub use workload::*;

use super::Properties;

pub(crate) const PROPERTIES: &[&[Properties]] = &[
    #[cfg(feature = "streams")]
    ConfigKeys::PROPERTIES,
    LoadKeys::PROPERTIES,
    RelayKeys::PROPERTIES,
    LaneKeys::PROPERTIES,
    PeerKeys::PROPERTIES,
    RingKeys::PROPERTIES,
    SceneKeys::PROPERTIES,
    HandlerKeys::PROPERTIES,
    AdversaryKeys::PROPERTIES,
    MailKeys::PROPERTIES,
    StoreKeys::PROPERTIES,
];
