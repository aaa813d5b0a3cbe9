//! Traces of simulated validators, checked against the ledger and the Turbine tree.

use crate::explorer::{
    mechanisms::{self, turbine},
    trace,
};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::{sync::Arc, time::Duration};
use sundog_faults::{Fault, Flaw};
use sundog_ledger::{Ledger, MemoryStore};
use sundog_node::{Effect, Event, Observer, View};
use sundog_reports::{
    queries::{Answer, NodeId, subject::Subject},
    telemetry::{
        Member, NoteKind,
        trace::{Journey, Status},
    },
};
use sundog_sim::{Setup, World, WorldConfig};
use sundog_turbine::{ClusterNodes, TreeRng};
use sundog_types::{
    Hash, Pubkey, RpcSlot, ShredIndex, Signature, Slot,
    alpenglow::Scheme,
    payments,
    shred::{Kind, ShredId},
    transaction::encode_transaction,
};

const SEED: u64 = 0;
const FANOUT: usize = 2;

struct Cluster(World);

impl Cluster {
    fn start(stakes: &[u64], setup: Setup) -> Self {
        let config = WorldConfig {
            seed: SEED,
            stakes: stakes.to_vec(),
            fanout: Some(FANOUT),
            ..WorldConfig::default()
        };
        let mut cluster = Self(World::new(WorldConfig { setup, ..config }));
        cluster.0.start_journal();
        cluster.run(3_000);
        cluster
    }

    fn run(&mut self, ms: u64) {
        self.0.run_until(Duration::from_millis(ms), |_| false);
    }

    fn view(&self, host: usize) -> &View {
        self.0.hosts[host].observed.view.as_ref().unwrap()
    }

    fn ledger(&self, host: usize) -> Ledger {
        Ledger::new(Arc::<MemoryStore>::clone(&self.0.hosts[host].store))
    }

    fn identities(&self) -> Vec<Pubkey> {
        self.0.hosts.iter().map(|host| host.identity.pubkey()).collect()
    }

    fn name(&self, identity: Pubkey) -> String {
        format!(
            "node-{}",
            self.identities().iter().position(|known| *known == identity).unwrap()
        )
    }

    /// Sends a transfer, and lets a slot pass.
    fn send(&mut self, host: usize, payer: &Keypair, sol: u64) -> Signature {
        let blockhash = self.view(host).confirmed.last_blockhash();
        let transfer = payments::transfer(payer, &[9; 32].into(), sol * 1_000_000_000, blockhash);
        self.0.submit(host, vec![encode_transaction(&transfer).into()]);
        self.run(400);
        transfer.signatures[0]
    }

    /// The best-informed node's answer to `sundog poh`.
    fn poh(&self, slot: Slot) -> Value {
        let mut answers = Vec::new();
        for (host, identity) in self.identities().iter().enumerate() {
            let facts = mechanisms::describe(&Subject::Poh(slot), &self.ledger(host), self.view(host)).unwrap();
            answers.extend(facts.map(|facts| Answer {
                node: NodeId::of(identity),
                facts,
            }));
        }
        sundog_reports::queries::query::rank_poh(&mut answers);
        answers.remove(0).facts
    }

    fn journeys<const N: usize>(&mut self, signatures: [Signature; N]) -> [Journey; N] {
        let marks = self.0.take_marks();
        let members = Vec::from_iter(
            self.identities()
                .iter()
                .zip(0..)
                .map(|(key, host)| Member::new(key, 0).numbered(host)),
        );
        signatures.map(|signature| {
            let answer = |host: usize| {
                let trace = trace::read(
                    &signature,
                    &marks.of(host, &signature),
                    &self.ledger(host),
                    self.view(host),
                );
                Answer {
                    node: members[host].id,
                    facts: json!(trace.unwrap()),
                }
            };
            Journey::new(&Vec::from_iter((0..members.len()).map(answer)), &members)
        })
    }
}

fn text(journey: &Journey) -> String {
    Vec::from_iter(
        journey
            .steps
            .iter()
            .map(|step| format!("{}; {}", step.text, step.detail)),
    )
    .join("\n")
}

#[track_caller]
fn assert_says(journey: &Journey, parts: &[&str]) {
    assert!(
        parts.iter().all(|part| text(journey).contains(part)),
        "{parts:?} in:\n{}",
        text(journey)
    );
}

