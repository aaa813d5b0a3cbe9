//! What happens to the nodes, and what becomes of what their machines ask for.

use super::{ACTOR_TICK, Event, PassedOn, SpreadWorld};
use crate::{
    Port,
    engine::{Engine, Play},
    spread::{Completed, Contradiction, Sending},
};
use bytes::Bytes;
use std::{
    collections::{VecDeque, btree_map::Entry},
    net::SocketAddr,
};
use sundog_turbine::{Effect, Input, RepairKind, SendKind, Turbine};
use sundog_types::{Machine as _, shred::View};

impl Play for SpreadWorld {
    type Machine = Turbine;
    type Event = Event;

    fn input_name(input: &Input) -> &'static str {
        crate::invariants::turbine_input(input)
    }

    fn engine(&mut self) -> &mut Engine<Event> {
        &mut self.engine
    }

    fn machine(&mut self, node: usize) -> Option<&mut Turbine> {
        let host = &mut self.hosts[node];
        host.alive.then_some(&mut host.turbine)
    }

    fn happen(&mut self, node: usize, event: Event) {
        match event {
            Event::Datagram(datagram) => self.arrive(node, datagram),
            Event::Answer(answer) => self.input(node, *answer),
            Event::Tick => {
                let Some(actor) = self.hosts[node].actor.as_mut() else {
                    return;
                };
                let sendings = actor.tick(self.engine.now());
                self.post_all(node, sendings);
                self.engine.push(ACTOR_TICK, node, Event::Tick);
            }
        }
    }

    /// Also carries out what follows from responses that come at once.
    fn carry_out(&mut self, node: usize, mut effects: Vec<Effect>) {
        let mut answers = VecDeque::new();
        loop {
            for effect in effects.drain(..) {
                answers.extend(self.perform(node, effect));
            }
            let Some(answer) = answers.pop_front() else { return };
            let delivery = self.engine.delivery(node, Self::input_name(&answer));
            let turbine = &mut self.hosts[node].turbine;
            turbine.handle(self.engine.now(), answer, &mut effects);
            delivery.check(turbine);
        }
    }
}

impl SpreadWorld {
    /// Carries out an effect. Returns the response if it comes at once.
    fn perform(&mut self, node: usize, effect: Effect) -> Option<Input> {
        let host = &mut self.hosts[node];
        match effect {
            Effect::Verify { id, items } => {
                let answer = Input::Verified {
                    id,
                    valid: self.work.verify(&items),
                };
                return self.answer(node, answer);
            }
            Effect::Recover(job) => {
                let (id, outcome) = self.work.recover(job);
                return self.answer(node, Input::Recovered { id, outcome });
            }
            Effect::Store { shreds } => host.stored.store(&shreds),
            Effect::Send {
                to, shred, kind, layer, ..
            } => {
                let to = self.numbers[&to];
                if !matches!(kind, SendKind::Broadcast | SendKind::NextLeader) && self.config.note_copies {
                    self.note_copy(node, to, &shred);
                }
                if self.post(
                    node,
                    Sending {
                        to,
                        port: Port::TvuQuic,
                        bytes: shred,
                    },
                ) {
                    let hops = usize::from(layer) + 1;
                    self.hops.resize(self.hops.len().max(hops + 1), 0);
                    self.hops[hops] += 1;
                }
            }
            Effect::SendRepair { to, bytes, kind } => {
                host.traffic.requests += u64::from(kind != RepairKind::Pong);
                self.post_to(node, to, bytes);
            }
            Effect::SendServed { to, bytes, .. } => self.post_to(node, to, bytes),
            Effect::Complete {
                slot,
                shreds,
                recovered,
                repaired,
                block_id,
                ..
            } => {
                let at = self.engine.now();
                match host.reports.complete.entry(slot) {
                    Entry::Occupied(_) => host.reports.completed_again += 1,
                    Entry::Vacant(new) => {
                        new.insert(Completed {
                            at,
                            shreds,
                            recovered,
                            repaired,
                            block_id,
                        });
                    }
                }
            }
            Effect::Dead { slot, why } => {
                host.reports.dead.insert(slot, why);
            }
            Effect::Duplicate { slot, why, proof, .. } => {
                host.reports.duplicates.push(Contradiction { slot, why, proof });
            }
            _ => {}
        }
        None
    }

    fn post_to(&mut self, from: usize, address: SocketAddr, bytes: Bytes) {
        if let Some((to, port)) = Port::resolve(address) {
            self.post(from, Sending { to, port, bytes });
        }
    }

    fn note_copy(&mut self, from: usize, to: usize, shred: &Bytes) {
        let Ok(view) = View::read(shred) else { return };
        let version = *shred.first_chunk().expect("it begins with a signature");
        *self
            .copies
            .entry(PassedOn {
                from,
                to,
                shred: view.id(),
                version,
            })
            .or_default() += 1;
    }

    /// Returns the result of a node's job at once, or schedules it for when the pool's one core has finished all
    /// earlier jobs and this one.
    fn answer(&mut self, node: usize, answer: Input) -> Option<Input> {
        let job = self.config.job;
        if job.is_zero() {
            return Some(answer);
        }
        let (now, host) = (self.engine.now(), &mut self.hosts[node]);
        host.pool_free = host.pool_free.max(now).after(job);
        self.engine
            .push(host.pool_free.since(now), node, Event::Answer(Box::new(answer)));
        None
    }
}
