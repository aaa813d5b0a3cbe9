//! Carries out a download of state: a thread for each request, and a file for each part that has come.

use super::{ancestry, error::FetchError, new_ledger};
use crate::config::Settings;
use anyhow::{Context as _, bail, ensure};
use std::{
    collections::BTreeSet,
    fs,
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, Instant},
};
use sundog_client::roots::Roots;
use sundog_ledger::MemoryStore;
use sundog_light::{Anchor, Checkpoint, Refusal, Stakes, wire};
use sundog_node::rejoin::{self, Descent, DescentError};
use sundog_os::clock::Clock;
use sundog_runtime::{
    Bank, GenesisConfig, RootedAccounts,
    snapshot::{Imported, Rebuild, SnapshotError},
    state_sync::{Checked, Download, Effect, Input, OFFER_BYTES_MAX, Offer},
};
use sundog_storage::{
    files,
    snapshots::{
        self,
        root::{Root, decompress},
    },
};
use sundog_types::{HardForks, Hash, Machine as _, Slot};

/// How often progress is logged.
const TELL_EVERY: Duration = Duration::from_secs(2);

/// What came of asking some peers.
pub(super) enum Round {
    /// The ledger is made.
    Done,
    /// New parts came before all peers failed.
    Progress,
    /// Offers need a checkpoint of this epoch.
    Unprovable(u64),
    Nothing,
}

enum Answer {
    Roots(Vec<Slot>),
    Offer(Arc<Checked>),
    /// An offer that needs a checkpoint of this epoch.
    Unprovable(u64),
    /// A part that fits its subtotal, with its bytes unless it was on disk already.
    Part(Hash, Option<Vec<u8>>),
}

/// The peers of a round. Each has one request under way at most.
struct Peers<'a> {
    addresses: &'a [SocketAddr],
    clients: Vec<Roots>,
    answers: flume::Sender<(usize, anyhow::Result<Answer>)>,
}

impl Peers<'_> {
    /// Nobody waits for the thread, so a slow peer does not hold up the start.
    fn ask(&self, peer: usize, request: impl FnOnce(&Roots) -> anyhow::Result<Answer> + Send + 'static) {
        let (client, answers) = (self.clients[peer].clone(), self.answers.clone());
        std::thread::spawn(move || drop(answers.send((peer, request(&client)))));
    }
}

/// A node's way to its first ledger.
pub(super) struct StateSync<'a> {
    ledger: &'a Path,
    /// Where parts wait, under their names. A later start goes on from there.
    staged: PathBuf,
    genesis: Arc<Bank>,
    checkpoints: Vec<Checkpoint>,
    /// An offered root must be on the same chain as one of these, if there are any.
    anchors: Vec<Anchor>,
    pub(super) hard_forks: HardForks,
    /// Only states after this block are of use, because no peer can send it.
    pub(super) last_destake: Option<Slot>,
    /// For a node that rejoins: its old root, and the stakes that it knew there.
    old_root: Option<Arc<Bank>>,
    known_stakes: Option<Stakes>,
    /// Why the last state that was fetched whole does not descend from the old root.
    pub(super) conflict: Option<DescentError>,
    /// The parts that were fetched since the start, and their bytes.
    fetched: BTreeSet<Hash>,
    bytes: usize,
    /// The epoch whose stakes an offer of this round needed.
    lacking: Option<u64>,
    told: Option<Instant>,
}

impl<'a> StateSync<'a> {
    pub(super) fn new(settings: &Settings, ledger: &'a Path, genesis: &GenesisConfig) -> anyhow::Result<Self> {
        Ok(Self {
            ledger,
            staged: ledger.join("joining"),
            genesis: Bank::genesis_block(genesis, Arc::new(RootedAccounts::new(Arc::new(MemoryStore::new()))))?,
            checkpoints: settings.checkpoints(),
            anchors: settings
                .checkpoints()
                .iter()
                .filter_map(Anchor::from_checkpoint)
                .collect(),
            hard_forks: settings
                .hard_forks
                .iter()
                .flatten()
                .map(|slot| (Slot::new(*slot), 1))
                .collect(),
            last_destake: None,
            old_root: None,
            known_stakes: None,
            conflict: None,
            fetched: BTreeSet::new(),
            bytes: 0,
            lacking: None,
            told: None,
        })
    }

    /// Accepts only states that descend from the root of the node's old ledger, whose stakes it trusts.
    pub(super) fn continue_from(&mut self, root: &Arc<Bank>) {
        self.old_root = Some(Arc::clone(root));
        self.known_stakes = sundog_runtime::state_sync::stakes_of(root, root.epoch());
        // The headers that lead on from an older anchor are purged too.
        self.anchors.retain(|anchor| anchor.slot() > root.slot());
    }