/// Hashes from the parent's blockhash to the transaction's entry, with plain SHA-256.
fn check_poh(ledger: &Ledger, slot: Slot, signature: Signature, traced: &Value) {
    let parent = ledger.slot_meta(slot).unwrap().unwrap().parent;
    let mut hash = ledger.entries(parent).unwrap().last().unwrap().hash;
    let (mut count, mut ticks) = (0, 0);
    for (index, entry) in ledger.entries(slot).unwrap().iter().enumerate() {
        let previous = hash;
        for number in 1..=entry.num_hashes {
            let mut hasher = Sha256::new_with_prefix(hash);
            if number == entry.num_hashes && !entry.is_tick() {
                hasher.update(sundog_poh::mixin(&entry.transactions));
            }
            hash = Hash::new_from_array(hasher.finalize().into());
            count += 1;
        }
        ticks += u64::from(entry.is_tick());

        if entry
            .transactions
            .iter()
            .any(|transaction| transaction.signatures[0] == signature)
        {
            let found = ["index", "tick", "hash_count", "hash"].map(|key| &traced["entry"][key]);
            assert_eq!(json!(found), json!([index, ticks, count, hash.to_string()]));
            return assert_eq!(traced["previous_hash"], previous.to_string());
        }
    }
    panic!("slot {slot} lacks the transaction");
}

/// Returns the layers of the nodes that got the shred through the tree.
fn check_turbine(cluster: &Cluster, slot: Slot, signature: Signature, journey: &Journey) -> Vec<u64> {
    let leader = cluster.view(0).leaders.leader(slot).unwrap();
    let tree = ClusterNodes::new(&cluster.view(0).processed.current_epoch_stakes().by_node(), [], false);
    let rng = TreeRng::of(
        cluster
            .view(0)
            .processed
            .shred_gates(cluster.view(0).leaders.epoch(slot)),
    );
    let mut layers = Vec::new();
    for (host, node) in cluster.identities().into_iter().enumerate() {
        let block = &json!(journey)["nodes"][host]["blocks"][0];
        let index = ShredIndex::new(block["shred"].as_u64().unwrap() as u32);
        let shred = cluster.ledger(host).data_shred(slot, index).unwrap().unwrap();
        assert!(shred.windows(4).any(|bytes| bytes == &signature.as_ref()[..4]));
        if block["turbine"]["how"] != "turbine" {
            continue;
        }

        let mut order = tree.draw(
            &leader,
            &ShredId {
                slot,
                index,
                kind: Kind::Data,
            },
            rng,
        );
        let ancestors = std::iter::successors(Some(node), |node| tree.parent(&mut order, node, FANOUT));
        let mut path = Vec::from_iter(ancestors.chain([leader]).map(|node| cluster.name(node)));
        path.reverse();
        // The next leader's own copy usually beats the tree, and then it reaches that node's children sooner too.
        let next_leader = cluster.view(0).leaders.leader(slot.saturating_add(4)).unwrap();
        let mut shortcut = path.clone();
        if let Some(position) = path.iter().position(|name| *name == cluster.name(next_leader)) {
            shortcut.drain(1..position.max(1));
        }
        if node == next_leader && block["turbine"]["layer"] == 0 {
            path = shortcut.clone();
        }
        assert_eq!(block["turbine"]["layer"], path.len() - 2);
        layers.push(path.len() as u64 - 2);

        // A path starts further down if a node on it recovered the shred and retransmitted that.
        let prefix = format!("node-{host} received it: ");
        let traced = journey
            .steps
            .iter()
            .find_map(|step| step.text.strip_prefix(&prefix))
            .unwrap();
        let is_on_path = path.join(" → ").ends_with(traced) || shortcut.join(" → ") == traced;
        assert!(traced.contains('→') && is_on_path, "{traced} is not on {path:?}");
        if !traced.starts_with(&path[0]) {
            assert_says(journey, &[&format!("{} recovered it", &traced[..6])]);
        }
    }
    layers
}

#[test]
fn a_traces_poh_hash_follows_from_the_ledger_and_its_turbine_path_from_the_tree() {
    // The smallest validator is nearly always in the last layer, so it cannot recover a shred from earlier layers.
    let mut cluster = Cluster::start(&[25_000, 25_000, 25_000, 25_000, 10], Setup::default());
    // The pauses put the transfers into different shreds, each with its own tree, so that every layer occurs.
    let signatures = [1, 2, 3, 4, 5, 6, 7, 8].map(|sol| {
        let signature = cluster.send(4, &World::faucet(SEED), sol);
        cluster.run(100);
        signature
    });
    cluster.run(1_500);

    let mut layers = Vec::new();
    for (journey, signature) in cluster.journeys(signatures).iter().zip(signatures) {
        let slot = Slot::new(journey.slot.unwrap());
        check_poh(
            &cluster.ledger(1),
            slot,
            signature,
            &json!(journey)["nodes"][0]["blocks"][0]["poh"],
        );
        layers.extend(check_turbine(&cluster, slot, signature, journey));
        assert_says(
            journey,
            &[
                "node-4 received it over RPC",
                "node-3 (25%) voted",
                "by gossip",
                "votes from 75% of",
            ],
        );
    }
    assert!([0, 1, 2].iter().all(|layer| layers.contains(layer)), "{layers:?}");
}

