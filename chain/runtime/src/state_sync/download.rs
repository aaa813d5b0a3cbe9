//! Decides which peer is asked for what.

use crate::state_sync::{Checked, Effect, Input};
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use sundog_types::{Effects, Hash, Machine, Now, Slot};

/// Roots of one peer that are looked at, the newest first.
pub(crate) const ROOTS_MAX: usize = 8;
/// How long slow peers are waited for before a root is chosen, and again before one is taken.
const GRACE: Duration = Duration::from_secs(1);
/// A root that is so many slots older than another proven one is not taken: the blocks after it may be gone.
const STALE_SLOTS: u64 = 4_096;

#[derive(Debug, Default)]
enum Stage {
    /// It has not named its roots yet.
    #[default]
    Silent,
    Named,
    AskedOffer,
    /// With the part that it is asked for.
    Serves(Arc<Checked>, Option<Hash>),
    /// A bank is being made of its offer.
    Chosen,
    Out,
}

#[derive(Debug, Default)]
struct Peer {
    roots: Vec<Slot>,
    /// Those that it was asked for.
    tried: Vec<Slot>,
    stage: Stage,
}

/// A download from some peers, each of which has been asked for its roots.
#[derive(Debug)]
pub struct Download {
    peers: Vec<Peer>,
    /// The parts that are here: at most those of one offer for each peer.
    held: BTreeSet<Hash>,
    /// When the two waits for slow peers end, the later first.
    waits: Vec<Now>,
}

impl Download {
    /// A download from so many peers.
    #[must_use]
    pub fn new(now: Now, peers: usize) -> Self {
        let peers = (0..peers).map(|_| Peer::default()).collect();
        Self {
            peers,
            held: BTreeSet::new(),
            waits: vec![now.after(2 * GRACE), now.after(GRACE)],
        }
    }

    fn any(&self, is: impl Fn(&Stage) -> bool) -> bool {
        self.peers.iter().any(|peer| is(&peer.stage))
    }

    fn offers(&self) -> impl Iterator<Item = (usize, &Arc<Checked>)> {
        let stages = self.peers.iter().map(|peer| &peer.stage).enumerate();
        stages.filter_map(|(peer, stage)| {
            if let Stage::Serves(offer, _) = stage {
                Some((peer, offer))
            } else {
                None
            }
        })
    }

    fn advance(&mut self, out: &mut Effects<Effect>) {
        let may_choose = self.waits.len() < 2 || !self.any(|stage| matches!(stage, Stage::Silent));
        for peer in 0..self.peers.len() {
            match &self.peers[peer].stage {
                Stage::Named if may_choose => self.ask_offer(peer, out),
                Stage::Serves(offer, None) => self.ask_part(peer, Arc::clone(offer), out),
                _ => {}
            }
        }
        let may_end = self.waits.is_empty() || !self.any(|stage| matches!(stage, Stage::Silent | Stage::AskedOffer));
        if may_end && !self.any(|stage| matches!(stage, Stage::Chosen)) {
            self.complete(out);
        }
        if !self.any(|stage| !matches!(stage, Stage::Out)) {
            out.push(Effect::GiveUp);
        }
    }

    /// Asks for the root that most peers have, so that they can share the work.
    fn ask_offer(&mut self, peer: usize, out: &mut Effects<Effect>) {
        let holders = |slot: &Slot| self.peers.iter().filter(|other| other.roots.contains(slot)).count();
        let Peer { roots, tried, .. } = &self.peers[peer];
        let best = roots
            .iter()
            .copied()
            .filter(|slot| !tried.contains(slot))
            .max_by_key(|slot| (holders(slot), *slot));
        self.peers[peer].stage = best.map_or(Stage::Out, |_| Stage::AskedOffer);
        self.peers[peer].tried.extend(best);
        out.extend(best.map(|slot| Effect::AskOffer { peer, slot }));
    }

