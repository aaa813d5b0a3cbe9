//! Makes a transaction of instructions: other listed accounts, its limits, its lifetime, its version and its signatures.

use super::{
    nonces,
    scene::{Scene, Usage},
    tables,
};
use rand::Rng as _;
use solana_instruction::{AccountMeta, Instruction};
use solana_message::{AddressLookupTableAccount, Message, VersionedMessage, v0, v1};
use solana_sdk_ids::compute_budget;
use solana_signer::Signer as _;
use solana_system_interface::instruction as system;
use solana_transaction::versioned::VersionedTransaction;
use sundog_runtime::Rules;
use sundog_types::{Hash, Pubkey, Signature, transaction::encoded_length};

const PACKET_BYTES: usize = 1_232;
/// Limits that no action reaches.
const AMPLE: Usage = Usage {
    units: 500_000,
    loaded_bytes: 4 << 20,
};

/// The compute budget program's instructions.
const SET_UNIT_LIMIT: u8 = 2;
const SET_UNIT_PRICE: u8 = 3;
const SET_LOADED_BYTES_LIMIT: u8 = 4;

const LISTING: &str = "other accounts listed";
const NONCE: &str = "durable nonce";
const LOOKUP: &str = "lookup";
const VERSION_1: &str = "version 1";
const PRIORITY: &str = "priority fee";
const EXACT: &str = "exact limits";
pub(super) const PURPOSES: [&str; 6] = [LISTING, NONCE, LOOKUP, VERSION_1, PRIORITY, EXACT];

enum Version {
    Legacy,
    Zero(Option<AddressLookupTableAccount>),
    One,
}

struct Envelope {
    payer: Pubkey,
    instructions: Vec<Instruction>,
    blockhash: Hash,
    version: Version,
    /// In micro-lamports for each unit, or in version 1 in lamports.
    priority: Option<u64>,
}

/// Adds to `purposes` what it chose. `None` if the transaction does not fit into a packet, or needs a forgotten key.
pub(super) fn seal(
    scene: &mut Scene<'_>,
    mut instructions: Vec<Instruction>,
    purposes: &mut Vec<&'static str>,
) -> Option<VersionedTransaction> {
    if scene.rng.gen_bool(0.25) {
        let mut listing = system::transfer(&scene.payer, &scene.payer, 0);
        for _ in 0..scene.rng.gen_range(1..=3) {
            listing.accounts.push(AccountMeta::new_readonly(scene.any(), false));
        }
        instructions.push(listing);
        purposes.push(LISTING);
    }
    // Whatever the transaction has done so far is rolled back.
    if scene.rng.gen_bool(0.04) {
        instructions.push(system::transfer(&scene.payer, &scene.authority, u64::MAX));
    }

    let mut blockhash = scene.chain.blockhash();
    if scene.rng.gen_bool(0.08)
        && let Some(nonce) = nonces::find(scene)
    {
        instructions.insert(0, system::advance_nonce_account(&nonce.key, &nonce.authority));
        blockhash = nonce.value;
        purposes.push(NONCE);
    }

    let version = match scene.rng.gen_range(0..10) {
        0..2 => Version::Zero(tables::find(scene)),
        2 if scene.cast.options.rules == Rules::V4_4 => Version::One,
        _ => Version::Legacy,
    };
    let envelope = Envelope {
        payer: scene.payer,
        instructions,
        blockhash,
        version,
        priority: scene.rng.gen_bool(0.1).then(|| scene.rng.gen_range(1..100_000)),
    };

    let mut limits = None;
    if scene.rng.gen_bool(0.3)
        && let Some(mut used) = scene.chain.simulate(&unsigned(envelope.message(Some(AMPLE))?))
    {
        match scene.rng.gen_range(0..8) {
            0 => used.units = used.units.saturating_sub(1),
            1 => used.loaded_bytes = used.loaded_bytes.saturating_sub(1),
            _ => purposes.push(EXACT),
        }
        limits = Some(used);
    }

    let message = envelope.message(limits)?;
    let has_lookup = message
        .address_table_lookups()
        .is_some_and(|lookups| !lookups.is_empty());
    purposes.extend(has_lookup.then_some(LOOKUP));
    purposes.extend(matches!(message, VersionedMessage::V1(_)).then_some(VERSION_1));
    purposes.extend(envelope.priority.map(|_| PRIORITY));
    sign(scene, message).filter(|transaction| encoded_length(transaction) <= PACKET_BYTES)
}

impl Envelope {
    fn message(&self, limits: Option<Usage>) -> Option<VersionedMessage> {
        let Self { payer, blockhash, .. } = *self;
        match &self.version {
            Version::Legacy => {
                let message = Message::new_with_blockhash(&self.budgeted(limits), Some(&payer), &blockhash);
                Some(VersionedMessage::Legacy(message))
            }
            Version::Zero(table) => {
                let message = v0::Message::try_compile(&payer, &self.budgeted(limits), table.as_slice(), blockhash);
                message.ok().map(VersionedMessage::V0)
            }
            Version::One => {
                let limits = limits.unwrap_or(AMPLE);
                let config = v1::TransactionConfig::empty()
                    .with_priority_fee(self.priority.unwrap_or(0))
                    .with_compute_unit_limit(limits.units)
                    .with_loaded_accounts_data_size_limit(limits.loaded_bytes);
                let compiled = Message::new(&self.instructions, Some(&payer));
                Some(VersionedMessage::V1(v1::Message {
                    header: compiled.header,
                    config,
                    lifetime_specifier: blockhash,
                    account_keys: compiled.account_keys,
                    instructions: compiled.instructions,
                }))
            }
        }
    }

    /// The instructions with those of the compute budget. These come last, because a nonce must be advanced first.
    fn budgeted(&self, limits: Option<Usage>) -> Vec<Instruction> {
        let mut instructions = self.instructions.clone();
        if let Some(price) = self.priority {
            instructions.push(budget(&(SET_UNIT_PRICE, price)));
        }
        if let Some(limits) = limits {
            instructions.push(budget(&(SET_UNIT_LIMIT, limits.units)));
            instructions.push(budget(&(SET_LOADED_BYTES_LIMIT, limits.loaded_bytes)));
        }
        instructions
    }
}

fn budget(data: &impl serde::Serialize) -> Instruction {
    Instruction::new_with_bincode(compute_budget::ID, data, Vec::new())
}

fn unsigned(message: VersionedMessage) -> VersionedTransaction {
    VersionedTransaction {
        signatures: vec![Signature::default(); message.header().num_required_signatures.into()],
        message,
    }
}

fn sign(scene: &Scene<'_>, message: VersionedMessage) -> Option<VersionedTransaction> {
    let bytes = message.serialize();
    let mut transaction = unsigned(message);
    let signers = transaction.message.static_account_keys();
    for (signature, key) in transaction.signatures.iter_mut().zip(signers) {
        *signature = scene.cast.keypair(key)?.sign_message(&bytes);
    }
    Some(transaction)
}
