//! Test conveniences that change execution, and that every node must therefore take from the genesis
//! (protocol/banks.md#genesis).
//!
//! They are stored in an account. The genesis keeps Agave's format that way, and snapshots and state sync carry them
//! under the bank hash. A chain without the account follows Solana's rules.

use super::minimum_lamports;
use serde::{Deserialize, Serialize};
use solana_account::{Account, ReadableAccount};
use solana_sdk_ids::sysvar;
use sundog_types::Pubkey;

/// The letters that follow the other settings, in this order, for the settings that are on.
const INSTANT: u8 = b'I';
const READS_LATEST: u8 = b'L';
const CONFIRMS_SENDS: u8 = b'S';
const SKIPS_SIGNATURES: u8 = b'V';
const PACES_CONFIRMATIONS: u8 = b'P';
const SKIPS_INSTRUCTION_PROFILES: u8 = b'N';
/// This one comes last, and two little-endian bytes follow it.
const BLOCKHASH_BLOCKS: u8 = b'B';

/// The ways in which a chain departs from Solana's rules. The default changes nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChainSettings {
    /// Whether the Clock sysvar jumps to the voters' time after a pause, regardless of Solana's drift bound.
    pub clock_catches_up: bool,
    /// The compute units that every transaction except a simple vote may use, whatever it requests.
    pub compute_unit_limit: Option<u32>,
    /// The size at which a transaction's logs are truncated, instead of 10,000 bytes.
    pub log_messages_bytes_limit: Option<u32>,
    /// Whether transactions on slot 0's blockhash pay fees. In Agave they are free, and clients that ask for a finalized
    /// blockhash get that one until the first root.
    pub fees_from_genesis: bool,
    /// Whether leaders end their blocks early while transactions await finality (protocol/poh.md#instant-slots). It is
    /// stored as one more byte, and only if set, so that other chains keep their genesis hash.
    #[serde(skip)]
    pub instant: bool,
    /// Whether RPC serves confirmed state at `finalized`, and runs preflight on the newest bank. Leaders of an instant
    /// chain then rush to finality only on request. It needs cheatcodes, and is stored like `instant`.
    #[serde(skip)]
    pub reads_latest: bool,
    /// Whether `sendTransaction` responds once the transaction is confirmed. It is stored like `instant`.
    #[serde(skip)]
    pub confirms_sends: bool,
    /// Whether `skipSigVerify` is the default of `sendTransaction`. It needs cheatcodes, and is stored like `instant`.
    #[serde(skip)]
    pub skips_signatures: bool,
    /// Whether RPC reports a transaction as confirmed only once a slot time is over. It is stored like `instant`.
    #[serde(skip)]
    pub paces_confirmations: bool,
    /// Whether transaction profiles leave out their instructions. It is stored like `instant`.
    #[serde(skip)]
    pub skips_instruction_profiles: bool,
    /// For how many blocks a blockhash is valid, instead of 150. It is stored only if set.
    #[serde(skip)]
    pub blockhash_blocks: Option<u16>,
}

/// How long a transaction can land on its blockhash.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum BlockhashLifetime {
    /// Solana's 150 blocks.
    Standard,
    /// Up to this many blocks, for a chain on which 150 pass within seconds.
    Extended(u64),
}

/// How far the voters' timestamps may move the clock from the time that slots measure.
#[derive(Clone, Copy)]
pub(crate) enum ClockDrift {
    /// As far as Solana allows.
    Bounded,
    /// The same, with a jump after a pause.
    CatchingUp,
    /// Without limit, because slots that end early do not measure time.
    Unbounded,
}

impl ChainSettings {
    /// The address of the settings account. It has no private key and a sysvar's owner, so no transaction can create
    /// the account or change its data.
    pub const ADDRESS: Pubkey = Pubkey::from_str_const("SundogSettings11111111111111111111111111111");

