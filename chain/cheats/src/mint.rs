//! Changes and creates the mints of both token programs.

use crate::{
    ConfidentialMintChange, MintChange, Refusal,
    plan::Draft,
    token::{TOKEN, TOKEN_2022},
};
use solana_account::Account;
use spl_token_2022_interface::{
    extension::{
        BaseStateWithExtensions as _, BaseStateWithExtensionsMut as _, PodStateWithExtensions,
        PodStateWithExtensionsMut, confidential_transfer::ConfidentialTransferMint, set_account_type,
    },
    pod::{PodCOption, PodMint},
};
use sundog_types::Pubkey;

impl Draft<'_> {
    pub(crate) fn set_mint(
        &mut self,
        mint: Pubkey,
        program: Option<Pubkey>,
        change: &MintChange,
    ) -> Result<(), Refusal> {
        let mut account = self.get(&mint).unwrap_or_else(|| new_mint(program.unwrap_or(TOKEN)));
        let owner = account.owner;
        if ![TOKEN, TOKEN_2022].contains(&owner) {
            return Err(Refusal::NoTokenProgram { mint, owner });
        }
        if program.is_some_and(|program| program != owner) {
            return Err(Refusal::OtherTokenProgram { mint, owner });
        }

        let state = PodStateWithExtensionsMut::<PodMint>::unpack(&mut account.data);
        let base = state.map_err(|_| Refusal::NotMint(mint))?.base;
        base.decimals = change.decimals.unwrap_or(base.decimals);
        base.supply = change.supply.map_or(base.supply, Into::into);
        if let Some(authority) = change.mint_authority {
            base.mint_authority = authority.map_or(PodCOption::none(), PodCOption::some);
        }

        if let Some(confidential) = &change.confidential {
            if owner != TOKEN_2022 {
                return Err(Refusal::NeedsToken2022);
            }
            set_confidential(&mut account.data, confidential).ok_or(Refusal::NotMint(mint))?;
        }

        account.lamports = account.lamports.max(self.state.minimum_balance(account.data.len()));
        self.set(mint, account)
    }
}

fn new_mint(program: Pubkey) -> Account {
    let base = PodMint {
        is_initialized: true.into(),
        ..PodMint::default()
    };
    Account {
        data: bytemuck::bytes_of(&base).to_vec(),
        owner: program,
        ..crate::new_account()
    }
}

/// Writes the extension beside those that the mint has. `None` if these are damaged.
fn set_confidential(data: &mut Vec<u8>, change: &ConfidentialMintChange) -> Option<()> {
    let before = PodStateWithExtensions::<PodMint>::unpack(data).ok()?;
    let is_new = before.get_extension::<ConfidentialTransferMint>().is_err();
    let length = before.try_get_new_account_len::<ConfidentialTransferMint>().ok()?;
    data.resize(length.max(data.len()), 0);
    set_account_type::<PodMint>(data).ok()?;

    let mut mint = PodStateWithExtensionsMut::<PodMint>::unpack(data).ok()?;
    if is_new {
        let added = mint.init_extension::<ConfidentialTransferMint>(false).ok()?;
        added.auto_approve_new_accounts = true.into();
    }

    // The extension stores an absent key as zeros.
    let extension = mint.get_extension_mut::<ConfidentialTransferMint>().ok()?;
    if let Some(authority) = change.authority {
        extension.authority = bytemuck::cast(authority.unwrap_or_default().to_bytes());
    }
    if let Some(auditor) = change.auditor {
        extension.auditor_elgamal_pubkey = bytemuck::cast(auditor.unwrap_or_default());
    }
    if let Some(approves) = change.approves_new_accounts {
        extension.auto_approve_new_accounts = approves.into();
    }
    Some(())
}
