//! The localnet: its lifecycle, ports, cheatcodes and forks.

mod background_start;
mod cheats;
mod entrances;
mod fault_commands;
mod first_answers;
mod fork_entrances;
mod fork_gates;
mod forking;
mod genesis_accounts;
mod instant;
#[cfg(target_os = "linux")]
mod port_owners;
#[cfg(target_os = "linux")]
mod ports;
mod process_lifecycle;
mod program_reload;
mod regions;
mod resume_after_break;
mod resume_flags;
mod rust_client;
mod start_and_stop;
mod surfpool_reads;
mod surfpool_start;
mod test_validator;
mod time_travel;
mod warp_slot;
