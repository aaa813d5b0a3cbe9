//! How the other verbs reach the process that runs the cluster: one line of JSON in each direction, on loopback.

use crate::{
    Layout,
    cluster::setup::SetupChange,
    events::{Code, Problem},
};
use anyhow::{Context as _, bail, ensure};
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    fmt,
    io::{BufRead as _, BufReader, ErrorKind, Read as _, Write as _},
    net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream},
    sync::mpsc::{Receiver, SyncSender, sync_channel},
    time::Duration,
};
use sundog_client::{
    admin::SetIdentity,
    dashboard::{Outcome, Remote},
};
use sundog_faults::hard_fork::HardForkOrder;
use sundog_faults::{Act, Diversion, FaultCommand, LinkOrder, Order};
use sundog_os::{kernel::process, usage::disk_space};

/// Maximum length of a request line: ours have at most a path and some settings, so a longer one comes from another program.
const LINE_BYTES_MAX: u64 = 64 << 10;
/// Maximum length of an answer, which may list every link.
const ANSWER_BYTES_MAX: u64 = 1 << 20;
/// Requests that can wait for the localnet; further ones wait until there is room.
const REQUESTS_MAX: usize = 16;
/// How long either side waits for a line.
const WAIT: Duration = Duration::from_secs(60);
/// How long to wait for a command that copies or replays whole ledgers.
const LEDGERS_WAIT: Duration = Duration::from_secs(900);
/// How long to wait for a sign that the process is there.
const HELLO_WAIT: Duration = Duration::from_secs(2);

/// Flags by name, each with a hash of its values. The values are not kept, because a URL may contain a key.
pub type Fingerprints = BTreeMap<String, String>;

/// What the localnet is asked to do.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase", tag = "verb")]
pub enum Request {
    /// Check that the process is there. It answers even while the localnet is busy, as when it starts.
    Hello,
    /// Any verb, as on the command line. The live views give theirs in the forms below.
    Order { line: String },
    /// End what this verb has begun.
    Undo { line: String },
    /// Kill a node.
    Kill { node: usize },
    /// Stop a node cleanly.
    Stop { node: usize },
    /// Start a node again.
    Restart { node: usize },
    /// Stop all nodes, and start them again from one block on another shred version.
    HardFork {
        /// The block's slot; if none is given, the newest that is safe.
        slot: Option<u64>,
        /// Whether the validators that are not running lose their stake.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        destakes: bool,
    },
    /// Halt a node's process.
    Pause { node: usize },
    /// Let a halted node continue.
    Resume { node: usize },
    /// Split the network into groups that cannot reach each other.
    Partition {
        /// The groups, as node numbers.
        groups: Vec<Vec<usize>>,
    },
    /// Mend the network.
    Heal,
    /// Set what happens to the traffic on a link.
    Link(LinkOrder),
    /// Have a node lose or delay one transaction, for the gateway.
    Divert { node: usize, diversion: Diversion },
    /// Add a node without stake.
    Add,
    /// Add a node, which is a validator if it gets a stake. The answer is its number.
    #[serde(alias = "addstaked")]
    AddWith {
        sol: Option<u64>,
        region: Option<sundog_faults::Region>,
        #[serde(default)]
        change: SetupChange,
    },
    /// Start a node again with another build or other settings.
    RestartWith {
        node: usize,
        vote_without_tower: bool,
        change: SetupChange,
    },
    /// Give a running node another identity.
    SetIdentity { node: usize, request: SetIdentity },
    /// Give a client ports of its own, or move it to another region.
    PlaceClient {
        name: String,
        region: Option<sundog_faults::Region>,
    },
    /// Save the state of all nodes.
    Save { name: String },
    /// Roll all nodes back to a saved state.
    Restore { name: String },
    /// Stop the whole localnet.
    Down,
}

impl Request {
    /// Whether it gives a node a build or settings of its own.
    pub(crate) fn changes_setup(&self) -> bool {
        matches!(self, Self::AddWith { change, .. } | Self::RestartWith { change, .. } if !change.is_empty())
    }

    /// The verb that it is about, if any.
    pub fn order(&self) -> anyhow::Result<Option<Order>> {
        let verb = match self.clone() {
            Self::Hello | Self::Down | Self::Save { .. } | Self::Restore { .. } | Self::PlaceClient { .. } => {
                return Ok(None);
            }
            Self::Divert { .. } | Self::AddWith { .. } | Self::RestartWith { .. } | Self::SetIdentity { .. } => {
                return Ok(None);
            }
            Self::Order { line } | Self::Undo { line } => return Ok(Some(line.parse()?)),
            Self::Kill { node } => FaultCommand::Act(node, Act::Kill),
            Self::Stop { node } => FaultCommand::Act(node, Act::Stop),
            Self::Restart { node } => FaultCommand::Act(node, Act::RESTART),
            Self::Pause { node } => FaultCommand::Act(node, Act::Pause),
            Self::Resume { node } => FaultCommand::Act(node, Act::Resume),
            Self::HardFork { slot, destakes } => FaultCommand::HardFork(HardForkOrder { slot, destakes }),
            Self::Partition { groups } => FaultCommand::Partition(groups),
            Self::Heal => FaultCommand::Heal,
            Self::Link(order) => FaultCommand::Link(order),
            Self::Add => FaultCommand::Add(None),
        };
        Ok(Some(Order { verb, span: None }))
    }
}

