//! Types for the refusals that checkers tell apart. Events are released, and hold only the id of a refusal.

/// Declares a protection's `RefusalKind` from a table of `Variant = "id",`. The ids are those of the manual.
#[doc(hidden)]
#[macro_export]
macro_rules! refusal_kinds {
    ($($kind:ident = $id:literal,)*) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(crate) enum RefusalKind {
            $($kind,)*
        }

        impl RefusalKind {
            pub const fn id(self) -> &'static str {
                match self {
                    $(Self::$kind => $id,)*
                }
            }

            /// `None` for a refusal that nothing excuses.
            pub fn of(id: &str) -> Option<Self> {
                match id {
                    $($id => Some(Self::$kind),)*
                    _ => None,
                }
            }
        }
    };
}

pub use refusal_kinds;
