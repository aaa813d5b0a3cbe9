//! What a client has asked for.

use base64::{Engine as _, prelude::BASE64_STANDARD};
use solana_account::ReadableAccount as _;
use solana_message::v0::LoadedAddresses;
use solana_transaction::versioned::VersionedTransaction;
use spl_token_2022_interface::{generic_token_account::GenericTokenAccount as _, state::Account as TokenAccount};
use std::{collections::BTreeSet, ops::Range};
use sundog_rpc::{
    Commitment,
    matching::{Matcher, Selector},
};
use sundog_types::{
    Pubkey, Signature,
    block::AccountWrite,
    executed::{ExecutedTransaction, TokenBalance},
    vote::is_simple_vote,
};
use yellowstone_grpc_proto::{
    cuckoo::CuckooFilter,
    geyser::{
        self as proto, TokenAccountExpansionControlFlag as TokenOwners,
        subscribe_request_filter_accounts_filter::Filter, subscribe_request_filter_accounts_filter_lamports::Cmp,
        subscribe_request_filter_accounts_filter_memcmp::Data,
    },
};

/// Filters of one kind, and slices.
pub(crate) const FILTERS_MAX: usize = 1_024;
/// The other limits are Yellowstone's.
const NAME_BYTES_MAX: usize = 128;
const CONDITIONS_MAX: usize = 4;
const COMPARED_BYTES_MAX: usize = 128;

/// Filters of one kind, by name.
pub(crate) type Named<T> = Vec<(String, T)>;

/// Filters of one kind, of which only those are tried that an account or a transaction may concern.
pub(crate) struct Indexed<T> {
    filters: Named<T>,
    matcher: Matcher,
}

impl<T> Default for Indexed<T> {
    fn default() -> Self {
        Self::new(Vec::new(), |_| Vec::new())
    }
}

impl<T> Indexed<T> {
    fn new(filters: Named<T>, selectors: fn(&T) -> Vec<Selector>) -> Self {
        let mut matcher = Matcher::default();
        for (number, (_, filter)) in (0..).zip(&filters) {
            for selector in selectors(filter) {
                matcher.insert(selector, number);
            }
        }
        Self { filters, matcher }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.filters.is_empty()
    }

    fn names(&self, candidates: Vec<u64>, passes: impl Fn(&T) -> bool) -> Vec<String> {
        let candidates = candidates.into_iter().map(|number| &self.filters[number as usize]);
        let passed = candidates.filter(|(_, filter)| passes(filter));
        passed.map(|(name, _)| name.clone()).collect()
    }
}

impl Indexed<AccountFilter> {
    /// The names of the filters that pass a write.
    pub(crate) fn passing(&self, write: &AccountWrite) -> Vec<String> {
        let candidates = self.matcher.of_account(&write.address, &write.account);
        self.names(candidates, |filter| filter.passes(write))
    }
}

impl Indexed<TransactionFilter> {
    /// The names of the filters that pass a transaction.
    pub(crate) fn passing(&self, executed: &ExecutedTransaction) -> Vec<String> {
        let signature = selecting(&executed.signature());
        let balances = executed
            .meta
            .pre_token_balances
            .iter()
            .chain(&executed.meta.post_token_balances);
        let named = executed.addresses().chain(balances.map(|balance| &balance.owner));
        let candidates = self.matcher.of_addresses(named.chain([&signature]));
        self.names(candidates, |filter| filter.passes(executed))
    }
}

/// Lets a signature select a transaction as an address does.
fn selecting(signature: &Signature) -> Pubkey {
    Pubkey::new_from_array(*signature.as_array().last_chunk().expect("32 of 64 bytes"))
}

/// All filters of a stream.
#[derive(Default)]
pub(crate) struct Filters {
    pub(crate) level: Commitment,
    pub(crate) slots: Named<proto::SubscribeRequestFilterSlots>,
    pub(crate) accounts: Indexed<AccountFilter>,
    pub(crate) transactions: Indexed<TransactionFilter>,
    pub(crate) statuses: Indexed<TransactionFilter>,
    pub(crate) entries: Named<()>,
    pub(crate) blocks: Named<BlockFilter>,
    pub(crate) metas: Named<()>,
    pub(crate) slices: Vec<Range<usize>>,
}

