//! A macro for enums whose variants have string ids.

/// Declares enums with an `id` method.
///
/// The input is an ordinary `pub enum`, except that each variant ends with one of these:
/// - `= "name"` gives its id, by convention in kebab case. Example: `Locked { root: DiskPath } = "locked",`.
/// - `=> function` computes the id from its single tuple field. Example: `Inner(Reason) => Reason::id,`.
///
/// Attributes and fields are copied to the enum unchanged.
macro_rules! named {
    ($(
        $(#[$($enum_attribute:tt)*])*
        pub enum $enum:ident {
            $(
                $(#[$($variant_attribute:tt)*])*
                $variant:ident $(($($tuple_fields:tt)*))? $({$($struct_fields:tt)*})? $(= $name:literal)? $(=> $inner_id:path)?,
            )*
        }
    )*) => {$(
        $(#[$($enum_attribute)*])*
        pub enum $enum {
            $( $(#[$($variant_attribute)*])* $variant $(($($tuple_fields)*))? $({$($struct_fields)*})?, )*
        }

        impl $enum {
            /// The variant's name in plans and reports.
            pub const fn id(&self) -> &'static str {
                match self {
                    $( $(Self::$variant { .. } => $name,)? $(Self::$variant(inner) => $inner_id(inner),)? )*
                }
            }
        }
    )*};
}

pub(crate) use named;
