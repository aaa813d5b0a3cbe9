//! Associated token accounts, in the layout that both token programs share.

use crate::{Refusal, TokenChange, plan::Draft};
use solana_account::{Account, ReadableAccount};
use spl_token_2022_interface::{
    extension::{
        AccountType, BaseStateWithExtensionsMut, ExtensionType, PodStateWithExtensionsMut,
        account_len::try_for_each_required_init_account_extension,
    },
    pod::{PodAccount, PodCOption},
    state::AccountState,
};
use std::collections::BTreeSet;
use sundog_types::Pubkey;

/// The SPL Token program.
pub const TOKEN: Pubkey = spl_token_2022_interface::inline_spl_token::ID;
/// The Token-2022 program.
pub const TOKEN_2022: Pubkey = spl_token_2022_interface::ID;
/// The names of a token account's states, by number.
pub const STATES: [&str; 3] = ["uninitialized", "initialized", "frozen"];
const ASSOCIATED: Pubkey = Pubkey::from_str_const("ATokenGPvbdGVxr1b2hvZbsiqW5xWH25efTNsLJA8knL");
/// Each program's mint for wrapped SOL.
const NATIVE_MINTS: [(Pubkey, Pubkey); 2] = [
    (
        TOKEN,
        Pubkey::from_str_const("So11111111111111111111111111111111111111112"),
    ),
    (TOKEN_2022, spl_token_2022_interface::native_mint::ID),
];
/// The length without extensions. With them, a byte for the account type follows, and then the extensions.
const BASE_BYTES: usize = size_of::<PodAccount>();

/// The address of an associated token account.
#[must_use]
pub fn associated_address(owner: &Pubkey, mint: &Pubkey, program: &Pubkey) -> Pubkey {
    Pubkey::find_program_address(&[owner.as_ref(), program.as_ref(), mint.as_ref()], &ASSOCIATED).0
}

/// The mint of an account, if it is a token account.
#[must_use]
pub fn mint_of(account: &impl ReadableAccount) -> Option<Pubkey> {
    let data = account.data();
    let has_layout = data.len() == BASE_BYTES || data.get(BASE_BYTES) == Some(&AccountType::Account.into());
    let is_token = has_layout && [TOKEN, TOKEN_2022].contains(account.owner());
    data.first_chunk()
        .filter(|_| is_token)
        .map(|mint| Pubkey::new_from_array(*mint))
}

/// The extensions that a mint requires of its token accounts. Ledgers depend on their order, which is that of the mint's
/// extension types. The library's own walk follows the mint's order, and stops at a type that it does not know.
fn required_extensions(mint: &[u8]) -> Vec<ExtensionType> {
    let mut types = BTreeSet::new();
    let mut rest = mint.get(BASE_BYTES + 1..).unwrap_or_default();
    while let Some((&[a, b, c, d], after)) = rest.split_first_chunk() {
        types.insert(u16::from_le_bytes([a, b]));
        rest = after.get(usize::from(u16::from_le_bytes([c, d]))..).unwrap_or_default();
    }
    let mut required = Vec::new();
    for [a, b] in types.into_iter().map(u16::to_le_bytes) {
        let _unknown_type = try_for_each_required_init_account_extension(&[a, b, 0, 0], |extension| {
            required.push(extension);
            Ok(())
        });
    }
    required
}

impl Draft<'_> {
    pub(crate) fn set_token_account(
        &mut self,
        owner: &Pubkey,
        mint: &Pubkey,
        program: &Pubkey,
        change: &TokenChange,
    ) -> Result<(), Refusal> {
        let address = associated_address(owner, mint, program);
        let existing = self
            .get(&address)
            .filter(|account| account.owner == *program && account.data.len() >= BASE_BYTES);
        let mut account = existing.unwrap_or_else(|| self.new_token_account(owner, mint, program));
        let reserve = self.state.minimum_balance(account.data.len());
        // Unpacking would reject the uninitialized and damaged accounts that a test may want.
        let token: &mut PodAccount = bytemuck::from_bytes_mut(&mut account.data[..BASE_BYTES]);
        let optional = |key: Option<Pubkey>| key.map_or(PodCOption::none(), PodCOption::some);
        token.amount = change.amount.map_or(token.amount, Into::into);
        token.delegated_amount = change.delegated_amount.map_or(token.delegated_amount, Into::into);
        token.delegate = change.delegate.map_or(token.delegate, optional);
        token.close_authority = change.close_authority.map_or(token.close_authority, optional);
        token.state = change.state.unwrap_or(token.state);
        if NATIVE_MINTS.contains(&(*program, *mint)) {
            token.is_native = PodCOption::some(reserve.into());
            account.lamports = reserve.checked_add(token.amount.into()).ok_or(Refusal::Supply)?;
        }
        self.set(address, account)
    }

    fn new_token_account(&self, owner: &Pubkey, mint: &Pubkey, program: &Pubkey) -> Account {
        let extended_mint = self
            .get(mint)
            .filter(|mint| mint.owner == TOKEN_2022)
            .unwrap_or_default();
        let extensions = required_extensions(&extended_mint.data);
        let length =
            ExtensionType::try_calculate_account_len::<PodAccount>(&extensions).expect("their sizes are fixed");
        let mut data = vec![0; length];
        let mut token = PodStateWithExtensionsMut::<PodAccount>::unpack_uninitialized(&mut data).expect("it is zeroed");
        for extension in extensions {
            token
                .init_account_extension_from_type(extension)
                .expect("the length includes it");
        }
        *token.base = PodAccount {
            mint: *mint,
            owner: *owner,
            state: AccountState::Initialized.into(),
            ..*token.base
        };
        token
            .init_account_type()
            .expect("its extensions are those of an account");
        Account {
            lamports: self.state.minimum_balance(length),
            data,
            owner: *program,
            ..crate::new_account()
        }
    }
}
