//! The arguments of all calls. One that is left out is that of an honest, timely peer, so the shrinker leaves only those
//! that matter.

use super::engine::Unit::{self, *};
use std::num::NonZeroU64;

/// The milliseconds for which an application stalls. The stalls of one lane add up, so each is limited.
const STALL: Unit = UpTo(600_000);

#[derive(Clone, Copy)]
pub struct Argument {
    pub name: &'static str,
    pub unit: Unit,
    /// Stores the number that a plan has for it, if any.
    pub set: fn(&mut Arguments, Option<u64>),
}

/// A plan stores an argument of any type as a number.
struct Stored(Option<u64>);

impl From<Stored> for u64 {
    fn from(Stored(number): Stored) -> Self {
        number.unwrap_or(0)
    }
}

impl From<Stored> for bool {
    fn from(Stored(number): Stored) -> Self {
        number == Some(1)
    }
}

impl From<Stored> for Option<u64> {
    fn from(Stored(number): Stored) -> Self {
        number
    }
}

impl From<Stored> for Option<NonZeroU64> {
    fn from(Stored(number): Stored) -> Self {
        NonZeroU64::new(number?)
    }
}

macro_rules! arguments {
    ($($(#[$doc:meta])* $name:ident: $type:ty = $unit:expr;)*) => {
        /// The values of one call.
        #[derive(Clone, Default)]
        pub struct Arguments {
            $($(#[$doc])* pub $name: $type,)*
        }

        pub struct Declarations {
            $(pub $name: Argument,)*
        }

        /// The declaration of each field of [`Arguments`].
        pub const ARG: Declarations = Declarations {
            $($name: Argument {
                name: stringify!($name),
                unit: $unit,
                set: |with, number| with.$name = Stored(number).into(),
            },)*
        };
    };
}

arguments! {
    /// Further messages, which arrive at once and take turns among further accounts.
    more: u64 = Count;
    more_accounts: u64 = Count;
    account: u64 = UpTo(7);
    sequence: u64 = UpTo(u32::MAX as u64);
    cancel_us: Option<u64> = UpTo(600_000_000);
    bytes: u64 = Bytes;
    ahead_ms: u64 = Ms;
    behind_ms: u64 = Ms;
    /// Makes a message a forgery, and specifies which bit differs from what was signed. The first is 1.
    flipped_bit: Option<NonZeroU64> = UpTo(u32::MAX as u64);
    other_network: bool = Flag;
    /// The distance from the sender's account to that of the connection.
    relay: u64 = UpTo(7);
    handler_ms: u64 = STALL;
    fails: bool = Flag;
    panics: bool = Flag;
    /// Flips a bit of what identifies a message, to find an engine that compares only a part of that. Each engine
    /// declares how many bits it has.
    lookalike_bit: Option<NonZeroU64> = Bit(0);

    // Streams.
    more_chunks: u64 = UpTo(15);
    kind: u64 = UpTo(3);
    lifetime_ms: Option<u64> = Ms;
    for_other_node: bool = Choice;
    mail: bool = Choice;
    held_ahead_ms: u64 = Ms;
    hold: bool = Flag;
    wrong_route: bool = Flag;
    slotless: bool = Flag;
    out_of_band: bool = Flag;
    disconnects: bool = Flag;
    lost_frames: u64 = UpTo(15);
    leaves_mail: bool = Flag;

    // The guard.
    shows_nothing: bool = Choice;
    shows_unproven: bool = Choice;
    more_sequences: u64 = Count;

    // The registry.
    authentication_ms: u64 = STALL;
    uncertified: bool = Flag;
    /// The message expires after the longest allowed lifetime (1), or a second later (2).
    longest_lifetime: Option<NonZeroU64> = UpTo(2);
    expiry_bit: Option<NonZeroU64> = Bit(32);
    /// It arrives in the first (1) or the last (2) millisecond of its last second, or in the next one (3).
    at_expiry: Option<NonZeroU64> = UpTo(3);

    // Receipts.
    opening: bool = Choice;
    reply: bool = Choice;
    defers: bool = Flag;
    /// How often the handler first returns `NotYet`, whether or not the sender is invited.
    deferrals: u64 = UpTo(127);
    panics_at_once: bool = Flag;
    no_receipt: bool = Flag;
    /// The sender is only claimed, on the device's own connection (1) or on another (2).
    connection: Option<NonZeroU64> = UpTo(2);
    /// The device has a new connection to the peer before the message arrives, or after it was first written.
    reconnects: bool = Flag;
    /// The machine shuts down as the message arrives.
    shuts_down: bool = Flag;
    /// Selects a malformed frame, which arrives before the valid one.
    malformed: Option<NonZeroU64> = UpTo(23);
    /// How the writes of frames and of audit records end.
    write_ms: u64 = STALL;
    write_fails: bool = Flag;
    /// Half of this range is the most that a retry can have.
    jitter: u64 = UpTo(2 * u16::MAX as u64);
    /// The message is sent again as its receipt arrives. The first send is then dropped (1) or awaited (2).
    resends: Option<NonZeroU64> = UpTo(2);
    /// When the receipt of a send arrives, and for which attempt.
    delay_ms: u64 = STALL;
    later_attempts: u64 = UpTo(3);
    /// This many attempts get no receipt first.
    lost_attempts: u64 = UpTo(2);
    /// It arrives as the first window closes (1), or a nanosecond before (2).
    at_window_end: Option<NonZeroU64> = UpTo(2);
    /// The notice of an opening arrives instead.
    notice: bool = Flag;
}
