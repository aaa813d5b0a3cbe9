//! Both protocols, without a node.

mod alpenglow;
mod late_leader;

use super::{chain_view::ConsensusInit, ports::Effect, *};
use crate::{
    Counters, Job,
    fixture::{Fixture, boot, empty_block},
    outbox::{Outbox, Routed},
    replay::Input as Replay,
};
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use sundog_runtime::{
    GenesisConfig, Rules,
    genesis::{GenesisRules, bls_key},
};
use sundog_types::{
    Epoch, Hash,
    alpenglow::Vote,
    vote::{VoteOnWire, tower_sync_transaction},
};

/// Drives consensus and the slot clock as the node does, and collects the effects.
struct Harness {
    fixture: Fixture,
    consensus: Consensus,
    /// The slot and parent of each block that consensus has asked for.
    begun: Vec<(u64, u64)>,
    effects: Vec<Routed<Effect>>,
    counters: Counters,
}

impl Harness {
    fn new(mut fixture: Fixture) -> Self {
        let root = std::sync::Arc::clone(fixture.forks.root_bank());
        let init = ConsensusInit {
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
            .consensus(&init, &fixture.ledger)
            .expect("there is nothing to restore");
        fixture.clock = consensus.first_clock(root.slot(), fixture.now, fixture.clock.slot_time());
        let mut harness = Self {
            fixture,
            consensus,
            begun: Vec::new(),
            effects: Vec::new(),
            counters: Counters::default(),
        };
        harness.call(|consensus, chain, out| consensus.handle(Input::Epoch(&root, Epoch::ZERO), chain, out));
        harness.handle(Input::Start);
        harness
    }

    fn call<T>(&mut self, call: impl FnOnce(&mut Consensus, &ChainView<'_>, &mut Out) -> T) -> T {
        let mut out = Outbox::new();
        let result = call(&mut self.consensus, &self.fixture.chain(), &mut out);
        self.counters = self.counters.clone().with(&out.counted.unwrap_or_default());
        self.effects.append(&mut out.effects);
        result
    }

    fn end_input(&mut self) {
        self.call(Consensus::end_input);
        while let Some(step) = self.call(Consensus::poll_leader) {
            let Fixture { clock, now, .. } = &mut self.fixture;
            match step {
                LeaderStep::BuildOn(parent) => {
                    *clock = self.consensus.first_clock(parent, *now, clock.slot_time());
                }
                LeaderStep::Enter { slot, limit } => {
                    clock.start_at(
                        crate::slot_clock::lap::ClockAnchor { slot, at: *now },
                        limit,
                        clock.slot_time(),
                    );
                }
                LeaderStep::Begin(block) => self.begun.push((block.slot.get(), block.parent.get())),
                LeaderStep::Prepare { .. } | LeaderStep::CatchUp(_) => {}
            }
        }
    }

    fn handle(&mut self, input: Input<'_>) {
        self.call(|consensus, chain, out| consensus.handle(input, chain, out));
        self.end_input();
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
        self.call(|consensus, chain, out| {
            let Consensus::Tower(tower) = consensus else {
                panic!("Tower BFT runs")
            };
            tower.handle(tower::input::Input::VerifiedVote(&transaction), chain, out);
        });
        self.end_input();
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

    fn has_published_vote(&self) -> bool {
        let is_vote =
            |effect: &Routed<Effect>| matches!(effect, Routed::Gossip(sundog_gossip::Input::PublishVote { .. }));
        self.effects.iter().any(is_vote)
    }
}

#[test]
fn both_protocols_begin_the_first_block_of_a_sole_validator() {
    for fixture in [Fixture::new(&[1_000]), Fixture::alpenglow(&[1_000])] {
        assert_eq!(Harness::new(fixture).begun, [(1, 0)]);
    }
}

#[test]
fn tower_sends_a_vote_only_once_it_is_saved() {
    let mut harness = Harness::new(Fixture::new(&[1_000_000, 1]));
    harness.freeze(1, 0);
    assert!(!harness.has_published_vote(), "the tower is not durable yet");
    assert_eq!(harness.counters.votes, 0);

    let saves = harness.take(|effect| match effect {
        Effect::Save { id, .. } => Some(id),
        _ => None,
    });
    harness.handle(Input::Saved(saves[0]));
    assert!(harness.has_published_vote());
    assert_eq!(harness.counters.votes, 1);
    assert!(harness.effects.iter().any(
        |effect| matches!(effect, Routed::External(crate::Effect::Event(crate::Event::Voted { slot, .. })) if slot.get() == 1)
    ));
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
    for order in harness.take(|effect| {
        if let Effect::Dump(order) = effect {
            Some(order)
        } else {
            None
        }
    }) {
        harness.call(|_, chain, out| tower::dump::dump(order, chain, out));
    }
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
fn a_confirmed_block_extends_the_leader_schedule_only_if_that_is_short() {
    let extends = |slots_per_epoch| {
        let fixture = Fixture::with_genesis(&[1_000_000, 1], |genesis| genesis.slots_per_epoch = slots_per_epoch);
        let mut harness = Harness::new(fixture);
        let hash = harness.freeze(1, 0);
        harness.vote(&[(1, 1)], hash);
        harness.take(|effect| match effect {
            Effect::ExtendSchedule(bank) => Some(bank.slot().get()),
            _ => None,
        })
    };
    assert_eq!([32, 8_192].map(extends), [vec![1], vec![]]);
}

#[test]
fn a_leader_waits_for_its_first_vote_to_land_unless_it_is_told_not_to() {
    let waits = |leads_without_vote| {
        let mut fixture = Fixture::new(&[3_000, 1_000]);
        fixture.config.leads_without_vote = leads_without_vote;
        let mut harness = Harness::new(fixture);
        harness.vote(&[(5, 1)], Hash::default());
        harness.handle(Input::Maintain);

        let obstacles = harness.call(|consensus, chain, _| consensus.obstacles(chain, &Timeline::default()));
        obstacles
            .iter()
            .any(|obstacle| obstacle.diagnosis().text.contains("none of its votes has landed"))
    };
    assert_eq!([false, true].map(waits), [true, false]);
}

#[test]
fn a_leader_stops_waiting_for_a_fork_that_it_gets_no_closer_to() {
    let mut harness = Harness::new(Fixture::new(&[1_000, 1_000]));
    harness.vote(&[(500, 1)], Hash::default());
    let mut leads_within = |slots| {
        harness.begun.clear();
        for _ in 0..slots {
            harness.fixture.now = harness.fixture.now.after(harness.fixture.clock.slot_time());
            harness.handle(Input::Maintain);
            harness.handle(Input::Timeout);
        }
        !harness.begun.is_empty()
    };
    assert_eq!([leads_within(16), leads_within(48)], [false, true]);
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
    let first_to_sign = |harness: &Harness| {
        harness.effects.iter().find_map(|effect| match effect {
            Routed::External(crate::Effect::Run(Job::SignVote { vote, .. })) => Some(*vote),
            _ => None,
        })
    };
    assert_eq!(first_to_sign(&harness), None);

    harness.fixture.now = harness.fixture.now.after(Duration::from_secs(5));
    harness.handle(Input::Timeout);
    assert_eq!(first_to_sign(&harness), Some(Vote::Skip(Slot::new(1))));
}

#[test]
fn alpenglow_counts_a_dropped_message_by_its_reason() {
    let mut harness = Harness::new(Fixture::alpenglow(&[1_000_000, 1]));
    let message = super::alpenglow::input::Input::Message(harness.fixture.keys[0].0.pubkey(), b"not a vote");
    harness.with_alpenglow(|alpenglow, chain, out| alpenglow.handle(message, chain, out));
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
        .map(|item| item.diagnosis().text)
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
