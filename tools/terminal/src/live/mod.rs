//! A cluster at a glance, with keys that break it.

mod keys;
mod lines;

use keys::{View, Wish};
use ratatui::{
    DefaultTerminal,
    crossterm::event::{self, Event},
    text::Text,
};
use std::{
    env,
    io::{self, IsTerminal as _},
    mem::ManuallyDrop,
    process::{Command, Stdio},
    sync::mpsc::{SyncSender, sync_channel},
    thread,
    time::Duration,
};
use sundog_client::dashboard::{Remote, Source};
use sundog_os::kernel::stdio;
use sundog_reports::{
    queries::Numbering,
    telemetry::{Batch, Glance},
};

/// How often the cluster is asked, and the screen drawn if no key is pressed.
const EVERY: Duration = Duration::from_millis(200);
/// News that waits for the screen. When full, its sender waits.
const NEWS_MAX: usize = 32;

enum News {
    Notes(Result<Batch, String>, Numbering),
    /// What came of an order.
    Done(String),
}

/// Whether a person sits at a terminal that can show the view.
#[must_use]
pub fn is_possible() -> bool {
    let is_ci = env::var("CI").is_ok_and(|value| !["", "0", "false"].contains(&value.as_str()));
    io::stdout().is_terminal()
        && stdio::is_in_foreground()
        && !is_ci
        && !env::var("TERM").is_ok_and(|term| term == "dumb")
}

/// Gives the terminal back, for a process that ends while the view is shown.
pub fn leave() {
    let _ = ratatui::try_restore();
    let _ = ratatui::crossterm::execute!(io::stdout(), ratatui::crossterm::cursor::Show);
}

/// Shows a cluster until the user presses `q`, which the help calls `quit`, or until `is_over` says so.
///
/// # Errors
/// If the terminal fails.
pub fn show(source: Source, quit: &'static str, is_over: &dyn Fn() -> bool) -> io::Result<()> {
    show_with_links(source, quit, is_over, &Vec::new)
}

/// The same, with lines of URLs above the keys. `links` is called until it returns some.
///
/// # Errors
/// If the terminal fails.
pub fn show_with_links(
    source: Source,
    quit: &'static str,
    is_over: &dyn Fn() -> bool,
    links: &dyn Fn() -> Vec<String>,
) -> io::Result<()> {
    // Dropping it would panic once the terminal has been closed, and `leave` does the same work.
    let terminal = ratatui::try_init().map(ManuallyDrop::new);
    let shown = terminal.and_then(|mut terminal| run(&mut terminal, source, quit, is_over, links));
    leave();
    shown
}

/// The view as plain text.
#[must_use]
pub fn text(glance: Glance, columns: usize) -> String {
    let rows = glance.about.members.len() + 20;
    Text::from(lines::cluster(
        &View {
            glance,
            ..View::default()
        },
        columns,
        rows,
    ))
    .to_string()
    .trim_end()
    .to_owned()
}

fn run(
    terminal: &mut DefaultTerminal,
    source: Source,
    quit: &'static str,
    is_over: &dyn Fn() -> bool,
    links: &dyn Fn() -> Vec<String>,
) -> io::Result<()> {
    let remote = if let Source::Page(remote) = &source {
        Some(remote.clone())
    } else {
        None
    };
    let acts = remote.as_ref().is_some_and(|remote| remote.token.is_some());
    let mut view = View {
        quit,
        acts,
        link: remote.as_ref().map(Remote::link),
        chosen: Some(0),
        ..View::default()
    };
    let (tell, news) = sync_channel(NEWS_MAX);
    let notes = tell.clone();
    thread::Builder::new()
        .name("follow".into())
        .spawn(move || follow(source, &notes))?;
    let (typed, inputs) = sync_channel(0);
    thread::Builder::new()
        .name("keys".into())
        .spawn(move || read_input(&typed))?;

    while !is_over() {
        if view.links.is_empty() {
            view.links = links();
        }
        for news in news.try_iter() {
            match news {
                News::Notes(notes, numbering) => {
                    view.glance.numbering = numbering;
                    view.trouble = notes.map(|batch| view.glance.take(batch)).err();
                }
                News::Done(message) => (view.status, view.is_busy) = (message, false),
            }
        }
        terminal.draw(|frame| {
            let area = frame.area();
            frame.render_widget(
                Text::from(lines::screen(&view, area.width.into(), area.height.into())),
                area,
            );
        })?;
        let Some(Event::Key(key)) = inputs.recv_timeout(EVERY).unwrap_or(Ok(None))? else {
            continue;
        };
        match (view.press(key), remote.clone(), tell.clone()) {
            (Some(Wish::Quit), ..) => break,
            (Some(Wish::Open(link)), ..) => {
                view.status = if open(&link) {
                    link
                } else {
                    format!("no browser; open {link}")
                }
            }
            (Some(Wish::Order(order)), Some(remote), tell) => {
                // What succeeds shows among the events.
                let act = move || {
                    Some(remote.act(&order))
                        .filter(|done| !done.ok)
                        .map(|done| done.message)
                };
                thread::Builder::new().spawn(move || tell.send(News::Done(act().unwrap_or_default())).is_ok())?;
            }
            _ => {}
        }
    }
    Ok(())
}

/// Passes on each event, and `None` now and then to find out whether the view has ended. This needs a thread of its own,
/// because crossterm never returns from reading a terminal that has been closed.
fn read_input(inputs: &SyncSender<io::Result<Option<Event>>>) {
    loop {
        let input = event::poll(EVERY).and_then(|is_there| is_there.then(event::read).transpose());
        if inputs.send(input).is_err() {
            return;
        }
    }
}

fn follow(mut source: Source, news: &SyncSender<News>) {
    loop {
        let notes = source.notes().map_err(|error| error.to_string());
        let pause = notes
            .as_ref()
            .map_or(10 * EVERY, |batch| if batch.more { Duration::ZERO } else { EVERY });
        if news.send(News::Notes(notes, source.numbering())).is_err() {
            return;
        }
        thread::sleep(pause);
    }
}

/// Opens a link with the program that `BROWSER` names, or else with the system's. Returns whether there is one.
#[must_use]
pub fn open(link: &str) -> bool {
    let usual = if cfg!(target_os = "macos") {
        "open"
    } else if cfg!(windows) {
        "explorer"
    } else {
        "xdg-open"
    };
    let mut command = Command::new(env::var_os("BROWSER").unwrap_or_else(|| usual.into()));
    let started = command
        .arg(link)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn();
    started
        .and_then(|mut browser| thread::Builder::new().spawn(move || browser.wait()))
        .is_ok()
}
