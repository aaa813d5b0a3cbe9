//! The stream behind one `SubscribeDeshred` call: transactions as their shreds form entries, before they are executed.
//!
//! A stream holds the updates of one entry batch, and takes the next batch when its client has read them. Its
//! transactions may fail, and their block may be invalid or abandoned.

use crate::geyser::{
    Peer,
    filters::{self, DeshredFilter, Filters, Named},
    messages::{self, bytes},
    reader::Reader,
    subscription::{Messages, PING_EVERY, shutting_down},
};
use futures_util::{
    StreamExt as _, TryStreamExt as _,
    stream::{self, Fuse},
};
use solana_message::v0::LoadedAddresses;
use solana_transaction::versioned::VersionedTransaction;
use std::{sync::Arc, time::SystemTime};
use sundog_rpc::Commitment;
use sundog_types::{
    entry::{DeshreddedBatch, decode_batch},
    vote::is_simple_vote,
};
use tokio::{
    sync::{
        OwnedSemaphorePermit,
        broadcast::{self, error::RecvError},
    },
    time::{Interval, MissedTickBehavior},
};
use yellowstone_grpc_proto::{
    geyser::{
        self as proto, SubscribeUpdateDeshred as Update, subscribe_update::UpdateOneof as SubscribeKind,
        subscribe_update_deshred::UpdateOneof as Kind,
    },
    tonic::Status,
};

pub(crate) struct DeshredStream {
    requests: Fuse<Messages<proto::SubscribeDeshredRequest>>,
    filters: Named<DeshredFilter>,
    batches: broadcast::Receiver<DeshreddedBatch>,
    /// Follows the journal, for the slot updates.
    reader: Reader,
    pings: Interval,
    /// Counts the stream against the node's limit.
    _permit: OwnedSemaphorePermit,
}

impl DeshredStream {
    pub(crate) fn new(
        reader: Reader,
        requests: Messages<proto::SubscribeDeshredRequest>,
        permit: OwnedSemaphorePermit,
    ) -> Result<Self, Status> {
        let Some(batches) = reader.source.subscribe_to_batches() else {
            return Err(Status::unimplemented("this server assembles no shreds; use Subscribe"));
        };
        let mut pings = tokio::time::interval(PING_EVERY);
        pings.set_missed_tick_behavior(MissedTickBehavior::Delay);

        Ok(Self {
            requests: requests.fuse(),
            filters: Named::new(),
            batches,
            reader,
            pings,
            _permit: permit,
        })
    }

    /// The response. It ends at its first error.
    pub(crate) fn into_updates(self, peer: Arc<dyn Peer>) -> Messages<Update> {
        let steps = stream::try_unfold((self, peer), async |(mut deshred, peer)| {
            let updates = tokio::select! {
                updates = deshred.next() => updates?,
                () = peer.server_closing() => return Err(shutting_down(())),
            };
            Ok(Some((stream::iter(updates).map(Ok), (deshred, peer))))
        });
        steps.try_flatten().boxed()
    }

    /// Waits for the next request, batch or event, and returns its updates.
    async fn next(&mut self) -> Result<Vec<Update>, Status> {
        tokio::select! {
            biased;
            _ = self.pings.tick() => Ok(vec![update(Vec::new(), Kind::Ping(proto::SubscribeUpdatePing {}))]),
            Some(request) = self.requests.next() => self.handle(request?),
            batch = self.batches.recv() => match batch {
                Ok(batch) => self.updates_of(&batch),
                Err(RecvError::Lagged(_)) => Err(Status::internal("lagged: this stream missed transactions; subscribe again")),
                Err(RecvError::Closed) => Err(shutting_down(())),
            },
            () = std::future::ready(()), if self.reader.is_behind() => self.slot_updates(),
            changed = self.reader.journal.changed() => changed.map(|()| Vec::new()).map_err(shutting_down),
        }
    }

    fn handle(&mut self, request: proto::SubscribeDeshredRequest) -> Result<Vec<Update>, Status> {
        if let Some(ping) = request.ping {
            return Ok(vec![update(
                Vec::new(),
                Kind::Pong(proto::SubscribeUpdatePong { id: ping.id }),
            )]);
        }

        let slots = Filters::new(proto::SubscribeRequest {
            slots: request.slots,
            ..Default::default()
        });
        self.reader.ask(slots.map_err(Status::invalid_argument)?, None);
        self.filters =
            filters::named(request.deshred_transactions, DeshredFilter::new).map_err(Status::invalid_argument)?;
        Ok(Vec::new())
    }

    fn slot_updates(&mut self) -> Result<Vec<Update>, Status> {
        let mut updates = Vec::new();
        for each in self.reader.step()? {
            if let Some(SubscribeKind::Slot(slot)) = each.update_oneof {
                updates.push(update(each.filters, Kind::Slot(slot)));
            }
        }
        Ok(updates)
    }

    fn updates_of(&self, batch: &DeshreddedBatch) -> Result<Vec<Update>, Status> {
        if self.filters.is_empty() {
            return Ok(Vec::new());
        }
        // A batch without entries is one of Alpenglow's block markers, or part of an invalid block.
        let entries = decode_batch(&batch.bytes).unwrap_or_default();
        let slot = self.reader.source.timeline().number(batch.slot).get();

        let mut updates = Vec::new();
        for transaction in entries.iter().flat_map(|entry| &entry.transactions) {
            let loaded = self.loaded_addresses(transaction)?;
            let passing = self
                .filters
                .iter()
                .filter(|(_, filter)| filter.passes(transaction, &loaded));
            let names: Vec<String> = passing.map(|(name, _)| name.clone()).collect();
            if names.is_empty() {
                continue;
            }

            let transaction = Some(proto::SubscribeUpdateDeshredTransactionInfo {
                signature: transaction.signatures.first().map(bytes).unwrap_or_default(),
                is_vote: is_simple_vote(transaction),
                transaction: Some(messages::signed_message(transaction)),
                loaded_writable_addresses: loaded.writable.iter().map(bytes).collect(),
                loaded_readonly_addresses: loaded.readonly.iter().map(bytes).collect(),
                completed_data_set_starting_shred_index: batch.shreds.start,
                completed_data_set_ending_shred_index_exclusive: batch.shreds.end,
            });
            let kind = Kind::DeshredTransaction(proto::SubscribeUpdateDeshredTransaction { transaction, slot });
            updates.push(update(names, kind));
        }
        Ok(updates)
    }

    /// The transaction's own bank does not exist yet, so the root resolves its lookups, as in Agave. If that lacks a
    /// table, the transaction is sent without its loaded addresses.
    fn loaded_addresses(&self, transaction: &VersionedTransaction) -> Result<LoadedAddresses, Status> {
        match transaction.message.address_table_lookups() {
            None | Some([]) => Ok(LoadedAddresses::default()),
            Some(lookups) => {
                let bank = self.reader.source.newest_bank(Commitment::Finalized);
                let loaded = bank.load_addresses(lookups).map_err(|_| self.reader.lagged())?;
                Ok(loaded.unwrap_or_default())
            }
        }
    }
}

fn update(filters: Vec<String>, kind: Kind) -> Update {
    Update {
        filters,
        update_oneof: Some(kind),
        created_at: Some(SystemTime::now().into()),
    }
}