    /// Anchors at the genesis if no checkpoint names a block. That takes a peer with every header since.
    pub(super) fn default_anchor(&mut self, is_history_gone: impl FnOnce() -> bool) {
        if !self.anchors.is_empty() {
            return;
        }
        if is_history_gone() {
            tracing::warn!(
                "no peer still has the first blocks, so a state from another chain with the same validator keys could \
                 be accepted; to rule that out, pass the --checkpoint that `sundog light checkpoint` prints"
            );
        } else {
            self.anchors.push(Anchor::new(self.genesis.slot(), self.genesis.hash()));
        }
    }

    /// Whether a peer has made an offer that holds.
    pub(super) const fn has_begun(&self) -> bool {
        self.told.is_some()
    }

    /// Removes the parts that wait.
    pub(super) fn clear(&self) {
        let _ = fs::remove_dir_all(&self.staged);
    }

    /// Asks these peers until the ledger is made, or all have failed.
    pub(super) fn round(&mut self, addresses: &[SocketAddr]) -> Result<Round, FetchError> {
        files::make_directory(&self.staged)?;
        let ((answers, answered), clock, before) =
            (flume::bounded(addresses.len()), Clock::start(), self.fetched.len());
        let clients = addresses
            .iter()
            .map(|address| Roots::new(&format!("http://{address}")))
            .collect();
        let peers = Peers {
            addresses,
            clients,
            answers,
        };
        let last_destake = self.last_destake;
        for peer in 0..addresses.len() {
            peers.ask(peer, move |client| {
                let mut slots = client.slots()?;
                slots.retain(|slot| Some(*slot) >= last_destake);
                Ok(Answer::Roots(slots))
            });
        }
        let (mut download, mut effects) = (Download::new(clock.now(), addresses.len()), Vec::new());
        loop {
            let wait = download.poll_timeout().map_or(TELL_EVERY, |due| due.since(clock.now()));
            match answered.recv_timeout(if effects.is_empty() { wait } else { Duration::ZERO }) {
                Ok((peer, answer)) => {
                    download.handle(clock.now(), (peer, self.take(addresses[peer], answer)?), &mut effects)
                }
                Err(_) => download.handle_timeout(clock.now(), &mut effects),
            }
            for effect in std::mem::take(&mut effects) {
                match effect {
                    Effect::Complete { peer, offer } if self.install(addresses[peer], &offer)? => {
                        return Ok(Round::Done);
                    }
                    Effect::Complete { peer, .. } => download.handle(clock.now(), (peer, Input::Failed), &mut effects),
                    Effect::GiveUp => {
                        let stuck = self.lacking.take().map_or(Round::Nothing, Round::Unprovable);
                        return Ok(if self.fetched.len() > before {
                            Round::Progress
                        } else {
                            stuck
                        });
                    }
                    Effect::AskOffer { peer, slot } => self.ask_offer(&peers, peer, slot),
                    Effect::AskPart { peer, offer, index } => self.ask_part(&peers, peer, offer, index),
                    Effect::Lied { peer, index } => {
                        tracing::warn!(peer = %peers.addresses[peer], part = index, "a peer sent invalid data: a false subtotal")
                    }
                }
            }
        }
    }

    fn file(&self, id: &Hash) -> PathBuf {
        self.staged.join(id.to_string())
    }

    fn ask_offer(&self, peers: &Peers<'_>, peer: usize, slot: Slot) {
        let genesis = Arc::clone(&self.genesis);
        let mut checkpoints = self.checkpoints.clone();
        let (old_root, known_stakes) = (
            self.old_root.as_ref().map(|root| root.slot()),
            self.known_stakes.clone(),
        );
        let anchors = self.anchors.clone();
        let addresses = peers.addresses.to_vec();
        peers.ask(peer, move |client| {
            let offer: Offer = wire::decode(&client.offer(slot, OFFER_BYTES_MAX)?)?;
            ensure!(Some(offer.root.slot) > old_root, "its state is no newer than ours");
            checkpoints.extend(known_stakes.iter().flat_map(|known| offer.unchanged_checkpoints(known)));
            let offer = match offer.check(&genesis, &checkpoints) {
                Ok(checked) => checked,
                Err(Refusal::Epoch(epoch)) => return Ok(Answer::Unprovable(epoch)),
                Err(refusal) => bail!("it sent invalid data: {refusal}"),
            };
            if !anchors.is_empty()
                && let Err(why) = ancestry::verify(&offer, &anchors, &addresses, peer)
            {
                tracing::warn!(peer = %addresses[peer], %slot, %why, "rejected an offered state");
                return Ok(Answer::Unprovable(
                    genesis.epoch_schedule().get_epoch(offer.slot().get()),
                ));
            }
            Ok(Answer::Offer(Arc::new(offer)))
        });
    }

