//! `getTransactionsForAddress`: an address's history with filters and a cursor. Kit and Surfpool 1.7 have it, and Agave
//! does not, so only chains with cheatcodes serve it.
//!
//! A call that would read more than 100,000 transactions fails.

use super::{cheater, take_address};
use crate::{
    Chain, Commitment, HistoryReader, RpcError,
    encoding::{
        tokens::token_account,
        transactions::{Shape, encode_transaction},
    },
    error::{FILTER_TRANSACTION_NOT_FOUND, SCAN_ERROR},
    params::{Params, at_least_confirmed, bank_at, parse_signature},
    text::Writer,
};
use serde::Deserialize;
use serde_json::json;
use solana_account::ReadableAccount as _;
use solana_rpc_client_types::config::{CommitmentConfig, UiTransactionEncoding};
use solana_transaction_status::{TransactionConfirmationStatus, TransactionDetails};
use std::collections::BTreeSet;
use sundog_ledger::{self as ledger, AddressRecord, Window};
use sundog_types::{
    Pubkey, Slot,
    bounded::{BoundedMap, Evict},
    executed::{ExecutedTransaction, TokenBalance},
    search::{self, Key, TOKEN_PROGRAMS},
};

/// The most results in a page of signatures, and of full transactions. A higher limit is lowered to these.
const SIGNATURES_MAX: usize = 1_000;
const TRANSACTIONS_MAX: usize = 100;
/// The most entries of the address index that one call reads. Beyond that, it fails.
const SCANNED_MAX: usize = 100_000;

/// A transaction's slot and its index in the block.
type Position = (u64, u32);

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Config {
    transaction_details: Option<Details>,
    sort_order: Option<Order>,
    limit: Option<usize>,
    pagination_token: Option<String>,
    #[serde(flatten)]
    commitment: Option<CommitmentConfig>,
    min_context_slot: Option<u64>,
    encoding: Option<UiTransactionEncoding>,
    max_supported_transaction_version: Option<u8>,
    filters: Option<Filters>,
}

#[derive(Deserialize, PartialEq)]
#[serde(rename_all = "camelCase")]
enum Details {
    Signatures,
    Full,
}

#[derive(Deserialize, PartialEq)]
#[serde(rename_all = "camelCase")]
enum Order {
    Asc,
    Desc,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Filters {
    slot: Option<Bounds<u64>>,
    block_time: Option<Bounds<i64>>,
    signature: Option<Bounds<String>>,
    status: Option<Status>,
    token_accounts: Option<TokenAccounts>,
}

#[derive(Clone, Copy, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Status {
    Any,
    Succeeded,
    Failed,
}

/// Which transactions count that name only a token account of the address.
#[derive(Clone, Copy, Deserialize, PartialEq)]
#[serde(rename_all = "camelCase")]
enum TokenAccounts {
    None,
    All,
    BalanceChanged,
}

#[derive(Default, Deserialize)]
struct Bounds<T> {
    eq: Option<T>,
    gt: Option<T>,
    gte: Option<T>,
    lt: Option<T>,
    lte: Option<T>,
}

impl<T: Ord> Bounds<T> {
    fn contains(&self, value: &T) -> bool {
        let is_too_low = self.gt.as_ref().is_some_and(|bound| value <= bound)
            || self.gte.iter().chain(&self.eq).any(|bound| value < bound);
        let is_too_high = self.lt.as_ref().is_some_and(|bound| value >= bound)
            || self.lte.iter().chain(&self.eq).any(|bound| value > bound);
        !is_too_high && !is_too_low
    }

    /// The lowest and the highest value that it names as an end, whether or not it contains them.
    fn ends(&self) -> [Option<&T>; 2] {
        [
            self.gt.iter().chain(&self.gte).chain(&self.eq).max(),
            self.lt.iter().chain(&self.lte).chain(&self.eq).min(),
        ]
    }
}

/// Collects one page from the histories of one or more addresses.
struct Search<'a> {
    history: &'a HistoryReader<'a>,
    at_least: Commitment,
    is_ascending: bool,
    limit: usize,
    slots: Bounds<u64>,
    times: Bounds<i64>,
    /// The signature filter and the cursor.
    positions: Bounds<Position>,
    status: Status,
    scanned: usize,
    /// The first `limit` matches in the requested order.
    page: BoundedMap<Position, AddressRecord>,
}

