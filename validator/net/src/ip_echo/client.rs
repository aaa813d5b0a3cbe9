//! The IP echo client. It blocks, because a starting node has little else to do. An async caller uses a thread for it.

use super::{IpEchoResponse, PORTS_MAX, RESPONSE_BYTES, Request, TIMEOUT};
use std::{
    hash::{BuildHasher as _, RandomState},
    io::{self, Read as _, Write as _},
    net::{Shutdown, SocketAddr, TcpStream},
    time::{Duration, Instant},
};

/// How long a node may stay busy with another request of our address: a little longer than one exchange may take.
const BUSY_TIMEOUT: Duration = TIMEOUT.saturating_add(Duration::from_secs(1));
const PAUSE_MS_MAX: u64 = 100;

/// Why an IP echo request failed.
#[derive(Debug, thiserror::Error)]
pub enum EchoError {
    /// Nothing accepts the connection.
    #[error(
        "cannot connect to {address} over TCP ({source}); check that it is a node's gossip address and that the \
         firewall allows TCP to this port"
    )]
    Silent { address: SocketAddr, source: io::Error },
    /// The node closed the connection without a response. It could not connect to one of our TCP ports, or is busy with
    /// another request from our address.
    #[error("{address} did not respond{}", no_response_hint(tcp))]
    NoAnswer {
        address: SocketAddr,
        /// The TCP ports that it was asked to probe.
        tcp: Vec<u16>,
    },
    /// A web server listens there.
    #[error("{address} speaks HTTP; use the node's gossip address, not its JSON-RPC address")]
    Http { address: SocketAddr },
    /// The response is neither IP echo nor HTTP.
    #[error("{address} did not send a valid IP echo response; use a node's gossip address")]
    Foreign { address: SocketAddr },
    /// There are too many ports: a request holds four of each kind.
    #[error("{0} ports of one protocol do not fit in a request; check at most {PORTS_MAX} at a time")]
    TooManyPorts(usize),
}

fn no_response_hint(tcp: &[u16]) -> String {
    match tcp {
        [] => "; it may be busy with another request from this address, so try again later".into(),
        ports => format!("; it could not connect to one of this node's TCP ports {ports:?}, or is busy"),
    }
}

/// Asks the node whose gossip listens at `address`. It first sends a byte to each of our `udp` ports and connects to
/// each of our `tcp` ports, at most `PORTS_MAX` of each; if it cannot connect to one of them there is no response.
/// Blocks for up to a few times [`TIMEOUT`].
///
/// A node serves one request of an address at a time, and closes the other connections. Without `tcp` ports, that is the
/// only reason for no response, so this waits for its turn.
///
/// # Errors
/// [`EchoError`] says why there is no response and what to do.
pub fn ask(address: SocketAddr, tcp: &[u16], udp: &[u16]) -> Result<IpEchoResponse, EchoError> {
    let deadline = Instant::now() + BUSY_TIMEOUT;
    loop {
        match ask_once(address, tcp, udp) {
            Err(EchoError::NoAnswer { .. }) if tcp.is_empty() && Instant::now() < deadline => pause(),
            result => return result,
        }
    }
}

/// Waits for a random time, so that nodes which started together stop colliding.
pub(super) fn pause() {
    let random = RandomState::new().hash_one(());
    std::thread::sleep(Duration::from_millis(random % PAUSE_MS_MAX));
}

fn ask_once(address: SocketAddr, tcp: &[u16], udp: &[u16]) -> Result<IpEchoResponse, EchoError> {
    let request = Request {
        tcp: pad_ports(tcp)?,
        udp: pad_ports(udp)?,
    };

    let silent = |source| EchoError::Silent { address, source };
    let mut stream = TcpStream::connect_timeout(&address, TIMEOUT).map_err(silent)?;
    stream.set_write_timeout(Some(TIMEOUT)).map_err(silent)?;
    stream.write_all(&request.encode()).map_err(silent)?;

    // The fixed buffer keeps a malicious server from making us read without end.
    let mut response = [0; RESPONSE_BYTES];
    let length = read_response(&mut stream, &mut response).map_err(silent)?;
    let _ = stream.shutdown(Shutdown::Both);

    match &response[..length] {
        [] => Err(EchoError::NoAnswer {
            address,
            tcp: tcp.to_vec(),
        }),
        [b'H', b'T', b'T', b'P', ..] => Err(EchoError::Http { address }),
        bytes => IpEchoResponse::decode(bytes).ok_or(EchoError::Foreign { address }),
    }
}

