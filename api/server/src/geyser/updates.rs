//! The updates that a block or an event gives under some filters. Each is made when the client is ready for it.

use crate::geyser::{
    Source,
    filters::{Filters, Named},
    journal::Event,
    messages::{self, bytes},
};
use solana_account::ReadableAccount as _;
use std::{sync::Arc, time::SystemTime};
use sundog_cheats::Timeline;
use sundog_ledger::FrozenBlock;
use sundog_rpc::{
    Commitment, Expired,
    rewards::{self, CommissionUnit},
};
use sundog_types::{Slot, block::AccountWrite, vote::is_simple_vote};
use yellowstone_grpc_proto::prelude::{self as proto, SubscribeUpdate, subscribe_update::UpdateOneof as Kind};

pub(crate) type Updates = Box<dyn Iterator<Item = SubscribeUpdate> + Send>;

pub(crate) fn none() -> Updates {
    Box::new(std::iter::empty())
}

pub(crate) fn update(filters: Vec<String>, kind: Kind) -> SubscribeUpdate {
    SubscribeUpdate {
        filters,
        update_oneof: Some(kind),
        created_at: Some(SystemTime::now().into()),
    }
}

/// An update with the names of the filters that pass, if any does.
fn matched<T>(filters: &Named<T>, passes: impl Fn(&T) -> bool, make: impl FnOnce() -> Kind) -> Option<SubscribeUpdate> {
    let names: Vec<String> = filters
        .iter()
        .filter(|(_, filter)| passes(filter))
        .map(|(name, _)| name.clone())
        .collect();
    for_names(names, make)
}

fn for_names(names: Vec<String>, make: impl FnOnce() -> Kind) -> Option<SubscribeUpdate> {
    (!names.is_empty()).then(|| update(names, make()))
}

pub(crate) fn of_event(filters: &Filters, event: Event, timeline: &Timeline) -> Option<SubscribeUpdate> {
    let Event { mut update, reached } = event;
    update.slot = timeline.number(Slot::new(update.slot)).get();
    update.parent = update.parent.map(|parent| timeline.number(Slot::new(parent)).get());
    let passes = |filter: &proto::SubscribeRequestFilterSlots| match reached {
        Some((level, _)) => level == filters.level || !filter.filter_by_commitment(),
        None => filter.interslot_updates() && !filter.filter_by_commitment(),
    };
    matched(&filters.slots, passes, || Kind::Slot(update))
}

pub(crate) fn of_block(
    source: &dyn Source,
    filters: &Arc<Filters>,
    block: Arc<FrozenBlock>,
    bank_id: u64,
    timeline: &Timeline,
) -> Result<Updates, Expired> {
    type Make = fn(&Content, usize) -> Option<SubscribeUpdate>;
    let unless = |is_unwanted: bool, count: usize| if is_unwanted { 0 } else { count };
    let sections: [(usize, Make); 6] = [
        (
            unless(filters.accounts.is_empty(), block.details.writes.len()),
            Content::account,
        ),
        (
            unless(filters.transactions.is_empty(), block.transactions.len()),
            Content::transaction,
        ),
        (
            unless(filters.statuses.is_empty(), block.transactions.len()),
            Content::status,
        ),
        (block.details.entries.len(), Content::entry),
        (filters.blocks.len(), Content::block),
        (1, |content, _| {
            matched(&content.filters.metas, |()| true, || Kind::BlockMeta(content.meta()))
        }),
    ];
    let starts = block.details.entries.iter().scan(0, |start, entry| {
        Some(std::mem::replace(start, *start + entry.transactions))
    });
    let unit = CommissionUnit::of_block(block.slot, &block.meta.rewards, || {
        source.newest_bank(Commitment::Processed)
    })?;
    let content = Content {
        slot: timeline.number(block.slot).get(),
        parent: timeline.number(block.meta.parent).get(),
        starts: starts.collect(),
        filters: Arc::clone(filters),
        block,
        bank_id,
        unit,
    };
    let places = sections
        .into_iter()
        .flat_map(|(count, make)| (0..count).map(move |index| (make, index)));
    Ok(Box::new(places.filter_map(move |(make, index)| make(&content, index))))
}

struct Content {
    filters: Arc<Filters>,
    block: Arc<FrozenBlock>,
    slot: u64,
    parent: u64,
    bank_id: u64,
    unit: CommissionUnit,
    /// The position of each entry's first transaction.
    starts: Vec<usize>,
}

impl Content {
    fn account(&self, index: usize) -> Option<SubscribeUpdate> {
        let write = &self.block.details.writes[index];
        let make = || {
            let (account, bank_id) = (Some(self.account_info(write)), Some(self.bank_id));
            Kind::Account(proto::SubscribeUpdateAccount {
                account,
                slot: self.slot,
                is_startup: false,
                bank_id,
            })
        };
        for_names(self.filters.accounts.passing(write), make)
    }