    /// Asks for a part that nobody is asked for. When there is none, for one that another peer still owes.
    fn ask_part(&mut self, peer: usize, offer: Arc<Checked>, out: &mut Effects<Effect>) {
        let is_asked = |id: &Hash| self.any(|stage| matches!(stage, Stage::Serves(_, Some(asked)) if asked == id));
        let missing = || offer.ids.iter().enumerate().filter(|(_, id)| !self.held.contains(id));
        let Some((index, id)) = missing().find(|(_, id)| !is_asked(id)).or_else(|| missing().next()) else {
            return;
        };
        self.peers[peer].stage = Stage::Serves(Arc::clone(&offer), Some(*id));
        out.push(Effect::AskPart { peer, offer, index });
    }

    fn complete(&mut self, out: &mut Effects<Effect>) {
        let newest = self.offers().map(|(_, offer)| offer.slot()).max().unwrap_or_default();
        let is_done = |offer: &Checked| {
            offer.slot().saturating_add(STALE_SLOTS) >= newest
                && offer.ids.iter().rev().all(|id| self.held.contains(id))
        };
        let Some((peer, offer)) = self.offers().find(|(_, offer)| is_done(offer)) else {
            return;
        };
        let is_same_root =
            |other: &Checked| other.offer.certificate.headers.first() == offer.offer.certificate.headers.first();
        for (peer, other) in self.offers().filter(|(_, other)| is_same_root(other)) {
            let index = other
                .ids
                .iter()
                .zip(&offer.ids)
                .position(|(said, true_one)| said != true_one);
            out.extend(index.map(|index| Effect::Lied { peer, index }));
        }
        out.push(Effect::Complete {
            peer,
            offer: Arc::clone(offer),
        });
        self.peers[peer].stage = Stage::Chosen;
    }
}

impl Machine for Download {
    type Input = (usize, Input);
    type Effect = Effect;

    fn handle(&mut self, now: Now, input: Self::Input, out: &mut Effects<Effect>) {
        let Some(peer) = self.peers.get_mut(input.0) else {
            return;
        };
        match (input.1, &mut peer.stage) {
            (Input::Roots(mut roots), Stage::Silent) => {
                roots.sort_unstable_by(|one, other| other.cmp(one));
                roots.truncate(ROOTS_MAX);
                (peer.roots, peer.stage) = (roots, Stage::Named);
            }
            (Input::Offer(offer), Stage::AskedOffer) => peer.stage = Stage::Serves(offer, None),
            (Input::Unprovable, Stage::AskedOffer) => peer.stage = Stage::Named,
            (Input::Part, Stage::Serves(_, asked)) => self.held.extend(asked.take()),
            (Input::Failed, _) => peer.stage = Stage::Out,
            _ => {}
        }
        self.handle_timeout(now, out);
    }

    fn handle_timeout(&mut self, now: Now, out: &mut Effects<Effect>) {
        self.waits.retain(|end| !now.reached(*end));
        self.advance(out);
    }

