//! `sundog localnet start` and `--wait`: a localnet in the background, for scripts that go on once it is ready.

use crate::commands::status::diagnosis;
use anyhow::{Context as _, bail};
use std::{
    env,
    fs::{self, File},
    io,
    process::{Child, Command, Stdio},
    time::{Duration, Instant},
};
use sundog_console::{Interrupt, Layout, claim, cluster::Cluster, control, events::Event};
use sundog_localnet::{
    StartArgs, directory,
    flags::{conceal, environment::Environment, no_op},
    predecessor,
    spec::unmet,
    supervisor::{node_process::signal, terminal::Terminal, watch::Watch},
};
use sundog_os::kernel::process::Signal;
use sundog_reports::telemetry::{Condition, Diagnosis};
use sundog_storage::{disk, files};
use sundog_terminal::tell;

/// How often to look whether it is ready.
const LOOK_EVERY: Duration = Duration::from_millis(20);

/// Starts a localnet in the background, unless one runs in the directory already, and returns once all of its nodes are
/// ready. If they are not after so many `seconds`, what was started is ended again.
pub(crate) fn run(args: &StartArgs, environment: &Environment, seconds: u64) -> anyhow::Result<()> {
    let layout = &args.layout();
    let called = args.invocation();
    let interrupt = Interrupt::listen(|| ())?;
    let terminal = if args.quiet {
        Terminal::silent(called.clone())
    } else {
        Terminal::open(called.clone(), io::stdout())
    }?;
    terminal.waits_for("starting the validators");

    if args.starts_over() {
        predecessor::await_end(args, &interrupt);
    } else {
        predecessor::await_if_ending(args, &interrupt);
    }
    let runs = control::answers(layout);
    if runs && (args.starts_over() || control::is_console(layout)) {
        bail!(claim::taken(layout));
    }
    if runs {
        until_ready(
            None,
            layout,
            &Terminal::silent(called.clone())?,
            || interrupt.is_asked(),
            seconds,
        )?;
        unmet::check_running(args, environment)?;
    }

    let mut background = if runs {
        None
    } else {
        Some(Background::start(
            layout,
            !args.starts_over() && directory::continues(layout),
        )?)
    };
    let ready = until_ready(background.as_mut(), layout, &terminal, || interrupt.is_asked(), seconds);
    match (ready, background) {
        (Ok(()), None) => {
            if let Some(degraded) = diagnosis::fetch(layout).filter(|found| found.state != Condition::Healthy) {
                terminal.warn(&degraded.to_string());
            }
            no_op::warnings(&args.given)
                .iter()
                .for_each(|line| tell(called.reworded(line)));
            terminal.say("it was already running and keeps its settings and accounts; `sundog localnet stop` stops it");
        }
        (Ok(()), Some(background)) => {
            background.said().lines().for_each(|line| terminal.warn(line));
            terminal.say("it is running in the background; `sundog localnet stop` stops it");
        }
        (Err(why), None) => return Err(why),
        (Err(why), Some(background)) => {
            background.end()?;
            return Err(why);
        }
    }
    Event::Ready.emit();
    Ok(())
}

fn until_ready(
    mut background: Option<&mut Background<'_>>,
    layout: &Layout,
    terminal: &Terminal,
    is_interrupted: impl Fn() -> bool,
    seconds: u64,
) -> anyhow::Result<()> {
    let started = Instant::now();
    let mut watch: Option<Watch> = None;
    // A new chain is ready with its first confirmed block. An older one may have halted since.
    let may_have_halted = background.as_ref().is_none_or(|background| background.continues);
    while started.elapsed() < Duration::from_secs(seconds) {
        if is_interrupted() {
            bail!("interrupted before the localnet was ready");
        }
        if let Some(background) = &mut background {
            background.check()?;
        }
        if let Ok(cluster) = Cluster::read(&layout.cluster()) {
            let mut nodes = cluster.nodes.iter();
            if background.is_some()
                && let Some((node, why)) = nodes.find_map(|node| Some((&node.name, node.ended.as_ref()?)))
            {
                bail!("{node} exited unexpectedly: {why}");
            }
            if watch.is_none() {
                watch = Some(Watch::of(layout, started)?);
            }
            // Until the plan is marked as tried, the next start would discard the chain.
            if directory::continues(layout)
                && !(may_have_halted && halt(layout).is_some())
                && watch.as_mut().is_some_and(|watch| watch.sees_ready(&cluster, terminal))
            {
                return disk::flush_name(&layout.plan())
                    .context("cannot flush the localnet's directory; check its disk");
            }
        }
        std::thread::sleep(LOOK_EVERY);
    }
    let why = match diagnosis::fetch(layout).filter(|found| found.state != Condition::Healthy) {
        Some(halt) if halt.state == Condition::Halted && background.is_some() => {
            format!("{halt:#}\nthe localnet was stopped; run `sundog localnet` in a terminal to fix it")
        }
        Some(found) => format!("{found:#}"),
        None => "`sundog localnet logs 0` may show why".to_owned(),
    };
    bail!("the localnet was not ready after {seconds} s; {why}")
}

fn halt(layout: &Layout) -> Option<Diagnosis> {
    diagnosis::fetch(layout).filter(|diagnosis| diagnosis.state == Condition::Halted)
}

/// A localnet that this process has started, and that outlives it.
struct Background<'a> {
    child: Child,
    layout: &'a Layout,
    /// Whether it continues the chain of an earlier run.
    continues: bool,
}

impl<'a> Background<'a> {
    /// Starts this program again with the same arguments.
    fn start(layout: &'a Layout, continues: bool) -> anyhow::Result<Self> {
        files::make_directory(&layout.dir)?;
        directory::ownership::check_log(layout)?;
        // A localnet that was killed has left its own.
        directory::forget(layout);
        let log = File::create(layout.log()).with_context(|| format!("{}", layout.log().display()))?;
        let mut command = Command::new(env::current_exe().context("cannot locate this executable")?);
        conceal::pass_arguments(&mut command);
        command.arg("--awaited");
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
        // The name that the program was called by selects its defaults.
        #[cfg(unix)]
        std::os::unix::process::CommandExt::arg0(&mut command, env::args_os().next().unwrap_or_default());
        // Ctrl-C in this terminal is not meant for it.
        #[cfg(unix)]
        std::os::unix::process::CommandExt::process_group(&mut command, 0);
        Ok(Self {
            child: command.spawn().context("cannot start the localnet process")?,
            layout,
            continues,
        })
    }

    /// What it has said to be wrong.
    fn said(&self) -> String {
        fs::read_to_string(self.layout.log()).unwrap_or_default()
    }

    /// Fails with what it said if it has ended.
    fn check(&mut self) -> anyhow::Result<()> {
        let Some(status) = self.child.try_wait()? else {
            return Ok(());
        };
        let said = self.said();
        let _ = fs::remove_file(self.layout.log());
        // A start that came to nothing leaves no directory that was not there before.
        let _ = fs::remove_dir(&self.layout.dir);
        let why = said.trim_end().trim_start_matches("error: ");
        if why.is_empty() {
            bail!("the localnet exited: {status}");
        }
        bail!("{why}")
    }

    fn end(mut self) -> anyhow::Result<()> {
        if self.child.try_wait()?.is_none() {
            signal(self.child.id(), Signal::TERM)?;
            self.child.wait()?;
        }
        Ok(())
    }
}
