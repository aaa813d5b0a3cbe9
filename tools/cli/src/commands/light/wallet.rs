//! Asks a node for proofs, and checks them.

use anyhow::{Context as _, anyhow, bail, ensure};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use std::{
    collections::BTreeSet,
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};
use sundog_client::{Client, RequestError, roots::Roots};
use sundog_console::Layout;
use sundog_ledger::MemoryStore;
use sundog_light::{
    AllAccounts, AncestryError, Anchor, Certificate, Checkpoint, Confirmed, Refusal, State, Trust, verify_ancestry,
    wire,
};
use sundog_runtime::{
    Bank, RootedAccounts,
    snapshot::read_part,
    state_sync::{OFFER_BYTES_MAX, Offer, stakes_of},
};
use sundog_storage::{
    files,
    snapshots::{CHECKPOINT_FILE, root::decompress},
};
use sundog_types::{Hash, Pubkey, Slot};

const ASK_EVERY: Duration = Duration::from_millis(100);
/// One request may take as long as `--wait`, within these bounds: a page of headers is over a megabyte.
const REQUEST_TIMEOUT_MIN: Duration = Duration::from_secs(10);
const REQUEST_TIMEOUT_MAX: Duration = Duration::from_secs(60);

pub(crate) struct Wallet {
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
    /// The bytes of the headers that tied them to the trusted chain.
    pub ancestry_bytes: usize,
    genesis: Option<Anchor>,
    /// A certificate that starts at this bank hash continues a chain that is already verified.
    last_verified: Option<Hash>,
}

/// The checkpoints in a localnet's directory: each node's current ones, and those of the roots that it serves.
fn published_checkpoints(layout: &Layout) -> Vec<Checkpoint> {
    let nodes = (0..).take_while(|node| layout.node(*node).is_dir());
    let files = nodes.map(|node| layout.of_node(node, "ledger").join(CHECKPOINT_FILE));
    let lists: Vec<String> = files
        .flat_map(std::fs::read_to_string)
        .chain(layout.checkpoints())
        .collect();
    lists
        .iter()
        .flat_map(|list| list.split(','))
        .flat_map(str::parse)
        .collect()
}

/// A refusal with its remedy.
pub(crate) fn refused(refusal: Refusal) -> anyhow::Error {
    match refusal {
        Refusal::Epoch(_) | Refusal::NoStakes | Refusal::Format(_) => refusal.into(),
        Refusal::Stakes(_) => anyhow!("refused: {refusal}; check --checkpoint, or try another node"),
        _ => anyhow!("refused: {refusal}; check --genesis, or try another node"),
    }
}

impl Wallet {
    /// One that trusts nothing yet.
    pub(crate) fn new(url: &str, patience: Duration) -> Self {
        Self {
            client: Client::with_timeout(url, patience.clamp(REQUEST_TIMEOUT_MIN, REQUEST_TIMEOUT_MAX)),
            roots: Roots::new(url),
            trust: Trust::default(),
            checkpoints: Vec::new(),
            localnet: None,
            patience,
            bytes: 0,
            ancestry_bytes: 0,
            genesis: None,
            last_verified: None,
        }
    }

    pub(crate) fn trust_genesis(&mut self, file: &Path) -> anyhow::Result<()> {
        let accounts = Arc::new(RootedAccounts::new(Arc::new(MemoryStore::new())));
        let first = Bank::genesis_block(&files::read_genesis(file)?, accounts)?;
        self.trust = Trust::new(stakes_of(&first, first.epoch()).context("the genesis has no stakes")?);
        self.genesis = Some(Anchor::new(first.slot(), first.hash()));
        Ok(())
    }

    /// Calls a method until it has a result.
    pub(crate) fn wait_for(&self, what: &str, method: &str, params: &Value) -> anyhow::Result<Value> {
        let began = Instant::now();
        loop {
            match self.client.request(method, params)? {
                Value::Null if began.elapsed() < self.patience => std::thread::sleep(ASK_EVERY),
                Value::Null => bail!(
                    "the node returned no {what} within {} s; that proves nothing, so try another node or a longer \
                     --wait",
                    self.patience.as_secs()
                ),
                result => return Ok(result),
            }
        }
    }

    pub(crate) fn decode<T: DeserializeOwned>(&mut self, result: &Value) -> anyhow::Result<T> {
        let Some(Ok(bytes)) = result.as_str().map(|text| BASE64_STANDARD.decode(text)) else {
            bail!("the node returned a proof that is not base64; try another node");
        };
        self.bytes += bytes.len();
        wire::decode(&bytes).map_err(refused)
    }

