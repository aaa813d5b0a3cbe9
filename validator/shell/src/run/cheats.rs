//! Sends cheats as transactions and waits for them. It runs on the threads of RPC calls, never on the node's.

use crate::run::chain::NodeChain;
use solana_account::{Account, ReadableAccount as _};
use solana_keypair::Keypair;
use std::{
    sync::{Arc, Mutex},
    time::{Duration, Instant},
};
use sundog_cheats::{AccountChange, CHEATS_BYTES_MAX, Cheat, Payload, Refusal, program, token};
use sundog_net::fork::{self, BATCH_MAX};
use sundog_node::View;
use sundog_platform::lock;
use sundog_rpc::{
    Chain as _, Commitment,
    chain::Submission,
    cheater::{CheatError, Cheater},
};
use sundog_runtime::Bank;
use sundog_types::{
    Pubkey, Signature, Slot,
    bounded::{BoundedMap, Evict},
    transaction::encode_transaction,
};

/// How often a waiting call looks at the node's view.
const LOOK_EVERY: Duration = Duration::from_millis(5);
/// The cluster counts as halted once it has confirmed nothing for both this time and this many slots.
const HALT_TIME: Duration = Duration::from_secs(10);
const HALT_SLOTS: u32 = 25;
/// A cluster that confirms blocks but roots none for so many of those periods is halted too.
const ROOTLESS_PERIODS: u32 = 6;
/// Parts of a large write that are sent before the first must be confirmed: a megabyte, which fits any queue.
const PARTS_IN_FLIGHT: usize = 256;
/// Addresses that are remembered as absent at the source. One that is evicted is looked up in the localnet's cache.
const ABSENT_MAX: usize = 65_536;

/// What a node keeps for cheats.
pub(super) struct Cheats {
    /// Where it gets a fork's accounts.
    source: Option<String>,
    absent: Mutex<BoundedMap<Pubkey, ()>>,
    /// Held during a large write, since all of this node's use the same staging accounts.
    upload: Mutex<()>,
}

impl Cheats {
    pub(super) const fn new(source: Option<String>) -> Self {
        Self { source, absent: Mutex::new(BoundedMap::new(ABSENT_MAX, Evict::Lowest)), upload: Mutex::new(()) }
    }
}

/// A transaction on its way, and the last block height at which it can land.
type Sent = (Signature, u64);

fn bank_at(view: &View, commitment: Commitment) -> &Arc<Bank> {
    match commitment {
        Commitment::Processed => &view.processed,
        Commitment::Confirmed => &view.confirmed,
        Commitment::Finalized => &view.finalized,
    }
}

impl NodeChain {
    /// Calls `poll` until it has a result, or the cluster halts.
    fn wait<T>(&self, mut poll: impl FnMut(&View) -> Option<Result<T, CheatError>>) -> Result<T, CheatError> {
        let mut progress = [(Slot::ZERO, Instant::now()); 2];
        loop {
            let view = self.view();
            if let Some(result) = poll(&view) {
                return result;
            }
            let period = HALT_TIME.max(view.processed.slot_time(view.processed.slot()).duration * HALT_SLOTS);
            let levels =
                [("confirmed", &view.confirmed, period), ("finalized", &view.finalized, period * ROOTLESS_PERIODS)];
            for ((slot, since), (level, bank, limit)) in progress.iter_mut().zip(levels) {
                if bank.slot() != *slot {
                    (*slot, *since) = (bank.slot(), Instant::now());
                } else if since.elapsed() > limit {
                    return Err(CheatError::Failed(format!(
                        "The cluster is halted, or this node is cut off: it has {level} no block for {} s. The cheat may \
                         still take effect after a recovery; `sundog localnet status` names the cause",
                        limit.as_secs()
                    )));
                }
            }
            std::thread::sleep(LOOK_EVERY);
        }
    }

    fn send(&self, authority: &Keypair, payload: &Payload) -> Result<Sent, CheatError> {
        self.wait(|view| {
            let blockhash = view.confirmed.last_blockhash();
            let last_valid = view.confirmed.last_valid_block_height(&blockhash)?;
            let transaction = payload.sign(authority, blockhash, rand::random());
            let signature = transaction.signatures[0];
            let bytes = encode_transaction(&transaction);
            let submission =
                Submission { bytes, signature, last_valid_block_height: Some(last_valid), retries_max: None };
            self.submit(submission).ok().map(|()| Ok((signature, last_valid)))
        })
    }

    /// Waits until a transaction has reached a commitment, and returns its slot.
    fn landed(&self, (signature, last_valid): Sent, commitment: Commitment) -> Result<Slot, CheatError> {
        self.wait(|view| match bank_at(view, commitment).signature_status(&signature) {
            Some((slot, Ok(()))) => Some(Ok(Slot::new(slot))),
            Some((_, Err(error))) => Some(Err(CheatError::Failed(format!("The cheat transaction failed: {error}")))),
            None if bank_at(view, commitment).block_height() > last_valid => Some(Err(CheatError::Failed(format!(
                "The cheat expired and changed nothing; `sundog explain {signature}` says why"
            )))),
            None => None,
        })
    }

