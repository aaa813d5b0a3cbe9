//! The localnet's features in virtual time: cheatcodes, instant slots and a later first slot.

mod cheats;
mod instant;
mod warp_slot;