    /// The block that the node has in a slot, if the cluster has confirmed it.
    pub(crate) fn block(&mut self, slot: Slot, wanted: &Value) -> anyhow::Result<Confirmed> {
        let began = Instant::now();
        loop {
            let result = self.wait_for(
                "supermajority of votes",
                "sundog_getCertificate",
                &json!([slot, wanted]),
            )?;
            let certificate: Certificate = self.decode(&result)?;
            // With short epochs, the node may drop the certificate's stakes before they are fetched, and the directory
            // may be a few slots behind.
            if self.load_stakes(certificate.voted)? || self.localnet.is_none() || began.elapsed() >= self.patience {
                return self.verify(&certificate);
            }
            std::thread::sleep(ASK_EVERY);
        }
    }

    /// Fetches the stakes behind checkpoints, newest first, until they cover a slot. Returns whether they do.
    fn load_stakes(&mut self, slot: Slot) -> anyhow::Result<bool> {
        if self.trust.at(slot).is_ok() {
            return Ok(true);
        }
        let given = self.given();
        let of_stakes = given
            .iter()
            .filter(|checkpoint| Anchor::from_checkpoint(checkpoint).is_none());
        let epochs: BTreeSet<u64> = of_stakes.map(|checkpoint| checkpoint.epoch).collect();
        for epoch in epochs.into_iter().rev() {
            // A node forgets old epochs, and another checkpoint may do.
            let result = match self.client.request("sundog_getStakes", &json!([epoch])) {
                Err(RequestError::Refused { .. }) => continue,
                result => result?,
            };
            let stakes = self.decode(&result)?;
            self.trust.add(&stakes, &given).map_err(refused)?;
            if self.trust.at(slot).is_ok() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Checks a certificate's votes, and that its block is on the trusted chain.
    fn verify(&mut self, certificate: &Certificate) -> anyhow::Result<Confirmed> {
        let block = certificate.verify(&self.trust).map_err(refused)?;
        if self.last_verified == Some(block.header.hash()) {
            self.last_verified = Some(block.voted.1);
        } else if self.is_anchored() {
            self.verify_chain(&block)?;
        }
        Ok(block)
    }

    /// Whether a trusted block is known. A checkpoint of stakes alone names none.
    pub(crate) fn is_anchored(&self) -> bool {
        self.genesis.is_some()
            || self
                .checkpoints
                .iter()
                .any(|each| Anchor::from_checkpoint(each).is_some())
    }

    fn verify_chain(&mut self, block: &Confirmed) -> anyhow::Result<()> {
        let mut anchors: Vec<Anchor> = self.given().iter().filter_map(Anchor::from_checkpoint).collect();
        // The user's anchor is stricter than the genesis: it also rules out a copy of the ledger that forked earlier.
        if anchors.is_empty() || self.localnet.is_some() {
            anchors.extend(self.genesis);
        }
        let mut cause = String::new();
        let verified = verify_ancestry(&anchors, block.voted, &mut |after, last| {
            let result = self.wait_for(
                &format!("block of slot {last}"),
                "sundog_getHeaders",
                &json!([after, last]),
            );
            let result = result.inspect_err(|error| cause = format!(" ({error})")).ok()?;
            let bytes = BASE64_STANDARD.decode(result.as_str()?).ok()?;
            self.ancestry_bytes += bytes.len();
            wire::decode(&bytes).ok()
        });
        // Below an anchor, a verified block can still have descendants that bypass it.
        if verified.is_ok() && anchors.iter().all(|anchor| anchor.slot() <= block.voted.0) {
            self.last_verified = Some(block.voted.1);
        }
        verified.map_err(|error| match error {
            AncestryError::OtherChain(_) => {
                anyhow!("refused: {error}; check --genesis or --checkpoint, or try another node")
            }
            _ => anyhow!(
                "refused: {error}{cause}; try another node, or pass a fresh --checkpoint from `sundog light \
                 checkpoint` on a node that you trust"
            ),
        })
    }

    fn given(&self) -> Vec<Checkpoint> {
        self.localnet
            .iter()
            .flat_map(published_checkpoints)
            .chain(self.checkpoints.iter().copied())
            .collect()
    }

    /// An account as of the newest root that the node serves, by the sum of all.
    pub(crate) fn among_all(&mut self, address: &Pubkey) -> anyhow::Result<(Slot, Confirmed, Option<State>)> {
        let newest = self
            .roots
            .slots()
            .context("the node does not list its roots")?
            .into_iter()
            .max();
        let slot = newest.context("the node does not serve a root yet; a new cluster needs about 250 slots")?;
        let bytes = self.roots.offer(slot, OFFER_BYTES_MAX)?;
        let offer: Offer = wire::decode(&bytes).map_err(refused)?;
        for stakes in &offer.root.stakes {
            // Stakes that nobody vouches for are left out.
            let _ = self.trust.add(stakes, &self.given());
        }
        self.load_stakes(offer.certificate.voted)?;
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
        ensure!(
            all.verify(&block).map_err(refused)? == slot,
            refused(Refusal::OtherBlock)
        );
        Ok((slot, block, found))
    }
}
