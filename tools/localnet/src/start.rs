//! What `./localnet.sh` runs.

use crate::{
    Ledgers, StartArgs, directory,
    flags::environment::Environment,
    ports::Ports,
    predecessor,
    spec::{LocalnetSpec, Output},
    supervisor::{frontend::Frontend, launcher::Launcher, localnet::Localnet, registry::Registry, session::Session},
};
use sundog_console::{Interrupt, debugging, events::Event};
use sundog_terminal::live;

/// Starts a localnet, and runs it until it is told to stop.
pub fn start(args: StartArgs, environment: &Environment, ledgers: &dyn Ledgers) -> anyhow::Result<()> {
    Event::Starting.emit();
    let interrupt = listen_for_interrupt(&args, environment)?;
    predecessor::await_end(&args, &interrupt);

    // Resolving consumes the arguments. It finds the mistakes in them, and changes nothing.
    let LocalnetSpec { chain, fork, run } = LocalnetSpec::resolve(args, environment, &interrupt)?;

    // Take what another program may hold before erasing anything, so that a busy port never costs a ledger.
    let claim = directory::claim(&run.layout, &interrupt)?;
    let ports = Ports::reserve(&run.ports, &run.layout.dir)?;
    let (frontend, requests) = Frontend::open(&run)?;
    let warn = |line: &str| frontend.terminal.warn(line);

    // Create the chain, or repair what its last run left unfinished.
    let plan = directory::prepare(&claim, chain, &warn)?;
    debugging::remember(&run.layout, &run.program_files)?;
    let launcher = Launcher::new(&run, &claim, ports, fork)?;
    let mut localnet = Localnet::new(&run, Registry::open(&run, plan)?, launcher, &interrupt);
    localnet.recover(ledgers, &warn)?;

    // Run the validators. However that ends, stop them and flush their ledgers.
    let ran = Session::new(&run, &frontend, requests, &mut localnet, ledgers)?.run();
    let closed = localnet.close();

    // A user who interrupts a start knows why it failed.
    if !interrupt.is_asked() {
        ran?;
    }
    frontend.say_goodbye(&run);
    closed
}

/// A forced exit still forgets the running localnet and restores the terminal.
fn listen_for_interrupt(args: &StartArgs, environment: &Environment) -> std::io::Result<Interrupt> {
    let layout = args.layout();
    let is_live = Output::of(args, environment) == Output::LiveView;
    Interrupt::listen(move || {
        directory::forget(&layout);
        is_live.then(live::leave);
    })
}