#[test]
fn a_trace_shows_each_side_of_a_partition_and_where_a_transaction_was_dropped() {
    let mut cluster = Cluster::start(&[1_000, 600, 400], Setup::default());
    cluster.0.part(&[&[0, 1], &[2]]);
    let (faucet, unfunded) = (World::faucet(SEED), Keypair::new_from_array([7; 32]));
    let signatures = [
        cluster.send(1, &faucet, 1),
        cluster.send(2, &faucet, 2),
        cluster.send(1, &unfunded, 3),
    ];
    cluster.run(5_000);

    let [majority, minority, dropped] = cluster.journeys(signatures);
    assert_says(
        &majority,
        &["node-2 has not replayed slot", "is confirmed", "votes from 80% of"],
    );
    assert_says(&minority, &["node-2 forwarded it to the leader", "has not arrived"]);
    assert!(minority.status < Status::Confirmed);
    assert!(
        dropped.status == Status::Dropped && dropped.summary.contains("has no lamports"),
        "{}",
        dropped.summary
    );
}

#[test]
fn a_trace_reaches_the_root_on_an_instant_chain_and_under_alpenglow() {
    let instant = Setup {
        instant: true,
        ..Setup::default()
    };
    for (setup, words) in [
        (instant, "(50%) voted for slot"),
        (Setup::alpenglow(Scheme::StandIn), "(50%) voted to notarize"),
    ] {
        let mut cluster = Cluster::start(&[1_000, 600, 400], setup);
        let signature = cluster.send(2, &World::faucet(SEED), 1);
        cluster.run(3_000);

        let [journey] = cluster.journeys([signature]);
        assert_says(&journey, &[words, "directly", "is rooted", "is finalized"]);
        assert_eq!(journey.status, Status::Finalized);
    }
}

#[test]
fn every_flaw_makes_a_block_invalid_and_a_flawed_entry_is_named() {
    for (how, why, transactions) in [
        (Flaw::Hash, "entry 0 does not follow", Some(0)),
        (Flaw::Ticks, "", None),
        (Flaw::Transaction, "a transaction is not valid", Some(1)),
    ] {
        let mut cluster = Cluster::start(&[1_000, 600, 400], Setup::default());
        cluster.0.act(&Fault::Spoil { how }.of(1)).unwrap();
        let spoiled = |world: &World| world.hosts[1].byzantine_slots().first().copied();
        assert!(
            cluster
                .0
                .run_until(Duration::from_secs(60), |world| spoiled(world).is_some())
        );
        cluster.run(1_500);

        let block = cluster.poh(spoiled(&cluster.0).unwrap());
        assert!(block["invalid"]["why"].as_str().unwrap().contains(why), "{block}");
        assert_eq!(block["rejected_by"].as_array().unwrap().len(), 2);
        if let Some(transactions) = transactions {
            let culprit = block["invalid"]["entry"].as_u64().unwrap() as usize;
            assert_eq!(block["entries"][culprit]["transactions"], transactions);
        }
        assert_eq!(
            cluster.poh(Slot::new(block["parent"].as_u64().unwrap()))["invalid"],
            Value::Null
        );
    }
}

#[test]
fn an_instant_chain_without_loss_has_padding_but_no_tree() {
    let setup = Setup {
        instant: true,
        ..Setup::default()
    };
    let mut cluster = Cluster(World::new(WorldConfig {
        setup,
        ..WorldConfig::default()
    }));
    cluster.run(3_000);

    let slot = cluster.view(0).confirmed.parent_slot();
    let follower = usize::from(cluster.view(0).leaders.leader(slot) == Some(cluster.identities()[0]));
    let block = turbine::report(
        &cluster.ledger(follower),
        cluster.view(follower),
        RpcSlot::new(slot.get()),
    );
    let block = json!(block.unwrap().unwrap());
    let count = |how: &str| block["counts"][how].as_u64().unwrap_or(0);
    assert!(
        block["direct"] == true && count("padding") > 20 && count("recovered") < count("turbine"),
        "{block}"
    );
}

#[test]
fn a_node_that_has_not_replayed_a_slot_waits_before_it_gives_its_number() {
    let mut world = World::new(WorldConfig {
        setup: Setup {
            cheatcodes: true,
            ..Setup::default()
        },
        ..WorldConfig::default()
    });
    let publish = |world: &World| Effect::Publish(world.hosts[0].observed.view.clone().unwrap());
    let duplicate = Effect::Event(Event::Duplicate {
        slot: Slot::new(3),
        why: String::new(),
    });
    let mut observer = Observer::new(&Pubkey::default());
    let mut events = |effect: &Effect| {
        let notes = observer.see(0, effect);
        notes.filter(|note| matches!(note.what, NoteKind::Event(_))).count()
    };

    events(&publish(&world));
    let early = Vec::from_iter((0..300).map(|_| events(&duplicate)));
    assert_eq!((early[0], early[299]), (0, 1), "only so many wait");

    world.run_until(Duration::from_secs(3), |_| false);
    assert_eq!(events(&publish(&world)) + early.iter().sum::<usize>(), 300);
}
