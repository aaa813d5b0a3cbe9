//! State sync: fetches and verifies the state of a root from untrusted peers.
//!
//! # Design
//!
//! ```text
//!  peer: Bank --> Draft --150 blocks later--> Offer      parts
//!                                               |          |
//!  newcomer:       genesis, checkpoint ---> Checked --> Download --> all parts of one offer --> Rebuild --> Bank
//! ```
//!
//! Only all accounts together can be proven. So an offer lists a subtotal for each part, and these must add up to the
//! lattice hash that was voted for. A part that does not fit its sender's own list shows a lie at once. A false list can
//! never be completed, and shows when a true one is.
//!
//! # Invariants
//! - No account reaches the ledger before all parts of one offer are there.
//! - No peer waits for another, so a download takes no longer than its best peer alone would.
//!
//! # What this module does not know
//! How bytes travel, and where parts wait.

mod download;
mod offer;
mod ports;

pub use download::Download;
pub use offer::{Checked, Draft, OFFER_BYTES_MAX, Offer, stakes_of};
pub use ports::{Effect, Input};
