//! The program as processes: built once, started, queried, and always stopped at the end.

use serde_json::{Value, json};
use solana_keypair::Keypair;
use std::{
    io::{BufRead as _, BufReader},
    path::{Path, PathBuf},
    process::{Child, Command, ExitStatus, Stdio},
    sync::{
        OnceLock,
        mpsc::{Receiver, RecvTimeoutError, sync_channel},
    },
    time::{Duration, Instant},
};
use sundog_client::{Client, RequestError};
use sundog_net::bound::Bound;
use sundog_rpc::error::METHOD_NOT_FOUND;
use sundog_storage::files::write_keypair;

/// The longest wait for anything, even on a busy machine.
const PATIENCE: Duration = Duration::from_secs(120);
/// How often a condition is polled.
const LOOK_EVERY: Duration = Duration::from_millis(50);
/// Lines of output kept until they are read.
const LINES_MAX: usize = 100_000;

/// The path of the `sundog` binary: `SUNDOG_PROGRAM` if it is set, and otherwise the one that `./localnet.sh` runs.
pub fn program() -> &'static Path {
    static PROGRAM: OnceLock<PathBuf> = OnceLock::new();
    PROGRAM.get_or_init(|| std::env::var_os("SUNDOG_PROGRAM").map_or_else(build, PathBuf::from))
}

/// Brings the binary up to date. Only Cargo knows its path, which depends on Cargo's version and settings.
fn build() -> PathBuf {
    let mut cargo = Command::new(env!("CARGO"));
    cargo.args([
        "build",
        "--release",
        "--bin",
        "sundog",
        "--message-format=json-render-diagnostics",
    ]);
    // Cargo sets these variables for the test's own package. Build scripts that depend on them would run again.
    for (name, _) in std::env::vars_os() {
        if ["CARGO_PKG_", "CARGO_MANIFEST_"]
            .iter()
            .any(|prefix| name.to_string_lossy().starts_with(prefix))
        {
            cargo.env_remove(name);
        }
    }

    // A relative `CARGO_TARGET_DIR` is relative to the top of the checkout, where the README's commands run.
    let output = cargo
        .current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/.."))
        .output()
        .expect("cargo runs");
    assert!(
        output.status.success(),
        "`cargo build --release` failed:\n{}",
        String::from_utf8_lossy(&output.stderr)
    );

    for line in String::from_utf8_lossy(&output.stdout).lines() {
        let message: Value = serde_json::from_str(line).unwrap_or_default();
        if let Some(path) = message["executable"].as_str() {
            return path.into();
        }
    }
    panic!("`cargo build --release` reported no executable");
}

/// Polls until `holds` returns true.
pub fn until(what: &str, mut holds: impl FnMut() -> bool) {
    let deadline = Instant::now() + PATIENCE;
    while !holds() {
        assert!(Instant::now() < deadline, "not within {} s: {what}", PATIENCE.as_secs());
        std::thread::sleep(LOOK_EVERY);
    }
}

/// Flags that let the system choose all ports of a validator.
pub fn any_ports() -> Vec<String> {
    let defaults = sundog_startup::config::documented_defaults();
    let keys = defaults
        .lines()
        .filter_map(|line| line.split_once(" = "))
        .map(|(key, _)| key.trim_start_matches("# "));
    keys.filter(|key| key.ends_with("-port"))
        .flat_map(|key| [format!("--{key}"), "0".to_owned()])
        .collect()
}

/// The result of a command.
pub struct Ended {
    pub status: ExitStatus,
    pub stdout: String,
    pub stderr: String,
}

/// Runs the program to its end.
pub fn run(arguments: &[String]) -> Ended {
    let output = Command::new(program())
        .args(arguments)
        .stdin(Stdio::null())
        .output()
        .expect("the program starts");
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).expect("the program prints UTF-8");
    Ended {
        status: output.status,
        stdout: text(output.stdout),
        stderr: text(output.stderr),
    }
}

/// A number that must be there. Comparing options would pass without it, because `None` is less than any number.
#[track_caller]
pub fn integer(value: &Value) -> u64 {
    let Some(number) = value.as_u64() else {
        panic!("expected a whole number, but found {value}")
    };
    number
}

/// A page that a node must serve.
#[track_caller]
pub fn metric_page(url: &str) -> String {
    let (status, page) = Client::new(url).page(url).expect("the node responds");
    assert_eq!(status, 200, "{url}: {page}");
    page
}

/// The value of a metric that a node must report, named with its labels.
#[track_caller]
pub fn metric(url: &str, name: &str) -> u64 {
    let Some(value) = metric_in(&metric_page(url), name) else {
        panic!("{url} has no metric {name}")
    };
    value
}

