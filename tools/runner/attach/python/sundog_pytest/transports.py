"""Adds the origin to requests for the gateway."""

from __future__ import annotations

import base64
import contextlib
import functools
import json
import re
import socket
from collections.abc import Callable, Iterator
from types import ModuleType
from typing import Any

from . import idle
from .flows import around, origin
from .imports import on_import
from .run import LOOPBACK, SETTINGS, guarded, is_gateway

HEADER = "x-sundog-origin"
STRING_OR_BRACE = re.compile(r'("[^"\\]*(?:\\.[^"\\]*)*"|[{}])')

Method = Callable[..., Any]


def _header_value(host: str, port: int) -> str:
    idle.note_gateway(host, port)
    return base64.b64encode(origin()).decode()


def _put_request(original: Method, connection: Any, /, *args: Any, **options: Any) -> None:
    """Covers urllib, urllib3 and requests."""
    original(connection, *args, **options)
    with guarded():
        if is_gateway(connection.host, connection.port):
            connection.putheader(HEADER, _header_value(connection.host, connection.port))


@contextlib.contextmanager
def _tagged(request: Any) -> Iterator[None]:
    """Removes the header afterwards, so that neither a redirect nor an assertion meets it."""
    with guarded():
        if is_gateway(request.url.host, request.url.port):
            request.headers[HEADER] = _header_value(request.url.host, request.url.port)
    try:
        with idle.in_flight():
            yield
    finally:
        with guarded():
            request.headers.pop(HEADER, None)


def _send_httpx(original: Method, transport: object, request: object) -> Any:
    with _tagged(request):
        return original(transport, request)


async def _send_httpx_async(original: Method, transport: object, request: object) -> Any:
    with _tagged(request):
        return await original(transport, request)


async def _send_aiohttp(original: Method, request: object, /, *args: Any, **options: Any) -> Any:
    with _tagged(request):
        return await original(request, *args, **options)


def _tag_message(text: str) -> str:
    """Adds a member to each JSON-RPC request in a message, and leaves the rest as it is."""
    try:
        parsed = json.loads(text)
    except ValueError:
        return text
    requests = parsed if isinstance(parsed, list) else [parsed]
    if not all(isinstance(request, dict) and "method" in request and "sundog" not in request for request in requests):
        return text

    tagged, depth = "", 0
    for token in STRING_OR_BRACE.split(text):
        depth += (token == "{") - (token == "}")
        if token == "}" and depth == 0:
            tagged += f',"sundog":{origin().decode()}'
        tagged += token
    return tagged


def _send_message(original: Method, socket: Any, message: object, *args: Any, **options: Any) -> Any:
    # A closed socket has no peer, and the library has its own error for that.
    with guarded(), contextlib.suppress(OSError):
        peer = socket.remote_address
        if isinstance(message, str) and isinstance(peer, tuple) and is_gateway(peer[0], peer[1]):
            message = _tag_message(message)
    return original(socket, message, *args, **options)


def _patch_httpx(module: ModuleType) -> None:
    around(module.HTTPTransport, "handle_request", _send_httpx)
    around(module.AsyncHTTPTransport, "handle_async_request", _send_httpx_async)


def _connect(original: Method, stream: object, address: Any) -> Any:
    """Leads a connection for a hard-coded port to this job's own gateway, so that several jobs can run at once."""
    if isinstance(address, tuple) and LOOPBACK.fullmatch(str(address[0])):
        address = (address[0], SETTINGS["redirects"].get(str(address[1]), address[1]), *address[2:])
    return original(stream, address)


@functools.cache
def install() -> None:
    if SETTINGS.get("redirects"):
        around(socket.socket, "connect", _connect)
    on_import(
        {
            "http.client": lambda module: around(module.HTTPConnection, "putrequest", _put_request),
            "httpx": _patch_httpx,
            "httpx2": _patch_httpx,
            "aiohttp": lambda module: around(module.ClientRequest, "send", _send_aiohttp),
            "websockets.asyncio.connection": lambda module: around(module.Connection, "send", _send_message),
            "websockets.sync.connection": lambda module: around(module.Connection, "send", _send_message),
            "websockets.legacy.protocol": lambda module: around(module.WebSocketCommonProtocol, "send", _send_message),
        }
    )
