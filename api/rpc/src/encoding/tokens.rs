//! SPL tokens: accounts, mints, and amounts as their mints want them to be shown.

use crate::{chain::BankView, error::Expired};
use solana_account::{AccountSharedData, ReadableAccount as _};
use solana_account_decoder::{
    parse_account_data::SplTokenAdditionalDataV2,
    parse_token::{UiTokenAmount, get_token_account_mint, is_known_spl_token_id, token_amount_to_ui_amount_v3},
};
use solana_clock::Clock;
use solana_transaction_status::{UiTransactionTokenBalance, option_serializer::OptionSerializer};
use spl_token_2022_interface::{
    extension::{
        BaseStateWithExtensions as _, StateWithExtensions, interest_bearing_mint::InterestBearingConfig,
        scaled_ui_amount::ScaledUiAmountConfig,
    },
    state::{Account, Mint},
};
use sundog_types::Pubkey;

/// Reads an initialised token account, with or without extensions.
pub(crate) fn token_account(data: &[u8]) -> Option<Account> {
    StateWithExtensions::<Account>::unpack(data)
        .ok()
        .map(|account| account.base)
}

/// A kind of token.
pub(crate) struct Token {
    /// All that exist, in the smallest unit.
    pub(crate) supply: u64,
    /// How amounts look now: the decimals, and what a mint with interest or a scale adds.
    pub(crate) shown: SplTokenAdditionalDataV2,
}

impl Token {
    /// Reads an initialised mint, with or without extensions.
    pub(crate) fn parse(bank: &dyn BankView, data: &[u8]) -> Result<Option<Self>, Expired> {
        let Ok(mint) = StateWithExtensions::<Mint>::unpack(data) else {
            return Ok(None);
        };
        let interest = mint.get_extension::<InterestBearingConfig>().ok();
        let scale = mint.get_extension::<ScaledUiAmountConfig>().ok();
        let now = if interest.is_some() || scale.is_some() {
            time_of(bank)?
        } else {
            0
        };
        let shown = SplTokenAdditionalDataV2 {
            decimals: mint.base.decimals,
            interest_bearing_config: interest.map(|config| (*config, now)),
            scaled_ui_amount_config: scale.map(|config| (*config, now)),
        };
        Ok(Some(Self {
            supply: mint.base.supply,
            shown,
        }))
    }

    /// The token that the token account with this data holds.
    pub(crate) fn held(bank: &dyn BankView, data: &[u8]) -> Result<Option<Self>, Expired> {
        let Some(address) = get_token_account_mint(data) else {
            return Ok(None);
        };
        bank.account(&address)?
            .map_or(Ok(None), |mint| Self::parse(bank, mint.data()))
    }

    /// An amount in every form that callers use.
    pub(crate) fn amount(&self, amount: u64) -> UiTokenAmount {
        token_amount_to_ui_amount_v3(amount, &self.shown)
    }
}

/// An amount as transactions show it: without the interest or the scale of its mint, which may have changed since.
pub(crate) fn plain_amount(amount: u64, decimals: u8) -> UiTokenAmount {
    token_amount_to_ui_amount_v3(amount, &SplTokenAdditionalDataV2::with_decimals(decimals))
}

/// The balance of a token account, which is at this place among a transaction's accounts.
pub(crate) fn token_balance(
    bank: &dyn BankView,
    place: usize,
    account: &AccountSharedData,
) -> Result<Option<UiTransactionTokenBalance>, Expired> {
    let held = token_account(account.data()).filter(|_| is_known_spl_token_id(account.owner()));
    let (Some(held), Ok(account_index)) = (held, u8::try_from(place)) else {
        return Ok(None);
    };
    let balance = |token: Token| UiTransactionTokenBalance {
        account_index,
        mint: held.mint.to_string(),
        ui_token_amount: plain_amount(held.amount, token.shown.decimals),
        owner: OptionSerializer::Some(held.owner.to_string()),
        program_id: OptionSerializer::Some(account.owner().to_string()),
    };
    Ok(Token::held(bank, account.data())?.map(balance))
}

/// The time on the chain, in seconds since the Unix epoch.
fn time_of(bank: &dyn BankView) -> Result<i64, Expired> {
    let clock = bank.account(&Pubkey::new_from_array(solana_sdk_ids::sysvar::clock::ID.to_bytes()))?;
    let clock = clock.and_then(|clock| bincode::deserialize::<Clock>(clock.data()).ok());
    Ok(clock.map_or(0, |clock| clock.unix_timestamp))
}