/// Like [`metric`], for polling a node that may be down or starting.
pub fn try_metric(url: &str, name: &str) -> Option<u64> {
    metric_in(&Client::new(url).get(url).ok()?, name)
}

fn metric_in(page: &str, name: &str) -> Option<u64> {
    page.lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(' '))?
        .parse()
        .ok()
}

/// A separate validator that follows a localnet, with default settings unless the test changes them.
pub struct Validator {
    process: Child,
    bound: Bound,
    log: PathBuf,
}

impl Validator {
    /// Starts a validator on ports that the system chooses.
    pub fn follow(localnet: &Localnet, directory: &Path) -> Self {
        std::fs::create_dir_all(directory).expect("a directory");
        write_keypair(&directory.join("identity.json"), &Keypair::new(), false).expect("a file");
        let mut command = Command::new(program());
        command
            .args(["validator", "--stop-with-stdin", "--identity"])
            .arg(directory.join("identity.json"));
        command.arg("--ledger").arg(directory.join("ledger"));
        command.arg("--genesis").arg(localnet.directory.join("genesis.bin"));
        command.arg("--entrypoint").arg(localnet.bound(0).gossip.to_string());
        command.args(any_ports());
        Self::start(command, directory)
    }

    /// Starts a validator with these flags, on ports that the system chooses.
    pub fn new(directory: &Path, flags: Vec<String>) -> Self {
        let mut command = Command::new(program());
        command
            .args(["validator", "--stop-with-stdin"])
            .args(flags)
            .args(any_ports());
        Self::start(command, directory)
    }

    /// Starts a stopped node of a localnet with flags chosen by the test.
    pub fn of(localnet: &Localnet, (node, flags): (usize, &[&str])) -> Self {
        let directory = localnet.directory.join(format!("node-{node}"));
        let _ = std::fs::remove_file(directory.join("addresses.json"));
        let mut command = Command::new(program());
        command
            .args(Self::arguments(localnet, (node, flags)))
            .arg("--stop-with-stdin");
        Self::start(command, &directory)
    }

    /// The command line of a node of a localnet, with flags chosen by the test.
    pub fn arguments(localnet: &Localnet, (node, flags): (usize, &[&str])) -> Vec<String> {
        let directory = localnet.directory.join(format!("node-{node}"));
        let file = |name: &str| directory.join(name).to_str().expect("UTF-8").to_owned();
        let genesis = localnet
            .directory
            .join("genesis.bin")
            .to_str()
            .expect("UTF-8")
            .to_owned();
        let entrypoint = localnet.bound(0).gossip.to_string();
        let own = ["identity.json", "vote-account.json", "ledger"].map(file);
        let named = ["--identity", "--vote-account", "--ledger", "--genesis", "--entrypoint"];
        let named = named
            .map(str::to_owned)
            .into_iter()
            .zip(own.into_iter().chain([genesis, entrypoint]));
        let named = named.flat_map(|(flag, value)| [flag, value]);
        let flags = flags.iter().map(|flag| (*flag).to_owned());
        ["validator".to_owned()]
            .into_iter()
            .chain(named)
            .chain(any_ports())
            .chain(flags)
            .collect()
    }

    /// Starts it, with its log beside its ledger, and waits until it listens.
    fn start(mut command: Command, directory: &Path) -> Self {
        let path = directory.join("validator.log");
        let log = std::fs::File::create(&path).expect("a file");
        let process = command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(log).spawn();
        let mut process = process.expect("the program starts");

        let deadline = Instant::now() + PATIENCE;
        let failure = loop {
            // The exit is checked first, so that a validator that binds its ports and then exits counts as started.
            let exit = process.try_wait().expect("it is ours");
            if let Ok(addresses) = std::fs::read(directory.join("addresses.json")) {
                let bound = serde_json::from_slice(&addresses).expect("it is whole when it appears");
                return Self {
                    process,
                    bound,
                    log: path,
                };
            }
            match exit {
                Some(status) => break format!("ended ({status}) before it bound its ports"),
                None if Instant::now() >= deadline => break format!("did not bind its ports within {PATIENCE:?}"),
                None => std::thread::sleep(LOOK_EVERY),
            }
        };

        let _ = process.kill();
        let _ = process.wait();
        panic!(
            "the validator {failure}:\n{}",
            std::fs::read_to_string(&path).expect("it has a log")
        );
    }

    /// The lines of its log.
    pub fn log(&self) -> Vec<String> {
        std::fs::read_to_string(&self.log)
            .expect("it has a log")
            .lines()
            .map(str::to_owned)
            .collect()
    }

    /// The addresses where it listens.
    pub fn bound(&self) -> &Bound {
        &self.bound
    }

