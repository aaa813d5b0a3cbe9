//! Outages of the public cluster, and how Sundog behaves in the same situation. The figures are from the operators' own
//! reports.

use crate::support::{
    PATIENCE, agrees_after, byzantine, finalized, holds, identity, oracle, root, run_for, run_to_root,
};
use solana_account::ReadableAccount as _;
use solana_keypair::Keypair;
use solana_message::{Message, VersionedMessage};
use solana_signer::Signer as _;
use solana_system_interface::instruction as system;
use solana_transaction::{Instruction, versioned::VersionedTransaction};
use std::{collections::BTreeSet, time::Duration};
use sundog_faults::Fault;
use sundog_node::Input;
use sundog_sim::{Network, World, WorldConfig};
use sundog_turbine::{Sender, Shredder};
use sundog_types::{
    HardForks, Hash, Pubkey, Slot,
    entry::{Entry, encode_batch},
    payments,
    sign::Identity,
};

/// Validators with these stakes and slots of a tenth of a second.
fn cluster(seed: u64, stakes: &[u64]) -> World {
    let slot = Duration::from_millis(100);
    let network = Network {
        delay_min: Duration::from_millis(2),
        delay_max: Duration::from_millis(8),
        loss_ppm: 0,
    };
    World::new(WorldConfig {
        seed,
        slot,
        network,
        stakes: stakes.to_vec(),
        ..WorldConfig::default()
    })
}

/// Node 0 makes two versions of a block, and node 2 gets the second.
fn two_versions(world: &mut World) -> Slot {
    byzantine::one_block(world, 0, Fault::Equivocate { to: vec![2] }, Slot::new(8))
}

/// Node 0 makes a version of a block for each other node.
fn three_versions(world: &mut World) -> Slot {
    byzantine::one_block_with(
        world,
        0,
        Fault::Equivocate { to: vec![2] },
        Slot::new(8),
        send_empty_version,
    )
}

/// Gives node 3 a version of node 0's current block that holds only ticks, before any other version reaches it.
fn send_empty_version(world: &mut World) {
    let leader = &world.hosts[0];
    let slot = *leader.byzantine_slots().last().expect("it equivocates");
    let slots = leader.node.as_ref().expect("it runs").bank_forks();
    let parent_slot = *leader
        .observed
        .blocks
        .range(..slot)
        .next_back()
        .expect("it has a block")
        .0;
    let parent = slots.get(parent_slot).expect("it is frozen");

    let num_hashes = world.genesis.poh_config.hashes_per_tick.expect("the chain hashes");
    let mut hash = parent.bank.last_blockhash();
    let mut ticks = Vec::new();
    for _ in 0..(slot.get() - parent_slot.get()) * world.genesis.ticks_per_slot {
        hash = sundog_poh::next_hash(
            hash,
            &Entry {
                num_hashes,
                hash,
                transactions: Vec::new(),
            },
        );
        ticks.push(Entry {
            num_hashes,
            hash,
            transactions: Vec::new(),
        });
    }

    let version = HardForks::default().shred_version(&world.genesis.hash());
    let mut shredder =
        Shredder::new(slot, parent_slot, version, parent.block_id.expect("it is whole")).expect("a child");
    let signer = Identity::new(leader.identity.insecure_clone());
    let sets = shredder
        .shred(&encode_batch(&ticks), 63, true, &signer)
        .expect("it fits");
    let from = Sender::Peer(identity(world, 0));
    for shred in sets.iter().flat_map(|set| &set.data) {
        world.deliver(
            3,
            Duration::ZERO,
            Input::Shred {
                from,
                bytes: shred.payload().clone(),
            },
        );
    }
}

/// Asserts that the roots of honest nodes do not conflict, and that exactly the slots in `forked` were signed twice.
fn holds_but_for(world: &World, forked: &BTreeSet<Slot>) {
    assert_eq!(world.outcome().conflict, None, "seed {}", world.config.seed);
    assert_eq!(world.signed_twice(), forked, "only the liar signs twice");
    oracle::lockouts_kept(world);
}

