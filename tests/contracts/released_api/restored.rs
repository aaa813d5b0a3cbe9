//! Names every item of 66ceb08 that `compat` modules restore, so that losing one fails the ordinary build.
//! `.ci/api/run` compares their types.

use std::time::Duration;
use sundog_gossip::wire::{
    bits::Block,
    codec::{Reader, Writer},
};
use sundog_validator::sim::{gossip::GossipWorld, spread::SpreadWorld};

/// Imports the items of a module. Names repeat, so each module gets a scope of its own.
macro_rules! paths {
    ($($module:ident)::+ as $scope:ident => $($name:ident)*) => {
        pub mod $scope {
            pub use $($module)::+::{$($name),*};
        }
    };
}

/// Uses a type's methods and constants, its fields, or its variants.
macro_rules! uses {
    ($type:ty => members $($name:ident)*) => { const _: fn() = || { $(let _ = <$type>::$name;)* }; };
    ($type:ty => fields $($name:ident)*) => { const _: fn(&$type) = |value| { $(let _ = &value.$name;)* }; };
    ($type:ty => variants $($name:ident)*) => {
        const _: fn(&$type) = |value| {
            type Enum = $type;
            $(let _ = matches!(value, Enum::$name { .. });)*
        };
    };
}

paths!(sundog_gossip::check as gossip_check => SanitiseError sanitise_data);
paths!(sundog_gossip::duplicates as gossip_duplicates => ChunkDrop ChunkDrops TOLD_MAX);
paths!(sundog_gossip::known as gossip_known => Known MessageSignatures stamp);
paths!(sundog_gossip::limits as gossip_limits => ASKED_MAX Bucket Buckets Host Rate);
paths!(sundog_gossip::machine as gossip_machine => Effect Input);
paths!(sundog_gossip::metrics as gossip_metrics => DropReason);
paths!(sundog_gossip::ping as gossip_ping => PROOF_LASTS Place PongError Standing);
paths!(sundog_gossip::pull as gossip_pull => VALUES_BYTES stake_bucket);
paths!(sundog_gossip::push::received as gossip_push_received => Copies);
paths!(sundog_gossip::push as gossip_push => FRESH_FOR is_fresh);
paths!(sundog_gossip::recent as gossip_recent => Recent before held_by);
paths!(sundog_gossip::slots_heard as gossip_slots_heard => INFLATED_MAX SPAN SlotsHeard slots_heard_bytes_max);
paths!(sundog_gossip::trouble as gossip_trouble => TELL_EVERY Told);
paths!(sundog_gossip::wire::bits as gossip_wire_bits => Block);
paths!(sundog_gossip::wire::codec as gossip_wire_codec => Reader Writer);
paths!(sundog_gossip::wire::contact::socket as gossip_wire_contact_socket => GOSSIP RPC RPC_PUBSUB SERVE_REPAIR TPU
    TPU_FORWARDS_QUIC TPU_QUIC TPU_VOTE TPU_VOTE_QUIC TVU TVU_QUIC);
paths!(sundog_gossip::wire::retired as gossip_wire_retired => RetiredKind);
paths!(sundog_gossip::wire as gossip_wire => Ping Pong pong_hash);
paths!(sundog_gulfstream as gulfstream => HELD_FOR RETRIES_MAX RETRY_EVERY SEEN_FOR);
paths!(sundog_ledger as ledger => InnerInstruction InnerInstructions StatusMeta TokenBalance TransactionRecord);
paths!(sundog_rpc::error as rpc_error => SIGNATURE_VERIFICATION_FAILURE);
paths!(sundog_rpc::request as rpc_request => BATCH_MAX BATCH_REPLY_BYTES_MAX);
paths!(sundog_rpc::subscriptions as rpc_subscriptions => ExecutedTransaction);
paths!(sundog_runtime::bank as runtime_bank => Committed);
paths!(sundog_runtime::lattice as runtime_lattice => LATTICE_BYTES);
paths!(sundog_runtime::stakes as runtime_stakes => HistoryEntry);
paths!(sundog_runtime as runtime => Balances Committed TokenBalance Tx);
paths!(sundog_tower as tower => RootBlock);
paths!(sundog_tower::block as tower_block => Block Effect Input RootBlock VoterState);
paths!(sundog_tower::commitment as tower_commitment => Counted Level MAX_ELECTORATES MAX_VOTES_PER_VOTER
    supermajority_root);
paths!(sundog_tower::fork_choice as tower_fork_choice => Standing);
paths!(sundog_tower::forks as tower_forks => Forks MAX_BLOCKS Node);
paths!(sundog_tower::propagation as tower_propagation => MAX_OWN_BLOCKS Propagation Spread);
paths!(sundog_tower::standing as tower_standing => Standing Start);
paths!(sundog_turbine as turbine => Place);
paths!(sundog_turbine::ancestry as turbine_ancestry => ANSWERED_WITHIN QUERIES_MAX SAMPLE);
paths!(sundog_turbine::announced as turbine_announced => ANNOUNCED_BYTES_MAX PEERS_PER_SLOT SLOTS_MAX);
paths!(sundog_turbine::arrivals as turbine_arrivals => ARRIVALS_BYTES_MAX);
paths!(sundog_turbine::block as turbine_block => Status);
paths!(sundog_turbine::decoding as turbine_decoding => DECODING_MAX);
paths!(sundog_turbine::effect as turbine_effect => DeadReason DuplicateReason Effect EpochInfo Input RepairKind Route
    SendKind Sender VerifyItem);
