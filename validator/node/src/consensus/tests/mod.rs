//! Both protocols, without a node.

mod alpenglow;

use super::{
    chain_view::Origin,
    ports::{Effect, OurVote, Phase},
    *,
};
use crate::{
    Counters, Job,
    fixture::{Fixture, boot, empty_block},
    outbox::{Outbox, Routed},
    producer::ports::Input as Produce,
    replay::Input as Replay,
};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use std::collections::VecDeque;
use sundog_runtime::{
    GenesisConfig, Rules,
    genesis::{GenesisRules, bls_key},
};
use sundog_types::{
    Epoch, Hash,
    alpenglow::Vote,
    vote::{VoteOnWire, tower_sync_transaction},
};

/// Gives consensus its own steps back, and keeps its other effects.
struct Bench {
    fixture: Fixture,
    consensus: Consensus,
    queue: VecDeque<ports::Step>,
    effects: Vec<Routed<Effect>>,
    counters: Counters,
}

impl Bench {
    fn new(fixture: Fixture) -> Self {
        let root = std::sync::Arc::clone(fixture.forks.root_bank());
        let origin = Origin {
            config: &fixture.config,
            root: &root,
            restarts: &Default::default(),
            saved: None,
            are_votes_void: false,
            may_vote_without: false,
            is_replaying_ledger: false,
        };
        let (consensus, _) = fixture
            .boot
            .consensus(&origin, &fixture.ledger)
            .expect("there is nothing to restore");
        let (queue, effects, counters) = Default::default();
        let mut bench = Self {
            fixture,
            consensus,
            queue,
            effects,
            counters,
        };
        for input in [Input::Epoch(&root, Epoch::ZERO), Input::Start, Input::StartClock] {
            bench.step(input);
        }
        bench.finish();
        bench
    }

    fn step(&mut self, input: Input<'_>) {
        let out = Outbox::of(|out| self.consensus.handle(input, &self.fixture.chain(), out));
        self.counters = self.counters.clone().with(&out.counted.unwrap_or_default());
        for effect in out.effects {
            match effect {
                Routed::Part(Effect::Then(step)) => self.step(Input::Step(step)),
                Routed::Part(Effect::Queue(step)) => self.queue.push_back(step),
                other => self.effects.push(other),
            }
        }
    }

    fn finish(&mut self) {
        for phase in Phase::ALL {
            self.step(Input::Phase(phase));
            while let Some(step) = self.queue.pop_front() {
                self.step(Input::Step(step));
            }
        }
    }

    fn give(&mut self, input: Input<'_>) {
        self.step(input);
        self.finish();
    }

    fn freeze(&mut self, slot: u64, parent: u64) -> Hash {
        let frozen = empty_block(&self.fixture.forks, slot, parent);
        assert!(self.fixture.forks.insert(frozen.clone()));
        self.give(Input::Frozen(&frozen));
        frozen.bank.hash()
    }

    /// The first validator sends a tower.
    fn vote(&mut self, slots: &[(u64, u32)], hash: Hash) {
        let key = self.fixture.keys[0].1.insecure_clone();
        let slots = slots.to_vec();
        let vote = VoteOnWire {
            vote_account: key.pubkey(),
            slots,
            root: None,
            hash,
            block_id: hash,
            timestamp: None,
            switch: false,
        };
        self.give(Input::VerifiedVote(&tower_sync_transaction(
            &vote,
            Hash::default(),
            &key,
            &key,
        )));
    }

    /// Takes the effects so far, and picks from those that go to the other parts.
    fn take<T>(&mut self, pick: impl Fn(Effect) -> Option<T>) -> Vec<T> {
        let picked = self.effects.drain(..).map(|each| {
            if let Routed::Part(effect) = each {
                pick(effect)
            } else {
                None
            }
        });
        picked.flatten().collect()
    }

    fn take_votes(&mut self) -> Vec<OurVote> {
        self.take(|effect| {
            if let Effect::Vote(vote) = effect {
                Some(vote)
            } else {
                None
            }
        })
    }

    fn take_begun(&mut self) -> Vec<(u64, u64)> {
        self.take(|effect| match effect {
            Effect::Produce(Produce::Begin { slot, parent, .. }) => Some((slot.get(), parent.get())),
            _ => None,
        })
    }
}

#[test]
fn both_protocols_begin_the_first_block_of_a_sole_validator() {
    for fixture in [Fixture::new(&[1_000]), Fixture::alpenglow(&[1_000])] {
        assert_eq!(Bench::new(fixture).take_begun(), [(1, 0)]);
    }
}

#[test]
fn tower_saves_a_vote_before_it_casts_it_and_signs_only_what_the_node_hands_back() {
    let mut bench = Bench::new(Fixture::new(&[1_000_000, 1]));
    bench.freeze(1, 0);
    let saves = bench.take(|effect| match effect {
        Effect::Save { id, .. } => Some(id),
        Effect::Vote(_) => panic!("the tower is not durable yet"),
        _ => None,
    });
    bench.give(Input::Saved(saves[0]));
    let vote = bench.take_votes().pop().expect("the tower is durable");
    assert!(matches!(&vote, OurVote::Tower(vote) if vote.slot == Slot::new(1)));
    assert_eq!(bench.counters.votes, 0);
    bench.give(Input::Cast(vote));
    assert!(
        bench
            .effects
            .iter()
            .any(|each| matches!(each, Routed::Gossip(sundog_gossip::Input::PublishVote { .. })))
    );
    assert_eq!(bench.counters.votes, 1);
}