/// 4 December 2020, six hours. A validator ran twice with one identity and made several blocks for one slot. Each
/// reached a part of the cluster, and none had enough votes. Nodes told blocks apart by slot alone, so they could
/// neither report that there was another version nor fetch it. Here three disjoint thirds of the stake get one version
/// each. Two conflicting shreds are proof enough, every honest node publishes a proof in gossip, no version is built on
/// unless 52 percent voted for it, and the root advances.
#[test]
fn outage_2020_12_duplicate_blocks_are_proven_and_the_root_advances() {
    for (seed, stakes, equivocate) in [
        (401, vec![200, 600, 600, 600], three_versions as fn(&mut World) -> Slot),
        (402, vec![300, 900, 900], two_versions),
    ] {
        let mut world = cluster(seed, &stakes);
        world.wire.accusations = Some(BTreeSet::new());
        let slot = equivocate(&mut world);
        run_to_root(&mut world, slot.get() + 40);
        holds_but_for(&world, &BTreeSet::from([slot]));
        let accusers: BTreeSet<_> = world
            .wire
            .accusations
            .iter()
            .flatten()
            .map(|(_, from, _)| *from)
            .collect();
        for honest in 1..stakes.len() {
            let reported: Vec<_> = world.hosts[honest].observed.duplicates.keys().collect();
            assert_eq!(reported, [&slot], "seed {seed}: node {honest} reports the slot");
            assert!(
                accusers.contains(&identity(&world, honest)),
                "seed {seed}: node {honest} publishes its proof"
            );
        }
    }
}

/// 30 September 2022, eight and a half hours. A hot spare with the identity of a running validator made second versions
/// of its blocks for a day. In slot 153139221 the heaviest block was another version of the very slot that nodes had
/// voted for last. Fork choice could not reset to a block of the slot it stood on, and they stopped (fixed by reference
/// pull request 28172). Here a leader equivocates in every window. Each time a single node executes, and mostly votes
/// for, a version that the others do not have. It replaces it with the one that the cluster confirmed, another version
/// of the very slot it voted for last, and goes on.
#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn outage_2022_09_a_node_replaces_the_duplicate_that_it_voted_for() {
    // About one run in three reaches the case.
    assert!((0..16).any(replaces_a_version_that_it_voted_for));
}

/// Checks three duplicate blocks. Returns whether node 3 got another version of each, and voted for one of those.
fn replaces_a_version_that_it_voted_for(seed: u64) -> bool {
    let mut world = cluster(seed, &[300, 700, 700, 300]);
    let mut from = Slot::new(8);
    let (mut forked, mut skipped, mut voted) = (BTreeSet::new(), 0, 0);
    while forked.len() - skipped < 3 {
        assert!(skipped < 6, "the others skip whatever the liar makes: {forked:?}");
        // Node 3 is connected only to the liar, so it takes its version for the only one, and the others do the same
        // with theirs.
        for honest in [1, 2] {
            world.cut_one_way(honest, 3);
            world.cut_one_way(3, honest);
        }
        let slot = byzantine::one_block(&mut world, 0, Fault::Equivocate { to: vec![3] }, from);
        let deceived = world.run_until(Duration::from_secs(1), |world| {
            world.hosts[3].observed.blocks.contains_key(&slot)
        });
        // It may have learnt from the liar already that its version lost.
        let executed = world.hosts[3]
            .observed
            .lost
            .get(&slot)
            .or_else(|| world.hosts[3].observed.blocks.get(&slot));
        if !deceived || executed == world.hosts[0].observed.blocks.get(&slot) {
            return false;
        }
        forked.insert(slot);
        // The others vote before they hear that there are two versions; otherwise neither version would get votes.
        run_for(&mut world, Duration::from_millis(500));
        world.heal();
        run_to_root(&mut world, slot.get() + 20);
        assert_eq!(world.outcome().conflict, None);
        assert!(world.signed_twice().is_subset(&forked), "only the liar signs twice");
        oracle::lockouts_kept(&world);
        from = slot.saturating_add(4);
        if !world.hosts[1].rooted_chain(root(&world, 1)).contains(&slot) {
            // Its shreds were too few or too late, and the next leader built on the block before it: both versions
            // lost.
            skipped += 1;
            continue;
        }
        let lost = world.hosts[3].observed.lost.get(&slot);
        voted += usize::from(
            world.hosts[3]
                .observed
                .votes
                .iter()
                .any(|vote| Some(&vote.hash) == lost),
        );
        assert!(lost.is_some(), "node 3 threw its version of slot {slot} away");
        assert_eq!(
            world.hosts[3].observed.blocks.get(&slot),
            world.hosts[0].observed.blocks.get(&slot),
            "it has what the others have"
        );
    }
    voted > 0
}