/// The limit for reading `control.json`, which has a few hundred bytes.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// `control.json`.
#[derive(Serialize, Deserialize)]
struct ControlFile {
    port: u16,
    /// Only those who can read this file may give orders.
    token: String,
    pid: u32,
    /// The URL of the page.
    page: Option<String>,
    /// The flags that last until the localnet stops.
    #[serde(default)]
    run_flags: Fingerprints,
    /// Whether the process is `sundog console`, which owns no nodes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_console: bool,
}

#[derive(Serialize, Deserialize)]
struct Envelope {
    token: String,
    request: Request,
}

#[derive(Serialize, Deserialize)]
struct Response {
    #[serde(flatten)]
    outcome: Outcome,
    /// The code and remedy of a failure.
    problem: Option<Problem>,
    /// What came of a hard fork.
    restart: Option<Restart>,
}

/// A hard fork that is in place.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restart {
    /// Where the cluster restarted, and what it rolled back.
    pub summary: String,
    /// What the user must do, if too little stake is running.
    pub remedy: Option<String>,
}

impl Restart {
    /// Why the cluster does not continue yet, if it does not.
    pub fn obstacle(&self) -> Option<String> {
        let remedy = self.remedy.as_ref()?;
        Some(format!(
            "the hard fork is in place, but too little stake is running for the cluster to continue; {remedy}; if \
             that stake is gone for good, run `sundog localnet restart --hard-fork --destake`"
        ))
    }
}

impl fmt::Display for Restart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.summary)?;
        self.obstacle().map_or(Ok(()), |obstacle| write!(f, "\n{obstacle}"))
    }
}

/// A request, and the connection to answer on.
pub struct PendingRequest {
    /// The request.
    pub request: Request,
    stream: TcpStream,
}

impl PendingRequest {
    /// Sends the answer, with what came of a hard fork. It has left when this returns, so the process may end then.
    pub fn answer(self, result: Result<&str, &anyhow::Error>, restart: Option<Restart>) {
        let outcome = match result {
            Ok(message) => Outcome {
                ok: true,
                message: message.to_owned(),
            },
            Err(error) => Outcome {
                ok: false,
                message: format!("{error:#}"),
            },
        };
        reply(
            &self.stream,
            &Response {
                outcome,
                problem: result.err().map(Problem::of),
                restart,
            },
        );
    }
}

/// A new token: 140 random bits, and short enough for a link to fit a line.
pub fn token() -> String {
    solana_keypair::Keypair::new().to_base58_string()[1..25].to_owned()
}

/// Listens for requests with this token until the process ends. A later `start` compares its options with `run_flags`.
pub fn listen(layout: &Layout, token: String, run_flags: Fingerprints) -> anyhow::Result<Receiver<PendingRequest>> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).context("no free port for the control connection")?;
    let (port, pid) = (listener.local_addr()?.port(), std::process::id());
    let file = ControlFile {
        port,
        token: token.clone(),
        pid,
        page: None,
        run_flags,
        is_console: false,
    };
    sundog_storage::unflushed::write_secret(&layout.control(), &file)?;
    let (pending, requests) = sync_channel(REQUESTS_MAX);
    std::thread::Builder::new().name("control".into()).spawn(move || {
        for stream in listener.incoming().flatten() {
            let (pending, token) = (pending.clone(), token.clone());
            let _ = std::thread::Builder::new()
                .name("control".into())
                .spawn(move || serve(stream, &token, &pending));
        }
    })?;
    Ok(requests)
}

fn serve(stream: TcpStream, token: &str, pending: &SyncSender<PendingRequest>) {
    let _ = stream.set_read_timeout(Some(WAIT));
    let _ = stream.set_write_timeout(Some(WAIT));
    let mut line = String::new();
    if BufReader::new(&stream)
        .take(LINE_BYTES_MAX)
        .read_line(&mut line)
        .is_err()
    {
        return;
    }
    match serde_json::from_str::<Envelope>(&line) {
        Ok(Envelope {
            request: request @ Request::Hello,
            token: theirs,
        }) if theirs != token => {
            // The caller has a stale `control.json` whose port this localnet has taken, as can happen after a reboot.
            let problem = Problem::new(Code::NotRunning)
                .text("this localnet is no longer running; start it with `sundog localnet`");
            PendingRequest { request, stream }.answer(Err(&problem.into()), None);
        }
        Ok(Envelope {
            request: Request::Hello,
            ..
        }) => reply(
            &stream,
            &Outcome {
                ok: true,
                message: "hello".into(),
            },
        ),
        Ok(envelope) if envelope.token == token => {
            let _ = pending.send(PendingRequest {
                request: envelope.request,
                stream,
            });
        }
        _ => {
            let message = "wrong token: control.json belongs to another run".into();
            reply(&stream, &Outcome { ok: false, message });
        }
    }
}

