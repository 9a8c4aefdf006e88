//! The keys whose values are not written as integers. This would be a field of [`Key`] if a released struct could gain one.

use crate::plan::disk_model::Eviction;
use crate::plan::generator::disk_model::DISK_MODEL;
use crate::plan::traffic::{ARRIVALS, TRAFFIC};
use crate::plan::{Key, Notation};
use crate::program::guarantee::{GUARANTEE, HORIZON_STARTS, NEW_PACKET_RULES, SCOPES};

pub static NOTATIONS: &[(&Key, Notation)] = &[
    (&TRAFFIC.rate_per_s, Notation::Decimal),
    (&TRAFFIC.sender_rate_per_s, Notation::Decimal),
    (&TRAFFIC.arrivals, Notation::Words(ARRIVALS)),
    (&DISK_MODEL.evict_failed_pages, Notation::Words(Eviction::NAMES)),
    (&GUARANTEE.scope, Notation::Words(SCOPES)),
    (&GUARANTEE.horizon_from, Notation::Words(HORIZON_STARTS)),
    (&GUARANTEE.new_packets, Notation::Words(NEW_PACKET_RULES)),
    (&GUARANTEE.max_refused_percent, Notation::Decimal),
    #[cfg(feature = "streams")]
    (&crate::protections::streams::workload::lost_mail::LOST_MAIL.lost_per_day, Notation::Decimal),
];