/// Pads a list of ports with zeros, which the server skips.
fn pad_ports(ports: &[u16]) -> Result<[u16; PORTS_MAX], EchoError> {
    if ports.len() > PORTS_MAX {
        return Err(EchoError::TooManyPorts(ports.len()));
    }
    let mut padded = [0; PORTS_MAX];
    padded[..ports.len()].copy_from_slice(ports);
    Ok(padded)
}

/// Reads until the buffer is full, the server closes, or [`TIMEOUT`] has passed.
fn read_response(stream: &mut TcpStream, buffer: &mut [u8]) -> io::Result<usize> {
    let deadline = Instant::now() + TIMEOUT;
    let mut length = 0;
    while length < buffer.len() {
        // A timeout of zero is an error.
        let left = deadline
            .saturating_duration_since(Instant::now())
            .max(Duration::from_millis(1));
        stream.set_read_timeout(Some(left))?;
        match stream.read(&mut buffer[length..]) {
            Ok(0) => break,
            Ok(more) => length += more,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            // A node that resets the connection has read less than we sent. What arrived before that counts.
            Err(error) if error.kind() == io::ErrorKind::ConnectionReset => break,
            Err(error) if Instant::now() < deadline => return Err(error),
            // After the deadline, a partial response is still worth decoding.
            Err(_) if length > 0 => break,
            Err(error) => return Err(error),
        }
    }
    Ok(length)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{net::TcpListener, thread};

    /// Queries a mock server that sends these bytes.
    fn ask_mock_server(answer: &'static [u8]) -> Result<IpEchoResponse, EchoError> {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let address = listener.local_addr().expect("bound");
        let server = thread::spawn(move || {
            let (mut stream, _) = listener.accept().expect("a client");
            stream.read_exact(&mut [0; 21]).expect("a request");
            // In two parts, as a network may bring it.
            let (first, second) = answer.split_at(answer.len() / 2);
            let _ = stream.write_all(first).and_then(|()| stream.flush());
            let _ = stream.write_all(second);
        });
        let answer = ask_once(address, &[], &[]);
        server.join().expect("no panic");
        answer
    }

    #[test]
    fn a_fragmented_response_is_reassembled() {
        let answer =
            ask_mock_server(b"\0\0\0\0\0\0\0\0\x7F\0\0\x01\x01\x39\x05\0\0\0\0\0\0\0\0\0\0\0\0").expect("an answer");
        assert_eq!(
            answer,
            IpEchoResponse {
                public_ip: [127, 0, 0, 1].into(),
                shred_version: Some(1_337)
            }
        );
    }

    #[test]
    fn an_http_response_is_reported_with_its_remedy() {
        let error = ask_mock_server(b"HTTP/1.1 400 Bad Request\r\n\r\n").unwrap_err();
        assert!(
            matches!(error, EchoError::Http { .. }) && error.to_string().contains("gossip address"),
            "{error}"
        );
    }

    #[test]
    fn missing_and_invalid_responses_have_distinct_errors() {
        assert!(matches!(ask_mock_server(b"").unwrap_err(), EchoError::NoAnswer { .. }));
        assert!(matches!(
            ask_mock_server(b"\0\0\0\0\x09\0\0\0").unwrap_err(),
            EchoError::Foreign { .. }
        ));
        let nobody = TcpListener::bind("127.0.0.1:0")
            .and_then(|free| free.local_addr())
            .expect("a free port");
        assert!(matches!(ask(nobody, &[], &[]).unwrap_err(), EchoError::Silent { .. }));
        assert!(matches!(
            ask(nobody, &[1; 5], &[]).unwrap_err(),
            EchoError::TooManyPorts(5)
        ));
    }
}
