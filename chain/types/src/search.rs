//! What clients search accounts by, apart from their addresses.

use crate::Pubkey;
use solana_account::{AccountSharedData, ReadableAccount as _};

/// The SPL Token program and Token-2022, whose accounts begin alike.
pub const TOKEN_PROGRAMS: [Pubkey; 2] = [
    Pubkey::from_str_const("TokenkegQfeZyiNwAJbNbGKPFXCWuBvf9Ss623VQ5DA"),
    Pubkey::from_str_const("TokenzQdBNbLqP5VEhdkAS6EPFLC1PHnBqCXEpPxuEb"),
];

/// Where a token account has its owner. Its mint comes first.
const OWNER_OFFSET: usize = 32;
const AMOUNT_OFFSET: usize = 64;
/// The delegate is an option: a tag of four bytes, and then the address.
const DELEGATE_OFFSET: usize = 72;
const SOME: [u8; 4] = [1, 0, 0, 0];

/// A property that accounts are indexed by.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Key {
    /// The length of the data.
    Size(u64),
    /// The first bytes of the data: Anchor's discriminator, or the start of a token account's mint.
    Head([u8; 8]),
    TokenOwner(Pubkey),
    TokenDelegate(Pubkey),
}

impl Key {
    /// The keys of an account. One without lamports does not exist, and has none.
    #[must_use]
    pub fn all_of(account: &AccountSharedData) -> [Option<Self>; 4] {
        if account.lamports() == 0 {
            return [None; 4];
        }
        let data = account.data();
        let token = if is_token_program(account.owner()) { data } else { &[] };
        let delegate = token.get(DELEGATE_OFFSET..).and_then(|rest| rest.strip_prefix(&SOME));
        [
            Some(Self::Size(data.len() as u64)),
            data.first_chunk().copied().map(Self::Head),
            token.get(OWNER_OFFSET..).and_then(first_address).map(Self::TokenOwner),
            delegate.and_then(first_address).map(Self::TokenDelegate),
        ]
    }

    /// A key that every account of a program has if its data hold these bytes at this offset.
    #[must_use]
    pub fn implied_by(program: &Pubkey, offset: usize, bytes: &[u8]) -> Option<Self> {
        match offset {
            0 => bytes.first_chunk().copied().map(Self::Head),
            OWNER_OFFSET if is_token_program(program) => first_address(bytes).map(Self::TokenOwner),
            _ => None,
        }
    }

    /// The key of a mint's token accounts. Another mint shares it only if both addresses begin alike.
    #[must_use]
    pub fn of_mint(mint: &Pubkey) -> Self {
        Self::Head(*mint.as_array().first_chunk().expect("8 of 32 bytes"))
    }
}

/// The accounts of a program, or those of them that have a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Search {
    pub program: Pubkey,
    pub key: Option<Key>,
}

impl Search {
    /// All accounts of a program.
    #[must_use]
    pub const fn all_of(program: Pubkey) -> Self {
        Self { program, key: None }
    }

    /// The accounts of a program that have a key.
    #[must_use]
    pub const fn by(program: Pubkey, key: Key) -> Self {
        Self {
            program,
            key: Some(key),
        }
    }

    /// Whether it finds this account.
    #[must_use]
    pub fn finds(&self, account: &AccountSharedData) -> bool {
        *account.owner() == self.program && (self.key.is_none() || Key::all_of(account).contains(&self.key))
    }
}

/// An amount by which the largest accounts are listed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Measure {
    Lamports,
    /// The balance of a token account of this mint.
    Tokens(Pubkey),
}

impl Measure {
    /// The measures that apply to an account, each with its amount.
    #[must_use]
    pub fn all_of(account: &AccountSharedData) -> [Option<(Self, u64)>; 2] {
        if account.lamports() == 0 {
            return [None; 2];
        }
        let token = if is_token_program(account.owner()) {
            account.data()
        } else {
            &[]
        };
        let amount = token.get(AMOUNT_OFFSET..).and_then(<[u8]>::first_chunk);
        let held = first_address(token).zip(amount);
        [
            Some((Self::Lamports, account.lamports())),
            held.map(|(mint, amount)| (Self::Tokens(mint), u64::from_le_bytes(*amount))),
        ]
    }

    /// The rank of an account, if this measure applies to it.
    #[must_use]
    pub fn rank(self, address: &Pubkey, account: &AccountSharedData) -> Option<Rank> {
        let (_, amount) = Self::all_of(account)
            .into_iter()
            .flatten()
            .find(|(of, _)| *of == self)?;
        Some(Rank::new(amount, *address))
    }

    /// A visitor of accounts that keeps the `count` largest that `is_wanted`, the largest first.
    pub fn collector<'a>(
        self,
        largest: &'a mut Vec<Rank>,
        count: usize,
        is_wanted: &'a dyn Fn(&AccountSharedData) -> bool,
    ) -> impl FnMut(&Pubkey, &AccountSharedData) -> bool + 'a {
        move |address, account| {
            if let Some(rank) = self.rank(address, account)
                && is_wanted(account)
            {
                rank.insert_into(largest, count);
            }
            true
        }
    }
}

/// An account's position in a list of the largest. Of two equal amounts, the higher address ranks higher, as in Agave.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rank {
    pub amount: u64,
    address: Pubkey,
}

impl Rank {
    /// The rank of the account at an address.
    #[must_use]
    pub const fn new(amount: u64, address: Pubkey) -> Self {
        Self { amount, address }
    }

    /// The account's address.
    #[must_use]
    pub const fn address(&self) -> Pubkey {
        self.address
    }

    /// Adds it to a list of at most `max` ranks, the highest first. Returns the one for which there is no room.
    pub fn insert_into(self, highest: &mut Vec<Self>, max: usize) -> Option<Self> {
        highest.insert(highest.partition_point(|other| *other > self), self);
        if highest.len() > max { highest.pop() } else { None }
    }
}

fn is_token_program(program: &Pubkey) -> bool {
    TOKEN_PROGRAMS.contains(program)
}

fn first_address(bytes: &[u8]) -> Option<Pubkey> {
    bytes.first_chunk().copied().map(Pubkey::new_from_array)
}
