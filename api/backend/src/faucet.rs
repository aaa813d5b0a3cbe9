//! The faucet, which pays airdrops.
//!
//! An airdrop is a plain system transfer, as in Agave. Equal transfers with the same blockhash are one transaction, so
//! a repeated request takes another recent blockhash. Once all of those are used, we add a compute budget instruction
//! to make the transaction unique.

use crate::bank_facts::read;
use crate::node::NodeHandle;
use solana_account::ReadableAccount as _;
use solana_keypair::Keypair;
use solana_signer::Signer as _;
use solana_transaction::versioned::VersionedTransaction;
use std::sync::Mutex;
use sundog_rpc::chain::{AirdropRefusal, Submission};
use sundog_runtime::Bank;
use sundog_types::{
    Hash, LAMPORTS_PER_SOL, Pubkey, Signature,
    bounded::{BoundedMap, Evict},
    compact::CompactSort,
    cost::LAMPORTS_PER_SIGNATURE,
    lock,
    payments::{numbered_transfer, transfer},
};

/// The largest airdrop: a million SOL, which is enough for any test.
const AIRDROP_LAMPORTS_MAX: u64 = 1_000_000_000_000_000;
/// How many of the newest blockhashes are used. Even the oldest of them is valid for over 100 more blocks.
const BLOCKHASHES_MAX: usize = 32;
/// How many airdrops we remember: about as many as fit in a block. Those with the oldest blockhash are evicted, and the
/// bank's status cache knows them once they have landed.
const ISSUED_MAX: usize = 16_384;

/// What a client asks the faucet for.
pub(crate) struct Request {
    pub(crate) to: Pubkey,
    pub(crate) lamports: u64,
}

pub(crate) struct Faucet {
    /// On a chain with cheatcodes, this key also signs the transactions that carry them.
    pub(crate) keypair: Keypair,
    airdrops: Mutex<Airdrops>,
}

impl Faucet {
    pub(crate) fn new(keypair: Keypair) -> Self {
        Self {
            keypair,
            airdrops: Mutex::new(Airdrops::new()),
        }
    }

    /// Refuses an amount that is too large, or that the faucet cannot pay.
    pub(crate) fn check(&self, bank: &Bank, lamports: u64) -> Result<(), AirdropRefusal> {
        if lamports > AIRDROP_LAMPORTS_MAX {
            let sol = AIRDROP_LAMPORTS_MAX / LAMPORTS_PER_SOL;
            return Err(AirdropRefusal::Refused(format!(
                "The faucet pays at most {sol} SOL at a time; ask for less"
            )));
        }
        read(bank, |bank| check_funds(bank, &self.keypair.pubkey(), lamports))
            .map_err(|expired| AirdropRefusal::Refused(expired.to_string()))?
    }

    /// Signs and submits a transfer. It uses the client's `blockhash` if that is still valid.
    pub(crate) fn airdrop(
        &self,
        node: &NodeHandle,
        request: &Request,
        blockhash: Option<Hash>,
    ) -> Result<Signature, AirdropRefusal> {
        let view = node.view();
        let bank = &view.confirmed;

        let node_index = view.peers.iter().filter(|peer| peer.identity < view.identity).count();
        let candidates = match blockhash {
            Some(requested) if bank.is_blockhash_valid(&requested) => vec![requested],
            _ => blockhashes(bank, node_index, view.peers.len()),
        };
        let transaction = lock(&self.airdrops).sign(&self.keypair, request, bank, &candidates);

        let signature = transaction.signatures[0];
        let bytes = bincode::serialize(&transaction).expect("a transaction serializes");
        let last_valid_block_height = bank.last_valid_block_height(transaction.message.recent_blockhash());
        node.submit(Submission {
            bytes,
            signature,
            last_valid_block_height,
            retries_max: None,
        })?;
        Ok(signature)
    }
}

/// The airdrops that this node has signed.
struct Airdrops {
    /// By the blockhash's last valid block height, recipient and lamports.
    issued: BoundedMap<(Option<u64>, Pubkey, u64), ()>,
    /// Makes a transaction unique once every blockhash is used up.
    counter: u32,
}

impl Airdrops {
    fn new() -> Self {
        Self {
            issued: BoundedMap::new(ISSUED_MAX, Evict::Lowest),
            counter: rand::random(),
        }
    }

    /// Signs a transaction that differs from all earlier ones, with the first of `blockhashes` that allows it.
    fn sign(&mut self, faucet: &Keypair, request: &Request, bank: &Bank, blockhashes: &[Hash]) -> VersionedTransaction {
        for blockhash in blockhashes {
            let key = (bank.last_valid_block_height(blockhash), request.to, request.lamports);
            if self.issued.contains_key(&key) {
                continue;
            }

            // Making room first keeps the new entry even if its blockhash is the oldest.
            if self.issued.len() == ISSUED_MAX {
                self.issued.pop_first();
            }
            self.issued.insert(key, ());

            let transaction = transfer(faucet, &request.to, request.lamports, *blockhash);
            if bank.signature_status(&transaction.signatures[0]).is_none() {
                return transaction;
            }
        }

        self.counter = self.counter.wrapping_add(1);
        let blockhash = blockhashes.first().copied().unwrap_or_else(|| bank.last_blockhash());
        numbered_transfer(faucet, &request.to, request.lamports, (blockhash, self.counter))
    }
}