paths!(sundog_turbine::metrics as turbine_metrics => PLACES);
paths!(sundog_turbine::pace as turbine_pace => PAUSE PAUSE_MAX);
paths!(sundog_turbine::peers as turbine_peers => FAST PEERS_MAX RELIABLE RepairPeer SILENT STRAYS_MAX);
paths!(sundog_turbine::pin as turbine_pin => PINS_MAX);
paths!(sundog_turbine::ping as turbine_ping => PING_PAUSE PINGED_MAX PONG_FRESH PONG_LIFE PROVEN_MAX PingCache
    Standing);
paths!(sundog_turbine::proof as turbine_proof => NoProof PROOF_BYTES_MAX ProofError ProofKind conflicts decode encode);
paths!(sundog_turbine::quota as turbine_quota => SHARES_MAX);
paths!(sundog_turbine::relay as turbine_relay => RELAY_WAITING_MAX RELAYS_MAX);
paths!(sundog_turbine::repair as turbine_repair => PING_CHECKS_PER_SECOND);
paths!(sundog_turbine::repair_wire as turbine_repair_wire => ANCESTORS_MAX AncestorHashes Ask ORPHAN_ANSWERS
    PING_RESPONSE_BYTES Packet Ping Pong REQUEST_BYTES_MIN Request RequestFault TIMESTAMP_SLACK_MS encode_shred_response
    pong_hash split_shred_response);
paths!(sundog_turbine::serve as turbine_serve => CHECKS_EACH CHECKS_PER_SECOND READS_MAX SERVED_BYTES_EACH
    SERVED_BYTES_PER_SECOND STAKED_MAX STRANGERS_EACH STRANGERS_PER_SECOND Serve ServedKind ShredSource);
paths!(sundog_turbine::sync::effect as turbine_sync_effect => ChainState Effect Input LinkId Load LoadWhat StoredBlock);
paths!(sundog_turbine::timeline as turbine_timeline => ARRIVALS_MAX Arrival How Timeline TimelineError);
paths!(sundog_turbine::tree as turbine_tree => ClusterNodes FANOUT Hop MAX_UNSTAKED_NODES Node Order Place TreeRng
    fanout seed);
paths!(sundog_turbine::tree_cache as turbine_tree_cache => LISTS_MAX ORDERS_MAX SOURCES_MAX TreeCache);
paths!(sundog_types::shred::merkle as types_shred_merkle => leaf);
paths!(sundog_types::shred as types_shred => ShredError shred_version);
paths!(sundog_types::transaction as types_transaction => TransactionError decode_compact_u16);
paths!(sundog_validator::cli::localnet as cli_localnet => Cluster ClusterNode Layout LocalnetArgs run);
paths!(sundog_validator::config::limits as config_limits => defaults packet_limits zero);
paths!(sundog_validator::config as config => ConfigError Settings documented_defaults from_environment);
paths!(sundog_validator::io::bucket as io_bucket => AddressBuckets Bucket Rate UdpLimits);
paths!(sundog_validator::io::capped as io_capped => Capped Connection);
paths!(sundog_validator::io::chain as io_chain => NodeChain events);
paths!(sundog_validator::io::client as io_client => CallError Client);
paths!(sundog_validator::io::clock as io_clock => Clock);
paths!(sundog_validator::io::driver as io_driver => CHECKS_AT_ONCE World run);
paths!(sundog_validator::io::faults as io_faults => Done Fate Faults Flow LINE_BYTES_MAX PeerRules QuicSocket Rules
    RulesError Treatment follow);
paths!(sundog_validator::io::feed as io_feed => Feed News);
paths!(sundog_validator::io::files as io_files => FileError make_directory read_genesis read_keypair write_json
    write_keypair write_whole);
paths!(sundog_validator::io::history as io_history => LedgerHistory);
paths!(sundog_validator::io::http as io_http => serve serve_websocket);
paths!(sundog_validator::io::ip_echo as io_ip_echo => Answer EchoError PORTS_MAX Ports TIMEOUT Unreached ask serve
    unreachable);
paths!(sundog_validator::io::joining as io_joining => Chain JoinError check_expected check_ports compare_chains
    public_address);
paths!(sundog_validator::io::known_peers as io_known_peers => KNOWN_MAX Keeper KnownPeers KnownPeersError);
paths!(sundog_validator::io::lanes as io_lanes => Ends LANES Lane Lanes);
paths!(sundog_validator::io as io => log_to_stderr);
paths!(sundog_validator::io::metric_names as io_metric_names => Labelled Take encode_machines gossip);
paths!(sundog_validator::io::metrics as io_metrics => Sources serve);
paths!(sundog_validator::io::pace as io_pace => hashes_per_second hashes_per_tick);
paths!(sundog_validator::io::port_claim as io_port_claim => PORTS PortClaim);
paths!(sundog_validator::io::pushes as io_pushes => PushPage PushedTo);
paths!(sundog_validator::io::quic as io_quic => ALPN_TPU ALPN_TURBINE Acceptor Closing Dialer Port Protocol QuicError
    QuicLimits);
