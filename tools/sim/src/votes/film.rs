//! Keeps notes of consensus alone for the page.

use super::{VotesOutcome, chain::Cast, plan::Lie, world::VotesWorld};
use crate::{film::Film, tree::BlockId};
use solana_signer::Signer as _;
use sundog_node::Witness;
use sundog_scenario::Scenario;
use sundog_tower::Effect;
use sundog_types::Slot;
use sundog_watch::{Batch, LEADERS_AT_ONCE, Member, Network, State, Totals, Vote, What, Who};

/// Takes the notes of a host.
pub(super) struct Taker {
    witness: Witness,
    confirmed: BlockId,
    finalized: Slot,
}

/// Twins share their identity, so hosts go by their numbers.
const fn who(host: usize) -> Who {
    Who(host as u64 + 1)
}

/// Plays a scenario, and keeps notes of it.
#[must_use]
pub fn film(scenario: &Scenario) -> (VotesOutcome, Batch) {
    let mut world = VotesWorld::of(scenario);
    let member = |(host, seat): (usize, &usize)| {
        let stake = if host == *seat { world.seat(host).stake } else { 0 };
        Member { id: who(host), ..Member::new(&world.keys[*seat].pubkey(), stake).numbered(host) }
    };
    let members: Vec<Member> = world.plan.hosts.iter().enumerate().map(member).collect();
    let taker = |member: &Member| Taker { witness: Witness::new(member.id), confirmed: 0, finalized: Slot::ZERO };
    let takers = members.iter().map(taker).collect();
    world.film = Some(Film::new(scenario.sim.seed, world.engine.now().unix_ms, members, takers));
    for host in 0..world.hosts.len() {
        world.film_event(host, |world| match world.seat(host).lie? {
            Lie::Twin => Some("is Byzantine: one of two instances with the same identity".to_owned()),
            Lie::Free => Some("is Byzantine: it votes on every fork".to_owned()),
        });
    }
    let slot = world.play();
    let (film, at) = (world.film.take().expect("it was just put there"), world.engine.now().unix_ms);
    let outcome = world.into_outcome(slot);
    let batch = film.end(at, outcome.violation.as_ref().map(ToString::to_string));
    (outcome, batch)
}

impl VotesWorld {
    fn film_host(&mut self, host: usize, take: impl FnOnce(&Self, &mut Taker)) {
        let Some(mut film) = self.film.take() else { return };
        let taker = &mut film.takers[host];
        taker.witness.at = self.engine.now().unix_ms;
        take(self, taker);
        taker.witness.notes.drain(..).for_each(|note| film.journal.merge(note));
        self.film = Some(film);
    }

    fn film_event(&mut self, host: usize, words: impl FnOnce(&Self) -> Option<String>) {
        self.film_host(host, |world, taker| {
            words(world).into_iter().for_each(|words| taker.witness.note(What::Event(words)))
        });
    }

    /// Notes the faults, the next leaders and every host's state at the start of a slot.
    pub(super) fn film_slot(&mut self, clock: u64) {
        let Some(film) = &mut self.film else { return };
        let down = (0..self.hosts.len()).filter(|host| self.hosts[*host].machine.is_none()).collect();
        film.journal
            .set_network(self.engine.now().unix_ms, Network { down, ..self.engine.cuts.shown(self.hosts.len()) });
        for from in [0, LEADERS_AT_ONCE].map(|ahead| clock - clock % LEADERS_AT_ONCE + ahead) {
            let leaders = (from..from + LEADERS_AT_ONCE).map(|slot| who(self.plan.leader(slot))).collect();
            self.film_host(0, |_, taker| taker.witness.note(What::Leaders { from, leaders }));
        }
        for host in 0..self.hosts.len() {
            self.film_host(host, |world, taker| {
                let Some(machine) = &world.hosts[host].machine else { return };
                let slots = [machine.reset_block().0, world.chain[taker.confirmed].slot, taker.finalized];
                let [tip, confirmed, finalized] = slots.map(Slot::get);
                let totals = Totals { blocks: world.chain.line(taker.confirmed).count() as u64, transactions: 0 };
                taker.witness.reached(
                    State { clock, tip, confirmed, finalized, ..State::default() },
                    totals,
                    machine.decision(),
                );
            });
        }
    }

    pub(super) fn film_block(&mut self, block: BlockId) {
        self.film_host(self.chain[block].notes.leader, |world, Taker { witness, .. }| {
            let (key, parent) = (world.chain.key(block), world.chain.key(world.chain[block].parent));
            witness.note(What::Block { key: key.into(), parent: parent.into(), transactions: 0, last: None });
            witness.made(key.0, parent.0);
            if world.chain.versions(key.0).count() > 1 {
                witness.note(What::Event(format!("produced a duplicate block in slot {}", key.0)));
            }
        });
    }

    pub(super) fn film_vote(&mut self, host: usize, cast: &Cast) {
        self.film_host(host, |world, Taker { witness, .. }| match &world.hosts[host].machine {
            Some(machine) if world.hosts[host].seat == cast.voter => {
                witness.voted(&cast.vote, machine.fork_choice(), world.stakes.total())
            }
            _ => witness.note(What::Vote(Vote::new(who(cast.voter), &cast.vote))),
        });
    }

    pub(super) fn film_effect(&mut self, host: usize, effect: &Effect) {
        let Some(taker) = self.film.as_mut().map(|film| &mut film.takers[host]) else { return };
        match effect {
            Effect::Confirmed { slot, hash } if *slot > self.chain[taker.confirmed].slot => {
                taker.confirmed = self.chain.find((*slot, *hash)).unwrap_or(taker.confirmed);
            }
            Effect::Finalized { slot } => taker.finalized = *slot,
            _ => {}
        }
    }
}
