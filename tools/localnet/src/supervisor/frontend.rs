//! Where a localnet meets its user: the terminal, the dashboard and the control connection.

use super::{disk_guard, terminal::Terminal};
use crate::{
    directory,
    spec::{Output, RunSpec},
};
use std::{
    net::TcpListener,
    sync::{Arc, mpsc::Receiver},
};
use sundog_console::{
    control::{self, PendingRequest},
    hub::Hub,
    server::reached,
};
use sundog_terminal::{say, tell};

pub(crate) struct Frontend {
    pub terminal: Terminal,
    pub hub: Arc<Hub>,
}

impl Frontend {
    /// Prints what there is to say about the options. Also returns the commands that arrive from other terminals.
    pub(crate) fn open(run: &RunSpec) -> anyhow::Result<(Self, Receiver<PendingRequest>)> {
        let token = control::token();
        let hub = Hub::for_localnet(token.clone(), &run.layout, &run.called, run.has_faults)?;
        let requests = control::listen(&run.layout, token, run.fingerprints.clone())?;

        run.warnings.iter().for_each(|line| tell(run.called.reworded(line)));
        let terminal = match run.output {
            Output::LiveView => Terminal::live(run.called.clone(), Arc::clone(&hub)),
            Output::Lines => Terminal::open(run.called.clone(), std::io::stdout()),
            Output::Quiet | Output::Background => Terminal::silent(run.called.clone()),
        }?;
        run.notices
            .iter()
            .chain(&disk_guard::take_stop_notice(&run.layout))
            .for_each(|line| terminal.warn(line));
        Ok((Self { terminal, hub }, requests))
    }

    /// Serves the dashboard until the process ends, and returns its URL.
    pub(crate) fn serve_dashboard(&self, run: &RunSpec, listener: TcpListener) -> anyhow::Result<String> {
        let url = format!("http://{}", reached(listener.local_addr()?));
        sundog_server::dashboard::serve(listener, Arc::<Hub>::clone(&self.hub))?;
        control::record_page(&run.layout, &url)?;
        Ok(url)
    }

    /// Says where the ledger is kept.
    pub(crate) fn say_goodbye(&self, run: &RunSpec) {
        match directory::ledger_notice(&run.layout) {
            Some(notice) if run.output == Output::LiveView => say(run.called.reworded(&notice)),
            Some(notice) => self.terminal.say(notice),
            None => {}
        }
    }
}
