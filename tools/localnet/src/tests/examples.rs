//! An example of every option, with everything that the examples refer to. An option without one does not compile.
//!
//! The process test of all entrances includes this file too.

use super::Flag;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde_json::{Value, json};
use solana_account::Account;
use solana_keypair::Keypair;
use solana_sdk_ids::{address_lookup_table, system_program};
use solana_signer::Signer as _;
use std::{collections::BTreeMap, fs, path::Path};
use sundog_net::port_claim::PortClaim;
use sundog_runtime::{Rules, genesis::program_accounts, rules::gate_address};
use sundog_types::Pubkey;

/// An ELF file whose code is `mov r0, 0; exit`.
const PROGRAM: &str = "f0VMRgIBAQAAAAAAAAAAAAMA9wABAAAAAAAAAAEAAABAAAAAAAAAAAAAAAAAAAAAAwAAAEAAOAABAEAAAAAAAAEAAAAB\
    AAAAeAAAAAAAAAAAAAAAAQAAAAAAAAABAAAAEAAAAAAAAAAQAAAAAAAAAAgAAAAAAAAAtwAAAAAAAACVAAAAAAAAAA==";

/// An option's value, the other options that it needs, and what a start shows only with it. After `!`, that is
/// shown only without it.
pub(super) fn example(flag: Flag) -> [&'static str; 3] {
    match flag {
        Flag::Dir => ["$DIR/other", "", "other/node-0/ledger"],
        Flag::Reset => ["", "", "chain: new"],
        Flag::Forget => ["faults", "", "mode: default"],
        Flag::Seconds => ["7", "", "Some(7s)"],
        Flag::Wait => ["7", "", "waits Some(7)"],
        Flag::Awaited => ["", "", "Background"],
        Flag::NoTui => ["", "", "Lines"],
        Flag::Quiet => ["", "", "Quiet"],
        Flag::Log => ["", "", "streams true"],
        Flag::Url => ["$SOURCE", "--warp-slot", "first_slot: 77"],

        Flag::RpcPort => ["$PORT", "", "--rpc-port $PORT"],
        Flag::WebsocketPort => ["$PORT", "", "--websocket-port $PORT"],
        Flag::TpuQuicPort => ["$PORT", "", "--tpu-quic-port $PORT"],
        Flag::GeyserPluginConfig => ["$DIR/geyser", "", "--grpc-port $PORT"],
        Flag::GossipPort => ["$PORT", "", "--gossip-port $PORT"],
        Flag::DynamicPortRange => ["$PORT-$END", "", "-port $PORT"],
        Flag::FaucetPort => ["$PORT", "", "FaucetPort: $PORT"],
        Flag::DashboardPort => ["$PORT", "", "dashboard 127.0.0.1:$PORT"],
        Flag::DashboardBindAddress => ["0.0.0.0", "", "dashboard 0.0.0.0:"],
        Flag::BindAddress => ["0.0.0.0", "", "--bind-address 0.0.0.0"],
        Flag::Record => ["9", "", "--record-mib=9"],
        Flag::SharedMachine => ["false", "", "--shared-machine=false"],
        Flag::Watch => ["$DIR/built", "--cheatcodes", "deploy_dir: $DIR/built"],

        Flag::TpuRules => ["agave", "", "--tpu-rules=agave"],
        Flag::StakedNodesOverrides => ["$DIR/stakes.yml", "", "--staked-nodes-overrides=$DIR/stakes.yml"],
        Flag::TpuStreams => ["5", "--like mainnet", "--tpu-max-streams-per-ms=5"],
        Flag::TpuConnectionRate => ["70", "--like mainnet", "-per-minute=70"],
        Flag::ShredReceiverAddress => ["localhost:7", "", "--shred-receiver-address=127.0.0.1:7"],

        Flag::LockCheatcodes => ["requestAirdrop", "", "--lock-cheatcodes=requestAirdrop"],
        Flag::Fork => ["$SOURCE", "--cheatcodes", "SUNDOG_FORK_SOURCE="],
        Flag::ForkCache => ["$DIR/pinned.jsonl", "--fork $SOURCE", "pinned.jsonl"],
        Flag::Conditions => ["outage", "", "mode: conditions"],
        Flag::Faults => ["", "", "mode: faults"],
        Flag::Fanout => ["2", "", "--turbine-fanout=2"],
        Flag::Regions => ["tokyo,London", "", "region: Some(London)"],
        Flag::LimitLedgerSize => ["500000000", "", "false --limit-ledger-size=500000000 --fetch"],
        Flag::LimitBlockstoreSize => ["800", "", "--limit-ledger-size=400"],
        Flag::LedgerSlots => ["900000", "", "--ledger-slots=900000"],
        Flag::LedgerMib => ["99999", "", "--ledger-mib=99999"],
        Flag::Agave => ["$DIR/agave-validator", "--clock solana --rules 4.4", "node-2/agave"],

        Flag::SlotMs => ["64", "", "tick_duration: 1ms"],
        Flag::Fast => ["", "", "tick_duration: 1.5625ms"],
        Flag::TicksPerSlot => ["32", "", "tick_duration: 3.125ms"],
        Flag::Like => ["mainnet", "", "rent 329600"],
        Flag::Validators => ["4", "", "node-3"],
        Flag::Stakes => ["5,3", "", "stake: 5,"],
        Flag::HashesPerTick => ["999999", "", "hashes_per_tick: Some(999999)"],
        Flag::SlotsPerEpoch => ["64", "", "slots_per_epoch: 64,"],
        Flag::Inflation => ["full", "", "initial: 0.08"],
        Flag::InflationFixed => ["0.5", "", "terminal: 0.5"],
        Flag::LamportsPerByte => ["10", "", "rent 1280"],
        Flag::GenesisHash => ["$KEY", "", "$ALIAS"],
        Flag::Rules => ["3.1", "", "rules 3.1"],
        Flag::ActivateFeature => ["$OFF", "", "$OFF"],
        Flag::DeactivateFeature => ["$ON", "", "!$ON"],
        Flag::Alpenglow => ["", "", "Alpenglow"],
        Flag::Rotor => ["", "", "Rotor is not supported"],

        Flag::Clock => ["solana", "", "clock_catches_up: false"],
        Flag::ComputeUnitLimit => ["9", "", "compute_unit_limit: Some(9)"],
        Flag::LogMessagesBytesLimit => ["9", "", "bytes_limit: Some(9)"],
        Flag::BlockhashBlocks => ["300", "", "blockhash_blocks: Some(300)"],
        Flag::Instant => ["", "", "mode: instant"],
        Flag::Cheatcodes => ["", "", "mode: cheatcodes"],
        Flag::Reads => ["latest", "--cheatcodes", "reads_latest: true"],
        Flag::ConfirmSends => ["", "--cheatcodes --instant", "confirms_sends: true"],
        Flag::PaceConfirmations => ["", "--cheatcodes --instant", "paces_confirmations: true"],
        Flag::SkipSignatureVerification => ["", "--cheatcodes", "skips_signatures: true"],
        Flag::DisableInstructionProfiling => ["", "--cheatcodes", "skips_instruction_profiles: true"],

        Flag::BpfProgram => ["$KEY $DIR/program.so", "", "$KEY"],
        Flag::UpgradeableProgram => ["$KEY $DIR/program.so none", "", "$KEY"],
        Flag::Account => ["- $DIR/account.json", "", "$KEY=7 "],
        Flag::AccountDir => ["$DIR", "", "$KEY=7 "],
        Flag::Snapshot => ["$DIR/snapshot", "", "$KEY=7 "],
        Flag::Airdrop => ["$KEY", "", "$KEY=10000000000000 "],
        Flag::Mint => ["$KEY", "", "$KEY=500000000000000000 "],
        Flag::Config => ["$DIR/config.yml", "", "$KEY=500000000000000000 "],
        Flag::AirdropLamports => ["7", "--airdrop $KEY", "$KEY=7 "],
        Flag::FaucetSol => ["7", "", "=7000000000 "],
        Flag::Clone | Flag::MaybeClone | Flag::CloneUpgradeableProgram | Flag::CloneWithData => {
            ["$KEY", "-qu $SOURCE", "$KEY"]
        }
        Flag::DeepCloneAddressLookupTable => ["$TABLE", "-qu $SOURCE", "$KEY"],
        Flag::WarpSlot => ["9", "", "first_slot: 9"],
        Flag::CloneFeatureSet => ["", "-qu $SOURCE", "!$ON"],

        Flag::AccountIndex
        | Flag::AdvertisedIp
        | Flag::GossipHost
        | Flag::BigtableLedgerUpload
        | Flag::BigtableLedgerStorage
        | Flag::BigtableAppProfileId
        | Flag::BigtableInstance
        | Flag::SchedulerBindings
        | Flag::FaucetPerRequestSolCap
        | Flag::FaucetPerTimeSolCap
        | Flag::FaucetTimeSliceSecs
        | Flag::BlockSubscription
        | Flag::VoteSubscription
        | Flag::MaxActiveSubscriptions
        | Flag::NotificationThreads
        | Flag::QueueCapacityBytes
        | Flag::QueueCapacityItems
        | Flag::WorkerThreads
        | Flag::TransactionAccountLockLimit => panic!("{flag} has an effect now, so it needs an example"),
    }
}

