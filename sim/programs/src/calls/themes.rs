//! Options that some nodes use together, so that several peers press on one small limit, or the embedder is unusual.
//! Each option is rare by itself, so chance would hardly ever combine them.

use super::arguments::ARG;
use super::call::Verb;
use super::engine::Unit;
use std::ops::RangeInclusive;

pub struct Theme {
    /// The arguments and faults that it uses often.
    pub options: &'static [&'static str],
    /// A setting of 0 is left out.
    pub settings: &'static [(&'static str, RangeInclusive<u64>)],
    pub magnitudes: &'static [(Unit, u64)],
}

/// No node has these without a theme. A stored plan generates the calls of its extra engines from its seed, so those
/// must not change. An older build can also run most plans, to compare its deliveries.
pub const ONLY_IN_THEMES: [&str; 11] = [
    "concurrent_files",
    "late_renames",
    "free_processor",
    "charged_admissions",
    "late_timers",
    "interrupted_opens",
    "unnamed_connections",
    ARG.out_of_band.name,
    ARG.reconnects.name,
    ARG.lost_attempts.name,
    ARG.shuts_down.name,
];

const UNUSUAL_MACHINE: Theme = Theme {
    options: &["crash", "disk fault", ARG.more_accounts.name, ARG.cancel_us.name],
    settings: &[
        ("concurrent_files", 0..=3),
        ("late_renames", 0..=1),
        ("free_processor", 0..=1),
        ("charged_admissions", 0..=1),
        ("late_timers", 0..=1),
        ("interrupted_opens", 0..=1),
    ],
    magnitudes: &[(Unit::Count, 6)],
};

const FULL_REASSEMBLY: Theme = Theme {
    options: &[
        ARG.account.name,
        ARG.bytes.name,
        ARG.more_chunks.name,
        ARG.lost_frames.name,
        ARG.disconnects.name,
    ],
    settings: &[("cost_bytes", 4_000..=24_000)],
    magnitudes: &[(Unit::Bytes, 4_096), (Unit::Count, 2)],
};

const FULL_QUOTA_TABLE: Theme = Theme {
    options: &[ARG.account.name, ARG.more_accounts.name, "pause"],
    settings: &[("quota_records", 1..=4), ("message_burst", 1..=8), ("messages_per_s", 1..=30)],
    magnitudes: &[(Unit::Count, 4), (Unit::Ms, 500)],
};

const FULL_SLOTS: Theme = Theme {
    options: &[
        ARG.account.name,
        ARG.relay.name,
        ARG.kind.name,
        ARG.disconnects.name,
        ARG.slotless.name,
        ARG.out_of_band.name,
    ],
    settings: &[("slots", 1..=4), ("floor", 1..=3), ("pool", 1..=6)],
    magnitudes: &[(Unit::Count, 3)],
};

const MAIL_OUT_OF_ORDER: Theme = Theme {
    options: &[ARG.mail.name, ARG.held_ahead_ms.name, ARG.flipped_bit.name, "gap"],
    settings: &[],
    magnitudes: &[(Unit::Count, 16), (Unit::Ms, 60_000)],
};

const FULL_PEER_TABLE: Theme = Theme {
    options: &[ARG.account.name, ARG.more_accounts.name, "pause"],
    settings: &[("max_peers", 1..=4), ("max_dormant_peers", 1..=3)],
    magnitudes: &[(Unit::Count, 3)],
};

const FULL_REGISTRY: Theme = Theme {
    options: &[ARG.ahead_ms.name, ARG.fails.name, "pause", "rewind", "clock step"],
    settings: &[("max_entries", 1..=4)],
    magnitudes: &[(Unit::Count, 1), (Unit::Ms, 4_000)],
};

const RECONNECTS: Theme = Theme {
    options: &[
        ARG.reply.name,
        ARG.connection.name,
        ARG.reconnects.name,
        ARG.lost_attempts.name,
        ARG.write_fails.name,
    ],
    settings: &[("unnamed_connections", 0..=1)],
    magnitudes: &[(Unit::Count, 3)],
};

const INTRODUCTIONS: Theme = Theme {
    options: &[ARG.opening.name, ARG.reply.name, ARG.account.name, ARG.defers.name, "pause"],
    settings: &[],
    magnitudes: &[(Unit::Count, 3), (Unit::Ms, 100_000)],
};

const FAILING_DEVICE: Theme = Theme {
    options: &[ARG.write_fails.name, ARG.fails.name, ARG.defers.name, ARG.deferrals.name],
    settings: &[("max_backlog", 2..=16)],
    magnitudes: &[(Unit::Count, 4)],
};

const SHUTDOWNS: Theme = Theme { options: &[ARG.shuts_down.name], settings: &[], magnitudes: &[] };

/// The themes of the engine that `opening` opens, each with its weight.
pub fn of(opening: Verb) -> &'static [(&'static Theme, u32)] {
    match opening {
        Verb::OpenStreams => &[
            (&UNUSUAL_MACHINE, 1),
            (&FULL_REASSEMBLY, 1),
            (&FULL_QUOTA_TABLE, 1),
            (&FULL_SLOTS, 1),
            (&MAIL_OUT_OF_ORDER, 1),
        ],
        Verb::OpenGuard => &[(&UNUSUAL_MACHINE, 1), (&FULL_PEER_TABLE, 1)],
        Verb::OpenRegistry => &[(&FULL_REGISTRY, 1)],
        Verb::OpenReceipts => &[(&RECONNECTS, 6), (&INTRODUCTIONS, 2), (&FAILING_DEVICE, 2), (&SHUTDOWNS, 1)],
        _ => unreachable!("only these verbs open an engine"),
    }
}
