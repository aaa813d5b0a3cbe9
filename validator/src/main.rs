//! The `sundog` command.

use std::process::ExitCode;
use sundog_alloc as _;

fn main() -> ExitCode {
    sundog_validator::cli::main()
}
