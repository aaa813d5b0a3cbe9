//! Contact infos: who a node is and where it listens (protocol/gossip.md#contact-info).

use super::codec::{DecodeError, Wire};
use std::net::{IpAddr, SocketAddr};
use sundog_types::{
    Pubkey,
    compact::{CompactCollect, CompactSort},
    peer::{Addresses, Version},
    read::Reader,
    read::write_varint,
};

/// The key of the gossip socket.
const GOSSIP_KEY: u8 = 0;

/// The key of the socket for Alpenglow's votes and certificates.
pub(crate) const ALPENGLOW_KEY: u8 = 13;

/// One socket of a contact info in its wire form.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SocketEntry {
    /// What the socket is for; unknown keys are kept but not used.
    pub key: u8,
    /// The index of its IP address.
    pub address: u8,
    /// Its port minus that of the entry before it.
    pub offset: u16,
}

/// Who a node is and where it listens.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ContactInfo {
    pub from: Pubkey,
    /// When it was published, in milliseconds since the Unix epoch.
    pub wallclock: u64,
    /// When this instance of the node started, in microseconds since the Unix epoch.
    pub outset: u64,
    /// The chain it is on.
    pub shred_version: u16,
    pub version: Version,
    addresses: Vec<IpAddr>,
    sockets: Vec<SocketEntry>,
}

impl ContactInfo {
    /// A contact info with these sockets, ports ascending. Unusable ones are left out.
    /// `alpenglow` is the socket for Alpenglow's votes, if the node takes those.
    #[must_use]
    pub fn new(
        from: Pubkey,
        outset: u64,
        shred_version: u16,
        sockets: &Addresses,
        mut alpenglow: Option<SocketAddr>,
    ) -> Self {
        // `by_key` lends the fields mutably, so it needs a copy.
        let mut given = *sockets;
        let keyed = (0u8..).zip(by_key(&mut given)).chain([(ALPENGLOW_KEY, &mut alpenglow)]);
        let mut by_port: Vec<(u16, u8, IpAddr)> = Vec::new();
        for (key, socket) in keyed {
            if let Some(socket) = socket.filter(usable) {
                by_port.push((socket.port(), key, socket.ip()));
            }
        }
        by_port.compact_sort();

        // The wire form lists each IP address once, and each port as an offset from the previous one.
        let mut addresses = Vec::new();
        let mut sockets = Vec::new();
        let mut previous_port = 0;
        for (port, key, ip) in by_port {
            let index = match addresses.iter().position(|known| *known == ip) {
                Some(index) => index,
                None => {
                    addresses.push(ip);
                    addresses.len() - 1
                }
            };
            sockets.push(SocketEntry {
                key,
                address: u8::try_from(index).expect("at most fourteen sockets"),
                offset: port - previous_port,
            });
            previous_port = port;
        }

        Self {
            from,
            wallclock: 0,
            outset,
            shred_version,
            version: Version::default(),
            addresses,
            sockets,
        }
    }

    /// Whether the other contact info differs at most in its wallclock.
    #[must_use]
    pub(crate) fn differs_only_in_wallclock(&self, other: &Self) -> bool {
        let restamped = Self {
            wallclock: self.wallclock,
            ..other.clone()
        };
        *self == restamped
    }

    /// The sockets in wire order: key and address, usable or not.
    pub fn sockets(&self) -> impl Iterator<Item = (u8, SocketAddr)> + '_ {
        let mut port = 0u16;
        self.sockets.iter().filter_map(move |entry| {
            port = port.checked_add(entry.offset)?;
            let ip = self.addresses.get(usize::from(entry.address))?;
            Some((entry.key, SocketAddr::new(*ip, port)))
        })
    }

    /// The IP addresses in wire order.
    #[must_use]
    pub fn ips(&self) -> &[IpAddr] {
        &self.addresses
    }

    /// The usable socket with this key.
    #[must_use]
    pub fn socket(&self, key: u8) -> Option<SocketAddr> {
        self.sockets()
            .find(|(k, _)| *k == key)
            .map(|(_, socket)| socket)
            .filter(usable)
    }

    /// The node's gossip address.
    #[must_use]
    pub fn gossip(&self) -> Option<SocketAddr> {
        self.socket(GOSSIP_KEY)
    }

    /// All usable sockets that pass `allowed`.
    #[must_use]
    pub fn sockets_if(&self, allowed: impl Fn(&SocketAddr) -> bool) -> Addresses {
        let mut found = Addresses::default();
        for (key, socket) in (0..).zip(by_key(&mut found)) {
            *socket = self.socket(key).filter(&allowed);
        }
        found
    }

    /// Whether keys and addresses are unique, the sockets use exactly the listed addresses, and no port overflows.
    fn is_consistent(&self) -> bool {
        let distinct_addresses = self.addresses.iter().collect_set();
        let distinct_keys = self.sockets.iter().map(|entry| entry.key).collect_set();
        let used_indexes = self.sockets.iter().map(|entry| entry.address).collect_set();
        let last_port: u64 = self.sockets.iter().map(|entry| u64::from(entry.offset)).sum();

        distinct_addresses.len() == self.addresses.len()
            && distinct_keys.len() == self.sockets.len()
            && used_indexes.len() == self.addresses.len()
            && used_indexes
                .iter()
                .all(|index| usize::from(*index) < self.addresses.len())
            && last_port <= u64::from(u16::MAX)
    }
}

