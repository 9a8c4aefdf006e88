//! Resolves the notation of any scenario key, including those of programs and built-in protections.

use crate::plan::{Key, Notation};
use crate::program::guarantee;

#[doc(hidden)]
impl Key {
    /// How this key's value is written.
    pub fn notation(&self) -> Notation {
        let others = [
            guarantee::NOTATIONS,
            #[cfg(feature = "streams")]
            super::streams::workload::lost_mail::NOTATIONS,
        ];
        Notation::of(self, &others)
    }

    /// Formats a stored value the way `--set` accepts it, such as `5.55` or `poisson`.
    pub fn format(&self, value: i64) -> String {
        self.notation().format(value)
    }
}
