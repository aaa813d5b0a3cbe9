//! Tells systemd how this service is doing, as `sd_notify(3)` describes.
//!
//! The `sd-notify` crate cannot reach an abstract socket, and blocks while systemd does not read.

use std::{
    env,
    ffi::OsStr,
    io,
    os::unix::net::{SocketAddr, UnixDatagram},
};

/// The variable in which systemd names its socket. It is meant for the main process alone.
pub const SOCKET_VARIABLE: &str = "NOTIFY_SOCKET";

/// What systemd can be told.
#[derive(Clone, Copy, Debug)]
pub enum Notification<'a> {
    /// The start is complete.
    Ready,
    /// One line for `systemctl status`.
    Status(&'a str),
    /// The process has begun to shut down.
    Stopping,
}

/// Sends a notification, if systemd has asked for them.
///
/// # Errors
/// If the socket cannot be reached, or is full.
pub fn notify(notification: Notification<'_>) -> io::Result<()> {
    match env::var_os(SOCKET_VARIABLE) {
        Some(socket) if !socket.is_empty() => send(&socket, notification),
        _ => Ok(()),
    }
}

fn send(socket: &OsStr, notification: Notification<'_>) -> io::Result<()> {
    let message = match notification {
        Notification::Ready => "READY=1".to_owned(),
        Notification::Status(line) => format!("STATUS={line}"),
        Notification::Stopping => "STOPPING=1".to_owned(),
    };

    let sender = UnixDatagram::unbound()?;
    sender.set_nonblocking(true)?;
    sender.send_to_addr(message.as_bytes(), &address(socket)?).map(drop)
}

fn address(socket: &OsStr) -> io::Result<SocketAddr> {
    #[cfg(target_os = "linux")]
    if let Some(name) = socket.as_encoded_bytes().strip_prefix(b"@") {
        use std::os::linux::net::SocketAddrExt as _;
        return SocketAddr::from_abstract_name(name);
    }
    SocketAddr::from_pathname(socket)
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn an_abstract_socket_gets_each_message_and_a_full_one_blocks_nobody() {
        let name = format!("@sundog-{}-{}", std::process::id(), crate::clock::unix_ms());
        let systemd = UnixDatagram::bind_addr(&address(name.as_ref()).unwrap()).unwrap();
        send(name.as_ref(), Notification::Status("behind")).unwrap();

        let mut message = [0; 64];
        let length = systemd.recv(&mut message).unwrap();
        assert_eq!(&message[..length], b"STATUS=behind");

        let refusal = (0..100_000).find_map(|_| send(name.as_ref(), Notification::Ready).err());
        assert_eq!(refusal.map(|error| error.kind()), Some(io::ErrorKind::WouldBlock));
    }
}