paths!(sundog_validator::io::recorder as io_recorder => start);
paths!(sundog_validator::io::shreds as io_shreds => ShredArrival ShredKind ShredsError SlotShreds Way);
paths!(sundog_validator::io::signals as io_signals => asked_to_end wait);
paths!(sundog_validator::io::sockets as io_sockets => Bound Sockets);
paths!(sundog_validator::io::spy as io_spy => Sighting Spy SpyError is_local);
paths!(sundog_validator::io::standing as io_standing => Standing StandingOf of_view);
paths!(sundog_validator::io::storage as io_storage => Order start);
paths!(sundog_validator::io::store as io_store => FjallStore OpenError);
paths!(sundog_validator::io::sync as io_sync => ALPN_SYNC Fault SyncLimits SyncNet SyncNetError Tally);
paths!(sundog_validator::io::tls as io_tls => Credentials TlsError hmac_sha256 identity_of peer_identity tcp_identity);
paths!(sundog_validator::io::tower_file as io_tower_file => TowerFile);
paths!(sundog_validator::io::traffic as io_traffic => Ended Refused Traffic Unsent WAYS Way);
paths!(sundog_validator::io::udp as io_udp => Arrival Outgoing receive);
paths!(sundog_validator::io::validator as io_validator => Supervision run);
paths!(sundog_validator::io::watch as io_watch => Watch);
paths!(sundog_validator::io::workers as io_workers => Workers);
paths!(sundog_validator::node as node => DeadBlock FROZEN_MAX Forks Look NodeConfig PENDING_BYTES_MAX PENDING_MAX
    PUT_OFF_MAX Wait agree record status_meta told);
paths!(sundog_validator::sim::gossip as sim_gossip => CHAIN stakes table);
paths!(sundog_validator::sim::spread as sim_spread => Library SHRED_VERSION Shelf Told Work stakes table);
paths!(sundog_validator::sim::votes::checker as sim_votes_checker => BlockKey MAX_VOTERS);

uses!(sundog_gossip::CrdsData => members encode);
uses!(sundog_gossip::CrdsValue => members verify);
uses!(sundog_gossip::Gossip => members pushes_to);
uses!(sundog_gossip::Metrics => members drop_one dropped trouble troubles);
uses!(sundog_gossip::check::SanitiseError => variants Invalid OutOfBounds);
uses!(sundog_gossip::duplicates::ChunkDrop => members ALL COUNT name);
uses!(sundog_gossip::duplicates::ChunkDrop => variants Contradicts Forgotten Malformed Missing NoProof Older
    OutsideWindow Repeated Superseded TooManyReporters);
uses!(sundog_gossip::duplicates::ChunkDrops => members of);
uses!(sundog_gossip::duplicates::Duplicates => members partial reporters);
uses!(sundog_gossip::entrypoints::Entrypoints => members has is is_empty known_len len meet silent_for);
uses!(sundog_gossip::known::Known => members check new);
uses!(sundog_gossip::known::MessageSignatures => variants Real Stamps);
uses!(sundog_gossip::limits::Bucket => members has left new take take_many);
uses!(sundog_gossip::limits::Buckets<u8> => members held_bytes held_bytes_at is_empty left len new take take_many);
uses!(sundog_gossip::limits::Host => members of);
uses!(sundog_gossip::limits::Intake => members answers_ping answers_pull heeds_introduction heeds_prune note_asked
    note_pinged takes_value was_asked was_pinged);
uses!(sundog_gossip::limits::Rate => fields burst per_second);
uses!(sundog_gossip::limits::Rate => members new part);
uses!(sundog_gossip::machine::Effect => variants AnotherInstance Duplicate Peers Send Slots Trouble Vote);
uses!(sundog_gossip::machine::Input => variants Addresses Completed Lowest Packet Publish PublishDuplicate PublishVote
    Root Stakes);
uses!(sundog_gossip::metrics::DropReason => members ALL COUNT name);
uses!(sundog_gossip::metrics::DropReason => variants Address AddressRate BadSignature Duplicate HostFull IdentityRate
    Introductions NothingLeft OriginRate OtherChain OutOfBounds OverBudget OverScan OwnName PacketRate PingRate Stale
    StrangerRate TableFull TooOld Undecodable Unexpected UnknownOrigin Unproven Unstaked Wallclock);
