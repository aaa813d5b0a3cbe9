//! A bank that is rebuilt from an offer is the bank, and a false offer is refused.

use crate::support::proofs::{Chain, forged};
use std::sync::Arc;
use sundog_ledger::MemoryStore;
use sundog_light::{
    AncestryError, Anchor, Checkpoint, Refusal,
    prove::{self, Blocks},
    verify_ancestry,
};
use sundog_node::prepare_rollback;
use sundog_runtime::{
    Bank,
    snapshot::{Rebuild, SnapshotError, Subtotal},
    state_sync::{Checked, Draft, Offer},
};
use sundog_sim::{World, WorldConfig};
use sundog_types::{HardForks, Slot, alpenglow::Scheme, header::Header};

/// A bank with what a peer serves of it.
struct Served {
    bank: Arc<Bank>,
    draft: Draft,
    parts: Vec<Vec<u8>>,
}

impl Chain {
    fn serve(&mut self, height: u64) -> Served {
        let bank = self.run_to(|bank| bank.block_height() >= height && !bank.rewards_pending());
        let (mut subtotals, mut parts) = (Vec::new(), Vec::new());
        let mut keep = |subtotal, part: &[u8]| {
            subtotals.push(subtotal);
            parts.push(part.to_vec());
            Ok(())
        };
        sundog_runtime::snapshot::write_parts(&bank, 20_000, &mut keep).expect("memory");
        Served {
            draft: Draft::new(&bank, subtotals, self).expect("the ledger is whole"),
            bank,
            parts,
        }
    }

    fn offer(&mut self, served: &Served) -> Offer {
        self.run_to(|bank| bank.block_height() >= served.bank.block_height() + 154);
        served
            .draft
            .certified(self, &self.view().finalized)
            .expect("the votes have landed")
    }

    fn rebuild(&self, offer: &Checked, parts: &[Vec<u8>]) -> Result<Arc<Bank>, SnapshotError> {
        let (genesis, forks) = (self.genesis(), HardForks::default());
        let mut rebuild = Rebuild::new(&genesis, offer.proven(&forks), Arc::new(MemoryStore::new()));
        for (index, part) in parts.iter().enumerate() {
            assert!(offer.fits(index, part));
            rebuild.add(part)?;
        }
        rebuild.finish()
    }

    /// Rebuilds a bank, and executes the next blocks on it.
    fn assert_joins(&self, served: &Served, offer: Offer, given: &[Checkpoint]) {
        let checked = offer.check(&self.genesis(), given).expect("it is true");
        let bank = self.rebuild(&checked, &served.parts).expect("it is whole");
        assert_eq!(checked.agrees_with(&bank), Ok(()));
        let blocks = self
            .ledger()
            .slots(Slot::ZERO, bank.slot(), usize::MAX)
            .expect("memory");
        let facts = |bank: &Bank| {
            let hashes = blocks
                .iter()
                .map(|(_, meta)| meta.blockhash)
                .chain([bank.genesis_hash()]);
            let usable: Vec<_> = hashes
                .map(|hash| {
                    bank.last_valid_block_height(&hash)
                        .filter(|_| bank.is_blockhash_valid(&hash))
                })
                .collect();
            let counts = [
                bank.block_height(),
                bank.capitalization(),
                bank.transaction_count(),
                bank.lamports_per_signature(),
            ];
            (
                bank.hash(),
                bank.parent_slot(),
                bank.parent_blockhash(),
                bank.leader(),
                bank.tick_height(),
                bank.rent().clone(),
                counts,
                usable,
            )
        };
        assert_eq!(facts(&bank), facts(&served.bank));
        let later = self.slots_from(bank.slot(), 40)[39];
        let executed = prepare_rollback(Scheme::Bls, &self.ledger(), bank, &HardForks::default(), later)
            .expect("the blocks are valid");
        assert_eq!(executed.bank.hash(), self.0.hosts[0].observed.blocks[&later]);
    }
}

#[test]
fn the_genesis_is_enough_for_two_epochs_and_every_usable_blockhash_is_known() {
    for first_slot in [0, 3_000_000] {
        let config = WorldConfig {
            stakes: vec![1],
            slots_per_epoch: 200,
            leaders_ahead: Some(200),
            first_slot,
            ..WorldConfig::default()
        };
        let mut chain = Chain(World::new(config));
        for served in [20, 149, 151, 210].map(|height| chain.serve(height)) {
            let offer = chain.offer(&served);
            chain.assert_joins(&served, offer, &[]);
        }
    }
}

