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

/// Drives consensus as the node does: feeds its steps back, and collects its other effects.
struct Harness {
    fixture: Fixture,
    consensus: Consensus,
    queue: VecDeque<ports::Step>,
    effects: Vec<Routed<Effect>>,
    counters: Counters,
}

impl Harness {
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
        let mut harness = Self {
            fixture,
            consensus,
            queue: VecDeque::new(),
            effects: Vec::new(),
            counters: Counters::default(),
        };
        for input in [Input::Epoch(&root, Epoch::ZERO), Input::Start, Input::StartClock] {
            harness.step(input);
        }
        harness.run_phases();
        harness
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

    fn run_phases(&mut self) {
        for phase in Phase::ALL {
            self.step(Input::Phase(phase));
            while let Some(step) = self.queue.pop_front() {
                self.step(Input::Step(step));
            }
        }
    }

    fn handle(&mut self, input: Input<'_>) {
        self.step(input);
        self.run_phases();
    }

    fn freeze(&mut self, slot: u64, parent: u64) -> Hash {
        let frozen = empty_block(&self.fixture.forks, slot, parent);
        assert!(self.fixture.forks.insert(frozen.clone()));
        self.handle(Input::Frozen(&frozen));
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
        let transaction = tower_sync_transaction(&vote, Hash::default(), &key, &key);
        self.handle(Input::VerifiedVote(&transaction));
    }

    /// Takes the effects so far, and picks from those that go to the other parts.
    fn take<T>(&mut self, pick: impl Fn(Effect) -> Option<T>) -> Vec<T> {
        let mut picked = Vec::new();
        for routed in self.effects.drain(..) {
            if let Routed::Part(effect) = routed {
                picked.extend(pick(effect));
            }
        }
        picked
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
        assert_eq!(Harness::new(fixture).take_begun(), [(1, 0)]);
    }
}

#[test]
fn tower_saves_a_vote_first_and_signs_it_only_on_the_cast_input() {
    let mut harness = Harness::new(Fixture::new(&[1_000_000, 1]));
    harness.freeze(1, 0);
    let saves = harness.take(|effect| match effect {
        Effect::Save { id, .. } => Some(id),
        Effect::Vote(_) => panic!("the tower is not durable yet"),
        _ => None,
    });
    harness.handle(Input::Saved(saves[0]));
    let vote = harness.take_votes().pop().expect("the tower is durable");
    assert!(matches!(&vote, OurVote::Tower(vote) if vote.slot == Slot::new(1)));
    assert_eq!(harness.counters.votes, 0);
    harness.handle(Input::Cast(vote));
    assert!(
        harness
            .effects
            .iter()
            .any(|item| matches!(item, Routed::Gossip(sundog_gossip::Input::PublishVote { .. })))
    );
    assert_eq!(harness.counters.votes, 1);
}

#[test]
fn tower_confirms_the_version_that_a_supermajority_votes_for_and_dumps_any_other() {
    let mut harness = Harness::new(Fixture::new(&[1_000_000, 1]));
    let hashes = [(1, 0), (2, 1), (3, 2)].map(|(slot, parent)| harness.freeze(slot, parent));
    harness.vote(&[(1, 1)], hashes[0]);
    assert_eq!(
        harness.take(|effect| if let Effect::Confirmed(slot) = effect {
            Some(slot.get())
        } else {
            None
        }),
        [1]
    );
    harness.vote(&[(1, 2), (2, 1)], Hash::new_from_array([9; 32]));
    let dumped = harness.take(|effect| {
        if let Effect::Replay(Replay::Dump(slot)) = effect {
            Some(slot.get())
        } else {
            None
        }
    });
    assert_eq!(dumped, [3, 2]);
}

#[test]
fn a_vote_beyond_the_leader_schedule_requests_repair_of_the_last_scheduled_slots() {
    let mut harness = Harness::new(Fixture::with_genesis(&[1_000, 1], |genesis| {
        genesis.slots_per_epoch = 32
    }));
    assert_eq!(harness.fixture.schedules.leaders.known_end(), Slot::new(64));
    let mut wanted_after = |slots: &[(u64, u32)]| {
        harness.vote(slots, Hash::default());
        let wanted = harness.effects.drain(..).find_map(|effect| match effect {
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
    let mut harness = Harness::new(Fixture::alpenglow(&[1_000_000, 1]));
    assert!(harness.take_votes().is_empty());
    harness.fixture.now = harness.fixture.now.after(Duration::from_secs(5));
    harness.handle(Input::Timeout);
    let vote = harness
        .take_votes()
        .into_iter()
        .next()
        .expect("the window has timed out");
    assert!(matches!(vote, OurVote::Alpenglow(Vote::Skip(slot)) if slot == Slot::new(1)));
    harness.handle(Input::Cast(vote));
    assert!(matches!(
        harness.effects[..],
        [Routed::External(crate::Effect::Run(Job::SignVote { .. }))]
    ));
}

#[test]
fn alpenglow_counts_a_dropped_message_by_its_reason() {
    let mut harness = Harness::new(Fixture::alpenglow(&[1_000_000, 1]));
    harness.handle(Input::Message(harness.fixture.keys[0].0.pubkey(), b"not a vote"));
    let dropped: Vec<_> = harness.counters.ballots_dropped.into_iter().collect();
    assert_eq!(dropped, [("malformed", 1)]);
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
    let harness = Harness::new(fixture);
    let obstacles = harness
        .consensus
        .obstacles(&harness.fixture.chain(), &sundog_cheats::Timeline::default());
    obstacles
        .iter()
        .filter(|item| item.cause == Cause::VoteAccount)
        .map(|item| item.hold().text)
        .collect()
}

#[test]
fn a_staked_validator_that_can_never_lead_is_told_why() {
    let tower = GenesisRules::new(Rules::default());
    for (rules, has_tickets) in [(tower.clone(), false), (tower.with_alpenglow(), true)] {
        assert_eq!(account_problem(&rules, |_, _, _| ()), "");

        let text = account_problem(&rules, |genesis, _, vote| {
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
        assert!(text.contains("has no BLS key"), "{text}");

        let text = account_problem(&rules, |genesis, _, vote| {
            genesis.accounts.get_mut(&vote.pubkey()).expect("it exists").lamports = 100_000_000;
        });
        assert_eq!(text.contains("lamports that admission takes"), has_tickets, "{text}");

        let text = account_problem(&rules, |genesis, identity, _| {
            genesis.accounts.remove(&identity.pubkey());
        });
        assert_eq!(text.contains("cannot pay the fee"), !has_tickets, "{text}");
    }
}

#[test]
fn a_staked_validator_with_the_wrong_vote_account_is_told_the_right_one() {
    for mut fixture in [Fixture::new(&[1_000, 100]), Fixture::alpenglow(&[1_000, 100])] {
        let right = std::mem::take(&mut fixture.config.voter.as_mut().expect("it votes").account);
        let text = account_problem_of(fixture);
        assert!(text.ends_with(&format!("--vote-account {right}")), "{text}");
    }
}
