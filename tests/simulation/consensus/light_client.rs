//! What a light wallet accepts, and what it refuses.

use crate::support::{
    proofs::{Chain, forged},
    sample,
};
use rand::{Rng as _, SeedableRng as _};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::sync::Arc;
use sundog_light::{
    AllAccounts, Certificate, Confirmed, Inclusion, Refusal, Trust, WriteSet,
    prove::{self, Blocks, Wanted},
    wire,
};
use sundog_runtime::{Bank, state_sync::stakes_of};
use sundog_sim::{World, WorldConfig};
use sundog_types::{
    Epoch, Hash, Pubkey, Signature, Slot,
    header::Header,
    payments,
    transaction::{decode_whole_transaction, encode_transaction},
    vote::{VoteOnWire, parse_vote, tower_sync_transaction},
};

const PAYEE: Pubkey = Pubkey::new_from_array([9; 32]);
const SOL: u64 = 1_000_000_000;

/// A chain whose first node has 60 % of the stake, with a block of payments.
struct Paid {
    chain: Chain,
    bank: Arc<Bank>,
    signature: Signature,
    trust: Trust,
}

impl Paid {
    fn new(payments: u64) -> Self {
        let stakes = vec![600, 250, 150];
        let mut chain = Chain(World::new(WorldConfig {
            seed: 3,
            stakes,
            slots_per_epoch: 32,
            leaders_ahead: Some(128),
            ..WorldConfig::default()
        }));

        let (blockhash, faucet) = (
            chain.run_to(|bank| bank.block_height() >= 6).parent_blockhash(),
            World::faucet(3),
        );
        let pay = |number| encode_transaction(&payments::transfer(&faucet, &PAYEE, SOL + number, blockhash)).into();
        chain.0.submit(0, (0..payments).map(pay).collect());
        let bank = chain.run_to(|bank| bank.balance(&PAYEE) > 0);
        chain.run_to(|later| later.block_height() > bank.block_height() + 6);

        let signature = chain
            .transactions(bank.slot())
            .iter()
            .find(|each| parse_vote(each).is_none())
            .expect("a payment")
            .signatures[0];
        let trust = Trust::new(stakes_of(&chain.genesis(), Epoch::ZERO).expect("the first stakes"));
        Self {
            chain,
            bank,
            signature,
            trust,
        }
    }

    fn certificate(&self, slot: Slot, depth: usize) -> Certificate {
        prove::certificate(&self.chain, slot, Wanted { depth, rooted: false }).expect("the votes have landed")
    }

    fn confirmed(&self, slot: Slot) -> Confirmed {
        self.certificate(slot, 0).verify(&self.trust).expect("it is true")
    }

    fn parent(&self) -> Header {
        self.chain.header(self.bank.parent_slot()).expect("it is kept")
    }

    fn inclusion(&self) -> Inclusion {
        Inclusion::new(
            self.parent(),
            &self.chain.ledger().entries(self.bank.slot()).expect("memory"),
            &self.signature,
        )
        .expect("it is there")
    }

    /// A vote in the name of a node for a slot and the last header of a certificate.
    fn vote(&self, host: usize, signer: &Keypair, certificate: &Certificate) -> bytes::Bytes {
        let real = parse_vote(
            &decode_whole_transaction(&self.certificate(self.bank.slot(), 0).votes[0])
                .expect("a transaction")
                .transaction,
        );
        let (vote_account, hash) = (
            self.chain.0.hosts[host].vote.pubkey(),
            certificate.headers.last().expect("a header").hash(),
        );
        let vote = VoteOnWire {
            vote_account,
            hash,
            slots: vec![(certificate.voted.get(), 1)],
            root: None,
            ..real.expect("a vote").voted
        };
        encode_transaction(&tower_sync_transaction(&vote, Hash::default(), signer, signer)).into()
    }