    /// The account to put into a genesis at [`Self::ADDRESS`]. The default settings need none.
    #[must_use]
    pub fn to_account(self) -> Option<Account> {
        let data = self.encode();
        let lamports = minimum_lamports(data.len());
        let account = Account {
            lamports,
            data,
            owner: sysvar::ID,
            executable: false,
            rent_epoch: u64::MAX,
        };
        (self != Self::default()).then_some(account)
    }

    /// Reads the account at [`Self::ADDRESS`]. Returns `None` if its format is unknown.
    #[must_use]
    pub fn decode(account: Option<&impl ReadableAccount>) -> Option<Self> {
        // Anybody can send lamports to the address, which creates a system account there.
        let Some(account) = account.filter(|account| sysvar::check_id(account.owner())) else {
            return Some(Self::default());
        };
        let mut rest = account.data();
        let usual: Self = bincode::deserialize_from(&mut rest).ok()?;
        let (rest, blockhash_blocks) = match rest {
            [letters @ .., BLOCKHASH_BLOCKS, low, high] => (letters, Some(u16::from_le_bytes([*low, *high]))),
            letters => (letters, None),
        };
        let settings = Self {
            blockhash_blocks,
            instant: rest.contains(&INSTANT),
            reads_latest: rest.contains(&READS_LATEST),
            confirms_sends: rest.contains(&CONFIRMS_SENDS),
            skips_signatures: rest.contains(&SKIPS_SIGNATURES),
            paces_confirmations: rest.contains(&PACES_CONFIRMATIONS),
            skips_instruction_profiles: rest.contains(&SKIPS_INSTRUCTION_PROFILES),
            ..usual
        };
        (settings.encode() == account.data()).then_some(settings)
    }

    /// Whether plain transfers may bypass the SVM. The fast path neither meters compute nor truncates logs, so it needs
    /// limits that its longest transaction cannot reach.
    pub(crate) fn allows_fast_transfers(self) -> bool {
        const UNREACHABLE: u32 = 10_000;
        let limits = [self.compute_unit_limit, self.log_messages_bytes_limit];
        limits.into_iter().flatten().all(|limit| limit >= UNREACHABLE)
    }

    pub(crate) const fn blockhash_lifetime(self) -> BlockhashLifetime {
        match self.blockhash_blocks {
            Some(blocks) => BlockhashLifetime::Extended(blocks as u64),
            None if self.instant => BlockhashLifetime::Extended(u64::MAX),
            None => BlockhashLifetime::Standard,
        }
    }

    pub(crate) const fn clock_drift(self) -> ClockDrift {
        if self.instant {
            ClockDrift::Unbounded
        } else if self.clock_catches_up {
            ClockDrift::CatchingUp
        } else {
            ClockDrift::Bounded
        }
    }

    fn encode(self) -> Vec<u8> {
        let mut bytes = bincode::serialize(&self).expect("plain values always encode");
        bytes.extend(self.instant.then_some(INSTANT));
        bytes.extend(self.reads_latest.then_some(READS_LATEST));
        bytes.extend(self.confirms_sends.then_some(CONFIRMS_SENDS));
        bytes.extend(self.skips_signatures.then_some(SKIPS_SIGNATURES));
        bytes.extend(self.paces_confirmations.then_some(PACES_CONFIRMATIONS));
        bytes.extend(self.skips_instruction_profiles.then_some(SKIPS_INSTRUCTION_PROFILES));
        if let Some(blocks) = self.blockhash_blocks {
            bytes.push(BLOCKHASH_BLOCKS);
            bytes.extend(blocks.to_le_bytes());
        }
        bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_blockhash_lifetime_is_mistaken_for_a_letter() {
        for blocks in 0..=u16::MAX {
            let settings = ChainSettings {
                blockhash_blocks: Some(blocks),
                reads_latest: true,
                ..ChainSettings::default()
            };
            assert_eq!(ChainSettings::decode(settings.to_account().as_ref()), Some(settings));
        }
    }
}
