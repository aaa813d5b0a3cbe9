//! The validator's main job, with a test or two for each mechanism. Start reading here.
//!
//! ```sh
//! cargo test --release --test integration
//! ```
//!
//! Most of these tests run in a [`World`]: full validators in virtual time, where a seed always gives the same history.
//! The last one starts real processes. Either way, the cluster has three validators with stakes of 1000, 600 and 400.

use rand::{SeedableRng as _, seq::SliceRandom as _};
use rand_chacha::ChaCha8Rng;
use serde_json::json;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::{collections::BTreeSet, time::Duration};
use sundog_gulfstream::{DropReason, Source, Step};
use sundog_poh::{Chain, EntryFault, verify_entries};
use sundog_sim::{World, WorldConfig};
use sundog_tests::program::{Localnet, until};
use sundog_turbine::{FecSet, RecoverError, Shredder, recover};
use sundog_types::{
    Hash, Pubkey, ShredIndex, Slot,
    entry::{self, Entry},
    payments,
    shred::{Kind, Shred, Signed},
    sign::Identity,
    transaction::encode_transaction,
};

const NODES: [usize; 3] = [0, 1, 2];
const PARENT_HASH: Hash = Hash::new_from_array([4; 32]);

/// Nodes 1 and 2 start with only the address of node 0, their entrypoint.
#[test]
fn gossip_discovers_peers_through_an_entrypoint() {
    let knows = |world: &World, node: usize, other: usize| {
        view(world, node)
            .peers
            .iter()
            .any(|peer| peer.identity == identity(world, other))
    };

    let mut world = cluster(2);
    world.kill(0);
    run_for_seconds(&mut world, 5);
    assert!(
        !knows(&world, 1, 2) && !knows(&world, 2, 1),
        "they cannot meet without the entrypoint"
    );

    world.start(0);
    run_until(&mut world, "nodes 1 and 2 meet", |world| {
        knows(world, 1, 2) && knows(world, 2, 1)
    });
    assert!(knows(&world, 0, 1) && knows(&world, 0, 2));
}

/// Turbine erasure-codes a block, so a validator can lose any half of an FEC set and still replay it.
#[test]
fn turbine_recovers_a_block_from_any_32_of_its_64_shreds() {
    let entries = record_transfers(PARENT_HASH);
    let set = shred(&entries);
    assert_eq!((set.data.len(), set.code.len()), (32, 32));

    for seed in 0..200 {
        let mut shreds = random_shreds(&set, 32, seed);
        assert!(
            matches!(recover(&shreds[..31]), Err(RecoverError::TooFew(31))),
            "seed {seed}"
        );

        shreds.extend(recover(&shreds).expect("32 shreds are enough"));
        shreds.retain(|shred| shred.kind() == Kind::Data);
        shreds.sort_by_key(|shred| shred.index());
        assert!(
            shreds
                .iter()
                .map(Shred::payload)
                .eq(set.data.iter().map(Shred::payload)),
            "seed {seed}"
        );

        let bytes = Vec::from_iter(shreds.iter().map(Shred::data)).concat();
        let recovered = entry::decode_batch(&bytes).expect("the data shreds hold the entries");
        assert_eq!(recovered, entries, "seed {seed}");
    }
}

/// Proof of History orders a leader's transactions in a hash chain, which anyone can verify from the parent's last hash.
#[test]
fn poh_entries_verify_from_the_parent_hash() {
    let entries = record_transfers(PARENT_HASH);
    assert!(verify_entries(PARENT_HASH, &entries, u64::MAX).is_ok());
}

