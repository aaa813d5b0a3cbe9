//! Crosses every way into a fork with every state of its source. Each attempt names a wallet that has 100 SOL at the
//! source, and no balance may ever be wrong.

use crate::support::{
    Localnet,
    fork_source::flaky_source,
    rpc::{SOL, call, faucet, post},
    start, until,
};
use base64::{Engine as _, prelude::BASE64_STANDARD};
use futures_util::stream;
use serde_json::{Value, json};
use solana_instruction::AccountMeta;
use solana_keypair::Keypair;
use solana_message::{AddressLookupTableAccount, VersionedMessage, v0};
use solana_sdk_ids::{address_lookup_table, system_program};
use solana_signer::Signer as _;
use solana_system_interface::instruction::transfer;
use solana_transaction::versioned::VersionedTransaction;
use std::{
    collections::BTreeMap,
    net::UdpSocket,
    sync::{Arc, Mutex},
};
use sundog_net::{
    quic::{Dialer, Port, Protocol, QuicLimits},
    tls::Credentials,
};
use sundog_runtime::bank::bundle::TIP_ACCOUNTS;
use sundog_types::{Pubkey, Signature, lock, transaction::encode_transaction};
use tokio_tungstenite::tungstenite::{self, client::IntoClientRequest as _};
use yellowstone_grpc_proto::geyser::{
    SubscribeRequest, SubscribeRequestFilterAccounts, SubscribeRequestPing, geyser_client::GeyserClient,
    subscribe_update::UpdateOneof,
};

const AT_SOURCE: u64 = 100 * SOL;
const WEBSITE: Option<&str> = Some("https://example.com");
const ORIGINS: [Option<&str>; 5] = [
    None,
    Some("http://localhost:3000"),
    Some("chrome-extension://abc"),
    Some("https://explorer.solana.com"),
    WEBSITE,
];
const DROPPED: &str = r#"sundog_transport_refused_total{what="not_fetched"}"#;

#[derive(Clone, Copy, Debug, Default, PartialEq)]
enum SourceState {
    #[default]
    Up,
    Down,
    RefusingTheKey,
}

#[derive(Default)]
struct Source {
    state: SourceState,
    accounts: BTreeMap<String, Value>,
    /// Every address that the fork has asked for.
    asked: Vec<String>,
}

/// How a payment of 1 SOL names the wallet.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Payment {
    Plain,
    /// Another instruction reads the wallet.
    AlsoReading,
    /// Only a lookup table at the source has its address.
    ByTable,
}