    fn account_info(
        &self,
        AccountWrite {
            address,
            account,
            writer,
        }: &AccountWrite,
    ) -> proto::SubscribeUpdateAccountInfo {
        let data = match &self.filters.slices[..] {
            [] => bytes::Bytes::copy_from_slice(account.data()),
            slices => slices
                .iter()
                .filter_map(|slice| account.data().get(slice.clone()))
                .flatten()
                .copied()
                .collect(),
        };
        let writer = writer.and_then(|index| self.block.transactions.get(index as usize));
        proto::SubscribeUpdateAccountInfo {
            pubkey: bytes(address),
            lamports: account.lamports(),
            owner: bytes(account.owner()),
            executable: account.executable(),
            // Agave resets this when an account is closed.
            rent_epoch: if account.lamports() == 0 {
                0
            } else {
                account.rent_epoch()
            },
            data,
            // An account is sent once for a bank, and later banks have higher ids.
            write_version: self.bank_id,
            txn_signature: writer.map(|executed| bytes(executed.signature())),
        }
    }

    fn transaction(&self, index: usize) -> Option<SubscribeUpdate> {
        let executed = &self.block.transactions[index];
        let make = || {
            let transaction = Some(messages::transaction(executed, index));
            Kind::Transaction(proto::SubscribeUpdateTransaction {
                transaction,
                slot: self.slot,
                bank_id: self.bank_id,
            })
        };
        for_names(self.filters.transactions.passing(executed), make)
    }

    fn status(&self, index: usize) -> Option<SubscribeUpdate> {
        let executed = &self.block.transactions[index];
        let make = || {
            Kind::TransactionStatus(proto::SubscribeUpdateTransactionStatus {
                slot: self.slot,
                signature: bytes(executed.signature()),
                is_vote: is_simple_vote(&executed.transaction),
                index: index as u64,
                err: messages::error(&executed.meta),
                bank_id: self.bank_id,
            })
        };
        for_names(self.filters.statuses.passing(executed), make)
    }

    fn entry(&self, index: usize) -> Option<SubscribeUpdate> {
        matched(&self.filters.entries, |()| true, || Kind::Entry(self.entry_info(index)))
    }

    fn entry_info(&self, index: usize) -> proto::SubscribeUpdateEntry {
        let entry = &self.block.details.entries[index];
        proto::SubscribeUpdateEntry {
            slot: self.slot,
            index: index as u64,
            num_hashes: entry.num_hashes,
            hash: bytes(entry.hash),
            executed_transaction_count: entry.transactions as u64,
            starting_transaction_index: self.starts[index] as u64,
            bank_id: self.bank_id,
        }
    }

    fn block(&self, index: usize) -> Option<SubscribeUpdate> {
        let ((name, filter), meta, details) = (&self.filters.blocks[index], self.meta(), &self.block.details);
        let transactions = self
            .block
            .transactions
            .iter()
            .enumerate()
            .filter(|_| filter.transactions);
        let transactions =
            transactions.filter(|(_, executed)| executed.addresses().any(|address| filter.included.has(address)));
        let writes = details
            .writes
            .iter()
            .filter(|write| filter.accounts && filter.included.has(&write.address));
        let block = proto::SubscribeUpdateBlock {
            slot: self.slot,
            blockhash: meta.blockhash,
            rewards: meta.rewards,
            block_time: meta.block_time,
            block_height: meta.block_height,
            parent_slot: meta.parent_slot,
            parent_blockhash: meta.parent_blockhash,
            executed_transaction_count: meta.executed_transaction_count,
            transactions: transactions
                .map(|(index, executed)| messages::transaction(executed, index))
                .collect(),
            updated_account_count: details.writes.len() as u64,
            accounts: writes.map(|write| self.account_info(write)).collect(),
            entries_count: meta.entries_count,
            entries: (0..details.entries.len())
                .filter(|_| filter.entries)
                .map(|index| self.entry_info(index))
                .collect(),
            bank_id: self.bank_id,
        };
        Some(update(vec![name.clone()], Kind::Block(block)))
    }

    fn meta(&self) -> proto::SubscribeUpdateBlockMeta {
        let meta = &self.block.meta;
        let partitions = rewards::partitions(meta, &self.block.details.writes);
        proto::SubscribeUpdateBlockMeta {
            slot: self.slot,
            blockhash: meta.blockhash.to_string(),
            rewards: Some(proto::Rewards {
                rewards: meta
                    .rewards
                    .iter()
                    .map(|reward| messages::reward(reward, self.unit))
                    .collect(),
                num_partitions: partitions.map(|num_partitions| proto::NumPartitions { num_partitions }),
            }),
            block_time: Some(proto::UnixTimestamp {
                timestamp: meta.block_time,
            }),
            block_height: Some(proto::BlockHeight {
                block_height: meta.block_height,
            }),
            parent_slot: self.parent,
            parent_blockhash: meta.previous_blockhash.to_string(),
            executed_transaction_count: self.block.transactions.len() as u64,
            entries_count: self.block.details.entries.len() as u64,
            bank_id: self.bank_id,
        }
    }
}