/// What the placeholders in the examples stand for.
pub(super) struct Placeholders {
    values: Vec<(&'static str, String)>,
    _ports: PortClaim,
}

impl Placeholders {
    /// Writes the examples' files into `directory`. `serve` starts a cluster with some accounts, and returns its URL.
    pub(super) fn new(directory: &Path, serve: impl FnOnce(BTreeMap<Pubkey, Account>) -> String) -> Self {
        let file = |name| directory.join(name);
        let wallet = Keypair::new();
        let key = wallet.pubkey();
        let ports = PortClaim::take(u16::from_le_bytes([key.as_array()[0], key.as_array()[1]])).unwrap();

        let owner = system_program::ID.to_string();
        let account = json!({"lamports": 7, "data": ["", "base64"], "owner": owner, "executable": false, "rentEpoch": 0, "space": 0});
        for (name, text) in [
            ("account.json", json!({"pubkey": key.to_string(), "account": account})),
            ("snapshot", json!({key.to_string(): account})),
            ("wallet", json!(wallet.to_bytes()[..])),
            ("config.yml", json!({"keypair_path": file("wallet")})),
            (
                "geyser",
                json!({"grpc": {"address": format!("0.0.0.0:{}", ports.port(0))}}),
            ),
            ("agave-validator", Value::Null),
        ] {
            fs::write(file(name), text.to_string()).unwrap();
        }
        fs::write(file("program.so"), BASE64_STANDARD.decode(PROGRAM).unwrap()).unwrap();
        fs::write(file("stakes.yml"), format!("staked_map_id: {{{key}: 1}}")).unwrap();

        // An active lookup table that lists the key.
        let table = Pubkey::new_from_array([1; 32]);
        let mut data = [&1_u32.to_le_bytes()[..], &u64::MAX.to_le_bytes()].concat();
        data.resize(56, 0);
        data.extend(key.to_bytes());
        let mut accounts = BTreeMap::from_iter(program_accounts(key, b"code", None));
        accounts.insert(
            table,
            Account {
                data,
                ..Account::empty(1, &address_lookup_table::ID)
            },
        );

        let gate = |name| gate_address(name, Rules::default()).unwrap().to_string();
        let values = vec![
            ("$DIR", directory.display().to_string()),
            ("$KEY", key.to_string()),
            ("$TABLE", table.to_string()),
            ("$ALIAS", sundog_rpc::genesis_alias::ADDRESS.to_string()),
            ("$SOURCE", serve(accounts)),
            ("$PORT", ports.port(0).to_string()),
            ("$END", ports.port(8).to_string()),
            ("$ON", gate("raise_account_cu_limit")),
            ("$OFF", gate("enable_big_mod_exp_syscall")),
        ];
        Self { values, _ports: ports }
    }

    pub(super) fn fill(&self, text: &str) -> String {
        self.values
            .iter()
            .fold(text.to_owned(), |text, (name, value)| text.replace(name, value))
    }
}
