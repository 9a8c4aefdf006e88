//! The attacks and faults that the `not tested` line of a report can name.

use serde::{Deserialize, Serialize};

/// Declares [`Topic`] from a table of `Variant = id, description;`.
macro_rules! topics {
    ($($topic:ident = $id:literal, $description:literal;)*) => {
        /// An attack or a fault.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        pub enum Topic {
            $(#[serde(rename = $id)] $topic,)*
        }

        impl Topic {
            /// All topics. Those that are most likely to hide a duplicate or a loss come first.
            pub(super) const ALL: &[Self] = &[$(Self::$topic,)*];

            /// Its name in metrics and JSON.
            pub(super) const fn id(self) -> &'static str {
                match self {
                    $(Self::$topic => $id,)*
                }
            }

            /// A noun phrase for the `not tested` line.
            pub(super) const fn description(self) -> &'static str {
                match self {
                    $(Self::$topic => $description,)*
                }
            }
        }
    };
}

topics! {
    Workers = "workers", "faults in the background work between an answer and its effect";
    OutsideServer = "outside-server", "everything that the server behind an allowed socket stores, which survives each crash and seed";
    UnjudgedLosses = "unjudged-losses", "the loss of messages whose retries were refused after a fault";
    Replays = "replays", "replays";
    Loss = "loss", "loss of acknowledged events";
    Durability = "durability", "durability, because no power failure was followed by a replay";
    Crashes = "crashes", "replays after a crash";
    RealClock = "real-clock", "expiry and clock faults in code that reads the system's clocks";
    IgnoredClock = "ignored-clock", "expiry and clock faults in a process that ignores the simulated clocks, as static and Go executables do";
    BlockingForgeries = "blocking-forgeries", "whether a forgery blocks genuine packets, because refusals after forgeries were excused";
    BlockingCopies = "blocking-copies", "whether a refused copy blocks its original, because copies were refused for a declared reason";
    Retries = "retries", "retries of accepted messages";
    LostAcknowledgements = "lost-acknowledgements", "the loss of the reply at each step of an exchange";
    LateRetries = "late-retries", "retries after minutes or days, when ids may have expired";
    NumberWrap = "number-wrap", "a late packet from before the numbers wrap around";
    Races = "races", "one packet at two replicas at the same time";
    Overlaps = "overlaps", "one packet twice in one process at the same time";
    Outages = "outages", "replays during an outage of the server";
    LostReplies = "lost-replies", "lost replies of the server";
    LongOutages = "long-outages", "refused connections until a replica gives up";
    ClientTimeouts = "client-timeouts", "timeouts of calls to the server";
    LaterReplays = "later-replays", "later replays";
    LongerHolds = "longer-holds", "a request that pauses until its lock has expired";
    WaitingCopies = "waiting-copies", "a request that finishes between two calls of its waiting copy";
    SharedKeys = "shared-keys", "two callers with one key";
    SharedObjects = "shared-objects", "several events about one object";
    Signatures = "signatures", "signatures and forged packets";
    Forgeries = "forgeries", "forged packets";
    AlteredReplays = "altered-replays", "altered replays";
    DiskErrors = "disk-errors", "disk errors";
    DroppedPages = "dropped-pages", "the pages that a failed fsync drops";
    StrictDisk = "strict-disk", "a missing fsync of a directory";
    LongRuns = "long-runs", "replays after 1,000 newer messages";
    LongerRuns = "longer-runs", "replays after more messages";
    SeveralSenders = "several-senders", "several senders for one receiver";
    Reordering = "reordering", "reordering";
    DeeperReordering = "deeper-reordering", "deeper reordering";
    ClockSteps = "clock-steps", "clock steps";
    SenderAhead = "sender-ahead", "a sender whose clock is hours ahead";
    NumberGaps = "number-gaps", "gaps in numbers";
    OtherReceivers = "other-receivers", "replays to other nodes";
    Sweep = "sweep", "a crash at every file operation";
    Corruption = "corruption", "corrupt files";
    Backups = "backups", "restored backups";
    RealWaits = "real-waits", "repeatable timing, because the program waited for something in real time";
    SeparateCrashes = "separate-crashes", "a crash of one server alone";
    RealTimers = "real-timers", "expiry that uses file timestamps";
    CrashAfterSkip = "crash-after-skip", "reuse of numbers by a sender that crashes right after skip_to";
    CpuTime = "cpu-time", "the program's CPU time, which counts as zero";
}

impl Topic {
    /// Whether every run counts how often it was tried. The other topics are the caveats, those of HTTP
    /// services, and those that go beyond the greatest value that a run reached.
    pub(super) const fn is_counted(self) -> bool {
        !matches!(
            self,
            Self::BlockingForgeries
                | Self::BlockingCopies
                | Self::Loss
                | Self::UnjudgedLosses
                | Self::LostAcknowledgements
                | Self::NumberWrap
                | Self::LaterReplays
                | Self::LongerHolds
                | Self::LongerRuns
                | Self::DeeperReordering
                | Self::CrashAfterSkip
                | Self::SeparateCrashes
                | Self::OutsideServer
                | Self::RealClock
                | Self::IgnoredClock
                | Self::RealWaits
                | Self::RealTimers
                | Self::Signatures
                | Self::Workers
                | Self::DroppedPages
                | Self::LateRetries
                | Self::SharedKeys
                | Self::SharedObjects
                | Self::SenderAhead
        )
    }

    /// Whether it applies only to replicas that share a server.
    pub(super) const fn needs_server(self) -> bool {
        matches!(
            self,
            Self::Races
                | Self::Outages
                | Self::LostReplies
                | Self::LongOutages
                | Self::ClientTimeouts
                | Self::WaitingCopies
        )
    }
}
