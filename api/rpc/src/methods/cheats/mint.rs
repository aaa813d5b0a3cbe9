//! `surfnet_setMint`.

use super::{cheater, clearable, confidential::elgamal_pubkey, fetch, optional_address, take_address};
use crate::{Chain, RpcError, params::Params};
use serde::{Deserialize, Deserializer};
use sundog_cheats::{Cheat, ConfidentialMintChange, MintChange};

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct MintUpdate {
    decimals: Option<u8>,
    supply: Option<u64>,
    mint_authority: Option<String>,
    confidential: Option<ConfidentialUpdate>,
}

/// Unlike elsewhere, a JSON `null` clears a key here.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct ConfidentialUpdate {
    #[serde(deserialize_with = "present")]
    authority: Option<Option<String>>,
    #[serde(deserialize_with = "present")]
    auditor_elgamal_pubkey: Option<Option<String>>,
    auto_approve_new_accounts: Option<bool>,
}

/// Tells a field that is `null` from one that is absent.
fn present<'de, D: Deserializer<'de>>(json: D) -> Result<Option<Option<String>>, D::Error> {
    Option::deserialize(json).map(Some)
}

impl ConfidentialUpdate {
    fn change(self) -> Result<ConfidentialMintChange, RpcError> {
        let auditor = |key: Option<String>| key.map(|key| elgamal_pubkey("auditorElgamalPubkey", &key)).transpose();
        Ok(ConfidentialMintChange {
            authority: self.authority.map(optional_address).transpose()?,
            auditor: self.auditor_elgamal_pubkey.map(auditor).transpose()?,
            approves_new_accounts: self.auto_approve_new_accounts,
        })
    }
}

pub(in crate::methods) fn set_mint(chain: &dyn Chain, mut params: Params) -> Result<Vec<Cheat>, RpcError> {
    cheater(chain)?;
    params.arity(2, 3)?;
    let mint = take_address(&mut params, 0)?;
    let update: MintUpdate = params.take(1)?;
    let program = optional_address(params.take(2)?)?;
    let change = MintChange {
        decimals: update.decimals,
        supply: update.supply,
        mint_authority: clearable(update.mint_authority)?,
        confidential: update.confidential.map(ConfidentialUpdate::change).transpose()?,
    };

    fetch(chain, &[mint])?;
    Ok(vec![Cheat::SetMint { mint, program, change }])
}
