"""A cluster to fork, on loopback."""

import contextlib
import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from model import SOURCE_BALANCE
from solders.hash import Hash

SLOT = 400_000_000


def system_account(lamports):
    return {"lamports": lamports, "owner": "1" * 32, "executable": False, "rentEpoch": 0, "data": ["", "base64"]}


class Source(ThreadingHTTPServer):
    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.funded = set()
        threading.Thread(target=self.serve_forever).start()

    def __exit__(self, *_):
        self.shutdown()
        self.server_close()

    def account(self, address):
        return system_account(SOURCE_BALANCE) if address in self.funded else None

    def result(self, method, params):
        if method == "getMultipleAccounts":
            return {"context": {"slot": SLOT}, "value": [self.account(address) for address in params[0]]}
        if method == "getAccountInfo":
            return {"context": {"slot": SLOT}, "value": self.account(params[0])}

        schedule = {"slotsPerEpoch": 432_000}
        return {"getGenesisHash": str(Hash.hash(b"source")), "getSlot": SLOT, "getEpochSchedule": schedule}.get(method)


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        call = json.loads(self.rfile.read(int(self.headers["content-length"])))
        result = self.server.result(call["method"], call.get("params"))
        body = json.dumps({"jsonrpc": "2.0", "id": call["id"], "result": result}).encode()

        # The localnet may have been killed since it asked.
        with contextlib.suppress(ConnectionError):
            self.send_response(200)
            self.send_header("content-length", len(body))
            self.end_headers()
            self.wfile.write(body)

    def log_message(self, *_):
        pass
