//! The facts from which the invariants judge whether a node was right to accept or refuse a message.
//!
//! The history collects them from the signatures, arrivals, crashes and faults of the run. It cannot see
//! inside the guard, so many facts are only bounds or possibilities.
//!
//! A *copy* is one arrival of a message, and is undecided, or pending, until the receiver reports its
//! verdict. Several copies can be undecided at once, so a decision has the arrival times of both the earliest
//! and the latest.
//!
//! A sender can have several counters over a run: a new one in memory for each boot in which it runs the
//! legacy release, and one durable counter after its upgrade.

use crate::guard::invariants::records::GuardRecord;
use groundhog_core::accounts::SigningAccount;
use groundhog_core::units::{Life, MessageId, NodeId, SimTime};

/// A node's decision to accept or refuse a message, with the history needed to check it.
#[derive(Clone, Copy, Debug)]
pub struct Decision {
    pub node: NodeId,
    pub life: Life,
    /// The receiver's record of the sender.
    pub record: GuardRecord,
    pub message: MessageId,
    /// The refusal reason, or `None` if the message was accepted.
    pub refusal: Option<&'static str>,
    /// The message's sender, sequence and timestamp.
    pub signed: Signed,
    /// The receiver's wall clock when the latest copy arrived. It shows whether the message was fresh.
    pub arrived_ms: u64,
    /// When the earliest undecided copy arrived. The time that the message has waited counts from here.
    pub arrived_at: SimTime,
    /// Whether the receiver's wall clock was set while the message waited.
    pub was_clock_set: bool,
    /// Whether the receiver's first verdict on this message was `replay`, and was given in this boot. If that
    /// was a false positive of the Bloom filter, later copies test the same bits and are refused too.
    pub was_refused_as_replay: bool,
    /// The number of other senders and damaged aliases that may be in the peer table. Enough of them justify a
    /// `full` refusal.
    pub other_entries: usize,
    /// When the receiver's current boot became ready. It equals `damaged_at` if this boot found the damage.
    pub ready_at: SimTime,
    /// The receiver's previous acceptance of this message, if any.
    pub previous_acceptance: Option<Acceptance>,
    /// Whether this boot has accepted the message, or has another copy that is still undecided.
    pub is_accepted_or_pending: bool,
    /// Whether this is the only copy that has arrived at the receiver so far.
    pub is_only_copy: bool,
    /// Whether this copy is an attacker's replay.
    pub is_replayed: bool,
    /// The highest sequence from the same counter that reached earlier boots of the receiver. A restart may
    /// raise the floor up to it.
    pub highest_before_boot: Option<u64>,
    /// Whether a higher sequence from the same counter has been accepted, or is undecided.
    pub is_overtaken: bool,
    /// The number of sequences from the same counter that this boot may have accepted since this one was
    /// overtaken. Lower sequences count too. Enough of them rotate the filter, which can raise the floor over
    /// this one.
    pub accepted_since_overtaken: usize,
    /// Whether a disk operation has failed in this boot, which justifies a `not-durable` refusal.
    pub disk_failed: bool,
    /// Whether enough other calls to fill a batch were unanswered while the message waited. That justifies it too.
    pub may_have_met_full_batch: bool,
    /// The `ready_at` of the latest boot that found `record` damaged by a fault.
    pub damaged_at: Option<SimTime>,
    /// Whether another counter of the sender has already reached this sequence, and the receiver cannot tell
    /// the two counters apart.
    pub overlaps_other_counter: bool,
    /// Whether an upgrade may have quarantined the sender until all previously accepted messages are stale.
    pub may_be_in_upgrade_quarantine: bool,
    /// Whether the receiver may have exceeded its limit on dormant (idle) peers. It may then have evicted the
    /// sender, and treat it as new.
    pub may_be_evicted: bool,
    /// The latest time at which the sender's quarantine can have begun: at its upgrade, or else at
    /// `ready_at`.
    pub quarantined_since: SimTime,
}

/// A node's acceptance of a message.
#[derive(Clone, Copy, Debug)]
pub struct Acceptance {
    pub at: SimTime,
    pub life: Life,
    /// When the accepted copy arrived.
    pub arrived_at: SimTime,
}

/// The sender, sequence and timestamp of a signed message.
#[derive(Clone, Copy, Debug)]
pub struct Signed {
    pub sender: SigningAccount,
    pub sequence: u64,
    pub stamped_ms: u64,
    /// The boot whose in-memory counter issued the sequence, or `None` for the durable counter.
    pub legacy_boot: Option<Life>,
}
