//! Holds delayed packets, and sends each one when it is due.

use bytes::Bytes;
use quinn::{AsyncUdpSocket, udp};
use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr, UdpSocket},
    sync::Arc,
    time::Instant,
};
use tokio::sync::mpsc;

/// The capacity of the queue, and of the channel that feeds it: 40 MB together. Further packets are dropped.
pub(crate) const WAITING_MAX: usize = 16_384;

/// A packet that is sent later.
pub(crate) struct DelayedPacket {
    pub due: Instant,
    pub to: SocketAddr,
    pub bytes: Bytes,
    pub egress: Egress,
}

/// The socket that a delayed packet is sent from.
pub(crate) enum Egress {
    Udp(Arc<UdpSocket>),
    Quic {
        socket: Arc<dyn AsyncUdpSocket>,
        ecn: Option<udp::EcnCodepoint>,
        source: Option<IpAddr>,
    },
}

impl DelayedPacket {
    /// Sends it. A full socket buffer drops it, as the network may.
    fn send(&self) {
        match &self.egress {
            Egress::Udp(socket) => {
                let _ = socket.send_to(&self.bytes, self.to);
            }
            Egress::Quic { socket, ecn, source } => {
                let transmit = udp::Transmit {
                    destination: self.to,
                    ecn: *ecn,
                    contents: &self.bytes,
                    segment_size: None,
                    src_ip: *source,
                };
                let _ = socket.try_send(&transmit);
            }
        }
    }
}

/// The delayed packets, sorted by due time, and then by order of arrival.
#[derive(Default)]
struct DelayQueue {
    packets: BTreeMap<(Instant, u64), DelayedPacket>,
    next_sequence: u64,
}

impl DelayQueue {
    /// Returns false if the queue is full.
    fn push(&mut self, packet: DelayedPacket) -> bool {
        if self.packets.len() >= WAITING_MAX {
            return false;
        }
        self.packets.insert((packet.due, self.next_sequence), packet);
        self.next_sequence += 1;
        true
    }

    fn next_due(&self) -> Option<Instant> {
        self.packets.first_key_value().map(|((due, _), _)| *due)
    }

    fn pop_due(&mut self, now: Instant) -> Option<DelayedPacket> {
        if self.next_due()? > now {
            return None;
        }
        self.packets.pop_first().map(|(_, packet)| packet)
    }
}

/// Starts the task that sends delayed packets. It ends once the last sender of the channel is dropped.
///
/// `on_overflow` is called for each packet that finds the queue full.
pub(crate) fn start(on_overflow: impl Fn() + Send + 'static) -> mpsc::Sender<DelayedPacket> {
    let (sender, mut receiver) = mpsc::channel::<DelayedPacket>(WAITING_MAX);
    tokio::spawn(async move {
        let mut queue = DelayQueue::default();
        loop {
            while let Some(packet) = queue.pop_due(Instant::now()) {
                packet.send();
            }

            let due = queue.next_due();
            let sleep = async {
                match due {
                    Some(due) => tokio::time::sleep_until(due.into()).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                packet = receiver.recv() => match packet {
                    Some(packet) => {
                        if !queue.push(packet) {
                            on_overflow();
                        }
                    }
                    None => return,
                },
                () = sleep => {}
            }
        }
    });
    sender
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;

    fn packet(due: Instant, byte: u8) -> DelayedPacket {
        let socket = Arc::new(UdpSocket::bind("127.0.0.1:0").expect("a free port"));
        DelayedPacket {
            due,
            to: ([127, 0, 0, 1], 9).into(),
            bytes: vec![byte].into(),
            egress: Egress::Udp(socket),
        }
    }

    #[test]
    fn packets_leave_when_they_are_due_and_not_before() {
        let mut queue = DelayQueue::default();
        let now = Instant::now();
        for (after, byte) in [(30, 3), (10, 1), (20, 2), (10, 4)] {
            assert!(queue.push(packet(now + Duration::from_millis(after), byte)));
        }
        assert!(queue.pop_due(now).is_none());
        let mut pop_after = |after| {
            queue
                .pop_due(now + Duration::from_millis(after))
                .map(|packet| packet.bytes[0])
        };
        assert_eq!([pop_after(10), pop_after(10), pop_after(10)], [Some(1), Some(4), None]);
        assert_eq!([pop_after(99), pop_after(99), pop_after(99)], [Some(2), Some(3), None]);
    }

    #[test]
    fn a_full_delay_queue_drops_new_packets() {
        let mut queue = DelayQueue::default();
        let now = Instant::now();
        let first = packet(now, 1);
        let Egress::Udp(socket) = &first.egress else {
            panic!("it leaves over UDP")
        };
        let again = || DelayedPacket {
            due: now,
            to: first.to,
            bytes: first.bytes.clone(),
            egress: Egress::Udp(Arc::clone(socket)),
        };
        assert!((0..WAITING_MAX).all(|_| queue.push(again())));
        assert!(!queue.push(again()));
        assert!(queue.pop_due(now).is_some() && queue.push(again()));
    }

    #[tokio::test]
    async fn each_packet_that_a_full_queue_drops_is_reported() {
        let (report, mut reports) = mpsc::unbounded_channel();
        let queue = start(move || report.send(()).expect("the test listens"));
        let first = packet(Instant::now() + Duration::from_secs(3_600), 1);
        let Egress::Udp(socket) = &first.egress else {
            panic!("it leaves over UDP")
        };
        for _ in 0..WAITING_MAX + 3 {
            let packet = DelayedPacket {
                due: first.due,
                to: first.to,
                bytes: first.bytes.clone(),
                egress: Egress::Udp(Arc::clone(socket)),
            };
            assert!(queue.send(packet).await.is_ok());
        }

        drop(queue);
        let mut dropped = 0;
        while reports.recv().await.is_some() {
            dropped += 1;
        }
        assert_eq!(dropped, 3);
    }
}