uses!(sundog_gossip::ping::Pings => members forget_old hear_of is_asked meet proven_len trust_everybody);
uses!(sundog_gossip::ping::PongError => variants HostFull Unasked);
uses!(sundog_gossip::ping::Standing => fields ping proven);
uses!(sundog_gossip::pull::Pull => members new);
uses!(sundog_gossip::push::Push => members active prune received rotate set_stakes take_due welcome);
uses!(sundog_gossip::push::active::ActiveSet => members new pruned_len);
uses!(sundog_gossip::push::received::Copies => members count first more);
uses!(sundog_gossip::push::received::Due => members is_empty len);
uses!(sundog_gossip::push::received::Received => members is_empty len relayers_len);
uses!(sundog_gossip::recent::Recent<u8, u8> => members forget_before get held_bytes held_bytes_at is_empty keys len new
    note remove values);
uses!(sundog_gossip::slots_heard::SlotsHeard => fields unheard unread);
uses!(sundog_gossip::slots_heard::SlotsHeard => members hear held_bytes is_empty len look_again new set_root
    set_stakes);
uses!(sundog_gossip::table::Offered => members refusal);
uses!(sundog_gossip::table::Table => members evicted);
uses!(sundog_gossip::trouble::Told => members tell);
uses!(sundog_gossip::wire::Ping => fields from signature token);
uses!(sundog_gossip::wire::Ping => members new);
uses!(sundog_gossip::wire::Pong => fields from hash signature);
uses!(sundog_gossip::wire::Pong => members answer);
uses!(sundog_gossip::wire::bits::BitVec<1> => members room);
uses!(sundog_gossip::wire::codec::Reader<'static> => members byte_vec bytes compact_u16 finish flag hash ip new pubkey
    rest signature u16 u32 u64 u8 varint varint_u16);
uses!(sundog_gossip::wire::codec::Writer => members byte_vec count end into_bytes ip is_empty len new u16 u32 u64 u8
    varint with_room);
uses!(sundog_gossip::wire::contact::ContactInfo => members says_the_same set_sockets);
uses!(sundog_gossip::wire::retired::RetiredKind => members tag);
uses!(sundog_gossip::wire::retired::RetiredKind => variants AccountsHashes LegacyContactInfo LegacySnapshotHashes
    LegacyVersion NodeInstance Version);
uses!(sundog_gossip::wire::slots::CompressedSlots => members encoded_len);
uses!(sundog_gulfstream::Metrics => members dropped);
uses!(sundog_ledger::InnerInstruction => fields accounts data program_id_index stack_height);
uses!(sundog_ledger::InnerInstructions => fields index instructions);
uses!(sundog_ledger::Ledger => members places);
uses!(sundog_ledger::StatusMeta => fields compute_units cost_units fee inner_instructions loaded_addresses logs
    post_balances post_token_balances pre_balances pre_token_balances return_data status);
uses!(sundog_ledger::TokenBalance => fields account_index amount decimals mint owner program_id);
uses!(sundog_ledger::TransactionRecord => fields meta transaction);
uses!(sundog_ledger::TransactionRecord => members addresses memo signature);
uses!(sundog_poh::Metrics => members refused);
uses!(sundog_rpc::subscriptions::ExecutedTransaction => fields accounts logs signature status vote);
uses!(sundog_runtime::Balances => fields after before tokens_after tokens_before);
uses!(sundog_runtime::Bank => members blockhash_age prepare program_accounts stake_history);
uses!(sundog_runtime::Committed => fields balances fee index inner loaded_addresses loaded_bytes logs return_data
    signature status transaction units);
uses!(sundog_runtime::Executed => members processed_count);
uses!(sundog_runtime::TokenBalance => fields account_index amount decimals mint owner program);
uses!(sundog_runtime::Tx => members accounts message_hash signature);
uses!(sundog_runtime::stakes::HistoryEntry => fields activating deactivating effective);
uses!(sundog_tower::Abstain => members KINDS index);
uses!(sundog_tower::Reset => members KINDS NAMES index);
uses!(sundog_tower::RootBlock => fields hash slot);
uses!(sundog_tower::block::Block => fields block_id epoch_stakes hash mine parent parent_hash slot total_stake votes);
uses!(sundog_tower::block::Effect => variants Abandoned Abstained Confirmed Diverged Finalized OtherVersion Reset Root
    Save Vote);
uses!(sundog_tower::block::Input => variants Announced CaughtUp Dead Duplicate Epoch Forgotten Frozen OwnVote Saved
    VoteSeen);
uses!(sundog_tower::block::VoterState => fields last_timestamp lockouts root stake vote_account);
uses!(sundog_tower::commitment::Commitment => members count count_version has_stake is_empty len level set_root settled
    versions voters);
uses!(sundog_tower::commitment::Counted => variants Known New Stale Unstaked);
uses!(sundog_tower::commitment::Level => variants Duplicate Low Optimistic Propagated);
uses!(sundog_tower::fork_choice::Standing => fields best deepest duplicate_confirmed height latest_invalid_ancestor
    parent stake_at stake_subtree);
uses!(sundog_tower::fork_choice::Standing => members is_candidate);
uses!(sundog_tower::forks::Forks<u8> => members ancestors contains get get_mut highest insert is_ancestor is_empty
    is_leaf iter leaves len new remove_leaf root set_root);