fn reply(mut stream: &TcpStream, answer: &impl Serialize) {
    let mut text = serde_json::to_vec(answer).expect("an answer serialises");
    text.push(b'\n');
    let _ = stream.write_all(&text);
}

/// Whether a process answers that runs or starts a localnet in this directory.
pub fn answers(layout: &Layout) -> bool {
    let is_ours = |answer: Response| answer.problem.is_none();
    read(layout).is_ok_and(|file| exchange(file, Request::Hello, HELLO_WAIT).is_ok_and(is_ours))
}

/// Whether the localnet's processes have all gone. After a kill or a power cut, its files still name their ports, which
/// any other program may have by now.
pub fn has_ended(layout: &Layout) -> bool {
    // Some file systems grant every lock.
    layout.is_unlocked() && !answers(layout)
}

/// The error of a command that finds no localnet.
pub fn absent(layout: &Layout) -> Problem {
    let left = std::fs::read(layout.control())
        .ok()
        .and_then(|bytes| serde_json::from_slice::<ControlFile>(&bytes).ok());
    if left.is_some_and(|file| file.is_console) {
        let text = format!(
            "the console in {} has ended, so its faults expire; start `sundog console` again",
            layout.shown()
        );
        return Problem::new(Code::NotRunning).text(text);
    }

    let mut cause = format!("no localnet is running in {}; ", layout.shown());
    if let Some(notice) = low_disk_notice(layout) {
        cause += &format!("{notice}; once there is room, ");
    }
    Problem::new(Code::NotRunning)
        .text(cause)
        .text("start one with `sundog localnet`, or pass its ")
        .flag("--dir")
}

/// Says so if low disk space ended the localnet's last run.
pub fn low_disk_notice(layout: &Layout) -> Option<String> {
    let (free_bytes, _) = disk_space(&layout.dir).filter(|_| layout.stopped_for_disk_space().exists())?;
    Some(format!(
        "the last run stopped because of low disk space, and the disk now has {} MiB free",
        free_bytes >> 20
    ))
}

fn read(layout: &Layout) -> anyhow::Result<ControlFile> {
    let absent = || absent(layout);
    let file: ControlFile = match std::fs::read(layout.control()) {
        Err(error) if error.kind() == ErrorKind::NotFound => bail!(absent()),
        bytes => serde_json::from_slice(&bytes.with_context(absent)?).with_context(absent)?,
    };
    ensure!(!layout.is_unlocked() || process::is_running(file.pid), absent());
    Ok(file)
}

/// Records the dashboard's URL.
pub fn record_page(layout: &Layout, url: &str) -> anyhow::Result<()> {
    let file = ControlFile {
        page: Some(url.to_owned()),
        ..read(layout)?
    };
    Ok(sundog_storage::unflushed::write_secret(&layout.control(), &file)?)
}

/// Records that this process is a console, and its dashboard's URL.
pub(crate) fn record_console(layout: &Layout, url: &str) -> anyhow::Result<()> {
    let file = ControlFile {
        page: Some(url.to_owned()),
        is_console: true,
        ..read(layout)?
    };
    Ok(sundog_storage::unflushed::write_secret(&layout.control(), &file)?)
}

/// Whether `control.json` is one that a localnet or a console wrote, even if that has ended.
pub(crate) fn has_file(layout: &Layout) -> bool {
    let bytes = sundog_storage::files::read_bytes(&layout.control(), FILE_BYTES_MAX);
    bytes.is_ok_and(|bytes| serde_json::from_slice::<ControlFile>(&bytes).is_ok())
}

/// Whether a console runs in this directory, even if it has not found its cluster yet.
pub fn is_console(layout: &Layout) -> bool {
    read(layout).is_ok_and(|file| file.is_console)
}

/// The flags that the running localnet recorded.
pub fn run_flags(layout: &Layout) -> anyhow::Result<Fingerprints> {
    Ok(read(layout)?.run_flags)
}

/// The page of the localnet that runs in this directory.
pub fn page(layout: &Layout) -> anyhow::Result<Remote> {
    ask(layout, &Request::Hello)?;
    recorded_page(layout)
}

