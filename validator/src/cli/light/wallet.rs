//! Asks a node for proofs, and checks them.

use anyhow::{Context as _, anyhow, bail, ensure};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::{
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};
use sundog_cluster::Layout;
use sundog_join::{OFFER_BYTES_MAX, Offer, stakes_of};
use sundog_ledger::MemoryStore;
use sundog_light::{AllAccounts, Certificate, Checkpoint, Confirmed, Refusal, State, Trust, wire};
use sundog_os::{
    disk::{files, snapshots::root::decompress},
    net::{client::Client, roots::Roots},
};
use sundog_runtime::{Bank, RootedAccounts, snapshot::read_part};
use sundog_types::{Pubkey, Slot};

const ASK_EVERY: Duration = Duration::from_millis(100);

pub struct Wallet {
    pub client: Client,
    roots: Roots,
    trust: Trust,
    pub checkpoints: Vec<Checkpoint>,
    /// A localnet whose directory is trusted for further checkpoints.
    pub localnet: Option<Layout>,
    /// How long something that is not there yet is waited for.
    patience: Duration,
    /// The bytes of all proofs so far.
    pub bytes: usize,
}

/// A refusal with its remedy.
pub fn refused(refusal: Refusal) -> anyhow::Error {
    match refusal {
        Refusal::Epoch(_) | Refusal::NoStakes | Refusal::Format(_) => refusal.into(),
        Refusal::Stakes(_) => anyhow!("refused: {refusal}; check the --checkpoint, or ask another node"),
        _ => anyhow!("refused: {refusal}; check the --genesis, or ask another node"),
    }
}

impl Wallet {
    /// One that trusts nothing yet.
    pub fn new(url: &str, patience: Duration) -> Self {
        let (trust, checkpoints, localnet, bytes) = Default::default();
        Self { client: Client::new(url), roots: Roots::new(url), trust, checkpoints, localnet, patience, bytes }
    }

    pub fn trust_genesis(&mut self, file: &Path) -> anyhow::Result<()> {
        let accounts = Arc::new(RootedAccounts::new(Arc::new(MemoryStore::new())));
        let first = Bank::genesis_block(&files::read_genesis(file)?, accounts)?;
        self.trust = Trust::new(stakes_of(&first, first.epoch()).context("the genesis has no stakes")?);
        Ok(())
    }

    /// Calls a method until it has a result.
    pub fn wait_for(&self, what: &str, method: &str, params: &Value) -> anyhow::Result<Value> {
        let began = Instant::now();
        loop {
            match self.client.call(method, params)? {
                Value::Null if began.elapsed() < self.patience => std::thread::sleep(ASK_EVERY),
                Value::Null => bail!(
                    "the node shows no {what} within {} s; that proves nothing, so ask another node, or give a longer --wait",
                    self.patience.as_secs()
                ),
                result => return Ok(result),
            }
        }
    }

    pub fn decode<T: DeserializeOwned>(&mut self, result: &Value) -> anyhow::Result<T> {
        let bytes = result.as_str().and_then(|text| BASE64_STANDARD.decode(text).ok()).unwrap_or_default();
        self.bytes += bytes.len();
        wire::decode(&bytes).map_err(refused)
    }

    /// The block that the node has in a slot, if the cluster has confirmed it.
    pub fn block(&mut self, slot: Slot, wanted: &Value) -> anyhow::Result<Confirmed> {
        let result = self.wait_for("supermajority of votes", "sundog_getCertificate", &json!([slot, wanted]))?;
        let certificate = self.decode(&result)?;
        self.verify(&certificate)
    }

    /// Fetches the stakes behind checkpoints as they are needed.
    fn verify(&mut self, certificate: &Certificate) -> anyhow::Result<Confirmed> {
        if self.trust.at(certificate.voted).is_err() {
            let given = self.given();
            for checkpoint in &given {
                // A node forgets old epochs, and another checkpoint may do.
                let Ok(result) = self.client.call("sundog_getStakes", &json!([checkpoint.epoch])) else { continue };
                let stakes = self.decode(&result)?;
                self.trust.add(&stakes, &given).map_err(refused)?;
            }
        }
        certificate.verify(&self.trust).map_err(refused)
    }

    fn given(&self) -> Vec<Checkpoint> {
        let handed = self.localnet.iter().flat_map(Layout::checkpoints).filter_map(|text| text.parse().ok());
        handed.chain(self.checkpoints.iter().copied()).collect()
    }

    /// An account as of the newest root that the node serves, by the sum of all.
    pub fn among_all(&mut self, address: &Pubkey) -> anyhow::Result<(Slot, Confirmed, Option<State>)> {
        let newest = self.roots.slots().context("the node does not list its roots")?.into_iter().max();
        let slot = newest.context("the node serves no root yet; a new cluster does after some 250 slots")?;
        let bytes = self.roots.offer(slot, OFFER_BYTES_MAX)?;
        let offer: Offer = wire::decode(&bytes).map_err(refused)?;
        for stakes in &offer.root.stakes {
            // Stakes that nobody vouches for are left out.
            let _ = self.trust.add(stakes, &self.given());
        }
        let (block, mut all, mut found) = (self.verify(&offer.certificate)?, AllAccounts::default(), None);
        self.bytes += bytes.len();
        for index in 0..offer.root.parts.len() {
            let packed = self.roots.part(slot, index)?;
            self.bytes += packed.len();
            for (key, account) in read_part(&decompress(&packed)?)? {
                all.add(&key, &account).map_err(refused)?;
                found = if key == *address { State::of(&account) } else { found };
            }
        }
        ensure!(all.verify(&block).map_err(refused)? == slot, refused(Refusal::OtherBlock));
        Ok((slot, block, found))
    }
}