#[test]
fn a_later_root_needs_a_checkpoint_and_nothing_else_in_its_offer_can_be_false() {
    let mut chain = Chain(World::new(WorldConfig {
        stakes: vec![800, 200],
        slots_per_epoch: 32,
        leaders_ahead: Some(128),
        ..WorldConfig::default()
    }));
    // Its slots are skipped, so that heights differ from slots.
    chain.run_to(|bank| bank.block_height() > 4);
    chain.0.kill(1);
    let served = chain.serve(165);
    let (offer, genesis) = (chain.offer(&served), chain.genesis());
    let given: Vec<Checkpoint> = offer.checkpoints().collect();
    assert!(served.bank.slot().get() > 175 && served.parts.len() > 3);
    chain.assert_joins(&served, offer.clone(), &given);

    let (unknown, check) = (
        Some(Refusal::Epoch(served.bank.epoch().get())),
        |change: &dyn Fn(&mut Offer)| forged(&offer, change).check(&genesis, &given),
    );
    assert_eq!(offer.clone().check(&genesis, &[]).err(), unknown);
    assert_eq!(
        check(&|it| it.root.stakes[0]
            .epochs
            .values_mut()
            .for_each(|epoch| epoch.by_vote_account.clear()))
        .err(),
        unknown
    );
    assert_eq!(check(&|it| drop(it.root.parts.pop())).err(), Some(Refusal::Sum));
    assert_eq!(check(&|it| it.root.parts.swap(0, 1)).err(), Some(Refusal::Listing));
    assert_eq!(
        check(&|it| drop(it.certificate.headers.drain(..9))).err(),
        Some(Refusal::NotFinalized)
    );
    assert_eq!(
        prove::certificate(
            &chain,
            served.bank.slot(),
            prove::Wanted {
                depth: usize::MAX,
                rooted: true
            }
        ),
        None
    );

    let claim = |change: &dyn Fn(&mut Offer)| {
        chain
            .rebuild(&check(change).expect("only the accounts can tell"), &served.parts)
            .err()
    };
    assert!(matches!(
        claim(&|it| it.root.slot = Slot::new(it.root.slot.get() ^ 1)),
        Some(SnapshotError::Claim("the slot"))
    ));
    assert!(matches!(
        claim(&|it| it.root.oldest = Some(Header::default())),
        Some(SnapshotError::Claim("the oldest blockhash"))
    ));

    // A liar can make room for a false account in one subtotal, and then has no accounts for another.
    let false_part = forged(&served.parts[0], |part| part[53] ^= 1);
    let lie = check(&|it| {
        let true_one = std::mem::replace(&mut it.root.parts[0], Subtotal::of(&false_part).expect("accounts"));
        it.root.parts[1].sum += &true_one.sum;
        it.root.parts[1].sum -= &Subtotal::of(&false_part).expect("accounts").sum;
    });
    let (lie, truth) = (lie.expect("the sum is the same"), check(&|_| ()).expect("it is true"));
    assert!(lie.fits(0, &false_part) && !lie.fits(1, &served.parts[1]) && !truth.fits(0, &false_part));
    assert!(Subtotal::of(&served.parts[1].repeat(2)).is_err(), "an account twice");
    assert!(
        Subtotal::of(&forged(&served.parts[1], |part| part[48..56].fill(0))).is_err(),
        "one without lamports"
    );
}

#[test]
fn a_returning_node_needs_no_checkpoint_while_the_stakes_are_those_that_it_knew() {
    let config = WorldConfig {
        stakes: vec![1],
        slots_per_epoch: 32,
        leaders_ahead: Some(128),
        ..WorldConfig::default()
    };
    let mut chain = Chain(World::new(config));
    let old_root = chain.run_to(|bank| bank.block_height() > 4);
    let known = sundog_runtime::state_sync::stakes_of(&old_root, old_root.epoch()).expect("its own epoch");
    let served = chain.serve(165);
    let offer = chain.offer(&served);
    chain.assert_joins(
        &served,
        offer.clone(),
        &Vec::from_iter(offer.unchanged_checkpoints(&known)),
    );

    let changed = forged(&offer, |it| {
        for stakes in &mut it.root.stakes {
            let newest = stakes.epochs.values_mut().next_back().expect("an epoch");
            newest.by_vote_account.values_mut().for_each(|voter| voter.stake += 1);
        }
    });
    assert_eq!(changed.unchanged_checkpoints(&known).count(), 0);
}

#[test]
fn the_state_of_another_chain_with_the_same_validators_is_refused() {
    let mut chain = Chain(World::new(WorldConfig {
        stakes: vec![1],
        ..WorldConfig::default()
    }));
    let served = chain.serve(20);
    let offer = chain.offer(&served);
    let own = chain.genesis();
    Arc::make_mut(&mut chain.0.genesis).creation_time += 1;
    let trusted = chain.genesis();
    let checked = offer.check(&trusted, &[]).expect("votes do not name their genesis");
    let ancestry = |genesis: &Bank| {
        let anchor = Anchor::new(genesis.slot(), genesis.hash());
        verify_ancestry(&[anchor], checked.block(), &mut |after, last| {
            prove::headers(&chain, after, last)
        })
    };
    assert_eq!(ancestry(&own), Ok(()));
    assert_eq!(ancestry(&trusted), Err(AncestryError::OtherChain(Slot::ZERO)));
    assert!(matches!(
        chain.rebuild(&checked, &served.parts),
        Err(SnapshotError::Claim("the genesis"))
    ));
}