    fn land(&self, cheats: Vec<Cheat>, commitment: Commitment) -> Result<Slot, CheatError> {
        let authority = self.faucet.as_ref().expect("a node without the authority's key takes no cheats");
        let whole = Payload::Apply(cheats);
        sundog_cheats::plan(&self.view().processed.cheat_state(), &whole)?;
        let Payload::Apply(cheats) = whole else { unreachable!("it was made above") };
        let sender = u64::from_le_bytes(*self.node().identity.as_array().first_chunk().expect("8 of 32 bytes"));
        let (parts, last) = Payload::of(cheats, sender)?;
        let upload = (!parts.is_empty()).then(|| lock(&self.cheats.upload));
        for window in parts.chunks(PARTS_IN_FLIGHT) {
            let sent: Vec<Sent> = window.iter().map(|part| self.send(authority, part)).collect::<Result<_, _>>()?;
            sent.into_iter().try_for_each(|sent| self.landed(sent, Commitment::Confirmed).map(drop))?;
        }
        let sent = self.send(authority, &last)?;
        self.landed(sent, Commitment::Confirmed)?;
        if last.is_staged(&self.view().confirmed.cheat_state()) {
            return Err(CheatError::Failed(Refusal::Incomplete.to_string()));
        }
        drop(upload);
        self.landed(sent, commitment)
    }

    /// The accounts that the source has at these addresses.
    fn fetch(&self, addresses: &[Pubkey]) -> Result<Vec<(Pubkey, Account)>, CheatError> {
        let failed =
            |why: &str| CheatError::Failed(format!("An account could not be fetched from the fork's source: {why}"));
        let source = self.cheats.source.as_deref().ok_or_else(|| failed("there is none"))?;
        let mut found = Vec::new();
        for batch in addresses.chunks(BATCH_MAX) {
            for (address, forked) in batch.iter().zip(fork::fetch(source, batch).map_err(|why| failed(&why))?) {
                let Some(forked) = forked.filter(|forked| forked.lamports > 0) else {
                    lock(&self.cheats.absent).insert(*address, ());
                    continue;
                };
                let (owner, data) =
                    forked.decode().ok_or_else(|| failed("its cache entry is damaged; delete the cache"))?;
                if self.is_protected(address, &owner) {
                    return Err(CheatError::Failed(format!(
                        "Account {address} cannot enter a running chain, because consensus depends on accounts of its \
                         owner {owner}; load it at genesis with --clone"
                    )));
                }
                let (lamports, executable) = (forked.lamports, forked.executable);
                found.push((*address, Account { lamports, data, owner, executable, rent_epoch: u64::MAX }));
            }
        }
        Ok(found)
    }
}

impl Cheater for NodeChain {
    fn apply(&self, cheats: Vec<Cheat>) -> Result<Slot, CheatError> {
        let slot = self.land(cheats, Commitment::Finalized)?;
        let bank = Arc::clone(&self.view().finalized);
        Ok(Slot::new(slot.get() + (bank.clock().slot - bank.slot().get())))
    }

    fn is_protected(&self, address: &Pubkey, owner: &Pubkey) -> bool {
        sundog_cheats::is_protected(&self.view().processed.cheat_state(), address, Some(owner))
    }

    fn forks(&self) -> bool {
        self.cheats.source.is_some()
    }

    fn is_missing(&self, address: &Pubkey, commitment: Commitment) -> bool {
        let view = self.view();
        let bank = bank_at(&view, commitment);
        self.cheats.source.is_some()
            && bank.account(address).is_none()
            && !lock(&self.cheats.absent).contains_key(address)
            && !sundog_cheats::is_protected(&bank.cheat_state(), address, None)
            && !sundog_cheats::was_closed(&bank.cheat_state(), address)
    }

    fn import(&self, addresses: &[Pubkey], commitment: Commitment) -> Result<(), CheatError> {
        let named = self.fetch(addresses)?;
        let needs =
            |(_, account): &(Pubkey, Account)| program::data_address(account).or_else(|| token::mint_of(account));
        let mut needed: Vec<Pubkey> =
            named.iter().filter_map(needs).filter(|address| !addresses.contains(address)).collect();
        needed.sort_unstable();
        needed.dedup();
        needed.retain(|address| self.is_missing(address, commitment));
        // Program data and mints go first, so that no account is visible without what it needs.
        let mut groups: Vec<Vec<Cheat>> = Vec::new();
        let mut room = 0;
        for (address, account) in self.fetch(&needed)?.into_iter().chain(named) {
            let bytes = account.data().len() + size_of::<Cheat>();
            if bytes > room {
                groups.push(Vec::new());
                room = CHEATS_BYTES_MAX;
            }
            room = room.saturating_sub(bytes);
            groups
                .last_mut()
                .expect("there is one")
                .push(Cheat::Import { address, account: AccountChange::from(account) });
        }
        let last = groups.pop();
        groups.into_iter().try_for_each(|group| self.land(group, Commitment::Confirmed).map(drop))?;
        last.map_or(Ok(()), |group| self.land(group, commitment).map(drop))
    }
}
