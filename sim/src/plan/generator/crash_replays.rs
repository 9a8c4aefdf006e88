//! The scenario key for replays after a crash. It extends `[crashes]`, whose public struct cannot gain
//! fields.

use crate::plan::crash_model::MAX_RECENT_REPLAYS;

crate::section! {
    /// Replays after a crash.
    CRASH_REPLAYS CrashReplayKeys crashes {
        /// Number of packets that an attacker replays to a node when it restarts from a crash: those that it accepted last.
        recent_replays = 4, 0..=MAX_RECENT_REPLAYS as i64;
    }
}