    fn ask_part(&mut self, peers: &Peers<'_>, peer: usize, offer: Arc<Checked>, index: usize) {
        if self.told.is_none_or(|told| told.elapsed() > TELL_EVERY) {
            self.told = Some(Instant::now());
            tracing::info!(slot = %offer.slot(), part = index, parts = offer.ids.len(), bytes = self.bytes, "fetching the state");
        }
        let (id, file) = (offer.ids[index], self.file(&offer.ids[index]));
        peers.ask(peer, move |client| {
            let fits = |packed: &[u8]| decompress(packed).is_ok_and(|part| offer.fits(index, &part));
            if fs::read(file).is_ok_and(|packed| fits(&packed)) {
                return Ok(Answer::Part(id, None));
            }
            let packed = client.part(offer.slot(), index)?;
            ensure!(
                fits(&packed),
                "it sent invalid data: part {index} does not match its subtotal"
            );
            Ok(Answer::Part(id, Some(packed)))
        });
    }

    fn take(&mut self, peer: SocketAddr, answer: anyhow::Result<Answer>) -> Result<Input, FetchError> {
        let why = match answer {
            Ok(Answer::Roots(slots)) => return Ok(Input::Roots(slots)),
            Ok(Answer::Part(id, packed)) => {
                if let Some(packed) = packed {
                    files::write_whole(&self.file(&id), &packed)?;
                    self.fetched.insert(id);
                    self.bytes += packed.len();
                }
                return Ok(Input::Part);
            }
            Ok(Answer::Offer(offer)) => return Ok(Input::Offer(offer)),
            Ok(Answer::Unprovable(epoch)) => {
                self.lacking = self.lacking.max(Some(epoch));
                return Ok(Input::Unprovable);
            }
            Err(error) => error.to_string(),
        };
        tracing::warn!(%peer, why, "dropped a peer");
        Ok(Input::Failed)
    }

    /// Makes the ledger from a peer's offer. `false` if the offer turns out to be of no use.
    fn install(&mut self, peer: SocketAddr, offer: &Checked) -> anyhow::Result<bool> {
        let mut descent = None;
        let made = new_ledger::make(self.ledger, |store| {
            let mut rebuild = Rebuild::new(&self.genesis, offer.proven(&self.hard_forks), store);
            for id in &offer.ids {
                rebuild.add(&decompress(&fs::read(self.file(id))?)?)?;
            }
            let bank = rebuild.finish()?;
            offer.agrees_with(&bank)?;
            if let Some(root) = &self.old_root {
                descent = Some(rejoin::check_descent(root, &bank)?);
            }
            Ok(Imported {
                hard_forks: self
                    .hard_forks
                    .iter()
                    .filter(|(fork, _)| *fork <= bank.slot())
                    .collect(),
                bank,
            })
        });
        if let Err(error) = made {
            match (
                error.downcast_ref(),
                error.downcast_ref(),
                error.downcast_ref::<DescentError>(),
            ) {
                (Some(Refusal::Epoch(epoch)), ..) => self.lacking = Some(*epoch),
                (_, Some(SnapshotError::Claim(_) | SnapshotError::Paying | SnapshotError::Malformed(_)), _) => {}
                (.., Some(conflict)) => self.conflict = Some(*conflict),
                _ => return Err(error),
            }
            tracing::warn!(%peer, why = %error, "dropped a peer");
            return Ok(false);
        }
        if self.anchors.is_empty() && descent.is_some_and(|descent| descent != Descent::Proven) {
            tracing::warn!(
                "the fetched state is too far ahead to hold the bank hash of this node's root, so it could be from \
                 another chain with the same validator keys; to rule that out, pass the --checkpoint that `sundog light \
                 checkpoint` prints"
            );
        }
        self.serve(offer)
            .context("cannot save the state to serve to other nodes")?;
        let (parts, fetched) = (offer.ids.len(), self.fetched.len());
        tracing::info!(slot = %offer.slot(), parts, fetched, bytes = self.bytes, "starting from a proven state");
        Ok(true)
    }

    /// Keeps offer and parts for the next newcomer.
    fn serve(&self, offer: &Checked) -> anyhow::Result<()> {
        let root = Root::new(&snapshots::directory(self.ledger), offer.slot());
        root.make()?;
        offer
            .ids
            .iter()
            .enumerate()
            .try_for_each(|(index, id)| fs::rename(self.file(id), root.part(index)))?;
        self.clear();
        Ok(root.publish(
            &wire::encode(&offer.offer),
            &Checkpoint::join(offer.offer.anchored_checkpoints()),
        )?)
    }
}
