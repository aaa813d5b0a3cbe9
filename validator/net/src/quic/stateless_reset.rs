//! Lets a restarted node reset the connections of its previous run (RFC 9000, section 10.3).
//!
//! Without a reset, peers would keep sending shreds into a dead connection until its idle timeout.

use super::Protocol;
use crate::tls::{self, Credentials};
use quinn::{
    ConnectionId, ConnectionIdGenerator, EndpointConfig,
    crypto::{CryptoError, HmacKey},
};
use std::{sync::Arc, time::Duration};

/// The minimum time between two resets. Every peer of a restarted node needs one, and a reset cannot amplify traffic,
/// since it is shorter than the packet that caused it.
const RESET_INTERVAL_MIN: Duration = Duration::from_millis(1);
const CONNECTION_ID_BYTES: usize = 8;

/// An endpoint configuration whose reset tokens stay valid across restarts, because they derive from the identity's key.
pub(super) fn endpoint_config(protocol: Protocol, credentials: &Credentials) -> EndpointConfig {
    // Each protocol has its own key, so that one port does not reveal the tokens of another.
    let key = credentials.secret(&[protocol.alpn(), b" resets"].concat());
    let mut config = EndpointConfig::new(Arc::new(ResetKey(key)));
    config
        .cid_generator(|| Box::new(RandomConnectionIds))
        .min_reset_interval(RESET_INTERVAL_MIN);
    config
}

/// Plain random connection ids. quinn's default generator signs its ids with a key that is new in each process, and sends
/// no reset for an id that fails the check.
struct RandomConnectionIds;

impl ConnectionIdGenerator for RandomConnectionIds {
    fn generate_cid(&mut self) -> ConnectionId {
        ConnectionId::new(&rand::random::<[u8; CONNECTION_ID_BYTES]>())
    }

    fn cid_len(&self) -> usize {
        CONNECTION_ID_BYTES
    }

    fn cid_lifetime(&self) -> Option<Duration> {
        None
    }
}

/// Signs reset tokens.
struct ResetKey([u8; 32]);

impl HmacKey for ResetKey {
    fn sign(&self, data: &[u8], signature_out: &mut [u8]) {
        signature_out.copy_from_slice(&tls::hmac_sha256(&self.0, data));
    }

    fn signature_len(&self) -> usize {
        32
    }

    fn verify(&self, data: &[u8], signature: &[u8]) -> Result<(), CryptoError> {
        // quinn only signs with this key. A peer checks a reset against the token that it got in the handshake.
        if tls::hmac_sha256(&self.0, data) == signature {
            Ok(())
        } else {
            Err(CryptoError)
        }
    }
}
