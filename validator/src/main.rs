//! The `sundog` command.

use std::process::ExitCode;
use sundog_platform::kernel::memory::Allocator;

#[global_allocator]
static ALLOCATOR: Allocator = Allocator;

fn main() -> ExitCode {
    sundog_validator::cli::main()
}