impl<'a> Search<'a> {
    fn new(history: &'a HistoryReader<'a>, config: &Config, filters: Filters, limit: usize) -> Result<Self, RpcError> {
        let is_ascending = config.sort_order == Some(Order::Asc);
        let locate = |signature: Option<&String>| signature.map(|text| position_of(history, text)).transpose();
        let named = filters.signature.unwrap_or_default();
        let mut positions = Bounds {
            eq: locate(named.eq.as_ref())?,
            gt: locate(named.gt.as_ref())?,
            gte: locate(named.gte.as_ref())?,
            lt: locate(named.lt.as_ref())?,
            lte: locate(named.lte.as_ref())?,
        };
        match locate(config.pagination_token.as_ref())? {
            Some(cursor) if is_ascending => positions.gt = positions.gt.max(Some(cursor)),
            Some(cursor) => positions.lt = Some(positions.lt.map_or(cursor, |bound| bound.min(cursor))),
            None => {}
        }
        Ok(Self {
            history,
            at_least: at_least_confirmed(config.commitment)?,
            is_ascending,
            limit,
            slots: filters.slot.unwrap_or_default(),
            times: filters.block_time.unwrap_or_default(),
            positions,
            status: filters.status.unwrap_or(Status::Any),
            scanned: 0,
            page: BoundedMap::new(limit, if is_ascending { Evict::Highest } else { Evict::Lowest }),
        })
    }

    /// The part of a history in which the filters and the cursor can find anything.
    fn window(&self) -> Window {
        let [first_slot, last_slot] = self.slots.ends();
        let [first, last] = self.positions.ends();
        let first = first.copied().max(first_slot.map(|slot| (*slot, 0)));
        let last = last
            .copied()
            .into_iter()
            .chain(last_slot.map(|slot| (*slot, u32::MAX)))
            .min();

        // A window does not contain its own ends.
        let after = first.and_then(|(slot, index)| match index.checked_sub(1) {
            Some(index) => Some((Slot::new(slot), index)),
            None => Some((Slot::new(slot).previous()?, u32::MAX)),
        });
        Window {
            after,
            before: last.map(|(slot, index)| (Slot::new(slot), index.saturating_add(1))),
            order: if self.is_ascending {
                ledger::Order::OldestFirst
            } else {
                ledger::Order::NewestFirst
            },
            // The cursor's own transaction may be among them.
            limit: SIGNATURES_MAX.min(self.limit + 1),
        }
    }

    /// Visits a window of an address's history, and then what follows it, until `visit` returns `false`.
    fn scan(
        &mut self,
        address: &Pubkey,
        mut window: Window,
        mut visit: impl FnMut(&mut Self, AddressRecord) -> Result<bool, RpcError>,
    ) -> Result<(), RpcError> {
        loop {
            let records = self.history.signatures_of(address, &window, self.at_least)?;
            let is_last = records.len() < window.limit;
            self.scanned += records.len().max(1);
            if self.scanned > SCANNED_MAX {
                let why = format!(
                    "The search reads more than {SCANNED_MAX} transactions; narrow it with `filters.slot`, or use \
                     getSignaturesForAddress"
                );
                return Err(RpcError::new(SCAN_ERROR, why));
            }

            let reached = records.last().map(AddressRecord::place);
            match window.order {
                ledger::Order::NewestFirst => window.before = reached,
                ledger::Order::OldestFirst => window.after = reached,
            }
            window.limit = SIGNATURES_MAX.min(2 * window.limit);
            for record in records {
                if !visit(self, record)? {
                    return Ok(());
                }
            }
            if is_last {
                return Ok(());
            }
        }
    }

    /// Adds an address's transactions that pass the filters and `is_wanted`.
    fn collect(
        &mut self,
        address: &Pubkey,
        is_wanted: impl Fn(&AddressRecord) -> Result<bool, RpcError>,
    ) -> Result<(), RpcError> {
        self.scan(address, self.window(), |search, record| {
            let position = (record.slot.get(), record.index);
            if search.passes(&record, position) && is_wanted(&record)? {
                search.page.insert(position, record);
            }
            Ok(!search.has_reached_the_end(position))
        })
    }

