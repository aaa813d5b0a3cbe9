//! The filters of `getProgramAccounts` and `programSubscribe`.

use crate::{RpcError, encoding::tokens::token_account};
use solana_account::{AccountSharedData, ReadableAccount as _};
use solana_rpc_client_types::filter::RpcFilterType;
use sundog_types::{
    Pubkey,
    search::{Key, Search, TOKEN_PROGRAMS},
};

/// The most filters in one request.
const FILTERS_MAX: usize = 4;
/// Where a token account has its mint and its owner.
const MINT_OFFSET: usize = 0;
const OWNER_OFFSET: usize = 32;
/// The length of a token account without extensions. Token-2022 has the account's type at this offset.
const TOKEN_ACCOUNT_BYTES: usize = 165;
const TYPE_ACCOUNT: &[u8] = &[2];

/// Valid filters, with their bytes decoded.
pub(crate) struct Filters(Vec<RpcFilterType>);

impl Filters {
    /// # Errors
    /// If there are too many, or one is too long or not in its encoding.
    pub(crate) fn new(mut filters: Vec<RpcFilterType>) -> Result<Self, RpcError> {
        if filters.len() > FILTERS_MAX {
            return Err(RpcError::invalid_params(format!(
                "Too many filters provided; max {FILTERS_MAX}"
            )));
        }
        let invalid = |error| RpcError::invalid_params(format!("Invalid param: {error:?}"));
        for filter in &mut filters {
            filter.verify().map_err(invalid)?;
            if let RpcFilterType::Memcmp(compare) = filter {
                compare.convert_to_raw_bytes().map_err(invalid)?;
            }
        }
        Ok(Self(filters))
    }

    /// Whether an account passes every filter.
    pub(crate) fn pass(&self, account: &AccountSharedData) -> bool {
        self.0.iter().all(|filter| match filter {
            RpcFilterType::DataSize(size) => account.data().len() as u64 == *size,
            RpcFilterType::Memcmp(compare) => compare.bytes_match(account.data()),
            RpcFilterType::TokenAccountState => token_account(account.data()).is_some(),
        })
    }

    /// Refuses a token scan that compares anything but a whole address with the owner or the mint, as Agave does.
    pub(crate) fn check_token_keys(&self, program: &Pubkey) -> Result<(), RpcError> {
        if !TOKEN_PROGRAMS.contains(program) {
            return Ok(());
        }

        // Agave ignores the mint filter once it has chosen its index by owner.
        let has_owner = self.has_address_at(OWNER_OFFSET, "owner")?;
        if !(has_owner && self.select_token_accounts(program)) {
            self.has_address_at(MINT_OFFSET, "mint")?;
        }
        Ok(())
    }

    fn has_address_at(&self, offset: usize, name: &str) -> Result<bool, RpcError> {
        let mut is_found = false;
        for (_, bytes) in self.compared().filter(|(at, _)| *at == offset) {
            if bytes.len() != size_of::<Pubkey>() {
                return Err(RpcError::invalid_params(format!(
                    "Incorrect byte length {} for SPL token {name} filter, expected 32",
                    bytes.len()
                )));
            }
            is_found = true;
        }
        Ok(is_found)
    }

    /// Whether one of them tells token accounts from mints.
    fn select_token_accounts(&self, program: &Pubkey) -> bool {
        let by_type = *program == sundog_cheats::token::TOKEN_2022
            && self
                .compared()
                .any(|compared| compared == (TOKEN_ACCOUNT_BYTES, TYPE_ACCOUNT));
        by_type
            || self.0.contains(&RpcFilterType::TokenAccountState)
            || self.0.contains(&RpcFilterType::DataSize(TOKEN_ACCOUNT_BYTES as u64))
    }

    /// The bytes that they compare, each with its offset.
    pub(crate) fn compared(&self) -> impl Iterator<Item = (usize, &[u8])> {
        self.0.iter().filter_map(|filter| match filter {
            RpcFilterType::Memcmp(compare) => Some((compare.offset(), compare.raw_bytes_as_ref()?)),
            _ => None,
        })
    }

    /// The narrowest search that finds every account of a program that passes.
    pub(crate) fn search(&self, program: Pubkey) -> Search {
        // An owner has fewer accounts than a mint, and a type has fewer than a size.
        let implied = self
            .compared()
            .filter_map(|(offset, bytes)| Key::implied_by(&program, offset, bytes));
        let by_bytes = implied.max_by_key(|key| matches!(key, Key::TokenOwner(_)));
        let by_size = self.0.iter().find_map(|filter| match filter {
            RpcFilterType::DataSize(size) => Some(Key::Size(*size)),
            _ => None,
        });
        Search {
            program,
            key: by_bytes.or(by_size),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::{collection::vec, prelude::*};
    use solana_account::Account;
    use solana_rpc_client_types::filter::Memcmp;

    #[test]
    fn a_token_scan_needs_whole_addresses_unless_the_owner_index_serves_it() {
        let check = |program: Pubkey, parts: &[(usize, usize)], size: Option<u64>| {
            let compare = |(offset, length): &(usize, usize)| Memcmp::new_raw_bytes(*offset, vec![1; *length]);
            let filters = parts.iter().map(compare).map(RpcFilterType::Memcmp);
            let filters = Filters::new(filters.chain(size.map(RpcFilterType::DataSize)).collect()).unwrap();
            filters.check_token_keys(&program).map_err(|error| error.message)
        };
        let refused = |text| Err(format!("Incorrect byte length {text} filter, expected 32"));

        for program in TOKEN_PROGRAMS {
            assert_eq!(check(program, &[(0, 36)], Some(82)), refused("36 for SPL token mint"));
            assert_eq!(
                check(program, &[(0, 36), (32, 8)], None),
                refused("8 for SPL token owner")
            );
            assert_eq!(
                check(program, &[(0, 8), (32, 32)], None),
                refused("8 for SPL token mint")
            );
            assert_eq!(check(program, &[(0, 8), (32, 32)], Some(165)), Ok(()));
            assert_eq!(check(program, &[(0, 32), (4, 36)], None), Ok(()));
        }
        assert_eq!(check(Pubkey::default(), &[(0, 36)], None), Ok(()));
    }

    proptest! {
        #[test]
        fn the_search_finds_every_account_that_passes(
            data in vec(any::<u8>(), 0..200),
            parts in vec((prop::sample::select(&[0, 8, 32][..]), prop::sample::select(&[0, 7, 8, 32, 40][..])), 0..3),
            has_size: bool,
            owner in prop::sample::select(vec![TOKEN_PROGRAMS[0], Pubkey::default()]),
        ) {
            let compare = |(offset, count): &(usize, usize)| Some(Memcmp::new_base58_encoded(*offset, data.get(*offset..offset + count)?));
            let mut filters = Vec::from_iter(parts.iter().filter_map(compare).map(RpcFilterType::Memcmp));
            filters.extend(has_size.then_some(RpcFilterType::DataSize(data.len() as u64)));

            let filters = Filters::new(filters).unwrap();
            let account = Account { lamports: 1, data, owner, ..Account::default() }.into();
            prop_assert!(filters.pass(&account) && filters.search(owner).finds(&account));
        }
    }
}
