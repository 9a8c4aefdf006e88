//! The binary encoding of events, used for fingerprints and for comparing events.
//!
//! Different events have different encodings, and no encoding is a prefix of another, so a concatenation is
//! unambiguous. The exception is that hashes are truncated: a digest to its first 16 bytes, and an account's
//! identifier (DID) or a record name to its first 8. That is enough, because a fingerprint only guards
//! against accidental collisions.

use super::{BatchNumber, RecordName, Roles, Step, Table, TransitionNumber};
use crate::host::disk::DiskErrorKind;
use crate::identity::Did;
use crate::units::{Sequence, WallMs};

/// The number of bytes of a digest that are encoded.
const DIGEST_BYTES: usize = 16;
/// The number of bytes of a DID or record name that are encoded.
const NAME_BYTES: usize = 8;

/// An event declared with [`events!`](crate::events).
pub trait Event: Encode {
    /// The number of its kind. It is unique among the kinds of event in a run, and below 64 so that a set of
    /// kinds fits in a `u64`.
    fn kind(&self) -> u8;
    /// The first word of its line in a timeline.
    fn word(&self) -> &'static str;
}

/// A value that can be a field of an event. Its encoding must have a fixed length or be self-delimiting.
pub trait Encode {
    /// Appends the encoding to `out`.
    fn encode(&self, out: &mut Vec<u8>);

    /// Appends the encoding of an optional value to `out`: by default, a presence byte and then the value. A
    /// type can override this to save that byte.
    fn encode_option(option: &Option<Self>, out: &mut Vec<u8>)
    where
        Self: Sized,
    {
        out.push(u8::from(option.is_some()));
        if let Some(value) = option {
            value.encode(out);
        }
    }
}

/// Appends a number as LEB128: seven bits per byte, lowest first, with the top bit clear in the last byte.
#[inline]
pub fn number(mut number: u64, out: &mut Vec<u8>) {
    const CONTINUATION_BIT: u8 = 0x80;
    while number >= u64::from(CONTINUATION_BIT) {
        out.push(number as u8 | CONTINUATION_BIT);
        number >>= 7;
    }
    out.push(number as u8);
}

impl<T: Encode> Encode for Option<T> {
    #[inline]
    fn encode(&self, out: &mut Vec<u8>) {
        T::encode_option(self, out);
    }
}

impl<T: Encode> Encode for [T] {
    fn encode(&self, out: &mut Vec<u8>) {
        number(self.len() as u64, out);
        self.iter().for_each(|value| value.encode(out));
    }
}

impl<T: Encode + ?Sized> Encode for &T {
    #[inline]
    fn encode(&self, out: &mut Vec<u8>) {
        (**self).encode(out);
    }
}

impl<A: Encode, B: Encode> Encode for (A, B) {
    fn encode(&self, out: &mut Vec<u8>) {
        self.0.encode(out);
        self.1.encode(out);
    }
}

impl Encode for str {
    #[inline]
    fn encode(&self, out: &mut Vec<u8>) {
        number(self.len() as u64, out);
        out.extend_from_slice(self.as_bytes());
    }
}

impl Encode for Roles {
    fn encode(&self, out: &mut Vec<u8>) {
        (self.leases, self.windows).encode(out);
    }
}

/// The kinds are numbered from 1, so that an optional kind fits in one byte, with 0 for `None`.
impl Encode for DiskErrorKind {
    fn encode(&self, out: &mut Vec<u8>) {
        out.push(1 + *self as u8);
    }

    fn encode_option(option: &Option<Self>, out: &mut Vec<u8>) {
        out.push(option.map_or(0, |kind| 1 + kind as u8));
    }
}