uses!(sundog_tower::forks::Node<u8> => fields block children parent);
uses!(sundog_tower::propagation::Propagation => members is_empty is_waiting len spread support watch);
uses!(sundog_tower::propagation::Spread => fields enough stake total);
uses!(sundog_tower::standing::Standing => members allows caught_up knows new recalled seen voted wait_for);
uses!(sundog_tower::standing::Start => fields known_to listen);
uses!(sundog_turbine::Metrics => members dropped drops);
uses!(sundog_turbine::Place => members layer of_position);
uses!(sundog_turbine::Place => variants Layer Root);
uses!(sundog_turbine::Shredder => members next_index);
uses!(sundog_turbine::TreeCache => members is_empty len);
uses!(sundog_turbine::Turbine => members is_muddled muddled_from with_trees);
uses!(sundog_turbine::block::Status => variants Complete Dead Gathering);
uses!(sundog_turbine::effect::DeadReason => variants CorruptSet ForkedSet LastTooEarly Parent);
uses!(sundog_turbine::effect::DuplicateReason => variants BeyondLast ChainedRoot ErasureLayout ForkedSet Parent
    SameIndex);
uses!(sundog_turbine::effect::Effect => variants Ancestors Complete Data Dead Duplicate Recover Send SendRepair
    SendServed SlotStarted Store Timeline Verify);
uses!(sundog_turbine::effect::EpochInfo => fields epoch first_slot gates leaders slots stakes);
uses!(sundog_turbine::effect::Input => variants Announced AskAncestors Choose Epoch Forget Own OwnAgain Peers Recovered
    RepairFrom RepairRequest RepairResponse Root Shred Stored Synced Tip Verified Wanted);
uses!(sundog_turbine::effect::RepairKind => variants Ancestors Highest Orphan Pong Window);
uses!(sundog_turbine::effect::Route => fields tvu tvu_quic);
uses!(sundog_turbine::effect::Route => members of);
uses!(sundog_turbine::effect::SendKind => variants Broadcast Retransmit RetransmitRecovered);
uses!(sundog_turbine::effect::Sender => variants Address Peer);
uses!(sundog_turbine::effect::VerifyItem => fields leader root signature);
uses!(sundog_turbine::effect::VerifyItem => members check);
uses!(sundog_turbine::kernel::erasure::Kernel => members best name);
uses!(sundog_turbine::peers::RepairPeer => fields address answer_time answered asked identity lowest_slot reliability
    stake unanswered wrong);
uses!(sundog_turbine::ping::PingCache => members expects is_empty len new prove proven standing);
uses!(sundog_turbine::ping::Standing => fields ping proven);
uses!(sundog_turbine::proof::NoProof => variants NotBeyondLast OtherKind OtherSlot OtherVersion SameLayout SameShred
    Unsigned);
uses!(sundog_turbine::proof::ProofError => variants Malformed TooLong);
uses!(sundog_turbine::proof::ProofKind => variants BeyondLast ErasureLayout ForkedSet SameIndex);
uses!(sundog_turbine::repair_wire::AncestorHashes => fields hashes nonce);
uses!(sundog_turbine::repair_wire::AncestorHashes => members decode encode);
uses!(sundog_turbine::repair_wire::Ask => members answered_by answers slot);
uses!(sundog_turbine::repair_wire::Ask => variants AncestorHashes Highest Orphan Window);
uses!(sundog_turbine::repair_wire::Packet => members check check_header check_signature decode);
uses!(sundog_turbine::repair_wire::Packet => variants Pong Request);
uses!(sundog_turbine::repair_wire::Request => fields ask nonce recipient sender timestamp_ms);
uses!(sundog_turbine::repair_wire::Request => members sign);
uses!(sundog_turbine::repair_wire::RequestFault => variants BadSignature FromSelf Malformed OtherRecipient TimeSkew
    TooShort);
uses!(sundog_turbine::serve::Serve => members answer new set_peers);
uses!(sundog_turbine::serve::ServedKind => variants Ancestors Ping Shred);
uses!(sundog_turbine::sync::CheckedBlock => members id parent parent_id shreds slot);
uses!(sundog_turbine::sync::LinkId => members get);
uses!(sundog_turbine::sync::Metrics => members refused refused_by);
uses!(sundog_turbine::sync::effect::ChainState => fields applied applied_id highest lowest root root_id);
uses!(sundog_turbine::sync::effect::Effect => variants Block CaughtUp Check Close Dial Load Progress Refused RefusedBy
    RepairFrom Send Stranded);
uses!(sundog_turbine::sync::effect::Input => variants Chain Checked Closed Dead DialFailed Epoch Frame Loaded Opened
    Oversized Peers Wanted);