/// Each hash depends on all that came before it, so nobody can change, drop or reorder entries afterward.
#[test]
fn poh_entries_that_were_tampered_with_are_rejected() {
    let verify_after = |tamper: fn(&mut Vec<Entry>)| {
        let mut entries = record_transfers(PARENT_HASH);
        tamper(&mut entries);
        verify_entries(PARENT_HASH, &entries, u64::MAX)
    };
    let breaks_at = |index| Err(EntryFault::InvalidEntryHash { index });

    // Even entries have a transfer, and odd ones are ticks.
    assert_eq!(
        verify_after(|entries| entries[10].transactions = entries[12].transactions.clone()),
        breaks_at(10)
    );
    assert_eq!(verify_after(|entries| entries[10].transactions.clear()), breaks_at(10));
    assert_eq!(verify_after(|entries| entries.swap(10, 12)), breaks_at(10));
    assert_eq!(verify_after(|entries| drop(entries.remove(10))), breaks_at(10));
    assert_eq!(verify_after(|entries| entries[11].num_hashes += 1), breaks_at(11));
    assert_eq!(
        verify_after(|entries| entries[79].hash = Hash::default()),
        breaks_at(79)
    );

    let entries = record_transfers(PARENT_HASH);
    assert_eq!(
        verify_entries(Hash::default(), &entries, u64::MAX),
        breaks_at(0),
        "another parent"
    );

    // A leader cannot make its followers compute more hashes than a block may have: here, 40 ticks of 8.
    assert_eq!(
        verify_entries(PARENT_HASH, &entries, 319),
        Err(EntryFault::TooManyHashes {
            claimed: 320,
            allowed: 319
        })
    );
}

/// Every node derives the same leader schedule from the stakes, and each leader gets four slots in a row.
#[test]
fn leaders_rotate_every_four_slots_by_the_schedule() {
    let mut world = cluster(1);
    run_until(&mut world, "node 0 roots slot 48", |world| {
        view(world, 0).root >= Slot::new(48)
    });

    let mut leaders = Vec::new();
    for slot in (4..48).map(Slot::new) {
        let leader = view(&world, 0)
            .leaders
            .leader(slot)
            .expect("the first epoch has a schedule");
        assert_eq!(
            NODES.map(|node| view(&world, node).leaders.leader(slot)),
            [Some(leader); 3]
        );
        assert!(is_signed_by(&world, slot, &leader), "slot {slot}");
        leaders.push(leader);
    }

    for turn in leaders.chunks(4) {
        assert_eq!(turn, [turn[0]; 4]);
    }
    assert_eq!(
        BTreeSet::from_iter(leaders),
        NODES.map(|node| identity(&world, node)).into(),
        "every node leads"
    );
}

/// Tower BFT reaches consensus: the validators vote for the same blocks, and finalize them.
#[test]
fn tower_bft_consensus_votes_finalize_one_chain() {
    let mut world = cluster(3);
    run_until(&mut world, "every node roots slot 20", |world| {
        world.rooted_everywhere() >= Slot::new(20)
    });

    for host in &world.hosts {
        assert!(host.observed.voted.len() >= 40 && host.observed.finalized >= Slot::new(16));
        for vote in &host.observed.votes {
            let slot = Slot::new(vote.last_slot().expect("a vote has a slot"));
            let mut bank_hashes = world.hosts.iter().filter_map(|other| other.observed.blocks.get(&slot));
            assert!(
                bank_hashes.all(|hash| *hash == vote.hash),
                "the nodes disagree on slot {slot}"
            );
        }
    }
    assert_eq!(world.outcome().conflict, None);
}

/// A block is confirmed only once more than two thirds of the stake has voted for it.
#[test]
fn tower_bft_consensus_confirms_nothing_with_half_of_the_stake() {
    let mut world = cluster(3);
    run_until(&mut world, "every node roots slot 20", |world| {
        world.rooted_everywhere() >= Slot::new(20)
    });

    // Node 0 has half of the stake. Its last votes still land after it has died.
    world.kill(0);
    run_for_seconds(&mut world, 2);
    let (confirmed, votes) = (view(&world, 1).confirmed.slot(), world.hosts[1].observed.voted.len());

    run_for_seconds(&mut world, 10);
    assert!(world.hosts[1].observed.voted.len() > votes, "the others keep voting");
    assert_eq!(
        view(&world, 1).confirmed.slot(),
        confirmed,
        "but their votes confirm nothing"
    );
}