/// The level that a request names.
pub(crate) fn level(number: Option<i32>) -> Result<Commitment, String> {
    let level = Commitment::ALL.get(number.unwrap_or(0) as usize).copied();
    level.ok_or_else(|| "the commitment must be 0, 1 or 2".to_owned())
}

impl Filters {
    pub(crate) fn new(request: proto::SubscribeRequest) -> Result<Self, String> {
        let range = |slice: &proto::SubscribeRequestAccountsDataSlice| {
            slice.offset as usize..slice.offset.saturating_add(slice.length) as usize
        };
        let slices: Vec<_> = request.accounts_data_slice.iter().map(range).collect();
        if slices.len() > FILTERS_MAX || !slices.is_sorted_by(|one, next| one.end <= next.start) {
            return Err(format!(
                "use at most {FILTERS_MAX} data slices, in ascending order and without overlap"
            ));
        }
        Ok(Self {
            level: level(request.commitment)?,
            slots: named(request.slots, Ok)?,
            accounts: Indexed::new(named(request.accounts, AccountFilter::new)?, AccountFilter::selectors),
            transactions: Indexed::new(
                named(request.transactions, TransactionFilter::new)?,
                TransactionFilter::selectors,
            ),
            statuses: Indexed::new(
                named(request.transactions_status, TransactionFilter::new)?,
                TransactionFilter::selectors,
            ),
            entries: named(request.entry, |_| Ok(()))?,
            blocks: named(request.blocks, BlockFilter::new)?,
            metas: named(request.blocks_meta, |_| Ok(()))?,
            slices,
        })
    }

    /// The accounts that the filters name one by one.
    pub(crate) fn listed_accounts(&self) -> Vec<Pubkey> {
        self.accounts
            .filters
            .iter()
            .flat_map(|(_, filter)| &filter.addresses.listed)
            .copied()
            .collect()
    }

    pub(crate) fn wants_content(&self) -> bool {
        let Self {
            accounts,
            transactions,
            statuses,
            entries,
            blocks,
            metas,
            ..
        } = self;
        let has_indexed = !(accounts.is_empty() && transactions.is_empty() && statuses.is_empty());
        has_indexed || entries.len() + blocks.len() + metas.len() > 0
    }
}

pub(crate) fn named<A, T>(
    asked: impl IntoIterator<Item = (String, A)>,
    read: fn(A) -> Result<T, String>,
) -> Result<Named<T>, String> {
    let mut all = Named::new();
    for (name, filter) in asked {
        if name.len() > NAME_BYTES_MAX || all.len() == FILTERS_MAX {
            return Err(format!(
                "use at most {FILTERS_MAX} filters of each kind, with names of up to {NAME_BYTES_MAX} bytes"
            ));
        }
        let filter = read(filter).map_err(|why| format!("filter {name:?}: {why}"))?;
        all.insert(all.partition_point(|(other, _)| *other < name), (name, filter));
    }
    Ok(all)
}

/// Some addresses, or all if none is given.
pub(crate) struct Addresses {
    listed: BTreeSet<Pubkey>,
    cuckoo: Option<CuckooFilter<[u8; 32]>>,
}

impl Addresses {
    fn new(listed: &[String], cuckoo: Option<&proto::CuckooFilter>) -> Result<Self, String> {
        let is_other = |filter: &proto::CuckooFilter| {
            (
                filter.hash_algorithm,
                filter.entries_per_bucket,
                filter.fingerprint_bits,
            ) != (0, 4, 16)
        };
        if cuckoo.is_some_and(|filter| is_other(filter) || !filter.data.len().is_power_of_two()) {
            return Err(
                "a cuckoo filter needs SipHash and a power-of-two number of buckets, each with 4 entries of \
                 16 bits"
                    .to_owned(),
            );
        }
        Ok(Self {
            listed: addresses(listed)?,
            cuckoo: cuckoo.map(Into::into),
        })
    }

    /// A selector for each address, unless it has others than those listed.
    fn selectors(&self) -> Option<Vec<Selector>> {
        let is_listed = self.cuckoo.is_none() && !self.listed.is_empty();
        is_listed.then(|| self.listed.iter().copied().map(Selector::Address).collect())
    }

    pub(crate) fn has(&self, address: &Pubkey) -> bool {
        self.listed.contains(address)
            || self
                .cuckoo
                .as_ref()
                .map_or(self.listed.is_empty(), |cuckoo| cuckoo.contains(address.as_array()))
    }
}