    /// The certificate with new votes of these nodes.
    fn signed_by(&self, hosts: &[usize], certificate: &Certificate) -> Certificate {
        let votes = hosts
            .iter()
            .map(|host| self.vote(*host, &self.chain.0.hosts[*host].vote, certificate))
            .collect();
        Certificate {
            votes,
            ..certificate.clone()
        }
    }
}

#[test]
fn a_certificate_with_a_forged_header_is_refused() {
    let paid = Paid::new(1);
    let true_one = paid.certificate(paid.bank.slot(), 2);
    let refusal = |each: Certificate| each.verify(&paid.trust).err();
    assert_eq!(
        true_one
            .verify(&paid.trust)
            .map(|block| (block.header.hash(), block.depth)),
        Ok((paid.bank.hash(), 2))
    );

    let other_block = Some(Refusal::Vote("it is for another block"));
    assert_eq!(
        refusal(forged(&true_one, |it| it.headers[0].blockhash = Hash::default())),
        Some(Refusal::Chain)
    );
    assert_eq!(
        refusal(forged(&true_one, |it| it.headers[2].lattice = paid.parent().lattice)),
        other_block
    );
    assert_eq!(refusal(forged(&true_one, |it| it.voted = it.voted.next())), other_block);
    assert_eq!(
        refusal(forged(&true_one, |it| it.headers.resize(513, Header::default()))),
        Some(Refusal::Malformed)
    );
}

#[test]
fn a_certificate_needs_distinct_staked_votes_of_more_than_sixty_percent() {
    let paid = Paid::new(1);
    let true_one = paid.certificate(paid.bank.slot(), 2);
    let refusal = |each: Certificate| each.verify(&paid.trust).err();
    assert_eq!(refusal(paid.signed_by(&[0, 2], &true_one)), None);

    let sixty = paid.signed_by(&[0], &true_one);
    assert_eq!(refusal(sixty.clone()), Some(Refusal::Minority { percent: 60 }));
    assert_eq!(
        refusal(paid.signed_by(&[0, 0], &true_one)),
        Some(Refusal::Vote("it is repeated"))
    );

    let in_anothers_name = forged(&sixty, |it| {
        it.votes.push(paid.vote(1, &paid.chain.0.hosts[0].vote, &sixty))
    });
    assert_eq!(
        refusal(in_anothers_name),
        Some(Refusal::Vote("its signer has no stake in this epoch"))
    );
}

#[test]
fn votes_count_only_with_the_stake_of_their_own_epoch() {
    let paid = Paid::new(1);
    let early = paid.certificate(paid.bank.slot(), 0);
    let late = paid.signed_by(&[0, 1], &forged(&early, |it| it.voted = Slot::new(50 * 32)));
    assert_eq!(
        late.verify(&paid.trust),
        Err(Refusal::Epoch(50)),
        "the genesis says nothing of that epoch"
    );

    // By then, nearly all stake has gone to the third node.
    let first = stakes_of(&paid.bank, Epoch::ZERO).expect("the first stakes");
    let mut then = first.epochs[&0].clone();
    then.by_vote_account
        .get_mut(&paid.chain.0.hosts[2].vote.pubkey())
        .expect("it has stake")
        .stake *= 51;
    let stakes = forged(&first, |it| it.epochs = [(50, then)].into());
    for mut trust in [paid.trust.clone(), Trust::default()] {
        assert_eq!(
            trust.add(&stakes, &[first.checkpoint()]),
            Err(Refusal::Stakes(stakes.checkpoint()))
        );
        let knew_the_first = trust.of(0).is_ok();
        trust.add(&stakes, &[stakes.checkpoint()]).expect("it was given");
        assert!(matches!(
            late.verify(&trust),
            Err(Refusal::Minority { percent: 9 | 10 })
        ));
        assert!(paid.signed_by(&[2], &late).verify(&trust).is_ok());
        assert_eq!(early.verify(&trust).is_ok(), knew_the_first);
    }
}

