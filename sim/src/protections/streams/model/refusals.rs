//! The engine's reasons for refusing a call.

/// The stream's record cannot be restored.
pub const UNAVAILABLE: &str = "stream-unavailable";

/// A new stream finds its table full, or its introducer at a limit.
pub const CAPACITY: &str = "stream-capacity-exceeded";

/// The transaction reached its admission too late.
pub const SPENT: &str = "spent";