fn signed(signers: &[&Keypair], instructions: &[Instruction], blockhash: Hash) -> bytes::Bytes {
    let message = Message::new_with_blockhash(instructions, Some(&signers[0].pubkey()), &blockhash);
    let signatures = signers
        .iter()
        .map(|signer| signer.sign_message(&message.serialize()))
        .collect();
    let transaction = VersionedTransaction {
        signatures,
        message: VersionedMessage::Legacy(message),
    };
    bincode::serialize(&transaction)
        .expect("a transaction serialises")
        .into()
}

/// The value of a nonce and the balance of a payer, in a node's newest finalized bank.
fn nonce_and_balance(world: &World, host: usize, nonce: &Pubkey, payer: &Pubkey) -> Option<(Hash, u64)> {
    let bank = &world.hosts[host].observed.view.as_ref()?.finalized;
    let account = bank.account(nonce)?;
    let value = account.data().get(40..72)?;
    Some((
        Hash::new_from_array(value.try_into().expect("32 bytes")),
        bank.balance(payer),
    ))
}

/// 1 June 2022, four and a half hours. A failed transaction with a durable nonce could be processed a second time in a
/// later block, because only some of the nodes still knew it, and so nodes arrived at different states. Here such a
/// transaction fails, and is sent to every node again in the same slot and in later ones. Its nonce advances once, its
/// fee is paid once, and every block has the same hash on all nodes.
#[test]
fn outage_2022_06_a_failed_nonce_transaction_executes_once() {
    let mut world = cluster(421, &[1_000, 600, 400]);
    run_to_root(&mut world, 4);
    let (faucet, payer) = (World::faucet(421), Keypair::new_from_array([21; 32]));
    let nonce = Keypair::new_from_array([22; 32]);
    let blockhash = |world: &World| {
        world.hosts[0]
            .observed
            .view
            .as_ref()
            .expect("a view")
            .confirmed
            .last_blockhash()
    };
    let fund = bincode::serialize(&payments::transfer(
        &faucet,
        &payer.pubkey(),
        5_000_000_000,
        blockhash(&world),
    ));
    world.submit(0, vec![fund.expect("it serialises").into()]);
    run_for(&mut world, Duration::from_secs(1));
    let create = system::create_nonce_account(&payer.pubkey(), &nonce.pubkey(), &payer.pubkey(), 1_000_000_000);
    let create = signed(&[&payer, &nonce], &create, blockhash(&world));
    world.submit(0, vec![create]);
    let look = |world: &World, host| nonce_and_balance(world, host, &nonce.pubkey(), &payer.pubkey());
    assert!(
        world.run_until(PATIENCE, |world| (0..3).all(|host| look(world, host).is_some())),
        "the nonce is made"
    );
    let (value, before) = look(&world, 0).expect("it was just there");
    // The transaction pays its fee, advances the nonce, and fails, because the payer does not have that much.
    let instructions = [
        system::advance_nonce_account(&nonce.pubkey(), &payer.pubkey()),
        system::transfer(&payer.pubkey(), &faucet.pubkey(), 1 << 60),
    ];
    let failing = signed(&[&payer], &instructions, value);
    let failing_plainly = |world: &World| {
        let transfer = system::transfer(&faucet.pubkey(), &payer.pubkey(), u64::MAX);
        signed(&[&faucet], &[transfer], blockhash(world))
    };
    for _ in 0..40 {
        for host in 0..3 {
            let plain = failing_plainly(&world);
            world.submit(host, vec![failing.clone(), failing.clone(), plain.clone(), plain]);
        }
        run_for(&mut world, Duration::from_millis(50));
    }
    let target = finalized(&world, 0) + 60;
    run_to_root(&mut world, target);
    holds(&world);
    let (advanced, after) = look(&world, 0).expect("it is there");
    assert_ne!(advanced, value, "the failed transaction has advanced the nonce");
    assert_eq!(before - after, 5_000, "and has paid its fee once");
    for slot in (1..=target).map(Slot::new) {
        let hashes: BTreeSet<_> = world
            .hosts
            .iter()
            .filter_map(|host| host.observed.blocks.get(&slot))
            .collect();
        assert!(hashes.len() <= 1, "slot {slot} has one hash on all nodes");
    }
    agrees_after(&mut world);
}
