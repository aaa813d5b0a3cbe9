//! `sundog chart prepare-node`, the init container of a validator or RPC node.

use super::{
    election::{self, CREATOR, EMPTY_PORT, Outcome},
    release::{POLL_EVERY, Release},
};
use crate::commands::genesis;
use anyhow::{Context as _, ensure};
use clap::Args;
use solana_address::Address;
use solana_signer::Signer as _;
use std::{
    net::{IpAddr, SocketAddr, TcpListener},
    path::PathBuf,
    process::ExitCode,
};
use sundog_storage::files;
use sundog_terminal::{invocation, say, tell};

/// The exit status that proves that no chain exists, so the chart lets an upgrade correct the genesis settings. It is
/// `EX_CONFIG` of `sysexits.h`.
const GENESIS_FAILED: u8 = 78;
const IDENTITY_BYTES_MAX: u64 = 1_024;

#[derive(Args)]
pub(crate) struct NodeArgs {
    #[command(flatten)]
    release: Release,
    /// The pod's name.
    #[arg(long, value_name = "NAME")]
    pod: String,
    /// The pod's address.
    #[arg(long, value_name = "IP")]
    pod_ip: IpAddr,
    /// Where to write the keys and addresses that the node reads.
    #[arg(long, value_name = "DIR", default_value = "/keys")]
    keys_dir: PathBuf,
    /// Where the node's volume is mounted.
    #[arg(long, value_name = "DIR", default_value = "/data")]
    data_dir: PathBuf,
    /// The port on which this node reports an empty volume. Peers expect the default.
    #[arg(long, value_name = "PORT", default_value_t = EMPTY_PORT)]
    empty_port: u16,
}

pub(super) fn prepare(args: &NodeArgs) -> anyhow::Result<ExitCode> {
    let NodeArgs {
        release, pod, pod_ip, ..
    } = args;
    ensure!(
        pod_ip.is_ipv4(),
        "this pod has the address {pod_ip}, but nodes need IPv4; use a cluster whose pods have IPv4 as their first family"
    );
    let node = pod.strip_prefix(&format!("{}-", release.name));
    let node = node.with_context(|| format!("{pod} is not a pod of {}; check --name", release.name))?;

    let identity = args.write_keys(node)?;
    say(format_args!("{pod} has the identity {identity}"));
    args.claim_volume(identity)?;
    if args.genesis_file().exists() {
        return Ok(ExitCode::SUCCESS);
    }

    let address = SocketAddr::new(*pod_ip, args.empty_port);
    let listener = TcpListener::bind(address).with_context(|| format!("cannot listen on {address}"))?;
    election::report_empty(listener, identity)?;
    args.await_genesis(node)
}

impl NodeArgs {
    fn genesis_file(&self) -> PathBuf {
        self.data_dir.join("ledger/genesis.bin")
    }

    /// Gives the node its own keys and no others, and returns its identity.
    fn write_keys(&self, node: &str) -> anyhow::Result<Address> {
        let identity = self.release.key(&format!("{node}/identity"))?;
        files::write_keypair(&self.keys_dir.join("identity.json"), &identity, true)?;
        if node.starts_with("validator-") {
            files::write_keypair(
                &self.keys_dir.join("vote.json"),
                &self.release.key(&format!("{node}/vote"))?,
                true,
            )?;
        }

        let operator = self.release.address("operator")?;
        files::write_whole(&self.keys_dir.join("operator-address"), operator.to_string().as_bytes())?;
        Ok(identity.pubkey())
    }

    /// Refuses a volume of another identity, because a node with the wrong keys would follow the chain and never vote.
    fn claim_volume(&self, identity: Address) -> anyhow::Result<()> {
        let path = self.data_dir.join("identity");
        let owner = String::from_utf8(files::read_if_there(&path, IDENTITY_BYTES_MAX)?.unwrap_or_default())?;
        let owner = owner.trim();
        if owner.is_empty() {
            return Ok(files::write_whole(&path, format!("{identity}\n").as_bytes())?);
        }
        ensure!(
            owner == identity.to_string(),
            "this volume belongs to {owner}, so the seed has changed; restore the Secret, or delete the release's \
             volumes and pods to start a new chain"
        );
        Ok(())
    }

