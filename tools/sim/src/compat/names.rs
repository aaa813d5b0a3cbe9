//! The released names of renamed items.

pub use crate::{
    FakeSigner as StampingSigner,
    stress::Disruption as Trouble,
    votes::{ByzantineStake as Liars, checker::HaltCause as Standstill, play_with_journal as film},
};
