//! Injected faults, as a recording stores them.

use serde::{Deserialize, Serialize};
use sundog_types::Signature;

#[derive(Serialize, Deserialize)]
pub struct NodeFaults {
    faults: Vec<Fault>,
    identities: Vec<String>,
}

impl From<sundog_faults::NodeFaults> for NodeFaults {
    fn from(live: sundog_faults::NodeFaults) -> Self {
        Self {
            faults: live.faults.into_iter().map(Fault::from).collect(),
            identities: live.identities,
        }
    }
}

impl From<NodeFaults> for sundog_faults::NodeFaults {
    fn from(stored: NodeFaults) -> Self {
        let faults = stored
            .faults
            .into_iter()
            .map(|fault| unpack_slow_cpu(fault).into())
            .collect();
        Self {
            faults,
            identities: stored.identities,
        }
    }
}

/// Version 8 stores a slow CPU as a disk delay of `i32::MIN` plus the factor.
fn unpack_slow_cpu(fault: Fault) -> Fault {
    if let Fault::SlowDisk { ms } = fault
        && let Ok(factor) = u16::try_from(ms.abs_diff(i32::MIN))
    {
        return Fault::SlowCpu { factor };
    }
    fault
}

mirror! {
    enum Fault for sundog_faults::Fault {
        Equivocate { to: Vec<usize> },
        Spoil { how: Flaw },
        Skip,
        Withhold { what: Withheld },
        Flood { with: Flood, rate: u16, price: u32 },
        Skew { ms: i32 },
        SlowDisk { ms: i32 },
        FullDisk,
        Corrupt,
        Foreign,
        Lag { slots: u8 },
        HangUp,
        Truncate { percent: u8 },
        Diverge,
        Forge,
        Downgrade,
        Pace { percent: u8 },
        SlowCpu { factor: u16 },
        Congest { accounts: Vec<String>, price: u32 },
    }
}

mirror! {
    enum Flaw for sundog_faults::Flaw {
        Hash,
        Ticks,
        Transaction,
        Erasure,
    }
}

mirror! {
    enum Withheld for sundog_faults::Withheld {
        Shreds,
        Votes,
    }
}

mirror! {
    enum Flood for sundog_faults::Flood {
        Transactions,
        Heavy,
        Programs,
        Duplicates,
        Votes,
        Gossip,
        Proofs,
        Repair,
        Shreds,
    }
}

mirror! {
    struct Diversion for sundog_faults::Diversion {
        signature: Signature,
        step: DiversionStep,
    }
}

mirror! {
    #[derive(Clone, Copy)]
    enum DiversionStep for sundog_faults::DiversionStep {
        Lose,
        Delay,
        Deliver,
        Cancel,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recording::format::codec;
    use bincode::Options as _;
    use sundog_faults::Fault as Live;

    #[test]
    fn a_slow_cpu_is_read_from_both_of_its_forms() {
        let read = |bytes: &[u8]| sundog_faults::NodeFaults::from(codec().deserialize::<NodeFaults>(bytes).unwrap());

        // One fault, its variant and its field, and no identities.
        assert_eq!(read(&[1, 17, 30, 0]).faults, [Live::SlowCpu { factor: 30 }]);
        assert_eq!(
            read(&[1, 6, 252, 0xc3, 0xff, 0xff, 0xff, 0]).faults,
            [Live::SlowCpu { factor: 30 }]
        );
        assert_eq!(read(&[1, 6, 10, 0]).faults, [Live::SlowDisk { ms: 5 }]);
    }
}
