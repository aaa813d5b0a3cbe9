use super::*;
use proptest::{collection::vec, option, prelude::*};

fn block() -> impl Strategy<Value = BlockRef> {
    any::<(u64, [u8; 32])>().prop_map(|(slot, id)| BlockRef {
        slot: Slot::new(slot),
        id: id.into(),
    })
}

fn signers() -> impl Strategy<Value = Signers> {
    (2..4_u8)
        .prop_flat_map(|base| vec(0..base, 0..1_100))
        .prop_map(|digits| {
            let with = |wanted| {
                (0..)
                    .zip(&digits)
                    .filter(|(_, digit)| **digit == wanted)
                    .map(|(rank, _)| rank)
                    .collect()
            };
            Signers::new(with(1), with(2))
        })
}

fn message() -> impl Strategy<Value = Message> {
    (block(), 0..10_usize, signers(), any::<u8>()).prop_map(|(block, kind, signers, byte)| {
        let BlockRef { slot, .. } = block;
        let signature = Signature([byte; 192]);
        let votes = [
            Vote::Notarize(block),
            Vote::Finalize(slot),
            Vote::Skip(slot),
            Vote::NotarizeFallback(block),
            Vote::SkipFallback(slot),
        ];
        let claims = [
            Claim::Finalize(slot),
            Claim::FastFinalize(block),
            Claim::Notarize(block),
            Claim::NotarizeFallback(block),
            Claim::Skip(slot),
        ];
        let certificate = || {
            Message::Certificate(Certificate {
                claim: claims[kind - 5],
                signature,
                signers,
            })
        };
        votes
            .get(kind)
            .map_or_else(certificate, |vote| Message::Vote(*vote, signature))
    })
}

fn marker() -> impl Strategy<Value = Marker> {
    let votes = || {
        (any::<u8>(), signers()).prop_map(|(byte, signers)| Aggregate {
            signature: [byte; 96],
            signers,
        })
    };
    let finality = (block(), votes(), option::of(votes())).prop_map(|(block, finalize, notarize)| Finality {
        block,
        finalize,
        notarize,
    });
    let parts = (
        block(),
        vec(any::<u8>(), 0..256),
        option::of(finality),
        option::of(votes()),
        option::of(votes()),
    );
    let footer = parts.prop_map(|(block, user_agent, finality, skip, notarize)| Footer {
        bank_hash: block.id,
        time_ns: block.slot.get(),
        user_agent,
        finality,
        skip_reward: skip.map(|votes| (block.slot, votes)),
        notarize_reward: notarize.map(|votes| (block, votes)),
    });
    prop_oneof![
        block().prop_map(Marker::Header),
        footer.prop_map(|footer| Marker::Footer(Box::new(footer)))
    ]
}

proptest! {
    #[test]
    fn a_message_survives_the_wire_and_no_part_of_it_decodes(message in message(), cut: prop::sample::Index) {
        let bytes = message.encode(7);
        prop_assert_eq!(Message::decode(&bytes, 7), Ok(message));
        prop_assert_eq!(Message::decode(&bytes, 8), Err(DecodeError::ShredVersion));
        prop_assert!(Message::decode(&bytes[..cut.index(bytes.len())], 7).is_err());
        prop_assert!(Message::decode(&[&bytes[..], &[0]].concat(), 7).is_err());
    }

    #[test]
    fn a_marker_survives_the_wire_and_no_part_of_it_decodes(marker in marker(), cut: prop::sample::Index) {
        let bytes = marker.encode();
        prop_assert_eq!(Marker::decode(&bytes), Ok(Some(marker)));
        prop_assert!(!matches!(Marker::decode(&bytes[..cut.index(bytes.len())]), Ok(Some(_))));
        prop_assert_eq!(crate::entry::decode_batch(&bytes), Ok(Vec::new()));
    }

    #[test]
    fn every_leaf_of_a_block_id_has_a_proof_that_fits_no_other(parent in block(), roots in vec(any::<[u8; 32]>(), 1..20)) {
        let sets = roots.len() as u32;
        let outline = Outline { parent, roots: roots.into_iter().map(Hash::from).collect() };
        let id = outline.id();
        let last = outline.proof(sets as usize);
        prop_assert!(proves_parent(id, parent, sets, &last));
        prop_assert!(!proves_parent(id, parent, sets + 1, &last));
        for (set, root) in (0..).zip(&outline.roots) {
            let proof = outline.proof(set as usize);
            prop_assert!(proves_set(id, (set, sets), prefix(root), &proof));
            prop_assert!(!proves_set(id, (set + 1, sets), prefix(root), &proof));
            prop_assert!(!proves_set(id, (set, sets), prefix(root), &proof[PROOF_ENTRY_BYTES..]));
        }
    }
}

