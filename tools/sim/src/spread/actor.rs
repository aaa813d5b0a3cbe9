//! Actors that take a node's place when a run needs a hostile one.

use crate::Port;
use bytes::Bytes;
use sundog_types::Now;

/// A datagram that arrives.
#[derive(Clone, Debug)]
pub struct Datagram {
    /// The number of the node that sent it.
    pub from: usize,
    /// The socket it arrives at.
    pub port: Port,
    /// What it carries.
    pub bytes: Bytes,
}

/// A datagram to send. It is delayed, and may be lost, like all others.
#[derive(Clone, Debug)]
pub struct Sending {
    /// The number of the receiver.
    pub to: usize,
    /// The receiver's socket.
    pub port: Port,
    /// What it carries.
    pub bytes: Bytes,
}

/// A stand-in for a node, with the node's address and its place in the trees.
pub trait Actor: Send {
    /// Receives a datagram. Returns what to send.
    fn receive(&mut self, now: Now, datagram: &Datagram) -> Vec<Sending>;

    /// Called every 10 ms of virtual time. Returns what to send.
    fn tick(&mut self, now: Now) -> Vec<Sending>;

    /// Whether the node's own machine also receives everything and behaves as it should.
    fn also_honest(&self) -> bool {
        false
    }
}
