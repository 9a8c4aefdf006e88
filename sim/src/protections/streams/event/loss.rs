//! The causes for which a message can be lost that are specific to streams.
//!
//! The arguments of [`LossCause::new`] are a unique number, a strength and the id in reports. If the copies
//! of a message are lost for different causes, the invariants judge the strongest. Losses after admission are
//! the strongest, because they make later copies replays. Refusals come next, then losses in transit.

use crate::ledger::loss::LossCause;

impl LossCause {
    /// The caller gave up waiting for the message's sequence number or for its admission.
    pub const CALLER_GONE: Self = Self::new(4, 11, "caller-gone");
    /// The batch that was to reserve its sequence number, or to admit it, failed.
    pub const FAILED_BATCH: Self = Self::new(5, 9, "failed-batch");
    /// Refused by verdict: replay, fork or stale.
    pub const VERDICT: Self = Self::new(7, 7, "verdict");
    /// A signature or a delegation did not verify (expired, future, wrong).
    pub const UNVERIFIED: Self = Self::new(8, 6, "unverified");
    /// Admitted, and dropped before dispatch.
    pub const DROP_AFTER_ADMISSION: Self = Self::new(9, 12, "drop-after-admission");
    /// A frame referred to a delegation that its receiver no longer kept.
    pub const REFERENCE_MISS: Self = Self::new(11, 5, "reference-miss");
    /// Its destination was offline, and no carrier stored it.
    pub const HOLD_REFUSED: Self = Self::new(12, 5, "hold-refused");
    /// Newer mail for the same inbox evicted it from every carrier.
    pub const PUSHED_OUT: Self = Self::new(13, 5, "pushed-out");
    /// It expired at every carrier.
    pub const MAIL_EXPIRED: Self = Self::new(14, 5, "mail-expired");
    /// A fault removed it from every carrier.
    pub const LOST_AT_CARRIERS: Self = Self::new(15, 5, "lost-at-carriers");
    /// No member closer to its destination was known, or no connection could be opened.
    pub const NO_ROUTE: Self = Self::new(16, 5, "no-route");
    /// It reached the maximum number of hops on the ring.
    pub const HOP_BUDGET: Self = Self::new(17, 5, "hop-budget");
}
