//! Assertions about the engine's own state.

/// Like `debug_assert!`, but also active in the simulator, which compiles the engine without debug assertions
/// for speed.
macro_rules! self_assert {
    ($($assertion:tt)+) => {
        if cfg!(any(test, debug_assertions, feature = "bugs")) {
            // A production node does not evaluate the assertion, so its digests are no cost of the engine.
            #[cfg(feature = "signature-memo")]
            let tally = $crate::identity::tally::TALLY.get();
            assert!($($assertion)+);
            #[cfg(feature = "signature-memo")]
            $crate::identity::tally::TALLY.set(tally);
        }
    };
}
pub(crate) use self_assert;
