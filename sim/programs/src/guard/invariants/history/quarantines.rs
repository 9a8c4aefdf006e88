//! Tracks when the quarantines that an upgrade causes at one receiver can have begun and ended. The
//! invariants use this to decide whether a refusal as `quarantined` is justified, and whether the quarantine
//! has lasted too long.
//!
//! An upgrade from the legacy release can quarantine a sender in two ways:
//!
//! - A *boot quarantine* starts when a receiver boots and finds a record that its legacy release wrote.
//! - A *migration quarantine* starts when a sender first declares that its counter is durable. The guard
//!   ignores declarations during a boot quarantine, so this one can follow the other.
//!
//! The checker cannot see whether there is a boot quarantine, or exactly when it ends, so it cannot tell
//! which declaration started a migration quarantine. It keeps the latest possible start, so that a correct
//! guard never seems to wait too long.

use groundhog_core::accounts::SigningAccount;
use groundhog_core::invariants::ClockSpan;
use groundhog_core::sorted::SortedMap;
use groundhog_core::units::SimTime;

#[derive(Debug, Default)]
pub(super) struct UpgradeQuarantines {
    /// The quarantine of each sender that has declared a durable counter to this boot.
    migrations: SortedMap<SigningAccount, MigrationQuarantine>,
    /// When each sender was first accepted after its upgrade quarantine.
    ended_at: SortedMap<SigningAccount, SimTime>,
}

#[derive(Debug)]
struct MigrationQuarantine {
    /// The latest time at which the quarantine can have begun.
    latest_start: SimTime,
    /// Whether the declaration at `latest_start` may have arrived during a boot quarantine. The guard would
    /// have ignored it, and a later declaration would then begin the quarantine.
    may_start_later: bool,
}

/// The earliest and latest end of a boot quarantine, if the boot has imposed one. Both are in true simulated
/// time, and not on the receiver's clock.
pub(super) struct BootQuarantineEnd {
    earliest: SimTime,
    latest: SimTime,
}

impl BootQuarantineEnd {
    /// `clocks` bounds the receiver's drift and pauses since it became ready.
    pub fn new(ready_at: SimTime, quarantine_ns: u64, clocks: ClockSpan) -> Self {
        Self {
            earliest: ready_at.plus_ns(clocks.shortest_ns(quarantine_ns)),
            latest: ready_at.plus_ns(clocks.longest_ns(quarantine_ns)),
        }
    }
}

impl UpgradeQuarantines {
    /// Whether the sender's next declaration of a durable counter may start its migration quarantine.
    pub fn may_start_migration(&self, sender: SigningAccount) -> bool {
        self.migrations.get(&sender).is_none_or(|quarantine| quarantine.may_start_later)
    }

    /// Records that a message of `sender` has declared a durable counter. The guard read the declaration at
    /// some time between `arrived_at` and its verdict at `decided_at`.
    pub fn record_declaration(
        &mut self,
        sender: SigningAccount,
        arrived_at: SimTime,
        decided_at: SimTime,
        boot_quarantine_end: BootQuarantineEnd,
    ) {
        // The first declaration always counts, because there may be no boot quarantine. A later one can be
        // the start only if a boot quarantine hid the earlier ones, and only if that quarantine may have
        // ended.
        if decided_at >= boot_quarantine_end.earliest || !self.migrations.contains_key(&sender) {
            let may_start_later = arrived_at <= boot_quarantine_end.latest;
            self.migrations.insert(sender, MigrationQuarantine { latest_start: decided_at, may_start_later });
        }
    }

    /// The latest time at which the sender's migration quarantine can have begun, if this boot has one.
    pub fn migration_start(&self, sender: SigningAccount) -> Option<SimTime> {
        self.migrations.get(&sender).map(|quarantine| quarantine.latest_start)
    }

    /// Records that the sender's quarantine was over at `at`, unless an earlier end is known.
    pub fn record_end(&mut self, sender: SigningAccount, at: SimTime) {
        self.ended_at.entry(sender).or_insert(at);
    }

    /// Allows the sender another quarantine, because a fault may have changed the record which shows that it
    /// has completed one.
    pub fn forget_end(&mut self, sender: SigningAccount) {
        self.ended_at.remove(&sender);
    }

    /// Whether the sender's quarantine is known to have been over at `time`.
    pub fn had_ended_by(&self, sender: SigningAccount, time: SimTime) -> bool {
        self.ended_at.get(&sender).is_some_and(|ended_at| *ended_at <= time)
    }

    /// Forgets the starts, which apply to one boot. The ends are kept, because the receiver's records show
    /// the next boot which quarantines are complete.
    pub fn record_crash(&mut self) {
        self.migrations.clear();
    }
}