uses!(sundog_turbine::sync::effect::Load => fields id what);
uses!(sundog_turbine::sync::effect::LoadWhat => variants Block Range);
uses!(sundog_turbine::sync::effect::StoredBlock => fields shreds slot);
uses!(sundog_turbine::timeline::Arrival => fields at_ms how index kind);
uses!(sundog_turbine::timeline::How => members name sender);
uses!(sundog_turbine::timeline::How => variants Own Recovered Repair Stored Synced Turbine);
uses!(sundog_turbine::timeline::Timeline => fields arrivals complete_ms first_unix_ms leader left_out parent slot);
uses!(sundog_turbine::timeline::Timeline => members decode encode);
uses!(sundog_turbine::timeline::TimelineError => variants Malformed Version);
uses!(sundog_turbine::tree::ClusterNodes => members digest draw get held_bytes hop nodes parent root);
uses!(sundog_turbine::tree::Hop => fields children depth);
uses!(sundog_turbine::tree::Node => fields key route stake);
uses!(sundog_turbine::tree::Order => members at position_of);
uses!(sundog_turbine::tree::TreeRng => members of);
uses!(sundog_turbine::tree::TreeRng => variants ChaCha20 ChaCha8);
uses!(sundog_types::kernel::ed25519::Kernel => members name worth_from);
uses!(sundog_types::kernel::sha256::Kernel => members name);
uses!(sundog_types::schedule::LeaderSchedule => members slots_of);
uses!(sundog_types::shred::DropReason => members index);
uses!(sundog_types::shred::Gate => members account);
uses!(sundog_types::shred::ShredError => variants DataEnd Flags Index NotResigned NumCode Parent Place Proof Signature
    Unreadable);
uses!(sundog_types::transaction::TransactionError => variants Count Cut Trailing Version);
uses!(sundog_validator::cli::localnet::Cluster => fields faucet genesis_hash network nodes);
uses!(sundog_validator::cli::localnet::Cluster => members read);
uses!(sundog_validator::cli::localnet::ClusterNode => fields gossip identity ledger log metrics name pid rpc stake tpu
    tvu_quic vote_account websocket);
uses!(sundog_validator::cli::localnet::ClusterNode => members bound);
uses!(sundog_validator::cli::localnet::Layout => members dir cluster control faucet genesis new node node_name of_node
    plan);
uses!(sundog_validator::config::ConfigError => variants Missing Parse Read Relation);
uses!(sundog_validator::config::Settings => fields allow_private_addresses bind_address entrypoints expected_bank_hash
    expected_genesis_hash expected_shred_version faucet faults genesis gossip_duplicates_per_origin
    gossip_epoch_slots_per_origin gossip_introductions_of_strangers gossip_introductions_per_peer
    gossip_packets_of_strangers gossip_packets_per_peer gossip_packets_per_second gossip_packets_per_stranger
    gossip_pings_of_peers gossip_pings_of_strangers gossip_pings_per_host gossip_port gossip_prunes_per_peer
    gossip_pull_items_min gossip_pulls_per_peer gossip_values_per_origin gossip_votes_per_origin hard_forks
    health_distance_slots identity known_peers ledger ledger_slots metrics_port port_check public_address repair_port
    require_tower rpc_connections_max rpc_port serve_repair_port sync_connections_per_address sync_frame_bytes_max
    sync_messages_per_second tpu_port tpu_quic_port tpu_vote_port turbine_fanout tvu_port tvu_quic_port vote_account
    vote_without_tower wait_for_supermajority websocket_port websockets_max workers);
uses!(sundog_validator::config::Settings => members defaults over read validate);
uses!(sundog_validator::io::bucket::AddressBuckets => members admit new);
uses!(sundog_validator::io::bucket::Bucket => members is_full take);
uses!(sundog_validator::io::bucket::Rate => fields burst per_second);
uses!(sundog_validator::io::bucket::UdpLimits => fields addresses_max of_address of_strangers);
uses!(sundog_validator::io::bucket::UdpLimits => members GOSSIP SHREDS TRANSACTIONS);
uses!(sundog_validator::io::capped::Capped => members new);
uses!(sundog_validator::io::chain::NodeChain => members new);
uses!(sundog_validator::io::client::CallError => variants Refused Unreachable);
uses!(sundog_validator::io::client::Client => members call get new page patient slot);
uses!(sundog_validator::io::clock::Clock => members now start);
uses!(sundog_validator::io::driver::World => fields feed recorder stop storage sync tpu turbine udp workers);
uses!(sundog_validator::io::faults::Done => members ALL COUNT name);
uses!(sundog_validator::io::faults::Done => variants Blocked Cut Delayed Duplicated Lost Overflowed Unheard);
uses!(sundog_validator::io::faults::Fate => variants Later Never Now);
uses!(sundog_validator::io::faults::Faults => members cut done fate hears off on order refuses_address refuses_identity
    send_later set);
uses!(sundog_validator::io::faults::Flow => members ALL);
uses!(sundog_validator::io::faults::Flow => variants Gossip Repair Sync Transactions Turbine Votes);
uses!(sundog_validator::io::faults::PeerRules => fields addresses identity outbound unheard);
uses!(sundog_validator::io::faults::QuicSocket => members new open);
uses!(sundog_validator::io::faults::Rules => fields order peers);
uses!(sundog_validator::io::faults::Rules => members read validate);
uses!(sundog_validator::io::faults::RulesError => variants Form Identity Off Range TooMany);
uses!(sundog_validator::io::faults::Treatment => fields block delay_ms duplicate_percent jitter_ms loss_percent
    rate_kbit);
