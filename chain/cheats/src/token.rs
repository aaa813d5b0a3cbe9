//! Associated token accounts, in the layout that both token programs share.

use crate::{Refusal, TokenChange, plan::Draft};
use solana_account::{Account, ReadableAccount};
use std::ops::Range;
use sundog_types::Pubkey;

/// The SPL Token program.
pub const TOKEN: Pubkey = Pubkey::from_str_const("TokenkegQfeZyiNwAJbNbGKPFXCWuBvf9Ss623VQ5DA");
/// The Token-2022 program.
pub const TOKEN_2022: Pubkey = Pubkey::from_str_const("TokenzQdBNbLqP5VEhdkAS6EPFLC1PHnBqCXEpPxuEb");
/// The names of a token account's states, by number.
pub const STATES: [&str; 3] = ["uninitialized", "initialized", "frozen"];
const ASSOCIATED: Pubkey = Pubkey::from_str_const("ATokenGPvbdGVxr1b2hvZbsiqW5xWH25efTNsLJA8knL");
/// Each program's mint for wrapped SOL.
const NATIVE_MINTS: [(Pubkey, Pubkey); 2] = [
    (TOKEN, Pubkey::from_str_const("So11111111111111111111111111111111111111112")),
    (TOKEN_2022, Pubkey::from_str_const("9pan9bMn5HatX4EJdBwg9VgCa7Uz5HL8N1m5D3NdXejP")),
];

const AMOUNT: Range<usize> = 64..72;
const DELEGATE: Range<usize> = 72..108;
const STATE: usize = 108;
const NATIVE: Range<usize> = 109..121;
const DELEGATED_AMOUNT: Range<usize> = 121..129;
const CLOSE_AUTHORITY: Range<usize> = 129..165;
/// The length without extensions. With them, a byte for the account type follows, and then the extensions.
const BASE_BYTES: usize = 165;
const ACCOUNT_TYPE: u8 = 2;
/// Mint extensions that need an extension in each token account, with that one's type and length: transfer fees,
/// non-transferable tokens (two), transfer hooks and pausable mints.
const REQUIRED: [(u16, u16, u16); 5] = [(1, 2, 8), (9, 13, 0), (9, 7, 0), (14, 15, 1), (26, 27, 0)];

/// The address of an associated token account.
#[must_use]
pub fn associated_address(owner: &Pubkey, mint: &Pubkey, program: &Pubkey) -> Pubkey {
    Pubkey::find_program_address(&[owner.as_ref(), program.as_ref(), mint.as_ref()], &ASSOCIATED).0
}

/// The mint of an account, if it is a token account.
#[must_use]
pub fn mint_of(account: &impl ReadableAccount) -> Option<Pubkey> {
    let data = account.data();
    let has_layout = data.len() == BASE_BYTES || data.get(BASE_BYTES) == Some(&ACCOUNT_TYPE);
    let is_token = has_layout && [TOKEN, TOKEN_2022].contains(account.owner());
    data.first_chunk().filter(|_| is_token).map(|mint| Pubkey::new_from_array(*mint))
}

/// The bytes that follow the base of a new token account for this mint.
fn extensions_for(mint: &[u8]) -> Vec<u8> {
    let mut types = Vec::new();
    let mut rest = mint.get(BASE_BYTES + 1..).unwrap_or_default();
    while let Some((&[a, b, c, d], after)) = rest.split_first_chunk() {
        types.push(u16::from_le_bytes([a, b]));
        rest = after.get(usize::from(u16::from_le_bytes([c, d]))..).unwrap_or_default();
    }
    let mut bytes = Vec::new();
    for (_, kind, length) in REQUIRED.into_iter().filter(|(of_mint, ..)| types.contains(of_mint)) {
        bytes.extend(bytes.is_empty().then_some(ACCOUNT_TYPE));
        bytes.extend([kind, length].into_iter().flat_map(u16::to_le_bytes));
        bytes.resize(bytes.len() + usize::from(length), 0);
    }
    bytes
}

/// Writes an optional field: a tag of four bytes, then the value.
fn write_option(field: &mut [u8], value: Option<&[u8]>) {
    field.fill(0);
    if let Some(value) = value {
        field[0] = 1;
        field[4..].copy_from_slice(value);
    }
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
        let existing =
            self.get(&address).filter(|account| account.owner == *program && account.data.len() >= BASE_BYTES);
        let mut account = existing.unwrap_or_else(|| self.new_token_account(owner, mint, program));
        let data = &mut account.data;
        for (field, value) in [(AMOUNT, change.amount), (DELEGATED_AMOUNT, change.delegated_amount)] {
            value.inspect(|value| data[field].copy_from_slice(&value.to_le_bytes()));
        }
        for (field, value) in [(DELEGATE, change.delegate), (CLOSE_AUTHORITY, change.close_authority)] {
            value.inspect(|key| write_option(&mut data[field], key.as_ref().map(AsRef::as_ref)));
        }
        data[STATE] = change.state.unwrap_or(data[STATE]);
        if NATIVE_MINTS.contains(&(*program, *mint)) {
            let reserve = self.state.minimum_balance(data.len());
            write_option(&mut data[NATIVE], Some(&reserve.to_le_bytes()));
            let amount = u64::from_le_bytes(data[AMOUNT].try_into().expect("eight bytes"));
            account.lamports = reserve.checked_add(amount).ok_or(Refusal::Supply)?;
        }
        self.set(address, account)
    }

    fn new_token_account(&self, owner: &Pubkey, mint: &Pubkey, program: &Pubkey) -> Account {
        let mut data = [mint.to_bytes(), owner.to_bytes()].concat();
        data.resize(BASE_BYTES, 0);
        data[STATE] = 1;
        data.extend(
            self.get(mint).filter(|mint| mint.owner == TOKEN_2022).iter().flat_map(|mint| extensions_for(&mint.data)),
        );
        Account { lamports: self.state.minimum_balance(data.len()), data, owner: *program, ..Account::default() }
    }
}