fn addresses(texts: &[String]) -> Result<BTreeSet<Pubkey>, String> {
    texts
        .iter()
        .map(|text| {
            text.parse()
                .map_err(|_| format!("`{text:.50}` is not an address in base58"))
        })
        .collect()
}

enum Condition {
    Holds(usize, Vec<u8>),
    Length(u64),
    TokenAccount,
    Lamports(Cmp),
}

impl Condition {
    fn new(asked: proto::SubscribeRequestFilterAccountsFilter) -> Option<Self> {
        match asked.filter? {
            Filter::Datasize(length) => Some(Self::Length(length)),
            Filter::TokenAccountState(wanted) => wanted.then_some(Self::TokenAccount),
            Filter::Lamports(lamports) => lamports.cmp.map(Self::Lamports),
            Filter::Memcmp(compared) => {
                let bytes = match compared.data? {
                    Data::Bytes(bytes) => bytes,
                    // The time for this grows with the square of the length.
                    Data::Base58(text) if text.len() > 2 * COMPARED_BYTES_MAX => return None,
                    Data::Base58(text) => bs58::decode(text).into_vec().ok()?,
                    Data::Base64(text) => BASE64_STANDARD.decode(text).ok()?,
                };
                (bytes.len() <= COMPARED_BYTES_MAX).then_some(Self::Holds(compared.offset as usize, bytes))
            }
        }
    }

    fn is_met(&self, lamports: u64, data: &[u8]) -> bool {
        match self {
            Self::Holds(offset, bytes) => data.get(*offset..).is_some_and(|rest| rest.starts_with(bytes)),
            Self::Length(length) => data.len() as u64 == *length,
            Self::TokenAccount => TokenAccount::valid_account_data(data),
            Self::Lamports(Cmp::Eq(value)) => lamports == *value,
            Self::Lamports(Cmp::Ne(value)) => lamports != *value,
            Self::Lamports(Cmp::Lt(value)) => lamports < *value,
            Self::Lamports(Cmp::Gt(value)) => lamports > *value,
        }
    }
}

pub(crate) struct AccountFilter {
    addresses: Addresses,
    owners: Addresses,
    by_transaction: Option<bool>,
    conditions: Vec<Condition>,
}

impl AccountFilter {
    fn new(asked: proto::SubscribeRequestFilterAccounts) -> Result<Self, String> {
        if asked.filters.len() > CONDITIONS_MAX {
            return Err(format!("use at most {CONDITIONS_MAX} conditions"));
        }
        let conditions = asked.filters.into_iter().map(Condition::new).collect::<Option<_>>();
        let wrong = || {
            format!("a condition is empty or false, or its data do not decode to at most {COMPARED_BYTES_MAX} bytes")
        };
        Ok(Self {
            addresses: Addresses::new(&asked.account, asked.cuckoo_accounts_filter.as_ref())?,
            owners: Addresses::new(&asked.owner, None)?,
            by_transaction: asked.nonempty_txn_signature,
            conditions: conditions.ok_or_else(wrong)?,
        })
    }

    fn selectors(&self) -> Vec<Selector> {
        if let Some(selectors) = self.addresses.selectors() {
            return selectors;
        }
        let compared = self.conditions.iter().filter_map(|condition| match condition {
            Condition::Holds(offset, bytes) => Some((*offset, &bytes[..])),
            _ => None,
        });
        let owners = &self.owners.listed;
        if owners.len() <= 1 {
            return vec![Selector::content(owners.first().copied(), compared)];
        }
        // The bytes are not copied for each of any number of owners.
        match Selector::content(None, compared) {
            Selector::Content { bytes, .. } if bytes.is_empty() => {
                let of_owner = |owner: &Pubkey| Selector::content(Some(*owner), std::iter::empty());
                owners.iter().map(of_owner).collect()
            }
            by_bytes => vec![by_bytes],
        }
    }

    fn passes(
        &self,
        AccountWrite {
            address,
            account,
            writer,
        }: &AccountWrite,
    ) -> bool {
        self.addresses.has(address)
            && self.owners.has(account.owner())
            && self.by_transaction.is_none_or(|wanted| wanted == writer.is_some())
            && self
                .conditions
                .iter()
                .all(|condition| condition.is_met(account.lamports(), account.data()))
    }
}

pub(crate) struct TransactionFilter {
    vote: Option<bool>,
    failed: Option<bool>,
    signature: Option<Signature>,
    accounts: AccountConditions,
    token_owners: Option<TokenOwners>,
}