/// A bank's recent blockhashes, in the order in which the node with this `node_index` among all `nodes` tries them.
///
/// All nodes share the faucet's key. Each prefers different blockhashes, so that equal requests to two nodes rarely
/// become the same transaction.
fn blockhashes(bank: &Bank, node_index: usize, nodes: usize) -> Vec<Hash> {
    let sysvar = bank
        .account(&solana_sdk_ids::sysvar::recent_blockhashes::ID)
        .unwrap_or_default();
    let recent: Vec<(Hash, u64)> = bincode::deserialize(sysvar.data()).unwrap_or_default();

    // The genesis blockhashes charge no fee, which would make an airdrop's balances unlike any other transfer's.
    // We use them only while there are no others.
    let with_fee = recent
        .iter()
        .take(BLOCKHASHES_MAX)
        .filter(|(_, price)| *price > 0 || recent[0].1 == 0);
    let mut hashes: Vec<Hash> = with_fee.map(|(hash, _)| *hash).collect();

    let owner = |hash: &Hash| bank.last_valid_block_height(hash).unwrap_or_default() as usize % nodes.max(1);
    hashes.compact_sort_by_key(|hash| owner(hash) != node_index);
    hashes
}

/// Refuses an airdrop that would fail on chain. After the fee, the faucet must be rent-exempt or empty.
fn check_funds(bank: &Bank, faucet: &Pubkey, lamports: u64) -> Result<(), AirdropRefusal> {
    let held = bank.balance(faucet);
    let after_fee = held.saturating_sub(LAMPORTS_PER_SIGNATURE);
    let spare = after_fee.checked_sub(bank.rent_minimum(0));
    if spare.is_some_and(|spare| lamports <= spare || lamports == after_fee) {
        return Ok(());
    }
    Err(AirdropRefusal::Refused(format!(
        "The faucet holds only {held} lamports, and can spare {} after its fee and rent; ask for less, or reset the \
         localnet",
        spare.unwrap_or(0)
    )))
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use std::{collections::BTreeSet, sync::Arc};
    use sundog_ledger::MemoryStore;
    use sundog_runtime::{
        RootedAccounts,
        genesis::{GenesisValidator, LocalnetGenesis},
    };

    const PAYEE: Pubkey = Pubkey::new_from_array([9; 32]);
    const SOL: u64 = 1_000_000_000;

    fn faucet() -> Keypair {
        Keypair::new_from_array([1; 32])
    }

    /// An open bank on top of six blocks.
    pub(crate) fn bank() -> Bank {
        let [identity, vote, stake] = [2, 3, 4].map(|byte| Pubkey::new_from_array([byte; 32]));
        let validator = GenesisValidator {
            identity,
            identity_lamports: SOL,
            vote,
            vote_authority: vote,
            vote_lamports: 0,
            stake,
            delegated: SOL,
        };
        let genesis = LocalnetGenesis::new(0, faucet().pubkey(), vec![validator])
            .build(&sundog_runtime::genesis::GenesisRules::new(sundog_runtime::Rules::V3_1))
            .expect("a genesis");
        let accounts = Arc::new(RootedAccounts::new(Arc::new(MemoryStore::new())));
        let child = |parent: Arc<Bank>| Bank::child(&parent, parent.slot().next(), identity);
        (1..=6).fold(
            child(Bank::genesis_block(&genesis, accounts).expect("a bank")),
            |mut bank, height| {
                while !bank.is_complete() {
                    bank.register_tick(&Hash::new_from_array([height; 32]));
                }
                bank.freeze();
                child(Arc::new(bank))
            },
        )
    }

    fn request(airdrops: &mut Airdrops, bank: &Bank, node_index: usize) -> VersionedTransaction {
        airdrops.sign(
            &faucet(),
            &Request {
                to: PAYEE,
                lamports: SOL,
            },
            bank,
            &blockhashes(bank, node_index, 3),
        )
    }

    #[test]
    fn the_faucet_keeps_back_its_fee_and_its_rent() {
        let (bank, faucet) = (bank(), faucet().pubkey());
        let after_fee = bank.balance(&faucet) - LAMPORTS_PER_SIGNATURE;
        let spare = after_fee - bank.rent_minimum(0);
        let pays =
            [spare, spare + 1, after_fee, after_fee + 1].map(|amount| check_funds(&bank, &faucet, amount).is_ok());
        assert_eq!(pays, [true, false, true, false]);
    }

    #[test]
    fn equal_airdrops_all_pay_and_are_plain_transfers_while_blockhashes_last() {
        let mut bank = bank();
        let mut airdrops = Airdrops::new();
        let batch: Vec<_> = (0..8).map(|_| request(&mut airdrops, &bank, 0)).collect();
        let instructions: Vec<_> = batch.iter().map(|each| each.message.instructions().len()).collect();
        assert_eq!(instructions, [1, 1, 1, 1, 1, 1, 2, 2]);
        bank.commit(bank.execute(batch));
        assert_eq!(bank.balance(&PAYEE), 8 * SOL);
    }

    #[test]
    fn different_nodes_sign_different_transactions_for_the_same_request() {
        let bank = bank();
        let signatures: BTreeSet<_> = (0..3)
            .map(|node_index| request(&mut Airdrops::new(), &bank, node_index).signatures)
            .collect();
        assert_eq!(signatures.len(), 3);
    }

    #[test]
    fn an_evicted_airdrop_that_has_landed_is_not_signed_again() {
        let mut bank = bank();
        let mut airdrops = Airdrops::new();
        let first = request(&mut airdrops, &bank, 0);
        bank.commit(bank.execute(vec![first.clone()]));
        for lamports in 0..ISSUED_MAX as u64 {
            airdrops.issued.insert((Some(u64::MAX), PAYEE, lamports), ());
        }
        assert_ne!(request(&mut airdrops, &bank, 0), first);
        assert_eq!(airdrops.issued.len(), ISSUED_MAX);
    }
}