/// Solana has no mempool. Gulf Stream sends a transaction straight to the upcoming leaders.
#[test]
fn gulf_stream_forwards_a_transaction_to_the_leader() {
    let (rpc_node, leader) = (2, 0);
    let mut world = cluster(4);
    run_until(&mut world, "node 0 begins a turn", |world| {
        let slot = world.clock_slot();
        slot.get() >= 8 && view(world, rpc_node).leaders.leader(slot) == Some(identity(world, leader))
    });

    let (recipient, lamports) = (Pubkey::new_from_array([7; 32]), 1_000_000_000);
    let blockhash = view(&world, rpc_node).confirmed.last_blockhash();
    let transfer = payments::transfer(&World::faucet(world.config.seed), &recipient, lamports, blockhash);
    world.start_journal();
    world.submit(rpc_node, vec![encode_transaction(&transfer).into()]);
    run_until(&mut world, "every node confirms the transfer", |world| {
        NODES
            .iter()
            .all(|node| view(world, *node).confirmed.balance(&recipient) == lamports)
    });

    let marks = world.take_marks();
    let steps = |node| {
        Vec::from_iter(
            marks
                .of(node, &transfer.signatures[0])
                .into_iter()
                .map(|mark| mark.step),
        )
    };
    assert!(steps(rpc_node).contains(&Step::Forwarded(identity(&world, leader))));
    assert!(steps(leader).contains(&Step::Received(Source::Forwarded(identity(&world, rpc_node)))));
    assert!(steps(leader).iter().any(|step| matches!(step, Step::Executed(_))));
}

/// A transfer that its payer did not sign moves no money, whether or not the nodes have cached the payer's key.
#[test]
fn gulf_stream_drops_a_transaction_with_a_forged_signature() {
    let mut world = cluster(4);
    run_until(&mut world, "node 0 roots a block", |world| {
        view(world, 0).root > Slot::ZERO
    });
    world.start_journal();

    let (faucet, lamports) = (World::faucet(world.config.seed), 1_000_000_000);
    let thief = Keypair::new_from_array([8; 32]);

    // The faucet's key is new to the nodes in the first round, and cached in the second.
    for round in 1..=2 {
        let recipient = Pubkey::new_from_array([round; 32]);
        let blockhash = view(&world, 0).confirmed.last_blockhash();
        let honest = payments::transfer(&faucet, &recipient, lamports, blockhash);
        let mut forged = payments::transfer(&faucet, &thief.pubkey(), lamports, blockhash);
        forged.signatures[0] = thief.sign_message(&forged.message.serialize());

        world.submit(0, vec![encode_transaction(&forged).into()]);
        run_for_seconds(&mut world, 2);
        world.submit(0, vec![encode_transaction(&honest).into()]);
        run_until(&mut world, "the honest transfer lands", |world| {
            view(world, 0).confirmed.balance(&recipient) > 0
        });

        assert_eq!(view(&world, 0).confirmed.balance(&thief.pubkey()), 0, "round {round}");
        let marks = world.take_marks();
        let mut steps = marks.of(0, &forged.signatures[0]).into_iter().map(|mark| mark.step);
        assert!(
            steps.any(|step| step == Step::Dropped(DropReason::BadSignature)),
            "round {round}"
        );
    }
}

/// The same mechanisms work together over real sockets, while every link drops a tenth of Turbine's packets.
#[test]
fn three_processes_recover_lost_shreds_over_quic_and_finalize_the_same_block() {
    const DROPPED: &str = r#"sundog_faults_total{what="lost"}"#;
    const RECOVERED: &str = r#"sundog_turbine_taken_total{way="recovery"}"#;
    const OVER_QUIC: &str = r#"sundog_transport_bytes_total{protocol="turbine",transport="quic",direction="in"}"#;
    const OVER_UDP: &str = r#"sundog_transport_bytes_total{protocol="turbine",transport="udp",direction="in"}"#;

    let directory = tempfile::tempdir().expect("a temporary directory");
    let mut localnet = Localnet::start(directory.path(), &["--fast", "--faults"]);
    localnet.wait_until_ready();
    localnet.ask(&["link", "all", "all", "--protocol", "turbine", "--loss", "10"]);

    for node in NODES {
        until("the node's link drops packets", || localnet.metric(node, DROPPED) > 0);

        // Turbine falls back to UDP until a connection is open, so we wait for an interval without any.
        let counters = || [RECOVERED, OVER_QUIC, OVER_UDP].map(|name| localnet.metric(node, name));
        let mut latest = counters();
        until("the node recovers shreds from what QUIC alone delivers", || {
            let [recovered, quic, udp] = std::mem::replace(&mut latest, counters());
            latest[0] > recovered && latest[1] > quic && latest[2] == udp
        });
    }

    // A block after this slot has crossed only lossy links.
    let lossy_from = localnet.slot(0, "processed");
    until("node 0 finalizes such a block", || {
        localnet.slot(0, "finalized") > lossy_from
    });
    let slot = localnet.slot(0, "finalized");
    until("the others finalize it too", || {
        NODES.iter().all(|node| localnet.slot(*node, "finalized") >= slot)
    });

    let blocks = NODES.map(|node| {
        localnet
            .call(node, "getBlock", &json!([slot]))
            .expect("a finalized block")
    });
    assert!(blocks[0]["blockhash"].is_string());
    assert_eq!([&blocks[1], &blocks[2]], [&blocks[0]; 2]);
    localnet.down();
}

