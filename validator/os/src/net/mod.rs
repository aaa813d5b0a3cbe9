//! Sockets and what travels over them: QUIC, TCP, HTTP, and the faults that are put on them.

pub mod bound;
pub mod capped;
pub mod catching_up;
pub mod client;
pub mod faults;
pub mod host;
pub mod inbox;
pub mod ip_echo;
pub mod page;
pub mod places;
pub mod port_claim;
pub mod quic;
pub mod roots;
pub mod scrape;
pub mod sync;
pub mod tls;
pub mod traffic;
pub mod turns;