/// The same without checking that the localnet responds.
pub(crate) fn recorded_page(layout: &Layout) -> anyhow::Result<Remote> {
    let ControlFile { page, token, .. } = read(layout)?;
    let url = page.context("the localnet has no dashboard yet; wait until it has started, or restart it")?;
    Ok(Remote::new(&format!("{url}#token={token}")))
}

/// Asks the process that runs the cluster.
pub fn ask(layout: &Layout, request: &Request) -> anyhow::Result<String> {
    Ok(send(layout, request.clone())?.outcome.message)
}

/// Asks it to restart the cluster with a hard fork.
pub fn hard_fork(layout: &Layout, HardForkOrder { slot, destakes }: HardForkOrder) -> anyhow::Result<Restart> {
    let response = send(layout, Request::HardFork { slot, destakes })?;
    response.restart.context("the localnet did not say where it restarted")
}

fn send(layout: &Layout, request: Request) -> anyhow::Result<Response> {
    ensure!(!has_ended(layout), absent(layout));

    let is_slow = matches!(
        request,
        Request::Save { .. } | Request::Restore { .. } | Request::HardFork { .. } | Request::SetIdentity { .. }
    );
    // A suspended localnet is reported after the usual time.
    let wait = if is_slow && answers(layout) { LEDGERS_WAIT } else { WAIT };
    let answer = match exchange(read(layout)?, request, wait) {
        Err(Unanswered::Absent(error)) if error.kind() == ErrorKind::ConnectionRefused => bail!(absent(layout)),
        Err(Unanswered::Absent(error)) => return Err(error).context(absent(layout)),
        Err(Unanswered::Silent) => bail!(
            Problem::new(Code::NotResponding)
                .text(format!("the localnet in {} is not responding; ", layout.dir.display()))
                .text("it may have just exited, be suspended (Ctrl-Z; `fg` resumes it), or be busy; run ")
                .command(&[&"status"])
                .text(" for details")
        ),
        Ok(answer) => answer,
    };
    match answer.problem {
        Some(problem) => bail!(problem),
        None if answer.outcome.ok => Ok(answer),
        None => bail!(answer.outcome.message),
    }
}

/// Why there is no answer.
enum Unanswered {
    /// Nobody listens there.
    Absent(std::io::Error),
    /// The port is open, but no valid answer came.
    Silent,
}

fn exchange(file: ControlFile, request: Request, wait: Duration) -> Result<Response, Unanswered> {
    let address = SocketAddr::from((Ipv4Addr::LOCALHOST, file.port));
    let mut stream = TcpStream::connect_timeout(&address, HELLO_WAIT).map_err(Unanswered::Absent)?;
    let mut text = serde_json::to_vec(&Envelope {
        token: file.token,
        request,
    })
    .expect("it serialises");
    text.push(b'\n');
    let mut line = String::new();
    let read = stream
        .set_read_timeout(Some(wait))
        .and_then(|()| stream.write_all(&text))
        .and_then(|()| BufReader::new(stream).take(ANSWER_BYTES_MAX).read_line(&mut line));
    read.ok()
        .and_then(|_| serde_json::from_str(&line).ok())
        .ok_or(Unanswered::Silent)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_request_with_a_build_or_settings_changes_a_setup() {
        let changes = |json: &str| serde_json::from_str::<Request>(json).expect(json).changes_setup();
        assert!(!changes(r#"{"verb": "addstaked", "sol": 5}"#) && !changes(r#"{"verb": "restart", "node": 1}"#));
        assert!(changes(
            r#"{"verb": "addwith", "change": {"new": {"binary": "/bin/other"}}}"#
        ));
        assert!(changes(
            r#"{"verb": "restartwith", "node": 1, "vote_without_tower": false, "change": {"resets": true}}"#
        ));
    }

    #[test]
    fn a_request_is_answered_and_a_stranger_is_not() {
        let directory = tempfile::tempdir().expect("a directory");
        let layout = Layout::new(directory.path());
        assert!(ask(&layout, &Request::Down).is_err(), "nobody runs here");
        assert!(!answers(&layout));
        let requests = listen(&layout, token(), Default::default()).expect("listens");
        assert!(answers(&layout), "also while nobody takes the requests");
        let owner = std::thread::spawn(move || {
            let pending = requests.recv().expect("a request");
            let message = format!("{:?}", pending.request);
            pending.answer(Ok(&message), None);
        });
        assert_eq!(
            ask(&layout, &Request::Kill { node: 2 }).expect("answered"),
            "Kill { node: 2 }"
        );
        owner.join().expect("no panic");
        let mut file: ControlFile = serde_json::from_slice(&std::fs::read(layout.control()).unwrap()).unwrap();
        file.token = "guess".into();
        sundog_storage::files::write_json(&layout.control(), &file).unwrap();
        let refused = ask(&layout, &Request::Down).unwrap_err();
        assert!(refused.to_string().contains("wrong token"), "{refused}");
    }
}
