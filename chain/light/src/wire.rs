//! Proofs as bytes: a byte for the format, then the fields in bincode (protocol/snapshots.md#format).

use crate::Refusal;
use bincode::Options;
use serde::{Serialize, de::DeserializeOwned};

const FORMAT: u8 = 1;

fn options() -> impl Options {
    bincode::options().with_fixint_encoding()
}

/// The bytes of a proof.
///
/// # Panics
/// Never for the types of this crate.
#[must_use]
pub fn encode(proof: &impl Serialize) -> Vec<u8> {
    options()
        .serialize(&(FORMAT, proof))
        .expect("what is in memory always encodes")
}

/// Reads a proof, without checking what it says.
///
/// # Errors
/// If the bytes are anything else.
pub fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, Refusal> {
    match bytes {
        [FORMAT, fields @ ..] => options().deserialize(fields).map_err(|_| Refusal::Malformed),
        [other, ..] => Err(Refusal::Format(*other)),
        [] => Err(Refusal::Malformed),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Certificate, Change, Checkpoint, Inclusion, Stakes, State, WriteSet};
    use sundog_types::{
        Hash, Pubkey, Slot,
        header::{Header, LatticeSum},
        schedule::EpochSchedule,
        stakes::{EpochStakes, VoteStake},
    };

    /// Wallets in other languages read these bytes.
    #[test]
    fn the_format_is_the_documented_one() {
        let (hash, key, n) = (
            |byte| Hash::new_from_array([byte; 32]),
            |byte| Pubkey::new_from_array([byte; 32]),
            u64::to_le_bytes,
        );
        let lattice = LatticeSum::from_bytes(&[4; 2_048]);
        let parent = Header {
            parent_hash: hash(1),
            signature_count: 2,
            blockhash: hash(3),
            lattice,
            hard_forks: Some(5),
        };
        let header = [&[1; 32][..], &n(2), &[3; 32], &[4; 2_048], &[1], &n(5)].concat();

        let certificate = Certificate {
            headers: vec![parent.clone()],
            voted: Slot::new(6),
            votes: vec![vec![7].into()],
        };
        assert_eq!(
            encode(&certificate),
            [&[1][..], &n(1), &header, &n(6), &n(1), &n(1), &[7]].concat()
        );

        let (path, later) = (vec![(true, hash(7))], vec![(9, hash(10))]);
        let inclusion = Inclusion {
            parent: parent.clone(),
            transaction: vec![6].into(),
            path,
            start: hash(8),
            later,
            tail: 11,
        };
        let fields = [
            &n(1)[..],
            &[6],
            &n(1),
            &[1],
            &[7; 32],
            &[8; 32],
            &n(1),
            &n(9)[..4],
            &[10; 32],
            &n(11)[..4],
        ]
        .concat();
        assert_eq!(encode(&inclusion), [&[1][..], &header, &fields].concat());

        let after = Some(State {
            lamports: 7,
            data: vec![8].into(),
            executable: true,
            owner: key(9),
        });
        let set = WriteSet {
            parent,
            changes: vec![Change {
                address: key(6),
                before: None,
                after,
            }],
        };
        assert_eq!(
            encode(&set),
            [
                &[1][..],
                &header,
                &n(1),
                &[6; 32],
                &[0, 1],
                &n(7),
                &n(1),
                &[8, 1],
                &[9; 32]
            ]
            .concat()
        );

        let by_vote_account = [(
            key(3),
            VoteStake {
                node: key(4),
                authorized_voter: key(5),
                stake: 6,
            },
        )]
        .into();
        let (schedule, epochs) = (
            EpochSchedule::custom(32, 64, false),
            [(2, EpochStakes { by_vote_account })].into(),
        );
        let fields = [
            &[1; 33][..],
            &n(32),
            &n(64),
            &[0; 17],
            &n(1),
            &n(2),
            &n(1),
            &[3; 32],
            &[4; 32],
            &[5; 32],
            &n(6),
        ]
        .concat();
        assert_eq!(
            encode(&Stakes {
                genesis_hash: hash(1),
                schedule,
                epochs
            }),
            fields
        );
        assert_eq!(
            [decode::<u8>(&[2, 0]), decode(&[1, 0, 0])],
            [Err(Refusal::Format(2)), Err(Refusal::Malformed)]
        );
    }

    #[test]
    fn a_checkpoint_may_be_pasted_with_spaces() {
        let checkpoint = Checkpoint {
            epoch: 7,
            hash: Hash::new_from_array([1; 32]),
        };
        assert_eq!(format!(" {checkpoint}\r\n").parse(), Ok(checkpoint));
        assert!(checkpoint.hash.to_string().parse::<Checkpoint>().is_err());
    }
}