    /// Whether nothing beyond this position can be on the page.
    fn has_reached_the_end(&self, position: Position) -> bool {
        let is_beyond = if self.is_ascending {
            self.page
                .last_key_value()
                .is_some_and(|(newest, _)| position >= *newest)
        } else {
            self.page
                .first_key_value()
                .is_some_and(|(oldest, _)| position <= *oldest)
        };
        self.page.len() == self.limit && is_beyond
    }

    fn passes(&self, record: &AddressRecord, position: Position) -> bool {
        let has_status = match self.status {
            Status::Any => true,
            Status::Succeeded => record.err.is_none(),
            Status::Failed => record.err.is_some(),
        };
        let is_in_time = self.times.contains(&record.block_time.unwrap_or_default());
        has_status && is_in_time && self.slots.contains(&position.0) && self.positions.contains(&position)
    }

    /// Adds the transactions of an owner's token accounts.
    fn collect_tokens(&mut self, chain: &dyn Chain, owner: &Pubkey, which: TokenAccounts) -> Result<(), RpcError> {
        let mut accounts = BTreeSet::new();
        let bank = chain.bank(self.at_least);
        for program in TOKEN_PROGRAMS {
            bank.search(
                &search::Search::by(program, Key::TokenOwner(*owner)),
                &mut |address, account| {
                    if token_account(account.data()).is_some() {
                        accounts.insert(*address);
                    }
                    accounts.len() <= SCANNED_MAX
                },
            )?;
        }
        drop(bank);

        // The owner signed for the accounts that it has closed or given away since.
        let history = self.history;
        let everything = Window {
            limit: SIGNATURES_MAX,
            ..Window::default()
        };
        self.scan(owner, everything, |_, record| {
            if let Some(found) = history.transaction(&record.signature, Commitment::Processed)? {
                let owned = found
                    .record
                    .meta
                    .pre_token_balances
                    .iter()
                    .filter(|balance| balance.owner == *owner);
                accounts.extend(owned.filter_map(|balance| found.record.addresses().nth(balance.account_index.into())));
            }
            Ok(true)
        })?;
        for account in accounts {
            self.collect(&account, |record| {
                let found = history.transaction(&record.signature, Commitment::Processed)?;
                Ok(found.is_some_and(|found| moves_tokens(&found.record, owner, which)))
            })?;
        }
        Ok(())
    }
}

fn moves_tokens(executed: &ExecutedTransaction, owner: &Pubkey, which: TokenAccounts) -> bool {
    let amounts = |balances: &[TokenBalance]| -> Vec<_> {
        let owned = balances.iter().filter(|balance| balance.owner == *owner);
        owned.map(|balance| (balance.account_index, balance.amount)).collect()
    };
    let (before, after) = (
        amounts(&executed.meta.pre_token_balances),
        amounts(&executed.meta.post_token_balances),
    );
    before != after || (which == TokenAccounts::All && !before.is_empty())
}

/// The position of a signature, or the one in a cursor of the form `SLOT:INDEX`, which RPC providers use.
fn position_of(history: &HistoryReader<'_>, text: &str) -> Result<Position, RpcError> {
    if let Some((Ok(slot), Ok(index))) = text.split_once(':').map(|(slot, index)| (slot.parse(), index.parse())) {
        return Ok((slot, index));
    }
    let signature = parse_signature(text)?;
    let not_found = || {
        RpcError::new(
            FILTER_TRANSACTION_NOT_FOUND,
            format!("Transaction {signature} not found"),
        )
    };
    history
        .transaction(&signature, Commitment::Processed)?
        .map(|found| (found.slot.get(), found.index))
        .ok_or_else(not_found)
}

