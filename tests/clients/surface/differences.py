"""What a script sees differently under Sundog. Each entry is a pattern of observations, our value, and the reason."""

ABSENT = "absent"
# The value depends on the machine or on timing.
EITHER = "either"

BOTH = [
    (r"port 8900: \w+ \S+ status", 426, "A request without an upgrade fails everywhere, and 426 says why."),
    (r"port 8899: PUT (/|/nothing) body", "", "The status is equal, and the Allow header lists the methods."),
    (r"port 8899: POST without a body status", 200, "Releases need no Content-Type, and report a parse error in JSON."),
    (
        r"(lsof|fuser) .*: finds the started process",
        False,
        "Node 0 owns the port, because a relay would slow every request. Ending either process ends the localnet.",
    ),
    (r"lsof -i:8899: command", ["sundog"], "A search by name must find one process, so the nodes keep their own name."),
    (
        r"(TERM|pkill -f|killall|fuser -k|kill by lsof): exit status",
        0,
        "Sundog flushes its ledgers and exits, as its releases do.",
    ),
    (r"--(quiet|log-level=none) stderr: is empty", EITHER, "A container gets a warning about --bind-address."),
    (r"HUP: exit status", 0, "A closed terminal stops a localnet in order, as TERM does."),
]

TEST_VALIDATOR = [
    *BOTH,
    (r"INT: exit status", 0, "Sundog flushes its ledgers and exits, as its releases do."),
    (r"--no-such-flag: exit status", 2, "Both fail, and releases exit with 2 for a wrong command line."),
    (r"port 8899: (OPTIONS|PUT) /health body", "", "Probes use GET or HEAD, and a browser's preflight needs no body."),
    (r"port 8899: PUT /health status", 405, "Probes use GET or HEAD."),
    (r"port 8899: POST /health body", '{"jsonrpc":"2.0","result":"ok","id":1}', "Releases serve RPC on every path."),
    (
        r"file test-ledger/(accounts|rocksdb|ledger\.lock|tower-.*|validator-N\.log)",
        ABSENT,
        "Each node has its own ledger, tower and log below node-N. validator.log leads to node 0's log.",
    ),
    (r"file test-ledger/admin\.rpc", ABSENT, "Sundog's own `agave-validator` finds the localnet by its directory."),
    (r"file test-ledger/genesis\.tar\.bz2", ABSENT, "Compressing would slow every start. RPC serves it on request."),
    (r"pipe stdout: (Waiting for first slot|Connecting).*", ABSENT, "They only show progress."),
    (r"pipe stdout: Notice! No wallet.*", ABSENT, "It is advice for a person, and appears only without a wallet."),
    (r"pipe stdout: VAT: .*", ABSENT, "It repeats with the status line, which scripts wait for instead."),
    (
        r"--(quiet|log) stdout: --faucet-sol argument ignored.*",
        ABSENT,
        "Sundog names a flag that a resumed ledger ignores only if it was given.",
    ),
    (r"--quiet stdout: is empty", True, "Agave prints only that notice, and Sundog's warnings go to standard error."),
    (
        r"terminal screen: (?!is empty).*",
        ABSENT,
        "Releases show the live view on a terminal. With --no-tui, or with CI set, it gets the lines of a pipe.",
    ),
]

SURFPOOL = [
    *BOTH,
    (r"port 18488: is open", False, "Sundog has a dashboard in place of Studio, and prints its URL."),
    (r"port 8899: (GET|HEAD) (/health|/genesis\.tar\.bz2|/v0/total-supply) status", 200, "Agave's pages exist too."),
    (r"port 8899: GET /health body", "ok", "Agave's pages exist too."),
    (r"port 8899: PUT /health body", "", "The status is equal, and the Allow header lists the methods."),
    (r"file \.surfpool/logs", ABSENT, "Each node has its own log, which `sundog localnet logs` prints."),
    (r"\w+ \w+: No keypair found .*", ABSENT, "It is advice for a person, and appears only without a wallet."),
]
