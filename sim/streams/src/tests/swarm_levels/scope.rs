//! Specifies which parts of a plan each kind of fault may change.
//!
//! The `independence` tests generate one seed at different levels of a kind, and require that the plans
//! differ only within that kind's `Scope`.
//!
//! The generator aims faults and replays at the nodes and links that carry traffic. A kind that adds traffic
//! can therefore move the faults of other kinds.

use super::Kind;
use crate::tests::generated_plans::disk_fault_keys;

/// What a kind's level may change in a plan.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Scope {
    /// Only its own faults: a higher level keeps every fault of a lower one, and adds more.
    Faults,
    /// Only replays: a higher level keeps every replay of a lower one, and adds more.
    Replays,
    /// The properties of links.
    Links,
    /// The configuration.
    Config,
    /// How often a burst sends each message and which calls it cancels, and therefore which copy is replayed.
    Messages,
    /// All crashes. A crash that a node's own progress triggers can affect the timing of later ones. Crashes
    /// at fixed times do not, so they belong to `Faults`.
    Crashes,
    /// All clock faults, because they share each node's clock tolerance. Also crashes, because a restart from
    /// a snapshot is a crash that sets the clock back.
    Clocks,
    /// Honest traffic, and the faults and replays aimed at it. The kind `floods` is long honest bursts.
    Traffic,
    /// The floods that attackers send.
    Floods,
    /// Reconnections, an attacker's out-of-band signals, and restores of a disk from a backup.
    Acts,
    /// Joins and departures, and the first contacts of new members.
    Members,
    /// Mail, the messages and replays that exercise it, and the faults that those can move: all except link
    /// faults.
    Mail,
    /// Changes to stored files, the later traffic of their streams, and the same faults as for `Mail`.
    Stores,
    /// Further nodes that run with the account of an existing one, and their traffic.
    SecondRuntimes,
}

pub(super) fn scope_of(kind: Kind) -> Scope {
    if disk_fault_keys().iter().flat_map(|key| &key.kind).any(|declared| declared.id == kind) {
        return Scope::Faults;
    }
    match kind {
        "unordered-channels" | "steady-loss" | "steady-duplicates" => Scope::Links,
        "small-send-buffers" => Scope::Config,
        "copies" | "cancelled-reservations" | "cancelled-admissions" => Scope::Messages,
        "deaths-in-commit" | "deaths-in-open" | "deaths-at-operations" | "deaths-at-polls" => Scope::Crashes,
        "deaths-at-times"
        | "partitions"
        | "losses"
        | "duplicates"
        | "delays"
        | "narrow-links"
        | "stalled-channels"
        | "stalled-handlers"
        | "dropped-connections"
        | "slow-processors"
        | "clock-pauses" => Scope::Faults,
        "scenes-stalled-class" | "scenes-stalled-channel" | "scenes-stalled-receiver" | "floods" => {
            Scope::Traffic
        }
        "clock-offsets"
        | "clock-drift"
        | "clocks-wrong-at-boot"
        | "clock-steps"
        | "clock-drift-times"
        | "clock-freezes"
        | "snapshots" => Scope::Clocks,
        "replays" => Scope::Replays,
        "origin-floods" | "forged-floods" => Scope::Floods,
        "rotations" | "reconnects" | "signals" | "put-backs" => Scope::Acts,
        "second-runtimes" => Scope::SecondRuntimes,
        "late-joins" | "leaves" => Scope::Members,
        "mail-absences"
        | "mail-deaths"
        | "lost-carriers"
        | "unreachable-carriers"
        | "refusing-applications"
        | "lost-mail"
        | "custody-stalls"
        | "custody-resets"
        | "mail-floods" => Scope::Mail,
        "records-removed"
        | "markers-removed"
        | "records-renamed"
        | "upper-case"
        | "records-swapped"
        | "records-truncated"
        | "bits-flipped"
        | "unreadable-records"
        | "unlisted-stores"
        | "roots-removed"
        | "budgets-lowered"
        | "stores-removed"
        | "cleared-receivers"
        | "cleared-senders"
        | "records-without-charge"
        | "records-malformed"
        | "leases-exhausted"
        | "shutdowns"
        | "shared-snapshots" => Scope::Stores,
        _ => unreachable!("{kind} is new: say what it may change"),
    }
}
