//! Cheatcodes: transactions that set accounts and move the clock, and what they do to a chain's state.
//!
//! # Design
//!
//! ```text
//!   Cheat -- Payload::of --> transactions signed by the authority --> block --> plan --> account writes
//! ```
//!
//! A cheat is an ordinary transaction in an ordinary block, so every node applies it and reaches the same bank hash.
//! The SVM only charges its fee. The bank applies it when the block ends, which makes the result independent of how a
//! node batches the block's transactions (protocol/cheats.md).
//!
//! # Invariants
//! - All cheats of one payload take effect, or none does.
//! - All state is in accounts, so restart, snapshots and state sync need no special case.
//! - No cheat changes an account that consensus depends on, except to request a feature gate as its key holder could.
//!
//! # What this crate does not know
//! Banks, RPC, and where imported accounts come from.

mod cheat;
pub mod clock;
pub mod detached;
pub mod gate_schedule;
mod mint;
mod payload;
mod plan;
pub mod program;
pub mod provisional;
mod state;
#[cfg(test)]
mod tests;
mod timeline;
pub mod token;

pub use cheat::{AccountChange, Cheat, ConfidentialMintChange, Destination, MintChange, Refusal, TokenChange};
/// Account data as Surfpool's methods take it.
pub use hex::{decode as from_hex, encode as to_hex};
pub use payload::Payload;
pub use plan::{Writes, check, plan};
pub use state::{State, is_protected, is_tombstone, tombstone, was_closed};
pub use timeline::{TIMELINE, Timeline};

use sha2::{Digest as _, Sha256};
use solana_account::{Account, ReadableAccount};
use solana_sdk_ids::native_loader;
use solana_transaction::versioned::VersionedTransaction;
use sundog_types::Pubkey;

/// The program that cheat transactions call. Its account names the authority, and only a genesis can create it.
pub const PROGRAM: Pubkey = Pubkey::from_str_const("SundogCheats1111111111111111111111111111111");
/// The largest account, in bytes.
pub const ACCOUNT_BYTES_MAX: usize = 10 << 20;

/// The most bytes of cheats that take effect together: the largest account, with room for small ones beside it.
pub const CHEATS_BYTES_MAX: usize = 11 << 20;

/// The genesis account at [`PROGRAM`] that lets `authority` cheat.
#[must_use]
pub fn program_account(authority: &Pubkey) -> Account {
    let data = authority.to_bytes().to_vec();
    Account {
        lamports: 1,
        data,
        owner: native_loader::ID,
        executable: true,
        rent_epoch: u64::MAX,
    }
}

/// The accounts that give a new chain cheatcodes, with one slot numbering for programs and clients.
#[must_use]
pub fn genesis_accounts(authority: &Pubkey) -> [(Pubkey, Account); 2] {
    [
        (PROGRAM, program_account(authority)),
        (TIMELINE, Timeline::default().to_account()),
    ]
}

/// The authority that the account at [`PROGRAM`] names. Lamports sent to that address create no authority.
#[must_use]
pub fn authority(program: &impl ReadableAccount) -> Option<Pubkey> {
    Pubkey::try_from(program.data())
        .ok()
        .filter(|_| native_loader::check_id(program.owner()))
}

/// Whether a transaction calls the cheat program. On a chain with cheatcodes, only cheats can.
#[must_use]
pub fn is_cheat(transaction: &VersionedTransaction) -> bool {
    let message = &transaction.message;
    let [instruction] = message.instructions() else {
        return false;
    };
    message
        .static_account_keys()
        .get(usize::from(instruction.program_id_index))
        == Some(&PROGRAM)
}

/// The address of one of the program's own accounts. Nobody has its private key.
fn own_address(kind: &str, name: &[u8]) -> Pubkey {
    Pubkey::new_from_array(
        Sha256::new()
            .chain_update(PROGRAM)
            .chain_update(kind)
            .chain_update(name)
            .finalize()
            .into(),
    )
}

fn own_account(data: Vec<u8>) -> Account {
    Account {
        lamports: 1,
        data,
        owner: PROGRAM,
        executable: false,
        rent_epoch: u64::MAX,
    }
}

/// What a cheat starts from where no account exists. Its rent epoch is 0, as in Surfpool.
fn new_account() -> Account {
    Account {
        rent_epoch: 0,
        ..Account::default()
    }
}