#[test]
fn tower_confirms_the_version_that_a_supermajority_votes_for_and_dumps_any_other() {
    let mut bench = Bench::new(Fixture::new(&[1_000_000, 1]));
    let hashes = [(1, 0), (2, 1), (3, 2)].map(|(slot, parent)| bench.freeze(slot, parent));
    bench.vote(&[(1, 1)], hashes[0]);
    assert_eq!(
        bench.take(|effect| if let Effect::Confirmed(slot) = effect {
            Some(slot.get())
        } else {
            None
        }),
        [1]
    );
    bench.vote(&[(1, 2), (2, 1)], Hash::new_from_array([9; 32]));
    let dumped = bench.take(|effect| {
        if let Effect::Replay(Replay::Dump(slot)) = effect {
            Some(slot.get())
        } else {
            None
        }
    });
    assert_eq!(dumped, [3, 2]);
}

#[test]
fn a_vote_beyond_the_leader_schedule_leads_to_the_scheduled_slots_on_the_way_there() {
    let mut bench = Bench::new(Fixture::with_genesis(&[1_000, 1], |genesis| {
        genesis.slots_per_epoch = 32
    }));
    assert_eq!(bench.fixture.schedules.leaders.known_end(), Slot::new(64));
    let mut wanted_after = |slots: &[(u64, u32)]| {
        bench.vote(slots, Hash::default());
        let wanted = bench.effects.drain(..).find_map(|effect| match effect {
            Routed::Turbine(sundog_turbine::Input::Wanted(slots)) => Some(slots),
            _ => None,
        });
        wanted
            .expect("the node lacks the block")
            .into_iter()
            .map(Slot::get)
            .collect::<Vec<_>>()
    };
    assert_eq!(wanted_after(&[(40, 3), (41, 2), (42, 1)]), [42]);
    assert_eq!(
        wanted_after(&[(40, 8), (41, 7), (70, 6), (90, 1)]),
        [41, 43, 47, 51, 55, 59, 63, 90]
    );
    assert_eq!(
        wanted_after(&[(70, 6), (91, 1)]),
        [91],
        "bulk sync serves a node that is this far behind"
    );
}

#[test]
fn alpenglow_votes_to_skip_a_window_without_blocks() {
    let mut bench = Bench::new(Fixture::alpenglow(&[1_000_000, 1]));
    assert!(bench.take_votes().is_empty());
    bench.fixture.now = bench.fixture.now.after(Duration::from_secs(5));
    bench.give(Input::Timeout);
    let vote = bench.take_votes().into_iter().next().expect("the window has timed out");
    assert!(matches!(vote, OurVote::Alpenglow(Vote::Skip(slot)) if slot == Slot::new(1)));
    bench.give(Input::Cast(vote));
    assert!(matches!(
        bench.effects[..],
        [Routed::External(crate::Effect::Run(Job::SignVote { .. }))]
    ));
}

#[test]
fn alpenglow_counts_a_dropped_message_by_its_reason() {
    let mut bench = Bench::new(Fixture::alpenglow(&[1_000_000, 1]));
    bench.give(Input::Message(bench.fixture.keys[0].0.pubkey(), b"not a vote"));
    assert_eq!(Vec::from_iter(bench.counters.ballots_dropped), [("malformed", 1)]);
}

/// What a validator says about its accounts after a change to the genesis, which also gets its identity and vote keypairs.
fn account_problem(rules: &GenesisRules, change: impl FnOnce(&mut GenesisConfig, &Keypair, &Keypair)) -> String {
    let (mut boot, keys) = boot(rules.clone(), &[1_000, 100], |_| ());
    change(
        std::sync::Arc::get_mut(&mut boot.genesis).expect("it is new"),
        &keys[1].0,
        &keys[1].1,
    );
    account_problem_of(Fixture::of((boot, keys)))
}

fn account_problem_of(fixture: Fixture) -> String {
    let bench = Bench::new(fixture);
    let obstacles = bench
        .consensus
        .obstacles(&bench.fixture.chain(), &sundog_cheats::Timeline::default());
    obstacles
        .iter()
        .filter(|each| each.cause == Cause::VoteAccount)
        .map(|each| each.hold().text)
        .collect()
}

#[test]
fn a_staked_validator_that_can_never_lead_is_told_why() {
    let tower = GenesisRules::new(Rules::default());
    for (rules, has_tickets) in [(tower.clone(), false), (tower.with_alpenglow(), true)] {
        assert_eq!(account_problem(&rules, |_, _, _| ()), "");

        let said = account_problem(&rules, |genesis, _, vote| {
            let data = &mut genesis.accounts.get_mut(&vote.pubkey()).expect("it exists").data;
            let key = bls_key(vote);
            let at = data
                .windows(key.len())
                .position(|bytes| bytes == key)
                .expect("it has the key");
            // The key becomes `None`, and its bytes become padding.
            data[at - 1..at + key.len()].fill(0);
            data[at..].rotate_left(key.len());
        });
        assert!(said.contains("has no BLS key"), "{said}");

        let said = account_problem(&rules, |genesis, _, vote| {
            genesis.accounts.get_mut(&vote.pubkey()).expect("it exists").lamports = 100_000_000;
        });
        assert_eq!(said.contains("lamports that admission takes"), has_tickets, "{said}");

        let said = account_problem(&rules, |genesis, identity, _| {
            drop(genesis.accounts.remove(&identity.pubkey()))
        });
        assert_eq!(said.contains("cannot pay the fee"), !has_tickets, "{said}");
    }
}

#[test]
fn a_staked_validator_with_the_wrong_vote_account_is_told_the_right_one() {
    for mut fixture in [Fixture::new(&[1_000, 100]), Fixture::alpenglow(&[1_000, 100])] {
        let right = std::mem::take(&mut fixture.config.voter.as_mut().expect("it votes").account);
        let said = account_problem_of(fixture);
        assert!(said.ends_with(&format!("--vote-account {right}")), "{said}");
    }
}