/// Whether anything can be sent to this address at all: not to port 0, an unspecified or a multicast address.
#[must_use]
pub fn usable(socket: &SocketAddr) -> bool {
    socket.port() != 0 && !socket.ip().is_unspecified() && !socket.ip().is_multicast()
}

/// The sockets in the order of their keys, from 0.
fn by_key(of: &mut Addresses) -> [&mut Option<SocketAddr>; 13] {
    [
        &mut of.gossip,
        &mut of.serve_repair_quic,
        &mut of.rpc,
        &mut of.rpc_pubsub,
        &mut of.serve_repair,
        &mut of.tpu,
        &mut of.tpu_forwards,
        &mut of.tpu_forwards_quic,
        &mut of.tpu_quic,
        &mut of.tpu_vote,
        &mut of.tvu,
        &mut of.tvu_quic,
        &mut of.tpu_vote_quic,
    ]
}

/// Reading makes the same checks as Agave does.
impl Wire for ContactInfo {
    fn read(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        let info = Self {
            from: reader.pubkey()?,
            wallclock: reader.varint(64)?,
            outset: reader.u64()?,
            shred_version: reader.u16()?,
            version: Wire::read(reader)?,
            addresses: read_short_list(reader)?,
            sockets: read_short_list(reader)?,
        };
        // Extensions, records of unknown types, are skipped. That invalidates the signature, because Agave
        // verifies it over the re-encoded value.
        let extensions = u64::from(reader.compact_u16()?);
        reader.items(extensions, |reader| {
            reader.u8()?;
            let length = usize::from(reader.compact_u16()?);
            reader.bytes(length).map(drop)
        })?;
        if info.is_consistent() {
            Ok(info)
        } else {
            Err(DecodeError::Contact)
        }
    }

    fn write(&self, out: &mut Vec<u8>) {
        self.from.write(out);
        write_varint(self.wallclock, out);
        self.outset.write(out);
        self.shred_version.write(out);
        self.version.write(out);
        write_short_list(&self.addresses, out);
        write_short_list(&self.sockets, out);
        out.push(0); // no extensions
    }
}

impl Wire for Version {
    fn read(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            number: [reader.compact_u16()?, reader.compact_u16()?, reader.compact_u16()?],
            commit: reader.u32()?,
            feature_set: reader.u32()?,
            client: reader.compact_u16()?,
        })
    }

    fn write(&self, out: &mut Vec<u8>) {
        for number in self.number {
            write_varint(u64::from(number), out);
        }
        self.commit.write(out);
        self.feature_set.write(out);
        write_varint(u64::from(self.client), out);
    }
}

impl Wire for SocketEntry {
    fn read(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            key: reader.u8()?,
            address: reader.u8()?,
            offset: reader.compact_u16()?,
        })
    }

    fn write(&self, out: &mut Vec<u8>) {
        out.extend([self.key, self.address]);
        write_varint(u64::from(self.offset), out);
    }
}

/// Reads items with a compact-u16 count.
fn read_short_list<T: Wire>(reader: &mut Reader<'_>) -> Result<Vec<T>, DecodeError> {
    let count = reader.compact_u16()?;
    reader.items(u64::from(count), T::read)
}

fn write_short_list<T: Wire>(items: &[T], out: &mut Vec<u8>) {
    write_varint(items.len() as u64, out);
    for item in items {
        item.write(out);
    }
}
