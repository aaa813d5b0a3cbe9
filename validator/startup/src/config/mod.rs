//! A validator's settings.
//!
//! # Design
//! One table generates each setting's flag, environment variable, file key and `--print-config` entry.
//!
//! # Invariants
//! - A flag overrides the environment, which overrides the file, which overrides the default.
//!
//! # What this module does not know
//! How a node is started or run.

pub mod entrypoints;
mod file;
pub mod limits;
mod ports;
mod remote;
mod settings;
pub mod tpu;

pub use file::documented_defaults;
pub use settings::{LogFormat, Settings, TpuMode};

use entrypoints::Entrypoint;
use std::{
    collections::BTreeSet,
    net::{IpAddr, SocketAddr},
    ops::RangeInclusive,
    path::{Path, PathBuf},
};
use sundog_node::LEDGER_SLOTS_MIN;
use sundog_storage::files::FileError;

/// Why a configuration cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    /// The file cannot be read.
    #[error(transparent)]
    Read(#[from] FileError),
    /// The file is not valid TOML, or has a wrong key or value.
    #[error("{path}, {message}")]
    Parse {
        /// The file.
        path: PathBuf,
        /// Where, and what is wrong there.
        message: String,
    },
    /// A setting that has no default is missing.
    #[error("{0} is required; set it in the file, as --{0}, or as {env}", env = env_name(.0))]
    Missing(&'static str),
    /// Two settings contradict each other.
    #[error("{0}")]
    Relation(String),
}

/// The environment variable of a setting.
fn env_name(setting: &str) -> String {
    format!("SUNDOG_{}", setting.to_uppercase().replace('-', "_"))
}

/// The key of a setting in a file.
fn key(setting: &str) -> String {
    setting.replace('_', "-")
}

/// The range in which the limit of a bulk-sync message may be: one part of an answer must fit in it, and a few messages
/// must fit in memory.
const SYNC_FRAME_BYTES: RangeInclusive<usize> = 5_000_000..=100_000_000;

/// The most worker threads: more than any machine has cores. Thousands of them would take memory and gain nothing.
const WORKERS_MAX: usize = 512;

impl Settings {
    /// Checks the relations between settings, and that nothing necessary is missing.
    ///
    /// # Errors
    /// If a setting is missing or two contradict each other.
    pub fn validate(self) -> Result<Self, ConfigError> {
        let joins = !self.entrypoints().is_empty();
        for (key, given) in [
            ("identity", self.identity.is_some()),
            ("ledger", self.ledger.is_some()),
            ("genesis", self.genesis.is_some() || joins || self.has_fetched_genesis()),
        ] {
            if !given {
                return Err(ConfigError::Missing(key));
            }
        }
        self.contradiction()
            .map_or(Ok(self), |message| Err(ConfigError::Relation(message)))
    }

    /// The entrypoints that are IP addresses.
    #[must_use]
    pub fn entrypoint_addresses(&self) -> Vec<SocketAddr> {
        let address = |entrypoint| {
            if let Entrypoint::Address(address) = entrypoint {
                Some(address)
            } else {
                None
            }
        };
        self.entrypoints().into_iter().filter_map(address).collect()
    }

    /// The entrypoints that have a host name.
    #[must_use]
    pub fn entrypoint_names(&self) -> Vec<String> {
        let name = |entrypoint| {
            if let Entrypoint::Name(name) = entrypoint {
                Some(name)
            } else {
                None
            }
        };
        self.entrypoints().into_iter().filter_map(name).collect()
    }

    /// Replaces the addresses, after a lookup. The names stay, because those that did not resolve may do so later.
    pub fn set_entrypoint_addresses(&mut self, addresses: Vec<SocketAddr>) {
        let names = self.entrypoint_names().into_iter().map(Entrypoint::Name);
        self.entrypoints = Some(addresses.into_iter().map(Entrypoint::Address).chain(names).collect());
    }

    /// Whether the ledger directory has the genesis from when the node joined its cluster.
    fn has_fetched_genesis(&self) -> bool {
        self.ledger.as_deref().is_some_and(|ledger| genesis_in(ledger).exists())
    }

    /// The first setting that cannot work, or that contradicts another, and what to do about it.
    fn contradiction(&self) -> Option<String> {
        let when = |wrong: bool, message: &str| wrong.then(|| message.to_owned());
        let (least, most) = (SYNC_FRAME_BYTES.start(), SYNC_FRAME_BYTES.end());
        let problems = [
            when(
                self.vote_account.is_some() && self.vote_account == self.identity,
                "identity and vote-account are the same file; create a second keypair with `sundog keygen`",
            ),
            self.shared_port()
                .map(|port| format!("port {port} is used twice; every service needs its own")),
            when(
                self.turbine_fanout == Some(0),
                "turbine-fanout is 0, so no shreds would be retransmitted; set it to at least 1, or omit it",
            ),
            when(
                self.sync_frame_bytes_max
                    .is_some_and(|bytes| !SYNC_FRAME_BYTES.contains(&bytes)),
                &format!(
                    "sync-frame-bytes-max is not between {least} and {most}; choose a value in that range, or omit it"
                ),
            ),
            when(
                self.sync_connections_per_address == Some(0) || self.sync_messages_per_second == Some(0),
                "sync-connections-per-address or sync-messages-per-second is 0, so no peer could catch up from this \
                 node; set it to at least 1, or omit it",
            ),
            when(
                self.workers.is_some_and(|workers| workers > WORKERS_MAX),
                &format!("workers is more than {WORKERS_MAX}; omit it to use one per core"),
            ),
            when(
                self.ledger_slots.is_some_and(|slots| slots < LEDGER_SLOTS_MIN),
                "ledger-slots is below 512, the slots that a node may be behind its root; raise it",
            ),
            when(
                self.expected_genesis_hash
                    .as_ref()
                    .is_some_and(|hash| hash.parse::<sundog_types::Hash>().is_err()),
                "expected-genesis-hash is not a base58 hash; get it by calling `getGenesisHash` on a node in the \
                 cluster",
            ),
            when(
                self.public_address
                    .is_some_and(|ip| ip.is_unspecified() || ip.is_multicast()),
                "public-address is not reachable by other nodes; set a reachable address, or omit it",
            ),
            self.unreachable_entrypoint(),
            when(
                self.gossip_pull_items_min == Some(0),
                "gossip-pull-items-min is 0, so pull filters would be useless; set it to at least 1, or omit it",
            ),
            tpu::contradiction(self),
            limits::zero(self)
                .map(|key| format!("{key} is 0, so nothing would get through; set it to at least 1, or omit it")),
        ];
        problems.into_iter().flatten().next()
    }

    /// A port that two services would listen on.
    fn shared_port(&self) -> Option<u16> {
        // Bulk sync listens on TCP with the port number of serve-repair, IP echo with that of gossip.
        let tcp = [
            self.rpc_port,
            self.websocket_port,
            self.metrics_port,
            self.serve_repair_port,
            self.gossip_port,
        ];
        let udp = [
            self.gossip_port,
            self.tvu_port,
            self.tvu_quic_port,
            self.tpu_port,
            self.tpu_quic_port,
            self.tpu_vote_port,
            self.repair_port,
            self.serve_repair_port,
        ];
        [&tcp[..], &udp[..]].into_iter().find_map(|ports| {
            let mut taken = BTreeSet::new();
            ports
                .iter()
                .flatten()
                .copied()
                .find(|port| *port != 0 && !taken.insert(*port))
        })
    }

    fn unreachable_entrypoint(&self) -> Option<String> {
        let private = self
            .entrypoint_addresses()
            .into_iter()
            .find(|entrypoint| is_local(entrypoint.ip()))?;
        (self.allow_private_addresses == Some(false)).then(|| {
            format!(
                "the entrypoint {private} is a private address and allow-private-addresses is false, so it would never \
                 be contacted; allow private addresses, or use a public entrypoint"
            )
        })
    }
}

/// Where a genesis that was fetched is kept.
pub fn genesis_in(ledger: &Path) -> PathBuf {
    ledger.join("genesis.bin")
}

/// Whether an address is meaningful only on this machine or in its local network.
pub const fn is_local(ip: IpAddr) -> bool {
    match ip {
        IpAddr::V4(ip) => ip.is_loopback() || ip.is_private() || ip.is_link_local(),
        IpAddr::V6(ip) => ip.is_loopback() || ip.is_unique_local() || ip.is_unicast_link_local(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn complete() -> Settings {
        let file = |name: &str| Some(PathBuf::from(name));
        let given = Settings {
            identity: file("id"),
            ledger: file("ledger"),
            genesis: file("genesis"),
            ..Settings::default()
        };
        given.over(Settings::defaults())
    }

    #[test]
    fn a_flag_beats_the_file() {
        let flag = Settings {
            rpc_port: Some(1),
            ..Settings::default()
        };
        let file = Settings {
            rpc_port: Some(2),
            gossip_port: Some(3),
            ..Settings::default()
        };
        let merged = flag.over(file);
        assert_eq!((merged.rpc_port, merged.gossip_port), (Some(1), Some(3)));
    }

    #[test]
    fn what_is_missing_is_named() {
        let error = Settings {
            identity: None,
            ..complete()
        }
        .validate()
        .unwrap_err();
        assert!(
            error.to_string().contains("--identity") && error.to_string().contains("SUNDOG_IDENTITY"),
            "{error}"
        );
    }

    #[test]
    fn a_node_that_joins_needs_no_genesis() {
        let alone = Settings {
            genesis: None,
            ..complete()
        };
        assert!(matches!(alone.clone().validate(), Err(ConfigError::Missing("genesis"))));
        let entrypoints = Some(vec![Entrypoint::Name("seed:8000".to_owned())]);
        assert!(Settings { entrypoints, ..alone }.validate().is_ok());
    }

    #[test]
    fn a_port_given_twice_is_refused_but_zero_is_not_a_port() {
        assert!(
            Settings {
                rpc_port: Some(9),
                metrics_port: Some(9),
                ..complete()
            }
            .validate()
            .is_err()
        );
        assert!(
            Settings {
                rpc_port: Some(0),
                metrics_port: Some(0),
                ..complete()
            }
            .validate()
            .is_ok()
        );
    }

    #[test]
    fn a_fanout_of_nobody_is_refused() {
        let error = Settings {
            turbine_fanout: Some(0),
            ..complete()
        }
        .validate()
        .unwrap_err()
        .to_string();
        assert!(
            error.contains("turbine-fanout") && error.contains("at least 1"),
            "{error}"
        );
        assert!(
            Settings {
                turbine_fanout: Some(1),
                ..complete()
            }
            .validate()
            .is_ok()
        );
    }

    #[test]
    fn more_workers_than_any_machine_has_cores_are_refused() {
        let error = Settings {
            workers: Some(WORKERS_MAX + 1),
            ..complete()
        }
        .validate()
        .unwrap_err()
        .to_string();
        assert!(error.contains("workers") && error.contains("one per core"), "{error}");
        assert!(
            Settings {
                workers: Some(WORKERS_MAX),
                ..complete()
            }
            .validate()
            .is_ok()
        );
    }

    #[test]
    fn limits_under_which_nobody_could_catch_up_are_refused() {
        let refused = |settings: Settings, key: &str| {
            let error = settings.validate().unwrap_err().to_string();
            assert!(error.contains(key), "{error}");
        };
        refused(
            Settings {
                sync_frame_bytes_max: Some(1_000),
                ..complete()
            },
            "sync-frame-bytes-max",
        );
        refused(
            Settings {
                sync_frame_bytes_max: Some(1 << 40),
                ..complete()
            },
            "sync-frame-bytes-max",
        );
        refused(
            Settings {
                sync_connections_per_address: Some(0),
                ..complete()
            },
            "sync-connections-per-address",
        );
        refused(
            Settings {
                sync_messages_per_second: Some(0),
                ..complete()
            },
            "sync-messages-per-second",
        );
    }

    #[test]
    fn the_ports_of_serve_repair_and_gossip_are_used_over_tcp_too() {
        assert!(
            Settings {
                rpc_port: Some(9),
                serve_repair_port: Some(9),
                ..complete()
            }
            .validate()
            .is_err()
        );
        assert!(
            Settings {
                rpc_port: Some(9),
                gossip_port: Some(9),
                ..complete()
            }
            .validate()
            .is_err()
        );
        assert!(
            Settings {
                rpc_port: Some(9),
                tvu_port: Some(9),
                ..complete()
            }
            .validate()
            .is_ok()
        );
    }

    #[test]
    fn gossip_settings_that_cannot_work_are_refused_by_name() {
        let refused = |settings: Settings, key: &str| {
            let error = settings.validate().unwrap_err().to_string();
            assert!(error.contains(key), "{error}");
        };
        refused(
            Settings {
                expected_genesis_hash: Some("0OIl".into()),
                ..complete()
            },
            "expected-genesis-hash",
        );
        refused(
            Settings {
                public_address: Some([0, 0, 0, 0].into()),
                ..complete()
            },
            "public-address",
        );
        refused(
            Settings {
                gossip_pull_items_min: Some(0),
                ..complete()
            },
            "gossip-pull-items-min",
        );
        refused(
            Settings {
                gossip_votes_per_origin: Some(0),
                ..complete()
            },
            "gossip-votes-per-origin",
        );
        let entrypoints = Some(vec![Entrypoint::Address(([10, 0, 0, 1], 8_001).into())]);
        let private = Settings {
            entrypoints,
            ..complete()
        };
        assert!(private.clone().validate().is_ok());
        refused(
            Settings {
                allow_private_addresses: Some(false),
                ..private
            },
            "allow-private-addresses",
        );
    }
}
