//! Events as bytes, for a fingerprint and for telling two events apart.
//!
//! Promise: two events that differ in anything give different bytes, and no encoding is a prefix of another, so that a
//! sequence of encodings reads back one way only. The one exception is stated here: values that are themselves hashes
//! enter abbreviated, a digest by its first 16 bytes, a DID and a record's name by their first 8. A fingerprint guards
//! against accident, where 64 bits are plenty.

use super::{BatchNumber, RecordName, Roles, Step, Table, TransitionNumber};
use crate::host::disk::DiskErrorKind;
use crate::identity::Did;
use crate::units::{Sequence, WallMs};

/// Bytes of a digest that enter an encoding.
const DIGEST_BYTES: usize = 16;
/// Bytes of a DID or a record's name that enter an encoding.
const NAME_BYTES: usize = 8;

/// One event of a list that [`events!`](crate::events) makes.
pub trait Event: Encode {
    /// The number of its kind, below 64, which no other kind of event of a run has.
    fn kind(&self) -> u8;
    /// The word that a timeline opens its line with.
    fn word(&self) -> &'static str;
}

/// A value that is a field of an event. It either has a fixed length in bytes or says where it ends.
pub trait Encode {
    /// Appends it.
    fn encode(&self, out: &mut Vec<u8>);

    /// Appends one that may be missing.
    fn encode_option(this: &Option<Self>, out: &mut Vec<u8>)
    where
        Self: Sized,
    {
        out.push(u8::from(this.is_some()));
        if let Some(value) = this {
            value.encode(out);
        }
    }
}

/// Appends a number: seven bits a byte, the lowest first; the last byte has its top bit clear.
#[inline]
pub fn number(mut number: u64, out: &mut Vec<u8>) {
    while number >= 0x80 {
        out.push(number as u8 | 0x80);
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

impl Encode for DiskErrorKind {
    fn encode(&self, out: &mut Vec<u8>) {
        out.push(1 + *self as u8);
    }

    fn encode_option(this: &Option<Self>, out: &mut Vec<u8>) {
        out.push(this.map_or(0, |kind| 1 + kind as u8));
    }
}

/// Encodes types by what each is as a byte, as a number, or as bytes of which there are always as many.
#[doc(hidden)]
#[macro_export]
macro_rules! encoded {
    (
        $(byte $byte:ty: $as_byte:expr;)*
        $(number $number:ty: $as_number:expr;)*
        $(bytes $bytes:ty: $as_bytes:expr;)*
    ) => {
        $(impl $crate::host::observe::Encode for $byte {
            #[inline]
            fn encode(&self, out: &mut Vec<u8>) {
                let byte: fn(&Self) -> u8 = $as_byte;
                out.push(byte(self));
            }
        })*
        $(impl $crate::host::observe::Encode for $number {
            #[inline]
            fn encode(&self, out: &mut Vec<u8>) {
                let number: fn(&Self) -> u64 = $as_number;
                $crate::host::observe::number(number(self), out);
            }
        })*
        $(impl $crate::host::observe::Encode for $bytes {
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

/// Events: for each its number, which no other kind has and which never changes meaning, the word that a timeline opens its
/// line with, and its fields in the order in which they are encoded.
#[doc(hidden)]
#[macro_export]
macro_rules! events {
    (
        $(#[$about:meta])* $event:ident $(<$life:lifetime>)?, $(#[$kinds:meta])* $kind:ident;
        $( $(#[$says:meta])* $variant:ident = $number:literal $word:literal
            $({ $( $(#[$field_says:meta])* $field:ident: $type:ty, )* })?; )*
    ) => {
        $(#[$about])*
        #[derive(Clone, Copy, Debug)]
        pub enum $event $(<$life>)? {
            $( $(#[$says])* $variant $({ $( $(#[$field_says])* $field: $type, )* })?, )*
        }

        $(#[$kinds])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
        #[repr(u8)]
        pub enum $kind {
            $( $(#[$says])* $variant = $number, )*
        }

        impl $kind {
            /// Every kind.
            pub const ALL: &'static [Self] = &[$(Self::$variant,)*];

            /// The word that a timeline opens its line with.
            pub const fn word(self) -> &'static str {
                match self {
                    $( Self::$variant => $word, )*
                }
            }
        }

        impl $(<$life>)? $event $(<$life>)? {
            /// Its kind.
            #[inline]
            pub const fn kind(&self) -> $kind {
                match self {
                    $( Self::$variant { .. } => $kind::$variant, )*
                }
            }
        }

        impl $(<$life>)? $crate::host::observe::Event for $event $(<$life>)? {
            fn kind(&self) -> u8 {
                self.kind() as u8
            }

            fn word(&self) -> &'static str {
                self.kind().word()
            }
        }

        impl $(<$life>)? $crate::host::observe::Encode for $event $(<$life>)? {
            #[inline]
            fn encode(&self, out: &mut Vec<u8>) {
                match self {
                    $( Self::$variant $({ $($field,)* })? => { $($( $crate::host::observe::Encode::encode($field, out); )*)? } )*
                }
                let _ = out;
            }
        }
    };
}