/// Records 40 transfers in a Proof of History chain, with a tick after each.
fn record_transfers(start: Hash) -> Vec<Entry> {
    let (payer, recipient) = (Keypair::new_from_array([1; 32]), Pubkey::new_from_array([2; 32]));
    let mut chain = Chain::new(start, Some(8));
    let mut entries = Vec::new();
    for lamports in 0..40 {
        let transactions = vec![payments::transfer(&payer, &recipient, lamports, start)];
        let record = chain
            .record(&sundog_poh::mixin(&transactions))
            .expect("there is room before the tick");
        entries.push(Entry {
            num_hashes: record.num_hashes,
            hash: record.hash,
            transactions,
        });

        chain.advance(chain.remaining());
        let tick = chain.tick().expect("the tick is due");
        entries.push(Entry {
            num_hashes: tick.num_hashes,
            hash: tick.hash,
            transactions: Vec::new(),
        });
    }
    entries
}

/// Shreds and signs entries as a leader does.
fn shred(entries: &[Entry]) -> FecSet {
    let leader = Identity::new(Keypair::new_from_array([3; 32]));
    let (slot, parent, shred_version, reference_tick) = (Slot::new(9), Slot::new(8), 7, 5);
    let mut shredder = Shredder::new(slot, parent, shred_version, Hash::default()).expect("a valid parent");

    let mut sets = shredder
        .shred(&entry::encode_batch(entries), reference_tick, false, &leader)
        .expect("room");
    assert_eq!(sets.len(), 1, "the entries fit into one FEC set");
    sets.remove(0)
}

fn random_shreds(set: &FecSet, count: usize, seed: u64) -> Vec<Shred<Signed>> {
    let shreds = [set.data.as_slice(), &set.code].concat();
    shreds
        .choose_multiple(&mut ChaCha8Rng::seed_from_u64(seed), count)
        .cloned()
        .collect()
}

fn cluster(seed: u64) -> World {
    World::new(WorldConfig {
        seed,
        ..WorldConfig::default()
    })
}

/// Fails unless the condition holds within a minute of virtual time.
#[track_caller]
fn run_until(world: &mut World, what: &str, condition: impl FnMut(&World) -> bool) {
    assert!(
        world.run_until(Duration::from_secs(60), condition),
        "expected that {what}: {:#?}",
        world.outcome()
    );
}

fn run_for_seconds(world: &mut World, seconds: u64) {
    world.run_until(Duration::from_secs(seconds), |_| false);
}

/// The state that a node shows to its RPC clients.
fn view(world: &World, node: usize) -> &sundog_node::View {
    world.hosts[node]
        .observed
        .view
        .as_ref()
        .expect("a node publishes a view when it starts")
}

fn identity(world: &World, node: usize) -> Pubkey {
    world.hosts[node].identity.pubkey()
}

/// Checks the signature of a block's first shred in node 0's ledger.
fn is_signed_by(world: &World, slot: Slot, leader: &Pubkey) -> bool {
    let ledger = world.hosts[0].node.as_ref().expect("node 0 is running").ledger();
    let bytes = ledger
        .data_shred(slot, ShredIndex::new(0))
        .expect("a readable ledger")
        .expect("a block in each slot");
    Shred::raw(bytes)
        .parse()
        .expect("a valid shred")
        .verify(leader, sundog_types::sign::verify)
        .is_ok()
}
