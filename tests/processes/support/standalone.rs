//! Validators that no supervisor runs.

use super::{any_ports, program, until};
use solana_keypair::Keypair;
use std::{
    fs::{self, File},
    path::PathBuf,
    process::{Child, Command, ExitStatus, Stdio},
};
use sundog_client::Client;
use sundog_net::bound::Bound;
use sundog_os::kernel::process::{self, Signal};
use sundog_storage::files;

/// A directory with a genesis, and a folder of keys for each of its equal validators.
pub(crate) struct Hosts(tempfile::TempDir);

impl Hosts {
    pub(crate) fn new(validators: usize) -> Self {
        Self::with(validators, &[])
    }

    /// `flags` go to `sundog genesis`, which runs in the directory.
    pub(crate) fn with(validators: usize, flags: &[&str]) -> Self {
        let hosts = Self(tempfile::tempdir().unwrap());
        let key = |name: String| {
            files::write_keypair(&hosts.file(&name), &Keypair::new(), false).unwrap();
            hosts.file(&name).display().to_string()
        };

        let mut line = vec!["genesis".to_owned(), "--slot-ms=100".to_owned()];
        line.push(format!("--faucet={}", key("faucet.json".into())));
        line.push(format!("--out={}", hosts.file("genesis.bin").display()));
        for host in 0..validators {
            fs::create_dir(hosts.file(&host.to_string())).unwrap();
            let [identity, vote] = ["identity", "vote"].map(|name| key(format!("{host}/{name}.json")));
            line.push(format!("--validator={identity},{vote},1000"));
        }
        let made = Command::new(program())
            .args(line)
            .args(flags)
            .current_dir(hosts.0.path())
            .output()
            .unwrap();
        assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
        hosts
    }

    pub(crate) fn file(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// Starts a validator with a command whose last word so far is the program.
    pub(crate) fn start(&self, host: usize, command: &mut Command, flags: &str) -> Node {
        let directory = self.file(&host.to_string());
        let usual = "--identity identity.json --vote-account vote.json --genesis ../genesis.bin --ledger ledger";
        command
            .args(usual.split(' '))
            .args(flags.split_whitespace())
            .arg("--stop-with-stdin");
        command
            .current_dir(&directory)
            .stdin(Stdio::piped())
            .stdout(Stdio::null());
        let process = command
            .stderr(File::create(directory.join("stderr")).unwrap())
            .spawn()
            .unwrap();

        let mut node = Node { directory, process };
        until("it listens", || {
            assert!(node.process.try_wait().unwrap().is_none(), "{}", node.read("stderr"));
            node.directory.join("addresses.json").exists()
        });
        node
    }
}

pub(crate) struct Node {
    pub directory: PathBuf,
    pub process: Child,
}

impl Node {
    pub(crate) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.directory.join(name)).unwrap_or_default()
    }

    pub(crate) fn bound(&self) -> Bound {
        serde_json::from_str(&self.read("addresses.json")).unwrap()
    }

    /// The status and the first word of `/ready`, which both ports must serve.
    pub(crate) fn readiness(&self) -> Option<(u16, String)> {
        let [rpc, metrics] = [self.bound().rpc, self.bound().metrics].map(|address| {
            let url = format!("http://{address}/ready");
            let (status, body) = Client::new(&url).page(&url).unwrap();
            (status, body.split(':').next().unwrap().to_owned())
        });
        (rpc == metrics).then_some(rpc)
    }

    pub(crate) fn wait_until(&self, status: u16, state: &str) {
        until(state, || self.readiness() == Some((status, state.to_owned())));
    }

    pub(crate) fn end(&mut self, signal: Signal) -> ExitStatus {
        process::signal(self.process.id(), signal).unwrap();
        until("it ends", || self.process.try_wait().unwrap().is_some());
        self.process.wait().unwrap()
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        // Waiting closes standard input, which ends the node.
        let _ = self.process.wait();
    }
}

/// `sundog validator` on free ports, behind the words of a command that runs it.
pub(crate) fn validator(before: &[&str]) -> Command {
    let mut command = Command::new("env");
    command
        .env_remove("RUST_LOG")
        .args(before)
        .arg(program())
        .arg("validator")
        .args(any_ports());
    command
}