    fn await_genesis(&self, node: &str) -> anyhow::Result<ExitCode> {
        let name = &self.release.name;
        let mut last_reason = String::new();
        loop {
            let reason = match election::decide(node, &election::collect_reports(&self.release, node)?) {
                Outcome::Join { peer, genesis_hash } => {
                    say(format_args!(
                        "joining the chain of {name}-{peer}, whose genesis hash is {genesis_hash}"
                    ));
                    files::write_whole(&self.keys_dir.join("genesis-hash"), genesis_hash.to_string().as_bytes())?;
                    return Ok(ExitCode::SUCCESS);
                }
                Outcome::Create => {
                    let Err(error) = self.create_genesis() else {
                        return Ok(ExitCode::SUCCESS);
                    };
                    tell(format_args!("error: cannot create the genesis: {error:#}"));
                    return Ok(ExitCode::from(GENESIS_FAILED));
                }
                Outcome::AwaitCreator => {
                    format!("waiting for a running node, or for {name}-{CREATOR} to create the genesis")
                }
                Outcome::AwaitReports(silent) => {
                    let pods: Vec<String> = silent.iter().map(|peer| format!("{name}-{peer}")).collect();
                    format!("waiting to learn whether a chain exists from {}", pods.join(" "))
                }
            };

            if reason != last_reason {
                say(&reason);
                last_reason = reason;
            }
            std::thread::sleep(POLL_EVERY);
        }
    }

    fn create_genesis(&self) -> anyhow::Result<()> {
        let faucet = self.release.key_file("faucet")?;
        let mut arguments = vec![
            format!("--out={}", self.genesis_file().display()),
            format!("--faucet={faucet}"),
            // The hooks move stake with the faucet's key.
            format!("--stake-authority={faucet}"),
        ];
        let stakes = self.release.entry("stakes")?.unwrap_or_default().parse()?;
        arguments.extend(self.release.validator_arguments(&stakes)?);
        arguments.extend(
            self.release
                .entry("genesis-arguments")?
                .unwrap_or_default()
                .lines()
                .map(str::to_owned),
        );
        genesis::run(&invocation::parse(arguments)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{fs, path::Path};
    use tempfile::TempDir;

    /// One directory that stands for all mounts of the only validator's pod.
    fn pod(genesis_arguments: &str) -> TempDir {
        sundog_terminal::mute();
        let directory = tempfile::tempdir().unwrap();
        let seed = "x".repeat(32);
        for (name, text) in [
            ("seed", seed.as_str()),
            ("nodes", "validator-0\n"),
            ("stakes", "validator-0 1000\n"),
            ("genesis-arguments", genesis_arguments),
        ] {
            fs::write(directory.path().join(name), text).unwrap();
        }
        directory
    }

    fn start(pod: &Path, ip: &str) -> anyhow::Result<ExitCode> {
        let mut line = ["--name=net", "--pod=net-validator-0", "--empty-port=0"]
            .map(str::to_owned)
            .to_vec();
        line.extend(["chain", "scratch", "keys", "data"].map(|mount| format!("--{mount}-dir={}", pod.display())));
        line.extend([format!("--seed-file={}/seed", pod.display()), format!("--pod-ip={ip}")]);
        prepare(&invocation::parse(line).unwrap())
    }

    #[test]
    fn the_creator_writes_one_genesis_and_keeps_it_when_the_values_change() {
        let pod = pod("--slots-per-epoch=32\n--hashes-per-tick=0\n");
        let genesis = || files::read_genesis(&pod.path().join("ledger/genesis.bin")).unwrap();
        assert_eq!(start(pod.path(), "127.0.0.1").unwrap(), ExitCode::SUCCESS);
        let first = genesis();
        let vote = files::read_keypair(&pod.path().join("vote.json")).unwrap();
        assert!(first.accounts.contains_key(&vote.pubkey()));

        fs::write(pod.path().join("stakes"), "validator-0 5\n").unwrap();
        assert_eq!(start(pod.path(), "127.0.0.1").unwrap(), ExitCode::SUCCESS);
        assert_eq!(genesis().hash(), first.hash());
    }

    #[test]
    fn a_failed_genesis_has_the_exit_status_that_the_chart_looks_for() {
        let pod = pod("--inflation=plenty\n");
        assert_eq!(start(pod.path(), "127.0.0.1").unwrap(), ExitCode::from(GENESIS_FAILED));
        assert!(!pod.path().join("ledger/genesis.bin").exists());

        let checks = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../deploy/helm/templates/_checks.tpl");
        assert!(
            fs::read_to_string(checks)
                .unwrap()
                .contains(&format!("eq (int $exit) {GENESIS_FAILED} "))
        );
    }

    #[test]
    fn an_ipv6_pod_another_seeds_volume_and_a_missing_list_of_nodes_create_no_genesis() {
        let pod = pod("");
        let refusal = |ip| start(pod.path(), ip).unwrap_err().to_string();
        assert!(refusal("::1").contains("nodes need IPv4"));

        fs::remove_file(pod.path().join("nodes")).unwrap();
        assert!(refusal("127.0.0.1").contains("the list of nodes is missing"));

        fs::write(pod.path().join("seed"), "y".repeat(32)).unwrap();
        assert!(refusal("127.0.0.1").contains("the seed has changed"));
        assert!(!pod.path().join("ledger/genesis.bin").exists());
    }
}
