//! Hot loops with vector instructions, selected at run time: the same binary runs on every processor.
//!
//! Each kernel has a portable version, and a test that compares all versions with a library. [`Cpu`] limits the
//! choice, so that one machine can show what a lesser one would do.

pub mod bls;
pub mod bls_cache;
mod cpu;
pub mod ed25519;
pub mod sha256;

pub use cpu::{Cpu, CpuError};

/// Defines a vector of 32-bit words, and how it does the operations of a trait, each with one expression of intrinsics.
/// The trait also has `from_lanes` and `into_lanes`. Whoever uses the vector must be in a function with the
/// `target_feature` that its intrinsics need, and its callers must have asked the processor.
#[macro_export]
macro_rules! vector {
    ($(#[$about:meta])* $vector:ident($raw:ty): $words:ident<$lanes:literal> {
        $($operation:ident $(<$($by:ident),+>)? ($word:ident $(, $other:ident)*) = $value:expr;)+
    }) => {
        $(#[$about])*
        #[derive(Clone, Copy)]
        #[repr(transparent)]
        struct $vector($raw);

        impl $words<$lanes> for $vector {
            #[inline(always)]
            fn from_lanes(lanes: [u32; $lanes]) -> Self {
                // SAFETY: a vector register is that many words, of any value.
                Self(unsafe { std::mem::transmute::<[u32; $lanes], $raw>(lanes) })
            }

            #[inline(always)]
            fn into_lanes(self) -> [u32; $lanes] {
                // SAFETY: as above.
                unsafe { std::mem::transmute::<$raw, [u32; $lanes]>(self.0) }
            }

            $(#[inline(always)]
            fn $operation $(<$(const $by: i32),+>)? (self $(, $other: Self)*) -> Self {
                let ($word, $($other),*) = (self.0, $($other.0),*);
                Self($value)
            })+
        }
    };
}

/// Whether the calling test must be skipped because the CPU lacks a feature. The notice bypasses the harness's output
/// capture, so that a test which checked nothing does not look like one that passed.
#[cfg(test)]
pub(crate) fn skip_without(feature: &str, is_present: bool) -> bool {
    use std::io::Write as _;
    if !is_present {
        let test = std::thread::current();
        let _ = writeln!(std::io::stderr(), "SKIPPED {}: this CPU has no {feature}", test.name().unwrap_or("a test"));
    }
    !is_present
}