uses!(sundog_validator::io::faults::Treatment => members validate);
uses!(sundog_validator::io::feed::Feed => fields identity);
uses!(sundog_validator::io::feed::Feed => members close closed event new subscribe view);
uses!(sundog_validator::io::feed::News => variants Event);
uses!(sundog_validator::io::files::FileError => variants Exists Genesis Io Keypair);
uses!(sundog_validator::io::ip_echo::Answer => fields public_ip shred_version);
uses!(sundog_validator::io::ip_echo::EchoError => variants Foreign Http NoAnswer Silent TooManyPorts);
uses!(sundog_validator::io::ip_echo::Ports<'static> => fields tcp udp);
uses!(sundog_validator::io::ip_echo::Unreached => fields key port protocol);
uses!(sundog_validator::io::joining::Chain => fields genesis restarting shred_version);
uses!(sundog_validator::io::joining::JoinError => variants Entrypoint Expected Genesis NoPublicAddress Unreachable);
uses!(sundog_validator::io::known_peers::Keeper => members end start);
uses!(sundog_validator::io::known_peers::KnownPeers => members meet open outset_us peers write_if_changed write_if_due);
uses!(sundog_validator::io::known_peers::KnownPeersError => variants Broken Read);
uses!(sundog_validator::io::lanes::Ends => members take);
uses!(sundog_validator::io::lanes::Lane => members name);
uses!(sundog_validator::io::lanes::Lane => variants Consensus Gossip Shreds Sync Transactions Votes);
uses!(sundog_validator::io::lanes::Lanes => members answer dropped new offer);
uses!(sundog_validator::io::metrics::Sources => fields faults lanes ledger traffic view);
uses!(sundog_validator::io::port_claim::PortClaim => members port take);
uses!(sundog_validator::io::pushes::PushPage => fields counters identity pushes_to);
uses!(sundog_validator::io::pushes::PushPage => members new);
uses!(sundog_validator::io::pushes::PushedTo => fields buckets peer values);
uses!(sundog_validator::io::quic::Acceptor => members new run);
uses!(sundog_validator::io::quic::Closing => members close code);
uses!(sundog_validator::io::quic::Closing => variants Identity Pruned Replaced Shutdown Slow Stream TooMany);
uses!(sundog_validator::io::quic::Dialer => members alive keep_warm links_kept new send);
uses!(sundog_validator::io::quic::Port => members close told);
uses!(sundog_validator::io::quic::Protocol => variants Tpu Turbine);
uses!(sundog_validator::io::quic::QuicError => variants Socket Tls);
uses!(sundog_validator::io::quic::QuicLimits => fields connections_max line_per_second links_max per_address_max
    per_identity_max slow_for staked_per_second unproven_handshakes_max unstaked_connections_max unstaked_per_second
    waiting_max waiting_per_link_max warm_max);
uses!(sundog_validator::io::quic::QuicLimits => members DEFAULT rate);
uses!(sundog_validator::io::shreds::ShredArrival => fields at_ms from how index kind layer name);
uses!(sundog_validator::io::shreds::ShredKind => variants Code Data);
uses!(sundog_validator::io::shreds::ShredsError => variants Corrupt Ledger Unknown);
uses!(sundog_validator::io::shreds::SlotShreds => fields arrivals complete_ms counts first_unix_ms leader leader_name
    left_out parent slot two_versions);
uses!(sundog_validator::io::shreds::SlotShreds => members read);
uses!(sundog_validator::io::shreds::Way => members ALL name);
uses!(sundog_validator::io::shreds::Way => variants Own Recovered Repair Stored Synced Turbine);
uses!(sundog_validator::io::sockets::Bound => fields gossip metrics repair rpc serve_repair tpu tpu_quic tpu_vote tvu
    tvu_quic websocket);
uses!(sundog_validator::io::sockets::Bound => members at between_nodes);
uses!(sundog_validator::io::sockets::Sockets => fields gossip ip_echo metrics repair rpc serve_repair sync tpu tpu_quic
    tpu_vote tvu tvu_quic websocket);
uses!(sundog_validator::io::sockets::Sockets => members bound);
uses!(sundog_validator::io::spy::Sighting => fields addresses identity last_vote outset_us seen_ago shred_version
    version votes);
uses!(sundog_validator::io::spy::Sighting => members is_spy);
uses!(sundog_validator::io::spy::Spy => members address identity is_public join listen shred_version sightings silence
    trouble);
uses!(sundog_validator::io::spy::SpyError => variants Config NoEntrypoint Route Socket);
uses!(sundog_validator::io::standing::Standing => fields known stake total);
uses!(sundog_validator::io::storage::Order => variants Ledger Tower);
uses!(sundog_validator::io::store::FjallStore => members disk_bytes is_at open);
uses!(sundog_validator::io::store::OpenError => variants Failed InUse);
uses!(sundog_validator::io::sync::Fault => members ALL COUNT name);
uses!(sundog_validator::io::sync::Fault => variants AddressFull Cut Handshake LinksFull Lost NotIdentified OtherIdentity
    Oversized Silent Slow Stalled Unreachable);
uses!(sundog_validator::io::sync::SyncLimits => fields frame_bytes_max links_max per_address_max);
uses!(sundog_validator::io::sync::SyncNet => members close dial send start);
uses!(sundog_validator::io::sync::SyncNetError => variants Socket Tls);
uses!(sundog_validator::io::sync::Tally => members accepted dialed faults queued);
uses!(sundog_validator::io::tls::Credentials => members client new secret server tls_client tls_server
    with_invalid_signature);
uses!(sundog_validator::io::tls::TlsError => variants Certificate Quic Tls);
uses!(sundog_validator::io::tower_file::TowerFile => members load neighbours new save);
uses!(sundog_validator::io::traffic::Ended => members ALL COUNT name);
uses!(sundog_validator::io::traffic::Ended => variants Identity Peer Pruned Reset Silence SlowPeer);
uses!(sundog_validator::io::traffic::Refused => members ALL COUNT name);
uses!(sundog_validator::io::traffic::Refused => variants Connection ConnectionOfAddress ConnectionOfIdentity
    DatagramRate Handshake Identity Stream UdpRate);
uses!(sundog_validator::io::traffic::Traffic => fields sync);
uses!(sundog_validator::io::traffic::Traffic => members count counted end ended lose refuse refused unsent);
uses!(sundog_validator::io::traffic::Unsent => members ALL COUNT name);
uses!(sundog_validator::io::traffic::Unsent => variants BackingOff Fault LinksFull SlowPeer Socket Unreachable Waiting);
uses!(sundog_validator::io::traffic::Way => members labels);
uses!(sundog_validator::io::traffic::Way => variants GossipUdpIn GossipUdpOut RepairUdpIn RepairUdpOut ServeRepairUdpIn
    ServeRepairUdpOut SyncTcpIn SyncTcpOut TpuQuicIn TpuQuicOut TpuUdpIn TurbineQuicIn TurbineQuicOut TurbineUdpIn
    TurbineUdpOut VoteUdpIn VoteUdpOut);
uses!(sundog_validator::io::udp::Arrival => variants Node Tpu Tvu);
uses!(sundog_validator::io::validator::Supervision => fields fault_rules stop_with_stdin);
uses!(sundog_validator::io::watch::Watch => members fail new);
uses!(sundog_validator::io::workers::Workers => members run);
uses!(sundog_validator::node::DeadBlock => variants Entries LastSet Panicked PoH Transaction);
uses!(sundog_validator::node::Forks => members ancestor_not_above chain_to descends get get_mut highest insert
    is_nearly_full iter new remove root set_root subtree);
uses!(sundog_validator::node::Look => variants Over Tell Wait);
uses!(sundog_validator::node::Node => members forks look write_last_root);
uses!(sundog_validator::node::NodeConfig => fields health_distance_slots lead_after ledger_slots shred_version slot
    ticks_per_slot);
uses!(sundog_validator::node::Replay => members run_or_die);
uses!(sundog_validator::node::Wait => members at attendance look note_elsewhere);
uses!(sundog_validator::node::WayBack => members go none);
uses!(sundog_validator::sim::Network => members draw draw_delay);
uses!(sundog_validator::sim::Wire => members accusations ended keep keep_accusations kept signed_twice);
uses!(sundog_validator::sim::World => members config gossip now set_network shred standstill);
uses!(sundog_validator::sim::gossip::GossipWorld => members config delivered history input now run_for run_speaking
    running stakes start stop vote);
uses!(sundog_validator::sim::gossip::Plan => members voters world);
uses!(sundog_validator::sim::spread::Library => members forget_below);
uses!(sundog_validator::sim::spread::Shelf => members forget_below new store);
uses!(sundog_validator::sim::spread::SpreadWorld => members config copies delivered history input now number run_for
    run_out set_tip set_wanted);
uses!(sundog_validator::sim::spread::Told => fields complete completed_again dead duplicates);
uses!(sundog_validator::sim::spread::Work => fields checked decoded);
uses!(sundog_validator::sim::spread::Work => members recover verify);
uses!(sundog_validator::sim::votes::Checker => members abandoned newest_root);
uses!(sundog_validator::sim::votes::Violation => members kind);

// Generic methods and traits need arguments.
const _: fn(&mut Reader<'_>, &mut Writer) = |reader, writer| {
    let _ = (reader.array::<1>(), reader.vec(Reader::u8), reader.short_vec(<u64 as Block>::read));
    writer.bytes([0]);
    let _ = (<u8 as Block>::BITS, <u8 as Block>::write, <u8 as Block>::bit, <u8 as Block>::set);
};
const _: fn(&mut sundog_tower::propagation::Propagation) = |propagation| propagation.retain(|_| true);
const _: fn(&mut GossipWorld, Duration) -> bool = |world, time| world.run_until(time, time, |_| true);
const _: fn(&mut SpreadWorld, Duration) -> bool = |world, time| world.run_until(time, |_| true);
const _: fn(&sundog_validator::config::Settings, std::net::IpAddr) =
    |settings, ip| drop(sundog_validator::io::sockets::Sockets::bind(settings, ip));
