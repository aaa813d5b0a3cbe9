"""What both senders need: JSON-RPC, and QUIC connections to the validators' TPUs."""

import asyncio
import datetime
import json
import ssl
import urllib.request
from typing import Any

from aioquic.asyncio.protocol import QuicConnectionProtocol
from aioquic.quic.configuration import QuicConfiguration
from aioquic.quic.connection import QuicConnection
from aioquic.quic.events import ConnectionTerminated, HandshakeCompleted, QuicEvent
from cryptography import x509
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from solders.keypair import Keypair

RPC_TIMEOUT_SECONDS = 10
# A validator that does not answer for this long counts as down, and is dialed again.
IDLE_SECONDS = 3
KEEP_ALIVE_SECONDS = 1


async def rpc(url: str, method: str, *params: object) -> Any:
    """Calls a JSON-RPC method, and returns its result."""
    body = json.dumps({"jsonrpc": "2.0", "id": 1, "method": method, "params": params}).encode()
    request = urllib.request.Request(url, body, {"content-type": "application/json"})

    def call() -> Any:
        with urllib.request.urlopen(request, timeout=RPC_TIMEOUT_SECONDS) as response:
            return json.load(response)

    answer = await asyncio.to_thread(call)
    if "error" in answer:
        raise RuntimeError(f"{method}: {answer['error']['message']}")
    return answer["result"]


def configuration(identity: Keypair) -> QuicConfiguration:
    """A TPU knows a sender by the Ed25519 key in its self-signed certificate, and gives it that key's stake."""
    key = Ed25519PrivateKey.from_private_bytes(identity.secret())
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "Solana node")])
    builder = x509.CertificateBuilder(
        issuer_name=name,
        subject_name=name,
        public_key=key.public_key(),
        serial_number=1,
        not_valid_before=datetime.datetime(1970, 1, 1),
        not_valid_after=datetime.datetime(4096, 1, 1),
    )

    return QuicConfiguration(
        alpn_protocols=["solana-tpu"],
        certificate=builder.sign(key, None),
        private_key=key,
        verify_mode=ssl.CERT_NONE,
        idle_timeout=IDLE_SECONDS,
    )


class Connection(QuicConnectionProtocol):
    """One connection to a TPU. Each transaction goes on a stream of its own, and gets no response."""

    is_open = False
    has_ended = False

    def quic_event_received(self, event: QuicEvent) -> None:
        if isinstance(event, HandshakeCompleted):
            self.is_open = True
        elif isinstance(event, ConnectionTerminated):
            self.is_open = False
            self.has_ended = True

    def send(self, transaction: bytes) -> None:
        stream = self._quic.get_next_available_stream_id(is_unidirectional=True)
        self._quic.send_stream_data(stream, transaction, end_stream=True)
        self.transmit()

    def keep_alive(self) -> None:
        self._quic.send_ping(0)
        self.transmit()


async def dial(address: str, settings: QuicConfiguration) -> tuple[asyncio.BaseTransport, Connection]:
    """Starts a handshake with a TPU, without waiting for it."""
    host, port = address.rsplit(":", 1)
    transport, connection = await asyncio.get_running_loop().create_datagram_endpoint(
        lambda: Connection(QuicConnection(configuration=settings)), remote_addr=(host, int(port))
    )
    connection.connect((host, int(port)))
    return transport, connection


class Validators:
    """Keeps a connection open to every validator, so that no transaction waits for a handshake."""

    def __init__(self, identity: Keypair) -> None:
        self.settings = configuration(identity)
        self.connections: dict[str, Connection] = {}

    async def stay_connected(self, identity: str, address: str) -> None:
        while True:
            transport, connection = await dial(address, self.settings)
            self.connections[identity] = connection
            try:
                while not connection.has_ended:
                    await asyncio.sleep(KEEP_ALIVE_SECONDS)
                    connection.keep_alive()
            finally:
                connection.close()
                transport.close()

    def is_up(self, identity: str) -> bool:
        return identity in self.connections and self.connections[identity].is_open

    def send(self, identity: str, transaction: bytes) -> None:
        if self.is_up(identity):
            self.connections[identity].send(transaction)