pub(in crate::methods) fn get_transactions_for_address(
    chain: &dyn Chain,
    mut params: Params,
    text: &mut Writer,
) -> Result<(), RpcError> {
    cheater(chain)?;
    params.arity(1, 2)?;
    let address = take_address(&mut params, 0)?;
    let mut config: Config = params.config(1)?;
    let is_full = config.transaction_details == Some(Details::Full);
    let limit = config
        .limit
        .unwrap_or(usize::MAX)
        .min(if is_full { TRANSACTIONS_MAX } else { SIGNATURES_MAX });
    if limit == 0 {
        return Err(RpcError::invalid_params("invalid limit, must be at least 1"));
    }
    let shape = Shape {
        encoding: config.encoding.unwrap_or(UiTransactionEncoding::Json),
        details: TransactionDetails::Full,
        max_version: config.max_supported_transaction_version,
        rewards: true,
    };
    let shape = if is_full { Some(shape.check(chain)?) } else { None };

    let filters = config.filters.take().unwrap_or_default();
    let token_accounts = filters.token_accounts.filter(|which| *which != TokenAccounts::None);
    let history = chain.history();
    let mut search = Search::new(&history, &config, filters, limit)?;
    bank_at(chain, search.at_least, config.min_context_slot)?;
    search.collect(&address, |_| Ok(true))?;
    if let Some(which) = token_accounts {
        search.collect_tokens(chain, &address, which)?;
    }

    let mut page: Vec<&AddressRecord> = search.page.values().collect();
    if !search.is_ascending {
        page.reverse();
    }
    let cursor = page.get(limit - 1).map(|last| last.signature.to_string());
    text.raw(r#"{"data":"#)?;
    text.list(page, |text, record| write_entry(&history, record, shape.as_ref(), text))?;
    text.raw(r#","paginationToken":"#)?;
    text.json(&cursor)?;
    text.raw("}")
}

/// Writes a transaction in the given shape, or else its signature and status.
fn write_entry(
    history: &HistoryReader<'_>,
    record: &AddressRecord,
    shape: Option<&Shape>,
    text: &mut Writer,
) -> Result<(), RpcError> {
    text.raw("{")?;
    text.fields(&json!({"slot": record.slot.get(), "transactionIndex": record.index, "blockTime": record.block_time}))?;
    text.raw(",")?;
    if let Some(shape) = shape {
        let found = history.transaction(&record.signature, Commitment::Processed)?;
        let found = found.ok_or_else(|| history.missing(record.slot))?;
        text.fields(&encode_transaction(&found.record, shape)?)?;
    } else {
        text.fields(&json!({
            "signature": record.signature.to_string(),
            "err": record.err,
            "memo": record.memo,
            "confirmationStatus": history.commitment_of_found(record.slot).map(TransactionConfirmationStatus::from),
        }))?;
    }
    text.raw("}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::History;
    use serde_json::Value;
    use std::ops::RangeInclusive;
    use sundog_ledger::{Block, LedgerError, Located};
    use sundog_types::Signature;

    /// A history of so many transactions, numbered from 0, two in each slot. The number is also the signature.
    struct Numbered(u64);

    fn number(signature: &Signature) -> u64 {
        u64::from_le_bytes(*signature.as_array().first_chunk().expect("8 of 64 bytes"))
    }

    impl History for Numbered {
        fn finalized(&self) -> Slot {
            Slot::new(self.0 / 2)
        }
        fn commitment(&self, slot: Slot) -> Result<Option<Commitment>, LedgerError> {
            Ok(self.commitment_of_found(slot))
        }
        fn commitment_of_found(&self, _: Slot) -> Option<Commitment> {
            Some(Commitment::Finalized)
        }
        fn block(&self, _: Slot) -> Result<Option<Block>, LedgerError> {
            Ok(None)
        }
        fn block_time(&self, _: Slot) -> Result<Option<i64>, LedgerError> {
            Ok(None)
        }
        fn slots(&self, _: RangeInclusive<u64>, _: Commitment, _: usize) -> Result<Vec<Slot>, LedgerError> {
            Ok(Vec::new())
        }
        fn first_available(&self) -> Result<Slot, LedgerError> {
            Ok(Slot::ZERO)
        }
        fn transaction(&self, _: &Signature) -> Result<Option<Located>, LedgerError> {
            Ok(None)
        }
        fn signatures_of(&self, _: &Pubkey, window: &Window, _: Commitment) -> Result<Vec<AddressRecord>, LedgerError> {
            let record = |number: u64| {
                let mut signature = [0; 64];
                signature[..8].copy_from_slice(&number.to_le_bytes());
                let (slot, index, block_time) = (Slot::new(number / 2), (number % 2) as u32, Some(number as i64 / 2));
                AddressRecord {
                    signature: signature.into(),
                    slot,
                    index,
                    err: None,
                    memo: None,
                    block_time,
                }
            };
            let position = |(slot, index): (Slot, u32)| 2 * slot.get() + u64::from(index.min(2));
            let first = window
                .after
                .map_or(0, |(slot, index)| position((slot, index.saturating_add(1))));
            let numbers = first..window.before.map_or(self.0, position).min(self.0);
            Ok(match window.order {
                ledger::Order::NewestFirst => numbers.rev().take(window.limit).map(record).collect(),
                ledger::Order::OldestFirst => numbers.take(window.limit).map(record).collect(),
            })
        }
    }

    /// The numbers on a page of three, lowest first.
    fn page(transactions: u64, config: Value) -> Result<Vec<u64>, i64> {
        let mut config: Config = serde_json::from_value(config).expect("a configuration");
        let history = HistoryReader::new(Numbered(transactions));
        let filters = config.filters.take().unwrap_or_default();
        let mut search = Search::new(&history, &config, filters, 3).map_err(|error| error.code)?;
        search
            .collect(&Pubkey::default(), |_| Ok(true))
            .map_err(|error| error.code)?;
        Ok(search.page.values().map(|record| number(&record.signature)).collect())
    }

    #[test]
    fn a_page_continues_after_its_cursor_in_either_order() {
        assert_eq!(page(2_500, json!({})), Ok(vec![2_497, 2_498, 2_499]));
        assert_eq!(page(2_500, json!({"paginationToken": "5:1"})), Ok(vec![8, 9, 10]));
        assert_eq!(page(2_500, json!({"sortOrder": "asc"})), Ok(vec![0, 1, 2]));
        assert_eq!(
            page(2_500, json!({"sortOrder": "asc", "paginationToken": "5:0"})),
            Ok(vec![11, 12, 13])
        );
        assert_eq!(
            page(9, json!({"paginationToken": "1".repeat(64)})),
            Err(FILTER_TRANSACTION_NOT_FOUND)
        );
    }

    #[test]
    fn all_filters_must_hold() {
        let filtered = |filters| page(20, json!({"filters": filters}));
        assert_eq!(filtered(json!({"slot": {"gt": 3, "lt": 5}})), Ok(vec![8, 9]));
        assert_eq!(
            filtered(json!({"slot": {"gte": 3}, "blockTime": {"lte": 3}})),
            Ok(vec![6, 7])
        );
        assert_eq!(
            filtered(json!({"blockTime": {"eq": 2}, "signature": {"gt": "2:0"}})),
            Ok(vec![5])
        );
        assert_eq!(filtered(json!({"status": "failed"})), Ok(vec![]));
    }

    #[test]
    fn a_page_reads_only_its_own_transactions_however_far_its_cursor_is() {
        for config in [
            json!({}),
            json!({"sortOrder": "asc"}),
            json!({"paginationToken": "9:0"}),
            json!({"sortOrder": "asc", "paginationToken": "400000:1"}),
        ] {
            let config: Config = serde_json::from_value(config).expect("a configuration");
            let history = HistoryReader::new(Numbered(1_000_000));
            let mut search = Search::new(&history, &config, Filters::default(), 3).expect("a search");
            search.collect(&Pubkey::default(), |_| Ok(true)).expect("a page");
            assert_eq!((search.page.len(), search.scanned), (3, 4));
        }
    }

    #[test]
    fn a_search_that_reads_too_much_fails_and_a_narrower_one_works() {
        let early = json!({"filters": {"blockTime": {"lte": 9}}});
        assert_eq!(page(1_000_000, early), Err(SCAN_ERROR));
        let narrow = json!({"filters": {"blockTime": {"lte": 9}, "slot": {"lt": 1_000}}});
        assert_eq!(page(1_000_000, narrow), Ok(vec![17, 18, 19]));
    }
}
