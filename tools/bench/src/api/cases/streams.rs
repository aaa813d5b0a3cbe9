//! Yellowstone gRPC: its calls, a replay of the same blocks under each kind of filter, and deshredded transfers.

use super::{Case, Session};
use crate::api::{
    meter::Cost,
    sender,
    target::{NotServed, TIMEOUT},
    workload::{TOKEN, Workload, slot_of},
};
use anyhow::{Context as _, ensure};
use futures_util::{FutureExt as _, future::LocalBoxFuture, stream};
use std::collections::HashMap;
use tokio::runtime::Runtime;
use yellowstone_grpc_proto::{
    geyser::{
        self as proto, CommitmentLevel, SubscribeRequest, geyser_client::GeyserClient,
        subscribe_request_filter_accounts_filter::Filter, subscribe_request_filter_accounts_filter_memcmp::Data,
        subscribe_update::UpdateOneof, subscribe_update_deshred::UpdateOneof as Deshred,
    },
    tonic::{Status, Streaming, transport::Channel},
};

/// The filters that match nothing.
const IDLE: u64 = 1_000;
/// A replay covers the last block that created token accounts, the wallets, and this many transfers of the history.
const TRANSFERS: usize = 100;
const MESSAGE_BYTES_MAX: usize = 1 << 30;

type Geyser = GeyserClient<Channel>;
/// Makes a call, and says whether its response is right.
type Unary = fn(&mut Geyser) -> LocalBoxFuture<'_, Result<bool, Status>>;

pub(super) fn cases() -> Vec<Case> {
    let deshred = Case::new("gRPC SubscribeDeshred", "a transfer", |session, _| deshredded(session));
    [calls(), replays(), vec![deshred]].into_iter().flatten().collect()
}

fn calls() -> Vec<Case> {
    let unary = |name: &str, call: Unary| {
        Case::new(format!("gRPC {name}"), "", move |session, _| {
            let (runtime, mut geyser) = connect(session)?;
            session.meter.repeat(&mut || {
                ensure!(runtime.block_on(call(&mut geyser))?, "the response is wrong");
                Ok(())
            })
        })
    };
    vec![
        unary("Ping", |geyser| {
            async { Ok(geyser.ping(proto::PingRequest { count: 7 }).await?.get_ref().count == 7) }.boxed_local()
        }),
        unary("GetVersion", |geyser| {
            let call = geyser.get_version(proto::GetVersionRequest {});
            async { Ok(!call.await?.get_ref().version.is_empty()) }.boxed_local()
        }),
        unary("GetSlot", |geyser| {
            let call = geyser.get_slot(proto::GetSlotRequest::default());
            async { Ok(call.await?.get_ref().slot > 0) }.boxed_local()
        }),
        unary("GetBlockHeight", |geyser| {
            let call = geyser.get_block_height(proto::GetBlockHeightRequest::default());
            async { Ok(call.await?.get_ref().block_height > 0) }.boxed_local()
        }),
        unary("GetLatestBlockhash", |geyser| {
            let call = geyser.get_latest_blockhash(proto::GetLatestBlockhashRequest::default());
            async { Ok(!call.await?.get_ref().blockhash.is_empty()) }.boxed_local()
        }),
        unary("IsBlockhashValid", |geyser| {
            let call = geyser.is_blockhash_valid(proto::IsBlockhashValidRequest {
                blockhash: TOKEN.to_string(),
                commitment: None,
            });
            async { Ok(!call.await?.get_ref().valid) }.boxed_local()
        }),
        unary("SubscribeReplayInfo", |geyser| {
            let call = geyser.subscribe_replay_info(proto::SubscribeReplayInfoRequest {});
            async { Ok(call.await?.get_ref().first_available.is_some()) }.boxed_local()
        }),
    ]
}

fn replays() -> Vec<Case> {
    let subscribe = |variant, ask: fn(&Workload, &mut SubscribeRequest), is_wanted: fn(&UpdateOneof) -> bool| {
        Case::new("gRPC replay per 1,000 writes", variant, move |session, _| {
            let mut request = SubscribeRequest::default();
            ask(&session.workload, &mut request);
            replay(session, request, is_wanted)
        })
    };
    let is_account = |update: &UpdateOneof| matches!(update, UpdateOneof::Account(_));
    let is_transaction = |update: &UpdateOneof| matches!(update, UpdateOneof::Transaction(_));
    vec![
        subscribe("accounts", |_, request| request.accounts = everything(), is_account),
        subscribe(
            "accounts, with 1,000 addresses",
            |chain, request| {
                request.accounts = watching(chain, |address| proto::SubscribeRequestFilterAccounts {
                    account: vec![address],
                    ..Default::default()
                });
            },
            is_account,
        ),
        subscribe(
            "accounts, with 1,000 memcmp",
            |chain, request| {
                request.accounts = watching(chain, |address| {
                    if address == chain.recipient.to_string() {
                        proto::SubscribeRequestFilterAccounts {
                            account: vec![address],
                            ..Default::default()
                        }
                    } else {
                        token_accounts_of(address)
                    }
                });
            },
            is_account,
        ),
        subscribe(
            "transactions",
            |_, request| request.transactions = everything(),
            is_transaction,
        ),
        subscribe(
            "transactions, with 1,000 addresses",
            |chain, request| {
                request.transactions = watching(chain, |address| proto::SubscribeRequestFilterTransactions {
                    account_include: vec![address],
                    ..Default::default()
                });
            },
            is_transaction,
        ),
        subscribe(
            "statuses",
            |_, request| request.transactions_status = everything(),
            |update| matches!(update, UpdateOneof::TransactionStatus(_)),
        ),
        subscribe(
            "entries",
            |_, request| request.entry = everything(),
            |update| matches!(update, UpdateOneof::Entry(_)),
        ),
        subscribe(
            "blocks",
            |_, request| request.blocks = everything(),
            |update| matches!(update, UpdateOneof::Block(_)),
        ),
        subscribe(
            "slots",
            |_, request| request.slots = everything(),
            |update| matches!(update, UpdateOneof::Slot(_)),
        ),
        subscribe(
            "block metas",
            |_, _| {},
            |update| matches!(update, UpdateOneof::BlockMeta(_)),
        ),
    ]
}

