//! What a localnet prints while it runs. Printing has its own thread, so that a reader that is slow, halted or gone
//! does not hold up the localnet.

use indicatif::{ProgressBar, ProgressStyle};
use std::{
    fmt::Display,
    io::{ErrorKind, Write},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
        mpsc::{Receiver, SyncSender, sync_channel},
    },
    time::Duration,
};
use sundog_console::hub::Hub;
use sundog_terminal::{invocation::Invocation, tell};

/// Lines that can wait for a reader: minutes of slots. When full, further lines are dropped.
const LINES_MAX: usize = 1_000;
/// How long printing the last lines may take.
const LAST_LINES: Duration = Duration::from_secs(1);

enum News {
    Line(String),
    WaitsFor(&'static str),
    Settled,
}

/// The terminal, or whatever standard output is.
pub struct Terminal {
    called: Invocation,
    silent: bool,
    /// Takes the lines in place of the output while the live view is shown.
    hub: Option<Arc<Hub>>,
    news: SyncSender<News>,
    closed: Arc<AtomicBool>,
    /// Dropped after `news`, which ends the printing thread.
    _flush: Flush,
}

impl Terminal {
    /// Prints to `out`; commands in the lines are written as the user `called` this program.
    pub fn open(called: Invocation, out: impl Write + Send + 'static) -> std::io::Result<Self> {
        Self::with(called, out, Some(spinner()))
    }

    /// Prints nothing but what is wrong.
    pub fn silent(called: Invocation) -> std::io::Result<Self> {
        Self::with(called, std::io::sink(), None)
    }

    /// Makes events of the lines, for the live view.
    pub(crate) fn live(called: Invocation, hub: Arc<Hub>) -> std::io::Result<Self> {
        Ok(Self {
            hub: Some(hub),
            ..Self::silent(called)?
        })
    }

    /// Whether anybody reads lines about what is routine.
    pub(crate) const fn is_read(&self) -> bool {
        !self.silent
    }

    fn with(
        called: Invocation,
        out: impl Write + Send + 'static,
        spinner: Option<ProgressBar>,
    ) -> std::io::Result<Self> {
        let silent = spinner.is_none();
        let spinner = spinner.unwrap_or_else(ProgressBar::hidden);
        let (news, to_print) = sync_channel(LINES_MAX);
        let (end, ended) = sync_channel::<()>(0);
        let closed = Arc::new(AtomicBool::new(false));
        let sees = Arc::clone(&closed);
        std::thread::Builder::new().name("terminal".into()).spawn(move || {
            print(&to_print, out, (&spinner, &sees));
            drop(end);
        })?;
        Ok(Self {
            called,
            silent,
            hub: None,
            news,
            closed,
            _flush: Flush(ended),
        })
    }

    /// Prints a line, or drops it if too many are waiting.
    pub fn say(&self, line: impl Display) {
        let line = self.called.reworded(&line.to_string());
        match &self.hub {
            Some(hub) => hub.event(line),
            None => drop(self.news.try_send(News::Line(line))),
        }
    }

    /// Prints a line about what is wrong, to standard error if nothing else is printed.
    pub fn warn(&self, line: &str) {
        if self.silent && self.hub.is_none() {
            tell(self.called.reworded(line));
        } else {
            self.say(line);
        }
    }

    /// Shows what the localnet is waiting for, beside the lines.
    pub fn waits_for(&self, what: &'static str) {
        let _ = self.news.try_send(News::WaitsFor(what));
    }

    /// Shows that it is not waiting for anything any more.
    pub fn settled(&self) {
        let _ = self.news.try_send(News::Settled);
    }

    /// Whether the reader has gone, as after `| head -3`.
    pub fn closed(&self) -> bool {
        self.closed.load(Ordering::Relaxed)
    }
}

/// Waits for the printing thread when it is dropped, so that the last lines precede an error.
struct Flush(Receiver<()>);

impl Drop for Flush {
    fn drop(&mut self) {
        let _ = self.0.recv_timeout(LAST_LINES);
    }
}

fn print(news: &Receiver<News>, mut out: impl Write, (spinner, closed): (&ProgressBar, &AtomicBool)) {
    for news in news {
        match news {
            News::Line(line) => {
                let wrote = spinner.suspend(|| writeln!(out, "{line}").and_then(|()| out.flush()));
                if wrote.is_err_and(|error| error.kind() == ErrorKind::BrokenPipe) {
                    closed.store(true, Ordering::Relaxed);
                }
            }
            News::WaitsFor(what) => spinner.set_message(what),
            News::Settled => spinner.finish_and_clear(),
        }
    }
    spinner.finish_and_clear();
}

fn spinner() -> ProgressBar {
    let spinner = ProgressBar::new_spinner().with_message("building genesis");
    spinner.set_style(ProgressStyle::with_template("{spinner} {msg} {elapsed}").expect("a valid template"));
    spinner.enable_steady_tick(Duration::from_millis(100));
    spinner
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{self, Read as _, pipe};
    use std::time::Instant;

    const TIMEOUT: std::time::Duration = std::time::Duration::from_secs(60);

    fn open(out: impl Write + Send + 'static) -> Terminal {
        Terminal::open(Invocation::of_this_process(), out).expect("a thread")
    }

    #[test]
    fn lines_are_printed_in_order_to_the_last() {
        let (mut reader, writer) = pipe().expect("a pipe");
        let terminal = open(writer);
        (0..100).for_each(|number| terminal.say(number));
        assert!(!terminal.closed());
        drop(terminal);
        let mut text = String::new();
        reader.read_to_string(&mut text).expect("read");
        assert!(
            text.lines()
                .map(str::to_owned)
                .eq((0..100).map(|number| number.to_string())),
            "{text}"
        );
    }

    #[test]
    fn a_reader_that_went_away_is_noticed() {
        let (reader, writer) = pipe().expect("a pipe");
        drop(reader);
        let terminal = open(writer);
        let deadline = Instant::now() + TIMEOUT;
        while !terminal.closed() {
            assert!(Instant::now() < deadline, "the closed pipe was not noticed");
            terminal.say("does anybody read this?");
            std::thread::yield_now();
        }
        drop(terminal);
    }

    /// Accepts a line only once it is allowed to.
    struct Halted(Receiver<()>, Arc<AtomicBool>);

    impl Write for Halted {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.1.store(true, Ordering::Relaxed);
            let _ = self.0.recv();
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn a_reader_that_halts_holds_nobody_up_and_what_is_too_much_is_not_kept() {
        let (go_on, halted) = sync_channel(0);
        let writes = Arc::new(AtomicBool::new(false));
        let terminal = open(Halted(halted, Arc::clone(&writes)));
        terminal.say("the one that is being written");
        let deadline = Instant::now() + TIMEOUT;
        while !writes.load(Ordering::Relaxed) {
            assert!(Instant::now() < deadline, "the line was never written");
            std::thread::yield_now();
        }
        (0..LINES_MAX).for_each(|number| terminal.say(number));
        assert!(terminal.news.try_send(News::Settled).is_err(), "it is full");
        terminal.say("lost");
        drop(go_on);
        drop(terminal);
    }
}
