//! The answers that the simulated embedder gives to an engine.
//!
//! An engine can be wrong about an answer that it never gets. So each method that an embedder implements, and that
//! returns something, has at least two kinds of answer here. Each is a coverage point of the random calls.

use groundhog_core::invariants::Point;

macro_rules! answers {
    ($($method:literal: $($variant:ident = $answer:literal),+;)*) => {
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum Answer {
            $($($variant,)+)*
        }

        /// In the order of [`Answer`].
        pub const COVERAGE: &[Point] = &[$($(Point {
            id: concat!("answer/", $method, "/", $answer),
            says: concat!("The embedder's method ", $method, " gave an engine the answer ", $answer, "."),
            scenarios: &["random-calls"],
            per_thousand_seeds: 1,
        },)+)*];
    };
}

answers! {
    // `Machine`
    "wall-now": WallClockRises = "rising", WallClockFalls = "falling";
    "monotonic-now": SameInstant = "same", LaterInstant = "later";
    "sleep": SleepOnTime = "on-time", SleepLate = "late";
    "spawn": Spawned = "started", NotSpawned = "unscheduled";
    "disk": RequestDone = "done", RequestFailed = "failed";
    "write-and-flush-data": DataFlushed = "done", DataNotFlushed = "failed";
    "write-file": FileWritten = "done", FileNotWritten = "failed";
    "rename-all": Renamed = "done", RenamedAtOnce = "reported-late", NotRenamed = "failed";
    "concurrent-files": DefaultFiles = "default", ChosenFiles = "chosen";
    "charge": WorkIsFree = "at-once", WorkTakesTime = "later";
    "charge-admission": AdmissionIsFree = "none", AdmissionTakesTime = "later";
    // `Transport`
    "receive": NextFrame = "frame", LaneClosed = "closed";
    "source": FromSlot = "slot", FromClosedSlot = "closed-slot", Slotless = "slotless", OutOfBand = "out-of-band";
    // `Application`
    "dispatch": DispatchedAtOnce = "at-once", DispatchedLater = "later";
    "admission-timeout": NoTimeout = "none", Timeout = "set";
    // `Device`
    "send": Sent = "done", NotSent = "failed";
    "connection-to": NoConnection = "none", FirstConnection = "first", NewConnection = "reconnected";
    "send-on": SentOn = "done", NotSentOn = "failed";
    "handle": Handled = "done", HandlerFailed = "failed", NotYet = "not-yet", Abandoned = "abandoned";
    "audit": Audited = "done", NotAudited = "failed";
}

impl Answer {
    pub const fn point(self) -> &'static str {
        COVERAGE[self as usize].id
    }
}
