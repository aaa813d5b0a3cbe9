//! Released items that Sundog itself no longer uses.

pub(crate) mod fault;
pub(crate) mod gossip;
pub(crate) mod names;
pub(crate) mod shreds;
pub(crate) mod spread;
mod world;

use crate::{
    Network, Sent, Wire,
    votes::{Checker, Violation, checker::HaltCause},
};
use rand_chacha::ChaCha8Rng;
use std::{collections::BTreeSet, time::Duration};
use sundog_types::{Pubkey, Slot};

#[doc(hidden)]
impl Network {
    /// Draws a packet's delay, or `None` if it is lost.
    pub fn draw(&self, rng: &mut ChaCha8Rng) -> Option<Duration> {
        let (is_lost, delay) = (self.loses(rng), self.delay(rng));
        (!is_lost).then_some(delay)
    }

    /// Draws a packet's delay.
    pub fn draw_delay(&self, rng: &mut ChaCha8Rng) -> Duration {
        self.delay(rng)
    }
}

#[doc(hidden)]
impl Wire {
    /// Starts recording shreds.
    pub fn keep(&mut self) {
        self.kept.get_or_insert_default();
    }

    /// The recorded shreds.
    pub fn kept(&self) -> &[Sent] {
        self.kept.as_deref().unwrap_or_default()
    }

    /// Starts recording duplicate proofs in gossip.
    pub fn keep_accusations(&mut self) {
        self.accusations.get_or_insert_default();
    }

    /// The recorded duplicate proofs.
    pub fn accusations(&self) -> Vec<(Slot, Pubkey, u64)> {
        self.accusations.iter().flatten().copied().collect()
    }

    /// Whether a slot's last shred was sent.
    pub fn ended(&self, slot: Slot) -> bool {
        self.ended.contains(&slot)
    }

    /// The slots in which a leader equivocated.
    pub const fn signed_twice(&self) -> &BTreeSet<Slot> {
        &self.signed_twice
    }
}

#[doc(hidden)]
impl Checker {
    /// How many confirmed blocks were abandoned.
    pub const fn abandoned(&self) -> u64 {
        self.abandoned
    }

    /// The earlier name of `halt_cause`.
    pub fn standstill(&self) -> Option<HaltCause> {
        self.halt_cause()
    }

    /// The highest root of any node.
    pub fn newest_root(&self) -> Slot {
        self.tree[self.top_root.0].slot
    }
}

#[doc(hidden)]
impl Violation {
    /// The variant's name in snake case.
    pub const fn kind(&self) -> &'static str {
        match self {
            Self::Alpenglow { .. } => "alpenglow",
            Self::RootConflict { .. } => "root_conflict",
            Self::RootWentBack { .. } => "root_went_back",
            Self::ConfirmedConflict { .. } => "confirmed_conflict",
            Self::Abandoned { .. } => "abandoned",
            Self::Unconfirmed { .. } => "unconfirmed",
            Self::UnknownBlock { .. } => "unknown_block",
            Self::WentBack { .. } => "went_back",
            Self::VotedTwice { .. } => "voted_twice",
            Self::PromiseBroken { .. } => "promise_broken",
            Self::NoTower { .. } => "no_tower",
            Self::NoSwitchProof { .. } => "no_switch_proof",
            Self::Buried { .. } => "buried",
            Self::HashesDiffer { .. } => "hashes_differ",
            Self::TwoParents { .. } => "two_parents",
            Self::FalseAlarm { .. } => "false_alarm",
            Self::Stuck { .. } => "stuck",
        }
    }
}

/// The methods of both protocol worlds that have moved to their engine and to `Play`.
macro_rules! engine_methods {
    () => {
        /// The virtual time.
        pub const fn now(&self) -> sundog_types::Now {
            self.engine.now()
        }

        /// A hash of everything that has happened.
        pub fn history(&self) -> sundog_types::Hash {
            self.engine.history()
        }

        /// How many events have happened.
        pub const fn delivered(&self) -> u64 {
            self.engine.delivered()
        }

        /// Advances the virtual time.
        pub fn run_for(&mut self, time: Duration) {
            Play::run_for(self, time);
        }

        /// Gives a node an input.
        pub fn input(&mut self, node: usize, input: Input) {
            Play::input(self, node, input);
        }
    };
}

use engine_methods;
