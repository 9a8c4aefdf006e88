//! Finds the notation of any scenario key: how users write its value, which is stored as an integer.
//!
//! Programs and built-in protections declare notations of their own. These methods of [`Key`] are defined
//! here because `plan` must not import those modules.

use crate::plan::{Key, Notation};
use crate::program::guarantee;

#[doc(hidden)]
impl Key {
    /// How this key's value is written.
    pub fn notation(&self) -> Notation {
        let declared_outside_plan = [
            guarantee::NOTATIONS,
            #[cfg(feature = "streams")]
            super::streams::workload::lost_mail::NOTATIONS,
        ];
        Notation::for_key(self, &declared_outside_plan)
    }

    /// Formats a stored value the way `--set` accepts it, such as `5.55` or `poisson`.
    pub fn format(&self, value: i64) -> String {
        self.notation().format(value)
    }
}
