//! Stops a stake hook that has outlived Helm's timeout.
//!
//! Such a hook would keep delegating to validators that the next upgrade is removing. Helm replaces its Job only after
//! that removal, so the hook listens on a port, and exits when the next preflight calls.

use super::{election::connect, release::PEER_TIMEOUT};
use solana_address::Address;
use std::{
    io::{self, Read as _, Write as _},
    net::{TcpListener, TcpStream},
};

pub(super) const STOP_PORT: u16 = 8_905;
/// The address of the key with this label is published nowhere, so sending it shows that the caller has the seed.
pub(super) const TOKEN_LABEL: &str = "stop-stake-hook";
const ACCEPTED: &str = "stopping";

/// Runs `stop` when a caller sends the token. The caller waits until `stop` has returned or ended the process.
pub(super) fn listen(listener: TcpListener, token: Address, stop: impl Fn() + Send + 'static) -> io::Result<()> {
    std::thread::Builder::new().name("stop".into()).spawn(move || {
        for mut caller in listener.incoming().flatten() {
            if read_token(&mut caller).is_ok_and(|sent| sent == token) {
                // The hook must stop even if the caller has hung up.
                let _ = caller.write_all(ACCEPTED.as_bytes());
                stop();
            }
        }
    })?;
    Ok(())
}

/// Returns whether a hook was running at `HOST:PORT`. It has stopped by then.
pub(super) fn stop(address: &str, token: Address) -> bool {
    let call = || {
        let mut hook = connect(address)?;
        hook.write_all(token.as_ref())?;
        io::read_to_string(hook.take(ACCEPTED.len() as u64 + 1))
    };
    call().is_ok_and(|response| response == ACCEPTED)
}

fn read_token(caller: &mut TcpStream) -> io::Result<Address> {
    let mut bytes = [0; 32];
    caller.set_read_timeout(Some(PEER_TIMEOUT))?;
    caller.read_exact(&mut bytes)?;
    Ok(Address::new_from_array(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::mpsc;

    #[test]
    fn a_hook_stops_only_for_a_caller_that_has_the_token() {
        let [token, wrong] = [1, 2].map(|byte| Address::new_from_array([byte; 32]));
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let (sender, stops) = mpsc::sync_channel(2);
        listen(listener, token, move || sender.send(()).unwrap()).unwrap();

        assert!(!stop(&address, wrong));
        assert_eq!(stops.try_iter().count(), 0);
        assert!(stop(&address, token));
        assert_eq!(stops.try_iter().count(), 1);
    }
}