#[test]
fn a_block_is_finalized_only_by_the_roots_of_its_descendants() {
    let mut paid = Paid::new(1);
    let (slot, rooted) = (paid.bank.slot(), Wanted { depth: 0, rooted: true });
    assert_eq!(prove::certificate(&paid.chain, slot, rooted), None);
    paid.chain.run_to(|bank| bank.slot() > slot.saturating_add(38));

    let verified = |certificate: Certificate| certificate.verify(&paid.trust).expect("it is true");
    let (block, later) = (
        paid.confirmed(slot),
        verified(prove::certificate(&paid.chain, slot, rooted).expect("it is rooted")),
    );
    assert_eq!(block.finalized_by(&later), Ok(()));
    assert_eq!(
        block.finalized_by(&verified(paid.certificate(slot, 30))),
        Err(Refusal::NotFinalized)
    );
    assert_eq!(
        paid.confirmed(paid.bank.parent_slot()).finalized_by(&later),
        Err(Refusal::Chain)
    );
}

#[test]
fn a_payment_in_a_busy_block_is_proven_in_a_few_kilobytes() {
    let paid = Paid::new(1_600);
    let (slot, proof) = (paid.bank.slot(), paid.inclusion());
    let block = paid.confirmed(slot);
    let own = paid.chain.ledger().entries(slot).expect("memory");
    let all = paid.chain.transactions(slot);
    assert!(all.len() > 1_000, "{}", all.len());

    for each in all.iter().step_by(37).chain(all.last()) {
        let proof = Inclusion::new(paid.parent(), &own, &each.signatures[0]).expect("it is there");
        assert_eq!(proof.verify(&block, &each.signatures[0]).as_ref(), Ok(each));
    }

    let bytes = wire::encode(&(&proof, &paid.certificate(slot, 0).votes)).len() - wire::encode(&proof.parent).len();
    assert!(bytes < 5_000, "{bytes} beside the headers");
}

#[test]
fn an_inclusion_proof_holds_for_no_other_block_or_transaction() {
    let paid = Paid::new(1_600);
    let (slot, proof, signature) = (paid.bank.slot(), paid.inclusion(), &paid.signature);
    let (block, child) = (paid.confirmed(slot), paid.confirmed(slot.next()));
    let [own, next] = [slot, slot.next()].map(|slot| paid.chain.ledger().entries(slot).expect("memory"));
    let all = paid.chain.transactions(slot);

    assert_eq!(proof.verify(&child, signature), Err(Refusal::OtherBlock));
    let runs_on = Inclusion::new(paid.parent(), &[own, next].concat(), signature).expect("it is there");
    assert_eq!(
        forged(&runs_on, |it| it.parent = block.header.clone()).verify(&child, signature),
        Err(Refusal::OtherBlock)
    );

    assert_eq!(
        proof.verify(&block, &all[all.len() - 1].signatures[0]),
        Err(Refusal::Signature)
    );
    let more = forged(&proof.transaction.to_vec(), |bytes| {
        *bytes.last_mut().expect("an amount") = 1
    });
    assert_eq!(
        forged(&proof, |it| it.transaction = more.into()).verify(&block, signature),
        Err(Refusal::Signature)
    );
    assert_eq!(
        forged(&proof, |it| it.tail = u32::MAX).verify(&block, signature),
        Err(Refusal::Malformed)
    );
}

#[test]
fn a_write_set_proves_the_accounts_that_a_block_changed() {
    let paid = Paid::new(1);
    let (set, block) = (
        WriteSet::new(paid.parent(), &paid.bank.details(Vec::new())),
        paid.confirmed(paid.bank.slot()),
    );

    let written = set.verify(&block).expect("it is true");
    let change = written.get(&PAYEE).expect("it was paid");
    assert_eq!(
        (
            written.slot,
            &change.before,
            change.after.as_ref().map(|state| state.lamports)
        ),
        (paid.bank.slot(), &None, Some(SOL))
    );
    assert_eq!(written.get(&Pubkey::default()), None);
}