fn everything<T: Default>() -> HashMap<String, T> {
    HashMap::from([("all".to_owned(), T::default())])
}

/// One filter for the history's recipient, and many for addresses that nothing names.
fn watching<T>(chain: &Workload, filter: impl Fn(String) -> T) -> HashMap<String, T> {
    let idle = (0..IDLE).map(|number| chain.address("idle", number));
    let addresses = idle.chain([chain.recipient]).map(|address| address.to_string());
    addresses.map(|address| (address.clone(), filter(address))).collect()
}

fn token_accounts_of(owner: String) -> proto::SubscribeRequestFilterAccounts {
    let compare = proto::SubscribeRequestFilterAccountsFilterMemcmp {
        offset: 32,
        data: Some(Data::Base58(owner)),
    };
    proto::SubscribeRequestFilterAccounts {
        owner: vec![TOKEN.to_string()],
        filters: vec![proto::SubscribeRequestFilterAccountsFilter {
            filter: Some(Filter::Memcmp(compare)),
        }],
        ..Default::default()
    }
}

fn connect(session: &Session) -> anyhow::Result<(Runtime, Geyser)> {
    let url = session.target.grpc.clone().ok_or(NotServed)?;
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let geyser = runtime.block_on(GeyserClient::connect(url))?;
    Ok((runtime, geyser.max_decoding_message_size(MESSAGE_BYTES_MAX)))
}

/// The cost of a replay, for every 1,000 accounts that its blocks created.
fn replay(
    session: &Session,
    mut request: SubscribeRequest,
    is_wanted: fn(&UpdateOneof) -> bool,
) -> anyhow::Result<Cost> {
    let (runtime, mut geyser) = connect(session)?;
    let last_slot = slot_of(&session.target.client, &session.workload.history[TRANSFERS])?;
    request.from_slot = Some(session.workload.busy_slot);
    request.commitment = Some(CommitmentLevel::Confirmed.into());
    // A block's last update is its metadata, which shows how far the stream is.
    request.blocks_meta = everything();

    let cost = session.meter.repeat(&mut || {
        let read = async {
            let mut updates = geyser.subscribe(stream::iter([request.clone()])).await?.into_inner();
            let mut wanted = 0;
            loop {
                let update = updates.message().await?.context("the stream ended")?.update_oneof;
                wanted += usize::from(update.as_ref().is_some_and(is_wanted));
                if matches!(update, Some(UpdateOneof::BlockMeta(meta)) if meta.slot >= last_slot) {
                    ensure!(wanted >= TRANSFERS, "only {wanted} updates arrived");
                    return Ok(());
                }
            }
        };
        runtime.block_on(async { tokio::time::timeout(TIMEOUT, read).await? })
    })?;
    Ok(cost.per(1_000, session.workload.wallets_sent as usize))
}

/// The cost of a transfer that a stream reports from its shreds.
fn deshredded(session: &mut Session) -> anyhow::Result<Cost> {
    let (runtime, mut geyser) = connect(session)?;
    let to = session.workload.address("deshredded", 0);
    let filter = proto::SubscribeRequestFilterDeshredTransactions {
        account_include: vec![to.to_string()],
        ..Default::default()
    };
    let subscribe = proto::SubscribeDeshredRequest {
        deshred_transactions: HashMap::from([("mine".to_owned(), filter)]),
        ..Default::default()
    };
    let ping = proto::SubscribeDeshredRequest {
        ping: Some(proto::SubscribeRequestPing { id: 1 }),
        ..Default::default()
    };

    // The pong shows that the filter is in force.
    let requests = stream::iter([subscribe, ping]);
    let mut updates = runtime.block_on(geyser.subscribe_deshred(requests))?.into_inner();
    runtime.block_on(wait_for(&mut updates, |update| matches!(update, Deshred::Pong(_))))?;

    session.repeat_with(&mut |client, chain, _| {
        sender::land(client, &chain.sender.transfer(client, &to)?)?;
        let is_transfer = |update: &Deshred| matches!(update, Deshred::DeshredTransaction(_));
        runtime.block_on(wait_for(&mut updates, is_transfer))
    })
}

async fn wait_for(
    updates: &mut Streaming<proto::SubscribeUpdateDeshred>,
    is_wanted: fn(&Deshred) -> bool,
) -> anyhow::Result<()> {
    let read = async {
        loop {
            let update = updates.message().await?.context("the stream ended")?;
            if update.update_oneof.as_ref().is_some_and(is_wanted) {
                return Ok(());
            }
        }
    };
    tokio::time::timeout(TIMEOUT, read).await?
}