/// Implements `Encode` for types that convert to a byte, a number or a fixed number of bytes.
///
/// Each line is `FORM Type: conversion;`. The form `byte` appends one byte, `number` a LEB128 number, and
/// `bytes` a slice as it is. The lines must be grouped in that order.
#[macro_export]
macro_rules! encoded {
    (
        $(byte $byte:ty: $as_byte:expr;)*
        $(number $number:ty: $as_number:expr;)*
        $(bytes $bytes:ty: $as_bytes:expr;)*
    ) => {
        $(impl $crate::host::observe::encode::Encode for $byte {
            #[inline]
            fn encode(&self, out: &mut Vec<u8>) {
                let byte: fn(&Self) -> u8 = $as_byte;
                out.push(byte(self));
            }
        })*
        $(impl $crate::host::observe::encode::Encode for $number {
            #[inline]
            fn encode(&self, out: &mut Vec<u8>) {
                let number: fn(&Self) -> u64 = $as_number;
                $crate::host::observe::encode::number(number(self), out);
            }
        })*
        $(impl $crate::host::observe::encode::Encode for $bytes {
            #[inline]
            fn encode(&self, out: &mut Vec<u8>) {
                let bytes: fn(&Self) -> &[u8] = $as_bytes;
                out.extend_from_slice(bytes(self));
            }
        })*
    };
}

encoded! {
    byte u8: |byte| *byte;
    byte bool: |flag| u8::from(*flag);
    byte Table: |table| *table as u8;
    byte Step: |step| *step as u8;
    number u16: |number| u64::from(*number);
    number u32: |number| u64::from(*number);
    number u64: |number| *number;
    number BatchNumber: |batch| batch.0;
    number TransitionNumber: |transition| transition.0;
    number Sequence: |sequence| sequence.0;
    number WallMs: |wall| wall.0;
    bytes [u8; 32]: |digest| &digest[..DIGEST_BYTES];
    bytes Did: |did| &did.0[..NAME_BYTES];
    bytes RecordName: |name| &name.0[..NAME_BYTES];
}

/// Declares an enum of events and an enum of their kinds. Each event has a unique number that never changes
/// meaning, the first word of its timeline line, and fields in encoding order.
///
/// The input is `EventEnum, KindEnum;`, followed by `Variant = number "word" { field: Type, };` for each
/// event. The macro also implements `Event` and `Encode` for the event enum. That `Encode` writes only the
/// fields, so the caller must write the kind's number before them.
#[macro_export]
macro_rules! events {
    (
        $(#[$event_attr:meta])* $event:ident $(<$lifetime:lifetime>)?, $(#[$kind_attr:meta])* $kind:ident;
        $( $(#[$variant_attr:meta])* $variant:ident = $number:literal $word:literal
            $({ $( $(#[$field_attr:meta])* $field:ident: $type:ty, )* })?; )*
    ) => {
        $(#[$event_attr])*
        #[derive(Clone, Copy, Debug)]
        pub enum $event $(<$lifetime>)? {
            $( $(#[$variant_attr])* $variant $({ $( $(#[$field_attr])* $field: $type, )* })?, )*
        }

        $(#[$kind_attr])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[repr(u8)]
        pub enum $kind {
            $( $(#[$variant_attr])* $variant = $number, )*
        }

        impl $kind {
            /// Every kind.
            pub const ALL: &'static [Self] = &[$(Self::$variant,)*];

            /// The first word of this kind's lines in a timeline.
            pub const fn word(self) -> &'static str {
                match self {
                    $( Self::$variant => $word, )*
                }
            }
        }

        impl $(<$lifetime>)? $event $(<$lifetime>)? {
            /// Its kind.
            #[inline]
            pub const fn kind(&self) -> $kind {
                match self {
                    $( Self::$variant { .. } => $kind::$variant, )*
                }
            }
        }

        impl $(<$lifetime>)? $crate::host::observe::encode::Event for $event $(<$lifetime>)? {
            fn kind(&self) -> u8 {
                self.kind() as u8
            }

            fn word(&self) -> &'static str {
                self.kind().word()
            }
        }

        impl $(<$lifetime>)? $crate::host::observe::encode::Encode for $event $(<$lifetime>)? {
            #[inline]
            fn encode(&self, out: &mut Vec<u8>) {
                match self {
                    $( Self::$variant $({ $($field,)* })? => { $($( $crate::host::observe::encode::Encode::encode($field, out); )*)? } )*
                }
                // `out` is otherwise unused if no variant has fields.
                let _ = out;
            }
        }
    };
}
