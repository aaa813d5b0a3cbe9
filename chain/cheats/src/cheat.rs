//! What a cheat can ask for. Ledgers store these types in bincode, so add variants only at the end, and change none.

use crate::{ACCOUNT_BYTES_MAX, CHEATS_BYTES_MAX};
use serde::{Deserialize, Serialize};
use serde_bytes as as_bytes;
use solana_account::Account;
use sundog_types::Pubkey;

/// One change to a chain's state.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cheat {
    /// Changes, creates or removes an account.
    SetAccount { address: Pubkey, change: AccountChange },
    /// Changes or creates an associated token account. `program` is the token program.
    SetTokenAccount {
        owner: Pubkey,
        mint: Pubkey,
        program: Pubkey,
        change: TokenChange,
    },
    /// Moves the Clock sysvar forward. A destination that has passed changes nothing.
    TimeTravel(Destination),
    /// Freezes the Clock sysvar's timestamp.
    PauseClock,
    /// Lets the timestamp continue from where it stands.
    ResumeClock,
    /// Removes an account, with its program data, so that a fork imports it again.
    ResetAccount(Pubkey),
    /// Writes code into an upgradeable program, and creates the program if needed.
    WriteProgram {
        program: Pubkey,
        offset: u64,
        #[serde(with = "as_bytes")]
        bytes: Vec<u8>,
        authority: Option<Pubkey>,
    },
    /// Sets or removes a program's upgrade authority.
    SetProgramAuthority { program: Pubkey, authority: Option<Pubkey> },
    /// Creates an account from another cluster, unless it exists or was closed on this chain. A provisional account is
    /// merged with it.
    Import { address: Pubkey, account: AccountChange },
    /// Like [`Self::SetAccount`], but a new account without a balance gets the rent-exempt minimum, so that it exists.
    PutAccount { address: Pubkey, change: AccountChange },
    /// Sets the Clock sysvar's timestamp, also to the past, and moves its slot forward to `slot`.
    SetClock { slot: u64, timestamp: i64 },
    /// Moves the Clock sysvar forward to where a fork's source is. A time that was paused or set back stays.
    CatchUp { slot: u64, timestamp: i64 },
    /// Removes these accounts and tombstones, and undoes all changes to the clock. Protected accounts stay.
    ResetNetwork { remove: Vec<Pubkey> },
    /// Keeps the Clock sysvar's timestamp until the ledger's own clock has passed `until`, for a few seconds at most.
    /// It needs a chain with a [`Timeline`](crate::Timeline).
    HoldTime { until: i64 },
    /// Makes a feature gate pending, so that the next epoch activates it. With `travel`, the clock also moves to where
    /// the gate has its whole effect.
    ActivateFeature { gate: Pubkey, travel: bool },
    /// Makes an address [provisional](crate::provisional), so that a fork can fund it without its source.
    AssumeAbsent(Pubkey),
    /// Ends that assumption, because the source has no account there.
    ConfirmAbsent(Pubkey),
    /// Changes or creates a mint. Without a `program`, a new one belongs to SPL Token.
    SetMint {
        mint: Pubkey,
        program: Option<Pubkey>,
        change: MintChange,
    },
}

/// New values for an account. Fields that are `None` keep theirs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AccountChange {
    /// Zero removes the account.
    pub lamports: Option<u64>,
    #[serde(with = "as_bytes")]
    pub data: Option<Vec<u8>>,
    pub owner: Option<Pubkey>,
    pub executable: Option<bool>,
    pub rent_epoch: Option<u64>,
}

impl AccountChange {
    /// Whether the result does not depend on the account's earlier state.
    #[must_use]
    pub fn is_whole(&self) -> bool {
        self.lamports == Some(0) || (self.lamports.is_some() && self.data.is_some() && self.owner.is_some())
    }
}

impl From<Account> for AccountChange {
    fn from(
        Account {
            lamports,
            data,
            owner,
            executable,
            rent_epoch,
        }: Account,
    ) -> Self {
        Self {
            lamports: Some(lamports),
            data: Some(data),
            owner: Some(owner),
            executable: Some(executable),
            rent_epoch: Some(rent_epoch),
        }
    }
}

/// New values for a token account. Fields that are `None` keep theirs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenChange {
    /// In base units.
    pub amount: Option<u64>,
    /// The token program's number for the state: see [`crate::token::STATES`].
    pub state: Option<u8>,
    pub delegate: Option<Option<Pubkey>>,
    pub delegated_amount: Option<u64>,
    pub close_authority: Option<Option<Pubkey>>,
}

/// New values for a mint. Fields that are `None` keep theirs.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MintChange {
    pub decimals: Option<u8>,
    /// In base units.
    pub supply: Option<u64>,
    pub mint_authority: Option<Option<Pubkey>>,
    pub confidential: Option<ConfidentialMintChange>,
}

/// New values for Token-2022's confidential transfer extension, which is added if the mint lacks it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConfidentialMintChange {
    pub authority: Option<Option<Pubkey>>,
    /// An ElGamal public key.
    pub auditor: Option<Option<[u8; 32]>>,
    /// A new extension approves them.
    pub approves_new_accounts: Option<bool>,
}

/// Where the clock moves to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Destination {
    /// In seconds since the Unix epoch.
    Timestamp(i64),
    Slot(u64),
    /// The first slot of this epoch.
    Epoch(u64),
}

/// Why cheats cannot be applied.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    #[error(
        "consensus depends on account {0}; cheats cannot change sysvars, builtins, feature gates, the faucet, or \
         the identity, vote account and active stake of this cluster's validators"
    )]
    Protected(Pubkey),
    #[error("account {0} would exceed the maximum account size of {ACCOUNT_BYTES_MAX} bytes")]
    AccountTooLarge(Pubkey),
    #[error("these cheats take more than {CHEATS_BYTES_MAX} bytes; split them")]
    TooLarge,
    #[error("the total supply would overflow; set fewer lamports")]
    Supply,
    #[error("Invalid program account {0}")]
    NotUpgradeable(Pubkey),
    #[error("the clock cannot move beyond the year 9999")]
    TooFar,
    #[error("the parts of a large write are missing or damaged; send it again")]
    Incomplete,
    #[error("this chain's rules have no feature gate {0}; `sundog features` lists the gates")]
    UnknownGate(Pubkey),
    #[error("Sundog does not implement the feature gate {0}; `sundog features` lists the supported gates")]
    UnsupportedGate(&'static str),
    #[error("a running chain cannot migrate to Alpenglow; create one with --alpenglow instead")]
    Migration,
    #[error(
        "consensus counts epochs from this gate's activation, and time travel does not move those; wait for it \
         instead, on a chain with a small --slots-per-epoch"
    )]
    NeedsLedgerEpoch,
    #[error("mint {mint} is owned by {owner}, which is neither the SPL Token nor the Token-2022 program")]
    NoTokenProgram { mint: Pubkey, owner: Pubkey },
    #[error("mint {mint} is owned by {owner}, not the requested token program")]
    OtherTokenProgram { mint: Pubkey, owner: Pubkey },
    #[error("account {0} is not a valid mint")]
    NotMint(Pubkey),
    #[error(
        "confidential transfer mints require the Token-2022 program (set tokenProgram to the Token-2022 program id)"
    )]
    NeedsToken2022,
}
