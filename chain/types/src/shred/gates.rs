//! Which rule changes apply to the shreds of an epoch.

use crate::Epoch;

/// A rule change for shreds or Turbine that a feature account activates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Gate {
    /// Turbine trees are drawn with ChaCha8 instead of ChaCha20.
    ChaCha8,
    /// FEC sets are aligned and have 32 data and 32 code shreds.
    FixedFecSet,
    /// An entry batch ends only at the end of an FEC set.
    DataCompleteAtEnd,
    /// A shred with a wrong retransmitter signature is dropped.
    RetransmitterSignature,
    /// An FEC set that does not chain to its neighbour counts as proof of a duplicate block.
    ChainedConflicts,
    /// The fanout is 200 in every slot.
    NoFanoutExperiments,
    /// The fanout experiments use the larger values.
    ExtendedFanoutExperiments,
    /// A Merkle proof has the six entries that an FEC set of 64 shreds needs.
    FixedProofSize,
}

impl Gate {
    /// All gates.
    pub const ALL: [Self; 8] = [
        Self::ChaCha8,
        Self::FixedFecSet,
        Self::DataCompleteAtEnd,
        Self::RetransmitterSignature,
        Self::ChainedConflicts,
        Self::NoFanoutExperiments,
        Self::ExtendedFanoutExperiments,
        Self::FixedProofSize,
    ];
}

/// The gates that are active for the shreds of one epoch.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Gates(u8);

impl Gates {
    /// No gates, as in epoch 0 of any cluster.
    pub const NONE: Self = Self(0);

    /// The gates for an epoch, where `activated` returns the epoch in which a gate's account was activated. A gate
    /// applies from the epoch *after* that one, even if it was active at genesis (protocol/banks.md#feature-gates).
    #[must_use]
    pub fn at(epoch: Epoch, activated: impl Fn(Gate) -> Option<Epoch>) -> Self {
        let holds = |gate: &Gate| activated(*gate).is_some_and(|since| since < epoch);
        Gate::ALL.into_iter().filter(holds).fold(Self::NONE, Self::with)
    }

    /// The gates for an epoch if all were active at genesis, as on a development cluster.
    #[must_use]
    pub fn since_genesis(epoch: Epoch) -> Self {
        Self::at(epoch, |_| Some(Epoch::ZERO))
    }

    /// These gates and one more.
    #[must_use]
    pub const fn with(self, gate: Gate) -> Self {
        Self(self.0 | 1 << gate as u8)
    }

    /// Whether a gate is active.
    #[must_use]
    pub const fn has(self, gate: Gate) -> bool {
        self.0 & (1 << gate as u8) != 0
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gate_open_at_genesis_holds_from_epoch_1() {
        assert_eq!(Gates::since_genesis(Epoch::new(0)), Gates::NONE);
        let gates = Gates::since_genesis(Epoch::new(1));
        assert!(Gate::ALL.into_iter().all(|gate| gates.has(gate)));
    }

    #[test]
    fn a_gate_is_closed_in_the_epoch_that_switches_it_on() {
        let activated = |gate| (gate == Gate::FixedFecSet).then_some(Epoch::new(7));
        assert_eq!(Gates::at(Epoch::new(7), activated), Gates::NONE);
        assert_eq!(Gates::at(Epoch::new(8), activated), Gates::NONE.with(Gate::FixedFecSet));
    }
}
