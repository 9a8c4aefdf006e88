//! The causes for which a message can be lost that are specific to streams.
//!
//! The arguments of [`LossCause::new`] are a unique number, a strength and the id in reports. If the copies
//! of a message are lost for different causes, the invariants judge the strongest. Losses after admission are
//! the strongest, because they make later copies replays. Refusals come next, then losses in transit.

use groundhog_core::ledger::loss::LossCause;

/// The caller gave up waiting for the message's sequence number or for its admission.
pub(crate) const CALLER_GONE: LossCause = LossCause::new(4, 11, "caller-gone");
/// The batch that was to reserve its sequence number, or to admit it, failed.
pub(crate) const FAILED_BATCH: LossCause = LossCause::new(5, 9, "failed-batch");
/// Refused by verdict: replay, fork or stale.
pub(crate) const VERDICT: LossCause = LossCause::new(7, 7, "verdict");
/// A signature or a delegation did not verify (expired, future, wrong).
pub(crate) const UNVERIFIED: LossCause = LossCause::new(8, 6, "unverified");
/// Admitted, and dropped before dispatch.
pub(crate) const DROP_AFTER_ADMISSION: LossCause = LossCause::new(9, 12, "drop-after-admission");
/// A frame referred to a delegation that its receiver no longer kept.
pub(crate) const REFERENCE_MISS: LossCause = LossCause::new(11, 5, "reference-miss");
/// Its destination was offline, and no carrier stored it.
pub(crate) const HOLD_REFUSED: LossCause = LossCause::new(12, 5, "hold-refused");
/// Newer mail for the same inbox evicted it from every carrier.
pub(crate) const PUSHED_OUT: LossCause = LossCause::new(13, 5, "pushed-out");
/// It expired at every carrier.
pub(crate) const MAIL_EXPIRED: LossCause = LossCause::new(14, 5, "mail-expired");
/// A fault removed it from every carrier.
pub(crate) const LOST_AT_CARRIERS: LossCause = LossCause::new(15, 5, "lost-at-carriers");
/// No member closer to its destination was known, or no connection could be opened.
pub(crate) const NO_ROUTE: LossCause = LossCause::new(16, 5, "no-route");
/// It reached the maximum number of hops on the ring.
pub(crate) const HOP_BUDGET: LossCause = LossCause::new(17, 5, "hop-budget");