#[test]
fn a_write_set_that_lacks_repeats_or_invents_an_account_is_refused() {
    let paid = Paid::new(1);
    let (set, block) = (
        WriteSet::new(paid.parent(), &paid.bank.details(Vec::new())),
        paid.confirmed(paid.bank.slot()),
    );
    let written = set.clone().verify(&block).expect("it is true");
    let change = written.get(&PAYEE).expect("it was paid");
    let at = set.changes.iter().position(|each| each == change).expect("it is there");
    let refusal = |change: &dyn Fn(&mut WriteSet)| forged(&set, change).verify(&block).err();

    assert_eq!(refusal(&|it| drop(it.changes.remove(at))), Some(Refusal::Sum));
    assert_eq!(
        refusal(&|it| it.changes[at].after.iter_mut().for_each(|state| state.lamports += 1)),
        Some(Refusal::Sum)
    );

    // Each of these leaves the sum as it is.
    assert_eq!(
        refusal(&|it| drop(it.changes.splice(at..at, vec![change.clone(); 65_536]))),
        Some(Refusal::Listing)
    );
    let invented = forged(change, |it| {
        (it.address, it.before) = (Pubkey::default(), it.after.clone())
    });
    assert_eq!(
        refusal(&|it| it.changes.insert(0, invented.clone())),
        Some(Refusal::Listing)
    );
    assert_eq!(
        refusal(&|it| (it.parent, it.changes) = (block.header.clone(), Vec::new())),
        Some(Refusal::OtherBlock)
    );
}

#[test]
fn a_proof_from_all_accounts_is_refused_if_one_is_left_out() {
    let paid = Paid::new(1);
    let block = paid.confirmed(paid.bank.slot());

    for (left_out, result) in [(None, Ok(paid.bank.slot())), (Some(&PAYEE), Err(Refusal::Sum))] {
        let mut all = AllAccounts::default();
        paid.bank
            .visit(&mut |address, account| Some(address) == left_out || all.add(address, account).is_ok());
        assert_eq!(all.verify(&block), result);
    }
}

/// Asserts that no flipped bit makes a proof prove something else, and that no truncated copy decodes.
fn mutate<P: serde::Serialize + serde::de::DeserializeOwned, R: PartialEq>(
    proof: P,
    cases: usize,
    verify: impl Fn(P) -> Result<R, Refusal>,
) {
    let (bytes, mut random) = (wire::encode(&proof), rand_chacha::ChaCha8Rng::seed_from_u64(1));
    let truth = wire::decode(&bytes).and_then(&verify).expect("it is true");

    for case in sample(cases / 5, 0..cases) {
        let (mut changed, at) = (bytes.clone(), random.gen_range(0..bytes.len()));
        changed[at] ^= 1 << (case % 8);
        assert!(
            !wire::decode(&changed)
                .and_then(&verify)
                .is_ok_and(|found| found != truth),
            "byte {at}"
        );
        assert!(wire::decode::<P>(&bytes[..at]).is_err(), "cut at {at}");
    }
}

#[test]
fn no_mutated_certificate_panics_or_proves_something_else() {
    let paid = Paid::new(9);
    mutate(paid.certificate(paid.bank.slot(), 0), 4_000, |proof| {
        proof.verify(&paid.trust)
    });
}

#[test]
fn no_mutated_inclusion_proof_panics_or_proves_something_else() {
    let paid = Paid::new(9);
    let block = paid.confirmed(paid.bank.slot());
    mutate(paid.inclusion(), 2_000, |proof| proof.verify(&block, &paid.signature));
}

#[test]
fn no_mutated_write_set_panics_or_proves_something_else() {
    let paid = Paid::new(9);
    let block = paid.confirmed(paid.bank.slot());
    mutate(
        WriteSet::new(paid.parent(), &paid.bank.details(Vec::new())),
        500,
        |proof| proof.verify(&block),
    );
}
