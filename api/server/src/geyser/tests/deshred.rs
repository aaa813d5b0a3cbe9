//! `SubscribeDeshred`, over entry batches that the tests make.

use super::*;
use crate::geyser::{peer::Unscheduled, subscription::Messages};
use proto::subscribe_update_deshred::UpdateOneof as Deshred;
use sundog_rpc::{Budget, Purse};
use sundog_types::entry::{Entry, encode_batch};

/// A stream of the payments to one account, once it has taken its request.
async fn payments_to(node: &Arc<Node>, payee: u8) -> Messages<proto::SubscribeUpdateDeshred> {
    let filter = proto::SubscribeRequestFilterDeshredTransactions {
        account_include: vec![key(payee).to_string()],
        ..Default::default()
    };
    let request = proto::SubscribeDeshredRequest {
        deshred_transactions: [("mine".to_owned(), filter)].into(),
        ..Default::default()
    };
    let calls = Calls::new(node.journal.subscribe(), node.clone(), String::new());
    let peer = Arc::new(Unscheduled(Purse::new(&Budget::new(1 << 20))));
    let mut updates = calls
        .open_deshred(stream::iter([Ok(request)]).boxed())
        .unwrap()
        .into_updates(peer);

    let first = updates.next().await.unwrap().unwrap();
    assert!(matches!(first.update_oneof, Some(Deshred::Ping(_))));
    updates
}

fn batch(slot: u64, payees: &[u8]) -> DeshreddedBatch {
    let payer = solana_keypair::Keypair::new_from_array([1; 32]);
    let pay = |payee: &u8| sundog_types::payments::transfer(&payer, &key(*payee), 1, Hash::default());
    let entry = Entry {
        num_hashes: 1,
        hash: Hash::default(),
        transactions: payees.iter().map(pay).collect(),
    };
    DeshreddedBatch {
        slot: Slot::new(slot),
        shreds: 32..64,
        bytes: encode_batch(&[entry]).into(),
    }
}

#[tokio::test(start_paused = true)]
async fn a_matching_transaction_arrives_with_its_shreds_and_a_malformed_batch_is_skipped() {
    let node = Node::new();
    let mut updates = payments_to(&node, 3).await;
    let malformed = DeshreddedBatch {
        bytes: vec![7; 40].into(),
        ..batch(8, &[])
    };
    for sent in [malformed, batch(9, &[2, 3, 4])] {
        node.batches.send(sent).unwrap();
    }

    let update = updates.next().await.unwrap().unwrap();
    assert_eq!(update.filters, ["mine"]);
    let Some(Deshred::DeshredTransaction(sent)) = update.update_oneof else {
        panic!("{update:?}")
    };
    let info = sent.transaction.unwrap();
    assert_eq!((sent.slot, info.is_vote), (9, false));
    assert_eq!(
        info.completed_data_set_starting_shred_index..info.completed_data_set_ending_shred_index_exclusive,
        32..64
    );
    assert_eq!(
        info.transaction.unwrap().message.unwrap().account_keys[1],
        key(3).to_bytes()
    );

    let next = updates.next().await.unwrap().unwrap();
    assert!(matches!(next.update_oneof, Some(Deshred::Ping(_))), "{next:?}");
}

#[tokio::test(start_paused = true)]
async fn a_stream_that_falls_behind_ends_instead_of_skipping_transactions() {
    let node = Node::new();
    let mut updates = payments_to(&node, 3).await;
    for slot in 1..=5 {
        node.batches.send(batch(slot, &[3])).unwrap();
    }

    assert_eq!(updates.next().await.unwrap().unwrap_err().code(), Code::Internal);
    assert!(updates.next().await.is_none());
}
