//! `sundog trace`, `poh`, `turbine` and `gulfstream`: the mechanisms at work on a running localnet.

pub mod gulfstream;
pub(super) mod nodes;
pub mod poh;
pub(super) mod printer;
pub mod trace;
mod transfer;
pub mod turbine;

use sundog_terminal::{say, screen::Screen, style};

/// Prints a mechanism's name and purpose, and then these lines.
fn print_page([name, purpose]: [&str; 2], lines: &[String]) {
    say(format_args!("{} {}\n", style::bold(name), style::dim(purpose)));
    let lines: Vec<String> = lines.iter().map(|line| printer::printable(line)).collect();
    say(Screen::now().once(|_| lines.join("\n")));
}