    /// Its process id.
    pub fn pid(&self) -> u32 {
        self.process.id()
    }
}

impl Drop for Validator {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// A localnet that runs in the foreground of its own process.
pub struct Localnet {
    directory: PathBuf,
    process: Child,
    lines: Receiver<String>,
    printed: Vec<String>,
}

impl Localnet {
    /// Starts a localnet on free ports, which stay reserved for a node while it is down.
    pub fn start(directory: &Path, arguments: &[&str]) -> Self {
        Self::start_with(directory, arguments, &[])
    }

    /// The same, with more environment variables.
    pub fn start_with(directory: &Path, arguments: &[&str], environment: &[(&str, &Path)]) -> Self {
        let mut command = Command::new(program());
        command.envs(environment.iter().copied());
        command
            .args(["localnet", "--rpc-port", "0", "--dir"])
            .arg(directory)
            .args(arguments);
        command
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        let mut process = command.spawn().expect("the program starts");
        let (sender, lines) = sync_channel(LINES_MAX);
        let stdout = process
            .stdout
            .take()
            .map(|out| Box::new(out) as Box<dyn std::io::Read + Send>);
        let stderr = process
            .stderr
            .take()
            .map(|out| Box::new(out) as Box<dyn std::io::Read + Send>);
        for output in [stdout, stderr].into_iter().flatten() {
            let sender = sender.clone();
            std::thread::spawn(move || {
                for line in BufReader::new(output).lines().map_while(Result::ok) {
                    let _ = sender.try_send(line);
                }
            });
        }
        Self {
            directory: directory.into(),
            process,
            lines,
            printed: Vec::new(),
        }
    }

    /// Waits until it reports that it is ready.
    pub fn wait_until_ready(&mut self) {
        self.wait_for_line("localnet ready");
    }

    /// Waits until it has printed a line with this start, and returns the line.
    pub fn wait_for_line(&mut self, start: &str) -> String {
        let deadline = Instant::now() + PATIENCE;
        loop {
            if let Some(line) = self.printed.iter().find(|line| line.starts_with(start)) {
                return line.clone();
            }
            let left = deadline.saturating_duration_since(Instant::now());
            match self.lines.recv_timeout(left) {
                Ok(line) => self.printed.push(line),
                Err(RecvTimeoutError::Timeout) => {
                    panic!("no `{start}` within {PATIENCE:?}: {}{}", self.said(), self.logs())
                }
                Err(RecvTimeoutError::Disconnected) => panic!("it ended: {}{}", self.said(), self.logs()),
            }
        }
    }

    /// Waits until it exits by itself, and returns its exit status and all that it printed.
    pub fn wait_for_end(&mut self) -> (ExitStatus, String) {
        until("the localnet ends", || {
            self.process.try_wait().expect("it is ours").is_some()
        });
        self.printed.extend(self.lines.iter());
        (self.process.wait().expect("it has ended"), self.said())
    }

    /// Its process id.
    pub fn pid(&self) -> u64 {
        self.process.id().into()
    }

    fn said(&self) -> String {
        self.printed.join("\n")
    }

    /// The last lines of the nodes' logs, for the message of a failed test.
    fn logs(&self) -> String {
        let log = |node: usize| std::fs::read_to_string(self.directory.join(format!("node-{node}/validator.log")));
        let tail = |text: String| text.lines().rev().take(15).map(str::to_owned).collect::<Vec<_>>();
        let logs = (0..).map_while(|node| log(node).ok()).map(tail);
        logs.enumerate()
            .map(|(node, lines)| format!("\nnode {node}, newest first:\n{}", lines.join("\n")))
            .collect()
    }

    /// The lines of a node's log, from all its runs.
    pub fn log(&self, node: usize) -> Vec<String> {
        let log = std::fs::read_to_string(self.directory.join(format!("node-{node}/validator.log")));
        log.expect("the node has a log").lines().map(str::to_owned).collect()
    }

    /// The value of a metric that a node must report, named with its labels.
    #[track_caller]
    pub fn metric(&self, node: usize, name: &str) -> u64 {
        metric(
            self.cluster()["nodes"][node]["metrics"]
                .as_str()
                .expect("the node serves metrics"),
            name,
        )
    }

    /// The directory of a node's ledger.
    pub fn ledger(&self, node: usize) -> PathBuf {
        self.directory.join(format!("node-{node}/ledger"))
    }

    /// The addresses where a node listens.
    pub fn bound(&self, node: usize) -> Bound {
        let text = std::fs::read(self.directory.join(format!("node-{node}/addresses.json")));
        serde_json::from_slice(&text.expect("it runs")).expect("it is whole when it appears")
    }