#[derive(Clone, Copy, Debug)]
enum Way {
    Read(Option<&'static str>),
    ReadSeveral(Option<&'static str>),
    Scan(Option<&'static str>),
    /// A simulation that only asks to show the wallet.
    ShowInSimulation(Option<&'static str>),
    Subscribe(Option<&'static str>),
    Airdrop(Option<&'static str>),
    Send(Option<&'static str>, Payment),
    Bundle(Option<&'static str>, Payment),
    TpuUdp(Payment),
    TpuQuic(Payment),
    Grpc,
    SetBalance,
    SetData,
}

impl Way {
    fn all() -> Vec<Self> {
        let mut ways = vec![Self::Grpc, Self::SetBalance, Self::SetData];
        for origin in ORIGINS {
            let reads = [
                Self::Read,
                Self::ReadSeveral,
                Self::Scan,
                Self::ShowInSimulation,
                Self::Subscribe,
            ];
            ways.extend(reads.map(|way| way(origin)));
            ways.push(Self::Airdrop(origin));
        }
        for payment in [Payment::Plain, Payment::AlsoReading, Payment::ByTable] {
            ways.extend([Self::TpuUdp(payment), Self::TpuQuic(payment)]);
            ways.extend(ORIGINS.map(|origin| Self::Send(origin, payment)));
            ways.extend([None, WEBSITE].map(|origin| Self::Bundle(origin, payment)));
        }
        ways
    }

    fn is_from_website(self) -> bool {
        match self {
            Self::Read(origin)
            | Self::ReadSeveral(origin)
            | Self::Scan(origin)
            | Self::ShowInSimulation(origin)
            | Self::Subscribe(origin)
            | Self::Airdrop(origin)
            | Self::Send(origin, _)
            | Self::Bundle(origin, _) => origin == WEBSITE,
            _ => false,
        }
    }

    /// Whether it only funds or watches the wallet, which also works offline.
    fn only_funds(self) -> bool {
        match self {
            Self::Subscribe(_) | Self::Airdrop(_) | Self::Grpc | Self::SetBalance => true,
            Self::Send(_, payment) | Self::Bundle(_, payment) | Self::TpuUdp(payment) | Self::TpuQuic(payment) => {
                payment == Payment::Plain
            }
            _ => false,
        }
    }
}

struct Fork {
    localnet: Localnet,
    source: Arc<Mutex<Source>>,
    runtime: tokio::runtime::Runtime,
    _directory: tempfile::TempDir,
}

impl Fork {
    /// Starts a fork once for each of these states of its source. Later starts find the cache of earlier ones.
    fn start(states: &[SourceState]) -> Self {
        let source = Arc::new(Mutex::new(Source::default()));
        let (probed, served) = (Arc::clone(&source), Arc::clone(&source));
        let url = flaky_source(
            move || lock(&probed).state == SourceState::Down,
            move |method, first| lock(&served).respond(method, first),
        );

        let directory = tempfile::tempdir().expect("a directory");
        let mut localnet: Option<Localnet> = None;
        for state in states {
            localnet.iter_mut().for_each(Localnet::down);
            lock(&source).state = *state;
            localnet = Some(start(
                directory.path(),
                &["--fork", &url, "--instant", "--stakes", "600,400", "--reset"],
            ));
        }
        let runtime = tokio::runtime::Runtime::new().expect("threads");
        Self {
            localnet: localnet.expect("a state"),
            source,
            runtime,
            _directory: directory,
        }
    }

    /// Tries every way with a wallet of its own, and checks the balances once the source is back.
    fn try_every_way(&self, state: SourceState) {
        lock(&self.source).state = state;
        let mut expected = Vec::new();
        for way in Way::all() {
            let wallet = self.add_account(system_program::ID, &[]);
            let outcome = self.enter(way, wallet);

            let has_source = state == SourceState::Up || (state == SourceState::Down && way.only_funds());
            assert_eq!(
                outcome.is_ok(),
                has_source && !way.is_from_website(),
                "{way:?}: {outcome:?}"
            );
            if way.is_from_website() {
                assert!(
                    outcome.as_ref().is_err_and(|why| why.contains("Origin")),
                    "{way:?}: {outcome:?}"
                );
                assert!(
                    !lock(&self.source).asked.contains(&wallet.to_string()),
                    "{way:?} spent the quota"
                );
            }
            if let (Err(why), false) = (&outcome, way.is_from_website()) {
                assert!(why.contains("source") && !why.contains("SECRETKEY"), "{way:?}: {why}");
            }
            expected.push((way, wallet, outcome.unwrap_or(AT_SOURCE)));
        }

        lock(&self.source).state = SourceState::Up;
        for (way, wallet, lamports) in expected {
            assert_eq!(self.balance(wallet), Ok(lamports), "{way:?}");
        }
    }

    /// Returns the balance that the wallet must have afterward, or the reason for a refusal.
    fn enter(&self, way: Way, wallet: Pubkey) -> Result<u64, String> {
        let key = wallet.to_string();
        let base64 = json!({"encoding": "base64"});
        let read = |lamports: &Value| {
            assert_eq!(*lamports, AT_SOURCE, "{way:?}");
            AT_SOURCE
        };

        Ok(match way {
            Way::Read(origin) => read(&self.ask(origin, "getBalance", json!([key]))?["value"]),
            Way::ReadSeveral(origin) => {
                read(&self.ask(origin, "getMultipleAccounts", json!([[key], base64]))?["value"][0]["lamports"])
            }
            Way::Scan(origin) => {
                let program = self.add_account(system_program::ID, &[]);
                lock(&self.source).accounts.get_mut(&key).expect("a wallet")["owner"] = json!(program.to_string());
                read(&self.ask(origin, "getProgramAccounts", json!([program.to_string()]))?[0]["account"]["lamports"])
            }
            Way::ShowInSimulation(origin) => {
                let (bytes, _) = self.payment(Payment::Plain, TIP_ACCOUNTS[0]);
                let config = json!({"encoding": "base64", "accounts": {"addresses": [key]}});
                let result = self.ask(
                    origin,
                    "simulateTransaction",
                    json!([BASE64_STANDARD.encode(bytes), config]),
                )?;
                read(&result["value"]["accounts"][0]["lamports"])
            }
            Way::Subscribe(origin) => self.subscribe(origin, &key).map(|()| AT_SOURCE)?,
            Way::Grpc => self.runtime.block_on(self.stream(key)).map(|()| AT_SOURCE)?,
            Way::SetBalance => self
                .ask(None, "surfnet_setAccount", json!([key, {"lamports": SOL}]))
                .map(|_| SOL)?,
            Way::SetData => self
                .ask(None, "surfnet_setAccount", json!([key, {"data": "01"}]))
                .map(|_| AT_SOURCE)?,
            Way::Airdrop(origin) => {
                let signature = self.ask(origin, "requestAirdrop", json!([key, SOL]))?;
                self.await_payment(signature.as_str().expect("base58").parse().expect("a signature"), None)?
            }
            Way::Send(origin, payment) => {
                let (bytes, signature) = self.payment(payment, wallet);
                self.ask(
                    origin,
                    "sendTransaction",
                    json!([BASE64_STANDARD.encode(bytes), base64]),
                )?;
                self.await_payment(signature, None)?
            }
            Way::Bundle(origin, payment) => {
                let (bytes, signature) = self.payment(payment, wallet);
                self.ask(origin, "sendBundle", json!([[BASE64_STANDARD.encode(bytes)], base64]))?;
                self.await_payment(signature, None)?
            }
            Way::TpuUdp(payment) | Way::TpuQuic(payment) => self.send_to_tpu(way, payment, wallet)?,
        })
    }

    fn add_account(&self, owner: Pubkey, data: &[u8]) -> Pubkey {
        let address = Keypair::new().pubkey();
        let data = [BASE64_STANDARD.encode(data), "base64".to_owned()];
        let account = json!({"lamports": AT_SOURCE, "owner": owner.to_string(), "executable": false, "data": data});
        lock(&self.source).accounts.insert(address.to_string(), account);
        address
    }

    fn ask(&self, origin: Option<&str>, method: &str, params: Value) -> Result<Value, String> {
        let mut response = post(&self.localnet, origin, method, params);
        match response["error"]["message"].as_str() {
            Some(message) => Err(message.to_owned()),
            None => Ok(response["result"].take()),
        }
    }

    fn balance(&self, address: Pubkey) -> Result<u64, String> {
        Ok(self.ask(None, "getBalance", json!([address.to_string()]))?["value"]
            .as_u64()
            .expect("lamports"))
    }

    /// A payment from the faucet, with the tip that a bundle needs.
    fn payment(&self, payment: Payment, wallet: Pubkey) -> (Vec<u8>, Signature) {
        let payer = faucet(&self.localnet);
        let mut tip = transfer(&payer.pubkey(), &TIP_ACCOUNTS[0], 10_000);
        let mut tables = Vec::new();
        match payment {
            Payment::Plain => {}
            Payment::AlsoReading => tip.accounts.push(AccountMeta::new_readonly(wallet, false)),
            Payment::ByTable => {
                let mut data = bincode::serialize(&(1_u32, u64::MAX, 0_u64)).expect("numbers");
                data.resize(56, 0);
                let key = self.add_account(address_lookup_table::ID, &[&data[..], wallet.as_ref()].concat());
                tables.push(AddressLookupTableAccount {
                    key,
                    addresses: vec![wallet],
                });
            }
        }

        let latest = self.ask(None, "getLatestBlockhash", json!([])).expect("a blockhash");
        let blockhash = latest["value"]["blockhash"]
            .as_str()
            .expect("a hash")
            .parse()
            .expect("base58");
        let instructions = [transfer(&payer.pubkey(), &wallet, SOL), tip];
        let message = v0::Message::try_compile(&payer.pubkey(), &instructions, &tables, blockhash).expect("a message");
        let transaction = VersionedTransaction::try_new(VersionedMessage::V0(message), &[payer]).expect("signed");
        (encode_transaction(&transaction), transaction.signatures[0])
    }

    fn send_to_tpu(&self, way: Way, payment: Payment, wallet: Pubkey) -> Result<u64, String> {
        let (bytes, signature) = self.payment(payment, wallet);
        let (bound, dropped) = (self.localnet.bound(0), self.localnet.metric(0, DROPPED));
        let socket = UdpSocket::bind("127.0.0.1:0").expect("a port");
        if let Way::TpuUdp(_) = way {
            socket.send_to(&bytes, bound.tpu).expect("it is sent");
            return self.await_payment(signature, Some(dropped));
        }

        let _runtime = self.runtime.enter();
        socket.set_nonblocking(true).expect("an option");
        let credentials = Credentials::new(&Keypair::new()).expect("a certificate");
        let port = Port::open(Protocol::Tpu, &credentials, socket, Arc::default(), QuicLimits::DEFAULT);
        let dialer = Dialer::new(port.expect("an endpoint"));
        dialer.send_all(bound.tpu_quic, None, vec![bytes.into()]);
        self.await_payment(signature, Some(dropped))
    }

    /// Waits until a payment has landed, or until the TPU has dropped more than `dropped` packets.
    fn await_payment(&self, signature: Signature, dropped: Option<u64>) -> Result<u64, String> {
        let signature = signature.to_string();
        let status = || call(&self.localnet, 0, "getSignatureStatuses", json!([[signature]])).expect("a status");
        let is_confirmed = || {
            status()["value"][0]["confirmationStatus"]
                .as_str()
                .is_some_and(|it| it != "processed")
        };
        let is_dropped = || dropped.is_some_and(|before| self.localnet.metric(0, DROPPED) > before);
        until("the payment lands or is dropped", || is_confirmed() || is_dropped());

        if is_dropped() {
            let explained = crate::support::run(&self.localnet.beside(&["explain", &signature]));
            return Err(explained.stdout + &explained.stderr);
        }
        assert_eq!(status()["value"][0]["err"], Value::Null);
        Ok(AT_SOURCE + SOL)
    }

    fn subscribe(&self, origin: Option<&str>, key: &str) -> Result<(), String> {
        let mut request = format!("ws://{}", self.localnet.bound(0).websocket)
            .into_client_request()
            .expect("a URL");
        if let Some(origin) = origin {
            request
                .headers_mut()
                .insert("origin", origin.parse().expect("a header"));
        }
        let (mut socket, _) = tungstenite::connect(request).expect("a WebSocket");
        let call = json!({"jsonrpc": "2.0", "id": 1, "method": "accountSubscribe", "params": [key]});
        socket.send(call.to_string().into()).expect("it is sent");

        let response: Value = serde_json::from_slice(&socket.read().expect("a response").into_data()).expect("JSON");
        response["error"]["message"]
            .as_str()
            .map_or(Ok(()), |message| Err(message.to_owned()))
    }

    /// Subscribes to an account over gRPC. The pong of a later ping shows that the subscription was accepted.
    async fn stream(&self, key: String) -> Result<(), String> {
        let url = format!("http://{}", self.localnet.bound(0).grpc.expect("a port"));
        let filter = SubscribeRequestFilterAccounts {
            account: vec![key],
            ..Default::default()
        };
        let requests = [
            SubscribeRequest {
                accounts: [("wallet".to_owned(), filter)].into(),
                ..Default::default()
            },
            SubscribeRequest {
                ping: Some(SubscribeRequestPing { id: 1 }),
                ..Default::default()
            },
        ];

        let mut client = GeyserClient::connect(url).await.expect("it connects");
        let mut updates = client
            .subscribe(stream::iter(requests))
            .await
            .expect("a stream")
            .into_inner();
        loop {
            let update = updates.message().await.map_err(|status| status.message().to_owned())?;
            if let Some(UpdateOneof::Pong(_)) = update.expect("the stream stays open").update_oneof {
                return Ok(());
            }
        }
    }
}

impl Source {
    fn respond(&mut self, method: &str, first: &Value) -> Option<Value> {
        if self.state == SourceState::RefusingTheKey {
            return None;
        }
        if method == "getProgramAccounts" {
            let owned = self.accounts.iter().filter(|(_, account)| account["owner"] == *first);
            let rows = Vec::from_iter(owned.map(|(key, account)| json!({"pubkey": key, "account": account})));
            self.asked
                .extend(rows.iter().filter_map(|row| row["pubkey"].as_str()).map(str::to_owned));
            return Some(rows.into());
        }

        let keys: Vec<String> = serde_json::from_value(first.clone()).ok()?;
        let value = Vec::from_iter(keys.iter().map(|key| self.accounts.get(key).cloned()));
        self.asked.extend(keys);
        Some(json!({ "value": value }))
    }
}

#[test]
fn every_way_into_a_fork_fetches_from_a_source_that_is_up() {
    Fork::start(&[SourceState::Up]).try_every_way(SourceState::Up);
}

#[test]
fn every_way_into_a_fork_fails_while_the_source_refuses() {
    Fork::start(&[SourceState::Up]).try_every_way(SourceState::RefusingTheKey);
}

#[test]
fn only_funding_works_after_the_source_has_gone_down() {
    Fork::start(&[SourceState::Up]).try_every_way(SourceState::Down);
}

#[test]
fn only_funding_works_if_the_source_was_never_reached() {
    Fork::start(&[SourceState::Down]).try_every_way(SourceState::Down);
}

#[test]
fn only_funding_works_if_the_fork_starts_from_its_cache() {
    Fork::start(&[SourceState::Up, SourceState::Down]).try_every_way(SourceState::Down);
}

#[test]
fn a_key_that_is_funded_offline_can_pay_and_keeps_its_balance_when_the_source_returns() {
    let fork = Fork::start(&[SourceState::Down]);
    let (user, friend) = (Keypair::new(), Keypair::new().pubkey());
    assert!(
        fork.balance(user.pubkey()).is_err(),
        "nobody knows yet that the key is new"
    );
    fork.ask(None, "requestAirdrop", json!([user.pubkey().to_string(), 3 * SOL]))
        .expect("an airdrop");

    let payment = [transfer(&user.pubkey(), &friend, SOL)];
    let (params, signature) = crate::support::rpc::signed(&fork.localnet, 0, &user, &payment, false);
    fork.ask(None, "sendTransaction", params).expect("a payment");
    fork.await_payment(signature.parse().expect("base58"), None)
        .expect("it lands");

    for state in [SourceState::Down, SourceState::Up, SourceState::Down] {
        lock(&fork.source).state = state;
        assert_eq!(
            [user.pubkey(), friend].map(|key| fork.balance(key)),
            [Ok(2 * SOL - 5_000), Ok(SOL)],
            "{state:?}"
        );
    }
}

#[test]
#[cfg_attr(not(feature = "full"), ignore = "slow; `.ci/full slow` runs it")]
fn a_full_queue_of_packets_that_wait_for_the_source_drops_only_the_newest() {
    let fork = Fork::start(&[SourceState::Up]);
    let wallet = fork.add_account(system_program::ID, &[]);
    let (first, signature) = fork.payment(Payment::Plain, wallet);
    let blockhash = *bincode::deserialize::<VersionedTransaction>(&first)
        .unwrap()
        .message
        .recent_blockhash();
    let (payer, tpu) = (faucet(&fork.localnet), fork.localnet.bound(0).tpu);
    let socket = UdpSocket::bind("127.0.0.1:0").expect("a port");

    // The source cannot respond while it is locked.
    let stalled = lock(&fork.source);
    socket.send_to(&first, tpu).expect("it is sent");
    let mut sent = 0;
    until("the queue is full", || {
        for _ in 0..64 {
            sent += 1;
            let payment = sundog_types::payments::transfer(&payer, &wallet, sent, blockhash);
            socket.send_to(&encode_transaction(&payment), tpu).expect("it is sent");
        }
        fork.localnet.metric(0, DROPPED) > 0
    });
    drop(stalled);

    assert!(sent > 4_096, "a packet was dropped after only {sent}");
    fork.await_payment(signature, None).expect("the oldest one lands");
    assert!(fork.balance(wallet).unwrap() >= AT_SOURCE + SOL);
}
