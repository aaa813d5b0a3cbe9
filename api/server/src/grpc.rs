//! Puts gRPC connections under the same limits as JSON-RPC: the memory budget, fair turns and eviction when idle.

use crate::{
    connection_limit::ConnectionPermit,
    geyser::{Guard, Peer, Server},
    limited_listener::LimitedListener,
    turns::{Client, Clients, Turns},
};
use futures_util::future::BoxFuture;
use std::sync::Arc;
use sundog_os::cores::Cores;
use sundog_rpc::{Budget, Purse};

/// One gRPC connection, with its shares of the server's limits.
struct Caller {
    client: Arc<Client>,
    permit: Arc<ConnectionPermit>,
    turns: Arc<Turns>,
}

impl Peer for Caller {
    fn purse(&self) -> &Arc<Purse> {
        &self.client.purse
    }

    fn turn(&self) -> BoxFuture<'_, Guard> {
        Box::pin(async { Box::new(self.turns.take(&self.client).await) as Guard })
    }

    fn begin_call(&self) -> Guard {
        Box::new(self.permit.mark_busy())
    }

    fn is_busy(&self) -> bool {
        self.permit.is_busy()
    }

    fn evicted(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.permit.evicted())
    }

    fn server_closing(&self) -> BoxFuture<'_, ()> {
        Box::pin(self.permit.server_closing())
    }
}

/// Serves gRPC until the runtime ends.
pub async fn serve(mut listener: LimitedListener, server: Server, budget: Arc<Budget>) -> std::io::Result<()> {
    let clients = Clients::new(&budget);
    // Streams have turns of their own, so that a long account scan over JSON-RPC does not make them lag.
    let turns = Turns::new(Cores::detect().rpc_calls());
    loop {
        let (connection, from) = listener.accept().await;
        let caller = Caller {
            client: clients.at(from),
            permit: connection.permit(),
            turns: Arc::clone(&turns),
        };
        tokio::spawn(server.serve_peer(Box::new(connection), Arc::new(caller)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        geyser::{Journal, Source},
        limited_listener::tests::listen,
    };
    use futures_util::stream;
    use sundog_ledger::FrozenBlock;
    use sundog_rpc::{BankView, ChainEvent, Commitment};
    use sundog_types::{Hash, Slot};
    use tokio::{net::TcpStream, sync::watch};
    use yellowstone_grpc_proto::{
        geyser::{self as proto, geyser_client::GeyserClient},
        tonic::Code,
    };

    struct EmptyLedger;

    impl Source for EmptyLedger {
        fn next_block(&self, _: Slot, _: Commitment) -> Option<(Slot, Commitment, Hash)> {
            None
        }

        fn stored(&self, _: Slot) -> Option<FrozenBlock> {
            None
        }

        fn first_kept(&self) -> Slot {
            Slot::ZERO
        }

        fn newest_bank(&self, _: Commitment) -> Arc<dyn BankView> {
            unreachable!("the test asks for no bank")
        }
    }

    #[tokio::test]
    async fn idle_grpc_connections_are_evicted_for_a_new_client_and_a_subscriber_is_not() {
        let (listener, address) = listen(2).await;
        let journal = watch::Sender::new(Journal::new(Slot::ZERO));
        let server = Server::start(journal.subscribe(), Arc::new(EmptyLedger), String::new()).await;
        tokio::spawn(serve(listener, server, Budget::new(1 << 20)));
        let connect = || GeyserClient::connect(format!("http://{address}"));
        let filter = proto::SubscribeRequestFilterSlots {
            interslot_updates: Some(true),
            ..Default::default()
        };
        let slots = [("all".to_owned(), filter)].into();
        let request = proto::SubscribeRequest {
            slots,
            from_slot: Some(0),
            ..Default::default()
        };
        let mut subscriber = connect().await.expect("it connects");
        let mut updates = subscriber
            .subscribe(stream::iter([request]))
            .await
            .expect("a stream")
            .into_inner();

        // One connection of each pair never sends a byte, and the other goes idle after a call.
        let mut idle = Vec::new();
        for count in 0..4 {
            let silent = TcpStream::connect(address).await.expect("it connects");
            let mut client = connect().await.expect("it connects");
            assert_eq!(
                client
                    .ping(proto::PingRequest { count })
                    .await
                    .expect("it is served")
                    .get_ref()
                    .count,
                count
            );
            idle.push((silent, client));
        }

        journal.send_if_modified(|journal| journal.note(&ChainEvent::FirstShred(Slot::new(1))));
        while updates
            .message()
            .await
            .expect("it is still connected")
            .expect("an update")
            .filters
            != ["all"]
        {}
    }

    #[tokio::test]
    async fn a_stream_ends_with_unavailable_at_shutdown_and_its_connection_closes() {
        let (listener, address) = listen(2).await;
        let limit = listener.connection_limit();
        let journal = watch::Sender::new(Journal::new(Slot::ZERO));
        let server = Server::start(journal.subscribe(), Arc::new(EmptyLedger), String::new()).await;
        tokio::spawn(serve(listener, server, Budget::new(1 << 20)));
        let mut client = GeyserClient::connect(format!("http://{address}"))
            .await
            .expect("it connects");
        let requests = stream::iter([proto::SubscribeRequest::default()]);
        let mut updates = client.subscribe(requests).await.expect("a stream").into_inner();
        limit.close();
        let status = loop {
            match updates.message().await {
                Ok(update) => assert!(update.is_some(), "a stream must not end as if it were complete"),
                Err(status) => break status,
            }
        };
        assert_eq!(
            (status.code(), status.message()),
            (Code::Unavailable, "the node is shutting down")
        );
        limit.drained().await;
    }
}
