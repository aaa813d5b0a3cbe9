//! Gossip alone, among up to ten thousand nodes: real [`Gossip`](sundog_gossip::Gossip) machines and real datagrams, in
//! one thread and in virtual time.
//!
//! ```text
//!   Gossip -> Send -> loss, delay, partition -> queue by ms -> check -> Gossip
//!                                                                  |
//!   votes, epoch slots, churn -> Input ----------------------------+
//! ```
//!
//! Signatures of values are real, and each is verified once for all nodes; pings, pongs and prunes carry fake ones,
//! which are cheaper. With [`GossipWorldConfig::tracked`] membership is given and the tables hold the values of only a
//! few nodes, since ten thousand tables of ten thousand nodes do not fit in memory.
//!
//! [`measure`] sends votes through a world and makes a row of the table in `docs/protocol/measurements.md`.

mod config;
mod host;
mod measure;
mod plot;
mod table;
mod tally;
mod world;

pub use config::GossipWorldConfig;
pub use host::GossipHost;
pub use measure::{Plan, Row, Spread, measure};
pub use plot::plot;
pub use table::{COLUMNS, MARKERS};
pub use tally::{Probe, Tally, Traffic};
pub use world::GossipWorld;
