//! Enums whose variants have names, each said once, beside its variant.

/// Gives enums the function `id`: the name that stands behind each variant, in kebab case unless the enum says otherwise. Of a
/// variant that holds what has names of its own, `=>` says what gives that name.
macro_rules! named {
    ($(
        $(#[$($about:tt)*])*
        pub enum $enum:ident {
            $(
                $(#[$($says:tt)*])*
                $variant:ident $(($($of:tt)*))? $({$($with:tt)*})? $(= $name:literal)? $(=> $its:path)?,
            )*
        }
    )*) => {$(
        $(#[$($about)*])*
        pub enum $enum {
            $( $(#[$($says)*])* $variant $(($($of)*))? $({$($with)*})?, )*
        }

        impl $enum {
            /// The variant's name in plans and reports.
            pub const fn id(&self) -> &'static str {
                match self {
                    $( $(Self::$variant { .. } => $name,)? $(Self::$variant(inner) => $its(inner),)? )*
                }
            }
        }
    )*};
}

pub(crate) use named;