#[test]
fn bitmaps_and_votes_have_agaves_layout() {
    assert_eq!(Signers::default().encode(), [0, 0, 0]);
    assert_eq!(Signers::new(vec![0, 2, 8], vec![]).encode(), [0, 9, 0, 0b101, 1]);
    assert_eq!(Signers::new(vec![0, 5], vec![2]).encode(), [1, 6, 0, 1 + 2 * 9, 1]);
    let lengths = |vote: Vote| {
        (
            vote.payload(1).len(),
            Message::Vote(vote, Signature([0; 192])).encode(1).len(),
        )
    };
    assert_eq!(lengths(Vote::Notarize(BlockRef::default())), (43, 236));
    assert_eq!(lengths(Vote::Skip(Slot::ZERO)), (11, 204));
}

#[test]
fn parts_of_alpenglow_that_are_missing_are_refused_by_name() {
    let marker = |kind| {
        Marker::decode(&[0, 0, 0, 0, 0, 0, 0, 0, 1, 0, kind, 1, 0, 1])
            .unwrap_err()
            .to_string()
    };
    assert_eq!(marker(2), "fast leader handover is not supported");
    assert_eq!(marker(3), "migration from Tower BFT is not supported");
    assert_eq!(Message::decode(&[1, 6], 0).unwrap_err().to_string(), marker(3));
}

fn voter(seed: u8) -> Keypair {
    Keypair::derive(&solana_keypair::Keypair::new_from_array([seed; 32]))
}

fn member(seed: u8, stake: u64) -> Member {
    Member {
        vote_account: Pubkey::from([seed; 32]),
        node: Pubkey::from([seed; 32]),
        stake,
        key: *voter(seed).key(),
    }
}

#[test]
fn validators_that_share_a_key_or_an_identity_have_no_rank() {
    let same_key = Member {
        key: member(3, 0).key,
        ..member(4, 9)
    };
    let same_node = Member {
        node: member(5, 0).node,
        ..member(6, 9)
    };
    let ranks = Ranks::new(vec![
        member(1, 4),
        member(2, 6),
        member(3, 9),
        same_key,
        member(5, 9),
        same_node,
        member(7, 0),
    ]);
    assert_eq!(ranks.members(), [member(2, 6), member(1, 4)]);
    assert_eq!(ranks.total(), 10);
}

#[test]
fn a_certificate_needs_its_exact_share_and_its_own_signers() {
    let ranks = Ranks::new(vec![member(0, 50), member(1, 30), member(2, 19), member(3, 1)]);
    let block = BlockRef::default();
    let check = |claim: Claim, named: &[Rank], fallback: &[Rank], signing: &[Rank]| {
        let (plain, other) = claim.votes();
        let sign = |rank: &Rank, vote: Vote| Scheme::Bls.sign(&voter(*rank as u8), &vote.payload(1));
        let votes = signing.iter().map(|rank| sign(rank, plain));
        let votes: Vec<_> = votes
            .chain(fallback.iter().map(|rank| sign(rank, other.unwrap_or(plain))))
            .collect();
        let signers = Signers::new(named.to_vec(), fallback.to_vec());
        ranks.verify(
            &Certificate {
                claim,
                signature: Scheme::Bls.aggregate(votes.iter()),
                signers,
            },
            Scheme::Bls,
            1,
        )
    };
    assert_eq!(check(Claim::FastFinalize(block), &[0, 1], &[], &[0, 1]), Ok(()));
    assert_eq!(
        check(Claim::FastFinalize(block), &[0, 2, 3], &[], &[0, 2, 3]),
        Err(CertificateError::Stake)
    );
    assert_eq!(
        check(Claim::Notarize(block), &[0, 1], &[], &[0, 2]),
        Err(CertificateError::Signature)
    );
    assert_eq!(
        check(Claim::Notarize(block), &[0, 1, 4], &[], &[0, 1]),
        Err(CertificateError::Signers)
    );
    assert_eq!(
        check(Claim::Notarize(block), &[0], &[1], &[0]),
        Err(CertificateError::Signers)
    );
    assert_eq!(check(Claim::Skip(block.slot), &[0], &[2], &[0]), Ok(()));
}
