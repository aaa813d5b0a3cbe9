//! The flags for testing a transaction sender or a shred reader. Every node gets them.

use anyhow::ensure;
use clap::Args;
use std::path::PathBuf;
use sundog_net::udp::ShredReceivers;
use sundog_storage::stake_overrides;
use sundog_terminal::invocation::meant;

#[derive(Args, Clone, Debug, Default)]
#[command(next_help_heading = "Senders and shred readers")]
pub(crate) struct SenderArgs {
    /// How every TPU treats senders. `open` relays everybody's transactions to the leaders. `agave` has Agave's rules:
    /// only QUIC, quotas by stake, and no relaying without --staked-nodes-overrides. Default: open, or agave with --like
    /// mainnet.
    #[arg(long, value_name = "RULES", value_parser = ["open", "agave"])]
    tpu_rules: Option<String>,
    /// A YAML file that gives stake to senders: `staked_map_id: {ADDRESS: LAMPORTS}`. Under Agave's rules, it also makes
    /// the nodes relay the transactions of staked senders.
    #[arg(long, value_name = "FILE")]
    staked_nodes_overrides: Option<PathBuf>,
    /// Each TPU's capacity under Agave's rules, in streams per millisecond. The quotas shrink as the load nears it, which
    /// takes a value of about 5 on a laptop. Default: 500.
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
    tpu_max_streams_per_ms: Option<u32>,
    /// New TPU connections per minute from one IP address, under Agave's rules. Ten times as many may come at once.
    /// Default: 8.
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
    tpu_max_connections_per_ipaddr_per_minute: Option<u32>,
    /// Copy every shred of every leader to these UDP addresses, unchanged. Repeat the flag, or separate with commas.
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',')]
    shred_receiver_address: Vec<String>,
}

/// The flags that each kind of node gets, one word each.
#[derive(Clone, Debug, Default)]
pub(crate) struct SenderFlags {
    pub(crate) sundog: Vec<String>,
    pub(crate) agave: Vec<String>,
}

impl SenderArgs {
    /// Takes over the flags that this line lacks.
    pub(super) fn fill_from(&mut self, other: Self) {
        self.tpu_rules = self.tpu_rules.take().or(other.tpu_rules);
        self.staked_nodes_overrides = self.staked_nodes_overrides.take().or(other.staked_nodes_overrides);
        self.tpu_max_streams_per_ms = self.tpu_max_streams_per_ms.or(other.tpu_max_streams_per_ms);
        let rate = &mut self.tpu_max_connections_per_ipaddr_per_minute;
        *rate = rate.or(other.tpu_max_connections_per_ipaddr_per_minute);
        self.shred_receiver_address.extend(other.shred_receiver_address);
    }

    /// Checks the values before any node is started, and spells them for the nodes.
    pub(crate) fn resolve(&self, is_like_mainnet: bool) -> anyhow::Result<SenderFlags> {
        let has_agave_rules = self
            .tpu_rules
            .as_ref()
            .map_or(is_like_mainnet, |rules| rules == "agave");
        let mut shared = Vec::new();
        for (flag, value) in [
            ("--tpu-max-streams-per-ms", self.tpu_max_streams_per_ms),
            (
                "--tpu-max-connections-per-ipaddr-per-minute",
                self.tpu_max_connections_per_ipaddr_per_minute,
            ),
        ] {
            let Some(value) = value else { continue };
            ensure!(
                has_agave_rules,
                "{flag} applies only under Agave's rules; add `--tpu-rules agave`, or omit it and pass `--forget {}`",
                flag.trim_start_matches('-')
            );
            shared.push(format!("{flag}={value}"));
        }
        if let Some(file) = &self.staked_nodes_overrides {
            let file = std::path::absolute(meant(file))?;
            stake_overrides::read(&file)?;
            shared.push(format!("--staked-nodes-overrides={}", file.display()));
        }

        let mut sundog = shared.clone();
        if has_agave_rules {
            sundog.push("--tpu-rules=agave".to_owned());
        }
        for receiver in ShredReceivers::resolve(&self.shred_receiver_address, &[])?.own {
            sundog.push(format!("--shred-receiver-address={receiver}"));
        }

        // Agave's nodes share one address with each other and with the clients, and would use up its default.
        let mut agave = shared;
        if self.tpu_max_connections_per_ipaddr_per_minute.is_none() {
            agave.push("--tpu-max-connections-per-ipaddr-per-minute=10000".to_owned());
        }
        Ok(SenderFlags { sundog, agave })
    }
}
