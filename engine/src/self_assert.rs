//! Assertions about the engine's own state.

/// Like `debug_assert!`, but also active in the simulator, which compiles the engine without debug assertions
/// for speed.
macro_rules! self_assert {
    ($($assertion:tt)+) => {
        if cfg!(any(test, debug_assertions, feature = "bugs")) {
            assert!($($assertion)+);
        }
    };
}
pub(crate) use self_assert;