impl TransactionFilter {
    fn new(asked: proto::SubscribeRequestFilterTransactions) -> Result<Self, String> {
        let signature = asked.signature.as_deref().map(str::parse).transpose();
        let token_owners = asked.token_accounts.map(TokenOwners::try_from).transpose();
        Ok(Self {
            vote: asked.vote,
            failed: asked.failed,
            signature: signature.map_err(|_| "its signature is not a valid base58 signature")?,
            accounts: AccountConditions {
                included: Addresses::new(&asked.account_include, asked.cuckoo_account_include.as_ref())?,
                excluded: addresses(&asked.account_exclude)?,
                required: addresses(&asked.account_required)?,
            },
            token_owners: token_owners.map_err(|_| "token_accounts must be 0 or 1")?,
        })
    }

    fn selectors(&self) -> Vec<Selector> {
        if let Some(signature) = &self.signature {
            return vec![Selector::Address(selecting(signature))];
        }
        let required = self.accounts.required.first().copied().map(Selector::Address);
        self.accounts
            .included
            .selectors()
            .unwrap_or_else(|| vec![required.unwrap_or(Selector::Everything)])
    }

    fn passes(&self, executed: &ExecutedTransaction) -> bool {
        let sides = [&executed.meta.pre_token_balances, &executed.meta.post_token_balances];
        let counts = |balance: &&TokenBalance| {
            let is_same =
                |other: &TokenBalance| (other.account_index, other.amount) == (balance.account_index, balance.amount);
            self.token_owners
                .is_some_and(|owners| owners == TokenOwners::All || !sides.iter().all(|side| side.iter().any(is_same)))
        };
        let named = || {
            executed
                .addresses()
                .chain(sides.into_iter().flatten().filter(counts).map(|balance| &balance.owner))
        };
        self.vote
            .is_none_or(|wanted| wanted == is_simple_vote(&executed.transaction))
            && self.failed.is_none_or(|wanted| wanted == executed.meta.status.is_err())
            && self.signature.is_none_or(|wanted| wanted == executed.signature())
            && self.accounts.are_met_by(named)
    }
}

/// The accounts that a transaction must use, and those that it must not.
struct AccountConditions {
    included: Addresses,
    excluded: BTreeSet<Pubkey>,
    required: BTreeSet<Pubkey>,
}

impl AccountConditions {
    fn are_met_by<'a, I: Iterator<Item = &'a Pubkey>>(&self, named: impl Fn() -> I) -> bool {
        named().any(|address| self.included.has(address))
            && !named().any(|address| self.excluded.contains(address))
            && self
                .required
                .iter()
                .all(|required| named().any(|address| address == required))
    }
}

/// A filter of `SubscribeDeshred`, whose transactions have no status yet.
pub(crate) struct DeshredFilter {
    vote: Option<bool>,
    accounts: AccountConditions,
}

impl DeshredFilter {
    pub(crate) fn new(asked: proto::SubscribeRequestFilterDeshredTransactions) -> Result<Self, String> {
        Ok(Self {
            vote: asked.vote,
            accounts: AccountConditions {
                included: Addresses::new(&asked.account_include, None)?,
                excluded: addresses(&asked.account_exclude)?,
                required: addresses(&asked.account_required)?,
            },
        })
    }

    pub(crate) fn passes(&self, transaction: &VersionedTransaction, loaded: &LoadedAddresses) -> bool {
        let named = || {
            let listed = transaction.message.static_account_keys().iter();
            listed.chain(&loaded.writable).chain(&loaded.readonly)
        };
        self.vote.is_none_or(|wanted| wanted == is_simple_vote(transaction)) && self.accounts.are_met_by(named)
    }
}

pub(crate) struct BlockFilter {
    pub(crate) included: Addresses,
    pub(crate) transactions: bool,
    pub(crate) accounts: bool,
    pub(crate) entries: bool,
}

impl BlockFilter {
    fn new(asked: proto::SubscribeRequestFilterBlocks) -> Result<Self, String> {
        Ok(Self {
            included: Addresses::new(&asked.account_include, asked.cuckoo_account_include.as_ref())?,
            transactions: asked.include_transactions.unwrap_or(true),
            accounts: asked.include_accounts(),
            entries: asked.include_entries(),
        })
    }
}
