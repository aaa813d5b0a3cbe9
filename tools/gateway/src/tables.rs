//! Finds the accounts that a transaction uses through address lookup tables.

use crate::{Commitment, Transaction, pool::Pool};
use serde::Deserialize;
use serde_json::{Value, json};
use solana_message::VersionedMessage;
use sundog_client::{Client, WithContext};
use sundog_types::{
    Pubkey,
    bounded::{BoundedMap, Evict},
};

/// Tables that are remembered. A forgotten one is fetched again.
pub(crate) const TABLES_MAX: usize = 256;

/// A table in the `jsonParsed` encoding, which has slots as text.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Table {
    pub addresses: Vec<String>,
    pub last_extended_slot: String,
    pub last_extended_slot_start_index: usize,
}

/// Tables as the primary node has them. Tables only grow, so a copy is good until an index is beyond it.
pub(crate) struct Tables(BoundedMap<String, Vec<String>>);

impl Default for Tables {
    fn default() -> Self {
        Self(BoundedMap::new(TABLES_MAX, Evict::Lowest))
    }
}

impl Tables {
    /// Adds a transaction's looked-up accounts to its writes. Those of a closed table are left out. This blocks.
    pub(crate) fn resolve(&mut self, pool: &Pool, transaction: &mut Transaction) {
        for (table, indexes) in std::mem::take(&mut transaction.lookups) {
            let has_all = |known: &Vec<String>| indexes.iter().all(|index| usize::from(*index) < known.len());
            let addresses = match self.0.remove(&table) {
                Some(cached) if has_all(&cached) => cached,
                _ => fetch(pool, &table).unwrap_or_default(),
            };
            for index in indexes {
                transaction.writes.extend(addresses.get(usize::from(index)).cloned());
            }
            self.0.insert(table, addresses);
        }
    }
}

/// Every account of a message, in the order that its instructions refer to. This blocks.
pub(crate) fn account_keys(pool: &Pool, message: &VersionedMessage) -> Option<Vec<Pubkey>> {
    // The writable accounts of all tables come before any read-only one.
    let mut keys = message.static_account_keys().to_vec();
    let mut readonly = Vec::new();
    for lookup in message.address_table_lookups().unwrap_or_default() {
        let addresses = fetch(pool, &lookup.account_key.to_string())?;
        for (indexes, list) in [
            (&lookup.writable_indexes, &mut keys),
            (&lookup.readonly_indexes, &mut readonly),
        ] {
            for index in indexes {
                list.push(addresses.get(usize::from(*index))?.parse().ok()?);
            }
        }
    }
    Some([keys, readonly].concat())
}

/// A table's newest addresses.
pub(crate) fn fetch(pool: &Pool, table: &str) -> Option<Vec<String>> {
    let (_, table) = read(pool.client(pool.primary), table, Commitment::Processed)?;
    Some(table?.addresses)
}

/// The slot of a node's bank, and the table if that bank has it. `None` if the node does not respond.
pub(crate) fn read(client: &Client, table: &str, commitment: Commitment) -> Option<(u64, Option<Table>)> {
    let params = json!([table, {"commitment": commitment.name(), "encoding": "jsonParsed"}]);
    let account: WithContext<Option<Value>> = client.request("getAccountInfo", &params).ok()?;
    let info = account
        .value
        .as_ref()
        .and_then(|account| account.pointer("/data/parsed/info"));
    Some((account.slot(), info.and_then(|info| Table::deserialize(info).ok())))
}