    /// The arguments of a localnet command for this localnet, or of a second start in its directory.
    pub fn arguments(&self, verb: &[&str]) -> Vec<String> {
        let dir = self.directory.to_str().expect("UTF-8");
        ["localnet", "--dir", dir]
            .iter()
            .chain(verb)
            .map(|s| (*s).to_owned())
            .collect()
    }

    /// The arguments of any other command that reads this localnet's directory.
    pub fn beside(&self, command: &[&str]) -> Vec<String> {
        let dir = self.directory.to_str().expect("UTF-8");
        command.iter().chain(&["--dir", dir]).map(|s| (*s).to_owned()).collect()
    }

    /// Runs a localnet command that must succeed, and returns what it printed.
    pub fn ask(&self, verb: &[&str]) -> String {
        let ended = run(&self.arguments(verb));
        assert!(ended.status.success(), "{verb:?}: {}{}", ended.stderr, self.logs());
        ended.stdout
    }

    /// Runs a localnet command that prints JSON.
    pub fn ask_json(&self, verb: &[&str]) -> Value {
        serde_json::from_str(&self.ask(verb)).expect("it prints JSON")
    }

    /// Runs `sundog ledger shreds` for a node.
    pub fn shreds_page(&self, node: usize, slot: u64) -> Ended {
        run(&self.shreds_arguments(node, slot))
    }

    /// The output of `sundog ledger shreds --json` for a node; `None` if it knows nothing of the slot.
    pub fn shreds(&self, node: usize, slot: u64) -> Option<Value> {
        let mut arguments = self.shreds_arguments(node, slot);
        arguments.push("--json".into());
        let ended = run(&arguments);
        ended
            .status
            .success()
            .then(|| serde_json::from_str(&ended.stdout).expect("it prints JSON"))
    }

    fn shreds_arguments(&self, node: usize, slot: u64) -> Vec<String> {
        let dir = self.directory.to_str().expect("UTF-8");
        let (slot, node) = (slot.to_string(), format!("node-{node}"));
        ["ledger", "shreds", &slot, "--dir", dir, "--node", &node]
            .map(str::to_owned)
            .to_vec()
    }

    /// `cluster.json`.
    pub fn cluster(&self) -> Value {
        let text = std::fs::read(self.directory.join("cluster.json")).expect("a ready localnet has it");
        serde_json::from_slice(&text).expect("it is whole when it appears")
    }

    /// Calls an RPC method of a node as an app does; `None` if it refuses or does not answer.
    pub fn call(&self, node: usize, method: &str, params: &Value) -> Option<Value> {
        let url = self.cluster()["nodes"][node]["rpc"].as_str()?.to_owned();
        Client::new(&url).as_app().call(method, params).ok()
    }

    /// Whether a node has an RPC method, even if it rejects a call without parameters. The node must respond.
    #[track_caller]
    pub fn knows_method(&self, node: usize, method: &str) -> bool {
        match self.client(node).call(method, &json!([])) {
            Ok(_) => true,
            Err(RequestError::Refused { error, .. }) => error.code != METHOD_NOT_FOUND,
            Err(error) => panic!("node {node}: {error}"),
        }
    }

    /// A node's slot at a commitment. The node must respond.
    #[track_caller]
    pub fn slot(&self, node: usize, commitment: &str) -> u64 {
        match self
            .client(node)
            .request("getSlot", &json!([{"commitment": commitment}]))
        {
            Ok(slot) => slot,
            Err(error) => panic!("node {node} has no {commitment} slot: {error}"),
        }
    }

    /// Like [`Self::slot`], for polling a node that may be down or starting.
    pub fn try_slot(&self, node: usize, commitment: &str) -> Option<u64> {
        Client::new(self.cluster()["nodes"][node]["rpc"].as_str()?)
            .request("getSlot", &json!([{"commitment": commitment}]))
            .ok()
    }

    #[track_caller]
    fn client(&self, node: usize) -> Client {
        Client::new(
            self.cluster()["nodes"][node]["rpc"]
                .as_str()
                .expect("the localnet has that node"),
        )
    }

    /// Stops it as a user does; it must exit successfully.
    pub fn down(&mut self) {
        self.ask(&["stop"]);
        until("the localnet's process ends", || {
            self.process.try_wait().expect("it is ours").is_some()
        });
        let status = self.process.wait().expect("it has ended");
        assert!(status.success(), "{status}: {}", self.said());
        assert!(
            !self.directory.join("cluster.json").exists(),
            "nobody takes it for running"
        );
    }
}

impl Drop for Localnet {
    /// Its validators exit with it, since they read from a pipe that it holds open.
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}