    fn poll_timeout(&self) -> Option<Now> {
        self.waits.last().copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state_sync::{Draft, Offer};
    use std::collections::BTreeMap;
    use sundog_light::Certificate;

    const PARTS: u8 = 60;

    /// How a peer behaves.
    #[derive(Clone, Copy)]
    struct Manner {
        slot: u64,
        /// What a part takes.
        ms: u64,
        /// Parts after which it fails.
        fails_after: usize,
        /// Its subtotals 7 and 8 are false. It has accounts for the first, and never answers for the second.
        forges: bool,
    }

    const HONEST: Manner = Manner {
        slot: 9_000,
        ms: 100,
        fails_after: usize::MAX,
        forges: false,
    };

    fn offer(manner: Manner) -> Arc<Checked> {
        let id = |part: u8| {
            let mut id = [part; 32];
            id[..2].copy_from_slice(&[manner.slot as u8, (manner.forges && matches!(part, 7 | 8)).into()]);
            Hash::new_from_array(id)
        };
        let slot = Slot::new(manner.slot);
        let root = Draft {
            slot,
            transaction_count: 0,
            oldest: None,
            stakes: Vec::new(),
            parts: Vec::new(),
        };
        let headers = vec![sundog_types::header::Header {
            signature_count: manner.slot,
            ..Default::default()
        }];
        let certificate = Certificate {
            headers,
            voted: slot,
            votes: Vec::new(),
        };
        Arc::new(Checked {
            offer: Offer { root, certificate },
            ids: (0..PARTS).map(id).collect(),
            stakes: BTreeMap::new(),
        })
    }

    /// Returns the peer whose offer is complete, the milliseconds until then, and the lies that were found.
    fn play(peers: &[Manner]) -> (Option<usize>, u64, Vec<(usize, usize)>) {
        let mut download = Download::new(Now::default(), peers.len());
        let roots = |peer: usize| ((0, peer), Input::Roots(vec![Slot::new(peers[peer].slot)]));
        let mut answers: BTreeMap<(u64, usize), Input> = (0..peers.len()).map(roots).collect();
        let (mut asked, mut lies) = (vec![0; peers.len()], Vec::new());
        loop {
            let (((ms, from), input), mut out) = (answers.pop_first().expect("it does not hang"), Vec::new());
            download.handle(Now::default().after(Duration::from_millis(ms)), (from, input), &mut out);
            for effect in out {
                match effect {
                    Effect::AskOffer { peer, .. } => drop(answers.insert((ms, peer), Input::Offer(offer(peers[peer])))),
                    Effect::AskPart { peer, index: 8, .. } if peers[peer].forges => {}
                    Effect::AskPart { peer, .. } => {
                        asked[peer] += 1;
                        let answer = if asked[peer] > peers[peer].fails_after {
                            Input::Failed
                        } else {
                            Input::Part
                        };
                        answers.insert((ms + peers[peer].ms, peer), answer);
                    }
                    Effect::Lied { peer, index } => lies.push((peer, index)),
                    Effect::Complete { peer, .. } => return (Some(peer), ms, lies),
                    Effect::GiveUp => return (None, ms, lies),
                }
            }
        }
    }

    #[test]
    fn peers_share_the_work() {
        assert_eq!([play(&[HONEST]).1, play(&[HONEST; 3]).1], [6_000, 2_000]);
    }

    #[test]
    fn no_company_makes_an_honest_peer_slower_and_a_false_list_is_never_taken() {
        let others = [
            Manner {
                ms: 1_000_000,
                ..HONEST
            },
            Manner {
                fails_after: 5,
                ..HONEST
            },
            Manner {
                forges: true,
                ms: 1,
                ..HONEST
            },
            Manner {
                slot: 9_100,
                ms: 29_000,
                ..HONEST
            },
            Manner {
                slot: 100,
                ms: 1,
                ..HONEST
            },
        ];
        for company in 0..others.len().pow(3) {
            let peers = [
                others[company % 5],
                others[company / 5 % 5],
                others[company / 25],
                HONEST,
            ];
            let (chosen, ms, lies) = play(&peers);
            let chosen = peers[chosen.expect("one is honest")];
            assert!(
                ms <= 6_000 && !chosen.forges && chosen.slot == HONEST.slot,
                "company {company}: {ms} ms"
            );
            let forgers: Vec<_> = (0..4)
                .filter(|peer| peers[*peer].forges)
                .map(|peer| (peer, 7))
                .collect();
            assert_eq!(lies, forgers);
        }
    }

    #[test]
    fn it_gives_up_when_all_peers_have_failed() {
        assert_eq!(
            play(
                &[Manner {
                    fails_after: 5,
                    ..HONEST
                }; 3]
            )
            .0,
            None
        );
    }

    #[test]
    fn a_silent_peer_is_waited_for_briefly_and_few_roots_of_another_are_tried() {
        let (mut download, mut out) = (Download::new(Now::default(), 2), Vec::new());
        download.handle(
            Now::default(),
            (0, Input::Roots((0..100).map(Slot::new).collect())),
            &mut out,
        );
        assert!(out.is_empty());
        let now = download.poll_timeout().expect("it waits");
        download.handle_timeout(now, &mut out);
        (0..100).for_each(|_| download.handle(now, (0, Input::Unprovable), &mut out));
        assert!(out.len() == ROOTS_MAX && matches!(out[0], Effect::AskOffer { slot, .. } if slot.get() == 99));
    }
}
